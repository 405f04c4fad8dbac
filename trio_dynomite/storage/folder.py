"""What the files in a node's directory show, without opening them."""

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import MappingProxyType

from trio_dynomite.storage.files import is_being_written, write_whole

SNAPSHOT = "snapshot"
LOADED = "snapshot.loaded"
"""A directory with a RocksDB that has all data of the snapshot (`rocksdb/from_snapshot.py`)."""
EXTERNAL = "external-redis"
"""Stands for the engine of a node whose Redis runs already. It does not read the files of a managed one."""
_DAMAGED = "damaged"
_MARKS = MappingProxyType(
    {
        "memory": (SNAPSHOT, "a snapshot"),
        "rocksdb": ("CURRENT", "a RocksDB"),
        "redis": ("redis/appendonlydir", "the append-only files of a Redis"),
    }
)
"""For each engine that writes files: a name that only it uses, and what its data is called."""


def is_saving(path: str, node: str) -> bool:
    """Whether a process is writing the snapshot of `node`. `path` is the setting `storage.path`."""
    return is_being_written(Path(path, node, SNAPSHOT))


@contextmanager
def converting(folder: Path, *, waits: bool = True) -> Iterator[None]:
    """Be the only process that turns the snapshot in a directory into a RocksDB. Raises OSError."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX if waits else fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(fd)


def is_converted_now(folder: Path) -> bool:
    """Whether another process is `converting` in a directory."""
    try:
        with converting(folder, waits=False):
            return False
    except OSError as why:
        return isinstance(why, BlockingIOError)


def read_damage(folder: Path) -> str:
    """Return what `write_damage` has stored in a node's directory; "" if nothing."""
    with suppress(OSError):
        return (folder / _DAMAGED).read_text("utf-8", "replace")
    return ""


def write_damage(folder: Path, reason: str) -> None:
    """Store the error of a damaged database beside it, since it may take no writes."""
    with suppress(OSError):
        write_whole(folder / _DAMAGED, [reason.encode("utf-8", "replace")])


def has_data(folder: Path, engine: str) -> bool:
    """Whether a node's directory has files of `engine`."""
    return engine in _MARKS and (folder / _MARKS[engine][0]).exists()


def has_stray_tables(folder: Path) -> bool:
    """Whether RocksDB would make a new database here, and delete the tables of another."""
    return not has_data(folder, "rocksdb") and any(folder.glob("[0-9]*.sst"))


def has_any_data(folder: Path) -> bool:
    """Whether a node's directory has the data of any engine."""
    return any([has_data(folder, engine) for engine in _MARKS])


def other_data(folder: Path, engine: str, *, uses_files: bool) -> str:
    """Describe the data in a node's directory that it does not read with these settings; "" if none."""
    found = [what for other, (_, what) in _MARKS.items() if other != engine and has_data(folder, other)]
    if found:
        return f"{folder} holds {' and '.join(found)}, which the engine {engine!r} cannot read"
    if uses_files or not has_data(folder, engine):
        return ""
    if engine == "memory":
        return f"{folder} holds a snapshot, which is not read without storage.snapshot_every"
    return f'{folder} holds append-only files, which are not read with redis.append_only = "no"'
