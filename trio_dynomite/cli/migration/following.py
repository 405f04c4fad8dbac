"""Apply the changes of a running source to the cluster.

Commands are sent as they are, or with the elements that they have removed (`removals.py`). Therefore they
merge with the writes of applications that use the cluster already. Whenever the result is uncertain, the keys
are copied as a whole instead (`replacing.py`): the command was refused, its outcome is unknown, or a key may
have expired (`changes.py`). The copy includes all changes up to the offset at which it was read, so these are
skipped.

The primaries of a Redis Cluster send their changes in no common order. If two of them have had a slot, none
of its changes is sent any more: each causes a copy from the primary that has the key now.
"""

from collections import Counter
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any

import trio
from attrs import define, evolve, field

from trio_dynomite.cli.migration.changes import SLOT_OF, Change, Deadlines, changes_of
from trio_dynomite.cli.migration.entries import Entry, Index, Item, Library, Unreadable
from trio_dynomite.cli.migration.following_indexes import IndexFollower
from trio_dynomite.cli.migration.ledger import Ledger
from trio_dynomite.cli.migration.nursery import finishing
from trio_dynomite.cli.migration.rdb_file import RdbFile
from trio_dynomite.cli.migration.record import FlushWatch
from trio_dynomite.cli.migration.recorded import (
    Words,
    changes_index,
    deletes_documents,
    is_on_index,
    translated,
)
from trio_dynomite.cli.migration.removals import by_value
from trio_dynomite.cli.migration.replacing import Replacer, held_in, swap
from trio_dynomite.cli.migration.replica import Replica
from trio_dynomite.cli.migration.scan import Running, keys_of
from trio_dynomite.cli.migration.server import GapError, Server, is_error
from trio_dynomite.cli.migration.target import Target
from trio_dynomite.client.errors import ClientError
from trio_dynomite.commands.dump.modules import MODULE
from trio_dynomite.commands.dump.values import STRING
from trio_dynomite.commands.scripting.shebang import library_name
from trio_dynomite.commands.table import find
from trio_dynomite.data.databases import name_of, split
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import bulk
from trio_dynomite.protocol.stored_requests import read_request

_SENT_AT_ONCE, _COPIED_AT_ONCE = 500, 100
_LARGE_DOCUMENT_BYTES = 1 << 16
_PAUSE_FACTOR = 3
"""The next copy of large documents waits this many times as long as the last one took."""
_RECENT_S = 1.0
"""A change of this age counts as made now: its duration starts now, and it is later than other writes."""
_IGNORED = frozenset([b"PING", b"REPLCONF", b"MULTI", b"EXEC", b"TRIMSLOTS", b"CLUSTER"])
"""Commands that change no keys of the source. The commands of a transaction are executed one by one."""
_MESSAGES = frozenset([b"PUBLISH", b"SPUBLISH", b"SCRIPT"])
"""Commands that are passed on, but are no data."""
_EXPIRATIONS = frozenset([b"DEL", b"UNLINK", b"HDEL"])
_OVERTAKEN = "replaced by a delayed SET although another client had written it in the cluster"
_TRIMMED = "XTRIM has also removed entries that another client had added in the cluster"
_SCRIPT = (
    "the source replicates scripts instead of their effects, so only their declared keys were copied;"
    " start again after DEBUG lua-always-replicate-commands 1 there"
)


@define(eq=False)
class Following:
    """What the followers of all servers of a source share. Its methods raise MigrationError."""

    source: Running
    replacer: Replacer
    deadlines: Deadlines = field(factory=Deadlines)
    flushes: FlushWatch = field(factory=FlushWatch)
    lock: trio.Lock = field(factory=trio.Lock)
    """One follower writes at a time, so that no copy of a key replaces a later one."""
    changes: int = 0
    writes: int = 0
    """The changes that cannot have been expirations."""
    copied: int = 0
    streams: set[bytes] = field(factory=set)
    """The names of the streams whose groups have advanced."""
    _owners: dict[int, Server | None] = field(factory=dict)
    """The server that has each slot; None if several have had it."""
    _streamed: set[int] = field(factory=set)
    _libraries: dict[bytes, Library] = field(factory=dict)
    indexes: IndexFollower = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.indexes = IndexFollower(self.source, self.target)

    @property
    def target(self) -> Target:
        """The cluster."""
        return self.replacer.target

    @property
    def ledger(self) -> Ledger:
        """What the import has written there."""
        return self.replacer.ledger

    def is_only_at(self, server: Server, key: bytes) -> bool:
        """Note that a server has a key's slot, and return whether no other has had it."""
        if not self.source.is_cluster:
            return True
        slot = SLOT_OF(key)
        if self._owners.setdefault(slot, server) is not server:
            self._owners[slot] = None
        return self._owners[slot] is server

    def forget_servers(self, streaming: Sequence[Server]) -> None:
        """Before keys are read again, forget who has had which slots, except for servers without a gap."""
        known = [*streaming, None] if streaming else []
        self._owners = {slot: owner for slot, owner in self._owners.items() if owner in known}
        self._streamed = {slot for slot, owner in self._owners.items() if owner}

    def has_gap(self, key: bytes) -> bool:
        """Whether changes of a key may have been missed in the last gap."""
        return not self._streamed or SLOT_OF(key) not in self._streamed

    def may_be_at(self, server: Server, key: bytes) -> bool:
        """Whether a server may have had a key's slot."""
        return self._owners.get(SLOT_OF(key)) in (server, None)

    def note_library(self, library: Library) -> None:
        """Note a library that is copied."""
        with suppress(CommandError):  # the cluster refuses it, too
            self._libraries[library_name(library.code)[0]] = library

    async def copy_libraries(self) -> None:
        """Load the libraries that the source has changed, and delete those that it no longer has."""
        items, former = await self.source.libraries(), self._libraries
        self._libraries = {}
        for item in items:
            if isinstance(item, Unreadable):
                self.target.refuse(item.database, item.key, item.reason)
                self._libraries = former
                return
            self.note_library(item)
        await self.target.execute(
            0, [("FUNCTION", "DELETE", name) for name in former.keys() - self._libraries]
        )
        # A function may have moved from a later library to an earlier one.
        kept = [one for one in former.values() if (0, one.title) not in self.target.refused]
        libraries = [item for item in items if isinstance(item, Library) and item not in kept]
        for library in [library for library in libraries if not await self.target.load(library)]:
            await self.target.load(library)


@define(eq=False)
class Follower:
    """Applies the changes that `replica` receives. Its methods raise MigrationError."""

    replica: Replica
    shared: Following
    _has_begun: bool = False
    _database: int = 0
    _batch: list[tuple[Change, bytes]] = field(factory=list)
    """Changes of one key each that are in the ledger, with their replies there, and are yet to be sent."""
    _to_copy: set[bytes] = field(factory=set)
    """Keys to copy as a whole before the next changes are read. Only large documents can wait longer."""
    _emptied: set[bytes] = field(factory=set)
    """Of these, the collections that the source has deleted. What it adds later is sent as commands again."""
    _known: dict[bytes, int] = field(factory=dict)
    """Keys that were copied as a whole, with the offset up to which the copy includes all changes."""
    _blind_until: int = 0
    """The offset up to which it is unknown what the cluster has, so that no command can be sent."""
    _unread: bytearray = field(factory=bytearray)
    _read: int = 0
    """The offset of `_unread`. It is ahead of the replica's `applied` while documents wait."""
    _large: set[bytes] = field(factory=set)
    """The documents that were large at their last copy. Other types never wait: their commands can merge."""
    _due_s: float = -inf
    """When large documents may be copied again."""
    _awaited: int = 0
    """The offset up to which nothing may wait."""

    def noting(self, snapshot: RdbFile) -> Iterator[Item]:
        """Pass on the items of the snapshot, and note what later changes depend on."""
        shared = self.shared
        for item in snapshot:
            if isinstance(item, Index):  # the server describes them instead
                continue
            if isinstance(item, Library):
                shared.note_library(item)
            elif isinstance(item, Entry):
                shared.ledger.see(item.database, item.key)
                if not shared.is_only_at(self.replica.server, item.name):
                    self._to_copy.add(item.name)
                    continue
                shared.deadlines.note_entry(item)
            yield item
        self._database = snapshot.selected

    def has_reached(self, offset: int) -> bool:
        """Whether the cluster has all changes up to an offset."""
        return self._has_begun and self.replica.applied >= offset

    def hurry(self, offset: int) -> None:
        """Let no change up to an offset wait."""
        self._awaited = max(self._awaited, offset)
        self.replica.news.set()

    @property
    def _is_due(self) -> bool:
        """Whether keys wait for a copy, and must get it now."""
        is_time = trio.current_time() >= self._due_s or self.replica.applied < self._awaited
        return is_time and bool(self._to_copy)

    async def run(self) -> None:
        """Apply changes until cancelled."""
        async with self.shared.lock:
            await self._copy()
        self._has_begun, self._read = True, self.replica.applied
        while True:
            self.replica.news = trio.Event()
            data = self.replica.spool.take()
            if not data and not self._is_due:
                with trio.move_on_at(self._due_s if self._to_copy else inf):
                    await self.replica.news.wait()
                continue
            self._unread += data
            async with self.shared.lock:
                try:
                    async with finishing():
                        await self._carry_out()
                finally:  # after an error, the ledger is ahead of the cluster
                    for name, count in Counter([change.keys[0] for change, _ in self._batch]).items():
                        self.shared.ledger.doubt_last(name, [False] * count)
                await self._copy_due()
                self.shared.ledger.settle()
            if not self._to_copy:
                self.replica.applied = self._read
            self._known = {key: offset for key, offset in self._known.items() if offset > self._read}

    async def _carry_out(self) -> None:
        """Apply the complete commands."""
        at = 0
        while (request := read_request(self._unread, at)) is not None:
            words, at = translated(request[0]), request[1]
            if not words or words[0] in _IGNORED:
                continue
            if words[0] == b"SELECT":
                self._database = int(words[1])
                continue
            self.shared.changes += 1
            if words[0] not in _EXPIRATIONS and words[0] not in _MESSAGES:
                self.shared.writes += 1
            for change in await self._changes_of(words, self._read + at):
                await self._apply(change)
        await self._send()
        del self._unread[:at]
        self._read += at

    async def _changes_of(self, words: Words, end: int) -> list[Change]:
        """The changes of keys that a command makes. Commands without keys are applied here."""
        name, row, target = words[0], find(words), self.shared.target
        if name in (b"EVAL", b"EVALSHA"):
            target.refuse(self._database, b"(scripts)", _SCRIPT)
        elif row is not None and row.takes(len(words)) and name not in _MESSAGES and row.keys(words):
            with suppress(CommandError):  # an option that nodes do not know
                return changes_of(row, words, self._database, end, target.now_ms)
        if (
            name in _MESSAGES
            or name in (b"FUNCTION", b"FLUSHALL", b"FLUSHDB", b"SWAPDB")
            or is_on_index(words)
        ):
            await self._without_keys(words)
            return []
        (keys,) = await self.replica.server.read(("COMMAND", "GETKEYS", *words))
        if is_error(keys) or not keys:
            await self._without_keys(words)
            return []
        names = [name_of(self._database, key) for key in keys]
        return [Change(end, self._database, words, names, names)]

    async def _apply(self, change: Change) -> None:
        """Send a change, now or with the batch, unless a whole copy of its keys includes it, or will."""
        if change.words[0] not in _EXPIRATIONS:
            self.shared.replacer.end_doubts(change.written)
        if not self._emptied.isdisjoint(change.keys):
            await self._send()
            await self._copy()
        if change.deletes and self._is_collection_in_step(change):
            self._emptied.update(change.keys)
        if not self._may_be_sent(change):
            return
        try:
            parts = by_value(change.words, partial(self.shared.ledger.ask, change.database))
            if parts is None:
                await self._add(change)
            for words in parts or []:
                keys = [name_of(change.database, words[1])]
                await self._add(evolve(change, words=words, keys=keys, written=keys))
        except CommandError:  # the ledger cannot execute it, so a node cannot either
            self._to_copy.update(change.written)

    def _is_collection_in_step(self, change: Change) -> bool:
        """Whether the ledger has the collection that the source had just before a change of one key."""
        (name,) = change.keys
        if name in self._to_copy or change.end <= max(self._known.get(name, 0), self._blind_until):
            return False
        entry = self.shared.ledger.get(name)
        return entry is not None and entry.payload[0] != STRING

    def _may_be_sent(self, change: Change) -> bool:
        """Whether the cluster would give the source's result. If not, the keys are copied as a whole."""
        shared = self.shared

        def has_later(key: bytes) -> bool:
            return key in self._to_copy or self._known.get(key, 0) >= change.end

        is_own = all([shared.is_only_at(self.replica.server, key) for key in change.keys])
        if all(map(has_later, change.written)):
            return False
        change.until_ms = shared.deadlines.until_ms(change)
        if (
            not (change.can_be_sent and is_own)
            or any(has_later(key) or split(key) in shared.target.refused for key in change.keys)
            or any(key in shared.replacer.present for key in change.keys)  # the source may have deleted it
            or change.end <= self._blind_until
            or change.until_ms <= shared.target.now_ms
            or (change.is_relative and self.replica.age_s(change.end) > _RECENT_S)
        ):
            self._to_copy.update(change.written)
            return False
        return True

    async def _add(self, change: Change) -> None:
        """Add a change to the batch, or send it alone. Raises CommandError."""
        shared, batch = self.shared, self._batch
        # Keys of several slots may be on several nodes, which run a pipeline in any order.
        is_alone = len(change.keys) > 1 or change.overwritten is not None
        if is_alone or len(batch) == _SENT_AT_ONCE or (batch and batch[0][0].database != change.database):
            await self._send()
        if not self._to_copy.isdisjoint(change.keys):
            self._to_copy.update(change.written)
        elif is_alone:
            await self._send_alone(change)
        else:
            if change.moves_group:
                shared.streams.add(change.keys[0])
            # With GET, it fails on another type, and shows the value that a late SET may have overtaken.
            if change.replaces:
                is_late = self.replica.age_s(change.end) > _RECENT_S
                change = evolve(change, words=[*change.words, b"GET"], is_late=is_late)
            self._batch.append((change, shared.ledger.run(change, shared.target.now_ms)))
            shared.deadlines.note_change(change)

    async def _send(self) -> None:
        batch, target = self._batch, self.shared.target
        if not batch:
            return
        replies = await target.attempt(batch[0][0].database, [change.words for change, _ in batch])
        self._batch, now_ms, failed = [], target.now_ms, set()
        outcomes: dict[bytes, list[bool]] = {}
        for (change, expected), reply in zip(batch, replies, strict=True):
            (name,) = change.keys
            outcomes.setdefault(name, []).append(not isinstance(reply, ClientError))
            if isinstance(reply, ClientError) or change.until_ms <= now_ms:
                failed.add(name)
            elif name not in failed and (why := _loss_in(change, reply, expected)):
                self.shared.replacer.report(*split(name), why)
        for name in failed:
            self.shared.ledger.doubt_last(name, outcomes[name])
        self._to_copy |= failed

    async def _send_alone(self, change: Change) -> None:
        """Send a change of several keys, or one that overwrites a key. Raises CommandError."""
        shared, has_run = self.shared, False
        before = {name: shared.ledger.get(name) for name in change.written}
        shared.ledger.run(change, shared.target.now_ms)
        shared.deadlines.note_change(change)
        try:
            has_run = await self._attempt(change, before)
        finally:
            if not has_run or change.until_ms <= shared.target.now_ms:
                for name, entry in before.items():
                    shared.ledger.doubt_since(name, entry)
                self._to_copy.update(change.written)

    async def _attempt(self, change: Change, before: dict[bytes, Entry | None]) -> bool:
        """Send a change that is in the ledger. Returns whether it has run."""
        shared, replacer, database = self.shared, self.shared.replacer, change.database
        if (name := change.overwritten) is None:
            (reply,) = await shared.target.attempt(database, [change.words])
            has_run = not isinstance(reply, ClientError) and reply != 0  # MOVE has found its key there
        else:
            key, others = split(name)[1], [split(other)[1] for other in change.keys if other != name]
            check = partial(replacer.check, database, key, new=shared.ledger.get(name), own=[before[name]])
            check((await replacer.read_all(database, [key]))[key])  # in case that the reply gets lost
            words = [b"RENAME", *change.words[1:]] if change.words[0] == b"RENAMENX" else change.words
            (reply,) = await shared.target.attempt(database, [swap([key, *others], words)])
            if has_run := not isinstance(reply, ClientError):
                check(held_in(database, key, reply))
        return has_run

    async def _without_keys(self, words: Words) -> None:
        await self._send()
        name, shared = words[0], self.shared
        if name == b"FUNCTION":
            await shared.copy_libraries()
        elif name == b"SWAPDB":
            await self._copy_databases([int(word) for word in words[1:]])
        elif name in (b"FLUSHALL", b"FLUSHDB"):
            await self._copy_databases(shared.target.databases if name == b"FLUSHALL" else [self._database])
            await shared.indexes.copy()
        elif changes_index(words):
            await shared.indexes.copy()
            if deletes_documents(words):  # the source may leave their deletion to its replicas
                await self._copy_databases([self._database])
        elif name not in (b"EVAL", b"EVALSHA"):
            (reply,) = await shared.target.attempt(self._database, [words])
            if isinstance(reply, ClientError) and name not in _MESSAGES:
                shared.target.refuse(self._database, b" ".join(words[:2]), f"not carried out: {reply}")

    async def _copy_databases(self, databases: Sequence[int]) -> None:
        """Copy all keys that the server has or had in these databases. Those of other clients stay."""
        for database in databases:
            async for keys in self._keys_on_both_sides(database):
                self._to_copy.update([name_of(database, key) for key in keys])
                await self._copy()
        self._blind_until = await self.replica.ask_offset()

    async def _keys_on_both_sides(self, database: int) -> AsyncIterator[list[bytes]]:
        shared, server = self.shared, self.replica.server
        for keys in shared.replacer.unseen(database):
            yield [key for key in keys if shared.may_be_at(server, key)]
        await server.inspect()
        if database in server.databases:
            async for keys in keys_of(server, database):
                yield keys

    async def _copy_due(self) -> None:
        """Like `_copy`, with pauses for large documents: a busy one would delay all other changes."""
        large = (self._to_copy & self._large) - self._emptied
        self._to_copy -= large
        await self._copy()
        self._to_copy |= large
        if self._is_due:
            began_s = trio.current_time()
            await self._copy()
            self._due_s = trio.current_time() + _PAUSE_FACTOR * (trio.current_time() - began_s)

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
        self._emptied.clear()

    async def _copy_some(self, database: int, keys: Sequence[bytes]) -> None:
        shared = self.shared
        values: dict[bytes, Entry | None] = {}
        readings = await shared.source.read_at_offset(self.replica.server, database, keys)
        await self.replica.check_history()  # a server that has restarted may have lost these keys
        for reading in readings:
            name, item = name_of(database, reading.key), reading.item
            if reading.server not in shared.source.servers:
                raise GapError(f"{reading.server.name} has become a primary of the source")
            if all([shared.is_only_at(server, name) for server in (reading.server, self.replica.server)]):
                if name in self._emptied:
                    item = None
                else:
                    self._known[name] = reading.offset
            self._large.discard(name)
            if isinstance(item, Entry):
                shared.deadlines.note_entry(item)
                values[reading.key] = item
                if item.payload[0] == MODULE and len(item.payload) >= _LARGE_DOCUMENT_BYTES:
                    self._large.add(name)
            elif item is not None:
                shared.target.refuse(database, item.key, item.reason)
            else:
                values[reading.key] = None
                shared.deadlines.forget(name)
                if reading.server.facts.get("role") == "slave":  # it hides keys by its own clock
                    shared.deadlines.doubt(name)
        await shared.replacer.replace(database, values)


def _loss_in(change: Change, reply: Any, expected: bytes) -> str:
    """What the cluster's reply shows to be lost, compared with the ledger's encoded reply; or ""."""
    words = change.words
    if words[0] == b"XTRIM" and reply > int(expected[1:]):
        return _TRIMMED
    if change.is_late and reply not in (None, words[2]):
        return "" if bulk(reply) == expected else _OVERTAKEN
    return ""
