"""SYNC: send the whole cluster as an RDB file, for `redis-cli --rdb`. No changes follow it.

A session of the same user reads the keys, a few in each turn (`commands/dump/export.py`). So permissions
apply to each key, and at a `shard_port` the file has only that node's keys.

The file is a reply, so the limits for unread messages do not apply. It goes out in slices, as the client
reads it.
"""

import hashlib
from collections import deque
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import hiredis
from attrs import define, field

from trio_dynomite.commands.dump.export import Ask, Export, Steps
from trio_dynomite.errors import CommandError, MigrationError
from trio_dynomite.protocol.replies import OK, error
from trio_dynomite.server.answers.answer import Answer

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connection, Place
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

_INSTEAD = "a node cannot have replicas of Redis; `trio-dynomite export` and `redis-cli --rdb` copy all data"
_EOF, _PSYNC = b"eof", b"psync"
_AHEAD_BYTES = 8 << 20
"""With more unsent bytes, the transfer waits."""
_SLICE_BYTES = 1 << 20
_WAIT_S = 0.01
_FIRST_BYTES = 1 << 16
"""The file is held back until it has this size, since only until then an error can be a reply."""


def replconf(session: Session, args: list[bytes]) -> bytes:
    """REPLCONF, with the options of clients that want only the file."""
    words = [word.lower() for word in args[1:]]
    if len(words) % 2 or not {*words[::2]} <= {b"capa", b"rdb-only"}:
        raise CommandError(f"ERR REPLCONF is not supported with these options: {_INSTEAD}")
    if _EOF in words[1::2]:
        session.state.replication |= {_EOF}
    return OK


def psync(session: Session, args: list[bytes]) -> bytes:
    """PSYNC. A replica then tries SYNC, which is refused as well: it would load the file again and again."""
    session.state.replication |= {_PSYNC}
    raise CommandError(f"ERR PSYNC is not supported: {_INSTEAD}")


def sync(session: Session, args: list[bytes]) -> None:
    """SYNC. The connection ends after the file."""
    if _PSYNC in session.state.replication:
        raise CommandError(f"ERR SYNC is not supported for replicas: {_INSTEAD}")
    transfer = _Transfer(session.server, session.connection, session.connection.stall(), Export().steps())
    session.connection.wait_long()
    session.server.coordinator.turn.soon(transfer.begin)


@define(eq=False)
class _Transfer:
    """One file on its way to a client. It is also the pipe of the session that reads the keys."""

    server: Server
    client: Connection
    place: Place
    steps: Steps[None]
    unsent: int = 0
    _reader: Connection = field(init=False)
    _parser: hiredis.Reader = field(factory=lambda: hiredis.Reader(errors="replace"))
    _replies: list[Any] = field(factory=list)
    _asked: int = 0
    _held: list[bytes] = field(factory=list)
    _held_bytes: int = 0
    _due: deque[memoryview] = field(factory=deque)
    """Slices that the client has no room for yet. No keys are read meanwhile."""
    _has_begun: bool = False
    _is_read: bool = False
    _is_over: bool = False

    def begin(self) -> None:
        client = self.client
        reader = self._reader = self.server.open_session(
            self, client.state.address, client.state.local_address
        )
        reader.enter(client.state.user)
        reader.state.is_at_shard_port = client.state.is_at_shard_port
        reader.set_levels(client.read_level, reader.write_level, are_chosen=True)
        reader.state.name = b"sync"
        self._step()

    def write(self, data: bytes) -> None:
        self._parser.feed(data)
        while (reply := self._parser.gets()) is not False:
            self._replies.append(reply)
            if len(self._replies) == self._asked:
                self.server.coordinator.turn.soon(self._step)

    def hold(self, held: bool) -> None:
        """Do nothing: requests are sent only after all replies."""

    def close_when_sent(self) -> None:
        self.close()

    def close(self, reason: str = "closed here") -> None:
        if self._end():
            self.client.pipe.close(reason)

    def _end(self) -> bool:
        """Close the reading session. Returns False if that was done before."""
        was_over, self._is_over = self._is_over, True
        if not was_over:
            self._reader.closed("the file is complete, or not wanted any more")
        return not was_over

    def _step(self) -> None:
        client, server = self.client, self.server
        if client.is_closing or self._is_over:
            self._end()
            return
        is_behind = client.pipe.unsent > min(_AHEAD_BYTES, server.settings.limits.client_output)
        if is_behind or not client.is_next(self.place):
            server.after(_WAIT_S, self._step)
        elif self._due:
            client.pipe.write(bytes(self._due.popleft()))
            server.coordinator.turn.soon(self._step)
        elif self._is_read:
            self._finish()
        else:
            self._read()

    def _read(self) -> None:
        client, server = self.client, self.server
        replies, self._replies = self._replies, []
        try:
            step = self.steps.send(replies or None)
            if isinstance(step, Ask):
                self._ask(step)
            else:
                self._send(step)
                server.coordinator.turn.soon(self._step)
        except StopIteration:
            self._is_read = True
            self._flush()
            server.coordinator.turn.soon(self._step)
        except MigrationError as failure:
            if self._has_begun:
                server.coordinator.log(
                    "client.sync_failed", address=client.state.address, reason=str(failure)
                )
                self.close(str(failure))
            elif self._end():
                self.place.done(error(f"ERR SYNC has stopped: {failure}"))

    def _ask(self, ask: Ask) -> None:
        self._asked = len(ask.requests)
        self._reader.state.database = ask.database
        self._reader.session.parse(b"".join([hiredis.pack_command(tuple(words)) for words in ask.requests]))  # type: ignore[arg-type]

    def _send(self, data: bytes) -> None:
        """Send a part of the file, or hold it back. Raises MigrationError."""
        self._held.append(data)
        self._held_bytes += len(data)
        if _EOF not in self.client.state.replication:
            if self._held_bytes > self.server.settings.limits.client_output:
                raise MigrationError(
                    "the file is longer than limits.client_output, so its length cannot be sent first; send"
                    " REPLCONF capa eof before, as a current redis-cli does, or use `trio-dynomite export`"
                )
        elif self._held_bytes >= _FIRST_BYTES:
            self._flush()

    def _flush(self) -> None:
        if not self._has_begun:
            has_mark = _EOF in self.client.state.replication
            self._held.insert(0, b"$EOF:%s\r\n" % self._mark if has_mark else b"$%d\r\n" % self._held_bytes)
        data = memoryview(b"".join(self._held))
        self._due += [data[at : at + _SLICE_BYTES] for at in range(0, len(data), _SLICE_BYTES)]
        self._held, self._held_bytes, self._has_begun = [], 0, True

    @property
    def _mark(self) -> bytes:
        """The 40 bytes that end the file. No stored value can contain them by chance."""
        seed = f"{self.server.run_id} {self._reader.state.id}".encode()
        return hashlib.blake2b(seed, digest_size=20).hexdigest().encode()

    def _finish(self) -> None:
        self._end()
        self.place.done(self._mark if _EOF in self.client.state.replication else b"")
        self.client.end()


ANSWERS: Mapping[str, Answer] = {"psync": psync, "replconf": replconf, "sync": sync}
