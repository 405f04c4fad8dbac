"""A term of a primary: the time in which no other node can have written a replica set's keys.

A long script outlasts the node's leases, and the replica set then counts a new term. For the transaction
coordinator and for lists of keys, the old one goes on if a majority has accepted this node all the time. A
replica that accepts another primary changes its view number, and reports that with the answer that renews the
lease.
"""

from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet


@define(eq=False)
class Term:
    """Begins while this node is the ready primary of `replica_set`."""

    replica_set: ReplicaSet
    own: OwnState
    _number: int = field(init=False)
    """The replica set's term."""
    _view: int = field(init=False)
    _agreements: list[tuple[Peer, Link | None, int]] = field(init=False)
    """The replicas that accepted this node when it was last ready, with their links and view numbers."""
    _has_lapsed: bool = False

    def __attrs_post_init__(self) -> None:
        self._note()

    @property
    def is_current(self) -> bool:
        """Whether the replica set is as `goes_on` has last found it ready."""
        return self.replica_set.is_ready and self.replica_set.succession.term == self._number

    @property
    def is_unbroken(self) -> bool:
        """Whether the term has lasted until now, although the leases may have lapsed."""
        return self.is_current or self._is_unopposed()

    def goes_on(self) -> bool:
        """Whether the term lasts, or may go on when the leases are renewed."""
        replica_set = self.replica_set
        if not replica_set.is_ready:
            self._has_lapsed = True
            return self._is_unopposed()
        if self.is_current or (self._has_lapsed and self._is_unopposed()):
            self._note()
        return self.is_current

    def _note(self) -> None:
        replica_set = self.replica_set
        self._number, self._view, self._has_lapsed = replica_set.succession.term, self.own.view_number, False
        agreeing = [
            peer
            for peer in replica_set.copies
            if peer.sync.is_read_whole and replica_set.number in peer.sync.agreed
        ]
        self._agreements = [(peer, peer.link, peer.sync.view_number) for peer in agreeing]

    def _is_unopposed(self) -> bool:
        """Whether a majority's agreements are unchanged. Once the replica set is ready, they need leases."""
        replica_set = self.replica_set
        if replica_set.is_retired or replica_set.is_changing or self.own.view_number != self._view:
            return False
        same = [
            peer.agrees(replica_set.number) if replica_set.is_ready else peer.sync.synced
            for peer, link, view_number in self._agreements
            if peer.link is link and peer.sync.view_number == view_number
        ]
        return replica_set.is_primary and sum(same) >= replica_set.others_needed
