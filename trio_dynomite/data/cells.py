"""The body of a hash, a set or a sorted set: a cell for each element, with digest and orders.

A cell is a tuple as in `record.py`. Its value is that of a field, nothing for a member, or the score of a
scored member. A cell without a value is a **tombstone**, or what is left of an expired field. `made` is the
newest timestamp of a change to the elements; with it the body claims the record's type (`merge.py`).

The digest is a sum over the cells, updated by differences, so it costs a few integer operations per write.
`PythonCells` builds the orders by score and by expiry time on first use.
"""

from abc import abstractmethod
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice
from sys import getsizeof
from typing import TYPE_CHECKING, Any, ClassVar, TypeGuard

import xxhash
from attrs import define, field

from trio_dynomite.data.buckets import PLACE_BITS, PLACE_MASK, Buckets
from trio_dynomite.data.compact_cells import AT, CompactCell, compact, compact_value, full_cell, parts
from trio_dynomite.data.containers import MEMORY, CellMap, Containers, Order, is_on_disk
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.footprints import BODY, BYTES, LOOKED_AT, RECORD, extrapolated
from trio_dynomite.data.names import shared
from trio_dynomite.data.record import (
    COUNTS,
    EXPIRES,
    EXPIRY,
    STAMP,
    VALUE,
    Count,
    Record,
    digest,
    is_from_nothing,
    merge_cells,
    shell,
    text,
)
from trio_dynomite.data.stamp import is_horizon, pack, unpack

HASH, SET, SORTED_SET = "hash", "set", "zset"
OF_CELLS = "cells"
"""Their shape."""

ORDERED_FROM = 128
"""From this number of members on, the order of scores is always maintained."""
PARTS_FROM = 8192
"""With more cells, reading them all takes too long for one turn, so a body in memory keeps partial sums."""
PART_BITS = 8
"""The leading bits of an element's place that choose its partial sum."""
_PART_SHIFT = PLACE_BITS - PART_BITS
_MADE_WEIGHT = 0x9E3779B97F4A7C15
_SMALL = 128
"""Up to this number of elements, an iteration or a random choice examines all of them."""
_SMALL_BYTES = 4 << 20
_CELLS_AN_ELEMENT = 10
"""Cells at which a step of an iteration looks for each element that is wanted: many may be tombstones."""
_TRIES = 64
_DRAW_ON_DISK = 20
"""Compared with a listing, a draw costs so many times more on disk than in memory."""
_SCORE_BYTES = 8
_PLACE_BYTES = 40
"""An entry of a body's dictionary."""
_COMPACT_BYTES = 46
"""The overhead of a cell that is stored as bytes."""
_RANK_BYTES = 104
"""A place in the order of scores."""
_hash = xxhash.xxh3_64_intdigest

Draw = Callable[[int], int]
"""`draw(n)` returns a random number below n."""
Element = tuple[bytes, Record]


class Cells:
    """Implements `types.Body`, as far as `PythonCells` and the native core's bodies have it in common.

    Check for it with `isinstance`. It is no `ABC`, which would make that check slow."""

    if not TYPE_CHECKING:  # mypy would refuse to assign the fields
        __slots__ = ()

    shape: ClassVar[str] = OF_CELLS
    kind: str
    containers: Containers
    made: int
    """The newest timestamp of an element's cell."""
    live: int
    """Elements that have a value."""
    due_ms: int
    """The earliest expiry time of a field; 0: no field expires."""
    sum: int
    """The sum of hash(element) * digest(cell). Compare modulo 2**192."""
    dead: int
    """Cells without a value."""
    dead_size: int
    """About the bytes of their elements. Only bodies in memory know it."""
    cells: CellMap
    """All cells, for reading."""
    parts: list[int] | None
    """`sum` divided by the elements' places, to find where two replicas differ (`ranges.py`)."""

    @property
    @abstractmethod
    def digest(self) -> int:
        """Return the contribution to the record's digest."""

    @abstractmethod
    def __len__(self) -> int: ...

    @abstractmethod
    def get(self, element: bytes) -> Record | None:
        """Return the cell of `element` if it has a value."""

    @abstractmethod
    def put(self, element: bytes, cell: Record) -> None:
        """Set the cell of `element`; the caller sets `made`."""

    @abstractmethod
    def replace(self, element: bytes, old: Record | None, cell: Record) -> None:
        """Set the cell of `element` like `put`, if the caller knows the `old` one."""

    @abstractmethod
    def forget(self, element: bytes, cell: Record) -> None:
        """Remove the `cell` of `element` without a tombstone."""

    @abstractmethod
    def merge(self, other: Cells, reset: int) -> None:
        """Merge another replica's cells, except those older than `reset`."""

    @abstractmethod
    def items(self) -> Iterator[Element]:
        """Iterate over the elements that have a value."""

    @abstractmethod
    def elements(self) -> Iterator[bytes]:
        """The same without their cells."""

    @abstractmethod
    def texts(self) -> Iterator[list[bytes]]:
        """Return the fields of a hash, each before its value, in portions."""

    @abstractmethod
    def scores(self) -> Order:
        """Return (score, member) of the members, in order."""

    @abstractmethod
    def deadlines(self, most: int) -> Iterable[tuple[int, bytes]]:
        """Return (expiry time, field) of the `most` live fields that expire first, in order."""

    @abstractmethod
    def overdue(self, now_ms: int) -> int:
        """Count the fields that have expired, and still have their value."""

    @abstractmethod
    def terms(self, start: int, end: int) -> list[tuple[bytes, int, int]]:
        """Return the element, its place, and its term of `sum` for the cells of `CellMap.between`."""

    @abstractmethod
    def verify(self) -> bool:
        """Recompute the sum of the cells, and return whether it was right."""

    @abstractmethod
    def pack(self, only: Iterable[bytes] | None = None) -> list[Any]:
        """Encode the body, or `only` these elements, as values for a frame."""

    @abstractmethod
    def copied_pages(self, limit: int) -> Iterator[list[Any]]:
        """Copy the cells now, and return the last part of `pack` for `limit` of them at a time."""

    @property
    def element_count(self) -> int:
        """As in `Body`."""
        return self.live + self.dead

    @property
    def core_size(self) -> int:
        """As in `Body`."""
        return 0

    def content_size(self) -> int:
        """As in `Body`."""
        sizes = (live_size(name, cell) or len(name) for name, cell in self.cells.items())
        return extrapolated(sizes, LOOKED_AT, self.live)

    def overhead(self) -> int:
        """As in `Body`."""
        return BODY + (BYTES + _COMPACT_BYTES + self._place_size()) * self.live

    def measured_size(self, samples: int) -> int:
        """As in `Body`."""
        sizes = (getsizeof(element) + _cell_size(cell) for element, cell in self.items())
        return BODY + extrapolated(sizes, samples, self.live) + self._place_size() * self.live

    def _place_size(self) -> int:
        return _PLACE_BYTES + (_RANK_BYTES if self.kind == SORTED_SET and self.live > ORDERED_FROM else 0)

    @property
    def can_pin(self) -> bool:
        """Whether it has `pinned_fields`. Large bodies do, in the native core and on disk."""
        return False

    def pinned_fields(self, now_ms: int, limit: int, *, with_times: bool = False) -> Iterator[list[Any]]:
        """Return the fields that have not expired, each before its value, or as (field, value, expiry time).

        Each page passes `limit` cells. It may be read in a later turn, and shows no later write."""
        raise NotImplementedError

    def expired(self, now_ms: int, most: int | None = None) -> list[bytes]:
        """Return the fields that `overdue` counts, or the first `most` of them."""
        if most == 0 or not 0 < self.due_ms <= now_ms:
            return []
        first = self.deadlines(self.overdue(now_ms) if most is None else most)
        return [field for due_ms, field in first if due_ms <= now_ms]

    def strip(self, fields: list[bytes]) -> None:
        """Remove the values of expired fields."""
        for element in reversed(fields):  # so the earliest time changes once: on disk, that is a search
            cell = self.get(element)
            assert cell is not None
            self.replace(element, cell, shell(cell))

    def sweep(self, now_ms: int) -> list[bytes]:
        """Remove the values of all expired fields, and return those fields."""
        self.strip(fields := self.expired(now_ms))
        return fields

    def cut(self, reset: int) -> None:
        """Remove what is older than `reset`."""
        for element, cell in list(self.cells.items()):
            left = _under(cell, reset)
            if left is None:
                self.forget(element, cell)
            elif left is not cell:
                self.put(element, left)

    def _merge_cell(self, element: bytes, cell: Record, reset: int) -> None:
        theirs = _under(cell, reset)
        if theirs is not None:
            mine = self.cells.get(element)
            joined = theirs if mine is None else merge_cells(mine, theirs)
            if joined != mine:
                self.replace(element, mine, joined)

    def random(self, count: int, draw: Draw, *, distinct: bool) -> list[Element]:
        """Return random elements: at most all of them if `distinct`, otherwise each drawn independently."""
        if not self.live:
            return []
        if distinct and count >= self.live:
            return self.listed()
        if self.lists_to_draw(count):
            return drawn_from(self.listed(), count, draw, distinct=distinct)
        if not distinct:
            return [self._any(draw) for _ in range(count)]
        chosen: dict[bytes, Record] = {}
        while len(chosen) < count:
            element, cell = self._any(draw)
            chosen[element] = cell
        return list(chosen.items())

    def lists_to_draw(self, count: int) -> bool:
        """Whether all elements are listed to draw so many."""
        return self.live <= _SMALL or count * 2 > self.live

    def _any(self, draw: Draw) -> Element:
        for _ in range(_TRIES):
            element, cell = self.cells.sample(draw)
            if cell[VALUE] is not None:
                return element, cell
        return drawn_from(list(self.items()), 1, draw, distinct=False)[0]

    def scan(self, cursor: int, count: int) -> tuple[int, list[Element]]:
        """Return about `count` elements from `cursor` on, and the next cursor; a small body is returned
        whole."""
        if not cursor and self.live <= _SMALL and self.content_size() <= _SMALL_BYTES:
            return 0, self.listed()
        found: list[Element] = []
        most = _CELLS_AN_ELEMENT * count
        while True:
            wanted = count - len(found)
            cursor, page = self.cells.page(cursor, wanted, living=True)
            found += [(element, cell) for element, cell in page if cell[VALUE] is not None]
            most -= len(page)
            if not cursor or len(found) >= count or most <= 0 or len(page) < wanted:
                return cursor, found

    def on(self, containers: Containers) -> PythonCells:
        """Copy the cells to other containers."""
        body = PythonCells(self.kind, containers)
        body.load(dict(chain.from_iterable(self.cells.portions())))
        body.made = self.made
        return body

    def listed(self) -> list[Element]:
        """Return the live elements; those of a sorted set by score, as Redis lists a small one."""
        listed = list(self.items())
        if self.kind == SORTED_SET and self.live <= _SMALL:
            listed.sort(key=lambda pair: (score_of(pair[1]), pair[0]))
        return listed


@define(eq=False, weakref_slot=False)
class PythonCells(Cells):
    """The elements of one record, in containers."""

    kind: str
    containers: Containers = MEMORY
    made: int = 0
    live: int = 0
    due_ms: int = 0
    sum: int = 0
    """Engines may store more than its 192 bits."""
    dead: int = 0
    cells: CellMap = field(init=False)
    _scores: Order | None = None
    _expiry_index: Order | None = None
    parts: list[int] | None = field(default=None, init=False)
    dead_size: int = field(default=0, init=False)
    live_size: int = field(default=0, init=False)
    """The bytes of the live elements and their values. Only bodies in memory know it."""

    def __attrs_post_init__(self) -> None:
        self.cells = self.containers.cells()
        if self.containers.is_ordered and self.kind == SORTED_SET:
            self._scores = self.containers.order("scores", ())

    @property
    def digest(self) -> int:
        """As in `Cells`."""
        return self.sum + self.made * _MADE_WEIGHT

    def __len__(self) -> int:
        return self.live

    def put(self, element: bytes, cell: Record) -> None:
        """As in `Cells`."""
        self.replace(element, self.cells.get(element), cell)

    def replace(self, element: bytes, old: Record | None, cell: Record) -> None:
        """As in `Cells`."""
        if old is None and self.live < _SMALL and self.kind == HASH:
            element = shared(element)
        self.cells[element] = cell
        change = digest(cell) if cell[EXPIRY] or cell[COUNTS] is not None else cell[STAMP]
        if old is None:
            if cell[VALUE] is not None:
                self.live += 1
            else:
                self.dead += 1
                self.dead_size += len(element)
        else:
            change -= digest(old) if old[EXPIRY] or old[COUNTS] is not None else old[STAMP]
            if (old[VALUE] is None) is not (cell[VALUE] is None):
                change_live = 1 if old[VALUE] is None else -1
                self.live += change_live
                self.dead -= change_live
                self.dead_size -= change_live * len(element)
        self.live_size += live_size(element, cell) - (0 if old is None else live_size(element, old))
        hashed = _hash(element)
        self.sum += hashed * change
        if self.parts is not None:
            self.parts[(hashed & PLACE_MASK) >> _PART_SHIFT] += hashed * change
        elif self.live + self.dead > PARTS_FROM and isinstance(self.cells, Buckets):
            self._divide((place, term) for _, place, term in self.terms(0, PLACE_MASK + 1))
        if self.kind == SORTED_SET:
            self._place(element, old, cell)
        elif cell[EXPIRES] or (old is not None and old[EXPIRES]):
            self._date(element, old, cell)

    def content_size(self) -> int:
        """As in `Cells`."""
        return self.live_size if isinstance(self.cells, Buckets) else super().content_size()

    def lists_to_draw(self, count: int) -> bool:
        """As in `Cells`."""
        return super().lists_to_draw(count * _DRAW_ON_DISK if self.containers.is_ordered else count)

    @property
    def can_pin(self) -> bool:
        """As in `Cells`."""
        return is_on_disk(self)

    def pinned_fields(self, now_ms: int, limit: int, *, with_times: bool = False) -> Iterator[list[Any]]:
        """As in `Cells`."""
        cells: Any = self.cells

        def unexpired(page: list[Element]) -> list[Any]:
            live = [one for one in page if one[1][VALUE] is not None and not 0 < one[1][EXPIRES] <= now_ms]
            if with_times:
                return [(field, text(cell), cell[EXPIRES]) for field, cell in live]
            return [one for field, cell in live for one in (field, text(cell))]

        return map(unexpired, cells.pinned(limit))

    def bury(self, elements: list[bytes], stamp: int) -> list[bytes]:
        """Give tombstones to many elements on disk at once. Return those that need a full merge instead."""
        cells: Any = self.cells
        count, change, left = cells.bury(elements, stamp, self._scores)
        self.sum, self.live, self.dead = self.sum + change, self.live - count, self.dead + count
        return list(left)

    def load(self, cells: dict[bytes, CompactCell]) -> None:
        """Fill an empty body with these cells."""
        if self.kind == HASH and len(cells) <= _SMALL:
            cells = {shared(element): cell for element, cell in cells.items()}
        hashes = [*map(_hash, cells)]
        self.cells.load(cells, hashes)
        terms = [hashed * _digest(cell) for hashed, cell in zip(hashes, cells.values(), strict=True)]
        self.sum = sum(terms)
        if len(cells) > PARTS_FROM and isinstance(self.cells, Buckets):
            self._divide(zip(hashes, terms, strict=True))
        dead = [len(name) for name, cell in cells.items() if type(cell) is tuple and cell[VALUE] is None]
        self.dead, self.dead_size = len(dead), sum(dead)
        self.live = len(cells) - self.dead
        self.live_size = sum(map(live_size, cells, cells.values(), strict=True))
        if self.kind == HASH:
            for element, cell in cells.items():
                if type(cell) is tuple and cell[EXPIRES]:
                    self._date(element, None, cell)
        elif self._scores is not None:
            full = zip(cells, map(full_cell, cells.values()), strict=True)
            scores = [(score_of(cell), member) for member, cell in full if cell[VALUE] is not None]
            self._scores = self.containers.order("scores", scores)

    def _divide(self, terms: Iterable[tuple[int, int]]) -> None:
        """Make the partial sums from the hash (or place) and the term of each cell."""
        self.parts = parts = [0] * (1 << PART_BITS)
        for hashed, term in terms:
            parts[(hashed & PLACE_MASK) >> _PART_SHIFT] += term

    def terms(self, start: int, end: int) -> list[tuple[bytes, int, int]]:
        """As in `Cells`."""
        return [
            (element, (hashed := _hash(element)) & PLACE_MASK, hashed * _digest(cell))
            for element, cell in self.cells.between(start, end)
        ]

    def verify(self) -> bool:
        """As in `Cells`."""
        before, self.sum = self.sum, self._counted()
        self.parts = None  # the next write makes them again
        return not (before - self.sum) & SUM_MASK

    def _counted(self) -> int:
        return sum([_hash(element) * _digest(cell) for element, cell in self._kept()])

    def forget(self, element: bytes, cell: Record) -> None:
        """As in `Cells`."""
        self.put(element, (0, None, 0, 0, None))
        del self.cells[element]
        self.dead -= 1
        self.dead_size -= len(element)

    def _place(self, element: bytes, old: Record | None, cell: Record) -> None:
        order = self._scores
        if order is None:
            if self.live > ORDERED_FROM:
                self.scores()
            return
        if old is not None and old[VALUE] is not None:
            order.remove((score_of(old), element))
        if cell[VALUE] is not None:
            order.add((score_of(cell), element))

    def _date(self, element: bytes, old: Record | None, cell: Record) -> None:
        if self._expiry_index is None:
            self._expiry_index = self.containers.order("deadlines", ())
        order = self._expiry_index
        if old is not None and old[EXPIRES] and old[VALUE] is not None:
            order.remove((old[EXPIRES], element))
        if cell[EXPIRES] and cell[VALUE] is not None:
            order.add((cell[EXPIRES], element))
        self.due_ms = order[0][0] if len(order) else 0

    def scores(self) -> Order:
        """As in `Cells`."""
        if self._scores is None:
            self._scores = self.containers.order(
                "scores", [(score_of(cell), member) for member, cell in self.items()]
            )
        return self._scores

    def items(self) -> Iterator[Element]:
        """As in `Cells`."""
        for element, cell in self._kept(living=True):
            if type(cell) is bytes or cell[VALUE] is not None:
                yield element, full_cell(cell)

    def elements(self) -> Iterator[bytes]:
        """As in `Cells`."""
        kept = self._kept(living=True)
        return (element for element, cell in kept if type(cell) is bytes or cell[VALUE] is not None)

    def texts(self) -> Iterator[list[bytes]]:
        """As in `Cells`."""
        for portion in self.cells.portions(living=True):
            texts: list[bytes] = []  # one of pairs would be something to the garbage collector
            for element, cell in portion:
                if type(cell) is bytes:
                    texts += (element, cell[AT:])
                elif cell[VALUE] is not None:
                    texts += (element, text(full_cell(cell)))
            yield texts

    def get(self, element: bytes) -> Record | None:
        """As in `Cells`."""
        cell = self.cells.get(element)
        return None if cell is None or cell[VALUE] is None else cell

    def deadlines(self, most: int) -> Iterable[tuple[int, bytes]]:
        """As in `Cells`."""
        return self._expiry_index.islice(0, most) if self._expiry_index else ()

    def overdue(self, now_ms: int) -> int:
        """As in `Cells`."""
        return self._expiry_index.bisect_left((now_ms + 1, b"")) if self._expiry_index else 0

    def merge(self, other: Cells, reset: int) -> None:
        """As in `Cells`."""
        for element, cell in self._news_in(other):
            self._merge_cell(element, cell, reset)
        self.made = max(self.made, other.made)

    def _kept(self, *, living: bool = False) -> Iterator[tuple[bytes, CompactCell]]:
        return chain.from_iterable(self.cells.portions(living=living))

    def _news_in(self, other: Cells) -> Iterator[Element]:
        """Iterate at least over the elements of `other` whose cells this body lacks or has differently."""
        mine, theirs = self.cells, other.cells
        is_few = (other.live + other.dead) * _SMALL < self.live + self.dead
        if isinstance(mine, Buckets) and isinstance(theirs, Buckets) and not is_few:
            return theirs.beyond(mine)
        return theirs.items()

    def _known_of(self, elements: Iterable[bytes]) -> Iterator[tuple[bytes, CompactCell]]:
        """Iterate over the stored cells of some elements."""
        for element in elements:
            if (cell := self.cells.get(element)) is not None:
                yield element, compact(cell)

    def pack(self, only: Iterable[bytes] | None = None) -> list[Any]:
        """As in `Cells`."""
        flat = _flat(self._kept() if only is None else self._known_of(only))
        return [self.kind, pack(self.made), flat]

    def copied_pages(self, limit: int) -> Iterator[list[Any]]:
        """As in `Cells`."""
        copy = iter(dict(self._kept()).items())
        return iter(lambda: _flat(islice(copy, limit)), [])


def _flat(cells: Iterable[tuple[bytes, CompactCell]]) -> list[Any]:
    flat: list[Any] = []
    for element, cell in cells:
        if type(cell) is bytes:
            flat += (element, *parts(cell), None)
            continue
        full = full_cell(cell)
        flat += (element, pack(full[STAMP]), full[VALUE], packed_extras(full))
    return flat


def are_many_on_disk(body: Cells, elements: list[bytes]) -> TypeGuard[PythonCells]:
    """Whether these elements should be read and removed together."""
    return len(elements) > _SMALL and is_on_disk(body)


def cells_of(body: Cells, elements: list[bytes]) -> list[Record | None]:
    """Return the cells of some elements."""
    cells: Any = body.cells
    return [*(cells.get_all(elements) if are_many_on_disk(body, elements) else map(cells.get, elements))]


def packed_extras(cell: Record) -> list[Any] | None:
    """Encode the expiry time and the counts of a cell, if it has any."""
    _, _, expiry, expires_ms, counts = cell
    if not expiry and counts is None:
        return None
    totals = None if counts is None else [[pack(of), seq, total] for of, seq, total in counts]
    return [pack(expiry), expires_ms, totals]


def live_size(element: bytes, cell: CompactCell) -> int:
    """Return the bytes of an element with its value; 0 if it has none."""
    if isinstance(cell, bytes):
        return len(element) + len(cell) - AT
    value = cell[VALUE]
    return 0 if value is None else len(element) + (len(value) if type(value) is bytes else _SCORE_BYTES)


def _cell_size(cell: Record) -> int:
    if type(compact(cell)) is bytes:
        return _COMPACT_BYTES + live_size(b"", cell)
    return RECORD + (getsizeof(cell[VALUE]) if cell[VALUE] else 0)


def _digest(cell: CompactCell) -> int:
    return int.from_bytes(cell[1:AT], "big") if type(cell) is bytes else digest(cell)  # type: ignore[arg-type]


def _under(cell: Record, reset: int) -> Record | None:
    """Return what `reset` leaves of a cell: of an older one only a later expiry time.

    A cell that was counted up from nothing survives a GC horizon, because it is younger than its base
    suggests. The expiry time applies to the field's value under the reset, which may arrive later.
    """
    stamp, value, expiry, expires_ms, counts = cell
    if stamp >= reset:
        return cell
    if is_horizon(reset) and is_from_nothing(cell):
        return (reset, value, expiry, expires_ms, counts)
    return (reset, None, expiry, expires_ms, None) if expiry >= reset > 0 else None


def unpack_cells(packed: Any) -> PythonCells:
    """Decode a body from a frame's values."""
    kind, made, flat = packed
    body = PythonCells(kind)
    fields = iter(flat)
    cells = {
        element: (unpack(stamp), value, unpack(more[0]), more[1], _counts(more[2]))
        if more
        else compact_value(stamp, value)
        for element, stamp, value, more in zip(fields, fields, fields, fields, strict=True)
    }
    body.load(cells)
    body.made = unpack(made)
    return body


def _counts(packed: Any) -> tuple[Count, ...] | None:
    return None if packed is None else tuple([(unpack(origin), seq, total) for origin, seq, total in packed])


def score_of(cell: Record) -> float:
    """Return the score of a member's live cell."""
    counts = cell[COUNTS]
    score: float = cell[VALUE]
    return score if counts is None else 0.0 + score + sum([count[2] for count in counts])


def drawn_from[T](everything: list[T], count: int, draw: Draw, *, distinct: bool) -> list[T]:
    """Return random items of a list that is not empty, as `Cells.random` does. Its order changes."""
    if not distinct:
        return [everything[draw(len(everything))] for _ in range(count)]
    for at in range(min(count, len(everything))):
        other = at + draw(len(everything) - at)
        everything[at], everything[other] = everything[other], everything[at]
    return everything[:count]
