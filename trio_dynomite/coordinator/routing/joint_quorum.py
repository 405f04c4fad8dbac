"""Joint quorums: during a change of the ring, the previous replicas of a range must agree, too.

For a moment, some nodes use the previous ring and others the new one. So each part of the ring whose replicas
changed remembers the previous ones. The rules:

1. A new primary is ready only when it knows what the previous replicas know.
2. Quorum levels wait until a majority of the previous replicas have moved, and were read since. Then the
   previous ring acknowledges no more writes, and this node has all that it did. One that recovers does not
   count.
3. A replica that is new to its part counts for writes immediately, and for reads after its initial sync. When
   all have synced, the previous ones are forgotten.

`lacking_for_quorum` counts every such majority: of the present replicas, of the previous ones, and of those
that decide about an unresolved write.
"""

from collections.abc import Collection, Container, Iterable, Mapping

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.coordinator.routing.levels import quorum
from trio_dynomite.topology.ring import Placement


def lacking_for_quorum(
    replicas: Collection[str], found: Container[str], expected: Container[str]
) -> list[str]:
    """Return the replicas of which some must still be found; none if those that were are a majority.

    Only the `expected` ones are waited for. If they are too few for a majority, all of them are enough."""
    lacking = [name for name in replicas if name not in found]
    is_majority = len(replicas) - len(lacking) >= quorum(len(replicas))
    return [] if is_majority else [name for name in lacking if name in expected]


@define(eq=False)
class JointQuorum:
    """What a quorum needs of the previous replicas of a range. Those that left the cluster do not count."""

    placement: Placement
    local: str
    """This node's datacenter."""
    me: str
    peers: Mapping[str, Peer]
    """The roster's."""
    moved: set[str] = field(factory=set)
    """Replicas that were read when they already used a later ring."""

    @property
    def others(self) -> list[Peer]:
        """The other previous replicas in this datacenter that are still members."""
        return [self.peers[name] for name in self.names if name in self.peers]

    @property
    def names(self) -> tuple[str, ...]:
        """All previous replicas in this datacenter."""
        return self.placement.in_datacenter(self.local)

    def awaited(self, found: Collection[str]) -> list[Peer]:
        """Return the other replicas of which some must still be found for a majority.

        Nobody waits for those that have stopped and kept no data. Nor for those that are down, once the rest
        are no majority, as one of two is."""
        expected = [peer for peer in self.others if not peer.presence.is_wiped_out]
        if len({*self.names} - {self.me, *found}) < quorum(len(self.names)):
            expected = [peer for peer in expected if not peer.is_down]
        return self._lacking(found, expected)

    def _lacking(self, found: Iterable[str], expected: list[Peer]) -> list[Peer]:
        members = [name for name in self.names if name == self.me or name in self.peers]
        names = lacking_for_quorum(members, {self.me, *found}, [peer.name for peer in expected])
        return [self.peers[name] for name in names]

    def look(self) -> None:
        """Update which replicas have moved."""
        self.moved.update([peer.name for peer in self.others if self.has_moved(peer)])

    def has_moved(self, peer: Peer) -> bool:
        """Whether a previous replica uses this node's ring, and was read since."""
        return peer.sync.synced and peer.reported.has_same_ring and peer.counts_for_quorums

    @property
    def is_left(self) -> bool:
        """Whether a majority has moved, so that the previous ring acknowledges nothing more."""
        return not self.awaited(self.moved)

    @property
    def is_out_of_reach(self) -> bool:
        """Whether no majority can move before a replica returns that is down."""
        running = [peer.name for peer in self.others if peer.is_open or not peer.is_down]
        return bool(self.awaited(self.moved.union(running)))

    def agrees(self, number: int) -> bool:
        """Whether enough reachable replicas accept this node as the primary of replica set `number` and were
        read."""
        reachable = [peer for peer in self.others if peer.is_up]
        return not self._lacking([peer.name for peer in reachable if peer.agrees(number)], reachable)


def unsynced(placement: Placement, previous: tuple[JointQuorum, ...]) -> frozenset[str]:
    """Return the replicas that are missing in a previous placement."""
    return frozenset([name for name in placement.all if any(name not in f.placement.all for f in previous)])
