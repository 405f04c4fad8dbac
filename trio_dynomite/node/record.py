"""The record beside a configuration, such as `cluster.id`, which shows that its cluster has been created.

It is apart from the data, so that nodes whose disks are not mounted do not create the cluster again. It has a
line for each `cluster.name` that was started from the file: the cluster's id, the nodes that own slots, and
that name.
"""

import errno
import os
import re
import tempfile
from pathlib import Path

from attrs import define

from trio_dynomite.cluster.identity import Recorded
from trio_dynomite.node.events import log_event
from trio_dynomite.storage.files import sync_folder

_LINE = re.compile(r"([0-9a-f]{16}) (\S*) (.+)")
_UNKNOWN = "?"
"""Stands for the nodes in a file that cannot be read."""
_READ_ONLY = (errno.EROFS, errno.EACCES)


def record_of(file: str | Path) -> Path:
    """Return the path of the record that belongs to a configuration."""
    path = Path(file).absolute()
    return path.with_name(f"{path.name.removesuffix('.toml')}.id")


@define(eq=False)
class Record:
    """One cluster's line in a record. The nodes of a machine share it."""

    path: Path
    name: str
    """Of the cluster."""
    failure: str = ""
    """Why it was not written, if an operator should mend that."""

    def find(self) -> Recorded | None:
        """What is recorded of the cluster. A file that cannot be read may say anything."""
        try:
            return self._read().get(self.name)
        except OSError, ValueError:
            return Recorded(0, frozenset([_UNKNOWN]))

    def objection(self) -> str:
        """Why this machine cannot tell that there was no such cluster before; "" if it can."""
        try:
            if self.name in self._read():
                return f"{self.path} shows that a cluster exists (deleting it begins an empty one)"
        except (OSError, ValueError) as error:
            return f"{self.path} may show that a cluster exists, and cannot be read ({_why(error)})"
        try:
            with tempfile.TemporaryFile(dir=self.path.parent, buffering=0) as trial:
                trial.write(b"\n")
        except OSError as error:
            return f"{self.path} cannot be written ({_why(error)}), so a cluster may exist without it"
        return ""

    def keep(self, recorded: Recorded | None) -> None:
        """Record the cluster durably, or with None delete its line. Or note the `failure`."""
        self.failure = ""
        try:
            clusters = self._read()
            if clusters.get(self.name) != recorded:
                clusters.pop(self.name, None)
                self._write(clusters if recorded is None else clusters | {self.name: recorded})
        except (OSError, ValueError) as error:
            # In a read-only directory, `objection` protects the data without the file.
            if not (isinstance(error, OSError) and error.errno in _READ_ONLY):
                self.failure = f"{self.path}: {_why(error)}"
                log_event("cluster.unrecorded", reason=self.failure)

    def _read(self) -> dict[str, Recorded]:
        """Return the clusters by their names. Raises OSError, or ValueError if it is damaged."""
        try:
            text = self.path.read_text(encoding="utf-8")
        except FileNotFoundError:
            return {}
        lines = [_LINE.fullmatch(line) for line in text.strip("\n").split("\n")]
        if not all(lines):
            raise ValueError("it is damaged")
        return {line[3]: Recorded(int(line[1], 16), _names(line[2])) for line in lines if line}

    def _write(self, clusters: dict[str, Recorded]) -> None:
        if not clusters:  # an empty file would count as damaged
            self.path.unlink(missing_ok=True)
            return
        # Unlike with `write_whole`, several processes may write at once.
        fd, draft = tempfile.mkstemp(dir=self.path.parent, prefix=f".{self.path.name}.")
        try:
            with open(fd, "w", encoding="utf-8") as file:
                for name, one in clusters.items():
                    file.write(f"{one.cluster:016x} {','.join(sorted(one.owners))} {name}\n")
                file.flush()
                os.fchmod(fd, 0o644)  # no secret, and another user may start the nodes next time
                os.fsync(fd)
            Path(draft).replace(self.path)
        finally:
            Path(draft).unlink(missing_ok=True)
        sync_folder(self.path.parent)


def _names(text: str) -> frozenset[str]:
    return frozenset(text.replace(",", " ").split())


def _why(error: Exception) -> str:
    return (error.strerror or str(error)) if isinstance(error, OSError) else "it is damaged"
