"""Committed keys that were read in many turns for one command, which then finds them in memory.

`keeping.py` reads them. Commits keep them up to date, or drop them.
"""

from bisect import bisect_left

from attrs import define, field

from trio_dynomite.storage.rocksdb.deferred import Changes, Chunk, Pair, edge_after

_CHANGES_MAX = 256
"""Inserting more would take longer than the read that it saves."""


@define(eq=False)
class Kept:
    """A range of one container, or single keys of it."""

    prefix: bytes
    lower: bytes = b""
    upper: bytes = b""
    pairs: list[Pair] = field(factory=list)
    """All with lower <= key < upper."""
    values: dict[bytes, bytes | None] = field(factory=dict)
    """Those of `pairs`, and single ones."""
    used: int = 0
    """The estimated memory."""
    is_done: bool = False
    """Whether it is dropped at the end of the turn."""

    def get(self, key: bytes, default: bytes) -> bytes | None:
        """Return the value of a key, if it is known."""
        return self.values.get(key, None if self.lower <= key < self.upper else default)

    def chunk(self, lower: bytes, upper: bytes, limit: int, reverse: bool) -> Chunk | None:
        """As `Disk.chunk`, as far as it knows; None if it lacks that end."""
        if not (self.lower < upper <= self.upper if reverse else self.lower <= lower < self.upper):
            return None
        start, stop = bisect_left(self.pairs, (lower,)), bisect_left(self.pairs, (upper,))
        if stop - start > limit:
            pairs = self.pairs[stop - limit : stop][::-1] if reverse else self.pairs[start : start + limit]
            return pairs, edge_after(pairs[-1][0], reverse)
        pairs = self.pairs[start:stop]
        return (pairs[::-1], max(lower, self.lower)) if reverse else (pairs, min(upper, self.upper))

    def cut(self, lower: bytes, upper: bytes) -> None:
        """Note that a range is deleted."""
        if lower[: len(self.prefix)] <= self.prefix < upper:
            self.drop()

    def written(self, changes: Changes) -> None:
        """Note committed changes of its container."""
        if len(changes) > _CHANGES_MAX:
            self.drop()
            return
        for key, value in changes.items():
            if self.lower <= key < self.upper:
                start, stop = bisect_left(self.pairs, (key,)), bisect_left(self.pairs, (key + b"\0",))
                self.pairs[start:stop] = [] if value is None else [(key, value)]
            self.values[key] = value

    def drop(self) -> None:
        """Forget all keys. Nothing more is read for it."""
        self.lower = self.upper = b""
        self.pairs, self.values, self.is_done = [], {}, True
