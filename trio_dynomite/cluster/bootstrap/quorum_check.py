"""A member is a name and a disk: when a RECOVERING node counts for quorums again, and votes.

Its disk is new or has gone back in time, so it may lack writes that it has acknowledged.

1. Each of them is on a majority of the replicas, in the present ring or the one before a switch. So it is
   enough to read whole replicas that overlap every majority. With three racks, these are the other two.
2. If too few are whole, the node waits for every disk that may have such a write (`losses.py`).
3. It must know its replicas. A backup may be from before the cluster grew, which only its file and
   `cluster.id` show. If most replicas were restored, or the only one, any member may have their later writes.
"""

from collections.abc import Callable, Collection

from attrs import define

from trio_dynomite.cluster.bootstrap.creation import Creation
from trio_dynomite.cluster.bootstrap.losses import OR_ACCEPT, Losses
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.recovery.data_ring import DataRing
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.recovery.unsaved import Unsaved
from trio_dynomite.cluster.roster import Roster

_UNMET_SEEDS = (
    "needs the other nodes of cluster.seeds, which may have data that this restored node lacks: start them,"
    " or correct cluster.seeds, where a single node names only itself"
)
_GROWN = "needs the nodes that have joined since this node's backup, as `cluster.id` shows: start {}"


@define(eq=False)
class QuorumCheck:
    """Decides whether one node counts for quorums."""

    roster: Roster
    members: Members
    creation: Creation
    losses: Losses
    data_ring: DataRing
    sources: Sources
    runs: Runs
    unsaved: Unsaved
    keep: Callable[[], None]
    """Stores the replica state and the data's ring."""

    def check(self) -> None:
        """Decide again, and report a change to the peers."""
        roster, own = self.roster, self.roster.own
        self._check_ring()
        reason, is_soon = self.members.discovery.no_quorum, False
        if own.data.is_recovering and (roster.has_served or not own.fitness.lacks_data):
            if self.awaits_seeds:
                joined = ", ".join(sorted(self.creation.forgotten_owners))
                reason = f"{_GROWN.format(joined) if joined else _UNMET_SEEDS}; {OR_ACCEPT}"
            elif why := self._why_wait(()):
                reason = f"needs writes that {roster.node.name} may have lost: {why}; {OR_ACCEPT}"
                is_soon = not self._why_wait([peer.name for peer in roster.peers.values() if peer.is_open])
            else:
                self._recover()
        if (reason, is_soon) != (own.data.no_quorum, own.data.will_count_soon):
            own.data = own.data.judged(reason, will_count_soon=is_soon)
            if reason and not is_soon:
                roster.log("quorum.refused", reason=f"a quorum {reason}")
            roster.coordinator.failover.replica_sets_changed()
            roster.report_state()

    def _recover(self) -> None:
        roster, own = self.roster, self.roster.own
        groups, is_accepted = roster.groups_of(roster.node), self.losses.is_accepted
        doubtful = self.runs.were_recovering | {roster.node.name}
        were_most = any([2 * len(doubtful.intersection(names)) > len(names) for names in groups])
        if is_accepted:
            roster.log("data.given_up", reason="it goes on with the data of the nodes that run")
        is_restored = roster.store.keeps_every_write and (were_most or is_accepted)  # no crash explains it
        self.runs.recovered(gives_disk_up=is_restored or (is_accepted and own.data.is_other_disk))
        own.data = own.data.recovered(with_loss=were_most or is_accepted)
        self.keep()

    def _why_wait(self, connected: Collection[str]) -> str:
        """Rules 1 and 2, if the `connected` peers were read, too."""
        roster = self.roster
        if not roster.settings.copies:
            return ""
        read, doubtful = self._read(connected), self._doubtful(connected)
        is_backup = roster.store.keeps_every_write and self.data_ring.may_predate_moves
        if is_backup and (doubtful or self._has_only_copy):
            unconfirmed = self._unconfirmed()  # they may have got these slots since the backups
            doubtful, read = doubtful | unconfirmed, read - unconfirmed
        if self.losses.is_accepted and self.members.epochs.has_rival_ring:
            read |= self._unconfirmed()  # they can be read only after a vote, which needs this node
        return self.losses.why_wait(doubtful, lambda name: name not in read)

    def _read(self, connected: Collection[str]) -> set[str]:
        """An unresolved write may cover the one that this node has lost."""
        return self.sources.read.keys() - self.sources.withheld.keys() | set(connected)

    def _doubtful(self, connected: Collection[str]) -> set[str]:
        """The replicas that are not known to be whole, where they are a majority."""
        roster, sources = self.roster, self.sources
        read = self._read(connected)
        whole = {name for name in read if sources.read.get(name) or self._is_whole(name, connected)}
        doubtful: set[str] = set()
        for group in self._groups():
            names = set(group) - sources.forgotten
            unsure = names.intersection([roster.node.name, *roster.peers]) - whole
            if 2 * len(unsure) > len(names):
                doubtful |= unsure
        return doubtful

    @property
    def _has_only_copy(self) -> bool:
        return (self.roster.node.name,) in [one.placement.all for one in self.roster.own.ring.ranges]

    def _is_whole(self, name: str, connected: Collection[str]) -> bool:
        return name in connected and self.roster.peers[name].counts_for_quorums

    def _groups(self) -> set[tuple[str, ...]]:
        """The replicas of this node's ranges in its datacenter, also before a switch.

        A single one has nobody to read there. With another disk, it has only what other datacenters have
        kept, so their replicas count, too. Without any, it waits only if a peer knows a later disk."""
        node = self.roster.node
        rings = filter(None, [self.roster.own.ring, self.members.epochs.ring_in_switch])
        placements = [part.placement for ring in rings for part in ring.ranges]
        groups = {one.in_datacenter(node.datacenter) for one in placements}
        if self.roster.own.data.is_other_disk:
            groups |= {one.all for one in placements if one.in_datacenter(node.datacenter) == (node.name,)}
        is_last_copy = bool(self.runs.saw_later_run) and all([len(one.all) == 1 for one in placements])
        return {names for names in groups if node.name in names and (len(names) > 1 or is_last_copy)}

    # The ring

    @property
    def awaits_seeds(self) -> bool:
        """Rule 3. Seeds that have left may have had other host names, so a mere kill waits for none."""
        roster, discovery = self.roster, self.members.discovery
        if self.losses.is_accepted or not (
            roster.own.data.is_recovering and self.data_ring.may_predate_moves
        ):
            return False
        is_often_behind = self.unsaved.save is not None or roster.store.can_lose_keys
        is_confirmed = any([peer.is_up and peer.reported.has_same_ring for peer in roster.peers.values()])
        has_unmet = bool(discovery.unmet_seeds) or discovery.lacks_list
        has_grown = self.creation.forgotten_owners and (self._has_only_copy or self._doubtful(()))
        if discovery.may_lack_others or has_grown:
            return True
        return has_unmet and not (is_often_behind or is_confirmed)

    def _check_ring(self) -> None:
        """Note when no peer can know a later ring than the data's."""
        roster = self.roster
        if not self.data_ring.may_predate_moves or roster.own.fitness.lacks_data or self.awaits_seeds:
            return
        if not self._unconfirmed():
            self.data_ring.note_all_agree()
            self.keep()

    def _unconfirmed(self) -> set[str]:
        """The peers that are away, or have another ring."""
        digest, peers = self.roster.own.ring.digest, self.roster.peers.values()
        return {peer.name for peer in peers if not (peer.is_up and peer.reported.ring_digest == digest)}
