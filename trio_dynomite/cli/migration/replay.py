"""Execute commands in memory, with the code of a node, to find their result. No I/O.

Meanwhile the clock stands still, before all expiry times. Keys are only deleted by commands, since the server
that wrote the log recorded expirations as deletions.
"""

from collections.abc import Iterator
from random import Random

from attrs import define, evolve, field

from trio_dynomite.cli.migration.entries import Entry, Item, Library
from trio_dynomite.cli.migration.recorded import with_fixed_expiry
from trio_dynomite.commands import databases
from trio_dynomite.commands.dump.dump import decode, payload_of, put_loaded
from trio_dynomite.commands.dump.streams import NOBODY
from trio_dynomite.commands.numeric import INT64_MAX, integer_argument
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.commands.scripting import payload
from trio_dynomite.commands.scripting.shebang import library_name
from trio_dynomite.commands.streams.groups import find_group
from trio_dynomite.commands.streams.ids import id_argument
from trio_dynomite.commands.table import lookup
from trio_dynomite.data.databases import name_of, split
from trio_dynomite.data.entry_id import encode
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.errors import CommandError
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.topology.partitioner import make

ADVICE = "start a server with this file, and import from the server"
_IGNORED = frozenset([b"PING", b"PUBLISH", b"SPUBLISH", b"REPLCONF", b"SCRIPT"])
_OF_CONSUMERS = ("xclaim", "xgroup|createconsumer")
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

    def load(self, code: bytes) -> None:
        """Add a library, or replace the one with its name. Raises CommandError."""
        self.libraries[library_name(code)[0]] = Library(code)

    def run(self, words: list[bytes]) -> None:
        """Execute a translated command. Raises CommandError."""
        match [words[0].upper(), *words[1:]]:
            case [b"SELECT", number]:
                self.database = self._number(number)
            case [b"FLUSHALL", *_]:
                self._empty()
            case [b"FLUSHDB", *_]:
                kept = self._kept(self.database)
                for name in [name for name in self._names() if split(name)[0] == kept]:
                    self.keyspace.delete(name)
            case [b"SWAPDB", first, second]:
                one, other = self._number(first), self._number(second)
                self._swapped |= {one: self._kept(other), other: self._kept(one)}
            case [b"FUNCTION", what, *arguments]:
                self._function(what.upper(), arguments)
            case [b"XNACK", key, group, mode, *arguments]:
                self._release(key, group, mode.upper(), arguments)
            case [command, *_] if command not in _IGNORED:
                self._run(with_fixed_expiry(words, self.now_ms)[0])

    def _function(self, what: bytes, arguments: list[bytes]) -> None:
        if what == b"FLUSH" or (what == b"RESTORE" and b"FLUSH" in map(bytes.upper, arguments[1:])):
            self.libraries.clear()
        if what == b"LOAD" and arguments:
            self.load(arguments[-1])
        elif what == b"DELETE" and arguments:
            self.libraries.pop(arguments[0], None)
        elif what == b"RESTORE" and arguments:
            for code in payload.decode(arguments[0]):
                self.load(code)

    def _release(self, key: bytes, name: bytes, mode: bytes, arguments: list[bytes]) -> None:
        """XNACK key group (SILENT | FAIL | FATAL) IDS number id [id ...] [RETRYCOUNT n] [FORCE]."""
        words = [word.upper() for word in arguments]
        if b"IDS" not in words[:-1] or words[-1] == b"RETRYCOUNT":
            raise CommandError(SYNTAX)
        at = words.index(b"IDS") + 2
        stream = self.keyspace.stream_at(name_of(self._kept(self.database), key))
        body = StreamBody() if stream.body is None else stream.body
        group = find_group(body, key, name)
        for entry_id in map(id_argument, words[at : at + integer_argument(words[at - 1])]):
            if entry_id in group.pending or (b"FORCE" in words and entry_id in body.entries):
                count = group.pending.get(entry_id, (NOBODY, 0, 0))[2]
                count = {b"SILENT": max(count - 1, 0), b"FATAL": INT64_MAX}.get(mode, count)
                if b"RETRYCOUNT" in words:
                    count = integer_argument(words[words.index(b"RETRYCOUNT") + 1])
                stream.change(b"see", name, NOBODY, 0, None)
                stream.change(b"claim", name, NOBODY, [encode(entry_id)], 0, [count])

    def reply(self, database: int, words: list[bytes]) -> bytes:
        """Execute a command on keys, with a fixed expiry time. Returns its reply. Raises CommandError."""
        self.database = database
        return self._run(words)

    def entry(self, name: bytes) -> Entry | None:
        """The value of a key, if no databases were swapped."""
        value = payload_of(self.keyspace, name)
        return None if value is None else Entry(*split(name), value, self.keyspace.expires_ms(name))

    def _run(self, words: list[bytes]) -> bytes:
        spec, keyspace = lookup(words), self.keyspace
        if spec.handler is None or spec.name.startswith(("eval", "fcall")):
            raise CommandError(f"ERR {spec.name} cannot be executed during an import")
        spec, words = databases.named(spec, words, self._kept(self.database), self._number_kept)
        assert spec.handler is not None
        # Groups need the present time, since no delivery can be later. Their stream must not expire by it.
        key = spec.keys(words)[0] if spec.name in _OF_CONSUMERS else None
        expires_ms = 0 if key is None else keyspace.expires_ms(key)
        if key is not None and expires_ms:
            keyspace.expire(key, 0)
        keyspace.clock.now_ms = 1 if key is None else self.now_ms
        reply = spec.handler(keyspace, words)
        keyspace.clock.now_ms = 1
        if key is not None and expires_ms:
            keyspace.expire(key, expires_ms)
        if reply[:1] == b"-":
            raise CommandError(reply[1:].strip().decode(errors="replace"))
        return reply

    def items(self) -> Iterator[Item]:
        """The resulting keys and libraries."""
        yield from self.libraries.values()
        numbers = {kept: number for number, kept in self._swapped.items()}
        for name in self._names():
            if entry := self.entry(name):
                yield evolve(entry, database=numbers.get(entry.database, entry.database))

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
