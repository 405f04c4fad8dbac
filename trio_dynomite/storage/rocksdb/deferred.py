"""Store a large change of a container as a few **pages** at first, and under its own keys in later turns.

    "W", the first key of a page → MessagePack of its keys and their values; None: the key is deleted

RocksDB needs some microseconds for each key, so a turn cannot write very many. A page is committed like any
other key, and stays in memory until it is **settled**: its keys are written, and the page is deleted, in one
batch. Until then, reads look at the pages first. Pages do not overlap, and a later change of a key within a
page goes into that page.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain, islice

import msgspec
from attrs import define, evolve, field

PAGES = b"W"
_VALUE_BYTES = 1024
"""Longer values take their time for their bytes, which a page would write twice."""
_BYTES_MAX = 64 << 20
"""With more in pages, changes come faster than they are settled, and are written directly."""
_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(tuple[list[bytes], list[bytes | None]]).decode

Pair = tuple[bytes, bytes]
Change = tuple[bytes, bytes | None]
Changes = Mapping[bytes, bytes | None]
Chunk = tuple[list[Pair], bytes]
"""The pairs from one end of a range up to an **edge**, and that edge: the other end, if none is left."""


def edge_after(key: bytes, reverse: bool) -> bytes:
    """Return the edge of a chunk that ends with this key."""
    return key if reverse else key + b"\0"


def merged(chunk: Chunk, changes: Iterable[Change], limit: int, reverse: bool) -> Chunk:
    """Apply to a chunk the changes up to its edge, which come in its order. It ends with `limit` of them."""
    if not (near := [*islice(changes, limit)]):
        return chunk
    pairs, edge = chunk
    if len(near) == limit:
        edge = edge_after(near[-1][0], reverse)
        pairs = [pair for pair in pairs if (pair[0] >= edge) == reverse]
    both = sorted(dict(chain(pairs, near)).items(), reverse=reverse) if pairs else near
    return [(key, value) for key, value in both if value is not None], edge


@define(eq=False)
class Deferred:
    """The pages of one database, in the order of their keys."""

    many: int
    """A change of so many keys is deferred."""
    used: int = 0
    """The bytes of all pages."""
    _firsts: list[bytes] = field(factory=list)
    _lasts: list[bytes] = field(factory=list)
    _pages: list[bytes] = field(factory=list)
    _unwritten: dict[bytes, bytes | None] = field(factory=dict)
    """The pages that have changed since the last commit, by their first keys."""
    _settling: int = 0
    """How many pages the batch settles that is being written."""

    def load(self, pages: Iterable[bytes]) -> None:
        """Take the pages that an earlier run has left."""
        for page in pages:
            keys, _ = _decode(page)
            self._firsts.append(keys[0])
            self._lasts.append(keys[-1])
            self._pages.append(page)
            self.used += len(page)

    @property
    def is_in_use(self) -> bool:
        """Whether there are pages, here or in the database."""
        return bool(self._pages or self._unwritten)

    # Reading

    def covers(self, lower: bytes, upper: bytes | None = None) -> bool:
        """Whether a page may have this key, or one from it up to `upper`."""
        return bool(self._within(lower, upper or lower + b"\0"))

    def _within(self, lower: bytes, upper: bytes) -> range:
        return range(bisect_left(self._lasts, lower), bisect_left(self._firsts, upper))

    def get(self, key: bytes, default: bytes) -> bytes | None:
        """Return the value that a page has for a key."""
        for index in self._within(key, key + b"\0"):
            keys, values = _decode(self._pages[index])
            if keys[at := bisect_left(keys, key)] == key:
                return values[at]
        return default

    def changes(self, lower: bytes, upper: bytes, *, reverse: bool) -> Iterator[Change]:
        """Iterate over the changes with lower <= key < upper, until the next commit."""
        step = -1 if reverse else 1
        for index in self._within(lower, upper)[::step]:
            keys, values = _decode(self._pages[index])
            start, stop = bisect_left(keys, lower), bisect_left(keys, upper)
            yield from zip(keys[start:stop][::step], values[start:stop][::step], strict=True)

    def copy(self) -> Deferred:
        """Return the pages as they are now, for reading in later turns."""
        return evolve(self, firsts=[*self._firsts], lasts=[*self._lasts], pages=[*self._pages])

    # Committing. After a failed commit, these are called again with the same changes, or with later ones.

    def cut(self, lower: bytes, upper: bytes) -> None:
        """Drop the changes in a range that is deleted."""
        if within := self._within(lower, upper):
            ends = self._page(within[0]) | self._page(within[-1])
            self._replace(within, {key: value for key, value in ends.items() if not lower <= key < upper})

    def take(self, changes: Changes) -> Changes:
        """Put changes of one container into pages, if they are many or within a page. Return the others."""
        are_deferred = len(changes) >= self.many and self.used < _BYTES_MAX and _are_short(changes)
        if not (are_deferred or self.used):
            return changes
        keys, start, others = sorted(changes), 0, dict[bytes, bytes | None]()
        while start < len(keys):
            index = bisect_left(self._lasts, keys[start])
            has_next = index < len(self._pages)
            if has_next and self._firsts[index] <= keys[start]:
                stop = bisect_right(keys, self._lasts[index], start)
                merged = self._page(index) | {key: changes[key] for key in keys[start:stop]}
                self._replace(range(index, index + 1), merged)
            else:
                stop = bisect_left(keys, self._firsts[index], start) if has_next else len(keys)
                if are_deferred:
                    self._replace(range(index, index), changes, keys[start:stop])
                else:
                    others.update([(key, changes[key]) for key in keys[start:stop]])
            start = stop
        return others

    def _page(self, index: int) -> dict[bytes, bytes | None]:
        return dict(zip(*_decode(self._pages[index]), strict=True))

    def _replace(self, indexes: range, changes: Changes, keys: list[bytes] | None = None) -> None:
        """Replace some pages by those of these changes, or of some of their keys."""
        keys, size = sorted(changes) if keys is None else keys, max(self.many // 64, 2)
        values, starts = [*map(changes.__getitem__, keys)], range(0, len(keys), size)
        pages = [_encode((keys[at : at + size], values[at : at + size])) for at in starts]
        old = slice(indexes.start, indexes.stop)
        self._unwritten.update(dict.fromkeys(self._firsts[old]))
        self._unwritten.update(zip(keys[::size], pages, strict=True))
        self.used += sum(map(len, pages)) - sum(map(len, self._pages[old]))
        self._firsts[old], self._pages[old] = keys[::size], pages
        self._lasts[old] = [keys[min(at + size, len(keys)) - 1] for at in starts]

    def to_write(self, *, settles: bool) -> Changes:
        """Return the keys that end a batch."""
        self._settling = min(max(self.many // 512, 1), len(self._pages)) if settles else 0
        changes = {PAGES + first: page for first, page in self._unwritten.items()}
        for index in range(len(self._pages) - self._settling, len(self._pages)):
            changes |= self._page(index)
            changes[PAGES + self._firsts[index]] = None
        return changes

    def committed(self) -> None:
        """Note that these were written."""
        self._unwritten.clear()
        settled, self._settling = slice(len(self._pages) - self._settling, None), 0
        self.used -= sum(map(len, self._pages[settled]))
        del self._firsts[settled], self._lasts[settled], self._pages[settled]


def _are_short(changes: Changes) -> bool:
    return sum(map(len, filter(None, changes.values()))) < _VALUE_BYTES * len(changes)
