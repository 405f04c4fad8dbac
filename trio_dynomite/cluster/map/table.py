"""The members that one node knows, and the ring that follows from them.

1. The ring follows from the cluster map (`known_map.py`). Epoch 0 has the tokens of the entries
   (`founding.py`), and later epochs ignore them.
2. Only `update_ring` hands a ring to the coordinator.
3. Without seeds, the members are the nodes of the file, and those of the ring that the file lacks. Epoch 0
   is the ring that the node's data has, or else that of a peer with data, or else the file's.

The table neither stores nor sends anything.
"""

from collections.abc import Callable, Collection, Iterable
from typing import TYPE_CHECKING

import xxhash
from attrs import define, evolve, field

from trio_dynomite.cluster.legacy import OldData
from trio_dynomite.cluster.map.known_map import KnownMap, epoch_zero
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.config.kinds import PRIMARIES
from trio_dynomite.membership.member import Member, Status, after, encode_member
from trio_dynomite.membership.ring import as_owner, is_on_ring, nodes_of
from trio_dynomite.model import Node, NodeState
from trio_dynomite.topology.cluster_map import ClusterMap, with_owner
from trio_dynomite.topology.listed import digest_of, renamed_places

if TYPE_CHECKING:
    from trio_dynomite.cluster.recovery.data_ring import DataRing


@define(eq=False)
class MemberTable:
    """All members that one node knows, including itself."""

    roster: Roster
    data_ring: DataRing
    known: dict[str, Member]
    adopt: Callable[[list[Node]], None] = field(init=False)
    """Called with the new nodes when the ring must be rebuilt."""
    on_map: Callable[[], None] = field(init=False)
    """Called after that, and after any other change of the members or the cluster map."""
    known_map: KnownMap = field(init=False)
    listed: dict[str, Node] = field(init=False)
    """The nodes of its file."""
    deleting_list: int = 0
    """The digest of an edited list that lacks this node. It agrees to that one, but runs on with `listed`."""
    has_seeds: bool = False
    """Nodes can join. Otherwise, the configuration lists all members."""
    is_introduced: bool = True
    """The members are known, or there is no other node, so this node can begin to serve."""
    old: OldData = field(factory=OldData)
    """What stands for the members in data that has none."""
    _digest: tuple[bytes, int] | None = None
    """The last digest, after the cluster map that it covers."""
    _incarnation: int = 0
    """The lowest with which this run announces itself."""

    def __attrs_post_init__(self) -> None:
        self.listed = {name: member.node for name, member in self.known.items()}
        zero = self._epoch_zero(self.roster.own.ring.nodes.values())
        self.known_map = KnownMap(self.roster.node.name, zero, listed=self.listed.values())

    def _epoch_zero(self, nodes: Iterable[Node]) -> ClusterMap:
        settings = self.roster.settings
        spreads = settings.spreads if settings.is_proxy else PRIMARIES[settings.primaries]
        return epoch_zero(nodes, self.roster.own.ring.partitioner, spreads=spreads)

    def allow_joins(self) -> None:
        """Let seeds give the members, and not the file.

        A file without tokens divides a rack evenly without seeds, and gives it to its first node with them.
        So such a node does not know its tokens yet, and has no incarnation until it does."""
        self.has_seeds, self.is_introduced = True, False
        self._incarnation = self.own.incarnation
        self.known_map.listed = ()
        if self.roster.settings.without_seeds:
            self.put(evolve(self.own, incarnation=0))

    @property
    def own(self) -> Member:
        """This node's own entry."""
        return self.known[self.roster.node.name]

    def put(self, member: Member) -> None:
        """Add or replace an entry. The ring follows with `update_ring`."""
        self.known[member.name], self._digest = member, None

    def announce(self, tokens: tuple[int, ...], above: int = 0) -> None:
        """Make a new version of this node's entry."""
        incarnation = max(self._incarnation, after(max(self.own.incarnation, above)))
        self.put(evolve(self.own, tokens=tokens, incarnation=incarnation))

    @property
    def may_be_owner(self) -> bool:
        """Whether this node has yet to find out if it is new."""
        return bool(self.own.pending) and not self.own.incarnation

    def unheard(self) -> list[Member]:
        """The members that may yet turn out to be owners, as they are then."""
        return [as_owner(one) for one in self.known.values() if one.pending and not one.incarnation]

    @property
    def ring_size(self) -> int:
        """The number of positions on the ring."""
        return self.roster.own.ring.partitioner.ring_size

    def state_of(self, member: Member) -> NodeState:
        """A member's state: as it reported to this node, or as others say."""
        peer = self.roster.peers.get(member.name)
        return member.state if peer is None or not peer.is_up else peer.reported.state

    @property
    def does_any_serve(self) -> bool:
        """Whether any member is known to serve."""
        return any([self.state_of(member) is NodeState.NORMAL for member in self.known.values()])

    def with_state(self, member: Member) -> Member:
        """A member with its latest known state."""
        if member.name == self.own.name:
            return evolve(member, state=self.roster.own.state)
        return evolve(member, state=self.state_of(member))

    def packed(self) -> list[bytes]:
        """All members, encoded for a frame. A file that may have been edited is no ring for others."""
        if not self.has_seeds and self.has_only_file:
            return []
        return [encode_member(self.with_state(member)) for member in self.known.values()]

    @property
    def digest(self) -> int:
        """A hash that is equal on nodes that know the same members and the same map."""
        if self._digest is None or self._digest[0] != self.known_map.packed:
            members = sorted([(member.name, *member.precedence) for member in self.known.values()])
            if not self.has_seeds:  # the files differ during an edit
                members = [("", 0 if self.known_map.is_voted else self.roster.own.ring.digest, 0)]
            # These can become owners without a new version.
            unsure = sorted([one.name for one in self.known.values() if one.pending and not one.incarnation])
            text = repr(members) + "".join(unsure)
            self._digest = (
                self.known_map.packed,
                int(xxhash.xxh3_64_intdigest(text.encode() + self.known_map.packed)),
            )
        return self._digest[1]

    def update_ring(self) -> None:
        """Rebuild the ring if its nodes have changed."""
        unheard = [one for one in self.unheard() if one.name == self.own.name or not self.is_introduced]
        known = (
            self.known
            if self.data_ring.ring and not self.roster.has_served
            else self.known | {one.name: one for one in unheard}
        )
        if not self.known_map.is_voted:
            self.known_map.describe(self._epoch_zero(with_owner(nodes_of(known.values()))))
        nodes, settings = self.known_map.nodes(known), self.roster.settings
        spread, settings.spreads = settings.spreads, self.known_map.cluster_map.spreads
        if spread != settings.spreads or {node.name: node for node in nodes} != dict(
            self.roster.own.ring.nodes
        ):
            self.adopt(nodes)
            self._digest = None
        self.on_map()

    def use_primaries(self, primaries: str) -> None:
        """Take another value of `cluster.primaries`, before this node serves."""
        if primaries != self.roster.settings.primaries:
            self.roster.settings.primaries = primaries
            self.update_ring()

    def follow_view(self, packed: bytes) -> None:
        """On a proxy, take the cluster map of a node whose ring it has adopted."""
        self.known_map.describe(self._epoch_zero(self.roster.own.ring.nodes.values()))
        self.known_map.unpack(packed)
        self.on_map()

    # Without seeds

    def why_not_relist(self, nodes: Collection[Node]) -> str:
        """Why an edited list needs a restart; "" if it only adds and deletes nodes, or changes tokens."""
        for node in nodes:
            before = self.known[node.name].node if node.name in self.known else node
            if evolve(before, tokens=node.tokens) != node:
                return f"it changes the rack, host or ports of {node.name}"
        return ""

    def relist(self, nodes: Collection[Node]) -> None:
        """Take an edited list with this node, as a restart would. It changes no owner of a known ring."""
        is_ring = self.has_only_file
        self.listed = {node.name: node for node in nodes}
        self.known_map.listed = self.listed.values()
        for name in self.known.keys() - self.listed.keys():
            if is_ring or not (self.known_map.is_voted or self.known[name].tokens):
                del self.known[name]
        for node in nodes:
            member = self.known.get(node.name) or Member.of(evolve(node, tokens=()), 0)
            self.put(evolve(member, tokens=node.tokens) if is_ring else member)
        self.update_ring()

    def use_ring(self, members: list[Member]) -> None:
        """Without seeds, take the nodes and tokens of the cluster map. In epoch 0, `members` give them.

        A deleted node that has left stays a member until it is down, so that it can forward requests."""
        cluster_map = self.known_map.cluster_map
        if not self.known_map.is_voted:
            cluster_map = self._epoch_zero([one.node for one in members])
            if not cluster_map.shares:
                return
        places = renamed_places(cluster_map.shares, self.listed.values())
        shares = {share.name: share for share in cluster_map.shares}
        for name, member in ({one.name: one for one in members} | self.known).items():
            if share := shares.get(name):
                datacenter, rack = places[share.place]
                self.put(evolve(member, datacenter=datacenter, rack=rack, tokens=share.tokens))
            elif name in self.listed or self._may_forward(member):
                self.put(evolve(member, tokens=()))
            else:
                self.known.pop(name, None)
        self.update_ring()

    def _may_forward(self, member: Member) -> bool:
        """Whether a node that has left may still run. After a restart, this node has yet to call it."""
        if member.name in self.roster.peers:
            return not self.roster.peers[member.name].is_down
        return self.known_map.is_voted and member.status is not Status.FORGOTTEN

    @property
    def has_stopped_leaver(self) -> bool:
        """Whether a node that has left the cluster map and the file is down, and still a member."""
        cluster_map = self.known_map.cluster_map
        if not self.known_map.is_voted or len(self.known) == len(self.listed):
            return False
        unlisted = [one for name, one in self.known.items() if name in self.roster.peers.keys() - self.listed]
        return any([cluster_map.share(one.name) is None and not self._may_forward(one) for one in unlisted])

    def fits_file(self, members: list[Member]) -> bool:
        """Whether the file can be an edit of the ring of these members."""
        cluster_map = self._epoch_zero([one.node for one in members])
        are_on_ring = all([is_on_ring(one, self.ring_size) for one in members])
        return are_on_ring and not self.known_map.why_not(self.own, cluster_map)

    @property
    def has_only_file(self) -> bool:
        """Whether nothing but the file tells this node of the ring."""
        if self.known_map.is_voted or self.data_ring.ring is not None:
            return False
        return digest_of(self.roster.own.ring.nodes.values()) == digest_of(self.listed.values())

    def note_durability(self, told: Iterable[Member]) -> None:
        """Without seeds, note who keeps its data. Engines change, and this node's file may not know."""
        for member in told:
            known = self.known.get(member.name)
            if known is not None and known is not self.own and member.is_durable is not None:
                self.put(evolve(known, is_durable=member.is_durable))
