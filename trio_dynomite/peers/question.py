"""Ask a seed for the members: one connection, one frame each way. No sockets, no clock."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.errors import ProtocolError
from trio_dynomite.membership.member import encode_member
from trio_dynomite.peers.identity import claim_in
from trio_dynomite.peers.security import why_not
from trio_dynomite.protocol.frames import PROTOCOL, FrameReader, Kind, encode

if TYPE_CHECKING:
    from collections.abc import Callable

    from trio_dynomite.peers.members import Address
    from trio_dynomite.peers.roster import Roster
    from trio_dynomite.protocol.pipe import Pipe

ANSWER_MAX = 64 << 20
"""Longest accepted answer: about ten thousand members with many tokens."""


@define(eq=False)
class Question:
    """The asking end of the connection."""

    roster: Roster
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
        roster = self.roster
        cluster = roster.settings.cluster, roster.settings.fingerprint
        who = [encode_member(roster.members.own)]
        self.pipe.write(encode(Kind.MEMBERS, PROTOCOL, *cluster, who, *roster.identity.claim()))

    def received(self, data: bytes) -> None:
        """Bytes from the seed."""
        try:
            for kind, fields in self._reader.feed(data):
                self._handle(kind, fields)
        except (ProtocolError, LookupError, TypeError, ValueError) as mistake:
            self.failure = f"it does not speak the peer protocol: {mistake!r}"
            self.pipe.close(self.failure)

    def _handle(self, kind: int, fields: list[Any]) -> None:
        roster, self.is_answered = self.roster, True
        if kind == Kind.MEMBERS:
            claim = claim_in(fields[2:3])
            self.failure = roster.identity.why_foreign(claim, is_expected=True)
            if self.failure is None and self.certificate is not None:
                others = roster.members.known.keys() - {fields[0]}
                self.failure = why_not(self.certificate, (fields[0], self.address[0]), others)
            if self.failure is None:
                roster.identity.join(claim.founders)
                roster.members.answered(self.address, fields[0], fields[1])
        elif kind in (Kind.REFUSE, Kind.GOODBYE):
            self.failure = f"it refused: {fields[0]}"
            roster.members.refused()
            if kind == Kind.REFUSE:
                roster.identity.refused(None, *fields)

    def drained(self) -> None:
        """Nothing waits for room here."""

    def closed(self, reason: str) -> None:
        """The connection has ended."""
        self.on_closed()
