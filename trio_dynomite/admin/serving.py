"""Serving HTTP: Hypercorn's connections, each of them limited, on a socket that listens.

Hypercorn's own `serve` takes any number of connections, and at the end it waits for clients that do not
read. So its connections are made here, over streams that give such clients up. That needs
Hypercorn's internals, so `pyproject.toml` allows only the versions that have passed our tests.
"""

import socket
from functools import partial
from typing import TYPE_CHECKING

import trio
from attrs import define, field
from hypercorn.app_wrappers import ASGIWrapper
from hypercorn.config import Config
from hypercorn.trio.tcp_server import TCPServer
from hypercorn.trio.worker_context import WorkerContext
from hypercorn.typing import ConnectionState

from trio_dynomite.admin.application import ANSWER_S, application
from trio_dynomite.admin.site import Site
from trio_dynomite.config.security import Use
from trio_dynomite.logs import get_logger
from trio_dynomite.network.hub.sniffing import HANDSHAKE

if TYPE_CHECKING:
    from trio_dynomite.admin.task import AdminTask
    from trio_dynomite.network.certificates import Certificates

CONNECTIONS_MAX = 100
"""More wait in the system's queue until one has ended."""
IDLE_S = 5.0
"""How long a connection may wait for its next request, and a request for the end of its head."""
SEND_S = 10.0
"""How long a client may take to read a part of an answer."""
HANDSHAKE_S = 5.0
"""How long a client may take to agree on TLS."""
LINGER_S = ANSWER_S + SEND_S
"""How long a connection may last after the client has ended its side. With HTTP/2, Hypercorn would wait
forever for a client that has left to take an answer."""
_HEAD_MAX = 16 << 10
_PLAIN = (
    b"HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n"
    b'{"error": "this port speaks TLS only: ask with https://"}\n'
)

log = get_logger()


async def serve(sock: socket.socket, task: AdminTask, tls: Use) -> None:
    """Serve until cancelled. On a port with both protocols, `permission.py` says what plain text may ask."""
    app = ASGIWrapper(application(Site(task)))  # type: ignore[arg-type]  # Starlette's types
    config, context = _config(), WorkerContext(None)
    listener = Limited(trio.SocketListener(trio.socket.from_stdlib_socket(sock)))

    async def connected(stream: Stream) -> None:
        try:
            with stream.scope as scope:
                state = ConnectionState({"end": scope.cancel})
                secure = None
                if tls is Use.ALWAYS or (tls is Use.BEYOND_LOOPBACK and await listener.is_tls(stream)):
                    assert task.certificates is not None
                    secure = await listener.handshake(stream, task.certificates, scope)
                await TCPServer(app, config, context, state, secure or stream)  # type: ignore[arg-type]
        except Exception as error:  # Hypercorn lets some malformed requests end in one; other clients go on
            log.debug("a connection to the admin port ended in an error", exc_info=error)
        finally:
            listener.ended(stream)

    async with trio.open_nursery() as connections:
        try:
            await trio.serve_listeners(connected, [listener], handler_nursery=connections)
        finally:
            listener.end_all()


def _config() -> Config:
    config = Config()
    config.accesslog = config.errorlog = None
    config.include_server_header = False
    config.keep_alive_timeout = IDLE_S
    config.h11_max_incomplete_size = config.h2_max_header_list_size = _HEAD_MAX
    config.h2_max_concurrent_streams = 8
    return config


@define(eq=False)
class Stream(trio.abc.Stream):
    """A client's connection, which is over when the client does not read."""

    inner: trio.SocketStream
    scope: trio.CancelScope = field(factory=trio.CancelScope)
    """Cancels all work for this connection."""

    @property
    def socket(self) -> trio.socket.SocketType:
        """Asked for the addresses of both sides."""
        return self.inner.socket

    async def send_all(self, data: bytes | bytearray | memoryview) -> None:
        """Send, and in time. Raises BrokenResourceError."""
        try:
            with trio.fail_after(SEND_S):
                await self.inner.send_all(data)
        except trio.TooSlowError:
            raise trio.BrokenResourceError("the client does not read") from None

    async def wait_send_all_might_not_block(self) -> None:
        """As the stream below."""
        await self.inner.wait_send_all_might_not_block()

    async def receive_some(self, max_bytes: int | None = None) -> bytes | bytearray:
        """Receive. After the client's end of the stream, the connection has LINGER_S left."""
        data: bytes | bytearray = b""
        try:
            data = await self.inner.receive_some(max_bytes)
        finally:
            if not data:
                self.scope.deadline = trio.current_time() + LINGER_S
        return data

    async def send_eof(self) -> None:
        """As the stream below."""
        await self.inner.send_eof()

    async def aclose(self) -> None:
        """As the stream below."""
        await self.inner.aclose()


@define(eq=False)
class Limited(trio.abc.Listener[Stream]):
    """Accepts while there are few connections."""

    inner: trio.SocketListener
    streams: set[Stream] = field(factory=set)
    _unfinished: dict[Stream, trio.CancelScope] = field(factory=dict)
    """Connections in their TLS handshake, the oldest first."""
    _room: trio.Semaphore = field(factory=partial(trio.Semaphore, CONNECTIONS_MAX))

    async def accept(self) -> Stream:
        """The next client, once there is room for it. Unfinished handshakes make room."""
        await trio.lowlevel.wait_readable(self.inner.socket)
        if not self._room.value and self._unfinished:
            self._unfinished.pop(next(iter(self._unfinished))).cancel()
        await self._room.acquire()
        try:
            stream = Stream(await self.inner.accept())
        except BaseException:
            self._room.release()
            raise
        self.streams.add(stream)
        return stream

    async def is_tls(self, stream: Stream) -> bool:
        """Wait for the first byte, and return whether it begins a handshake. Raises TooSlowError."""
        self._unfinished[stream] = stream.scope
        try:
            with trio.fail_after(IDLE_S):
                return await stream.socket.recv(1, socket.MSG_PEEK) == bytes([HANDSHAKE])
        finally:
            self._unfinished.pop(stream, None)

    async def handshake(
        self, stream: Stream, certificates: Certificates, scope: trio.CancelScope
    ) -> trio.SSLStream[Stream]:
        """Do the handshake, with the newest certificate. Raises BrokenResourceError and TooSlowError."""
        secure = trio.SSLStream(stream, certificates.now.clients, server_side=True, https_compatible=True)
        self._unfinished[stream] = scope
        try:
            with trio.fail_after(HANDSHAKE_S):
                await secure.do_handshake()
        except trio.BrokenResourceError as error:
            if getattr(error.__cause__, "reason", "") == "HTTP_REQUEST":
                await stream.send_all(_PLAIN)
            raise
        finally:
            self._unfinished.pop(stream, None)
        return secure

    def ended(self, stream: Stream) -> None:
        """A connection has ended: there is room for another."""
        self.streams.discard(stream)
        self._room.release()

    def end_all(self) -> None:
        """Close all connections. Unlike cancelling, this also wakes tasks that are sending."""
        for stream in self.streams:
            stream.socket.close()

    async def aclose(self) -> None:
        """Stop listening."""
        await self.inner.aclose()
