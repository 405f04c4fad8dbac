"""A hub with one channel over real sockets, and handlers that note what they are told."""

import socket
from collections.abc import Callable

from attrs import define, field

from trio_dynomite.network.hub.channel import Channel
from trio_dynomite.network.hub.hub import Hub

PIECE = 1 << 16


@define(eq=False, slots=False)
class Handler:
    """Keeps what it is told; `answer` says what to write for bytes that come."""

    channel: Channel
    echo: int = 0
    got: bytearray = field(factory=bytearray)
    ends: list[str] = field(factory=list)
    times_drained: int = 0

    def received(self, data: bytes) -> None:
        assert not self.ends, "bytes after the end"
        self.got += data
        if self.echo:
            self.channel.write(data * self.echo)

    def drained(self) -> None:
        self.times_drained += 1

    def closed(self, reason: str) -> None:
        self.ends.append(reason)


@define(eq=False)
class Line:
    """A hub with one channel, and the other end of its socket."""

    hub: Hub
    far: socket.socket
    handler: Handler

    @property
    def channel(self) -> Channel:
        return self.handler.channel

    def turn(self, times: int = 1) -> None:
        for _ in range(times):
            self.hub.turn(lambda: None)

    def send(self, data: bytes) -> int:
        """What the socket takes of `data`."""
        try:
            return self.far.send(data)
        except BlockingIOError:
            return 0

    def read(self) -> bytes:
        """All that has come to the far end."""
        found = b""
        try:
            while piece := self.far.recv(1 << 20):
                found += piece
        except BlockingIOError:
            pass
        return found

    def is_at_an_end(self) -> bool:
        try:
            return self.far.recv(1) == b""
        except BlockingIOError:
            return False


def make_line(output_max: int = 1 << 20, echo: int = 0) -> Line:
    hub = Hub(lambda: None, lambda: None)
    near, far = socket.socketpair()
    far.setblocking(False)
    channel = Channel(hub, near, output_max=output_max)
    handler = Handler(channel, echo)
    channel.open(handler)
    return Line(hub, far, handler)


@define(eq=False, slots=False)
class Recorder:
    name: str
    events: list[str]
    act: Callable[[bytes], None] = lambda data: None
    ends: list[str] = field(factory=list)

    def received(self, data: bytes) -> None:
        self.events.append(f"{self.name} {data.decode()}")
        self.act(data)

    def drained(self) -> None:
        self.events.append(f"{self.name} drained")

    def closed(self, reason: str) -> None:
        self.ends.append(reason)
