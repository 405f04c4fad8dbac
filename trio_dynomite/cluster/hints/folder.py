"""The files of one replica's hints."""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from attrs import define

from trio_dynomite.storage.files import make_folder, sync_file, write_whole


@define(eq=False)
class DiskFolder:
    """Implements `log.Folder` in a directory, which is made at the first write."""

    path: Path
    _name: str = ""
    _fd: int = -1
    """The open file `_name`."""

    def names(self) -> list[str]:
        """Return the names of all files."""
        return os.listdir(self.path) if self.path.exists() else []

    def read(self, name: str) -> bytes:
        """Return the content of a file."""
        return (self.path / name).read_bytes()

    def append(self, name: str, data: bytes) -> None:
        """Append to a file; make it if it is absent."""
        if name != self._name:
            self.release()
            make_folder(self.path)
            self._fd = os.open(self.path / name, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)
            self._name = name
        written = os.write(self._fd, data)
        while written < len(data):  # the disk is nearly full
            written += os.write(self._fd, data[written:])

    def write(self, name: str, parts: Iterable[bytes]) -> int:
        """Write a file from these parts, atomically and synced. Return its size."""
        make_folder(self.path)
        return write_whole(self.path / name, parts)

    def sync(self, name: str) -> None:
        """Sync a file to disk."""
        with suppress(FileNotFoundError):  # everything was delivered meanwhile
            sync_file(self.path / name)

    def delete(self, name: str) -> None:
        """Delete a file, if it exists."""
        (self.path / name).unlink(missing_ok=True)

    def release(self) -> None:
        """Close the file that is open for appending."""
        if self._fd >= 0:
            os.close(self._fd)
        self._name, self._fd = "", -1
