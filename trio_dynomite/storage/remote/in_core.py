"""A listed store with the native core, whose table has the short strings of the cache.

A cached key is in one place. It is in the table if both its record and the server's version are a string, a
tombstone or nothing. Then any write replaces the whole, so the key needs no `Entry`, and its writes need not
wait for each other. `SplitCache.find` gives it one, for whatever else is done to it, and the key returns when
the server has confirmed such a record again.

Each turn's changes in the table are a numbered **sending**, which goes with the turn's entries.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import IntEnum
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.data.effect import Flat
from trio_dynomite.data.record import Record
from trio_dynomite.native import why_missing
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.in_core import InCore
from trio_dynomite.storage.remote.batched import Parcel
from trio_dynomite.storage.remote.cache import Cache, Entry
from trio_dynomite.storage.remote.listed import PASSED, ListedStore
from trio_dynomite.storage.remote.slots import ListedSlot

if TYPE_CHECKING:
    from trio_dynomite.native.short_strings import ShortStrings

_ELSEWHERE: Any = object()


class Home(IntEnum):
    """Where the record of a key is, as `native/short_strings.pxd` numbers it."""

    IN_MEMORY = 0
    ON_SERVER = 1
    """It may be overwritten without reading."""
    AWAITED = 2
    """It must be fetched, whatever is done to it."""


@define(eq=False)
class SplitCache(Cache):
    """The entries of a store, and its short strings."""

    slot_of: Callable[[bytes], int] = field(kw_only=True)
    entry_of: Callable[[Record | None], Entry] = field(kw_only=True)
    strings: ShortStrings = field(init=False)
    sendings: dict[int, Parcel] = field(factory=dict)
    """The last parcel of each unanswered sending."""

    def has(self, key: bytes) -> bool:
        """As in `Cache`."""
        return Cache.find(self, key) is not None or self.strings.has(self.slot_of(key), key)

    def find(self, key: bytes) -> Entry | None:
        """As in `Cache`. A short string leaves the table."""
        entry = Cache.find(self, key)
        if entry is not None or (state := self.strings.remove(self.slot_of(key), key)) is None:
            return entry
        record, is_changed, is_blind, sending = state
        if sending is not None:
            # The server may refuse that write, so the next one waits for its reply, and replaces everything.
            entry = Entry(record, is_sent=True, is_blind=is_blind)
            self.sendings[sending].entries.append((key, entry))
        else:
            entry = self.entry_of(None if is_changed else record)
            entry.record, entry.is_blind = record, is_blind
        self.keep(key, entry)
        if is_changed or sending is not None:
            self.changed(key, entry)
        return entry

    def clear(self) -> None:
        """As in `Cache`."""
        Cache.clear(self)
        self.strings.clear()

    def end_turn(self) -> None:
        """Drop what is too much. Entries and short strings each get half, and what the others leave."""
        strings, half = self.strings, self.bytes_max // 2
        self.age(max(self.bytes_max - strings.used, half))
        strings.bytes_max = max(self.bytes_max - self.weight - self.old_weight, half)
        strings.trim()


class SplitSlot(ListedSlot):
    """Implements `contract.Records` for one slot."""

    __slots__ = ("strings",)
    strings: ShortStrings

    def _record(self, key: bytes) -> Record | None:
        record: Record | None = self.strings.get(self.number, key, _ELSEWHERE)
        return self._entry(key).record if record is _ELSEWHERE else record

    def __setitem__(self, key: bytes, record: Record) -> None:
        if not self.strings.put(self.number, key, record):
            ListedSlot.__setitem__(self, key, record)

    def __delitem__(self, key: bytes) -> None:
        if not self.strings.put(self.number, key, None):
            ListedSlot.__delitem__(self, key)


@define(repr=False)
class NativeListedStore(InCore, ListedStore):
    """The records of one node, on a server that can list them, with the native core."""

    cache: SplitCache = field(init=False)

    def _make_cache(self) -> SplitCache:
        from trio_dynomite.native.short_strings import ShortStrings  # compiled, or not

        self._make_table()
        self.cache = cache = SplitCache(self.cache_bytes, slot_of=self.slot_of, entry_of=self.driver.entry_of)
        passed = frozenset([name.encode() for name in PASSED - {"get"}])
        cache.strings = ShortStrings(self._table, self, self._home_of, passed)
        return cache

    def _make_slots(self) -> list[ListedSlot]:
        slots = [SplitSlot(self.cache, self.driver.check, self.sums, slot) for slot in range(SLOTS)]
        for slot in slots:
            slot.strings = self.cache.strings
        self.cache.strings.count_in(slots)
        return [*slots]

    def _home_of(self, key: bytes) -> Home:
        """Return where a key is that the table does not have."""
        cache = self.cache
        if key in cache.young or (key not in cache.locked and Cache.find(cache, key) is not None):
            return Home.IN_MEMORY
        return Home.ON_SERVER if self._needs_no_read(key) else Home.AWAITED

    def missing_in(self, effects: Flat) -> list[bytes]:
        """As in `Store`: all keys or none, so that none leaves the cache while the others are fetched."""
        return ListedStore.missing_in(self, effects) if super().missing_in(effects) else []

    def _keep_string(self, key: bytes, record: Record | None) -> None:
        if not self.cache.strings.keep(self.slot_of(key), key, record):
            super()._keep_string(key, record)

    def _idle(self, key: bytes, entry: Entry) -> None:
        """As in `RemoteStore`. A short string returns to the table."""
        super()._idle(key, entry)
        is_needed = key in self._wanted or entry.uncounted is not None
        if not is_needed and self.cache.strings.keep(self.slot_of(key), key, entry.record):
            self.cache.drop(key)

    def _unsent(self) -> list[bytes]:
        return super()._unsent() + self.cache.strings.unsent()

    def flush(self, first: int, last: int, stamp: int) -> None:
        """As in `Store`."""
        for slot, floor in enumerate(self.floors[first : last + 1], first):
            for key in self.cache.strings.cut(slot, stamp) if stamp > floor else ():
                self.cache.find(key)
        super().flush(first, last, stamp)

    def _begin_sending(self) -> None:
        """Put the changed short strings into parcels. The last one stays open for the turn's entries."""
        cache = self.cache
        for key in cache.strings.take_outgrown() + (cache.strings.unsent() if self.unwritten.keeps else []):
            cache.find(key)
        number, changes = cache.strings.take()
        if not changes:
            return
        commit, at = self._new_commit(0), 0
        while at < len(changes):
            self._send_parcel()
            parcel = self._parcel = Parcel(self.driver.bundle(), commits=[commit])
            parcel.strings = changes[at : at + parcel.bundle.room]
            parcel.bundle.add_strings(parcel.strings)
            at += len(parcel.strings)
            commit.left += 1
        parcel.sending, cache.sendings[number] = number, parcel

    def _answered(self, parcel: Parcel, *, is_refused: bool) -> None:
        cache = self.cache
        for key, slot, *_ in parcel.strings if is_refused else ():
            entry = cache.find(key)
            assert entry is not None, "a key stays until its sending is answered"
            self.unwritten.entries[key] = entry
            self.records[slot].note(key, entry.record)  # a listing that follows will lack it
        if parcel.sending is not None:
            cache.strings.answer(parcel.sending)
            del cache.sendings[parcel.sending]


def listed_store_class(*, has_core: bool = True) -> type[ListedStore]:
    """Return the class with the native core if that is compiled, and `has_core`."""
    return NativeListedStore if has_core and not why_missing() else ListedStore
