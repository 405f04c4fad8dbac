"""How many slots one page of a sync or a comparison covers.

A storage server tells the size of records only by sending them, so few of its slots are read together. But a
round trip to another datacenter is worth a full page. There, the slots are doubled while they are light.
"""

from collections.abc import Callable, Iterable, Iterator

from attrs import frozen

from trio_dynomite.data.sizes import weight_of_any
from trio_dynomite.protocol.frames import PAGE_BYTES
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.store import Store


@frozen
class PageSlots:
    """Opens the first of some slots."""

    store: Store
    wanted: Callable[[], Iterable[int]]
    records_max: int
    is_far: bool
    is_full: bool = True
    """As in `Store.when_open`."""

    def open(self, then: Callable[[list[int]], None]) -> None:
        """Call `then` with the slots when they can be read, now or in a later turn."""
        self._open(self.store.slots_at_once(SLOTS), then)

    def _open(self, count: int, then: Callable[[list[int]], None]) -> None:
        store, slots = self.store, self._first(count)
        may_grow = self.is_far and not store.divides and len(self._first(count + 1)) > len(slots)

        def opened() -> None:
            weights = (weight_of_any(key, record) for slot in slots for key, record in store.walk(slot))
            if may_grow and 2 * sum(weights) <= PAGE_BYTES:
                self._open(2 * count, then)
            else:
                then(slots)

        if store.when_open(slots, opened, is_full=self.is_full or may_grow):
            opened()

    def _first(self, count: int) -> list[int]:
        return self.store.leading(self._until_filled(count), self.records_max)

    def _until_filled(self, count: int) -> Iterator[int]:
        """Iterate until so many slots have had records. Empty ones cost nothing here."""
        for slot in self.wanted():
            yield slot
            if not (count := count - bool(len(self.store.records[slot]))):
                return
