"""The records of a store on disk that are in memory, by the keys of their headers.

That a key has no record is kept, too. Nothing leaves before the end of a turn, so a command that reads a body
twice gets the same object. With the native core, its table is the cache (`native/cache.pyx`).

Here, records have two generations. One that is used moves to the young one. When that has half of the memory,
the old one is dropped.
"""

from collections.abc import Iterable
from typing import Any, Protocol

from trio_dynomite.data.databases import MARK
from trio_dynomite.data.record import VALUE, Record
from trio_dynomite.storage.rocksdb.journal import Journal
from trio_dynomite.storage.rocksdb.tallies import Tallies

_ENTRY_BYTES = 150
_UNKNOWN: Any = object()


class Owner(Protocol):
    """What a cache needs of the book (`records.py`)."""

    journal: Journal
    tallies: Tallies
    notes: dict[bytes, Any]
    """A record's note leaves with it."""
    packed_max: int
    elements_max: int

    def stored(self, name: bytes) -> bytes | None:
        """Read a header now."""

    def loaded(self, name: bytes, data: bytes) -> Record:
        """Decode a record that enters the cache."""

    def weight(self, record: Record) -> int:
        """Estimate the memory of a record."""


class Cache:
    """The recently used records, and those that a turn has changed."""

    def __init__(self, book: Owner, bytes_max: int) -> None:
        self._book, self._bytes_max = book, bytes_max
        self._young: dict[bytes, Record | None] = {}
        self._old: dict[bytes, Record | None] = {}
        self._weights: dict[bytes, int] = {}
        """Of the young records."""
        self._changed: dict[bytes, None] = {}
        self._bytes = self._old_bytes = 0

    @property
    def used(self) -> int:
        """The estimated memory of all records."""
        return self._bytes + self._old_bytes

    @property
    def is_changed(self) -> bool:
        """Whether `take` would return anything."""
        return bool(self._changed)

    def get(self, name: bytes) -> Record | None:
        """Return a record. If it is not here, wait for the disk."""
        record: Record | None = self._young.get(name, _UNKNOWN)
        if record is _UNKNOWN:
            record = self._old.pop(name, _UNKNOWN)
            if record is _UNKNOWN:
                data = self._book.stored(name)
                record = None if data is None else self._book.loaded(name, data)
            self.keep(name, record)
        return record

    def peek(self, name: bytes) -> Record | None:
        """Return a record if it is here. That does not count as a use."""
        return self._young.get(name) or self._old.get(name)

    def missing(self, names: Iterable[bytes]) -> list[bytes]:
        """Return the names that are not here."""
        return [name for name in names if name not in self._young and name not in self._old]

    def fill(self, names: Iterable[bytes], values: Iterable[bytes | None]) -> None:
        """Add the records that were read, unless they are here."""
        for name, data in zip(names, values, strict=True):
            if name not in self._young and name not in self._old:
                self.keep(name, None if data is None else self._book.loaded(name, data))

    def keep(self, name: bytes, record: Record | None) -> None:
        """Replace a record in memory only."""
        weight = _ENTRY_BYTES + len(name) + (0 if record is None else self._book.weight(record))
        self._bytes += weight - self._weights.get(name, 0)
        self._young[name], self._weights[name] = record, weight

    def set(self, name: bytes, record: Record | None) -> None:
        """Change or delete a record, and count it for its slot."""
        old, journal = self.get(name), self._book.journal
        if old is None or record is None or (old[VALUE] is None) is not (record[VALUE] is None):
            slot = int.from_bytes(name[1:3])
            journal.recounted.add(slot)
            journal.counted[slot].size += (record is not None) - (old is not None)
            if name[3:] >= MARK:
                has, had = (one is not None and one[VALUE] is not None for one in (record, old))
                self._book.tallies.change(slot, name[3:], has - had)
        self.keep(name, record)
        self._changed[name] = None

    def take(self) -> tuple[dict[bytes, bytes], dict[bytes, Record | None]]:
        """Return the changes since the last call: those that are encoded and in the journal, and the rest."""
        changed, self._changed = self._changed, {}
        return {}, {name: self._young[name] for name in changed}

    def trim(self, taken: int = 0) -> None:
        """Drop records if they do not fit beside `taken` bytes. All changes were taken."""
        if self._bytes > (self._bytes_max - taken) // 2:
            self._age()

    def clear(self) -> None:
        """Drop all records. All changes were taken."""
        self._age()
        self._age()

    def _age(self) -> None:
        notes = self._book.notes
        for name in self._old.keys() & notes.keys():
            del notes[name]
        self._old, self._young, self._weights = self._young, {}, {}
        self._old_bytes, self._bytes = self._bytes, 0
