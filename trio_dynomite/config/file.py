"""The configuration file of a running node, which can be read again and edited."""

import fcntl
import hashlib
import os
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from attrs import define, field

from trio_dynomite.config import sources
from trio_dynomite.config.changes import changes
from trio_dynomite.config.edits import ACCESS, AnyEdit
from trio_dynomite.config.load import KEYS, load
from trio_dynomite.config.settings import Settings
from trio_dynomite.config.text import encoding_of
from trio_dynomite.errors import ConfigError, ConfigProblem


@define(eq=False)
class ConfigFile:
    """A file, and the sources that override it."""

    path: Path = field(converter=Path)
    env: Mapping[str, str] = field(factory=dict, repr=False)
    overrides: tuple[str, ...] = field(default=(), converter=tuple, repr=False)
    """`section.key=value` each."""
    base_port: int | None = None
    """Replaces the ports of all nodes."""
    successor: tuple[str, str] | None = None
    """The cluster's file and the node's name, while that lacks the node and `path` is the file of `join`."""

    def load(self) -> Settings:
        """Read all settings. Raises ConfigError."""
        return self._load(self._present())

    def _present(self) -> Path:
        """Return the file that the next start would read. Raises ConfigError."""
        if self.successor is not None:
            path, name = self.successor
            if file_of_joined(path, self._load(Path(path)), name) is None:
                self.path, self.successor = Path(path), None
        return self.path

    def _load(self, path: Path) -> Settings:
        return load(path, self.env, self.overrides, base_port=self.base_port, folder=self.path.parent)

    def overridden(self) -> dict[str, str]:
        """Return the settings that the environment or the command line override, with their origins."""
        tree: dict[str, Any] = {}
        sources.apply(tree, self.env, self.overrides, KEYS)
        return {
            f"{section}.{key}": value.origin
            for section, table in tree.items()
            for key, value in table.items()
        }

    def access_id(self, machine: str) -> bytes:
        """Return an id that is equal for the nodes that get their users from this very file; b"" if unknown.

        It names the folder, because an edit may replace the file."""
        try:
            path = self.path.resolve()
            folder = path.parent.stat()
            overridden = sorted([name for name in self.overridden() if name.startswith(ACCESS)])
        except OSError, ConfigError:
            return b""
        place = (machine, folder.st_dev, folder.st_ino, path.name, overridden)
        return hashlib.sha256(repr(place).encode()).digest()[:16]

    def change(self, edits: Sequence[AnyEdit], why_not: Callable[[Settings], str] = lambda _: "") -> Settings:
        """Apply exactly these edits to the file. Returns the new settings.

        The file is replaced atomically and keeps its mode and owner. Raises ConfigError if it cannot be
        changed, if `why_not` objects to its present settings, or if it would be invalid afterwards."""
        path = self._present().resolve()  # a link itself stays
        try:
            with _alone(path.parent):
                return self._change(path, edits, why_not)
        except OSError as error:
            raise self._refused(
                f"cannot be written: {error.strerror or error}; the node needs to write in {path.parent}"
            ) from None

    def _change(self, path: Path, edits: Sequence[AnyEdit], why_not: Callable[[Settings], str]) -> Settings:
        from trio_dynomite.config.rewriting import rewritten  # slow to import, and rarely needed

        before, data = self._load(self.path), path.read_bytes()
        if reason := why_not(before):
            raise self._refused(reason)
        encoding = encoding_of(data)
        try:
            new = rewritten(data.decode(encoding), edits)
        except ValueError as why:
            raise self._refused(f"cannot be changed: {why}") from None
        with _beside(path, new.encode(encoding)) as draft:
            after = self._load_draft(draft)
            meant = {edit.setting for edit in edits}
            if others := {change.setting for change in changes(before, after)} - meant:
                raise self._refused(f"cannot be changed without changing {', '.join(sorted(others))}, too")
            draft.replace(path)
        with suppress(OSError):  # not every file system can
            _sync_folder(path.parent)
        return after

    def _load_draft(self, draft: Path) -> Settings:
        try:
            return self._load(draft)
        except ConfigError as mistake:
            raise self._refused(f"would be wrong: {'; '.join(map(str, mistake.problems))}") from None

    def _refused(self, why: str) -> ConfigError:
        return ConfigError(str(self.path), (ConfigProblem("", why),))


def file_of_joined(path: str, settings: Settings, name: str | None) -> str | None:
    """Return the file that `join` has written for a node, as long as the cluster's file lacks that node."""
    if name is None or name in [node.name for node in settings.nodes]:
        return None
    stems = [name] if settings.cluster.processes == 1 else [name, name.rpartition("-")[0]]
    paths = [os.path.join(os.path.dirname(path), f"{stem}.toml") for stem in stems]
    return next(filter(os.path.isfile, paths), None)


@contextmanager
def _alone(folder: Path) -> Iterator[None]:
    """Lock the file, because all nodes of a machine share it."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        with suppress(OSError):  # some network file systems have no locks
            fcntl.flock(fd, fcntl.LOCK_EX)
        yield
    finally:
        os.close(fd)


@contextmanager
def _beside(path: Path, data: bytes) -> Iterator[Path]:
    """Write a temporary file next to `path`, with the same mode and owner."""
    fd, name = tempfile.mkstemp(prefix=f".{path.name}.", dir=path.parent)
    draft = Path(name)
    try:
        with open(fd, "wb") as file:
            old, new = path.stat(), os.fstat(fd)
            if (old.st_uid, old.st_gid) != (new.st_uid, new.st_gid):
                # A service cannot keep the group root, which does not matter if that has no rights.
                group_matters = old.st_mode & 0o070 or not os.geteuid()
                os.fchown(fd, old.st_uid, old.st_gid if group_matters else -1)
            os.fchmod(fd, old.st_mode & 0o7777)
            file.write(data)
            file.flush()
            os.fsync(fd)
        yield draft
    finally:
        draft.unlink(missing_ok=True)


def _sync_folder(folder: Path) -> None:
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)
