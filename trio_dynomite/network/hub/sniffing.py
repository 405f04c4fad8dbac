"""Tell TLS from plain text at a port that takes both, by looking at the first byte without reading it."""

import socket
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.network.hub.channel import Channel
    from trio_dynomite.network.hub.hub import Hub

HANDSHAKE = 22
"""The first byte of a handshake."""
SILENT_MAX = 512
SILENCE_S = 2.0
"""A client with TLS speaks first, and at once. So a connection that is silent for this long is a plain one,
as in a pool, and from then on it counts as a client."""


@define(eq=False)
class Sniffer:
    """Stands in the hub's set for a channel that is not open yet."""

    sniffers: Sniffers
    channel: Channel
    serve: Callable[[bool], None]
    """Opens the channel, given whether it begins with a handshake."""
    fd: int
    since_s: float = field(factory=time.monotonic)

    def on_ready(self, event: int) -> None:
        """Pass the channel on. Its handler notices by itself if the connection has ended."""
        try:
            first = self.channel.sock.recv(1, socket.MSG_PEEK)
        except OSError:
            first = b""
        self._leave()
        try:
            self.serve(first == bytes([HANDSHAKE]))
        except OSError:  # the client has hung up
            self.close()

    def close(self, reason: str = "") -> None:
        """End the connection."""
        self._leave()
        self.sniffers.hub.remove(self)
        self.channel.sock.close()

    def _leave(self) -> None:
        if self in self.sniffers.silent:
            del self.sniffers.silent[self]
            self.sniffers.hub.remove(self)


@define(eq=False)
class Sniffers:
    """The connections that have sent nothing yet."""

    hub: Hub
    silent: dict[Sniffer, None] = field(factory=dict)
    """The oldest first."""

    def add(self, channel: Channel, serve: Callable[[bool], None]) -> None:
        """Call `serve` when it is known whether a new connection uses TLS."""
        if len(self.silent) >= SILENT_MAX:
            next(iter(self.silent)).on_ready(0)
        sniffer = Sniffer(self, channel, serve, channel.fd)
        self.silent[sniffer] = None
        self.hub.add(sniffer)

    def tick(self) -> None:
        """Serve those that have been silent for long."""
        before_s = time.monotonic() - SILENCE_S
        for sniffer in [one for one in self.silent if one.since_s < before_s]:
            sniffer.on_ready(0)
