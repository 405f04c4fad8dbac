"""The number of keys in each numbered database, so that INFO and DBSIZE read no records.

    "T" → the slots that had records when the tallies began
    "T", slot (2 bytes) → for each database: its keys, those in the calendar, and the sum of their times

A slot's row is written in the same batch as its records. Older versions kept no tallies, so their slots have
no row until somebody asks, and they are counted.
"""

from collections.abc import Iterable

import msgspec

from trio_dynomite.data.databases import numbered_database
from trio_dynomite.data.record import DIGEST_MASK, VALUE, Record
from trio_dynomite.storage.listing import NOTHING, Tally
from trio_dynomite.storage.rocksdb.calendar import due
from trio_dynomite.storage.rocksdb.disk import Disk

_TALLIES = b"T"
_encode = msgspec.msgpack.Encoder().encode
_decode_row = msgspec.msgpack.Decoder(dict[int, Tally]).decode
_decode_slots = msgspec.msgpack.Decoder(list[int]).decode


class Tallies:
    """The tallies of one store."""

    def __init__(self, disk: Disk) -> None:
        self._area = disk.area(_TALLIES)
        self.uncounted: set[int] = set()
        """The slots whose tallies are unknown."""
        self._rows: dict[int, dict[int, Tally]] = {}
        self._changed: set[int] = set()
        self._unwritten: list[int] | None = None
        """The first entry, until a row needs it."""

    def load(self, filled: list[int]) -> None:
        """Read the rows. `filled` has the slots that may have keys of numbered databases."""
        began = self._area.get(_TALLIES)
        self._unwritten = filled if began is None else None
        rows = self._area.walk(_TALLIES + b"\0")
        self._rows = {int.from_bytes(name[len(_TALLIES) :]): _decode_row(data) for name, data in rows}
        self.uncounted = set(filled if began is None else _decode_slots(began)) - self._rows.keys()

    def change(self, slot: int, name: bytes, keys: int, before_ms: int = 0, due_ms: int = 0) -> None:
        """Note that a name has got a value (1) or lost it (-1), or has moved in the calendar."""
        if slot in self.uncounted or not (database := numbered_database(name)):
            return
        row = self._rows.setdefault(slot, {})
        old = row.pop(database, NOTHING)
        expiring = old[1] + (due_ms > 0) - (before_ms > 0)
        new = old[0] + keys, expiring, (old[2] + due_ms - before_ms) & DIGEST_MASK
        if new != NOTHING:
            row[database] = new
        self._changed.add(slot)

    def count(self, slot: int, records: Iterable[tuple[bytes, Record]]) -> None:
        """Begin a slot's tallies with its records."""
        found = [(name, due(record)) for name, record in records if record[VALUE] is not None]
        self.uncounted.discard(slot)
        self._rows[slot] = {}
        self._changed.add(slot)
        for name, due_ms in found:
            self.change(slot, name, 1, 0, due_ms)

    def wiped(self, slots: range) -> None:
        """Note that these slots have no records any more."""
        for slot in slots:
            if self._rows.get(slot) or slot in self.uncounted:
                self.count(slot, ())

    def of(self, slots: Iterable[int], now_ms: int) -> dict[int, Tally]:
        """As `Listing.tally`, for slots that are counted."""
        found: dict[int, Tally] = {}
        for row in filter(None, map(self._rows.get, slots)):
            for database, (keys, expiring, due_ms) in row.items():
                old = found.get(database, NOTHING)
                left_ms = (due_ms - expiring * now_ms) & DIGEST_MASK
                found[database] = old[0] + keys, old[1] + expiring, old[2] + (left_ms < 1 << 63) * left_ms
        return found

    def write(self) -> None:
        """Add the changed rows to the next commit."""
        if not self._changed:
            return
        if self._unwritten is not None:
            self._area.put(_TALLIES, _encode(self._unwritten))
            self._unwritten = None
        self._area.put_all({_TALLIES + slot.to_bytes(2): _encode(self._rows[slot]) for slot in self._changed})
        self._changed.clear()
