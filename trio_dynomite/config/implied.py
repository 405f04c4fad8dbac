"""Settings that follow from other lines of the file, if it leaves them out.

The defaults keep every write. A line that only makes sense for weaker storage is a choice of that storage.
"""

from typing import Any

from trio_dynomite.config import kinds
from trio_dynomite.config.servers import Redis
from trio_dynomite.config.settings import Limits, Storage
from trio_dynomite.config.sources import node_tables
from trio_dynomite.config.structure import structure
from trio_dynomite.model import Level


def fill(tree: dict[str, Any]) -> None:
    """Add those settings to `tree`. If it has mistakes, they are reported later."""
    storage = structure(tree.get("storage", {}), Storage, (), [])
    limits = structure(tree.get("limits", {}), Limits, (), []) or Limits()
    redis = structure(tree.get("redis", {}), Redis, (), []) or Redis()
    if storage is None:
        return
    engine = storage.engine
    if storage.snapshot_every or limits.max_memory_policy != "noeviction":
        engine = tree.setdefault("storage", {}).setdefault("engine", kinds.MEMORY)
    engines = [table.get("storage", engine) for table in node_tables(tree)]
    if kinds.MEMCACHED in engines or not redis.stamps:
        for kind in ("read", "write"):
            if isinstance(levels := tree.setdefault("consistency", {}), dict):
                levels.setdefault(kind, Level.DC_ONE.name)
