"""A connection and its handler, as they see each other. The hub and the simulated network have both."""

from typing import Protocol


class Lost(str):
    """The reason of a connection's end, if the other side or the network has caused it."""


class Handler(Protocol):
    """Interprets the bytes of a channel."""

    def received(self, data: bytes) -> None:
        """Process received bytes."""

    def drained(self) -> None:
        """Continue to write: half of the output that was too much has been sent."""

    def closed(self, reason: str) -> None:
        """Handle the end of the channel. Called once."""


class Pipe(Protocol):
    """The methods of a channel that handlers use. The simulated network has them, too."""

    def write(self, data: bytes) -> None:
        """Send `data` at the end of the turn."""

    def close(self, reason: str = "closed here") -> None:
        """End the connection now and notify the handler. Closing twice does nothing."""

    def close_when_sent(self) -> None:
        """Stop reading, and end the connection when all output has been sent."""

    def hold(self, held: bool) -> None:
        """Pause or resume reading."""

    @property
    def unsent(self) -> int:
        """Bytes of unsent output."""


class PeerPipe(Pipe, Protocol):
    """For connections between nodes."""

    def send_ahead(self, frame: bytes) -> None:
        """Send a heartbeat during a turn, before the turn's output. If earlier output is half sent, send more
        of that instead."""

    @property
    def room_made(self) -> int:
        """How often the socket accepted more of a long output. A change shows that the other end is alive."""


class LinkPipe(PeerPipe, Protocol):
    """For connections on which abandoned requests must not arrive later."""

    def abort(self, reason: str) -> None:
        """Close, and have the kernel discard unsent data."""
