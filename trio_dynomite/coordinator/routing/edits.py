"""A change of the ring by an edit of `[[nodes]]`: nodes take the new ring one by one, as they restart.

Any majority of a key's former replicas in one datacenter may have writes that no other node has. A replica
stores the former ones (`Holdings.former_ranges`) until it has read enough of them.

* Those that have not restarted may still acknowledge writes. So the route has no quorum until a majority was
  read in the new ring (`Edited`). That also holds with seeds, since a file can add nodes until the ring has a
  plan.
* A majority that was deleted from the list cannot be read. If writes use quorums, the node does not serve.
  Otherwise, and in memory, it serves and reports the risk: single connections may have used quorums. That
  lasts until they are listed again, or the loss is accepted.
"""

from __future__ import annotations

from collections.abc import Container, Iterator
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.peers.holdings import is_left_out, ranges_of
from trio_dynomite.coordinator.routing.levels import quorum
from trio_dynomite.coordinator.routing.transition import Former
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.topology.view import Placement, View

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.coordinator.routing.table import RouteTable
    from trio_dynomite.model import FormerRange

_KEEPS_TOMBSTONES = int(Ability.KEEPS_TOMBSTONES)


@define(eq=False)
class Edited(Former):
    """The replicas that a part of the ring had before an edit."""

    were_behind: Container[str] = ()
    """As in `Runs`."""
    has_read_one: bool = False
    """Whether one of them was read in the new ring, also one that has lost writes."""

    @property
    def need(self) -> int:
        """As in `Former`. Deleted replicas may still run, so they do not make the majority smaller."""
        return min(quorum(len(self.names)) - (self.me in self.names), len(self.others))

    def look(self) -> None:
        """As in `Former`."""
        super().look()
        self.has_read_one |= any(map(self._was_read, self.others))

    def _was_read(self, peer: Peer) -> bool:
        """Whether it was read in the new ring: the initial sync may have ended before its last writes."""
        return super().has_moved(peer) and peer.is_read_whole

    def has_moved(self, peer: Peer) -> bool:
        """As in `Former`, once it was read.

        One that has lost writes does not speak for former quorums. When it counts again, it has met the other
        replicas, but this node has these writes only after it has read them itself."""
        needed = [one for one in self.others if one.is_up] if peer.name in self.were_behind else []
        return peer.counts_for_quorums and all(map(self._was_read, [peer, *needed]))

    def agrees(self, number: int) -> bool:
        """As in `Former`. If all have stopped before they moved, they may return to the former ring."""
        has_witness = self.has_read_one or self.me in self.names or not self.awaited(())
        return has_witness and super().agrees(number)


def awaited_formers(table: RouteTable) -> list[str]:
    """Return the former replicas for lack of which a route has no quorum."""
    formers = [one for route in table.routes for one in route.formers if isinstance(one, Edited)]
    return sorted({peer.name for one in formers for peer in one.awaited(one.moved)})


@define(eq=False)
class Edits:
    """The edits that one node has not seen end."""

    roster: Roster
    table: RouteTable
    _begun: set[FormerRange] = field(factory=set)
    _awaits_deleted: bool = False
    """Whether deleted nodes may have writes that a cutoff must not drop."""

    @property
    def _is_guarded(self) -> bool:
        roster = self.roster
        return roster.store.capabilities.can_list and not (
            roster.members.is_open or roster.settings.accepts_loss
        )

    @property
    def _waits_for_formers(self) -> bool:
        roster = self.roster
        has_plan = roster.members.plans.plan is not None
        return roster.store.capabilities.can_list and not (has_plan or roster.settings.accepts_loss)

    def before_ring(self, view: View) -> None:
        """Store the former ranges if `view` adds owners. With seeds, another node's file can do that."""
        roster, holdings = self.roster, self.roster.holdings
        if not roster.has_served:
            self._begun.clear()  # its new routes inherit nothing
        ring = holdings.ring
        if ring is None and (holdings.is_behind or holdings.is_emptied):  # it is still copying lost data
            is_served = any([peer.is_serving and peer.has_same_ring for peer in roster.peers.values()])
            ring = self.table.view if is_served else holdings.former_ring
        if ring is None or not self._waits_for_formers:
            return
        before = {name for part in ring.ranges for name in part.placement.all}
        if not all(before.issuperset(part.placement.all) for part in view.ranges):
            holdings.former_ring = ring
            holdings.former_ranges.update(ranges_of(ring))
            roster.identity.keep()

    def begin(self) -> None:
        """Give the routes the former replicas that have become known."""
        holdings = self.roster.holdings
        if not self._waits_for_formers:
            return
        for former in sorted(holdings.former_ranges - self._begun):
            self._begun.add(former)
            for route, names in self._groups(former):
                self._add(route, names)
        for peer in self._with_unknown_ring() if self._is_guarded else ():  # it may have had any key
            for route in self.table.routes:
                if route.is_replica:
                    self._add(route, (peer.name,))

    def _groups(self, former: FormerRange) -> Iterator[tuple[Route, tuple[str, ...]]]:
        """Iterate over this node's routes in a former range, each with the replicas that made its quorums.

        A datacenter may have been renamed, or have given nodes to this one."""
        first, last, replicas = former
        for route, _ in self.table.routes_of(range(first, last + 1)):
            for datacenter, names in replicas if route.is_replica else ():
                if datacenter == route.local or not set(names).isdisjoint(route.local_names):
                    yield route, tuple(sorted(names))

    def _with_unknown_ring(self) -> list[Peer]:
        """Return the peers of this datacenter that run with a list which neither the data nor a peer tells.

        A node that serves minds them only if they are in most racks, or one wrong file would stop it."""
        roster, me = self.roster, self.roster.node
        near = [peer for peer in roster.peers.values() if peer.node.datacenter == me.datacenter]
        if not (roster.has_served or roster.holdings.former_ranges or roster.holdings.former_ring):
            is_unknown_to = roster.members.is_unknown_to
            return [one for one in near if is_unknown_to(one) or (one.is_open and not one.has_same_ring)]
        deleting = [peer for peer in near if peer.refusal and roster.identity.has_deleted_us(peer)]
        racks = {peer.node.rack for peer in deleting}
        are_most = bool(racks) and 2 * len(racks) > len({me.rack, *[peer.node.rack for peer in near]})
        return deleting if are_most or not roster.has_served else []

    def _add(self, route: Route, names: tuple[str, ...]) -> None:
        # A plain `Former` is not enough: it also counts a replica that has lost writes.
        edited = [set(former.names) for former in route.formers if isinstance(former, Edited)]
        if set(names) not in [set(route.local_names), *edited]:
            roster, placement = self.roster, Placement(((route.local, names),))
            behind = roster.runs.were_behind
            route.formers += (
                Edited(placement, route.local, roster.node.name, roster.peers, were_behind=behind),
            )

    def why_not_serve(self) -> str:
        """Why this node must not begin to serve, although it has copied its ranges; "" if it may.

        The last answer before it serves decides `Holdings.unread`."""
        roster = self.roster
        if roster.has_served and roster.holdings.ring is not None:
            return ""
        deleted = self._deleted_majorities()
        if deleted and roster.settings.writes_quorums and roster.identity.is_durable:
            return f"nodes that may have its last writes are not in [[nodes]] ({', '.join(deleted)})"
        earlier = roster.holdings.unread_before - self.table.view.nodes.keys()
        if self._is_guarded and len(earlier) > 1:  # a single node was no majority
            deleted = sorted(earlier.union(deleted))
        if deleted and deleted != roster.holdings.unread:
            roster.log("data.unread", peers=deleted)
        roster.holdings.unread = deleted
        # A cutoff outlasts the next edit on any disk.
        self._awaits_deleted = bool(roster.unlisted.awaited or (deleted and roster.identity.durable_nodes))
        self._hold_cutoffs()
        return ""

    def _hold_cutoffs(self) -> None:
        """Tell the peers whether former replicas are unread. Any replica's cutoff would drop their writes."""
        own = self.roster.own
        own.abilities &= ~_KEEPS_TOMBSTONES
        if own.abilities and (self._awaits_deleted or awaited_formers(self.table)):
            own.abilities |= _KEEPS_TOMBSTONES

    def _deleted_majorities(self) -> list[str]:
        """Return the deleted nodes that may have the only copies of quorum writes.

        If no replica of a range is left, the initial sync decides: it may copy from another datacenter."""
        found, listed = set[str](), self.table.view.nodes
        for former in self.roster.holdings.former_ranges if self._is_guarded else ():
            for route, names in self._groups(former):
                deleted = set(names) - listed.keys()
                if quorum(len(names)) <= len(deleted) < len(names) and not self._has_heir(route, names):
                    found |= deleted
        return sorted(found)

    def _has_heir(self, route: Route, names: tuple[str, ...]) -> bool:
        """Whether a replica was read that has what these former ones had, or has accepted the loss.

        One that serves may also have begun empty while this node was stopped. So a former replica trusts it
        only if its own data is a backup from before they ran together."""
        roster = self.roster
        was_replica = roster.node.name in names and roster.holdings.ring is not None
        return any(
            [
                peer.is_serving and peer.has_same_ring and peer.has_all_data
                for peer in route.copies
                if peer.name in roster.holdings.read - roster.holdings.withheld.keys()
                and (peer.name in roster.runs.saw_later_run or not was_replica)
            ]
        )

    def end(self) -> None:
        """Forget the former ranges once no route waits for their replicas, and the added nodes know them."""
        roster = self.roster
        self._hold_cutoffs()
        has_all_writes = roster.own.has_all_data and not roster.holdings.is_behind
        if not roster.holdings.former_ranges or not has_all_writes or self.table.is_changing:
            return
        if not (self._waits_for_formers and any(map(self._may_be_untold, roster.peers.values()))):
            self._begun.clear()
            roster.holdings.former_ranges.clear()
            roster.holdings.past.note_read()
            roster.identity.keep()

    def _may_be_untold(self, peer: Peer) -> bool:
        """Whether an added owner may still need the former ranges. It has no stored ring that shows them."""
        roster = self.roster
        is_owner = not roster.is_far(peer) and bool(peer.node.tokens)
        has_copied = roster.identity.has_met(peer) and peer.is_up and peer.has_all_data
        return is_owner and not has_copied and is_left_out(peer.name, roster.holdings.former_ranges)
