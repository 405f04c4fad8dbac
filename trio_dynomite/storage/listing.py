"""List and count a store's keys, by database (`data/databases.py`).

Writes keep no lists for this, except whether a numbered database was ever used, and tallies on disk.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from attrs import define, field

from trio_dynomite.data.databases import MARK, is_hidden, numbered_database, within
from trio_dynomite.data.record import ABSENT, DIGEST_MASK, EXPIRES, VALUE, Record, is_live
from trio_dynomite.data.record import kind as kind_of
from trio_dynomite.storage.contract import SLOTS, Records
from trio_dynomite.storage.hidden import Hidden


@define(repr=False)
class Dates:
    """Counts the keys that expire, in a store whose records are not on disk."""

    dated: list[int] = field(factory=lambda: [0] * SLOTS, init=False)
    """For each slot, how many records have a value that expires."""
    dates: list[int] = field(factory=lambda: [0] * SLOTS, init=False)
    """For each slot, the sum of their expiry times, modulo 2**64."""

    def _date(self, slot: int, record: Record, change: int) -> None:
        """Add a record to the count (1) or remove it (-1), if its value expires."""
        if record[EXPIRES] and record[VALUE] is not None:
            self._count_expiry(slot, record[EXPIRES], change)

    def _count_expiry(self, slot: int, expires_ms: int, change: int) -> None:
        if expires_ms:
            self.dated[slot] += change
            self.dates[slot] += change * expires_ms

    def _date_again(self, slot: int, records: Iterable[Record]) -> None:
        """Count the records of a slot again."""
        self.dated[slot] = self.dates[slot] = 0
        for record in records:
            self._date(slot, record, 1)

    def _total(self, counts: list[int], first: int, last: int) -> int:
        return sum(counts[first : last + 1])

    def expiring(self, slots: list[tuple[int, int]], now_ms: int) -> tuple[int, int]:
        """Return how many keys expire in these ranges of slots, and their average time left in
        milliseconds."""
        count = sum([self._total(self.dated, first, last) for first, last in slots])
        due_ms = sum([self._total(self.dates, first, last) for first, last in slots])
        left_ms = (due_ms - count * now_ms) & DIGEST_MASK
        return count, left_ms // count if count and left_ms < 1 << 63 else 0


type Tally = tuple[int, int, int]
"""The number of keys, how many of them expire, and the milliseconds that those have left together."""
NOTHING: Tally = (0, 0, 0)


@define(repr=False)
class Listing(Dates):
    """The part of a store that lists its keys."""

    records: Sequence[Records] = field(init=False)
    """For each slot, the records by key, with tombstones."""
    dead: list[int] = field(init=False)
    """For each slot, how many records have no value."""
    hidden: Hidden = field(factory=Hidden, init=False)
    _is_numbered: bool = field(default=False, init=False)

    def key_count(self, first: int, last: int) -> int:
        """Count the keys with a value in the slots `first` to `last`, with expired ones that were not removed
        yet."""
        count = self.record_count(first, last) - self._total(self.dead, first, last)
        return count - self.hidden.count(first, last)

    @property
    def dead_count(self) -> int:
        """The number of records without a value."""
        return self._total(self.dead, 0, len(self.dead) - 1)

    def record_count(self, first: int, last: int) -> int:
        """Count the records in these slots, with tombstones."""
        return sum(map(len, self.records[first : last + 1]))

    def filled(self, slots: Sequence[int]) -> list[int]:
        """Return the slots that have records."""
        return [slot for slot in slots if len(self.records[slot])]

    def leading(self, slots: Iterable[int], records_max: int) -> list[int]:
        """Return the first of some slots, up to the one with which they have more than so many records."""
        found = []
        for slot in slots:
            found.append(slot)
            records_max -= len(self.records[slot])
            if records_max < 0:
                break
        return found

    def walk(self, slot: int) -> Iterable[tuple[bytes, Record]]:
        """Return a slot's records, for a caller that writes none meanwhile. Few of them are in memory at a
        time, if they are on disk."""
        return self.records[slot].items()

    def scan(self, slot: int) -> Iterator[tuple[bytes, Record]]:
        """Iterate over a copy of a slot's records."""
        return iter([*self.walk(slot)])

    def found(self, slot: int, keys: Iterable[bytes]) -> list[tuple[bytes, Record]]:
        """Return the records of those keys that a slot has, as `peek` does."""
        return [(key, record) for key in keys if (record := self.peek(slot, key)) is not None]

    def names_in(self, database: int, slot: int) -> list[bytes]:
        """Return a slot's names in one database, with or without a value."""
        return within(database, self.marked(slot) if database else self.records[slot])

    def kind_at(self, slot: int, name: bytes, now_ms: int) -> str | None:
        """Return the type of a live key; None for any other name."""
        record = self.peek(slot, name)
        return kind_of(record) if record is not None and is_live(record, now_ms) else None

    def peek(self, slot: int, name: bytes) -> Record | None:
        """Return a record for a look, which does not displace others from a cache."""
        return self.records[slot].get(name)

    def count_in(self, database: int, slots: range, now_ms: int) -> int:
        """Count the keys of one database in some slots, with expired ones that were not removed yet."""
        numbered = self.tally(slots, now_ms)
        if database:
            return numbered.get(database, NOTHING)[0]
        return self.key_count(slots[0], slots[-1]) - sum([keys for keys, _, _ in numbered.values()])

    @property
    def is_numbered(self) -> bool:
        """Whether a numbered database was ever used."""
        return self._is_numbered

    def note_numbered(self, name: bytes) -> None:
        """Note a record whose name may contain a database."""
        if name >= MARK and not self._is_numbered:
            self._is_numbered = numbered_database(name) > 0

    def note_marked(self, slot: int, name: bytes, stamp: int, *, has_value: bool) -> None:
        """Note a record whose name may be numbered or hidden."""
        if is_hidden(name):
            self.hidden.note(slot, name, stamp, has_value=has_value)
        else:
            self.note_numbered(name)

    def marked(self, slot: int) -> Iterable[bytes]:
        """Return the names in a slot that may contain a database."""
        return [name for name in self.records[slot] if name >= MARK]

    def numbered(self, slot: int) -> Iterator[tuple[bytes, str, int]]:
        """Iterate over those names with a value, their types and expiry times."""
        for name in self.marked(slot):
            record = self.records[slot].get(name, ABSENT)
            if record[VALUE] is not None:
                yield name, kind_of(record), record[EXPIRES]

    def uncounted(self, slot: int) -> int:
        """Return how many records `tally` must read for a slot."""
        return len(self.records[slot])

    def count_ahead(self, slots: range, now_ms: int) -> bool:
        """Count some of these slots, if one turn is too short to `tally` all. Return whether it did."""
        return False

    def tally(self, slots: Sequence[int], now_ms: int) -> Mapping[int, Tally]:
        """Count the keys of each numbered database in some slots."""
        found: dict[int, Tally] = {}
        for slot in self.filled(slots) if self.is_numbered else ():
            for name, _, due_ms in self.numbered(slot):
                if database := numbered_database(name):
                    keys, expiring, left_ms = found.get(database, NOTHING)
                    left_ms += max(0, due_ms - now_ms) if due_ms else 0
                    found[database] = (keys + 1, expiring + (due_ms > 0), left_ms)
        return found
