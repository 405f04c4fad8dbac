"""Back up a RocksDB while it is in use: a thread makes checkpoints.

A checkpoint is a directory with hard links to the tables, which never change. So it takes a moment, and no
space until the database replaces those tables. It has everything that was committed when it began. An
incomplete one is never listed, and only the newest few are kept.

Making one holds Python's global lock. So all data is written into tables first, and the checkpoint is made
beside the database, where hard links work. If backups are on another file system, it is copied there
afterwards.

    backup_path / node / time, as 20261124T160844.123Z
"""

from __future__ import annotations

import errno
import os
import shutil
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, ClassVar

import trio
from attrs import define
from rocksdict import Checkpoint

from trio_dynomite.storage.files import sync_folder
from trio_dynomite.storage.last_run import BEHIND, write_last_run
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.saving import Saver

_UNFINISHED = ".tmp"
"""RocksDB's ending for an incomplete checkpoint."""
_BESIDE = ".checkpoint"
"""The suffix of the directory beside the database."""


def backups_in(folder: Path) -> list[Path]:
    """Return the complete backups, the oldest first."""
    if not folder.is_dir():
        return []
    return sorted([path for path in folder.iterdir() if path.is_dir() and path.suffix != _UNFINISHED])


@define(eq=False, kw_only=True)
class Backups(Saver):
    """Makes the backups of one store."""

    what: ClassVar[str] = "backup"
    failures: ClassVar[type[Exception]] = Exception  # RocksDB's errors have no type of their own
    store: RocksStore
    folder: Path
    kept: int
    max_age_s: float = 0.0
    """0: no backup is too old."""

    def __attrs_post_init__(self) -> None:
        for path in backups_in(self.folder)[-1:]:
            self.saved_ms = int(path.stat().st_mtime * 1000)

    def is_overdue(self, now_ms: int, started_ms: int) -> bool:
        """Whether the newest backup is too old. Without any, the operator does not use backups."""
        return self.saved_ms > 0 and 0 < self.max_age_s < (now_ms - self.saved_ms) / 1000

    async def make(self, time_ms: int) -> dict[str, Any]:
        """Make a checkpoint in a thread."""
        path = self.folder / name_at(time_ms)
        with self.store.disk.held() as database:
            await trio.to_thread.run_sync(self._make, database, path)
        return {"path": str(path)}

    def _make(self, database: Any, path: Path) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        beside = Path(database.path() + _BESIDE)
        for left in (beside, Path(f"{beside}{_UNFINISHED}"), *self.folder.glob(f"*{_UNFINISHED}")):
            shutil.rmtree(left, ignore_errors=True)
        database.flush()
        Checkpoint(database).create_checkpoint(str(beside))
        write_last_run(beside, "rocksdb", BEHIND)
        _move(beside, path)
        for old in backups_in(self.folder)[: -self.kept]:
            shutil.rmtree(old)


def _move(source: Path, target: Path) -> None:
    """Move a directory, also to another file system. Until it is complete, it has another name."""
    try:
        source.rename(target)
    except OSError as why:
        if why.errno != errno.EXDEV:
            raise
        unfinished = target.with_name(target.name + _UNFINISHED)
        shutil.copytree(source, unfinished, copy_function=_copy)
        unfinished.rename(target)
        shutil.rmtree(source)
    sync_folder(target.parent)


def _copy(source: str, target: str) -> None:
    shutil.copy2(source, target)
    with open(target, "rb") as copied:
        os.fsync(copied.fileno())


def name_at(now_ms: int) -> str:
    """Return the name of a backup. Names sort like their times."""
    return datetime.fromtimestamp(now_ms / 1000, UTC).strftime("%Y%m%dT%H%M%S.%f")[:-3] + "Z"
