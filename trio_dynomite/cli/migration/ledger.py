"""What the import has written: for each key, the value that the cluster has unless another client wrote it.

The values are in a temporary file. Keys that commands have changed lately are in memory, where the code of a
node executes these commands.
"""

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, suppress

from attrs import define, field

from trio_dynomite.cli.migration.changes import Change
from trio_dynomite.cli.migration.comparison import Digest, whole_digest
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.record import UNKNOWN, Record
from trio_dynomite.cli.migration.recorded import Words
from trio_dynomite.cli.migration.replay import Replay
from trio_dynomite.data.databases import name_of, split
from trio_dynomite.errors import CommandError

_MEMORY_BYTES = 4 << 20
"""The size of values and commands at which the keys in memory go to the file."""
_COMMAND_BYTES = 100
_PAGE = 1000
_TABLES = """
PRAGMA journal_mode = OFF;
CREATE TABLE entries (db, key, payload, expires_ms, UNIQUE (db, key));
CREATE TABLE found (db, key, payload, expires_ms, UNIQUE (db, key));
CREATE TABLE seen (db, key, PRIMARY KEY (db, key)) WITHOUT ROWID;
"""


@define(eq=False)
class Ledger:
    """The values by name. Its methods raise sqlite3.Error if the disk is full."""

    record: Record = field(factory=lambda: Record.at(None))
    """Gets the digest of each value that goes to the file, and outlasts the command."""
    diverged: dict[bytes, Digest] = field(factory=dict)
    """The keys that lack changes of the source, with what the record has instead of their digests."""
    _file: sqlite3.Connection = field(factory=lambda: sqlite3.connect(""))
    _memory: Replay = field(factory=lambda: Replay(0))
    _commands: dict[bytes, list[Words]] = field(factory=dict)
    """For each key in memory, the commands since the value in the file."""
    _outcomes: dict[bytes, list[bool]] = field(factory=dict)
    """Whether the cluster has confirmed each of a key's last commands, if that is uncertain."""
    _before: dict[bytes, Entry | None] = field(factory=dict)
    """The values before a command on several keys that has failed."""
    _bytes: int = 0
    _largest: int = 0

    def __attrs_post_init__(self) -> None:
        self._file.executescript(_TABLES)

    def close(self) -> None:
        """Complete the record, and delete the file."""
        with closing(self._file), closing(self.record):
            self.save()

    def save(self) -> None:
        """Bring the record up to date. Each change that has run must be confirmed, or uncertain."""
        self._store_all()
        for name in {*self._outcomes, *self._before}:
            self.record.put(*split(name), UNKNOWN)
        self.record.save()

    def forget(self) -> None:
        """Leave all values to the record, as at a second start."""
        self.save()
        self._memory, self._commands, self._outcomes, self._before = Replay(0), {}, {}, {}
        self.diverged.clear()
        self._file.execute("DELETE FROM entries")

    def get(self, name: bytes) -> Entry | None:
        """The value of a key after all commands. It may have expired."""
        return self._memory.entry(name) if name in self._commands else self._stored(name)

    def note_found(self, entry: Entry) -> None:
        """Keep a value that the cluster had before the import."""
        row = entry.database, entry.key, entry.payload, entry.expires_ms
        self._file.execute("REPLACE INTO found VALUES (?, ?, ?, ?)", row)

    def found(self, name: bytes) -> Entry | None:
        """The value that `note_found` has kept."""
        return self._stored(name, "found")

    def _stored(self, name: bytes, table: str = "entries") -> Entry | None:
        place = split(name)
        query = f"SELECT payload, expires_ms FROM {table} WHERE db = ? AND key = ?"
        row = self._file.execute(query, place).fetchone()
        return None if row is None else Entry(*place, *row)

    def put(self, name: bytes, entry: Entry | None) -> None:
        """Note that a key was written as a whole, or deleted."""
        if self._commands.pop(name, None) is not None:
            self._memory.keyspace.delete(name)
        self._outcomes.pop(name, None)
        self._before.pop(name, None)
        digest = None if entry is None else whole_digest(entry)
        self.record.put(*split(name), self.diverged.get(name, digest))
        if entry is None:
            self._file.execute("DELETE FROM entries WHERE db = ? AND key = ?", split(name))
        else:
            row = entry.database, entry.key, entry.payload, entry.expires_ms
            self._file.execute("REPLACE INTO entries VALUES (?, ?, ?, ?)", row)

    def ask(self, database: int, words: Words) -> bytes:
        """The encoded reply to a command that reads one key. Raises CommandError."""
        self._load(name_of(database, words[1]))
        return self._memory.reply(database, words)

    def run(self, change: Change, now_ms: int) -> bytes:
        """Execute a change that is sent to the cluster. Returns the encoded reply. Raises CommandError."""
        for name in change.keys:
            self._load(name)
        self._memory.now_ms = now_ms
        reply = self._memory.reply(change.database, change.words)
        if len(change.keys) == 1:
            self._commands[change.keys[0]].append(change.words)
            self._bytes += _COMMAND_BYTES + sum(map(len, change.words))
        else:  # it could not be repeated for one of its keys
            for name in change.written:
                self.put(name, self.get(name))
        return reply

    def _load(self, name: bytes) -> None:
        if name not in self._commands:
            if entry := self._stored(name):
                self._memory.put(entry)
                self._bytes += len(entry.payload)
                self._largest = max(self._largest, len(entry.payload))
            self._commands[name] = []
            self._bytes += _COMMAND_BYTES

    def doubt_last(self, name: bytes, outcomes: Sequence[bool]) -> None:
        """Note which of a key's last commands the cluster has confirmed, until the key is `put`."""
        self._outcomes[name] = list(outcomes)

    def doubt_since(self, name: bytes, before: Entry | None) -> None:
        """Note that a key may still have an earlier value, until it is `put`."""
        self._before[name] = before

    def is_uncertain(self, name: bytes) -> bool:
        """Whether the import's own commands may have left another value than that of `get`."""
        return name in self._outcomes or name in self._before

    def possible(self, name: bytes) -> Iterator[Entry | None]:
        """All values that the import's own commands may have left."""
        yield self.get(name)
        if name in self._before:
            yield self._before[name]
        if outcomes := self._outcomes.get(name):
            commands = self._commands[name]
            last = commands[-len(outcomes) :]
            start = _after(name, self._stored(name), commands[: -len(outcomes)])
            yield _after(
                name, start, [words for words, has_run in zip(last, outcomes, strict=True) if has_run]
            )
            for at, words in enumerate(last):
                yield start  # the connection broke here
                yield _after(name, None, last[at:])  # the key expired here
                start = _after(name, start, [words])

    def settle(self) -> None:
        """Free the memory if there is much in it. A large key stays longer, since it is slow to load."""
        if self._bytes > _MEMORY_BYTES + 4 * self._largest:
            self._store_all()

    def _store_all(self) -> None:
        doubted = {name: self._commands.pop(name) for name in [*self._commands] if self.is_uncertain(name)}
        former, self._memory = self._memory, Replay(0)
        names, self._commands = self._commands, doubted
        for name in filter(names.get, names):
            self.put(name, former.entry(name))
        for entry in filter(None, map(former.entry, doubted)):
            self._memory.put(entry)
        self._bytes = self._largest = 0

    def begin_scan(self) -> None:
        """Forget which keys were seen."""
        self._file.execute("DELETE FROM seen")

    def see(self, database: int, key: bytes) -> bool:
        """Note a key that a scan has found. Returns whether that is the first time."""
        return bool(self._file.execute("INSERT OR IGNORE INTO seen VALUES (?, ?)", (database, key)).rowcount)

    def has_seen(self, database: int, key: bytes) -> bool:
        """Whether a scan has found a key."""
        query = "SELECT 1 FROM seen WHERE db = ? AND key = ?"
        return self._file.execute(query, (database, key)).fetchone() is not None

    def unseen(self, database: int) -> Iterator[list[bytes]]:
        """The keys of a database that no scan has found, in pieces. Keys may be `put` in between."""
        self._store_all()
        query = (
            "SELECT key FROM entries e WHERE db = ? AND key >= ?"
            " AND NOT EXISTS (SELECT 1 FROM seen WHERE db = e.db AND key = e.key) ORDER BY key LIMIT ?"
        )
        first = b""
        while keys := [key for (key,) in self._file.execute(query, (database, first, _PAGE))]:
            yield keys
            first = keys[-1] + b"\0"


def _after(name: bytes, entry: Entry | None, commands: Iterable[Words]) -> Entry | None:
    """The value of a key after commands, of which some may be refused."""
    replay = Replay(0)
    if entry is not None:
        replay.put(entry)
    for words in commands:
        with suppress(CommandError):
            replay.reply(split(name)[0], words)
    return replay.entry(name)
