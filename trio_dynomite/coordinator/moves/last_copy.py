"""Whether keys or quorum writes may be lost with a member that is down, or by a move without it.

Other members that are down count as no copies: they may be removed at the same time, here or on another node.
Nor do those whose storage has refused writes: they have these only in memory.
"""

from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.map.members import Members

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable


@define(eq=False)
class LastCopy:
    """What one node knows of that."""

    roster: Roster
    members: Members
    table: RoutingTable

    def why_needed(self, name: str) -> str:
        """Why the member `name` must not lose its ranges; "" if running nodes have all that it has."""
        if name not in self.roster.peers:
            return ""
        unstored = {peer.name for peer in self.roster.peers.values() if not peer.acknowledges}
        if self.roster.store.health.has_unstored:
            unstored.add(self.roster.node.name)
        running = self._running_with_data() - unstored
        stores_here = self.roster.node.name not in unstored
        elsewhere = [one for one in self.table.replica_sets if not (one.serves and stores_here)]
        if any([_has_last_copy(replica_set, name, running) for replica_set in elsewhere]):
            return (
                f"{name} has the last copy of some keys, or their other replicas do not serve or store them:"
                " start these, or start it and add a rack that copies them"
            )
        sure = self._sure() - unstored
        for replica_set in self.table.replica_sets if self.roster.settings.copies else ():
            if awaited := " or ".join(sorted(self._last_writers(replica_set, name, sure))):
                return f"{name} may have acknowledged writes that no serving replica has: start {awaited}"
        return ""

    def why_not_take(self) -> str:
        """Why this node must not own what it learns: it would make a quorum without their writes."""
        sure = self._sure()
        for replica_set in self.table.replica_sets:
            if replica_set.is_learned and (unsure := self._unsure_majority(replica_set.local_names, sure)):
                names = " or ".join(sorted(unsure))
                return (
                    f"waits for writes that no serving replica may have: start {names}, {self.or_give_up()}"
                )
        return ""

    def or_give_up(self) -> str:
        """The end of a sentence that says how to go on without a node."""
        if self.members.table.has_seeds:
            return "or use `remove --force`"
        return "or delete it from [[nodes]], and run `trio-dynomite accept-loss`"

    def _running_with_data(self) -> set[str]:
        """Of a node that lacks some of its data, the replica sets know which only while they change."""
        roster, is_changing = self.roster, self.table.is_changing
        names = {name for name, peer in roster.peers.items() if is_changing and peer.is_serving}
        return names | {name for name, fitness in roster.running().items() if not fitness.lacks_data}

    def _sure(self) -> set[str]:
        """The running nodes that have all writes they have acknowledged."""
        counting = [peer for peer in self.roster.peers.values() if peer.counts_for_quorums]
        sure = {peer.name for peer in counting if not peer.reported.state.is_warming}
        return sure | {self.roster.node.name} if self.roster.own.fitness.counts_for_quorums else sure

    def _last_writers(self, replica_set: ReplicaSet, name: str, sure: set[str]) -> set[str]:
        """The replicas of the datacenter of `name` that may have the only copies of quorum writes.

        Other datacenters do not count, because a quorum does not wait for them. Even a node that stops in
        order may leave hints for them. Previous replicas count until they were read: added ones know nothing
        of their quorums."""
        datacenter = self.roster.peers[name].node.datacenter
        placements = [
            replica_set.placement,
            *[one.placement for one in replica_set.joint_quorums if not one.is_left],
        ]
        for placement in placements:
            names = placement.in_datacenter(datacenter)
            if name in names and (unsure := self._unsure_majority(names, sure)):
                return unsure
        return set()

    def _unsure_majority(self, replicas: tuple[str, ...], sure: set[str]) -> set[str]:
        """The replicas that are not sure, if they may have acknowledged writes without the others.

        Those that have stopped and kept no data cannot bring any back."""
        names = {self.roster.node.name, *self.roster.peers}.intersection(replicas)
        gone = {name for name, peer in self.roster.peers.items() if peer.presence.is_wiped_out}
        return names - sure - gone if 2 * len(names - sure) > len(names) else set()


def _has_last_copy(replica_set: ReplicaSet, name: str, running: set[str]) -> bool:
    complete = set(replica_set.placement.all) - replica_set.unsynced
    complete.update([peer.name for peer in replica_set.everywhere() if replica_set.knows(peer)])
    complete.update([previous for each in replica_set.joint_quorums for previous in each.placement.all])
    return name in complete and complete.isdisjoint(running)
