"""The pages of a sync (`sync.py`): what a node answers, and how the asking node describes its keys.

A slot that differs is sent whole if it is tiny, or empty at the asking node. Any other is only named. The
asking node then sends a **key digest** for each of its keys there, which covers the key and its record, and
gets the records whose digests are missing. Large values are only offered (`replication/deltas.py`). A slot
with many keys, as under a busy hash tag, is named with the digests of groups of its keys, and only groups
that differ need key digests. A slot with very many keys, or with more bytes than a page, is read part by part
(`parts.py`).

Digests leave out GC horizons that are not partial. So a node that starts or gets slots also asks for those of
equal slots. Without them, it would take a deleted key from another replica's backup for one that it missed.
"""

from collections.abc import Iterator
from itertools import compress, count, starmap
from operator import ne
from typing import TYPE_CHECKING

from attrs import define
from msgspec.structs import replace

from trio_dynomite.cluster.recovery.page_slots import PageSlots
from trio_dynomite.cluster.recovery.parts import Parts, parts_for
from trio_dynomite.data.digests import DIGEST_BYTES, packed_digest
from trio_dynomite.data.effect import FIELDS, newest_clock, offer_effect, record_effect, selected
from trio_dynomite.data.record import ABSENT, Record, digest, is_long_string
from trio_dynomite.data.sizes import LARGE_BYTES, is_divisible, weight_of_any
from trio_dynomite.data.stamp import is_partial, pack, unpack
from trio_dynomite.protocol.frames import PAGE_BYTES
from trio_dynomite.protocol.messages import KnownKeys, NamedSlot, SlotLimits, Slots, SyncSlots
from trio_dynomite.storage.contract import hash_of

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.storage.store import Store

SYNC_PAGE_EFFECTS, SYNC_PAGE_KEYS = 2000, 10_000
"""About the most records that one page sends, and the most keys that it reads."""
_TINY = 2
"""A slot with this many small records is not worth another question."""
_GROUPS_FROM, _KEYS_A_GROUP = 64, 16


def known_keys(store: Store, named: NamedSlot) -> KnownKeys:
    """Describe this node's keys in an open slot that a peer has named."""
    theirs = _split(named.groups)
    terms, count = _terms(store, named.slot), len(theirs) or 1
    ours = _groups(terms, count)
    differing = {at for at in range(count) if not theirs or theirs[at] != ours[at]}
    key_digests = b"".join([packed_digest(term) for hashed, term in terms if hashed % count in differing])
    return KnownKeys(pack(store.horizons[named.slot]), count, sorted(differing), key_digests)


def known_part(parts: Parts, part: int) -> KnownKeys:
    """Describe this node's keys in one part of a slot."""
    key_digests = b"".join([packed_digest(hash_of(key) * total) for key, total in parts.digests(part)])
    return KnownKeys(pack(parts.store.horizons[parts.slot]), parts.count, [part], key_digests)


def whole_part(parts: Parts, part: int) -> KnownKeys:
    """Ask for all records in one part of a slot."""
    return KnownKeys(b"", parts.count, [part], b"")


def parts_asked(store: Store, asked: SyncSlots, last: Parts | None) -> Parts | None:
    """Return the parts that a question needs, given those of the last one."""
    if not asked.is_part:
        return None
    slot, known = asked.slots[0], asked.known[0]
    if last is not None and (last.slot, last.count) == (slot, known.groups) and known.differing != [0]:
        return last
    return Parts(store, slot, known.groups)


def shorten(page: Slots) -> None:
    """Leave only the newest clock in a finished page. Records have their timestamps, and no other is read."""
    if clocks := page.effects[3::FIELDS]:
        page.effects[3::FIELDS] = [max(clocks), *[0] * (len(clocks) - 1)]


def divided(page: Slots, slots: set[int]) -> tuple[Slots, Slots]:
    """Return a page with the limits and records of these slots, and one with those of the others."""

    def part(*, is_first: bool) -> Slots:
        limits = [one for one in page.limits if (one.slot in slots) == is_first]
        effects = selected(page.effects, lambda one: (one[1] in slots) == is_first)
        if effects:
            effects[3] = newest_clock(page.effects)  # see `shorten`
        return replace(page, limits=limits, effects=effects)

    return part(is_first=True), part(is_first=False)


def _terms(store: Store, slot: int) -> list[tuple[int, int]]:
    """Return the hash of each key, and its part of the slot's sum."""
    return [(hashed := hash_of(key), hashed * total) for key, total in store.digests(slot)]


def _groups(terms: list[tuple[int, int]], count: int) -> list[bytes]:
    sums = [0] * count
    for hashed, term in terms:
        sums[hashed % count] += term
    return [packed_digest(total) for total in sums]


def _split(digests: bytes) -> list[bytes]:
    return [digests[at : at + DIGEST_BYTES] for at in range(0, len(digests), DIGEST_BYTES)]


@define(eq=False)
class SyncPage:
    """Answers one question of a sync."""

    store: Store
    own: OwnState
    asked: SyncSlots
    may_divide: bool = False
    """Whether the asking node has `Ability.PARTS`."""
    parts: Parts | None = None
    """Sorted, if it asks for a part."""
    _weight: int = 0
    _keys: int = 0
    _weighed: tuple[int, list[tuple[bytes, Record]], int] = (-1, [], 0)
    """The last slot that needed no parts, its records, and their weight."""

    def slots(self, *, is_far: bool) -> PageSlots:
        """Return the first slots whose records the answer needs, about as many as fill a page."""
        asked = self.asked
        is_copy = not (asked.known or any(asked.digests))
        return PageSlots(self.store, self._needed, SYNC_PAGE_EFFECTS if is_copy else SYNC_PAGE_KEYS, is_far)

    def _needed(self) -> Iterator[int]:
        return (self.asked.slots[at] for at in self._differing() if self._needs_records(at))

    def answer(self) -> Slots:
        """Return how the first slots differ, and this node's view of the primaries."""
        own, slots, named = self.own, self.asked.slots, list[NamedSlot]()
        page = Slots(self.asked.number, len(slots), [], [], own.view_number, own.primaries, own.ring.digest)
        for at in self._differing():
            is_full = len(page.effects) > SYNC_PAGE_EFFECTS * FIELDS or self._weight > PAGE_BYTES
            is_closed = self._needs_records(at) and not self.store.is_open([slots[at]])
            if is_full or is_closed or self._keys > SYNC_PAGE_KEYS:
                page.compared = at
                break
            if self.may_divide and not self.asked.known and (count := self._parts_for(at)):
                named.append(NamedSlot(slots[at], b""))
                page.parts += ((slots[at], count),)
            elif self._is_named(at):
                named.append(self._named(slots[at]))
            else:
                self._add(page, at)
        page.named = tuple(named)
        return page

    def equal_horizons(self, compared: int, lacking: frozenset[int]) -> tuple[tuple[bytes, list[int]], ...]:
        """Return the GC horizons of the first slots that are equal, each with its slots.

        A GC horizon proves nothing without the slot's records, so the slots that may lack some are left
        out."""
        if self.store.horizons.count(0) == len(self.store.horizons):  # as in a new cluster
            return ()
        differing, found = set(self._differing()), dict[int, list[int]]()
        for at, slot in enumerate(self.asked.slots[:compared]):
            if (horizon := self.store.horizons[slot]) and at not in differing and slot not in lacking:
                found.setdefault(horizon, []).append(slot)
        return tuple([(pack(horizon), slots) for horizon, slots in found.items() if not is_partial(horizon)])

    def _differing(self) -> Iterator[int]:
        """Iterate over the places of the slots that differ."""
        asked = self.asked
        ours = self.store.slot_digests(asked.slots)
        if ours == asked.digests:  # as in most pages, and ten times as quick
            return iter(())
        return compress(count(), map(ne, ours, asked.digests, strict=True))

    def _parts_for(self, at: int) -> int:
        """Like `parts_for`. A slot is also divided if its records would make a page too long.

        A single string makes one part, so that it is only offered to a node that lacks it."""
        store, slot = self.store, self.asked.slots[at]
        if (count := parts_for(store, slot)) or not store.divides:
            return count
        if not len(store.records[slot]) or not self._needs_records(at):
            return 0
        records, weight, record = [], 0, ABSENT
        for key, record in store.walk(slot):
            weight += weight_of_any(key, record)
            if weight <= PAGE_BYTES:
                records.append((key, record))
        if weight > PAGE_BYTES:
            return weight // PAGE_BYTES + 1 if len(store.records[slot]) > 1 else int(is_long_string(record))
        self._weighed = slot, records, weight
        return 0

    def _scan(self, slot: int) -> tuple[list[tuple[bytes, Record]], int]:
        """Return the records of a slot, and their weight."""
        if self._weighed[0] == slot:
            return self._weighed[1:]
        records = list(self.store.scan(slot))
        return records, sum(starmap(weight_of_any, records))

    def _may_be_named(self, at: int) -> bool:
        return not self.asked.known and self.asked.digests[at] != 0

    def _needs_records(self, at: int) -> bool:
        size = len(self.store.records[self.asked.slots[at]])
        return not (self._may_be_named(at) and _TINY < size <= _GROUPS_FROM)

    def _is_named(self, at: int) -> bool:
        store, slot = self.store, self.asked.slots[at]
        return self._may_be_named(at) and (
            len(store.records[slot]) > _TINY
            or any(weight_of_any(key, record) > LARGE_BYTES for key, record in self._scan(slot)[0])
        )

    def _named(self, slot: int) -> NamedSlot:
        size = len(self.store.records[slot])
        if size <= _GROUPS_FROM:
            return NamedSlot(slot, b"")
        self._keys += size
        return NamedSlot(slot, b"".join(_groups(_terms(self.store, slot), size // _KEYS_A_GROUP)))

    def _add(self, page: Slots, at: int) -> None:
        """Add the limits of a slot, and its records that the peer may lack."""
        store, slot = self.store, self.asked.slots[at]
        if store.absent_at[slot]:
            page.limits.append(SlotLimits(slot, pack(store.flush_stamps[slot]), pack(store.horizons[slot])))
        known = self.asked.known[at] if self.asked.known else None
        if known is not None and self.parts is None and unpack(known.horizon) < store.horizons[slot]:
            known = None  # our horizon may remove the peer's records, so it needs ours in the same turn
        self._keys += len(store.records[slot])
        if known is None:
            records, weight = self._scan(slot)
            self._weight += weight
            for key, record in records:
                page.effects += record_effect(slot, key, record)
            return
        for key, record in self._unknown(slot, known):
            if known.horizon and is_divisible(key, record):
                page.effects += offer_effect(slot, key, record)
            else:
                page.effects += record_effect(slot, key, record)
                self._weight += weight_of_any(key, record)

    def _unknown(self, slot: int, known: KnownKeys) -> Iterator[tuple[bytes, Record]]:
        differing, key_digests = set(known.differing), set(_split(known.key_digests))
        store, parts = self.store, self.parts
        for key, record in (
            store.walk(slot) if parts is None else store.found(slot, parts.keys(known.differing[0]))
        ):
            hashed = hash_of(key)
            if (
                hashed % known.groups in differing
                and packed_digest(hashed * digest(record)) not in key_digests
            ):
                yield key, record
