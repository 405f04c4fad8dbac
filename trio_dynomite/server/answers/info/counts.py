"""The sections of INFO with counters: connections, requests, errors, and each command's calls and times."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.access.denial import Reason
from trio_dynomite.server.answers.info.node import Fields

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.statistics.tallies import Tally

_DENIALS = {
    "auth": Reason.AUTH,
    "cmd": Reason.COMMAND,
    "key": Reason.KEY,
    "channel": Reason.CHANNEL,
    "db": Reason.DATABASE,
}


def count_fields(server: Server) -> Fields:
    """# Stats."""
    coordinator, denied = server.coordinator, server.users.log.counts
    in_core = server.statistics.native_commands
    own: Fields = {
        "total_connections_received": server.statistics.connections,
        "total_commands_processed": server.statistics.commands,
        "native_commands_processed": in_core,
        "native_commands_perc": f"{100 * in_core / max(server.statistics.commands, 1):.2f}%",
        **_traffic_fields(server),
        "rejected_connections": server.statistics.rejected,
        "protocol_errors": server.statistics.protocol_errors,
        "peer_connections_closed": coordinator.cluster.strangers.closed,
        "expired_keys": coordinator.expiry.expired,
        "evicted_keys": coordinator.eviction.evicted,
        "evicted_clients": 0,
        "keyspace_hits": coordinator.keyspace.hits,
        "keyspace_misses": coordinator.keyspace.misses,
        "sync_full": 0,
        "sync_partial_ok": 0,
        "sync_partial_err": 0,
        "latest_fork_usec": 0,
        "total_forks": 0,
        "pubsub_channels": len(server.pubsub.channels),
        "pubsub_patterns": len(server.pubsub.patterns),
        "pubsubshard_channels": len(server.pubsub.shards),
        "tracking_total_keys": len(server.tracking.readers),
        "tracking_total_items": sum(map(len, server.tracking.readers.values())),
        "tracking_total_prefixes": len(server.tracking.prefixes),
        "total_error_replies": server.statistics.tallies.error_replies,
        "unexpected_error_replies": 0,
        **{f"acl_access_denied_{name}": denied[reason] for name, reason in _DENIALS.items()},
        "client_query_buffer_limit_disconnections": server.statistics.too_much_input,
        "client_output_buffer_limit_disconnections": server.statistics.cut_off,
        "requests_in_flight": coordinator.load.in_flight,
        "requests_parked": len(coordinator.parking),
        "request_bytes": coordinator.load.waiting_bytes,
        "requests_forwarded": coordinator.counters.forwarded,
        "requests_received": coordinator.counters.received,
        "requests_refused": coordinator.counters.refused,
        **_lock_fields(coordinator),
        "internal_errors": coordinator.counters.internal_errors,
        "flushall_steps": coordinator.counters.flushall_steps,
        "flushdb_steps": coordinator.counters.flushdb_steps,
        **_repair_fields(coordinator),
        "warm_up_slots_left": sum([sync.slots_left for sync in coordinator.cluster.syncs]),
        "warm_up_records": sum([sync.records for sync in coordinator.cluster.syncs]),
        "clock_ahead_ms": coordinator.cluster.clocks.beyond_ms,
        "clock_is_off": int(coordinator.cluster.clocks.is_off),
        "tombstones": coordinator.store.dead_count,
        "tombstones_collected": coordinator.repair.horizons.collector.collected,
        "tombstone_rounds": coordinator.repair.tombstones.rounds,
        "tombstones_held_by": ",".join(coordinator.repair.tombstones.held_by),
        **hint_fields(server),
    }
    more = {name: value() if callable(value) else value for name, value in server.statistics.more.items()}
    return {**own, **more}


def _repair_fields(coordinator: Coordinator) -> Fields:
    return {
        "read_repairs": coordinator.counters.read_repairs,
        "background_read_repairs": 0
        if coordinator.router.read_repair is None
        else coordinator.router.read_repair.compared,
        "gaps_filled": coordinator.replica.gaps_filled,
        "repair_comparisons": coordinator.repair.compared,
        "repair_records": coordinator.repair.repaired,
        "digests_drifted": coordinator.repair.drifted,
    }


def _lock_fields(coordinator: Coordinator) -> dict[str, object]:
    counters = coordinator.counters
    return {
        "spanning_requests": counters.spanning,
        "spanning_usec": round(counters.spanning_s * 1e6),
        "spanning_trials": counters.trials,
        "keys_borrowed": counters.locked,
        "keys_on_loan": len(coordinator.store.hidden.locks),
        "loan_waits": counters.lock_waits,
        "loan_wait_usec": round(counters.lock_wait_s * 1e6),
    }


def _traffic_fields(server: Server) -> Fields:
    """Return the network traffic, in total and in the last second."""
    per_s = server.statistics.rates.per_s
    return {
        "instantaneous_ops_per_sec": round(per_s.get("commands", 0)),
        "total_net_input_bytes": server.statistics.traffic.received,
        "total_net_output_bytes": server.statistics.traffic.sent,
        "total_net_repl_input_bytes": server.statistics.peer_traffic.received,
        "total_net_repl_output_bytes": server.statistics.peer_traffic.sent,
        "instantaneous_input_kbps": _kbps(per_s, "input"),
        "instantaneous_output_kbps": _kbps(per_s, "output"),
        "instantaneous_input_repl_kbps": _kbps(per_s, "peer_input"),
        "instantaneous_output_repl_kbps": _kbps(per_s, "peer_output"),
    }


def _kbps(per_s: Mapping[str, float], name: str) -> str:
    """Kilobytes a second, as Redis writes them."""
    return f"{per_s.get(name, 0) / 1024:.2f}"


def hint_fields(server: Server) -> Fields:
    """Return the hints for peers that are down."""
    coordinator = server.coordinator
    hints = list(coordinator.roster.hint_queues().values())
    return {
        "hints": sum(map(len, hints)),
        "hints_bytes": coordinator.roster.hints.used,
        "hints_oldest_s": max([queue.age_s for queue in hints], default=0),
        "hints_refused": sum([queue.refused for queue in hints]),
        "hints_expired": sum([queue.expired for queue in hints]),
        "hints_delivered": sum([queue.delivered for queue in hints]),
        "hints_delivered_bytes": coordinator.cluster.delivery.sent_bytes,
        "hints_yielded": coordinator.cluster.delivery.yielded,
    }


def command_fields(server: Server) -> Fields:
    """# Commandstats: each command that was run. Those of a pipeline share its time equally."""
    return {f"cmdstat_{name}": _of_command(tally) for name, tally in server.statistics.tallies.all().items()}


def _of_command(tally: Tally) -> str:
    per_call = tally.usec / tally.calls if tally.calls else 0
    times = f"calls={tally.calls},usec={tally.usec:.0f},usec_per_call={per_call:.2f}"
    return f"{times},rejected_calls={tally.rejected},failed_calls={tally.failed}"


def error_fields(server: Server) -> Fields:
    """# Errorstats: errors by their first words."""
    return {f"errorstat_{word}": f"count={count}" for word, count in server.statistics.tallies.errors.items()}


def latency_fields(server: Server) -> Fields:
    """# Latencystats: microseconds within which such a share of a command's calls was done."""
    tallies = server.statistics.tallies.all() if server.statistics.tracks_latency else {}
    return {
        f"latency_percentiles_usec_{name}": _percentiles(tally, server.statistics.percentiles)
        for name, tally in tallies.items()
        if tally.spans
    }


def _percentiles(tally: Tally, shares: tuple[float, ...]) -> str:
    return ",".join([f"p{share:g}={_within(tally, share):.3f}" for share in shares])


def _within(tally: Tally, share: float) -> float:
    """Return the upper end of the span of the call at this percentile."""
    wanted, seen = tally.calls * share / 100, 0
    for span in sorted(tally.spans):
        seen += tally.spans[span]
        if seen >= wanted:
            break
    return 2.0**span
