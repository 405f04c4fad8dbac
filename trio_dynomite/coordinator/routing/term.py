"""A term of a primary: the time in which no other node can have written a route's keys.

A long script outlasts the node's leases, and the route then counts a new term. For the borrower and for lists
of keys, the old one goes on if a majority has accepted this node all the time. A replica that accepts another
primary changes its view number, and reports that with the answer that renews the lease.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.routing.routes import Route


@define(eq=False)
class Term:
    """Begins while this node is the ready primary of `route`."""

    route: Route
    own: OwnState
    _number: int = field(init=False)
    """The route's term."""
    _view: int = field(init=False)
    _agreements: list[tuple[Peer, Link | None, int]] = field(init=False)
    """The replicas that accepted this node when it was last ready, with their links and view numbers."""
    _has_lapsed: bool = False

    def __attrs_post_init__(self) -> None:
        self._note()

    @property
    def is_current(self) -> bool:
        """Whether the route is as `goes_on` has last found it ready."""
        return self.route.is_ready and self.route.succession.term == self._number

    @property
    def is_unbroken(self) -> bool:
        """Whether the term has lasted until now, although the leases may have lapsed."""
        return self.is_current or self._is_unopposed()

    def goes_on(self) -> bool:
        """Whether the term lasts, or may go on when the leases are renewed."""
        route = self.route
        if not route.is_ready:
            self._has_lapsed = True
            return self._is_unopposed()
        if self.is_current or (self._has_lapsed and self._is_unopposed()):
            self._note()
        return self.is_current

    def _note(self) -> None:
        route = self.route
        self._number, self._view, self._has_lapsed = route.succession.term, self.own.view_number, False
        agreeing = [peer for peer in route.copies if peer.is_read_whole and route.number in peer.agreed]
        self._agreements = [(peer, peer.link, peer.token) for peer in agreeing]

    def _is_unopposed(self) -> bool:
        """Whether the agreements of a majority are unchanged. Once the route is ready, they need leases."""
        route = self.route
        if route.is_retired or route.is_changing or self.own.view_number != self._view:
            return False
        same = [
            peer.agrees(route.number) if route.is_ready else peer.synced
            for peer, link, token in self._agreements
            if peer.link is link and peer.token == token
        ]
        return route.is_primary and sum(same) >= route.others_needed
