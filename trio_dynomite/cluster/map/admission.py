"""Who may be a member. `bootstrap/recognition.py` has checked before that a caller is of this cluster.

1. A member has this node's protocol, cluster name and partitioner.
2. Without seeds, no caller adds itself.
3. No two members have the same name or id. In epoch 0, no two in a rack have the same token.
4. After epoch 0, a member stays in the rack of its share.
5. Only a member that is down is forgotten, and it returns only with a higher incarnation.
6. A member that refuses this node as unknown runs, although no link to it opens.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from attrs import define, evolve, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.map.seeds import address_of
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import Member, Status, decode_member, encode_member
from trio_dynomite.membership.ring import why_not_beside
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.calls import (
    Forgetting,
    MembersChanged,
)
from trio_dynomite.protocol.frames import PROTOCOL

if TYPE_CHECKING:
    from trio_dynomite.cluster.map.exchanges import Exchanges
    from trio_dynomite.cluster.map.founding import Founding
    from trio_dynomite.cluster.map.stored import StoredMembers
    from trio_dynomite.cluster.map.table import MemberTable

_RUNS_S = 15.0
"""For so long, a refusal shows that a peer runs. It is called more often, and its machine may fall silent."""


def unknown_peer(name: str) -> str:
    """How the refusal of a node that is no member begins. Callers of 0.5.0 test these words."""
    return f"no peer {name!r} is known here"


@define(eq=False)
class Admission:
    """One node's checks of its callers."""

    roster: Roster
    table: MemberTable
    founding: Founding
    stored: StoredMembers
    exchanges: Exchanges
    sources: Sources
    _refused_s: dict[str, float] = field(factory=dict)
    """When each peer last refused this node as unknown."""

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen(Forgetting, self._on_forgetting)

    def why_foreign(
        self, protocol: int, cluster: str, fingerprint: str, *, is_proxy: bool = False
    ) -> str | None:
        """Why a caller belongs to another cluster; None if it does not."""
        settings = self.roster.settings
        if protocol != PROTOCOL:
            return f"you speak peer protocol {protocol}, this node {PROTOCOL}"
        if cluster != settings.cluster:
            return f"you are of cluster {cluster!r}, this node of {settings.cluster!r}"
        is_told_primaries = is_proxy or self.table.known_map.is_voted
        accepted = settings.fingerprints.values() if is_told_primaries else [settings.fingerprint]
        if fingerprint not in accepted:
            return (
                f"your partitioner is {fingerprint}, this node's {settings.fingerprint}: copy these settings"
                " from the cluster's file"
            )
        return None

    def why_refuse(self, name: str, datacenter: str, rack: str) -> str | None:
        """Why a HELLO does not match a known peer; None if it does."""
        peer = self.roster.peers.get(name)
        if peer is None:
            return unknown_peer(name)
        node = peer.node
        if node.place != (datacenter, rack):
            return f"{name!r} is in {node.datacenter}/{node.rack} here, you say {datacenter}/{rack}"
        return None

    def introduce(self, members: Iterable[bytes], *, asks: bool = False) -> str | None:
        """Add the members that a caller sends about itself. Returns why one cannot be a member, or None.

        With `asks`, a forgotten member is accepted: the answer informs it, so that it can refute that."""
        table = self.table
        for packed in members:
            member = decode_member(packed)
            reason = self._why_not(member) or (None if asks else self._why_gone(member))
            if reason is not None:
                return reason
            if table.has_seeds and member.name != table.own.name:
                if asks and member.tokens and member.state is NodeState.NORMAL:
                    self.founding.withhold_if_unused()
                self.exchanges.hear_from(member)
            elif not table.has_seeds and member.is_durable not in (None, table.known[member.name].is_durable):
                table.note_durability([member])
                self.stored.keep()
        return None

    def _why_not(self, member: Member) -> str | None:
        table, known_map = self.table, self.table.known_map
        if member.name == table.own.name:
            is_us = member.incarnation == table.own.incarnation
            return None if is_us else f"{member.name!r} is the name of this node"
        known = table.known.get(member.name)
        if known is None:
            if not table.has_seeds:
                return f"{unknown_peer(member.name)}, and cluster.seeds is not given"
            placed = evolve(member, tokens=(), pending=()) if known_map.is_voted else member
            return why_not_beside(placed, table.known.values(), table.ring_size)
        peer = self.roster.peers.get(member.name)
        if (
            table.has_seeds
            and peer is not None
            and peer.is_open
            and address_of(peer.node) != address_of(member)
        ):
            return f"there is a {member.name!r} already, at {peer.node.host} port {peer.node.peer_port}"
        return known_map.why_not(member, known_map.cluster_map) if known_map.is_voted else None

    def _why_gone(self, member: Member) -> str | None:
        known = self.table.known.get(member.name)
        if known is None or known.status is not Status.FORGOTTEN or member.incarnation > known.incarnation:
            return None
        return f"{member.name!r} was forgotten"

    def is_unknown_to(self, peer: Peer) -> bool:
        """Whether a peer runs with `[[nodes]]` that lack this node."""
        return peer.identity.refusal.startswith(unknown_peer(self.table.own.name))

    def note_unknown_to(self, peer: Peer) -> None:
        """Note that a peer has just refused this node as unknown."""
        self._refused_s[peer.name] = self.roster.turn.mono_s

    def unaware(self) -> list[str]:
        """The peers that run, and only refuse this node because they do not know it yet."""
        peers, since_s = self.roster.peers, self.roster.turn.mono_s - _RUNS_S
        recent = [name for name, when_s in self._refused_s.items() if when_s > since_s and name in peers]
        return sorted([name for name in recent if self.is_unknown_to(peers[name])])

    def is_down(self, peer: Peer) -> bool:
        """Whether a peer shows no sign of life, not even by rule 6."""
        return peer.is_down and peer.name not in self.unaware()

    def is_displaced(self, peer: Peer) -> bool:
        """Whether another node has the peer's last known address now."""
        others = [other.node for other in self.roster.awake if other.is_open and other is not peer]
        present = [self.roster.node, *others]
        return self.table.has_seeds and address_of(peer.node) in map(address_of, present)

    # Forgetting

    def why_keep(self, name: str) -> str | None:
        """Why a member cannot be forgotten now; None if it can."""
        peer = self.roster.peers.get(name)
        if peer is not None:
            peer.use()  # if it sleeps, a call shows sooner than gossip whether it runs
        is_down = peer is None or self.is_down(peer)
        return None if is_down else f"{name} is not known to be down: stop it first"

    def forget(self, name: str, then: Callable[[str | None], None] = lambda refusal: None) -> None:
        """Remove a member that is down from the ring for good.

        `then` gets None when the peers that are up know that, since this node may be killed at any time."""
        if (refusal := self.why_keep(name)) is not None:
            then(refusal)
            return
        gone = evolve(self.table.known[name], status=Status.FORGOTTEN)
        self.give_up(name)
        self.exchanges.hear([gone])
        self.roster.broadcasts.send_all(MembersChanged([encode_member(gone)]), lambda _: then(None))

    def give_up(self, name: str) -> None:
        """Let all running nodes do without the slots that only this member has."""
        self._on_forgetting(call := Forgetting(name))
        self.roster.broadcasts.tell_all(call, but=name)

    def _on_forgetting(self, call: Forgetting) -> int:
        running = [
            peer.name for peer in self.roster.peers.values() if peer.is_up and peer.name != call.member
        ]
        self.sources.give_up(call.member, [self.table.own.name, *running], self.roster.own.ring)
        return 1
