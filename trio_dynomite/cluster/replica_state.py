"""The replica state: what a node's copy of each range is good for.

    MISSING ──copied──▶ COPYING ──completed──▶ IN_SYNC ──lost_writes──▶ RECOVERING ──recovered──▶ IN_SYNC
       ▲                                        │   │
       └────────ring_changed, lacking───────────┘   └──────returned───▶ LAGGING ─────caught_up──▶ IN_SYNC

`ReplicaState` is a value. Each event is a method that returns the next one, and `OwnState.data` has the
present one. The rules, which `testing/invariants.py` asserts after every simulated turn:

1. A range that the stored data lacks is MISSING until a complete copy was read, or the initial sync has found
   that none exists. No write runs on it, since it would find its key absent.
2. A node that serves and may have lost acknowledged writes counts for no quorum. It stays RECOVERING until
   it has read every such write that is still on a disk, or an operator has given these up.
3. A LAGGING node tells its peers so, and is primary only if no replica in sync is up.

`bootstrap/` decides when the first two end, and `recovery/lag.py` the third. A node loses and misses writes
as a whole, so only MISSING and COPYING differ between its ranges.

About a whole node, callers ask its `Fitness`: `own.fitness` or `peer.reported.fitness`. Both follow from the
node's report. That also has a `NodeState`, which is about the process: it becomes NORMAL when the first
initial sync has ended, and STANDBY when the node is drained.
"""

import enum
from collections.abc import Set
from functools import lru_cache

from attrs import evolve, frozen

from trio_dynomite.model import NodeState
from trio_dynomite.protocol.frames import Condition
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.topology.spans import Spans, are_covered, common, union

ALL_SLOTS: Spans = ((0, SLOTS - 1),)


class RangeState(enum.IntEnum):
    """The state of one range. Each allows what the lower ones do."""

    MISSING = enum.auto()
    """It was never copied, or was wiped. The node stores and acknowledges the primary's writes."""
    COPYING = enum.auto()
    """A complete copy was read, but the initial sync goes on. That is good enough for `DC_ONE`."""
    RECOVERING = enum.auto()
    """It was synced, but may lack writes that this node has acknowledged. It serves only `DC_ONE`, too."""
    LAGGING = enum.auto()
    """It has all writes that this node has acknowledged, but has missed others. It counts for quorums."""
    IN_SYNC = enum.auto()
    """The node is not known to have missed anything, and is primary when its turn has come."""


@frozen
class Fitness:
    """What a node is good for. `Peer` adds whether it can be reached, and has the same ring."""

    lacks_data: bool
    """Its initial sync goes on: some of its ranges may be MISSING or COPYING."""
    may_serve: bool
    """It may answer reads and be primary, in the ranges that it has."""
    is_source: bool
    """It serves all its ranges, so that others may rely on its copies."""
    may_serve_quorums: bool
    """It is a source that has all writes that it has acknowledged."""
    counts_for_quorums: bool
    """Its acknowledgements count, also while it copies."""
    is_in_sync: bool
    """In the ranges that it has, it has neither lost nor missed writes."""


@lru_cache
def fitness_of(state: NodeState, has_all_data: bool, flags: int) -> Fitness:
    """Judge a node by these fields of its report. A report does not tell MISSING from COPYING."""
    held = RangeState.LAGGING if flags & Condition.COPIES else RangeState.IN_SYNC
    held = RangeState.RECOVERING if flags & Condition.NO_QUORUM else held
    lowest, may_serve = held if has_all_data else RangeState.COPYING, state is NodeState.NORMAL
    return Fitness(
        lacks_data=lowest <= RangeState.COPYING,
        may_serve=may_serve,
        is_source=may_serve and lowest > RangeState.COPYING,
        may_serve_quorums=may_serve and lowest > RangeState.RECOVERING,
        counts_for_quorums=held > RangeState.RECOVERING,
        is_in_sync=held is RangeState.IN_SYNC,
    )


class Recovery(enum.Enum):
    """Whether a node has the writes that it has acknowledged."""

    INTACT = enum.auto()
    """Nothing shows that it has lost any."""
    UNDER_WAY = enum.auto()
    """It may lack some: its data is a snapshot of a killed node, a backup, or another disk."""
    DONE = enum.auto()
    """It has read enough replicas since."""
    DONE_WITH_LOSS = enum.auto()
    """The same, but most replicas of one of its ranges were recovering, too. Quorum writes may be lost."""


@frozen
class ReplicaState:
    """The states of all ranges of one node. All spans are of slots."""

    is_complete: bool = False
    """The initial sync has ended for the present ring."""
    missing: Spans = ALL_SLOTS
    """What that sync must bring: the node's slots that its data lacks, or all slots if it has none."""
    found: Spans = ()
    """What it has read so far from complete copies."""
    stale: frozenset[int] = frozenset()
    """Slots whose old records may be of keys that were deleted while other nodes had these slots."""
    learned: frozenset[int] = frozenset()
    """Slots that the node copies before it owns them (`coordinator/moves/learning.py`)."""
    has_unlearned: bool = False
    """It has got other slots while it served, as after a forced change of the ring."""
    recovery: Recovery = Recovery.INTACT
    is_other_disk: bool = False
    """The disk is new or an old copy, and nothing explains that. The member's last one may still exist."""
    no_quorum: str | None = None
    """Why the node does not count for quorums, and refuses these levels for its ranges."""
    will_count_soon: bool = False
    """It will count when it has read the peers that are connected now."""
    is_lagging: bool = False

    def of(self, slots: Spans) -> RangeState:
        """Return the lowest state of these slots."""
        if lacking := common(self.missing, slots):
            return RangeState.COPYING if are_covered(lacking, [self.found]) else RangeState.MISSING
        if self.is_recovering or self.no_quorum:
            return RangeState.RECOVERING
        return RangeState.LAGGING if self.is_lagging else RangeState.IN_SYNC

    @property
    def is_recovering(self) -> bool:
        """Whether the node may have lost acknowledged writes, so that all its ranges are RECOVERING."""
        return self.recovery is Recovery.UNDER_WAY

    @property
    def has_recovered(self) -> bool:
        """Whether it was recovering in this run, and is no more."""
        return self.recovery in (Recovery.DONE, Recovery.DONE_WITH_LOSS)

    @property
    def has_recovered_with_loss(self) -> bool:
        """Whether it has recovered from replicas that may all lack a quorum write."""
        return self.recovery is Recovery.DONE_WITH_LOSS

    # Ranges come and go

    def lacking(self, missing: Spans) -> ReplicaState:
        """An initial sync begins, and the data lacks these slots."""
        return evolve(self, is_complete=False, missing=missing)

    def learning(self, slots: Set[int]) -> ReplicaState:
        """The node will get these slots."""
        return evolve(self, learned=frozenset(slots))

    def ring_changed(self, missing: Spans, gained: Set[int], *, is_serving: bool) -> ReplicaState:
        """The node's ranges, or their replicas, have changed."""
        has_unlearned = self.has_unlearned or (is_serving and not gained <= self.learned)
        return evolve(self.lacking(missing).outdated(gained), has_unlearned=has_unlearned)

    def outdated(self, slots: Set[int]) -> ReplicaState:
        """Other nodes may have deleted keys of these slots without this one."""
        return evolve(self, stale=self.stale.union(slots))

    def copied(self, slots: Spans) -> ReplicaState:
        """These slots were read from a peer that has them completely."""
        return self if self.is_complete else evolve(self, found=union(self.found + slots))

    def completed(self) -> ReplicaState:
        """The initial sync has ended."""
        return evolve(self, is_complete=True, missing=(), found=(), stale=frozenset(), has_unlearned=False)

    # Writes are lost and found

    def lost_writes(self) -> ReplicaState:
        """The node may have acknowledged writes in an earlier run that its data lacks."""
        return evolve(self, recovery=Recovery.UNDER_WAY)

    def on_disk(self, *, is_other: bool) -> ReplicaState:
        """It has turned out whether this is the disk with which the member has last run."""
        return evolve(self, is_other_disk=is_other)

    def recovered(self, *, with_loss: bool) -> ReplicaState:
        """The node has all that is left of those writes, so its disk is the member's from now on."""
        recovery = Recovery.DONE_WITH_LOSS if with_loss else Recovery.DONE
        return evolve(self, recovery=recovery, is_other_disk=False)

    def judged(self, no_quorum: str | None, *, will_count_soon: bool) -> ReplicaState:
        """The node counts for quorums; or it does not, for this reason."""
        return evolve(self, no_quorum=no_quorum, will_count_soon=will_count_soon)

    def returned(self) -> ReplicaState:
        """The node was cut off or paused while others served."""
        return evolve(self, is_lagging=True)

    def caught_up(self) -> ReplicaState:
        """It has read its neighbours since."""
        return evolve(self, is_lagging=False)
