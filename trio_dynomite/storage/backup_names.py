"""The names of a node's backups: times such as 20261124T160844.123Z, in the order in which they were made.

Whatever else is in their directory belongs to the operator.
"""

from datetime import UTC, datetime, timedelta
from pathlib import Path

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


def next_backup(folder: Path, now_ms: int) -> Path:
    """Return the path for a new backup. It sorts after the others, even if a clock was ahead."""
    time_ms = max([now_ms, *[(time_in(path.name) or 0) + 1 for path in backups_in(folder)]])
    return folder / f"{(_EPOCH + time_ms * _MS).strftime(_FORMAT)[:-4]}Z"
