"""The journal: the summaries of the slots on disk, so that a start reads no records.

    "S" → the generation, and the summaries of all slots that are not empty
    "J", index (2 bytes) → the generation, and the summaries that one turn has changed

Each turn that changes a slot writes an entry, in the same batch as the records. So the summaries always match
the records, however the process ends. When the journal is long, or a turn has changed many slots, all
summaries are written with the next generation. The journal then starts again and overwrites the old entries,
which are ignored.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Protocol

from rocksdict import WriteBatch

from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.rocksdb.disk import Disk
from trio_dynomite.storage.rocksdb.summaries import SUMMARIES, generation_of, unpacked

JOURNAL = b"J"
_ENTRIES_MAX, _BYTES_MAX = SLOTS, 2 << 20
"""The most entries, so that the journal grows to about twice the size of the whole."""
_WHOLE_FROM = 4096
"""From this many changed slots in a turn on, the whole is written."""


class Counted(Protocol):
    """The counts of one slot."""

    size: int
    volatile: int


class Journal:
    """The summaries of one store, in the store's own lists."""

    def __init__(self, disk: Disk, sums: list[int], dead: list[int], with_dead_cells: set[int]) -> None:
        self._disk, self._sums, self._dead, self.with_dead_cells = disk, sums, dead, with_dead_cells
        self.summaries: Callable[[int, list[int], list[int], list[int]], bytes]
        """As in `native.cache.Cache`."""
        self.counted: Sequence[Counted] = ()
        """For each slot."""
        self.newests = [0] * SLOTS
        """For each slot, at least the newest timestamp of a record."""
        self.touched: set[int] = set()
        """The slots that were changed since the last commit."""
        self.recounted: set[int] = set()
        """Those of them whose counts have changed."""
        self._generation = self._entries = self._bytes = 0
        self._pending: tuple[int, int, int] | None = None
        """Generation, entries and bytes after the commit."""

    def load(self) -> set[int]:
        """Read the summaries into the store's lists. Return the slots whose sums are short."""
        whole, short = self._disk.area(SUMMARIES).get(SUMMARIES), set[int]()
        if whole is not None:
            self._generation = self._load_entry(whole, short)
        for _, entry in self._disk.area(JOURNAL).walk(first=1):
            if generation_of(entry) != self._generation:
                break
            self._load_entry(entry, short)
            self._entries += 1
            self._bytes += len(entry)
        return short

    def _load_entry(self, data: bytes, short: set[int]) -> int:
        columns = unpacked(data)
        for slot, total, newest in zip(columns.slots, columns.sums, columns.newests, strict=True):
            self._sums[slot], self.newests[slot] = total, max(newest, self.newests[slot])
        short.difference_update(columns.slots)
        short.update(columns.short)
        counts = (columns.recounted, columns.sizes, columns.dead, columns.volatile, columns.with_dead_cells)
        for slot, size, dead, volatile, has_dead_cells in zip(*counts, strict=True):
            self.counted[slot].size, self.counted[slot].volatile = size, volatile
            self._dead[slot] = dead
            (self.with_dead_cells.add if has_dead_cells else self.with_dead_cells.discard)(slot)
        return columns.generation

    def touch(self, slots: Iterable[int]) -> None:
        """Note that these slots may have changed."""
        self.touched.update(slots)
        self.recounted.update(slots)

    def put_into(self, batch: WriteBatch) -> None:
        """Add the changes to a batch."""
        if not self.touched:
            return
        generation, entries = self._generation, self._entries
        if entries == _ENTRIES_MAX or self._bytes > _BYTES_MAX or len(self.touched) > _WHOLE_FROM:
            self._put_whole(batch)
            return
        slots = list(self.touched)
        newest = max(map(self.newests.__getitem__, slots))
        entry = self.summaries(generation, slots, [newest], list(self.recounted))
        batch.put(JOURNAL + entries.to_bytes(2), entry)
        self._pending = (generation, entries + 1, self._bytes + len(entry))

    def _put_whole(self, batch: WriteBatch) -> None:
        used = [slot for slot, kept in enumerate(self.counted) if kept.size or self.newests[slot]]
        generation, newests = self._generation + 1, [self.newests[slot] for slot in used]
        batch.put(SUMMARIES, self.summaries(generation, used, newests, used))
        self._pending = (generation, 0, 0)

    def committed(self) -> None:
        """Note that the batch was written."""
        if self._pending is not None:
            self._generation, self._entries, self._bytes = self._pending
            self._pending = None
            self.touched.clear()
            self.recounted.clear()

    def close(self) -> None:
        """Write everything with the last commit, so that the next start has no journal to read."""
        if self._entries:
            self._entries = _ENTRIES_MAX
            self.touched.add(0)
