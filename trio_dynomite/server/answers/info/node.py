"""The sections of INFO on the node itself: the process, its clients, its memory, its place in the cluster.

Each section is a function that returns its fields in order.
"""

import os
import platform
import resource
import select
import sys
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from trio_dynomite import __version__
from trio_dynomite.server.answers.answer import REDIS_VERSION
from trio_dynomite.server.answers.cluster.shards import counted_replicas, replication_offset
from trio_dynomite.server.answers.config.safety import sync_setting
from trio_dynomite.server.modes import SUBSCRIBED
from trio_dynomite.server.native import core_of
from trio_dynomite.server.statistics.memory import peak_bytes, resident_bytes
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.listing import Tally

if TYPE_CHECKING:
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.server.server import Server

Fields = dict[str, object]


def server_fields(server: Server) -> Fields:
    """# Server."""
    node = server.coordinator.node
    uptime_s = max(0, server.coordinator.turn.present_ms - server.started_ms) // 1000
    return {
        "redis_version": REDIS_VERSION,
        "server_name": "trio-dynomite",
        "trio_dynomite_version": __version__,
        "trio_dynomite_core": core_of(server),
        "redis_git_sha1": "00000000",
        "redis_git_dirty": 0,
        "redis_build_id": "0",
        "redis_mode": "standalone",
        "server_mode": "standalone",
        "os": f"{platform.system()} {platform.release()} {platform.machine()}",
        "arch_bits": sys.maxsize.bit_length() + 1,
        "multiplexing_api": "epoll" if hasattr(select, "epoll") else "kqueue",
        "python_version": platform.python_version(),
        "process_id": os.getpid(),
        "process_supervised": "no",
        "run_id": server.run_id,
        "tcp_port": node.client_port,
        "server_time_usec": server.coordinator.turn.present_ms * 1000,
        "uptime_in_seconds": uptime_s,
        "uptime_in_days": uptime_s // 86400,
        "hz": 20,
        "configured_hz": 20,
        "lru_clock": server.coordinator.turn.present_ms // 1000 & 0xFFFFFF,
        "executable": sys.executable,
        "config_file": "",
        "availability_zone": node.rack,
    }


def client_fields(server: Server) -> Fields:
    """# Clients."""
    clients, sessions = server.connections.by_id.values(), server.connections.of_redis.values()
    pause = server.pause
    return {
        "connected_clients": len(clients),
        "cluster_connections": len(server.coordinator.roster.acceptors),
        "connected_proxies": len(server.coordinator.cluster.proxies),
        "maxclients": server.settings.limits.clients,
        "client_recent_max_input_buffer": max([client.backlog.size for client in clients], default=0),
        "client_recent_max_output_buffer": max([client.pipe.unsent for client in clients], default=0),
        "blocked_clients": sum([client.is_blocked for client in clients]),
        "tracking_clients": server.tracking.sessions,
        "pubsub_clients": sum([bool(session.state.modes & SUBSCRIBED) for session in sessions]),
        "watching_clients": sum([bool(session.state.watched) for session in sessions]),
        "total_watched_keys": sum([len(session.state.watched) for session in sessions]),
        "total_blocking_keys": len(server.coordinator.blocking.room.queues),
        "paused_reason": "client_pause" if pause.is_on else "none",
        "paused_actions": ("all" if pause.is_for_all else "write") if pause.is_on else "none",
        "paused_timeout_milliseconds": max(0, round((pause.until_s - server.coordinator.turn.mono_s) * 1000))
        if pause.is_on
        else 0,
    }


def memory_fields(server: Server) -> Fields:
    """# Memory: the system's figures, and the sum of all keys, which `maxmemory` limits."""
    used, peak, eviction = resident_bytes(), peak_bytes(), server.coordinator.eviction
    startup, keys = server.statistics.startup_bytes, eviction.keys_bytes
    limit = eviction.limit or server.coordinator.store.health.server_limit
    total = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    unsent = sum([client.pipe.unsent for client in server.connections.by_id.values()])
    overhead = min(used, startup + unsent)
    return {
        "used_memory": used,
        "used_memory_human": human(used),
        "used_memory_rss": used,
        "used_memory_rss_human": human(used),
        "used_memory_peak": peak,
        "used_memory_peak_human": human(peak),
        "used_memory_peak_perc": f"{100 * used / peak:.2f}%",
        "used_memory_startup": startup,
        "used_memory_overhead": overhead,
        "used_memory_dataset": used - overhead,
        "used_memory_dataset_perc": f"{100 * (used - overhead) / max(1, used - startup):.2f}%",
        **_script_memory(server),
        "total_system_memory": total,
        "total_system_memory_human": human(total),
        "used_memory_keys": keys,
        "used_memory_keys_human": human(keys),
        "maxmemory": limit,
        "maxmemory_human": human(limit),
        "maxmemory_policy": eviction.policy,
        "mem_fragmentation_ratio": "1.00",
        "mem_fragmentation_bytes": 0,
        "mem_not_counted_for_evict": 0,
        "mem_clients_slaves": 0,
        "mem_clients_normal": unsent,
        "mem_aof_buffer": 0,
        "mem_allocator": "pymalloc",
        "active_defrag_running": 0,
        "lazyfree_pending_objects": 0,
        "lazyfreed_objects": 0,
    }


def _script_memory(server: Server) -> Fields:
    """Return the memory and number of scripts and functions."""
    scripts, libraries = server.scripts.scripts, server.scripts.libraries
    used, total = scripts.memory_used, scripts.memory_used + libraries.memory_used
    return {
        "used_memory_lua": used,
        "used_memory_lua_human": human(used),
        "used_memory_vm_eval": used,
        "used_memory_vm_functions": libraries.memory_used,
        "used_memory_vm_total": total,
        "used_memory_vm_total_human": human(total),
        "number_of_cached_scripts": len(scripts.sources),
        "number_of_functions": libraries.function_count,
        "number_of_libraries": len(libraries.by_name),
    }


def human(size: float) -> str:
    """Bytes as Redis writes them for people: 1.50M."""
    for unit in "BKMG":
        if size < 1024:
            return f"{size:.2f}{unit}" if unit != "B" else f"{size}B"
        size /= 1024
    return f"{size:.2f}T"


def persistence_fields(server: Server) -> Fields:
    """# Persistence: Redis's fields, with the values of this node's storage engine."""
    return {
        "loading": 0,
        "async_loading": 0,
        "rdb_changes_since_last_save": 0,
        **_snapshot_fields(server),
        "aof_enabled": int(sync_setting(server.settings) is not None),
        "aof_rewrite_in_progress": 0,
        "aof_rewrite_scheduled": 0,
        "aof_last_rewrite_time_sec": -1,
        "aof_current_rewrite_time_sec": -1,
        "aof_last_bgrewrite_status": "ok",
        "aof_last_write_status": "err" if server.coordinator.store.health.has_unstored else "ok",
        "module_fork_in_progress": 0,
        "storage_engine": server.settings.storage.engine,
        "storage_failure": server.coordinator.store.health.refusal or "",
        "storage_writes_refused": server.coordinator.disk.refused,
        **server.coordinator.store.figures(),
    }


def _snapshot_fields(server: Server) -> Fields:
    """Return the fields of snapshots, under Redis's names."""
    snapshots = server.snapshots
    saved_ms = 0 if snapshots is None else snapshots.saved_ms
    is_busy = snapshots is not None and snapshots.is_busy
    return {
        "rdb_bgsave_in_progress": int(is_busy),
        "rdb_last_save_time": (saved_ms or server.started_ms) // 1000,
        "rdb_last_bgsave_status": "ok" if snapshots is None or snapshots.failure is None else "err",
        "rdb_last_bgsave_time_sec": -1 if snapshots is None else int(snapshots.took_s),
        "rdb_current_bgsave_time_sec": int(server.coordinator.turn.mono_s - snapshots.began_s)
        if snapshots is not None and snapshots.is_running
        else (0 if is_busy else -1),
        "rdb_saves": 0 if snapshots is None else snapshots.saves,
        "snapshot_pause_ms_max": 0 if snapshots is None else round(snapshots.slice_ms_max, 2),
    }


def replication_fields(server: Server) -> Fields:
    """# Replication: every node is a master. Redisson sends WAIT for as many replicas as it finds here."""
    offset = replication_offset(server.coordinator.roster)
    replicas = {
        f"slave{at}": f"ip={node.host},port={node.client_port},state=online,offset={offset},lag=0"
        for at, node in enumerate(counted_replicas(server.coordinator.table, server.coordinator.turn.mono_s))
    }
    return {
        "role": "master",
        "connected_slaves": len(replicas),
        **replicas,
        "master_failover_state": "no-failover",
        "master_replid": server.run_id,
        "master_replid2": "0" * 40,
        "master_repl_offset": offset,
        "second_repl_offset": -1,
        "repl_backlog_active": 0,
        "repl_backlog_size": 0,
        "repl_backlog_first_byte_offset": 0,
        "repl_backlog_histlen": 0,
    }


def cpu_fields(server: Server) -> Fields:
    """# CPU, in seconds."""
    kinds = (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN, resource.RUSAGE_THREAD)
    own, children, thread = map(resource.getrusage, kinds)
    return {
        "used_cpu_sys": f"{own.ru_stime:.6f}",
        "used_cpu_user": f"{own.ru_utime:.6f}",
        "used_cpu_sys_children": f"{children.ru_stime:.6f}",
        "used_cpu_user_children": f"{children.ru_utime:.6f}",
        "used_cpu_sys_main_thread": f"{thread.ru_stime:.6f}",
        "used_cpu_user_main_thread": f"{thread.ru_utime:.6f}",
    }


def search_fields(server: Server) -> Fields:
    """# Search: this node's own indexes."""
    indexes, eviction = server.indexes, server.coordinator.eviction
    return {
        "search_indexes": len(indexes.known),
        "search_indexes_building": sum([one.built < 1 for one in indexes.indexers.values()]),
        "search_indexes_given_up": len(indexes.given_up),
        "search_documents": sum([one.index.count for one in indexes.indexers.values()]),
        "search_memory_bytes": eviction.index_bytes,
        "search_memory_limit_bytes": eviction.limit or eviction.index_limit,
    }


def cluster_fields(server: Server) -> Fields:
    """# Cluster."""
    return {"cluster_enabled": int(server.is_cluster)}


def keyspace_fields(server: Server, share: Callable[[ReplicaSet], bool] | None = None) -> Fields:
    """# Keyspace: this node's own copy, or a share of it. Expired keys count until they are swept."""
    counts = key_counts(server, share)
    return {
        f"db{database}": f"keys={keys},expires={expiring},avg_ttl={left_ms // expiring if expiring else 0}"
        for database, (keys, expiring, left_ms) in sorted(counts.items())
    }


def key_counts(server: Server, share: Callable[[ReplicaSet], bool] | None = None) -> Mapping[int, Tally]:
    """Return the counts of each database that has keys, as of the last census."""
    coordinator, store = server.coordinator, server.coordinator.store
    slots = [(0, SLOTS - 1)]
    if share is not None:
        ranges = coordinator.table.ring.ranges
        slots = [
            (part.first, part.last) for part in ranges if share(coordinator.table.of_position(part.first))
        ]
    numbered = server.census.tallies(slots)
    keys = sum([store.key_count(first, last) for first, last in slots])
    expires, left_ms = store.expiring(slots, coordinator.turn.present_ms)
    keys -= sum([tally[0] for tally in numbered.values()])
    expires = max(0, min(keys, expires - sum([tally[1] for tally in numbered.values()])))
    if keys <= 0:  # as on a proxy, whose census has all databases
        return numbered
    return {**numbered, 0: (keys, expires, left_ms * expires)}


def _is_changing(server: Server, replica_set: ReplicaSet) -> bool:
    """Whether a replica set's nodes change, or a node copies it because a file says so, or is about to."""
    cluster_map = server.coordinator.cluster.members.cluster_map
    from_file = server.coordinator.moves.from_file
    is_copied = cluster_map.follows_files and (replica_set.learners or replica_set.is_learned)
    is_asked_for = from_file.is_waiting and from_file.is_wanted
    return bool(replica_set.joint_quorums or replica_set.unsynced or is_copied or is_asked_for)


def dynomite_fields(server: Server) -> Fields:
    """# Dynomite: fields that Redis does not have."""
    coordinator, identity = server.coordinator, server.coordinator.cluster.identity
    fields: Fields = {
        "cluster_name": server.settings.cluster.name,
        "cluster_id": f"{identity.cluster:016x}" if identity.cluster else "",
        "data_id": f"{identity.data:016x}",
        "loss_id": f"{coordinator.cluster.stored.last_loss:016x}"
        if coordinator.cluster.stored.last_loss
        else "",
        "partitioner": coordinator.table.ring.partitioner.fingerprint,
        "node": coordinator.node.name,
        "datacenter": coordinator.node.datacenter,
        "rack": coordinator.node.rack,
        "state": coordinator.own.state.name,
        "is_cut_off": int(server.majority.is_cut_off),
        "read_consistency": server.read_level.name,
        "write_consistency": server.write_level.name,
        "members": len(coordinator.table.ring.nodes),
        "epoch": coordinator.table.ring.generation,
        "ring": f"{coordinator.table.ring.digest:016x}",
        "is_warm": int(not coordinator.own.fitness.lacks_data),
        "ranges_changing": sum(
            [_is_changing(server, replica_set) for replica_set in coordinator.table.replica_sets]
        ),
        "ranges_led": sum(
            [coordinator.table.of_position(part.first).is_primary for part in coordinator.table.ring.ranges]
        ),
    }
    for name, peer in sorted(coordinator.roster.peers.items()):
        place = f"datacenter={peer.node.datacenter},rack={peer.node.rack}"
        health = f"liveness={peer.presence.liveness.value},state={peer.reported.state.name}"
        agreed_s = coordinator.repair.agreed_s.get(name)
        agreed = "never" if agreed_s is None else f"{coordinator.turn.mono_s - agreed_s:.1f}"
        hints = peer.hints
        missed = f"hints={len(hints)},hints_bytes={hints.used},hints_oldest_s={hints.age_s}"
        missed += (
            f",hints_refused={hints.refused},hints_expired={hints.expired},hints_delivered={hints.delivered}"
            f",hints_delivered_s_ago={hints.delivered_s_ago}"
        )
        behind = f"{missed},drift_ms={peer.drift_ms},agreed_s_ago={agreed}"
        via = f",via={peer.link.via}" if peer.link and peer.link.via else ""
        fields[f"peer_{name}"] = f"{health},{place},{behind}{via}"
    return fields
