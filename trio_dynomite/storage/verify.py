"""Check that the digests, which are updated at every write, still match the records.

One slot at a time is recomputed, and corrected if it differs. Otherwise replicas would compare that slot key
by key forever. A difference means a bug or faulty memory.
"""

from collections.abc import Callable

from attrs import define, field

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.record import COUNTS, VALUE, digest
from trio_dynomite.storage.contract import hash_of
from trio_dynomite.storage.store import Store

_RECORDS_MAX, _ELEMENTS_MAX = 20_000, 1000
"""Larger slots and collections are not checked, because that would pause the node."""
_RECORDS_A_SEEK = 10
"""Finding a slot on disk costs as much as reading this many records."""
_RECORDS_A_SECOND = 1000
"""The records and elements that are read from a disk, on average."""


@define(eq=False)
class Verifier:
    """Checks the slots of one store in turn. On disk, only those that have changed since their last check:
    RocksDB has checksums for the others."""

    store: Store
    slot: int = 0
    """The next slot."""
    _next_s: float = 0.0
    _checked: dict[int, int] = field(factory=dict)
    """For slots on disk, the sum at their last check."""

    def step(self, now_s: float) -> int | None:
        """Check the next slot, if that is due. Return its number if it had to be corrected."""
        store, slot = self.store, self.slot
        if store.capabilities.is_remote or now_s < self._next_s:
            return None  # a remote store would have to load everything again and again
        self.slot = (slot + 1) % len(store.sums)
        if not 0 < len(store.records[slot]) <= _RECORDS_MAX or self._checked.get(slot) == store.sums[slot]:
            return None
        read: list[int] = []
        is_right = verify(store, slot, read.append)
        if store.capabilities.is_on_disk:
            self._checked[slot], self._next_s = store.sums[slot], now_s + sum(read) / _RECORDS_A_SECOND
        return None if is_right else slot


def verify(store: Store, slot: int, on_read: Callable[[int], None] = lambda count: None) -> bool:
    """Recompute a slot's digest sum. Return whether it was right, and correct it if not.

    `on_read` is called with the number of records and elements that were read."""
    wrong, total, dead, read = [], 0, 0, 0
    for key, record in store.walk(slot):
        body = record[COUNTS]
        if isinstance(body, Cells) and len(body.cells) <= _ELEMENTS_MAX:
            read += len(body.cells)
            if not body.verify():
                wrong.append((key, record))
        total += hash_of(key) * digest(record)
        dead += record[VALUE] is None
        read += 1
    for key, record in wrong:
        store.records[slot][key] = record  # with the sum that is right now
    is_right = (total - store.sums[slot]) & SUM_MASK == 0 and dead == store.dead[slot]
    if not is_right:
        store.set_counted(slot, (total, dead))
    on_read(read)
    return is_right and not wrong


def complete_sums(store: Store, records_max: int) -> None:
    """Recompute short sums, slot by slot, until about `records_max` records were read."""
    while store.short_sums and records_max > 0:
        slot = store.short_sums.pop()
        store.set_counted(slot, store.counted(slot))
        records_max -= len(store.records[slot]) + _RECORDS_A_SEEK
