"""Apply the changes of a running source to the cluster.

Commands are sent as they are. Therefore commutative changes, of a counter or a set, merge with the writes of
applications that use the cluster already. Whenever the result is in doubt, the keys are copied as a whole
instead: the command was refused, its outcome is unknown, or a key may have expired (`changes.py`). The copy
includes all changes up to the offset at which it was read, so these are skipped.

The primaries of a Redis Cluster send their changes in no common order. If two of them have had a slot, none
of its changes is sent any more: each causes a copy from the primary that has the key now.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress

import trio
from attrs import define, field

from trio_dynomite.cli.migration.changes import SLOT_OF, Change, Deadlines, changes_of
from trio_dynomite.cli.migration.copying import batches
from trio_dynomite.cli.migration.entries import Entry, Item, Library, Unreadable
from trio_dynomite.cli.migration.rdb_file import RdbFile
from trio_dynomite.cli.migration.recorded import Words, translated
from trio_dynomite.cli.migration.replica import Replica
from trio_dynomite.cli.migration.scan import Running, keys_of
from trio_dynomite.cli.migration.server import Server, is_error
from trio_dynomite.cli.migration.target import Target
from trio_dynomite.client.errors import ClientError
from trio_dynomite.commands.scripting.shebang import library_name
from trio_dynomite.commands.table import find
from trio_dynomite.data.databases import name_of, split
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.stored_requests import read_request

_SENT_AT_ONCE, _COPIED_AT_ONCE = 500, 100
_RECENT_S = 1.0
"""A duration is counted from now if the source gave it at most so long ago."""
_IGNORED = frozenset([b"PING", b"REPLCONF", b"MULTI", b"EXEC", b"TRIMSLOTS"])
"""Commands that change no keys of the source. The commands of a transaction are executed one by one."""
_MESSAGES = frozenset([b"PUBLISH", b"SPUBLISH", b"SCRIPT"])
"""Commands that are passed on, but are no data."""
_EXPIRATIONS = frozenset([b"DEL", b"UNLINK", b"HDEL"])
_SCRIPT = (
    "the source replicates scripts instead of their effects, so only their declared keys were copied;"
    " start again after DEBUG lua-always-replicate-commands 1 there"
)


@define(eq=False)
class Following:
    """What the followers of all servers of a source share. Its methods raise MigrationError."""

    source: Running
    target: Target
    deadlines: Deadlines = field(factory=Deadlines)
    lock: trio.Lock = field(factory=trio.Lock)
    """One follower writes at a time, so that no copy of a key replaces a later one."""
    changes: int = 0
    writes: int = 0
    """The changes that cannot have been expirations."""
    copied: int = 0
    _owners: dict[int, Server | None] = field(factory=dict)
    """The server that has each slot; None if several have had it."""
    _libraries: set[bytes] = field(factory=set)

    async def note_present_keys(self) -> None:
        """Doubt the keys that the cluster has before the copy: the source may have deleted them since."""
        for database in await self.target.used_databases():
            async for keys in self.target.keys(database):
                for key in keys:
                    self.deadlines.doubt(name_of(database, key))

    def is_only_at(self, server: Server, key: bytes) -> bool:
        """Note that a server has a key's slot, and return whether no other has had it."""
        if not self.source.is_cluster:
            return True
        slot = SLOT_OF(key)
        if self._owners.setdefault(slot, server) is not server:
            self._owners[slot] = None
        return self._owners[slot] is server

    def may_be_at(self, server: Server, key: bytes) -> bool:
        """Whether a server may have had a key's slot."""
        return self._owners.get(SLOT_OF(key)) in (server, None)

    def note_library(self, library: Library) -> None:
        """Note a library that is copied."""
        with suppress(CommandError):  # the cluster refuses it, too
            self._libraries.add(library_name(library.code)[0])

    async def copy_libraries(self) -> None:
        """Load the present libraries of the source, and delete those that it had before."""
        items, former = await self.source.libraries(), self._libraries
        self._libraries = set()
        for item in items:
            if isinstance(item, Unreadable):
                self.target.refuse(item.database, item.key, item.reason)
                self._libraries = former
                return
            self.note_library(item)
        await self.target.execute(0, [("FUNCTION", "DELETE", name) for name in former - self._libraries])
        # A function may have moved from a later library to an earlier one.
        libraries = [item for item in items if isinstance(item, Library)]
        for library in [library for library in libraries if not await self.target.load(library)]:
            await self.target.load(library)


@define(eq=False)
class Follower:
    """Applies the changes that `replica` receives. Its methods raise MigrationError."""

    replica: Replica
    shared: Following
    _has_begun: bool = False
    _database: int = 0
    _batch: list[Change] = field(factory=list)
    _to_copy: set[bytes] = field(factory=set)
    """Keys to copy as a whole before the next changes are read."""
    _known: dict[bytes, int] = field(factory=dict)
    """Keys that were copied as a whole, with the offset up to which the copy includes all changes."""
    _blind_until: int = 0
    """The offset up to which it is unknown what the cluster has, so that no command can be sent."""
    _unread: bytearray = field(factory=bytearray)

    def noting(self, snapshot: RdbFile) -> Iterator[Item]:
        """Pass on the items of the snapshot, and note what later changes depend on."""
        shared = self.shared
        for item in snapshot:
            if isinstance(item, Library):
                shared.note_library(item)
            elif isinstance(item, Entry):
                if not shared.is_only_at(self.replica.server, item.name):
                    self._to_copy.add(item.name)
                    continue
                shared.deadlines.note_entry(item)
            yield item
        self._database = snapshot.selected

    def has_reached(self, offset: int) -> bool:
        """Whether the cluster has all changes up to an offset."""
        return self._has_begun and self.replica.applied >= offset

    async def run(self) -> None:
        """Apply changes until cancelled."""
        async with self.shared.lock:
            await self._copy()
        self._has_begun = True
        while True:
            self.replica.news = trio.Event()
            data = self.replica.spool.take()
            if not data:
                await self.replica.news.wait()
                continue
            self._unread += data
            async with self.shared.lock:
                end = await self._carry_out()
                await self._copy()
            self.replica.applied = end
            self._known = {key: offset for key, offset in self._known.items() if offset > end}

    async def _carry_out(self) -> int:
        """Apply the complete commands. Returns the offset after them."""
        at, base = 0, self.replica.applied
        while (request := read_request(self._unread, at)) is not None:
            words, at = translated(request[0]), request[1]
            if not words or words[0] in _IGNORED or words[:2] == [b"CLUSTER", b"SYNCSLOTS"]:
                continue
            if words[0] == b"SELECT":
                self._database = int(words[1])
                continue
            self.shared.changes += 1
            self.shared.writes += words[0] not in _EXPIRATIONS and words[0] not in _MESSAGES
            for change in await self._changes_of(words, base + at):
                if len(self._batch) == _SENT_AT_ONCE or (
                    self._batch and self._batch[0].database != change.database
                ):
                    await self._send()
                self._plan(change)
        await self._send()
        del self._unread[:at]
        return base + at

    async def _changes_of(self, words: Words, end: int) -> list[Change]:
        """The changes of keys that a command makes. Commands without keys are applied here."""
        name, row, target = words[0], find(words), self.shared.target
        if name in (b"EVAL", b"EVALSHA"):
            target.refuse(self._database, b"(scripts)", _SCRIPT)
        elif row is not None and row.takes(len(words)) and name not in _MESSAGES and row.keys(words):
            with suppress(CommandError):  # an option that nodes do not know
                return changes_of(row, words, self._database, end, target.now_ms)
        if name in _MESSAGES or name in (b"FUNCTION", b"FLUSHALL", b"FLUSHDB", b"SWAPDB"):
            await self._without_keys(words)
            return []
        (keys,) = await self.replica.server.read(("COMMAND", "GETKEYS", *words))
        if is_error(keys) or not keys:
            await self._without_keys(words)
            return []
        names = [name_of(self._database, key) for key in keys]
        return [Change(end, self._database, words, names, names)]

    def _plan(self, change: Change) -> None:
        """Add a change to the batch, unless a whole copy of its keys includes it, or will."""
        shared = self.shared

        def has_later(key: bytes) -> bool:
            return key in self._to_copy or self._known.get(key, 0) >= change.end

        is_own = all([shared.is_only_at(self.replica.server, key) for key in change.keys])
        if all(map(has_later, change.written)):
            return
        change.until_ms = shared.deadlines.until_ms(change)
        if (
            not (change.can_be_sent and is_own)
            or any(has_later(key) or split(key) in shared.target.refused for key in change.keys)
            or change.end <= self._blind_until
            or change.until_ms <= shared.target.now_ms
            or (change.is_relative and self.replica.age_s(change.end) > _RECENT_S)
            or (change.is_deletion and shared.source.is_cluster)  # the key may only have moved
        ):
            self._to_copy.update(change.written)
        else:
            shared.deadlines.note_change(change)
            self._batch.append(change)

    async def _send(self) -> None:
        batch, self._batch, target = self._batch, [], self.shared.target
        if not batch:
            return
        replies = await target.attempt(batch[0].database, [change.words for change in batch])
        now_ms = target.now_ms
        for change, reply in zip(batch, replies, strict=True):
            has_failed = isinstance(reply, ClientError) or change.until_ms <= now_ms
            if has_failed or not self._to_copy.isdisjoint(change.keys):
                self._to_copy.update(change.written)

    async def _without_keys(self, words: Words) -> None:
        await self._send()
        name, shared = words[0], self.shared
        if name == b"FUNCTION":
            await shared.copy_libraries()
        elif name == b"SWAPDB":
            await self._copy_databases([int(word) for word in words[1:]])
        elif name in (b"FLUSHALL", b"FLUSHDB"):
            await self._flush(name)
        elif name not in (b"EVAL", b"EVALSHA"):
            (reply,) = await shared.target.attempt(self._database, [words])
            if isinstance(reply, ClientError) and name not in _MESSAGES:
                shared.target.refuse(self._database, b" ".join(words[:2]), f"not carried out: {reply}")

    async def _flush(self, name: bytes) -> None:
        shared, target = self.shared, self.shared.target

        def is_flushed(database: int) -> bool:
            return name == b"FLUSHALL" or database == self._database

        # A primary of a Redis Cluster has flushed only its own keys.
        replies = [] if shared.source.is_cluster else await target.execute(self._database, [[name]])
        if not replies or isinstance(replies[0], ClientError):
            await self._copy_databases(list(filter(is_flushed, target.databases)))
            return
        shared.deadlines.flush(is_flushed)
        self._known = {key: offset for key, offset in self._known.items() if not is_flushed(split(key)[0])}

    async def _copy_databases(self, databases: Sequence[int]) -> None:
        """Copy all keys that the server or the cluster has in these databases."""
        for database in databases:
            async for keys in self._keys_on_both_sides(database):
                self._to_copy.update([name_of(database, key) for key in keys])
                await self._copy()
        self._blind_until = await self.replica.ask_offset()

    async def _keys_on_both_sides(self, database: int) -> AsyncIterator[list[bytes]]:
        shared, server = self.shared, self.replica.server
        async for keys in shared.target.keys(database):
            yield [key for key in keys if shared.may_be_at(server, key)]
        await server.inspect()
        if database in server.databases:
            async for keys in keys_of(server, database):
                yield keys

    async def _copy(self) -> None:
        """Copy the keys in `_to_copy` as a whole."""
        by_database: dict[int, list[bytes]] = {}
        for database, key in map(split, self._to_copy):
            by_database.setdefault(database, []).append(key)
        for database, keys in by_database.items():
            for at in range(0, len(keys), _COPIED_AT_ONCE):
                await self._copy_some(database, keys[at : at + _COPIED_AT_ONCE])
        self.shared.copied += len(self._to_copy)
        self._to_copy.clear()

    async def _copy_some(self, database: int, keys: Sequence[bytes]) -> None:
        shared, entries, gone = self.shared, [], []
        for reading in await shared.source.read_at_offset(self.replica.server, database, keys):
            name, item = name_of(database, reading.key), reading.item
            if all([shared.is_only_at(server, name) for server in (reading.server, self.replica.server)]):
                self._known[name] = reading.offset
            if isinstance(item, Entry):
                shared.deadlines.note_entry(item)
                entries.append(item)
            elif item is not None:
                shared.target.refuse(database, item.key, item.reason)
            else:
                gone.append(reading.key)
                shared.deadlines.forget(name)
                if reading.server.facts.get("role") == "slave":  # it hides keys by its own clock
                    shared.deadlines.doubt(name)
        for batch in batches(entries):
            await shared.target.put(batch)
        await shared.target.delete(database, gone)
