"""Handoff: give keys to their new owners after the ring has changed, then delete them here.

Slots are handed over when all their replicas serve them, and have stored them if they keep data; other
nodes do not matter. They are compared with one replica, as in anti-entropy. The replica gets the records that
it lacks as hints. When it has them all, they are removed here without tombstones. So is the slot's GC
horizon, which would tell peers that all older keys were deleted. From the comparison on, the node no longer
tells that it has the range completely (`DataRing.held`), so that a new owner that goes back to a backup
waits.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.recovery.horizon import HandoffHorizons
from trio_dynomite.cluster.repair.comparison import RangeComparison, Repairing
from trio_dynomite.protocol.frames import Condition
from trio_dynomite.storage.contract import KEYS_A_STEP, SLOTS
from trio_dynomite.topology.spans import common

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster

EVERY_S, _AGAIN_S = 5.0, 0.5
"""Between two looks for records to hand over: if there were none, and otherwise."""
_SLOTS_MAX = 1024
"""Slots that are handed over together."""
_RECORDS_A_TURN = 500
"""How many are deleted in a turn, during which clients wait."""
_SEEK_RECORDS = 16
"""What a slot takes of that budget: on disk, it needs a seek however few records it has."""


@define(eq=False)
class Handoff:
    """The slots that one node has to hand over."""

    repairing: Repairing
    keep: Callable[[], None]
    """Stores the ring of the node's data."""
    handed_over: int = 0
    """Number of records that were handed over."""
    obstacle: str = ""
    """Why some cannot be handed over yet."""
    _comparison: RangeComparison | None = None
    _compared: RangeComparison | None = None
    """A completed comparison whose peer may still lack some records."""
    _refused: int = 0
    """How many hints for its peer had been dropped when the comparison began."""
    _leaving: list[int] = field(factory=list)
    """Slots whose records are being deleted."""
    _keys: Iterator[bytes] | None = None
    """The keys that are left in the last of them."""
    _is_due: bool = False
    """`_forget` is called without a tick: in the next turn, or when the store has read that slot."""
    _horizons: HandoffHorizons = field(init=False)
    _holders: set[Peer] = field(factory=set)
    """The replicas of the slots that are compared."""
    _needed: set[Peer] = field(factory=set)
    """These, and the replicas of the slots that wait."""
    _next_s: float = 0.0

    def __attrs_post_init__(self) -> None:
        self._horizons = HandoffHorizons(self.repairing.horizons, self.roster.store)
        self.roster.neighbours.holders.append(self._hold_links)

    def _hold_links(self) -> None:
        for peer in sorted(self._needed, key=lambda peer: peer.name):
            peer.use()

    @property
    def roster(self) -> Roster:
        """The node's roster."""
        return self.repairing.roster

    def take_horizon(self, slot: int, horizon: int) -> None:
        """Apply a GC horizon that was decided without this node."""
        self._horizons.take(slot, horizon)

    def ended(self, comparison: RangeComparison) -> None:
        """Go on after a comparison."""
        if comparison is self._comparison:  # otherwise it is about a previous ring
            self._comparison, self._compared = None, comparison if comparison.is_complete else None

    def ring_changed(self) -> None:
        """Start again with the new ring."""
        if self._comparison is not None:
            self._comparison.is_over = True
        self._comparison, self._compared, self._leaving, self._keys = None, None, [], None
        self._horizons.stop()
        self._next_s = 0.0

    @property
    def is_busy(self) -> bool:
        """Whether slots are being handed over."""
        return bool(self._comparison or self._compared or self._leaving or self._horizons.dropping)

    @property
    def is_done(self) -> bool:
        """Whether this node holds no slots of other nodes, and has no records of them."""
        store = self.roster.store
        return not self.roster.settings.copies or not any(
            self._holds(whole) or any(len(store.records[slot]) for slot in slots)
            for whole, slots, _ in self._left()
        )

    def tick(self) -> None:
        """Do the next step."""
        if self._horizons.dropping is not None:
            self._horizons.go_on(KEYS_A_STEP)  # no side job: keys that it left would come back to life
        else:
            self._aside(self._step)

    def _aside(self, step: Callable[[], None]) -> None:
        self.roster.turn.aside("handing over slots", step, self._give_up)

    def _give_up(self) -> None:
        """Begin again later, with a new comparison of what is left."""
        if self._comparison is not None:
            self._comparison.end()
        self._compared, self._leaving, self._keys, self._is_due = None, [], None, False

    def _step(self) -> None:
        if self._leaving:
            if not self._is_due:
                self._forget()
        elif self._comparison is not None:
            self._comparison.go_on()
        elif self._compared is not None:
            self._wait_for(self._compared)
        elif self.roster.turn.mono_s >= self._next_s:
            self._begin()

    def _left(self) -> Iterator[tuple[range, list[int], list[Peer]]]:
        """Iterate over the ranges of other nodes of which this one has anything: their whole slots, those
        with records or a GC horizon here, and their replicas."""
        roster, ring = self.roster, self.roster.own.ring
        records, horizons, learned = roster.store.records, roster.store.horizons, roster.own.data.learned
        size = ring.partitioner.ring_size // SLOTS
        for part in ring.ranges:
            if roster.node.name not in part.placement.all:
                whole = range(-(-part.first // size), (part.last + 1) // size)
                slots = [
                    slot for slot in whole if (len(records[slot]) or horizons[slot]) and slot not in learned
                ]
                if slots or self._holds(whole):
                    yield whole, slots, [roster.peers[name] for name in part.placement.all]

    def _holds(self, slots: range) -> bool:
        return bool(common(self.repairing.syncs.sources.data_ring.held, ((slots.start, slots.stop - 1),)))

    def _release(self, slots: range) -> None:
        """Store that these slots are not complete here, before any of their records is removed."""
        if self._holds(slots):
            self.repairing.syncs.sources.data_ring.release(slots)
            self.keep()

    def _unready(self, holders: Iterable[Peer]) -> list[str]:
        """Return the replicas that do not serve all their slots in this ring, or have not saved them."""
        return [one.name for one in holders if not one.is_source or one.reported.flags & Condition.UNSAVED]

    def _begin(self) -> None:
        """Compare the next slots whose replicas are all ready with the nearest of them."""
        roster, me, now_s = self.roster, self.roster.node, self.roster.turn.mono_s
        is_ready = roster.own.fitness.is_source
        self._next_s, self._holders, self.obstacle = now_s + (EVERY_S if is_ready else _AGAIN_S), set(), ""
        peer, slots, self._needed = None, list[int](), set()
        for whole, some, holders in self._left() if is_ready else ():
            self._next_s = now_s + _AGAIN_S
            nearest = min(holders, key=lambda p: (p.node.datacenter != me.datacenter, p.node.rack != me.rack))
            self._needed.update(holders)
            if unready := self._unready(holders):
                self.obstacle = (
                    f"hands its keys over when their replicas serve and save them ({', '.join(unready)})"
                )
                continue
            self._release(whole)
            if (filled := self._clear_empty(some)) and peer in (None, nearest):
                peer, slots = nearest, slots + filled
                self._holders.update(holders)
            if len(slots) >= _SLOTS_MAX:
                break
        self._hold_links()
        if peer is not None and peer.link is not None:
            self.repairing.horizons.tell_latecomers(peer)
            self._refused = peer.hints.refused
            self._comparison = RangeComparison(
                self.repairing, self, peer, peer.link, slots[:_SLOTS_MAX], now_s, is_whole=False
            )
            self._comparison.start()

    def _clear_empty(self, slots: list[int]) -> list[int]:
        """Remove the GC horizons of empty slots, such as older versions have left. Return the other slots."""
        store = self.roster.store
        filled = []
        for slot in slots:
            if len(store.records[slot]):
                filled.append(slot)
            else:
                self.repairing.horizons.clear(slot)
        return filled

    def _wait_for(self, compared: RangeComparison) -> None:
        """Wait until the peer has all records that it lacked. If hints were dropped, compare again."""
        peer = compared.peer
        if peer.link is not compared.link or self._unready(self._holders):
            self._compared = None
        elif not peer.hints and not peer.hints.is_delivering:
            self._compared = None
            if peer.hints.refused == self._refused:
                self._leaving = list(compared.slots)

    def _forget(self) -> None:
        store, budget, self._is_due = self.roster.store, _RECORDS_A_TURN, False
        while self._leaving and budget > 0:
            slot = self._leaving[-1]
            if self._keys is None and not store.when_open([slot], self._forget):
                self._is_due = True
                return
            self.repairing.horizons.clear(slot)
            self._keys = self._keys or store.keys(slot)
            most = store.keys_at_once(budget)
            keys = list(islice(self._keys, most))
            if len(keys) < most:
                self._keys = None
                self._leaving.pop()
            for key in keys:
                if key in store.records[slot]:
                    store.forget(slot, key)
            self.handed_over += len(keys)
            budget -= len(keys) + _SEEK_RECORDS
        if self._leaving:
            self._is_due = True
            self.roster.turn.soon(lambda: self._aside(self._forget))
        else:
            self._next_s = 0.0
            self.roster.log("ring.shed", records=self.handed_over)
