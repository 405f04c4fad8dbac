"""The directory of a managed server: its owner, its socket, and processes that an earlier run has left.

There are two locks, which the kernel releases when their holders end. One is held by the node, so that no two
nodes share the directory. The other is inherited by the server and its child processes: while it is held, a
process of an earlier run still exists, and `/proc` says which.
"""

import fcntl
import os
from pathlib import Path

from attrs import define, field

from trio_dynomite.errors import DynomiteError
from trio_dynomite.storage.files import make_folder
from trio_dynomite.storage.servers.programs import SOCKET

SOCKET_PATH_MAX = 107
"""Bytes of a Unix socket's path on Linux."""
_LOG_MAX = 8 << 20
"""A log larger than this is renamed when the server starts; one old log is kept."""
_MODE = 0o700
_FILE_MODE = 0o600


@define(eq=False)
class ServerFolder:
    """The directory of one server; made if it does not exist."""

    path: Path
    _fd: int = field(default=-1, init=False)
    _owner: int = field(default=-1, init=False)

    def claim(self) -> None:
        """Lock the directory for this node. Raises DynomiteError if another node has it, or it cannot be
        used."""
        try:
            make_folder(self.path)
            self.path.chmod(_MODE)
            self._fd = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
            self._owner = self._locked("owner.lock")
        except OSError as why:
            self.release()
            raise DynomiteError(f"{self.path} cannot be used: {why}") from why
        if self._owner < 0:
            self.release()
            raise DynomiteError(f"{self.path} is used by another node")

    def release(self) -> None:
        """Unlock the directory."""
        for fd in (self._owner, self._fd):
            if fd >= 0:
                os.close(fd)
        self._owner = self._fd = -1

    @property
    def socket(self) -> str:
        """The path of the socket; if it is too long, through the directory's file descriptor."""
        path = str(self.path.absolute() / SOCKET)
        return path if len(os.fsencode(path)) <= SOCKET_PATH_MAX else f"/proc/self/fd/{self._fd}/{SOCKET}"

    @property
    def log(self) -> Path:
        """The path of the server's log."""
        return self.path / "server.log"

    def open_log(self) -> int:
        """Return a descriptor at the end of the log."""
        if self.log.exists() and self.log.stat().st_size > _LOG_MAX:
            self.log.rename(self.log.with_suffix(".log.1"))
        return os.open(self.log, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, _FILE_MODE)

    def lock(self) -> int:
        """Return a descriptor that passes the server's lock to a child process; -1 if another process
        has it."""
        return self._locked("server.lock")

    def _locked(self, name: str) -> int:
        fd = os.open(self.path / name, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, _FILE_MODE)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(fd)
            return -1
        return fd

    def holders(self, among: list[int] | None = None) -> list[int]:
        """Return the processes that have the server's lock open, of these or of all."""
        wanted = (self.path / "server.lock").stat()
        found = [int(entry) for entry in os.listdir("/proc") if entry.isdigit()] if among is None else among
        return [pid for pid in found if pid != os.getpid() and _has_open(pid, wanted)]


def _has_open(pid: int, wanted: os.stat_result) -> bool:
    """Whether a process has this file open. False if it has ended, or belongs to another user."""
    try:
        for fd in os.listdir(f"/proc/{pid}/fd"):
            try:
                if os.path.samestat(os.stat(f"/proc/{pid}/fd/{fd}"), wanted):
                    return True
            except OSError:
                continue
    except OSError:
        pass
    return False


def tail_of(log: Path, since: int, lines: int = 3) -> str:
    """Return the last lines of a log, after its first `since` bytes."""
    try:
        with log.open("rb") as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(max(min(since, size), size - 2048))
            text = file.read().decode("utf-8", "replace")
    except OSError:
        return ""
    return " | ".join([line.strip() for line in text.splitlines() if line.strip()][-lines:])
