"""Read the lines of a `redis.conf` as Redis does: with the files that it includes, and its file of users."""

from __future__ import annotations

import glob
import io
import os
from pathlib import Path

from attrs import define, field, frozen

from trio_dynomite.config.text import encoding_of
from trio_dynomite.errors import MigrationError, ProtocolError
from trio_dynomite.protocol.inline import split_arguments
from trio_dynomite.protocol.replies import bytes_of

_DEPTH_MAX = 16


@frozen
class Line:
    """A setting. Bytes that are not UTF-8 are kept as surrogates."""

    text: str
    name: str
    words: list[str]


def text_of(path: Path) -> str:
    """The text of a file whose comments may be in any encoding. Raises OSError and UnicodeError."""
    data = path.read_bytes()
    return io.TextIOWrapper(io.BytesIO(data), encoding_of(data), "surrogateescape").read()


def _split_at_spaces(line: bytes) -> list[bytes]:
    """The words of a line in a file of users, where quotes are ordinary characters."""
    return [word for word in line.split(b" ") if word]


def _can_list(folder: Path) -> bool:
    try:
        os.scandir(folder).close()
    except OSError:
        return False
    return True


@define
class Configuration:
    """The lines that Redis reads, in their order."""

    lines: list[Line] = field(factory=list)
    unread: list[Line] = field(factory=list)
    """The `include` and `aclfile` lines whose files cannot be read."""
    _folders: list[Path] = field(factory=list)
    """Where a relative path may start: Redis's working directory is unknown, unless `dir` has set it."""

    @classmethod
    def of(cls, path: Path, text: str) -> Configuration:
        """Read the configuration in `text`, which is from `path`. Raises MigrationError."""
        found = cls(folders=[path.parent, Path()])
        found._add(path, text, 0)
        users = [line for line in found.lines if line.name == "aclfile"][-1:]
        if users and any(users[0].words):
            found.lines = [line for line in found.lines if line.name != "aclfile"]
            found._include(users[0], 0)
        return found

    def _add(self, path: Path, text: str, depth: int, *, has_quotes: bool = True) -> None:
        split = split_arguments if has_quotes else _split_at_spaces
        for number, raw in enumerate(text.split("\n"), 1):
            if not (raw := raw.strip(" \t\r\0")) or raw.startswith("#"):
                continue
            try:
                name, *words = [word.decode(errors="surrogateescape") for word in split(bytes_of(raw))]
            except (ProtocolError, ValueError):
                raise MigrationError(f"{path.name}, line {number}: unbalanced quotes") from None
            line = Line(raw, name.lower(), words)
            if line.name == "dir" and words:
                self._folders.insert(0, self._folders[0] / words[0])
            if line.name == "include" and words:
                self._include(line, depth + 1)
            else:
                self.lines.append(line)

    def _include(self, line: Line, depth: int) -> None:
        if depth > _DEPTH_MAX:
            raise MigrationError(f"{line.text!r} includes itself")
        is_include = line.name == "include"
        try:
            texts = [(path, text_of(path)) for path in self._paths(line.words[0], is_include)]
        except (OSError, ValueError):
            self.unread.append(line)
            return
        for path, text in texts:
            self._add(path, text, depth, has_quotes=is_include)

    def _paths(self, pattern: str, may_have_wildcards: bool) -> list[Path]:
        """The files that a pattern means. Raises OSError if not even their directory can be read."""
        has_wildcards = may_have_wildcards and glob.has_magic(pattern)
        wanted = pattern if has_wildcards else glob.escape(pattern)
        for folder in self._folders:
            if names := sorted(glob.glob(wanted, root_dir=folder)):
                return [folder / name for name in names]
        if has_wildcards and any(_can_list((folder / pattern).parent) for folder in self._folders):
            return []
        raise FileNotFoundError(pattern)
