"""Connect to other nodes, and authenticate them with TLS and the secret before any frame is sent."""

import secrets
import socket
import ssl
from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

import trio
from attrs import define, evolve, field

from trio_dynomite.cluster.links.proof import Proof, ProofError
from trio_dynomite.cluster.links.security import Security, why_not
from trio_dynomite.network.hub.channel import Channel, Traffic
from trio_dynomite.network.hub.tls import FAILED, TlsPipe
from trio_dynomite.protocol.pipe import Handler, LinkPipe

if TYPE_CHECKING:
    from trio_dynomite.config import Settings
    from trio_dynomite.network.certificates import Certificates
    from trio_dynomite.network.hub.hub import Hub

Connect = Callable[[float], Awaitable[socket.socket]]
"""Takes a timeout, after which it raises TooSlowError."""
_ROUND_TRIPS = 2
"""The most that a TLS handshake takes, and that the proof takes."""


class Way(NamedTuple):
    """How to authenticate a connection."""

    tls: ssl.SSLContext | None
    key: bytes | None
    """For the proof of the secret."""


class UnprovenError(OSError):
    """The other end failed to authenticate, or rejected this node's secret or certificate."""


@define(eq=False)
class Line:
    """An authenticated connection to another node, without a handler yet."""

    pipe: LinkPipe
    certificate: bytes | None = None
    """The other node's certificate (DER), if TLS is used."""
    greeting: Greeting | None = None
    _is_open: bool = False

    def open(self, handler: Handler) -> None:
        """Pass the connection to `handler`. Called in a turn."""
        self._is_open = True
        if self.greeting is None:
            self.pipe.open(handler)  # type: ignore[attr-defined]  # a channel
        else:
            self.greeting.pass_to(handler)

    def close(self, reason: str) -> None:
        """End the connection, also if it has no handler yet. Called in a turn."""
        if not self._is_open and isinstance(self.pipe, Channel) and self.greeting is None:
            self.pipe.sock.close()
        else:
            self.pipe.close(reason)


@define(eq=False)
class Greeting:
    """The handler of a connection until both ends are authenticated."""

    pipe: Channel | TlsPipe
    names: Sequence[str]
    """The other node's name and hosts. Its certificate must have one of them, unless this is empty."""
    others: Collection[str]
    """The names of other nodes, which must not be there."""
    proof: Proof | None
    agreed: trio.Event = field(factory=trio.Event)
    failure: str = ""
    """Why authentication failed; empty if the connection only ended, as it does when a node stops."""
    _rest: bytes = b""
    ended: str = ""

    def begin(self) -> None:
        """Check the certificate and start the proof. Called after the TLS handshake, if there is one."""
        if isinstance(self.pipe, TlsPipe) and self.names:
            self.failure = why_not(self.pipe.certificate, self.names, self.others) or ""
        if self.failure:
            self.pipe.close(self.failure)
        elif self.proof is None:
            self.agreed.set()
        else:
            self.pipe.write(self.proof.start())

    def received(self, data: bytes) -> None:
        """Continue the proof, and keep later bytes for the next handler."""
        if self.proof is None or self.agreed.is_set():
            self._rest += data
            return
        try:
            self.pipe.write(self.proof.feed(data))
        except ProofError as why:
            self.failure = str(why.args[0])
            self.pipe.close(self.failure)
            return
        if self.proof.is_done:
            self._rest = self.proof.rest
            self.agreed.set()

    def drained(self) -> None:
        """Do nothing: output is not limited here."""

    def closed(self, reason: str) -> None:
        """Wake the task that waits for the outcome."""
        self.ended = reason
        if reason.startswith(FAILED):
            self.failure = self.failure or reason
        self.agreed.set()

    def pass_to(self, handler: Handler) -> None:
        """Pass the connection to `handler`, with what has arrived meanwhile."""
        if self.ended:
            handler.closed(self.ended)
            return
        self.pipe.handler = handler
        if self._rest:
            handler.received(self._rest)


@define(eq=False)
class Caller:
    """Calls other nodes for one node."""

    hub: Hub
    security: Security
    certificates: Certificates | None
    traffic: Traffic
    """Counts the bytes of its connections."""
    output_max: int
    timeout_s: float
    """The limit for each round trip. With TLS and a secret, a call takes up to five."""

    @classmethod
    def of(
        cls, hub: Hub, settings: Settings, place: tuple[str, str], tls: Certificates | None, traffic: Traffic
    ) -> Caller:
        """Make the caller of a node or proxy in this datacenter and rack."""
        security = Security(settings=evolve(settings.peers, tls=settings.peer_tls), place=place)
        return cls(hub, security, tls, traffic, 2 * settings.limits.peer_output, settings.timeouts.connect)

    async def call(
        self,
        connect: Connect,
        place: tuple[str, str] | None = None,
        names: Sequence[str] = (),
        others: Collection[str] = (),
    ) -> Line:
        """A connection to the node that `connect` reaches. Raises TooSlowError, or OSError such as
        UnprovenError.

        `place` is its datacenter and rack, if that is known; `names` are those that its certificate may have,
        `others` those that it must not have (`peers.security.why_not`).
        While a cluster changes its secret or TLS, nodes that lack them are called without. Traffic with a
        node of another CA is still encrypted."""
        *preferred, last = self._ways(place)
        for way in preferred:
            sock = await connect(self.timeout_s)
            with suppress(UnprovenError, ConnectionError):
                return await self._try(sock, way, names, others)
        return await self._try(await connect(self.timeout_s), last, names, others)

    def _ways(self, place: tuple[str, str] | None) -> list[Way]:
        """The strongest first."""
        contexts: list[ssl.SSLContext | None] = [None]
        if self.security.needs_tls(place):
            assert self.certificates is not None
            contexts = [self.certificates.now.calls, self.certificates.now.unverified, None]
        ways = [Way(context, key) for context in contexts for key in dict.fromkeys([self.security.key, None])]
        return ways[:1] if self.security.settings.strict else ways

    async def _try(
        self, sock: socket.socket, way: Way, names: Sequence[str], others: Collection[str]
    ) -> Line:
        """Authenticate in one way. Raises UnprovenError, or ConnectionError if the connection ends."""
        channel = Channel(self.hub, sock, output_max=self.output_max, traffic=self.traffic)
        if not any(way):
            return Line(channel)
        pipe = channel if way.tls is None else TlsPipe.calling(self.hub, channel, way.tls, None)
        is_verified = way.tls is not None and way.tls.verify_mode != ssl.CERT_NONE
        proof = None if way.key is None else Proof(way.key, secrets.token_bytes(32), is_caller=True)
        greeting = Greeting(pipe, names if is_verified else (), others, proof)

        def begin() -> None:
            if isinstance(pipe, TlsPipe):
                pipe.on_secure = greeting.begin
                pipe.open(greeting)
            else:
                pipe.open(greeting)
                greeting.begin()

        try:
            self.hub.turn(begin)
            with trio.fail_after(self.timeout_s * _ROUND_TRIPS * len([*filter(None, way)])):
                await greeting.agreed.wait()
        except BaseException:
            self.hub.turn(lambda: channel.close("the handshake took too long"))
            raise
        if greeting.failure:
            failure = greeting.failure
            raise UnprovenError(self.certificates.explained(failure) if self.certificates else failure)
        if greeting.ended:
            raise ConnectionError(greeting.ended)
        return Line(pipe, pipe.certificate if isinstance(pipe, TlsPipe) and is_verified else None, greeting)
