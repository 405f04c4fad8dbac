"""Listeners: sockets that accept, in the hub's set like any other.

Accepting inside the turn costs no task per connection, and a burst of ten thousand is a few turns.
"""

import errno
import os
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from attrs import define, field

from trio_dynomite.errors import DynomiteError
from trio_dynomite.model import Endpoint
from trio_dynomite.network.hub.channel import Channel, Traffic
from trio_dynomite.network.hub.gated import GatedChannel
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.network.hub.unread import Unread
from trio_dynomite.storage.gate import Gate

_ACCEPTING_S = 0.00005
"""In one turn: clients who are connected do not wait for thousands who connect."""
_AT_ONCE_S = 0.002
"""The same for the first ones, about fifty. Clients that are accepted together are served together, which
costs less."""
_REGAINED = 0.002
"""The share of the time since then that may be spent so again."""
_BACKLOG = 1024
_NO_ROOM = {errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM}


@define(eq=False)
class Listener:
    """A listening socket; `serve` is given every connection and its address (`host:port`)."""

    hub: Hub
    host: str
    port: int
    serve: Callable[[Channel, str], None]
    output_max: int = 64 << 20
    gate: Gate | None = None
    """Holds output back until storage has confirmed the writes."""
    path: str = field(default="", kw_only=True)
    """A Unix socket, in place of the host and port."""
    unread: Unread | None = field(default=None, kw_only=True)
    spool_max: int = field(default=0, kw_only=True)
    traffic: Traffic = field(factory=Traffic, kw_only=True)
    keepalive_s: Callable[[], int] = field(kw_only=True)
    """After how many seconds of silence the system asks whether the other side is there; 0: never."""
    on_no_room: Callable[[], None] = field(kw_only=True)
    """Called when a connection must wait, because the system has no descriptor or memory for it."""
    fd: int = -1
    _keeps_s: int = -1
    """The `keepalive_s` that the socket passes on to connections, if it does."""
    _spare_s: float = _AT_ONCE_S
    """What is left of `_AT_ONCE_S`."""
    _accepted_s: float = 0.0
    _sock: socket.socket | None = None
    """None while it does not listen."""

    @property
    def address(self) -> Endpoint:
        """Where it listens."""
        return Endpoint(host=self.host, port=self.port, path=self.path)

    def open(self) -> None:
        """Listen. Raises DynomiteError when the address cannot be had."""
        try:
            sock = _listen_at(self.path) if self.path else _listen(self.host, self.port)
        except OSError as error:
            raise DynomiteError(
                f"cannot listen on {self.address}: {error.strerror or error}; is another program using it?"
            ) from error
        if not self.path:  # connections inherit these options, which saves six system calls for each
            self._keeps_s = self.keepalive_s()
            _configure(sock, self._keeps_s)
        self._sock, self.fd = sock, sock.fileno()
        self.hub.add(self)

    def on_ready(self, event: int) -> None:
        """Accept what waits."""
        now_s = time.perf_counter()
        self._spare_s = min(_AT_ONCE_S, self._spare_s + (now_s - self._accepted_s) * _REGAINED)
        self._accept(now_s + max(_ACCEPTING_S, self._spare_s))
        self._accepted_s = time.perf_counter()
        self._spare_s = max(0.0, self._spare_s - (self._accepted_s - now_s))

    def _accept(self, until_s: float) -> None:
        while self._sock is not None and time.perf_counter() < until_s:
            try:
                sock, address = self._sock.accept()
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno in _NO_ROOM:  # it stays in the backlog until there is room
                    self.on_no_room()
                elif error.errno != errno.ECONNABORTED:
                    raise
                return
            self._serve(sock, f"{self.path}:0" if self.path else endpoint(address))

    def _serve(self, sock: socket.socket, address: str) -> None:
        try:
            if (keepalive_s := self.keepalive_s()) != self._keeps_s and not self.path:
                _configure(sock, keepalive_s)
            self.serve(self._channel(sock), address)
        except OSError:  # it hung up while it waited to be accepted
            sock.close()

    def _channel(self, sock: socket.socket) -> Channel:
        make = Channel if self.gate is None else partial(GatedChannel, gate=self.gate)
        return make(
            self.hub,
            sock,
            self.output_max,
            unread=self.unread,
            spool_max=self.spool_max,
            traffic=self.traffic,
        )

    def close(self, reason: str = "") -> None:
        """Listen no more."""
        if self._sock is not None:
            self.hub.remove(self)
            self._sock.close()
            self._sock = None
            if self.path:
                with suppress(OSError):
                    os.unlink(self.path)


def _configure(sock: socket.socket, idle_s: int) -> None:
    """Send small replies without delay. Probe a silent client after `idle_s`, three times, as Redis does."""
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, int(idle_s > 0))
    if idle_s > 0:
        # Linux takes no more than 32767 seconds.
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, min(idle_s, 32767))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, min(max(idle_s // 3, 1), 32767))
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 3)


def _listen(host: str, port: int) -> socket.socket:
    family, *_, address = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)[0]
    return _bound(family, address)


def _listen_at(path: str) -> socket.socket:
    """Replace the socket of a killed process. As on loopback, any user may connect who gets there."""
    with socket.socket(socket.AF_UNIX) as probe:
        if Path(path).is_socket() and probe.connect_ex(path) == errno.ECONNREFUSED:
            os.unlink(path)
    return _bound(socket.AF_UNIX, path)


def _bound(family: int, address: str | tuple[object, ...]) -> socket.socket:
    sock = socket.socket(family)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind(address)
        if isinstance(address, str):
            os.chmod(address, 0o666)
        sock.listen(_BACKLOG)
        sock.setblocking(False)
    except OSError:
        sock.close()
        raise
    return sock


def endpoint(address: object) -> str:
    """host:port of a socket's address; IPv6 in brackets, a Unix socket's path as it is."""
    if isinstance(address, tuple):
        host, port = address[0], address[1]
        return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    return str(address)
