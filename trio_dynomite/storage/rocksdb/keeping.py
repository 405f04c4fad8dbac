"""Read in many turns what a command needs of a large body at once (`uses.AtOnce`), and keep it (`kept.py`).

The command then waits for no disk, and for no call of RocksDB. Without this, it reads within its turn.
"""

from collections.abc import Iterator
from typing import Any

from attrs import define, field

from trio_dynomite.data.cells import PythonCells
from trio_dynomite.data.uses import ALL, AtOnce, Draws, Ids, Places, Scores, Search, Span, Use, plain
from trio_dynomite.native.stored import scores_in
from trio_dynomite.storage.rocksdb.bodies import ranges_of
from trio_dynomite.storage.rocksdb.cells import DiskCells
from trio_dynomite.storage.rocksdb.disk import Disk, Range, are_dense, prefix_of
from trio_dynomite.storage.rocksdb.kept import Kept

_PAIRS_A_STEP, _KEYS_A_STEP = 64, 8
_PAIR_BYTES = 180
"""Without its key and value."""
_BYTES_MAX = 256 << 20
"""For all commands together."""

Steps = Iterator[Range | None]
"""As `Disk.read_ahead` takes them."""


def long_and_short(
    used: list[tuple[Any, Use]], many: int
) -> tuple[list[tuple[Any, AtOnce]], list[tuple[Any, Use]]]:
    """Return the uses that may read so many keys at once, and the others without `AtOnce`."""
    long, short = [], []
    for body, use in used:
        if type(use) is AtOnce and _is_long(body, use.use, many):
            long.append((body, use))
        elif type(use) is list and len(use) >= many and isinstance(body, PythonCells):
            long.append((body, AtOnce(use)))
        else:
            short.append((body, plain(use)))
    return long, short


def _is_long(body: Any, use: Use, many: int) -> bool:
    has_cells = isinstance(body, PythonCells)
    if (len(body.cells) if has_cells else len(body)) < many:
        return False
    if isinstance(use, Draws):
        return has_cells and bool(body.lists_to_draw(use.number))
    if isinstance(use, Scores):
        return getattr(body, "_scores", None) is not None and body._scores.at_most(use) >= many
    if isinstance(use, Ids | Places):
        return use.number >= many
    return not isinstance(use, Span) or len(use.within(len(body))) >= many


@define(eq=False)
class Keeping:
    """Reads for the requests that wait together."""

    disk: Disk
    _kept: list[Kept] = field(factory=list)

    def steps(self, used: list[tuple[Any, AtOnce]]) -> Steps:
        """Read for these uses. What was read stays until the turn ends in which this does."""
        try:
            for body, at_once in used:
                yield from self._of(body, at_once)
        finally:
            for kept in self._kept:
                kept.is_done = True

    def _of(self, body: Any, at_once: AtOnce) -> Steps:
        use, first = at_once.use, len(self._kept)
        if isinstance(use, list):
            yield from self._cells(body.cells, use)
            return
        for part in ranges_of(body, Places(0, ALL) if isinstance(use, Draws) else use, None):
            if isinstance(use, Search):  # those of a transaction often begin at the same end
                is_kept = any([one.lower <= part.lower and part.upper <= one.upper for one in self._kept])
                yield from [None] if is_kept else self._range(part)
            elif part.limit >= self.disk.tuning.many and not part.reverse:
                yield from self._range(part)
            elif self.disk.may_be_slow():
                yield part
        if at_once.removes and isinstance(body, PythonCells):
            members: list[bytes] = []
            for kept in self._kept[first:]:
                for at in range(0, len(kept.pairs), _PAIRS_A_STEP * _KEYS_A_STEP):
                    pairs = kept.pairs[at : at + _PAIRS_A_STEP * _KEYS_A_STEP]
                    members += [member for _, member in scores_in(kept.prefix, pairs)]
                    yield None
            yield from self._cells(body.cells, members)

    def _range(self, part: Range) -> Steps:
        goes_on = self._kept and self._kept[-1].upper == part.lower
        kept = self._kept[-1] if goes_on else self._new(part.lower, part.lower)
        left = part.limit
        while left >= 0 and kept.upper < part.upper and self._may_add(kept):
            pairs, kept.upper = self.disk.chunk(kept.upper, part.upper, _PAIRS_A_STEP)
            kept.pairs += pairs
            kept.values.update(pairs)
            kept.used += sum([_PAIR_BYTES + len(key) + len(value) for key, value in pairs])
            left -= len(pairs)
            yield None

    def _cells(self, cells: Any, elements: list[bytes]) -> Steps:
        assert isinstance(cells, DiskCells)
        if are_dense(len(elements), cells.size):
            yield from self._range(cells.all_keys)
            return
        kept = self._new(cells.all_keys.lower, b"")
        for at in range(0, len(elements), _KEYS_A_STEP):
            if not self._may_add(kept):
                return
            for key in cells.keys_of(elements[at : at + _KEYS_A_STEP]):
                value = kept.values[key] = self.disk.get(key)
                kept.used += _PAIR_BYTES + len(key) + len(value or b"")
            yield None

    def _new(self, key: bytes, start: bytes) -> Kept:
        self._kept.append(kept := Kept(prefix_of(key), start, start))
        self.disk.kept.append(kept)
        return kept

    def _may_add(self, kept: Kept) -> bool:
        return not kept.is_done and sum([one.used for one in self.disk.kept]) < _BYTES_MAX
