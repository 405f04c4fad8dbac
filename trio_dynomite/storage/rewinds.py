"""Rewinds: the inverses of a primary's unsettled operations on large lists and streams.

If another primary goes on without these operations, its patches build on an earlier version. The former
primary goes back to that version, and so needs only the patches instead of the whole value.
"""

from collections.abc import Iterable, Sequence
from itertools import takewhile
from typing import Any, TypeAlias

from attrs import define, field

from trio_dynomite.data.databases import is_hidden
from trio_dynomite.data.record import COUNTS, STAMP, Record
from trio_dynomite.data.stamp import NODE_BITS, pack
from trio_dynomite.storage.inverses import Operations, inverse_of, removes_more_than
from trio_dynomite.storage.patches import Patches

Step: TypeAlias = tuple[bytes, bytes, Operations]
"""The packed timestamps of a version and of the one before it, and what leads back there."""
_REMOVED_MAX = 100
"""To read more elements for an inverse would slow down each such write."""
_LONG = 1000
"""Elements of a value that is large, although it has no patches yet."""


@define(eq=False)
class Rewinds:
    """The steps of one store."""

    patches: Patches
    is_on: bool = False
    """Whether this node makes writes that can be withdrawn."""
    steps: dict[bytes, list[Step]] = field(factory=dict)
    """By key, in order."""

    def note(self, key: bytes, record: Record, stamp: int, operation: Sequence[Any]) -> None:
        """Keep the inverse of the operation that makes the version `stamp` from `record` next."""
        body = record[COUNTS]
        if key not in self.steps and (is_hidden(key) or not (key in self.patches or len(body) >= _LONG)):
            return
        if not removes_more_than(body, operation, _REMOVED_MAX):
            step = pack(stamp), pack(record[STAMP]), inverse_of(body, operation)
            self.steps.setdefault(key, []).append(step)

    def way_back(self, key: bytes, stamp: int) -> list[Step]:
        """Return the steps from this version to the oldest one that can be reached."""
        way, version = [], pack(stamp)
        for step in reversed(self.steps.get(key, ())):
            if step[0] == version:  # a stopped script leaves other steps
                way.append(step)
                version = step[1]
        return way

    def keep_after(self, key: bytes, clock: int | None) -> None:
        """Drop the steps of a key up to this clock; None: all."""
        if clock is not None and (kept := self.after([key], clock)):
            self.steps |= kept
        else:
            del self.steps[key]

    def after(self, keys: Iterable[bytes], clock: int) -> dict[bytes, list[Step]]:
        """Return the steps of these keys after a clock."""
        first, found = pack(clock + 1 << NODE_BITS), {}
        for key in filter(self.steps.__contains__, keys):
            if steps := list(takewhile(lambda step: step[0] >= first, reversed(self.steps[key]))):
                found[key] = steps[::-1]
        return found
