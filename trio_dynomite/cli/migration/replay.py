"""Execute commands in memory, with the code of a node, to find their result. No I/O.

Meanwhile the clock stands still, before all expiry times. Keys are only deleted by commands, since the server
that wrote the log recorded expirations as deletions.
"""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry, Item, Library
from trio_dynomite.commands import databases
from trio_dynomite.commands.dump.dump import decode, payload_of, put_loaded
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.table import lookup
from trio_dynomite.data.databases import name_of, split
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.errors import CommandError
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.topology.partitioner import make

_IGNORED = frozenset([b"PING", b"PUBLISH", b"SPUBLISH", b"REPLCONF", b"SCRIPT"])
_RELATIVE = frozenset([b"EXPIRE", b"PEXPIRE", b"SETEX", b"PSETEX"])
_DATABASES_MAX = 1 << 20


@define(eq=False)
class Replay:
    """The result of a sequence of commands."""

    now_ms: int
    """The time for relative expiry times."""
    database: int = 0
    libraries: dict[bytes, Library] = field(factory=dict)
    keyspace: StoreKeyspace = field(init=False)
    _swapped: dict[int, int] = field(factory=dict)
    """Database numbers that SWAPDB has changed: the clients' number → the internal number."""

    def __attrs_post_init__(self) -> None:
        self._empty()

    def _empty(self) -> None:
        clock = HybridClock(1)
        clock.advance(1)
        store = MemoryStore(make("slots", "{}").slot)
        self.keyspace = StoreKeyspace(store, clock, clock.next(), effects=None, rng=Random(0))

    def put(self, entry: Entry) -> None:
        """Set a key to its value before the first command."""
        name = name_of(self._kept(entry.database), entry.key)
        put_loaded(self.keyspace, name, decode(entry.payload), entry.expires_ms)

    def run(self, words: list[bytes]) -> None:
        """Execute a command. Raises CommandError."""
        match words[0].upper():
            case b"SELECT":
                self.database = self._number(words[1])
            case b"FLUSHALL":
                self._empty()
            case b"FLUSHDB":
                kept = self._kept(self.database)
                for name in [name for name in self._names() if split(name)[0] == kept]:
                    self.keyspace.delete(name)
            case b"SWAPDB":
                one, other = map(self._number, words[1:3])
                self._swapped |= {one: self._kept(other), other: self._kept(one)}
            case b"FUNCTION" if words[1].upper() == b"LOAD":
                self.libraries[words[-1].splitlines()[0]] = Library(words[-1])
            case b"FUNCTION":
                self.libraries.clear()
            case name if name not in _IGNORED:
                self._run(name, words)

    def _run(self, name: bytes, words: list[bytes]) -> None:
        row = lookup(words)
        if row.handler is None or row.name.startswith(("eval", "fcall")):
            raise CommandError(f"ERR {row.name} cannot be executed during an import")
        row, words = databases.named(row, words, self._kept(self.database), self._number_kept)
        is_relative = name in _RELATIVE or (name in (b"SET", b"GETEX") and _has_ttl(words))
        self.keyspace.clock.now_ms = self.now_ms if is_relative else 1
        assert row.handler is not None
        reply = row.handler(self.keyspace, words)
        self.keyspace.clock.now_ms = 1
        if reply[:1] == b"-":
            raise CommandError(reply[1:].strip().decode(errors="replace"))

    def items(self) -> Iterator[Item]:
        """The resulting keys and libraries."""
        yield from self.libraries.values()
        numbers = {kept: number for number, kept in self._swapped.items()}
        for name in self._names():
            kept, key = split(name)
            payload = payload_of(self.keyspace, name)
            if payload is not None:
                yield Entry(numbers.get(kept, kept), key, payload, self.keyspace.expires_ms(name))

    def _names(self) -> Iterator[bytes]:
        for slot in self.keyspace.store.records:
            yield from list(slot)

    def _kept(self, number: int) -> int:
        return self._swapped.get(number, number)

    def _number(self, word: bytes) -> int:
        number = integer_argument(word)
        if not 0 <= number < _DATABASES_MAX:
            raise CommandError("ERR DB index is out of range")
        return number

    def _number_kept(self, word: bytes) -> int:
        return self._kept(self._number(word))


def _has_ttl(words: list[bytes]) -> bool:
    return any(word.upper() in (b"EX", b"PX") for word in words[2:])
