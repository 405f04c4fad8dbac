"""The map that one node knows (`topology/cluster_map.py`), and the ring that follows from it and the members.

Cluster maps travel and are stored with the members. A node takes a cluster map only when it knows all its
nodes, because a node that is no member owns nothing: that is how CLUSTER FORGET works on a planned ring.
"""

from collections.abc import Collection, Mapping

import msgspec
from attrs import define, evolve, field

from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.ring import nodes_of
from trio_dynomite.model import Node
from trio_dynomite.protocol.calls import Vote
from trio_dynomite.topology.changes import MapError
from trio_dynomite.topology.cluster_map import (
    OWNED,
    TARGET,
    ClusterMap,
    Layout,
    Share,
    decode_map,
    with_owner,
)
from trio_dynomite.topology.listed import renamed_places

NO_VOTE = Vote(b"", (0, 0), (0, 0), b"")
_decoder = msgspec.msgpack.Decoder(tuple[Vote, bool])


@define(eq=False)
class KnownMap:
    """The newest cluster map that a node has heard of."""

    me: str
    cluster_map: ClusterMap | None = None
    """None: tokens decide."""
    vote: Vote = NO_VOTE
    """The encoded cluster map, and this node's vote on its next epoch."""
    has_left: bool = False
    """This node was removed, so it does not ask for a share again."""
    listed: Collection[Node] = field(factory=tuple)
    """Without seeds, the nodes of the file. It may give the racks of the cluster map other names."""

    @property
    def packed(self) -> bytes:
        """The cluster map for a frame; empty without one."""
        return self.vote.cluster_map

    def take(self, packed: bytes, members: Mapping[str, Member], last_ring: Mapping[str, Node]) -> bool:
        """Use another node's cluster map if it is newer. Return whether it is.

        `last_ring` is what this node has served. The first map may have removed it while it was away."""
        if not packed or packed == self.packed:
            return False
        cluster_map, before = decode_map(packed), self.cluster_map
        if before is not None and not cluster_map.supersedes(before):
            return False
        if not all([share.name in members for share in cluster_map.shares]) or self.why_not(
            members[self.me], cluster_map
        ):
            return False
        if before is None:
            owners = {name for name, node in last_ring.items() if node.tokens}
            was_in = self.me in owners and any([share.name in owners for share in cluster_map.shares])
            was_in &= not cluster_map.may_lack_owners
        else:
            was_in = before.origin == cluster_map.origin and (
                self.has_left or before.share(self.me) is not None
            )
        self.has_left = was_in and cluster_map.share(self.me) is None
        self.cluster_map, self.vote = cluster_map, msgspec.structs.replace(NO_VOTE, cluster_map=packed)
        return True

    def why_not(self, member: Member, cluster_map: ClusterMap | None) -> str | None:
        """Why a member cannot run in the rack that it names: the rack of its share would lose a replica."""
        if cluster_map is not None and self.listed:
            try:
                renamed_places(cluster_map.shares, self.listed)
            except MapError as refusal:
                return str(refusal)
            return None
        share = cluster_map and cluster_map.share(member.name)
        if not share or share.place == member.place:
            return None
        return (
            f"the ring's plan has {member.name} in {'/'.join(share.place)}, and its file in"
            f" {member.datacenter}/{member.rack}: change the file back. To move the node, stop it, `remove`"
            " it, and start it without its directory"
        )

    def facts(self) -> dict[str, int]:
        """The epoch, and this node's number of slots now and after the moves."""
        cluster_map, slots, target = self.cluster_map, 0, 0
        if cluster_map is not None and (share := cluster_map.share(self.me)):
            rack = cluster_map.racks()[share.place]
            slots, target = (cluster_map.slot_counts(rack, layout)[self.me] for layout in (OWNED, TARGET))
        return {"version": cluster_map.epoch if cluster_map else 0, "slots": slots, "target_slots": target}

    def stored(self) -> bytes:
        """Encode everything for `recall`."""
        return b"" if self.vote == NO_VOTE else msgspec.msgpack.encode((self.vote, self.has_left))

    def recall(self, stored: bytes, *, is_own: bool) -> None:
        """Read what `stored` has returned, on this node or another."""
        if stored:
            vote, has_left = _decoder.decode(stored)
            self.cluster_map = decode_map(vote.cluster_map) if vote.cluster_map else None
            self.vote = vote if is_own else msgspec.structs.replace(NO_VOTE, cluster_map=vote.cluster_map)
            self.has_left = has_left and is_own

    def absent(self, members: Mapping[str, Member]) -> set[str]:
        """The nodes of the cluster map that were forgotten."""
        present = {one.name for one in members.values() if _is_member(one)}
        return {one.name for one in (self.cluster_map.shares if self.cluster_map else ())} - present

    def nodes(self, members: Mapping[str, Member], layout: Layout = OWNED) -> list[Node]:
        """The nodes of the ring, with their tokens. The rack of a share overrides an announced one."""
        if self.cluster_map is None:
            return with_owner(nodes_of(members.values()))
        places = renamed_places(self.cluster_map.shares, self.listed)
        shares = {
            one.name: msgspec.structs.replace(one, place=places[one.place]) for one in self.cluster_map.shares
        }
        present = [members[name] for name in sorted(members) if _is_member(members[name])]
        return with_owner([_placed(member.node, shares.get(member.name), layout) for member in present])

    def forgotten(self, members: Mapping[str, Member]) -> list[Member]:
        """The members that the cluster map forgets."""
        named = self.cluster_map.forgotten if self.cluster_map else ()
        found = [(members[name], incarnation) for name, incarnation in named if name in members]
        return [evolve(one, incarnation=incarnation, status=Status.FORGOTTEN) for one, incarnation in found]


def _placed(node: Node, share: Share | None, layout: Layout) -> Node:
    if share is None:
        return evolve(node, tokens=())
    return evolve(node, datacenter=share.place[0], rack=share.place[1], tokens=layout(share))


def _is_member(member: Member) -> bool:
    return member.status is not Status.FORGOTTEN
