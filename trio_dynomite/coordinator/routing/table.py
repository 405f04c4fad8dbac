"""The routing table: finds the replica set of a key, of a position or of effects."""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping

from attrs import define, evolve, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.coordinator.routing.joint_quorum import JointQuorum, unsynced
from trio_dynomite.coordinator.routing.levels import quorum
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.coordinator.routing.succession import Succession
from trio_dynomite.data.effect import FIELDS, FLUSH, Flat, first_of
from trio_dynomite.model import Node
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.topology.ring import Placement, Ring
from trio_dynomite.topology.spans import Spans, common


@define(eq=False)
class RoutingTable:
    """All replica sets of the ring that a node uses. Many parts hold the table, so a new ring changes its
    contents."""

    ring: Ring
    replica_sets: list[ReplicaSet]
    of_key: Callable[[bytes], ReplicaSet]
    """Returns the replica set of a key."""
    locate: Callable[[bytes], ReplicaSet]
    """Like `of_key`; also stores the key's slot in the keyspace. Every request starts with it."""
    of_position: Callable[[int], ReplicaSet]
    abroad: dict[str, RoutingTable] = field(factory=dict)
    """The tables for the other datacenters to which this node has sent requests (`coordinator/homes/`)."""

    @property
    def all_replica_sets(self) -> list[ReplicaSet]:
        """Its own, and those of the tables `abroad`."""
        return [one for table in (self, *self.abroad.values()) for one in table.replica_sets]

    @property
    def is_changing(self) -> bool:
        """Whether any part of the ring is still changing."""
        return any([replica_set.joint_quorums or replica_set.unsynced for replica_set in self.replica_sets])

    @property
    def is_changing_anywhere(self) -> bool:
        """The same, also in the tables `abroad`."""
        return self.is_changing or any([table.is_changing for table in self.abroad.values()])

    @property
    def awaited_previous_owners(self) -> set[Peer]:
        """The previous replicas for lack of which a replica set has no quorum here."""
        joint_quorums = [one for each in self.replica_sets if each.is_replica for one in each.joint_quorums]
        return {peer for one in joint_quorums for peer in one.awaited(one.moved)}

    @property
    def lacking_previous_owners(self) -> list[str]:
        """The names of those that are not connected."""
        return sorted([peer.name for peer in self.awaited_previous_owners if not peer.is_up])

    def become(self, other: RoutingTable) -> None:
        """Take over the replica sets of another table, and retire those that it lacks."""
        kept = set(other.replica_sets)
        for replica_set in [one for one in self.replica_sets if one not in kept]:
            replica_set.retire()
        self.ring, self.replica_sets = other.ring, other.replica_sets
        self.of_key, self.locate, self.of_position = other.of_key, other.locate, other.of_position

    def of_slot(self, slot: int) -> ReplicaSet:
        """Return the replica set of a slot's first position."""
        return self.of_position(slot * (self.ring.partitioner.ring_size // SLOTS))

    def of_keys(self, keys: Iterable[bytes]) -> list[ReplicaSet]:
        """Return the replica sets of these keys, each once."""
        return list(dict.fromkeys(map(self.of_key, keys)))

    def of_spans(self, spans: Spans) -> list[ReplicaSet]:
        """Return the replica sets that have positions within these spans."""
        return [replica_set for replica_set in self.replica_sets if common(replica_set.spans, spans)]

    def of_effects(self, effects: Flat) -> ReplicaSet:
        """Return the replica set of the first effect."""
        if len(self.replica_sets) == 1:
            return self.replica_sets[0]
        effects = first_of(effects)
        return self.of_slot(effects[1]) if effects[0] == FLUSH else self.of_key(effects[2])

    def by_replica_set(self, effects: Flat) -> dict[ReplicaSet, Flat]:
        """Group effects by replica set."""
        groups: dict[ReplicaSet, Flat] = {}
        for at in range(0, len(effects), FIELDS):
            effect = effects[at : at + FIELDS]
            groups.setdefault(self.of_effects(effect), []).extend(effect)
        return groups

    def replica_sets_of(self, slots: range) -> Iterator[tuple[ReplicaSet, range]]:
        """Iterate over the replica sets of some slots, each with its part of them."""
        size = self.ring.partitioner.ring_size // SLOTS
        first, last = (
            bisect_left(self.ring.bounds, at) for at in (slots.start * size, slots.stop * size - 1)
        )
        for part in self.ring.ranges[first : last + 1]:
            yield (
                self.of_position(part.first),
                range(max(part.first // size, slots[0]), min(part.last // size, slots[-1]) + 1),
            )

    def slots_held_by(self, name: str) -> set[int]:
        """Return this node's slots of which node `name` is a present or a previous replica."""
        slot_of = self.ring.partitioner.slot_of_position
        shared = [one for one in self.replica_sets if one.is_replica and name in one.holders]
        spans = [span for replica_set in shared for span in replica_set.spans]
        return {slot for first, last in spans for slot in range(slot_of(first), slot_of(last) + 1)}

    def needed_among(self, unread: list[Peer], read: set[str]) -> list[Peer]:
        """Return the peers that hold keys of this node. Those that are down are needed only where no
        majority of the previous replicas was read."""
        holding, needed = set[str](), set[str]()
        for replica_set in [replica_set for replica_set in self.replica_sets if replica_set.is_replica]:
            holding |= replica_set.holders
            if any([joint.awaited(read) for joint in replica_set.joint_quorums]):
                needed |= replica_set.holders
        return [peer for peer in unread if peer.name in (needed if peer.is_down else holding)]


@define(eq=False)
class PreviousRing:
    """Finds the previous replicas of each placement in a new ring."""

    ring: Ring
    before: RoutingTable
    peers: Mapping[str, Peer]
    me: str
    local: str
    _overlaps: dict[Placement, dict[ReplicaSet, None]] = field(factory=dict)
    _went_to: dict[ReplicaSet, set[Placement]] = field(factory=dict)
    """The new placements of each previous replica set."""
    _made: dict[Placement, JointQuorum] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        previous = self.before.ring
        for range_ in self.ring.ranges:
            found = self._overlaps.setdefault(range_.placement, {})
            at = bisect_left(previous.bounds, range_.first)
            while at < len(previous.ranges) and previous.ranges[at].first <= range_.last:
                replica_set = self.before.of_position(previous.ranges[at].first)
                found[replica_set] = None
                self._went_to.setdefault(replica_set, set()).add(range_.placement)
                at += 1

    def same(self, placement: Placement) -> ReplicaSet | None:
        """Return the previous replica set with the same replicas and the same keys, if there is one."""
        overlaps = list(self._overlaps[placement])
        is_same = len(overlaps) == 1 and self._went_to[overlaps[0]] == {placement}
        return overlaps[0] if is_same and overlaps[0].placement == placement else None

    def of(self, placement: Placement) -> tuple[JointQuorum, ...]:
        """Return the other previous replicas of a placement, also those of changes that have not ended."""
        found: dict[Placement, JointQuorum] = {}
        for replica_set in self._overlaps[placement]:
            found.update({joint.placement: joint for joint in replica_set.joint_quorums})
        for replica_set in self._overlaps[placement]:
            found[replica_set.placement] = self._previous(replica_set.placement)
        replicas = set(placement.all)
        return tuple(joint for joint in found.values() if set(joint.placement.all) != replicas)

    def primary_since(self, placement: Placement) -> int:
        """Return the view since which no previous replica set of a placement has had another primary.

        A primary that was replaced before the ring changed must stay replaced (`succession.py`)."""
        return max([replica_set.succession.since for replica_set in self._overlaps[placement]])

    def _previous(self, placement: Placement) -> JointQuorum:
        if placement not in self._made:
            self._made[placement] = JointQuorum(placement, self.local, self.me, self.peers)
        return self._made[placement]


def make_replica_sets(
    ring: Ring,
    node: Node,
    peers: Mapping[str, Peer],
    keyspace: StoreKeyspace,
    before: RoutingTable | None = None,
    datacenter: str = "",
) -> RoutingTable:
    """The replica sets of `ring` as `node` sees them; where nothing changes, those of `before`.

    For another `datacenter`, they are those of a node there that has no copies."""
    made: dict[Placement, ReplicaSet] = {}
    node = evolve(node, datacenter=datacenter) if datacenter else node
    past = None if before is None else PreviousRing(ring, before, peers, node.name, node.datacenter)
    spans: dict[Placement, list[tuple[int, int]]] = {}
    for range_ in ring.ranges:
        spans.setdefault(range_.placement, []).append((range_.first, range_.last))
    for placement, stretches in spans.items():
        replica_set = past.same(placement) if past is not None else None
        if replica_set is None:
            since = 0 if past is None else past.primary_since(placement)
            replica_set = _make_replica_set(placement, node, peers, Succession(keyspace.clock, since))
            replica_set.spans = tuple(stretches)
            replica_set.has_stamps = keyspace.store.capabilities.has_stamps
            if past is not None:
                replica_set.joint_quorums = past.of(placement)
            replica_set.unsynced = unsynced(placement, replica_set.joint_quorums)
        replica_set.number = len(made)
        made[placement] = replica_set
    by_range = [made[range_.placement] for range_ in ring.ranges]
    bounds = ring.bounds

    def of_position(position: int) -> ReplicaSet:
        return by_range[bisect_left(bounds, position)]

    by_slot: list[ReplicaSet] = []
    if ring.partitioner.ring_size == ring.partitioner.slot_count:  # else a token may cut a slot in two
        for part, replica_set in zip(ring.ranges, by_range, strict=True):
            by_slot += [replica_set] * part.size
    of_key, locate = _lookups(ring, by_slot, of_position, keyspace)
    return RoutingTable(ring, list(made.values()), of_key, locate, of_position)


def _lookups(
    ring: Ring, by_slot: list[ReplicaSet], of_position: Callable[[int], ReplicaSet], keyspace: StoreKeyspace
) -> tuple[Callable[[bytes], ReplicaSet], Callable[[bytes], ReplicaSet]]:
    """Return `of_key` and `locate`."""
    position_of, slot_of = ring.partitioner.position, keyspace.store.slot_of

    def of_key(key: bytes) -> ReplicaSet:
        return by_slot[slot_of(key)] if by_slot else of_position(position_of(key))

    def locate(key: bytes) -> ReplicaSet:
        keyspace.key, keyspace.slot = key, slot_of(key)
        return by_slot[keyspace.slot] if by_slot else of_key(key)

    return of_key, locate


def _make_replica_set(
    placement: Placement, node: Node, peers: Mapping[str, Peer], succession: Succession
) -> ReplicaSet:
    replicas = dict(placement.replicas)
    racks = {dc: len(names) for dc, names in replicas.items()}
    replica_set = ReplicaSet(0, placement, racks, node.datacenter, succession, node.name)
    replica_set.order = [
        None if name == node.name else peers[name] for name in replicas.get(node.datacenter, ())
    ]
    replica_set.local_names = placement.in_datacenter(node.datacenter)
    replica_set.others_needed = quorum(len(replica_set.order)) - 1
    replica_set.copies = [peer for peer in replica_set.order if peer is not None]
    replica_set.remote = {
        dc: [peers[name] for name in names if name != node.name]
        for dc, names in replicas.items()
        if dc != node.datacenter
    }
    replica_set.is_replica = None in replica_set.order
    replica_set.is_alone = not any(True for _ in replica_set.everywhere())
    return replica_set
