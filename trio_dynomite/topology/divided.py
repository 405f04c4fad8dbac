"""Divided slots: with Dynomite's partitioners, a token usually lies inside a slot.

The parts of such a slot have different replicas. But a store has one cutoff for the slot, which says that it
has all older keys. So the replicas of all parts compare the whole slot, and collect its tombstones together.
Each keeps copies of the other parts, which no request reads.

These copies lag, and older versions collect each part by itself. So what a node knows of another part is
**second-hand**: its cutoff removes nothing there, and only a new owner takes its copies.
"""

from bisect import bisect_left
from collections.abc import Iterable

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


def is_divided(view: View | None, slot: int) -> bool:
    """Whether a ring divides a slot, if there is one."""
    if view is None or view.partitioner.ring_size == view.partitioner.slot_count:
        return False
    return len(part_ends([view], slot)) > 1


def is_second_hand(view: View, key: bytes, sender: str, receiver: str) -> bool:
    """Whether a key of a divided slot is in a part that only the receiver holds."""
    names = view.placement_at(view.partitioner.position(key)).all
    return receiver in names and sender not in names


def _edge_slots(view: View, name: str) -> list[int]:
    """Return the divided slots of a node."""
    slot_of = view.partitioner.slot_of_position
    own = [part for part in view.ranges if name in part.placement.all]
    edges = {slot_of(position) for part in own for position in (part.first, part.last)}
    return sorted([slot for slot in edges if is_divided(view, slot)])


def parts_beside(view: View, name: str) -> list[int]:
    """Return the last position of each part of a node's slots of which it is no replica."""
    if view.partitioner.ring_size == view.partitioner.slot_count:
        return []
    ends = [end for slot in _edge_slots(view, name) for end in sorted(part_ends([view], slot))]
    return [end for end in ends if not holds(view, name, end)]


def holders_beside(view: View, name: str) -> dict[str, set[int]]:
    """Return the nodes that hold only other parts of a slot than the node `name`, each with these slots."""
    found = dict[str, set[int]]()
    for slot in _edge_slots(view, name):
        parts = [view.placement_at(end).all for end in part_ends([view], slot)]
        replicas = {other for names in parts if name in names for other in names}
        for other in sorted(set[str]().union(*parts) - replicas):
            found.setdefault(other, set()).add(slot)
    return found
