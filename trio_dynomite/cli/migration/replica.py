"""Replicate from a server: receive a snapshot, then every change.

The data goes to temporary files first, since a server keeps in memory what a replica has not read. The server
must not rely on this replica in any way: see `presence.py`.
"""

import tempfile
from bisect import bisect_left
from collections.abc import Callable
from contextlib import aclosing
from math import inf
from typing import IO

import trio
from attrs import define, field

from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.presence import HOST, PORT, Presence, has_minimum
from trio_dynomite.cli.migration.server import PATIENCE_S, GapError, LostError, Server, facts_in, is_error
from trio_dynomite.commands.dump.export import Request
from trio_dynomite.errors import MigrationError

_ACK_S = 1.0
_LOOK_S = 0.1
_AGAIN_S = 1.0
_SNAPSHOTS_MAX = 3
_NOT_YET = (b"-LOADING", b"-NOMASTERLINK", b"-BUSY")
_VALKEY = "9.1.0"
"""Valkey 9 takes a replica without a version for an old one, and cannot send it fields that expire."""
_OLD_VALKEY = "7.2.0"
"""CLUSTER SETSLOT fails unless all later replicas confirm it. So the version changes after the snapshot."""
_WITH_REPLICATION_ID = (4, 0)
_MARK_SIZE = 40
_PIECE = 1 << 20


class NoReplicaError(MigrationError):
    """A server accepts no replica, as at hosted services."""


@define(eq=False)
class Spool:
    """A queue of bytes on disk."""

    file: IO[bytes] = field(factory=tempfile.TemporaryFile)
    size: int = 0
    taken: int = 0

    def put(self, data: bytes) -> None:
        """Append data."""
        self.file.seek(self.size)
        self.file.write(data)
        self.size += len(data)

    def take(self) -> bytes:
        """Take the next piece; empty if there is none."""
        self.file.seek(self.taken)
        data = self.file.read(min(_PIECE, self.size - self.taken))
        self.taken += len(data)
        if self.taken == self.size:
            self.file.truncate(0)
            self.size = self.taken = 0
        return data


@define(eq=False)
class Replica:
    """Replicates one server, and reconnects when necessary. Its methods raise MigrationError."""

    server: Server
    """For requests. The replication has a connection of its own."""
    warn: Callable[[str], object]
    snapshot: IO[bytes] = field(factory=tempfile.NamedTemporaryFile)
    spool: Spool = field(factory=Spool)
    history: str = ""
    """The replication id, once the snapshot is complete. With it, a server continues from an offset."""
    received: int = 0
    """The offset of the last received byte."""
    applied: int = 0
    """The offset up to which all changes are applied."""
    news: trio.Event = field(factory=trio.Event)
    """Set when data arrives."""
    gap: GapError | None = None
    """Why nothing more can be received. What has arrived can still be applied."""
    heard_s: float = field(factory=trio.current_time)
    """When the server last answered."""
    _presence: Presence = field(factory=Presence)
    _wanted: int = 0
    """The offset up to which it receives even while it is in the server's way."""
    _connection: trio.CancelScope = field(factory=trio.CancelScope)
    _ack: Request = ()
    _rest: bytes = b""
    _marks: list[tuple[int, float]] = field(factory=list)
    """Offsets of the server, each with the last time at which it had got no further."""

    @property
    def behind(self) -> int:
        """The number of bytes that the source is known to have, and that are not applied yet."""
        return max([self.received, *[offset for offset, _ in self._marks[-1:]]]) - self.applied

    @property
    def behind_s(self) -> float:
        """The age of the oldest byte that is not applied yet, in seconds."""
        return self.age_s(self.applied + 1) if self.behind else 0.0

    def age_s(self, end: int) -> float:
        """How long ago, at most, the server made the change that ends at this offset."""
        return trio.current_time() - self._marks[max(0, bisect_left(self._marks, (end,)) - 1)][1]

    async def ask_offset(self) -> int:
        """Ask how much the server has written, which may not have arrived yet, but will."""
        asked_s = trio.current_time()
        offset = self._mark(facts_in(await self.server.call("INFO", "replication")), asked_s)
        self._wanted = max(self._wanted, offset)
        return offset

    async def check_history(self) -> None:
        """Check that the server's data is still that which is replicated."""
        self._check_ids(facts_in(await self.server.call("INFO", "replication")))

    def _check_ids(self, facts: dict[str, str]) -> None:
        if self.history == facts.get("master_replid", self.history):
            return
        # A server that has restarted from an older snapshot also names our history as its former one.
        if self.history != facts.get("master_replid2") or int(facts["second_repl_offset"]) <= self.received:
            raise self._too_late()

    def _mark(self, facts: dict[str, str], asked_s: float) -> int:
        """Note the offset in INFO, and return it."""
        self._check_ids(facts)
        offset = int(facts["master_repl_offset"])
        del self._marks[: max(0, bisect_left(self._marks, (self.applied + 1,)) - 1)]
        if len(self._marks) > 1 and self._marks[-1][0] == offset:
            self._marks.pop()
        self._marks.append((offset, asked_s))
        return offset

    async def check(self) -> None:
        """Check without waiting that the address still leads to the replicated server."""
        async with aclosing(Server(self.server.options)) as server:
            await server.greet()
            facts = facts_in(await server.call("INFO", "server"))
        # Since Redis 4, `ask_offset` checks the replication id, which can outlast a restart.
        if self.server.version < _WITH_REPLICATION_ID and facts.get("run_id") != self.history:
            raise self._too_late()

    def delete_snapshot(self) -> None:
        """Delete the snapshot, which was copied."""
        self.snapshot.truncate(0)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Receive until cancelled. Reports to have started when the snapshot is complete."""
        with self.snapshot, self.spool.file:
            await self._check_permission()
            try:
                async with open_nursery() as nursery:
                    nursery.start_soon(self._watch)
                    await nursery.start(self._stay_connected)
                    task_status.started()
            except GapError as error:
                self.gap = error
            except LostError as error:
                if not self.history or self.server.facts.get("cluster_enabled") != "1":
                    raise
                self.gap = GapError(str(error))  # its shard may yet get another primary
            await trio.sleep_forever()

    async def _check_permission(self) -> None:
        """Raise NoReplicaError if a FAILOVER that begins because of this replica could not be aborted."""
        if self.server.facts.get("cluster_enabled") == "1":  # it has no such command
            return
        (reply,) = await self.server.read(("FAILOVER", "NO-SUCH-OPTION"))  # the permission is checked first
        if is_error(reply, "NOPERM"):
            raise NoReplicaError(
                f"{self.server.name} does not let this user run FAILOVER. As a replica, the import needs it"
                " to abort a failover that would pause writes for ever: allow +failover"
            )

    @property
    def _is_in_the_way(self) -> bool:
        """Whether the server must not have this replica now. It counts none that waits for a snapshot."""
        presence = self._presence
        is_counted = presence.lacks_replicas and bool(self.history)
        return (presence.is_stopping or is_counted) and self.received >= self._wanted

    async def _watch(self) -> None:
        """Keep the server from relying on this replica."""
        server, presence = self.server, self._presence
        while True:
            asked_s, history = trio.current_time(), self.history
            facts = facts_in(await server.call("INFO", "server") + await server.call("INFO", "replication"))
            offset = self._mark(facts, asked_s) if history else 0
            self.heard_s = trio.current_time()
            server.note_replicas(facts)
            lacked_replicas, was_stuck = presence.lacks_replicas, presence.is_stuck
            presence.note(facts, await server.settings("min-slaves-*") if has_minimum(facts) else {})
            if presence.is_stopping or not lacked_replicas:
                self._wanted = max(self._wanted, offset)
            if presence.lacks_replicas and not lacked_replicas:
                self.warn(
                    f"{server.name} has too few replicas for min-replicas-to-write. The import stays away"
                    " until it has enough, so that it is not counted as one"
                )
            if presence.is_stuck and not was_stuck:
                await self._abort_failover()
            if self._is_in_the_way:
                self._connection.cancel()
            await trio.sleep(_LOOK_S)

    async def _abort_failover(self) -> None:
        (reply,) = await self.server.read(("FAILOVER", "ABORT"))
        end = (
            f"Run FAILOVER ABORT there, which it refuses us: {reply}" if is_error(reply) else "It is aborted"
        )
        self.warn(f"{self.server.name} has begun a FAILOVER, but has no replica that can take over. {end}")

    async def _stay_connected(self, *, task_status: trio.TaskStatus[None]) -> None:
        lost_s, snapshots = inf, 0
        while True:
            while self._is_in_the_way:
                await trio.sleep(_LOOK_S)
            try:
                with trio.CancelScope() as self._connection:
                    async with aclosing(Server(self.server.options)) as server:
                        if await self._begin(server):
                            task_status.started()
                        lost_s = inf
                        await self._receive(server)
            except LostError as error:
                snapshots += not self.history
                if snapshots == _SNAPSHOTS_MAX:
                    raise MigrationError(
                        f"{error}, {snapshots} times during its snapshot: see its log, and its"
                        " client-output-buffer-limit for replicas. --scan needs no snapshot"
                    ) from None
                lost_s = min(lost_s, trio.current_time())
                if self.history and trio.current_time() - lost_s > PATIENCE_S:
                    raise
                await trio.sleep(_AGAIN_S)

    async def _begin(self, server: Server) -> bool:
        """Request everything, or the missed changes. Returns whether a snapshot was received."""
        await self._introduce(server)
        wanted = (self.history, self.received + 1) if self.history else ("?", -1)
        self._rest, asked_s = b"", trio.current_time()
        await server.send(("PSYNC", *wanted))
        line = await self._line(server)
        word, *rest = line.split()
        if word == b"+CONTINUE" and self.history:
            self.history = rest[0].decode() if rest else self.history
            return False
        if word != b"+FULLRESYNC":
            error = LostError if word in _NOT_YET else NoReplicaError
            raise error(f"{server.name} accepts no replica: {line.decode(errors='replace')}")
        if self.history:
            raise self._too_late()
        await self._load(server)
        self.history = rest[0].decode()
        self.applied = self.received = int(rest[1])
        self._marks = [(self.applied, asked_s)]
        return True

    async def _introduce(self, server: Server) -> None:
        port, *_, version = await server.ask(
            ("REPLCONF", "listening-port", PORT),
            ("REPLCONF", "ip-address", HOST),
            ("REPLCONF", "capa", "eof", "capa", "psync2"),
            ("REPLCONF", "version", _OLD_VALKEY if self.history else _VALKEY),
        )
        if is_error(port):
            error = LostError if f"-{port}".encode().startswith(_NOT_YET) else NoReplicaError
            raise error(f"{server.name} accepts no replica: {port}")
        # A replica must cause no reply, and only a request that ends with ACK has none.
        self._ack = ("REPLCONF", *(() if is_error(version) else ("version", _OLD_VALKEY)), "ACK", 0)

    def _too_late(self) -> GapError:
        return GapError(
            f"{self.server.name} no longer has the changes since the disconnection: it has restarted or"
            " failed over, or its repl-backlog-size is too small"
        )

    async def _line(self, server: Server) -> bytes:
        """The next line. Empty ones are skipped: the server sends them to show that it is alive."""
        while True:
            line, end, rest = self._rest.partition(b"\n")
            if not end:
                self._rest += await server.receive()
                continue
            self._rest = rest
            if line.strip():
                return line.strip()

    async def _load(self, server: Server) -> None:
        """Write the snapshot to its file. It starts with its size, or with the mark that ends it."""
        head = await self._line(server)
        if head.startswith(b"-"):
            raise MigrationError(f"{server.name} makes no snapshot: {head[1:].decode(errors='replace')}")
        self.snapshot.seek(0)
        self.snapshot.truncate()
        if head.startswith(b"$EOF:"):
            await self._load_until(server, head.removeprefix(b"$EOF:"))
        else:
            left = int(head[1:])
            while left:
                data = self._rest or await server.receive()
                data, self._rest = data[:left], data[left:]
                self.snapshot.write(data)
                left -= len(data)
        self.snapshot.flush()

    async def _load_until(self, server: Server, mark: bytes) -> None:
        while True:
            at = self._rest.find(mark)
            if at >= 0:
                self.snapshot.write(self._rest[:at])
                self._rest = self._rest[at + _MARK_SIZE :]
                return
            keep = max(0, len(self._rest) - _MARK_SIZE)
            self.snapshot.write(self._rest[:keep])
            self._rest = self._rest[keep:] + await server.receive()

    async def _receive(self, server: Server) -> None:
        """Add received changes to the queue, as long as the replica is not in the server's way."""
        async with open_nursery() as nursery:
            nursery.start_soon(self._acknowledge, server)
            while not self._is_in_the_way:
                data, self._rest = self._rest or await server.receive(), b""
                self.spool.put(data)
                self.received += len(data)
                self.server.offsets[self.history] = self.received
                self.news.set()
            nursery.cancel_scope.cancel()

    async def _acknowledge(self, server: Server) -> None:
        """Show that the replica is alive, without confirming anything."""
        while True:
            await server.send(self._ack)
            await trio.sleep(_ACK_S)
