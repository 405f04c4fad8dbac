"""A remote store whose server can list its keys, so replicas can be compared and keys be listed.

The sums and counts of every slot are kept here, as in any store. At the start they are made from the heads of
all keys. To read a whole slot, its listing is fetched first, and its records if they are needed. After a
flush, a slot is listed, older keys are deleted on the server, and the rest is counted again.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import ClassVar

from attrs import define, field

from trio_dynomite.data.cells import Cells, PythonCells
from trio_dynomite.data.databases import MARK
from trio_dynomite.data.effect import Flat, keys_in
from trio_dynomite.data.record import ABSENT, COUNTS, EXPIRES, VALUE, Record, tombstone
from trio_dynomite.data.stamp import milliseconds, pack, unpack
from trio_dynomite.model import ENGINES, Capabilities
from trio_dynomite.native.server_cache import ServerCache
from trio_dynomite.native.tree import free_garbage
from trio_dynomite.storage.contract import SLOTS, SLOTS_OPEN, hash_of
from trio_dynomite.storage.gate import AfterCommit
from trio_dynomite.storage.in_core import InCore
from trio_dynomite.storage.metadata import Item
from trio_dynomite.storage.remote.batched import FLUSH_STAMP, TRIAL, UNCOMMITTED, BatchedStore, Parcel
from trio_dynomite.storage.remote.cache import Cache, Entry
from trio_dynomite.storage.remote.calendar import ServerCalendar
from trio_dynomite.storage.remote.driver import WRITE_COUNTER, Head, Reply, Was
from trio_dynomite.storage.remote.slots import NO_KEYS, Look, counted_as
from trio_dynomite.storage.remote.split import Home, SplitCache, SplitSlot
from trio_dynomite.storage.store import Store

_METADATA = {Item.IDENTITY: b"I", Item.MEMBERS: b"N", Item.LIBRARIES: b"L", Item.UNCOMMITTED: UNCOMMITTED}
_HORIZON = b"C"
_SERVER_RUN = b"S"
_APPENDFSYNC = "appendfsync"
PARTITIONER = b"P"
SKEW_MS = 5000
"""A value that is gone so shortly before its time has expired, by the server's clock."""
_CACHE_BYTES_A_DATE = 2048
"""The calendar in memory has one key for so many bytes of the cache. That takes a tenth as much."""
_SLOTS_A_ROUND = 1024
"""So many are listed together at the start. The server holds their replies in memory."""
_SLOTS_COLLECTED = 128
"""A step takes several turns, and must keep up with a cache that makes tombstones in each."""
_STRINGS = ("get", "strlen", "getrange")
_COLLECTIONS = ("llen", "lindex", "lrange", "scard", "sismember", "smismember", "zcard", "zrank", "zrevrank")
PASSED = frozenset((*_STRINGS, *_COLLECTIONS))
"""Reads that the server may answer: their replies are bulk strings, integers, arrays of those, or null."""


@define(repr=False)
class ListedStore(InCore, BatchedStore):
    """The records of one node, on a server that can list them."""

    capabilities: ClassVar[Capabilities] = ENGINES["redis"]
    records: list[SplitSlot] = field(init=False)
    cache: SplitCache = field(init=False)
    expiry_index: ServerCalendar = field(init=False)
    passed: int = 0
    """Number of commands that the server answered itself."""
    module_commands: frozenset[str] = frozenset()
    """Names of the commands of the server's modules."""
    server_run: bytes = b""
    """The run of an external server. Another run may have begun from files that lack the last writes."""
    _is_connected: bool = field(default=False, init=False)
    _parameters: dict[str, object] = field(factory=dict, init=False)
    """What a managed server is told at the start of each session."""
    _syncs: int = field(default=0, init=False)
    """How many calls of `sync` need `appendfsync always` now."""
    partitioner: bytes = b""
    """The fingerprint of the partitioner by whose slots the server has the heads."""
    _waiting: dict[int, list[Look]] = field(factory=dict)
    """Slots whose listing was requested."""
    _authors: set[int] = field(factory=set)
    _has_listed: bool = False
    """Whether that happened since `_note_unsent`."""
    _open: set[int] = field(factory=set)
    """Slots that are being read at this moment."""
    _is_full: bool = False
    """Whether their records are being read, too."""
    _unwiped: dict[int, None] = field(factory=dict)
    """Slots in which the server may still have flushed keys."""
    _evicted: set[bytes] = field(factory=set)
    """Keys whose head was found without its value. The session ends soon after the first."""

    def __attrs_post_init__(self) -> None:
        keys_max = self.cache_bytes // _CACHE_BYTES_A_DATE
        self.expiry_index = ServerCalendar(self.driver, self.ask, self.room, keys_max)
        if self.room is not None:
            self.room.on_lost = self._note_loss
        self.metadata.write = self._write_metadata
        super().__attrs_post_init__()

    def _count_in(self, slot: int, key: bytes, entry: Entry) -> None:
        """Count a key without a head at its first change, which takes the old record off the figures."""
        record, digest_, entry.uncounted = entry.record, entry.uncounted or 0, None
        if record is not None:  # else it was flushed
            self.records[slot].size += 1
            self.sums[slot] += hash_of(key) * digest_
            self._date(slot, record, 1)
            self._plan(slot, key, record)

    # The records in the core's table (`split.py`)

    def _make_cache(self) -> SplitCache:
        self._make_table()
        self.cache = cache = SplitCache(self.cache_bytes, slot_of=self.slot_of, entry_of=self.driver.entry_of)
        passed = frozenset([name.encode() for name in PASSED - {"get"}])
        cache.in_core = ServerCache(self._table, self, self._home_of, passed)
        return cache

    def _make_slots(self) -> list[SplitSlot]:
        slots = [SplitSlot(self.cache, self.driver.check, self._count_in, slot) for slot in range(SLOTS)]
        for slot in slots:
            slot.in_core = self.cache.in_core
        self.cache.in_core.count_in(slots)
        return slots

    def _home_of(self, key: bytes) -> Home:
        """Return where a key is that the table does not have."""
        cache = self.cache
        if key in cache.young or (key not in cache.locked and Cache.find(cache, key) is not None):
            return Home.IN_MEMORY
        return Home.ON_SERVER if self._needs_no_read(key) else Home.AWAITED

    def missing_in(self, effects: Flat) -> list[bytes]:
        """As in `Store`: all keys or none, so that none leaves the cache while the others are fetched."""
        return keys_in(effects) if super().missing_in(effects) else []

    def set(self, slot: int, key: bytes, new: Record, before: int | None = None) -> None:
        """As in `Store`. New cells are copied into the core's containers."""
        super().set(slot, key, self._adopted(new), before)

    def _adopted(self, record: Record) -> Record:
        return self._bodies.adopted(record) if type(record[COUNTS]) is PythonCells else record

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

    # Start of a session

    def begin(self, then: Callable[[], None]) -> None:
        """Read what the server has, and call `then`."""
        self._is_connected = True
        self._configure({})
        if self.room is not None:
            self.ask(self.room.forcing_request(), self.room.note_forcing)
        self.ask(self.driver.notes(), self.driver.noted, partial(self._begin, then))

    def sync_each_write(self, *, is_on: bool) -> None:
        """As in `Store`. The server gets the request before all later writes."""
        self._configure({_APPENDFSYNC: "always" if is_on else "everysec"})

    def limit_server(self, limit: int, policy: str, parameters: Mapping[str, object]) -> None:
        """As in `Store`."""
        if self.room is not None:
            self.room.manage(limit, policy)
        self._configure(parameters)

    def _configure(self, changed: Mapping[str, object]) -> None:
        self._parameters |= changed
        if self._is_connected and self._parameters:
            now = self._parameters | ({_APPENDFSYNC: "always"} if self._syncs else {})
            self.ask(self.driver.configuring(now), self.driver.check_configuring)

    def has_file(self, *, appendfsync: str) -> None:
        """Note that the server is managed, and has an append-only file."""
        self._parameters[_APPENDFSYNC], self.sync = appendfsync, self._sync

    def _sync(self, then: Callable[[str | None], None]) -> None:
        """Redis has no command for that. With `appendfsync always`, it syncs before it confirms a write."""

        def write() -> None:
            self._syncs += 1
            self._configure({})
            request, _ = self._forced(self.driver.note(TRIAL, b""), 1)
            self.ask(request, self.driver.done, end, end)

        def end(failure: str | None) -> None:
            self._syncs -= 1
            if not self._syncs:
                self._configure({})
            then(failure)

        AfterCommit(self.gate.made, write).release(self.gate)

    def _begin(self, then: Callable[[], None], notes: dict[bytes, bytes]) -> None:
        self.metadata.load({item: notes.get(name, b"") for item, name in _METADATA.items()})
        has_restarted = notes.get(_SERVER_RUN, self.server_run) != self.server_run
        self.start = self.start.on_server(int(notes.get(WRITE_COUNTER, 0)), has_restarted=has_restarted)
        if self.room is not None:
            self.room.write_counter.value = int(notes.get(WRITE_COUNTER, 0))
        # GC horizons that were written after another program's flush would make the lost keys look deleted.
        was_flushed = self.start.may_lack_writes and not self.metadata.identity
        for name, value in notes.items():
            if name[:1] == _HORIZON and not was_flushed:
                Store.set_horizon(self, int.from_bytes(name[1:]), unpack(value))
            elif name[:1] == FLUSH_STAMP:
                for slot in range(int.from_bytes(name[1:3]), int.from_bytes(name[3:]) + 1):
                    self.flush_stamps[slot] = max(self.flush_stamps[slot], unpack(value))
        for slot, pair in enumerate(zip(self.flush_stamps, self.horizons, strict=True)):
            self.absent_at[slot] = max(pair)
        self.expiry_index.begin()
        self._count_from(0, then)

    def _count_from(self, first: int, then: Callable[[], None]) -> None:
        """Count some slots. First learn the room for the calendar, once the last session's is freed."""
        room = self.room

        def measured(_: None) -> None:
            go_on = self._count_from if room is not None and room.is_freeing else self._list_from
            go_on(first, then)

        if room is None:
            measured(None)
        else:
            self.ask(room.request_now(), room.received, measured)

    def _list_from(self, first: int, then: Callable[[], None]) -> None:
        for slot in range(first, min(first + _SLOTS_A_ROUND, SLOTS)):
            self.ask(self.driver.heads(slot), self.driver.listed, partial(self._count, slot, then))

    def _count(self, slot: int, then: Callable[[], None], heads: dict[bytes, Head]) -> None:
        """Take the heads of a slot."""
        self._add(slot, heads)
        self.expiry_index.send()
        flush_stamp = self.flush_stamps[slot]
        if flush_stamp and any(head.reset <= flush_stamp for head in heads.values()):
            self._rebuild(slot, flush_stamp)
        if slot + 1 == SLOTS:
            self.is_restored = self.knows_any
            self.newest = max(self.newest, *self.absent_at)
            then()
        elif not (slot + 1) % _SLOTS_A_ROUND:
            self._count_from(slot + 1, then)

    def _add(self, slot: int, heads: dict[bytes, Head]) -> None:
        records = self.records[slot]
        records.size = len(heads)
        self._authors.update([head.author for head in islice(heads.values(), 1)])
        for key, head in heads.items():
            if key >= MARK:
                is_live = head.kind is not None and head.newest >= self.flush_stamps[slot]
                self.note_marked(slot, key, head.newest, has_value=is_live)
            self.sums[slot] += hash_of(key) * head.digest
            self.dead[slot] += head.kind is None
            self._count_expiry(slot, head.expires_ms if head.kind else 0, 1)
            self.newest = max(self.newest, head.newest)
            for due_ms in (head.expires_ms if head.kind else 0, head.due_ms):
                if due_ms:
                    self.expiry_index.plan(key, due_ms)
            if head.has_dead:
                self.with_dead_cells.add(slot)

    def listed_authors(self) -> Iterable[int]:
        """As in `Store`."""
        return self._authors

    @property
    def knows_any(self) -> bool:
        """Whether any key is known."""
        return any([records.size for records in self.records])

    # Looking at whole slots

    def is_open(self, slots: Iterable[int], *, is_full: bool = True) -> bool:
        """As in `Store`."""
        return (self._is_full or not is_full) and self._open.issuperset(slots)

    def when_open(self, slots: Sequence[int], then: Callable[[], None], *, is_full: bool = True) -> bool:
        """As in `Store`."""
        if self.is_open(slots, is_full=is_full):
            return True
        self.look(slots, then, is_full=is_full)
        return False

    def when_collectable(self, slots: Sequence[int], horizon: int, then: Callable[[], None]) -> bool:
        """As in `Store`. Reading the other records would count as their use, and displace the cache."""
        if self.is_open(slots):
            return True
        self.look(slots, then, is_full=False, horizon=horizon)
        return False

    def slots_to_collect(self, most: int) -> int:
        """As in `Store`."""
        return min(most, _SLOTS_COLLECTED)

    def walk_garbage(self, slot: int, horizon: int) -> Iterable[tuple[bytes, Record]]:
        """As in `Store`."""
        return self.found(slot, self._with_garbage(slot, horizon))

    def _with_garbage(self, slot: int, horizon: int) -> list[bytes]:
        until_ms, heads = milliseconds(horizon), self.heads(slot).items()
        return [
            key for key, one in heads if one.kind is None or one.has_dead or 0 < one.expires_ms <= until_ms
        ]

    def slots_at_once(self, most: int) -> int:
        """As in `Store`."""
        return min(most, SLOTS_OPEN)

    def look(
        self, slots: Iterable[int], then: Callable[[], None], *, is_full: bool, horizon: int = 0
    ) -> None:
        """Call `then` in a later turn, when these slots can be read."""
        look = Look(list(slots), then, is_full, horizon)
        for slot in look.slots:
            records = self.records[slot]
            records.users += 1
            if not records.size and slot not in self._waiting:
                records.heads = {}
            if records.heads is None:
                look.left += 1
                self._list(slot, look)
        if not look.left:
            self._ready(look)

    def _list(self, slot: int, look: Look) -> None:
        waiting = self._waiting.get(slot)
        if waiting is not None:
            waiting.append(look)
            return
        self._waiting[slot] = [look]
        if not self._has_listed:  # a peer may drop the keys that a listing lacks
            self._check_write_counter()
        self.records[slot].changes, self._has_listed = {}, True
        listed = self._taking(self.records[slot].size, partial(self._listed, slot))
        self.ask(self.driver.heads(slot), self.driver.listed, listed)

    def _note_unsent(self) -> None:
        """Add to the listings that were just requested what reaches the server after them."""
        has_listed, self._has_listed = self._has_listed, False
        for key in self._unsent() if has_listed else ():
            records = self.records[self.slot_of(key)]
            if records.changes is not None:
                records.note(key, records.get(key))

    def _unsent(self) -> list[bytes]:
        return [*self.cache.busy, *self.cache.in_core.unsent()]

    def _listed(self, slot: int, heads: dict[bytes, Head]) -> None:
        self._note_unsent()
        self.records[slot].listed(heads, self.flush_stamps[slot])
        for look in self._waiting.pop(slot):
            look.left -= 1
            if not look.left:
                self._ready(look)

    def _ready(self, look: Look) -> None:
        """Check whether the records are there, too: all listings have arrived."""
        if look.is_full or look.horizon:
            needed = self.heads if look.is_full else partial(self._with_garbage, horizon=look.horizon)
            keys = [key for slot in look.slots for key in needed(slot)]
            fresh = [key for key in keys if key not in look.pinned and self.cache.has(key)]
            self.pin(fresh)
            look.pinned.update(fresh)
            missing = self.missing(keys)
            if missing:
                self.fetch(missing, lambda: self._ready(look))
                return
        before, was_full = self._open, self._is_full
        self._open, self._is_full = set(look.slots), look.is_full
        look.then()
        self._open, self._is_full = before, was_full
        self._close(look)

    def _close(self, look: Look) -> None:
        self.unpin(look.pinned)
        for slot in look.slots:
            records = self.records[slot]
            records.users -= 1
            if not records.users:
                records.heads, records.flushed = None, NO_KEYS

    def heads(self, slot: int) -> dict[bytes, Head]:
        """Return the heads of all keys in an open slot."""
        return self.records[slot].heads or {}

    def _reconcile(self, key: bytes, entry: Entry, found: Entry) -> None:
        """As in `RemoteStore`, and counted."""
        slot, before = self.slot_of(key), counted_as(entry.record)
        self._date(slot, entry.record or ABSENT, -1)
        super()._reconcile(key, entry, found)
        self._date(slot, entry.record or ABSENT, 1)
        self._plan(slot, key, entry.record or ABSENT)
        after = counted_as(entry.record)
        self.records[slot].size += after[0] - before[0]
        self.dead[slot] += after[1] - before[1]
        self.sums[slot] += hash_of(key) * (after[2] - before[2])

    def _vanished(self, key: bytes, entry: Entry) -> None:
        """As in `RemoteStore`. An evicted key is forgotten, so that it is copied from other replicas."""
        head: Head = entry.vanished
        slot, left, entry.vanished = self.slot_of(key), entry.record, None
        if head.newest < self.flush_stamps[slot]:  # it is not counted any more
            return
        entry.record, entry.held = (head.reset, b"", 0, head.expires_ms, None), None  # as it is counted
        self.set(slot, key, left or tombstone(head.newest), head.digest)
        if left is None or head.expires_ms > self.now_ms() + SKEW_MS:
            self.forget(slot, key)
            if self.may_forget:
                self._evicted.add(key)
        else:
            self.on_expired("expired", key, head.expires_ms)

    def _note_loss(self) -> None:
        self.may_forget = self.has_peers

    def is_lost(self, key: bytes) -> bool:
        """As in `Store`. A policy that may take the heads of a slot leaves no trace of its keys."""
        if not self.may_forget or self.room is None or (entry := self.cache.find(key)) is None:
            return False
        record, may_take_any = entry.record, not self.room.only_volatile
        if record is None:
            return not entry.is_blind and (may_take_any or key in self._evicted)
        if record[VALUE] is None:
            return record[EXPIRES] > self.now_ms()
        return entry.is_partial and not entry.is_dirty and (may_take_any or record[EXPIRES] > 0)

    def drop_leftovers(self, key: bytes) -> None:
        """Delete the cells or groups of a fetched key that has no record, since the server evicted that."""
        entry = self.cache.find(key)
        if entry is not None and entry.record is None and key not in self.cache.busy:
            entry.held = None  # so the write replaces everything
            self.cache.changed(key, entry)

    # Without a look at what there is

    def may_overwrite(self, key: bytes) -> bool:
        """Whether a plain string may replace a value that was not read. If so, an entry is prepared."""
        if not self._needs_no_read(key):
            return False
        self.cache.young[key] = Entry(None, is_blind=True)
        return True

    def _needs_no_read(self, key: bytes) -> bool:
        return self.on_new is None and key not in self._wanted and self.driver.refusal(key) is None

    def overwritten(self, key: bytes) -> None:
        """Go on after the write was made or refused."""
        entry = self.cache.young[key]
        if entry.is_dirty:
            self.cache.keep(key, entry)
        else:
            del self.cache.young[key]

    def _overwrote(self, before: Sequence[Was]) -> None:
        """Count the records that were overwritten without reading."""
        for key, stamp, digest_, is_dead, expires_ms in before:
            slot = self.slot_of(key)
            if stamp >= self.flush_stamps[slot]:  # else it was not counted any more
                self.records[slot].size -= 1
                self.sums[slot] -= hash_of(key) * digest_
                self.dead[slot] -= is_dead
                self._count_expiry(slot, 0 if is_dead else expires_ms, -1)

    def may_pass(self, key: bytes) -> bool:
        """Whether the server would answer a read of this uncached key as this node does."""
        slot = self.slot_of(key)
        return key not in self._wanted and slot not in self._waiting and slot not in self._unwiped

    def is_awaited(self, key: bytes) -> bool:
        """Whether a key is being fetched, or is locked."""
        return key in self._wanted

    def listings(self, keys: Iterable[bytes]) -> list[int]:
        """Return the slots of these keys that are being listed, in which the server may have flushed keys."""
        return [slot for slot in set(map(self.slot_of, keys)) if slot in self._waiting]

    def pass_on(self, args: list[bytes], on_reply: Callable[[Reply], None]) -> None:
        """Let the server answer a command that only reads."""
        self.passed += 1
        self.connection.send(self.driver.command(args), on_reply)

    # What is written beside the records

    def set_horizon(self, slot: int, horizon: int) -> None:
        """As in `Store`; stored ahead of the removals, it would make deleted keys valid after a crash."""
        super().set_horizon(slot, horizon)
        self._bound_notes[_HORIZON + slot.to_bytes(2)] = lambda: pack(self.horizons[slot])

    def _write_metadata(self, item: Item) -> None:
        if item is Item.UNCOMMITTED:
            # They go with the records, or an uncommitted tail could end before its writes are rolled back.
            # They are encoded only then, since many turns may wait for one sending.
            self._bound_notes[UNCOMMITTED] = self.metadata.uncommitted
        else:
            self._notes[_METADATA[item]] = self.metadata.encoded(item)
        if item is Item.IDENTITY:  # not before the identity, which says if data is behind
            self._notes[_SERVER_RUN] = self.server_run

    def keep_partitioner(self) -> None:
        """As in `Store`. Not before: a start with a wrong setting must not mark an older version's data."""
        self._notes[PARTITIONER] = self.partitioner

    def flush(self, first: int, last: int, stamp: int) -> None:
        """As in `Store`; the server keeps it, too."""
        for slot, former in enumerate(self.flush_stamps[first : last + 1], first):
            for key in self.cache.in_core.cut(slot, stamp) if stamp > former else ():
                self.cache.find(key)
        super().flush(first, last, stamp)
        # Not lower, should an older flush have come late.
        flush_stamp = min(self.flush_stamps[first : last + 1])
        self._notes[FLUSH_STAMP + first.to_bytes(2) + last.to_bytes(2)] = pack(flush_stamp)

    def is_unstored(self, keys: Sequence[bytes]) -> bool:
        """As in `Store`."""
        if not self.health.has_unstored:
            return False
        has_flush = any([name.startswith(FLUSH_STAMP) for name in (*self._notes, *self.unwritten.notes)])
        return has_flush or not set(keys).isdisjoint(self._unsent())

    def commit(self) -> None:
        """Send the changes of the turn, and free a part of the large bodies that were deleted."""
        cache = self.cache
        kept = cache.in_core.unsent() if self.unwritten.is_refusing else []
        for key in cache.in_core.take_outgrown() + kept:
            cache.find(key)
        if kept:  # they are entries now, so this only empties the list, which each turn would walk again
            cache.in_core.take()
        self._note_unsent()
        super().commit()
        self.expiry_index.send()
        free_garbage()

    def _take_notes(self, names: list[bytes]) -> list[bytes]:
        if _METADATA[Item.IDENTITY] in names:  # so every session has a write counter, even one without writes
            self._advance_write_counter()
        return super()._take_notes(names)

    def _rebuild(self, slot: int, flush_stamp: int) -> None:
        self.sums[slot] = self.dead[slot] = self.dated[slot] = self.dates[slot] = 0
        if self.records[slot].size:
            self.look([slot], lambda: self._delete_flushed(slot), is_full=False)

    def _delete_flushed(self, slot: int) -> None:
        """Delete on the server what is older than the last flush, and count the rest."""
        records = self.records[slot]
        records.set_aside(self.flush_stamps[slot])
        flushed, records.flushed = records.flushed.difference(records.heads or ()), NO_KEYS
        for key in flushed:
            self.expiry_index.discard(key)
        if not records.heads:
            self._wipe(slot, len(flushed))
            self._recount(slot)
            return
        for key in flushed:
            if self.cache.find(key) is None:
                self.cache.keep(key, Entry(None))
            entry = self.cache.find(key)
            assert entry is not None
            entry.record = None
            self.cache.changed(key, entry)
        self.look([slot], lambda: self._rewrite(slot), is_full=True)

    def _wipe(self, slot: int, count: int) -> None:
        self._unwiped[slot] = None
        wiped = partial(self._unwiped.pop, slot, None)
        replied = self._reader(self.driver.done, lambda _: wiped(), partial(self._not_wiped, slot))
        self.connection.send(self.driver.wipe(slot), self._taking(count, replied))

    def _not_wiped(self, slot: int, why: str) -> None:
        self._unwiped[slot] = None  # an earlier wipe may have ended meanwhile
        self._not_taken([], [], why)

    def _accepted(self) -> None:
        super()._accepted()
        for slot in list(self._unwiped):
            self.records[slot].size += 1  # so that it is looked at; it is counted then
            self._rebuild(slot, self.flush_stamps[slot])

    def _rewrite(self, slot: int) -> None:
        """Write what the flush has left of records that are partly older."""
        heads = self.heads(slot)
        for key in list(heads):
            entry = self.cache.find(key)
            assert entry is not None
            self.cache.changed(key, entry)
            if entry.record is None:
                del heads[key]
        self._recount(slot)

    def _recount(self, slot: int) -> None:
        records = self.records[slot]
        records.size = len(self.heads(slot))
        self.sums[slot], self.dead[slot] = self.counted(slot)
        self._date_again(slot, records.values())

    # As in `Store`

    def digests(self, slot: int) -> Iterator[tuple[bytes, int]]:
        """As in `Store`, of an open slot."""
        return ((key, head.digest) for key, head in list(self.heads(slot).items()))

    def numbered(self, slot: int) -> Iterator[tuple[bytes, str, int]]:
        """As in `Store`, of an open slot."""
        for key, head in list(self.heads(slot).items()):
            if key >= MARK and head.kind is not None:
                yield key, head.kind, head.expires_ms

    def kind_at(self, slot: int, name: bytes, now_ms: int) -> str | None:
        """As in `Store`, if the slot is open or the record was fetched."""
        heads = self.records[slot].heads
        if heads is None:
            return super().kind_at(slot, name, now_ms)
        head = heads.get(name)
        return None if head is None or 0 < head.expires_ms <= now_ms else head.kind
