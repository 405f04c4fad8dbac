"""A task per peer, which owns the connection and the cancel scope of all work with that peer.

Connect, hand the socket to the hub, wait until the link ends, and again with back-off and jitter.
When the failure detector declares the peer down, it cancels the scope: the link closes in that turn, what was
in flight is resolved, and unacknowledged writes become hints. The next round opens a new scope.
"""

import random
import socket
from collections.abc import Awaitable, Callable
from functools import partial
from math import inf

import trio
from attrs import define, field

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.connections.tunnels import Knocker
from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.network.calling import Caller, Line, UnprovenError
from trio_dynomite.network.hub.connecting import connect, is_unknown_host

BACKOFF_FIRST_S = 0.05
BACKOFF_MAX_S = 2.0
_PROXY_BACKOFF_MAX_S = 0.2
"""A node that returns cannot call a proxy, and is soon primary again."""

Keep = Callable[[str, Callable[[], Awaitable[None]]], Awaitable[None]]
"""As `Services.keep`: runs a side job, and again if it fails."""


@define(eq=False)
class Supervisor:
    """Keeps one peer connected, unless it sleeps."""

    caller: Caller
    cluster: Cluster
    peer: Peer
    wake: trio.Event = field(factory=trio.Event)
    """Set when there is a reason to connect at once: the peer has called us, or is needed again."""
    scope: trio.CancelScope = field(factory=trio.CancelScope)
    """The link, and all that depends on it."""
    _whole: trio.CancelScope = field(factory=trio.CancelScope)
    _backoff_s: float = BACKOFF_FIRST_S

    async def run(self, keep: Keep) -> None:
        """Connect, again and again, until cancelled, or the peer is none any more."""
        with self._whole:
            await keep(f"calling {self.peer.name}", self._call_on)

    async def _call_on(self) -> None:
        while True:
            self.wake = trio.Event()
            with trio.CancelScope() as self.scope:
                await self._once()
            await self._pause()

    def stop(self) -> None:
        """The peer was forgotten."""
        self._whole.cancel()

    async def _once(self) -> None:
        # A HELLO there would replace the other node's link.
        if self.cluster.members.admission.is_displaced(self.peer):
            self._failed("another node has its address", refused=True)
            return
        try:
            node = self.peer.node
            place, names = node.place, (node.name, node.host)
            others = self.cluster.members.table.known.keys() - {node.name}
            line = await self.caller.call(self._connect, place, names, others)
        except trio.TooSlowError:
            self._failed("connecting timed out", refused=False)
            if self.wake.is_set():  # the peer has called meanwhile, so the cut is over
                self._backoff_s = BACKOFF_FIRST_S
            return
        except OSError as error:
            reason, refused = error.strerror or str(error), isinstance(error, ConnectionRefusedError)
            if isinstance(error, ConnectionError | UnprovenError):
                self.peer.presence.call_broken_off()
            if isinstance(error, UnprovenError):
                self._turn(lambda: self.cluster.recognition.unproven(self.peer, reason))
            self._failed(reason, refused=refused, unnamed=is_unknown_host(error))
            return
        await self._serve(line)

    def _failed(self, reason: str, *, refused: bool, unnamed: bool = False) -> None:
        detector = self.cluster.detector
        self._turn(lambda: detector.connect_failed(self.peer, reason, refused=refused, unnamed=unnamed))

    async def _connect(self, timeout_s: float) -> socket.socket:
        """Connect to the peer; if its name does not resolve, to the address from which it has called."""
        node, caller = self.peer.node, self.peer.identity.called_from
        try:
            sock = await connect(node.host, node.peer_port, timeout_s)
        except socket.gaierror:
            if not caller:
                raise
            sock = await connect(caller, node.peer_port, timeout_s)
        self.peer.presence.call_taken()
        return sock

    async def _serve(self, line: Line) -> None:
        ended = trio.Event()
        opened: list[Link | Knocker] = []

        def open_link() -> None:
            link = self.cluster.dialer.connected(self.peer, line.pipe)
            link.on_closed = ended.set
            line.open(link)
            opened.append(link)

        try:
            self._turn(open_link)
            with trio.move_on_after(self.caller.timeout_s if isinstance(opened[0], Knocker) else inf):
                await ended.wait()
        finally:
            self._turn(lambda: (opened[0] if opened else line).close("closed by this node"))
        if opened[0].was_welcome:
            self._backoff_s = BACKOFF_FIRST_S

    def _turn(self, act: Callable[[], None]) -> None:
        self.caller.hub.turn(act)

    async def _pause(self) -> None:
        self.wake = trio.Event()
        with trio.move_on_after(self._backoff_s * random.uniform(0.5, 1.0)):
            await self.wake.wait()
        while self.peer.is_asleep:
            self.wake = trio.Event()
            await self.wake.wait()
        most_s = _PROXY_BACKOFF_MAX_S if self.cluster.roster.settings.is_proxy else BACKOFF_MAX_S
        self._backoff_s = min(self._backoff_s * 2, most_s)


@define(eq=False)
class Supervisors:
    """Has a task for each peer, and carries out what the failure detector decides about them."""

    caller: Caller
    cluster: Cluster
    keep: Keep
    of_peer: dict[str, Supervisor] = field(factory=dict)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Keep all peers connected, also those that join later, until cancelled."""
        cluster, members = self.cluster, self.cluster.members
        cluster.detector.on_down = self._on_down
        cluster.roster.on_called = self._on_called
        members.on_left = self._on_left
        async with trio.open_nursery() as nursery:
            before, members.on_joined = members.on_joined, partial(self._supervise, nursery)
            try:
                for peer in cluster.roster.peers.values():
                    self._supervise(nursery, peer)
                task_status.started()
                await trio.sleep_forever()
            finally:
                members.on_joined = before

    def _supervise(self, nursery: trio.Nursery, peer: Peer) -> None:
        self.of_peer[peer.name] = Supervisor(self.caller, self.cluster, peer)
        nursery.start_soon(self.of_peer[peer.name].run, self.keep, name=f"peer {peer.name}")

    def _on_down(self, peer: Peer) -> None:
        if (supervisor := self.of_peer.get(peer.name)) is not None:
            supervisor.scope.cancel()

    def _on_called(self, peer: Peer) -> None:
        if not peer.is_open and (supervisor := self.of_peer.get(peer.name)) is not None:
            supervisor.wake.set()

    def _on_left(self, peer: Peer) -> None:
        if (supervisor := self.of_peer.pop(peer.name, None)) is not None:
            supervisor.stop()
