"""Whether keys or quorum writes may be lost with a member that is down, or by a move without it.

Other members that are down count as no copies: they may be removed at the same time, here or on another node.
Nor do those whose storage has refused writes: they have these only in memory.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from trio_dynomite.cluster.map.members import Members

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.coordinator.routing.table import RouteTable


def why_needed(roster: Roster, members: Members, table: RouteTable, name: str) -> str:
    """Why the member `name` must not lose its ranges; "" if running nodes have all that it has."""
    if name not in roster.peers:
        return ""
    unstored = {peer.name for peer in roster.peers.values() if not peer.acknowledges}
    if roster.store.health.has_unstored:
        unstored.add(roster.node.name)
    running = _running_with_data(roster, table) - unstored
    stores_here = roster.node.name not in unstored
    elsewhere = [route for route in table.routes if not (route.serves and stores_here)]
    if any([_has_last_copy(route, name, running) for route in elsewhere]):
        return (
            f"{name} has the last copy of some keys, or their other replicas do not serve or store them:"
            " start these, or start it and add a rack that copies them"
        )
    sure = _sure(roster) - unstored
    for route in table.routes if roster.store.capabilities.is_scannable else ():
        if name in route.local_names and _has_begun_alone(roster, members, route):
            return f"{name} may have data, and this node has started empty without it: start {name}"
        if awaited := " or ".join(sorted(_last_writers(roster, route, name, sure))):
            return f"{name} may have acknowledged writes that no serving replica has: start {awaited}"
    return ""


def why_not_take(roster: Roster, members: Members, table: RouteTable) -> str:
    """Why this node must not own the ranges that it learns: it would make a quorum without their writes."""
    sure = _sure(roster)
    for route in table.routes:
        if route.is_learned and (unsure := _unsure_majority(roster, route.local_names, sure)):
            names = " or ".join(sorted(unsure))
            return f"waits for writes that no serving replica may have: start {names}, {or_give_up(members)}"
    return ""


def or_give_up(members: Members) -> str:
    """The end of a sentence that says how to go on without a node."""
    if members.table.has_seeds:
        return "or use `remove --force`"
    return "or delete it from [[nodes]], and start one node with storage.accept_loss=true"


def _running_with_data(roster: Roster, table: RouteTable) -> set[str]:
    """Of a node that lacks some of its data, the routes know which only while they change."""
    peers, is_changing = [peer for peer in roster.peers.values() if peer.is_up], table.is_changing
    names = {peer.name for peer in peers if peer.has_all_data or (is_changing and peer.is_serving)}
    return names | {roster.node.name} if roster.own.has_all_data else names


def _has_last_copy(route: Route, name: str, running: set[str]) -> bool:
    complete = set(route.placement.all) - route.unsynced
    complete.update([peer.name for peer in route.everywhere() if route.knows(peer)])
    complete.update([former for each in route.formers for former in each.placement.all])
    return name in complete and complete.isdisjoint(running)


def _has_begun_alone(roster: Roster, members: Members, route: Route) -> bool:
    """Whether this replica has met none of the others. It may have been wiped while they were stopped."""
    has_met = any(map(members.stored.runs.has_met, route.copies))
    keeps_data = any([members.stored.keeps_data(peer.name) for peer in route.copies])
    return route.is_replica and not has_met and keeps_data


def _sure(roster: Roster) -> set[str]:
    """The running nodes that have all writes they have acknowledged."""
    counting = [peer for peer in roster.peers.values() if peer.counts_for_quorums]
    sure = {peer.name for peer in counting if not peer.state.is_warming}
    return sure if roster.own.data.no_quorum else sure | {roster.node.name}


def _last_writers(roster: Roster, route: Route, name: str, sure: set[str]) -> set[str]:
    """The replicas of the datacenter of `name` that may have the only copies of quorum writes.

    Other datacenters do not count, because a quorum does not wait for them. Even a node that stops in order
    may leave hints for them. Former replicas count until they were read: added ones know nothing of their
    quorums."""
    datacenter = roster.peers[name].node.datacenter
    placements = [route.placement, *[one.placement for one in route.formers if not one.is_left]]
    for placement in placements:
        names = placement.in_datacenter(datacenter)
        if name in names and (unsure := _unsure_majority(roster, names, sure)):
            return unsure
    return set()


def _unsure_majority(roster: Roster, replicas: tuple[str, ...], sure: set[str]) -> set[str]:
    """The replicas that are not sure, if they are enough to have acknowledged writes without the others.

    Those that have stopped and kept no data cannot bring any back."""
    names = {roster.node.name, *roster.peers}.intersection(replicas)
    gone = {name for name, peer in roster.peers.items() if peer.is_wiped_out}
    return names - sure - gone if 2 * len(names - sure) > len(names) else set()
