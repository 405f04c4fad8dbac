"""Apply the changes of a running source to the cluster.

Each command is sent unchanged. Therefore commutative changes, of a counter or a set, merge with the writes of
applications that use the cluster already. If a command is refused or its outcome is unknown, its keys are
copied as a whole. The copy includes all changes up to the offset at which it was read, so these are skipped.
"""

from __future__ import annotations

from typing import Any

import hiredis
import trio
from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.replica import Replica
from trio_dynomite.cli.migration.server import Server, connected, offset_in
from trio_dynomite.cli.migration.target import Target
from trio_dynomite.client.errors import ClientError
from trio_dynomite.client.options import Options
from trio_dynomite.commands.row import Gather
from trio_dynomite.commands.table import find
from trio_dynomite.errors import CommandError, MigrationError
from trio_dynomite.protocol.stored_requests import read_request
from trio_dynomite.topology.partitioner import make

_AT_ONCE = 500
_AGAIN_S = 0.5
_PATIENCE_S = 60.0
_IGNORED = frozenset([b"PING", b"REPLCONF", b"MULTI", b"EXEC"])
"""Commands that change no keys. The commands of a transaction are executed one by one."""
_SLOT_OF = make("slots", "{}").slot
Key = tuple[int, bytes]


@define
class Change:
    """A command from the source."""

    end: int
    """The offset after the command."""
    database: int
    words: list[bytes]
    keys: list[Key]
    written: list[Key]
    """The keys that the command may change."""

    @classmethod
    def of(cls, end: int, database: int, words: list[bytes]) -> Change:
        """A command with its keys, according to the command table."""
        row = find(words)
        try:
            names = [] if row is None or not row.takes(len(words)) else row.keys(words)
        except CommandError:
            names = []
        keys = [(database, name) for name in names]
        gather = Gather.NO if row is None else row.gather
        written = {Gather.READS: [], Gather.ALL_BUT_FIRST: keys[:1], Gather.ALL_BUT_LAST: keys[-1:]}
        return cls(end, database, words, keys, written.get(gather, keys))

    @property
    def is_in_one_place(self) -> bool:
        """Whether one node has all its keys."""
        return len(self.keys) < 2 or len({_SLOT_OF(key) for _, key in self.keys}) == 1


@define(eq=False)
class Follower:
    """Applies the changes that `replica` receives."""

    replica: Replica
    target: Target
    options: Options
    """The connection settings of the source, to copy whole keys."""
    changes: int = 0
    copied: int = 0
    database: int = 0
    to_copy: set[Key] = field(factory=set)
    """Keys to copy as a whole before the next changes are read."""
    known: dict[Key, int] = field(factory=dict)
    """Keys that were copied as a whole, with the offset up to which the copy includes all changes."""
    _unread: bytearray = field(factory=bytearray)

    async def run(self) -> None:
        """Apply changes until cancelled. Raises MigrationError."""
        while True:
            self.replica.news = trio.Event()
            data = self.replica.spool.take()
            if not data:
                await self.replica.news.wait()
                continue
            self._unread += data
            end = await self._carry_out()
            await self._copy()
            self.replica.applied = end
            self.known = {key: offset for key, offset in self.known.items() if offset > end}

    async def _carry_out(self) -> int:
        """Send the complete commands. Returns the offset after them."""
        at, base = 0, self.replica.applied
        batch: list[Change] = []
        while (request := read_request(self._unread, at)) is not None:
            words, at = request
            name = words[0].upper()
            if name == b"SELECT":
                self.database = int(words[1])
            if name == b"SELECT" or name in _IGNORED:
                continue
            change = Change.of(base + at, self.database, words)
            self.changes += 1
            if not self._must_be_sent(change):
                continue
            is_apart = not change.keys or (batch and not batch[-1].keys)
            if batch and (is_apart or len(batch) == _AT_ONCE or change.database != batch[0].database):
                await self._send(batch)
                batch = []
            batch.append(change)
        if batch:
            await self._send(batch)
        del self._unread[:at]
        return base + at

    def _must_be_sent(self, change: Change) -> bool:
        """Whether to send a command. If not, a whole copy of its keys includes it, or will."""

        def has_later(key: Key) -> bool:
            return key in self.to_copy or self.known.get(key, 0) >= change.end

        if change.keys and all(map(has_later, change.written)):
            return False
        if change.is_in_one_place and not any(map(has_later, change.keys)):
            return True
        self.to_copy.update(change.written)
        return False

    async def _send(self, batch: list[Change]) -> None:
        client = await self.target.client(batch[0].database)
        queue = client.pipeline()
        for change in batch:
            queue.execute_command(*change.words)
        try:
            replies: list[Any] = await queue.execute(raise_on_error=False)
        except ClientError as error:
            replies = [error] * len(batch)
        for change, reply in zip(batch, replies, strict=True):
            if isinstance(reply, ClientError):
                self.to_copy.update(change.written)
                if not change.keys:
                    name = b" ".join(change.words[:2])
                    self.target.refuse(Entry(change.database, name, b""), f"not carried out: {reply}")

    async def _copy(self) -> None:
        """Copy the keys in `to_copy` as a whole. Raises MigrationError."""
        since = trio.current_time()
        while self.to_copy:
            database = next(iter(self.to_copy))[0]
            keys = [key for at, key in self.to_copy if at == database][:_AT_ONCE]
            try:
                async with connected(self.options) as server:
                    await server.call("SELECT", database)
                    entries, offset = await read_at_once(server, database, keys)
            except MigrationError:
                if trio.current_time() - since > _PATIENCE_S:
                    raise
                await trio.sleep(_AGAIN_S)
                continue
            if entries:
                await self.target.put(entries)
            if gone := set(keys) - {entry.key for entry in entries}:
                await self.target.delete(database, gone)
            copied = {(database, key): offset for key in keys}
            self.known |= copied
            self.to_copy -= copied.keys()
            self.copied += len(keys)


async def read_at_once(server: Server, database: int, keys: list[bytes]) -> tuple[list[Entry], int]:
    """Read keys atomically. Returns them with their offset. Raises MigrationError."""
    ask = server.asks_for_expiry
    requests: list[tuple[str | bytes, ...]] = [("MULTI",), ("TIME",)]
    for key in keys:
        requests += [("DUMP", key), (ask, key)]
    *_, reply = await server.ask(*requests, ("INFO", "replication"), ("EXEC",))
    if not isinstance(reply, list) or any(isinstance(each, hiredis.ReplyError) for each in reply):
        raise MigrationError(f"cannot read keys from the source: {reply}")
    moment, *replies, text = reply
    return server.entries(database, keys, replies, moment), offset_in(text)
