"""What it means for changes of the ring that nobody has voted on epoch 0.

Epoch 0 only describes the ring that a node has found (`founding.py`, `table.py`). Other nodes may still have
another one, and it can change without a move. So:

1. Only a command or a file ends it. Until then, a cluster stores no map, and its voters propose nothing.
2. Its voters compare their rings, since no frame has it.
3. It names no previous owners, and a member without a share may yet turn out to be an owner.

Code outside this folder treats all epochs alike, and asks here where that is not enough.
"""

from typing import TYPE_CHECKING

from attrs import define
from msgspec.structs import replace

from trio_dynomite.cluster.recovery.data_ring import slots_of
from trio_dynomite.model import Node, NodeState
from trio_dynomite.topology.changes import forget
from trio_dynomite.topology.cluster_map import PREVIOUS, ClusterMap
from trio_dynomite.topology.partitioner import SLOTS
from trio_dynomite.topology.ring import Ring

if TYPE_CHECKING:
    from trio_dynomite.cluster.identity import Identity
    from trio_dynomite.cluster.map.discovery import Discovery
    from trio_dynomite.cluster.map.table import MemberTable
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.protocol.calls import AskVote


@define(eq=False)
class Epochs:
    """The rules that lead one node from its cluster map to the next."""

    roster: Roster
    table: MemberTable
    discovery: Discovery
    identity: Identity

    # Who asks for the next epoch

    @property
    def why_no_planner(self) -> str:
        """Why the planner cannot change this ring; "" if it can."""
        if self.roster.own.ring.partitioner.name != SLOTS:
            return "Dynomite's partitioners need tokens: add nodes with tokens, and use CLUSTER FORGET"
        if not self.table.has_seeds:
            return "the members are fixed: add cluster.seeds to the file, and restart each node in turn"
        if not self.table.is_introduced:
            return f"{self.roster.node.name} has not found its cluster yet: ask another node"
        return ""

    @property
    def why_no_plan(self) -> str:
        """Why operators get no plan to see: there was no change, and the planner cannot make one."""
        return "" if self.table.known_map.is_voted else self.why_no_planner

    @property
    def own_target(self) -> tuple[int, ...]:
        """The tokens that this node has or will get. Its pending ones may be in epoch 0, and do not count."""
        known_map = self.table.known_map
        if not known_map.is_voted:
            return self.table.own.tokens
        share = known_map.cluster_map.share(known_map.me)
        return share.target if share else ()

    @property
    def has_rival_ring(self) -> bool:
        """Whether a peer serves another ring, and only a vote can choose between the two."""
        table = self.table
        if table.has_seeds or table.known_map.is_voted or table.data_ring.ring is None:
            return False
        return any([peer.is_serving and not peer.reported.has_same_ring for peer in self.roster.awake])

    @property
    def may_steer(self) -> bool:
        """Whether voters may propose an epoch that nobody has asked for."""
        return self.table.known_map.is_voted

    def is_unneeded(self, name: str) -> bool:
        """Whether a member is forgotten soon after it stops: neither a share nor a list keeps it."""
        return self.table.has_seeds and self.may_steer and not self.table.known_map.cluster_map.share(name)

    # Making it

    def draft(self) -> ClusterMap:
        """Return the cluster map to make a change to: without the nodes that were forgotten since.

        That of epoch 0 also gets an origin. So it differs from its base, and is voted on even unchanged."""
        roster, known_map = self.roster, self.table.known_map
        draft = replace(known_map.cluster_map, forgotten=())
        if not known_map.is_voted:
            # It may be its own only seed.
            is_unsure = bool(self.discovery.unmet_seeds) or len(draft.shares) == 1
            draft = replace(
                draft, origin=roster.turn.now_ms, may_lack_owners=is_unsure and not self.identity.founders
            )
        if absent := known_map.absent(self.table.known):
            draft = forget(draft, absent)
        if not any([share.tokens for share in draft.shares]):  # CLUSTER FORGET has left a learner alone
            draft = draft.with_shares(ClusterMap.of(roster.own.ring.nodes.values(), 0, spreads=True).shares)
        return draft

    def has_base_of(self, call: AskVote) -> bool:
        """Whether this node has the epoch that a proposer changes."""
        roster, table, ring = self.roster, self.table, self.roster.own.ring
        if table.known_map.packed != call.cluster_map:
            return False
        if table.known_map.is_voted or call.ring_digest == ring.digest:
            return True
        if table.has_seeds or not roster.has_served:
            return False
        # A node that was started empty may have begun with an edited file.
        listed = Ring.of(table.listed.values(), ring.partitioner, spread=roster.settings.spreads)
        return call.ring_digest == listed.digest

    # The owners before it

    @property
    def knows_previous_owners(self) -> bool:
        """Whether only the present and previous nodes of this node's replica sets can have its keys."""
        return self.table.known_map.is_voted and self.roster.own.state is NodeState.NORMAL

    @property
    def ring_in_switch(self) -> Ring | None:
        """The ring before a switch whose new owners have yet to take over."""
        table = self.table
        if all([share.previous == share.tokens for share in table.known_map.cluster_map.shares]):
            return None
        return Ring.of(table.known_map.nodes(table.known, PREVIOUS), self.roster.own.ring.partitioner)

    def previous_slots(self) -> set[int]:
        """Return this node's slots in that ring. Their new owners count on the writes that it has of them."""
        ring = self.ring_in_switch
        spans = () if ring is None else slots_of(self.roster.node.name, ring)
        return {slot for first, last in spans for slot in range(first, last + 1)}

    def ring_before(self, ring: Ring) -> Ring | None:
        """Return the ring that the cluster had before `ring`, which this node is about to adopt.

        A node that has not served yet takes it from the cluster map, or else from the nodes that serve."""
        roster, table = self.roster, self.table
        if roster.has_served:
            return roster.own.ring
        if table.known_map.is_voted:
            nodes = table.known_map.nodes(table.known, PREVIOUS)
        elif not table.has_seeds:
            return None
        elif table.data_ring.ring is not None and ring.ranges == roster.own.ring.ranges:
            return roster.own.ring  # no key moves, as when a member announces another port
        else:
            nodes = self._serving(ring)
        if not any([node.tokens for node in nodes]):
            return None
        return Ring.of(nodes, ring.partitioner, spread=roster.settings.spreads)

    def _serving(self, ring: Ring) -> list[Node]:
        table, me = self.table, self.roster.node
        nodes = ring.nodes.values()
        serving = [one for one in nodes if table.state_of(table.known[one.name]) is NodeState.NORMAL]
        racks = {one.rack for one in serving if one.tokens and one.datacenter == me.datacenter}
        if table.old.had_others and racks and me.rack not in racks:
            serving.append(ring.nodes[me.name])  # it is upgraded, and no new replica
        return serving
