"""The cells of large bodies that were used lately, decoded, by their keys on disk.

A command reads a cell, merges it, and reads it again to count. Before that, a thread may have fetched it. All
bodies share this memory, so that one without such cells takes little room among the records.

Every write of a cell passes here. The cells of a deleted body are left to age, since its keys are never used
again. There are two generations, as in `cache.py`.
"""

from collections.abc import Collection, Iterable
from typing import Any

from trio_dynomite.data.codec import decode_record
from trio_dynomite.data.record import VALUE, Record

UNKNOWN: Any = object()
_ENTRY_BYTES = 280
"""Of a cell's tuple and timestamp, the heads of its key and value, and its place in a dictionary."""


class RecentCells:
    """The recently used cells of one database. That an element has no cell is kept, too."""

    __slots__ = ("_bytes", "_old", "_old_bytes", "_young", "bytes_max", "wanted")

    def __init__(self, bytes_max: int) -> None:
        self.bytes_max = bytes_max
        self.wanted: dict[bytes, Any] = {}
        """As in `Fetcher`, which shares it."""
        self._young: dict[bytes, Record | None] = {}
        self._old: dict[bytes, Record | None] = {}
        self._bytes = self._old_bytes = 0

    @property
    def used(self) -> int:
        """The estimated memory of all cells."""
        return self._bytes + self._old_bytes

    def get(self, key: bytes) -> Record | None:
        """Return a cell, or UNKNOWN if it is not here."""
        cell: Record | None = self._young.get(key, UNKNOWN)
        if cell is UNKNOWN and (cell := self._old.pop(key, UNKNOWN)) is not UNKNOWN:
            self._keep(key, cell)
        return cell

    def missing(self, keys: Iterable[bytes]) -> list[bytes]:
        """Return the keys that are not here."""
        young, old = self._young, self._old
        return [key for key in keys if key not in young and key not in old]

    def read(self, key: bytes, data: bytes | None) -> Record | None:
        """Decode and keep the present value of a key."""
        cell = None if data is None else decode_record(data)
        self._keep(key, cell)
        return cell

    def written(self, key: bytes, cell: Record | None) -> None:
        """Keep a changed cell. What a thread is reading for it may be outdated."""
        self.wanted.pop(key, None)
        self._keep(key, cell)

    def forget(self, keys: Collection[bytes]) -> None:
        """Drop cells that were changed, and are too many to keep. Their memory counts until they age."""
        for known in (self._young, self._old, self.wanted):
            few, many = sorted((keys, known), key=len)
            for key in [key for key in few if key in many]:
                del known[key]

    def _keep(self, key: bytes, cell: Record | None) -> None:
        young = self._young
        value = None if cell is None else cell[VALUE]
        size = len(value) if type(value) is bytes else 0
        if (former := young.get(key, UNKNOWN)) is UNKNOWN:
            size += _ENTRY_BYTES + len(key)
        elif former is not None and type(former[VALUE]) is bytes:
            size -= len(former[VALUE])
        young[key] = cell
        self._bytes += size
        if 2 * self._bytes > self.bytes_max:
            self._age()

    def trim(self) -> None:
        """Drop what is too large to stay after its turn."""
        if self.used > self.bytes_max:
            self._age()

    def clear(self) -> None:
        """Drop all cells."""
        self._age()
        self._age()

    def _age(self) -> None:
        self._old, self._young = self._young, {}
        self._old_bytes, self._bytes = self._bytes, 0
