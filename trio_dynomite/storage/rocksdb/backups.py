"""Back up a RocksDB while it is in use: a thread makes checkpoints.

A checkpoint is a directory with hard links to the tables, which never change. So it takes a moment, and no
space until the database replaces those tables. It has everything that was committed when it began. An
incomplete one is never listed, and only the newest few are kept.

Making one holds Python's global lock, while RocksDB writes its buffers into tables and waits for compaction.
So that is done first, in the end without writers, and the checkpoint is made beside the database, where hard
links work. If backups are on another file system, it is copied there afterwards.

    backup_path / node / time, as 20261124T160844.123Z
"""

import errno
import math
import shutil
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Any, ClassVar

import trio
from attrs import define, field
from rocksdict import Checkpoint

from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.backup_names import (
    backups_in,
    keys_in,
    next_backup,
    outdated,
    series_in,
    time_in,
    write_ids,
    write_keys,
)
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.files import make_folder, sync_file, sync_folder
from trio_dynomite.storage.last_run import write_last_run
from trio_dynomite.storage.rocksdb.disk import Disk
from trio_dynomite.storage.rocksdb.opening import Tuning, open_database
from trio_dynomite.storage.rocksdb.store import FORMAT, ORIGIN, RocksStore
from trio_dynomite.storage.saving import Saver
from trio_dynomite.storage.start import BEHIND
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.users_file import copy_users
from trio_dynomite.topology import partitioner

_UNFINISHED = ".tmp"
"""RocksDB's ending for an incomplete checkpoint."""
_BESIDE = ".checkpoint"
"""The suffix of the directory beside the database."""
_LOOK_S, _AGAIN_S = 1.0, 300.0
"""How often the schedule is checked, and the most time between a failure and the next attempt."""
_FOR_READING = Tuning(cache=16 << 20, write_buffer=1 << 20, open_files=64)
_OLDEST_READ = 3
"""Older formats need an upgrade, which writes."""


@contextmanager
def open_backup(path: Path) -> Iterator[tuple[RocksStore, str]]:
    """Open a backup for reading, with the fingerprint of its partitioner. Raises Exception if that fails."""
    with tempfile.TemporaryDirectory() as links:  # rocksdict writes a file of its own, even for reading
        for file in path.iterdir():
            if file.suffix != ".json":
                Path(links, file.name).symlink_to(file.absolute())
        disk = Disk(open_database(links, _FOR_READING, is_read_only=True), _FOR_READING)
        try:
            number, _, fingerprint = (disk.area(ORIGIN).get(ORIGIN) or b"0").decode().partition(" ")
            if not _OLDEST_READ <= int(number) <= FORMAT:
                raise ValueError(f"its format is {number}, and this version reads {_OLDEST_READ} to {FORMAT}")
            slot_of = partitioner.make(*fingerprint.split("/", 1)).slot
            yield RocksStore(slot_of, disk=disk, room=lambda: 0, reserve=0), fingerprint
        finally:
            with suppress(Exception):  # it tries to write
                disk.database.close()


@define(eq=False, kw_only=True)
class Series(Saver):
    """The backups of one node: when they are due, and which are kept."""

    what: ClassVar[str] = "backup"
    store: Store
    folder: Path
    kept: int
    max_age_s: float = 0.0
    """0: no backup is too old."""
    is_complete: Callable[[], bool] = field(kw_only=True)
    """Whether the node has all its data. Until then, its backups must not replace better ones."""
    ids: Callable[[], Iterable[int]] = field(kw_only=True)
    """As `Identity.ids`."""
    users_from: Path | None = None
    """The node's directory, whose users each backup gets."""
    _keys: int = 1
    """The number of keys when the last backup began."""

    def __attrs_post_init__(self) -> None:
        for path in backups_in(self.folder)[-1:]:
            # A copy has a later time than its name, and a clock that was ahead leaves later names.
            self.saved_ms = min(int(path.stat().st_mtime * 1000), time_in(path.name) or 0)

    def is_overdue(self, now_ms: int, started_ms: int) -> bool:
        """As in `Saver`. Without a backup or a schedule, the operator does not use backups."""
        is_old = self.saved_ms > 0 and 0 < self.max_age_s < (now_ms - self.saved_ms) / 1000
        return is_old or super().is_overdue(now_ms, started_ms)

    def is_due(self, now_ms: int) -> bool:
        """Whether an interval has begun since the newest backup.

        Intervals count from 1970, so all nodes make their backups together, and restarts delay none."""
        if self.failure is not None and time.monotonic() < self.began_s + min(self.every_s, _AGAIN_S):
            return False
        every_ms = self.every_s * 1000
        return now_ms // every_ms != self.saved_ms // every_ms and self.is_complete()

    async def wait_due(self) -> None:
        """As in `Saver`."""
        if math.isinf(self.every_s):
            await trio.sleep_forever()
        await trio.sleep(_LOOK_S)
        while not self.is_due(time.time_ns() // 1_000_000):
            await trio.sleep(_LOOK_S)

    async def take(self) -> None:
        """As in `Saver`."""
        self._keys = self.store.key_count(0, SLOTS - 1)
        await super().take()

    def next_path(self, time_ms: int) -> Path:
        """Return the path of a new backup, and remove what is left of interrupted ones."""
        make_folder(self.folder)
        _remove(*self.folder.glob(f"*Z{_UNFINISHED}"))
        return next_backup(self.folder, time_ms)

    def finish(self, made: Path, path: Path, ids: Iterable[int]) -> None:
        """Move a complete database to `path`, and remove the oldest backups."""
        write_last_run(made, "rocksdb", BEHIND)
        write_ids(made, ids)
        if self.users_from is not None:
            copy_users(self.users_from, made)
        write_keys(made, self._keys)
        _move(made, path)
        series = {old.name: keys_in(old) for old in series_in(self.folder)}
        for name in outdated(series, self.kept) if self.is_complete() else ():
            shutil.rmtree(self.folder / name)


@define(eq=False, kw_only=True)
class Backups(Series):
    """Makes the backups of a RocksDB."""

    store: RocksStore

    async def make(self, time_ms: int) -> dict[str, Any]:
        """Make a checkpoint in a thread."""
        with self._undamaged() as database:
            path = await trio.to_thread.run_sync(self._make, database, time_ms, self.ids())
        return {"path": str(path)}

    async def write_into(self, folder: Path) -> None:
        """As in `Saver`."""
        _remove(unfinished(folder))
        with self._undamaged() as database:
            await trio.to_thread.run_sync(self._checkpoint, database, folder)

    def _undamaged(self) -> AbstractContextManager[Any]:
        if self.store.health.damage:  # it would replace the good ones, and be restored as the newest
            raise UnreadableError(f"the database is damaged: {self.store.health.damage}")
        return self.store.disk.held()

    def _make(self, database: Any, time_ms: int, ids: Iterable[int]) -> Path:
        beside, path = Path(database.path() + _BESIDE), self.next_path(time_ms)
        _remove(beside, unfinished(beside))
        try:
            self._checkpoint(database, beside)
            self.finish(beside, path, ids)
        finally:
            _remove(beside, unfinished(beside), unfinished(path))
        return path

    def _checkpoint(self, database: Any, path: Path) -> None:
        database.flush()
        self.store.disk.is_paused = True
        try:
            database.flush()  # what was written during the first
            database.flush()  # even an empty one waits for compaction, if the last has made too many tables
            Checkpoint(database).create_checkpoint(str(path))
        finally:
            self.store.disk.is_paused = False


def unfinished(path: Path) -> Path:
    """Return the name that a backup has until it is complete."""
    return path.with_name(path.name + _UNFINISHED)


def _remove(*folders: Path) -> None:
    for folder in folders:
        shutil.rmtree(folder, ignore_errors=True)


def _move(source: Path, target: Path) -> None:
    """Move a directory, also to another file system. Until it is complete, it has another name."""
    try:
        source.rename(target)
    except OSError as why:
        if why.errno != errno.EXDEV:
            raise
        shutil.copytree(source, unfinished(target), copy_function=_copy)
        unfinished(target).rename(target)
        shutil.rmtree(source)
    sync_folder(target.parent)


def _copy(source: str, target: str) -> None:
    shutil.copy2(source, target)
    sync_file(Path(target))
