"""The ring of a node's last run, and why its file may not fit it."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import msgspec
from attrs import evolve, frozen

from trio_dynomite.cluster.map.known_map import KnownMap, epoch_zero
from trio_dynomite.cluster.recovery.data_ring import has_other_slots, members_of
from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.ring import is_on_ring, nodes_of
from trio_dynomite.membership.stored import decode_members, map_of_other_cluster
from trio_dynomite.topology.ring import Ring

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.settings import RosterSettings
    from trio_dynomite.model import Node
    from trio_dynomite.storage.store import Store
    from trio_dynomite.topology.partitioner import Partitioner


@frozen
class LastRing:
    """Reads what the last run has stored. So ask before the node has stored anything."""

    store: Store
    settings: RosterSettings
    partitioner: Partitioner
    me: Member
    listed: Mapping[str, Node]
    """The nodes of the file."""
    has_seeds: bool

    @property
    def identity(self) -> dict[str, Any]:
        """What `StoredState.keep` has stored; empty if nothing."""
        stored = self.store.metadata.identity
        return dict(msgspec.msgpack.decode(stored)) if stored else {}

    @property
    def members(self) -> tuple[str, list[Member], bytes]:
        """As `decode_members`. They may outlast the data."""
        data = self.store.last_members
        return decode_members(data, self.settings.cluster) if data else ("", [], b"")

    @property
    def has_other_slots(self) -> bool:
        """Whether a file without seeds gives this node other slots than its data has."""
        if self.has_seeds:
            return False
        ring = Ring.of(self.listed.values(), self.partitioner)
        return has_other_slots(self.identity.get("holdings", {}), self.me.name, ring)

    def ring(self) -> list[Member]:
        """Without seeds, the members with the tokens of the last run; none if the file decides.

        It does if the node or its cluster has only got another name."""
        kept, (_, stored, _) = self.identity, self.members
        is_renamed = kept.get("cluster") != self.settings.cluster or kept["node"] not in self.listed
        is_void = self.store.start.is_superseded or (is_renamed and not self.has_other_slots)
        served = [] if is_void else members_of(kept.get("holdings", {}))
        details = {one.name: one for one in stored}
        ring = [evolve(details.get(one.name, one), tokens=one.tokens, pending=()) for one in served]
        if self.store.start.has_lost_data and not ring:
            ring = [one for one in stored if one.status is not Status.FORGOTTEN]
        return ring if all([is_on_ring(one, self.partitioner.ring_size) for one in ring]) else []

    def lost_ring(self) -> Ring | None:
        """The ring of this node's lost data, if it was that of epoch 0, and nobody had begun to vote."""
        owner, members, vote = self.members
        if (
            vote
            or owner != self.me.name
            or not all([is_on_ring(one, self.partitioner.ring_size) for one in members])
        ):
            return None
        nodes = nodes_of(members)
        return Ring.of(nodes, self.partitioner) if any([node.tokens for node in nodes]) else None

    def why_no_seeds(self) -> str:
        """Why seeds cannot be turned on yet; "" if they can. With them, no file deletes a node."""
        kept, (owner, stored, _) = self.identity, self.members
        had_no_seeds = "awaited" in kept and kept["cluster"] == self.settings.cluster
        if not (had_no_seeds and self.has_seeds) or self.settings.accepts_loss:
            return ""
        names = {one.name for one in stored}
        has_new = owner == self.me.name and not names.issuperset(self.listed)
        if not (
            awaited := ", ".join(kept["awaited"] or sorted(names - self.listed.keys() if has_new else ()))
        ):
            return ""
        return (
            f"nodes that were deleted from [[nodes]] may have data that this node lacks ({awaited}): start"
            " without cluster.seeds until status shows no problem, or once with storage.accept_loss=true"
        )

    def why_no_copy(self) -> str:
        """Why the data of a cluster with another name cannot be used; "" if it can."""
        data, previous = self.store.metadata.members, KnownMap(self.me.name, epoch_zero((), self.partitioner))
        if data and not self.settings.accepts_loss:
            previous.recall(map_of_other_cluster(data, self.settings.cluster), is_own=False)
        shares = () if previous.cluster_map.follows_files else previous.cluster_map.shares
        racks = [share.place for share in shares if share.tokens]
        if len(set(racks)) == len(racks):
            return ""
        return (
            "the data is of a cluster with another name, and only its plan says which keys each node has:"
            " keep that name, or start empty and import its backups"
        )

    def why_not_listed(self) -> str:
        """Why the last ring rules out the nodes of the file; "" if it does not."""
        zero = epoch_zero(() if self.has_seeds else [one.node for one in self.ring()], self.partitioner)
        stored = KnownMap(self.me.name, zero, listed=() if self.has_seeds else self.listed.values())
        stored.recall(self.members[2], is_own=False)
        cluster_map = stored.cluster_map
        unlisted = sorted({share.name for share in cluster_map.shares} - self.listed.keys())
        if unlisted and not (self.has_seeds or self.settings.accepts_loss or cluster_map.follows_files):
            return (
                f"the ring's plan also has {', '.join(unlisted)}: put cluster.seeds back, or list these"
                " nodes. If they are lost, start once with storage.accept_loss=true"
            )
        return stored.why_not(self.me, cluster_map) or ""
