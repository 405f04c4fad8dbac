"""Exchange the members and the cluster map with peers, so that all nodes converge.

Nodes compare them whenever they connect, and every few seconds with a random peer. Changes go to connected
peers immediately.

1. Of two versions of a member, the one with the higher precedence wins (`membership/member.py`). Of two
   cluster maps, the one that supersedes the other does.
2. News of other members and of the cluster map is stored before it is passed on.
3. Only a node itself raises its incarnation. It does so to refute a wrong entry, so a running node is never
   forgotten.
"""

from collections.abc import Iterable, Mapping
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define, evolve

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.map.seeds import address_of
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import Member, Status, decode_member, encode_member
from trio_dynomite.membership.ring import is_on_ring
from trio_dynomite.protocol.calls import (
    ExchangeMembers,
    KnownMembers,
    MapChanged,
    MembersChanged,
)

if TYPE_CHECKING:
    from trio_dynomite.cluster.map.founding import Founding
    from trio_dynomite.cluster.map.stored import StoredMembers
    from trio_dynomite.cluster.map.table import MemberTable
    from trio_dynomite.cluster.recovery.data_ring import DataRing
    from trio_dynomite.model import Node

EXCHANGE_S = 2.0
"""Between two exchanges with a random peer."""
_REFUTE_S = 0.2
"""Between two refutations. Two processes with one name would otherwise flood the cluster with them."""


@define(eq=False)
class Exchanges:
    """Sends one node's table, and merges those of its peers into it."""

    roster: Roster
    table: MemberTable
    founding: Founding
    stored: StoredMembers
    horizons: Horizons
    data_ring: DataRing
    _exchanged_s: float = 0.0
    _refuted_s: float = -inf

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen(MapChanged, self._on_map)
        self.roster.broadcasts.listen(ExchangeMembers, self._on_all)
        self.roster.broadcasts.listen(MembersChanged, self._on_news)

    def tick(self) -> None:
        """Drop nodes that have left and stopped, and exchange members with a random peer when due."""
        table = self.table
        now = self.roster.turn.mono_s
        if not table.has_seeds and table.has_stopped_leaver:
            table.use_ring(list(table.known.values()))
            self.stored.keep()
        if now - self._exchanged_s >= EXCHANGE_S:
            self._exchanged_s = now
            if peers := [peer for peer in self.roster.awake if self._may_differ(peer)]:
                self.exchange(peers[int(self.roster.keyspace.rng.random() * len(peers))])

    # Sending

    def exchange(self, peer: Peer) -> None:
        """Compare members with a peer, and exchange them if they differ."""
        if self._may_differ(peer):
            self._send(peer, [])

    def _may_differ(self, peer: Peer) -> bool:
        """Whether a connected peer may know more. Without seeds, the ring is all there is to epoch 0."""
        table = self.table
        return peer.is_open and (
            table.has_seeds or table.known_map.is_voted or not peer.reported.has_same_ring
        )

    def ring_differs(self, peer: Peer) -> None:
        """Exchange members with a peer whose ring has changed and differs from this node's."""
        if not peer.reported.has_same_ring:
            self.exchange(peer)

    def _send(self, peer: Peer, members: list[bytes]) -> None:
        table = self.table

        def answered(answer: Any) -> None:
            if not isinstance(answer, KnownMembers):
                return  # the link has ended
            told = list(map(decode_member, answer.members))
            self.hear(told, answer.cluster_map)
            self.find_own_place(peer.name, told)
            if not members and answer.digest != table.digest and peer.is_open and (own := table.packed()):
                self._send(peer, own)

        cluster_map = table.known_map.packed if members else b""
        digest = 0 if table.may_be_owner else table.digest  # the digest does not cover tokens
        self.roster.broadcasts.send(peer, ExchangeMembers(digest, members, cluster_map), answered)

    def publish(self, news: list[Member]) -> None:
        """Store entries that this node has changed, use them, and send them to its peers."""
        self.stored.keep()
        self.table.update_ring()
        if news:
            self._spread(news)

    def _spread(self, news: Iterable[Member]) -> None:
        members = [encode_member(self.table.with_state(member)) for member in news]
        for peer in list(self.roster.awake):
            if peer.is_open:
                self.roster.broadcasts.send(peer, MembersChanged(members))

    def _spread_map(self) -> None:
        def answered(peer: Peer, has_it: Any) -> None:
            if has_it is False:
                self.exchange(peer)

        for peer in list(self.roster.awake):
            if peer.is_open:
                self.roster.broadcasts.send(
                    peer, MapChanged(self.table.known_map.packed), partial(answered, peer)
                )

    # Receiving

    def _on_all(self, theirs: ExchangeMembers) -> KnownMembers:
        table = self.table
        self.hear(map(decode_member, theirs.members), theirs.cluster_map)
        if theirs.digest == table.digest:
            return KnownMembers(table.digest, [])
        return KnownMembers(table.digest, table.packed(), table.known_map.packed)

    def _on_map(self, news: MapChanged) -> bool:
        self.hear([], news.cluster_map)
        return self.table.known_map.packed == news.cluster_map

    def _on_news(self, news: MembersChanged) -> int:
        self.hear(map(decode_member, news.members))
        return 1

    def hear(self, members: Iterable[Member], cluster_map: bytes = b"") -> None:
        """Merge members that another node has sent, and its map."""
        table = self.table
        members = list(members)
        if not table.has_seeds:
            self._hear_ring([one for one in members if one.status is not Status.FORGOTTEN], cluster_map)
            return
        news = [member for member in members if member.name != table.own.name and self._is_news(member)]
        newcomers = [member.name for member in news if member.name not in table.known]
        for member in news:
            table.put(member)
        is_new_map = table.known_map.take(cluster_map, table.known, self._served_ring())
        if self.founding.settle_tokens(members):
            news.append(table.own)
        for member in members:
            if member.name == table.own.name and not table.may_be_owner:
                self._hear_of_us(member)
        if news or is_new_map:
            self.stored.keep()
            table.update_ring()
            if newcomers:
                was_alone = table.known.keys() <= {table.own.name, *newcomers}
                self.horizons.note_newcomers(
                    newcomers, was_alone=was_alone, may_have_known=table.old.lacks_members
                )
        if news:  # as they are now, or two nodes would keep sending each other a dropped guess
            self._spread([table.known[member.name] for member in news])
        if is_new_map:
            self.roster.log("plan.adopted", **table.known_map.facts())
            self._spread_map()
            self.hear(table.known_map.forgotten(table.known))

    def hear_from(self, caller: Member) -> None:
        """Merge a caller's own entry. One without an incarnation has no other way to announce a move."""
        known = self.table.known.get(caller.name)
        if known is not None and not known.incarnation and address_of(known) != address_of(caller):
            self.table.put(evolve(known, host=caller.host, peer_port=caller.peer_port))
            self.publish([])
        self.hear([caller])

    def _served_ring(self) -> Mapping[str, Node]:
        """The ring of the last run, or else of this one, without the peers that only its file has named."""
        ring, peers = self.data_ring.ring, self.roster.peers
        if self.data_ring.previous_nodes or ring is None:
            return self.data_ring.previous_nodes
        return {
            name: node
            for name, node in ring.nodes.items()
            if name not in peers or peers[name].sync.was_synced
        }

    def _hear_ring(self, members: list[Member], cluster_map: bytes) -> None:
        """Without seeds, take a newer map. A node that has no ring yet also takes that of the members."""
        table = self.table
        is_new_map = table.known_map.take(cluster_map, {one.name: one for one in members} | table.known, {})
        if is_new_map or (members and not cluster_map and table.has_only_file and table.fits_file(members)):
            table.use_ring(members)
            self.stored.keep()
        if is_new_map:
            self.roster.log("plan.adopted", **table.known_map.facts())
            self._spread_map()

    def find_own_place(self, name: str, told: list[Member]) -> str | None:
        """Decide from all members that node `name` knows whether this node is new.

        Return why it cannot join, if its configured tokens are taken."""
        by_name = {member.name: member for member in told}
        us, teller = by_name.get(self.table.own.name), by_name.get(name)
        if not self.table.may_be_owner or us is None or teller is None:
            return None
        if self.roster.settings.has_tokens and (reason := self.founding.why_taken()):
            return reason
        if self.founding.find_out(us, teller):
            self.publish([self.table.own])
        return None

    def _is_news(self, member: Member) -> bool:
        known = self.table.known.get(member.name)
        if (
            known is not None
            and member.precedence <= known.precedence
            and not self.founding.corrects(member, known)
        ):
            return False
        if member.status is Status.FORGOTTEN and self._will_refute(member):
            return False
        return is_on_ring(member, self.table.ring_size)

    def _will_refute(self, member: Member) -> bool:
        """Whether a member that should be forgotten is connected; it is informed, and refutes that."""
        peer = self.roster.peers.get(member.name)
        if peer is None or not peer.is_open:
            return False
        self.roster.broadcasts.send(peer, MembersChanged([encode_member(member)]))
        return True

    def _hear_of_us(self, member: Member) -> None:
        """Refute a wrong entry about this node with a higher incarnation."""
        table = self.table
        is_worse = member.incarnation == table.own.incarnation and member.status is not table.own.status
        is_due = self.roster.turn.mono_s - self._refuted_s >= _REFUTE_S  # or the next exchange repeats it
        if (member.incarnation > table.own.incarnation or is_worse) and is_due:
            self._refuted_s = self.roster.turn.mono_s
            self.roster.log("member.contradicted", told=member.status.name)
            table.announce(table.own.tokens, member.incarnation)
            self.roster.neighbours.call_all()
            self._spread([table.own])
