"""The records of a slot on disk: one header for each key, and a cache of decoded records.

    "R", slot (2 bytes), key → the record, with its small body (`packing.py`) or the header of a large one

A small body is in memory, and is written whole. A body changes its form at a commit, when no view has it.

The cache has two generations. A record that is read moves to the young one. When that has grown too large at
the end of a turn, the old generation is dropped and the young one takes its place. No record is dropped while
a command runs, so a command that reads a body twice gets the same object. A view may change that object in
place and then set the record.

A record is encoded once, at the end of the turn, however often the turn has set it. A scan encodes it
earlier. Plain values are the majority and are kept apart, so that the loop that writes them needs no
conditions.

    "N" → an upper bound of the numbers of all bodies

Numbers are reserved in blocks, so that not each of them needs a write.
"""

from collections import deque
from collections.abc import Iterator
from typing import Any

from rocksdict import WriteBatch

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.databases import MARK
from trio_dynomite.data.opaque import OpaqueBody
from trio_dynomite.data.record import COUNTS, EXPIRES, EXPIRY, STAMP, VALUE, Record, has_body, newest
from trio_dynomite.data.shelf import MEMORY
from trio_dynomite.storage.codec import decode_record, encode_record
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.rocksdb import bodies
from trio_dynomite.storage.rocksdb.calendar import DiskExpiryIndex, due
from trio_dynomite.storage.rocksdb.disk import Disk, Pair
from trio_dynomite.storage.rocksdb.journal import Journal
from trio_dynomite.storage.rocksdb.packing import ELEMENTS_MAX, PACKED, count_of, new_packing
from trio_dynomite.storage.rocksdb.shelf import DiskShelf

RECORDS, NUMBERS = b"R", b"N"
_SLOT_BYTES = 2
_HEAD = len(RECORDS) + _SLOT_BYTES
"""The index at which the client's key begins."""
HEADS = [RECORDS + slot.to_bytes(_SLOT_BYTES) for slot in range(SLOTS + 1)]
"""The start of all headers' keys."""
_GENERATION_BYTES = 32 << 20
_WEIGHT, _BODY_WEIGHT = 300, 12_000
"""The estimated memory for a record, and for a body, beside the value."""
_STRETCH = 1024
"""How many numbers are reserved at a time."""
UNKNOWN: Any = object()
"""Marks a record that is not in the young generation."""


def key_in(name: bytes) -> tuple[int, bytes]:
    """Return the slot and key of a header's key."""
    return int.from_bytes(name[len(RECORDS) : _HEAD]), name[_HEAD:]


class Book:
    """The state that all slots share: the disk, the records in memory, and the numbers for bodies."""

    def __init__(self, disk: Disk, calendar: DiskExpiryIndex, journal: Journal) -> None:
        self._disk, self.journal = disk, journal
        self.calendar = calendar
        self.headers = disk.area(RECORDS)
        self._numbers = disk.area(NUMBERS)
        self.young: dict[bytes, Record | None] = {}
        """The young generation, by header key; None: there is no such record."""
        self._old: dict[bytes, Record | None] = {}
        self.bytes = 0
        """The estimated size of the young generation."""
        self.plain: dict[bytes, Record] = {}
        """Changed records that are just a value with a timestamp."""
        self._others: dict[bytes, Record] = {}
        """All other changed records."""
        self._misshapen: set[bytes] = set()
        """The records whose bodies may change their form at the commit."""
        self.packing, self._packed_max = new_packing(), disk.tuning.packed_size
        self.dates: dict[bytes, int] = {}
        """The time in the calendar of the records in memory whose fields expire. Their bodies may have
        changed since."""
        self.replaced: dict[int, Any] | None = None
        """The bodies that `drop` has kept, by their `id`; None: it keeps none."""
        reserved = self._numbers.get(NUMBERS)
        self.next_number = self._reserved = 1 if reserved is None else int.from_bytes(reserved)

    def load(self, name: bytes) -> Record | None:
        """Return a record that is not in the young generation."""
        record: Record | None = self._old.get(name, UNKNOWN)
        if record is UNKNOWN:
            record = self.plain.get(name) or self._others.get(name)
            data = self.headers.get(name) if record is None else None
            if data is not None:
                record = self._decode(name, data)
                self.note_date(name, record)
        self.keep(name, record)
        return record

    def keep(self, name: bytes, record: Record | None) -> None:
        """Add `record` to the young generation."""
        self.bytes += _bytes(record) - _bytes(self.young.get(name))
        self.young[name] = record

    def read(self, name: bytes, data: bytes) -> Record:
        """Return the record `name` from memory, or decode it from `data` without keeping it."""
        return self.young.get(name) or self._old.get(name) or self._decode(name, data)

    def _decode(self, name: bytes, data: bytes) -> Record:
        if data[0] == PACKED:
            return self.packing.decode(data)
        record = decode_record(data)
        header = record[COUNTS]
        if type(header) is not list:
            return record
        return (*record[:COUNTS], bodies.body_of(self._disk, key_in(name)[0], name, header))

    def note_date(self, name: bytes, record: Record | None) -> None:
        """Note that the calendar has the time of `record`."""
        if record is not None and isinstance(record[COUNTS], Cells) and record[COUNTS].due_ms:
            self.dates[name] = due(record)
        elif self.dates:
            self.dates.pop(name, None)

    def date_of(self, name: bytes, record: Record | None) -> int:
        """Return the time in the calendar of a record in memory."""
        return 0 if record is None or record[VALUE] is None else self.dates.get(name, record[EXPIRES])

    def adopted(self, name: bytes, record: Record) -> Record:
        """Return `record` with a body that it may keep: a small one in memory, or one on its shelf."""
        body = record[COUNTS]
        if type(body.shelf) is DiskShelf:
            return record if body.shelf.owner == name else self._shelved(name, record)
        return self.packing.adopted(record) if count_of(body) <= ELEMENTS_MAX else self._shelved(name, record)

    def _shelved(self, name: bytes, record: Record) -> Record:
        """Return `record` with a copy of its body on a new shelf."""
        shelf = DiskShelf(self._disk, key_in(name)[0], self._number(), name, {})
        return (*record[:COUNTS], record[COUNTS].on(shelf))

    def _reshape(self, name: bytes, record: Record) -> None:
        """Give the body of a written record the form that suits its size."""
        body = record[COUNTS]
        is_shelved, count = type(body.shelf) is DiskShelf, count_of(body)
        if is_shelved and count > body.shelf.small_at:
            return
        small = self.packing.adopted((*record[:COUNTS], body.on(MEMORY))) if is_shelved else record
        size = len(self.packing.encode(small))
        if size > self._packed_max or count > ELEMENTS_MAX:
            record = record if is_shelved else self._shelved(name, record)
            shelf = record[COUNTS].shelf
            shelf.small_at = min(shelf.small_at, count * self._packed_max // (2 * size))
        elif is_shelved:
            self.drop(body)
            record = small
        self._others[name] = self.young[name] = record

    def drop(self, body: Any) -> None:
        """Delete the body of a record that was replaced."""
        if self.replaced is None:
            bodies.drop(body)
        else:
            self.replaced[id(body)] = body

    def release_bodies(self) -> None:
        """Delete the bodies that were kept, and keep no more."""
        replaced, self.replaced = self.replaced or {}, None
        for body in replaced.values():
            bodies.drop(body)

    def _number(self) -> int:
        number = self.next_number
        self.next_number += 1
        if number == self._reserved:
            self.reserve(number + _STRETCH)
        return number

    def reserve(self, number: int) -> None:
        """Note that bodies may have any lower number."""
        self._reserved = number
        self._numbers.put(NUMBERS, number.to_bytes(6))

    def set(self, name: bytes, old: Record | None, record: Record) -> None:
        """Write this record at the end of the turn. Its body is adopted, and `old` is in the young
        generation."""
        if self.plain:
            self.plain.pop(name, None)
        self._others[name] = self.young[name] = record
        if old is None or old[VALUE] is not record[VALUE] or old[COUNTS] is not record[COUNTS]:
            self.bytes += _bytes(record) - _bytes(old)

    def delete(self, name: bytes) -> None:
        """Delete the record `name`."""
        self.plain.pop(name, None)
        self._others.pop(name, None)
        self.headers.put(name, None)
        self.keep(name, None)

    def write(self) -> None:
        """Write all changed headers to the pending changes, where scans find them."""
        self._write_others()
        for name, record in self.plain.items():
            self.headers.put(name, encode_record(record))
        self.plain.clear()

    def _write_others(self) -> None:
        for name, record in self._others.items():
            self.headers.put(name, self._encode(name, record) if has_body(record) else encode_record(record))
        self._others.clear()

    def _encode(self, name: bytes, record: Record) -> bytes:
        """Encode a record with its body in the present form, and note whether that should change."""
        body = record[COUNTS]
        if type(body.shelf) is DiskShelf:
            data = encode_record((*record[:COUNTS], bodies.header(body)))
            is_misshapen = count_of(body) <= body.shelf.small_at
        else:
            data = self.packing.encode(record)
            is_misshapen = len(data) > self._packed_max or count_of(body) > ELEMENTS_MAX
        if is_misshapen:
            self._misshapen.add(name)
        return data

    def commit(self) -> None:
        """Write the changes of the turn as one batch, and drop the old generation if the young one is
        large."""
        if self._others:
            self._write_others()
        if self._misshapen:
            for name in sorted(self._misshapen):
                if (record := self.young[name]) is not None and has_body(record):
                    self._reshape(name, record)
            self._write_others()
            self._misshapen.clear()
        if (self.plain or self.journal.touched or self._disk.is_pending) and self._disk.commit(
            self._put_into
        ):
            self.journal.committed()
            self.plain.clear()
        if self.bytes + len(self.young) * _WEIGHT > _GENERATION_BYTES:
            self._old, self.young, self.bytes = self.young, {}, 0
            self.dates = {name: due_ms for name, due_ms in self.dates.items() if name in self._old}

    def _put_into(self, batch: WriteBatch) -> None:
        """Add the changed headers to the batch, after those that scans have written."""
        records = self.plain.values()
        values = [b"b" + record[0].to_bytes(12) + record[1] for record in records]  # as `encode_record` does
        deque(map(batch.put, self.plain, values), 0)
        self.journal.put_into(batch)

    def forget(self) -> None:
        """Clear the memory."""
        self.commit()
        self.young, self._old, self.dates, self.bytes = {}, {}, {}, 0


class Slot:
    """Implements `store.Records` for one slot."""

    __slots__ = ("_book", "_head", "_journal", "_slot", "size", "volatile")

    def __init__(self, book: Book, slot: int) -> None:
        self._book, self._journal, self._slot, self._head = book, book.journal, slot, HEADS[slot]
        self.size = 0
        """The number of records."""
        self.volatile = 0
        """The number of records in the calendar."""

    def __len__(self) -> int:
        return self.size

    def get(self, key: bytes, default: Any = None) -> Any:
        """Return the record of `key`."""
        name = self._head + key
        record = self._book.young.get(name, UNKNOWN)
        if record is UNKNOWN:
            record = self._book.load(name)
        return default if record is None else record

    def __contains__(self, key: object) -> bool:
        return isinstance(key, bytes) and self.get(key) is not None

    def __getitem__(self, key: bytes) -> Record:
        record: Record | None = self.get(key)
        if record is None:
            raise KeyError(key)
        return record

    def __setitem__(self, key: bytes, record: Record) -> None:
        name, book = self._head + key, self._book
        old = book.young.get(name, UNKNOWN)
        if old is UNKNOWN:
            old = book.load(name)
        if record[4] is None and is_plain(record) and (old is None or is_plain(old)):
            self._put(name, old, record)
        else:
            self._set(key, name, old, record)

    def _put(self, name: bytes, old: Record | None, record: Record) -> None:
        """Write a plain value over nothing or another plain value: the usual write."""
        journal, slot, stamp, book = self._journal, self._slot, record[0], self._book
        journal.touched.add(slot)
        if old is None:
            self.size += 1
            journal.recounted.add(slot)
            book.bytes += len(record[VALUE])
        else:
            book.bytes += len(record[VALUE]) - len(old[VALUE])
        if stamp > journal.newests[slot]:
            journal.newests[slot] = stamp
        book.plain[name] = book.young[name] = record

    def _set(self, key: bytes, name: bytes, old: Record | None, record: Record) -> None:
        body = record[COUNTS]
        is_there = old is not None and body is not None and old[COUNTS] is body  # and was changed in place
        if not is_there and has_body(record):
            record = self._book.adopted(name, record)
            is_there = old is not None and bodies.share_shelf(old, record)
        if old is None:
            self.size += 1
        elif not is_there and has_body(old):
            self._book.drop(old[COUNTS])
        self.summarize(old, record)
        self.schedule(key, old, record)
        self._book.set(name, old, record)

    def summarize(self, old: Record | None, record: Record) -> None:
        """Update the journal for `record`, which replaces `old`."""
        journal, slot, body = self._journal, self._slot, record[COUNTS]
        journal.touched.add(slot)
        has_dead_cells = isinstance(body, Cells) and body.dead
        if has_dead_cells or old is None or (old[VALUE] is None) is not (record[VALUE] is None):
            journal.recounted.add(slot)
        stamp = newest(record) if record[EXPIRY] or body is not None else record[STAMP]
        if stamp > journal.newests[slot]:
            journal.newests[slot] = stamp

    def schedule(self, key: bytes, old: Record | None, record: Record | None) -> None:
        """Update the calendar for `record`, which replaces `old`."""
        name = self._head + key
        before, after = self._book.date_of(name, old), 0 if record is None else due(record)
        if before != after:
            self._book.calendar.move(self._slot, key, before, after)
            if (after > 0) is not (before > 0):
                self.volatile += 1 if after else -1
                self._journal.recounted.add(self._slot)
        self._book.note_date(name, record)

    @property
    def newest(self) -> int:
        """At least the newest timestamp of a record."""
        return self._journal.newests[self._slot]

    def __delitem__(self, key: bytes) -> None:
        old = self[key]
        if has_body(old):
            self._book.drop(old[COUNTS])
        self.size -= 1
        self.schedule(key, old, None)
        self._journal.touch((self._slot,))
        self._book.delete(self._head + key)

    def __iter__(self) -> Iterator[bytes]:
        for name, _ in self._written():
            yield name[_HEAD:]

    def marked(self) -> Iterator[bytes]:
        """Return the names that may contain a database: they are last in order."""
        self._book.write()
        for name, _ in self._book.headers.walk(self._head + MARK, HEADS[self._slot + 1]):
            yield name[_HEAD:]

    def items(self) -> Iterator[tuple[bytes, Record]]:
        """Iterate over all keys and records."""
        for name, data in self._written():
            yield name[_HEAD:], self._book.read(name, data)

    def _written(self) -> Iterator[Pair]:
        """Iterate over all headers."""
        self._book.write()
        return self._book.headers.walk(self._head, HEADS[self._slot + 1])

    def values(self) -> Iterator[Record]:
        """Iterate over all records."""
        for _, record in self.items():
            yield record

    def clear(self) -> None:
        """Delete all records."""
        for key in list(self):
            del self[key]


def is_plain(record: Record) -> bool:
    """Whether the record is just a value with a timestamp."""
    return record[COUNTS] is None and not record[EXPIRY] and type(record[VALUE]) is bytes


def _bytes(record: Record | None) -> int:
    """Estimate the size of a record's value or body."""
    value = None if record is None else record[VALUE]
    if type(value) is bytes or value is None:
        return len(value or b"")
    body = record[COUNTS] if record is not None else None
    return _BODY_WEIGHT + (len(body) if type(body) is OpaqueBody else 0)
