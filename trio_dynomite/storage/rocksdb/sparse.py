"""The live cells of large bodies that are mostly tombstones, such as a set of jobs.

On disk, they lie among the tombstones, so each draw or listing would read all of these. They are kept when a
listing has found them. Every write of a cell passes here.
"""

from attrs import define, field

from trio_dynomite.data.compact_cells import CompactCell, compact
from trio_dynomite.data.record import VALUE, Record

SPARSE = 8
"""A body is sparse with this many cells for each live one."""
SIZE_MIN = 512
"""Fewer cells are read quickly enough."""
_ENTRY_BYTES = 200
"""Of a body, or of a cell without its key and value."""

Live = dict[bytes, CompactCell]
"""By their keys on disk, in no order."""


@define(eq=False)
class SparseBodies:
    """The sparse bodies of one database that were used lately, by the prefixes of their keys."""

    bytes_max: int = 0
    used: int = 0
    """The estimated memory."""
    _bodies: dict[bytes, Live] = field(factory=dict)
    """The one that was read last comes last."""
    _listing: tuple[bytes, Live] | None = None

    def get(self, prefix: bytes) -> Live | None:
        """Return all live cells of a body, if they are kept."""
        if (live := self._bodies.pop(prefix, None)) is not None:
            self._bodies[prefix] = live
        return live

    def begin(self, prefix: bytes) -> Live:
        """Return where a listing collects the cells for `keep`."""
        self._listing = prefix, {}
        return self._listing[1]

    def keep(self, prefix: bytes, live: Live) -> None:
        """Keep the cells of a complete listing, unless one was written meanwhile or they are too large."""
        if self._listing is None or self._listing[1] is not live:
            return
        self.drop(prefix)
        if (size := _size_of_all(live)) <= self.bytes_max:
            self._bodies[prefix] = live
            self.used += size
            self._trim()

    def written(self, prefix: bytes, key: bytes, cell: Record | None, size: int) -> None:
        """Note a change of a body that now has `size` cells."""
        if (live := self._bodies.get(prefix)) is None:
            if self._listing is not None and self._listing[0] == prefix:
                self._listing = None
            return
        if (former := live.pop(key, None)) is not None:
            self.used -= _size(key, former)
        if cell is not None and cell[VALUE] is not None:
            live[key] = kept = compact(cell)
            self.used += _size(key, kept)
        if len(live) * SPARSE > 2 * size:  # a margin, so that it does not come and go
            self.drop(prefix)
        self._trim()

    def drop(self, prefix: bytes) -> None:
        """Forget a body."""
        if self._listing is not None and self._listing[0] == prefix:
            self._listing = None
        if (live := self._bodies.pop(prefix, None)) is not None:
            self.used -= _size_of_all(live)

    def clear(self) -> None:
        """Forget all bodies."""
        self._bodies, self._listing, self.used = {}, None, 0

    def _trim(self) -> None:
        while self.used > self.bytes_max:
            self.drop(next(iter(self._bodies)))


def _size(key: bytes, cell: CompactCell) -> int:
    value = cell if type(cell) is bytes else cell[VALUE]
    return _ENTRY_BYTES + len(key) + (len(value) if type(value) is bytes else 0)


def _size_of_all(live: Live) -> int:
    return _ENTRY_BYTES + sum([_size(key, cell) for key, cell in live.items()])
