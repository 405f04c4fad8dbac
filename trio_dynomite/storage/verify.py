"""Check that the digests, which are updated at every write, still match the records.

One slot at a time is recomputed, and corrected if it differs. Otherwise replicas would compare that slot key
by key forever. A difference means a bug or faulty memory.
"""

from collections.abc import Iterable, Iterator
from itertools import islice

from attrs import define, field

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.record import COUNTS, VALUE, Record, digest
from trio_dynomite.storage.contract import KEYS_A_STEP, hash_of
from trio_dynomite.storage.store import Store

_ELEMENTS_MAX = 1000
"""Larger collections are not checked, because that would pause the node."""
_RECORDS_A_SEEK = 10
"""Finding a slot on disk costs as much as reading this many records."""
_RECORDS_A_SECOND = 1000
"""The records and elements that are read from a disk, on average."""


@define(eq=False)
class Check:
    """The check of one slot. That of a huge slot takes steps, and ends without a result if the slot changes
    in between."""

    store: Store
    slot: int
    is_right: bool = True
    read: int = 0
    """The number of records and elements that the last step has read."""
    _keys: Iterator[bytes] | None = None
    _stored: tuple[int, int] = (0, 0)
    """What the store said of the slot at the first step."""
    _total: int = 0
    _dead: int = 0

    def step(self) -> bool:
        """Check some records, and correct what is wrong. Return whether the check is over."""
        store, slot = self.store, self.slot
        stored, self.read = (store.sums[slot], store.dead[slot]), 0
        if self._keys is None and store.is_huge(slot):
            self._keys, self._stored = store.keys(slot), stored
        if self._keys is None:
            self._count(store.walk(slot))
        elif stored != self._stored:
            return True
        elif keys := list(islice(self._keys, KEYS_A_STEP // 4)):
            self._count(store.found(slot, keys))
            return False
        if (self._total - stored[0]) & SUM_MASK or self._dead != stored[1]:
            store.set_counted(slot, (self._total, self._dead))
            self.is_right = False
        return True

    def _count(self, records: Iterable[tuple[bytes, Record]]) -> None:
        wrong = []
        for key, record in records:
            body = record[COUNTS]
            if isinstance(body, Cells) and len(body.cells) <= _ELEMENTS_MAX:
                self.read += len(body.cells)
                if not body.verify():
                    wrong.append((key, record))
            self._total += hash_of(key) * digest(record)
            self._dead += record[VALUE] is None
            self.read += 1
        for key, record in wrong:
            self.store.records[self.slot][key] = record  # with the sum that is right now
            self.is_right = False


@define(eq=False)
class Verifier:
    """Checks the slots of one store in turn. On disk, only those that have changed since their last check:
    RocksDB has checksums for the others."""

    store: Store
    slot: int = 0
    """The next slot."""
    _check: Check | None = None
    _next_s: float = 0.0
    _checked: dict[int, int] = field(factory=dict)
    """For slots on disk, the sum at their last check."""

    def step(self, now_s: float) -> int | None:
        """Take the next step, if that is due. Return the number of a slot that had to be corrected."""
        store, slot = self.store, self.slot
        if store.capabilities.is_remote or now_s < self._next_s:
            return None  # a remote store would have to load everything again and again
        if self._check is None:
            self.slot = (slot + 1) % len(store.sums)
            if not len(store.records[slot]) or self._checked.get(slot) == store.sums[slot]:
                return None
        check = self._check or Check(store, slot)
        self._check = None
        with store.beside_damage():
            self._check = None if check.step() else check
        if store.capabilities.is_on_disk:
            self._checked[check.slot] = store.sums[check.slot]
            self._next_s = now_s + check.read / _RECORDS_A_SECOND
        return None if self._check or check.is_right else check.slot


def verify(store: Store, slot: int) -> bool:
    """Recompute a slot's digest sum in one turn. Return whether it was right, and correct it if not."""
    check = Check(store, slot)
    while not check.step():
        pass
    return check.is_right


def complete_sums(store: Store, records_max: int) -> None:
    """Recompute short sums, slot by slot, until about `records_max` records were read."""
    while store.short_sums and records_max > 0:
        slot = store.short_sums.pop()
        store.set_counted(slot, store.counted(slot))
        records_max -= len(store.records[slot]) + _RECORDS_A_SEEK
