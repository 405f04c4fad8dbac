"""One end of a connection whose bytes travel in the frames of another (`connections/tunnels.py`)."""

from collections.abc import Callable

from attrs import define, field

from trio_dynomite.protocol.messages import Tunnelled
from trio_dynomite.protocol.pipe import Handler, Lost, PeerPipe


@define(eq=False, repr=False)
class TunnelPipe:
    """A `LinkPipe` within `carrier`."""

    carrier: PeerPipe
    number: int
    """Names it among the tunnels of that connection."""
    via: str
    """The node at the other end of that connection."""
    send: Callable[[bytes], None]
    """Writes a frame to that connection."""
    on_closed: Callable[[], object]
    handler: Handler = field(init=False)
    is_closed: bool = False

    def take(self, data: bytes | None) -> None:
        """Take bytes from the other end; None is its end."""
        if data is None:
            self._end(Lost(f"the tunnel through {self.via} has ended"))
        elif data:
            self.handler.received(data)

    def write(self, data: bytes) -> None:
        """As in `Pipe`."""
        if not self.is_closed:
            self.send(Tunnelled(self.number, bytes(data)).encoded())

    def send_ahead(self, frame: bytes) -> None:
        """As in `PeerPipe`. The answering end writes only whole frames, so this comes between two."""
        self.carrier.send_ahead(Tunnelled(self.number, frame).encoded())

    def close(self, reason: str = "closed here") -> None:
        """As in `Pipe`. The carrier has the earlier output already."""
        if not self.is_closed:
            self.send(Tunnelled(self.number, None).encoded())
            self._end(reason)

    abort = close_when_sent = close

    def _end(self, reason: str) -> None:
        if not self.is_closed:
            self.is_closed = True
            self.on_closed()
            self.handler.closed(reason)

    def hold(self, held: bool) -> None:
        """Read on, since the carrier has other traffic. `limits.peer_output` bounds what the peer sends."""

    @property
    def unsent(self) -> int:
        """As in `Pipe`."""
        return self.carrier.unsent

    @property
    def room_made(self) -> int:
        """Always 0: the carrier's progress says nothing about the far end."""
        return 0


@define(eq=False)
class Splice:
    """The handler of a tunnel at the node in the middle."""

    onward: TunnelPipe

    def received(self, data: bytes) -> None:
        """Pass bytes on."""
        self.onward.write(data)

    def drained(self) -> None:
        """Nothing waits for room here."""

    def closed(self, reason: str) -> None:
        """End the other half."""
        self.onward.close()
