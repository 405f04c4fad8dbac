"""Upgrade data from older formats.

The first format had only records, so all of them are read. The second had the summary of each slot under a
key of its own. An interrupted upgrade is repeated at the next start, with the same result.
"""

from collections import defaultdict

from attrs import define

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.containers import is_on_disk
from trio_dynomite.data.record import COUNTS, DIGEST_MASK, VALUE, Record, digest, newest
from trio_dynomite.native.records import Table
from trio_dynomite.storage.contract import SLOTS, hash_of
from trio_dynomite.storage.native_bodies import NativeBodies
from trio_dynomite.storage.rocksdb.calendar import DiskExpiryIndex, due
from trio_dynomite.storage.rocksdb.disk import Disk
from trio_dynomite.storage.rocksdb.journal import Journal
from trio_dynomite.storage.rocksdb.packing import Packing
from trio_dynomite.storage.rocksdb.records import Book, key_in
from trio_dynomite.storage.rocksdb.summaries import ROW, SUMMARIES, packed_rows

_EVERY = 10_000
"""The number of records between two commits."""


@define
class _Tally:
    """The summary of a slot while it is computed."""

    sum: int = 0
    newest: int = 0
    size: int = 0
    dead: int = 0
    volatile: int = 0
    has_dead_cells: bool = False

    def count(self, key: bytes, record: Record) -> None:
        self.size += 1
        self.sum += hash_of(key) * digest(record)
        self.newest = max(self.newest, newest(record))
        self.dead += record[VALUE] is None
        self.volatile += due(record) > 0
        self.has_dead_cells |= isinstance(record[COUNTS], Cells) and record[COUNTS].dead > 0

    def row(self) -> bytes:
        stamp = (self.newest >> 32, self.newest & 0xFFFFFFFF)
        counts = (self.size, self.dead, self.volatile, self.has_dead_cells)
        return ROW.pack(self.sum & DIGEST_MASK, *stamp, *counts)


def upgrade_first(disk: Disk) -> None:
    """Write everything that is kept beside the records. The caller marks it as complete."""
    calendar = DiskExpiryIndex(disk)
    book = Book(disk, calendar, Journal(disk, [], [], set()), Packing(NativeBodies()), Table(SLOTS), 0)
    tallies: dict[int, _Tally] = defaultdict(_Tally)
    number = 0
    for count, (name, data) in enumerate(book.headers.walk(), 1):
        slot, key = key_in(name)
        record = book.read(name, data)
        tallies[slot].count(key, record)
        calendar.move(slot, key, 0, due(record))
        if is_on_disk(record[COUNTS]):
            number = max(number, record[COUNTS].containers.number)
        if count % _EVERY == 0:
            disk.commit()
    rows = [(slot, tally.row()) for slot, tally in tallies.items()]
    disk.area(SUMMARIES).put(SUMMARIES, packed_rows(rows))
    book.reserve(number + 1)


def upgrade_second(disk: Disk) -> None:
    """Write all summaries together. The caller marks them as complete."""
    area = disk.area(SUMMARIES)
    rows = list(area.walk(SUMMARIES + b"\0"))
    summaries = [(int.from_bytes(name[len(SUMMARIES) :]), data) for name, data in rows]
    area.put(SUMMARIES, packed_rows(summaries))
    for name, _ in rows:
        area.put(name, None)
