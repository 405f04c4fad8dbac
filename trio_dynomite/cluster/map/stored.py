"""The members and the cluster map across restarts (`membership/stored.py` has the format).

1. Nothing is stored before the last run's members were read.
2. What was stored overrides the file, which is only a proposal.
3. A node without a disk stores its members if others keep data, so that it knows of its loss.
"""

from typing import TYPE_CHECKING

from attrs import define, evolve

from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.legacy import OldData, is_of_old_release
from trio_dynomite.cluster.map.last_ring import LastRing
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.ring import is_on_ring, why_not_beside
from trio_dynomite.membership.stored import decode_members, encode_members, is_beside_disks
from trio_dynomite.model import NodeState
from trio_dynomite.topology.ring import Ring

if TYPE_CHECKING:
    from trio_dynomite.cluster.map.founding import Founding
    from trio_dynomite.cluster.map.table import MemberTable
    from trio_dynomite.cluster.recovery.data_ring import DataRing


@define(eq=False)
class StoredMembers:
    """Fills one node's table from its store, and writes it back."""

    roster: Roster
    table: MemberTable
    founding: Founding
    horizons: Horizons
    identity: Identity
    data_ring: DataRing
    _has_begun: bool = False
    _recalled: list[str] | None = None
    """The members that its own data names, unless that may be outdated. An earlier `init` wrote none."""
    _was_other_disk: bool | None = None
    """What `keep` has last stored."""

    @property
    def last_ring(self) -> LastRing:
        """What the last run has stored."""
        roster, partitioner = self.roster, self.roster.own.ring.partitioner
        return LastRing(
            roster.store,
            roster.settings,
            partitioner,
            self.table.own,
            self.table.listed,
            self.table.has_seeds,
        )

    def begin(self, *, had_no_seeds: bool) -> None:
        """Read the members from the open store.

        They are not stored yet, since the data's ring may need the former ones."""
        table = self.table
        is_first, self._has_begun = not self._has_begun, True
        table.put(evolve(table.own, is_durable=self.identity.is_durable))
        store = self.roster.store
        data = store.last_members
        if table.has_seeds:
            table.old = OldData.of(store, self.roster.node, has_founders=bool(self.identity.founders))
        if table.has_seeds and data:
            owner, stored, cluster_map = decode_members(data, self.roster.settings.cluster)
            if had_no_seeds and self.roster.settings.accepts_loss:
                # Nobody has noted the deleted ones as forgotten, so they would return to the ring.
                stored = [one for one in stored if one.name in table.known]
            if is_first:
                self.founding.withhold_tokens(stored)
            self._recall(owner, stored, cluster_map)
        elif table.has_seeds and is_first:
            self.founding.withhold_tokens([])
        elif not table.has_seeds:
            self._recall_ring()
        table.on_map()

    def _recall(self, owner: str, stored: list[Member], cluster_map: bytes) -> None:
        table = self.table
        table.known_map.recall(cluster_map, is_own=owner == table.own.name)
        self.horizons.note_listed(table.known.keys() - {table.own.name, *[member.name for member in stored]})
        for member in stored:
            is_renamed = member.name == owner and why_not_beside(member, [table.own], table.ring_size)
            if member.name != table.own.name and not is_renamed and is_on_ring(member, table.ring_size):
                table.put(member)
        self.founding.settle_tokens(stored)
        if owner == table.own.name and not self.roster.store.start.may_lack_writes:
            self._recalled = [one.name for one in stored if one.status is not Status.FORGOTTEN]
        table.update_ring()

    def _recall_ring(self) -> None:
        """Without seeds, go on with the ring of the last run."""
        table = self.table
        owner, stored, cluster_map = self.last_ring.members
        if is_beside_disks(self.roster.store.last_members):
            table.note_durability(stored)
        table.known_map.recall(cluster_map, is_own=owner == table.own.name)
        table.use_ring(stored if table.known_map.is_voted else self.last_ring.ring())

    @property
    def presumed_ring(self) -> Ring:
        """The ring of data that names none."""
        return self.table.old.presumed_ring(self.roster.own.ring, self.roster.settings.without_seeds)

    @property
    def was_alone(self) -> bool:
        """Whether its data shows that no node will call. A run that has not served has not found that out."""
        has_served = self.data_ring.ring is not None
        return self._recalled == [] or (self._recalled == [self.table.own.name] and has_served)

    def keep(self) -> None:
        """Store the members and the map. A cache stores none: it has nothing to lose by starting alone."""
        table = self.table
        roster = self.roster
        if table.old.lacks_members and len(table.known) == 1:
            return  # or the next start would be sure that there are no others
        if self._has_begun and roster.settings.copies:
            # A node that has just got a disk, or has no snapshot, must remember its loss until it has copied.
            start = roster.store.start
            has_lost = (start.is_unsaved or is_beside_disks(start.members)) and not roster.has_served
            members = encode_members(
                roster.settings.cluster,
                table.own.name,
                table.known.values(),
                table.known_map.stored(),
                self.identity.founders,
                is_beside_disks=has_lost or self._is_beside_disks,
                saved_syncs=self.data_ring.saved_syncs,
                is_other_disk=roster.own.data.is_other_disk,
            )
            roster.store.metadata.keep_members(members)
            self._was_other_disk = roster.own.data.is_other_disk

    def keep_disk(self) -> None:
        """Store the members again if they no longer say whether this node runs with another disk."""
        if self._was_other_disk != self.roster.own.data.is_other_disk:
            self.keep()

    def keeps_data(self, name: str) -> bool:
        """Whether a member's data may outlive it.

        If the file cannot tell, it does if this node's does, or if it last ran an old release."""
        table = self.table
        identity, member = self.identity, table.known.get(name)
        if name in identity.durable_nodes or (
            identity.is_durable and (table.has_seeds or name not in table.listed)
        ):
            return True
        if member is None:
            return False
        return bool(member.is_durable) or (
            table.has_seeds and name not in table.listed and is_of_old_release(member)
        )

    @property
    def _present(self) -> list[Member]:
        return [one for one in self.table.known.values() if one.status is not Status.FORGOTTEN]

    @property
    def does_any_keep_data(self) -> bool:
        """Whether this node keeps its data, or a member that is not forgotten does."""
        return self.identity.is_durable or any([self.keeps_data(one.name) for one in self._present])

    @property
    def _is_beside_disks(self) -> bool:
        """Whether this node's data ends with it, but another member has run, and may keep its own.

        Before there is a cluster, it has nothing to lose."""
        present = self._present
        if not self.identity.founders:  # a file may list nodes that never ran
            present = [one for one in present if self.table.state_of(one) is NodeState.NORMAL]
        return not self.identity.is_durable and any([self.keeps_data(one.name) for one in present])
