"""What a node does as a replica: merge effects and records from peers, and send them its own."""

from collections.abc import Callable, Iterable, Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.link import UNREADABLE, Link
from trio_dynomite.cluster.links.packed import encode_effects
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.cluster.replication.deltas import deltas_for
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import mixed
from trio_dynomite.data.effect import (
    FIELDS,
    FLUSH,
    OFFER,
    Flat,
    newest_clock,
    offer_effect,
    record_effect,
    unpack_record,
)
from trio_dynomite.data.record import ABSENT, COUNTS, Record, tombstone
from trio_dynomite.data.sizes import is_divisible, weight_of_any
from trio_dynomite.data.stamp import NODE_BITS, NODE_MASK, milliseconds
from trio_dynomite.errors import UnreadableError
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.messages import Deltas, Gap
from trio_dynomite.topology.divided import holders_beside

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.model import Node
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.storage.store import Question, Store
    from trio_dynomite.topology.ring import Placement

_NO_HORIZONS: Mapping[int, int] = MappingProxyType({})
_LARGE = 1000
"""Elements of a large collection."""


@define(eq=False)
class Replica:
    """The copies of one node."""

    node: Node
    own: OwnState
    keyspace: StoreKeyspace
    gaps_filled: int = 0
    """Number of records, or parts of them, that were sent because another replica had no earlier version."""
    on_arrived: Callable[[int], None] = field(init=False)
    """Called with the newest timestamp of each frame."""
    _shared: dict[str, list[int]] = field(factory=dict)
    """For each peer, the slots of which both nodes have copies."""
    _beside: dict[str, set[int]] | None = None
    proves_deletion: Callable[[bytes, int], bool] = field(init=False)
    """Whether an unknown key counts as deleted at the GC horizon of its slot (`recovery/horizon.py`)."""
    on_offer_taken: Callable[[Peer, int], None] = field(init=False)
    """Called with the real size of hints: those of large records are only offers."""

    @property
    def store(self) -> Store:
        """The node's store."""
        return self.keyspace.store

    def merge_effects(self, origin: int, effects: Flat) -> list[bytes]:
        """Merge the effects of a frame. Return the keys for which an earlier version is missing here."""
        keyspace = self.keyspace
        if effects:
            keyspace.clock.hear(stamp := newest_clock(effects) << NODE_BITS | origin)
            self.on_arrived(stamp)
        try:
            if "x" in keyspace.event_classes and len(self.own.ring.owning_datacenters) > 1:
                self._expire_overwritten(effects)
            return keyspace.store.apply(origin, effects)
        except UnreadableError as error:  # they are merged in part, and would come again and again
            keyspace.store.abandon_turn(error)
            raise

    def _expire_overwritten(self, effects: Flat) -> None:
        """Let the keys expire that the writer has found expired. It has published that only in its
        datacenter."""
        keyspace = self.keyspace
        for kind, key, clock in zip(effects[::FIELDS], effects[2::FIELDS], effects[3::FIELDS], strict=True):
            if kind != FLUSH and not self.store.missing([key]):
                keyspace.expire_if_due(key, min(milliseconds(clock << NODE_BITS), keyspace.now_ms))

    def merge_flush_stamps(self, flush_stamps: Iterable[tuple[int, int]]) -> None:
        """Apply a peer's last flushes of some slots. Adjacent ones are flushed together, because a store may
        look at its whole cache each time."""
        keyspace, store = self.keyspace, self.keyspace.store
        runs: list[tuple[int, int, int]] = []
        for slot, flush_stamp in flush_stamps:
            if flush_stamp > store.flush_stamps[slot]:
                first = runs.pop()[0] if runs and runs[-1][1:] == (slot - 1, flush_stamp) else slot
                runs.append((first, slot, flush_stamp))
        for first, last, flush_stamp in runs:
            keyspace.clock.hear(flush_stamp)
            store.flush(first, last, flush_stamp)

    def merge_records(self, effects: Flat, horizons: Mapping[int, int] = _NO_HORIZONS) -> int:
        """Merge whole records from a peer, with its horizons of their slots. Return how many were new here.

        Offers are left to a `Pull`."""
        store, clock = self.store, self.keyspace.clock
        if effects:
            clock.hear(max(effects[3::FIELDS]) << NODE_BITS | NODE_MASK)
        news = 0
        for kind, slot, key, _, packed, _ in zip(*[iter(effects)] * FIELDS, strict=True):
            if kind != OFFER:
                news += store.merge(slot, key, unpack_record(packed), horizons.get(slot, 0))
        return news

    def offered(self, effects: Flat) -> list[bytes]:
        """Return the keys that are offered among a peer's records, and that differ here."""
        offers = [at for at, kind in enumerate(effects[::FIELDS]) if kind == OFFER]
        return [
            key
            for _, slot, key, _, theirs, _ in (effects[at * FIELDS : (at + 1) * FIELDS] for at in offers)
            if theirs != mixed(self.store.digest_here(slot, key))
        ]

    def record_of(self, key: bytes) -> Record:
        """Return a key's record for a peer."""
        store = self.store
        slot = store.slot_of(key)
        if (record := store.records[slot].get(key)) is not None:
            return record
        if (horizon := store.horizons[slot]) and not self.proves_deletion(key, horizon):
            return tombstone(store.flush_stamps[slot]) if store.flush_stamps[slot] else ABSENT
        return store.absent(slot)

    def records_of(
        self,
        keys: list[bytes],
        part_of: Callable[[bytes], Iterable[bytes] | None] = lambda key: None,
        *,
        may_offer: bool = False,
    ) -> Flat:
        """Return some keys' records, or parts of them, as effects. `may_offer`: large ones only as offers."""
        store = self.store
        effects: Flat = []
        for key in keys:
            slot, part, record = store.slot_of(key), part_of(key), self.record_of(key)
            if may_offer and part is None and is_divisible(key, record):
                effects += offer_effect(slot, key, record)
            else:
                effects += record_effect(slot, key, record, part)
        return effects

    def weight_of(self, key: bytes) -> int:
        """Return about how many bytes a key's record has."""
        store = self.store
        return weight_of_any(key, store.get(store.slot_of(key), key))

    def is_large(self, key: bytes) -> bool:
        """Whether a key has a collection so large that a part should be sent instead of the whole."""
        store = self.store
        if not self.own.abilities & Ability.PARTS:
            return False
        body = store.get(store.slot_of(key), key)[COUNTS]
        return isinstance(body, Cells) and body.live > _LARGE

    def filling(self, peer: Peer, link: Link, gap: Gap) -> Callable[[], None]:
        """Read the records, or the parts of them, that a replica lacks. Return what sends them."""
        effects, origin = self.records_of(gap.keys), self.node.id
        body = encode_effects(origin, effects) if gap.keys else b""
        answers = deltas_for(self.store, gap.lacks, self.record_of)
        deltas = Deltas(list(answers)).encoded() if answers else b""

        def send() -> None:
            if link.is_closed:
                return
            if body:
                relay = peer.node.datacenter != self.node.datacenter
                link.send_effects(Batch(effects), body, relay=relay)
            if deltas:
                link.outbox.write(deltas)
            self.gaps_filled += len(gap.keys) + len(gap.lacks)
            if peer.hints.is_delivering:
                self.on_offer_taken(peer, len(body) + len(deltas))

        return send

    def slots_shared_with(self, peer: Peer) -> list[int]:
        """Return the slots of which both this node and `peer` have copies. Both find the same ones."""
        shared = self._shared.get(peer.name)
        if shared is None:
            shared = self._slots(lambda place: {self.node.name, peer.name} <= set(place.all))
            if peer.name in self.beside:
                shared = sorted(self.beside[peer.name].union(shared))
            self._shared[peer.name] = shared
        return shared

    @property
    def beside(self) -> dict[str, set[int]]:
        """The nodes that hold other parts of this node's slots, each with these (`topology/divided.py`)."""
        if self._beside is None:
            self._beside = holders_beside(self.own.ring, self.node.name)
        return self._beside

    def own_slots(self) -> set[int]:
        """Return the slots of which this node has a copy, or a part of one."""
        return set(self._slots(lambda place: self.node.name in place.all))

    def slots_of(self, placement: Placement) -> list[int]:
        """Return the slots that have these replicas, also in part."""
        return self._slots(placement.__eq__)

    def forget_shared(self) -> None:
        """Clear what depends on the ring."""
        self._shared.clear()
        self._beside = None

    def _slots(self, is_wanted: Callable[[Placement], bool]) -> list[int]:
        """Return the slots of the ranges whose replicas are wanted."""
        slot_of = self.own.ring.partitioner.slot_of_position
        wanted = [one for one in self.own.ring.ranges if is_wanted(one.placement)]
        found: list[int] = []
        for first, last in sorted([(slot_of(one.first), slot_of(one.last)) for one in wanted]):
            found += range(max(first, found[-1] + 1) if found else first, last + 1)  # ranges can share a slot
        return found

    def digests_of(self, questions: list[Question]) -> list[int]:
        """Return the `digest_of` each question."""
        try:
            return self.store.digests_of(questions)
        except UnreadableError:
            return [*map(self.digest_of, questions)]

    def digest_of(self, keys: Question) -> int:
        """Return the digest of a key's record, or of several keys' records together; or UNREADABLE."""
        try:
            return self.store.digests_of([keys])[0]
        except UnreadableError as error:
            self.store.health.on_unreadable(error)
            return UNREADABLE
