"""The handshake: two nodes tell each other who they are, and either may refuse the other.

No other frame is handled before it. A caller is checked in this order: its cluster's name and settings, its
version, its ids (`bootstrap/recognition.py`), its certificate, and whether it can be a member
(`map/admission.py`).
"""

from collections.abc import Callable
from typing import Any

from attrs import define
from msgspec.structs import asdict

from trio_dynomite.cluster.bootstrap.choices import Choices
from trio_dynomite.cluster.bootstrap.creation import Creation
from trio_dynomite.cluster.bootstrap.histories import Histories
from trio_dynomite.cluster.bootstrap.recognition import GIVEN_UP, Recognition
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.versions import why_too_old
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import decode_member, encode_member
from trio_dynomite.protocol.frames import PROTOCOL
from trio_dynomite.protocol.messages import AskMembers, Claim, Hello, MemberList, Refuse, Report, Welcome
from trio_dynomite.topology.homes import Homes, Homing

Certified = Callable[[str, str, tuple[str, str]], str | None]
"""Checks a caller's name, host, and (datacenter, rack) against its certificate. Returns what is wrong."""


@define(eq=False)
class Handshake:
    """What one node says and checks when a connection opens."""

    roster: Roster
    identity: Identity
    members: Members
    recognition: Recognition
    creation: Creation
    histories: Histories
    choices: Choices

    def claim(self, caller: Peer | None = None, *, callee: str | None = None) -> list[Any]:
        """The identity for a call to `callee`, or for the answer to a caller."""
        ids = self.identity
        expects = None if callee is None else self.recognition.expectation(callee)
        history = self.histories.own(caller, callee)
        return Claim(ids.run, ids.data, ids.founders, history, expects, self.choices.home).packed()

    def join(self, claim: Claim) -> None:
        """Take what another node of this cluster knows of its beginning."""
        self.creation.join(claim.founders)
        self.choices.hear(claim.home)

    # This node calls

    def hello(self, peer: Peer, report: Report) -> Hello:
        """Return the first frame for a peer."""
        settings, node = self.roster.settings, self.roster.node
        who = PROTOCOL, settings.cluster, settings.fingerprint, node.name, node.datacenter, node.rack
        member = encode_member(self.members.table.own)
        identity = self.claim(callee=peer.name)
        takeover = self._homing.number if self._homing.taken_from else 0
        return Hello(*who, member=member, identity=identity, takeover=takeover, **asdict(report))

    def why_not_welcome(self, peer: Peer, welcome: Welcome, claim: Claim) -> str | None:
        """Why the node that has accepted this one cannot be `peer`; None if it is."""
        if welcome.name != peer.name:
            peer.presence.handshake_failed(f"its address leads to {welcome.name}")
            return f"expected {peer.name} there, found {welcome.name}"
        if reason := why_too_old(welcome):  # it takes any newer caller
            self.recognition.refused(peer, Refuse(reason))
        elif reason := self.recognition.why_foreign(claim):
            self.recognition.met_foreign(peer, claim)
        elif self.histories.runs.was_given_up(peer.name, claim.history):
            peer.presence.handshake_failed(reason := GIVEN_UP)
        return reason

    def met(self, peer: Peer, claim: Claim) -> None:
        """Note the identity of a peer that accepted this node; drop connections of other processes with its
        name."""
        peer.identity.meet(claim.run, claim.data)
        if claim.history is not None:
            self.histories.hear(peer, claim.history)
        for acceptor in list(self.roster.acceptors):
            if acceptor.peer is peer and acceptor.run and claim.run and acceptor.run != claim.run:
                acceptor.pipe.close(f"another run of {peer.name} answers at its address")
        self.join(claim)

    def refused(self, peer: Peer | None, refusal: Refuse) -> None:
        """Note that a peer or a seed has refused this node."""
        self.choices.meet(refusal.reason)
        self.recognition.refused(peer, refusal)
        if refusal.reason == GIVEN_UP:  # or two such nodes would be a quorum
            self.histories.go_back()

    # A peer calls

    def why_refuse(self, caller: Hello | AskMembers, claim: Claim, certified: Certified) -> Refuse | None:
        """Why a caller is refused. If it is not, it is a member from now on."""
        members = self.members
        if isinstance(caller, AskMembers):
            packed = caller.members
        else:
            packed = [] if caller.member is None else [caller.member]
        if caller.cluster == self.roster.settings.cluster:
            self.choices.meet(caller.fingerprint)
        reason = members.admission.why_foreign(caller.protocol, caller.cluster, caller.fingerprint)
        if reason is None and isinstance(caller, Hello):
            reason = why_too_old(caller)
        if reason:
            return Refuse(reason)
        if (refusal := self.recognition.why_refuse(packed, claim)) is not None:
            return refusal
        if isinstance(caller, AskMembers):
            reason = self._why_not_it(None, ("", ""), packed, certified)
            reason = reason or members.admission.introduce(packed, asks=True)
        else:
            place = caller.datacenter, caller.rack
            reason = self._why_not_it(caller.name, place, packed, certified)
            reason = (
                reason
                or members.admission.introduce(packed)
                or members.admission.why_refuse(caller.name, *place)
            )
        return Refuse(reason) if reason else None

    def _why_not_it(
        self, name: str | None, place: tuple[str, str], members: list[bytes], certified: Certified
    ) -> str | None:
        """Why the caller's data does not match its certificate; None if it does."""
        claimed = [decode_member(packed) for packed in members]
        if not claimed:
            peer = self.roster.peers.get(name or "")
            return certified(name or "?", "" if peer is None else peer.node.host, place)
        if name not in (None, claimed[0].name):
            return f"you say that you are {name}, and that you are {claimed[0].name}"
        known = self.members.table.known
        # The known host counts, because a caller can claim to have moved to any address.
        reasons = (certified(one.name, known.get(one.name, one).host, one.place) for one in claimed)
        return next((reason for reason in reasons if reason is not None), None)

    def welcome(self, peer: Peer, claim: Claim) -> list[Any]:
        """Accept the identity of a caller, and return the one for the answer."""
        self.join(claim)
        if claim.history is not None:
            self.histories.hear(peer, claim.history)
        return self.claim(peer)

    def member_list(self) -> MemberList:
        """Return the answer to a node that asks this one as its seed."""
        return MemberList(
            self.identity.name, self.members.table.packed(), self.claim(), self.members.table.known_map.packed
        )

    # Takeovers of homes: a node must know of one before it sends any record

    @property
    def _homing(self) -> Homing:
        return self.members.cluster_map.homing or Homing(Homes())

    @property
    def takeover(self) -> tuple[list[bytes], bytes] | None:
        """As in `Welcome`."""
        table = self.members.table
        return (table.packed(), table.known_map.packed) if self._homing.taken_from else None

    def hear_takeover(self, welcome: Welcome) -> None:
        """Take the cluster map of a peer that has accepted this node. It may change the members."""
        if welcome.takeover is not None:
            members, cluster_map = welcome.takeover
            self.members.exchanges.hear(map(decode_member, members), cluster_map)

    def lacks_takeover(self, hello: Hello) -> bool:
        """Whether this node must call first. A HELLO has no room for a cluster map."""
        return hello.takeover > self._homing.number

    # Later changes

    @property
    def news(self) -> object:
        """The parts of the claim that peers must learn without a new connection, when they change."""
        disk = self.histories.runs.gave_up_ms, self.roster.own.data.is_other_disk
        return self.identity.founders, self.choices.home, disk

    def hear_news(self, acceptor: Acceptor, claim: Claim) -> None:
        """Process a peer's new founders, default home and history."""
        foreign = self.recognition.why_foreign(claim)
        if foreign is None:
            self.join(claim)
            if claim.history is not None:
                self.histories.hear(acceptor.peer, claim.history)
        else:
            acceptor.pipe.close(foreign)
