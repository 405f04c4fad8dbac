"""A list's elements on disk, each under its position.

    prefix, position (8 bytes) → element

Positions start in the middle and grow in both directions. The record's header has the first and last one. So
adding at an end writes one key, an index is found directly, and an insertion moves the shorter side.
"""

from collections.abc import Iterable, Iterator
from operator import itemgetter

from trio_dynomite.commands.repeats import gathered
from trio_dynomite.data.sequence import are_removed_singly
from trio_dynomite.data.uses import Pop, Search, Span
from trio_dynomite.storage.rocksdb.disk import CHUNK_MAX, FIRST_CHUNK, GROWTH, Area, Range
from trio_dynomite.storage.rocksdb.opening import BLOCK_BYTES
from trio_dynomite.storage.rocksdb.pinned import Pinned

_MIDDLE = 1 << 62
_AWAY = 1 << 24
"""A cleared sequence starts again this far from its deleted positions, which may be deleted after the next
writes."""
_CHUNK = 256
_AHEAD_MAX = 1024
"""The most elements that are fetched for a use."""
_AHEAD_BYTES = 16 << 20
"""The most that is fetched for pops."""
_GUESSED_BYTES = 256 << 10
"""Of an element, until one was added or taken."""
_NEAR_BYTES, _KEY_BYTES = BLOCK_BYTES // 2, 30


class DiskSequence:
    """Implements what lists need of `collections.deque`, on disk."""

    __slots__ = ("_area", "_awaited", "_longest", "_prefix", "_read", "_stride", "head", "tail")

    def __init__(self, area: Area, head: int = _MIDDLE, tail: int = _MIDDLE) -> None:
        self._area, self._prefix = area, area.prefix
        self.head = head
        """The position of the first element."""
        self.tail = tail
        """The position after the last element."""
        self._awaited = [0, 0]
        """For the right and the left end: how many elements were fetched for pops that have yet to run."""
        self._longest = 0
        """The bytes of the longest element that was added or taken since the list was opened."""
        self._read = range(0)
        """The positions of the last slice. RocksDB probably still has their blocks."""
        self._stride = 1
        """Fetching every so many elements brings all blocks of a span, judged by the last slice."""

    def __len__(self) -> int:
        return self.tail - self.head

    def _key(self, position: int) -> bytes:
        return self._prefix + position.to_bytes(8)

    def _position(self, index: int) -> int:
        position = index + (self.tail if index < 0 else self.head)
        if not self.head <= position < self.tail:
            raise IndexError(index)
        return position

    def entries_of(self, use: Span | Pop) -> list[bytes]:
        """Return the keys that a use would read from the database."""
        size = len(self)
        if isinstance(use, Span):
            span = use.within(size)
            indexes = [*span[:: self._stride], *span[-1:]] if len(span) <= _AHEAD_MAX else []
            indexes = [index for index in indexes if self.head + index not in self._read]
        else:
            indexes = [at if use.is_left else size - 1 - at for at in self._depths(use) if at < size]
        return self._area.unchanged([self._key(self.head + index) for index in indexes])

    def ranges_of(self, use: Span) -> list[Range]:
        """Return what a span would read that is too long for `entries_of`."""
        span = use.within(len(self))
        keys = self._key(self.head + span.start), self._key(self.head + span.start + len(span))
        return [Range(*keys, len(span))] if len(span) > _AHEAD_MAX else []

    def searched(self, use: Search) -> Iterator[Range]:
        """Iterate over what a search reads, in whole chunks. Each part depends on the one before."""
        found: list[int] = []
        depth, step = 0, _CHUNK if use.is_backwards else FIRST_CHUNK
        while depth < min(len(self), use.within) and len(found) < use.number:
            step = min(step, len(self) - depth)
            first = self.tail - depth - step if use.is_backwards else self.head + depth
            yield Range(self._key(first), self._key(first + step), step)
            elements = enumerate(self._between(first, first + step), first - self.head)
            matches = [index for index, element in elements if element == use.element]
            found += matches[::-1] if use.is_backwards else matches
            depth += step
            # Backwards, each part is kept by itself (`keeping.py`), so they grow with the depth to stay few.
            step = _CHUNK * (1 + depth // _CHUNK // 4) if use.is_backwards else min(step * GROWTH, CHUNK_MAX)
        if use.shifts and depth < len(self):
            yield from self.shifted(found[: use.number])

    def shifted(self, indexes: list[int]) -> list[Range]:
        """Return what is read to insert or remove elements at these indexes: the shorter side of each."""
        size = len(self)
        left = max([at + 1 for at in indexes if 2 * at <= size], default=0)
        right = max([size - at for at in indexes if 2 * at >= size], default=0)
        if not are_removed_singly(indexes, size):
            left, right = size, 0
        sides = (self.head, left), (self.tail - right, right)
        return [
            Range(self._key(first), self._key(first + count), count) for first, count in sides if count > 0
        ]

    def _depths(self, pop: Pop) -> list[int]:
        """Return how far from the end a pop finds its elements: if it runs first, or after those that wait.

        Some of those never run, so their count begins again now and then."""
        count, awaited = max(0, min(pop.number, _AHEAD_MAX)), self._awaited[pop.is_left] % _AHEAD_MAX
        self._awaited[pop.is_left] = awaited + count
        most = max(_AHEAD_BYTES // (self._longest or _GUESSED_BYTES), 1)
        return [*range(min(count, awaited, most)), *range(awaited, min(awaited + count, most))]

    def __getitem__(self, index: int) -> bytes:
        element = self._area.get(self._key(self._position(index)))
        assert element is not None
        return element

    def __setitem__(self, index: int, element: bytes) -> None:
        self._area.put(self._key(self._position(index)), element)

    def __delitem__(self, index: int) -> None:
        position = self._position(index)
        if position - self.head < self.tail - position:
            self._move(self.head, position, 1)
            self.popleft()
        else:
            self._move(position + 1, self.tail, -1)
            self.pop()

    def __iter__(self) -> Iterator[bytes]:
        return self._walk(self.head, self.tail)

    def __reversed__(self) -> Iterator[bytes]:
        for stop in range(self.tail, self.head, -_CHUNK):
            yield from reversed(self._between(max(self.head, stop - _CHUNK), stop))

    def slice(self, start: int, stop: int, most: int | None = None) -> list[bytes]:
        """Return the elements start..stop-1. Raises CommandError if they exceed `most` bytes."""
        read = self._read = range(self.head + start, min(self.head + stop, self.tail))
        found = self._walk(read.start, read.stop)
        elements = [*found] if most is None else gathered(found, most)
        self._stride = 1 + _NEAR_BYTES // (_KEY_BYTES + max(map(len, elements), default=_NEAR_BYTES))
        return elements

    def pinned(self, start: int, stop: int, page: int) -> Iterator[list[bytes]]:
        """Return the same in pages, which show no later write."""
        part = Range(self._key(self.head + start), self._key(self.head + stop), stop - start)
        return ([element for _, element in pairs] for pairs in Pinned(self._area, part, page))

    def _between(self, first: int, end: int) -> list[bytes]:
        return [*self._walk(first, end)]

    def _walk(self, first: int, end: int) -> Iterator[bytes]:
        return map(itemgetter(1), self._area.walk(self._key(first), self._key(end)))

    def extend(self, elements: Iterable[bytes]) -> None:
        """Add elements at the end."""
        self.tail += self._put_from(self.tail, elements)

    def _put_from(self, first: int, elements: Iterable[bytes]) -> int:
        prefix = self._prefix
        pairs = {prefix + at.to_bytes(8): element for at, element in enumerate(elements, first)}
        self._area.put_all(pairs)
        self._longest = max([self._longest, *map(len, pairs.values())])
        return len(pairs)

    def extendleft(self, elements: Iterable[bytes]) -> None:
        """Add elements at the beginning, one after the other."""
        for element in elements:
            self.head -= 1
            self._area.put(self._key(self.head), element)
            self._longest = max(self._longest, len(element))

    def pop(self) -> bytes:
        """Remove and return the last element."""
        element = self._take(self.tail - 1, is_left=False)
        self.tail -= 1
        return element

    def popleft(self) -> bytes:
        """Remove and return the first element."""
        element = self._take(self.head, is_left=True)
        self.head += 1
        return element

    def _take(self, position: int, *, is_left: bool) -> bytes:
        if self.head == self.tail:
            raise IndexError(position)
        element = self._area.get(key := self._prefix + position.to_bytes(8))
        assert element is not None
        self._area.put(key, None)
        self._longest = max(self._longest, len(element))
        if self._awaited[is_left]:
            self._awaited[is_left] -= 1
        return element

    def trim(self, start: int, stop: int) -> None:
        """Keep only the elements start..stop-1."""
        tail = self.head + max(0, min(stop, len(self)))
        head = min(self.head + max(0, start), tail)
        for gone in filter(None, (range(self.head, head), range(tail, self.tail))):
            self._area.cut(self._key(gone.start), self._key(gone.stop), len(gone), map(self._key, gone))
        self.head, self.tail = head, tail

    def insert(self, index: int, element: bytes) -> None:
        """Insert an element before the one at `index`."""
        position = self.head + index
        if index < len(self) - index:
            self._move(self.head, position, -1)
            self.head -= 1
            position -= 1
        else:
            self._move(position, self.tail, 1)
            self.tail += 1
        self._area.put(self._key(position), element)

    def _move(self, first: int, end: int, by: int) -> None:
        """Move the elements at some positions, and overwrite the target."""
        self._put_from(first + by, self._between(first, end))

    def clear(self) -> None:
        """Remove all elements."""
        self._area.drop(len(self), self._key(self.head), self._key(self.tail))
        self.head = self.tail = self.tail + _AWAY

    def drop(self) -> None:
        """Delete all elements; the sequence must not be used any more."""
        self._area.drop(len(self))
