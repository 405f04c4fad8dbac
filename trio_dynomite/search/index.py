"""The index of one replica.

Each key has a small number, which is used again after its removal. What belongs to a document is in lists by
that number, so a document adds no object that the garbage collector tracks.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from importlib import import_module
from typing import TYPE_CHECKING, Any

from sortedcontainers import SortedList

from trio_dynomite.data.stamp import STAMP_BYTES, pack
from trio_dynomite.protocol.calls import Indexed
from trio_dynomite.search.column import ENTRY_BYTES, Column
from trio_dynomite.search.found import Document, Sliced
from trio_dynomite.search.numbers import NUMBER_BITS, NUMBER_MASK, NumberColumn
from trio_dynomite.search.pace import Pace, finished
from trio_dynomite.search.schema import Definition, Field, Kind
from trio_dynomite.search.tags import TagColumn
from trio_dynomite.search.texts import TextColumn
from trio_dynomite.search.values import reader_of
from trio_dynomite.search.words import stemmer_of

if TYPE_CHECKING:
    from trio_dynomite.search.vectors import Vectors

_NUMBER_BYTES, _KEY_BYTES, _SLOT_BYTES, _DUE_BYTES, _FAILURE_BYTES = 56, 170, 150, 88, 160
_STEPS_A_FIELD = 32


def load_libraries(definition: Definition) -> None:
    """Import what an index needs. A library that is missing or unfit for this machine may raise anything."""
    if any([field.space is not None for field in definition.fields]):
        import_module("trio_dynomite.search.vectors")
    if any([field.kind is Kind.TEXT and field.is_stemmed for field in definition.fields]):
        stemmer_of(definition.language)


class Index:
    """The documents of one definition. No search or change may begin before a `put` has ended."""

    def __init__(self, definition: Definition) -> None:
        self.definition = definition
        self.columns: dict[bytes, Any] = {}
        """By the names of their fields. Each has the class of its kind."""
        self.vectors: dict[bytes, Vectors] = {}
        self.ties: list[bytes] = []
        """The packed stamp and the key of each number, which order matches that are otherwise equal."""
        self.positions: list[int] = []
        self.is_searched = bytearray()
        """For each number: whether it belongs to a document that is not left out."""
        self.leaving: deque[Iterator[None]] = deque()
        """For each removed document that the columns still have, the work of taking it out."""
        self.length = 0
        self.lengths: dict[int, int] = {}
        """The words of all documents, and of those at each position."""
        self._read = reader_of(definition)
        self._slots: dict[int, dict[bytes, int]] = {}
        self._free: list[int] = []
        self._searched: SortedList[int] = SortedList()
        """The positions of the documents, to count those of a range."""
        self._failed: SortedList[int] = SortedList()
        """The same for those that are left out."""
        self._reasons: dict[int, bytes] = {}
        self._due_ms: list[int] = []
        self._dues: SortedList[int] = SortedList()
        """Each time with its number. Unlike a heap, it lets a former time be taken out."""
        self._key_bytes = 0
        self._pace = Pace()
        self._columns: list[tuple[int, Column]] = []
        self._vectors: list[tuple[int, Vectors]] = []
        """Both with the places of their fields in the schema."""
        self._missing: list[tuple[int, dict[int, None]]] = []
        self.missing: dict[bytes, dict[int, None]] = {}
        """For each field with INDEXMISSING, the documents that lack it."""
        for at, field in enumerate(definition.fields):
            self._add_field(at, field)
        self.texts = [column for _, column in self._columns if isinstance(column, TextColumn)]

    def _add_field(self, at: int, field: Field) -> None:
        if field.indexes_missing:
            self._missing.append((at, self.missing.setdefault(field.name, {})))
        if field.space is not None:
            from trio_dynomite.search.vectors import Vectors  # it loads NumPy

            self.vectors[field.name] = Vectors(field.space)
            self._vectors.append((at, self.vectors[field.name]))
            return
        if field.kind is Kind.TEXT:
            self.columns[field.name] = TextColumn(field, self.definition)
        else:
            self.columns[field.name] = TagColumn(field) if field.kind is Kind.TAG else NumberColumn(field)
        self._columns.append((at, self.columns[field.name]))

    @property
    def count(self) -> int:
        """The documents that a search can find."""
        return len(self._searched)

    @property
    def size(self) -> int:
        """About the bytes of memory. Keys and values count, although a store in memory may share them."""
        return (
            _NUMBER_BYTES * len(self.ties)
            + self._key_bytes
            + _SLOT_BYTES * len(self._slots)
            + 2 * ENTRY_BYTES * len(self.lengths)
            + _DUE_BYTES * len(self._dues)
            + _FAILURE_BYTES * len(self._reasons)
            + sum(ENTRY_BYTES * len(numbers) for _, numbers in self._missing)
            + sum(column.size for _, column in self._columns)
            + sum(vectors.size for _, vectors in self._vectors)
        )

    def put(self, document: Document) -> Sliced[None]:
        """Index a document in place of the key's former one, or leave it out if a value does not fit."""
        pace = self._pace
        pace.steps = 0
        if self.leaving:  # so that they cannot pile up
            yield from self.sweep(1)
        values, reason = self._values_of(document)
        number = self._enter(document, reason)
        if self.texts:
            self._count_words(number, -1)
        for at, column in self._columns:
            old, new = column.values[number], values[at]
            if old != new:
                column.values[number] = new
                if old is not None:
                    yield from column.discard(number, old, pace)
                if new is not None:
                    yield from column.add(number, new, pace)
                if pace.is_due(_STEPS_A_FIELD):
                    yield
        if self.texts:
            self._count_words(number, 1)
        for at, vectors in self._vectors:
            if values[at] is None:
                vectors.remove(number)
            else:
                vectors.put(number, document.position, values[at])
        for at, numbers in self._missing:
            if values[at] is None and reason is None:
                numbers[number] = None
            else:
                numbers.pop(number, None)

    def remove(self, slot: int, key: bytes) -> None:
        """Forget a key, if it is there. A request can delete thousands, so `sweep` does the slow part."""
        number = self.number_of(slot, key)
        if number is None:
            return
        del self._slots[slot][key]
        if not self._slots[slot]:
            del self._slots[slot]
        self._key_bytes -= _KEY_BYTES + 2 * len(key)
        self._uncount(number)
        self._count_words(number, -1)
        self._set_due(number, 0)
        self.ties[number] = b""
        for _, vectors in self._vectors:
            vectors.remove(number)
        for _, numbers in self._missing:
            numbers.pop(number, None)
        self.leaving.append(self._release(number))

    def sweep(self, most: int) -> Sliced[None]:
        """Free the memory of so many removed documents. It may be abandoned between its slices."""
        for _ in range(min(most, len(self.leaving))):
            for _ in self.leaving[0]:
                yield
            self.leaving.popleft()
            if self._pace.is_due(_STEPS_A_FIELD * len(self._columns)):
                yield

    def _release(self, number: int) -> Iterator[None]:
        for _, column in self._columns:
            if (value := column.values[number]) is not None:
                column.values[number] = None
                yield from column.discard(number, value, self._pace)
        self._free.append(number)

    def number_of(self, slot: int, key: bytes) -> int | None:
        """Return the number of a key, also of one that is left out."""
        keys = self._slots.get(slot)
        return keys.get(key) if keys else None

    def keys_in(self, slot: int) -> Iterable[bytes]:
        """Return a copy of a slot's keys, with those that are left out."""
        return list(self._slots.get(slot, ()))

    def take_due(self, now_ms: int) -> list[bytes]:
        """Return the keys whose time has come. Each `put` makes a key due only once."""
        end = now_ms + 1 << NUMBER_BITS
        if not self._dues or self._dues[0] >= end:
            return []
        numbers = [entry & NUMBER_MASK for entry in self._dues.irange(maximum=end - 1)]
        del self._dues[: len(numbers)]
        for number in numbers:
            self._due_ms[number] = 0
        return [self.ties[number][STAMP_BYTES:] for number in numbers]

    def described(self, positions: range | None, built: float) -> Indexed:
        """Count the documents at some positions, or at all."""
        failures, last = _count(self._failed, positions), None
        if failures:
            latest = (
                n for n in reversed(self._reasons) if positions is None or self.positions[n] in positions
            )
            number = next(latest)
            last = (self.ties[number][STAMP_BYTES:], self._reasons[number])
        documents, keys = _count(self._searched, positions), len(self._searched) + len(self._failed)
        size = self.size if positions is None else self.size * (documents + failures) // max(keys, 1)
        return Indexed(documents, failures, last, size, built)

    def contents(self) -> object:
        """Return all that the index has, in a form that does not depend on its history."""
        finished(self.sweep(len(self.leaving)))
        keys = {number: key for slot in self._slots.values() for key, number in slot.items()}
        return {
            "keys": {
                key: (slot, self.ties[n], self.positions[n], self.is_searched[n], self._due_ms[n])
                for slot, numbers in self._slots.items()
                for key, n in numbers.items()
            },
            "counts": (list(self._searched), list(self._failed), sum(self.is_searched)),
            "lengths": (self.length, dict(self.lengths)),
            "reasons": {keys[number]: reason for number, reason in self._reasons.items()},
            "dues": sorted((entry >> NUMBER_BITS, keys[entry & NUMBER_MASK]) for entry in self._dues),
            "missing": [sorted(keys[number] for number in numbers) for _, numbers in self._missing],
            "values": [
                {keys[number]: value for number, value in enumerate(column.values) if value is not None}
                for _, column in self._columns
            ],
            "columns": [column.contents(keys) for _, column in self._columns],
            "vectors": [{keys[n]: blob for n, blob in part.contents().items()} for _, part in self._vectors],
        }

    def _values_of(self, document: Document) -> tuple[list[Any], bytes | None]:
        """Return the value of each field, or none and the reason."""
        try:
            values = self._read(document.content)
            for at, vectors in self._vectors:
                if values[at] is not None:
                    values[at] = vectors.checked(values[at])
        except ValueError as error:
            return [None] * len(self.definition.fields), str(error).encode(errors="replace")
        return values, None

    def _enter(self, document: Document, reason: bytes | None) -> int:
        """Note all of a document but its values, and return its number."""
        key, keys = document.key, self._slots.get(document.slot)
        if keys is None:
            keys = self._slots[document.slot] = {}
        number = keys.get(key)
        if number is None:
            number = keys[key] = self._free.pop() if self._free else self._grow()
            self._key_bytes += _KEY_BYTES + 2 * len(key)
            self._count(number, document.position, reason)
        elif reason is not None or not self.is_searched[number]:
            self._uncount(number)
            self._count(number, document.position, reason)
        self.ties[number] = pack(document.stamp) + key
        if document.due_ms != self._due_ms[number]:
            self._set_due(number, document.due_ms)
        return number

    def _grow(self) -> int:
        self.ties.append(b"")
        self.positions.append(0)
        self.is_searched.append(False)
        self._due_ms.append(0)
        for _, column in self._columns:
            column.grow()
        return len(self.ties) - 1

    def _count(self, number: int, position: int, reason: bytes | None) -> None:
        self.positions[number] = position
        if reason is None:
            self.is_searched[number] = True
            self._searched.add(position)
        else:
            self._reasons[number] = reason
            self._failed.add(position)

    def _uncount(self, number: int) -> None:
        self.is_searched[number] = False
        counted = self._searched if self._reasons.pop(number, None) is None else self._failed
        counted.remove(self.positions[number])

    def _count_words(self, number: int, sign: int) -> None:
        if change := sign * sum([column.lengths[number] for column in self.texts]):
            position, self.length = self.positions[number], self.length + change
            if length := self.lengths.pop(position, 0) + change:
                self.lengths[position] = length

    def _set_due(self, number: int, due_ms: int) -> None:
        if self._due_ms[number]:
            self._dues.remove(self._due_ms[number] << NUMBER_BITS | number)
        if due_ms:
            self._dues.add(due_ms << NUMBER_BITS | number)
        self._due_ms[number] = due_ms


def _count(counted: SortedList[int], positions: range | None) -> int:
    if positions is None:
        return len(counted)
    return max(0, counted.bisect_left(positions.stop) - counted.bisect_left(positions.start))
