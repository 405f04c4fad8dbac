"""The memory engine: a dictionary of records for each slot, or the native core's table.

The garbage collector does not track the records, which are tuples of simple values. After `freeze`, it does
not scan the slots' dictionaries either.
"""

import gc
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from attrs import define, field

from trio_dynomite.commands.keyspace import Chance
from trio_dynomite.data.databases import HIDDEN
from trio_dynomite.data.record import EXPIRES, VALUE, Record, has_body
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.model import ENGINES, Capabilities
from trio_dynomite.native import why_missing
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.expiry_index import ExpiryIndex
from trio_dynomite.storage.in_core import BodiesInCore
from trio_dynomite.storage.listing import Tally
from trio_dynomite.storage.sizes import weight
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.usage import Usage

if TYPE_CHECKING:
    from trio_dynomite.native.expiry import Calendar

_STRING, _DATED_STRING = 72, 122
"""What the core's table adds to a key and its value, on average (`_count` in `native/records.pyx`)."""


@define(repr=False)
class MemoryStore(Store):
    """The records of one node in memory. Only a snapshot outlives the process."""

    capabilities: ClassVar[Capabilities] = ENGINES["memory"]
    records: list[dict[bytes, Record]] = field(init=False)
    expiry_index: ExpiryIndex = field(factory=ExpiryIndex)

    def __attrs_post_init__(self) -> None:
        super().__attrs_post_init__()
        self.records = [{} for _ in range(SLOTS)]

    def weight_of(self, key: bytes, record: Record) -> int:
        """Return about the bytes with which `usage` counts a record that has a value."""
        return weight(key, record)

    def freeze(self) -> None:
        """Hide the slots' dictionaries from the garbage collector.

        Python tracks an empty dictionary only after an object that can have references was put into it, and
        would then scan it forever. So each one is tracked first, then frozen with everything else."""
        empty = [slot.get(b"") for slot in self.records]
        for slot in self.records:
            slot[b""] = []  # type: ignore[assignment]
        gc.collect()
        gc.freeze()
        for slot, record in zip(self.records, empty, strict=True):
            del slot[b""]
            if record is not None:
                slot[b""] = record


@define(repr=False)
class NativeStore(BodiesInCore, MemoryStore):
    """The same with the native core's table: a third of the memory, and no object for each record."""

    _calendar: Calendar = field(init=False)
    _free_flushed: Callable[[], bool] = field(init=False)

    def __attrs_post_init__(self) -> None:
        super().__attrs_post_init__()
        from trio_dynomite.native.expiry import Calendar  # compiled, or not
        from trio_dynomite.native.records import Slot, free_flushed

        self._make_table()
        self.records = [Slot(self._table, slot) for slot in range(SLOTS)]
        self.expiry_index = self._calendar = Calendar(self.strings, self.slot_of)
        self._free_flushed = free_flushed

    def set(self, slot: int, key: bytes, new: Record, before: int | None = None) -> None:
        """As in `Store`. A new body is copied into the core's containers."""
        super().set(slot, key, self._bodies.adopted(new), before)

    def weight_of(self, key: bytes, record: Record) -> int:
        """As in `MemoryStore`."""
        if has_body(record):
            return weight(key, record)
        return (_DATED_STRING if record[EXPIRES] else _STRING) + len(key) + len(record[VALUE])

    def record_count(self, first: int, last: int) -> int:
        """As in `Store`."""
        return self._table.record_count(first, last)

    def filled(self, slots: Sequence[int]) -> list[int]:
        """As in `Store`."""
        return self._table.filled(slots)

    def commit(self) -> None:
        """Free a part of the large bodies and huge slots that were deleted."""
        self._bodies.free_garbage()
        self._free_flushed()

    def keys(self, slot: int) -> Iterator[bytes]:
        """As in `Store`. Copying those of a huge slot would take too long."""
        records: Any = self.records[slot]
        keys: Iterable[bytes] = records.keys_in_steps() if self.is_huge(slot) else records
        return iter(keys)

    def encode_page(self, slot: int, room: int) -> tuple[list[bytes], Iterable[bytes]]:
        """Return a snapshot's page with the usual records of a slot, and its other keys."""
        from trio_dynomite.native.pages import encode_page  # compiled, or not

        return encode_page(self.strings, slot, room)

    def load_page(self, slot: int, page: list[bytes]) -> list[bytes]:
        """Store the usual records of a snapshot's page, and return a page with the others."""
        from trio_dynomite.native.pages import load_page  # compiled, or not

        if self.usage is not None:  # the core learns of it only when it serves
            return page
        newest, rest = load_page(self.strings, slot, page)
        self.newest = max(self.newest, newest)
        return rest

    def new_usage(self, clock: HybridClock, rng: Chance) -> Usage:
        """As in `Store`."""
        from trio_dynomite.native import usage  # compiled, or not

        return usage.Usage(self._table, clock, rng)

    def collect_plain(self, slots: list[int], horizon: int) -> tuple[int, list[int]]:
        """As in `Store`. The core does not say which keys it removes, and a recount must know them."""
        recount = self.watched.recount
        left = [recount.slot] if recount is not None and recount.slot in slots else []
        slots = [slot for slot in slots if slot not in left] if left else slots
        gone, rest = self._table.collect(slots, horizon, self.horizons, self.with_dead_cells)
        return gone, rest + left

    def strip_expired(self, now_ms: int, strings_max: int, others_max: int) -> tuple[int, list[bytes]]:
        """As in `Store`."""
        if not strings_max:
            return super().strip_expired(now_ms, 0, others_max)
        return self._calendar.strip(self, now_ms, strings_max, others_max)

    def _rebuild(self, slot: int, flush_stamp: int) -> None:
        self._table.drop_older(slot, flush_stamp)
        super()._rebuild(slot, flush_stamp)

    def marked(self, slot: int) -> list[bytes]:
        """Return the names in a slot that may contain a database."""
        return self._table.marked(slot)

    def tally(self, slots: Sequence[int], now_ms: int) -> Mapping[int, Tally]:
        """Count the keys of each numbered database in some slots."""
        return {number: one for number, one in self._table.tally(slots, now_ms).items() if number < HIDDEN}

    def freeze(self) -> None:
        """Hide all objects from the garbage collector: those that exist now will live long."""
        gc.collect()
        gc.freeze()


def memory_store(slot_of: Callable[[bytes], int]) -> MemoryStore:
    """Make a store in memory, with the native core's table if possible."""
    return MemoryStore(slot_of) if why_missing() else NativeStore(slot_of)
