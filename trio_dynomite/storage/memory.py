"""Records in memory: the engine of that name, and a plain store for copies that are made and dropped."""

import gc
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar

from attrs import define, field

from trio_dynomite.commands.keyspace import Chance
from trio_dynomite.data.databases import HIDDEN
from trio_dynomite.data.record import EXPIRES, VALUE, Record, has_body
from trio_dynomite.data.sizes import weight
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.model import ENGINES, Capabilities
from trio_dynomite.native.expiry import Calendar
from trio_dynomite.native.pages import encode_page, load_page
from trio_dynomite.native.records import Slot, free_flushed
from trio_dynomite.native.tree import free_garbage
from trio_dynomite.native.usage import Usage
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.expiry_index import ExpiryIndex
from trio_dynomite.storage.in_core import InCore
from trio_dynomite.storage.listing import Tally
from trio_dynomite.storage.store import Store

_STRING, _DATED_STRING = 72, 122
"""What the core's table adds to a key and its value, on average (`_count` in `native/records.pyx`)."""


@define(repr=False)
class MemoryStore(Store):
    """Records in a dictionary for each slot. No node keeps its keys so."""

    capabilities: ClassVar[Capabilities] = ENGINES["memory"]
    evicts: ClassVar[bool] = True
    copy_max: ClassVar[int] = 50_000_000
    records: list[dict[bytes, Record]] = field(init=False)
    expiry_index: ExpiryIndex = field(factory=ExpiryIndex)

    def __attrs_post_init__(self) -> None:
        super().__attrs_post_init__()
        self.records = [{} for _ in range(SLOTS)]


@define(repr=False)
class NativeStore(InCore, MemoryStore):
    """The records of one node in the native core's table. Only a snapshot outlives the process."""

    _calendar: Calendar = field(init=False)

    def __attrs_post_init__(self) -> None:
        super().__attrs_post_init__()

        self._make_table()
        self.records = [Slot(self._table, slot) for slot in range(SLOTS)]
        self.expiry_index = self._calendar = Calendar(self.strings, self.slot_of)

    def set(self, slot: int, key: bytes, new: Record, before: int | None = None) -> None:
        """As in `Store`. A new body is copied into the core's containers."""
        super().set(slot, key, self._bodies.adopted(new), before)

    def weight_of(self, key: bytes, record: Record) -> int:
        """Return about the bytes with which `usage` counts a record that has a value."""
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
        free_garbage()
        free_flushed()

    def keys(self, slot: int) -> Iterator[bytes]:
        """As in `Store`. Copying those of a huge slot would take too long."""
        records: Any = self.records[slot]
        keys: Iterable[bytes] = records.keys_in_steps() if self.is_huge(slot) else records
        return iter(keys)

    def encode_page(self, slot: int, room: int) -> tuple[list[bytes], Iterable[bytes]]:
        """Return a snapshot's page with the usual records of a slot, and its other keys."""
        return encode_page(self.strings, slot, room)

    def load_page(self, slot: int, page: list[bytes]) -> list[bytes]:
        """Store the usual records of a snapshot's page, and return a page with the others."""
        if self.usage is not None:  # the core learns of it only when it serves
            return page
        newest, rest = load_page(self.strings, slot, page)
        self.newest = max(self.newest, newest)
        return rest

    def new_usage(self, clock: HybridClock, rng: Chance) -> Usage:
        """Make an object for `usage`."""
        return Usage(self._table, clock, rng)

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
