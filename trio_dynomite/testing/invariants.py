"""The rules of the core that one node's state must satisfy after each turn. The simulator asserts them.

Each message names the module that states the rule. What only clients can see, such as a lost write, is left
to the checkers of stories and storms.
"""

import msgspec
from attrs import define, field

from trio_dynomite.cluster.replica_state import RangeState, ReplicaState
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.routing.levels import UNREACHABLE
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.index_checks import IndexChecks
from trio_dynomite.topology.cluster_map import ClusterMap
from trio_dynomite.topology.ring import Ring


@define(eq=False)
class Invariants:
    """Watches one run of a node. Costly checks run only when their values have changed."""

    coordinator: Coordinator
    index_checks: IndexChecks
    _data: ReplicaState = field(factory=ReplicaState)
    _ring: Ring | None = None
    _cluster_map: ClusterMap = field(default=ClusterMap.of((), 0, spreads=True))
    _latecomers: list[tuple[str, bytes]] = field(factory=list)

    def check(self) -> None:
        """Raise AssertionError if a rule is broken."""
        own, cluster = self.coordinator.own, self.coordinator.cluster
        if not cluster.stored.is_read:
            return
        cluster_map = cluster.members.cluster_map
        if own.data is not self._data or own.ring is not self._ring or cluster_map is not self._cluster_map:
            self._check_replica_state()
            self._check_map(cluster_map)
            self._data, self._ring, self._cluster_map = own.data, own.ring, cluster_map
        if self.coordinator.store.disputed_until:
            self._check_latecomers()
        if self.index_checks.indexes.indexers:
            for wrong in self.index_checks.differences():
                self._require(False, f"search/indexer.py: an index follows the records, but {wrong}")
        self._require(own.is_copying or not own.data.is_lagging, "replica_state.py: a lagging node says so")
        for replica_set in self.coordinator.table.replica_sets:
            if replica_set.is_ready:
                self._check_primary(replica_set)
            for level, peers in replica_set.usually_compared.items():
                self._require(
                    peers == replica_set.compared(level) or any([p.link and p.link.is_late for p in peers]),
                    "replica_sets.py: each change of a peer updates the replica set",
                )

    def _require(self, holds: object, rule: str) -> None:
        if not holds:
            raise AssertionError(f"{self.coordinator.node.name} has broken a rule of {rule}")

    def _check_replica_state(self) -> None:
        own, data = self.coordinator.own, self.coordinator.own.data
        data_ring = self.coordinator.cluster.data_ring
        if data_ring.ring is not None or own.state is NodeState.NORMAL:
            self._require(
                data.missing == data_ring.missing_slots(own.ring),
                "replica_state.py: what the stored data lacks is missing",
            )
        has_lacked = data.missing or self._data.missing
        self._require(
            data.recovery.value >= self._data.recovery.value or (data.is_recovering and has_lacked),
            "replica_state.py: a run recovers once, unless it gets ranges that it has lacked",
        )
        if data.is_recovering and self.coordinator.roster.has_served:
            self._require(data.no_quorum, "replica_state.py: a recovering node counts for no quorum")

    def _check_map(self, cluster_map: ClusterMap) -> None:
        before, nodes = self._cluster_map, self.coordinator.own.ring.nodes
        self._require(
            before == cluster_map or cluster_map.supersedes(before), "moves/: no plan follows a later one"
        )
        switching = {share.place for share in cluster_map.shares if share.previous != share.tokens}
        self._require(len(switching) <= 1, "moves/: one rack switches at a time")
        if owners := {one.name: one.tokens for one in cluster_map.shares if one.tokens and one.name in nodes}:
            ring = {name: node.tokens for name, node in nodes.items() if node.tokens}
            self._require(ring == owners, "moves/: only the plan says who owns what")

    def _check_latecomers(self) -> None:
        latecomers, store = self.coordinator.cluster.horizons.latecomers(), self.coordinator.store
        if latecomers != self._latecomers and not store.why_unlisted:
            self._latecomers, stored = latecomers, msgspec.msgpack.decode(store.metadata.identity)
            self._require(stored["unknown_until"] == dict(latecomers), "horizon.py: latecomers are stored")

    def _check_primary(self, replica_set: ReplicaSet) -> None:
        own = self.coordinator.own
        self._require(
            replica_set.is_replica and own.state is NodeState.NORMAL,
            "failover.py: a primary is a serving replica",
        )
        if own.data.missing and not self.coordinator.store.why_unlisted:
            self._require(
                own.state_of(replica_set.spans) is not RangeState.MISSING,
                "replica_state.py: no write runs on a missing range",
            )
        if own.data.is_lagging:
            in_sync = [peer for peer in replica_set.copies if peer.may_be_primary and not peer.reported.rank]
            self._require(not in_sync, "replica_state.py: a replica in sync is primary before a lagging one")
        if replica_set.acks[Level.DC_QUORUM] != UNREACHABLE:
            accepting = sum([peer.agrees(replica_set.number) for peer in replica_set.copies])
            self._require(
                accepting >= replica_set.others_needed, "failover.py: a majority accepts a ready primary"
            )
            self._require(not own.data.no_quorum, "replica_state.py: a recovering node takes no quorum write")
            if replica_set.joint_quorums:
                self._require(
                    replica_set.has_left, "joint_quorum.py: quorums wait until the former ring is left"
                )
