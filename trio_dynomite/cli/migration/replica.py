"""Replicate from a server: receive a snapshot, then every change.

The data goes to temporary files first, since a server disconnects replicas that read too slowly. Once a
second the replica reports the applied offset, so that the server's INFO shows the replication lag.
"""

from __future__ import annotations

import tempfile
from collections import deque
from typing import IO

import hiredis
import trio
from attrs import define, field

from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.server import Server, address_text, connected, offset_in
from trio_dynomite.client.options import Options
from trio_dynomite.errors import MigrationError

_ACK_S = 1.0
_TICK_S = 0.1
_AGAIN_S = 1.0
_PATIENCE_S = 60.0
"""Seconds without a connection to the source after which the import fails."""
_MARK_SIZE = 40
_PIECE = 1 << 20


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
    """Replicates one source, and reconnects when necessary."""

    options: Options
    snapshot: IO[bytes] = field(factory=tempfile.NamedTemporaryFile)
    spool: Spool = field(factory=Spool)
    history: str = ""
    """The replication id. With it and an offset, a server continues an interrupted replication."""
    received: int = 0
    """The offset of the last received byte."""
    applied: int = 0
    """The offset up to which all changes are applied."""
    written: int = 0
    """The offset of the source when it was last asked."""
    news: trio.Event = field(factory=trio.Event)
    """Set when data arrives."""
    _rest: bytes = b""
    _times: deque[tuple[int, float]] = field(factory=deque)
    """Received offsets with their times."""

    @property
    def behind(self) -> int:
        """The number of bytes that the source is known to have, and that are not applied yet."""
        return max(self.received, self.written) - self.applied

    @property
    def behind_s(self) -> float:
        """The age of the oldest byte that is not applied yet, in seconds."""
        while self._times and self._times[0][0] <= self.applied:
            self._times.popleft()
        return trio.current_time() - self._times[0][1] if self._times else 0.0

    async def ask_offset(self) -> None:
        """Learn how much the source has written, which may not have arrived yet. Raises MigrationError."""
        async with connected(self.options) as server:
            self.written = offset_in(await server.call("INFO", "replication"))

    def delete_snapshot(self) -> None:
        """Delete the snapshot, which was copied."""
        self.snapshot.truncate(0)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Receive until cancelled. Reports to have started when the snapshot is complete. Raises
        MigrationError."""
        lost_s: float | None = None
        while True:
            try:
                async with connected(self.options) as server:
                    if await self._begin(server):
                        task_status.started()
                    lost_s = None
                    await self._receive(server)
            except MigrationError as error:
                now = trio.current_time()
                lost_s = now if lost_s is None else lost_s
                if not self.history or now - lost_s > _PATIENCE_S:
                    raise
                if isinstance(error, _TooLateError):
                    raise
                await trio.sleep(_AGAIN_S)

    async def _begin(self, server: Server) -> bool:
        """Request everything, or the missed changes. Returns whether a snapshot was received."""
        server.silence_s = _PATIENCE_S
        await server.ask(("REPLCONF", "capa", "eof", "capa", "psync2"))
        wanted = (self.history, self.received + 1) if self.history else ("?", -1)
        self._rest = b""
        await server.send(_pack("PSYNC", *wanted))
        word, *rest = (await self._line(server)).split()
        if word == b"+CONTINUE" and self.history:
            self.history = rest[0].decode() if rest else self.history
            return False
        if word != b"+FULLRESYNC":
            raise MigrationError(
                f"{address_text(server.address)} accepts no replica: {b' '.join([word, *rest]).decode()}"
            )
        if self.history:
            raise _TooLateError(
                f"{address_text(server.address)} no longer has the changes since the disconnection: start "
                "again with a larger repl-backlog-size there"
            )
        self.history, self.received = rest[0].decode(), int(rest[1])
        self.applied = self.received
        await self._load(server)
        return True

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
            raise MigrationError(f"{address_text(server.address)} makes no snapshot: {head[1:].decode()}")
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
        """Add received changes to the queue, and report the applied offset."""
        async with open_nursery() as nursery:
            nursery.start_soon(self._acknowledge, server)
            while True:
                data, self._rest = self._rest or await server.receive(), b""
                self.spool.put(data)
                self.received += len(data)
                now = trio.current_time()
                if not self._times or now - self._times[-1][1] > _TICK_S:
                    self._times.append((self.received, now))
                self.news.set()

    async def _acknowledge(self, server: Server) -> None:
        while True:
            await server.send(_pack("REPLCONF", "ACK", self.applied))
            await trio.sleep(_ACK_S)


class _TooLateError(MigrationError):
    """The source no longer has the missed changes."""


def _pack(*words: bytes | str | int) -> bytes:
    data: bytes = hiredis.pack_command(words)  # type: ignore[arg-type]  # its stub says one argument
    return data
