"""The cells of a collection on disk, each under a key of its own, in the order of the elements' places.

    prefix, place (6 bytes), element → cell

A write changes one key, whatever the size of the collection. A page of a scan is a range of keys. The latest
cells stay decoded, since a command reads a cell, merges it, and reads it again to count.
"""

from collections.abc import Callable, Iterable, Iterator

from trio_dynomite.data.buckets import PLACE_MASK, Page, place
from trio_dynomite.data.compact_cells import CompactCell, compact
from trio_dynomite.data.record import Record
from trio_dynomite.data.uses import Places
from trio_dynomite.storage.codec import decode_record, encode_record
from trio_dynomite.storage.rocksdb.disk import Area, Range

_PLACE_BYTES = 6
_RECENT_MAX = 32
_STRETCH = 8
"""The average number of elements in a stretch of places."""
_STRETCH_MAX = 40
"""The most elements in a stretch. With 8 on average, one stretch in 10**14 would have more."""
_TRIES = 1000


class DiskCells:
    """Implements `shelf.CellMap` on disk."""

    __slots__ = ("_area", "_prefix", "_recent", "size")

    def __init__(self, area: Area, size: int) -> None:
        self._area, self._prefix = area, area.prefix
        self.size = size
        """The number of elements."""
        self._recent: dict[bytes, Record | None] = {}

    def __len__(self) -> int:
        return self.size

    def _key(self, element: bytes) -> bytes:
        return self._prefix + place(element).to_bytes(_PLACE_BYTES) + element

    def entries_of(self, elements: list[bytes]) -> list[bytes]:
        """Return the keys that `get` would read from the database for these elements."""
        return self._area.unchanged([self._key(one) for one in elements if one not in self._recent])

    def ranges_of(self, use: Places) -> list[Range]:
        """Return what `page` would read."""
        return [Range(self._edge(use.cursor), self._area.upper, min(use.number + 2, self.size))]

    def get(self, element: bytes) -> Record | None:
        """Return the cell of `element`."""
        try:
            return self._recent[element]
        except KeyError:
            data = self._area.get(self._key(element))
            cell = None if data is None else decode_record(data)
            self._remember(element, cell)
            return cell

    def __setitem__(self, element: bytes, cell: Record) -> None:
        if self.get(element) is None:
            self.size += 1
        self._area.put(self._key(element), encode_record(cell))
        self._remember(element, cell)

    def __delitem__(self, element: bytes) -> None:
        if self.get(element) is None:
            raise KeyError(element)
        self.size -= 1
        self._area.put(self._key(element), None)
        self._remember(element, None)

    def _remember(self, element: bytes, cell: Record | None) -> None:
        if len(self._recent) >= _RECENT_MAX:
            self._recent.clear()
        self._recent[element] = cell

    def items(self) -> Iterator[tuple[bytes, Record]]:
        """Iterate over all elements and cells, in the order of places."""
        at = len(self._prefix) + _PLACE_BYTES
        for key, data in self._area.walk():
            yield key[at:], decode_record(data)

    def portions(self, *, living: bool = False) -> Iterable[Iterable[tuple[bytes, CompactCell]]]:
        """Like `items`, with cells in the form that is kept in memory."""
        return [((element, compact(cell)) for element, cell in self.items())]

    def between(self, start: int, end: int) -> Iterable[tuple[bytes, CompactCell]]:
        """Return the elements from place `start` up to `end`, and their cells."""
        at, pairs = len(self._prefix) + _PLACE_BYTES, self._area.walk(self._edge(start), self._edge(end))
        return [(key[at:], decode_record(data)) for key, data in pairs]

    def page(self, cursor: int, limit: int, *, living: bool = False) -> Page:
        """Return at least `limit` elements from `cursor` on, and the next cursor; 0: the end."""
        head = len(self._prefix)
        at = head + _PLACE_BYTES
        found: list[tuple[bytes, Record]] = []
        before = b""
        for key, data in self._area.walk(self._prefix + cursor.to_bytes(_PLACE_BYTES), first=limit + 2):
            if len(found) >= limit and key[head:at] != before:
                return int.from_bytes(key[head:at]), found
            before = key[head:at]
            found.append((key[at:], decode_record(data)))
        return 0, found

    def sample(self, draw: Callable[[int], int]) -> tuple[bytes, Record]:
        """Return a random element, each with the same probability.

        The places are cut into equal stretches. A stretch is chosen, and a number below the most elements
        that one may have. If the stretch has no such element, both are chosen again."""
        stretches = max(1, self.size // _STRETCH)
        at = len(self._prefix) + _PLACE_BYTES
        most = _STRETCH_MAX if stretches > 1 else self.size
        for _ in range(_TRIES):
            stretch, wanted = draw(stretches), draw(most)
            lower = self._edge(stretch * (PLACE_MASK + 1) // stretches)
            upper = self._edge((stretch + 1) * (PLACE_MASK + 1) // stretches)
            for number, (key, data) in enumerate(self._area.walk(lower, upper, first=wanted + 1)):
                if number == wanted:
                    return key[at:], decode_record(data)
        everything = list(self.items())
        return everything[draw(len(everything))]

    def _edge(self, at_place: int) -> bytes:
        return self._area.upper if at_place > PLACE_MASK else self._prefix + at_place.to_bytes(_PLACE_BYTES)

    def drop(self) -> None:
        """Delete all cells; the map must not be used any more."""
        self._area.drop(self.size)
