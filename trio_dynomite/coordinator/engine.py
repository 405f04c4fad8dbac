"""The engine of a node: it executes commands and decides where they run.

It has no sockets, tasks or clock. The hub (or the simulator) calls `begin` with the time, passes commands and
frames from peers, and calls `end` when a turn is over. A write runs once, on the key's primary, which sends
the effect to the other replicas. A read runs on this node's copy or the nearest one; at a quorum level it
compares digests first.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.row import Row, Spread
from trio_dynomite.coordinator import peer_requests
from trio_dynomite.coordinator.all_keys import keyspace_commands
from trio_dynomite.coordinator.blocking import blocked
from trio_dynomite.coordinator.blocking.blocking import Blocking
from trio_dynomite.coordinator.counters import Counters
from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.forwarding import forward
from trio_dynomite.coordinator.forwarding.parking import Parking
from trio_dynomite.coordinator.limits.deadlines import Deadlines
from trio_dynomite.coordinator.limits.eviction import Eviction
from trio_dynomite.coordinator.limits.full_disk import FullDisk
from trio_dynomite.coordinator.limits.load import Load
from trio_dynomite.coordinator.multi_key import atomic, scatter
from trio_dynomite.coordinator.replication.quorum import QuorumRead, VerifiedWrite, confirm
from trio_dynomite.coordinator.replication.read_your_writes import ReadYourWrites
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.coordinator.replication.wait import Acknowledgements
from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
from trio_dynomite.coordinator.requests.request import Request
from trio_dynomite.coordinator.routing import changes
from trio_dynomite.coordinator.routing.routes import VERIFIED, Route
from trio_dynomite.coordinator.routing.table import RouteTable
from trio_dynomite.data.effect import last_clock
from trio_dynomite.model import Node, NodeState
from trio_dynomite.peers.batch import nothing_done
from trio_dynomite.peers.broadcast import Broadcasts, Common
from trio_dynomite.peers.replica import Replica
from trio_dynomite.protocol import replies
from trio_dynomite.repair.anti_entropy import AntiEntropy
from trio_dynomite.storage.expiry import expire
from trio_dynomite.storage.keyspace import StoreKeyspace

if TYPE_CHECKING:
    from trio_dynomite.coordinator.replication.read_repair import ReadRepair
    from trio_dynomite.coordinator.requests.request import Caller, Operation
    from trio_dynomite.data.effect import Flat
    from trio_dynomite.peers.acceptor import Acceptor
    from trio_dynomite.peers.own_state import OwnState
    from trio_dynomite.peers.peer import Peer
    from trio_dynomite.peers.roster import Roster
    from trio_dynomite.protocol.messages import GroupEntry, RunEntry
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

LAPSE_S = 0.2
"""A node without a turn for this long may have been paused: it checks whether it is still primary."""
LEAP_MS = 50
"""If the wall clock gains this much on the monotonic one, it leapt or the machine slept: peers are
notified."""
EXPIRED_A_TICK = 2000


@define(eq=False, repr=False)
class Engine:
    """The coordinator and replica of one node."""

    roster: Roster
    table: RouteTable
    deadlines: Deadlines
    load: Load
    """Counts the requests that wait."""
    node: Node = field(init=False)
    own: OwnState = field(init=False)
    turn: Turn = field(init=False)
    keyspace: StoreKeyspace = field(init=False)
    store: Store = field(init=False)
    replica: Replica = field(init=False)
    broadcasts: Broadcasts = field(init=False)
    log: Callable[..., None] = field(init=False)
    sender: Sender = field(init=False)
    executor: Executor = field(init=False)
    parking: Parking = field(factory=Parking)
    look_at_clock: Callable[[], None] = lambda: None
    """Called before a request with a deadline: begins the turn again if the process was paused."""
    on_state: Callable[[NodeState], None] = lambda state: None
    blocking: Blocking = field(init=False)
    written_keys: WrittenKeys = field(init=False)
    common: Common = field(init=False)
    acknowledgements: Acknowledgements = field(init=False)
    eviction: Eviction = field(init=False)
    repair: AntiEntropy = field(init=False)
    disk: FullDisk = field(init=False)
    read_repair: ReadRepair | None = None
    """Compares some reads at DC_ONE, with `repair.read_chance`."""
    read_your_writes: ReadYourWrites = field(factory=ReadYourWrites)
    counters: Counters = field(factory=Counters)
    expired_keys: int = 0
    """Keys that were found to have expired on this node's copy."""
    run_group: Callable[..., int] | None = None
    """Runs requests of one route in the native core, if there is one."""
    _numbers: int = 0

    def __attrs_post_init__(self) -> None:
        roster = self.roster
        self.node, self.own, self.turn, self.log = roster.node, roster.own, roster.turn, roster.log
        self.keyspace, self.store = roster.keyspace, roster.store
        self.replica, self.broadcasts = roster.replica, roster.broadcasts
        self.sender = Sender(self.node, self.turn, self.table, self.deadlines)
        self.executor = Executor(self.keyspace, self.sender.mark_dirty, self.counters, self.log)
        self.blocking = Blocking(self)
        self.written_keys = WrittenKeys(self.store, self.blocking)
        self.common = Common(self.broadcasts, self.keyspace.clock)
        self.eviction = Eviction(self.keyspace, self.turn, self.table, self.executor, self.broadcasts)
        self.repair = AntiEntropy(roster)
        self.disk = FullDisk(roster, self.sender, self.eviction)
        self.acknowledgements = Acknowledgements(
            self.node, self.turn, self.table, self.broadcasts, self.parking
        )
        self.store.on_expired = self._expired
        roster.coordinator = self

    # Turns

    def begin(self, now_ms: int, mono_s: float) -> None:
        """Begin a turn at this wall-clock and monotonic time."""
        lapse_s, leap_ms = self.turn.begin(now_ms, mono_s)
        if leap_ms > LEAP_MS:
            self.roster.clock_leapt()
        elif lapse_s > LAPSE_S:
            self.roster.check_leases()
        self.roster.advance_clock()
        self.turn.run_waiting()

    def end(self) -> None:
        """End the turn: write to storage and send what was collected."""
        if self.store.written is not None:
            self.written_keys.end_turn()
        self.store.commit()
        self.sender.end_turn()
        self.roster.flush()

    def tick(self) -> None:
        """Do the periodic work. Called a few times a second, inside a turn."""
        self.deadlines.tick(self.turn.mono_s)
        if self.store.expires_actively and self.roster.has_served:
            self.expire_keys(EXPIRED_A_TICK)
        self.disk.tick()
        self.eviction.tick()
        self.roster.tick()
        self.repair.tick()
        self.parking.retry()
        self.read_your_writes.expire(self.turn.mono_s)
        self.blocking.tick()

    def expire_keys(self, limit: int) -> None:
        """Remove the values of up to `limit` expired keys."""
        expire(self.store, self.keyspace.now_ms, limit)

    def watch(self, operation: Operation, deadline_s: float = 0.0) -> float:
        """Call `operation.expire` at a deadline: `deadline_s`, or the request timeout if that is 0."""
        return self.deadlines.watch(operation, self.turn.mono_s, deadline_s)

    def was_late(self, late_s: float) -> None:
        """Extend the deadlines of peers and requests by a time in which this process did not run."""
        self.deadlines.lateness.add(late_s, self.turn.mono_s)
        self.roster.extend_deadlines(late_s)

    def next_number(self) -> int:
        """Return a number that this run of the node has not used."""
        self._numbers += 1
        return self._numbers

    # Commands

    def submit(self, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command with the right number of arguments. Return the reply, or None if it comes later."""
        if row.has_one_key:
            return self.submit_to(self.table.of_key(args[row.first]), row, args, caller)
        if row.spread is Spread.KEY:
            if row.blocking is not None:
                return blocked.submit(self, row, args, caller)
            return atomic.submit(self, row, args, caller)
        if row.spread is Spread.KEYSPACE:
            return keyspace_commands.submit(self, row, args, caller)
        return scatter.submit(self, row, args, caller)

    def submit_to(self, route: Route, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command whose keys all belong to `route`."""
        if row.write:
            if route.is_ready and not ((lanes := caller.lanes) and lanes.hold(route)):
                if self.eviction.is_limited and (refusal := self.disk.refusal(row, args)) is not None:
                    return refusal
                need = route.acks[caller.write_level]
                if need < 0:
                    return self._write_rarely(route, row, args, caller, need)
                batch = route.batch
                reply = self.executor.execute(row, args, caller.resp, route, batch)
                if self.store.written:
                    self.written_keys.notice()
                if need == 0 or not reply:
                    return reply
                if not batch.effects:
                    return confirm(self, route, row, args, caller, reply)
                caller.wait_for(batch, need, reply)
                return None
        elif route.serves and not ((lanes := caller.lanes) and lanes.hold_read(route)):
            if not caller.read_level:
                if self.read_repair is not None:
                    self.read_repair.sample(route, row, args)
                return self.executor.execute(row, args, caller.resp, route)
            return self._quorum_read(route, row, args, caller)
        return self.elsewhere(route, row, args, caller)

    def _expired(self, event: str, key: bytes) -> None:
        """Count an expired key or field. Its primary publishes the event."""
        self.expired_keys += event == "expired"
        if self.keyspace.wants_events and self.table.of_key(key).is_primary:
            self.keyspace.event(event, key)

    # Writes: this node is the primary

    def _write_rarely(
        self, route: Route, row: Row, args: list[bytes], caller: Caller, need: int
    ) -> bytes | None:
        reason = route.write_shortfall[caller.write_level]
        if need != VERIFIED or reason is not None:
            if route.is_changing:
                return forward.until_agreed(self, route, row, args, caller)
            self.counters.refused += 1
            return nothing_done(reason or "the level cannot be reached")
        if (full := self.over_limit(caller)) is not None:
            return full
        return VerifiedWrite.start(self, route, row, args, caller)

    # Reads, and requests for others

    def _quorum_read(self, route: Route, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        reason = route.read_shortfall[caller.read_level]
        if reason is not None:
            if route.is_changing and not self.keyspace.may_block:
                return forward.until_agreed(self, route, row, args, caller)
            self.counters.refused += 1
            return replies.error(f"NOREPLICAS {reason}")
        return self.over_limit(caller) or QuorumRead.start(self, route, row, args, caller)

    def elsewhere(
        self, route: Route, row: Row, args: list[bytes], caller: Caller, *, blocks: bool = False
    ) -> bytes | None:
        """Forward a request, or let it wait. `blocks`: the caller sends nothing more before it has the
        reply."""
        return self.over_limit(caller) or forward.submit(self, route, row, args, caller, blocks=blocks)

    def over_limit(self, caller: Caller | None = None) -> bytes | None:
        """Return an error if too many requests wait, unless this caller waits already."""
        if self.load.has_room or (isinstance(caller, Request) and caller.is_waiting):
            return None
        self.counters.refused += 1
        return self.load.refusal()

    # Changes

    def set_state(self, state: NodeState) -> None:
        """Change this node's state, and notify the peers first."""
        if state is not self.own.state:
            self.own.state, self.own.state_ms = state, self.turn.now_ms
            self.log("node.state", state=state.name)
            self.routes_changed()
            self.roster.state_changed()
            self.on_state(state)

    def routes_changed(self) -> None:
        """Update all routes after a peer connected, disconnected or changed its state."""
        changes.routes_changed(self)

    def synced(self) -> None:
        """Check which routes are ready, after this node has learned all that a peer knows."""
        changes.synced(self)

    def serve(self, acceptor: Acceptor, asked: list[RunEntry]) -> None:
        """Serve the requests of a peer."""
        peer_requests.serve(self, acceptor, asked)

    def serve_groups(self, acceptor: Acceptor, groups: list[GroupEntry]) -> None:
        """Serve groups of requests that a peer forwards for its clients."""
        peer_requests.serve_groups(self, acceptor, groups)

    # For the connections to other nodes: `peers.coordinator.Coordinator`

    @property
    def is_changing(self) -> bool:
        """Whether any part of the ring is still changing."""
        return self.table.is_changing

    def holders(self, slot: int) -> list[Peer]:
        """Return the other replicas of a whole slot."""
        return self.table.holders(slot)

    def peer_back(self, peer: Peer) -> None:
        """A link has opened: exchange what all nodes share, and call who was passed over."""
        self.common.peer_opened(peer)
        self.routes_changed()
        self.blocking.peer_back(peer)

    def peer_gone(self, peer: Peer) -> None:
        """A link has ended."""
        self.blocking.peer_gone(peer)

    def caller_gone(self, acceptor: Acceptor) -> None:
        """A peer's connection to this node has ended."""
        self.blocking.connection_gone(acceptor)

    def send_batches(self) -> None:
        """Send all effects now."""
        self.sender.send_all()

    def takes(self, size: int) -> bool:
        """Whether to accept this many more bytes although storage cannot write them."""
        return self.disk.takes(size)

    def counts(self, token: int, effects: Flat) -> bool:
        """Whether the sender of a frame was a valid primary."""
        return (
            bool(effects) and token <= self.own.view_number and self.table.of_effects(effects).counts(token)
        )

    def merged(self, origin: int, effects: Flat, token: int, *, relay: bool) -> None:
        """The effects of a frame are merged."""
        if relay:
            self.sender.relay(origin, effects)
        if token and effects:
            # Effects of the primary itself, in their original order.
            number = self.table.of_effects(effects).number
            self.read_your_writes.note((origin, number), last_clock(effects))
