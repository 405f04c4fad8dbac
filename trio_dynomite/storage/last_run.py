"""A note in a node's directory on how its last run ended, so that the next knows whether writes are missing.

The first line has the engine, the state, and for a running node the id of the machine's boot. With an
external Redis, a second line has its address and database. A third line has a recent write counter of the
storage, so that the next run notices if that has lost data. With snapshots, it is 1 once a run has seen one.
"""

import os
from contextlib import suppress
from pathlib import Path

from trio_dynomite.storage.files import write_whole
from trio_dynomite.storage.start import BEHIND, WRITTEN, LastRun

LAST_RUN = "last-run"
_SINCE_DEFAULT_TLS = "since-0.6"
"""An empty file beside the note. Earlier versions could not read a note with more in it."""
_NEVER_REACHED = 1 << 62
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


def boot_id() -> str:
    """Return an id that changes when the machine restarts; "" if the system has none."""
    try:
        return _BOOT_ID.read_text().strip()
    except OSError:
        return ""


def read_last_run(folder: Path) -> LastRun | None:
    """Read the note. Return None if there is none, as in the directories of older versions."""
    try:
        first, _, rest = (folder / LAST_RUN).read_text("utf-8").partition("\n")
        place, _, write_counter = rest.partition("\n")
        return LastRun(*first.split(), place=place.strip(), write_counter=int(write_counter or 0))
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError, TypeError, ValueError:
        return LastRun("", BEHIND)


def is_before_default_tls(folder: Path) -> bool:
    """Whether only versions before 0.6.0 have run in a node's directory. None has in a restored backup."""
    last = read_last_run(folder)
    has_run = last is not None and (last.state != BEHIND or last.write_counter > 0)
    return has_run and not is_since_default_tls(folder)


def is_since_default_tls(folder: Path) -> bool:
    """Whether 0.6.0 or a later version has run there."""
    return (folder / _SINCE_DEFAULT_TLS).exists()


def write_last_run(folder: Path, engine: str, state: str, place: str = "", write_counter: int = 0) -> None:
    """Write the note. Raises OSError."""
    boot = boot_id() if state == WRITTEN else ""
    text = f"{engine} {state} {boot}\n{place}\n{write_counter or ''}"
    write_whole(folder / LAST_RUN, [text.strip().encode() + b"\n"])


def update_last_run(folder: Path, engine: str, state: str, place: str, write_counter: int) -> None:
    """Write the note if the directory exists. On a full disk, empty it: that needs no room, and means
    BEHIND."""
    try:
        (folder / _SINCE_DEFAULT_TLS).touch()
        write_last_run(folder, engine, state, place, write_counter)
    except OSError:
        with suppress(OSError), (folder / LAST_RUN).open("wb") as emptied:
            os.fsync(emptied.fileno())


def update_write_counter(folder: Path, write_counter: int) -> None:
    """Replace the write counter in the note. On a full disk, the note stays as it is."""
    if (last := read_last_run(folder)) is not None and last.write_counter < write_counter:
        with suppress(OSError):
            write_last_run(folder, last.engine, last.state, last.place, write_counter)


def note_damage(folder: Path) -> None:
    """Note a loss before its traces are removed, so that it is still seen if this start fails.

    A note that already says that writes may be missing stays as it is."""
    if (last := read_last_run(folder)) is not None and last.is_whole(boot_id()):
        update_write_counter(folder, _NEVER_REACHED)
