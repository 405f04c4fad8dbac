"""`trio-dynomite restore`: restore a node's data from a backup, before the node is started.

The node then starts with the data of the backup, and copies later changes from its peers. Records are dropped
if the peers have collected their tombstones since the backup. The same is true of any node that returns with
old data.
"""

import os
import shutil
import stat
from itertools import takewhile
from pathlib import Path

from trio_dynomite.config import Settings, kinds
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.node import store_factory
from trio_dynomite.storage.backup_names import backups_in, why_no_newest
from trio_dynomite.storage.files import hand_over, sync_folder
from trio_dynomite.storage.last_run import write_last_run
from trio_dynomite.storage.start import BEHIND

_TABLE, _UNFINISHED = ".sst", ".restoring"
_NO_DATA = ("lost+found", _UNFINISHED)
"""What an empty volume may have."""


def restore(settings: Settings, node: str, source: str | None, file: str) -> tuple[Path, Path]:
    """Restore a backup. Return its path, and that of the restored data. Raises ConfigError if that is not
    possible."""
    engine = settings.engine_of(settings.node(node))
    if engine != kinds.ROCKSDB:
        how = "only a RocksDB is restored in this way. Use `restore --cluster`, or `import` (docs/backups.md)"
        if engine == kinds.REDIS:
            how = "the backups of a Redis are restored with `trio-dynomite import` (docs/backups.md)"
        raise _refused("storage.engine", f"is {engine!r}: {how}")
    target = store_factory.folder_of(settings, node)
    backup = _newest(settings, node) if source is None else Path(source)
    if not (backup / "CURRENT").is_file():
        raise _refused("rocksdb.backup_path", f"{backup} is no backup")
    is_there = target.exists()
    if is_there and not (target.is_dir() and all([one.name in _NO_DATA for one in target.iterdir()])):
        raise _refused("storage.path", f"{target} is there: move it away first; {backup} was not touched")
    # A mounted volume cannot be replaced, so it is filled from within.
    beside = target / _UNFINISHED if is_there else target.with_name(target.name + _UNFINISHED)
    shutil.rmtree(beside, ignore_errors=True)
    missing = [*takewhile(lambda folder: not folder.exists(), beside.absolute().parents)]
    shutil.copytree(backup, beside, copy_function=_copy)
    for path in (beside, *beside.iterdir()):
        path.chmod(path.stat().st_mode & stat.S_IRWXU)
    write_last_run(beside, engine, BEHIND)  # backups of older versions have no such note
    models = beside.absolute().parents[len(missing)], target.absolute().parents[len(missing)], Path(file)
    hand_over([*missing, *[target] * is_there, beside, *beside.rglob("*")], *models)
    os.sync()
    if is_there:
        for path in sorted(beside.iterdir(), key=lambda path: path.name != "CURRENT"):
            path.rename(target / path.name)  # CURRENT first: RocksDB then refuses to open a part of the files
        beside.rmdir()
    else:
        beside.rename(target)
    sync_folder(beside.parent)
    return backup, target


def _newest(settings: Settings, node: str) -> Path:
    folder = store_factory.backups_of(settings, node)
    found = backups_in(folder)
    if not found:
        raise _refused("rocksdb.backup_path", f"there is no backup of {node} in {folder}")
    if (why := why_no_newest(folder)) is not None:
        raise _refused("rocksdb.backup_path", f"{why}; choose one with --from")
    return found[-1]


def _copy(source: str, target: str) -> None:
    """Link tables instead of copying them, if possible, because tables never change."""
    if source.endswith(_TABLE):
        try:
            os.link(source, target)
        except OSError:
            shutil.copy2(source, target)
    else:
        shutil.copy2(source, target)


def _refused(setting: str, why: str) -> ConfigError:
    return ConfigError("restore", (ConfigProblem(setting, why),))
