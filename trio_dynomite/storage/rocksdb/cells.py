"""The cells of a collection on disk, each under a key of its own, in the order of the elements' places.

    prefix, place (6 bytes), element → cell

A write changes one key, whatever the size of the collection. A page of a scan is a range of keys. The latest
cells stay decoded (`recent.py`), and so do the live ones among many tombstones (`sparse.py`).
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice

from trio_dynomite.data.buckets import PLACE_MASK, Page
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.codec import decode_record, encode_cell, encode_record
from trio_dynomite.data.compact_cells import CompactCell, compact, full_cell
from trio_dynomite.data.record import VALUE, Record
from trio_dynomite.data.uses import ALL, Places
from trio_dynomite.native.stored import (
    burial,
    cell_keys,
    cells_in,
    decoded,
    stored_cells,
)
from trio_dynomite.storage.rocksdb.deferred import Pair
from trio_dynomite.storage.rocksdb.disk import CHUNK_BYTES, FIRST_CHUNK, Area, Range
from trio_dynomite.storage.rocksdb.order import DiskOrder
from trio_dynomite.storage.rocksdb.pinned import Pinned
from trio_dynomite.storage.rocksdb.recent import UNKNOWN
from trio_dynomite.storage.rocksdb.sparse import SIZE_MIN, SPARSE

PLACE_BYTES = 6
_STRETCH = 8
"""The average number of elements in a stretch of places."""
_STRETCH_MAX = 40
"""The most elements in a stretch. With 8 on average, one stretch in 10**14 would have more."""
_TRIES = 1000
_DRAWN_MAX = 1024
"""The most draws that are made ahead."""


class DiskCells:
    """Implements `containers.CellMap` on disk."""

    __slots__ = ("_area", "_prefix", "_recent", "_sparse", "size")

    def __init__(self, area: Area, size: int) -> None:
        self._area, self._prefix = area, area.prefix
        self.size = size
        """The number of elements."""
        self._recent, self._sparse = area.disk.recent, area.disk.sparse

    def __len__(self) -> int:
        return self.size

    def _key(self, element: bytes) -> bytes:
        key: bytes = cell_keys(self._prefix, (element,))[0]
        return key

    def keys_of(self, elements: list[bytes]) -> list[bytes]:
        """Return the keys of these elements."""
        keys: list[bytes] = cell_keys(self._prefix, elements)
        return keys

    @property
    def all_keys(self) -> Range:
        """The range of all cells."""
        return Range(self._prefix, self._area.upper, self.size)

    def entries_of(self, elements: list[bytes]) -> list[bytes]:
        """Return the keys that `get` would read from the database for these elements."""
        return self._written().unchanged(self._recent.missing(self.keys_of(elements)))

    def ranges_of(self, use: Places) -> list[Range]:
        """Return what `page` would read, or a listing."""
        if use.number == ALL and self._sparse.get(self._prefix) is not None:
            return []
        return [Range(self._edge(use.cursor), self._area.upper, min(use.number + 2, self.size))]

    def get(self, element: bytes) -> Record | None:
        """Return the cell of `element`."""
        return self._at(self._key(element))

    def get_all(self, elements: list[bytes]) -> list[Record | None]:
        """Like `get`, for many elements."""
        cells: list[Record | None] = decoded(self._written().get_all(self.keys_of(elements), self.size))
        return cells

    def bury(
        self, elements: list[bytes], stamp: int, scores: DiskOrder | None
    ) -> tuple[int, int, list[bytes]]:
        """Give tombstones to many elements, as `stored.burial` finds them. Return how many, the change of the
        body's sum, and the other elements."""
        keys = self.keys_of(elements)
        values = self._written().get_all(keys, self.size)
        gone, gone_scores, change, left = burial(
            keys, values, stamp, b"" if scores is None else scores.prefix
        )
        self._area.put_all(gone)
        self._recent.forget(gone)
        self._sparse.drop(self._prefix)
        if scores is not None and gone_scores:
            scores.remove_all(gone_scores)
        return len(gone), change, left

    def _at(self, key: bytes) -> Record | None:
        cell = self._recent.get(key)
        return self._recent.read(key, self._written().get(key)) if cell is UNKNOWN else cell

    def _written(self) -> Area:
        """Return the area with the pending changes, even if they were made through another object for this
        body. An outdated cell would spread to that one."""
        return self._area.disk.written.get(self._prefix, self._area)

    def __setitem__(self, element: bytes, cell: Record) -> None:
        key = self._key(element)
        if (former := self._at(key)) is None:
            self.size += 1
        if (former is None or former[VALUE] is None) and cell[VALUE] is not None:
            self._area.disk.draws.note_added(self._prefix, self.size)
        self._area.put(key, encode_record(cell))
        self._recent.written(key, cell)
        self._sparse.written(self._prefix, key, cell, self.size)

    def load(self, cells: dict[bytes, CompactCell], hashes: Iterable[int]) -> None:
        """Fill a new map, of whose keys nothing is stored or remembered."""
        self.size = len(cells)
        self._area.put_all(dict(zip(self.keys_of([*cells]), map(encode_cell, cells.values()), strict=True)))

    def load_native(self, body: Cells) -> None:
        """The same with the cells of a body in the native core."""
        self.size = body.live + body.dead
        self._area.put_all(stored_cells(self._prefix, body))

    def __delitem__(self, element: bytes) -> None:
        key = self._key(element)
        if self._at(key) is None:
            raise KeyError(element)
        self.size -= 1
        self._area.put(key, None)
        self._recent.written(key, None)
        self._sparse.written(self._prefix, key, None, self.size)

    def items(self) -> Iterator[tuple[bytes, Record]]:
        """Iterate over all elements and cells, in the order of places."""
        return chain.from_iterable(self._portions())

    def portions(self, *, living: bool = False) -> Iterable[Iterable[tuple[bytes, CompactCell]]]:
        """Like `items`. Cells may be in the form that is kept in memory."""
        if not living or self.size < SIZE_MIN:
            return self._portions()
        if (live := self._sparse.get(self._prefix)) is None:
            return self._find_live()
        at = len(self._prefix) + PLACE_BYTES
        return [[(key[at:], live[key]) for key in sorted(live)]]

    def pinned(self, page: int) -> Iterator[list[tuple[bytes, Record]]]:
        """Like `items`, in pages that show no later write."""
        return (cells_in(self._prefix, pairs) for pairs in Pinned(self._written(), self.all_keys, page))

    def _portions(self) -> Iterator[list[tuple[bytes, Record]]]:
        for pairs in self._written().chunks(first=self._first_chunk()):
            yield cells_in(self._prefix, pairs)

    def _find_live(self) -> Iterator[list[tuple[bytes, Record]]]:
        """Like `_portions`, and keep the live cells if they are few."""
        live, portions, seen = self._sparse.begin(self._prefix), self._portions(), 0
        for portion in portions:
            seen += len(portion)
            found = [pair for pair in portion if pair[1][VALUE] is not None]
            if (len(live) + len(found)) * SPARSE > seen + SIZE_MIN // 2:  # the first ones are a fair sample
                self._sparse.drop(self._prefix)
                yield found
                yield from portions
                return
            live.update([(self._key(element), compact(cell)) for element, cell in found])
            yield found
        self._sparse.keep(self._prefix, live)

    def _first_chunk(self) -> int:
        """Return a limit with which one read finds the end of a short body, and asks the disk for no more."""
        return min(self.size + 1, FIRST_CHUNK)

    def between(self, start: int, end: int) -> Iterable[tuple[bytes, CompactCell]]:
        """Return the elements from place `start` up to `end`, and their cells."""
        pairs = self._area.walk(self._edge(start), self._edge(end))
        cells: list[tuple[bytes, Record]] = cells_in(self._prefix, pairs)
        return cells

    def page(self, cursor: int, limit: int, *, living: bool = False) -> Page:
        """Return at least `limit` elements from `cursor` on, or fewer long ones, and the next cursor; 0: the
        end."""
        head = len(self._prefix)
        at = head + PLACE_BYTES
        found: list[tuple[bytes, Record]] = []
        before, size = b"", 0
        for key, data in self._area.walk(self._edge(cursor), first=limit + 2):
            if (len(found) >= limit or size >= CHUNK_BYTES) and key[head:at] != before:
                return int.from_bytes(key[head:at]), found
            before = key[head:at]
            size += len(key) + len(data)
            found.append((key[at:], decode_record(data)))
        return 0, found

    def sample(self, draw: Callable[[int], int]) -> tuple[bytes, Record]:
        """Return a random element, each with the same probability.

        The places are cut into equal stretches. A stretch is chosen, and a number below the most elements
        that one may have. If the stretch has no such element, both are chosen again."""
        if live := self._sparse.get(self._prefix):
            key = next(islice(live, draw(len(live)), None))
            return key[len(self._prefix) + PLACE_BYTES :], full_cell(live[key])
        for _ in range(_TRIES):
            drawn = self._area.disk.draws.take(self._prefix) or self._draw(draw)
            if (pair := self._last_in(drawn)) is not None:
                return pair[0][len(self._prefix) + PLACE_BYTES :], decode_record(pair[1])
        everything = list(self.items())
        return everything[draw(len(everything))]

    def draw_ahead(self, number: int, draw: Callable[[int], int]) -> Iterator[Range]:
        """Draw for the next samples, and iterate over what they read. Each depends on the one before.

        If the draws are many or find too few live elements, the last range has all cells."""
        if self._sparse.get(self._prefix) is not None:
            return
        for _ in range(_TRIES + 2 * _STRETCH * number if number <= _DRAWN_MAX else 0):
            if not number:
                return
            yield (drawn := self._draw(draw))
            if (pair := self._last_in(drawn)) is not None and decode_record(pair[1])[VALUE] is not None:
                self._area.disk.draws.keep(self._prefix, drawn)
                number -= 1
        yield self.all_keys

    def _draw(self, draw: Callable[[int], int]) -> Range:
        """Return a stretch, up to the element that is wanted."""
        stretches = max(1, self.size // _STRETCH)
        stretch, wanted = draw(stretches), draw(_STRETCH_MAX if stretches > 1 else self.size)
        lower, upper = (self._edge(one * (PLACE_MASK + 1) // stretches) for one in (stretch, stretch + 1))
        return Range(lower, upper, wanted + 1)

    def _last_in(self, drawn: Range) -> Pair | None:
        pairs = self._area.walk(drawn.lower, drawn.upper, first=drawn.limit)
        return next(islice(pairs, drawn.limit - 1, None), None)

    def _edge(self, at_place: int) -> bytes:
        return self._area.upper if at_place > PLACE_MASK else self._prefix + at_place.to_bytes(PLACE_BYTES)

    def drop(self) -> None:
        """Delete all cells; the map must not be used any more."""
        self._sparse.drop(self._prefix)
        self._area.drop(self.size)
