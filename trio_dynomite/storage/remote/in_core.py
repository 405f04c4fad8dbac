"""A listed store with the native core, whose table has most records of the cache.

A cached key is in one place. It is in the table if both its record and the server's version are a short
string, a tombstone, nothing, or a hash, set or sorted set that takes a small part of the cache. Such a key
needs no `Entry`, and its writes need not wait for each other. Each replaces the whole, or names the version
that it builds on, so the server refuses it if it has refused the one before. `SplitCache.find` gives the key
an entry, for whatever else is done to it, and the key returns when the server has confirmed such a record.

Each turn's changes in the table are a numbered **sending**, which goes with the turn's entries.
"""

from collections.abc import Callable, Sequence
from enum import IntEnum
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.data.cells import Cells, PythonCells
from trio_dynomite.data.effect import Flat
from trio_dynomite.data.record import COUNTS, Record
from trio_dynomite.native import why_missing
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.in_core import BodiesInCore
from trio_dynomite.storage.remote.batched import Parcel
from trio_dynomite.storage.remote.cache import Cache, Entry
from trio_dynomite.storage.remote.listed import PASSED, ListedStore
from trio_dynomite.storage.remote.slots import ListedSlot

if TYPE_CHECKING:
    from trio_dynomite.native.server_cache import ServerCache

_ELSEWHERE: Any = object()


class Home(IntEnum):
    """Where the record of a key is, as `native/server_cache.pxd` numbers it."""

    IN_MEMORY = 0
    ON_SERVER = 1
    """It may be overwritten without reading."""
    AWAITED = 2
    """It must be fetched, whatever is done to it."""


@define(eq=False)
class SplitCache(Cache):
    """The entries of a store, and its records in the core's table."""

    slot_of: Callable[[bytes], int] = field(kw_only=True)
    entry_of: Callable[[Record | None], Entry] = field(kw_only=True)
    in_core: ServerCache = field(init=False)
    sendings: dict[int, Parcel] = field(factory=dict)
    """The last parcel of each unanswered sending."""

    def has(self, key: bytes) -> bool:
        """As in `Cache`."""
        return Cache.find(self, key) is not None or self.in_core.has(self.slot_of(key), key)

    def find(self, key: bytes) -> Entry | None:
        """As in `Cache`. A record leaves the table."""
        entry = Cache.find(self, key)
        if entry is not None or (state := self.in_core.remove(self.slot_of(key), key)) is None:
            return entry
        (_, _, record, is_blind, has_cells), is_changed, sending = state
        entry = self.entry_of(None if is_changed and not has_cells else record)
        entry.record, entry.is_blind = record, is_blind
        if sending is not None or (has_cells and (is_changed or record is None)):
            entry.held = None  # so its next write replaces everything
        if sending is not None:  # the server may refuse that write, so the next one waits for its reply
            entry.is_sent = True
            self.sendings[sending].entries.append((key, entry))
        self.keep(key, entry)
        if is_changed or sending is not None:
            self.changed(key, entry)
        return entry

    def take_use(self, key: bytes) -> bool:
        """As in `Cache`."""
        return Cache.take_use(self, key) or self.in_core.take_use(self.slot_of(key), key)

    def clear(self) -> None:
        """As in `Cache`."""
        Cache.clear(self)
        self.in_core.clear()

    def end_turn(self) -> None:
        """Drop what is too much. Entries and the table each get half, and what the other leaves."""
        in_core, half = self.in_core, self.bytes_max // 2
        self.age(max(self.bytes_max - in_core.used, half))
        in_core.bytes_max = max(self.bytes_max - self.weight - self.old_weight, half)
        in_core.trim()


class SplitSlot(ListedSlot):
    """Implements `contract.Records` for one slot."""

    __slots__ = ("in_core",)
    in_core: ServerCache

    def _record(self, key: bytes) -> Record | None:
        record: Record | None = self.in_core.get(self.number, key, _ELSEWHERE)
        return self._entry(key).record if record is _ELSEWHERE else record

    def __setitem__(self, key: bytes, record: Record) -> None:
        if not self.in_core.put(self.number, key, record):
            ListedSlot.__setitem__(self, key, record)

    def __delitem__(self, key: bytes) -> None:
        if not self.in_core.put(self.number, key, None):
            ListedSlot.__delitem__(self, key)


@define(repr=False)
class NativeListedStore(BodiesInCore, ListedStore):
    """The records of one node, on a server that can list them, with the native core."""

    cache: SplitCache = field(init=False)

    def _make_cache(self) -> SplitCache:
        from trio_dynomite.native.server_cache import ServerCache  # compiled, or not

        self._make_table()
        self.cache = cache = SplitCache(self.cache_bytes, slot_of=self.slot_of, entry_of=self.driver.entry_of)
        passed = frozenset([name.encode() for name in PASSED - {"get"}])
        cache.in_core = ServerCache(self._table, self, self._home_of, passed)
        return cache

    def _make_slots(self) -> list[ListedSlot]:
        slots = [SplitSlot(self.cache, self.driver.check, self._count_in, slot) for slot in range(SLOTS)]
        for slot in slots:
            slot.in_core = self.cache.in_core
        self.cache.in_core.count_in(slots)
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

    def set(self, slot: int, key: bytes, new: Record, before: int | None = None) -> None:
        """As in `Store`. New cells are copied into the core's containers."""
        super().set(slot, key, self._adopted(new), before)

    def _adopted(self, record: Record) -> Record:
        return self._bodies.adopted(record) if type(record[COUNTS]) is PythonCells else record

    def commit(self) -> None:
        """As in `ListedStore`. Also free a part of the large bodies that were deleted."""
        cache = self.cache
        kept = cache.in_core.unsent() if self.unwritten.is_refusing else []
        for key in cache.in_core.take_outgrown() + kept:
            cache.find(key)
        if kept:  # they are entries now, so this only empties the list, which each turn would walk again
            cache.in_core.take()
        super().commit()
        self._bodies.free_garbage()

    def _keep(self, key: bytes, found: Entry) -> None:
        if found.record is not None and isinstance(found.record[COUNTS], Cells):
            found.record = self._adopted(found.record)
            is_counted = found.uncounted is None and found.vanished is None
            if (
                is_counted
                and not found.is_partial
                and self.cache.in_core.keep(self.slot_of(key), key, found.record)
            ):
                return
        super()._keep(key, found)

    def _keep_string(self, key: bytes, record: Record | None) -> None:
        if not self.cache.in_core.keep(self.slot_of(key), key, record):
            super()._keep_string(key, record)

    def _idle(self, key: bytes, entry: Entry) -> None:
        """As in `RemoteStore`. A record that fits returns to the table."""
        super()._idle(key, entry)
        is_needed = key in self._wanted or entry.uncounted is not None
        if not is_needed and self.cache.in_core.keep(self.slot_of(key), key, entry.record):
            self.cache.drop(key)

    def _unsent(self) -> list[bytes]:
        return super()._unsent() + self.cache.in_core.unsent()

    def _has_unsent(self, keys: Sequence[bytes]) -> bool:
        return super()._has_unsent(keys) or not set(keys).isdisjoint(self.cache.in_core.unsent())

    def flush(self, first: int, last: int, stamp: int) -> None:
        """As in `Store`."""
        for slot, flush_stamp in enumerate(self.flush_stamps[first : last + 1], first):
            for key in self.cache.in_core.cut(slot, stamp) if stamp > flush_stamp else ():
                self.cache.find(key)
        super().flush(first, last, stamp)

    def _begin_sending(self) -> None:
        """Put the table's changes into parcels. The last one stays open for the turn's entries."""
        cache = self.cache
        number, changes = cache.in_core.take()
        if not changes:
            return
        commit, at = self._new_commit(0), 0
        while at < len(changes):
            if at:
                self._send_parcel()
            parcel = self._open_parcel()
            parcel.commits.append(commit)
            offered = changes[at : at + parcel.bundle.room]
            parcel.changes = offered[: parcel.bundle.add_changes(offered)]
            at += len(parcel.changes)
            commit.left += 1
        parcel.sending, cache.sendings[number] = number, parcel

    def _answered(self, parcel: Parcel, refused: Sequence[bytes] = (), *, is_full: bool = False) -> None:
        cache, unwritten = self.cache, frozenset(refused)
        for key, slot, *_ in parcel.changes if is_full or refused else ():
            if not is_full and key not in unwritten:
                continue
            entry = cache.find(key)
            assert entry is not None, "a key stays until its sending is answered"
            self.records[slot].note(key, entry.record)  # a listing that follows will lack it
            if is_full:
                self.unwritten.entries[key] = entry
            else:  # it is written again after the reply to its last sending
                entry.hold_up(set(parcel.commits))
        if parcel.sending is not None:
            cache.in_core.answer(parcel.sending)
            del cache.sendings[parcel.sending]


def listed_store_class(*, has_core: bool = True) -> type[ListedStore]:
    """Return the class with the native core if that is compiled, and `has_core`."""
    return NativeListedStore if has_core and not why_missing() else ListedStore
