"""The names of a node's backups: times such as 20261124T160844.123Z, in the order in which they were made.

Whatever else is in their directory belongs to the operator. So do the backups of other data: a node that was
wiped must not replace them by empty ones. A file in each backup has the ids of its data
(`cluster/identity.py`), and a backup continues those with which it shares one.
"""

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from pathlib import Path

from trio_dynomite.storage.files import write_whole

_IDS, _ID = "ids", b"%016x"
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
    """Why the newest backup may not be the wanted one; None if it continues all others."""
    series = series_in(folder)
    if others := [path for path in backups_in(folder) if path not in series]:
        return f"{series[-1]} does not continue {others[-1]}: the node has started with other or no data"
    return None


def next_backup(folder: Path, now_ms: int) -> Path:
    """Return the path for a new backup."""
    return folder / name_after([path.name for path in backups_in(folder)], now_ms)


def name_after(names: Iterable[str], now_ms: int) -> str:
    """Return the name for a new backup. It sorts after the others, even if a clock was ahead."""
    time_ms = max([now_ms, *[(time_in(name) or 0) + 1 for name in names]])
    return f"{(_EPOCH + time_ms * _MS).strftime(_FORMAT)[:-4]}Z"
