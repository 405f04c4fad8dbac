"""The vectors of one field, and the exact search among them. Importing this module imports NumPy.

Vectors are the rows of blocks, each of which has a stretch of the ring, like the leaves of a B-tree. So a
primary scans little more than its own range, and no change copies more than a block.

A search has two steps. The scan multiplies whole blocks with the query. That is fast, but its rounding errors
depend on the processor and on a row's place. So it only rules out the rows that are too far even with the
largest possible error. The few others are then measured one by one, with the same result on every replica.
"""

import math
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Iterator
from itertools import islice
from operator import attrgetter
from typing import Any

import numpy as np
from attrs import define
from numpy.typing import NDArray

from trio_dynomite.errors import CommandError
from trio_dynomite.search.found import Sliced
from trio_dynomite.search.schema import ELEMENT_BYTES, Metric, Space

type Array = NDArray[Any]
type _Estimates = tuple[Array, Array, Array]
"""The numbers of some documents, and the least and the most that their distances can be; NaN if unknown."""

_FORMATS = {"FLOAT32": "<f4", "FLOAT64": "<f8", "FLOAT16": "<f2", "INT8": "i1", "UINT8": "u1"}
"""NumPy has no BFLOAT16, which is the upper half of a FLOAT32."""
_LARGEST = 1e150
"""Of an element of FLOAT64. Sums of larger squares would overflow."""
_BLOCK_BYTES = 2 << 20
_BLOCK_ROWS = 2048
_BYTES_OF_A_BLOCK, _BYTES_OF_A_ROW, _BYTES_OF_A_NUMBER = 700, 24, 10
"""Beside the vectors."""
_ROWS_A_SPARE = 8
"""A block has at most one spare row for so many that are used, and two more. A new one has half of these."""

# Work is counted in the bytes that a scan reads in the same time, since this package has no clock.
_SLICE = 24 << 20
_SCANNING_A_ROW = 400
"""Beside its bytes."""
_FETCHING_A_ROW = 16_000
_FETCHING_A_BYTE, _MEASURING_A_BYTE = 4, 40
_NUMBERS_PER_SLICE = 16_384

_first_position = attrgetter("first_position")


@define(eq=False)
class _Block:
    """Vectors from `first_position` up to the next block's, inclusive: one position can fill many blocks.

    The first `used` entries of each array are valid, in no order.
    """

    first_position: int
    used: int
    rows: Array
    squares: Array
    """The square of each row's length."""
    numbers: Array
    positions: Array

    @property
    def columns(self) -> tuple[Array, ...]:
        return self.rows, self.squares, self.numbers, self.positions


class Vectors:
    """The vectors of one field, by the numbers of their documents.

    All types but FLOAT64 are kept as FLOAT32, for which NumPy has vector instructions. For COSINE, vectors
    are kept with length 1. A zero vector has no direction, so its cosine distance is 1 from every vector.
    """

    def __init__(self, space: Space) -> None:
        self._space = space
        self._type: np.dtype[np.floating[Any]] = np.dtype("f8" if space.element == "FLOAT64" else "f4")
        self._row_bytes = space.dimensions * self._type.itemsize
        self._most_rows = max(4, min(_BLOCK_ROWS, _BLOCK_BYTES // self._row_bytes))
        limits = np.finfo(self._type)
        self._error = (space.dimensions + 8) * float(limits.eps)
        """Twice the most that a sum of products can be off, relative to the product of the lengths."""
        self._underflow = space.dimensions * float(limits.tiny)
        self._blocks: list[_Block] = []
        self._block_of: list[_Block | None] = []
        self._row_of = array("H")
        self._count = 0

    @property
    def size(self) -> int:
        """In bytes, with as many spare rows as there can be. So each removal makes room under a limit."""
        rows = self._count + self._count // _ROWS_A_SPARE + 2 * len(self._blocks)
        return (
            rows * (self._row_bytes + _BYTES_OF_A_ROW)
            + _BYTES_OF_A_BLOCK * len(self._blocks)
            + _BYTES_OF_A_NUMBER * len(self._block_of)
        )

    @np.errstate(all="ignore")
    def checked(self, value: bytes | list[Any]) -> Array:
        """The vector of a blob or a JSON array, as `put` needs it. Raises ValueError with the reason."""
        elements = self._of_array(value) if isinstance(value, list) else self._of_blob(value)
        vector = elements.astype(self._type)
        if not (largest := float(np.abs(vector).max())) <= _LARGEST:
            raise ValueError("the vector has an element that is NaN, infinite or too large")
        if self._space.metric is not Metric.COSINE or not largest:
            return vector
        if not 1e-30 < largest < 1e30:  # the length could overflow or vanish
            vector /= largest
        unit: Array = vector / self._type.type(math.sqrt(_square(vector)))
        return unit

    def _of_query(self, blob: bytes) -> Array:
        try:
            return self.checked(blob)
        except ValueError as reason:
            raise CommandError(f"Error parsing vector similarity query: {reason}") from None

    def _of_blob(self, blob: bytes) -> Array:
        element = self._space.element
        if len(blob) != (expected := self._space.dimensions * ELEMENT_BYTES[element]):
            raise ValueError(f"the vector has {len(blob)} bytes instead of {expected}")
        if element == "BFLOAT16":
            return (np.frombuffer(blob, "<u2").astype(np.uint32) << 16).view(np.float32)
        return np.frombuffer(blob, _FORMATS[element])

    def _of_array(self, values: list[Any]) -> Array:
        """Round the elements as a client does for a blob, so that both forms give the same vector."""
        element, dimensions = self._space.element, self._space.dimensions
        if len(values) != dimensions:
            raise ValueError(f"the vector has {len(values)} elements instead of {dimensions}")
        if not set(map(type, values)) <= {int, float}:
            raise ValueError("the vector has an element that is not a number")
        try:
            given = np.array(values, np.float64)
        except OverflowError:
            raise ValueError("the vector has an element that is too large") from None
        if element == "BFLOAT16":
            bits = given.astype(np.float32).view(np.uint32)
            rounded: Array = (bits + 0x7FFF + (bits >> 16 & 1)) >> 16 << 16  # half to even
            return rounded.view(np.float32)
        elements = given.astype(_FORMATS[element])
        if elements.dtype.kind != "f" and (elements != given).any():
            raise ValueError(f"the vector has an element that is not of type {element}")
        return elements

    @np.errstate(under="ignore")
    def put(self, number: int, position: int, vector: Array) -> None:
        """Add the `checked` vector of a document, or replace it."""
        self.remove(number)
        if (lacking := number + 1 - len(self._block_of)) > 0:
            self._block_of += [None] * lacking
            self._row_of.extend([0] * lacking)
        block = self._block_with_room(position)
        row, block.used = block.used, block.used + 1
        block.rows[row], block.squares[row] = vector, _square(vector)
        block.numbers[row], block.positions[row] = number, position
        self._block_of[number], self._row_of[number] = block, row
        self._count += 1

    def remove(self, number: int) -> None:
        """Remove the vector of a document, if it has one."""
        if number >= len(self._block_of) or (block := self._block_of[number]) is None:
            return
        row, block.used = self._row_of[number], block.used - 1
        for column in block.columns:
            column[row] = column[block.used]
        self._row_of[block.numbers[row]] = row
        self._block_of[number] = None
        self._count -= 1
        if not block.used or len(block.rows) - block.used > block.used // _ROWS_A_SPARE + 2:
            self._shrink(self._blocks.index(block))

    def contents(self) -> dict[int, bytes]:
        """All vectors as they are kept."""
        return {
            int(block.numbers[row]): block.rows[row].tobytes()
            for block in self._blocks
            for row in range(block.used)
        }

    def _block_with_room(self, position: int) -> _Block:
        if not self._blocks:
            self._blocks.append(self._new_block(position, 0))
        at = max(0, bisect_right(self._blocks, position, key=_first_position) - 1)
        block = self._blocks[at]
        block.first_position = min(block.first_position, position)
        if block.used < len(block.rows):
            return block
        if block.used < self._most_rows:
            self._join(at, at + 1)
        else:
            lower, upper = np.array_split(np.argsort(block.positions), 2)
            left = self._new_block(block.first_position, len(lower))
            right = self._new_block(int(block.positions[upper[0]]), len(upper))
            self._move(block, lower, left)
            self._move(block, upper, right)
            self._blocks[at : at + 1] = left, right
        return self._block_with_room(position)

    def _shrink(self, at: int) -> None:
        """Free the spare rows of a block. Small neighbours become one, since each block costs a scan time."""
        if not self._blocks[at].used:
            del self._blocks[at]
            return
        for start in (max(0, at - 1), at):
            pair = self._blocks[start : start + 2]
            if len(pair) == 2 and pair[0].used + pair[1].used <= self._most_rows // 2:
                self._join(start, start + 2)
                return
        self._join(at, at + 1)

    def _join(self, start: int, stop: int) -> None:
        """Replace some blocks by one with a few spare rows."""
        former = self._blocks[start:stop]
        joined = self._new_block(former[0].first_position, sum(block.used for block in former))
        for block in former:
            self._move(block, np.arange(block.used), joined)
        self._blocks[start:stop] = [joined]

    def _new_block(self, first_position: int, needed: int) -> _Block:
        room = min(self._most_rows, needed + needed // (2 * _ROWS_A_SPARE) + 1)
        rows = np.empty((room, self._space.dimensions), self._type)
        return _Block(
            first_position, 0, rows, np.empty(room), np.empty(room, np.intp), np.empty(room, np.int64)
        )

    def _move(self, source: _Block, rows: Array, target: _Block) -> None:
        start, target.used = target.used, target.used + len(rows)
        for old, new in zip(source.columns, target.columns, strict=True):
            old.take(rows, axis=0, out=new[start : target.used], mode="clip")  # "raise" would copy twice
        for row, number in enumerate(target.numbers[start : target.used].tolist(), start):
            self._block_of[number], self._row_of[number] = target, row

    def nearest(
        self, query: bytes, count: int, among: Collection[int] | None, positions: range | None
    ) -> Sliced[list[tuple[float, int]]]:
        """The distances and numbers of the `count` nearest vectors, in order. Raises CommandError."""
        vector = self._of_query(query)
        if count <= 0:
            return []
        radius, smallest = np.inf, np.empty(0)
        candidates: list[tuple[Array, Array]] = []

        def narrow(numbers: Array, least: Array, most: Array) -> None:
            nonlocal radius, smallest
            if len(smallest := np.concatenate((smallest, most[most < radius]))) >= count:
                smallest = np.partition(smallest, count - 1)[:count]
                radius = smallest[-1]
            possible = ~(least > radius)
            candidates.append((numbers[possible], least[possible]))

        yield from self._estimate(vector, among, positions, narrow)
        if not candidates:
            return []
        numbers, least = map(np.concatenate, zip(*candidates, strict=True))
        numbers = numbers[~(least > radius)]
        distances = yield from self._measure(vector, numbers)
        if len(numbers) > count:
            near = distances <= np.partition(distances, count - 1)[count - 1]
            numbers, distances = numbers[near], distances[near]
        order = np.argsort(distances, kind="stable")[:count]
        return sorted(zip(distances[order].tolist(), numbers[order].tolist(), strict=True))

    def within(
        self, query: bytes, radius: float, among: Collection[int] | None, positions: range | None
    ) -> Sliced[dict[int, float]]:
        """The distances that are at most `radius`, by number. Raises CommandError."""
        vector = self._of_query(query)
        with np.errstate(all="ignore"):
            radius = float(self._type.type(radius))  # so that a distance from a reply includes its document
        candidates: list[Array] = [np.empty(0, np.intp)]
        yield from self._estimate(
            vector, among, positions, lambda numbers, least, _: candidates.append(numbers[~(least > radius)])
        )
        numbers = np.concatenate(candidates)
        distances = yield from self._measure(vector, numbers)
        near = distances <= radius
        numbers, distances, found = numbers[near], distances[near], dict[int, float]()
        for start in range(0, len(numbers), _NUMBERS_PER_SLICE):
            if start:
                yield
            part = slice(start, start + _NUMBERS_PER_SLICE)
            found.update(zip(numbers[part].tolist(), distances[part].tolist(), strict=True))
        return found

    def _estimate(
        self,
        vector: Array,
        among: Collection[int] | None,
        positions: range | None,
        take: Callable[[Array, Array, Array], None],
    ) -> Sliced[None]:
        """Pass the `_Estimates` of all vectors that are allowed to `take`, in parts."""
        blocks = self._blocks
        if positions is not None:
            start = max(0, bisect_left(blocks, positions.start, key=_first_position) - 1)
            blocks = blocks[start : bisect_left(blocks, positions.stop, key=_first_position)]
        fetching = _FETCHING_A_ROW + _FETCHING_A_BYTE * self._row_bytes
        scanning = _SCANNING_A_ROW + self._row_bytes
        if among is not None and _cost_more(blocks, scanning, len(among) * fetching):
            for at, numbers in enumerate(_batches(among, _SLICE // fetching)):
                if at:
                    yield
                if block := self._fetched(numbers):
                    take(*self._scanned(vector, [block], None, positions))
            return
        allowed = None
        if among is not None:
            allowed = np.zeros(len(self._block_of) + 1, bool)
            for numbers in _batches(among, _NUMBERS_PER_SLICE):
                allowed.put(numbers, True, mode="clip")
                yield
        for at, run in enumerate(_runs(blocks, _SLICE // scanning)):
            if at:
                yield
            take(*self._scanned(vector, run, allowed, positions))

    def _fetched(self, numbers: list[int]) -> _Block | None:
        """A copy of the vectors of those documents that have one."""
        block_of, row_of, known = self._block_of, self._row_of, len(self._block_of)
        entries = [
            (block.rows[(row := row_of[number])], block.squares[row], number, block.positions[row])
            for number in numbers
            if number < known and (block := block_of[number]) is not None
        ]
        return _Block(0, len(entries), *map(np.array, zip(*entries, strict=True))) if entries else None

    @np.errstate(all="ignore")
    def _scanned(
        self, vector: Array, blocks: list[_Block], allowed: Array | None, positions: range | None
    ) -> _Estimates:
        products = np.concatenate([block.rows[: block.used].dot(vector) for block in blocks], dtype=float)
        numbers = np.concatenate([block.numbers[: block.used] for block in blocks])
        if self._space.metric is Metric.COSINE:
            distances, errors = 1 - products, 2 * self._error
        else:
            squares, own = np.concatenate([block.squares[: block.used] for block in blocks]), _square(vector)
            if self._space.metric is Metric.L2:
                distances, scale = squares + own - 2 * products, squares + own
            else:
                distances, scale = 1 - products, np.sqrt(squares) * np.sqrt(own)
            # The distance is rounded, too. If its product has overflowed, the error becomes infinite.
            errors = self._error * (scale + np.abs(distances)) + self._underflow
        wanted = None if allowed is None else allowed[numbers]
        if positions is not None:
            of_rows = np.concatenate([block.positions[: block.used] for block in blocks])
            inside = (of_rows >= positions.start) & (of_rows < positions.stop)
            wanted = inside if wanted is None else wanted & inside
        least, most = distances - errors, distances + errors
        return (numbers, least, most) if wanted is None else (numbers[wanted], least[wanted], most[wanted])

    def _measure(self, vector: Array, numbers: Array) -> Sliced[Array]:
        """The distances of documents that have a vector."""
        distances = np.empty(len(numbers))
        step = max(1, _SLICE // (_FETCHING_A_ROW + _MEASURING_A_BYTE * self._row_bytes))
        for start in range(0, len(numbers), step):
            if start or len(numbers) > step // 4:
                yield
            block = self._fetched(numbers[start : start + step].tolist())
            assert block is not None
            distances[start : start + step] = self._distances(vector, block.rows)
        return distances

    @np.errstate(all="ignore")
    def _distances(self, vector: Array, rows: Array) -> Array:
        """Sum in double precision and in a fixed order, and round to the precision of the vectors."""
        wide = rows.astype(np.float64)
        if self._space.metric is Metric.L2:
            return _square(wide - vector).astype(self._type)
        distances: Array = 1 - (wide * vector).sum(axis=1).astype(self._type)
        if self._space.metric is Metric.COSINE:
            if vector.any():
                distances[(rows == vector).all(axis=1)] = 0
            return distances.clip(0, 2)
        return distances


def _square(vectors: Array) -> Array:
    """The square of the length of a vector, or of each row."""
    wide = vectors.astype(np.float64, copy=False)
    squares: Array = np.add.reduce(wide * wide, axis=-1)
    return squares


def _cost_more(blocks: list[_Block], per_row: int, limit: int) -> bool:
    """Whether scanning the blocks costs more than `limit`. It looks at no more of them than it must."""
    return any((limit := limit - block.used * per_row) < 0 for block in blocks) or not blocks


def _batches(numbers: Collection[int], size: int) -> Iterator[list[int]]:
    rest = iter(numbers)
    while batch := list(islice(rest, size)):
        yield batch


def _runs(blocks: list[_Block], rows: int) -> Iterator[list[_Block]]:
    """Divide the blocks into runs with about so many rows."""
    start = total = 0
    for stop, block in enumerate(blocks, 1):
        total += block.used
        if total >= rows or stop == len(blocks):
            yield blocks[start:stop]
            start, total = stop, 0
