"""The ring of a node's data: the last one for which an initial sync was complete.

It is stored with the data. So a node notices ranges that it lacks after the ring has changed, after it got
another node's backup, or after it was stopped while it copied. These are MISSING (`replica_state.py`).
"""

from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from attrs import define, frozen

from trio_dynomite.cluster.replica_state import ALL_SLOTS
from trio_dynomite.membership.member import Member, decode_member, encode_member
from trio_dynomite.membership.stored import decode_stored
from trio_dynomite.model import Node, PreviousRange
from trio_dynomite.topology.ring import Placement, Ring
from trio_dynomite.topology.spans import Spans, union, without

if TYPE_CHECKING:
    from trio_dynomite.storage.store import Store


def ranges_of(ring: Ring) -> tuple[PreviousRange, ...]:
    """The ranges of a ring."""
    slot_of = ring.partitioner.slot_of_position
    return tuple([(slot_of(one.first), slot_of(one.last), one.placement.replicas) for one in ring.ranges])


def has_other_slots(stored: Mapping[str, Any], name: str, ring: Ring) -> bool:
    """Whether a ring gives a node other slots than those of a stored `DataRing`."""
    return "ring" in stored and slots_of(stored["owner"], _ring_of(stored, ring)) != slots_of(name, ring)


def slots_of(name: str, ring: Ring) -> Spans:
    """The slots of which a node is a replica."""
    return union([(slots[0], slots[-1]) for slots, names in _holders(ranges_of(ring)) if name in names])


def members_of(stored: Mapping[str, Any]) -> list[Member]:
    """The members of a stored `DataRing`; none if it has no ring."""
    return list(map(decode_member, stored.get("ring", ())))


def _ring_of(stored: Mapping[str, Any], ring: Ring) -> Ring:
    return Ring.of([member.node for member in members_of(stored)], ring.partitioner)


def _holders(ranges: Iterable[PreviousRange]) -> Iterator[tuple[range, frozenset[str]]]:
    """Iterate over the slots of each range, with its replicas in all datacenters."""
    for first, last, replicas in sorted(ranges):
        yield range(first, last + 1), frozenset(Placement(replicas).all)


@frozen
class Missing:
    """A part of this node's ranges that its data lacks."""

    slots: range
    replicas: frozenset[str]
    """Its other replicas."""
    previous_owners: frozenset[str] | None
    """The other nodes that had it before; None if the data knows no previous ring."""
    guessed: str | None = None
    """The one of `previous_owners` that has it only if the two nodes' data was swapped."""


@define(eq=False)
class DataRing:
    """Which ranges one node's data has completely. Only these methods change it."""

    me: str
    owner: str = ""
    """The node whose ranges in `ring` the data has."""
    ring: Ring | None = None
    """None: the data has no range completely."""
    held: Spans = ()
    """The slots that the data has completely: those of `ring`, and former ones until they are handed over."""
    previous_ring: Ring | None = None
    """`ring` at the start."""
    may_predate_moves: bool = False
    """The data may be a backup from before a change of the ring, and not all peers have confirmed `ring`."""
    syncs: int = 0
    """The number of the last initial sync that the data has."""
    saved_syncs: int = 0
    """That of the last one whose new slots have reached the disk. It is stored beside the data."""
    _missing: tuple[Ring, list[Missing]] | None = None

    @property
    def previous_nodes(self) -> Mapping[str, Node]:
        """The nodes of `previous_ring`."""
        return {} if self.previous_ring is None else self.previous_ring.nodes

    # The start

    def recall(self, stored: Mapping[str, Any], store: Store, ring: Ring) -> None:
        """Read what `stored` has returned."""
        self.syncs, self.saved_syncs = stored.get("syncs", 0), decode_stored(store.last_members).saved_syncs
        if "ring" in stored and not store.start.is_superseded:
            self.owner, self.ring, self._missing = stored["owner"], _ring_of(stored, ring), None
            self.previous_ring = self.ring
            self.may_predate_moves = store.start.may_lack_writes or stored.get("may_predate_moves", False)
            self.may_predate_moves |= self.owner == self.me and self.syncs < self.saved_syncs
            self.held = union(stored.get("held", slots_of(self.owner, self.ring)))

    def remember(self, lost: Ring | None) -> None:
        """Note the ring of data that was lost, if it is known."""
        self.previous_ring = lost or self.previous_ring

    def stored(self) -> dict[str, Any]:
        """What must outlive this run."""
        if self.ring is None:
            return {}
        ring = [encode_member(Member.of(node, 0)) for node in self.ring.nodes.values()]
        origin = {"may_predate_moves": self.may_predate_moves, "syncs": self.syncs}
        return origin | {"owner": self.owner, "ring": ring, "held": self.held}

    # What peers show

    def suspect_backup(self) -> None:
        """Note that the stored data is older than a run which a peer has met."""
        self.may_predate_moves = True

    def note_all_agree(self) -> None:
        """Note that the data is not from before a change of the ring."""
        self.may_predate_moves = False

    # Copying

    def complete(self, ring: Ring) -> None:
        """Note that the data has all of this node's ranges in `ring`."""
        self.syncs = max(self.syncs, self.saved_syncs) + 1
        self.owner, self.ring, self._missing = self.me, ring, None
        self.held = union(self.held + slots_of(self.me, ring))

    def note_saved(self, syncs: int) -> None:
        """Note that the slots of this initial sync have reached the disk."""
        self.saved_syncs = syncs

    def release(self, slots: range) -> None:
        """Note that these slots were handed over."""
        self.held = without(self.held, slots[0], slots[-1])

    # What is missing

    def missing(self, ring: Ring) -> list[Missing]:
        """The parts of this node's ranges in `ring` that the data lacks."""
        if self._missing is None or self._missing[0] is not ring:
            self._missing = ring, list(self._find_missing(ring))
        return self._missing[1]

    def missing_slots(self, ring: Ring) -> Spans:
        """As `ReplicaState.missing`."""
        if self.ring is None:
            return ALL_SLOTS
        return union([(part.slots[0], part.slots[-1]) for part in self.missing(ring)])

    def slots_only_of(self, name: str, running: Collection[str], ring: Ring) -> Spans:
        """The slots that a member has in `ring`, or had in the data's ring, without any running node."""
        holders = _holders(ranges_of(ring) + ranges_of(self.ring or ring))
        return union(
            [(slots[0], slots[-1]) for slots, names in holders if name in names and names.isdisjoint(running)]
        )

    def _find_missing(self, ring: Ring) -> Iterator[Missing]:
        slot_of, previous = ring.partitioner.slot_of_position, self.ring
        for part in ring.ranges:
            if self.me not in part.placement.all:
                continue
            replicas = frozenset(part.placement.all) - {self.me}
            slots = range(slot_of(part.first), slot_of(part.last) + 1)
            if previous is None:
                yield Missing(slots, replicas, None)
                continue
            first, last = bisect_left(previous.bounds, part.first), bisect_left(previous.bounds, part.last)
            for before in previous.ranges[first : last + 1]:
                if self.owner not in before.placement.all:
                    # If this node had it, and now has the data of another, that one may have this node's.
                    previous_owners = {
                        self.owner if name == self.me else name for name in before.placement.all
                    }
                    ends = max(part.first, before.first), min(part.last, before.last)
                    lacking = range(slot_of(ends[0]), slot_of(ends[1]) + 1)
                    guessed = self.owner if self.me in before.placement.all else None
                    yield Missing(lacking, replicas, frozenset(previous_owners), guessed)
