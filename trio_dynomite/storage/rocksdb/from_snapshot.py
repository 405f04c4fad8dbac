"""Turn the snapshot in a node's directory into its RocksDB, before the node starts.

The database is made in a directory of its own, which gets another name when all is synced. Only then do its
files move up, and the snapshot goes. So after a crash at any point, the next start begins again or finishes.
"""

import shutil
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from trio_dynomite.errors import NoRoomError
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.files import sync_folder
from trio_dynomite.storage.folder import LOADED, SNAPSHOT
from trio_dynomite.storage.last_run import read_last_run, write_last_run
from trio_dynomite.storage.members_file import last_members
from trio_dynomite.storage.metadata import Item
from trio_dynomite.storage.rocksdb.copying import copy_of, open_target, write_copies
from trio_dynomite.storage.snapshotter import read_snapshot
from trio_dynomite.storage.start import BEHIND, COMPLETE
from trio_dynomite.storage.store import Store

_LOADING = "snapshot.loading"


def take_snapshot_over(folder: Path, empty: Store, partitioner: str, log: Callable[..., None]) -> None:
    """Replace the snapshot by a database with all its data, which passes through the store `empty`.

    The caller must be `converting`. A damaged snapshot stays. Raises ConfigError as `read_snapshot` does,
    and NoRoomError."""
    loaded = folder / LOADED
    if not loaded.exists():
        if why := read_snapshot(folder, empty, partitioner, log):
            log("snapshot.refused", reason=why, told="the node copies its data from the others")
            return
        log("snapshot.taking_over", engine="rocksdb", told="the node starts when all keys are stored")
        _write_database(folder, empty, partitioner)
    for path in loaded.iterdir():
        path.replace(folder / path.name)
    sync_folder(folder)
    (folder / SNAPSHOT).unlink(missing_ok=True)
    loaded.rmdir()
    sync_folder(folder)
    log("snapshot.taken_over", engine="rocksdb")


def _write_database(folder: Path, source: Store, partitioner: str) -> None:
    loading = folder / _LOADING
    shutil.rmtree(loading, ignore_errors=True)
    source.metadata.members = last_members(folder) or source.metadata.members  # the file is newer
    last = read_last_run(folder)
    is_behind = source.start.may_lack_writes or (last is not None and last.state != COMPLETE)
    try:
        _fill(loading, source, partitioner)
        write_last_run(loading, "rocksdb", BEHIND if is_behind else COMPLETE)
    except OSError as why:
        shutil.rmtree(loading, ignore_errors=True)
        raise NoRoomError(f"the snapshot in {folder} stays, since RocksDB cannot store it: {why}") from why
    loading.rename(folder / LOADED)
    sync_folder(folder)


def _fill(path: Path, source: Store, partitioner: str) -> None:
    target = open_target(path, source, partitioner)
    with closing(target):
        target.metadata.load({item: source.metadata.encoded(item) for item in Item})
        for item in Item:
            target.metadata.write(item)
        for slot in range(SLOTS):
            write_copies(target, [copy_of(source, slot)])
    if target.disk.error is not None:
        raise OSError(target.disk.error)
