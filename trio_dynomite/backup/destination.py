"""Where backups are kept: named objects in a directory, or in a bucket (`bucket.py`). All methods block."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple, Protocol

from attrs import frozen

from trio_dynomite.backup.manifest import PARTS, SUFFIX
from trio_dynomite.errors import BackupError
from trio_dynomite.storage.backup_names import time_in
from trio_dynomite.storage.files import keep_private, make_folder, share_with, sharing_group, write_whole

WAITS = "waits up to"
"""Begins the text on a request that is repeated (`patience.py`)."""


class Listed(NamedTuple):
    """An object."""

    size: int
    written_s: float
    """By the destination's clock."""
    is_archived: bool = False
    """It cannot be read unless an operator has it retrieved."""


class UnavailableError(BackupError):
    """The destination has failed in a way that may pass. That says nothing of the object."""


class ArchivedError(BackupError):
    """The object exists, but is archived."""


class Destination(Protocol):
    """Its methods raise BackupError. `str` gives its address."""

    def put(self, name: str, data: bytes) -> None:
        """Store an object durably, and as a whole or not at all."""

    def get(self, name: str) -> bytes | None:
        """Return an object; None if it is missing."""

    def delete(self, name: str) -> None:
        """Delete an object, if it exists."""

    def listed(self, folder: str = "") -> dict[str, Listed]:
        """Return all objects below a folder by their whole names. For "", only those of no folder."""


@frozen
class Directory:
    """A destination in the file system. Its objects are for their owner, and for a `sharing_group`."""

    path: Path

    def __str__(self) -> str:
        return str(self.path)

    def put(self, name: str, data: bytes) -> None:
        """As in `Destination`."""
        with _failing(self.path / name, "written"):
            path, group = self.path / name, sharing_group(self.path)
            for folder in reversed(path.parents):
                if not folder.exists() or self.path in folder.parents:
                    make_folder(folder)
                    _close(folder, group)
            write_whole(path, [data], group)

    def close_to_others(self) -> None:
        """Protect the backups that an earlier version has left. The directory itself may be anybody's."""
        with suppress(OSError):
            group = sharing_group(self.path)
            manifests = [path for path in self.path.glob(f"*{SUFFIX}") if time_in(path.stem) is not None]
            for path in (self.path / PARTS, *manifests):
                _close(path, group)

    def get(self, name: str) -> bytes | None:
        """As in `Destination`."""
        with _failing(self.path / name, "read"):
            try:
                return (self.path / name).read_bytes()
            except FileNotFoundError:
                return None

    def delete(self, name: str) -> None:
        """As in `Destination`."""
        with _failing(self.path / name, "deleted"):
            (self.path / name).unlink(missing_ok=True)

    def listed(self, folder: str = "") -> dict[str, Listed]:
        """As in `Destination`."""
        with _failing(self.path / folder, "read"):
            return dict(self._below(folder))

    def _below(self, folder: str) -> Iterator[tuple[str, Listed]]:
        try:
            entries = [*os.scandir(self.path / folder)]
        except FileNotFoundError:
            return
        for entry in entries:
            name = f"{folder}/{entry.name}" if folder else entry.name
            if not entry.is_dir():
                try:
                    facts = entry.stat()
                except FileNotFoundError:  # it was renamed or deleted meanwhile
                    continue
                yield name, Listed(facts.st_size, facts.st_mtime)
            elif folder:
                yield from self._below(name)


def _close(path: Path, group: int | None) -> None:
    if group is None:
        keep_private(path)
    else:
        share_with(group, path)


@contextmanager
def _failing(path: Path, done: str) -> Iterator[None]:
    try:
        yield
    except OSError as why:
        raise BackupError(f"{path} cannot be {done}: {why.strerror}") from None
