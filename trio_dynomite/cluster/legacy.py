"""What can be concluded from the data of releases before 0.3.0, which stored neither members nor ranges.

No other module knows these releases. What 0.3.0 has stored is read as it is.
"""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Any

from attrs import frozen

from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.storage.authors import has_other_authors
from trio_dynomite.topology.ring import Ring

if TYPE_CHECKING:
    from trio_dynomite.membership.member import Member
    from trio_dynomite.model import Node
    from trio_dynomite.storage.store import Store


@frozen
class OldData:
    """What a node with seeds has found at its start. The default stands for any other data, or none."""

    lacks_members: bool = False
    """The node has run, but has stored no members."""
    had_others: bool = False
    """Such data shows that there were other members."""

    @classmethod
    def of(cls, store: Store, node: Node, *, has_founders: bool) -> OldData:
        """Examine an open store."""
        has_run = store.is_restored or (has_founders and not store.why_unlisted)
        if store.last_members or not has_run:
            return cls()
        return cls(lacks_members=True, had_others=has_founders or has_other_authors(store, node.id))

    def presumed_ring(self, ring: Ring, without_seeds: Collection[Node]) -> Ring:
        """The ring of data that names none. These releases needed tokens to divide a rack with seeds."""
        return Ring.of(without_seeds, ring.partitioner) if without_seeds and self.lacks_members else ring


def names_no_members(store: Store, stored: Collection[Member]) -> bool:
    """Whether there is data, but only the file can say whose."""
    return store.is_restored and not stored


def is_of_old_release(member: Member) -> bool:
    """Whether a stored member last ran a release that did not announce whether it keeps its data."""
    return member.is_durable is None and bool(member.incarnation)


def is_upgraded(stored: Mapping[str, Any], store: Store) -> bool:
    """Whether one of these releases has begun the data, given what `StoredState` has kept with it."""
    return bool(stored.get("is_upgraded", store.is_restored))


def presume_ranges(sources: Sources, store: Store, ring: Ring) -> None:
    """Take data that names no ring for complete, unless records of other nodes show an edit."""
    if not store.is_restored or store.start.is_superseded:
        return
    data_ring, me = sources.data_ring, ring.nodes[sources.data_ring.me]
    own = {slot for part in data_ring.missing(ring) for slot in part.slots}
    if own.issuperset([slot for slot, records in enumerate(store.records) if len(records)]):
        data_ring.complete(ring)
        return
    for node in ring.nodes.values():
        if node is not me and node.place == me.place:
            sources.note_possible_owner(node.name)
