"""Run gossip on a UDP socket, on the same port as the TCP port for peers.

The hub reads the socket together with all others, so that gossip causes no extra wake-ups. Datagrams are sent
immediately or dropped, as the network may drop them, too. A task resolves host names. Until a name is
resolved, its datagrams are dropped. Later the known address stays in use while the name is resolved again.
"""

import socket
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import TYPE_CHECKING

import trio
from attrs import define, field

from trio_dynomite.errors import DynomiteError
from trio_dynomite.membership.endpoint import Endpoint
from trio_dynomite.network.beacon import beacon_on

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.busy import BusyNodes
    from trio_dynomite.network.hub.hub import Hub
    from trio_dynomite.network.sealing import Seal

LOOKUP_AGAIN_S = 10.0
HOSTS_MAX = 16_384
"""The most hosts whose addresses are cached."""
_DATAGRAM_MAX = 65_535
_DATAGRAMS_A_TURN = 64


@define(eq=False)
class GossipTask:
    """The gossip of one node on a socket. All but the resolution of names happens in turns of the hub."""

    endpoint: Endpoint
    hub: Hub
    host: str
    """The address to listen on."""
    port: int
    aside: Callable[[Callable[[], None]], None]
    """As `Turn.aside`."""
    seal: Seal | None = None
    """Authenticates datagrams, if the nodes have a secret."""
    busy: BusyNodes | None = None
    """Has the beacon that speaks on this socket."""
    unsent: int = 0
    """Datagrams that the system refused, or whose host is not resolved yet."""
    fd: int = -1
    _sock: socket.socket | None = None
    _hosts: dict[str, tuple[str | None, float]] = field(factory=dict)
    """Host → its address, and the time to resolve it again."""
    _wanted: dict[str, None] = field(factory=dict)
    """Hosts to resolve."""
    _wakeup: trio.Event = field(factory=trio.Event)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Gossip until cancelled. Raises DynomiteError when the address is not available."""
        self._sock = sock = _bind(self.host, self.port)
        self.fd, self._wanted = sock.fileno(), {}
        try:
            self.hub.add(self)
            self.endpoint.send = self._send
            with self._beacon(sock):
                task_status.started()
                await self._look_up()
        finally:
            self.hub.remove(self)
            sock.close()
            self._sock = self.endpoint.send = None

    def _beacon(self, sock: socket.socket) -> AbstractContextManager[None]:
        def address_of(host: str) -> str | None:  # only probes have a known name resolved again
            return self._hosts.get(host, (None, 0.0))[0] or self._address(host)

        if self.busy is None:
            return nullcontext()
        return beacon_on(sock, self.busy, self.endpoint.gossip, self.seal, address_of)

    def on_ready(self, event: int) -> None:
        """Read the received datagrams."""
        for _ in range(_DATAGRAMS_A_TURN):
            if self._sock is None:
                return
            try:
                data, source = self._sock.recvfrom(_DATAGRAM_MAX)
            except OSError:  # no more datagrams; some systems also report errors of sent ones here
                break
            self.aside(partial(self._receive, data, (source[0], source[1])))

    def _receive(self, data: bytes, source: tuple[str, int]) -> None:
        opened = data if self.seal is None else self.seal.open(data)
        if opened is None:
            self.endpoint.gossip.counters.foreign += 1
        else:
            self.endpoint.receive(opened, source)

    def close(self, reason: str = "") -> None:
        """Do nothing: `run` owns the socket."""

    # Sending

    def _send(self, host: str, port: int, data: bytes) -> None:
        address = None if self._sock is None else self._address(host)
        if address is None or self._sock is None:
            self.unsent += 1
            return
        try:
            for datagram in [data] if self.seal is None else self.seal.close(data):
                self._sock.sendto(datagram, (address, port))
        except OSError:
            self.unsent += 1

    def _address(self, host: str) -> str | None:
        """The cached address of a host. Request its resolution if necessary."""
        known = self._hosts.get(host)
        if known is None:
            known = self._hosts[host] = (self._numeric(host), float("inf"))
            if known[0] is None:
                known = self._hosts[host] = (None, 0.0)
            if len(self._hosts) > HOSTS_MAX:
                del self._hosts[next(iter(self._hosts))]
        address, again_s = known
        if self.endpoint.clock() >= again_s and len(self._wanted) < HOSTS_MAX:
            self._wanted[host] = None
            self._wakeup.set()
        return address

    def _numeric(self, host: str) -> str | None:
        """The address in the socket's format if `host` is numeric, otherwise None."""
        try:
            return str(socket.getaddrinfo(host, self.port, **self._wish(socket.AI_NUMERICHOST))[0][4][0])
        except OSError, UnicodeError:
            return None

    def _wish(self, flags: int = 0) -> dict[str, int]:
        """The options for `getaddrinfo`: only addresses that the socket can send to."""
        assert self._sock is not None
        mapped = socket.AI_V4MAPPED if self._sock.family == socket.AF_INET6 else 0
        return {"family": self._sock.family, "type": socket.SOCK_DGRAM, "flags": flags | mapped}

    async def _look_up(self) -> None:
        while True:
            await self._wakeup.wait()
            self._wakeup = trio.Event()
            while self._wanted:
                host = next(iter(self._wanted))
                await self._look_up_one(host)
                del self._wanted[host]

    async def _look_up_one(self, host: str) -> None:
        address = self._hosts.get(host, (None, 0.0))[0]
        try:
            found = await trio.socket.getaddrinfo(host, self.port, **self._wish())
        except OSError, UnicodeError:
            again_s = self.endpoint.clock() + 1.0
        else:
            address, again_s = str(found[0][4][0]), self.endpoint.clock() + LOOKUP_AGAIN_S
        self._hosts[host] = address, again_s


def _bind(host: str, port: int) -> socket.socket:
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM, flags=socket.AI_PASSIVE)[0]
        sock = socket.socket(found[0], found[1], found[2])
        try:
            sock.bind(found[4])
            sock.setblocking(False)
        except OSError:
            sock.close()
            raise
    except OSError as error:
        raise DynomiteError(
            f"cannot listen for gossip on {host}:{port} (UDP): {error.strerror or error};"
            " is another program using it?"
        ) from error
    return sock
