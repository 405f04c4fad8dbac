"""The RocksDB store: records on disk, and some figures of each slot in memory.

Besides the records, the bodies, the journal, the tallies and the calendar, the database has these keys:

    "F", first slot, last slot (2 bytes each) → the timestamp of the newest flush of just those slots
    "C", slot → its GC horizon
    "D" → empty; present if any name contains a database
    "H" → empty; present if any name is hidden
    "I" → the identity of the node that owns the data
    "L" → the libraries of functions
    "M" → the data format and the partitioner
    "P" → the members of its cluster
    "U" → the keys of its uncommitted writes
    "W", … → the deferred pages

A start reads the journal, the tallies, the flush timestamps and the GC horizons, whatever the number of
records. The data survives the end of the process in every case. `syncing.py` describes which writes survive a
loss of power.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from typing import ClassVar

from attrs import define, field

from trio_dynomite.data.databases import MARK, is_hidden
from trio_dynomite.data.record import STAMP, VALUE, Record
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.data.uses import Uses
from trio_dynomite.errors import ConfigError, ConfigProblem, NoRoomError, UnreadableError
from trio_dynomite.model import ENGINES, Capabilities
from trio_dynomite.native.tree import free_garbage
from trio_dynomite.storage.contract import KEYS_A_STEP, SLOTS
from trio_dynomite.storage.in_core import InCore
from trio_dynomite.storage.listing import Tally
from trio_dynomite.storage.metadata import Item
from trio_dynomite.storage.rocksdb.bodies import used_of
from trio_dynomite.storage.rocksdb.calendar import DiskExpiryIndex
from trio_dynomite.storage.rocksdb.containers import bodies_of
from trio_dynomite.storage.rocksdb.disk import Area, Disk, Range
from trio_dynomite.storage.rocksdb.fetching import Fetcher, Used
from trio_dynomite.storage.rocksdb.figures import Syncs, figures
from trio_dynomite.storage.rocksdb.journal import Journal
from trio_dynomite.storage.rocksdb.opening import ALWAYS, NEVER, Tuning, open_database
from trio_dynomite.storage.rocksdb.packing import Packing
from trio_dynomite.storage.rocksdb.records import CACHE_BYTES, HEADS, Book, Slot
from trio_dynomite.storage.rocksdb.upgrade import upgrade_first, upgrade_second
from trio_dynomite.storage.tombstones import has_garbage
from trio_dynomite.storage.watched import Recounting
from trio_dynomite.wording import quoted_text, reason_of

_FLUSH_STAMPS, _HORIZONS, _DATABASES, ORIGIN, _HIDDEN = b"F", b"C", b"D", b"M", b"H"
_METADATA = {Item.IDENTITY: b"I", Item.MEMBERS: b"P", Item.LIBRARIES: b"L", Item.UNCOMMITTED: b"U"}
FORMAT = 6
_LOOK_EVERY_S = 0.5
_STALL_MAX_S = 0.01
"""For so long, RocksDB may delay a turn."""
_REOPENING_TAKES = 80 << 20
"""Bytes that reopening a database needs, since it writes its log into tables."""
_OPENED_MAX = 4 * KEYS_A_STEP
"""A slot with more records is not read ahead, since no step uses all of it."""
_FULL = "No space left"


@define(repr=False)
class RocksStore(InCore):
    """The records of one node in a RocksDB. The core's table is their cache. Not safe across threads."""

    capabilities: ClassVar[Capabilities] = ENGINES["rocksdb"]
    fetches: ClassVar[bool] = True
    walks_on_disk: ClassVar[bool] = True
    disk: Disk = field(kw_only=True)
    room: Callable[[], int] = field(kw_only=True)
    """Returns the free bytes on the disk."""
    reserve: int = field(kw_only=True)
    """Bytes that should stay free: compaction and reopening need room."""
    cache_bytes: int = field(default=CACHE_BYTES, kw_only=True)
    """The memory for recently used records."""
    syncs: Syncs = field(factory=Syncs)
    sync_now: Callable[[], None] = field(init=False)
    """Syncs all commits, and waits for that (`syncing.py`)."""
    _syncs_in_turn: bool = False
    _has_more: bool = True
    """Whether the next commit has work even if nothing has changed."""
    _look_s: float = 0.0
    _has_hidden: bool = False
    _has_numbered: bool = False
    _congested_s: float = inf
    """When the present congestion was first seen."""
    _looked_at: int = 0
    """The last commit after which congestion was checked."""
    _refused_at: int = -1
    """The last commit before the newest failure that was reported."""
    _syncing_sequence: int = 0
    _synced_sequence: int = 0
    _opened: Sequence[int] = ()
    """The slots of the waiter that is being called. It waits no more."""
    records: list[Slot] = field(init=False)
    _book: Book = field(init=False)
    _calendar: DiskExpiryIndex = field(init=False)
    _journal: Journal = field(init=False)
    _flush_stamp_area: Area = field(init=False)
    _horizon_area: Area = field(init=False)

    def __attrs_post_init__(self) -> None:
        super().__attrs_post_init__()
        self._syncs_in_turn = self.keeps_every_write = self.disk.tuning.durability == ALWAYS
        self._synced_sequence = self.disk.sequence
        if damage := self.disk.opened.log_damage:
            self.start = self.start.without(f"RocksDB's log is damaged ({damage})")
        self.expiry_index = self._calendar = DiskExpiryIndex(self.disk)
        self.patches.is_on_disk = True
        self._make_table()
        self._journal = Journal(self.disk, self.sums, self.dead, self.with_dead_cells)
        packing = Packing(self._bodies)
        self._book = Book(self.disk, self._calendar, self._journal, packing, self._table, self.cache_bytes)
        self._journal.counted = self.records = [Slot(self._book, slot) for slot in range(SLOTS)]
        self._flush_stamp_area = self.disk.area(_FLUSH_STAMPS)
        for key, stamp in self._flush_stamp_area.walk():
            self._raise_flush_stamps(int.from_bytes(key[1:3]), int.from_bytes(key[3:5]), unpack(stamp))
        self._horizon_area = self.disk.area(_HORIZONS)
        for key, stamp in self._horizon_area.walk():
            super().set_horizon(int.from_bytes(key[1:]), unpack(stamp))
        self._is_numbered = self._has_numbered = self.disk.area(_DATABASES).get(_DATABASES) is not None
        short_sums = self._journal.load()
        self._book.tallies.load(self.filled(range(SLOTS)) if self._is_numbered else [])
        self._calendar.count = sum([records.volatile for records in self.records])
        self.is_restored = any(records.size for records in self.records)
        self.newest = max(*self.absent_at, *self._journal.newests)
        self._open_metadata()
        self._has_hidden = self.disk.area(_HIDDEN).get(_HIDDEN) is not None
        for slot in self.filled(range(SLOTS)) if self._has_hidden else ():
            for name in filter(is_hidden, list(self.marked(slot))):
                record = self.records[slot][name]
                self.note_marked(slot, name, record[STAMP], has_value=record[VALUE] is not None)
        for slot in sorted(short_sums):
            with self.beside_damage():
                self.set_counted(slot, self.counted(slot))

    @property
    def fetcher(self) -> Fetcher:
        """Fetches the missing records, once it has a reader."""
        return self._book.fetcher

    def when_here(self, keys: Sequence[bytes], then: Callable[[], None], uses: Uses = ()) -> bool:
        """As in `Store`."""
        if not keys:
            return True
        slot_of = self.slot_of
        names = [HEADS[slot_of(key)] + key for key in keys]
        return self._book.fetcher.when_here(names, then, partial(self._used, names, uses) if uses else None)

    def is_wary(self) -> bool:
        """As in `Store`."""
        return self._book.fetcher.wary > 0 or self.disk.has_long_order

    @property
    def is_slow(self) -> bool:
        """As in `Store`."""
        return self.is_congested or self.fetcher.ranges.is_at_work

    def _used(self, names: list[bytes], uses: Uses) -> Used:
        """Return the uses of large bodies, once the records are here."""
        large = self._book.bodies_in_containers(names)
        return used_of(large, uses) if large else []

    def when_open(self, slots: Sequence[int], then: Callable[[], None], *, is_full: bool = True) -> bool:
        """As in `Store`. `is_full` includes the first elements of large bodies."""

        def opened() -> None:
            self._opened = slots
            try:
                then()
            finally:
                self._opened = ()

        if slots == self._opened or not (filled := self.filled(slots)):
            return True
        return self.fetcher.when_read(self._ranges(filled, is_full=is_full), opened)

    def _ranges(self, slots: list[int], *, is_full: bool) -> Iterator[Range]:
        """Iterate over the ranges with the keys of these slots: one for all that are next to each other."""
        records, runs = self.records, list[list[int]]()
        for slot in sorted([slot for slot in slots if records[slot].size <= _OPENED_MAX]):
            if runs and not any(records[runs[-1][1] : slot]):
                runs[-1][1] = slot + 1
            else:
                runs.append([slot, slot + 1])
        for first, end in runs:
            yield Range(HEADS[first], HEADS[end], sum(map(len, records[first:end])))
        for first, end in runs if is_full and self._book.next_number > 1 else ():
            yield Range(bodies_of(first), bodies_of(end), KEYS_A_STEP)

    def when_collectable(self, slots: Sequence[int], horizon: int, then: Callable[[], None]) -> bool:
        """As in `Store`. Only slots with tombstones are read."""
        return self.when_open([slot for slot in slots if has_garbage(self, slot)], then)

    def _raise_flush_stamps(self, first: int, last: int, stamp: int) -> None:
        for slot in range(first, last + 1):
            self.flush_stamps[slot] = self.absent_at[slot] = max(self.flush_stamps[slot], stamp)

    def note_marked(self, slot: int, name: bytes, stamp: int, *, has_value: bool) -> None:
        """As in `Store`. The turn's commit also writes that the next start must look for hidden names."""
        super().note_marked(slot, name, stamp, has_value=has_value)
        if self.hidden.records and not self._has_hidden:
            self._has_hidden = True
            self.disk.area(_HIDDEN).put(_HIDDEN, b"")

    def marked(self, slot: int) -> Iterable[bytes]:
        """As in `Store`."""
        return self.records[slot].marked()

    def uncounted(self, slot: int) -> int:
        """As in `Store`."""
        return self.records[slot].size if slot in self._book.tallies.uncounted else 0

    def count_ahead(self, slots: range, now_ms: int) -> bool:
        """As in `Store`. An older version has left them without tallies."""
        room, some = KEYS_A_STEP, list[int]()
        for slot in filter(self.uncounted, slots if self.is_numbered else ()):
            if room <= 0:
                with suppress(UnreadableError):  # the count itself reports it
                    self.tally(some, now_ms)
                    return True
                break
            some.append(slot)
            room -= self.uncounted(slot)
        return False

    def expiring(self, slots: list[tuple[int, int]], now_ms: int) -> tuple[int, int]:
        """As in `Store`, but for all slots, and without the time that is left."""
        return len(self.expiry_index), 0

    def tally(self, slots: Sequence[int], now_ms: int) -> Mapping[int, Tally]:
        """As in `Store`. A key also counts as expiring if one of its fields does."""
        self._book.write()
        tallies = self._book.tallies
        for slot in tallies.uncounted.intersection(slots) if tallies.uncounted else ():
            tallies.count(slot, self.records[slot].items(MARK))
        return tallies.of(slots, now_ms)

    def peek(self, slot: int, name: bytes) -> Record | None:
        """As in `Store`."""
        return self._book.peek(HEADS[slot] + name)

    def follow(self, recount: Recounting | None) -> None:
        """As in `Store`. The book knows the written slots, so writes to others cost nothing."""
        self._book.recount = recount

    def catch_up(self, recount: Recounting) -> bool:
        """As in `Store`."""
        self._book.write()
        return self._book.recount is recount

    def set_horizon(self, slot: int, horizon: int) -> None:
        """As in `Store`. The turn's commit writes it."""
        super().set_horizon(slot, horizon)
        self._journal.touch((slot,))
        self._horizon_area.put(_HORIZONS + slot.to_bytes(2), pack(horizon))

    def _open_metadata(self) -> None:
        self.metadata.load({item: self.disk.area(key).get(key) or b"" for item, key in _METADATA.items()})
        self.metadata.write = self._write_metadata

    def _write_metadata(self, item: Item) -> None:
        self.disk.area(_METADATA[item]).put(_METADATA[item], self.metadata.encoded(item))

    def flush(self, first: int, last: int, stamp: int) -> None:
        """Delete everything older than `stamp` in the slots `first` to `last`, without tombstones."""
        self._commit()
        slots = self.records[first : last + 1]
        may_wipe = self.disk.error is None and all(records.newest < stamp for records in slots)
        if may_wipe and any(records.size for records in slots):
            self._wipe(first, last)
        super().flush(first, last, stamp)
        key = _FLUSH_STAMPS + first.to_bytes(2) + last.to_bytes(2)
        self._flush_stamp_area.put(key, max(self._flush_stamp_area.get(key) or b"", pack(stamp)))
        self._commit()

    def _wipe(self, first: int, last: int) -> None:
        """Delete all keys of some slots with the next commit."""
        self._book.forget()
        self.disk.wipe(HEADS[first], HEADS[last + 1])
        self.disk.wipe(bodies_of(first), bodies_of(last + 1))
        self._journal.touch(range(first, last + 1))
        self._book.tallies.wiped(range(first, last + 1))
        slots = self.records[first : last + 1]
        self._calendar.wiped(sum([records.volatile for records in slots]), self.disk)
        for records in slots:
            records.size = records.volatile = 0
        self._journal.newests[first : last + 1] = [0] * len(slots)

    def _rebuild(self, slot: int, flush_stamp: int) -> None:
        if self.records[slot].size:
            super()._rebuild(slot, flush_stamp)
        else:
            self.sums[slot] = self.dead[slot] = 0
            self.with_dead_cells.discard(slot)

    def check_again(self, key: bytes, at_ms: int) -> None:
        """As in `Store`."""
        self._calendar.add(self.slot_of(key), key, at_ms)

    def checked_expiry(self) -> None:
        """As in `Store`."""
        self._calendar.drop_taken()

    def set_counted(self, slot: int, counted: tuple[int, int]) -> None:
        """As in `Store`. The turn's commit writes it."""
        super().set_counted(slot, counted)
        self._journal.touch((slot,))

    def keep_bodies(self) -> None:
        """As in `Store`."""
        self._book.replaced = {}

    def release_bodies(self) -> None:
        """As in `Store`."""
        self._book.release_bodies()

    def restore(self, slot: int, key: bytes, record: Record, before: int) -> None:
        """As in `Store`."""
        super().restore(slot, key, record, before)
        self._book.restored(record)

    def lock_keys(self, slot: int, key: bytes, record: Record) -> Record | None:
        """As in `Store`. Nothing is written."""
        own: Record | None = self.records[slot].get(key)
        self._book.cache.keep(HEADS[slot] + key, record)
        return own

    def take_back(self, slot: int, key: bytes, own: Record | None) -> None:
        """As in `Store`."""
        self._book.cache.keep(HEADS[slot] + key, own)

    def commit(self) -> None:
        """Write the changes of the turn in one batch, and begin to fetch what it lacked."""
        book, disk = self._book, self.disk
        is_changed = book.cache.is_changed or book.journal.touched or disk.is_pending
        if is_changed or book.fetcher.is_used or self._has_more or disk.commits != self._looked_at:
            self._end_turn()
            self._has_more = bool(disk.error or disk.deferred.used or disk.kept)

    def _end_turn(self) -> None:
        self._book.fetcher.end_turn()
        self._commit(settles=bool(self.disk.deferred.used) and not self.is_congested)
        if self.disk.abandoned is not None:
            raise self.disk.abandoned
        if self._syncs_in_turn:
            self.sync_now()
        self._book.fetcher.send()
        if self.disk.deferred.used and not (self.is_congested or self.disk.error) and self.fetcher.reader:
            self.fetcher.reader.resume()  # another turn settles the next pages
        if self.disk.commits != self._looked_at:
            self._looked_at = self.disk.commits
            self.is_congested = self.is_congested or self.disk.stall_s() > _STALL_MAX_S
        if self.disk.error is not None:
            self.health.failure, self.health.has_unstored = self.disk.error, True
            if self._refused_at != self.disk.commits:
                self._refused_at = self.disk.commits
                if self.disk.is_damaged:
                    self.health.on_unreadable(UnreadableError(self.disk.error))
                self.health.on_refused()
        free_garbage()

    def is_unstored(self, keys: Sequence[bytes]) -> bool:
        """As in `Store`."""
        if not self.health.has_unstored:
            return False
        self._book.write()
        names = [HEADS[self.slot_of(key)] + key for key in keys]
        return bool(self._flush_stamp_area.pending) or not self._book.headers.pending.keys().isdisjoint(names)

    def abandon_turn(self, error: UnreadableError) -> None:
        """As in `Store`."""
        self.health.on_unreadable(error)
        self.disk.abandon(error)
        self._has_more = True

    def _commit(self, *, settles: bool = False) -> None:
        if self.disk.abandoned is not None:
            return
        if not self._has_numbered and self.is_numbered:
            self._has_numbered = True
            self.disk.area(_DATABASES).put(_DATABASES, b"")
        try:
            self._book.commit(settles=settles)
        except UnreadableError as error:
            self.abandon_turn(error)
        self.writes = self._book.writes

    @property
    def write_counter(self) -> int:
        """As in `Store`. It covers only synced writes, unless the node never syncs."""
        return self.disk.sequence if self.disk.tuning.durability == NEVER else self._synced_sequence

    def sync_each_write(self, *, is_on: bool) -> None:
        """As in `Store`."""
        self._syncs_in_turn, self._has_more = is_on, True

    def begin_sync(self) -> int | None:
        """Begin a sync. Return the newest commit, or None if that needs none."""
        commits, self._syncing_sequence = self.disk.commits, self.disk.sequence
        return None if commits == self.syncs.number or self.disk.error is not None else commits

    def synced(self, number: int, took_s: float, failure: str | None) -> None:
        """Handle the end of a sync of all commits up to this one. `failure` is the disk's error, if any."""
        if failure is not None:
            self.syncs.failed += 1
            self.health.failure = self.disk.error = f"a sync failed: {failure}"
            self.health.has_unstored = self._has_more = True
            return
        self.syncs.note(number, took_s)
        self._synced_sequence, self.disk.unsynced_bytes = self._syncing_sequence, 0

    def recover(self, now_s: float) -> None:
        """Check now and then whether the disk has room, and then write the pending changes."""
        self._has_more = True
        if self.is_congested:
            self._release_writers(now_s)
        if now_s < self._look_s:
            return
        self._look_s = now_s + _LOOK_EVERY_S
        free = self.room()
        if (
            self.disk.error is not None
            and not (self.disk.users or self.disk.pins or self.disk.is_damaged)
            and free >= max(self.reserve, _REOPENING_TAKES)
        ):
            self.disk.recover()
            self._refused_at = -1  # after a failed sync, the next refusal may come with no commit between
            self._commit()
            self.syncs.number = -1  # the earlier log is in tables, but what was pending needs a sync
        self.health.failure, self.health.has_unstored = self.disk.error, self.disk.error is not None
        if self.health.failure is None and free < self.reserve:
            self.health.failure = f"{free} bytes are free there, fewer than storage.reserve ({self.reserve})"

    def _release_writers(self, now_s: float) -> None:
        """End a congestion if RocksDB has caught up, or the writers have waited as long as it would have."""
        self._congested_s = min(self._congested_s, now_s)
        if self.disk.stall_s() <= now_s - self._congested_s + _STALL_MAX_S:
            self._congested_s = inf
            for go_on in self._end_congestion():
                with self.beside_damage():
                    go_on()

    def record_count(self, first: int, last: int) -> int:
        """As in `Store`, without a call for each slot."""
        return sum([records.size for records in self.records[first : last + 1]])

    @property
    def cached_bytes(self) -> int:
        """As in `Store`."""
        return self._book.cache.used + self.disk.cells_bytes

    @property
    def loaded_bytes(self) -> int:
        """As in `Store`."""
        return self._book.loaded_bytes

    def figures(self) -> dict[str, object]:
        """As in `Store`."""
        own = {
            "rocksdb_records_bytes": self.cached_bytes,
            "rocksdb_records_fetched": self.fetcher.fetched,
            "rocksdb_room_bytes": max(0, self.room() - self.reserve),
            "rocksdb_deferred_bytes": self.disk.deferred.used,
        }
        return {**self.syncs.figures(self.disk.commits), **figures(self.disk), **own}

    def close(self) -> None:
        """Write everything and close the database."""
        self.fetcher.ranges.stop()
        while self.disk.deferred.used and self.disk.error is None:
            self._commit(settles=True)
        self._journal.close()
        self._commit()
        self.disk.close()
        if self.disk.error is None:
            self._synced_sequence = self.disk.sequence


def open_store(
    path: str,
    slot_of: Callable[[bytes], int],
    partitioner: str,
    room: Callable[[], int] = lambda: 1 << 40,
    reserve: int = 0,
    tuning: Tuning | None = None,
    *,
    cache_bytes: int = CACHE_BYTES,
) -> RocksStore:
    """Open the store in the directory `path`, or make it. `room` returns the free bytes on the disk.

    Raises ConfigError if the data is damaged, or of another version or `partitioner`, or the directory cannot
    be used; NoRoomError if the disk is full."""
    tuning = Tuning() if tuning is None else tuning
    try:
        opened = open_database(path, tuning)
    except Exception as why:
        if _FULL in str(why):
            raise NoRoomError(f"{path} cannot be opened: {why}") from why
        raise ConfigError(path, (ConfigProblem("storage.path", f"cannot be opened: {why}"),)) from why
    try:
        disk = Disk(opened, tuning)
    except UnreadableError as why:
        opened.database.close()
        raise _damaged(path, why) from why
    _claim(disk, path, partitioner)
    try:
        return RocksStore(slot_of, disk=disk, room=room, reserve=reserve, cache_bytes=cache_bytes)
    except Exception as why:
        disk.close()
        raise _damaged(path, why) from why


def _damaged(path: str, why: Exception) -> ConfigError:
    problem = f"is damaged: {reason_of(why)}; move it away, and the node copies its data from the others"
    return ConfigError(path, (ConfigProblem("storage.path", problem),))


def _claim(disk: Disk, path: str, partitioner: str) -> None:
    """Check that the data has a known format and this `partitioner`. Older formats are upgraded.

    From the third on, each only adds forms of values, so just the number changes."""
    formats = [f"{at} {partitioner}".encode() for at in range(1, FORMAT + 1)]
    first, second, *_, mine = formats
    origin = disk.area(ORIGIN)
    theirs = origin.get(ORIGIN)
    if theirs is not None and theirs not in formats:
        disk.close()
        problem = f"holds data of format and partitioner {quoted_text(theirs)}, not {quoted_text(mine)}"
        raise ConfigError(path, (ConfigProblem("storage.path", problem),))
    if theirs == first:
        upgrade_first(disk)
    if theirs == second:
        upgrade_second(disk)
    if theirs != mine:
        origin.put(ORIGIN, mine)
        disk.commit()
