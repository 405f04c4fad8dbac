"""What a node stores about itself beside its records, and reads at its next start.

It is one value in `Store.metadata`, because all of it describes the same data. Each part encodes its own
fields. The members are stored apart, since they can outlive the data (`map/stored.py`).
"""

from typing import Any

import msgspec
from attrs import define

from trio_dynomite.cluster import legacy
from trio_dynomite.cluster.bootstrap.choices import Choices
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.recovery.data_ring import DataRing
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.replication.partitions import Partitions
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.stored import decode_stored, founders_of


@define(eq=False)
class StoredState:
    """Reads and writes that value for one node."""

    roster: Roster
    identity: Identity
    members: Members
    data_ring: DataRing
    sources: Sources
    runs: Runs
    horizons: Horizons
    partitions: Partitions
    choices: Choices
    is_read: bool = False
    _kept_loss: int = 0

    def read(self) -> None:
        """Read from the open store whose data it has, the members of its cluster, and its ranges."""
        self.is_read = True
        roster, members = self.roster, self.members
        kept = members.stored.last_ring.identity
        is_copy = kept.get("cluster") != roster.settings.cluster  # to begin another cluster
        is_own = kept.get("node") == roster.node.name
        self._read_ids(kept, is_copy=is_copy, is_own=is_own)
        self.horizons.recall(kept.get("unknown_until", {}).items())
        members.discovery.seeds.recall(() if is_copy else kept.get("seeds", ()))
        members.stored.begin(had_no_seeds="awaited" in kept)
        self.runs.begin({} if is_copy else kept, roster.turn.now_ms, is_own=is_own)
        ranges = kept.get("holdings")
        if is_copy and not members.stored.last_ring.has_other_slots:  # it needs no previous replica
            ranges = None
        self._read_ranges(ranges or {})
        self.choices.recall({} if is_copy else kept)
        members.stored.keep()
        if is_own and not is_copy:
            self.partitions.recall(kept)
        self.keep()

    def _read_ids(self, kept: dict[str, Any], *, is_copy: bool, is_own: bool) -> None:
        identity, store = self.identity, self.roster.store
        identity.founders = frozenset(() if is_copy else kept["founders"])
        if self.members.table.has_seeds and store.last_members and not identity.founders:
            # The members can outlive the data. Without their id, they could get into another cluster.
            identity.founders = frozenset(founders_of(store.last_members, self.roster.settings.cluster))
        identity.data = kept["data"] if is_own and not store.start.is_superseded else identity.run
        self._kept_loss = kept.get("last_loss", 0)
        identity.is_upgraded = legacy.is_upgraded(kept, store)

    def _read_ranges(self, stored: dict[str, Any]) -> None:
        own, store, ring = self.roster.own, self.roster.store, self.members.stored.presumed_ring
        self.data_ring.recall(stored, store, ring)
        if not stored:
            legacy.presume_ranges(self.sources, store, ring)
        if store.start.has_lost_data and self.data_ring.ring is None:
            self.data_ring.remember(self.members.stored.last_ring.lost_ring())
        own.data = own.data.lacking(self.data_ring.missing_slots(own.ring))
        own.data = own.data.on_disk(is_other=self._is_other_disk(stored))
        if store.start.may_lack_writes or stored.get("is_behind"):
            own.data = own.data.lost_writes()

    def _is_other_disk(self, stored: dict[str, Any]) -> bool:
        """Whether data is missing, and neither the settings nor a backup explain that."""
        store, start = self.roster.store, self.roster.store.start
        if not self.identity.is_durable:
            return False
        if start.lost_files or start.is_superseded:
            return True
        was_other = decode_stored(store.metadata.members if stored else store.last_members).is_other_disk
        if was_other:  # the settings explain only what this disk has lost, and not the former one
            return not self._awaits_no_disk(stored)
        if stored and was_other is not None:  # an earlier run has judged this data
            return False
        is_of_old_release = store.is_restored and not stored
        return self.data_ring.ring is None and not (start.has_lost_data or is_of_old_release)

    def _awaits_no_disk(self, stored: dict[str, Any]) -> bool:
        """Whether this data has waited for no former disk, whatever was in its place before."""
        is_backup = self.roster.store.keeps_every_write and self.data_ring.may_predate_moves
        return bool(is_backup or self.data_ring.held) and not stored.get("is_behind")

    def keep(self) -> None:
        """Store the value if it has changed."""
        if not self.is_read:
            return
        identity, store = self.identity, self.roster.store
        stored: dict[str, Any] = {
            "cluster": self.roster.settings.cluster,
            "node": identity.name,
            "data": identity.data,
            "founders": sorted(identity.founders),
            "is_upgraded": identity.is_upgraded,
            **self.choices.stored(),
        }
        if self.last_loss:
            stored["last_loss"] = self.last_loss
        if self.roster.settings.copies:
            stored |= self._about_data()
            self.members.stored.keep_disk()
        if (encoded := msgspec.msgpack.encode(stored)) != store.metadata.identity:
            store.metadata.keep_identity(encoded)

    def _about_data(self) -> dict[str, Any]:
        members, peers, data = self.members, self.roster.peers, self.roster.own.data
        ranges = {"is_behind": data.is_recovering} | self.data_ring.stored()
        stored: dict[str, Any] = {"holdings": ranges, "unknown_until": dict(self.horizons.latecomers())}
        if not members.table.has_seeds:
            stored["awaited"] = sorted(peers.keys() - members.table.listed.keys())
        elif seeds := members.discovery.seeds.stored():
            stored["seeds"] = seeds
        return stored | self.partitions.stored() | self.runs.stored(peers)

    @property
    def last_loss(self) -> int:
        """The last run in which writes may have been lost that no other replica had; 0 if there was none."""
        may_have_lost = self.identity.is_durable or self.roster.store.start.has_lost_data
        has_lost = may_have_lost and self.roster.own.data.has_recovered_with_loss
        return self.identity.run if has_lost else self._kept_loss
