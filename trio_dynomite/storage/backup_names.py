"""The names of a node's backups: times such as 20261124T160844.123Z, in the order in which they were made.

Whatever else is in their directory belongs to the operator. So do the backups of other data: a node that was
wiped must not replace them by empty ones. A file in each backup has the ids of its data
(`cluster/identity.py`), and a backup continues those with which it shares one.
"""

from collections.abc import Iterable, Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path

from trio_dynomite.storage.files import write_whole
from trio_dynomite.wording import counted

_KEYS, _IDS, _ID = "keys", "ids", b"%016x"
_FORMAT = "%Y%m%dT%H%M%S.%fZ"
_EPOCH, _MS = datetime.fromtimestamp(0, UTC), timedelta(milliseconds=1)


def time_in(name: str) -> int | None:
    """Return the milliseconds in the name of a backup; None for any other name."""
    try:
        return (datetime.strptime(name, _FORMAT).replace(tzinfo=UTC) - _EPOCH) // _MS
    except ValueError:
        return None


def backups_in(folder: Path) -> list[Path]:
    """Return the complete backups, the oldest first."""
    return sorted([path for path in folder.glob("*") if time_in(path.name) is not None and path.is_dir()])


def write_ids(backup: Path, ids: Iterable[int]) -> None:
    """Note whose data a backup has. Raises OSError."""
    write_whole(backup / _IDS, [_ID % one + b"\n" for one in sorted(ids)])


def write_keys(backup: Path, keys: int) -> None:
    """Note about how many keys a backup has. Raises OSError."""
    write_whole(backup / _KEYS, [b"%d\n" % keys])


def keys_in(backup: Path) -> int:
    """Return about how many keys a backup has; 1 if it does not say, as those of older versions."""
    try:
        return int((backup / _KEYS).read_bytes())
    except OSError, ValueError:
        return 1


def before_loss(keys: Mapping[str, int], newest: int) -> str | None:
    """Return the backup with the most keys if the newest has lost more than half of them, as by FLUSHALL."""
    largest = max(keys, key=lambda name: (keys[name], name), default=None)
    return largest if largest is not None and keys[largest] > 2 * newest else None


def outdated(keys: Mapping[str, int], kept: int) -> list[str]:
    """Return the backups to delete, given the keys of each, the oldest first.

    An empty backup replaces only empty ones, and none replaces the last from before a loss."""
    names = [*keys]
    filled = [name for name in names if keys[name]]
    staying = {*names[-kept:], *filled[-kept:], before_loss(keys, keys[names[-1]])}
    return [name for name in names if name not in staying]


def _read_ids(backup: Path) -> set[bytes]:
    try:
        return set((backup / _IDS).read_bytes().split())
    except OSError:  # older versions wrote none
        return {_ID % 0}


def series_in(folder: Path) -> list[Path]:
    """Return the newest backup with those that it continues, the oldest first."""
    backups = backups_in(folder)
    ids = _read_ids(backups[-1]) if backups else set()
    return [path for path in backups if ids & _read_ids(path)]


def why_no_newest(folder: Path) -> str | None:
    """Why the newest backup may not be the wanted one; None if it continues all others, with most keys."""
    series = series_in(folder)
    if others := [path for path in backups_in(folder) if path not in series]:
        return f"{series[-1]} does not continue {others[-1]}: the node has started with other or no data"
    if (filled := [path for path in series if keys_in(path)]) and filled[-1] != series[-1]:
        return f"{series[-1]} has no keys, but {filled[-1]} has"
    keys = {path.name: keys_in(path) for path in series}
    if series and (larger := before_loss(keys, newest := keys[series[-1].name])):
        return f"{series[-1]} has {counted(newest, 'key')}, but {folder / larger} has {keys[larger]:,}"
    return None


def next_backup(folder: Path, now_ms: int) -> Path:
    """Return the path for a new backup."""
    return folder / name_after([path.name for path in backups_in(folder)], now_ms)


def name_after(names: Iterable[str], now_ms: int) -> str:
    """Return the name for a new backup. It sorts after the others, even if a clock was ahead."""
    time_ms = max([now_ms, *[(time_in(name) or 0) + 1 for name in names]])
    return f"{(_EPOCH + time_ms * _MS).strftime(_FORMAT)[:-4]}Z"
