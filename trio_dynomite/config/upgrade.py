"""The lines with which a file of 0.5.0 keeps its behaviour, where a default has changed. Pure.

0.5.0 accepts each of them, so they can be added before the upgrade.
"""

from collections.abc import Collection, Iterator
from itertools import groupby

from trio_dynomite.config import kinds
from trio_dynomite.config.checks import why_no_homes, why_secret
from trio_dynomite.config.security import NONE
from trio_dynomite.config.settings import Settings
from trio_dynomite.model import Level
from trio_dynomite.topology.homes import NO_HOME

NEW_FILE = "# Written for trio-dynomite 0.6.0 or later."
"""A line of the files that we ship or write. They have no former behaviour."""
Line = tuple[str, str, str]
"""A section, a key, and its value in TOML."""


def former_lines(settings: Settings, stated: Collection[str]) -> list[Line]:
    """Return the lines that a file lacks. `stated` names its settings, such as `storage.engine`."""
    return [line for line in _changed(settings) if f"{line[0]}.{line[1]}" not in stated]


def _changed(settings: Settings) -> Iterator[Line]:
    """Yield the former defaults that would make a difference to this cluster."""
    engines = {settings.engine_of(node) for node in settings.nodes}
    if len(settings.nodes) > 1 or settings.cluster.seeds is not None:
        yield "cluster", "primaries", '"spread"'
        for kind in ("read", "write"):
            if getattr(settings.consistency, kind) is not Level.DC_ONE:
                yield "consistency", kind, f'"{Level.DC_ONE.name}"'
    datacenters = {node.datacenter for node in settings.nodes}
    if len(datacenters) > 1 and not why_no_homes(engines, has_stamps=settings.redis.stamps):
        yield "homes", "default", f'"{NO_HOME}"'
    if settings.storage.engine == kinds.ROCKSDB and not all([node.storage for node in settings.nodes]):
        yield "storage", "engine", f'"{kinds.MEMORY}"'
    if kinds.REDIS in engines and settings.redis.address is None:
        yield "redis", "append_only", '"everysec"'
    if kinds.ROCKSDB in engines:
        yield "rocksdb", "durability", '"everysec"'
    yield from _of_security(settings)


def _of_security(settings: Settings) -> Iterator[Line]:
    has_secret, admin = settings.peers.secret is not None, settings.admin
    if settings.peer_tls != NONE:
        yield "peers", "tls", f'"{NONE}"'
    if not has_secret and why_secret(settings.access, settings.nodes):
        yield "peers", "strict", "false"
    if any([settings.is_reachable(node.name) for node in settings.nodes]):
        yield "tls", "ports", "[]"
    if not has_secret and not admin.has_viewer and admin.guards_reading(is_from_here=False):
        yield "admin", "open_reads", "true"


def as_toml(lines: Collection[Line]) -> str:
    """Return the lines below the headers of their sections."""
    sections = [
        f"[{section}]\n" + "".join([f"{key} = {value}\n" for _, key, value in own])
        for section, own in groupby(lines, key=lambda line: line[0])
    ]
    return "\n".join(sections)
