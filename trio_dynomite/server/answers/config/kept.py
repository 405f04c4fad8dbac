"""The settings that keep the parameters of CONFIG SET, and how their values are converted. No I/O.

The start of a node, a reload, CONFIG REWRITE and `convert` all use this table.
"""

import re
from collections.abc import Callable, Mapping
from math import ceil
from typing import Any

from attrs import frozen

from trio_dynomite.config import Settings, kinds, units
from trio_dynomite.config.edits import Value
from trio_dynomite.config.observing import OFF
from trio_dynomite.server.connection.output import DEFAULT_LIMITS, format_limits, parse_limits
from trio_dynomite.server.notifications import format_classes, parse_classes

EVENTS = "notifications.keyspace_events"


@frozen
class Parameter:
    """A parameter of CONFIG SET with its setting."""

    name: str
    worded: Callable[[Any], object]
    """Converts the setting's value to the parameter's, as CONFIG GET has it."""
    written: Callable[[str], Value]
    """Converts the parameter's value to the setting's, as the file has it. Raises ValueError."""


def number(text: str) -> int:
    """Read an integer as Redis does. Raises ValueError."""
    if not re.fullmatch(r"-?[0-9]{1,20}", text):
        raise ValueError
    return int(text)


def size(text: str) -> int:
    """Read a size with Redis's units. Raises ValueError."""
    if (found := units.parse_size(text)) is None:
        raise ValueError
    return found


def is_yes(text: str) -> bool:
    """Read yes or no. Raises ValueError."""
    return bool(("no", "yes").index(text.lower()))


def event_classes(letters: frozenset[str]) -> str:
    """Return all these classes of events. CONFIG GET omits "n" beside A."""
    word = format_classes(letters).decode()
    return word + "n" * ("n" in letters and "n" not in word)


def _events(text: str) -> str:
    return event_classes(parse_classes(text.encode()))


def _output_limits(text: str) -> str:
    return format_limits(parse_limits(text.encode(), DEFAULT_LIMITS))


def _written_limits(text: str) -> str:
    limits = parse_limits(text.encode(), DEFAULT_LIMITS)
    return " ".join(
        [
            f"{name} {units.written_size(one.hard)} {units.written_size(one.soft)} {one.soft_s}"
            for name, one in limits.items()
        ]
    )


def _written_threshold(text: str) -> str | int:
    if (usec := number(text)) < 0:
        return OFF
    whole, rest = divmod(usec, 1000)
    return f"{whole}.{rest:03}".rstrip("0") + "ms" if rest else units.written_ms(whole)


def _count(name: str) -> Parameter:
    return Parameter(name, int, number)


def _size(name: str) -> Parameter:
    return Parameter(name, int, lambda text: units.written_size(size(text)))


def _seconds(name: str) -> Parameter:
    return Parameter(name, ceil, lambda text: units.written_ms(number(text) * 1000))


def _milliseconds(name: str) -> Parameter:
    return Parameter(name, lambda seconds: round(seconds * 1000), lambda text: units.written_ms(number(text)))


SET_AT_START: Mapping[str, Parameter] = {
    "latency.monitor_threshold": _milliseconds("latency-monitor-threshold"),
    "latency.percentiles": Parameter(
        "latency-tracking-info-percentiles",
        lambda shares: " ".join([f"{share:g}" for share in shares]),
        lambda text: [float(word) for word in text.split()],
    ),
    "latency.slowlog_entries": _count("slowlog-max-len"),
    "latency.slowlog_threshold": Parameter(
        "slowlog-log-slower-than", lambda seconds: max(-1, round(seconds * 1e6)), _written_threshold
    ),
    "latency.tracking": Parameter("latency-tracking", lambda is_on: "yes" if is_on else "no", is_yes),
    "limits.acl_log_entries": _count("acllog-max-len"),
    "limits.client_messages": Parameter("client-output-buffer-limit", _output_limits, _written_limits),
    "limits.lfu_decay_minutes": _count("lfu-decay-time"),
    "limits.lfu_log_factor": _count("lfu-log-factor"),
    "limits.max_memory_samples": _count("maxmemory-samples"),
    "limits.tracked_keys": _count("tracking-table-max-keys"),
    EVENTS: Parameter("notify-keyspace-events", _events, _events),
}
"""By setting, the parameters that a starting node sets like CONFIG SET. It is built with the others."""
PARAMETERS: Mapping[str, Parameter] = {
    "consistency.read": Parameter("read-consistency", lambda level: level.name, str),
    "consistency.write": Parameter("write-consistency", lambda level: level.name, str),
    "limits.client_input": _size("client-query-buffer-limit"),
    "limits.clients": _count("maxclients"),
    "limits.max_memory": _size("maxmemory"),
    "limits.max_memory_policy": Parameter("maxmemory-policy", str, str.lower),
    "timeouts.idle": _seconds("timeout"),
    "timeouts.keepalive": _seconds("tcp-keepalive"),
    "timeouts.request": _milliseconds("request-timeout"),
    **SET_AT_START,
}
"""All parameters by setting."""
VALKEY_NAMES: Mapping[str, str] = {
    "commandlog-execution-slower-than": "slowlog-log-slower-than",
    "commandlog-slow-execution-max-len": "slowlog-max-len",
}
"""Valkey's second names of parameters."""
ON_REDIS: Mapping[str, str] = {
    "limits.max_memory": "redis.memory",
    "limits.max_memory_policy": "redis.memory_policy",
}
"""The settings that replace others if a Redis has the data."""
_OF_EVICTION = ("maxmemory", "maxmemory-policy", "maxmemory-samples", "lfu-decay-time", "lfu-log-factor")


def why_fixed(settings: Settings, name: str) -> str:
    """Return why a parameter can have no effect with a node's storage; "" if it has one."""
    engine = settings.storage.engine
    if name not in _OF_EVICTION or engine == kinds.MEMORY:
        return ""
    if engine == kinds.MEMCACHED:
        return "memcached evicts by itself, by LRU; memcached.memory limits a managed one"
    if engine == kinds.ROCKSDB:
        why = (
            f"RocksDB keeps the data on disk and evicts nothing, so {name} has no meaning; see storage.cache."
            " limits.max_memory limits its indexes, and needs a restart"
        )
        return why if name in ("maxmemory", "maxmemory-samples") else ""
    if settings.redis.address is not None:
        return f"the node does not configure an external Redis; set {name} on that server"
    if settings.is_passthrough:
        return "the Redis of a pass-through cache gets redis.memory and redis.memory_policy at its start"
    return "for a Redis, the node samples as many keys as it needs" if name == "maxmemory-samples" else ""


def parameters_of(settings: Settings) -> dict[str, Parameter]:
    """Return the parameters that have an effect with a node's storage, by their settings."""
    renamed = ON_REDIS if settings.storage.engine == kinds.REDIS else {}
    return {
        renamed.get(setting, setting): parameter
        for setting, parameter in PARAMETERS.items()
        if not why_fixed(settings, parameter.name)
    }


def worded(settings: Settings, setting: str) -> str:
    """Return the value that `settings` give to the parameter of a setting."""
    section, _, key = setting.partition(".")
    first = next((first for first, second in ON_REDIS.items() if second == setting), setting)
    return str(PARAMETERS[first].worded(getattr(getattr(settings, section), key)))
