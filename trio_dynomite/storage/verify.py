"""Check that the digests, which are updated at every write, still match the records.

One slot at a time is recomputed, and corrected if it differs. Otherwise replicas would compare that slot key
by key forever. A difference means a bug or faulty memory.
"""

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.record import COUNTS, Record
from trio_dynomite.storage.store import Store

_ELEMENTS_MAX = 1000
_RECORDS_A_SEEK = 10
"""Finding a slot on disk costs as much as reading this many records."""


def verify(store: Store, slot: int) -> bool:
    """Recompute a slot's digest sum. Return whether it was right, and correct it if not.

    The sums of large collections are not checked."""
    records = store.records[slot]
    wrong = [(key, record) for key, record in records.items() if not _is_sound(record)]
    for key, record in wrong:
        records[key] = record  # with the sum that is right now
    counted = total, dead = store.counted(slot)
    is_right = (total - store.sums[slot]) & SUM_MASK == 0 and dead == store.dead[slot]
    if not is_right:
        store.set_counted(slot, counted)
    return is_right and not wrong


def complete_sums(store: Store, records_max: int) -> None:
    """Recompute short sums, slot by slot, until about `records_max` records were read."""
    while store.short_sums and records_max > 0:
        slot = store.short_sums.pop()
        store.set_counted(slot, store.counted(slot))
        records_max -= len(store.records[slot]) + _RECORDS_A_SEEK


def _is_sound(record: Record) -> bool:
    """Whether the digest sum of a small collection is right; it is corrected if not."""
    body = record[COUNTS]
    return not isinstance(body, Cells) or len(body.cells) > _ELEMENTS_MAX or body.verify()
