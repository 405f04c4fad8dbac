"""What a node uses of its machine, and how well its caches work: for the report and the metrics."""

from typing import TYPE_CHECKING

import msgspec

from trio_dynomite.server.statistics.memory import resident_bytes

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server


class Usage(msgspec.Struct, array_like=True, frozen=True, kw_only=True):
    """The fields have the names of the document. Rates are those of the last second."""

    disk_free_bytes: int | None = None
    disk_bytes: int | None = None
    """Both are None if the node keeps no data in files."""
    keys_memory_bytes: int | None = None
    cpu_ratio: float | None = None
    """Of one core."""
    hit_ratio: float | None = None
    """Of the reads of keys; None without any."""
    evicted_per_second: float | None = None
    refused_per_second: float | None = None
    """Writes, for lack of memory or disk."""
    load_per_second: float | None = None
    """The requests of its own clients, and those that other nodes have forwarded."""
    backup_time: float | None = None
    """The Unix time of the cluster's newest backup. Only the node that leads backups knows it."""


def totals_of(server: Server) -> dict[str, int]:
    """Return the counters from which the rates are made."""
    coordinator = server.coordinator
    return {
        "cpu_usec": round(server.cpu_s() * 1e6),
        "hits": coordinator.keyspace.hits,
        "misses": coordinator.keyspace.misses,
        "evicted": coordinator.eviction.evicted,
        "refused": coordinator.counters.out_of_memory + coordinator.disk.misconfigured,
    }


def usage_of(server: Server) -> Usage:
    """Return the present figures."""
    per_s, (free, total) = server.statistics.rates.per_s, server.disk_space() or (None, None)
    reads = per_s.get("hits", 0.0) + per_s.get("misses", 0.0)
    return Usage(
        disk_free_bytes=free,
        disk_bytes=total,
        keys_memory_bytes=_keys_memory(server),
        cpu_ratio=round(per_s.get("cpu_usec", 0.0) / 1e6, 3),
        hit_ratio=round(per_s["hits"] / reads, 3) if reads else None,
        evicted_per_second=round(per_s.get("evicted", 0.0), 1),
        refused_per_second=round(per_s.get("refused", 0.0), 1),
        load_per_second=round(per_s.get("commands", 0.0) + per_s.get("received", 0.0), 1),
        backup_time=server.backup_time() or None,
    )


def _keys_memory(server: Server) -> int | None:
    """Only a limit makes the node weigh its keys. Without one, they are about what the process has grown."""
    eviction, store = server.coordinator.eviction, server.coordinator.store
    if not store.evicts:
        return store.health.server_memory or None
    return eviction.used if eviction.limit else max(0, resident_bytes() - server.statistics.startup_bytes)
