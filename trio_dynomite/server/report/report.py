"""The report of a node to others that show the cluster (`admin/`).

It is built on request, from existing numbers, and sent by broadcast (`links/broadcast.py`).
"""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

import msgspec

from trio_dynomite import __version__, logs
from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.routing.levels import shortfall
from trio_dynomite.data.stamp import pack
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import AskReport
from trio_dynomite.protocol.frames import Condition
from trio_dynomite.server.answers.config.kept import why_fixed
from trio_dynomite.server.answers.config.memory_parameters import present_limit
from trio_dynomite.server.redaction import REDACTED
from trio_dynomite.server.report.events import Event, events_of
from trio_dynomite.server.report.troubles import Trouble, is_paused, refuses_writes
from trio_dynomite.server.report.usage import Usage, totals_of, usage_of
from trio_dynomite.server.report.work import Job
from trio_dynomite.server.statistics.memory import resident_bytes
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.topology.homes import Homes

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.statistics.history import Point
    from trio_dynomite.server.statistics.slowlog import SlowEntry

NO_PRIMARY = -1
_SLOW, _KEY_CHARACTERS = 10, 64
_JUST_CHANGED_S = 0.5
_FAILING = ("disk_full", "storage_fails")


class Standing(msgspec.Struct, array_like=True, frozen=True):
    """The state of the replicas of one placement in one datacenter."""

    primary: int
    """The index of the primary among the replicas there, or NO_PRIMARY."""
    serving: int
    """Copies that may be read, without those of peers that store no writes."""
    readable: int
    """A bit for each consistency level that reads can reach."""
    writable: int


class PeerHints(msgspec.Struct, array_like=True, frozen=True):
    """Hints for one peer."""

    peer: str
    hints: int
    bytes: int
    oldest_s: int
    refused: int


class PeerProgress(msgspec.Struct, array_like=True, frozen=True):
    """How current another replica is."""

    peer: str
    lag_s: float
    """The age of the oldest write of this node that it has not acknowledged."""
    agreed_s: float | None
    """The time since it was found to have equal data; None if it never was."""
    copied_s: float | None = None
    """This node has all writes that the replica had so long ago, as a comparison has shown."""


class SlowCommand(msgspec.Struct, array_like=True, frozen=True):
    """A command of the slow log, without its values."""

    time: int
    command: str
    key: str
    arguments: int
    duration_s: float
    client: str


class Report(msgspec.Struct, array_like=True, kw_only=True):
    """The whole report. Later versions may add fields at the end."""

    version: str
    engine: str
    since: float
    """The Unix time of the last change of its state."""
    uptime_s: int
    keys: int | None
    memory_bytes: int
    memory_limit_bytes: int
    clients: int
    requests_per_s: float
    failed_per_s: float
    p50_s: float | None
    p99_s: float | None
    turn_max_s: float | None
    clock_ahead_s: float
    clock_is_off: bool
    agreed_s: float | None
    history: tuple[list[int | None], list[int | None], list[int | None]]
    """Requests a second, then microseconds within which half and 99 of 100 were answered."""
    read_level: int
    write_level: int
    ring_digest: int
    unready: list[int]
    """The replica sets of which it is primary but cannot write."""
    standings: list[Standing]
    """By number of the replica set, in its datacenter; empty unless requested."""
    jobs: list[Job]
    peer_hints: list[PeerHints]
    troubles: list[Trouble]
    slow: list[SlowCommand]
    events: list[Event]
    peers: list[PeerProgress] = []
    """The other replicas of its keys."""
    saved: float | None = None
    """The Unix time of its newest snapshot or backup."""
    users: tuple[bytes, bytes] | None = None
    """The timestamp of the last change of users, and a digest of all users."""
    spanning_per_s: float | None = None
    """Its clients' requests on keys of several primaries."""
    spanning_s: float | None = None
    """The mean time that these took; None without any."""
    without_previous_owners: list[int] = []
    """The replica sets on which its quorums wait for previous replicas."""
    without_keys: list[int] = []
    """Those whose keys it lacks, and waits for. After a restore, its peers cannot tell that from the ring."""
    homes_of_file: Homes | None = None
    """None if those of the cluster map count."""
    usage: Usage = Usage()
    load_history: list[int | None] | None = None
    """Like the first of `history`, with the requests that other nodes have forwarded."""
    eviction_policy: str | None = None
    max_memory: int | None = None
    """Both as CONFIG GET has them; None where CONFIG SET cannot change them."""
    proxies: int = 0
    proxy_troubles: dict[str, list[Trouble]] = {}
    """By the names of those proxies that have any."""

    @property
    def has_full_storage(self) -> bool:
        """Whether its node refuses writes as a primary."""
        return any(one.kind in _FAILING or one.kind == "memory_full" for one in self.troubles)


def listen(server: Server) -> None:
    """Measure what the report needs, and answer requests for it."""

    def answer(call: AskReport) -> Any:
        reports: list[Report] = []  # without one, the link of the node that asks must still stay open
        server.coordinator.turn.aside(
            "reporting", lambda: reports.append(report_of(server, with_standings=call.with_standings))
        )
        return msgspec.to_builtins(reports[0], builtin_types=[bytes]) if reports else None

    server.coordinator.broadcasts.listen(AskReport, answer)
    server.statistics.more_totals = partial(totals_of, server)


def read_report(answer: Any) -> Report | None:
    """Decode the report of another node; None if it is missing or invalid."""
    try:
        return msgspec.convert(answer, Report)
    except msgspec.ValidationError:
        return None


def report_of(server: Server, *, with_standings: bool = False) -> Report:
    """Return the report of this node."""
    coordinator, history, store = server.coordinator, server.statistics.history, server.coordinator.store
    server.catch_up()
    now, replica_sets, eviction = history.now(), coordinator.table.replica_sets, coordinator.eviction
    points, peers, is_full = list(history.points), _progress(server), refuses_writes(coordinator)
    agreed = [one.agreed_s for one in peers if one.agreed_s is not None]
    rates = server.statistics.rates.per_s
    spanning, level = rates.get("spanning", 0.0), server.write_level
    lasting = [
        one for one in replica_sets if one.is_replica and (is_full or not _has_just_changed(coordinator, one))
    ]
    return Report(
        version=__version__,
        engine=server.settings.storage.engine,
        since=coordinator.own.state_ms / 1000,
        uptime_s=max(0, coordinator.turn.now_ms - server.started_ms) // 1000,
        keys=None if store.why_unlisted else store.key_count(0, SLOTS - 1),
        memory_bytes=resident_bytes(),
        memory_limit_bytes=eviction.limit or store.health.server_limit,
        clients=len(server.connections.by_id),
        proxies=len(server.coordinator.cluster.proxies),
        proxy_troubles=server.proxy_troubles.of_connected(),
        requests_per_s=rates.get("commands", 0.0) + rates.get("proxied", 0.0),
        failed_per_s=rates.get("failed", 0.0),
        p50_s=now.p50_s,
        p99_s=now.p99_s,
        turn_max_s=history.turn_max_s,
        clock_ahead_s=coordinator.cluster.clocks.beyond_ms / 1000,
        clock_is_off=coordinator.cluster.clocks.is_off,
        agreed_s=max(agreed) if agreed and len(agreed) == len(peers) else None,
        history=_history(points),
        read_level=server.read_level,
        write_level=level,
        ring_digest=coordinator.table.ring.digest,
        unready=[
            replica_set.number
            for replica_set in lasting
            if replica_set.is_primary
            and (is_full or not _takes_writes(coordinator, replica_set) or replica_set.write_shortfall[level])
        ],
        standings=[standing(coordinator, one) for one in replica_sets] if with_standings else [],
        jobs=server.work.jobs(),
        peer_hints=_peer_hints(server),
        troubles=server.troubles.look(),
        slow=[_slow(entry) for entry in list(server.statistics.slowlog.entries)[:_SLOW]],
        events=events_of(coordinator.node.name, logs.recent()),
        peers=peers,
        saved=None if server.snapshots is None else server.snapshots.saved_ms / 1000 or None,
        users=(pack(server.users.history.newest), server.users.digest),
        spanning_per_s=spanning,
        spanning_s=rates["spanning_usec"] / spanning / 1e6 if spanning else None,
        without_previous_owners=[replica_set.number for replica_set in lasting if not replica_set.has_left],
        homes_of_file=None if coordinator.homes.routing.homing.number else coordinator.homes.of_file,
        usage=usage_of(server),
        eviction_policy=None if why_fixed(server.settings, "maxmemory-policy") else eviction.policy,
        max_memory=None if why_fixed(server.settings, "maxmemory") else present_limit(server),
        load_history=[None if point is None else round(point.load_per_s) for point in points],
        without_keys=[
            one.number for one in lasting if one.lacks_keys and coordinator.cluster.initial_sync.waits_for
        ],
    )


def _has_just_changed(coordinator: Coordinator, replica_set: ReplicaSet) -> bool:
    """Whether a primary may only be taking over. Its report would be shown much longer than that takes."""
    turn = coordinator.turn
    times_ms = [coordinator.own.state_ms, *[peer.presence.changed_ms for peer in replica_set.copies]]
    ages_s = [(turn.now_ms - time_ms) / 1000 for time_ms in times_ms]
    ages_s += [turn.mono_s - peer.reported.rings_changed_s for peer in replica_set.copies]
    return any([0 <= age_s < _JUST_CHANGED_S for age_s in ages_s])


def _takes_writes(coordinator: Coordinator, replica_set: ReplicaSet) -> bool:
    return replica_set.is_ready or is_paused(coordinator, replica_set)


def standing(coordinator: Coordinator, replica_set: ReplicaSet) -> Standing:
    """Return the state of the nodes of a replica set in this node's datacenter."""
    if replica_set.is_primary:
        primary, has_primary = replica_set.order.index(None), _takes_writes(coordinator, replica_set)
    elif replica_set.primary is not None:
        primary, has_primary = replica_set.order.index(replica_set.primary), replica_set.primary.is_up
        has_primary &= not replica_set.primary.reported.handicap
    else:
        primary, has_primary = NO_PRIMARY, False
    serves = replica_set.serves and coordinator.own.handicap != Condition.NO_ACKS
    serving = int(serves) + sum(
        [replica_set.may_know(peer) and peer.acknowledges for peer in replica_set.copies]
    )
    short = replica_set.write_shortfall
    # Only the primary's previous replicas count: see `unready`.
    if not (replica_set.is_primary or replica_set.has_left):
        short = [
            shortfall(level, replica_set.racks, replica_set.local, replica_set.writers) for level in Level
        ]
    return Standing(
        primary, serving, _reachable(replica_set.read_shortfall), _reachable(short) if has_primary else 0
    )


def _reachable(shortfalls: Sequence[str | None]) -> int:
    return sum([1 << level for level in Level if shortfalls[level] is None])


def _history(points: list[Point | None]) -> tuple[list[int | None], list[int | None], list[int | None]]:
    requests = [None if point is None else round(point.requests_per_s) for point in points]
    return requests, [_microseconds(one, 0) for one in points], [_microseconds(one, 1) for one in points]


def _microseconds(point: Point | None, which: int) -> int | None:
    seconds = None if point is None else (point.p50_s, point.p99_s)[which]
    return None if seconds is None else round(seconds * 1e6)


def _progress(server: Server) -> list[PeerProgress]:
    coordinator, now_s = server.coordinator, server.coordinator.turn.mono_s
    agreed = {name: now_s - when_s for name, when_s in coordinator.repair.agreed_s.items()}
    copied = {name: now_s - when_s for name, when_s in coordinator.repair.copied_s.items()}
    shared = [peer for peer in coordinator.roster.awake if coordinator.replica.slots_shared_with(peer)]
    return [
        PeerProgress(peer.name, peer.lag_s(now_s), agreed.get(peer.name), copied.get(peer.name))
        for peer in shared
    ]


def _peer_hints(server: Server) -> list[PeerHints]:
    return [
        PeerHints(name, len(peer.hints), peer.hints.used, peer.hints.age_s, peer.hints.refused)
        for name, peer in server.coordinator.roster.peers.items()
        if peer.hints
    ]


def _slow(entry: SlowEntry) -> SlowCommand:
    return SlowCommand(
        entry.time_s,
        _command(entry.args).decode("utf-8", "replace"),
        _first_key(entry.args).decode("utf-8", "replace")[:_KEY_CHARACTERS],
        entry.count - 1,
        entry.usec / 1e6,
        entry.name.decode("utf-8", "replace"),
    )


def _command(args: Sequence[bytes]) -> bytes:
    spec = find(list(args))
    return args[0].upper() if spec is None else spec.name.replace("|", " ").upper().encode()


def _first_key(args: Sequence[bytes]) -> bytes:
    """Return the first key; nothing if it is unknown, because the log has only some of the arguments."""
    spec = find(list(args))
    try:
        keys = [] if spec is None else spec.keys(list(args))
    except CommandError, LookupError, ValueError:
        return b""
    return keys[0] if keys and keys[0] != REDACTED else b""
