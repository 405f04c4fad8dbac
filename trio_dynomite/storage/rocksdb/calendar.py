"""The calendar on disk: which keys expire, and when to check them.

    "E", the time in milliseconds (8 bytes), slot (2 bytes), key → empty

Each record whose value, or a field of it, expires has one entry, for the earliest time. It is written and
deleted with the record. Keys that are due are at the beginning; memory has only where that is, and the next
time.

Deleting whole slots leaves their entries. Each is found to be outdated when its time has come.
"""

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.codec import unsigned, unsigned_in
from trio_dynomite.data.record import COUNTS, EXPIRES, VALUE, Record
from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.rocksdb.disk import Disk

DATES = b"E"
_TIME_END = len(DATES) + 8
_KEY_AT = _TIME_END + 2
_NEVER = 1 << 64


def due(record: Record) -> int:
    """Return when to check a record; 0: never."""
    if record[VALUE] is None:
        return 0
    expires_ms, body = record[EXPIRES], record[COUNTS]
    if isinstance(body, Cells) and body.due_ms and not 0 < expires_ms <= body.due_ms:
        return body.due_ms
    return expires_ms


class DiskExpiryIndex:
    """Implements `deadlines.Calendar` on disk."""

    def __init__(self, disk: Disk) -> None:
        self._area = disk.area(DATES)
        self._low = DATES
        """There are no entries below this."""
        self._first_ms = 0
        """No entry is due before this time."""
        self._taken: set[bytes] = set()
        self.count = 0
        """The number of keys."""

    def __len__(self) -> int:
        return self.count

    @property
    def next_ms(self) -> float:
        """The earliest time at which a key may be due."""
        return self._first_ms

    def plan(self, key: bytes, expires_ms: int) -> None:
        """Do nothing: the entry is written with the record."""

    def discard(self, key: bytes) -> None:
        """Do nothing: the entry is deleted with the record."""

    def move(self, slot: int, key: bytes, before: int, after: int) -> None:
        """Move a record's entry from `before` to `after`; 0: no entry."""
        if before:
            name = DATES + unsigned(before) + slot.to_bytes(2) + key
            self._area.put(name, None)
            self._taken.discard(name)
            self.count -= 1
        if after:
            self.add(slot, key, after)
            self.count += 1

    def add(self, slot: int, key: bytes, at_ms: int) -> None:
        """Write an entry. Unless it is the record's own, it is deleted after its check."""
        name = DATES + unsigned(at_ms) + slot.to_bytes(2) + key
        self._area.put(name, b"")
        self._taken.discard(name)
        self._low, self._first_ms = min(self._low, name), min(self._first_ms, at_ms)

    def take(self, now_ms: int, limit: int) -> Iterator[bytes]:
        """Return up to `limit` keys that are due. For a crash, their entries stay until `drop_taken`."""
        if now_ms < self._first_ms:
            return iter(())
        low, end = self._low, DATES + unsigned(now_ms + 1)
        self._low = end  # a damaged block is passed
        names = [name for name, _ in islice(self._area.walk(low, end, first=limit), limit)]
        if len(names) == limit:
            self._low = names[-1] + b"\0"
        self._taken.update(names)
        with suppress(UnreadableError):  # the next call reports it
            following = next(self._area.walk(self._low, first=1), None)
            self._first_ms = unsigned_in(following[0][1:_TIME_END]) if following else _NEVER
        return (name[_KEY_AT:] for name in names)

    def drop_taken(self) -> None:
        """Delete the entries that were taken and are outdated. A record's own is deleted with the record."""
        for name in self._taken:
            self._area.put(name, None)
        self._taken.clear()

    def has(self, key: bytes, slot: int, expires_ms: int) -> bool:
        """Whether `key` will be checked by `expires_ms`."""
        return self._area.get(DATES + unsigned(expires_ms) + slot.to_bytes(2) + key) is not None

    def all_keys(self) -> set[bytes]:
        """Return all keys, with those of outdated entries."""
        return {name[_KEY_AT:] for name, _ in self._area.walk()}

    def wiped(self, count: int, disk: Disk) -> None:
        """Note that `count` keys were deleted. If these were all, delete all entries."""
        self.count -= count
        if not self.count:
            disk.wipe(DATES, self._area.upper)
