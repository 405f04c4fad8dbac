"""The groups of a peer that wait until this node has room for their replies (`serving.py`). Pure.

All clients of a proxy share its connection. So a **light** group, whose requests use little of their values
or far less than the first, may overtake them. It is never ahead of what its own client has sent earlier for
the same keys: such writes are in its lane, and such reads have its slots.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable
from math import inf
from typing import NamedTuple

from attrs import define, field

from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL, uses_of
from trio_dynomite.data.uses import Use, elements_used
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.messages import GroupEntry

type Held = Callable[[bytes], tuple[int, int] | None]
"""Returns the bytes of a key's value and the number of its elements; None if it is not in memory."""


def expected_bytes(requests: Iterable[list[bytes]], held: Held) -> float:
    """Estimate the most that one of these requests uses of its values."""
    return max([_bytes_used(args, held) for args in requests], default=0)


def _bytes_used(args: list[bytes], held: Held) -> float:
    uses, total = defaultdict[bytes, list[Use]](list), 0.0
    for key, use in uses_of([args]):
        uses[key].append(use)
    for key in _keys_of(args):
        if (value := held(key)) is None:
            return inf
        size, count = value
        used = sum([elements_used(use, count) for use in uses[key]])
        total += size * max(used, 1) / count
    return total


def _keys_of(args: list[bytes]) -> list[bytes]:
    spec = INTERNAL.get(args[0]) or find(args)
    try:
        return [] if spec is None else spec.keys(args)
    except CommandError, IndexError:
        return []  # it is refused when it runs


class _Waiting(NamedTuple):
    group: GroupEntry
    slots: list[int]
    halfway_ms: float


@define(eq=False)
class WaitingGroups:
    """Those of one connection, in their order."""

    slot_of: Callable[[bytes], int]
    _groups: deque[_Waiting] = field(factory=deque)
    _lanes: Counter[int] = field(factory=Counter)
    _slots: Counter[int] = field(factory=Counter)

    def __len__(self) -> int:
        return len(self._groups)

    @property
    def first(self) -> GroupEntry:
        """The one that has waited longest."""
        return self._groups[0].group

    def is_halfway(self, now_ms: float) -> bool:
        """Whether `first` has waited for half of the time that it had."""
        return now_ms >= self._groups[0].halfway_ms

    def add(self, group: GroupEntry, now_ms: float) -> None:
        """Let a group wait."""
        slots = self._slots_read(group)
        self._groups.append(_Waiting(group, slots, (now_ms + group.until_ms) / 2))
        self._lanes[group.lane] += 1
        self._slots.update(slots)

    def remove_first(self) -> None:
        """Note that `first` has been taken."""
        group, slots, _ = self._groups.popleft()
        self._lanes[group.lane] -= 1
        self._slots.subtract(slots)
        if not self._lanes[group.lane]:
            del self._lanes[group.lane]

    def has_lane_of(self, group: GroupEntry) -> bool:
        """Whether an earlier group of its lane waits."""
        return bool(group.lane and self._lanes[group.lane])

    def has_reads_like(self, group: GroupEntry) -> bool:
        """Whether it is a read that may follow a waiting one of its client."""
        return any([self._slots[slot] for slot in self._slots_read(group)])

    def _slots_read(self, group: GroupEntry) -> list[int]:
        """Only single reads follow each other without a lane. The clients of a bundle wait for it."""
        if group.lane or len(group.requests) > 1:
            return []
        args = group.requests[0]
        spec = INTERNAL.get(args[0]) or find(args)
        return [] if spec is None or spec.write else [*map(self.slot_of, _keys_of(args))]
