"""A pipelined connection to a server: requests and replies, in the same order. No sockets, no clock.

All requests of a turn are sent in one write. Replies are returned as bytes. If the connection ends, all
waiting requests are answered in that turn with LOST: they may have been executed or not.
"""

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Protocol

from attrs import define, field

from trio_dynomite.errors import ProtocolError
from trio_dynomite.wording import quoted_text

if TYPE_CHECKING:
    from trio_dynomite.protocol.pipe import PeerPipe

LOST: Any = object()
"""The answer to a request whose connection ended first: the outcome is unknown."""
OnReply = Callable[[Any], None]
"""Called with a reply as bytes, or with LOST."""
OnReplies = Callable[[Any], None]
"""Called with the replies to several requests, or with LOST."""


class Scanner(Protocol):
    """Splits a server's output into replies."""

    def feed(self, data: bytes) -> list[bytes]:
        """Return the replies that `data` completes. Raises ProtocolError."""


@define(eq=False)
class ServerPipe:
    """One connection to a server."""

    pipe: PeerPipe = field(init=False)
    """The socket; set when it is opened."""
    scanner: Scanner
    output_max: int = 256 << 20
    """With more unsent bytes than this, requests that can wait should."""
    on_closed: Callable[[str], None] = lambda reason: None
    """Called first when the connection ends, before waiting requests are answered."""
    is_closed: bool = False
    answered: int = 0
    """Number of replies."""
    waiting: int = 0
    """Number of requests without a reply."""
    _heard: int = 0
    _askers: deque[OnReply] = field(factory=deque)

    def send(self, data: bytes, on_reply: OnReply) -> None:
        """Send an encoded request; its reply is returned as bytes."""
        if self.is_closed:
            on_reply(LOST)
            return
        self._askers.append(on_reply)
        self.waiting += 1
        self.pipe.write(data)

    def send_all(self, data: bytes, count: int, on_replies: OnReplies) -> None:
        """Send `count` encoded requests; their replies are returned together."""
        if self.is_closed:
            on_replies(LOST)
            return
        self._askers.append(_Several(count, on_replies))
        self.waiting += count
        self.pipe.write(data)

    @property
    def unsent(self) -> int:
        """Bytes that the server has not accepted yet."""
        return 0 if self.is_closed else self.pipe.unsent

    @property
    def has_room(self) -> bool:
        """Whether more requests may be sent."""
        return not self.is_closed and self.pipe.unsent < self.output_max

    @property
    def activity(self) -> int:
        """A number that grows whenever the server sends, or accepts bytes that had to wait."""
        return self._heard + self.pipe.room_made

    def close(self, reason: str = "closed here") -> None:
        """Close the connection."""
        self.pipe.close(reason)

    # Called by the hub

    def received(self, data: bytes) -> None:
        """Take bytes from the server."""
        self._heard += 1
        try:
            replies = self.scanner.feed(data)
        except ProtocolError as error:
            self.close(str(error))
            return
        askers, at, count = self._askers, 0, len(replies)
        if count > self.waiting:
            self.close(f"the server sent a reply without a request: {quoted_text(replies[-1][:100])}")
            return
        self.answered += count
        self.waiting -= count
        while at < count:
            on_reply = askers[0]
            if type(on_reply) is _Several:
                at = on_reply.take(replies, at)
                if on_reply.left:
                    return
                askers.popleft()
                on_reply.on_replies(on_reply.replies)
            else:
                askers.popleft()(replies[at])
                at += 1
            if self.is_closed:
                return

    def drained(self) -> None:
        """Do nothing: `has_room` is checked instead."""

    def closed(self, reason: str) -> None:
        """Answer all waiting requests with LOST: the connection has ended."""
        self.is_closed = True
        self.on_closed(reason)
        waiting = list(self._askers)
        self._askers.clear()
        self.waiting = 0
        for on_reply in waiting:
            on_reply(LOST)


@define(eq=False)
class _Several:
    """Collects the replies to several requests."""

    left: int
    on_replies: OnReplies
    replies: list[bytes] = field(factory=list)

    def take(self, replies: list[bytes], at: int) -> int:
        """Take its replies from `at` on. Return where they end."""
        end = min(at + self.left, len(replies))
        self.replies += replies[at:end]
        self.left -= end - at
        return end

    def __call__(self, reply: bytes) -> None:
        """Answer with LOST."""
        self.on_replies(LOST)
