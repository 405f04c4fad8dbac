"""A map of elements ordered by their hashes, for cursors and random choice.

Every element has a **place**, 48 bits of its hash, the same on every replica. The map is split into buckets,
each a dictionary of the elements between two places; a bucket that grows too large is split in two. A cursor
is a place, so any replica can continue an iteration, and an element that stays is found once. Compared with a
separate order, this costs nothing per element and a binary search per access. Most maps are small and have
one dictionary. Most cells are compact (`compact_cells.py`).

Cells without a value are in a second such map, so that reads do not pass them, however many there are.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator
from itertools import chain

import xxhash

from trio_dynomite.data.compact_cells import CompactCell, compact, full_cell
from trio_dynomite.data.record import VALUE, Record
from trio_dynomite.data.sized import shrink

PLACE_BITS = 48
PLACE_MASK = (1 << PLACE_BITS) - 1
BUCKET_MAX = 512
_BUCKET_FILL = BUCKET_MAX // 2
"""The number of elements in each bucket when many are created together."""
_BUCKET_MIN = BUCKET_MAX // 5
"""A smaller bucket is joined with its neighbour."""
_TRIES = 64

Page = tuple[int, list[tuple[bytes, Record]]]
"""The place to go on from (0: that was all), and elements with their cells."""


def place(element: bytes) -> int:
    """Return the place of `element` in every iteration."""
    return xxhash.xxh3_64_intdigest(element) & PLACE_MASK


def joined_pages(one: Page, other: Page) -> Page:
    """Join the pages of two maps from the same cursor on, as far as both reach."""
    end = min(filter(None, (one[0], other[0])), default=0)
    return end, [pair for pair in (*one[1], *other[1]) if not end or place(pair[0]) < end]


class _Map:
    """Element → cell, in the order of places."""

    __slots__ = ("_only", "_several")

    def __init__(self) -> None:
        self._only: dict[bytes, CompactCell] | None = {}
        """The only bucket; None if there are several."""
        self._several: tuple[list[int], list[dict[bytes, CompactCell]]] = _NONE
        """The first place of each of several buckets, and the buckets."""

    def __len__(self) -> int:
        return sum(map(len, self._all()))

    def get(self, element: bytes) -> Record | None:
        """Return the cell of `element`."""
        only = self._only
        kept = (self._bucket_of(element) if only is None else only).get(element)
        return None if kept is None else full_cell(kept)

    def __setitem__(self, element: bytes, cell: Record) -> None:
        only = self._only
        bucket = self._bucket_of(element) if only is None else only
        bucket[element] = compact(cell)
        if len(bucket) > BUCKET_MAX:
            self._cut(bucket)

    def load(self, cells: dict[bytes, CompactCell], hashes: Iterable[int]) -> None:
        """Replace all cells by these; `hashes` are those of their elements."""
        if len(cells) <= BUCKET_MAX:
            self._only, self._several = cells, _NONE
            return
        bits = (len(cells) // _BUCKET_FILL).bit_length()
        shift = PLACE_BITS - bits
        buckets: list[dict[bytes, CompactCell]] = [{} for _ in range(1 << bits)]
        for (element, cell), hashed in zip(cells.items(), hashes, strict=True):
            buckets[(hashed & PLACE_MASK) >> shift][element] = cell
        self._only, self._several = None, ([at << shift for at in range(1 << bits)], buckets)

    def discard(self, element: bytes) -> bool:
        """Remove the cell of `element`, and return whether there was one."""
        only = self._only
        bucket = self._bucket_of(element) if only is None else only
        if bucket.pop(element, None) is None:
            return False
        shrink(bucket)
        if only is None and len(bucket) < _BUCKET_MIN:
            self._join(max(1, bisect_right(self._several[0], place(element)) - 1))
        return True

    def items(self) -> Iterator[tuple[bytes, Record]]:
        """Iterate over elements and cells, bucket by bucket."""
        for bucket in self._all():
            for element, kept in bucket.items():
                yield element, full_cell(kept)

    def portions(self) -> Iterable[Iterable[tuple[bytes, CompactCell]]]:
        """Return the same in portions, with cells as they are stored."""
        return [bucket.items() for bucket in self._all()]

    def beyond(self, other: _Map) -> Iterator[tuple[bytes, Record]]:
        """Iterate over the elements whose cells `other` lacks or has differently."""
        if self._only is not None and other._only is None:  # a few, perhaps of a million
            for element, kept in self._only.items():
                if other._bucket_of(element).get(element) != kept:
                    yield element, full_cell(kept)
            return
        starts = [0] if self._only is not None else self._several[0]
        for start, end, bucket in zip(starts, [*starts[1:], PLACE_MASK + 1], self._all(), strict=True):
            known = other._between(start, end)
            for element, kept in bucket.items():
                if known.get(element) != kept:
                    yield element, full_cell(kept)

    def between(self, start: int, end: int) -> Iterable[tuple[bytes, CompactCell]]:
        """Return the elements from place `start` up to `end`, and the others in their buckets."""
        return self._between(start, end).items()

    def page(self, cursor: int, limit: int) -> Page:
        """At least `limit` elements from `cursor` on, and the place to go on from; 0: that was all."""
        found: list[tuple[bytes, Record]] = []
        buckets = self._all()
        for at in range(max(0, bisect_right(self._several[0], cursor) - 1), len(buckets)):
            bucket, before = buckets[at], -1
            for where, element in _placed(bucket):
                if where < cursor:
                    continue
                if len(found) >= limit and where != before:
                    return where, found
                before = where
                found.append((element, full_cell(bucket[element])))
        return 0, found

    def sample(self, draw: Callable[[int], int]) -> tuple[bytes, Record]:
        """Return a random element, each with the same probability."""
        buckets = self._all()
        for _ in range(_TRIES):
            bucket = buckets[draw(len(buckets))]
            # Draw an index up to the size of the largest bucket, so that emptier buckets are chosen less
            # often.
            at = draw(BUCKET_MAX if len(buckets) > 1 else len(bucket))
            if at < len(bucket):
                element = list(bucket)[at]
                return element, full_cell(bucket[element])
        everything = list(self.items())
        return everything[draw(len(everything))]

    def orders(self, elements: Iterable[bytes], seen: dict[int, object]) -> Iterator[list[bytes]]:
        """Return the elements of each bucket of `elements` in their order, except of those in `seen`."""
        for bucket in map(self._bucket_of, elements) if self._only is None else (self._only,):
            if bucket and id(bucket) not in seen:
                seen[id(bucket)] = bucket  # so that no other gets its id
                yield list(bucket)

    def reorder(self, order: list[bytes]) -> None:
        """Restore one of these orders, for the elements that its bucket still has."""
        bucket = self._bucket_of(order[0]) if self._only is None else self._only
        for element in order:
            if element in bucket:
                bucket[element] = bucket.pop(element)

    def _all(self) -> list[dict[bytes, CompactCell]]:
        return self._several[1] if self._only is None else [self._only]

    def _between(self, start: int, end: int) -> dict[bytes, CompactCell]:
        """Return the buckets between two places, possibly with a few more elements."""
        if self._only is not None:
            return self._only
        bounds, buckets = self._several
        found = buckets[bisect_right(bounds, start) - 1 : bisect_left(bounds, end)]
        return found[0] if len(found) == 1 else dict(chain.from_iterable([one.items() for one in found]))

    def _bucket_of(self, element: bytes) -> dict[bytes, CompactCell]:
        """Return the bucket for the place of `element`."""
        bounds, buckets = self._several
        return buckets[bisect_right(bounds, xxhash.xxh3_64_intdigest(element) & PLACE_MASK) - 1]

    def _cut(self, bucket: dict[bytes, CompactCell]) -> None:
        """Cut a bucket at the middle of its places."""
        placed = _placed(bucket)
        middle = placed[len(placed) // 2][0]
        half = bisect_left(placed, (middle, b""))
        if not half:
            return
        lower = {element: bucket[element] for _, element in placed[:half]}
        upper = {element: bucket[element] for _, element in placed[half:]}
        if self._only is not None:
            self._only, self._several = None, ([0, middle], [lower, upper])
            return
        bounds, buckets = self._several
        at = bisect_right(bounds, placed[0][0]) - 1
        buckets[at : at + 1] = [lower, upper]
        bounds.insert(at + 1, middle)

    def _join(self, at: int) -> None:
        """Join a bucket with the one before it."""
        bounds, buckets = self._several
        joined = buckets[at - 1] = buckets[at - 1] | buckets[at]
        del bounds[at], buckets[at]
        if len(buckets) == 1:
            self._only, self._several = joined, _NONE
        if len(joined) > BUCKET_MAX:
            self._cut(joined)


class Buckets(_Map):
    """Implements `containers.CellMap`. It is the map of the live cells, and has another one for the dead."""

    __slots__ = ("_dead",)

    def __init__(self) -> None:
        super().__init__()
        self._dead: _Map | None = None

    def __len__(self) -> int:
        return super().__len__() + (0 if self._dead is None else len(self._dead))

    def get(self, element: bytes) -> Record | None:
        """Return the cell of `element`."""
        only = self._only
        kept = (self._bucket_of(element) if only is None else only).get(element)
        if kept is not None:
            return full_cell(kept)
        return None if self._dead is None else self._dead.get(element)

    def __setitem__(self, element: bytes, cell: Record) -> None:
        if cell[VALUE] is None:
            if self._dead is None:
                self._dead = _Map()
            self._dead[element] = cell
            self.discard(element)
            return
        _Map.__setitem__(self, element, cell)
        if self._dead is not None:
            self._dead.discard(element)

    def __delitem__(self, element: bytes) -> None:
        if not self.discard(element) and not (self._dead is not None and self._dead.discard(element)):
            raise KeyError(element)

    def load(self, cells: dict[bytes, CompactCell], hashes: Iterable[int]) -> None:
        """Replace all cells by these; `hashes` are those of their elements."""
        dead: dict[bytes, CompactCell] = {
            element: cell for element, cell in cells.items() if type(cell) is tuple and cell[VALUE] is None
        }
        self._dead = None
        if dead:
            self._dead = _Map()
            self._dead.load(dead, map(place, dead))
            cells = {element: cell for element, cell in cells.items() if element not in dead}
        super().load(cells, map(place, cells) if dead else hashes)

    def items(self) -> Iterator[tuple[bytes, Record]]:
        """Iterate over elements and cells."""
        return super().items() if self._dead is None else chain(super().items(), self._dead.items())

    def portions(self, *, living: bool = False) -> Iterable[Iterable[tuple[bytes, CompactCell]]]:
        """Return the same in portions, with cells as they are stored."""
        live = super().portions()
        return live if living or self._dead is None else [*live, *self._dead.portions()]

    def beyond(self, other: _Map) -> Iterator[tuple[bytes, Record]]:
        """Iterate over the elements whose cells `other` lacks or has differently."""
        assert isinstance(other, Buckets)
        yield from super().beyond(other)
        if self._dead is not None:
            yield from self._dead.items() if other._dead is None else self._dead.beyond(other._dead)

    def between(self, start: int, end: int) -> Iterable[tuple[bytes, CompactCell]]:
        """Return the elements from place `start` up to `end`, and the others in their buckets."""
        live = super().between(start, end)
        return live if self._dead is None else [*live, *self._dead.between(start, end)]

    def page(self, cursor: int, limit: int, *, living: bool = False) -> Page:
        """At least `limit` elements from `cursor` on, and the place to go on from; 0: that was all."""
        live = super().page(cursor, limit)
        return live if living or self._dead is None else joined_pages(live, self._dead.page(cursor, limit))


_NONE: tuple[list[int], list[dict[bytes, CompactCell]]] = ([], [])


def _placed(bucket: dict[bytes, CompactCell]) -> list[tuple[int, bytes]]:
    return sorted([(place(element), element) for element in bucket])
