"""Divided slots: with Dynomite's partitioners, a token usually lies inside a slot.

The parts of such a slot have different replicas, which collect their tombstones without each other. A store
has only one cutoff for the slot. So a cutoff says nothing about the keys of a part that its node has not
held: they are not deleted if they are missing there, and copies of them may be outdated.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator

from attrs import frozen

from trio_dynomite.cluster.peers.holdings import Holdings
from trio_dynomite.cluster.peers.own_state import OwnState
from trio_dynomite.data.effect import FIELDS, Flat
from trio_dynomite.storage.store import Store
from trio_dynomite.topology.view import View


def holds(view: View | None, name: str, position: int) -> bool:
    """Whether a node is a replica at a position of a ring, if there is one."""
    return view is not None and name in view.placement_at(position).all


def part_ends(views: Iterable[View], slot: int) -> set[int]:
    """Return the last position of each part into which these rings divide a slot."""
    ends = set[int]()
    for view in views:
        size = view.partitioner.ring_size // view.partitioner.slot_count
        first, last = slot * size, (slot + 1) * size - 1
        ends.update(view.bounds[bisect_left(view.bounds, first) : bisect_left(view.bounds, last)], [last])
    return ends


@frozen
class Divided:
    """What the cutoffs of divided slots prove in a sync with one peer."""

    own: OwnState
    holdings: Holdings
    store: Store
    peer: str
    is_current: bool
    """Whether the peer has this node's ring, and all its data."""

    def __contains__(self, slot: int) -> bool:
        partitioner = self.own.view.partitioner
        if partitioner.ring_size == partitioner.slot_count:
            return False
        return len(self._ends(slot)) > 1 or self._was_divided(slot)

    def _was_divided(self, slot: int) -> bool:
        """Whether former ranges meet in a slot. A new node knows no more of the former ring."""
        formers = self.holdings.former_ranges
        return any(last == slot for _, last, _ in formers) and any(first == slot for first, _, _ in formers)

    def _ends(self, slot: int) -> set[int]:
        return part_ends(filter(None, [self.own.view, self.holdings.ring, self.holdings.former_ring]), slot)

    def _is_theirs(self, position: int) -> bool:
        """Whether the peer has all data at a position. Until it has synced, that is as in the last ring."""
        return holds(self.own.view if self.is_current else self.holdings.ring, self.peer, position)

    def _is_new(self, position: int) -> bool:
        """Whether this node has data, and so maybe a cutoff, but not at a position."""
        holdings = self.holdings
        return holdings.ring is not None and not holds(holdings.ring, holdings.owner, position)

    def _is_gained(self, position: int) -> bool:
        return self._is_new(position) and holds(self.own.view, self.holdings.me, position)

    def gained_slots(self) -> set[int]:
        """Return the divided slots with a part that this node has yet to copy, and may have old keys of."""
        missing = self.holdings.missing(self.own.view)
        ends = {
            slot for part in missing if part.formers is not None for slot in (part.slots[0], part.slots[-1])
        }
        return set(filter(self.__contains__, ends))

    def gained_keys(self, slot: int) -> list[bytes]:
        """Return this node's keys in such a part."""
        position = self.own.view.partitioner.position
        return [key for key in self.store.records[slot] if self._is_gained(position(key))]

    def covers(self, key: bytes) -> bool:
        """Whether the peer's cutoff applies to a key."""
        return self._is_theirs(self.own.view.partitioner.position(key))

    def may_take_cutoff(self, slot: int) -> bool:
        """Whether the peer's cutoff can become this node's. It must not reject keys that are yet to come."""
        own = [end for end in self._ends(slot) if holds(self.own.view, self.holdings.me, end)]
        return bool(own) and (any if self.own.has_all_data else all)(map(self._is_theirs, own))

    def sort(self, effects: Flat, cutoffs: dict[int, int]) -> Iterator[tuple[Flat, dict[int, int]]]:
        """Iterate over groups of the peer's records, each with the cutoffs with which to merge it."""
        if not (slots := set(filter(self.__contains__, set(effects[1::FIELDS])))):
            yield effects, cutoffs
            return
        position = self.own.view.partitioner.position
        usual: Flat = []
        new: Flat = []
        foreign: Flat = []
        for at in range(0, len(effects), FIELDS):
            group = usual
            if effects[at + 1] in slots:
                where = position(effects[at + 2])
                if self._is_new(where):  # a former owner may have the only copy
                    had_it = holds(self.holdings.ring, self.peer, where)
                    group = new if had_it or self._is_theirs(where) else foreign
                elif not self._is_theirs(where):
                    group = foreign
            group += effects[at : at + FIELDS]
        yield usual, cutoffs
        yield new, {slot: self.store.cutoffs[slot] for slot in slots}
        yield foreign, {}
