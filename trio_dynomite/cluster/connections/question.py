"""Ask a seed for the members: one connection, one frame each way. No sockets, no clock."""

from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.connections.handshake import Handshake
from trio_dynomite.cluster.links.security import why_not
from trio_dynomite.errors import ProtocolError
from trio_dynomite.protocol.frames import PROTOCOL, FrameReader
from trio_dynomite.protocol.messages import (
    AskMembers,
    Claim,
    Fields,
    Goodbye,
    MemberList,
    Refuse,
    read_answer,
)
from trio_dynomite.wording import reason_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from trio_dynomite.cluster.map.seeds import Address
    from trio_dynomite.protocol.pipe import Pipe

ANSWER_MAX = 64 << 20
"""Longest accepted answer: about ten thousand members with many tokens."""


@define(eq=False)
class Question:
    """The asking end of the connection."""

    handshake: Handshake
    address: Address
    pipe: Pipe
    failure: str | None = "it did not answer"
    """Why there is no answer; None after a good one."""
    is_answered: bool = False
    """The seed has answered, even if it refused."""
    on_closed: Callable[[], None] = lambda: None
    certificate: bytes | None = None
    """The seed's certificate, if TLS is used."""
    _reader: FrameReader = field(factory=lambda: FrameReader(ANSWER_MAX))

    def start(self) -> None:
        """Send the question, with this node's own data."""
        handshake, members, settings = self.handshake, self.handshake.members, self.handshake.roster.settings
        cluster = settings.cluster, settings.fingerprint
        who = [members.discovery.introduction(self.address)]
        claim = handshake.claim(callee=members.discovery.expected_at(self.address))
        self.pipe.write(AskMembers(PROTOCOL, *cluster, who, claim).encoded())

    def received(self, data: bytes) -> None:
        """Bytes from the seed."""
        try:
            for kind, fields in self._reader.feed(data):
                self._handle(read_answer(kind, fields))
        except (ProtocolError, LookupError, TypeError, ValueError) as mistake:
            self.failure = f"it does not speak the peer protocol: {reason_of(mistake)}"
            self.pipe.close(self.failure)

    def _handle(self, answer: Fields | None) -> None:
        handshake, members, self.is_answered = self.handshake, self.handshake.members, True
        if isinstance(answer, MemberList):
            claim = Claim.read(answer.identity)
            self.failure = handshake.recognition.why_foreign(claim)
            if self.failure is None and self.certificate is not None:
                others = members.table.known.keys() - {answer.name}
                self.failure = why_not(self.certificate, (answer.name, self.address[0]), others)
            if self.failure is None:
                handshake.join(claim)
                self.failure = members.discovery.answered(
                    self.address, answer.name, answer.members, answer.cluster_map
                )
        elif isinstance(answer, Refuse | Goodbye):
            self.failure = f"it refused: {answer.reason}"
            members.discovery.seeds.refused(self.address, answer.reason)
            if isinstance(answer, Refuse):
                handshake.refused(None, answer)

    def drained(self) -> None:
        """Nothing waits for room here."""

    def closed(self, reason: str) -> None:
        """The connection has ended."""
        self.on_closed()
