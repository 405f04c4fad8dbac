"""Find what is wrong on one node or proxy, and since when.

`admin/advice.py` explains what it means for the cluster and what to do.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Protocol

import msgspec
from attrs import define, field

from trio_dynomite.commands.refusals import quoted
from trio_dynomite.config.checks import lacks_homes
from trio_dynomite.config.security import CERTIFICATE_DAYS
from trio_dynomite.coordinator.limits.full_memory import FULL_RATIO
from trio_dynomite.data.databases import key_of
from trio_dynomite.model import NodeState
from trio_dynomite.storage.usage import NO_EVICTION
from trio_dynomite.topology.steps import why_incomplete
from trio_dynomite.wording import clean, shortened

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.commands.scripting.host import ScriptHost
    from trio_dynomite.config import Settings
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.search.indexes import Indexes
    from trio_dynomite.server.statistics.clients import Statistics
    from trio_dynomite.storage.saving import Saver

FAILING_RATIO = 0.001
"""A larger fraction of failed requests is reported."""
LAG_S = 5.0
"""A serving peer that lacks older writes is reported."""
RECENT_S = 300.0
"""For how long an incident is reported after it last happened."""
_SMALL_SHARE, _LARGE_SHARE, _AMPLE_BYTES = 1 / 5, 1 / 10, 20 << 30
"""The part of a small disk that should be free, and that of a large one. Between them, it is so much."""
_NO_ROOM = ("No space left", "storage.reserve")
"""Parts of the errors of a full disk, and of a node that keeps some space free."""


class Checked(Protocol):
    """The parts of a server in which problems show."""

    coordinator: Coordinator
    settings: Settings
    statistics: Statistics
    scripts: ScriptHost
    indexes: Indexes
    snapshots: Saver | None
    started_ms: int
    certificate_days: Callable[[float], float]
    disk_space: Callable[[], tuple[int, int] | None]


class Trouble(msgspec.Struct, array_like=True, frozen=True):
    """One problem."""

    kind: str
    since: float = 0.0
    """Unix time."""
    nodes: list[str] = []
    """Other nodes that it is about."""
    reason: str = ""
    figure: float = 0.0
    """The amount; its meaning depends on the kind."""


@define
class Incidents:
    """The recent growth of a counter."""

    total: int = 0
    recent: int = 0
    """The growth since it last stood still for `RECENT_S`, or was reset."""
    grown_s: float = 0.0

    def look(self, total: int, now_s: float) -> int:
        """Return `recent`, given the counter's value."""
        if total < self.total or now_s - self.grown_s > RECENT_S:
            self.total, self.recent = min(total, self.total), 0
        if total > self.total:
            self.total, self.recent, self.grown_s = total, self.recent + total - self.total, now_s
        return self.recent


@define(eq=False)
class Troubles:
    """Tracks the problems of one node."""

    server: Checked
    reasons: dict[str, Callable[[], str]] = field(factory=dict)
    """By kind, the checks of the parts around the server, such as ports and files. "" means no problem."""
    failing_jobs: Callable[[], str] = field(init=False)
    """Returns the side jobs that fail."""
    _since: dict[str, float] = field(factory=dict)
    _incidents: dict[str, Incidents] = field(factory=dict)

    def look(self) -> list[Trouble]:
        """Return the current problems. Called every few seconds, to know when each began."""
        server, coordinator = self.server, self.server.coordinator
        is_proxy, turn = coordinator.roster.settings.is_proxy, coordinator.turn
        if is_proxy and not coordinator.roster.has_served:  # it does not know the time yet
            return []
        now = (turn.present_ms if is_proxy else turn.now_ms) / 1000  # that of whoever shows them
        checks = {
            "the process": _of_process(server),
            **({"the nodes": _of_proxy(coordinator.roster)} if is_proxy else _checks_of_node(server)),
            "incidents": self._of_counters(),
            **{kind: _of_reason(kind, why) for kind, why in self.reasons.items()},
        }
        found: list[Trouble] = []
        for name, check in checks.items():  # one that fails must hide neither the others nor its failure
            coordinator.turn.aside(f"checking {name}", partial(found.extend, check))
        found += _of_reason("job_fails", self.failing_jobs)
        self._since = {trouble.kind: self._since.get(trouble.kind, now) for trouble in found}
        # Clients choose parts of some reasons, and a frame or JSON takes no bytes that are no UTF-8.
        return [
            msgspec.structs.replace(one, since=self._since[one.kind], reason=clean(shortened(one.reason)))
            for one in found
        ]

    def _of_counters(self) -> Iterator[Trouble]:
        coordinator = self.server.coordinator
        reasons = {"writes_discarded": _prefix_without_home(coordinator)}
        for kind, total in incident_totals(self.server).items():
            if recent := self._incidents.setdefault(kind, Incidents()).look(total, coordinator.turn.mono_s):
                yield Trouble(kind, reason=reasons.get(kind, ""), figure=recent)


def incident_totals(server: Checked) -> dict[str, int]:
    """Return how often each kind of incident has happened."""
    coordinator, statistics = server.coordinator, server.statistics
    start = coordinator.store.start
    has_gone_back = start.has_lost_data and coordinator.store.can_lose_keys
    is_behind = (start.is_unsaved or not start.has_lost_data) and start.may_lack_writes
    may_have_lost = is_behind and coordinator.cluster.identity.is_durable
    return {
        "writes_discarded": coordinator.cluster.conflicts.count,
        "out_of_memory": coordinator.counters.out_of_memory,
        "server_refuses": coordinator.store.health.server_refusals,
        "eviction_refused": coordinator.store.health.eviction_refusals,
        "server_lost_data": int(has_gone_back and coordinator.own.data.has_recovered_with_loss),
        "writes_unsaved": int(may_have_lost and coordinator.own.data.has_recovered_with_loss),
        "disk_lost_data": int(bool(start.lost_files)),
        "name_conflicts": coordinator.cluster.detector.gossip_view.name_conflicts,
        "flush_failed": statistics.failed_flushes,
        "clients_refused": statistics.rejected,
        "accept_failed": statistics.failed_accepts,
        "clients_cut_off": statistics.cut_off + statistics.too_much_input,
        "scripts_stopped": server.scripts.stopped,
        "internal_errors": coordinator.counters.internal_errors,
        "digests_drifted": coordinator.repair.drifted,
    }


def refuses_writes(coordinator: Coordinator) -> bool:
    """Whether this node, as a primary, refuses writes for lack of disk or memory."""
    return bool(coordinator.store.health.refusal) or coordinator.eviction.refuses_writes


def _of_reason(kind: str, why: Callable[[], str]) -> Iterator[Trouble]:
    if reason := why():
        yield Trouble(kind, reason=reason)


def is_paused(coordinator: Coordinator, replica_set: ReplicaSet) -> bool:
    """Whether this node is a primary that is not ready only because leases run out during long work.

    Its writes wait for the end of that work, and do not fail, so its keys count as writable."""
    if replica_set.is_ready or not (replica_set.is_primary and replica_set.serves and replica_set.has_left):
        return False
    if replica_set.lacks_keys or replica_set.is_unresolved:
        return False
    have_data = all(map(replica_set.knows, replica_set.copies))
    return have_data and coordinator.deadlines.was_paused(coordinator.turn.mono_s)


def _checks_of_node(server: Checked) -> dict[str, Iterator[Trouble]]:
    coordinator = server.coordinator
    return {
        "the node": _of_node(server),
        "storage": _of_storage(coordinator),
        "the disk": _of_disk(server),
        "copies": _of_copies(server),
        "peers": _of_peers(coordinator),
        "moves": _of_moves(coordinator),
        "homes": _of_homes(server),
    }


def _of_process(server: Checked) -> Iterator[Trouble]:
    """Those that nodes and proxies have in common."""
    coordinator = server.coordinator
    if coordinator.cluster.clocks.is_off:
        yield Trouble("clock_off", figure=coordinator.cluster.clocks.beyond_ms / 1000)
    if failure := server.scripts.libraries.failure:
        yield Trouble("functions_missing", reason=failure)
    if unusable := server.indexes.unusable:
        reason = f"'{quoted(min(unusable))}': {unusable[min(unusable)].reason}"
        yield Trouble("index_unusable", reason=reason, figure=len(unusable))
    if (ratio := server.statistics.history.failed_ratio) > FAILING_RATIO:
        yield Trouble("requests_fail", figure=ratio)
    if (days := server.certificate_days(coordinator.turn.present_ms / 1000)) < CERTIFICATE_DAYS:
        yield Trouble("certificate_expires", figure=days)


def _of_proxy(roster: Roster) -> Iterator[Trouble]:
    if lacking := unreached(roster):
        refusals = [roster.peers[name].identity.refusal for name in lacking]
        yield Trouble("link_down", nodes=lacking, reason=next(filter(None, refusals), ""))


def unreached(roster: Roster) -> list[str]:
    """Return the nodes that a proxy does not reach, or only through another one."""
    return sorted([name for name, peer in roster.peers.items() if not peer.is_open or peer.is_tunnelled])


def _of_node(server: Checked) -> Iterator[Trouble]:
    coordinator, roster = server.coordinator, server.coordinator.roster
    if names := sorted(server.indexes.given_up):
        yield Trouble("index_too_large", reason=", ".join([quoted(name) for name in names]))
    if coordinator.cluster.initial_sync.waits_for:
        yield Trouble("data_missing", reason=coordinator.cluster.initial_sync.waits_for)
    if coordinator.own.data.no_quorum:
        yield Trouble("no_quorum", reason=f"a quorum {coordinator.own.data.no_quorum}")
    elif previous_owners := ", ".join(coordinator.table.lacking_previous_owners):
        yield Trouble(
            "no_quorum", reason=f"a quorum needs {previous_owners}, which had keys before the ring changed"
        )
    if deleted := coordinator.moves.from_file.needed:
        yield Trouble("replicas_deleted", reason=", ".join(deleted))
    if awaited := sorted({name for tail in coordinator.uncommitted.unresolved for name in tail.waits_for}):
        yield Trouble("writes_in_doubt", reason=f"it needs {', '.join(awaited)} to keep or withdraw them")
    if roster.has_served and coordinator.cluster.members.discovery.may_lack_others:
        yield Trouble("members_unknown")
    if coordinator.cluster.members.discovery.is_only_seed and coordinator.cluster.identity.is_durable:
        yield Trouble("seeds_lack_others")
    if coordinator.cluster.detector.gossip_view.is_name_taken:
        yield Trouble("name_taken")
    if roster.settings.accepts_loss:
        yield Trouble("loss_accepted")
    if any([is_paused(coordinator, one) for one in coordinator.table.replica_sets]):
        yield Trouble("node_busy")


def _of_storage(coordinator: Coordinator) -> Iterator[Trouble]:
    store, eviction = coordinator.store, coordinator.eviction
    if store.health.failure is not None:
        is_full = any([words in store.health.failure for words in _NO_ROOM])
        yield Trouble("disk_full" if is_full else "storage_fails", reason=store.health.failure)
    elif store.why_starting and coordinator.own.state is NodeState.INIT:
        yield Trouble("storage_fails", reason=store.why_starting)
    if store.health.damage:
        yield Trouble("disk_damaged", reason=store.health.damage)
    if store.health.members_failure:
        yield Trouble("members_unstored", reason=store.health.members_failure)
    if store.health.shortage is not None:
        yield Trouble("memory_full", reason=store.health.shortage)
    elif coordinator.memory.handicap and not eviction.share:
        yield Trouble("memory_full", reason="it has reached limits.max_memory, so other replicas are primary")
    elif eviction.refuses_writes:
        what = "keys and indexes" if eviction.index_bytes else "keys"
        yield Trouble("memory_full", reason=f"its {what} exceed limits.max_memory, and none can be evicted")
    elif eviction.policy == NO_EVICTION and coordinator.memory.is_nearly_full:
        yield Trouble("memory_nearly_full", figure=eviction.used / eviction.limit)
    elif not eviction.limit and 0 < FULL_RATIO * eviction.index_limit <= eviction.index_bytes:
        yield Trouble("indexes_nearly_full", figure=eviction.index_bytes / eviction.index_limit)
    elif store.health.server_fullness >= FULL_RATIO:
        yield Trouble("server_nearly_full", figure=store.health.server_fullness)


def _of_disk(server: Checked) -> Iterator[Trouble]:
    free, total = server.disk_space() or (0, 0)
    if (least := server.settings.storage.warn_below) is None:
        # Writes are refused at the reserve, so only the space above it counts.
        reserve = 0 if server.coordinator.store.evicts else server.settings.storage.reserve
        usable = total - reserve
        least = reserve + int(min(usable * _SMALL_SHARE, max(usable * _LARGE_SHARE, _AMPLE_BYTES)))
    if total and free < least and server.coordinator.store.health.failure is None:
        yield Trouble("disk_nearly_full", figure=1 - free / total)


def _of_copies(server: Checked) -> Iterator[Trouble]:
    saver = server.snapshots
    if saver is None:
        return
    if saver.failure is not None:
        yield Trouble(f"{saver.what}_fails", reason=saver.failure)
    elif reason := saver.why_no_room():
        yield Trouble("snapshot_lacks_room", reason=reason)
    elif saver.is_overdue(server.coordinator.turn.now_ms, server.started_ms):
        age_ms = server.coordinator.turn.now_ms - (saver.saved_ms or server.started_ms)
        yield Trouble(f"{saver.what}_old", figure=age_ms / 1000)
    if damaged := saver.damaged():
        yield Trouble("snapshot_damaged", reason=damaged)


def _of_peers(coordinator: Coordinator) -> Iterator[Trouble]:
    peers = {peer.name: peer for peer in coordinator.roster.awake}
    admission, recognition = coordinator.cluster.members.admission, coordinator.cluster.recognition
    if down := [name for name, peer in peers.items() if admission.is_down(peer) or peer.is_tunnelled]:
        yield Trouble("link_down", nodes=down)
    is_being_added = coordinator.moves.from_file.is_waiting and not recognition.is_refused
    if unaware := admission.unaware() if is_being_added else []:
        yield Trouble("node_unknown", nodes=unaware)
    if refusals := {name: why for name, why in recognition.refusals().items() if name not in unaware}:
        yield Trouble("nodes_refuse", nodes=sorted(refusals), reason=refusals[min(refusals)])
    if lags := _lags(coordinator.roster):
        yield Trouble("peers_behind", nodes=sorted(lags), figure=max(lags.values()))
    if lost := [name for name, peer in peers.items() if peer.hints.is_incomplete]:
        yield Trouble("hints_lost", nodes=lost)
    strangers = [name for name, peer in peers.items() if peer.is_open and not peer.reported.has_same_ring]
    if strangers := sorted({*strangers, *coordinator.moves.from_file.with_other_list}):
        yield Trouble("rings_differ", nodes=strangers)
    if coordinator.repair.tombstones.held_by:
        yield Trouble("tombstones_held", nodes=coordinator.repair.tombstones.held_by)


def _of_moves(coordinator: Coordinator) -> Iterator[Trouble]:
    moves, cluster_map = coordinator.moves, coordinator.cluster.members.cluster_map
    if moves.refusal:
        yield Trouble("share_refused", reason=moves.refusal)
    if reason := moves.from_file.obstacle:
        yield Trouble("tokens_pending" if moves.from_file.is_waiting else "move_stuck", reason=reason)
    if moves.is_steering:
        leaving = sum([one.is_leaving for one in cluster_map.shares])
        slots = len(set[int]().union(*[one.slots for one in cluster_map.moves()]))
        copying = f"slots to move: {slots:,}" if slots else "the last steps are under way"
        if cluster_map.incomplete:
            waiting = why_incomplete(min(cluster_map.incomplete))
            copying = f"{copying}; {waiting}" if slots else waiting
        awaited = moves.awaited and f"the move waits for {moves.awaited}. "  # first: a progress line is cut
        reason = f"{awaited}{copying[0].upper()}{copying[1:]}; nodes that leave: {leaving}"
        yield Trouble("slots_moving", reason=reason, figure=bool(awaited))
    elif others := ", ".join(moves.from_file.with_other_list):
        yield Trouble("slots_moving", reason=f"the move waits for {others} to read the same [[nodes]]")
    elif moves.from_file.is_wanted and not moves.from_file.obstacle and coordinator.roster.has_served:
        yield Trouble("slots_moving", reason="its file asks for a move of slots, which has yet to begin")
    if moves.obstacle and not moves.from_file.obstacle:
        yield Trouble("move_stuck", reason=moves.obstacle)
    if leaving_nodes := moves.from_file.leaving:
        yield Trouble("nodes_leaving", nodes=leaving_nodes)
    elif moves.from_file.is_deleted:
        yield Trouble("nodes_left", nodes=[coordinator.node.name])


def _of_homes(server: Checked) -> Iterator[Trouble]:
    homes, datacenters = server.coordinator.homes, server.coordinator.table.ring.owning_datacenters
    homing = homes.routing.homing
    if lacks_homes(server.settings, homing.following or homing.now, datacenters):
        yield Trouble("homes_unchosen")
    if server.coordinator.roster.has_served and (unknown := homing.now.datacenters - {*datacenters}):
        yield Trouble("home_unknown", reason=min(unknown))
    if homes.obstacle and homes.routing.is_moving:
        yield Trouble("home_move_stuck", reason=homes.obstacle)
    if homes.routing.awaited:
        yield Trouble("home_taken", reason=" and ".join(homing.former_homes) or "a home")


def _prefix_without_home(coordinator: Coordinator) -> str:
    """Return the key of the last conflict between datacenters up to its first colon, until it has a home."""
    name = coordinator.cluster.conflicts.far_key
    if name is None or coordinator.homes.routing.homing.now.of(name):
        return ""
    return b"".join(key_of(name).partition(b":")[:2]).decode("utf-8", "ignore")


def _lags(roster: Roster) -> dict[str, float]:
    """The lag of each peer that serves outdated data. One that has just returned has time for its hints,
    and one that stores nothing reports that itself."""
    now_s = roster.turn.mono_s
    settled = [peer for peer in roster.awake if peer.is_serving and now_s - peer.presence.since_s > LAG_S]
    return {
        peer.name: lag_s for peer in settled if peer.acknowledges and (lag_s := peer.lag_s(now_s)) > LAG_S
    }
