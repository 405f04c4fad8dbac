"""Read the lines of a `redis.conf` as Redis does: with the files that it includes, and its file of users.

A file of users by itself, and the output of `CONFIG GET *`, give the same kind of lines.
"""

import glob
import os
import re
from collections.abc import Iterator
from pathlib import Path

from attrs import define, field, frozen

from trio_dynomite.cli.migration.plain_text import invisible_in, is_secret, text_of, without_login
from trio_dynomite.errors import MigrationError, ProtocolError
from trio_dynomite.protocol.inline import split_arguments
from trio_dynomite.protocol.replies import bytes_of

_DEPTH_MAX, _FILES_MAX = 16, 1000
_QUOTED = re.compile(r""""(?:[^"\\]|\\.)*+"|'(?:[^'\\]|\\.)*+'""")
_NAME = re.compile(r"[a-z][a-z0-9._-]*")
_NUMBERED = re.compile(r'\s*\d+[)#] (".*?")(?: => (".*"))?\s*')
"""A line of `redis-cli` at a terminal, with RESP2 or RESP3."""
_NODES = re.compile(r"^(?:[0-9a-f]{40} \S*:\d+|vars currentEpoch )", re.MULTILINE)
_ALWAYS_LISTED = {"maxmemory", "appendonly", "databases", "maxmemory-policy", "timeout"}
"""A line with only one of these names shows that a file is the output of CONFIG GET."""
_WITH_WORDS = frozenset(
    [
        *("bind", "client-output-buffer-limit", "latency-tracking-info-percentiles", "oom-score-adj-values"),
        *("replicaof", "save", "shutdown-on-sigint", "shutdown-on-sigterm", "slaveof"),
    ]
)
"""Settings with any number of words, of which none is a secret."""
_WITH_SECRET_WORDS = ("loadmodule", "rename-command", "sentinel", "user")
_BEFORE_SECRETS = ("requirepass", "masterauth", "primaryauth", "user", "rename-command")


@frozen
class Line:
    """A setting. Bytes that are not UTF-8 are kept as surrogates."""

    place: str
    """The file and the number of the line."""
    name: str
    words: list[str]

    @property
    def value(self) -> str:
        """All words as one text. Redis also takes several words in one pair of quotes."""
        return " ".join(self.words)

    @property
    def shown(self) -> str:
        """The line of a known setting for a comment, without any secret."""
        if is_secret(self.name) or self.name in _WITH_SECRET_WORDS:
            return self.name
        return without_login(" ".join([self.name, *[word or '""' for word in self.words]]))

    def refused(self, why: str) -> MigrationError:
        """The error for a line of a known setting."""
        return MigrationError(f"{self.place}: {self.name} {why}")

    def check_words(self) -> None:
        """Refuse a line of a known setting if Redis would, because of its number of words."""
        if self.name in _WITH_WORDS:
            if any(word.startswith("#") or word.lower() in _BEFORE_SECRETS for word in self.words):
                raise self.refused("has more than its value: give each comment and setting its own line")
        elif not self.words:
            raise self.refused('has no value: write "" for an empty one')
        elif self.name == "rename-command" and len(self.words) != 2:
            raise self.refused("needs a command and its new name")
        elif len(self.words) > 1 and self.name not in _WITH_SECRET_WORDS:
            raise self.refused(
                "takes one value: put a value with spaces in quotes, and give each comment its own line"
            )


def _words(place: str, text: str, *, has_quotes: bool) -> list[str]:
    """Split a line. In a file of users, only spaces separate words, and quotes are ordinary characters."""
    if invisible := invisible_in(_QUOTED.sub("", text)) if has_quotes else invisible_in(text, " "):
        keep = "put its word in quotes" if has_quotes else "give a password by its hash, after #"
        raise MigrationError(
            f"{place} has {invisible}, which Redis takes as part of a word. Replace it by a space or delete"
            f" it. If it is meant, {keep}."
        )
    try:
        words = split_arguments(bytes_of(text)) if has_quotes else bytes_of(text).split()
    except ProtocolError, ValueError:
        raise MigrationError(f"{place}: unbalanced quotes") from None
    return [word.decode(errors="surrogateescape") for word in words]


def _lines(path: Path, text: str, *, has_quotes: bool) -> Iterator[Line]:
    for number, raw in enumerate(text.split("\n"), 1):
        if not (raw := raw.strip(" \t")) or raw.startswith("#"):
            continue
        place = f"{path.name}, line {number}"
        name, *words = _words(place, raw, has_quotes=has_quotes)
        if not has_quotes and name != "user":
            raise MigrationError(f"{place}: each line in a file of users must begin with `user`")
        if not _NAME.fullmatch(name.lower()):
            raise MigrationError(f"{place} is no line of a redis.conf, which has a name, a space and a value")
        yield Line(place, name.lower(), words)


def _listed(path: Path, text: str) -> list[Line] | None:
    """The settings in the output of `redis-cli CONFIG GET *`; None if `text` is something else."""
    rows = text.removesuffix("\n").split("\n")
    items = [(f"{path.name}, line {number}", row) for number, row in enumerate(rows, 1)]
    if matches := [(place, found) for place, row in items if (found := _NUMBERED.fullmatch(row))]:
        items = [
            (place, " ".join(_words(place, word, has_quotes=True)))
            for place, found in matches
            for word in filter(None, found.groups())
        ]
    if _ALWAYS_LISTED.isdisjoint([name for _, name in items[::2]]):
        return None
    if len(items) % 2 and items[-1][1]:  # an editor has removed the last value, which was empty
        items.append(("", ""))
    pairs = zip(items[::2], items[1::2], strict=False)
    lines = [Line(place, name, [value]) for (place, name), (_, value) in pairs]
    return lines if all(_NAME.fullmatch(line.name) for line in lines) else None


def _is_of_users(path: Path, text: str) -> bool:
    rows = [row.split() for row in text.split("\n") if row.strip() and not row.lstrip().startswith("#")]
    return path.suffix == ".acl" or (path.suffix != ".conf" and {row[0] for row in rows} == {"user"})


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
    lacks: str = ""
    """What this kind of file does not say about its server."""
    _folders: list[Path] = field(factory=list)
    """Where a relative path may start: Redis's working directory is unknown, unless `dir` has set it."""
    _files: int = 0

    @classmethod
    def of(cls, path: Path, text: str) -> Configuration:
        """Read the configuration in `text`, which is from `path`. Raises MigrationError."""
        if _NODES.search(text):
            raise MigrationError(
                f"{path} is the state of a Redis Cluster, not its settings. Convert the redis.conf of one of"
                " its nodes; `trio-dynomite import` finds the others."
            )
        found = cls(folders=[path.parent, Path()])
        if (listed := _listed(path, text)) is not None:
            found.lacks = "CONFIG GET does not show users, renamed commands and modules. Add them by hand."
            found._add(iter(listed), 0)
        elif _is_of_users(path, text):
            found.lacks = "The file has only users. Convert its redis.conf, or copy only [[access.users]]."
            found._add(_lines(path, text, has_quotes=False), 0)
        else:
            found._add(_lines(path, text, has_quotes=True), 0)
        if not (found.lines or found.unread):
            found.lacks = (
                "The file has no settings, so the result has Redis's defaults. Is it the right file?"
            )
        users = [line for line in found.lines if line.name == "aclfile"][-1:]
        found.lines = [line for line in found.lines if line.name != "aclfile"]
        if users and users[0].value:
            found._include(users[0], 0)
        return found

    def _add(self, lines: Iterator[Line], depth: int) -> None:
        for line in lines:
            if line.name in ("dir", "include", "aclfile"):
                line.check_words()
            if line.name == "dir":
                self._folders.insert(0, self._folders[0] / line.value)
            if line.name != "include":
                self.lines.append(line)
            elif line.value:
                self._include(line, depth + 1)

    def _include(self, line: Line, depth: int) -> None:
        if depth > _DEPTH_MAX:
            raise MigrationError(f"{line.place}: the file includes itself")
        is_include = line.name == "include"
        try:
            paths = self._paths(line.value, is_include)
            self._files += len(paths)
            if self._files > _FILES_MAX:
                raise MigrationError(f"{line.place}: more than {_FILES_MAX} files are included")
            texts = [(path, text_of(path)) for path in paths]
        except OSError, ValueError:
            self.unread.append(line)
            return
        for path, text in texts:
            self._add(_lines(path, text, has_quotes=is_include), depth)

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
