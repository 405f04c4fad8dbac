"""Adopt a ring: replace a node's peers and replica sets when the cluster map has changed.

The invariants:

1. It takes one turn, so no request sees two rings.
2. Effects go to the replicas of the ring in which they were written.
3. A replica set whose keys and replicas stay is kept. Any other is retired, and its requests are routed
   again.
4. A new replica set remembers its previous replicas, which its quorums need, too (`routing/joint_quorum.py`).
5. Another ring ends all agreements, so each primary takes the steps of `failover.py` again.

`moves/` decides when the ring changes.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.coordinator.failover import Failover
from trio_dynomite.coordinator.replication.read_your_writes import ReadYourWrites
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.coordinator.routing.table import RoutingTable, make_replica_sets
from trio_dynomite.model import Node
from trio_dynomite.topology.ring import Ring

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.gate import WriteGate


@define(eq=False, repr=False)
class Adoption:
    """Changes the ring of one node."""

    roster: Roster
    cluster: Cluster
    table: RoutingTable
    sender: Sender
    failover: Failover
    uncommitted: WriteGate
    read_your_writes: ReadYourWrites
    on_adopted: Callable[[set[int]], None]
    """Called with the slots that this node had before."""
    send_bundles: Callable[[], None] = lambda: None
    """Sends what the native core has collected in this turn. Its replies need the present replica sets."""

    def adopt(self, nodes: list[Node]) -> None:
        """Use these nodes as the members of the cluster; this node is one of them."""
        roster, me = self.roster, self.roster.node.name
        joined = [self.cluster.make_peer(node) for node in nodes if node.name not in (me, *roster.peers)]
        names = {node.name for node in nodes}
        left = [peer for name, peer in roster.peers.items() if name not in names]
        for peer in left:
            del roster.peers[peer.name]
        roster.peers.update({peer.name: peer for peer in joined})
        for node in nodes:
            if node.name != me:
                roster.peers[node.name].follow(node)
        roster.neighbours.members_changed()
        ring = Ring.of(
            nodes, self.table.ring.partitioner, self.table.ring.generation + 1, spread=roster.settings.spreads
        )
        self._set_table(
            make_replica_sets(ring, roster.node, roster.peers, roster.keyspace, self._before(ring))
        )
        changes = {"joined": [peer.name for peer in joined], "left": [peer.name for peer in left]}
        roster.log(
            "ring.adopted", epoch=ring.generation, members=len(nodes), ring=f"{ring.digest:x}", **changes
        )
        for peer in joined:
            self.cluster.members.on_joined(peer)
        for peer in left:
            self._let_go(peer)

    def _before(self, ring: Ring) -> RoutingTable | None:
        """Return the routing table of the previous ring."""
        roster, before = self.roster, self.cluster.members.epochs.ring_before(ring)
        if before is None:
            return None
        if before is roster.own.ring:
            return self.table
        return make_replica_sets(before, roster.node, roster.peers, roster.keyspace)

    def _set_table(self, table: RoutingTable) -> None:
        """Use this routing table from now on.

        Effects that were written before go to the previous replicas. If the ring is another one, all
        agreements between replicas are void, and whatever waits is routed again."""
        roster = self.roster
        self.send_bundles()
        self.sender.send_all()
        held = roster.replica.own_slots()
        is_same = table.ring.digest == self.table.ring.digest
        kept = set(table.replica_sets)
        ending = [replica_set for replica_set in self.table.replica_sets if replica_set not in kept]
        primaries = [one.primary for one in ending if one.primary is not None and one.is_shared]
        self.table.become(table)
        for datacenter, its in self.table.abroad.items():
            its.become(
                make_replica_sets(table.ring, roster.node, roster.peers, roster.keyspace, its, datacenter)
            )
        roster.own.ring = table.ring
        roster.replica.forget_shared()
        if not is_same:
            has_new_replicas = any([one.is_replica and one.joint_quorums for one in table.replica_sets])
            self.cluster.initial_sync.ring_changed(held, has_new_replicas=has_new_replicas)
            self.read_your_writes.forget()
            self.cluster.repair.ring_changed()
            roster.own.primaries = []
            roster.report_ring()
            self.cluster.syncs.let_finish(primaries)
        self.failover.replica_sets_changed()
        for primary in dict.fromkeys(primaries):
            roster.grants.withdraw(primary)
        self.uncommitted.ring_changed()
        self.on_adopted(held)

    def _let_go(self, peer: Peer) -> None:
        """Remove a peer that has left the cluster, and its hints."""
        roster = self.roster
        if peer.link is not None:
            peer.link.close("it was forgotten")
        for acceptor in list(roster.acceptors):
            if acceptor.peer is peer:
                acceptor.pipe.close("it was forgotten")
        peer.fail_unanswered(roster.turn.mono_s, is_gone=True)
        peer.presence.left_cluster()
        roster.broadcasts.peer_changed(peer)
        peer.hints.clear()
        self.cluster.clocks.forget(peer.name)
        self.cluster.members.on_left(peer)
