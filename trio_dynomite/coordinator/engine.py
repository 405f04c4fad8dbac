"""The engine of a node: it executes commands and decides where they run.

It has no sockets, tasks or clock. The hub (or the simulator) calls `begin` with the time, passes commands and
frames from peers, and calls `end` when a turn is over. A write runs once, on the key's primary, which sends
the effect to the other replicas. A read runs on this node's copy or the nearest one; at a quorum level it
compares digests first.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.acceptor import Answer
from trio_dynomite.cluster.links.broadcast import Broadcasts, Common, Topic
from trio_dynomite.cluster.liveness.peer import Liveness, Peer
from trio_dynomite.cluster.repair.anti_entropy import AntiEntropy
from trio_dynomite.cluster.replication.batch import nothing_done, unguarded_keys
from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.commands.long_replies import Pieces
from trio_dynomite.commands.row import Row, Spread
from trio_dynomite.coordinator.all_keys import keyspace_commands
from trio_dynomite.coordinator.all_keys.survey import Surveyor
from trio_dynomite.coordinator.all_keys.walk import Walker
from trio_dynomite.coordinator.all_keys.windows import Windows
from trio_dynomite.coordinator.blocking.blocking import Blocking
from trio_dynomite.coordinator.counters import Counters
from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.forwarding.forward import Forwarder
from trio_dynomite.coordinator.forwarding.group import GroupSender
from trio_dynomite.coordinator.forwarding.parking import Parking
from trio_dynomite.coordinator.forwarding.serving import Serving
from trio_dynomite.coordinator.limits.deadlines import Deadlines
from trio_dynomite.coordinator.limits.eviction import Eviction
from trio_dynomite.coordinator.limits.expiry import Expiry
from trio_dynomite.coordinator.limits.full_disk import FullDisk
from trio_dynomite.coordinator.limits.full_memory import FullMemory
from trio_dynomite.coordinator.limits.garbage import EarlyCollection
from trio_dynomite.coordinator.limits.load import Load
from trio_dynomite.coordinator.loans.borrower import Borrower
from trio_dynomite.coordinator.loans.lender import Lender
from trio_dynomite.coordinator.loans.messages import Post
from trio_dynomite.coordinator.loans.recalls import Recalls
from trio_dynomite.coordinator.loans.spanning import Spanning
from trio_dynomite.coordinator.long_replies import LongReplies
from trio_dynomite.coordinator.long_restores import LongRestores
from trio_dynomite.coordinator.moves.moves import Moves
from trio_dynomite.coordinator.multi_key import scatter
from trio_dynomite.coordinator.replication.comparison import Comparing
from trio_dynomite.coordinator.replication.doubts import Doubts
from trio_dynomite.coordinator.replication.messages import HeldMessages
from trio_dynomite.coordinator.replication.quorum import Quorums
from trio_dynomite.coordinator.replication.read_your_writes import ReadYourWrites
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.coordinator.replication.terms import TERMS, Terms
from trio_dynomite.coordinator.replication.unconfirmed import UnconfirmedWrites
from trio_dynomite.coordinator.replication.unsettled import Unsettled
from trio_dynomite.coordinator.replication.verdicts import Verdicts
from trio_dynomite.coordinator.replication.wait import Acknowledgements
from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
from trio_dynomite.coordinator.requests.backend import Backend
from trio_dynomite.coordinator.requests.internal_commands import script_of, uses_of
from trio_dynomite.coordinator.requests.request import over_limit
from trio_dynomite.coordinator.routing.lag import Lag
from trio_dynomite.coordinator.routing.routes import VERIFIED, Route
from trio_dynomite.coordinator.routing.table import RouteTable, make_routes
from trio_dynomite.data.effect import FIELDS, last_clock, newest_clock
from trio_dynomite.data.stamp import NODE_MASK, milliseconds
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol import replies
from trio_dynomite.protocol.calls import NodeCall, Survey, read_call
from trio_dynomite.storage.expiry import DEL_FOR_ALL
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.topology.plan import FORMER
from trio_dynomite.topology.spans import are_covered
from trio_dynomite.topology.view import View

if TYPE_CHECKING:
    from trio_dynomite.cluster.acceptor import Acceptor
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.read_repair import ReadRepair
    from trio_dynomite.coordinator.requests.request import Caller, Request
    from trio_dynomite.data.effect import Flat
    from trio_dynomite.data.uses import Uses
    from trio_dynomite.protocol.messages import Accepts, Effects, Gap, GroupEntry, Report, RunEntry, Slots
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

LAPSE_S = 0.2
"""A node without a turn for this long may have been paused: it checks whether it is still primary."""
_LONG_TURN_S = 0.02
"""From then on, the time of commands moves on. The native core moves it for the first 10 ms by itself."""
LEAP_MS = 50
"""If the wall clock gains this much on the monotonic one, it leapt or the machine slept: peers are
notified."""


@define(eq=False, repr=False)
class Engine:
    """The coordinator and replica of one node."""

    roster: Roster
    table: RouteTable
    deadlines: Deadlines
    load: Load
    """Counts the requests that wait."""
    repair: AntiEntropy
    node: Node = field(init=False)
    own: OwnState = field(init=False)
    turn: Turn = field(init=False)
    keyspace: StoreKeyspace = field(init=False)
    store: Store = field(init=False)
    replica: Replica = field(init=False)
    broadcasts: Broadcasts = field(init=False)
    log: Callable[..., None] = field(init=False)
    terms: Terms = field(init=False)
    doubts: Doubts = field(init=False)
    unconfirmed: UnconfirmedWrites = field(init=False)
    unsettled: Unsettled = field(init=False)
    lag: Lag = field(init=False)
    sender: Sender = field(init=False)
    executor: Executor = field(init=False)
    forwarder: Forwarder = field(init=False)
    serving: Serving = field(init=False)
    quorums: Quorums = field(init=False)
    long_replies: LongReplies = field(init=False)
    long_restores: LongRestores = field(init=False)
    walker: Walker = field(init=False)
    parking: Parking = field(factory=Parking)
    look_at_clock: Callable[[], None] = lambda: None
    """Called before a request with a deadline: begins the turn again if the process was paused."""
    read_mono_s: Callable[[], float] = lambda: -inf
    """Reads the monotonic clock within a turn."""
    on_state: Callable[[NodeState], None] = lambda state: None
    on_routes: Callable[[], None] = lambda: None
    """Called after a peer, a lease, a primary or the ring has changed."""
    blocking: Blocking = field(init=False)
    written_keys: WrittenKeys = field(init=False)
    common: Common = field(init=False)
    acknowledgements: Acknowledgements = field(init=False)
    eviction: Eviction = field(init=False)
    moves: Moves = field(init=False)
    disk: FullDisk = field(init=False)
    memory: FullMemory = field(init=False)
    recalls: Recalls = field(init=False)
    lender: Lender = field(init=False)
    borrower: Borrower = field(init=False)
    spanning: Spanning = field(init=False)
    lent: dict[bytes, int] = field(init=False)
    """Empty unless keys are on loan."""
    read_repair: ReadRepair | None = None
    """Compares some reads at DC_ONE, with `repair.read_chance`."""
    read_your_writes: ReadYourWrites = field(factory=ReadYourWrites)
    messages: HeldMessages = field(factory=HeldMessages)
    counters: Counters = field(init=False)
    expiry: Expiry = field(init=False)
    backend: Backend = field(init=False)
    submit: Callable[[Row, list[bytes], Caller], bytes | None] = field(init=False)
    submit_to: Callable[[Route, Row, list[bytes], Caller], bytes | None] = field(init=False)
    """Both as in `Router`. They are the backend's; with records in memory, a request saves that call."""

    def __attrs_post_init__(self) -> None:
        roster = self.roster
        self.node, self.own, self.turn, self.log = roster.node, roster.own, roster.turn, roster.log
        self.keyspace, self.store = roster.keyspace, roster.store
        self.replica, self.broadcasts = roster.replica, roster.broadcasts
        self.counters = self.load.counters
        self.terms, self.lag = Terms(roster), Lag(roster)
        self.doubts = Doubts(roster, self.table, self.terms)
        self.unconfirmed = UnconfirmedWrites(roster, self.doubts)
        self.unsettled = Unsettled(roster, self.table, self.doubts, self.unconfirmed)
        Verdicts(roster, self.table, self.terms, self.doubts, self.unsettled.is_writing).listen()
        self.sender = Sender(self.node, self.turn, self.table, self.deadlines, self.unsettled)
        self.executor = Executor(self.keyspace, self.sender.mark_dirty, self.counters, self.log)
        self.executor.keep_time = self.keep_time
        groups = GroupSender(self.turn, self.load, self.deadlines, self.read_your_writes, self.counters)
        self.blocking = Blocking(self, self.store, self.turn, self.broadcasts, self.parking, groups)
        self.written_keys = WrittenKeys(self.store, self.blocking, evicted=lambda: self.eviction.evicted)
        self.blocking.on_queued = self.written_keys.listen
        self.blocking.call_again = self.written_keys.call_again
        waiting = (self.load, self.deadlines, self.turn, self.counters)
        read_elsewhere = self.written_keys.read_elsewhere
        self.forwarder = Forwarder(
            self, groups, self.parking, *waiting, self.node.rack, read_elsewhere, roster.holdings
        )
        self.serving = Serving(self, self.turn, self.counters, self.node.name)
        self.long_replies = LongReplies(self.turn, self.load, self.executor.report_bug)
        self.long_restores = LongRestores(self.forwarder)
        comparing = Comparing(self.replica, *waiting, self.unsettled)
        self.quorums = Quorums(comparing, self.executor, self.forwarder, self.long_replies, self.messages)
        self.common = Common(self.broadcasts, self.keyspace.clock)
        self.common.topics[TERMS] = Topic(self.terms.written, self.terms.merge)
        self.repair.tombstones.on_emptied = self._emptied
        self.moves = Moves(roster, self.table, self.repair.handoff, self.doubts)
        garbage = EarlyCollection(roster, self.table, self.repair.tombstones, self.terms)
        self.eviction = Eviction(
            self.keyspace, self.turn, self.table, self.executor, self.broadcasts, garbage
        )
        self.expiry = Expiry(self.keyspace, self.turn)
        self.disk = FullDisk(roster, self.sender, self.eviction, self.counters)
        self.memory = FullMemory(roster, self.eviction)
        self._make_loans()
        windows = Windows(self.written_keys, self.turn)
        surveyor = Surveyor(
            self, self.table, self.store, self.turn, self.disk, self.lender, windows, self.quorums
        )
        self.walker = Walker(surveyor, groups, self.parking, roster.peers)
        self.acknowledgements = Acknowledgements(
            self.node, self.turn, self.table, self.broadcasts, self.parking
        )
        self.store.on_expired, self.store.written_ms = self._expired, self._written_ms
        self.backend, self.submit, self.submit_to = Backend(self), self.dispatch, self.dispatch_to
        roster.coordinator = self

    def use(self, backend: Backend) -> None:
        """Give all requests to this backend first. Call it before the first turn."""
        self.backend, self.submit, self.submit_to = backend, backend.submit, backend.submit_to

    def _make_loans(self) -> None:
        post = Post(self.roster, self.table, self.executor, self.sender, self.deadlines)
        self.lent, self.recalls = self.store.watched.lent, Recalls(post, self.forwarder)
        self.borrower = Borrower(self, post, self.load, self.disk, self.messages)
        self.spanning = Spanning(self, self.roster, self.load, self.borrower, self.parking)
        self.quorums.on_loan = self.recalls.read_again
        self.blocking.when_free, self.blocking.is_for_borrower = (
            self.recalls.when_free,
            self.spanning.is_for_borrower,
        )
        self.lender = Lender(post, self.recalls, self.disk)

    # Turns

    def begin(self, now_ms: int, mono_s: float) -> None:
        """Begin a turn at this wall-clock and monotonic time."""
        self.set_time(now_ms, mono_s)
        self.turn.run_waiting()

    def set_time(self, now_ms: int, mono_s: float) -> None:
        """Move the clocks on, and check whether this node is still primary. No request runs."""
        lapse_s, leap_ms = self.turn.begin(now_ms, mono_s)
        if leap_ms > LEAP_MS:
            self.roster.clock_leapt()
        elif lapse_s > LAPSE_S:
            self.roster.check_leases()
        self.roster.advance_clock()

    def keep_time(self) -> None:
        """Between two requests, move the time of commands on if the turn has become long.

        Otherwise, a lock that is taken behind a long script would have expired when its client gets it."""
        if (spent_s := self.read_mono_s() - self.turn.mono_s) > _LONG_TURN_S:
            self.roster.spend(int(spent_s * 1000))

    def end(self) -> None:
        """End the turn: write to storage and send what was collected."""
        if self.store.written is not None:
            self.written_keys.end_turn()
        self.unsettled.end_turn()
        self.store.commit()
        self.sender.end_turn()
        if self.messages.waiting:
            self.messages.publish()
        self.roster.flush()
        if self.executor.found_in_turn:
            self.executor.found, self.executor.found_in_turn = {}, {}
        self.executor.listed_in_turn.clear()

    def tick(self) -> None:
        """Do the periodic work. Called a few times a second, inside a turn."""
        self.backend.tick()  # a request that it lets go must not time out first
        self.deadlines.tick(self.turn.mono_s)
        if self.store.expires_actively and self.roster.has_served:
            self.expiry.tick()
        self.disk.tick()
        self.eviction.tick()
        self.memory.tick()
        self.roster.tick()
        self.lag.tick()
        # After the roster's tick, so that the former primary hears of it before the sync for a takeover.
        handicap = self.disk.handicap or self.memory.handicap
        self.roster.set_handicap(handicap, is_copying=self.lag.is_lagging or self._lets_others_write())
        self.unsettled.tick()
        self.repair.tick()
        self.moves.tick()
        self.borrower.tick()
        self.recalls.tick()
        self.lender.trails.tick()
        self.walker.surveyor.windows.tick()
        self.parking.retry()
        self.read_your_writes.expire(self.turn.mono_s)
        self.blocking.tick()

    @property
    def due_s(self) -> float:
        """Return the monotonic time at which a tick next has work to do."""
        if self._is_busy():
            return 0.0
        return min(self.blocking.due_s, self._expiry_s(), self.deadlines.due_s, self.store.due_s)

    def _is_busy(self) -> bool:
        """Whether a tick may advance anything that is under way."""
        return bool(
            self.turn.has_more
            or self.sender.dirty
            or self.parking.is_used
            or self.read_your_writes.is_awaited
            or self.disk.is_troubled
            or self.memory.is_busy
            or self.own.has_unlearned
            or self.own.is_copying
            or self.doubts.is_busy
            or self.unconfirmed.open
            or self.eviction.is_due
            or self.repair.is_under_way
            or self.moves.is_busy
            or self.load.in_flight
            or self.borrower.is_busy
            or self.recalls.is_busy
            or self.walker.surveyor.windows.is_used
        )

    def _expiry_s(self) -> float:
        """Return when the next key may expire."""
        if not self.store.expires_actively:
            return inf
        return self.turn.mono_s + (self.store.expiry_index.next_ms - self.turn.now_ms) / 1000

    def was_late(self, late_s: float) -> None:
        """Extend the deadlines of peers and requests by a time in which this process did not run."""
        self.deadlines.lateness.add(late_s, self.turn.mono_s)
        self.roster.extend_deadlines(late_s)

    # Commands

    def dispatch(self, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command with the right number of arguments. Return the reply, or None if it comes later."""
        if row.has_one_key:
            return self.submit_to(self.table.of_key(args[row.first]), row, args, caller)
        if row.spread is Spread.KEY:
            if row.blocking is not None:
                return self.blocking.submit(row, args, caller)
            return self.spanning.submit(row, args, caller, script_of(self.keyspace, row, args))
        if row.spread is Spread.KEYSPACE:
            return keyspace_commands.submit(self.walker, row, args, caller)
        return scatter.submit(self, row, args, caller)

    def submit_joint(self, row: Row, args: list[bytes], caller: Caller, script: bytes) -> bytes | None:
        """As in `Router`."""
        return self.backend.joint_refusal or self.spanning.submit(row, args, caller, script)

    def may_span(self, request: Request) -> bool:
        """As in `Router`."""
        return self.spanning.may_span(request)

    def submit_alone(self, request: Request) -> bytes | None:
        """As in `Router`."""
        return self.spanning.submit_alone(request)

    @property
    def may_borrow(self) -> bool:
        """As in `Router`."""
        return self.spanning.is_possible

    def are_free(self, keys: list[bytes]) -> bool:
        """As in `Router`."""
        return self.recalls.are_free(keys)

    def dispatch_to(self, route: Route, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Run or forward a command whose keys all belong to `route`, and whose records are here."""
        if row.write:
            if row.waits_if is not None and row.waits_if(args):
                return self.long_restores.submit(route, row, args, caller)
            if route.is_ready and not ((lanes := caller.lanes) and lanes.hold(route)):
                if self.lent and self.recalls.holds(route, row, args, caller):
                    return None
                if self.eviction.is_limited and (refusal := self.disk.refusal(row, args)) is not None:
                    return refusal
                need = route.acks[caller.write_level]
                if need < 0:
                    return self._write_rarely(route, row, args, caller, need)
                batch = route.batch
                first = need and len(batch.effects)
                reply = self.executor.execute(row, args, caller.resp, route, batch)
                if need:
                    self.unsettled.guard(batch, first)
                if self.store.written:
                    self.written_keys.notice()
                if need == 0 or not reply:
                    return reply
                if not batch.effects:
                    return self.quorums.confirm(route, row, args, caller, reply)
                caller.wait_for(batch, need, reply)
                return None
        elif route.serves and not ((lanes := caller.lanes) and lanes.hold_read(route)):
            if self.lent and self.recalls.holds(route, row, args, caller):
                return None
            if not caller.read_level:
                if self.read_repair is not None:
                    self.read_repair.sample(route, row, args)
                read = self.executor.read(row, args, caller.resp, route)
                return read if isinstance(read, bytes) else self._finish_later(read, caller)
            return self._quorum_read(route, row, args, caller)
        return self.elsewhere(route, row, args, caller)

    def _expired(self, event: str, key: bytes) -> None:
        """Count an expired key or field. Its primary publishes the event in its datacenter."""
        self.expiry.expired += event == "expired"
        self.written_keys.note_expiry()
        if self.keyspace.wants_events and self.table.of_key(key).is_primary:
            if event == DEL_FOR_ALL:
                self.keyspace.event("del", key)
            else:
                self.keyspace.on_expiry(event, key)

    def _emptied(self, key: bytes, cutoff: int) -> None:
        """End the expiry time of a collection without elements, if this node is its primary."""
        route = self.table.of_key(key)
        if route.is_ready and key not in self.store.watched.lent:
            self.executor.collect(route, route.batch)
            self.keyspace.end_expiry(key, cutoff)

    def _written_ms(self, stamp: int) -> int | None:
        """As `Store.written_ms`. Timestamps follow the clock that is furthest ahead."""
        clock, writer = self.keyspace.clock, stamp & NODE_MASK
        nodes = () if writer == self.node.id else self.table.view.nodes.values()
        if any(node.id == writer and node.datacenter != self.node.datacenter for node in nodes):
            return None
        return milliseconds(stamp) - max(0, clock.lead_ms, milliseconds(clock.last) - clock.now_ms)

    # Writes: this node is the primary

    def _write_rarely(
        self, route: Route, row: Row, args: list[bytes], caller: Caller, need: int
    ) -> bytes | None:
        reason = route.write_shortfall[caller.write_level]
        if need != VERIFIED or reason is not None:
            if route.may_recover and not self.keyspace.may_block:
                return self.forwarder.until_agreed(route, row, args, caller)
            self.counters.refused += 1
            return nothing_done(reason or "the level cannot be reached")
        if (full := over_limit(self.load, caller)) is not None:
            return full
        return self.quorums.write(route, row, args, caller)

    # Reads, and requests for others

    def _finish_later(self, pieces: Pieces, caller: Caller) -> bytes | None:
        if (full := over_limit(self.load, caller)) is not None:
            return full
        self.long_replies.finish(pieces, caller.stall())
        return None

    def _quorum_read(self, route: Route, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        reason = route.read_shortfall[caller.read_level]
        if reason is not None:
            # Another node's read goes back undone: other replicas may wait for no former one.
            is_returned = route.is_changing and caller.lanes is None
            if (route.may_recover or is_returned) and not self.keyspace.may_block:
                return self.forwarder.until_agreed(route, row, args, caller)
            self.counters.refused += 1
            return replies.error(f"NOREPLICAS {reason}")
        return over_limit(self.load, caller) or self.quorums.read(route, row, args, caller)

    def elsewhere(
        self, route: Route, row: Row, args: list[bytes], caller: Caller, *, blocks: bool = False
    ) -> bytes | None:
        """Forward a request, or let it wait. `blocks`: the caller sends nothing more before it has the
        reply."""
        return over_limit(self.load, caller) or self.forwarder.submit(route, row, args, caller, blocks=blocks)

    # Changes

    def set_state(self, state: NodeState) -> None:
        """Change this node's state, and notify the peers first."""
        self.unsettled.open()
        if state is not self.own.state:
            self.own.state, self.own.state_ms = state, self.turn.now_ms
            self.log("node.state", state=state.name)
            self.routes_changed()
            self.roster.state_changed()
            self.on_state(state)
        if state is NodeState.NORMAL:
            self.backend.serve()

    def routes_changed(self, peer: Peer | None = None) -> None:
        """Update all routes; or those of a peer that connected, disconnected or changed its state."""
        table = self.table
        for route in table.routes:
            if peer is None or _concerns(route) or peer.name in route.placement.all:
                route.lacks_keys = self._lacks_keys(route)
                route.refresh(self.node.name, self.own)
        self.roster.choose_neighbours(self._sharing())
        primaries = [self.node.name if route.is_primary else route.primary_name for route in table.routes]
        if primaries != self.own.primaries:
            self._primaries_changed(primaries)
        self._retry_all()
        self.on_routes()

    def _sharing(self) -> Iterator[Peer]:
        """Iterate over the peers that this node shares slots with."""
        for route in self.table.routes:
            if _concerns(route):
                yield from route.everywhere()
                yield from route.learners
                for former in route.formers:
                    yield from former.others
        yield from filter(None, map(self.roster.peers.get, self.replica.beside))

    def _primaries_changed(self, primaries: list[str]) -> None:
        is_new_view = self._ends_agreements(primaries)
        self.own.view_number += is_new_view
        formers, self.own.primaries = self.own.primaries, primaries
        for route, primary in zip(self.table.routes, primaries, strict=True):
            route.note_primary(primary, self.own.view_number)
        self.unconfirmed.ask()
        if is_new_view:
            pairs = enumerate(zip(formers, primaries, strict=False))
            unchanged = [number for number, (old, new) in pairs if old == new == self.node.name]
            for peer in self.roster.awake:
                peer.unsync(unchanged)
            self.synced()
            self.roster.report_state()
        for route, former in zip(self.table.routes, formers, strict=False):
            if route.is_primary and route.is_guarded and former in self.roster.peers:
                self.roster.syncs.let_settle(self.roster.peers[former], route.spans)

    def _ends_agreements(self, primaries: list[str]) -> bool:
        """Whether a node may rely on a primary that this node no longer accepts, or wait for a new one.

        Besides the replicas of this node's routes, that is any peer that has read the present view."""
        own = self.own
        if not own.primaries:
            return True
        informed = {peer.name for peer in self.roster.awake if peer.synced_view == own.view_number}
        changes = zip(self.table.routes, own.primaries, primaries, strict=True)
        return any(
            [
                _concerns(route) or old in informed or new in informed
                for route, old, new in changes
                if old != new
            ]
        )

    def accepts(self, peer: Peer) -> Accepts:
        """As in `Coordinator`."""
        routes = self.table.routes if peer.is_neighbour and self.own.state is NodeState.NORMAL else ()
        name = peer.name
        return tuple([(r.number, r.primary_since) for r in routes if r.is_replica and r.last_primary == name])

    def needs_agreement_of(self, peer: Peer) -> bool:
        """As in `Coordinator`."""
        if self.backend.relies_on_hints:
            return True  # even a drained peer may have hints, which come before its answer
        is_near = not self.roster.is_far(peer)
        return self.own.has_all_data and (
            (is_near and self.roster.holdings.is_behind)
            or any([peer in one.copies and one.lacks_serving for one in self.table.routes])
        )

    def synced(self) -> None:
        """Check which routes are ready, after a sync with a peer or a change of its agreement."""
        for route in self.table.routes:
            if route.is_replica:
                route.lacks_keys = self._lacks_keys(route)
                route.check_ready()
        self._retry_all()
        self.on_routes()

    def _lets_others_write(self) -> bool:
        """Whether others should be primary while it copies. If their quorums need it, writes better wait."""
        if not (self.own.has_unlearned and self.roster.settings.writes_quorums):
            return self.own.has_unlearned
        return all([route.has_quorum_of_others for route in self.table.routes if route.is_replica])

    def _lacks_keys(self, route: Route) -> bool:
        holdings = self.roster.holdings
        is_growing = self.roster.has_served and holdings.ring is not None and not self.own.has_all_data
        if not (is_growing and route.is_replica and self.store.capabilities.is_scannable):
            return False
        return not are_covered(holdings.lacking(route.spans, self.own.view), [holdings.found])

    def _retry_all(self) -> None:
        """Try again what waits: something may be possible now."""
        self.eviction.garbage.check_replicas()
        self.turn.soon(self.parking.retry)
        self.turn.soon(self.blocking.reroute)
        if self.borrower.is_busy:
            self.borrower.wake()

    def _set_table(self, table: RouteTable) -> None:
        """Use this route table from now on.

        Effects that were written before go to the former replicas. If the ring is another one, all agreements
        between replicas are void, and whatever waits is routed again."""
        self.sender.send_all()
        held = self.replica.own_slots()
        is_same = table.view.ring == self.table.view.ring
        kept = set(table.routes)
        ending = [route for route in self.table.routes if route not in kept]
        primaries = [route.primary for route in ending if route.primary is not None and _concerns(route)]
        for route in ending:
            route.retire()
        self.table.become(table)
        self.own.view = table.view
        self.replica.forget_shared()
        if not is_same:
            own = self.replica.own_slots()
            if own != held or any([route.is_replica and route.formers for route in table.routes]):
                self.own.has_all_data = False
            self.replica.regained |= own - held
            if self.roster.has_served and self.store.capabilities.is_scannable:
                self.own.has_unlearned |= bool(own - held - self.replica.learned)
            self.read_your_writes.forget()
            self.repair.ring_changed()
            self.own.primaries = []
            self.roster.ring_changed()
            self.roster.syncs.let_finish(primaries)
        self.routes_changed()
        self.doubts.ring_changed()
        self.unconfirmed.ring_changed()
        self.backend.ring_changed(held)

    def adopt(self, nodes: list[Node]) -> None:
        """Use these nodes as the members of the cluster; this node is one of them.

        It takes one turn. A node that has not served yet takes the former ring from the plan, or else from
        the nodes that serve."""
        roster, me = self.roster, self.node.name
        joined = [roster.make_peer(node) for node in nodes if node.name not in (me, *roster.peers)]
        names = {node.name for node in nodes}
        left = [peer for name, peer in roster.peers.items() if name not in names]
        for peer in left:
            del roster.peers[peer.name]
        roster.peers.update({peer.name: peer for peer in joined})
        for node in nodes:
            if node.name != me:
                roster.peers[node.name].node = node
        roster.neighbours.members_changed()
        view = self._view(nodes, self.table.view.epoch + 1)
        self._set_table(make_routes(view, self.node, roster.peers, self.keyspace, self._before(view)))
        changes = {"joined": [peer.name for peer in joined], "left": [peer.name for peer in left]}
        self.log("ring.adopted", epoch=view.epoch, members=len(nodes), ring=f"{view.ring:x}", **changes)
        for peer in joined:
            roster.members.on_joined(peer)
        for peer in left:
            self._let_go(peer)

    def _view(self, nodes: list[Node], epoch: int) -> View:
        return View.of(nodes, self.table.view.partitioner, epoch, spread=self.roster.settings.spreads)

    def _before(self, view: View) -> RouteTable | None:
        """Return the route table of the former ring."""
        if self.roster.has_served:
            return self.table
        members = self.roster.members
        if members.plans.plan is not None:
            serving = members.plans.nodes(members.known, FORMER)
        elif not members.has_seeds:
            return None
        elif self.roster.holdings.ring is not None and view.ranges == self.table.view.ranges:
            return self.table  # no key moves, as when a member announces another port
        else:
            nodes = view.nodes.values()
            serving = [one for one in nodes if members.state_of(members.known[one.name]) is NodeState.NORMAL]
            racks = {one.rack for one in serving if one.tokens and one.datacenter == self.node.datacenter}
            if members.had_others and racks and self.node.rack not in racks:
                serving.append(view.nodes[self.node.name])  # it is upgraded, and no new replica
        if not any(node.tokens for node in serving):
            return None
        return make_routes(self._view(serving, 0), self.node, self.roster.peers, self.keyspace)

    def _let_go(self, peer: Peer) -> None:
        """Remove a peer that has left the cluster, and its hints."""
        if peer.link is not None:
            peer.link.close("it was forgotten")
        for acceptor in list(self.roster.acceptors):
            if acceptor.peer is peer:
                acceptor.pipe.close("it was forgotten")
        peer.fail_unanswered(self.turn.mono_s, is_gone=True)
        peer.liveness = Liveness.DOWN
        self.broadcasts.peer_changed(peer)
        peer.hints.clear()
        self.roster.clocks.forget(peer.name)
        self.roster.members.on_left(peer)

    # Requests of peers

    def _catch_up(self) -> None:
        """Bring the time up to date for a peer's requests. Its earlier frames may have had large values."""
        self.look_at_clock()
        self.keep_time()

    def serve(self, acceptor: Acceptor, asked: list[RunEntry]) -> None:
        """Serve the calls of one RUN frame."""
        self._catch_up()
        for entry in asked:
            answer = Answer(acceptor, entry.number)
            match read_call(entry):
                case NodeCall() as call if call.reads_records:
                    self._hear_settled(answer, call)
                case NodeCall() as call:
                    self._hear(answer, call)
                case Survey() as survey:
                    self.walker.serve(survey, answer.done)
                case None:
                    answer.done(None)

    def _hear(self, call: Answer, message: NodeCall) -> None:
        """Pass on a peer's call. It may make effects, and its answer may come later, like a command's."""
        before, is_now = self.keyspace.clock.last, True

        def answer(value: Any) -> None:
            if is_now:
                call.made(before)
            call.done(value)

        self.broadcasts.hear(call.acceptor, message, answer)
        is_now = False
        call.made(before)

    def _hear_settled(self, call: Answer, message: NodeCall) -> None:
        """Like `_hear`, for a call that writes nothing, and whose answer has records."""
        assert call.acceptor.peer is not None
        self.broadcasts.hear(
            call.acceptor, message, partial(self.unsettled.hold_answer, call.acceptor.peer, call.done)
        )

    def serve_groups(self, acceptor: Acceptor, groups: list[GroupEntry]) -> None:
        """Serve groups of requests that a peer forwards for its clients."""
        self._catch_up()
        self.serving.serve_groups(acceptor, groups)

    # For the connections to other nodes: `peers.coordinator.Coordinator`

    @property
    def is_changing(self) -> bool:
        """Whether any part of the ring is still changing."""
        return self.table.is_changing

    def slots_held_by(self, peer: Peer) -> set[int]:
        """Return this node's slots of which a peer is a present or a former replica."""
        return self.table.slots_held_by(peer.name)

    def needed_among(self, unread: list[Peer]) -> list[Peer]:
        """Return those of these peers that this node must read after a change of the ring."""
        return self.table.needed_among(unread, self.roster.holdings.read)

    def peer_heard(self, peer: Peer, report: Report) -> None:
        """As in `Coordinator`."""
        self.lag.heard(peer, report)

    def peer_back(self, peer: Peer) -> None:
        """A link has opened: exchange what all nodes share, and call who was passed over."""
        self.common.peer_opened(peer)
        self.turn.soon(self.unsettled.tick)
        self.routes_changed(peer)
        self.blocking.peer_back(peer)

    def peer_gone(self, peer: Peer) -> None:
        """A link has ended."""
        self.blocking.peer_gone(peer)
        self.acknowledgements.peer_gone(peer)

    def caller_gone(self, acceptor: Acceptor) -> None:
        """A peer's connection to this node has ended."""
        self.blocking.connection_gone(acceptor)

    def send_batches(self) -> None:
        """Send all effects now."""
        self.sender.send_all()

    def keys_to_fetch(self, groups: list[GroupEntry]) -> list[bytes]:
        """Return the keys whose records should be in memory before a peer's requests are served."""
        return self.serving.keys_to_fetch(groups)

    def uses_to_fetch(self, groups: list[GroupEntry]) -> Uses:
        """The same for their elements."""
        return uses_of(args for group in groups for args in group.requests)

    def takes(self, size: int) -> bool:
        """Whether to accept this many more bytes although storage cannot write them."""
        return self.disk.takes(size)

    def counts(self, token: int, effects: Flat) -> bool:
        """Whether the sender of a frame was a valid primary."""
        if not effects or token > self.own.view_number:
            return False
        return all([route.counts(token) for route in self._routes_of_frame(token, effects)])

    def _routes_of_frame(self, token: int, effects: Flat) -> list[Route]:
        """A frame of an earlier view may be of a former ring, and have several routes now."""
        if token == self.own.view_number:
            return [self.table.of_effects(effects)]
        return list(self.table.by_route(effects))

    def merged(self, origin: int, effects: Flat, token: int, *, relay: bool) -> None:
        """The effects of a frame are merged."""
        if relay:
            self.sender.relay(origin, effects)
        if token and effects:
            # Effects of the primary itself, in their original order.
            number = self.table.of_effects(effects).number
            self.read_your_writes.note((origin, number), last_clock(effects))

    def accepted(self, peer: Peer, token: int, sent: Effects, *, has_gaps: bool) -> None:
        """A guarded frame of this primary is merged."""
        effects, guard = sent.effects, sent.guard
        routes, clock = self._routes_of_frame(token, effects), newest_clock(effects)
        for route in routes:
            self.terms.accepted(route, peer, token, clock)
            if sent.origin == peer.node.id and not has_gaps:
                self.terms.acknowledged[route, sent.origin] = clock
            if guard is not None:
                self.terms.began(route, peer.node.id, guard.began)
                if sent.origin == peer.node.id:  # a borrower's effects are in the journal already
                    own = effects if len(routes) == 1 else self.table.by_route(effects)[route]
                    self.unconfirmed.accepted(
                        route, peer, own, clock, unguarded_keys(effects, guard.stretches)
                    )

    def accepted_unguarded(self, effects: Flat) -> None:
        """Another frame of a primary is merged."""
        if effects and (self.unconfirmed.open or self.doubts.open):
            self.unconfirmed.spare(self.table.of_effects(effects), effects[2::FIELDS])

    def dropped(self, peer: Peer, effects: Flat) -> None:
        """A peer has rejected a guarded frame, and has not merged it."""
        self.unsettled.dropped(peer, effects)

    def unreplicated(self, effects: Flat, acks: int) -> None:
        """A link has ended when only so many replicas had acknowledged these writes at `DC_ONE`."""
        self.unsettled.spare(effects, acks)

    def lent_among(self, peer: Peer, questions: Sequence[bytes | list[bytes]]) -> list[int]:
        """Return the places of a peer's questions for digests that are about lent keys."""
        return self.recalls.lent_among(peer, questions)

    def fill_gaps(self, link: Link, gap: Gap) -> None:
        """Send a peer the records that it asks for."""
        self.unsettled.fill_gaps(link, gap)

    def hold_keys(self, keys: Sequence[bytes], send: Callable[[], None], again: Callable[[], None]) -> None:
        """Call `send` when the records just read of these keys may leave, or `again` to read them anew."""
        self.unsettled.hold_keys(keys, send, again)

    def hold_page(self, peer: Peer, page: Slots, send: Callable[[], None], again: Callable[[], None]) -> None:
        """Like `hold_keys`, for a page of a sync. It may remove records."""
        self.unsettled.hold_page(peer, page, send, again)


def _concerns(route: Route) -> bool:
    """Whether this node has or learns a copy of a route, or watches it change."""
    return route.is_replica or route.is_learned or bool(route.formers or route.unsynced)
