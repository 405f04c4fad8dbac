"""The parameters of eviction: maxmemory, its policy and its sampling. Source: `config.c` of Valkey.

This sets them on one node, and `eviction.py` on the others. `coordinator/limits/eviction.py` has the values.
A managed Redis is given them, too. Where one can have no effect (`kept.why_fixed`), only its present value is
accepted.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from attrs import evolve

from trio_dynomite.config import kinds
from trio_dynomite.config.units import parse_size
from trio_dynomite.server.answers.answer import number_within, one_of
from trio_dynomite.server.answers.config.kept import why_fixed

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server

Act = Callable[[], None]

_INT_MAX = 2**31 - 1


def _limit(value: bytes) -> int:
    size = parse_size(value.decode("latin-1"))
    if size is None:
        raise ValueError("argument must be a memory value")
    return size


def _number(least: int, most: int) -> Callable[[bytes], int]:
    return lambda value: number_within(value, least, most)


_ATTRIBUTES: Mapping[str, tuple[str, Callable[[bytes], int | str]]] = {
    "lfu-decay-time": ("decay_minutes", _number(0, _INT_MAX)),
    "lfu-log-factor": ("log_factor", _number(0, _INT_MAX)),
    "maxmemory": ("limit", _limit),
    "maxmemory-policy": ("policy", lambda value: one_of(value.decode("latin-1").lower(), kinds.POLICIES)),
    "maxmemory-samples": ("samples", _number(1, 64)),
}
"""By name: the attribute of `Eviction`, and the function that parses its value. It raises ValueError with
Redis's text."""


def present_limit(server: Server) -> int:
    """Return `maxmemory`: that of the node, or of its Redis."""
    settings = server.settings
    if settings.storage.engine != kinds.REDIS or server.is_proxy:
        return server.coordinator.eviction.limit
    return server.coordinator.store.health.server_limit if settings.redis.address else settings.redis.memory


def memory_parameters(server: Server) -> dict[str, str]:
    """Return the current values."""
    own = {name: getattr(server.coordinator.eviction, where) for name, (where, _) in _ATTRIBUTES.items()}
    return {name: str(value) for name, value in (own | {"maxmemory": present_limit(server)}).items()}


def show_parameters(proxy: Server, values: Mapping[str, str]) -> None:
    """Give a proxy the values of its nodes. It has no keys to evict, but its clients ask."""
    for name, (where, read) in _ATTRIBUTES.items():
        proxy.coordinator.eviction.configure(**{where: read(values[name].encode())})


def _setter(name: str) -> Callable[[Server, bytes], Act]:
    where, read = _ATTRIBUTES[name]

    def prepare(server: Server, value: bytes) -> Act:
        new = read(value)
        if why := why_fixed(server.settings, name):
            if str(new) != memory_parameters(server)[name]:
                raise ValueError(why)
            return lambda: None
        if server.settings.storage.engine == kinds.REDIS and not server.is_proxy:
            return lambda: _set_on_server(server, where, new)
        return lambda: server.coordinator.eviction.configure(**{where: new})

    return prepare


def _set_on_server(server: Server, where: str, new: Any) -> None:
    """The server gets all values at once: with a new policy and the old limit, it could evict by itself."""
    eviction, store = server.coordinator.eviction, server.coordinator.store
    if where != "limit":
        eviction.configure(**{where: new})
    memory = new if where == "limit" else server.settings.redis.memory
    redis = evolve(server.settings.redis, memory=memory, memory_policy=eviction.policy)
    server.settings = evolve(server.settings, redis=redis)
    store.limit_server(
        memory, redis.memory_policy, memory_parameters(server) | {"maxmemory": redis.server_maxmemory}
    )


MEMORY_SETTERS = {name: _setter(name) for name in _ATTRIBUTES}
"""By name: validates a value and returns the function that sets it."""
