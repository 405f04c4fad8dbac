"""A node's **share**: the keys that commands on all keys cover at its `shard_port`.

Cluster clients ask every primary that they know. Nodes never answer MOVED, so a client may not learn that a
primary has changed. A connection therefore keeps the keys that this node has given to a node which was no
primary before, and for SCAN, all that it has had. Keys may then come twice.
"""

from collections.abc import Callable, Container
from typing import TYPE_CHECKING

from attrs import define, field, frozen

from trio_dynomite.commands.spec import CommandSpec, Lists
from trio_dynomite.server.answers.cluster.shards import alive, primaries_of_replicas, replicas_of, shards
from trio_dynomite.topology.spans import Spans, common, union

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_PAST_MAX = 100


@frozen
class Layout:
    """What cluster clients are told for a while."""

    own: Spans = ()
    primaries: frozenset[str] = frozenset()


@define(eq=False)
class Shares:
    """The present and the previous shares of one node."""

    coordinator: Coordinator
    has_slots: bool
    """Whether it serves cluster clients."""
    _view: tuple[int, int] = (0, 0)
    _layout: Layout = Layout()
    _past: dict[Layout, float] = field(factory=dict)
    """With the monotonic time at which each has last ended, the oldest first."""

    def has(self, replica_set: ReplicaSet) -> bool:
        """Whether the present share has a replica set. Dyno, for other partitioners, asks a whole rack."""
        if not self.has_slots:
            return replica_set.is_replica
        return self._primary(replica_set) == self.coordinator.node.name

    def _primary(self, replica_set: ReplicaSet) -> str:
        roster = self.coordinator.roster
        return next((node.name for node in alive(replicas_of(replica_set, roster), roster)), "")

    def look(self) -> None:
        """Note if the primaries have changed."""
        coordinator = self.coordinator
        view = coordinator.own.ring.digest, coordinator.own.view_number
        if view == self._view or not (coordinator.own.has_shard_port and self.has_slots):
            return
        self._view, replica_sets = view, coordinator.table.replica_sets
        if self._layout.own:
            self._past.pop(self._layout, None)
            self._past[self._layout] = coordinator.turn.mono_s
            self._past = dict(list(self._past.items())[-_PAST_MAX:])
        own = union([span for one in replica_sets if self.has(one) for span in one.spans])
        self._layout = Layout(own, frozenset(map(self._primary, replica_sets)))

    def for_command(self, spec: CommandSpec, connected_s: float) -> Callable[[ReplicaSet], bool]:
        """Return the share for a command on all keys. DBSIZE must count no key twice."""
        self.look()
        known = [layout for layout, ended_s in self._past.items() if ended_s > connected_s]

        def has(replica_set: ReplicaSet) -> bool:
            # A client may have finished its SCAN of the new primary already.
            primary = self._primary(replica_set)
            kept = [layout for layout in known if spec.lists is Lists.PAGE or primary not in layout.primaries]
            return self.has(replica_set) or any([common(replica_set.spans, layout.own) for layout in kept])

        return self.has if spec.lists is Lists.COUNT else has

    def as_replica(self) -> Callable[[ReplicaSet], bool] | None:
        """Return the share of the primary that CLUSTER NODES names for this node; None: all keys.

        Nodes of other datacenters name other primaries, and keys had better come twice than never."""
        table, roster = self.coordinator.table, self.coordinator.roster
        if not self.has_slots or len({node.datacenter for node in table.ring.nodes.values()}) > 1:
            return None
        followed = primaries_of_replicas(shards(table, roster), roster).get(self.coordinator.node.name)
        return (
            None if followed is None else lambda replica_set: self._primary(replica_set) == followed.node.name
        )

    def has_events(self, replica_set: ReplicaSet, connected_s: float, listening: Container[str]) -> bool:
        """Whether a subscriber gets the key-space events of a replica set. `listening`: peers with any.

        While a new primary has none, the client has not learned of it, and gets the events here as before."""
        primary = self._primary(replica_set)
        if primary == self.coordinator.node.name:
            return True
        self.look()
        former = (layout for layout, ended_s in self._past.items() if ended_s > connected_s)
        return primary not in listening and any(common(replica_set.spans, layout.own) for layout in former)
