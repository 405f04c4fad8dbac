"""The settings of a proxy. It gets most from a node, so that all clients of a cluster meet the same rules."""

from collections.abc import Iterable
from typing import Any, get_type_hints

import msgspec
from attrs import asdict, evolve

from trio_dynomite.config import kinds
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Settings
from trio_dynomite.model import PROXY

OWN = ("peers", "tls", "admin")
"""The sections that a proxy reads from its own file."""
SEED = "only-seeds"
"""The name of the one node in the settings of a proxy that has only seeds."""
ADJUSTABLE = ("consistency", "latency", "limits", "timeouts")
"""Those of the cluster in which `--set` may change something for one proxy."""
_WHOLE = (*ADJUSTABLE, "homes", "notifications")
_IN_PART = {
    "cluster": ("name", "partitioner", "hash_tag", "primaries", "databases"),
    "storage": ("engine",),
    "rocksdb": ("durability",),
    "redis": ("stamps", "append_only", "memory_policy"),
}
"""Clients ask what is synced and evicted. The rest has paths and secrets."""


def for_proxies(settings: Settings, primaries: str, default_home: str) -> dict[str, Any]:
    """Return what a node with these settings tells a proxy. The others are the choices of its cluster."""
    told = {name: asdict(getattr(settings, name)) for name in _WHOLE}
    for name, keys in _IN_PART.items():
        told[name] = {key: getattr(getattr(settings, name), key) for key in keys}
    told["limits"] |= {"bulk": settings.string_max, "max_memory": 0}
    told["cluster"]["primaries"] = primaries
    told["homes"]["default"] = settings.homes.default or default_home or None
    return told


def own_table(name: str, place: tuple[str, str], port: int, admin_port: int = 0) -> NodeSettings:
    """Return the settings of a proxy as a node: it owns nothing, and only clients call it."""
    return NodeSettings(
        name=name,
        datacenter=place[0],
        rack=place[1],
        tokens=(),
        joins=True,
        client_port=port,
        peer_port=0,
        admin_port=admin_port,
        shard_port=0,
    )


def of_proxy(
    file: Settings, told: dict[str, Any], own: NodeSettings, changed: Iterable[str] = ()
) -> Settings:
    """Return the settings of the proxy `own`. `changed` names those of `file` that override the cluster's.

    Raises ValueError if the cluster cannot have proxies."""
    sections = {name: getattr(file, name) for name in OWN}
    for name in (*_WHOLE, *_IN_PART):
        sections[name] = _section(type(getattr(file, name)), told[name])
    for name, _, key in [one.partition(".") for one in changed]:
        sections[name] = evolve(sections[name], **{key: getattr(getattr(file, name), key)})
    sections["peers"] = evolve(file.peers, tls=file.peer_tls)
    # The ports that a file lists are those of nodes.
    sections["tls"] = evolve(file.tls.of_node(PROXY), ports=None if file.tls.ports is None else ())
    settings = Settings(nodes=(own,), **sections)
    if settings.is_passthrough or settings.storage.engine == kinds.MEMCACHED:
        raise ValueError("it stores on memcached, or is a pass-through cache; connect to its nodes instead")
    return settings


def _section(kind: Any, told: dict[str, Any]) -> Any:
    """Leave out the settings of a later version."""
    types = get_type_hints(kind)
    return kind(**{key: msgspec.convert(told[key], types[key]) for key in told.keys() & types.keys()})


def place_of(datacenters: Iterable[str], wanted: str | None) -> str:
    """Return the datacenter of a proxy. Raises ValueError."""
    names = sorted(set(datacenters))
    if wanted is None and len(names) == 1:
        return names[0]
    if wanted is None or wanted not in names:
        raise ValueError(f"give the proxy's datacenter with --datacenter: {' or '.join(names)}")
    return wanted
