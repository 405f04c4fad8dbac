"""Containers that note what changes, so that only the changes are written to the server.

They are in memory and have every element. Each has `taken()`, which returns the changes since the last write.
A body gets such containers (`adopt`) after it was written completely once. The native core's cells note their
changes themselves.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, SupportsIndex

from trio_dynomite.data.buckets import Buckets
from trio_dynomite.data.cells import OF_CELLS
from trio_dynomite.data.containers import MemoryContainers
from trio_dynomite.data.opaque import OPAQUE
from trio_dynomite.data.record import Record
from trio_dynomite.data.sequence import LIST
from trio_dynomite.data.sized import SizedEntries, SizedSequence
from trio_dynomite.data.stream import STREAM

_MARK = b"\x01trio-dynomite"
_NOTES_FEW = 16
"""The number of list operations that are always worth sending, however short the list is."""
Note = tuple[bytes, list[bytes]]
"""A native command, and its arguments after the key."""


class RedisContainers(MemoryContainers):
    """Implements `containers.Containers` for the body at one key of a server."""

    def __init__(self, key: bytes) -> None:
        self.key = key
        self.written_groups = 0
        """`StreamBody.group_changes` when the groups were written."""
        self.written_counters = (0, 0, 0)
        """The stream's counters as the server has them."""
        self.written_payload = b""
        """An opaque value as the server has it."""


class NotedCells(Buckets):
    """The cells by element, and which of them have changed."""

    __slots__ = ("changed",)

    def __init__(self) -> None:
        super().__init__()
        self.changed: set[bytes] = set()

    @classmethod
    def over(cls, cells: Buckets) -> NotedCells:
        """Take over the cells of `cells`, which must not be used any more."""
        noted = cls()
        noted._only, noted._several, noted._dead = cells._only, cells._several, cells._dead
        return noted

    def __setitem__(self, element: bytes, cell: Record) -> None:
        self.changed.add(element)
        Buckets.__setitem__(self, element, cell)

    def __delitem__(self, element: bytes) -> None:
        self.changed.add(element)
        Buckets.__delitem__(self, element)

    def taken(self) -> set[bytes]:
        """Return the elements that have changed since the last call."""
        changed, self.changed = self.changed, set()
        return changed


class NotedSequence(SizedSequence):
    """The elements of a list, and the native commands for its changes."""

    def __init__(self, elements: Iterable[bytes] = ()) -> None:
        super().__init__(elements)
        self._notes: list[Note] = []
        self._is_whole = False
        """Whether so much has changed that the whole list should be written."""

    def taken(self) -> list[Note] | None:
        """Return the commands since the last call, in order; None: write the whole list."""
        notes, is_whole = self._notes, self._is_whole or len(self._notes) > len(self) + _NOTES_FEW
        self._notes, self._is_whole = [], False
        return None if is_whole else notes

    def _note(self, command: bytes, *arguments: bytes) -> None:
        if not self._is_whole:
            self._notes.append((command, list(arguments)))

    def _note_pushed(self, command: bytes, elements: list[bytes]) -> None:
        if self._notes and self._notes[-1][0] == command:
            self._notes[-1][1].extend(elements)
        else:
            self._note(command, *elements)

    def _note_popped(self, at: int) -> None:
        """Note that an element was removed from the left (argument 0 of LTRIM) or right (argument 1)."""
        if not self._notes or self._notes[-1][0] != b"LTRIM":
            self._note(b"LTRIM", b"0", b"-1")
        if not self._is_whole:
            bounds = self._notes[-1][1]
            bounds[at] = b"%d" % (int(bounds[at]) + (-1 if at else 1))

    def extend(self, elements: Iterable[bytes]) -> None:
        """Add elements at the end."""
        more = list(elements)
        super().extend(more)
        self._note_pushed(b"RPUSH", more)

    def extendleft(self, elements: Iterable[bytes]) -> None:
        """Add elements at the beginning, one after the other."""
        more = list(elements)
        super().extendleft(more)
        self._note_pushed(b"LPUSH", more)

    def pop(self) -> bytes:  # type: ignore[override]  # a deque's has no index either
        """Remove and return the last element."""
        self._note_popped(1)
        return super().pop()

    def popleft(self) -> bytes:
        """Remove and return the first element."""
        self._note_popped(0)
        return super().popleft()

    def __setitem__(self, index: int, element: bytes) -> None:  # type: ignore[override]
        super().__setitem__(index, element)
        self._note(b"LSET", b"%d" % index, element)

    def __delitem__(self, index: int) -> None:  # type: ignore[override]
        mark = self._unused()
        super().__delitem__(index)
        self._note(b"LSET", b"%d" % index, mark)
        self._note(b"LREM", b"1", mark)

    def insert(self, index: SupportsIndex, element: bytes) -> None:
        """Insert an element before the one at `index`. Redis finds the place by that element's value."""
        index = int(index)
        if index >= len(self):
            self.extend([element])
            return
        mark, before = self._unused(), self[index]
        super().insert(index, element)
        self._note(b"LSET", b"%d" % index, mark)
        self._note(b"LINSERT", b"BEFORE", mark, element)
        self._note(b"LSET", b"%d" % (index + 1), before)

    def _unused(self) -> bytes:
        mark = _MARK
        while mark in self:
            mark += b"."
        return mark

    def clear(self) -> None:
        """Remove all elements."""
        super().clear()
        self._notes.clear()
        self._is_whole = True


class NotedEntries(SizedEntries):
    """The entries of a stream, and the ids that were added and removed."""

    def __init__(self, entries: Any = ()) -> None:
        super().__init__(entries)
        self.added: set[int] = set()
        self.removed: set[int] = set()

    def __setitem__(self, entry_id: int, fields: tuple[bytes, ...]) -> None:
        if entry_id in self:
            self.removed.add(entry_id)
        super().__setitem__(entry_id, fields)
        self.added.add(entry_id)

    def __delitem__(self, entry_id: int) -> None:
        super().__delitem__(entry_id)
        if entry_id in self.added:
            self.added.discard(entry_id)
        else:
            self.removed.add(entry_id)

    def taken(self) -> tuple[list[int], list[int]]:
        """Return the ids added and removed since the last call. The removed ones come first in time."""
        added, removed = sorted(self.added), sorted(self.removed)
        self.added, self.removed = set(), set()
        return added, removed


def adopt(key: bytes, body: Any) -> None:
    """Give a body in memory containers that note its changes."""
    body.containers = RedisContainers(key)
    _ADOPTIONS[body.shape](body)


_ADOPTIONS: Mapping[str, Callable[[Any], None]] = {
    OF_CELLS: lambda body: setattr(body, "cells", NotedCells.over(body.cells)),
    LIST: lambda body: setattr(body, "items", NotedSequence(body.items)),
    STREAM: lambda body: setattr(body, "entries", NotedEntries(body.entries)),
    OPAQUE: lambda body: setattr(body.containers, "written_payload", body.payload),
}
