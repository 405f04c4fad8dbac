"""Authenticate connections to the peer port before any frame is read.

The first byte distinguishes TLS, a proof of the secret, and plain frames. Until a connection is
authenticated, the limits of `links/strangers.py` apply.
"""

import secrets
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.links.proof import MAGIC, Proof, ProofError
from trio_dynomite.cluster.links.security import Security, why_not
from trio_dynomite.config.addresses import host_of
from trio_dynomite.config.security import ALL
from trio_dynomite.model import PROXY
from trio_dynomite.network.hub.channel import Channel
from trio_dynomite.network.hub.sniffing import HANDSHAKE
from trio_dynomite.network.hub.tls import TlsPipe
from trio_dynomite.protocol.messages import UNPROVEN, Refuse

if TYPE_CHECKING:
    from trio_dynomite.network.certificates import Certificates
    from trio_dynomite.network.hub.handshakes import Handshakes


@define(eq=False)
class Entrance:
    """Accepts the connections to a node's peer port."""

    cluster: Cluster
    security: Security
    certificates: Certificates | None
    handshakes: Handshakes
    lacks_secret: Callable[[], bool]
    """Whether the node has data to protect, and no secret by which it could tell peers from strangers. Then a
    single node admits nobody. Others have got their password by a command, and admit no new member."""
    is_alone: bool = False

    def accept(self, channel: Channel, address: str) -> None:
        """Handle a new connection."""
        caller = host_of(address)
        if self.security.key is None and not self.security.uses_tls and not self.lacks_secret():
            channel.open(self.cluster.callers.accept(channel, caller))
        else:
            visitor = Visitor(self, channel, caller)
            self.cluster.strangers.came(visitor, self.cluster.roster.turn.mono_s)
            channel.open(visitor)


@define(eq=False)
class Visitor:
    """The handler of a connection until it is authenticated."""

    entrance: Entrance
    pipe: Channel | TlsPipe
    caller: str
    proof: Proof | None = None

    def received(self, data: bytes) -> None:
        """Start a handshake or a proof, continue the proof, or refuse the caller."""
        entrance, security = self.entrance, self.entrance.security
        is_plain = isinstance(self.pipe, Channel)
        if self.proof is not None:
            self._go_on(data)
        elif entrance.is_alone and entrance.lacks_secret():
            self._refuse("this node has no peers.secret, so it admits no other node or proxy")
        # A plain frame that begins so would have more than 300 MB.
        elif data[0] == HANDSHAKE and isinstance(self.pipe, Channel) and entrance.certificates is not None:
            self._leave()
            context = entrance.certificates.now.peers
            entrance.handshakes.begin(self.pipe, self.caller, context, self._is_secure, self._log, early=data)
        elif is_plain and security.settings.strict and security.scope == ALL:
            self._refuse("this node is called with TLS only (peers.tls)")
        elif data[0] == MAGIC[0] and (key := security.key) is not None:
            self.proof = Proof(key, secrets.token_bytes(32), is_caller=False)
            self._go_on(data)
        elif security.key is not None and security.settings.strict:
            self._refuse("prove first that you know this cluster's peers.secret")
        else:
            self._let_in(data)

    def _is_secure(self, pipe: TlsPipe) -> None:
        """Continue inside TLS after the handshake."""
        entrance = self.entrance
        visitor = Visitor(entrance, pipe, self.caller)
        entrance.cluster.strangers.came(visitor, entrance.cluster.roster.turn.mono_s)
        pipe.open(visitor)

    def _go_on(self, data: bytes) -> None:
        assert self.proof is not None
        try:
            answer = self.proof.feed(data)
        except ProofError as why:
            self._log(str(why.args[0]))
            self.pipe.write(why.args[1])
            self.pipe.close_when_sent()
            return
        if answer:
            self.pipe.write(answer)
        if self.proof.is_done:
            self._let_in(self.proof.rest)

    def _let_in(self, data: bytes) -> None:
        """Pass the connection to the handler of frames."""
        self._leave()
        certificate = self.pipe.certificate if isinstance(self.pipe, TlsPipe) else None
        acceptor = self.entrance.cluster.callers.accept(self.pipe, self.caller)
        acceptor.why_not = partial(self._why_not, certificate)
        acceptor.peer_tls = self.entrance.security.scope
        self.pipe.handler = acceptor
        if data:
            acceptor.received(data)

    def _why_not(self, certificate: bytes | None, name: str, host: str, place: tuple[str, str]) -> str | None:
        """Why the caller cannot be the node that it claims to be; None if it can."""
        known = self.entrance.cluster.members.table.known
        if name not in known and host != PROXY and self.entrance.lacks_secret():
            return "the cluster has a password, so it admits new nodes only with peers.secret"
        if certificate is None:
            return self.entrance.security.why_plain_is_refused(place)
        return why_not(certificate, (name, host), known.keys() - {name})

    def _refuse(self, reason: str) -> None:
        self._log(reason)
        self.pipe.write(Refuse(reason, UNPROVEN).encoded())
        self.pipe.close_when_sent()

    def _log(self, reason: str) -> None:
        refusals, certificates = self.entrance.cluster.strangers.refusals, self.entrance.certificates
        reason = certificates.explained(reason) if certificates else reason
        refusals.log("peer.refused", peer="?", address=self.caller, reason=reason)

    def _leave(self) -> None:
        self.entrance.cluster.strangers.left(self)

    def drained(self) -> None:
        """Do nothing: output is not limited here."""

    def closed(self, reason: str) -> None:
        """Forget the connection."""
        self._leave()
