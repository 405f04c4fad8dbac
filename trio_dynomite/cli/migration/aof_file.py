"""Read an append-only file as keys with their values. No I/O.

The file may start with a snapshot (an RDB file), or consist of several files of which the first is the
snapshot. Keys that no command names are copied from the snapshot. For the others, the commands are executed
in memory.
"""

import os
from collections.abc import Iterator, Sequence
from mmap import mmap

from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry, Index, Item, Library, Unreadable
from trio_dynomite.cli.migration.rdb_file import RdbFile, is_rdb
from trio_dynomite.cli.migration.recorded import translated
from trio_dynomite.cli.migration.replay import ADVICE, Replay
from trio_dynomite.commands.table import find
from trio_dynomite.errors import CommandError, DamagedFile
from trio_dynomite.protocol.inline import split_arguments
from trio_dynomite.protocol.stored_requests import read_request

_EVERYTHING = frozenset([b"FLUSHALL", b"FLUSHDB", b"SWAPDB", b"MOVE"])
"""Commands that change keys without naming them, or keys in another database than the selected one."""
Part = tuple[str, bytes | mmap]
"""The name and the content of a file."""


@define(eq=False)
class AppendOnly:
    """The files of an append-only log, in their order."""

    parts: Sequence[Part] = field(repr=False)
    now_ms: int
    may_be_cut: bool = False
    """Whether the last command may be incomplete, as after a crash. It is ignored then."""
    _snapshots: dict[str, int] = field(factory=dict)
    """The end of the snapshot in each file."""
    _is_valkeys: bool = False

    def items(self) -> Iterator[Item]:
        """All keys and libraries. The whole file is read before the first one is returned. Raises
        DamagedFile."""
        changed = self._changed()
        replay = Replay(self.now_ms)
        for name, data in self.parts:
            for item in self._snapshot(name, data):
                if isinstance(item, Entry) and _is_in(changed, item):
                    replay.put(item)
                elif isinstance(item, Library):
                    try:
                        replay.load(item.code)
                    except CommandError as error:
                        raise DamagedFile(f"a library of the snapshot is invalid: {error}", 0, name) from None
            for at, words in self._commands(name, data):
                try:
                    replay.run(words)
                except CommandError as error:
                    raise DamagedFile(f"{_shown(words)} fails: {error}; {ADVICE}", at, name) from None
        for name, data in self.parts:
            for item in self._snapshot(name, data):
                if isinstance(item, Unreadable | Index) or (
                    isinstance(item, Entry) and not _is_in(changed, item)
                ):
                    yield item
        yield from replay.items()

    def _changed(self) -> set[tuple[int, bytes]] | None:
        """The keys that commands name, or None for all keys. This reads and checks every file."""
        found: set[tuple[int, bytes]] = set()
        is_all, database = False, 0
        for name, data in self.parts:
            for _ in self._snapshot(name, data):
                pass
            for at, words in self._commands(name, data):
                word = words[0]
                is_all = is_all or word in _EVERYTHING or (word == b"COPY" and len(words) > 3)
                is_all = is_all or (word == b"SORT" and any(b"*" in pattern for pattern in words[2:]))
                if word == b"SELECT" and len(words) == 2 and words[1].isdigit():
                    database = int(words[1])
                    continue
                spec = find(words)
                if word != b"XNACK" and (spec is None or not spec.takes(len(words))):
                    raise DamagedFile(f"{_shown(words)} is an unknown command: {ADVICE}", at, name)
                if spec is not None and spec.data_type is not None and self._is_valkeys:
                    what = f"{_shown(words)} can have another result in Valkey than here"
                    raise DamagedFile(f"{what}: {ADVICE}, or run BGREWRITEAOF there first", at, name)
                found.update([(database, key) for key in (words[1:2] if spec is None else spec.keys(words))])
        return None if is_all else found

    def _snapshot(self, name: str, data: bytes | mmap) -> Iterator[Item]:
        if not is_rdb(data):
            return
        file = RdbFile(data)
        try:
            yield from file
        except DamagedFile as error:
            raise DamagedFile(error.what, error.offset, name) from None
        self._snapshots[name] = file.at
        self._is_valkeys |= file.is_valkeys

    def _commands(self, name: str, data: bytes | mmap) -> Iterator[tuple[int, list[bytes]]]:
        """The position and the words of each command. Commands of a transaction follow once it is
        complete."""
        at, transaction = self._snapshots.get(name, 0), list[tuple[int, list[bytes]]]()
        begin, is_open = at, False
        while at < len(data):
            if data[at : at + 1] == b"#":  # a comment with the time of the next commands
                at = data.find(b"\n", at) + 1 or len(data)
                continue
            try:
                request = read_request(data, at)
            except DamagedFile as error:
                raise DamagedFile(error.what, error.offset, name) from None
            if request is None:
                break
            words, end = translated(request[0]), request[1]
            if words[:1] == [b"MULTI"]:
                is_open, begin, transaction = True, at, []
            elif words[:1] == [b"EXEC"]:
                yield from transaction
                is_open, transaction = False, []
            elif words and is_open:
                transaction.append((at, words))
            elif words:
                yield at, words
            at = end
        if (at < len(data) or is_open) and not (self.may_be_cut and name == self.parts[-1][0]):
            what = "a transaction is not complete" if is_open else "a command is not complete"
            raise DamagedFile(
                f"{what}, as after a crash: use --cut to copy everything before it",
                begin if is_open else at,
                name,
            )


def _is_in(changed: set[tuple[int, bytes]] | None, entry: Entry) -> bool:
    return changed is None or (entry.database, entry.key) in changed


def _shown(words: list[bytes]) -> str:
    return b" ".join(words[:2])[:100].decode(errors="backslashreplace")


def parts_of(manifest: str) -> list[str]:
    """The files listed in a manifest, the snapshot first. Obsolete files are left out.

    Raises ValueError and ProtocolError."""
    found = []
    for line in [line for line in manifest.splitlines() if not line.startswith("#")]:
        words = [os.fsdecode(word) for word in split_arguments(os.fsencode(line))]
        facts = dict(zip(words[::2], words[1::2], strict=False))
        if facts.get("type") in ("b", "i") and "file" in facts:
            found.append((facts["type"] != "b", int(facts.get("seq", 0)), facts["file"]))
    return [file for *_, file in sorted(found)]
