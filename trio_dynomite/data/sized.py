"""The containers of lists and streams in memory, which know the bytes of their elements, and `shrink`.

`maxmemory` needs that number at every write. A sample would not do: one element can be larger than all others
together. Only the methods that bodies use keep it right.
"""

from collections import deque
from collections.abc import Iterable
from typing import Any, SupportsIndex

from sortedcontainers import SortedDict

_BYTES_AN_ITEM = 160
"""A dictionary that has just grown takes up to 120."""


def shrink(table: Any) -> None:
    """Free the room of the items that a dictionary has lost, if they are many. Python keeps it until the
    dictionary grows again, and `maxmemory` counts only the items. The order stays, also in a `SortedDict`."""
    if isinstance(table, dict) and table.__sizeof__() > _BYTES_AN_ITEM * (len(table) + 3):
        items = dict(dict.items(table))
        dict.clear(table)
        dict.update(table, items)


class SizedSequence(deque[bytes]):
    """The elements of a list."""

    __slots__ = ("live_size",)

    def __init__(self, elements: Iterable[bytes] = ()) -> None:
        super().__init__(elements)
        self.live_size = sum(map(len, self))

    def copy(self) -> Any:
        """Return the elements in a plain `deque`, which is made faster."""
        return deque(self)

    def extend(self, elements: Iterable[bytes]) -> None:
        """Add elements at the end."""
        super().extend(self._counted(elements))

    def extendleft(self, elements: Iterable[bytes]) -> None:
        """Add elements at the beginning, one after the other."""
        super().extendleft(self._counted(elements))

    def _counted(self, elements: Iterable[bytes]) -> list[bytes]:
        more = list(elements)
        self.live_size += sum(map(len, more))
        return more

    def insert(self, index: SupportsIndex, element: bytes) -> None:
        """Insert an element before the one at `index`."""
        self.live_size += len(element)
        super().insert(index, element)

    def pop(self) -> bytes:  # type: ignore[override]  # a deque's has no index either
        """Remove and return the last element."""
        element = super().pop()
        self.live_size -= len(element)
        return element

    def popleft(self) -> bytes:
        """Remove and return the first element."""
        element = super().popleft()
        self.live_size -= len(element)
        return element

    def __setitem__(self, index: int, element: bytes) -> None:  # type: ignore[override]
        self.live_size += len(element) - len(self[index])
        super().__setitem__(index, element)

    def __delitem__(self, index: int) -> None:  # type: ignore[override]
        self.live_size -= len(self[index])
        super().__delitem__(index)

    def clear(self) -> None:
        """Remove all elements."""
        super().clear()
        self.live_size = 0


class SizedEntries(SortedDict[int, tuple[bytes, ...]]):
    """The entries of a stream."""

    def __init__(self, entries: Any = ()) -> None:
        super().__init__(entries)  # type: ignore[call-arg]
        self.live_size = sum(map(_size, self.values()))
        self.text_count = sum(map(len, self.values()))
        """The number of all fields and values. Each is an object, often ten times as large as its text."""

    def copy(self) -> Any:
        """Return the entries in a plain `SortedDict`, which is made faster."""
        return SortedDict(self)

    def __setitem__(self, entry_id: int, fields: tuple[bytes, ...]) -> None:
        old = self.get(entry_id, ())
        self.live_size += _size(fields) - _size(old)
        self.text_count += len(fields) - len(old)
        super().__setitem__(entry_id, fields)

    def __delitem__(self, entry_id: int) -> None:
        old = self[entry_id]
        self.live_size -= _size(old)
        self.text_count -= len(old)
        super().__delitem__(entry_id)
        shrink(self)


def _size(fields: tuple[bytes, ...]) -> int:
    return sum(map(len, fields))
