"""The cluster document, for the dashboard, the command line and other programs.

A node's own figures come from its report; the rest is the view of the node that answers.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from msgspec.structs import asdict

from trio_dynomite import __version__
from trio_dynomite.admin.reports import FRESH_S, Received
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.frames import Condition
from trio_dynomite.server.report.report import PeerProgress, Report
from trio_dynomite.server.report.usage import Usage
from trio_dynomite.server.statistics.history import POINTS, STEP_S

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.model import Node
    from trio_dynomite.server.server import Server

FORMAT = 1
_SLOW = 10


def cluster_of(server: Server) -> dict[str, Any]:
    """What all nodes have in common."""
    ring, peers = server.coordinator.table.ring, server.coordinator.roster.peers.values()
    return {
        "name": server.settings.cluster.name,
        "version": __version__,
        "partitioner": ring.partitioner.name,
        "hash_tag": ring.partitioner.hash_tag,
        "ring_size": ring.partitioner.ring_size,
        "ring": f"{ring.digest:016x}",
        "is_agreed": all([peer.reported.has_same_ring for peer in peers if peer.is_open]),
        "backup_destination": server.settings.backup.destination,
        "removed": removed_of(server.coordinator),
    }


def removed_of(coordinator: Coordinator) -> list[str]:
    """The members that own nothing, have stopped, and only wait to be forgotten.

    That takes a vote after some quiet seconds, which restarts of the others put off."""
    idle = [name for name, peer in coordinator.roster.peers.items() if not (peer.is_up or peer.node.tokens)]
    return sorted(filter(coordinator.cluster.members.epochs.is_unneeded, idle))


def homes_of(coordinator: Coordinator) -> dict[str, Any]:
    """The homes that this node uses."""
    routing = coordinator.homes.routing
    homing = routing.homing
    now, following = dict(homing.now.rules()), dict((homing.following or homing.now).rules())
    rules = [
        {
            "prefix": scope.decode(errors="backslashreplace") if isinstance(scope, bytes) else None,
            "database": scope if isinstance(scope, int) else None,
            "home": now.get(scope),
            "target": following.get(scope),
        }
        for scope in {**following, **now}
    ]
    return {
        "version": homing.number,
        "rules": sorted(rules, key=lambda rule: (rule["prefix"] is None, rule["database"] is None)),
        "is_moving": routing.is_moving,
        "is_taken_over": bool(routing.awaited),
        "each_safe_quorum": routing.level_home or None,
    }


def nodes_of(
    server: Server,
    heard: Mapping[str, Received],
    reports: Mapping[str, Report],
    datacenters: list[dict[str, Any]],
    owned: Mapping[str, float],
) -> list[dict[str, Any]]:
    """Every member but those of `removed_of`; this node's datacenter first.

    `reports` are the current ones among `heard`. `owned`: the part of its keys that each has."""
    ring, own = server.coordinator.table.ring, server.coordinator.node.datacenter
    shares = primary_ratios(datacenters, ring.partitioner.ring_size)
    lags: dict[str, float] = {}
    for one in [one for report in reports.values() for one in report.peers or ()]:
        lags[one.peer] = max(lags.get(one.peer, 0.0), round(one.lag_s, 1))
    removed = removed_of(server.coordinator)
    members = sorted(
        [node for node in ring.nodes.values() if node.name not in removed],
        key=lambda node: (node.datacenter != own, node.datacenter, node.rack, node.name),
    )
    return [
        {
            **_seen(server, node, heard.get(node.name)),
            **_reported(server, heard.get(node.name)),
            "owned_ratio": round(owned.get(node.name, 0.0), 6),
            "led_ratio": round(shares.get(node.name, 0.0), 6),
            "lag_seconds": lags.get(node.name, 0.0),
        }
        for node in members
    ]


def lag_of(nodes: Sequence[Mapping[str, Any]], datacenter: str) -> float:
    """The lag of a datacenter: that of its slowest node. Nodes that are down count only if all are."""
    there = [node for node in nodes if node["datacenter"] == datacenter]
    up = [node for node in there if node["liveness"] == "up"]
    return max([float(node["lag_seconds"]) for node in up or there], default=0.0)


def primary_ratios(datacenters: list[dict[str, Any]], ring_size: int) -> dict[str, float]:
    """The share of its datacenter's keys for which each node is primary."""
    shares: dict[str, float] = {}
    for part in [part for datacenter in datacenters for part in datacenter["ranges"]]:
        if part["leader"] is not None:
            size = (part["last"] - part["first"] + 1) / ring_size
            shares[part["leader"]] = shares.get(part["leader"], 0.0) + size
    return shares


def _seen(server: Server, node: Node, heard: Received | None) -> dict[str, Any]:
    """What is seen of a node from here."""
    coordinator = server.coordinator
    peer = coordinator.roster.peers.get(node.name)
    if peer is None:
        liveness, reason = "up", ""
        state, since_ms = coordinator.own.state, coordinator.own.state_ms
    else:
        liveness, reason = peer.presence.liveness.value, "" if peer.is_up else peer.presence.reason
        state, since_ms = peer.reported.state, peer.presence.changed_ms
    return {
        "name": node.name,
        "datacenter": node.datacenter,
        "rack": node.rack,
        "host": node.host,
        "client_port": node.client_port,
        "peer_port": node.peer_port,
        "admin_port": node.admin_port,
        "liveness": liveness,
        "state": None if state is NodeState.UNKNOWN else state.name,
        "since": (since_ms or server.started_ms) / 1000,
        "reason": reason,
        "stores": not (coordinator.own.handicap if peer is None else peer.reported.handicap)
        & Condition.NO_ACKS,
        "heard_seconds": None
        if heard is None
        else round(max(0.0, coordinator.turn.mono_s - heard.when_s), 1),
    }


def _reported(server: Server, heard: Received | None) -> dict[str, Any]:
    """The fields from a node's report; None for each if there is no report."""
    if heard is None:
        unknown = [None] * POINTS
        return {**dict.fromkeys(_FIGURES), **asdict(Usage()), "history": _history([unknown] * 4)}
    report, age_s = heard.report, server.coordinator.turn.mono_s - heard.when_s
    figures, usage = {name: read(report) for name, read in _FIGURES.items()}, asdict(report.usage)
    if age_s >= FRESH_S:
        figures |= dict.fromkeys(_PASSING)
        usage = asdict(Usage(**{name: value for name, value in usage.items() if name.endswith("_bytes")}))
    history = _history([*report.history, report.load_history or report.history[0]], int(age_s // STEP_S))
    return {**figures, **usage, "history": history}


_FIGURES: Mapping[str, Callable[[Report], object]] = {
    "version": lambda report: report.version,
    "engine": lambda report: report.engine,
    "uptime_seconds": lambda report: report.uptime_s,
    "keys": lambda report: report.keys,
    "memory_bytes": lambda report: report.memory_bytes,
    "memory_limit_bytes": lambda report: report.memory_limit_bytes,
    "clients": lambda report: report.clients,
    "proxies": lambda report: report.proxies,
    "requests_per_second": lambda report: rounded(report.requests_per_s),
    "failed_per_second": lambda report: rounded(report.failed_per_s),
    "latency_p50_seconds": lambda report: _seconds(report.p50_s),
    "latency_p99_seconds": lambda report: _seconds(report.p99_s),
    "turn_max_seconds": lambda report: _seconds(report.turn_max_s),
    "clock_ahead_seconds": lambda report: report.clock_ahead_s,
    "clock_is_off": lambda report: report.clock_is_off,
    "agreed_seconds": lambda report: _tenths(report.agreed_s),
    "replicas": lambda report: list(map(_replica, report.peers)),
    "saved": lambda report: report.saved,
    "spanning_per_second": lambda report: (
        None if report.spanning_per_s is None else rounded(report.spanning_per_s)
    ),
    "spanning_mean_seconds": lambda report: _seconds(report.spanning_s),
}
"""The fields of a node that come from its report."""
_PASSING = (
    *("uptime_seconds", "proxies", "requests_per_second", "failed_per_second"),
    *("latency_p50_seconds", "latency_p99_seconds", "spanning_per_second", "spanning_mean_seconds"),
)
"""Those that an old report does not show. Of its usage, only the sizes are shown."""


def _history(points: Sequence[list[Any]], age: int = 0) -> dict[str, Any]:
    """The history of a report that is `age` steps old, padded with None."""
    requests, p50, p99, load = [(each + [None] * age)[-POINTS:] for each in points]
    return {
        "step_seconds": STEP_S,
        "requests_per_second": requests,
        "load_per_second": load,
        "latency_p50_seconds": [None if usec is None else usec / 1e6 for usec in p50],
        "latency_p99_seconds": [None if usec is None else usec / 1e6 for usec in p99],
    }


def _replica(progress: PeerProgress) -> dict[str, Any]:
    return {
        "peer": progress.peer,
        "agreed_seconds": _tenths(progress.agreed_s),
        "copied_seconds": _tenths(progress.copied_s),
    }


def _tenths(value: float | None) -> float | None:
    return None if value is None else round(value, 1)


def _seconds(value: float | None) -> float | None:
    return None if value is None else round(value, 6)


def rounded(rate: float) -> float:
    """A rate for people: whole, unless it is small."""
    return round(rate) if rate >= 10 or rate == 0 else round(rate, 2)


def work_of(reports: Mapping[str, Report]) -> list[dict[str, Any]]:
    """The running jobs, the oldest first."""
    jobs = [
        {
            "kind": job.kind,
            "node": name,
            "peers": job.peers,
            "began": round(job.began, 1),
            "slots": job.slots,
            "slots_left": job.slots_left,
            "records": job.records,
            "bytes": job.bytes,
            "remaining_seconds": job.remaining_seconds,
        }
        for name, report in reports.items()
        for job in report.jobs
    ]
    return sorted(jobs, key=lambda job: job["began"])


def hints_of(reports: Mapping[str, Report]) -> list[dict[str, Any]]:
    """The hints that each node keeps, sorted by peer and then by number."""
    hints = [
        {
            "node": name,
            "peer": kept.peer,
            "hints": kept.hints,
            "hints_bytes": kept.bytes,
            "hints_oldest_seconds": kept.oldest_s,
            "hints_refused": kept.refused,
        }
        for name, report in reports.items()
        for kept in report.peer_hints
    ]
    return sorted(hints, key=lambda one: (one["peer"], -one["hints"]))


def slow_commands_of(heard: Mapping[str, Received]) -> list[dict[str, Any]]:
    """The newest slow commands."""
    commands: list[dict[str, Any]] = [
        {
            "time": slow.time,
            "node": name,
            "command": slow.command,
            "key": slow.key,
            "arguments": slow.arguments,
            "duration_seconds": slow.duration_s,
            "client": slow.client,
        }
        for name, one in heard.items()
        for slow in one.report.slow
    ]
    return sorted(commands, key=lambda command: -command["time"])[:_SLOW]
