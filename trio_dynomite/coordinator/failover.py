"""Failover: how a range gets another primary. Nobody is elected: each node chooses by the same rule.

The invariants:

1. A node accepts one primary for each range. If a peer may rely on that choice, another choice gets a new
   **view number**, which ends the agreement. Other ranges keep theirs.
2. A primary writes only while it is **ready**: it has read a majority of the replicas (or all that it
   reaches), each of which accepted it then, and has renewed its lease since.
3. A replica counts a frame only if no other primary can have acted since it accepted the sender
   (`replication/receiving.py`).
4. A primary that answers reads alone has no successor yet (`replication/leased.py`).

Any two majorities share a replica. So a primary that reaches one knows every acknowledged quorum write, and
its predecessor gets no more of them acknowledged. A primary that reaches none serves only `DC_ONE`.

`Failover` has its part of each step, in their order. When `a` fails, and `b` and `c` remain:

1. Both notice it (`cluster/liveness/failure_detector.py`), and choose `b`: the first replica of the range
   that can write and does not lag (`ReplicaSet.refresh`). Requests for the range are parked.
2. Both begin a new view, and report it.
3. In its next tick, `b` syncs with `c` (`cluster/recovery/syncs.py`), whose answer says that it accepts `b`.
4. `b` is ready (`ReplicaSet.check_ready`), and the parked requests run (`Dispatcher.dispatch_to`). So do
   those that were with `a`, unless they have survived (`once/`).

When `a` returns, it gets its hints and catches up: by `cluster/bootstrap/initial_sync.py` after a restart, or
by `cluster/recovery/lag.py` after a cut or a pause. `replication/tails.py` decides about the writes that it
has left unacknowledged. Then it takes over by the same four steps. So does a successor after a drain or a
full disk.
"""

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.replica_state import RangeState
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.coordinator.routing.table import RoutingTable
from trio_dynomite.model import Node, NodeState

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.protocol.messages import Accepts


@define(eq=False, repr=False)
class Failover:
    """Keeps the primaries of one node's replica sets up to date."""

    roster: Roster
    syncs: Syncs
    state_changed: Callable[[], None]
    """Tells the peers of this node's new state."""
    table: RoutingTable
    uncommitted: WriteGate
    retry_waiting: Callable[[], None]
    """Tries again whatever waits for a primary or a quorum."""
    on_serving: Callable[[], None]
    on_state: Callable[[NodeState], None] = field(init=False)
    on_replica_sets: Callable[[], None] = field(init=False)
    """Called after a peer, a lease, a primary or the ring has changed."""
    node: Node = field(init=False)
    own: OwnState = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.node, self.own = self.roster.node, self.roster.own

    # 1. A node fails, returns or changes its state: choose the primaries

    def replica_sets_changed(self, peer: Peer | None = None) -> None:
        """Update all replica sets; or those of a peer that connected, disconnected or changed its state."""
        table = self.table
        for replica_set in table.all_replica_sets:
            if peer is None or replica_set.is_shared or peer.name in replica_set.placement.all:
                replica_set.lacks_keys = self._lacks_keys(replica_set)
                replica_set.refresh(self.own)
        self.roster.choose_neighbours(self._sharing())
        self.roster.types.update()
        primaries = [self.node.name if one.is_primary else one.primary_name for one in table.replica_sets]
        if primaries != self.own.primaries:
            self._primaries_changed(primaries)
        self.retry_waiting()
        self.on_replica_sets()

    def _sharing(self) -> Iterator[Peer]:
        """Iterate over the peers that this node shares slots with."""
        for replica_set in self.table.all_replica_sets:
            if replica_set.is_shared:
                yield from replica_set.everywhere()
                yield from replica_set.learners
                for joint in replica_set.joint_quorums:
                    yield from joint.others
        yield from filter(None, map(self.roster.peers.get, self.roster.replica.beside))

    def set_state(self, state: NodeState) -> None:
        """Change this node's state, and notify the peers first."""
        self.uncommitted.open()
        if state is not self.own.state:
            self.own.state, self.own.state_ms = state, self.roster.turn.now_ms
            self.roster.log("node.state", state=state.name)
            self.replica_sets_changed()
            self.state_changed()
            self.on_state(state)
        if state is NodeState.NORMAL:
            self.on_serving()

    def lets_others_write(self) -> bool:
        """Whether others should be primary while this node copies. Not if their quorums need it anyway."""
        if not (self.own.data.has_unlearned and self.roster.settings.writes_quorums):
            return self.own.data.has_unlearned
        return all([one.has_quorum_of_others for one in self.table.replica_sets if one.is_replica])

    # 2. End the agreements with the former primaries

    def _primaries_changed(self, primaries: list[str]) -> None:
        is_new_view = self._ends_agreements(primaries)
        self.own.view_number += is_new_view
        previous_primaries, self.own.primaries = self.own.primaries, primaries
        replaced: dict[str | None, None] = {}
        for replica_set, primary in zip(self.table.replica_sets, primaries, strict=True):
            if replica_set.is_replica and replica_set.succession.primary != primary:
                replaced[replica_set.succession.primary] = None
            replica_set.succession.note_primary(primary, self.own.view_number, is_ready=replica_set.is_ready)
        self.uncommitted.primaries_changed()
        if is_new_view:
            pairs = enumerate(zip(previous_primaries, primaries, strict=False))
            unchanged = [number for number, (old, new) in pairs if old == new == self.node.name]
            for peer in self.roster.awake:
                peer.sync.unsync(unchanged)
            self.synced()
            self.roster.report_state()
        for peer in [self.roster.peers[name] for name in replaced if name in self.roster.peers]:
            self.roster.grants.withdraw(peer)
        for replica_set, former in zip(self.table.replica_sets, previous_primaries, strict=False):
            if replica_set.is_primary and former in self.roster.peers:
                self._take_over(replica_set, self.roster.peers[former])

    def _take_over(self, replica_set: ReplicaSet, former: Peer) -> None:
        if former.is_serving:
            replica_set.succession.handed_over_ms = self.roster.keyspace.now_ms
        if replica_set.has_quorum_frames:
            self.syncs.let_settle(former, replica_set.spans)

    def _ends_agreements(self, primaries: list[str]) -> bool:
        """Whether a node may rely on a primary that this node no longer accepts, or wait for a new one.

        Besides the nodes of this node's replica sets, that is any peer that has read the present view."""
        own = self.own
        if not own.primaries:
            return True
        informed = {peer.name for peer in self.roster.awake if peer.sync.synced_view == own.view_number}
        changes = zip(self.table.replica_sets, own.primaries, primaries, strict=True)
        return any(
            [
                replica_set.is_shared or old in informed or new in informed
                for replica_set, old, new in changes
                if old != new
            ]
        )

    # 3. The new primary reads the replicas, and they accept it

    def needs_agreement_of(self, peer: Peer) -> bool:
        """Whether this node must read a peer that does not serve, to act as a primary or to have quorums."""
        if not self.roster.store.capabilities.has_stamps:
            return True  # even a drained peer may have hints, which come before its answer
        is_near = not self.roster.is_far(peer)
        return not self.own.fitness.lacks_data and (
            (is_near and self.roster.own.data.is_recovering)
            or peer in self.table.awaited_previous_owners
            or any([peer in one.copies and one.lacks_serving for one in self.table.replica_sets])
        )

    def accepts(self, peer: Peer) -> Accepts:
        """Return where this node serves as a replica of `peer`, and since when."""
        replica_sets = (
            self.table.replica_sets if peer.is_neighbour and self.own.state is NodeState.NORMAL else ()
        )
        its_own = [one for one in replica_sets if one.is_replica and one.succession.primary == peer.name]
        return tuple([(replica_set.number, replica_set.succession.since) for replica_set in its_own])

    # 4. It is ready, and serves what has waited

    def synced(self) -> None:
        """Check which replica sets are ready, after a sync with a peer or a change of its agreement."""
        for replica_set in self.table.replica_sets:
            if replica_set.is_replica:
                replica_set.lacks_keys = self._lacks_keys(replica_set)
                replica_set.check_ready()
        self.retry_waiting()
        self.on_replica_sets()

    def _lacks_keys(self, replica_set: ReplicaSet) -> bool:
        """A node that starts serves nothing anyway, and a cache never copies."""
        can_copy = self.roster.has_served and replica_set.is_replica and self.roster.settings.copies
        return can_copy and self.own.state_of(replica_set.spans) is RangeState.MISSING
