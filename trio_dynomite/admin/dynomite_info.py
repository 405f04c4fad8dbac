"""`/info`: this node's numbers under the names that Dynomite has for them.

All of Dynomite's names are there, because scripts read them without asking. What has no counterpart here,
such as its message buffers, is 0. Source: `dyn_stats.h` of https://github.com/Netflix/dynomite.
"""

from collections import Counter
from typing import TYPE_CHECKING

from trio_dynomite import __version__
from trio_dynomite.commands.table import FAMILIES, named
from trio_dynomite.server.statistics.memory import resident_bytes

if TYPE_CHECKING:
    from collections.abc import Mapping

    from trio_dynomite.server.server import Server


def _zeros(names: str) -> dict[str, int]:
    return dict.fromkeys(names.split(), 0)


POOL = "dyn_o_mite"
"""What Dynomite's configurations call the one pool that they have."""
_PERCENTILES = {"999th": 0.999, "99th": 0.99, "95th": 0.95}
_HEADER = _zeros(
    """
    payload_size_max payload_size_999th payload_size_99th payload_size_95th payload_size_mean
    average_cross_region_rtt 99_cross_region_rtt average_cross_zone_latency 99_cross_zone_latency
    average_server_latency 99_server_latency average_cross_region_queue_wait 99_cross_region_queue_wait
    average_cross_zone_queue_wait 99_cross_zone_queue_wait average_server_queue_wait 99_server_queue_wait
    client_out_queue_99 server_in_queue_99 server_out_queue_99 dnode_client_out_queue_99 peer_in_queue_99
    peer_out_queue_99 remote_peer_in_queue_99 remote_peer_out_queue_99 alloc_msgs free_msgs alloc_mbufs
    free_mbufs dyn_memory
    """
)
_OF_POOL = _zeros(
    """
    client_eof client_err client_connections client_read_requests client_write_requests
    client_dropped_requests client_non_quorum_w_responses client_non_quorum_r_responses server_ejects
    dnode_client_eof dnode_client_err dnode_client_connections dnode_client_in_queue
    dnode_client_in_queue_bytes dnode_client_out_queue dnode_client_out_queue_bytes peer_dropped_requests
    peer_timedout_requests remote_peer_dropped_requests remote_peer_timedout_requests
    remote_peer_failover_requests peer_eof peer_err peer_timedout remote_peer_timedout peer_connections
    peer_forward_error peer_requests peer_request_bytes peer_responses peer_response_bytes
    peer_ejected_at peer_ejects peer_in_queue remote_peer_in_queue peer_in_queue_bytes
    remote_peer_in_queue_bytes peer_out_queue remote_peer_out_queue peer_out_queue_bytes
    remote_peer_out_queue_bytes peer_mismatch_requests forward_error fragments stats_count
    """
)
_OF_SERVER = _zeros(
    """
    server_eof server_err server_timedout server_ejected_at server_dropped_requests
    server_timedout_requests read_requests read_request_bytes write_requests write_request_bytes
    read_responses read_response_bytes write_responses write_response_bytes in_queue in_queue_bytes
    out_queue out_queue_bytes redis_req_get redis_req_set redis_req_del redis_req_incr_decr
    redis_req_keys redis_req_mget redis_req_scan redis_req_sort redis_req_lreqm redis_req_sunion
    redis_req_ping redis_req_lists redis_req_sets redis_req_hashes redis_req_sortedsets redis_req_other
    """
)
_KINDS = {
    **{name: "incr_decr" for name in ("incr", "decr", "incrby", "decrby", "incrbyfloat")},
    **{name: name for name in ("get", "set", "del", "keys", "mget", "scan", "sort", "sunion", "ping")},
    "lrem": "lreqm",
}
_FAMILY_KINDS = {"lists": "lists", "sets": "sets", "hashes": "hashes", "sorted sets": "sortedsets"}
_FAMILY_OF = {spec.name: family for family, specs in FAMILIES.items() for spec in specs}


def info(server: Server) -> dict[str, object]:
    """The whole document."""
    server.catch_up()
    coordinator = server.coordinator
    calls = {name: tally.calls for name, tally in server.statistics.tallies.all().items()}
    usec = sum([tally.usec for tally in server.statistics.tallies.all().values()])
    spans: Counter[int] = Counter()
    for tally in server.statistics.tallies.all().values():
        spans.update(tally.spans)
    latencies = {f"latency_{name}": percentile(spans, part) for name, part in _PERCENTILES.items()}
    reads, writes = _reads_and_writes(calls)
    return {
        "service": "trio-dynomite",
        "source": coordinator.node.name,
        "version": __version__,
        "uptime": max(0, coordinator.turn.now_ms - server.started_ms) // 1000,
        "timestamp": coordinator.turn.now_ms // 1000,
        "rack": coordinator.node.rack,
        "dc": coordinator.node.datacenter,
        "latency_max": percentile(spans, 1),
        **latencies,
        "latency_mean": round(usec / max(1, sum(calls.values()))),
        **_HEADER,
        "average_server_latency": round(usec / max(1, sum(calls.values()))),
        "99_server_latency": latencies["latency_99th"],
        "dyn_memory": resident_bytes(),
        POOL: {
            **_OF_POOL,
            **_pool(server),
            "client_read_requests": reads,
            "client_write_requests": writes,
            coordinator.node.name: {
                **_OF_SERVER,
                "read_requests": reads,
                "read_responses": reads,
                "write_requests": writes,
                "write_responses": writes,
                **_by_kind(calls),
            },
        },
    }


def percentile(spans: Mapping[int, int], part: float) -> int:
    """Microseconds within which `part` of all calls were done. A span n has those of up to 2**n."""
    left = part * sum(spans.values())
    for span in sorted(spans):
        left -= spans[span]
        if left <= 0 < spans[span]:
            return int(2**span)
    return 0


def _reads_and_writes(calls: Mapping[str, int]) -> tuple[int, int]:
    writes = sum([count for name, count in calls.items() if _writes(name)])
    return sum(calls.values()) - writes, writes


def _writes(name: str) -> bool:
    spec = named(name.encode())
    return spec is not None and spec.write


def _by_kind(calls: Mapping[str, int]) -> dict[str, int]:
    kinds: Counter[str] = Counter()
    for name, count in calls.items():
        kinds[_KINDS.get(name) or _FAMILY_KINDS.get(_FAMILY_OF.get(name, ""), "other")] += count
    return {f"redis_req_{kind}": count for kind, count in kinds.items()}


def _pool(server: Server) -> dict[str, int]:
    coordinator = server.coordinator
    here = coordinator.node.datacenter
    peers = [peer for peer in coordinator.roster.peers.values() if peer.is_open]

    def unsent(*, near: bool) -> int:
        links = [peer.link for peer in peers if (peer.node.datacenter == here) is near]
        return sum([link.unacked_bytes for link in links if link is not None])

    return {
        "client_connections": len(server.connections.by_id),
        "client_dropped_requests": coordinator.counters.refused,
        "dnode_client_connections": len(coordinator.roster.acceptors),
        "peer_connections": len(peers),
        "peer_requests": coordinator.counters.forwarded,
        "peer_request_bytes": server.statistics.peer_traffic.sent,
        "peer_response_bytes": server.statistics.peer_traffic.received,
        "peer_out_queue_bytes": unsent(near=True),
        "remote_peer_out_queue_bytes": unsent(near=False),
    }
