"""A simulated storage server. It survives the node's process, answers with a delay, and can lose keys.

It represents all kinds of servers, with its own protocol: reads return a key's version, and writes may
require one. Its requests are wrapped in Redis commands, so that the real `Room` can force them, and add its
own. The policy is always noeviction.
"""

import random
import sys
from collections.abc import Callable, Mapping
from operator import itemgetter
from typing import TYPE_CHECKING, Any

import hiredis
import msgspec
from attrs import define, field, frozen

from trio_dynomite.data.effect import pack_record, unpack_record
from trio_dynomite.data.record import ABSENT, VALUE, Record, has_body, is_live, text
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL, bulk, bulk_array, error
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.redis.writes import is_simple
from trio_dynomite.storage.remote.cache import Entry
from trio_dynomite.storage.remote.driver import Change, FullError, Head, Outcome, head_of
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.storage.remote.split import SplitCache
from trio_dynomite.storage.remote.store import RemoteStore
from trio_dynomite.testing.space import Space
from trio_dynomite.topology.partitioner import Partitioner

if TYPE_CHECKING:
    from trio_dynomite.storage.store import Store
    from trio_dynomite.testing.network import Timeline

_encode, _decode = msgspec.msgpack.encode, msgspec.msgpack.decode
_SMALL_BYTES = 1000
_REFUSED = b"refused"
_ANY = b"any"
"""In place of the version of a record from the core's table."""
_CACHE_BYTES = 40_000
"""So small that the cache evicts records all the time."""


def _request(words: list[Any], *, adds_data: bool = False) -> bytes:
    """Wrap a request in a command, whose name matters only to `forcing.adds_data`."""
    return bulk_array((b"SET" if adds_data else b"DEL", _encode(words)))


def _commands_in(data: bytes) -> list[list[bytes]]:
    reader = hiredis.Reader()
    reader.feed(data)
    return list(iter(reader.gets, False))


class SimDriver:
    """Implements `remote.driver.Driver` for a simulated server."""

    def refusal(self, key: bytes) -> str | None:
        """None: all keys are allowed."""
        return None

    def check(self, key: bytes, record: Record) -> None:
        """Accept any record."""

    def read(self, key: bytes, most: int = 0) -> bytes:
        """A request for a record and its version, of any size."""
        return _request([b"read", key])

    def found(self, key: bytes, reply: Any) -> Entry:
        """The record in a reply."""
        version, packed = _decode(reply)
        return Entry(None if packed is None else unpack_record(packed), version)

    def flush(self) -> bytes:
        """A request that deletes everything."""
        return _request([b"flush"])

    def done(self, reply: Any) -> None:
        """Raise FullError if the write was refused."""
        if reply == _REFUSED:
            raise FullError("the server is full")


@define
class SimBundle:
    """Implements `remote.driver.Bundle`. Strings replace any version, other values only the one that was
    read."""

    keys_max: int
    keys: list[tuple[bytes, Entry, bytes | None]] = field(factory=list)
    """Keys with the version to replace, or None for any."""
    blind: set[bytes] = field(factory=set)
    notes: list[list[bytes]] = field(factory=list)

    @property
    def room(self) -> int:
        """How many more keys it takes."""
        return self.keys_max - len(self.keys)

    def add_changes(self, changes: list[Change]) -> int:
        """Add keys that replace any version."""
        for key, _, record, is_blind, _ in changes:
            self.add(key, Entry(record, _ANY, is_blind=is_blind))
        return len(changes)

    def add_note(self, request: bytes) -> None:
        """Add a note."""
        [(_, note)] = _commands_in(request)
        self.notes.append(_decode(note)[1:])

    def add(self, key: bytes, entry: Entry) -> None:
        """Add a key."""
        if entry.is_blind:
            self.blind.add(key)
        is_string = entry.version and entry.record is not None and not has_body(entry.record)
        takes_any = entry.is_blind or is_string or entry.version == _ANY
        self.keys.append((key, entry, None if takes_any else entry.version))

    def request(self) -> tuple[bytes, int]:
        """The request that writes all keys."""
        writes = [(key, expected, _packed(entry)) for key, entry, expected in self.keys]
        adds_data = any((entry.record or ABSENT)[VALUE] is not None for _, entry, _ in self.keys)
        return _request([b"bundle", writes, self.notes], adds_data=adds_data), 1

    def done(self, replies: Any) -> Outcome:
        """The result of the writes, with the new versions."""
        outcome, (fits, results) = Outcome([], []), _decode(replies[0])
        for (key, entry, _), (version, packed) in zip(self.keys, results, strict=True):
            if key in self.blind and packed is not None:
                was = head_of(unpack_record(packed))
                outcome.was.append((key, was.newest, was.digest, was.kind is None, was.expires_ms))
            if not version:
                outcome.refused.append(key)
            elif fits:
                entry.version = b"" if version == b"gone" else version
        if not fits:
            refusal = FullError("the server is full")
            refusal.was = outcome.was
            raise refusal
        return outcome


def _packed(entry: Entry) -> Any:
    return None if entry.record is None else pack_record(entry.record)


@frozen
class SimListingDriver(SimDriver):
    """Implements `remote.driver.ListingDriver`."""

    slot_of: Callable[[bytes], int]
    bundle_max: int = sys.maxsize

    def configuring(self, parameters: Mapping[str, object]) -> bytes:
        """A request without an effect: the server's disk and its policies are not simulated."""
        return self.notes()

    def check_configuring(self, reply: Any) -> None:
        """Accept the reply."""

    def read_strings(self, keys: list[bytes]) -> tuple[bytes, int]:
        """A request for several records."""
        return _request([b"records", *keys]), 1

    def size_in(self, reply: Any) -> int:
        """The length of a reply that counts as large, so that its key is read again."""
        return len(reply) if len(reply) > _SMALL_BYTES else 0

    def strings_in(self, keys: list[bytes], replies: Any) -> dict[bytes, Record | None]:
        """The records in a reply that have no collection."""
        found = [None if packed is None else unpack_record(packed) for packed in _decode(replies[0])]
        both = zip(keys, found, strict=True)
        return {key: record for key, record in both if record is None or is_simple(record)}

    def entry_of(self, record: Record | None) -> Entry:
        """The entry for a record that the server has. As with Redis, its next write replaces any version."""
        return Entry(record, _ANY)

    def heads(self, slot: int) -> bytes:
        """A request for the records of a slot, which contain the heads."""
        return _request([b"slot", slot])

    def listed(self, reply: Any) -> dict[bytes, Head]:
        """The heads in a reply."""
        return {key: head_of(unpack_record(packed)) for key, packed in _decode(reply)}

    def bundle(self, refusal: str = "") -> SimBundle:
        """An empty bundle."""
        return SimBundle(self.bundle_max)

    def command(self, args: list[bytes]) -> bytes:
        """A client's command, unchanged."""
        return _request([b"command", *args])

    def wipe(self, slot: int) -> bytes:
        """A request that deletes a slot."""
        return _request([b"wipe", slot])

    def note(self, name: bytes, value: bytes) -> bytes:
        """A request that stores a value outside the records."""
        return _request([b"note", name, value])

    def notes(self) -> bytes:
        """A request for all these values."""
        return _request([b"notes"])

    def noted(self, reply: Any) -> dict[bytes, bytes]:
        """The values in a reply."""
        return dict(_decode(reply))

    def clear_calendar(self) -> bytes:
        """A request that empties the calendar."""
        return _request([b"calendar", b"clear"])

    def plan(self, times: dict[bytes, int]) -> bytes:
        """A request that adds keys to it."""
        return _request([b"calendar", b"add", times])

    def unplan(self, keys: list[bytes]) -> bytes:
        """A request that removes keys from it."""
        return _request([b"calendar", b"remove", keys])

    def changed(self, reply: Any) -> int:
        """The number in a reply."""
        self.done(reply)
        return int(_decode(reply))

    def earliest(self, most: int, until_ms: int | None) -> bytes:
        """A request for its first keys."""
        return _request([b"calendar", b"read", most, until_ms])

    def times_in(self, reply: Any) -> dict[bytes, int]:
        """The keys in a reply, with their times."""
        return dict(_decode(reply))


@define(eq=False)
class SimServer:
    """The server of one node, which is also the node's current connection to it."""

    timeline: Timeline
    rng: random.Random
    turn: Callable[[Callable[[], None]], None] = field(init=False)
    """Runs a function in a turn of the node, until that run of the node ends."""
    now_ms: Callable[[], int] = field(init=False)
    on_closed: Callable[[], None] = field(init=False)
    """Called after the turn in which the node has closed the connection."""
    held: dict[bytes, tuple[bytes, Any]] = field(factory=dict)
    """Key → (version, packed record)."""
    notes: dict[bytes, bytes] = field(factory=dict)
    calendar: dict[bytes, int] = field(factory=dict)
    space: Space = field(factory=Space)
    """Without it, even forced writes are refused, and INFO gives no warning."""
    max_memory: int = 0
    """Above so many bytes, records and notes must be forced; 0: no limit."""
    is_lost_with_node: bool = False
    """The server ends with the node's process, and has no disk."""
    conflicts: int = 0
    _slot_of: Callable[[bytes], int] = field(init=False)
    _keys: dict[int, dict[bytes, None]] = field(factory=dict)
    """Slot → keys that the server has, or had."""
    _version: int = 0
    _run_number: int = 0
    _restarts: int = 0
    _is_replaced: bool = False
    """Whether it got other data during this run of the node."""
    _is_forced: bool = False
    """Whether the current request is."""
    _free_s: float = 0.0
    _has_requests: bool = False

    def open_store(self, partitioner: Partitioner) -> Store:
        """Start a new run of the node."""
        self._run_number += 1
        if self.is_lost_with_node:
            self.restart(None)
        self._is_replaced = False
        self._slot_of = partitioner.slot
        self._index()
        driver = SimListingDriver(partitioner.slot)
        store = ListedStore(
            partitioner.slot,
            driver=driver,
            cache_bytes=_CACHE_BYTES,
            now_ms=lambda: self.now_ms(),
            room=Room(),
        )
        store.connection, store.server_run = self, b"%d" % self._restarts
        return store

    @property
    def used_memory(self) -> int:
        """The bytes of its data."""
        return len(self.back_up())

    @property
    def _has_memory(self) -> bool:
        return not self.max_memory or self._is_forced or self.used_memory <= self.max_memory

    def back_up(self) -> bytes:
        """Return a dump of the data."""
        return _encode([self.held, self.notes])

    def restart(self, dump: bytes | None) -> None:
        """Start again from a dump, or empty. Requests in transit are lost, so the node needs a new run."""
        self._restarts += 1
        self.restore(dump)

    def restore(self, dump: bytes | None) -> None:
        """Replace the data by a dump, or by nothing, as another program could. The connection stays open."""
        self._is_replaced = True
        held, self.notes = ({}, {}) if dump is None else _decode(dump)
        self.held = {key: tuple(pair) for key, pair in held.items()}
        self.calendar.clear()
        self._keys.clear()
        if self._run_number:
            self._index()

    def _index(self) -> None:
        for key in self.held:
            self._keys.setdefault(self._slot_of(key), {})[key] = None

    def send(self, data: bytes, on_reply: Callable[[Any], None]) -> None:
        """Send a request. Request and reply are delayed, and stay in order."""
        self.send_all(data, 1, lambda replies: on_reply(replies[0]))

    def pause(self, seconds: float) -> None:
        """Answer nothing for so long."""
        self._free_s = max(self._free_s, self.timeline.now_s + seconds)

    def send_all(self, data: bytes, count: int, on_replies: Callable[[Any], None]) -> None:
        """As `send`, for `count` requests with a list of replies."""
        run_number, restarts, self._has_requests = self._run_number, self._restarts, True

        def arrive() -> None:
            if restarts == self._restarts:
                replies = self.replies_to(data)
                assert len(replies) == count
                self._delay(0.001, lambda: self.turn(lambda: deliver(replies)))

        def deliver(replies: list[Any]) -> None:
            if run_number == self._run_number:
                on_replies(replies)

        self._delay(0.002, arrive)

    def flush(self) -> bool:
        """Return whether the node has sent requests since the last call."""
        has_requests, self._has_requests = self._has_requests, False
        return has_requests

    def _delay(self, most_s: float, then: Callable[[], None]) -> None:
        self._free_s = max(self._free_s, self.timeline.now_s + self.rng.uniform(0.0001, most_s))
        self.timeline.at(self._free_s, then)

    def replies_to(self, data: bytes) -> list[Any]:
        """Run these requests now."""
        return [self._run(*command) for command in _commands_in(data)]

    def _run(self, name: bytes, *words: bytes) -> Any:
        self._is_forced = name == b"EVAL"
        match name, *words:
            case (b"SET" | b"DEL", request) | (b"EVAL", _, b"0", b"2", _, request):
                return self._answer(request)
            case b"EVAL", _, b"0":
                return b"*0\r\n"
            case b"INFO", *_:
                used = self.used_memory if self.max_memory else 0  # measuring takes time
                return bulk(b"used_memory:%d\r\nmaxmemory:%d\r\n" % (used, self.max_memory))
            case b"HGET", _, note:
                return bulk(self.notes[note]) if note in self.notes else NULL[2]
            case b"HINCRBY", _, note, step:
                if self.space.is_full or not self._has_memory:
                    return error("OOM the server is full")
                self.notes[note] = b"%d" % (int(self.notes.get(note, 0)) + int(step))
                return b":%b\r\n" % self.notes[note]
        raise AssertionError(f"{name!r} is not simulated")

    def _answer(self, data: bytes) -> Any:
        what, *words = _decode(data)
        if what == b"read":
            return _encode(self.held.get(words[0], (b"", None)))
        if what == b"records":
            return _encode([self.held.get(key, (b"", None))[1] for key in words])
        return self._on_calendar(*words) if what == b"calendar" else self._beside(what, words)

    def _on_calendar(self, what: bytes, *words: Any) -> bytes:
        calendar, before = self.calendar, len(self.calendar)
        if what == b"read":
            most, until_ms = words
            due = [pair for pair in calendar.items() if until_ms is None or pair[1] <= until_ms]
            return _encode(sorted(due, key=itemgetter(1))[:most])
        if (what == b"add" and not self._has_memory) or not self.space.take():
            return _REFUSED
        if what == b"add":
            calendar.update({key: min(ms, calendar.get(key, ms)) for key, ms in words[0].items()})
        else:
            for key in words[0] if what == b"remove" else [*calendar]:
                calendar.pop(key, None)
        return _encode(abs(len(calendar) - before))

    def _write(self, key: bytes, version: bytes, packed: Any) -> bytes:
        if self.held.get(key, (b"", None))[0] != version:
            self.conflicts += 1
            return b""
        self._version += 1
        now = b"%d" % self._version
        if packed is None:
            self.held.pop(key, None)
            return b"gone"
        self.held[key] = (now, packed)
        self._keys.setdefault(self._slot_of(key), {})[key] = None
        return now

    def _beside(self, what: bytes, words: list[Any]) -> Any:
        """Handle the requests for several keys."""
        if what == b"command":
            assert words[0].upper() == b"GET", "only GET is supported"
            return self._own_reply(words[1])
        if what == b"bundle":
            fits = self._has_memory and self.space.take()
            self.notes.update(words[1] if fits else ())
            results = [self._put(key, version, packed, fits) for key, version, packed in words[0]]
            return _encode([fits, results])
        if (what == b"note" and not self._has_memory) or (
            what in (b"note", b"wipe") and not self.space.take()
        ):
            return _REFUSED
        if what == b"note":
            self.notes[words[0]] = words[1]
        elif what == b"notes":
            return _encode(self.notes)
        else:
            keys = [key for key in self._keys.get(words[0], ()) if key in self.held]
            if what == b"slot":
                return _encode([[key, self.held[key][1]] for key in keys])
            for key in keys:
                del self.held[key]
        return b"ok"

    def _put(self, key: bytes, version: bytes | None, packed: Any, fits: bool) -> list[Any]:
        """Replace this version, or any. Returns the new version and the old record."""
        now, old = self.held.get(key, (b"", None))
        if not fits:
            return [_REFUSED, old]
        return [self._write(key, now if version is None else version, packed), old]

    def _own_reply(self, key: bytes) -> bytes:
        """The server's own reply to GET."""
        record = unpack_record(self.held[key][1]) if key in self.held else ABSENT
        if not is_live(record, self.now_ms()):
            return NULL[2]
        try:
            return bulk(text(record))
        except CommandError as refusal:
            return error(str(refusal))

    def record_of(self, key: bytes) -> Record | None:
        """The record that it has of a key."""
        return SimDriver().found(key, _encode(self.held.get(key, (b"", None)))).record

    def evict(self, key: bytes) -> None:
        """Evict a key, as a full cache does."""
        self.held.pop(key, None)

    def close(self, reason: str = "") -> None:
        """End the connection. Fail unless the data was replaced: the node has no other reason."""
        assert self._is_replaced, f"the store closed its connection: {reason}"
        self._run_number += 1
        self.timeline.after(0.0, self.on_closed)


def is_simulated(store: RemoteStore) -> bool:
    """Whether the store uses a simulated server."""
    return isinstance(store.connection, SimServer)


def looked_up(store: RemoteStore, key: bytes) -> Record:
    """The record of a key, from the cache or from the simulated server."""
    if store.cache.has(key):
        return store.get(store.slot_of(key), key)
    server = store.connection
    assert isinstance(server, SimServer)
    return server.record_of(key) or store.absent(store.slot_of(key))


def held_by(store: RemoteStore) -> dict[int, list[tuple[bytes, Record]]]:
    """All records, from the cache or from the simulated server, by slot."""
    server = store.connection
    assert isinstance(server, SimServer)
    found: dict[int, list[tuple[bytes, Record]]] = {}
    cached = [key for key, _ in store.cache.items()]
    if isinstance(store.cache, SplitCache):
        cached += store.cache.in_core.all_keys()
    for key in {*server.held, *[key for key in cached if key in store.records[store.slot_of(key)]]}:
        found.setdefault(store.slot_of(key), []).append((key, looked_up(store, key)))
    return found
