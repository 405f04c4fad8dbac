"""The records of a slot on disk: one header for each key, and a cache of decoded records.

    "R", slot (2 bytes), key → the record, with its small body (`packing.py`) or the header of a large one

A small body is in memory, and is written whole. A body changes its form at a commit, when no view has it.
The segments of a long string (`segments.py`) are noted, kept and dropped like a body in containers.

A record is encoded once, at the end of the turn, however often the turn has set it. A scan encodes it
earlier. The native core changes records in the cache (`native/cache.pyx`) directly, and bodies change in
place. So the book notes what else the disk has of a record, and compares that with the record when it is
written.

    "N" → an upper bound of the numbers of all bodies

Numbers are reserved in blocks, so that not each of them needs a write.
"""

from collections.abc import Iterator
from typing import Any

from trio_dynomite.data.cells import SORTED_SET, Cells, PythonCells
from trio_dynomite.data.codec import decode_record, encode_record
from trio_dynomite.data.containers import MEMORY
from trio_dynomite.data.databases import MARK
from trio_dynomite.data.long_string import LongString, divided
from trio_dynomite.data.opaque import OpaqueBody
from trio_dynomite.data.record import COUNTS, EXPIRY, STAMP, VALUE, Record, has_body, is_long_string, newest
from trio_dynomite.data.sizes import weight_of_any
from trio_dynomite.errors import UnreadableError
from trio_dynomite.native.cache import Cache
from trio_dynomite.native.records import Table
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.rocksdb import bodies, segments
from trio_dynomite.storage.rocksdb.calendar import DiskExpiryIndex, due
from trio_dynomite.storage.rocksdb.containers import DiskContainers
from trio_dynomite.storage.rocksdb.deferred import Pair
from trio_dynomite.storage.rocksdb.disk import Disk
from trio_dynomite.storage.rocksdb.fetching import Fetcher
from trio_dynomite.storage.rocksdb.journal import Journal
from trio_dynomite.storage.rocksdb.packing import ELEMENTS_MAX, PACKED, Packing, count_of
from trio_dynomite.storage.rocksdb.segments import SEGMENTED, segments_of
from trio_dynomite.storage.rocksdb.tallies import Tallies
from trio_dynomite.storage.watched import Recounting

RECORDS, NUMBERS = b"R", b"N"
_SLOT_BYTES = 2
_HEAD = len(RECORDS) + _SLOT_BYTES
"""The index at which the client's key begins."""
HEADS = [RECORDS + slot.to_bytes(_SLOT_BYTES) for slot in range(SLOTS + 1)]
"""The start of all headers' keys."""
CACHE_BYTES = 64 << 20
_CONTAINERS_WEIGHT = 12_000
"""The estimated memory for a body in containers."""
_CELLS_WEIGHT = 1400
"""That for one which has only cells: those in memory are counted apart."""
_CELLS_SHARE = 4
"""Cells may take this fraction of the cache from the records."""
_STRETCH = 1024
"""How many numbers are reserved at a time."""
_TRIED_MAX = 1 << 20
"""A body whose samples make it longer is not read whole to find out whether it can be packed."""
_NO_NOTE = (0, None)


def key_in(name: bytes) -> tuple[int, bytes]:
    """Return the slot and key of a header's key."""
    return int.from_bytes(name[len(RECORDS) : _HEAD]), name[_HEAD:]


def _body_in_containers(record: Record) -> Any:
    """Return the body of a record if it is in containers, or its segments; otherwise None."""
    body = record[COUNTS]
    return body if type(getattr(body, "containers", None)) is DiskContainers else segments_of(record)


class Book:
    """The state that all slots share: the disk, the records in memory, and the numbers for bodies."""

    def __init__(
        self,
        disk: Disk,
        calendar: DiskExpiryIndex,
        journal: Journal,
        packing: Packing,
        table: Table,
        cache_bytes: int,
    ) -> None:
        self._disk, self.journal, self.calendar = disk, journal, calendar
        self.headers = disk.area(RECORDS)
        self.tallies = Tallies(disk)
        self._numbers = disk.area(NUMBERS)
        self._misshapen: set[bytes] = set()
        """The records whose bodies may change their form at the commit."""
        self._unsettled: set[bytes] = set()
        """The long strings whose changed segments the commit must write."""
        self.packing, self.packed_max, self.elements_max = packing, disk.tuning.packed_size, ELEMENTS_MAX
        self.whole_max = segments.WHOLE_MAX
        self.notes: dict[bytes, tuple[int, Any]] = {}
        """Of records in the cache: their time in the calendar and their body in containers, if any."""
        self.cache = Cache(table, self, cache_bytes)
        journal.summaries = self.cache.summaries
        self.fetcher = Fetcher(disk, self.headers, self.cache, disk.recent.wanted)
        disk.recent.bytes_max = disk.sparse.bytes_max = cache_bytes // _CELLS_SHARE
        self.replaced: dict[int, Any] | None = None
        """The bodies that `drop` has kept, by their `id`; None: it keeps none."""
        self.writes = self.loaded_bytes = 0
        """As in `Store`."""
        self.recount: Recounting | None = None
        """Gets the written keys of its slot."""
        reserved = self._numbers.get(NUMBERS)
        self.next_number = self._reserved = 1 if reserved is None else int.from_bytes(reserved)

    def stored(self, name: bytes) -> bytes | None:
        """Read a header now, for the cache."""
        self.fetcher.wanted.pop(name, None)
        data = self.headers.get(name)
        self.loaded_bytes += len(data or b"")
        return data

    def loaded(self, name: bytes, data: bytes) -> Record:
        """Decode a record that enters the cache."""
        record = self._decode(name, data)
        if (note := (due(record), _body_in_containers(record))) != _NO_NOTE:
            self.notes[name] = note
        return record

    def weight(self, record: Record) -> int:
        """Estimate the memory of a record."""
        body = record[COUNTS]
        if type(getattr(body, "containers", None)) is not DiskContainers:
            return _CELLS_WEIGHT if segments_of(record) else weight_of_any(b"", record)
        if type(body) is PythonCells and body.kind != SORTED_SET and not body.due_ms:
            return _CELLS_WEIGHT
        return _CONTAINERS_WEIGHT

    def bodies_in_containers(self, names: list[bytes]) -> dict[bytes, Any]:
        """Return the bodies in containers that these records in memory have, by the client's keys."""
        notes = self.notes
        return {name[_HEAD:]: body for name in notes.keys() & names if (body := notes[name][1]) is not None}

    def read(self, name: bytes, data: bytes) -> Record:
        """Return the record `name` from memory, or decode it from `data` without keeping it."""
        return self.cache.peek(name) or self._decode(name, data)

    def peek(self, name: bytes) -> Record | None:
        """Return the record `name` from memory, or read it without keeping it."""
        if not self.cache.missing([name]):
            return self.cache.get(name)
        data = self.headers.get(name)
        return None if data is None else self._decode(name, data)

    def _decode(self, name: bytes, data: bytes) -> Record:
        if data[0] == PACKED:
            return self.packing.decode(data)
        if data[0] == SEGMENTED:
            return segments.decode_header(self._disk, key_in(name)[0], name, data)
        stamp, value, expiry, expires_ms, header = record = decode_record(data)
        if type(header) is not list:
            return record
        try:
            body = bodies.body_of(self._disk, name[1] << 8 | name[2], name, header)
        except UnreadableError as error:  # of a stream's groups, without which there is no record to change
            raise UnreadableError(str(error)) from None
        return stamp, value, expiry, expires_ms, body

    def _adopted(self, name: bytes, record: Record) -> Record:
        """Return `record` with a body that it may keep: a small one in memory, or one in its containers."""
        body = record[COUNTS]
        if type(body) is OpaqueBody:
            return record
        if type(body.containers) is DiskContainers:
            return record if body.containers.owner == name else self._in_containers(name, record)
        return (
            self.packing.adopted(record)
            if count_of(body) <= ELEMENTS_MAX
            else self._in_containers(name, record)
        )

    def _in_containers(self, name: bytes, record: Record) -> Record:
        """Return `record` with a copy of its body in new containers."""
        return (*record[:COUNTS], bodies.spread(record[COUNTS], self._new_containers(name)))

    def _new_containers(self, name: bytes) -> DiskContainers:
        return DiskContainers(self._disk, key_in(name)[0], self._number(), name, {})

    def _reshape(self, name: bytes, record: Record) -> None:
        """Give the body of a written record the form that suits its size."""
        body = record[COUNTS]
        is_in_containers, count = type(body.containers) is DiskContainers, count_of(body)
        if is_in_containers and count > body.containers.small_at:
            return
        small, size = record, body.content_size() if is_in_containers else 0
        if size <= max(self.packed_max, _TRIED_MAX):
            small = self.packing.adopted((*record[:COUNTS], body.on(MEMORY))) if is_in_containers else record
            size = len(self.packing.encode(small))
        if size > self.packed_max or count > ELEMENTS_MAX:
            record = record if is_in_containers else self._in_containers(name, record)
            containers = record[COUNTS].containers
            containers.small_at = min(containers.small_at, count * self.packed_max // (2 * size))
        elif is_in_containers:
            record = small
        self.set(name, record)

    def drop(self, body: Any) -> None:
        """Delete the body of a record that was replaced."""
        if self.replaced is None:
            bodies.drop(body)
        else:
            self.replaced[id(body)] = body

    def restored(self, record: Record) -> None:
        """Do not delete the body of a record that is back at its key."""
        if self.replaced:
            self.replaced.pop(id(_body_in_containers(record)), None)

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

    def set(self, name: bytes, record: Record | None) -> None:
        """Write this record at the end of the turn; None: delete it."""
        if record is None or not self._is_as_noted(name, record):
            old = self.cache.get(name)
            if record is not None and has_body(record) and (old is None or old[COUNTS] is not record[COUNTS]):
                record = self._adopted(name, record)
            self._note(name, record)
        self.cache.set(name, record)

    def _is_as_noted(self, name: bytes, record: Record) -> bool:
        """Whether a record has the body in containers and the time in the calendar that its note has."""
        due_ms, body = self.notes.get(name, _NO_NOTE)
        return body is not None and body is record[COUNTS] and due_ms == due(record)

    def _note(self, name: bytes, record: Record | None) -> None:
        """Move a record in the calendar, and delete the body that it had in containers."""
        before_ms, former = self.notes.pop(name, _NO_NOTE)
        due_ms, body = _NO_NOTE if record is None else (due(record), _body_in_containers(record))
        # A scan and the cache each make their own object for a body.
        if former is not None and (body is None or body.containers.prefix != former.containers.prefix):
            self.drop(former)
        if due_ms != before_ms:
            slot, key = key_in(name)
            self.calendar.move(slot, key, before_ms, due_ms)
            if key >= MARK:
                self.tallies.change(slot, key, 0, before_ms, due_ms)
            if not (due_ms and before_ms):
                self.journal.counted[slot].volatile += 1 if due_ms else -1
                self.journal.recounted.add(slot)
        if due_ms or body is not None:
            self.notes[name] = due_ms, body

    def write(self) -> None:
        """Write all changed headers to the pending changes, where scans find them."""
        if not self.cache.is_changed:
            return
        encoded, others = self.cache.take()
        self.writes += len(encoded) + len(others)
        self.headers.put_all(encoded)
        data: bytes | None
        for name, record in others.items():
            if record is not None and self._is_as_noted(name, record):
                data = self._encode(name, record)
            elif record is not None and has_body(record):
                adopted = self._adopted(name, record)
                if adopted is not record:
                    self.cache.keep(name, record := adopted)
                data = self._encode(name, record)
                self._note(name, record)
            elif record is not None and type(record[VALUE]) is LongString:
                data = self._encode_long(name, record)
            elif record is not None and is_long_string(record) and len(record[VALUE]) > self.whole_max:
                data = self._encode_long(name, (record[STAMP], divided(record[VALUE]), *record[EXPIRY:]))
            else:
                data = None if record is None else encode_record(record)
                self._note(name, record)
            self._summarize(name[1] << 8 | name[2], record)
            self.headers.put(name, data)
        if self.recount is not None and self.recount.slot in self.journal.touched:
            head = HEADS[self.recount.slot]
            self.recount.written([name[_HEAD:] for name in (*encoded, *others) if name.startswith(head)])

    def _summarize(self, slot: int, record: Record | None) -> None:
        """Update the journal for a record that is written."""
        journal = self.journal
        journal.touched.add(slot)
        if record is None:
            return
        body = record[COUNTS]
        if isinstance(body, Cells) and body.dead:
            journal.recounted.add(slot)
        stamp = newest(record) if record[EXPIRY] or body is not None else record[STAMP]
        if stamp > journal.newests[slot]:
            journal.newests[slot] = stamp

    def _encode(self, name: bytes, record: Record) -> bytes:
        """Encode a record with its body in the present form, and note whether that should change."""
        stamp, value, expiry, expires_ms, body = record
        if (is_opaque := type(body) is OpaqueBody) or type(body.containers) is DiskContainers:
            data = encode_record((stamp, value, expiry, expires_ms, bodies.header(body)))
            is_misshapen = not is_opaque and count_of(body) <= body.containers.small_at
        else:
            data = self.packing.encode(record)
            is_misshapen = len(data) > self.packed_max or count_of(body) > ELEMENTS_MAX
        if is_misshapen:
            self._misshapen.add(name)
        return data

    def _encode_long(self, name: bytes, record: Record) -> bytes:
        """Encode the header of a long string. One that has no segments here yet gets them now."""
        stored = segments_of(record)
        if stored is None or stored.containers.owner != name or not segments.may_keep(record, stored):
            self.cache.keep(name, record := segments.spread(record, self._new_containers(name)))
        self._unsettled.add(name)
        self._note(name, record)
        return segments.encode_header(record, self.notes[name][1])

    def _settle(self) -> None:
        """Write the segments that the turn has changed."""
        while self._unsettled:
            name = self._unsettled.pop()
            if (record := self.cache.get(name)) is not None and (stored := segments_of(record)):
                self.cache.keep(name, record := segments.settled(record, stored))
                self._note(name, record)

    def commit(self, *, settles: bool = False) -> None:
        """Write the changes of the turn as one batch (`Disk.commit`), and make room in the cache."""
        self.write()
        self._settle()
        if self._misshapen:
            for name in sorted(self._misshapen):
                record = self.cache.get(name)
                if record is not None and has_body(record) and type(record[COUNTS]) is not OpaqueBody:
                    self._reshape(name, record)
            self.write()
            self._misshapen.clear()
        self.tallies.write()
        is_due = settles or self.journal.touched or self._disk.is_pending
        if is_due and self._disk.commit(self.journal.put_into, settles=settles):
            self.journal.committed()
        self._disk.recent.trim()
        self.cache.trim(self._disk.cells_bytes)

    def forget(self) -> None:
        """Clear the memory."""
        self.commit()
        self.cache.clear()
        self._disk.recent.clear()
        self._disk.sparse.clear()
        self.fetcher.wanted.clear()


class Slot:
    """Implements `store.Records` for one slot."""

    __slots__ = ("_book", "_head", "_slot", "size", "volatile")

    def __init__(self, book: Book, slot: int) -> None:
        self._book, self._slot, self._head = book, slot, HEADS[slot]
        self.size = 0
        """The number of records."""
        self.volatile = 0
        """The number of records in the calendar."""

    def __len__(self) -> int:
        return self.size

    def get(self, key: bytes, default: Any = None) -> Any:
        """Return the record of `key`."""
        return self._book.cache.get(self._head + key) or default

    def __contains__(self, key: object) -> bool:
        return isinstance(key, bytes) and self.get(key) is not None

    def __getitem__(self, key: bytes) -> Record:
        record: Record | None = self.get(key)
        if record is None:
            raise KeyError(key)
        return record

    def __setitem__(self, key: bytes, record: Record) -> None:
        self._book.set(self._head + key, record)

    @property
    def newest(self) -> int:
        """At least the newest timestamp of a record."""
        self._book.write()
        return self._book.journal.newests[self._slot]

    def __delitem__(self, key: bytes) -> None:
        if key not in self:
            raise KeyError(key)
        self._book.set(self._head + key, None)

    def __iter__(self) -> Iterator[bytes]:
        for name, _ in self._written():
            yield name[_HEAD:]

    def marked(self) -> Iterator[bytes]:
        """Return the names that may contain a database: they are last in order."""
        for name, _ in self._written(MARK):
            yield name[_HEAD:]

    def items(self, first: bytes = b"") -> Iterator[tuple[bytes, Record]]:
        """Iterate over the keys from `first` on, and their records."""
        for name, data in self._written(first):
            yield name[_HEAD:], self._book.read(name, data)

    def _written(self, first: bytes = b"") -> Iterator[Pair]:
        """Iterate over the headers from a key on."""
        self._book.write()
        return self._book.headers.walk(self._head + first, HEADS[self._slot + 1])

    def values(self) -> Iterator[Record]:
        """Iterate over all records."""
        for _, record in self.items():
            yield record

    def clear(self) -> None:
        """Delete all records."""
        for key in list(self):
            del self[key]
