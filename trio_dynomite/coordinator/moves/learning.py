"""Copy first, own later: a **learner** copies the slots that the cluster map will give it.

It is in no placement, so it counts for no level and is never primary. Primaries send it their committed
effects, without waiting for it and without hints. It syncs each slot with one owner, at a limited rate, and
repeats that until little is left. Nothing depends on this copy: after the switch, the node syncs with the
former and present replicas like any new owner (`routing/joint_quorum.py`), and finds its slots equal.

A node with snapshots makes one before the switch, so that it has its slots if it is killed right after it.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.recovery.sync import Sync
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.recovery.unsaved import Unsaved
from trio_dynomite.coordinator.moves.last_copy import LastCopy

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.topology.cluster_map import Move

GATHER_S = 1.0
"""Copying waits this long after any new learner, since nodes that join together change each other's slots."""
_AGAIN_S = 2.0
"""Between two passes of a learner that waits for the switch."""
_FEW_RECORDS, _PASSES_MAX = 1000, 4
"""A learner has copied after a pass with so few new records, or after so many passes."""
_SLOTS_A_SYNC = 512
_BURST_S, _LOG_S = 0.1, 2.0


@define(eq=False)
class Learning:
    """The slots that one node learns, and the learners of its replica sets."""

    roster: Roster
    last_copy: LastCopy
    syncs: Syncs
    unsaved: Unsaved
    table: RoutingTable
    rate: int = 32 << 20
    """Bytes a second that it may receive."""
    records: int = 0
    received_bytes: int = 0
    uncopied: set[int] = field(factory=set)
    """The slots that no pass has copied yet."""
    sync: Sync | None = None
    _obstacle: str = ""
    _left: set[int] = field(factory=set)
    """The slots that are left of this pass."""
    _learners: set[str] = field(factory=set)
    """All learners of the cluster map."""
    _passes: int = 0
    _records_before: int = 0
    _is_current: bool = False
    _saved: frozenset[int] = frozenset()
    """The slots whose copy is in a snapshot."""
    _is_saving: bool = False
    _save_failure: str | None = None
    _next_s: float = 0.0
    _logged_s: float = 0.0
    _paced: Callable[[], None] | None = None
    """Asks for the next page."""

    @property
    def slots(self) -> frozenset[int]:
        """The slots that this node learns."""
        return self.roster.own.data.learned

    @property
    def obstacle(self) -> str:
        """Why this node cannot copy its slots, or must not own them yet."""
        return self._obstacle or self.last_copy.why_not_take()

    @property
    def has_copied(self) -> bool:
        """Whether a switch is safe, and would leave little to copy."""
        if not self.slots or not self.roster.settings.copies:
            return True
        is_saved = self.unsaved.save is None or self.slots <= self._saved
        return self._is_current and is_saved and not self.last_copy.why_not_take()

    def follow(self, moves: list[Move]) -> None:
        """Take the moves of a new cluster map or ring."""
        roster, mine = self.roster, set[int]()
        for replica_set in self.table.replica_sets:
            replica_set.learners, replica_set.is_learned = {}, False
        for move in moves:
            peer = roster.peers.get(move.learner)
            if peer is None:
                mine.update(move.slots)
            for replica_set, slots in (
                self.table.replica_sets_of(move.slots) if roster.settings.copies else ()
            ):
                if move.learner in replica_set.placement.all:  # the other part of a divided slot
                    continue
                if peer is None:
                    replica_set.is_learned = True
                else:
                    replica_set.learners.setdefault(peer, set()).update(slots)
        for replica_set in self.table.replica_sets:
            replica_set.is_alone = not (replica_set.learners or any(replica_set.everywhere()))
        roster.coordinator.failover.replica_sets_changed()
        before, self._learners = self._learners, {move.learner for move in moves}
        if gained := mine - self.slots:
            self._passes, self._is_current = 0, False
        if gained or (self.uncopied and self._learners - before):
            self._next_s = max(self._next_s, roster.turn.mono_s + GATHER_S)
        self.uncopied, self._left = (self.uncopied | gained) & mine, (self._left | gained) & mine
        roster.own.data, self._saved = roster.own.data.learning(mine), self._saved & mine
        if not mine:
            self._obstacle, self._save_failure = "", None

    def tick(self) -> None:
        """Go on when the rate allows it."""
        if self.roster.turn.mono_s < self._next_s:
            return
        if self._paced is not None:
            go_on, self._paced = self._paced, None
            go_on()
        elif self.slots and self.sync is None and self.roster.settings.copies:
            self._begin()

    def _begin(self) -> None:
        """Sync the highest slots that have a source. If more nodes join, the planner leaves it those."""
        if self.roster.store.health.refusal:
            self._wait("cannot copy, because its storage is full or fails")
            return
        if not self.roster.own.fitness.may_serve:
            # A start ends by itself, or reports what it waits for.
            self._wait("cannot copy, because it does not serve" if self.roster.has_served else "")
            return
        self._left = self._left or set(self.slots)
        sources = {one: self._source(one) for one in self.table.replica_sets if one.is_learned}
        slots = sorted(self._left) if any(sources.values()) else []  # a waiting node comes here often
        found = [(slot, sources.get(self._replica_set_of(slot))) for slot in slots]
        source = next((peer for _, peer in reversed(found) if peer is not None), None)
        if source is None:
            slot = min(self._left)
            self._wait(f"finds no node that serves slot {slot}: {_way_to_source(self._replica_set_of(slot))}")
            return
        self._obstacle = f"cannot write its snapshot: {self._save_failure}" if self._save_failure else ""
        self._copy(source, [slot for slot, peer in found if peer is source][-_SLOTS_A_SYNC:])

    def _replica_set_of(self, slot: int) -> ReplicaSet:
        """Return the replica set from which a slot is learned. This node may own a part of a divided one."""
        replica_set = self.table.of_slot(slot)
        parts = () if replica_set.is_learned else self.table.replica_sets_of(range(slot, slot + 1))
        return next((one for one, _ in parts if one.is_learned), replica_set)

    def _wait(self, obstacle: str) -> None:
        self._obstacle, self._is_current = obstacle, False
        self._next_s = self.roster.turn.mono_s + GATHER_S / 4

    def _source(self, replica_set: ReplicaSet) -> Peer | None:
        """Choose the nearest owner that serves. One that lacks data may have gone back to a backup."""
        me = self.roster.node
        able = [peer for peer in replica_set.everywhere() if peer.is_source and peer.counts_for_quorums]
        return min(
            able,
            key=lambda peer: (peer.node.datacenter != me.datacenter, peer.node.rack != me.rack),
            default=None,
        )

    def _copy(self, source: Peer, slots: list[int]) -> None:
        link = source.link
        assert link is not None
        counted_bytes, counted_records = link.received_bytes, 0

        def pace(go_on: Callable[[], None]) -> None:
            nonlocal counted_bytes, counted_records
            size, counted_bytes = link.received_bytes - counted_bytes, link.received_bytes
            self.received_bytes += size
            self.records, counted_records = self.records + sync.records - counted_records, sync.records
            self._next_s = max(self._next_s, self.roster.turn.mono_s - _BURST_S) + size / self.rate
            self._paced = go_on
            self.roster.turn.soon(self.tick)

        def done(complete: bool) -> None:
            self.sync = None
            if not sync.slots_left:
                self._copied(set(slots) - sync.withheld)
            if sync.slots_left or sync.withheld:
                self._next_s = max(self._next_s, self.roster.turn.mono_s + GATHER_S / 4)
            self.roster.turn.soon(self.tick)

        # Its copy may have keys whose tombstones the owners have collected without it.
        sync = self.sync = self.syncs.make(source, slots, done, is_outdated=True)
        sync.pace = pace
        sync.start()

    def _copied(self, slots: set[int]) -> None:
        self._left -= slots
        if self.uncopied and self.roster.turn.mono_s >= self._logged_s + _LOG_S:
            self._logged_s = self.roster.turn.mono_s
            self.roster.log("plan.copying", slots=len(self.slots), slots_left=len(self.uncopied - slots))
        self.uncopied -= slots
        if not self._left:
            news, self._records_before = self.records - self._records_before, self.records
            self._passes += 1
            self._is_current = news <= _FEW_RECORDS or self._passes >= _PASSES_MAX
            if self._is_current:
                self._next_s = max(self._next_s, self.roster.turn.mono_s + _AGAIN_S)
                self._save()

    def _save(self) -> None:
        slots, save = self.slots, self.unsaved.save

        def saved(failure: str | None) -> None:
            self._is_saving, self._save_failure = False, failure
            if failure is None:
                self._saved = (slots & self.slots) - self.uncopied

        if save is not None and not self._is_saving and not slots <= self._saved:
            self._is_saving = True
            save(saved)


def _way_to_source(replica_set: ReplicaSet) -> str:
    """Say what to do if no owner of a replica set serves. Those that run already wait for something else."""
    running = [peer.name for peer in replica_set.everywhere() if peer.is_open]
    stopped = [name for name in replica_set.placement.all if name not in running]
    ways = [f"see `status` about {', '.join(sorted(running))}"] if running else []
    return ", or ".join(ways + ([f"start one of {', '.join(stopped)}"] if stopped else []))
