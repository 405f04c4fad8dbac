"""Anti-entropy: replicas that differ, for any reason, find out and converge.

Every few seconds a node compares itself with one of its peers, in turn: first the digests of groups of slots,
then those of the slots in groups that differ, then those of the keys in slots that still differ a second
later. Records that differ are exchanged and merged. So a lost hint, a lost frame or a damaged disk is
repaired even if nobody noticed it.

All digests are kept up to date (`storage/store.py`), so comparing two equal replicas costs a kilobyte.
Source: Dynamo, 4.7.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from attrs import define, field, frozen

from trio_dynomite.cluster.recovery.collector import COLLECTION
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.recovery.page_slots import PageSlots
from trio_dynomite.cluster.recovery.parts import Parts, parts_for
from trio_dynomite.cluster.recovery.sync_pages import SYNC_PAGE_KEYS
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.repair.comparison import (
    REPAIR,
    SLOTS_A_BRANCH,
    Branches,
    RangeComparison,
    Repairing,
    key_digests,
)
from trio_dynomite.cluster.repair.handoff import Handoff
from trio_dynomite.cluster.repair.tombstones import TombstoneCollection
from trio_dynomite.cluster.replication.delivery import Delivery
from trio_dynomite.data.effect import Flat, offer_effect, record_effect
from trio_dynomite.data.sizes import is_divisible, weight_of_any
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.protocol.calls import (
    AskSlotDigests,
    Branch,
    CompareBranches,
    CompareKeys,
    ComparePart,
    Repair,
    SlotDifference,
    SlotKeys,
)
from trio_dynomite.protocol.frames import PAGE_BYTES, Ability
from trio_dynomite.storage.contract import hash_of
from trio_dynomite.storage.verify import Verifier

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster

Sums = Callable[[int], Iterable[tuple[bytes, int]]]
"""Like `Store.digests`."""
_PARTS_S = 30.0
"""For how long the parts of a slot are kept if the peer does not go on."""


@frozen
class Wanted:
    """A comparison that should be made."""

    peer: Peer
    slots: range | None = None
    """The slots to compare; None: all."""


@define(eq=False)
class AntiEntropy:
    """The comparisons of one node, and its answers to those of others."""

    roster: Roster
    horizons: Horizons
    syncs: Syncs
    delivery: Delivery
    tombstones: TombstoneCollection
    keep: Callable[[], None]
    """Stores the ring of the node's data."""
    interval_s: float = 0.0
    """Time between two comparisons; 0: none are made."""
    comparison: RangeComparison | None = None
    """The comparison under way."""
    compared: int = 0
    """Number of comparisons that were completed."""
    repaired: int = 0
    """Number of records that were new, here or on a peer."""
    agreed_s: dict[str, float] = field(factory=dict)
    """For each peer, when a comparison that found no difference began (monotonic)."""
    copied_s: dict[str, float] = field(factory=dict)
    """For each peer, when the last complete comparison began: this node has all that the peer had then."""
    _next_s: float = 0.0
    _asked_s: dict[str, float] = field(factory=dict)
    _refused: int = 0
    """How many hints for its peer had been dropped when the comparison began."""
    urgent: dict[str, Wanted] = field(factory=dict)
    """For each peer, the comparison that goes before all others."""
    _parts: dict[tuple[Acceptor, int, int], Parts] = field(factory=dict)
    """The slots that peers are comparing in parts, by connection, comparison and slot."""
    verifier: Verifier = field(init=False)
    drifted: int = 0
    """Slots whose digest did not match their records: a bug, or faulty memory."""
    branches: Branches = field(init=False)
    repairing: Repairing = field(init=False)
    handoff: Handoff = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.branches = Branches(self.roster.store)
        self.verifier = Verifier(self.roster.store)
        self.repairing = Repairing(self.roster, self.horizons, self.syncs, self.delivery)
        self.handoff = Handoff(self.repairing, self.keep)
        self.delivery.compare = self.hurry
        broadcasts = self.roster.broadcasts
        broadcasts.listen(Repair, self._on_repair)
        broadcasts.listen_late(CompareBranches, self._on_branches)
        broadcasts.listen(AskSlotDigests, self._on_slots)
        broadcasts.listen_late(CompareKeys, self._on_keys)
        if self.roster.own.abilities & Ability.PARTS:
            broadcasts.listen_late(ComparePart, self._on_part)

    @property
    def is_under_way(self) -> bool:
        """Whether a tick advances anything. Periodic comparisons can wait for the next tick."""
        if 0 < self.interval_s < 1.0 or 0 < self.tombstones.pause_s < 1.0:
            return True
        if self.urgent and any(
            [one.peer.is_serving and one.peer.sync.synced for one in self.urgent.values()]
        ):
            return True
        is_busy = self.horizons.collector.is_busy or self.handoff.is_busy
        return self.comparison is not None or is_busy

    def tick(self) -> None:
        """Continue the comparison, or begin the next one when it is due."""
        aside = self.roster.turn.aside
        aside("digest checks", self._verify)
        aside(COLLECTION, self.tombstones.tick, self._give_up_round)
        self.handoff.tick()
        aside(REPAIR, self._go_on, self._give_up_comparison)

    def _give_up_round(self) -> None:
        self.tombstones.round = None

    def _give_up_comparison(self) -> None:
        if self.comparison is not None:
            self.comparison.end()

    def _go_on(self) -> None:
        now_s = self.roster.turn.mono_s
        if self._parts:
            self._parts = {name: one for name, one in self._parts.items() if one.used_s > now_s - _PARTS_S}
        if self.comparison is not None:
            self.comparison.go_on()
        elif not self.horizons.collector.is_busy:
            wanted = self._next_wanted(now_s)
            if wanted is not None:
                self.urgent.pop(wanted.peer.name, None)
                self.compare(wanted.peer, wanted.slots)

    def _next_wanted(self, now_s: float) -> Wanted | None:
        """Return the next comparison if it is due."""
        for wanted in self.urgent.values():
            if wanted.peer.is_serving and wanted.peer.sync.synced:
                return wanted
        if not self.interval_s or now_s < self._next_s:
            return None
        self._next_s = now_s + self.interval_s
        peer = self._next_peer()
        return None if peer is None else Wanted(peer)

    def hurry(self, peer: Peer, slots: range | None = None) -> None:
        """Compare (some slots) with `peer` before all others, as soon as it serves.

        Its hints were incomplete, or an operator asked for it."""
        self.urgent[peer.name] = Wanted(peer, slots)

    def repair(self, slots: range | None) -> int:
        """Compare (some slots) with every peer that has the same slots. Return the number of peers."""
        peers = self.roster.peers.values()
        shared = [peer for peer in peers if self.roster.replica.slots_shared_with(peer)]
        for peer in shared:
            self.hurry(peer, slots)
        return len(shared)

    def compare(self, peer: Peer, some: range | None = None) -> None:
        """Compare (some slots) with one connected peer."""
        assert peer.link is not None
        slots, now_s = self.roster.replica.slots_shared_with(peer), self.roster.turn.mono_s
        if some is None:
            self._asked_s[peer.name], self._refused = now_s, peer.hints.refused
            self.comparison = RangeComparison(self.repairing, self, peer, peer.link, slots, now_s)
            self.comparison.start(self.branches)
        else:
            slots = [slot for slot in slots if slot in some]
            self.comparison = RangeComparison(
                self.repairing, self, peer, peer.link, slots, now_s, is_whole=False
            )
            self.comparison.start()

    def take_horizon(self, slot: int, horizon: int) -> None:
        """Apply the GC horizon of another replica."""
        self.horizons.adopt(slot, horizon)

    def ended(self, comparison: RangeComparison) -> None:
        """Count a comparison that has ended."""
        self.comparison = None
        if not comparison.is_complete:
            return
        self.compared += 1
        name = comparison.peer.name
        if not comparison.records:  # a wrong sum would cause this comparison again and again
            self.verifier.suspects.update(comparison.differing)
        if comparison.is_whole:
            self.tombstones.compared(comparison)
            if comparison.peer.hints.refused == self._refused:  # it sends its records as hints
                comparison.peer.hints.repaired()
            self.copied_s[name] = comparison.began_s
            if not comparison.differing:
                self.agreed_s[name] = comparison.began_s
        if comparison.records:
            self.repaired += comparison.records
            self.roster.log(
                "repair.done", peer=name, records=comparison.records, slots=len(comparison.differing)
            )

    def _next_peer(self) -> Peer | None:
        """Return the peer with the oldest comparison, among those that serve and have the same slots."""
        shared_with, known = self.roster.replica.slots_shared_with, self.roster.awake
        peers = [
            peer
            for peer in known
            if peer.is_serving and peer.sync.synced and peer.reported.has_same_ring and shared_with(peer)
        ]
        return min(peers, key=lambda peer: self._asked_s.get(peer.name, 0.0), default=None)

    def ring_changed(self) -> None:
        """Forget earlier results, which were about other slots and replicas."""
        if self.comparison is not None:
            self.comparison.end()
        self.agreed_s.clear()
        self.copied_s.clear()
        self.tombstones.round = None
        self.handoff.ring_changed()

    # Answers

    def _on_repair(self, asked: Repair) -> int:
        """Compare with all peers, as `CLUSTER REPAIR` asks."""
        first, last = asked.first_slot, asked.last_slot
        return self.repair(None if first is None or last is None else range(first, last + 1))

    def _on_branches(self, acceptor: Acceptor, call: CompareBranches, answer: Callable[[Any], None]) -> None:
        """Return the number of each group that differs, with the digests of its slots."""
        if not acceptor.peer.reported.has_same_ring:
            answer(None)  # by its ring we share other slots
            return
        slots = self.roster.replica.slots_shared_with(acceptor.peer)
        ours = self.branches.of(slots)
        digests = self.roster.store.slot_digests
        differing = [at for at, one in enumerate(call.digests) if at < len(ours) and one != ours[at]]
        size = SLOTS_A_BRANCH
        answer([Branch(at, digests(slots[at * size : (at + 1) * size])) for at in differing])

    def _on_slots(self, asked: AskSlotDigests) -> list[int]:
        return self.roster.store.slot_digests(asked.slots)

    def _on_part(self, acceptor: Acceptor, call: ComparePart, answer: Callable[[Any], None]) -> None:
        """Like `_on_keys`. While this node sorts its keys or collects tombstones, the peer must ask again."""
        store, (one,) = self.roster.store, call.slots
        name = (acceptor, call.comparison, one.slot)
        parts = self._parts.setdefault(name, Parts(store, one.slot, call.parts))
        parts.used_s = self.roster.turn.mono_s
        if self.horizons.collector.is_busy or not parts.sort():
            answer([SlotDifference(one.slot, one.flush_stamp, one.horizon, [], 0, [], is_complete=False)])
            return
        if call.part == call.parts - 1:
            del self._parts[name]
        self._on_keys(acceptor, call, answer, lambda slot: parts.digests(call.part))

    def _on_keys(
        self,
        acceptor: Acceptor,
        call: CompareKeys,
        answer: Callable[[Any], None],
        of_part: Sums | None = None,
    ) -> None:
        """Compare keys. First read the slots that a late member hands over: it would drop what is older than
        their GC horizons, and so would this node if that came as hints."""
        peer, store = acceptor.peer, self.roster.store
        is_far = self.roster.is_far(peer)
        page = PageSlots(store, lambda: [one.slot for one in call.slots], SYNC_PAGE_KEYS, is_far)

        def compare(slots: list[int]) -> None:
            with store.beside_damage(lambda: answer(None)):
                self._compare_keys(acceptor, call, call.slots[: len(slots)], answer, of_part)

        def copied(is_complete: bool) -> None:
            if is_complete:
                page.open(compare)
            else:
                answer(None)

        is_first = not (isinstance(call, ComparePart) and call.part)
        told = {one.slot: unpack(one.horizon) for one in call.slots}
        if is_first and (slots := self.horizons.collected_without(peer, told)):
            self.syncs.copy_again(peer, slots, copied)
        else:
            page.open(compare)

    def _compare_keys(
        self,
        acceptor: Acceptor,
        call: CompareKeys,
        page: list[SlotKeys],
        answer: Callable[[Any], None],
        of_part: Sums | None,
    ) -> None:
        """Return, for each open slot, the records that differ, and the hashes of the keys that the peer
        should send.

        The node with the lower horizon raises it first. The answer is None while this node collects
        tombstones or builds a collection, or has not yet read the peer's records, or must read them again."""
        answers: list[SlotDifference] = []
        room = PAGE_BYTES
        store, replica = self.roster.store, self.roster.replica
        # Only neighbours are synced with. Any other node hands its slots over.
        if (
            self.horizons.collector.is_busy
            or self.roster.is_building
            or (acceptor.peer.is_neighbour and not acceptor.peer.sync.synced)
        ):
            answer(None)
            return
        if any([self.horizons.was_left_out(one.slot, unpack(one.horizon)) for one in page]):
            self.syncs.copy_again(acceptor.peer, [one.slot for one in page])
            answer(None)
            return
        replica.merge_flush_stamps([(one.slot, unpack(one.flush_stamp)) for one in page])
        for one in page:
            slot, horizon = one.slot, unpack(one.horizon)
            self.horizons.adopt(slot, horizon)
            limits = (slot, pack(store.flush_stamps[slot]), pack(store.horizons[slot]))
            if store.horizons[slot] > horizon:
                answers.append(SlotDifference(*limits, [], 0, [], is_complete=False))
                continue
            if (
                of_part is None
                and acceptor.peer.reported.compares_parts
                and (count := parts_for(store, slot))
            ):
                answers.append(SlotDifference(*limits, [], 0, [], is_complete=False, parts=count))
                break
            theirs = dict(zip(one.digests[::2], one.digests[1::2], strict=True))
            ours = key_digests((of_part or store.digests)(slot))
            effects, wanted, weight = differing(self.roster, slot, ours, theirs, room)
            room -= weight
            answers.append(SlotDifference(*limits, effects, weight, wanted, is_complete=room > 0))
            if room <= 0:
                break
        answer(answers)

    # The verifier

    def _verify(self) -> None:
        """Recompute one slot's digest from its records, and correct it if it differs."""
        slot = self.verifier.step(self.roster.turn.mono_s)
        if slot is not None:
            self.drifted += 1
            self.roster.log(
                "digest.drifted", slot=slot, told="a bug or faulty memory; the digest was corrected"
            )


def differing(
    roster: Roster, slot: int, digests: dict[bytes, int], theirs: dict[int, int], room: int
) -> tuple[Flat, list[int], int]:
    """Return this node's records that differ from `theirs` (hash → digest), the hashes wanted, and the
    weight.

    It stops when the records weigh more than `room` bytes."""
    effects: Flat = []
    wanted: list[int] = []
    weight = 0
    for key, ours in digests.items():
        hashed = hash_of(key)
        remote = theirs.pop(hashed, None)
        if remote != ours:
            record = roster.store.get(slot, key)
            if remote is not None:
                wanted.append(hashed)
            if is_divisible(key, record):
                effects += offer_effect(slot, key, record)
                continue
            effects += record_effect(slot, key, record)
            weight += weight_of_any(key, record)
            if weight > room:
                return effects, wanted, weight
    return effects, [*wanted, *theirs], weight
