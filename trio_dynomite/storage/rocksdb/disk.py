"""One RocksDB, the changes since the last commit, and walks over both.

Keys belong to areas: one for the headers of records, and one for each container of a body. Changes are
collected there, and `commit` writes all of them as one batch. So a killed process loses whole turns at the
end, never half a record. After a power loss, only what was synced is certain (`syncing.py`).

What is committed is in the database, or in the pages of `deferred.py`. `kept.py` may have a copy.

Traps of rocksdict 0.3.29: an iterator keeps the database locked after `close`, so only those of `read_ahead`
and `pinned.py` outlive a call; `set_iterate_lower_bound` sets the upper bound; each `delete_range` makes the
next read sort all of them again, so it is used for large ranges only; `items` ends at a damaged block as if
nothing followed.
"""

from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from itertools import chain, filterfalse, islice
from math import inf
from typing import Any, NamedTuple
from weakref import WeakSet

from rocksdict import ReadOptions, WriteBatch
from sortedcontainers import SortedList

from trio_dynomite.errors import NoRoomError, UnreadableError
from trio_dynomite.storage.rocksdb.deferred import (
    PAGES,
    Change,
    Changes,
    Chunk,
    Deferred,
    Pair,
    edge_after,
    merged,
)
from trio_dynomite.storage.rocksdb.draws import Draws
from trio_dynomite.storage.rocksdb.kept import Kept
from trio_dynomite.storage.rocksdb.opening import BLOCK_BYTES, Opened, Tuning, open_database
from trio_dynomite.storage.rocksdb.recent import RecentCells
from trio_dynomite.storage.rocksdb.sparse import SparseBodies

_UNKNOWN = b"?"
"""Marks a key without pending changes; compared by identity."""
_FEW = 64
"""With at most this many pending keys, a walk checks all of them."""
FIRST_CHUNK, GROWTH, CHUNK_MAX, CHUNK_BYTES = 64, 4, 2048, 4 << 20
"""A read of the database also ends with the value that reaches these bytes."""
_ENTRY_BYTES, _READ_MAX = 512, 256 << 10
"""If a walk misses RocksDB's cache, it reads so many bytes of the file for each key that it expects, up to a
limit. A slow disk takes hardly longer for that than for one block."""
_AT_HAND_MAX, _AT_HAND_BYTES = 8192, 1024
"""A turn keeps about so many of the short values that it passes. Reading one again would need the table's
filter, which a walk does not bring into the cache."""
_GET_KEYS = 4
"""A walk passes about so many keys in the time of one lookup."""
_RECENT_BYTES = 1 << 20
"""The memory for decoded cells, until a store gives them a part of its own."""
_RANGE_FROM = 1024
"""From this many keys on, a range is deleted as a range."""
_HOLLOW_FROM = 50_000
"""From this many keys on, the disk space of a deleted body is freed immediately."""
BODY_PREFIX_BYTES = 1 + 2 + 6 + 1
"""Bytes before the container's letter in the keys of a body (`containers.py`)."""


class Range(NamedTuple):
    """Up to `limit` keys from one end of lower <= key < upper."""

    lower: bytes
    upper: bytes
    limit: int
    reverse: bool = False


def are_dense(count: int, size: int) -> bool:
    """Whether so many of `size` keys are found faster by walking through all."""
    return count * _GET_KEYS > size


def options(upper: bytes, limit: int) -> ReadOptions:
    """Return the options for reading so many keys. The caller must keep `upper` while it iterates."""
    chosen = ReadOptions()
    chosen.set_iterate_upper_bound(upper)
    if limit * _ENTRY_BYTES > BLOCK_BYTES:
        chosen.set_readahead_size(min(limit * _ENTRY_BYTES, _READ_MAX))
    return chosen


class Disk:
    """The areas of a database. Making it raises UnreadableError if its pages are damaged."""

    def __init__(self, opened: Opened, tuning: Tuning) -> None:
        self.tuning, self.opened = tuning, opened
        self.database: Any = opened.database  # its own types allow more than bytes
        self.commits = 0
        """The number of commits that wrote something."""
        self.sequence: int = self.database.latest_sequence_number()
        """RocksDB's own count of all changes, over all runs."""
        self._last_bytes = 0
        self.unsynced_bytes = 0
        self.reopened = 0
        self.hollow: list[tuple[bytes, bytes]] = []
        """Large deleted ranges, whose disk space is freed by compacting them (`tidying.py`)."""
        self.users = 0
        """Threads and iterators that use the database: it must not be closed."""
        self.pins: WeakSet[Any] = WeakSet()
        """The long replies that still read from it (`pinned.py`)."""
        self.has_long_order = False
        """Whether an order was used whose ranks take many turns to count (`order.py`)."""
        self.is_paused = False
        """Whether writers should wait for a backup, whose thread sets this."""
        self.error: str | None = None
        """The error of the last commit. While it is set, nothing is committed, and changes stay pending."""
        self.abandoned: UnreadableError | None = None
        """The damage that has interrupted a change. Nothing is committed any more."""
        self._lasting: dict[bytes, Area] = {}
        """Areas that do not belong to one body."""
        self._wiped: list[tuple[bytes, bytes]] = []
        """Ranges to delete with the next commit, in which keys may be written again."""
        self.written: dict[bytes, Area] = {}
        """The areas that were written since the last commit, by prefix."""
        self.doomed: list[tuple[bytes, bytes]] = []
        """Ranges to delete with the next commit, after everything else."""
        self.gone: list[bytes] = []
        """Keys to delete with the next commit."""
        self.before_read: Callable[[], None] = lambda: None
        """Called before a turn reads from the database, which may have to wait."""
        self.at_hand: dict[bytes, bytes | None] = {}
        """Some committed values that this turn has fetched or passed, and is about to use."""
        self.recent = RecentCells(_RECENT_BYTES)
        self.sparse = SparseBodies()
        self.draws = Draws[Range]()
        self.may_be_slow: Callable[[], bool] = lambda: True
        """Whether reads have waited lately. If not, reading more of a file than one block only costs time."""
        self.kept: list[Kept] = []
        self.deferred = Deferred(tuning.many)
        self.deferred.load(page for _, page in self.area(PAGES).walk())

    @property
    def cells_bytes(self) -> int:
        """The estimated memory of the cells that are kept."""
        return self.recent.used + self.sparse.used

    def area(self, prefix: bytes) -> Area:
        """Return the area with this prefix. While it has pending changes, there is only one."""
        area = self.written.get(prefix) or self._lasting.get(prefix) or Area(self, prefix)
        if len(prefix) == 1:
            self._lasting[prefix] = area
        return area

    @property
    def is_pending(self) -> bool:
        """Whether there is anything to commit."""
        return bool(self.written or self.doomed or self._wiped or self.gone)

    @property
    def is_damaged(self) -> bool:
        """Whether `error` is damage, which reopening does not end: compaction would meet it again."""
        return self.abandoned is not None or (self.error or "").startswith("Corruption")

    def abandon(self, error: UnreadableError) -> None:
        """As `Store.abandon_turn`."""
        self.abandoned, self.error = error, str(error)

    def unreadable(self, key: bytes, why: Exception) -> UnreadableError:
        """Return the error for a failed read at `key`."""
        error = UnreadableError(str(why))
        error.is_in_body = key.startswith(b"B")
        error.is_body_changed = any([key.startswith(prefix[:-1]) for prefix in self.written if prefix[1:]])
        return error

    def commit(self, put_more: Callable[[WriteBatch], None] | None = None, *, settles: bool = False) -> bool:
        """Write all pending changes, and what `put_more` adds, as one batch. Return whether it succeeded.

        If it `settles`, the batch also has the keys of some deferred pages."""
        if self.error is not None:
            return False
        if put_more is None and not (settles or self.is_pending):
            return True
        try:
            batch = self._batch(put_more, settles)
            self._last_bytes = batch.size_in_bytes()
            self.database.write(batch)
        except Exception as why:
            self.error = str(why)
            self._hide_wiped()
            return False
        self._committed_all()
        return True

    def _committed_all(self) -> None:
        self.commits += 1
        self.unsynced_bytes += self._last_bytes
        self.sequence = self.database.latest_sequence_number()
        self.deferred.committed()
        for kept in self.kept:
            if (area := self.written.get(kept.prefix)) is not None:
                kept.written(area.pending)
        for area in self.written.values():
            area.committed()
        self.written.clear()
        self.doomed.clear()
        self._wiped.clear()
        self.gone.clear()
        self.at_hand.clear()

    def _batch(self, put_more: Callable[[WriteBatch], None] | None, settles: bool) -> WriteBatch:
        batch = WriteBatch(raw_mode=True)
        deferred = self.deferred
        for area in self.written.values():
            for lower, upper in area.cuts:
                self._delete(batch, lower, upper)
            _put_all(batch, deferred.take(area.pending) if area.prefix[1:] else area.pending)
        if put_more is not None:
            put_more(batch)
        for key in self.gone:
            self._forget(key, key + b"\0")
            del batch[key]
        for lower, upper in self.doomed + self._wiped:
            self._delete(batch, lower, upper)
        if deferred.is_in_use:
            _put_all(batch, deferred.to_write(settles=settles))
        return batch

    def _delete(self, batch: WriteBatch, lower: bytes, upper: bytes) -> None:
        self._forget(lower, upper)
        batch.delete_range(lower, upper)

    def _forget(self, lower: bytes, upper: bytes) -> None:
        self.deferred.cut(lower, upper)
        for kept in self.kept:
            kept.cut(lower, upper)

    def _hide_wiped(self) -> None:
        """Delete a range key by key, because keys in it may soon be written again."""
        for lower, upper in self._wiped:
            self.gone += [key for key, _ in self.database.items(False, lower, options(upper, CHUNK_MAX))]
        self._wiped.clear()
        for key in self.gone:
            self.area(prefix_of(key)).put(key, None)
        self.gone.clear()

    def get(self, key: bytes) -> bytes | None:
        """Return the committed value of `key`. Raises UnreadableError."""
        for kept in self.kept:
            if (value := kept.get(key, _UNKNOWN)) is not _UNKNOWN:
                return value
        if self.deferred.used and (value := self.deferred.get(key, _UNKNOWN)) is not _UNKNOWN:
            return value
        self.before_read()
        get = self.database.get
        try:
            found: bytes | None = get(key)
        except Exception as why:  # RocksDB's errors have no type of their own
            raise self.unreadable(key, why) from None
        return found

    def chunk(self, lower: bytes, upper: bytes, limit: int, reverse: bool = False) -> Chunk:
        """Return about `limit` committed pairs from one end of a range. Raises UnreadableError."""
        for kept in self.kept:
            if (chunk := kept.chunk(lower, upper, limit, reverse)) is not None:
                return chunk
        pairs, edge, size = self._stored(lower, upper, limit, reverse)
        if self.deferred.used and self.deferred.covers(lower, upper):
            lower, upper = (edge, upper) if reverse else (lower, edge)
            changes = self.deferred.changes(lower, upper, reverse=reverse)
            return merged((pairs, edge), changes, limit, reverse)
        if len(self.at_hand) < _AT_HAND_MAX:
            are_short = size < _AT_HAND_BYTES * len(pairs)
            self.at_hand.update(
                pairs if are_short else [one for one in pairs if len(one[1]) < _AT_HAND_BYTES]
            )
        return pairs, edge

    def _stored(self, lower: bytes, upper: bytes, limit: int, reverse: bool) -> tuple[list[Pair], bytes, int]:
        """Return a chunk of the database, and the bytes of its values."""
        self.before_read()
        pairs: list[Pair] = []
        cursor, size = self.database.iter(options(upper, limit if self.may_be_slow() else 0)), 0
        try:
            if reverse:
                cursor.seek_to_last()
            else:
                cursor.seek(lower)
            while (key := cursor.key()) is not None and not (reverse and key < lower):
                pairs.append((key, value := cursor.value()))
                if (size := size + len(value)) >= CHUNK_BYTES or len(pairs) == limit:
                    return pairs, edge_after(key, reverse), size
                if reverse:
                    cursor.prev()
                else:
                    cursor.next()
            cursor.status()
        except Exception as why:  # RocksDB's errors have no type of their own
            raise self.unreadable(lower, why) from None
        finally:
            del cursor  # or an exception would keep it
        return pairs, lower if reverse else upper, size

    def read_ahead(self, ranges: Iterable[Range | None], room: int) -> Generator[None]:
        """Bring up to `room` bytes of ranges into RocksDB's cache. Yield wherever it may have waited.

        None stands for a step in which `ranges` has read by itself."""
        with self.held() as database, suppress(Exception):  # their user reads again, and gets the error
            for part in ranges:
                if part is None:
                    yield
                    continue
                lower, upper, limit, reverse = part
                pairs = database.items(reverse, None if reverse else lower, options(upper, limit))
                pause_at = room
                for key, value in islice(pairs, limit):
                    room -= len(key) + len(value)
                    if room <= 0 or key < lower:
                        break
                    if room < pause_at:
                        pause_at = room - BLOCK_BYTES
                        yield
                if room <= 0:
                    return
                yield

    def stall_s(self) -> float:
        """Return for how long the next commit may have to wait for RocksDB's flushes or compactions.

        RocksDB first limits the rate of writes, by delaying each for the size of the one before. Then it
        stops them."""
        if self.error is not None:
            return 0.0
        if self.is_paused:
            return inf
        number = self.database.property_int_value
        has_no_buffer = number("rocksdb.num-immutable-mem-table") >= max(1, self.tuning.write_buffers - 1)
        if has_no_buffer or number("rocksdb.is-write-stopped"):
            return 0.0 if number("rocksdb.background-errors") else inf  # a commit must get the error
        rate: int = number("rocksdb.actual-delayed-write-rate")
        return self._last_bytes / rate if rate else 0.0

    def recover(self) -> None:
        """Reopen the database, which is necessary after a failed write. Pending changes stay pending.

        Raises NoRoomError if the disk is full again, or has lost commits; then nothing can be read either."""
        path = self.database.path()
        with suppress(Exception):  # the error that led here is known already
            self.database.close()
        try:
            self.opened = open_database(path, self.tuning)
        except Exception as why:
            self.database = _Gone(f"{path} cannot be opened again: {why}")
            raise NoRoomError(self.database.why) from why
        if self.opened.database.latest_sequence_number() < self.sequence:
            self.opened.database.close()
            self.database = _Gone(f"{path} has lost writes: check the disk, and start the node again")
            raise NoRoomError(self.database.why)
        self.database = self.opened.database
        self.error = None
        self.at_hand.clear()
        self.reopened += 1

    @contextmanager
    def held(self) -> Iterator[Any]:
        """Return the database for use in a thread."""
        self.users += 1
        try:
            yield self.database
        finally:
            self.users -= 1

    def wipe(self, lower: bytes, upper: bytes) -> None:
        """Delete the committed keys with lower <= key < upper. The caller must not read them before the
        next commit."""
        with suppress(UnreadableError):
            pairs, edge = self.chunk(lower, upper, _RANGE_FROM)
            if edge == upper:
                self.gone += [key for key, _ in pairs]
                return
        self._wiped.append((lower, upper))
        self.hollow.append((lower, upper))

    def close(self) -> None:
        """Commit, sync and close the database."""
        for pin in self.pins:
            pin.close()
        self.commit()
        if self.error is None:
            self.database.flush_wal(True)
        # Closing writes a table, for which the disk may be too full. The log has the same records.
        with suppress(Exception):
            self.database.close()


def _put_all(batch: WriteBatch, changes: Changes) -> None:
    put = batch.put
    for key, value in changes.items():
        if value is None:
            del batch[key]
        else:
            put(key, value)


class _Gone:
    """Stands for a database that could not be reopened, until the process has ended."""

    def __init__(self, why: str) -> None:
        self.why = why

    def __getattr__(self, name: str) -> Any:
        raise NoRoomError(self.why)


def prefix_of(key: bytes) -> bytes:
    """Return the prefix of the area to which a header, or a part of a body, belongs."""
    return key[:BODY_PREFIX_BYTES] if key[:1] == b"B" else key[:1]


class Area:
    """The keys that begin with one prefix, in order."""

    __slots__ = ("_order", "cuts", "disk", "pending", "prefix")

    def __init__(self, disk: Disk, prefix: bytes) -> None:
        self.disk = disk
        self.prefix = prefix
        self.pending: dict[bytes, bytes | None] = {}
        """The changes since the last commit; None: deleted."""
        self.cuts: tuple[tuple[bytes, bytes], ...] = ()
        """The ranges that were deleted before those changes."""
        self._order: SortedList[bytes] | None = None
        """The pending keys in order, after a walk over many of them."""

    @property
    def upper(self) -> bytes:
        """Higher than all keys of the area, because prefixes end with a letter."""
        return b"%b%c" % (self.prefix[:-1], self.prefix[-1] + 1)

    def get(self, key: bytes) -> bytes | None:
        """Return the value of `key`. Raises UnreadableError."""
        value = self.pending.get(key, _UNKNOWN) if self.pending else _UNKNOWN
        if value is not _UNKNOWN:
            return value
        if self.cuts and self.is_cut(key):
            return None
        if (value := self.disk.at_hand.get(key, _UNKNOWN)) is not _UNKNOWN:
            return value
        return self.disk.get(key)

    def get_all(self, keys: list[bytes], size: int) -> list[bytes | None]:
        """Like `get`, for many of the `size` keys. The turn keeps short values, since it may ask again."""
        disk, unknown, known = self.disk, keys, dict[bytes, bytes | None]()
        kept = [one.values for one in disk.kept if one.prefix == self.prefix]
        for source in filter(None, (self.pending, *kept, disk.at_hand)):
            if len(unknown) == len(keys):
                with suppress(KeyError):  # usually, one of them has all
                    return [*map(source.__getitem__, keys)]
            known.update([(key, source[key]) for key in unknown if key in source])
            unknown = [key for key in unknown if key not in source]
        found: dict[bytes, bytes | None] = dict.fromkeys(unknown)
        if are_dense(len(found), size):
            found.update([pair for pair in self.walk() if pair[0] in found])
        else:
            found = {key: disk.get(key) for key in sorted(found)}
        disk.at_hand.update([pair for pair in found.items() if len(pair[1] or b"") < _AT_HAND_BYTES])
        return [*map((known | found).__getitem__, keys)]

    def unchanged(self, keys: list[bytes]) -> list[bytes]:
        """Return those keys whose values are in the database."""
        if self.disk.deferred.used:
            keys = [*filterfalse(self.disk.deferred.covers, keys)]
        return [key for key in keys if key not in self.pending] if self.pending else keys

    def put(self, key: bytes, value: bytes | None) -> None:
        """Set the value of `key`; None: delete it."""
        if not self.pending:
            self.disk.written[self.prefix] = self
        if self._order is not None and key not in self.pending:
            self._order.add(key)
        self.pending[key] = value

    def put_all(self, pairs: Mapping[bytes, bytes | None]) -> None:
        """Like `put`, for many keys."""
        if pairs:
            self.disk.written[self.prefix] = self
            if self._order is not None:
                self._order.update(pairs.keys() - self.pending.keys())
            self.pending.update(pairs)

    def cut(self, lower: bytes, upper: bytes, size: int, keys: Iterable[bytes]) -> None:
        """Delete a range that has `size` keys, which are read only if they are few."""
        if size < _RANGE_FROM:
            self.put_all(dict.fromkeys(keys))
            return
        self.disk.written[self.prefix] = self
        self.cuts += ((lower, upper),)
        self.pending = {key: value for key, value in self.pending.items() if not lower <= key < upper}
        self._order = None

    def is_cut(self, key: bytes) -> bool:
        """Whether the committed value of `key` is in such a range."""
        return any([lower <= key < upper for lower, upper in self.cuts])

    def committed(self) -> None:
        """Clear the pending changes."""
        self.pending.clear()
        self.cuts, self._order = (), None

    def walk(
        self,
        lower: bytes = b"",
        upper: bytes | None = None,
        *,
        reverse: bool = False,
        first: int = FIRST_CHUNK,
    ) -> Iterator[Pair]:
        """Iterate over the pairs with lower <= key < upper, at first in chunks of about `first`.

        Changes made meanwhile may be included or not."""
        return chain.from_iterable(self.chunks(lower, upper, reverse=reverse, first=first))

    def chunks(
        self,
        lower: bytes = b"",
        upper: bytes | None = None,
        *,
        reverse: bool = False,
        first: int = FIRST_CHUNK,
    ) -> Iterator[list[Pair]]:
        """Like `walk`, one chunk at a time."""
        lower, upper = max(lower, self.prefix), self.upper if upper is None else min(upper, self.upper)
        limit = min(first, CHUNK_MAX)
        while lower < upper:
            pairs, edge = self.disk.chunk(lower, upper, limit, reverse)
            if self.cuts:
                pairs = [pair for pair in pairs if not self.is_cut(pair[0])]
            if self.pending:
                changes = self._changes(edge, upper, True) if reverse else self._changes(lower, edge, False)
                pairs, edge = merged((pairs, edge), changes, limit, reverse)
            if pairs:
                yield pairs
            lower, upper = (lower, edge) if reverse else (edge, upper)
            limit = min(limit * GROWTH, CHUNK_MAX)

    def _changes(self, lower: bytes, upper: bytes, reverse: bool) -> Iterable[Change]:
        """Return the pending changes in a range, in order."""
        pending = self.pending
        if len(pending) <= _FEW:
            return sorted([(key, pending[key]) for key in pending if lower <= key < upper], reverse=reverse)
        if self._order is None:
            self._order = SortedList(pending)
        return ((key, pending[key]) for key in self._order.irange(lower, upper, (True, False), reverse))

    def drop(self, size: int, lower: bytes = b"", upper: bytes | None = None) -> None:
        """Delete a range with about `size` keys. The caller must not use them before the next commit."""
        lower, upper = max(lower, self.prefix), self.upper if upper is None else upper
        if size < _RANGE_FROM:
            with suppress(UnreadableError):  # a damaged range goes without being read
                for key, _ in self.walk(lower, upper) if size else ():
                    self.put(key, None)
                return
        self.disk.doomed.append((lower, upper))
        if size >= _HOLLOW_FROM:
            self.disk.hollow.append((lower, upper))
