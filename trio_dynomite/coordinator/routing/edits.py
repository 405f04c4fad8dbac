"""A change of the ring by an edit of `[[nodes]]`: nodes take the new ring one by one, as they restart.

Those that have not restarted may still be a majority of a key's former replicas, and acknowledge writes. So a
replica gives its routes these former replicas (`transition.py`), and has no quorum until it has read a
majority of them in the new ring. It stores them until then (`Holdings.told`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.coordinator.routing.transition import Former
from trio_dynomite.topology.view import Placement

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.holdings import FormerRange
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.coordinator.routing.table import RouteTable


@define(eq=False)
class Edits:
    """The edits that one node has not seen end."""

    roster: Roster
    table: RouteTable
    _begun: set[FormerRange] = field(factory=set)

    def begin(self) -> None:
        """Give the routes the former replicas that have become known."""
        roster, new = self.roster, sorted(self.roster.holdings.told - self._begun)
        self._begun.update(new)
        if roster.members.is_open or roster.settings.accepts_loss or not roster.store.capabilities.can_list:
            return
        for first, last, names in new:
            for route, _ in self.table.routes_of(range(first, last + 1)):
                self._add(route, names)
        if not (roster.has_served or roster.holdings.told or roster.holdings.former_ring):
            for peer in filter(self._has_other_list, roster.peers.values()):  # it may have had any key
                for route in self.table.routes:
                    self._add(route, (peer.name,))

    def _has_other_list(self, peer: Peer) -> bool:
        return (peer.is_open and not peer.has_same_ring) or self.roster.members.is_unlisted_by(peer)

    def _add(self, route: Route, names: tuple[str, ...]) -> None:
        me, peers = self.roster.node.name, self.roster.peers
        near = self.roster.holdings.in_datacenter(names, self.table.view)
        placement = Placement(((route.local, tuple(near)),))
        is_known = any([former.placement == placement for former in route.formers])
        if route.is_replica and set(near) != set(route.local_names) and not is_known:
            route.formers += (Former(placement, route.local, me, peers, is_edited=True),)

    def awaited(self) -> list[str]:
        """Return the former replicas for lack of which a route has no quorum."""
        formers = [one for route in self.table.routes for one in route.formers if one.is_edited]
        waiting = [one for one in formers if not one.is_left]
        return sorted({peer.name for one in waiting for peer in one.others if peer.name not in one.moved})

    def end(self) -> None:
        """Forget the former ranges once no route waits for their replicas."""
        if self._begun and self.roster.own.has_all_data and not self.table.is_changing:
            self._begun.clear()
            self.roster.holdings.told.clear()
            self.roster.identity.keep()
