"""The coordinator of a node: it runs the turns of the coordinator's parts, which `assembly.py` makes.

It has no sockets, tasks or clock. The hub (or the simulator) calls `begin` with the time, passes commands and
frames to the parts, and calls `end` when a turn is over.
"""

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.links.broadcast import Broadcasts, Common
from trio_dynomite.cluster.repair.anti_entropy import AntiEntropy
from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.coordinator.adoption import Adoption
from trio_dynomite.coordinator.all_keys.walk import Walker
from trio_dynomite.coordinator.blocking.blocking import Blocking
from trio_dynomite.coordinator.counters import Counters
from trio_dynomite.coordinator.dispatch import Dispatcher
from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.failover import Failover
from trio_dynomite.coordinator.forwarding.forward import Forwarder
from trio_dynomite.coordinator.forwarding.parking import Parking
from trio_dynomite.coordinator.forwarding.serving import Serving
from trio_dynomite.coordinator.homes.moving import HomeMoves
from trio_dynomite.coordinator.limits.deadlines import Deadlines
from trio_dynomite.coordinator.limits.eviction import Eviction
from trio_dynomite.coordinator.limits.expiry import Expiry
from trio_dynomite.coordinator.limits.full_disk import FullDisk
from trio_dynomite.coordinator.limits.full_memory import FullMemory
from trio_dynomite.coordinator.limits.load import Load
from trio_dynomite.coordinator.link_events import LinkEvents
from trio_dynomite.coordinator.moves.moves import Moves
from trio_dynomite.coordinator.once.early import EarlyReplies
from trio_dynomite.coordinator.peer_calls import PeerCalls
from trio_dynomite.coordinator.replication.messages import HeldMessages
from trio_dynomite.coordinator.replication.quorum import Quorums
from trio_dynomite.coordinator.replication.read_your_writes import ReadYourWrites
from trio_dynomite.coordinator.replication.receiving import Receiver
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.coordinator.replication.wait import Acknowledgements
from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
from trio_dynomite.coordinator.routing.table import RoutingTable
from trio_dynomite.model import Node
from trio_dynomite.native.steps import Step, filled, present
from trio_dynomite.storage.keyspace import StoreKeyspace

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

LAPSE_S = 0.2
"""A node without a turn for this long may have been paused: it checks whether it is still primary."""
_LONG_TURN_S = 0.02
"""From then on, the time of commands moves on. The native core moves it for the first 10 ms by itself."""
_MILLISECOND_S = 0.001
LEAP_MS = 50
"""If the wall clock gains this much on the monotonic one, it leapt or the machine slept: peers are
notified."""


@define(eq=False, repr=False)
class Coordinator:
    """The parts of one node's coordinator, and the order of their work in a turn."""

    roster: Roster
    cluster: Cluster
    table: RoutingTable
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
    router: Dispatcher = field(init=False)
    failover: Failover = field(init=False)
    adoption: Adoption = field(init=False)
    link_events: LinkEvents = field(init=False)
    calls: PeerCalls = field(init=False)
    receiver: Receiver = field(init=False)
    uncommitted: WriteGate = field(init=False)
    sender: Sender = field(init=False)
    executor: Executor = field(init=False)
    forwarder: Forwarder = field(init=False)
    early: EarlyReplies = field(init=False)
    serving: Serving = field(init=False)
    quorums: Quorums = field(init=False)
    walker: Walker = field(init=False)
    parking: Parking = field(factory=Parking)
    look_at_clock: Callable[[], None] = lambda: None
    """Called before a request with a deadline: begins the turn again if the process was paused."""
    read_mono_s: Callable[[], float] = field(init=False)
    """Reads the monotonic clock within a turn."""
    is_indexing: Callable[[], bool] = field(init=False)
    """Whether searches would have to wait for this node, which has just started or met damage."""
    blocking: Blocking = field(init=False)
    written_keys: WrittenKeys = field(init=False)
    common: Common = field(init=False)
    acknowledgements: Acknowledgements = field(init=False)
    eviction: Eviction = field(init=False)
    moves: Moves = field(init=False)
    homes: HomeMoves = field(init=False)
    disk: FullDisk = field(init=False)
    memory: FullMemory = field(init=False)
    read_your_writes: ReadYourWrites = field(factory=ReadYourWrites)
    messages: HeldMessages = field(factory=HeldMessages)
    counters: Counters = field(init=False)
    expiry: Expiry = field(init=False)
    end: Callable[[], None] = field(init=False)
    """Takes the `last_steps`."""
    _advanced_ms: int = field(default=-1, init=False)
    """The wall clock to which those of commands and timestamps were set."""

    def __attrs_post_init__(self) -> None:
        roster = self.roster
        self.node, self.own, self.turn, self.log = roster.node, roster.own, roster.turn, roster.log
        self.keyspace, self.store = roster.keyspace, roster.store
        self.replica, self.broadcasts = roster.replica, roster.broadcasts
        self.counters = self.load.counters

    def begin(self, now_ms: int, mono_s: float) -> None:
        """Begin a turn at this wall-clock and monotonic time."""
        if not self.keep_pace(now_ms, mono_s):
            self.set_time(now_ms, mono_s)
        self.turn.run_waiting()

    def keep_pace(self, now_ms: int, mono_s: float) -> bool:
        """Move the time on within a millisecond, so that no other clock changes. False: use `set_time`."""
        turn = self.turn
        if now_ms != self._advanced_ms or (lapse_s := mono_s - turn.mono_s) >= _MILLISECOND_S:
            return False
        turn.mono_s, turn.steady_ms = mono_s, turn.steady_ms + lapse_s * 1000
        return True

    def set_time(self, now_ms: int, mono_s: float) -> None:
        """Move the clocks on, and check whether this node is still primary. No request runs."""
        lapse_s, leap_ms = self.turn.begin(now_ms, mono_s)
        if leap_ms > LEAP_MS:
            self.cluster.timekeeper.clock_leapt()
        elif lapse_s > LAPSE_S:
            self.cluster.leases.check()
            self.cluster.lag.note_lapse(lapse_s)
        self.cluster.timekeeper.advance_clock()
        self._advanced_ms = now_ms if self.roster.has_served else -1

    def keep_time(self) -> None:
        """Between two requests, move the time of commands on if the turn has become long.

        Otherwise, a lock that is taken behind a long script would have expired when its client gets it."""
        if (spent_s := self.read_mono_s() - self.turn.mono_s) > _LONG_TURN_S:
            self.cluster.timekeeper.spend(int(spent_s * 1000))
            self._advanced_ms = -1

    def update_time(self) -> None:
        """Bring the time up to date for a peer's requests. Its earlier frames may have had large values."""
        if self.read_mono_s() - self.turn.mono_s > _LONG_TURN_S:
            self.look_at_clock()
            self.keep_time()

    def was_late(self, late_s: float) -> None:
        """Extend the deadlines of peers and requests by a time in which this process did not run."""
        self.deadlines.lateness.add(late_s, self.turn.mono_s)
        self.cluster.extend_deadlines(late_s)

    def last_steps(self) -> list[Step]:
        """Return the steps that end a turn: write to storage, and send what was collected."""
        roster, executor = self.roster, self.executor
        return [
            (self.serving.go_on, filled(self.serving, "waiting")),
            (self.written_keys.end_turn, present(self.store, "written")),
            *self.uncommitted.last_steps(),
            (self.store.commit, []),
            (self.early.answer, filled(self.early, "merged")),
            (self.sender.end_turn, filled(self.sender, "dirty")),
            (self.messages.publish, filled(self.messages, "waiting")),
            (self.serving.before_flush, filled(self.serving, "waiting")),
            (roster.flush, filled(roster, "unflushed_links unflushed_acceptors")),
            (executor.end_turn, filled(executor, "found_in_turn listed_in_turn")),
        ]

    def retry_waiting(self) -> None:
        """Try again what waits: something may be possible now."""
        self.eviction.garbage.check_replicas()
        self.turn.soon(self.parking.retry)
        self.turn.soon(self.blocking.reroute)
        if (locks := self.router.locks) is not None and locks.txn_coordinator.is_busy:
            locks.txn_coordinator.wake()

    def tick(self) -> None:
        """Do the periodic work. Called a few times a second, inside a turn."""
        self.router.backend.tick()  # a request that it lets go must not time out first
        self.deadlines.tick(self.turn.mono_s)
        if self.store.expires_actively and self.roster.has_served and not self.cluster.lag.may_be_replaced:
            self.expiry.tick()
        self.disk.tick()
        self.eviction.tick()
        self.memory.tick()
        self.cluster.tick()
        self.cluster.lag.tick()
        # After the cluster's tick, so that the former primary hears of it before the sync for a takeover.
        handicap = self.disk.handicap or self.memory.handicap
        is_copying = self.own.data.is_lagging or self.failover.lets_others_write() or self.is_indexing()
        self.roster.set_handicap(handicap, is_copying=is_copying)
        self.uncommitted.tick()
        if not self.roster.settings.is_proxy:
            self.repair.tick()
            self.homes.tick()
            self.moves.tick()
        if self.router.locks is not None:
            self.router.locks.tick()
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
            or self.own.data.has_unlearned
            or self.own.is_copying
            or self.uncommitted.is_busy
            or self.eviction.is_due
            or self.repair.is_under_way
            or self.moves.is_busy
            or self.homes.is_busy
            or self.load.in_flight
            or (self.router.locks is not None and self.router.locks.is_busy)
            or self.walker.surveyor.windows.is_used
        )

    def _expiry_s(self) -> float:
        """Return when the next key may expire."""
        if not self.store.expires_actively:
            return inf
        return self.turn.mono_s + (self.store.expiry_index.next_ms - self.turn.now_ms) / 1000
