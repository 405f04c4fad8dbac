"""Weigh the keys of a store on request. Without `maxmemory`, writes do not pay for a count (`usage.py`).

Each request weighs a bounded number of keys, in the slots that have waited longest. So the result is exact
for a small store. In a large one, the other slots count with the mean size that their keys had last time.
"""

from itertools import islice

from attrs import define, field

from trio_dynomite.data.record import VALUE
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.memory import NativeStore

_AT_ONCE = 2000


@define(eq=False)
class Scale:
    """Remembers what it has weighed of one store."""

    _means: dict[int, float] = field(factory=dict)
    """For each slot, the mean bytes of a key."""
    _next: int = 0

    def weigh(self, store: NativeStore) -> int:
        """Return the bytes of the keys with a value."""
        filled = [*store.filled(range(self._next, SLOTS)), *store.filled(range(self._next))]
        means, left = self._means, _AT_ONCE
        for slot in filled:
            if left <= 0:
                self._next = slot
                break
            found = [(key, store.get(slot, key)) for key in islice(store.keys(slot), _AT_ONCE)]
            if sizes := [store.weight_of(key, record) for key, record in found if record[VALUE] is not None]:
                means[slot] = sum(sizes) / len(sizes)
            left -= len(found)
        usual = sum(means.values()) / max(1, len(means))
        records, dead = store.records, store.dead
        return int(sum([(len(records[slot]) - dead[slot]) * means.get(slot, usual) for slot in filled]))
