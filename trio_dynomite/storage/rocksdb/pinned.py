"""Read a range as it is now, a page in each later turn (`commands/long_replies.py`).

An iterator of RocksDB sees no later commit. The pending changes of this turn are copied, and so
is the list of the deferred pages.
"""

from collections.abc import Iterable, Iterator
from copy import copy
from heapq import merge
from operator import itemgetter
from typing import Any

from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.rocksdb.deferred import Change, Pair
from trio_dynomite.storage.rocksdb.disk import CHUNK_BYTES, Area, Range, options


def _overlaid(pairs: Iterable[Pair], changes: Iterable[Change], *, reverse: bool) -> Iterator[Pair]:
    """Iterate over pairs with some changes. Both are in order."""
    last = None
    for key, value in merge(changes, pairs, key=itemgetter(0), reverse=reverse):
        if key != last and value is not None:
            yield key, value
        last = key


class Pinned:
    """The pages of a range that has at least `limit` keys."""

    def __init__(self, area: Area, part: Range, page: int) -> None:
        lower, upper, self._left, reverse = self._part = part  # RocksDB does not copy `upper`
        self._page = page
        self._pairs: Iterator[Any] = area.disk.database.items(
            reverse, None if reverse else lower, options(upper, part.limit)
        )
        if area.disk.deferred.covers(lower, upper):
            changes = area.disk.deferred.copy().changes(lower, upper, reverse=reverse)
            self._pairs = _overlaid(self._pairs, changes, reverse=reverse)
        changed, now = {key: value for key, value in area.pending.items() if lower <= key < upper}, copy(area)
        if changed or now.cuts:
            kept = (pair for pair in self._pairs if not now.is_cut(pair[0]))
            self._pairs = _overlaid(kept, sorted(changed.items(), reverse=reverse), reverse=reverse)
        area.disk.pins.add(self)

    def __iter__(self) -> Iterator[list[Pair]]:
        while self._left:
            pairs = self._next_page()
            self._left -= len(pairs)
            if not self._left:
                self.close()
            yield pairs

    def _next_page(self) -> list[Pair]:
        pairs, size, wanted = [], 0, min(self._page, self._left)
        for pair in self._pairs:
            pairs.append(pair)
            size += len(pair[0]) + len(pair[1])
            if len(pairs) == wanted or size >= CHUNK_BYTES:
                return pairs
        # The iterator ends without a word at a damaged block.
        raise UnreadableError("a part of a large value cannot be read")

    def close(self) -> None:
        """Let go of the database."""
        self._pairs = iter(())
