"""Redis's parameters that promise safety: their counterparts, and what to do where a node has none. No I/O.

CONFIG SET and `convert` apply the counterparts. `status` and `convert` report the rest.
"""

from collections.abc import Callable, Mapping

from attrs import frozen

from trio_dynomite.config import Settings, kinds
from trio_dynomite.config.servers import NO_FILE
from trio_dynomite.coordinator.routing.levels import quorum
from trio_dynomite.model import Level
from trio_dynomite.wording import counted

ALWAYS = "always"
SYNCS = ("everysec", ALWAYS, "no")
"""The values of appendfsync."""
SECOND_NAMES: Mapping[str, str] = {
    "cluster-slave-no-failover": "cluster-replica-no-failover",
    "masterauth": "primaryauth",
    "min-slaves-to-write": "min-replicas-to-write",
    "slave-priority": "replica-priority",
    "slave-serve-stale-data": "replica-serve-stale-data",
}
"""The older names of these parameters."""
QUORUMS: Mapping[str, tuple[str, Callable[[str], bool]]] = {
    "min-replicas-to-write": ("write", lambda value: int(value) > 0),
    "replica-serve-stale-data": ("read", lambda value: value.lower() == "no"),
}
"""The parameters whose counterpart is DC_QUORUM: for reads or writes, and whether a value asks for it."""


def sync_setting(settings: Settings) -> tuple[str, str] | None:
    """Return the name and value of the setting for syncs of a node's files; None if it syncs none."""
    redis = settings.redis
    if settings.storage.engine == kinds.ROCKSDB:
        return "rocksdb.durability", settings.rocksdb.durability
    if settings.storage.engine == kinds.REDIS and redis.stamps and redis.address is None:
        return None if redis.append_only == NO_FILE else ("redis.append_only", redis.append_only)
    return None


@frozen
class Setup:
    """What decides whether a node keeps a promise."""

    settings: Settings
    """Those of the node."""
    read: Level
    write: Level
    racks: int
    """In its datacenter."""


def _sync(value: str, setup: Setup) -> str:
    settings = setup.settings
    if value != ALWAYS or sync_setting(settings) is not None:
        return ""
    if settings.storage.engine != kinds.REDIS or settings.is_passthrough:
        return f'set storage.engine = "rocksdb" and rocksdb.durability = "{ALWAYS}"'
    if settings.redis.address is not None:
        return "set it on the storage server, with appendonly yes"
    return f'set redis.append_only = "{ALWAYS}"'


def _replicas(value: str, setup: Setup) -> str:
    wanted = int(value)
    if wanted >= quorum(setup.racks):
        others = counted(quorum(setup.racks) - 1, "other replica")
        return f"use {2 * wanted + 1} racks, or WAIT {wanted}: here a write at DC_QUORUM waits for {others}"
    return 'set consistency.write = "DC_QUORUM"' if wanted > 0 and setup.write is Level.DC_ONE else ""


def _stale_reads(value: str, setup: Setup) -> str:
    if value != "no" or setup.read is not Level.DC_ONE:
        return ""
    first = "redis.stamps = true and " if setup.settings.is_passthrough else ""
    return f'set {first}consistency.read = "DC_QUORUM"'


def _failed_snapshots(value: str, setup: Setup) -> str:
    if value != "yes" or not setup.settings.storage.snapshot_every:
        return ""
    return 'alert on the problem snapshot_fails, or set storage.engine = "rocksdb", which refuses such writes'


def _last_snapshot(value: str, setup: Setup) -> str:
    settings = setup.settings
    if "save" not in value.split() or settings.records_outlive_node or settings.storage.snapshot_every:
        return ""
    if settings.storage.engine == kinds.MEMORY:
        return "set storage.snapshot_every, and the node also saves when it stops"
    return 'set storage.engine = "rocksdb"'


def _stop(value: str, setup: Setup) -> str:
    return f'set timeouts.stop = "{value}s"' if int(value) > setup.settings.timeouts.stop else ""


def _peer_password(value: str, setup: Setup) -> str:
    return "set peers.secret" if value and setup.settings.peers.secret is None else ""


def _truncated_file(value: str, setup: Setup) -> str:
    if value != "no" or not setup.settings.records_outlive_node:
        return ""
    return 'keep three racks and set consistency.write = "DC_QUORUM", so that a node copies what it has lost'


def _unless(harmless: str, advice: str) -> Callable[[str, Setup], str]:
    return lambda value, setup: "" if value == harmless else advice


_NEVER_PRIMARY = 'set cluster.primaries = "one rack" to prefer the first rack; any replica can become primary'
_ADVICE: Mapping[str, Callable[[str, Setup], str]] = {
    "aof-load-truncated": _truncated_file,
    "appendfsync": _sync,
    "cluster-replica-no-failover": _unless("no", _NEVER_PRIMARY),
    "maxmemory-clients": _unless("0", "set limits.clients, limits.client_input and limits.client_output"),
    "min-replicas-to-write": _replicas,
    "primaryauth": _peer_password,
    "propagation-error-behavior": _unless(
        "ignore", 'set consistency.write = "DC_SAFE_QUORUM", which compares the replicas after each write'
    ),
    "replica-priority": lambda value, setup: "" if int(value) else _NEVER_PRIMARY,
    "replica-serve-stale-data": _stale_reads,
    "shutdown-on-sigint": _last_snapshot,
    "shutdown-on-sigterm": _last_snapshot,
    "shutdown-timeout": _stop,
    "stop-writes-on-bgsave-error": _failed_snapshots,
}
"""By parameter: given its value in lower case, what to do instead; "" if the node keeps the promise."""
PROMISES = frozenset(_ADVICE)


def unkept(values: Mapping[str, str], setup: Setup) -> list[str]:
    """Return a sentence for each parameter in `values` that promises more than the node does.

    The values are those that a user has given, and have passed `inert_parameters.check`."""
    found = []
    for name, advise in _ADVICE.items():
        if name in values and (advice := advise(value := values[name].lower(), setup)):
            shown = name if name == "primaryauth" else f"{name} {value[:40]}"
            found.append(f"`{shown}` has no effect. Instead, {advice}.")
    return found
