"""Write files atomically: to a temporary file that is synced, then renamed.

Data is for its owner alone. A node's process has a umask for that, which RocksDB and Redis follow, too.
"""

import errno
import os
import stat
import tempfile
import time
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import BinaryIO
from zlib import crc32

from attrs import define, field

UMASK = 0o077
_STALLED_S = 60.0
"""Long enough for the sync of a large file."""


def free_bytes(folder: Path) -> int:
    """Return how much a new file may take: nothing without a free inode. Raises OSError."""
    system = os.statvfs(folder)
    if system.f_files and not system.f_favail:
        try:  # some network file systems always report that
            tempfile.TemporaryFile(dir=folder).close()
        except OSError:
            return 0
    return system.f_bavail * system.f_frsize


def disk_space(folder: Path) -> tuple[int, int] | None:
    """Return the free and all bytes of a folder's disk, as `df` counts them; None if it cannot be asked."""
    try:
        system = os.statvfs(folder)
    except OSError:
        return None
    usable = system.f_blocks - system.f_bfree + system.f_bavail
    return system.f_bavail * system.f_frsize, usable * system.f_frsize


@define(eq=False)
class WholeFile:
    """A file that is being written. All methods but `abort` may raise OSError."""

    path: Path
    group: int | None = None
    """The id of a group that may read and write it, too."""
    size: int = 0
    _beside: Path = field(init=False)
    _file: BinaryIO | None = None

    def __attrs_post_init__(self) -> None:
        self._beside = _beside(self.path)

    def write(self, data: bytes) -> None:
        """Add some bytes."""
        if self._file is None:
            self._beside.unlink(missing_ok=True)  # one that a crash has left may have another mode
            self._file = open(self._beside, "wb", opener=partial(os.open, mode=0o600))  # noqa: SIM115
            if self.group is not None:
                share_with(self.group, self._beside)
        self.size += self._file.write(data)

    def finish(self) -> None:
        """Move the file to its path, and replace what was there."""
        self.write(b"")
        assert self._file is not None
        self._file.flush()
        os.fsync(self._file.fileno())
        self._file.close()
        self._beside.replace(self.path)
        sync_folder(self.path.parent)

    def abort(self) -> None:
        """Delete the temporary file, if it was not finished."""
        if self._file is None:
            return
        with suppress(OSError):  # what it still had to write is not wanted
            self._file.close()
        self._beside.unlink(missing_ok=True)


def write_whole(path: Path, parts: Iterable[bytes], group: int | None = None) -> int:
    """Make `path` a file of these parts, whatever is there now; its size.

    When it raises OSError, nothing has changed."""
    file = WholeFile(path, group)
    try:
        for part in parts:
            file.write(part)
        file.finish()
    finally:
        file.abort()
    return file.size


def write_checked(path: Path, data: bytes) -> None:
    """Like `write_whole`, with a checksum, and in a directory that may be missing."""
    make_folder(path.parent)
    write_whole(path, [crc32(data).to_bytes(4), data])


def read_checked(path: Path) -> bytes:
    """Return what `write_checked` has written. Raises OSError, also if it is damaged."""
    data = path.read_bytes()
    if data[:4] != crc32(data[4:]).to_bytes(4):
        raise OSError(f"{path} is damaged: its checksum is wrong")
    return data[4:]


def delete_file(path: Path) -> None:
    """Delete a file, so that no power loss brings it back. Raises OSError."""
    path.unlink()
    sync_folder(path.parent)


def make_folder(path: Path) -> None:
    """Make a missing directory for its owner alone, so that it outlasts a power loss. Raises OSError."""
    if not path.is_dir():
        make_folder(path.parent)
        path.mkdir(mode=0o700, exist_ok=True)
        sync_folder(path.parent)


def keep_private(folder: Path) -> None:
    """Shut others out of a directory that an earlier version or an operator has made, if it exists.

    A mount point or another user's directory keeps its mode, and each file in it is closed instead."""
    with suppress(OSError):
        is_own = folder.stat().st_uid == os.geteuid() and not folder.resolve().is_mount()
        for path in [folder] if is_own else [one for one in folder.iterdir() if not one.is_symlink()]:
            with suppress(OSError):
                path.chmod(path.stat().st_mode & stat.S_IRWXU)


def sharing_group(folder: Path) -> int | None:
    """Return the group with which an operator has shared a directory, or the nearest one that exists above.

    A directory such as /tmp, in which everybody may write, is shared with no group. Raises OSError."""
    facts = next(one for one in (folder, *folder.parents) if one.exists()).stat()
    is_meant = facts.st_mode & stat.S_ISGID or not facts.st_mode & stat.S_IWOTH
    return facts.st_gid if facts.st_mode & stat.S_IWGRP and is_meant else None


def share_with(group: int, path: Path) -> None:
    """Let only a group use an own file or directory beside its owner, if the file system allows that."""
    with suppress(OSError):
        if path.stat().st_gid != group:
            os.chown(path, -1, group)
        path.chmod(0o770 if path.is_dir() else 0o660)  # our systemd unit forbids the setgid bit


def is_being_written(path: Path) -> bool:
    """Whether a process is writing a new file for `path`, and has made progress lately."""
    try:
        return time.time() - _beside(path).stat().st_mtime < _STALLED_S
    except OSError:
        return False


def _beside(path: Path) -> Path:
    return path.with_name(path.name + ".tmp")


def hand_over(paths: Iterable[Path], *models: Path) -> None:
    """If root has made files for a node, give them to the first other owner of a model. Raises OSError."""
    owner = next((facts for facts in map(os.stat, models) if facts.st_uid), None)
    if owner is not None and not os.geteuid():
        for path in paths:
            os.chown(path, owner.st_uid, owner.st_gid, follow_symlinks=False)


def sync_file(path: Path) -> None:
    """Sync a file that was written in place, and its name. Raises OSError."""
    with path.open("rb") as file:
        os.fsync(file.fileno())
    sync_folder(path.parent)


def sync_folder(path: Path) -> None:
    """Sync a directory, so that renamed and deleted files stay so after a power loss.

    That is not possible on some file systems, or in a directory that may only be written."""
    try:
        fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    except PermissionError:
        return
    try:
        os.fsync(fd)
    except OSError as why:
        if why.errno != errno.EINVAL:
            raise
    finally:
        os.close(fd)
