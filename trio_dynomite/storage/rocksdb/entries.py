"""The entries of a stream on disk, in the order of their ids.

    prefix, id (16 bytes) → MessagePack of the fields and values

`_low` is a lower bound of the keys. Streams are trimmed at their beginning, and without this bound RocksDB
would step over the deleted keys in every read.
"""

from collections.abc import Iterable, Iterator
from itertools import islice

import msgspec

from trio_dynomite.data.entry_id import ID_MAX, decode, encode
from trio_dynomite.data.uses import Ids
from trio_dynomite.storage.rocksdb.disk import FIRST_CHUNK, GROWTH, Area, Range
from trio_dynomite.storage.rocksdb.pinned import Pinned

_pack = msgspec.msgpack.Encoder().encode
_unpack = msgspec.msgpack.Decoder(tuple[bytes, ...]).decode


class DiskEntries:
    """Implements what streams need of `sortedcontainers.SortedDict`, on disk."""

    __slots__ = ("_area", "_low", "_prefix", "_top", "_upper", "size")

    def __init__(self, area: Area, size: int, front: bytes = b"") -> None:
        self._area, self._prefix, self._upper = area, area.prefix, area.upper
        self.size = size
        """The number of entries."""
        self._low = area.prefix + front
        self._top = area.upper if size else area.prefix
        """The highest id so far: a higher one is new."""

    @property
    def front(self) -> bytes:
        """There are no entries below this; it is stored in the record's header."""
        return self._low[len(self._prefix) :]

    def __len__(self) -> int:
        return self.size

    def _key(self, entry_id: int) -> bytes:
        return self._prefix + encode(entry_id)

    def _id(self, key: bytes) -> int:
        return decode(key[len(self._prefix) :])

    def __contains__(self, entry_id: int) -> bool:
        return self._area.get(self._key(entry_id)) is not None

    def get(self, entry_id: int) -> tuple[bytes, ...] | None:
        """Return the fields and values of an entry."""
        data = self._area.get(self._key(entry_id))
        return None if data is None else _unpack(data)

    def values(self) -> Iterator[tuple[bytes, ...]]:
        """Iterate over the fields and values of all entries, in the order of ids."""
        for _, data in self._area.walk(self._low):
            yield _unpack(data)

    def items(self) -> Iterator[tuple[int, tuple[bytes, ...]]]:
        """The same with their ids."""
        at = len(self._prefix)
        return ((decode(key[at:]), _unpack(data)) for key, data in self._area.walk(self._low))

    def load(self, items: Iterable[tuple[int, tuple[bytes, ...]]]) -> None:
        """Fill new entries."""
        pairs = {self._prefix + encode(entry_id): _pack(fields) for entry_id, fields in items}
        self._area.put_all(pairs)
        self.size, self._top = len(pairs), self._upper

    def __setitem__(self, entry_id: int, fields: tuple[bytes, ...]) -> None:
        key = self._key(entry_id)
        if self._top == self._upper:
            self._top = self._key(self.peekitem(-1)[0]) if self.size else self._prefix
        if key > self._top or self._area.get(key) is None:
            self.size += 1
        self._top, self._low = max(self._top, key), min(self._low, key)
        self._area.put(key, _pack(fields))

    def append(self, encoded_id: bytes, packed_fields: bytes) -> None:
        """Add an entry behind all others, in its stored form. The native core has that at hand."""
        self._top = key = self._prefix + encoded_id
        if key < self._low:
            self._low = key
        self.size += 1
        self._area.put(key, packed_fields)

    def __delitem__(self, entry_id: int) -> None:
        key = self._key(entry_id)
        if self._area.get(key) is None:
            raise KeyError(entry_id)
        self._area.put(key, None)
        self.size -= 1

    def trim(self, last_id: int) -> int:
        """Remove the entries up to and with an id; how many."""
        keys = [key for key, _ in self._area.walk(self._low, self._edge(last_id + 1))]
        if keys:
            self._low = keys[-1] + b"\0"
            self._area.cut(keys[0], self._low, len(keys), keys)
        self.size -= len(keys)
        return len(keys)

    def pinned(self, use: Ids, page: int) -> tuple[int, Iterator[list[tuple[int, tuple[bytes, ...]]]]]:
        """Return the number of these entries, and ids and fields in pages that show no later write."""
        lower, upper, count = max(self._edge(use.first), self._low), self._edge(use.last + 1), self.size
        if lower > self._low or upper < self._upper:
            count = sum(1 for _ in islice(self._area.walk(lower, upper, reverse=use.reverse), use.number))
        part = Range(lower, upper, min(count, use.number), use.reverse)
        pages = Pinned(self._area, part, page)
        return part.limit, ([(self._id(key), _unpack(data)) for key, data in pairs] for pairs in pages)

    def peekitem(self, index: int) -> tuple[int, tuple[bytes, ...]]:
        """Return the first (0) or last (-1) id with its fields."""
        for key, data in self._area.walk(self._low, self._upper, reverse=index < 0, first=1):
            if not index:
                self._low = key
            return self._id(key), _unpack(data)
        raise IndexError(index)

    def irange(
        self,
        minimum: int | None = None,
        maximum: int | None = None,
        inclusive: tuple[bool, bool] = (True, True),
        reverse: bool = False,
    ) -> Iterator[int]:
        """Iterate over the ids from `minimum` to `maximum`; None: no limit."""
        first = self._edge(0 if minimum is None else minimum + (not inclusive[0]))
        lower = max(first, self._low)
        upper = self._edge(ID_MAX + 1 if maximum is None else maximum + inclusive[1])
        is_lowest = lower == self._low and not reverse
        for key, _ in self._area.walk(lower, upper, reverse=reverse):
            if is_lowest:
                self._low, is_lowest = key, False
            yield self._id(key)

    def ranges_of(self, use: Ids) -> list[Range]:
        """Return what `irange` would read. It does not know the number, so its last chunk has more."""
        limit = FIRST_CHUNK + (GROWTH * use.number if use.number > FIRST_CHUNK else 0)
        return [Range(max(self._edge(use.first), self._low), self._edge(use.last + 1), limit, use.reverse)]

    def _edge(self, entry_id: int) -> bytes:
        return self._upper if entry_id > ID_MAX else self._key(entry_id)

    def drop(self) -> None:
        """Delete all entries; they must not be used any more."""
        self._area.drop(self.size)
