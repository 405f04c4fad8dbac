"""The task that listens on the admin ports, and serves HTTP or HTTPS from the first request on.

What serves HTTP takes half as long to import as a whole node, and some megabytes. So it is imported when the
first visitor connects, in a thread.
"""

import errno
import socket
import sys
from collections.abc import Awaitable, Callable
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple

import trio
from attrs import define, field

from trio_dynomite.config.security import Use
from trio_dynomite.logs import get_logger
from trio_dynomite.server.listener import endpoint

if TYPE_CHECKING:
    from trio_dynomite.admin.observer import Observer
    from trio_dynomite.backup.service import ClusterBackups
    from trio_dynomite.network.certificates import Certificates

_AGAIN_FIRST_S, _AGAIN_MOST_S = 1.0, 30.0
"""The delays between attempts to bind the port."""
_BACKLOG = 128
_MAKE_WAY_S = 0.0002

log = get_logger()


class Port(NamedTuple):
    """Where to listen."""

    setting: str
    address: tuple[str, int]
    tls: Use


@define(eq=False)
class AdminTask:
    """Serves HTTP on `admin_port` and `admin_tls_port`."""

    observer: Observer
    drain: Callable[[], Awaitable[list[str]]]
    """Lets other nodes become primary. When running requests have finished, returns the peers left behind."""
    certificates: Certificates | None = None
    """Needed for ports with TLS."""
    backups: ClusterBackups | None = None
    is_stopping: bool = False
    """The node stops: nothing changes its state any more."""
    was_drained: bool = False
    """It was drained when it lost its storage server, and is drained again as soon as it has synced."""
    _closed: dict[str, str] = field(factory=dict)
    """Why a port is not open, by its setting."""

    async def run(self) -> None:
        """Serve until cancelled."""
        self.observer.server.troubles.reasons["admin_port_closed"] = lambda: "; ".join(self._closed.values())
        async with trio.open_nursery() as ports:
            for port in self.ports:
                ports.start_soon(self._serve, port)

    async def _serve(self, port: Port) -> None:
        sock = await self._listen(port)
        with sock:
            await trio.lowlevel.wait_readable(sock)
            serving = await _imported("trio_dynomite.admin.serving")
            await serving.serve(sock, self, port.tls)

    async def _listen(self, port: Port) -> socket.socket:
        """Listen, and retry while that fails. Older configurations may name a port that is in use."""
        pause_s, address = _AGAIN_FIRST_S, port.address
        while True:
            try:
                sock = await _listening(*address)
            except OSError as why:
                taken = why.errno == errno.EADDRINUSE
                reason = f"another program has it; set {port.setting}" if taken else str(why.strerror or why)
                if port.setting not in self._closed:
                    log.warning(
                        "no admin port yet: it is tried again from time to time",
                        address=endpoint(address),
                        reason=reason,
                    )
                self._closed[port.setting] = f"{endpoint(address)}: {reason}"
                await trio.sleep(pause_s)
                pause_s = min(2 * pause_s, _AGAIN_MOST_S)
                continue
            if self._closed.pop(port.setting, ""):
                log.info("the admin port is served now", address=endpoint(address))
            return sock

    @property
    def ports(self) -> list[Port]:
        """Where it listens."""
        server = self.observer.server
        host, node = server.settings.admin.host, server.settings.node(server.coordinator.node.name)
        found = [
            Port("admin_port", (host, node.admin_port), server.settings.tls_at(node, "admin_port")),
            Port("admin_tls_port", (host, node.admin_tls_port), Use.ALWAYS),
        ]
        return [port for port in found if port.address[1]]


async def _imported(name: str) -> Any:
    """A module, imported in a thread that makes way for the node's clients at once."""
    usual_s = sys.getswitchinterval()
    sys.setswitchinterval(_MAKE_WAY_S)
    try:
        return await trio.to_thread.run_sync(import_module, name)
    finally:
        sys.setswitchinterval(usual_s)


async def _listening(host: str, port: int) -> socket.socket:
    found = await trio.socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    family, kind, protocol, _, address = found[0]
    sock = socket.socket(family, kind, protocol)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind(address)
        sock.listen(_BACKLOG)
        sock.setblocking(False)
    except OSError:
        sock.close()
        raise
    return sock
