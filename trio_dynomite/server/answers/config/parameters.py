"""The parameters of a running node, under Redis's names where it has them.

Some are fixed while a node runs. Each that can be set has a setting (`kept.py`), or a counterpart with one
(`safety.py`), or has no effect here.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from attrs import evolve

from trio_dynomite import descriptors
from trio_dynomite.access.passwords import hash_of
from trio_dynomite.commands.numeric import INT64_MAX
from trio_dynomite.config.checks import why_not_plain
from trio_dynomite.config.units import parse_size
from trio_dynomite.model import Level
from trio_dynomite.server.answers.answer import number_within, one_of
from trio_dynomite.server.answers.config import eviction
from trio_dynomite.server.answers.config.inert_parameters import INERT, check
from trio_dynomite.server.answers.config.kept import VALKEY_NAMES
from trio_dynomite.server.answers.config.memory_parameters import MEMORY_SETTERS, memory_parameters
from trio_dynomite.server.answers.config.safety import sync_setting
from trio_dynomite.server.answers.config.safety_parameters import (
    APPENDFSYNC,
    SAFETY_SETTERS,
    appendfsync_of,
    immutable,
    set_level,
)
from trio_dynomite.server.connection.output import format_limits, parse_limits
from trio_dynomite.server.notifications import format_classes, parse_classes
from trio_dynomite.server.permission import change_default, default_password

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server

Act = Callable[[], None]
Setter = Callable[["Server", bytes], Act]

CONSTANTS: Mapping[str, str] = {
    "acl-pubsub-default": "resetchannels",
    "aclfile": "",
    "appendonly": "no",
    "protected-mode": "no",
    "save": "",
    "appenddirname": "appendonlydir",
    "appendfilename": "appendonly.aof",
    "daemonize": "no",
    "dbfilename": "",
    "dir": "",
    "enable-debug-command": "yes",
    "enable-module-command": "no",
    "io-threads": "1",
    "logfile": "",
    "replicaof": "",
    "slaveof": "",
    "supervised": "no",
    "syslog-enabled": "no",
}
"""Redis's parameters with a constant value here."""
_AT_START: Mapping[str, str] = {
    "appendonly": "storage.engine or redis.append_only",
    "availability-zone": "the node's rack",
    "bind": "the node's host",
    "cluster-databases": "cluster.databases",
    "cluster-node-timeout": "timeouts.down_after",
    "cluster-port": "the node's peer_port",
    "databases": "cluster.databases",
    "dir": "storage.path",
    "port": "the node's client_port",
    "proto-max-bulk-len": "limits.bulk",
    "requests-in-flight": "limits.requests_in_flight",
    "save": "storage.snapshot_every",
    "tls-auth-clients": "tls.client_certificates",
    "tls-ca-cert-file": "tls.ca",
    "tls-cert-file": "tls.cert",
    "tls-cluster": "peers.tls",
    "tls-key-file": "tls.key",
    "tls-port": "the node's client_tls_port",
}
"""The counterparts of parameters that are fixed while a node runs."""
SCRIPT_TIME = "busy-reply-threshold"
_SCRIPT_TIMES = (SCRIPT_TIME, "lua-time-limit")
_OF_STORAGE = ("maxmemory", APPENDFSYNC, *_SCRIPT_TIMES)
"""Each node has its own value, which takes effect where the keys are."""
_LOG_LEVELS = {
    "debug": "debug",
    "verbose": "info",
    "notice": "info",
    "warning": "warning",
    "nothing": "error",
}

_CLIENT_INPUT_LEAST = 1 << 20
_INT_MAX = 2**31 - 1
_CLIENTS_MOST = 2**32 - 1


def _set_level(kind: str, server: Server, value: bytes) -> Act:
    level = Level[one_of(value.decode("utf-8", "replace").upper(), Level.__members__)]
    if server.settings.is_passthrough and (why := why_not_plain(kind, level)):
        raise ValueError(why)
    return lambda: set_level(server, kind, level)


def _set_notifications(server: Server, value: bytes) -> Act:
    letters = parse_classes(value)
    return lambda: server.notifications.want(letters)


def _set_output_limit(server: Server, value: bytes) -> Act:
    limits = parse_limits(value, server.connections.pushes_limits)
    return lambda: setattr(server.connections, "pushes_limits", limits)


def _set_client_input(server: Server, value: bytes) -> Act:
    size = parse_size(value.decode("utf-8", "replace"))
    if size is None or size < _CLIENT_INPUT_LEAST:
        raise ValueError(f"argument must be a memory value of at least {_CLIENT_INPUT_LEAST}")
    return lambda: setattr(server.limits, "unfinished", size)


def _set_clients(server: Server, value: bytes) -> Act:
    clients, settings = number_within(value, 1, _CLIENTS_MOST), server.settings
    if server.is_proxy:
        fits = descriptors.allow_clients_of_proxy(len(server.coordinator.roster.peers), clients)
    else:
        fits = descriptors.allow_clients(settings, clients)
    if fits < clients:
        raise ValueError(
            "The operating system is not able to handle the specified number of clients, try with"
            f" {max(1, fits)}"
        )
    limits = evolve(settings.limits, clients=clients)
    return lambda: setattr(server, "settings", evolve(settings, limits=limits))


def _set_latency_tracking(server: Server, value: bytes) -> Act:
    check("latency-tracking", value)

    def act() -> None:
        server.statistics.tracks_latency = value.lower() == b"yes"
        if not server.statistics.tracks_latency:
            server.statistics.tallies.forget_spans()
        server.config["latency-tracking"] = value.lower()

    return act


def _set_percentiles(server: Server, value: bytes) -> Act:
    try:
        shares = [float(word) for word in value.split()]
    except ValueError:
        raise ValueError("Invalid latency-tracking-info-percentiles") from None
    if any(not 0 <= share <= 100 for share in shares):
        raise ValueError("latency-tracking-info-percentiles should contain values between 0.0 and 100.0")
    return lambda: setattr(server.statistics, "percentiles", tuple(shares))


def _set_script_time(server: Server, value: bytes) -> Act:
    """Redis lets a script go on after this time, but a node stops it. So the limit can only be raised."""
    milliseconds = number_within(value, 0)

    def act() -> None:
        server.config.update(dict.fromkeys(_SCRIPT_TIMES, b"%d" % milliseconds))
        server.scripts.time_max_s = max(server.settings.timeouts.script, min(milliseconds, _INT_MAX) / 1000)

    return act


def _set_log_level(server: Server, value: bytes) -> Act:
    word = one_of(value.decode("latin-1").lower(), _LOG_LEVELS)

    def act() -> None:
        server.config["loglevel"] = word.encode()
        server.set_log_level(_LOG_LEVELS[word])

    return act


def _set_password(server: Server, value: bytes) -> Act:
    rules = [b"resetpass", b"#" + hash_of(value) if value else b"nopass"]
    return lambda: change_default(server.connections, rules)


def _set_request_timeout(server: Server, milliseconds: int) -> None:
    server.coordinator.deadlines.request_timeout_s = milliseconds / 1000


def _number(put: Callable[[Server, int], None], least: int = 0, most: int = INT64_MAX) -> Setter:
    """Make the setter of a plain integer."""
    return lambda server, value: partial(put, server, number_within(value, least, most))


_SETTERS: dict[str, Setter] = {
    "acllog-max-len": _number(lambda server, length: setattr(server.users.log, "length_max", length)),
    "latency-monitor-threshold": _number(lambda server, ms: server.statistics.set_slow(threshold_ms=ms)),
    "request-timeout": _number(_set_request_timeout, least=1, most=3_600_000),
    "slowlog-log-slower-than": _number(
        lambda server, usec: server.statistics.set_slow(threshold_usec=usec), least=-1
    ),
    "slowlog-max-len": _number(lambda server, entries: server.statistics.set_slow(max_entries=entries)),
    "tcp-keepalive": _number(lambda server, seconds: setattr(server, "keepalive_s", seconds), most=_INT_MAX),
    "timeout": _number(lambda server, seconds: server.idle.set_timeout(seconds), most=_INT_MAX),
    "tracking-table-max-keys": _number(lambda server, keys: server.tracking.limit(keys)),
    "client-output-buffer-limit": _set_output_limit,
    "latency-tracking": _set_latency_tracking,
    "latency-tracking-info-percentiles": _set_percentiles,
    "loglevel": _set_log_level,
    "maxclients": _set_clients,
    "notify-keyspace-events": _set_notifications,
    "read-consistency": partial(_set_level, "read"),
    "client-query-buffer-limit": _set_client_input,
    "write-consistency": partial(_set_level, "write"),
    "requirepass": _set_password,
    **dict.fromkeys(_SCRIPT_TIMES, _set_script_time),
    **MEMORY_SETTERS,
    **SAFETY_SETTERS,
}
"""By name: validates a value and returns the function that sets it."""
_SETTERS |= {second: _SETTERS[first] for second, first in VALKEY_NAMES.items()}

SHARED: Mapping[str, Callable[[Server, Mapping[str, bytes], Callable[[], None]], None]] = {
    "notify-keyspace-events": lambda server, values, then: server.notifications.share(then),
    **dict.fromkeys(eviction.OF_ALL_NODES, eviction.share),
}
"""The parameters that all nodes share. Each function gets the values of one CONFIG SET, sends those that it
stands for to the other nodes, and calls `then` when they have them."""


def _live(server: Server) -> dict[str, str]:
    """Return the values from this node's settings and state. Sizes are in bytes, times in milliseconds."""
    coordinator, limits, timeouts = server.coordinator, server.settings.limits, server.settings.timeouts
    node = coordinator.node
    return {
        "acllog-max-len": str(server.users.log.length_max),
        "availability-zone": node.rack,
        "bind": server.settings.node(node.name).host,
        "client-output-buffer-limit": format_limits(server.connections.pushes_limits),
        "client-query-buffer-limit": str(server.limits.unfinished),
        "cluster-enabled": "yes" if server.is_cluster else "no",
        "cluster-node-timeout": str(round(timeouts.down_after * 1000)),
        "cluster-port": str(node.peer_port),
        "cluster-require-full-coverage": "no",
        "commandlog-execution-slower-than": str(server.statistics.slowlog.threshold_usec),
        "commandlog-slow-execution-max-len": str(server.statistics.slowlog.max_entries),
        "datacenter": node.datacenter,
        "hash-tag": server.settings.cluster.hash_tag,
        "latency-monitor-threshold": str(server.statistics.latency.threshold_ms),
        "latency-tracking-info-percentiles": " ".join(
            [f"{share:g}" for share in server.statistics.percentiles]
        ),
        "databases": str(server.databases.count),
        "cluster-databases": str(server.databases.count),
        "maxclients": str(limits.clients),
        "notify-keyspace-events": format_classes(server.notifications.letters).decode(),
        "partitioner": server.settings.cluster.partitioner,
        "port": str(node.client_port),
        "proto-max-bulk-len": str(server.limits.bulk),
        "read-consistency": server.read_level.name,
        "request-timeout": str(round(coordinator.deadlines.request_timeout_s * 1000)),
        "requirepass": default_password(server.connections).decode(),
        "requests-in-flight": str(coordinator.load.in_flight_max),
        "slowlog-log-slower-than": str(server.statistics.slowlog.threshold_usec),
        "slowlog-max-len": str(server.statistics.slowlog.max_entries),
        "tcp-keepalive": str(server.keepalive_s),
        "timeout": str(server.idle.timeout_s),
        "tracking-table-max-keys": str(server.tracking.max_keys),
        "write-consistency": server.write_level.name,
        **dict.fromkeys(_SCRIPT_TIMES, str(round(timeouts.script * 1000))),
        **_tls_parameters(server),
        **memory_parameters(server),
        **_storage_parameters(server),
    }


_ASKED = {"none": "no", "optional": "optional", "required": "yes"}
"""Redis's values for `tls.client_certificates`."""


def _tls_parameters(server: Server) -> dict[str, str]:
    settings, port = server.settings, server.coordinator.node.client_tls_port
    tls = settings.tls
    files = (tls.cert, tls.key, tls.ca) if settings.uses_tls(server.coordinator.node.name) else ("", "", "")
    return {
        "tls-auth-clients": _ASKED[tls.client_certificates],
        "tls-cluster": "no" if settings.peer_tls == "none" else "yes",
        "tls-port": str(port),
        **dict(zip(("tls-cert-file", "tls-key-file", "tls-ca-cert-file"), files, strict=True)),
    }


def parameters(server: Server) -> dict[str, bytes]:
    """Return all parameters of CONFIG GET, in order of name."""
    current = {name: value.encode() for name, value in {**CONSTANTS, **INERT, **_live(server)}.items()}
    return dict(sorted((current | server.config).items()))


def prepare(server: Server, name: str, value: bytes) -> Act:
    """Validate a value and return the function that sets it. A fixed parameter accepts its current value.

    Raises KeyError if the name is unknown, ValueError if the value is invalid.
    """
    now = parameters(server)[name]
    if server.is_proxy and name in _OF_STORAGE and value != now:
        raise ValueError("it would have no effect on a proxy; set it on each node")
    if name in _SETTERS:
        return _SETTERS[name](server, value)
    if name in INERT:
        kept = check(name, value)
        return lambda: server.config.update({name: kept})
    if value.lower() != now.lower():
        raise ValueError(immutable(_AT_START.get(name)))
    return lambda: None


def _storage_parameters(server: Server) -> dict[str, str]:
    """Return the values from the start of the node; none where it syncs no files."""
    settings = server.settings
    if (setting := sync_setting(settings)) is None:
        return {}
    own = {"dir": settings.storage.path} if settings.storage.engine == "rocksdb" else {}
    return {"appendonly": "yes", APPENDFSYNC: appendfsync_of(setting[1]), **own}
