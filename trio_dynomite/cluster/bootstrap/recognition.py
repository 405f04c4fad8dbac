"""Whether another node is of this cluster, and is the node whose name it has (`cluster/identity.py`).

* A node without founders joins a cluster and merges its data.
* Clusters without a common founder refuse each other, unless no node's data outlives it: then every restart
  forgets the founders.
* Data that an operator has given up is refused (`recovery/runs.py`).
* Where the founders cannot decide, a caller is **familiar** if this node knows it at its address, or if it
  is or knows this node's seeds (`map/same_cluster.py`).
* If two processes use one name, the connected one stays, provided that it answers a ping sent after the other
  has connected. The other one ends with an error, unless it may remember another cluster: then it is only
  refused.
"""

from collections.abc import Callable, Iterator, Sequence

from attrs import define

from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.map.same_cluster import expectation, find_namesake, is_alike
from trio_dynomite.cluster.map.seeds import address_of
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import decode_member
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol.messages import TAKEN, Claim, Expectation, Refuse

GIVEN_UP = (
    "its data is from before `accept-loss`, `remove --force`, or a restore of most replicas: move the"
    " directory away and start the node empty. You can `import` keys from that directory"
)
_FOREIGN_S = 15.0
"""A refused node that has not called for this time has stopped. It asks its seeds every 5 s."""
_UNMET = "this node has yet to meet its own cluster"
_AFTER_EDIT = "after an edit of [[nodes]], that ends by itself when it reaches a node of its list"


@define(eq=False)
class Recognition:
    """One node's checks of others, and their refusals of it."""

    roster: Roster
    identity: Identity
    members: Members
    sources: Sources
    runs: Runs
    on_taken: Callable[[str], None] = lambda reason: None
    """Called when another node with this name is running."""
    is_taken: bool = False
    """`on_taken` was called."""
    _foreign: tuple[str, str, float] | None = None
    """The last caller of another cluster, why it was refused, and when. With seeds, it may be no peer."""

    def expectation(self, callee: str) -> Expectation:
        """Describe this node's cluster for a call, so that the callee can recognise it."""
        away = (peer.node for peer in self.roster.peers.values() if not peer.is_up)
        return expectation(callee, self.members.discovery.seeds.all, away, self._running())

    def _running(self) -> Iterator[Node]:
        return (peer.node for peer in self.roster.peers.values() if peer.is_up)

    def why_refuse(self, members: Sequence[bytes], claim: Claim) -> Refuse | None:
        """Why the caller cannot be the first of `members`; None if it can."""
        if not members:
            return None
        member = decode_member(members[0])
        name, address, seeds = member.name, address_of(member), self.members.discovery.seeds
        peer = self.roster.peers.get(name)
        is_expected = peer is not None and address_of(peer.node) == address
        is_familiar, namesake = is_expected or address in seeds.others, None
        if not is_familiar and claim.expects is not None:
            namesake = find_namesake(claim.expects, self._running())
            is_familiar = namesake is None and is_alike(claim.expects, self.roster.node.name, seeds.others)
        if self.why_foreign(claim, is_familiar=is_familiar):
            self.members.founding.leave_if_unused()
        foreign = self.why_foreign(claim, is_familiar=is_familiar)
        if foreign is not None:
            self._foreign = name, foreign, self.roster.turn.mono_s
            return Refuse(foreign)
        if self.runs.was_given_up(name, claim.history):
            return Refuse(GIVEN_UP)
        if not is_familiar and (reason := self._why_unfamiliar(name, peer, claim, namesake)):
            return Refuse(reason)
        refusal = self._why_second(name, peer, claim.run, is_expected=is_expected)
        if refusal is not None and not (is_familiar or self._is_ours(claim)):
            return Refuse(f"another {name!r} runs in this node's cluster, which may not be yours")
        return refusal

    def _is_ours(self, claim: Claim) -> bool:
        """Whether an unfamiliar caller is of this cluster: by its id, or since only its file names one."""
        remembers_cluster = self.members.table.has_seeds and claim.expects is not None and claim.expects.peers
        return bool(claim.founders & self.identity.founders) or not remembers_cluster

    def _why_unfamiliar(self, name: str, peer: Peer | None, claim: Claim, namesake: str | None) -> str:
        """Why such a caller may be of another cluster, if no two ids can show that."""
        members, own_name = self.members, self.roster.node.name
        if (claim.founders and self.identity.founders) or not (claim.founders or members.table.has_seeds):
            return ""
        callee = None if claim.expects is None else claim.expects.name  # CLUSTER MEET takes any node
        if callee and callee != own_name:
            return f"this is {own_name!r}, not {callee!r}, and it knows no {name!r} at your address"
        if namesake:
            return f"your cluster and this node's each have a {namesake!r}: they are two"
        if not claim.founders:
            return ""
        if peer is not None or name == own_name:
            return f"{_UNMET}, in which {name!r} is at another address"
        # Only the caller has an id. It may have a seed that has left, at this address.
        seeds = members.discovery.seeds
        is_lone = seeds.name_no_other and (callee is None or not seeds.are_unknown)
        is_meant = members.table.has_seeds and (bool(callee) or is_lone)
        if seeds.are_connected and (is_meant or callee is None):
            return ""
        if is_meant and members.discovery.admit_stranger():
            return ""
        # It must not begin like `unknown_peer`: the caller would take this node for a former owner.
        todo = "give it cluster.seeds that run" if members.table.has_seeds else _AFTER_EDIT
        return f"{_UNMET}, and knows no {name!r}: {todo}"

    def why_foreign(self, claim: Claim, *, is_familiar: bool = True) -> str | None:
        """Why a node belongs to another cluster of the same name; None if it does not."""
        if not claim.founders or not self.identity.founders or claim.founders & self.identity.founders:
            return None
        if is_familiar and not self.identity.durable_nodes:
            return None
        if claim.data in self.identity.founders or self.identity.data in claim.founders:
            return None  # one of the two has yet to hear that the cluster was created anew
        return _two(self.roster.settings.cluster, min(claim.founders), self.identity.cluster)

    def _why_second(self, name: str, peer: Peer | None, run: int, *, is_expected: bool) -> Refuse | None:
        """Why another process is the node `name`; None if this one can be."""
        if not run:
            return None
        if name == self.roster.node.name and run != self.identity.run:
            node = self.roster.node
            return _taken(
                name, node.host, node.peer_port, is_sure=self.roster.own.state is not NodeState.STANDBY
            )
        if peer is None or not peer.is_up or peer.identity.run in (0, run):
            return None
        if peer.link is None or not peer.is_open:
            if is_expected:
                return None  # no other process can have that address
            peer.use()
            return _taken(name, peer.node.host, peer.node.peer_port, is_sure=False)
        if peer.identity.meet_rival(run, self.roster.turn.mono_s):
            peer.link.ping()
        is_alive = (
            peer.lease.leased_s >= peer.identity.rival_s and peer.reported.state is not NodeState.STANDBY
        )
        return _taken(name, peer.node.host, peer.node.peer_port, is_sure=is_alive)

    def refused(self, peer: Peer | None, refusal: Refuse) -> None:
        """Handle a refusal by a peer or a seed."""
        reason = refusal.reason
        self.members.discovery.drop_default_token(reason)
        if peer is not None:
            peer.presence.handshake_refused()
            if peer.identity.refuse(reason):
                self.roster.log("peer.refuses", peer=peer.name, reason=reason)
            if self.members.admission.is_unknown_to(peer):
                self.members.admission.note_unknown_to(peer)
                self.sources.note_possible_owner(peer.name)
        is_welcome = any(other.is_up for other in self.roster.peers.values())
        if refusal.code == TAKEN and not is_welcome and not self.is_taken:
            self.is_taken = True
            self.on_taken(reason)

    def met_foreign(self, peer: Peer, claim: Claim) -> None:
        """Note a peer of another cluster that has accepted this node, as nodes without data do."""
        self.refused(
            peer, Refuse(_two(self.roster.settings.cluster, self.identity.cluster, min(claim.founders)))
        )

    def unproven(self, peer: Peer, reason: str) -> None:
        """Handle a peer with another secret or authority. That counts as a refusal, whichever is wrong."""
        if peer.identity.refuse(reason):
            self.roster.log("peer.unproven", peer=peer.name, reason=reason)

    @property
    def is_refused(self) -> bool:
        """Whether peers refuse this node and none accepts it."""
        peers = self.roster.peers.values()
        return any(peer.identity.refusal for peer in peers) and not any(peer.is_up for peer in peers)

    def refusals(self) -> dict[str, str]:
        """The nodes that run, but refuse this node or are of another cluster, with the reasons."""
        peers, admission = self.roster.peers, self.members.admission
        found = {
            name: f"{name} says: {peer.identity.refusal}"
            for name, peer in peers.items()
            if peer.identity.refusal and not (admission.is_unknown_to(peer) and admission.is_down(peer))
        }
        if self._foreign is not None:
            name, reason, called_s = self._foreign
            if name not in peers and self.roster.turn.mono_s - called_s < _FOREIGN_S:
                found[name] = f"{self.roster.node.name} says: {reason}"
        return {name: reason for name, reason in found.items() if name not in peers or not peers[name].is_up}


def _two(name: str, yours: int, own: int) -> str:
    return f"your cluster {name!r} is {yours:016x}, this node's is {own:016x}: they are two"


def _taken(name: str, host: str, port: int, *, is_sure: bool) -> Refuse:
    where = f"another node {name!r} is connected, from {host} port {port}"
    if not is_sure:
        return Refuse(f"{where}; call again when it has ended")
    return Refuse(f"{where}, and runs: stop it first, or give this one a name of its own", TAKEN)
