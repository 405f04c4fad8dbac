"""An ordered set on disk, which can count the values before a given one.

    prefix, number (8 bytes, sortable), element → empty, or "-" for a score of minus zero

Adding and removing a value write one key. For ranks, the keys are cut into **blocks**. Memory has the first
key and the size of each block. The blocks are made by **counting** all keys once, when a command first needs
a rank or a value far from both ends. A long order is counted in many turns, while the command waits. Each
write keeps the blocks exact. A rank costs the sum of some sizes and the reading of one block.

`_low` and `_high` are bounds of the keys. A queue leaves deleted keys at its end, and without these bounds
RocksDB would step over them in every read.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator
from itertools import accumulate, islice
from math import copysign
from operator import eq, itemgetter
from typing import Any

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.codec import sortable, unsigned, unsigned_in
from trio_dynomite.data.uses import Guess, Scores, Span, Use
from trio_dynomite.native.stored import scores_in, stored_scores
from trio_dynomite.storage.rocksdb.deferred import Pair
from trio_dynomite.storage.rocksdb.disk import Area, Range
from trio_dynomite.storage.rocksdb.pinned import Pinned

_BLOCK_MAX = 256
_NEAR = 4096
"""Values this near to an end are found from there, while there are no blocks."""
_LONG, _STEP = 4 * _NEAR, 256
"""An order with more values is counted in turns, so many at a time."""
_FRONT_BYTES = 24
_BEYOND = b"\xff"
"""Above the keys of all bodies."""

Value = tuple[Any, bytes]
"""A score or expiry time, and its element."""
_NUMBER_BYTES = 8


def _sign_of(score: float) -> bytes:
    """Return the value under the key of a score, in which both zeros are equal."""
    return b"" if score or copysign(1, score) > 0 else b"-"


class DiskOrder:
    """Implements `containers.Order` for scores or expiry times on disk."""

    __slots__ = (
        *("_area", "_counted_to", "_encode", "_first", "_firsts"),
        *("_high", "_low", "prefix", "_sizes", "front", "size"),
    )

    def __init__(self, area: Area, size: int, front: bytes = b"", *, has_scores: bool) -> None:
        self._area, self.prefix = area, area.prefix
        self._encode: Callable[[Any], bytes] = sortable if has_scores else unsigned
        self.size = size
        """The number of values."""
        self._first: Value | None = None
        """The first value, if known."""
        self._low, self._high = area.prefix + front, area.upper
        self.front = front
        """There are no values below this. It is stored in the record's header, so that reading a queue does
        not step over its deleted keys."""
        self._firsts: list[bytes] = []
        """A lower bound for each block's keys."""
        self._sizes: list[int] = []
        self._counted_to = b""
        """The blocks have the keys below this."""
        self._note_size()

    def __len__(self) -> int:
        return self.size

    def __iter__(self) -> Iterator[Value]:
        return self.islice(0, self.size)

    def __getitem__(self, index: int) -> Value:
        at = index + self.size if index < 0 else index
        if not 0 <= at < self.size:
            raise IndexError(index)
        if at:
            return next(self.islice(at, at + 1))
        if self._first is None:
            self._first = next(self.islice(0, 1))
        return self._first

    def load(self, values: Iterable[Value]) -> None:
        """Fill a new order. Its bounds stay those of the area."""
        self._load({self._key(value): _sign_of(value[0]) for value in values})

    def load_native(self, body: Cells) -> None:
        """The same with the scores of a body in the native core."""
        self._load(stored_scores(self.prefix, body))

    def _load(self, pairs: dict[bytes, bytes]) -> None:
        self._area.put_all(pairs)
        self.size += len(pairs)
        self._note_size()

    def add(self, value: Value) -> None:
        """Add a value."""
        key = self._key(value)
        self._area.put(key, b"" if value[0] else _sign_of(value[0]))
        self.size += 1
        if self.size == 1:
            self._first, self._low, self._high = value, key, key + b"\0"
            self.front = self._front(key)
        elif key < self._low:
            self._low = key
            self.front = self._front(key)
        elif key >= self._high:
            self._high = key + b"\0"
        if self._first is not None and value < self._first:
            self._first = value
        if key < self._counted_to:
            self._count_in(key)
        else:
            self._note_size()

    def remove(self, value: Value) -> None:
        """Remove an existing value."""
        key = self._key(value)
        self._area.put(key, None)
        self.size -= 1
        if value == self._first:
            self._first, self._low = None, key
            self.front = self._front(key)
        if key < self._counted_to:
            self._count_out(bisect_right(self._firsts, key) - 1, 1)

    def remove_all(self, keys: list[bytes]) -> None:
        """Remove the values under some existing keys."""
        keys.sort()
        lower, upper, area = keys[0], keys[-1] + b"\0", self._area
        if all(
            map(eq, keys, map(itemgetter(0), area.walk(lower, upper)), strict=False)
        ):  # none is between them
            if not any(area.walk(self._low, lower, first=1)):
                self._low, self.front = upper, self._front(upper)
            elif not any(area.walk(upper, self._high, first=1)):
                self._high = lower
            area.cut(lower, upper, len(keys), keys)
        else:
            area.put_all(dict.fromkeys(keys))
        self.size -= len(keys)
        self._first, stop = None, bisect_left(keys, self._counted_to)
        while stop:
            block = bisect_right(self._firsts, keys[stop - 1]) - 1
            start = bisect_left(keys, self._firsts[block], 0, stop)
            self._count_out(block, stop - start)
            stop = start

    def bisect_left(self, value: Value) -> int:
        """Return how many values are lower."""
        key = self._key(value)
        if key <= self._low:
            return 0
        if key >= self._high:
            return self.size
        self._make_blocks()
        block = bisect_right(self._firsts, key) - 1
        inside = len(self._keys(self._firsts[block], key))
        return sum(self._sizes[:block]) + inside

    def islice(self, start: int, stop: int, reverse: bool = False) -> Iterator[Value]:
        """Return the values start..stop-1."""
        start, stop = max(start, 0), min(stop, self.size)
        if start >= stop:
            return iter(())
        near = _BLOCK_MAX if self._is_counted else _NEAR
        if start <= near:
            pairs = list(islice(self._area.walk(self._low, self._high, first=stop), stop))
            self._low = pairs[0][0]
            self.front = self._front(self._low)
            found = self._values(pairs[start:])
        elif self.size - start <= near:
            count = self.size - start
            pairs = list(islice(self._area.walk(self._low, self._high, reverse=True, first=count), count))
            self._high = pairs[0][0] + b"\0"
            found = self._values(pairs[self.size - stop :][::-1])
        else:
            found = self._values(self._from_block(start, stop))
        return iter(found[::-1] if reverse else found)

    def pinned(self, start: int, stop: int, reverse: bool, page: int) -> Iterator[list[Value]]:
        """Return the existing values start..stop-1 in pages that show no later write."""
        part = Range(self._key(self[start]), self._key(self[stop - 1]) + b"\0", stop - start, reverse)
        return map(self._values, Pinned(self._area, part, page))

    def ranges_of(self, use: Span | Scores) -> list[Range]:
        """Return about what `bisect_left` and `islice` would read."""
        low, high, size = self._low, self._high, self.size
        if isinstance(use, Scores):
            lower, upper = self._key((use.low, b"")), self._key((use.high, b""))
            inner = [key for key in (lower, upper) if low < key < high]
            if inner and not self._is_counted:
                return [Range(low, high, size)]
            ranked = [Range(self._block_of(key), key, _BLOCK_MAX) for key in inner]
            first = self._block_of(lower) if lower in inner else low
            return [*ranked, Range(first, upper, _BLOCK_MAX + use.number)] if use.number else ranked
        span, near = use.within(size), _BLOCK_MAX if self._is_counted else _NEAR
        if span.start <= near or not span:
            return [Range(low, high, span.stop)] if span else []
        if size - span.start <= near:
            return [Range(low, high, size - span.start, reverse=True)]
        if not self._is_counted:
            return [Range(low, high, size)]
        block, before = self._block_at(span.start)
        return [Range(self._firsts[block], high, span.stop - before)]

    def at_most(self, use: Scores) -> int:
        """Return how many values a use may read. This reads none."""
        if not self._is_counted:
            return min(self.size, use.number)
        first, last = (bisect_right(self._firsts, self._key((end, b""))) - 1 for end in (use.low, use.high))
        return min((last + 1 - first) * _BLOCK_MAX, use.number)

    def drop(self) -> None:
        """Delete all values; the order must not be used any more."""
        self._area.drop(self.size)

    def _key(self, value: Value) -> bytes:
        return self.prefix + self._encode(value[0]) + value[1]

    def _front(self, low: bytes) -> bytes:
        """Return `low` without the prefix, shortened for the header. A shorter bound is lower, so it stays
        valid."""
        at = len(self.prefix)
        return low[at : at + _FRONT_BYTES]

    def _values(self, pairs: list[Pair]) -> list[Value]:
        if self._encode is sortable:
            scores: list[Value] = scores_in(self.prefix, pairs)
            return scores
        at, to = len(self.prefix), len(self.prefix) + _NUMBER_BYTES
        return [(unsigned_in(key[at:to]), key[to:]) for key, _ in pairs]

    def _keys(self, lower: bytes, upper: bytes) -> list[bytes]:
        return [key for key, _ in self._area.walk(max(lower, self._low), min(upper, self._high))]

    # Blocks

    @property
    def _is_counted(self) -> bool:
        return self._counted_to is _BEYOND

    def _note_size(self) -> None:
        if self.size > _LONG:
            self._area.disk.has_long_order = True

    def must_count(self, use: Use) -> bool:
        """Whether a use may need ranks, and counting them takes too long for one turn."""
        if self._is_counted or self.size <= _LONG:
            return False
        if isinstance(use, Span):
            span = use.within(self.size)
            return any([_NEAR < rank < self.size - _NEAR for rank in (span.start, span.stop)])
        return isinstance(use, Guess | Scores)

    def counting(self) -> Iterator[Range]:
        """Count in steps. Yield where each begins."""
        while not self._is_counted:
            yield Range(max(self._counted_to, self._low), self._high, 1)
            self._count_on()

    def _make_blocks(self) -> None:
        while not self._is_counted:
            self._count_on()

    def _count_on(self) -> None:
        """Make the next blocks."""
        if self._is_counted:
            return
        lower, size = max(self._counted_to, self._low), _BLOCK_MAX // 2
        keys = [key for key, _ in islice(self._area.walk(lower, self._high, first=_STEP), _STEP)]
        self._firsts += keys[::size]
        self._sizes += [min(size, len(keys) - at) for at in range(0, len(keys), size)]
        self._firsts[:1], self._sizes[:1] = [self.prefix], self._sizes[:1] or [0]
        self._counted_to = keys[-1] + b"\0" if len(keys) == _STEP else _BEYOND

    def _from_block(self, start: int, stop: int) -> list[Pair]:
        self._make_blocks()
        block, before = self._block_at(start)
        pairs = self._area.walk(self._firsts[block], self._high, first=stop - before)
        return list(islice(pairs, start - before, stop - before))

    def _block_at(self, rank: int) -> tuple[int, int]:
        """Return the block of a rank, and the number of values before that block."""
        block = bisect_right(list(accumulate(self._sizes)), rank)
        return block, sum(self._sizes[:block])

    def _block_of(self, key: bytes) -> bytes:
        """Return the lower bound of a key's block."""
        return max(self._firsts[bisect_right(self._firsts, key) - 1], self._low)

    def _count_in(self, key: bytes) -> None:
        firsts, sizes = self._firsts, self._sizes
        block = bisect_right(firsts, key) - 1
        sizes[block] += 1
        if sizes[block] > _BLOCK_MAX:
            upper = firsts[block + 1] if block + 1 < len(firsts) else self._counted_to
            keys = self._keys(firsts[block], upper)
            half = len(keys) // 2
            firsts.insert(block + 1, keys[half])
            sizes[block : block + 1] = [half, len(keys) - half]

    def _count_out(self, block: int, count: int) -> None:
        """Count some values less in a block. Two blocks that are nearly empty are merged."""
        firsts, sizes = self._firsts, self._sizes
        sizes[block] -= count
        left = block if block + 1 < len(sizes) else block - 1
        if left >= 0 and sizes[left] + sizes[left + 1] <= _BLOCK_MAX // 2:
            sizes[left : left + 2] = [sizes[left] + sizes[left + 1]]
            del firsts[left + 1]
