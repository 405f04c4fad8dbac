"""Whether this node reaches a majority, and where its clients may find one if it does not.

1. The majority is **lost** if this node reaches a majority of no key's replicas in its datacenter. With three
   racks or more, one cut link is never enough for that.
2. The node is **cut off** if, moreover, the silent nodes could be a majority among themselves. A node that
   refuses connections is dead, not silent. So clients stay if there is nowhere to go.
3. A cut-off node answers for the other side: it names the primaries that the silent nodes will have chosen.
   An error would not do, because libraries such as Lettuce ask only the first node that they reach. A wrong
   guess harms no data, because any node serves any key.

The answers to CLUSTER and SENTINEL follow from this, and so does `leaving.py`.
"""

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.presence import Liveness
from trio_dynomite.coordinator.routing.levels import QUORUM_FRAMES_FROM, quorum
from trio_dynomite.model import Node, NodeState

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_RECONNECTING = 0.5
"""The part of `down_after_s` for which a peer without a link still counts as reached."""
_LOOK_S = 0.1
_TOGETHER = 2
"""Times `down_after_s`: peers that were lost within this time were probably lost by the same cut."""


@define(eq=False)
class Majority:
    """What one node knows of the majority."""

    roster: Roster
    is_lost: bool = False
    on_look: list[Callable[[], None]] = field(factory=list)
    """Called at each look while the node is cut off, and once afterwards."""
    _beyond: dict[Peer, bool] = field(factory=dict)
    """While it is cut off: the silent peers, and for each whether it was lost before the cut."""
    due_s: float = inf
    """When the next look is due. A node at rest ticks too rarely."""
    _lacked_own: bool = False

    @property
    def is_cut_off(self) -> bool:
        """Whether other nodes may serve the quorum levels, which this one cannot."""
        return bool(self._beyond)

    @property
    def has_three_racks(self) -> bool:
        """Whether the others are a majority without any one node, so that a node can tell who is cut off."""
        placement = self.roster.own.ring.ranges[0].placement
        return len(placement.in_datacenter(self.roster.node.datacenter)) >= QUORUM_FRAMES_FROM

    def may_be_cut_off(self, replica_sets: list[ReplicaSet]) -> bool:
        """Like `is_cut_off`, as soon as a majority has not answered for as long as a lease."""
        then_s = self.roster.turn.mono_s - self.roster.settings.lease_s

        def is_silent(peer: Peer) -> bool:
            heard_s = peer.lease.leased_s if peer.is_open else peer.lease.pinged_s  # a tunnel may follow
            return not (heard_s > then_s or peer.is_presumed or peer.presence.was_refused)

        return all([sum(map(is_silent, one.copies)) >= quorum(len(one.order)) for one in _own(replica_sets)])

    def beyond(self, replica_set: ReplicaSet) -> list[Node]:
        """While it is cut off, return the nodes of the other side for some keys, the likely primary first."""
        peers = [peer for peer in replica_set.copies if peer in self._beyond] or list(self._beyond)[:1]
        return [
            peer.node for peer in sorted(peers, key=lambda peer: (self._beyond[peer], peer.reported.rank))
        ]

    def note_change(self, replica_sets: list[ReplicaSet]) -> None:
        """Ask for a look if this node's own keys have lost or regained their majority."""
        if self.lacks_own(replica_sets) is not self._lacked_own:
            self.due_s = 0.0

    def look(self, replica_sets: list[ReplicaSet]) -> None:
        """Decide anew. Called at each tick."""
        was_cut_off = self.is_cut_off
        lacks_own = self.lacks_own(replica_sets)
        if lacks_own and not self._lacked_own:
            # Sleeping peers count as up, and gossip would take long to doubt them all.
            for peer in [peer for one in replica_sets for peer in one.copies if peer.is_asleep]:
                self.roster.neighbours.call(peer)
        self._lacked_own = lacks_own
        self.due_s = self.roster.turn.mono_s + _LOOK_S if lacks_own else inf
        self.is_lost = lacks_own and not any(map(self._reaches, replica_sets))
        self._beyond = self._other_side(replica_sets) if self.is_lost else {}
        if was_cut_off or self.is_cut_off:
            for act in self.on_look:
                act()

    def lacks_own(self, replica_sets: list[ReplicaSet]) -> bool:
        """Whether none of this node's keys has a majority."""
        return not any(map(self._reaches, _own(replica_sets)))

    def _reaches(self, replica_set: ReplicaSet) -> bool:
        reached = [peer is None or self._is_reached(peer) for peer in replica_set.order]
        return sum(reached) >= quorum(len(reached))

    def _is_reached(self, peer: Peer) -> bool:
        if peer.presence.liveness is Liveness.LIMBO and not peer.is_returning:
            return (
                self.roster.turn.mono_s - peer.presence.since_s
                < _RECONNECTING * self.roster.settings.down_after_s
            )
        return peer.is_up or peer.is_returning

    def _other_side(self, replica_sets: list[ReplicaSet]) -> dict[Peer, bool]:
        silent = {peer: None for one in replica_sets for peer in one.copies if self._is_silent(peer)}
        if not any(len(silent.keys() & one.copies) >= quorum(len(one.order)) for one in replica_sets):
            return {}
        cut_ms = (
            max(peer.presence.changed_ms for peer in silent)
            - _TOGETHER * self.roster.settings.down_after_s * 1e3
        )
        return {peer: self._beyond.get(peer, peer.presence.changed_ms < cut_ms) for peer in silent}

    def _is_silent(self, peer: Peer) -> bool:
        may_serve = peer.reported.state in (NodeState.NORMAL, NodeState.UNKNOWN)
        return may_serve and not (
            self._is_reached(peer) or peer.presence.was_refused or peer.identity.refusal
        )


def _own(replica_sets: list[ReplicaSet]) -> list[ReplicaSet]:
    """A node without keys looks at all."""
    return [one for one in replica_sets if one.is_replica] or replica_sets
