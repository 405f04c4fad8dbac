"""Anti-entropy: replicas that differ, for any reason, find out and converge.

Every few seconds a node compares itself with one of its peers, in turn: first the digests of groups of slots,
then those of the slots in groups that differ, then those of the keys in slots that still differ a second
later. Records that differ are exchanged and merged. So a lost hint, a lost frame or a damaged disk is
repaired even if nobody noticed it.

All digests are kept up to date (`storage/store.py`), so comparing two equal replicas costs a kilobyte.
Source: Dynamo, 4.7.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from attrs import define, field, frozen

from trio_dynomite.cluster.repair.comparison import SLOTS_A_BRANCH, Branches, Comparison
from trio_dynomite.cluster.repair.handoff import Handoff
from trio_dynomite.cluster.repair.tombstones import TombstoneCollection
from trio_dynomite.data.effect import Flat, record_effect
from trio_dynomite.data.record import DIGEST_MASK, digest
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.protocol.calls import (
    AskSlotDigests,
    Branch,
    CompareBranches,
    CompareKeys,
    Repair,
    SlotDifference,
)
from trio_dynomite.protocol.frames import PAGE_BYTES
from trio_dynomite.storage.contract import hash_of
from trio_dynomite.storage.sizes import weight_of_any
from trio_dynomite.storage.verify import verify

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.acceptor import Acceptor
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.cluster.peers.roster import Roster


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
    interval_s: float = 0.0
    """Time between two comparisons; 0: none are made."""
    rate: int = 16 << 20
    """Approximate bytes a second that repair may send and receive."""
    comparison: Comparison | None = None
    """The comparison under way."""
    compared: int = 0
    """Number of comparisons that were completed."""
    repaired: int = 0
    """Number of records that were new, here or on a peer."""
    agreed_s: dict[str, float] = field(factory=dict)
    """For each peer, when a comparison that found no difference began (monotonic)."""
    _next_s: float = 0.0
    _asked_s: dict[str, float] = field(factory=dict)
    urgent: dict[str, Wanted] = field(factory=dict)
    """For each peer, the comparison that goes before all others."""
    _first_slot: int = 0
    """The next slot to verify."""
    drifted: int = 0
    """Slots whose digest did not match their records: a bug, or faulty memory."""
    branches: Branches = field(init=False)
    tombstones: TombstoneCollection = field(init=False)
    handoff: Handoff = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.branches = Branches(self.roster.store)
        self.tombstones = TombstoneCollection(self.roster)
        self.handoff = Handoff(self)
        self.roster.compare, self.roster.raise_cutoff = self.hurry, self.tombstones.adopt
        broadcasts = self.roster.broadcasts
        broadcasts.listen(Repair, self._on_repair)
        broadcasts.listen_late(CompareBranches, self._on_branches)
        broadcasts.listen(AskSlotDigests, lambda asked: self.roster.store.slot_digests(asked.slots))
        broadcasts.listen_late(CompareKeys, self._on_keys)

    @property
    def is_under_way(self) -> bool:
        """Whether a tick advances anything. Periodic comparisons can wait for the next tick."""
        if 0 < min(self.interval_s or 1.0, self.tombstones.pause_s or 1.0) < 1.0:
            return True
        is_wanted = any([wanted.peer.is_serving and wanted.peer.synced for wanted in self.urgent.values()])
        is_busy = self.tombstones.is_busy or self.handoff.is_busy
        return self.comparison is not None or is_wanted or is_busy

    def tick(self) -> None:
        """Continue the comparison, or begin the next one when it is due."""
        self._verify()
        self.tombstones.tick()
        self.handoff.tick()
        now_s = self.roster.turn.mono_s
        if self.comparison is not None:
            self.comparison.go_on()
        elif not self.tombstones.is_busy:
            wanted = self._next_wanted(now_s)
            if wanted is not None:
                self.urgent.pop(wanted.peer.name, None)
                self.compare(wanted.peer, wanted.slots)

    def _next_wanted(self, now_s: float) -> Wanted | None:
        """Return the next comparison if it is due."""
        for wanted in self.urgent.values():
            if wanted.peer.is_serving and wanted.peer.synced:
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
            self._asked_s[peer.name] = now_s
            self.comparison = Comparison(self, peer, peer.link, slots, now_s)
            self.comparison.start(self.branches.of(slots))
        else:
            slots = [slot for slot in slots if slot in some]
            self.comparison = Comparison(self, peer, peer.link, slots, now_s, is_whole=False)
            self.comparison.start()

    def ended(self, comparison: Comparison) -> None:
        """Count a comparison that has ended."""
        self.comparison = None
        if not comparison.is_complete:
            return
        self.compared += 1
        name = comparison.peer.name
        if comparison.is_whole:
            self.tombstones.compared(comparison)
            comparison.peer.hints.is_incomplete = False
            if not comparison.differing:
                self.agreed_s[name] = comparison.began_s
        if comparison.records:
            self.repaired += comparison.records
            self.roster.log("repair.done", peer=name, records=comparison.records, slots=comparison.differing)

    def _next_peer(self) -> Peer | None:
        """Return the peer with the oldest comparison, among those that serve and have the same slots."""
        shared_with, known = self.roster.replica.slots_shared_with, self.roster.peers.values()
        peers = [
            peer
            for peer in known
            if peer.is_serving and peer.synced and peer.has_same_ring and shared_with(peer)
        ]
        return min(peers, key=lambda peer: self._asked_s.get(peer.name, 0.0), default=None)

    def known(self, slot: int) -> list[int]:
        """Return the hash and digest of every key in a slot, in one flat list."""
        flat: list[int] = []
        for key, found in self.roster.store.digests(slot):
            flat += (hash_of(key), found & DIGEST_MASK)
        return flat

    def ring_changed(self) -> None:
        """Forget earlier results, which were about other slots and replicas."""
        self.agreed_s.clear()
        self.tombstones.round = None
        self.handoff.ring_changed()

    # Answers

    def _on_repair(self, asked: Repair) -> int:
        """Compare with all peers, as `CLUSTER REPAIR` asks."""
        first, last = asked.first_slot, asked.last_slot
        return self.repair(None if first is None or last is None else range(first, last + 1))

    def _on_branches(self, acceptor: Acceptor, call: CompareBranches, answer: Callable[[Any], None]) -> None:
        """Return the number of each group that differs, with the digests of its slots."""
        assert acceptor.peer is not None
        if not acceptor.peer.has_same_ring:
            answer(None)  # by its ring we share other slots
            return
        slots = self.roster.replica.slots_shared_with(acceptor.peer)
        ours, digests = self.branches.of(slots), self.roster.store.slot_digests
        differing = [at for at, one in enumerate(call.digests) if at < len(ours) and one != ours[at]]
        size = SLOTS_A_BRANCH
        answer([Branch(at, digests(slots[at * size : (at + 1) * size])) for at in differing])

    def _on_keys(self, acceptor: Acceptor, call: CompareKeys, answer: Callable[[Any], None]) -> None:
        """Return, for each slot, the records that differ, and the hashes of the keys that the peer should
        send.

        The node with the lower cutoff raises it first. The answer is None while this node collects
        tombstones, or has not yet read the peer's records."""
        page = call.slots[: self.roster.store.slots_at_once(len(call.slots))]
        slots = [one.slot for one in page]
        if not self.roster.store.when_open(slots, lambda: self._on_keys(acceptor, call, answer)):
            return
        answers: list[SlotDifference] = []
        room = PAGE_BYTES
        store, replica = self.roster.store, self.roster.replica
        if self.tombstones.is_busy or not (acceptor.peer and acceptor.peer.synced):
            answer(None)
            return
        for one in page:
            slot, cutoff = one.slot, unpack(one.cutoff)
            replica.merge_floor(slot, unpack(one.floor))
            self.tombstones.adopt(slot, cutoff)
            limits = (slot, pack(store.floors[slot]), pack(store.cutoffs[slot]))
            if store.cutoffs[slot] > cutoff:
                answers.append(SlotDifference(*limits, [], 0, [], is_complete=False))
                continue
            theirs = dict(zip(one.digests[::2], one.digests[1::2], strict=True))
            effects, wanted, weight = differing(self.roster, slot, theirs, room)
            room -= weight
            answers.append(SlotDifference(*limits, effects, weight, wanted, is_complete=room > 0))
            if room <= 0:
                break
        answer(answers)

    # The verifier

    def _verify(self) -> None:
        """Recompute one slot's digest from its records, and correct it if it differs."""
        store = self.roster.store
        if store.capabilities.is_remote:
            return  # it would have to load everything again and again
        slot = self._first_slot
        self._first_slot = (slot + 1) % len(store.sums)
        if len(store.records[slot]) and not verify(store, slot):
            self.drifted += 1
            self.roster.log(
                "digest.drifted", slot=slot, told="a bug or faulty memory; the digest was corrected"
            )


def differing(roster: Roster, slot: int, theirs: dict[int, int], room: int) -> tuple[Flat, list[int], int]:
    """Return this node's records that differ from `theirs` (hash → digest), the hashes wanted, and the
    weight.

    It stops when the records weigh more than `room` bytes."""
    effects: Flat = []
    wanted: list[int] = []
    weight = 0
    for key, record in roster.store.scan(slot):
        hashed = hash_of(key)
        remote = theirs.pop(hashed, None)
        if remote != digest(record) & DIGEST_MASK:
            effects += record_effect(slot, key, record)
            if remote is not None:
                wanted.append(hashed)
            weight += weight_of_any(key, record)
            if weight > room:
                return effects, wanted, weight
    return effects, [*wanted, *theirs], weight
