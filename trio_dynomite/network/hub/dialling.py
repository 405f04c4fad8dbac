"""Connecting to a storage server over TCP or a Unix socket, with or without TLS."""

import socket
import ssl

import trio
from attrs import define

from trio_dynomite.model import Endpoint
from trio_dynomite.network.hub.channel import Channel
from trio_dynomite.network.hub.connecting import connect
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.network.hub.tls import TlsPipe
from trio_dynomite.protocol.pipe import Handler, PeerPipe


@define(eq=False)
class CalledLine:
    """A connected socket that the hub does not serve yet."""

    hub: Hub
    sock: socket.socket
    output_max: int
    tls: ssl.SSLContext | None
    server_name: str

    def open(self, handler: Handler) -> PeerPipe:
        """Start reading; `handler` gets the bytes."""
        channel = Channel(self.hub, self.sock, output_max=self.output_max)
        if self.tls is None:
            channel.open(handler)
            return channel
        pipe = TlsPipe.calling(self.hub, channel, self.tls, self.server_name)
        pipe.open(handler)
        return pipe


async def call(
    hub: Hub, endpoint: Endpoint, output_max: int, tls: ssl.SSLContext | None = None
) -> CalledLine:
    """Connect to `endpoint`, with TLS if `tls` is given. Raises OSError."""
    if endpoint.path:
        sock = await _connect_path(endpoint.path)
    else:
        sock = await connect(endpoint.host, endpoint.port)
    return CalledLine(hub, sock, output_max, tls, endpoint.host or "localhost")


async def _connect_path(path: str) -> socket.socket:
    sock = trio.socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        await sock.connect(path)
    except BaseException:
        sock.close()
        raise
    return socket.socket(fileno=sock.detach())
