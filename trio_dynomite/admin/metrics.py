"""Metrics: this node's numbers in Prometheus's text format.

A number of the document has the same name here, behind `trio_dynomite_` (`docs/admin.md`). Counters end in
`_total`, times in `_timestamp_seconds`; units are Prometheus's base units. What is not known is left out.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from prometheus_client import generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.registry import Collector

from trio_dynomite.admin.document import lag_of
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.replies import FAILURES
from trio_dynomite.server.answers.info.node import search_fields
from trio_dynomite.server.report.troubles import incident_totals
from trio_dynomite.server.report.usage import totals_of
from trio_dynomite.server.statistics.durations import BUCKETS, lower_s

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server

PREFIX = "trio_dynomite_"
_BOUNDS = range(16, BUCKETS, 4)
"""Where the buckets of the histogram end: every power of two from 32 microseconds to 16.8 seconds."""
_STATUS = ("ok", "warning", "critical")
_STATES = tuple(
    state.name for state in NodeState if state.is_warming or state in (NodeState.NORMAL, NodeState.STANDBY)
)

_OWN = {
    "uptime_seconds": "Seconds since this node started",
    "owned_ratio": "Part of its datacenter's keys of which this node is a replica",
    "led_ratio": "Part of its datacenter's keys for which this node is primary",
    "keys": "Keys in this node's own copy",
    "memory_bytes": "Memory of this node's process",
    "memory_limit_bytes": "Memory that keys and indexes may take; 0 for no limit",
    "keys_memory_bytes": "Memory of keys and indexes, or of Redis; an estimate without limits.max_memory",
    "disk_free_bytes": "Free space on the disk with this node's data",
    "disk_bytes": "Size of that disk",
    "clients": "Connected clients",
    "proxies": "Connected proxies",
    "turn_max_seconds": "Longest pause of the event loop in the last minute",
    "clock_ahead_seconds": "How far this node's clock is ahead of most others",
    "clock_is_off": "Whether this node's clock is off by more than timeouts.max_clock_drift",
}
"""Fields of this node in the document, and their help."""
_DATACENTER = {
    "readable_ratio": "Part of the keys that can be read at the consistency level of the datacenter",
    "writable_ratio": "Part of the keys that can be written at the consistency level of the datacenter",
    "spare_replicas": "Replicas that may still fail everywhere; below 0, keys are unavailable",
    "without_spare_ratio": "Part of the keys that the next failure may make unavailable",
}
_HINTS = {
    "hints": "Keys that are kept for a peer that is down",
    "hints_bytes": "Memory used by a peer's hints",
    "hints_oldest_seconds": "Age of a peer's oldest hint",
}
_SEARCH = {
    "search_indexes": "Indexes of search that are defined",
    "search_documents": "Documents in this node's indexes, once for each index",
    "search_memory_bytes": "Memory of this node's indexes",
    "search_memory_limit_bytes": "The limit towards which the indexes count",
}
"""Fields of INFO."""
_WORK = {
    "slots": "Slots that a job covers; keys, if it delivers hints",
    "slots_left": "Slots or keys that a job has left",
    "records": "Records that a job has moved",
    "bytes": "Bytes that a job has moved",
    "remaining_seconds": "Remaining time of a job, at its speed of the last 10 seconds",
}


class NodeCollector(Collector):
    """One node's metrics, made when they are asked for."""

    def __init__(self, server: Server, document: Mapping[str, Any]) -> None:
        self.server, self.document = server, document
        self.own = next(node for node in document["nodes"] if node["name"] == server.coordinator.node.name)

    def collect(self) -> Iterator[Metric]:
        """Yield all metrics."""
        yield from self._cluster()
        yield from self._node()
        yield from requests_of(self.server)
        yield from self._usage()
        yield from self._locks()
        yield from self._search()
        yield from self._peers()
        yield from problems_of(self.document["problems"])
        yield from self._work()

    def _cluster(self) -> Iterator[Metric]:
        document, own = self.document, self.own
        labels = {
            "cluster": document["cluster"]["name"],
            **{name: own[name] for name in ("name", "datacenter", "rack", "host", "version", "engine")},
            **{name: str(own[name]) for name in ("client_port", "peer_port", "admin_port")},
        }
        yield gauge("info", "This node and its versions", [(labels, 1)])
        status = [({"status": each}, each == document["status"]) for each in _STATUS]
        yield gauge("status", "1 for the cluster's status as this node sees it", status)
        is_agreed = document["cluster"]["is_agreed"]
        yield gauge("ring_is_agreed", "Whether all live nodes have the same ring", [({}, is_agreed)])
        for name, help_text in _DATACENTER.items():
            samples = [({"datacenter": each["name"]}, each[name]) for each in document["datacenters"]]
            yield gauge(name, help_text, samples)

    def _node(self) -> Iterator[Metric]:
        own = self.own
        for name, help_text in _OWN.items():
            yield gauge(name, help_text, [({}, own[name])])
        states = [({"state": state}, state == own["state"]) for state in _STATES]
        yield gauge(
            "saved_timestamp_seconds", "When the newest snapshot or backup began", [({}, own["saved"])]
        )
        incidents = [({"kind": kind}, total) for kind, total in incident_totals(self.server).items()]
        yield counter("incidents", "Conflicts, refused clients and internal errors, by kind", incidents)
        yield gauge("state", "1 for the state of this node", states)

    def _usage(self) -> Iterator[Metric]:
        coordinator, totals = self.server.coordinator, totals_of(self.server)
        figures: Mapping[str, Any] = coordinator.store.figures()
        counters = {
            "cpu_seconds": ("CPU time of this node's process", totals["cpu_usec"] / 1e6),
            "requests_received": (
                "Commands that other nodes have forwarded here",
                coordinator.counters.received,
            ),
            "keyspace_hits": ("Reads here that found their key", totals["hits"]),
            "keyspace_misses": ("Reads here that did not", totals["misses"]),
            "rocksdb_cache_hits": (
                "Blocks that RocksDB found in its cache",
                figures.get("rocksdb_cache_hits"),
            ),
            "rocksdb_cache_misses": (
                "Blocks that it read from its files",
                figures.get("rocksdb_cache_misses"),
            ),
            "evicted_keys": ("Keys that were evicted for lack of memory", totals["evicted"]),
            "writes_refused": ("Writes that got OOM or MISCONF here", totals["refused"]),
        }
        for name, (help_text, total) in counters.items():
            yield counter(name, help_text, [({}, total)])
        newest: Samples = [({}, self.own["backup_time"])]
        yield gauge(
            "backup_timestamp_seconds", "When the cluster's newest backup began; from one node", newest
        )

    def _locks(self) -> Iterator[Metric]:
        counters, locks = self.server.coordinator.counters, self.server.coordinator.store.hidden.locks
        totals = {
            "spanning_requests": ("Requests of clients on keys of several primaries", counters.spanning),
            "spanning_seconds": ("Time that those requests took", counters.spanning_s),
            "loan_waits": ("Other commands that waited for a lent key", counters.lock_waits),
            "loan_wait_seconds": ("Time that those commands waited", counters.lock_wait_s),
        }
        for name, (help_text, total) in totals.items():
            yield counter(name, help_text, [({}, total)])
        yield gauge("keys_on_loan", "Keys of this node's copy that are lent now", [({}, len(locks))])

    def _search(self) -> Iterator[Metric]:
        figures: Mapping[str, Any] = search_fields(self.server)
        for name, help_text in _SEARCH.items():
            yield gauge(name, help_text, [({}, figures[name])])

    def _peers(self) -> Iterator[Metric]:
        coordinator = self.server.coordinator
        peers = [node for node in self.document["nodes"] if node["name"] != coordinator.node.name]
        ups = [({"peer": node["name"]}, node["liveness"] == "up") for node in peers]
        yield gauge("peer_up", "Whether a peer is connected", ups)
        since = [({"peer": node["name"]}, node["since"]) for node in peers]
        yield gauge("peer_since_timestamp_seconds", "When a peer's liveness or state changed last", since)
        lags = [({"peer": node["name"]}, node["lag_seconds"]) for node in peers]
        yield gauge("peer_lag_seconds", "Age of the oldest write that a peer has not acknowledged", lags)
        places = sorted({node["datacenter"] for node in peers})
        lags = [({"datacenter": place}, lag_of(peers, place)) for place in places]
        yield gauge("datacenter_lag_seconds", "The longest lag of a datacenter's peers", lags)
        found = coordinator.repair.agreed_s.items()
        agreed = [({"peer": name}, round(coordinator.turn.mono_s - agreed_s, 1)) for name, agreed_s in found]
        yield gauge("peer_agreed_seconds", "Time since a peer was last found to have equal data", agreed)
        own = {hint["peer"]: hint for hint in self.document["hints"]}
        for name, help_text in _HINTS.items():
            kept = [({"peer": node["name"]}, own.get(node["name"], {name: 0})[name]) for node in peers]
            yield gauge(f"peer_{name}", help_text, kept)
        refused = [({"peer": name}, peer.hints.refused) for name, peer in coordinator.roster.peers.items()]
        yield counter("peer_hints_refused", "Keys for which there was no room among a peer's hints", refused)

    def _work(self) -> Iterator[Metric]:
        jobs = self.document["work"]
        for name, help_text in _WORK.items():
            samples = [({"kind": job["kind"], "peers": ",".join(job["peers"])}, job[name]) for job in jobs]
            yield gauge(f"work_{name}", help_text, samples)


def problems_of(problems: Iterable[Mapping[str, Any]], prefix: str = "") -> Iterator[Metric]:
    """Yield the metrics of some problems, of which the worst come first."""
    worst: dict[str, Mapping[str, Any]] = {}
    for problem in problems:
        worst.setdefault(problem["kind"], problem)
    samples = [({"kind": kind, "severity": each["severity"]}, 1) for kind, each in worst.items()]
    yield gauge(f"{prefix}problem", "1 for each kind of problem that there is now", samples)
    since = [({"kind": kind}, each["since"]) for kind, each in worst.items()]
    yield gauge(f"{prefix}problem_since_timestamp_seconds", "When each kind of problem began", since)


def requests_of(server: Server, prefix: str = "") -> Iterator[Metric]:
    """Yield the metrics of the clients' requests."""
    yield counter(f"{prefix}requests", "Commands of clients", [({}, server.statistics.commands)])
    words = [*[failure[1:].decode() for failure in FAILURES], "OOM"]
    failures = [({"error": word}, server.statistics.tallies.refusals[word]) for word in words]
    yield counter(
        f"{prefix}failed", "Requests that the cluster could not answer or had no room for, by error", failures
    )
    yield HistogramMetricFamily(
        f"{PREFIX}{prefix}request_duration_seconds",
        "Time from a request's last byte to its reply, other nodes included",
        buckets=_buckets(server.statistics.durations.counts),
        sum_value=server.statistics.durations.total_s,
    )


def text_of(server: Server, document: Mapping[str, Any]) -> bytes:
    """The metrics of a node; `document` is what it knows without asking others, itself first."""
    return generate_latest(NodeCollector(server, document))


Samples = Iterable[tuple[Mapping[str, str], float | None]]


def gauge(name: str, help_text: str, samples: Samples) -> Metric:
    """Make a gauge, without the samples that are not known."""
    return _filled(GaugeMetricFamily(f"{PREFIX}{name}", help_text), f"{PREFIX}{name}", samples)


def counter(name: str, help_text: str, samples: Samples) -> Metric:
    """The same for a counter."""
    return _filled(CounterMetricFamily(f"{PREFIX}{name}", help_text), f"{PREFIX}{name}_total", samples)


def _filled(metric: Metric, name: str, samples: Samples) -> Metric:
    for labels, value in samples:
        if value is not None:
            metric.add_sample(name, dict(labels), float(value))
    return metric


def _buckets(counts: list[int]) -> list[tuple[str, float]]:
    samples = [(str(lower_s(bound)), float(sum(counts[:bound]))) for bound in _BOUNDS]
    return [*samples, ("+Inf", float(sum(counts)))]
