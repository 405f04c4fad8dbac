"""Let a node get every write that a majority of any datacenter has, as a backup needs it (`backup/`)."""

from collections.abc import Collection
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.recovery.rereading import Rereading
from trio_dynomite.coordinator.routing.levels import quorum

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet


@define(eq=False, repr=False)
class CatchUp:
    """Reads some slots of all replicas that serve. Call `go_on` until there is no obstacle."""

    coordinator: Coordinator
    slots: Collection[int]
    obstacle: str = "begins"
    is_reading: bool = False
    """Whether the obstacle is only that."""
    unreachable: list[str] = field(factory=list)
    """The other datacenters of which too few replicas serve. Nothing waits for them."""
    _rereading: Rereading = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._rereading = Rereading(self.coordinator.cluster.syncs, self.slots)

    def go_on(self) -> None:
        """Begin the syncs that are needed, and update the fields."""
        own = [one for one in self.coordinator.table.replica_sets if one.is_replica and self.slots]
        self.obstacle, self.is_reading = next(filter(None, map(self._obstacle_of, own)), ""), False
        if self.obstacle:
            return
        far = [(one, name, peers) for one in own for name, peers in one.remote.items()]
        self.unreachable = sorted(
            {
                name
                for one, name, peers in far
                if not _meets_majorities(sum(map(one.knows, peers)), len(peers))
            }
        )
        if unread := self._rereading.unread(
            [peer for one in own for peer in one.everywhere() if one.knows(peer)]
        ):
            self.obstacle, self.is_reading = f"reads {', '.join(unread)}", True

    def _obstacle_of(self, replica_set: ReplicaSet) -> str:
        coordinator = self.coordinator
        if not (replica_set.serves and coordinator.own.fitness.may_serve_quorums):
            return "lacks data"
        if coordinator.homes.demotion.is_busy:
            return "replaces its records after a takeover"
        if not replica_set.has_left:
            return "waits for the previous owners of its slots"
        if not _meets_majorities(1 + sum(map(replica_set.knows, replica_set.copies)), len(replica_set.order)):
            absent = ", ".join([peer.name for peer in replica_set.copies if not replica_set.knows(peer)])
            return f"may lack quorum writes without {absent}"
        return ""


def _meets_majorities(read: int, replicas: int) -> bool:
    """Whether so many replicas share one with each majority."""
    return read > replicas - quorum(replicas)
