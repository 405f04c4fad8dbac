"""What a node does as a replica: merge effects and records from peers, and send them its own."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import islice
from types import MappingProxyType
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.peers.batch import Batch
from trio_dynomite.cluster.peers.link import Link
from trio_dynomite.cluster.peers.packed import encode_effects
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import mixed
from trio_dynomite.data.effect import (
    FIELDS,
    Flat,
    newest_clock,
    record_effect,
    unpack_record,
)
from trio_dynomite.data.record import COUNTS, digest
from trio_dynomite.data.stamp import NODE_BITS, NODE_MASK, pack
from trio_dynomite.protocol.frames import PAGE_BYTES, Ability
from trio_dynomite.protocol.messages import SlotLimits, Slots, SyncSlots
from trio_dynomite.storage.contract import SLOTS_OPEN
from trio_dynomite.storage.sizes import weight_of_any

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.own_state import OwnState
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.model import Node
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.storage.store import Store

_NO_CUTOFFS: Mapping[int, int] = MappingProxyType({})
_LARGE = 1000
"""Elements of a large collection."""
SYNC_PAGE_EFFECTS = 2000


@define(eq=False)
class Replica:
    """The copies of one node."""

    node: Node
    own: OwnState
    keyspace: StoreKeyspace
    gaps_filled: int = 0
    """Number of records that were sent because another replica had no earlier version."""
    _shared: dict[str, list[int]] = field(factory=dict)
    """For each peer, the slots of which both nodes have copies."""
    regained: set[int] = field(factory=set)
    """Slots that became ours with the last change of the ring. Old records here may be outdated until the
    initial sync is complete."""

    @property
    def store(self) -> Store:
        """The node's store."""
        return self.keyspace.store

    def merge_effects(self, origin: int, effects: Flat) -> list[bytes]:
        """Merge the effects of a frame. Return the keys for which an earlier version is missing here."""
        if effects:
            self.keyspace.clock.hear(newest_clock(effects) << NODE_BITS | origin)
        return self.keyspace.store.apply(origin, effects)

    def merge_floor(self, slot: int, floor: int) -> None:
        """Apply a peer's last flush of a slot."""
        keyspace = self.keyspace
        if floor > keyspace.store.floors[slot]:
            keyspace.clock.hear(floor)
            keyspace.store.flush(slot, slot, floor)

    def merge_records(self, effects: Flat, cutoffs: Mapping[int, int] = _NO_CUTOFFS) -> int:
        """Merge whole records from a peer, with its cutoffs of their slots. Return how many were new here."""
        store, clock = self.store, self.keyspace.clock
        if effects:
            clock.hear(max(effects[3::FIELDS]) << NODE_BITS | NODE_MASK)
        news = 0
        for slot, key, packed in zip(effects[1::FIELDS], effects[2::FIELDS], effects[4::FIELDS], strict=True):
            news += store.merge(slot, key, unpack_record(packed), cutoffs.get(slot, 0))
        return news

    def records_of(
        self, keys: list[bytes], part_of: Callable[[bytes], Iterable[bytes] | None] = lambda key: None
    ) -> Flat:
        """Return some keys' records, or parts of them, as effects."""
        store = self.store
        effects: Flat = []
        for key in keys:
            slot = store.slot_of(key)
            effects += record_effect(slot, key, store.get(slot, key), part_of(key))
        return effects

    def weight_of(self, key: bytes) -> int:
        """Return about how many bytes a key's record has."""
        store = self.store
        return weight_of_any(key, store.get(store.slot_of(key), key))

    def is_large(self, key: bytes) -> bool:
        """Whether a key has a collection so large that a part should be sent instead of the whole."""
        store = self.store
        if store.capabilities.is_remote:
            return False
        body = store.get(store.slot_of(key), key)[COUNTS]
        return isinstance(body, Cells) and body.live > _LARGE

    def fill_gaps(self, link: Link, keys: list[bytes]) -> None:
        """Send whole records to a replica that has no earlier version of them."""
        self.gaps_filled += len(keys)
        effects, origin = self.records_of(keys), self.node.id
        relay = link.peer.node.datacenter != self.node.datacenter
        link.send_effects(encode_effects(origin, effects), Batch(effects), origin, effects, relay=relay)

    def mixes_slots_with(self, peer: Peer) -> bool:
        """Whether both this node and `peer` have mixed digests of their slots."""
        return peer.mixes_digests and not (peer.abilities & Ability.SHORT_SUMS or self.store.short_sums)

    def first_that_differ(self, asked: SyncSlots) -> list[int]:
        """Return the first few slots that differ."""
        slots, digests = asked.slots, asked.digests
        known = self.store.slot_digests(slots, is_mixed=asked.is_mixed)
        differ = (slot for slot, ours, theirs in zip(slots, known, digests, strict=True) if ours != theirs)
        return list(islice(differ, SLOTS_OPEN))

    def slots_that_differ(self, asked: SyncSlots) -> Slots:
        """Return the records of the slots that differ, and this node's view of the primaries."""
        store, own, slots, digests = self.store, self.own, asked.slots, asked.digests
        page = Slots(asked.number, 0, [], [], own.view_number, own.primaries, own.view.ring)
        known = store.slot_digests(slots, is_mixed=asked.is_mixed)
        if known == digests:
            page.compared = len(slots)
            return page
        weight = 0
        for slot, ours, theirs in zip(slots, known, digests, strict=True):
            if ours != theirs and not self.store.is_open([slot]):
                break
            page.compared += 1
            if ours == theirs:
                continue
            if store.absent_at[slot]:
                page.limits.append(SlotLimits(slot, pack(store.floors[slot]), pack(store.cutoffs[slot])))
            for key, record in store.scan(slot):
                page.effects += record_effect(slot, key, record)
                weight += weight_of_any(key, record)
            if len(page.effects) > SYNC_PAGE_EFFECTS * FIELDS or weight > PAGE_BYTES:
                break
        return page

    def slots_shared_with(self, peer: Peer) -> list[int]:
        """Return the slots of which both this node and `peer` have copies."""
        shared = self._shared.get(peer.name)
        if shared is None:
            shared = self._shared[peer.name] = self._slots(lambda names: {self.node.name, peer.name} <= names)
        return shared

    def own_slots(self) -> set[int]:
        """Return the slots of which this node has a copy, or a part of one."""
        return set(self._slots(lambda names: self.node.name in names))

    def forget_shared(self) -> None:
        """Clear what depends on the ring."""
        self._shared.clear()

    def _slots(self, is_wanted: Callable[[set[str]], bool]) -> list[int]:
        """Return the slots of the ranges whose replicas are wanted."""
        slot_of = self.own.view.partitioner.slot_of_position
        found: set[int] = set()
        for range_ in self.own.view.ranges:
            if is_wanted(set(range_.placement.all)):
                found.update(range(slot_of(range_.first), slot_of(range_.last) + 1))
        return sorted(found)

    def digest_of(self, keys: bytes | list[bytes], *, is_mixed: bool = True) -> int:
        """Return the digest of a key's record, or of several keys' records together."""
        keyspace, store = self.keyspace, self.store
        if not isinstance(keys, bytes):
            return store.digest_of(keys, is_mixed=is_mixed)
        if not is_mixed:
            return store.digest_of([keys], is_mixed=False)
        return mixed(digest(store.get(keyspace.slot if keys is keyspace.key else store.slot_of(keys), keys)))
