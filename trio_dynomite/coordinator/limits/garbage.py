"""Collect tombstones early when they take too much of `maxmemory`.

A cache makes tombstones as fast as it takes new keys, so it cannot wait for `repair.tombstone_grace`, nor for
comparisons of keys. The primary announces a horizon, which moves the replicas' clocks past it, and asks for
the digests of its slots. The question follows its effects on the same connection. If all replicas have the
same digest as the primary had, each has every write up to the horizon, and the slot is collected. Other slots
wait for the next round, or for anti-entropy.

If tombstones take twice as much, a node that may evict leaves out the replicas that do not serve. Such a
horizon is **partial** (`data/stamp.py`), and those replicas must copy the slot afresh
(`storage/tombstones.py`). Without a majority, that evicts whatever the others have written meanwhile. So a
minority first lets tombstones take the room that its keys leave: keys that only expire never fill it.

A primary may fail before it has told anyone of a partial horizon. Counts have no timestamp of their own, so
that horizon would later delete the counters that its successor has begun. Under a `volatile` policy, a node
therefore begins counters with a written value until it has read all replicas (`Store.may_lack_horizons`).
The primaries of other datacenters count while a round is under way. So a partial horizon is announced, too,
and all replicas begin counters with a written value until they have it.

Effects on a locked key may still come, with timestamps after that of its lock. So its slot gets a horizon
from before the lock. It gets no partial one, which would delete the counts that the transaction coordinator
begins meanwhile.
"""

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.clocks import Clocks
from trio_dynomite.cluster.recovery.collector import RECORDS_A_TURN
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.data.stamp import (
    MAJORITY,
    MINORITY,
    horizon_at,
    is_partial,
    milliseconds,
    partial_horizon,
)
from trio_dynomite.protocol.calls import AskSlotDigests
from trio_dynomite.storage.tombstones import slots_with_garbage
from trio_dynomite.storage.usage import NO_EVICTION

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.repair.tombstones import TombstoneCollection
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable

_PARTS = 8
"""Tombstones may take this part of the limit, and so may hints."""
_HINTS_LEAST = 1 << 20
_AGAIN_S = 2.0
"""Between two rounds, unless there are many new tombstones."""
_EXPIRY_MS = 200
"""After this time, an expired key has usually lost its value."""
_ROUND_S = 5.0
"""A round takes less, beside the wait for a replica that hangs."""


@define(eq=False)
class Question:
    """The slots of one replica set in a round."""

    replica_set: ReplicaSet
    term: int
    slots: list[int]
    links: dict[Peer, Link]
    """The replicas that are asked."""
    needed: list[Peer]
    """Those that must have equal digests."""
    partial_horizon: int
    """The horizon for slots that any other replica lacks."""
    equal: dict[Peer, set[int]] = field(factory=dict)
    """For each replica that has answered, the slots with equal digests."""

    @property
    def is_valid(self) -> bool:
        """Whether this node has been the primary since it asked, and can tell the result."""
        is_connected = all([peer.link is self.links[peer] for peer in self.needed])
        return is_connected and self.replica_set.is_ready and self.replica_set.succession.term == self.term


@define(eq=False)
class EarlyCollection:
    """The early rounds of one node."""

    roster: Roster
    horizons: Horizons
    clocks: Clocks
    table: RoutingTable
    tombstones: TombstoneCollection
    supersede: Callable[[ReplicaSet], None]
    """As in `Terms`."""
    limit: int = 0
    policy: str = NO_EVICTION
    measure: Callable[[], tuple[int, int]] = field(init=False)
    """Returns the bytes that are used, and those of tombstones."""
    _hints_max: int = field(init=False)
    _awaited: int = 0
    """The number of outstanding answers."""
    _steps: deque[tuple[Question, int, list[int]]] = field(factory=deque)
    """Horizons, and the slots that are still to get them."""
    _least: int = 0
    """The least garbage since the last round."""
    _again_s: float = 0.0
    _expected_until_s: float | None = None
    """Set while some replicas may get a partial horizon before the counts of another datacenter."""

    def __attrs_post_init__(self) -> None:
        self._hints_max, self.measure = self.roster.hints.bytes_max, self._in_memory
        self.horizons.on_partial = self._expect_partial

    def _in_memory(self) -> tuple[int, int]:
        usage = self.roster.store.usage
        return (0, 0) if usage is None else (usage.used, usage.garbage)

    def configure(self, limit: int, policy: str) -> None:
        """Follow `maxmemory` and its policy."""
        self.limit, self.policy, self.horizons.collector.is_hurried = limit, policy, limit > 0
        is_shared = limit and self.roster.store.evicts
        share = max(limit // _PARTS, _HINTS_LEAST) if is_shared else self._hints_max
        self.roster.hints.bytes_max = min(self._hints_max, share)
        self.check_replicas()

    def check_replicas(self) -> None:
        """Update whether a replica may have a partial horizon that this node lacks."""
        # Other engines have no limit themselves, but their replicas in memory may.
        may_be_limited = self.limit or not self.roster.store.evicts
        replica_sets = (
            self.table.replica_sets if may_be_limited and self.policy.startswith("volatile") else ()
        )
        self.roster.store.may_lack_horizons = self._expected_until_s is not None or any(
            not (peer.is_open and peer.sync.is_read_whole)
            for replica_set in replica_sets
            if replica_set.is_replica
            and not replica_set.remote
            and len(replica_set.copies) > replica_set.others_needed
            for peer in replica_set.copies
        )

    def _expect_partial(self) -> None:
        roster = self.roster
        if any([replica_set.remote for replica_set in self.table.replica_sets]):
            self._expected_until_s = roster.turn.mono_s + roster.settings.down_after_s + _ROUND_S
            roster.store.may_lack_horizons = True

    def tick(self) -> None:
        """Begin a round if there are too many tombstones."""
        bound, now_s = self.limit // _PARTS, self.roster.turn.mono_s
        if self._expected_until_s is not None and now_s > self._expected_until_s:
            self._expected_until_s = None
            self.check_replicas()
        if not self.limit or self._awaited or self._steps:
            return
        _, garbage = self.measure()
        self._least = min(self._least, garbage)
        is_due = garbage > bound and (garbage > self._least + bound // 2 or now_s >= self._again_s)
        if is_due and self.tombstones.may_begin and not self.horizons.collector.is_busy:
            self._least, self._again_s = garbage, now_s + _AGAIN_S
            self._begin(may_leave_out=garbage > 2 * bound)

    def _begin(self, *, may_leave_out: bool) -> None:
        roster, store = self.roster, self.roster.store
        connected = [peer.name for peer in roster.peers.values() if peer.is_open]
        horizon_ms = self.clocks.slowest_ms(connected, roster.turn.now_ms, roster.turn.mono_s)
        horizon_ms -= _EXPIRY_MS if len(store.expiry_index) else 0
        roster.coordinator.sender.send_all()
        garbage, hidden = slots_with_garbage(store), store.hidden
        locked_ms = min([horizon_ms, *[milliseconds(stamp) for _, stamp in hidden.records.values()]])
        self._ask_about(garbage - hidden.slots, horizon_ms, may_leave_out=may_leave_out)
        self._ask_about(garbage & hidden.slots, locked_ms, may_leave_out=False)

    def _ask_about(self, garbage: set[int], horizon_ms: int, *, may_leave_out: bool) -> None:
        for replica_set, slots in self._by_replica_set(garbage).items() if garbage else ():
            question = self._question(replica_set, slots, horizon_ms, may_leave_out=may_leave_out)
            if question is not None:
                self._ask(question, horizon_at(horizon_ms))

    def _by_replica_set(self, garbage: set[int]) -> dict[ReplicaSet, list[int]]:
        """Return those of some slots that this node is primary for, as a whole."""
        ring = self.table.ring
        size = ring.partitioner.ring_size // len(self.roster.store.records)
        found: dict[ReplicaSet, list[int]] = {}
        for part in ring.ranges:
            replica_set = self.table.of_position(part.first)
            if replica_set.is_ready:
                whole = range(-(-part.first // size), (part.last + 1) // size)
                found.setdefault(replica_set, []).extend(filter(garbage.__contains__, whole))
        return {replica_set: slots for replica_set, slots in found.items() if slots}

    def _question(
        self, replica_set: ReplicaSet, slots: list[int], horizon_ms: int, *, may_leave_out: bool
    ) -> Question | None:
        """Decide which replicas must agree. Return None if one of them cannot be asked."""
        replicas = list(replica_set.everywhere())
        links = {
            peer: peer.link
            for peer in replicas
            if peer.link is not None and peer.is_open and peer.reported.has_same_ring
        }
        serving = [peer for peer in replicas if peer.may_be_primary]
        is_majority = not replica_set.remote and len(serving) >= replica_set.others_needed
        may_lose = self.policy != NO_EVICTION if is_majority else self._must_evict_unseen_keys
        may_leave_out = may_leave_out and may_lose
        needed = serving if may_leave_out else replicas
        if not links.keys() >= set(needed):
            return None
        fitnesses = [self.roster.own.fitness, *[peer.reported.fitness for peer in needed]]
        if not (may_leave_out or all([one.counts_for_quorums for one in fitnesses])):
            return None  # a former disk may return with older writes
        if is_majority and replica_set.has_quorum_frames and len(needed) < len(replicas):
            self.supersede(replica_set)  # of a write that is kept later, new keys would count as deleted
        horizon = partial_horizon(horizon_ms, self.roster.node.id, MAJORITY if is_majority else MINORITY)
        return Question(replica_set, replica_set.succession.term, slots, links, needed, horizon)

    @property
    def _must_evict_unseen_keys(self) -> bool:
        """Whether any key may be evicted, and keys and tombstones together exceed both their bounds."""
        is_full = sum(self.measure()) > self.limit + 2 * (self.limit // _PARTS)
        return is_full and self.policy.startswith("allkeys")

    def _ask(self, question: Question, horizon: int) -> None:
        roster = self.roster
        roster.keyspace.clock.observe(horizon)
        if not question.links:
            self._decide(question, horizon)
            return
        ours = roster.store.slot_digests(question.slots)
        self._awaited += len(question.links)
        leaves_out = len(question.needed) < len(list(question.replica_set.everywhere()))
        if leaves_out:
            self._expect_partial()
        for peer, link in question.links.items():
            if leaves_out:
                self.horizons.announce(peer, question.partial_horizon, [])
            self.horizons.announce(peer, horizon, [])
            answered = partial(self._answered, question, horizon, ours, peer)
            roster.broadcasts.send(peer, AskSlotDigests(question.slots), answered)
            link.flush()  # before further effects

    def _answered(self, question: Question, horizon: int, ours: list[int], peer: Peer, theirs: Any) -> None:
        self._awaited -= 1
        each = zip(question.slots, ours, theirs if isinstance(theirs, list) else (), strict=False)
        question.equal[peer] = {slot for slot, mine, other in each if mine == other}
        if len(question.equal) == len(question.links):
            self._decide(question, horizon)

    def _decide(self, question: Question, horizon: int) -> None:
        """Plan the full horizon for the slots that all replicas have, and the partial one for others."""
        full = agreed = question.slots
        if question.equal:
            equal = question.equal
            agreed = sorted(set(agreed).intersection(*[equal[peer] for peer in question.needed]))
            full = sorted(set(agreed).intersection(*equal.values()))
        if len(question.links) < len(list(question.replica_set.everywhere())):
            full = []
        rest = [] if full is agreed else sorted(set(agreed).difference(full))
        steps = [(question, horizon, full), (question, question.partial_horizon, rest)]
        if not self._steps and agreed:
            self.roster.turn.soon(self._step)
        self._steps.extend([step for step in steps if step[2]])

    def _step(self) -> None:
        """Open the next slots."""
        _, horizon, left = self._steps[0]
        store, slots, looked = self.roster.store, list[int](), 0
        records, most = store.records, store.slots_to_collect(len(left))
        while len(slots) < most and looked < RECORDS_A_TURN:
            slots.append(left.pop())
            looked += len(records[slots[-1]]) + 1
        if store.when_collectable(slots, horizon, partial(self._collect, slots)):
            self._collect(slots)

    def _collect(self, opened: list[int]) -> None:
        """Give open slots their horizon, and then tell the replicas.

        In this order, no count arrives with a base that a partial horizon has deleted (`may_count_on`)."""
        question, horizon, left = self._steps[0]
        is_valid, locked = question.is_valid, self.roster.store.hidden.slots if is_partial(horizon) else ()
        slots = [slot for slot in opened if slot not in locked]
        if is_valid and slots:
            self.horizons.collector.collect(slots, horizon)
            self.roster.coordinator.sender.send_all()
            for peer, equal in question.equal.items():
                if peer.link is question.links[peer]:
                    self.horizons.announce(peer, horizon, list(filter(equal.__contains__, slots)))
        if not (left and is_valid):
            self._steps.popleft()
        if self._steps:
            self.roster.turn.soon(self._step)
