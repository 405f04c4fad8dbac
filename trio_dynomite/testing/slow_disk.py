"""A slow disk: a real RocksDB in a temporary directory, whose reads take simulated time.

The node's cache is so small that records leave it all the time. Now and then, a read fails, or writes must
wait as they do before RocksDB would stall. A full disk refuses commits.

The node's own code decides when to sync. The disk only notes how long RocksDB's logs are when a sync reaches
it, and a power failure cuts them back.
"""

import os
import shutil
import tempfile
import weakref
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

import msgspec
from attrs import define, evolve, field

from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.rocksdb.backups import open_backup
from trio_dynomite.storage.rocksdb.name_lists import DiskNameLists
from trio_dynomite.storage.rocksdb.opening import ALWAYS, Tuning
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.storage.rocksdb.syncing import Syncing
from trio_dynomite.storage.start import BEHIND, COMPLETE, WRITTEN, LastRun
from trio_dynomite.testing.disk import SimDisk

if TYPE_CHECKING:
    from trio_dynomite.storage.rocksdb.fetching import Batch
    from trio_dynomite.storage.store import Store
    from trio_dynomite.testing.network import Timeline
    from trio_dynomite.testing.space import Space
    from trio_dynomite.topology.partitioner import Partitioner

_FOLDER = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None
_TUNING = Tuning(cache=4 << 20, write_buffer=1 << 20, write_buffers=2, packed_size=120, many=4)
_CACHES = (0, 2000, 20_000)
_READS_S = (0.0001, 0.001, 0.001, 0.005, 0.03)
_AT_HAND, _FAILS, _CONGESTS, _WAITS, _WRITTEN_BACK = 0.2, 0.01, 0.01, 0.2, 0.3
_TURN_S, _SYNC_S = 0.001, 1.0
_ROOM = 1 << 40
_OF_STALLS = "num-immutable-mem-table", "is-write-stopped", "actual-delayed-write-rate"


class Owner(Protocol):
    """The node of a disk."""

    def run_turn(self) -> Callable[[Callable[[], None]], None]:
        """Return what runs a function in a turn, unless this run has ended."""

    def keep_busy(self, seconds: float) -> None:
        """Let events wait for so long."""


@define(eq=False)
class _Limited:
    """A database whose writes need space, and which never reports a stall.

    RocksDB flushes in threads that take real time, so a seed would not repeat its run."""

    database: Any
    space: Space
    on_synced: Callable[[], None]

    def flush_wal(self, sync: bool = True) -> None:
        self.database.flush_wal(sync)
        if sync:
            self.on_synced()

    def write(self, batch: object) -> None:
        if not self.space.take():
            raise OSError("No space left on device")
        self.database.write(batch)

    def property_int_value(self, name: str) -> Any:
        return 0 if name.endswith(_OF_STALLS) else self.database.property_int_value(name)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.database, name)


@define(eq=False)
class SlowDisk(SimDisk):
    """The disk of one node, and the reader of its store."""

    node: Owner = field(kw_only=True)
    timeline: Timeline = field(kw_only=True)
    is_synced: bool = field(default=False, kw_only=True)
    """Whether replies wait for a sync of the commits."""
    reads: int = 0
    """The batches that were read."""
    _path: str = field(factory=lambda: tempfile.mkdtemp(prefix="trio-dynomite-", dir=_FOLDER))
    _rocks: RocksStore | None = None
    _waits: int = 0
    _synced: dict[str, int] = field(factory=dict)
    """The sizes of RocksDB's logs at the last sync."""
    _sync_now: Callable[[], None] = field(init=False)
    _sync_s: float = 0.0
    """The time of the next sync, unless replies wait for one."""
    _boots: int = 0
    _last: LastRun | None = None
    """The note in its directory."""

    def __attrs_post_init__(self) -> None:
        weakref.finalize(self, shutil.rmtree, self._path, ignore_errors=True)

    def open_store(self, make: Callable[[Partitioner], object], partitioner: Partitioner) -> RocksStore:
        """Open what the previous run has committed."""
        self.close()
        self._store = self._rocks = store = open_store(
            self._path,
            partitioner.slot,
            partitioner.fingerprint,
            room=lambda: 0 if self.space.is_full else _ROOM,
            tuning=evolve(_TUNING, durability=ALWAYS) if self.is_synced else _TUNING,
            cache_bytes=self.rng.choice(_CACHES),
        )
        store.fetcher.reader, store.name_lists = self, partial(DiskNameLists, self._path)
        store.start = store.start.after(self._last, b"", engine="", place="", boot=str(self._boots))
        # It sets `sync_now`. Its task needs threads, so `_sync` is that.
        Syncing(store, lambda act: act(), lambda seconds: None)
        self._sync_now = store.sync_now
        store.sync, store.sync_now = partial(self._sync, store), partial(self._sync_in_turn, store)
        return store

    def note_run(self) -> None:
        """As in `SimDisk`."""
        self._last = LastRun("", COMPLETE if self.is_synced else WRITTEN, str(self._boots))

    def _sync_in_turn(self, store: RocksStore) -> None:
        if store.begin_sync() is not None:
            self._sync_commits()
            self.node.keep_busy(self.rng.choice(_READS_S))

    def _sync(self, store: RocksStore, then: Callable[[str | None], None]) -> None:
        turn = self.node.run_turn()

        def end() -> None:
            self._sync_commits()
            then(store.disk.error)

        self.timeline.after(self.rng.choice(_READS_S), lambda: turn(end))

    def _sync_commits(self) -> None:
        self._limit()
        self._sync_now()

    def _note_synced(self) -> None:
        self._synced = self._logs()

    def _logs(self) -> dict[str, int]:
        sizes = {}
        for name in sorted([name for name in os.listdir(self._path) if name.endswith(".log")]):
            with suppress(FileNotFoundError):  # a thread has just written it into a table
                sizes[name] = Path(self._path, name).stat().st_size
        return sizes

    def _limit(self) -> None:
        """The store may have opened its database again, without the limit."""
        assert self._rocks is not None
        if not isinstance((disk := self._rocks.disk).database, _Limited):
            disk.database = _Limited(disk.database, self.space, self._note_synced)

    def work(self, now_s: float) -> None:
        """As in `SimDisk`."""
        super().work(now_s)
        if self._rocks is not None:
            self._rocks.reserve = 2 * _ROOM if self.space.is_low else 0
            self._limit()
            if not self.is_synced and now_s >= self._sync_s:
                self._sync_s = now_s + _SYNC_S
                self._sync_commits()

    def stop(self, *, has_stored_all: bool) -> None:
        """As in `SimDisk`."""
        super().stop(has_stored_all=has_stored_all)
        self._note_synced()
        if has_stored_all:
            self._last = LastRun("", COMPLETE)

    def lose_power(self) -> None:
        """As in `SimDisk`. The system may have written a part of the rest by itself."""
        super().lose_power()
        self._boots += 1
        if self._rocks is None or self._logs().items() <= self._synced.items():
            return
        self.close()
        for at, (name, size) in enumerate(self._logs().items()):
            least = self._synced.get(name, 0)
            is_lucky = at == 0 and self.rng.random() < _WRITTEN_BACK
            os.truncate(Path(self._path, name), self.rng.randint(least, size) if is_lucky else least)

    def close(self) -> None:
        """Close the database of the last run, which holds several files. As at a kill, it writes no table."""
        if (rocks := self._rocks) is not None:
            self._rocks = None
            rocks.fetcher.ranges.stop()
            rocks.disk.database.cancel_all_background(True)
            with suppress(Exception):  # it says that it could not
                rocks.disk.database.close()

    def back_up(self, *, is_last: bool = False) -> bytes:
        """Return a copy of the files."""
        files = [file for file in Path(self._path).iterdir() if not file.name.startswith(("LOG", "LOCK"))]
        return msgspec.msgpack.encode({file.name: file.read_bytes() for file in files})

    def restore(self, backup: bytes | None) -> None:
        """As in `SimDisk`."""
        assert backup is not None
        self.close()
        super().restore(None)
        for file in Path(self._path).iterdir():
            file.unlink()
        for name, data in msgspec.msgpack.decode(backup).items():
            Path(self._path, name).write_bytes(data)
        self._last = LastRun("", BEHIND)

    @contextmanager
    def reading(self, partitioner: Partitioner) -> Iterator[Store]:
        """As in `SimDisk`."""
        with ExitStack() as stack:
            store: Store = MemoryStore(partitioner.slot)
            with suppress(ValueError):  # not even its format was stored
                if self._last is not None:
                    store, _ = stack.enter_context(open_backup(Path(self._path)))
            yield store

    def peek(self, name: bytes) -> tuple[bool, bytes | None]:
        """As in `Reader`."""
        assert self._rocks is not None
        if self.rng.random() >= _AT_HAND:
            return True, None
        data = self._rocks.disk.database.get(name)
        return data is not None, data

    def read(self, batch: Batch) -> None:
        """As in `Reader`. The values are read first, so they may be outdated when they arrive."""
        store, rng, turn = self._rocks, self.rng, self.node.run_turn()
        assert store is not None
        values = None if rng.random() < _FAILS else store.disk.database.get(batch.names)
        took_s = rng.choice(_READS_S)
        self.reads += 1

        def arrive() -> None:
            store.is_congested |= rng.random() < _CONGESTS
            for go_on in store.fetcher.arrived(batch, values, took_s):
                go_on()

        self.timeline.after(took_s, lambda: turn(arrive))

    def has_waited(self) -> bool:
        """As in `Pace`."""
        has_waited = self.rng.random() < _WAITS
        self._waits += has_waited
        return has_waited

    def resume(self) -> None:
        """As in `Pace`."""
        store, turn = self._rocks, self.node.run_turn()
        assert store is not None

        def read_on() -> None:
            for go_on in store.fetcher.ranges.go_on(self):
                go_on()

        self.timeline.after(_TURN_S, lambda: turn(read_on))

    def end_turn(self) -> int:
        """As in `Reader`."""
        waits, self._waits = self._waits, 0
        return waits
