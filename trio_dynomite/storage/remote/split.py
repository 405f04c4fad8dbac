"""The cache of a listed store. The native core's table has most of its records.

A cached key is in one place. It is in the table if both its record and the server's version are a short
string, a tombstone, nothing, or a hash, set or sorted set that takes a small part of the cache. Such a key
needs no `Entry`, and its writes need not wait for each other. Each replaces the whole, or names the version
that it builds on, so the server refuses it if it has refused the one before. `SplitCache.find` gives the key
an entry, for whatever else is done to it, and the key returns when the server has confirmed such a record.

Each turn's changes in the table are a numbered **sending**, which goes with the turn's entries.
"""

from collections.abc import Callable
from enum import IntEnum
from typing import Any

from attrs import define, field

from trio_dynomite.data.record import Record
from trio_dynomite.native.server_cache import ServerCache
from trio_dynomite.storage.remote.batched import Parcel
from trio_dynomite.storage.remote.cache import Cache, Entry
from trio_dynomite.storage.remote.slots import ListedSlot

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
