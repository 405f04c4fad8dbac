"""A client's connection to a simulated node: it sends bytes to a session, and receives replies in order.

It supports all features of a session: pipelines, WATCH and MULTI, blocking commands, tracking, CLIENT
UNBLOCK. It asserts that every request gets exactly one reply.
"""

from collections import deque
from collections.abc import Callable, Sequence
from math import inf
from typing import TYPE_CHECKING, Any

import hiredis
from attrs import define, field

from trio_dynomite.model import Level
from trio_dynomite.protocol.pipe import Lost
from trio_dynomite.protocol.replies import bulk_array
from trio_dynomite.server.connection.connection import Connection as NodeEnd

if TYPE_CHECKING:
    from trio_dynomite.testing.sim_node import SimNode

LOST = object()
"""Replaces a reply that will not arrive."""
OnReply = Callable[[Any], None]
"""Called with a parsed reply. Errors are `hiredis.ReplyError`; `LOST` means that no reply will arrive."""


@define(eq=False)
class Connection:
    """A client's connection, until either side closes it."""

    node: SimNode
    at_node: NodeEnd = field(init=False)
    on_push: OnReply = lambda message: None
    """Called with messages that the node pushes (RESP3)."""
    is_open: bool = True
    has_left: bool = False
    """The client has closed the connection."""
    unheard: int = 0
    """Replies that arrived after the client had closed it."""
    unsent: int = 0
    """Bytes that wait for the end of the turn, or for the gate."""
    _reader: Any = field(factory=hiredis.Reader)
    _waiting: deque[OnReply] = field(factory=deque)
    _due: float = 0
    """The replies that the node owes, at least."""
    _is_held: bool = False

    @classmethod
    def open(
        cls,
        node: SimNode,
        level: Level | None,
        on_push: OnReply = lambda message: None,
        *,
        is_raw: bool = False,
    ) -> Connection:
        """Connect to a node that is up. `is_raw`: replies stay bytes; send one request at a time then."""
        made = cls(node, on_push=on_push)
        if is_raw:
            made._reader = _Unparsed()
        made.at_node = node.front.open_session(made, "10.0.0.9:5000", "127.0.0.1:7001")
        if level is not None:
            made.at_node.set_levels(level, level, are_chosen=True)
        node.connections[made] = None
        return made

    @property
    def is_idle(self) -> bool:
        """Whether it is open, and all its requests have their replies."""
        return self.is_open and not self._waiting

    # Called by the client

    def send(self, requests: Sequence[Sequence[bytes]], callbacks: Sequence[OnReply]) -> None:
        """Send requests in one piece. Each callback in `callbacks` gets one reply."""
        if not self.is_open:
            for callback in callbacks:
                callback(LOST)
            return
        self._waiting += callbacks
        self._due += -inf if any(map(_may_silence, requests)) else min(len(requests), len(callbacks))
        data = b"".join([bulk_array(request) for request in requests])
        self.node.receive(self.at_node, data)

    def transact(self, requests: Sequence[Sequence[bytes]], on_reply: OnReply) -> None:
        """Send a transaction on a raw connection. `on_reply` gets the reply of EXEC."""
        self._reader.skipped = b"+OK\r\n" + b"+QUEUED\r\n" * len(requests)
        self.send([[b"MULTI"], *requests, [b"EXEC"]], [on_reply])

    def leave(self) -> None:
        """Close the connection. The node still reads what was sent."""
        self.has_left = True
        self.unheard += self.at_node.has_commands  # they wait for a disk, and still run
        self.lose()
        self.node.turn(lambda: self.at_node.closed(Lost("the client left")))

    def lose(self) -> None:
        """End the connection. Waiting callbacks get `LOST`."""
        self.is_open = False
        self.node.connections.pop(self, None)
        waiting, self._waiting = self._waiting, deque()
        for callback in waiting:
            callback(LOST)

    # Called by the session

    def write(self, data: bytes) -> None:
        """Send `data` to the client once the gate allows it. If it never will, close the connection."""
        self.unsent += len(data)
        self.node.reply_gate.guard(self._hear, self.close)(data)

    def close(self, reason: str = "closed here") -> None:
        """Close the connection from the node's side."""
        if self.is_open:
            self.lose()
            self.at_node.closed(reason)

    def close_when_sent(self) -> None:
        """Close the connection: all output was sent."""
        self.close()

    def hold(self, held: bool) -> None:
        """Take note. These clients send all the same."""
        self._is_held = held

    def _hear(self, data: bytes) -> None:
        self.unsent -= len(data)
        self._reader.feed(data)
        # Later, since the client does not run in the node's turn.
        self.node.simulation.timeline.after(0, self._read)

    def _read(self) -> None:
        while (reply := self._reader.gets()) is not False:
            if not self.is_open:
                self.unheard += 1
            elif isinstance(reply, hiredis.PushNotification):
                self.on_push(reply)
            else:
                self._require(self._waiting, f"no request gets a second reply, such as {reply!r}")
                self._due -= 1
                self._waiting.popleft()(reply)
        if self.is_open and not self.unsent and not self.node.is_stalled and self.at_node.is_idle:
            self._require(self._due <= 0, f"every request gets a reply, but {self._due} have none")
            self._require(not self._is_held, "a connection is read again when it has all its replies")

    def _require(self, holds: object, rule: str) -> None:
        if not holds:
            raise AssertionError(f"{self.node.name} has broken a rule of server/connection/: {rule}")


class _Unparsed(deque[bytes]):
    """A reader that takes each piece from the node for one reply."""

    skipped = b""
    """What must come before the next reply."""

    def feed(self, data: bytes) -> None:
        size = min(len(data), len(self.skipped))
        assert data[:size] == self.skipped[:size], data
        self.skipped = self.skipped[size:]
        if data[size:]:
            self.append(data[size:])

    def gets(self) -> bytes | bool:
        return self.popleft() if self else False


def _may_silence(request: Sequence[bytes]) -> bool:
    """Whether this request, or later ones, may rightly get no reply, or only messages."""
    name = b" ".join(request[:2]).lower()
    return name == b"client reply" or name.partition(b" ")[0].endswith((b"subscribe", b"replconf", b"sync"))
