"""Compare two replicas: groups of slots, slots, keys, records.

A slot that differs is compared again a second later, because a write that is under way makes replicas differ
for a moment. Steps are paced, so that repair takes only its share of the network. A comparison ends with its
connection.
"""

import struct
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Protocol

from attrs import define, field

from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.recovery.non_owned import without_non_owned
from trio_dynomite.cluster.recovery.page_slots import PageSlots
from trio_dynomite.cluster.recovery.parts import Parts, parts_for
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.replication.delivery import Delivery
from trio_dynomite.cluster.replication.pull import Pull
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.data.digests import digests_of
from trio_dynomite.data.effect import FIELDS
from trio_dynomite.data.record import Record, newest
from trio_dynomite.data.sizes import weight_of_any
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.protocol.calls import (
    AskSlotDigests,
    Branch,
    CompareBranches,
    CompareKeys,
    ComparePart,
    NodeCall,
    SlotDifference,
    SlotKeys,
)
from trio_dynomite.storage.contract import hash_of
from trio_dynomite.storage.store import Store
from trio_dynomite.topology.divided import holds, is_divided, is_non_owned

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer


REPAIR = "repair"
"""The name of the side job."""
SLOTS_A_BRANCH = 128


def branch_digests(slot_digests: Sequence[int]) -> list[int]:
    """Return one digest for each group of slots. That of an empty group is 0."""
    branches = [slot_digests[at : at + SLOTS_A_BRANCH] for at in range(0, len(slot_digests), SLOTS_A_BRANCH)]
    return [hash_of(struct.pack(f"<{len(branch)}Q", *branch)) if any(branch) else 0 for branch in branches]


@define(eq=False)
class Branches:
    """The digests of groups of slots, recomputed only after a write.

    Replicas compare them every few seconds, and usually nothing has changed. Finding that out takes a
    hundredth of the work."""

    store: Store
    _mark: object = None
    """The store's mark when they were computed."""
    _known: list[tuple[list[int], list[int]]] = field(factory=list)
    """Lists of slots, and the digests of their groups."""

    def of(self, slots: list[int]) -> list[int]:
        """Return the digests of the groups in this list of slots. The list must not change afterwards."""
        mark = self.store.mark()
        if mark != self._mark:
            self._mark = mark
            self._known.clear()
        for known, digests in self._known:
            if known is slots:
                return digests
        digests = branch_digests(self.store.slot_digests(slots))
        self._known.append((slots, digests))
        return digests


def key_digests(totals: Iterable[tuple[bytes, int]]) -> dict[bytes, int]:
    """Return the digest of every key, given its sum."""
    sums = dict(totals)
    return dict(zip(sums, digests_of(sums.values()), strict=True))


RECHECK_S = 1.0
"""A slot that still differs after this time differs for another reason than a write under way."""
_SLOTS_A_PAGE, _KEYS_A_PAGE = 512, 2000
"""The most slots, and about the most keys, in one message."""
_KEY_BYTES = 18
"""Bytes of a key's hash and digest in a frame."""
_COSTLY_KEY_BYTES = 400
"""What a key counts that is on disk or in a huge slot. Under many writes, some slots differ at every
comparison, and reading their keys must not take all of the node's time."""


@define(eq=False)
class Repairing:
    """What all comparisons of a node use."""

    roster: Roster
    horizons: Horizons
    syncs: Syncs
    delivery: Delivery
    rate: int = 16 << 20
    """Approximate bytes a second that repair may send and receive."""


class Comparer(Protocol):
    """Who has begun a comparison."""

    def take_horizon(self, slot: int, horizon: int) -> None:
        """Apply the peer's horizon."""

    def ended(self, comparison: RangeComparison) -> None:
        """Note that it is over."""


@define(eq=False)
class RangeComparison:
    """A comparison with one peer."""

    repairing: Repairing
    comparer: Comparer
    peer: Peer
    link: Link
    slots: list[int]
    """The slots to compare."""
    began_s: float
    is_whole: bool = True
    """Whether these are all slots that both nodes have."""
    differing: list[int] = field(factory=list)
    """Slots that differed for longer than a moment."""
    records: int = 0
    """Records that were exchanged."""
    is_over: bool = False
    is_complete: bool = False
    """Whether it was completed: all differences were merged."""
    left: list[int] = field(factory=list)
    """Slots whose keys are still to be compared."""
    _suspects: list[int] = field(factory=list)
    """Slots that differed at first, until they are compared again."""
    _next_s: float = 0.0
    """When the next step may be taken."""
    _is_waiting: bool = False
    """Whether an answer is awaited."""
    huge: dict[int, int] = field(factory=dict)
    """Those that were found to be huge, here or at the peer, and into how many parts they are divided."""
    _parts: Parts | None = None
    """Of the last slot in `left`, if it is huge."""
    _part: int = 0

    def start(self, branches: Branches | None = None) -> None:
        """Compare the digests of these groups, or those of the slots directly."""
        if branches is None:
            self._suspects = self.slots
            self.go_on()
            return
        self._ask(CompareBranches(branches.of(self.slots)), self._branches)

    @property
    def slots_left(self) -> int:
        """Number of slots still to be compared, as far as is known. Each part counts as one, so that
        progress shows."""
        return len(self._suspects) + sum([self.huge.get(slot, 1) for slot in self.left]) - self._part

    def go_on(self) -> None:
        """Take the next step if it is due."""
        self.repairing.roster.turn.aside(REPAIR, self._step, self.end)

    def _step(self) -> None:
        if self._is_waiting or self.is_over or self.repairing.roster.turn.mono_s < self._next_s:
            return
        if self.repairing.horizons.collector.is_busy:
            if self._parts is None:  # or a huge slot might never get to its end
                self.end()  # what the peer may have forgotten, and we have not yet, is no difference
            return
        if self._suspects:
            suspects, self._suspects = self._suspects, []
            self._ask(AskSlotDigests(suspects), lambda answer: self._slots(suspects, answer))
        elif self.left:
            self._read(self._compare_keys)
        else:
            self.is_complete = True
            self.end()

    def _read(self, step: Callable[[], None]) -> None:
        """Take a step that reads records. A damaged one ends the comparison."""
        roster = self.repairing.roster

        def read() -> None:
            with roster.store.beside_damage(self.end):
                step()

        roster.turn.aside(REPAIR, read, self.end)

    def end(self) -> None:
        """End it, complete or not."""
        if not self.is_over:
            self.is_over = True
            self.comparer.ended(self)

    def _digests(self, slots: list[int]) -> list[int]:
        return self.repairing.roster.store.slot_digests(slots)

    def _ask(self, call: NodeCall, then: Callable[[Any], None]) -> None:
        self._is_waiting = True

        def answered(answer: Any) -> None:
            self._is_waiting = False
            if answer is LOST or answer is None or self.is_over or not self.peer.is_open:
                self.end()
            else:
                then(answer)
                self.repairing.roster.turn.soon(self.go_on)

        if self.peer.link is self.link and self.peer.is_open:
            self.repairing.roster.broadcasts.send(self.peer, call, answered)
        else:
            self.end()

    def _branches(self, answer: list[Branch]) -> None:
        for branch in answer:
            slots = self.slots[branch.number * SLOTS_A_BRANCH : (branch.number + 1) * SLOTS_A_BRANCH]
            self._suspects += _unequal(slots, self._digests(slots), branch.digests)
        if self._suspects:
            self._next_s = self.repairing.roster.turn.mono_s + RECHECK_S

    def _slots(self, slots: list[int], theirs: list[int]) -> None:
        self.left = _unequal(slots, self._digests(slots), theirs)
        self.differing = [*self.left]
        if self.peer.reported.compares_parts:
            store = self.repairing.roster.store
            self.huge = {slot: count for slot in self.left if (count := parts_for(store, slot))}

    def _compare_keys(self) -> None:
        """Send the digests of the keys in some slots, one page."""
        roster = self.repairing.roster
        if self._parts is None and (count := self.huge.get(self.left[-1])):
            self._parts = Parts(roster.store, self.left[-1], count)
        if self._parts is not None:
            self._send_part(self._parts)
            return
        last = list(takewhile(lambda slot: slot not in self.huge, reversed(self.left[-_SLOTS_A_PAGE:])))
        self._is_waiting = True
        page = PageSlots(roster.store, lambda: last, _KEYS_A_PAGE, roster.is_far(self.peer), is_full=False)
        page.open(lambda slots: self._read(lambda: self._send_keys(slots)))

    def _send_part(self, parts: Parts) -> None:
        self._is_waiting = True
        if not parts.sort():
            self.repairing.roster.turn.soon(lambda: self._read(lambda: self._send_part(parts)))
            return
        keys = self._slot_keys(parts.slot, parts.digests(self._part))
        self._pace((len(keys.digests) // 2 + 1) * _COSTLY_KEY_BYTES)
        self._ask(ComparePart([keys], int(self.began_s * 1e6), self._part, parts.count), self._keys)

    def _slot_keys(self, slot: int, totals: Iterable[tuple[bytes, int]]) -> SlotKeys:
        store, known = self.repairing.roster.store, list[int]()
        for key, found in key_digests(totals).items():
            known += (hash_of(key), found)
        return SlotKeys(slot, pack(store.flush_stamps[slot]), pack(store.horizons[slot]), known)

    def _send_keys(self, slots: list[int]) -> None:
        if self.is_over:
            return
        store = self.repairing.roster.store
        page = [self._slot_keys(slot, store.digests(slot)) for slot in slots]
        size = sum([len(one.digests) // 2 for one in page])
        self._pace(size * (_COSTLY_KEY_BYTES if store.walks_on_disk else _KEY_BYTES))
        self._ask(CompareKeys(page), self._keys)

    def _keys(self, answer: list[SlotDifference]) -> None:
        roster = self.repairing.roster
        if any([self.repairing.horizons.was_left_out(part.slot, unpack(part.horizon)) for part in answer]):
            self.repairing.syncs.copy_again(self.peer, self.left)
            self.end()
            return
        if roster.is_building:  # it would fetch the same collection again
            self.end()
            return
        keys = [key for part in answer for key in part.effects[2::FIELDS]]
        self._is_waiting = True
        if not roster.store.when_here(keys, lambda: self._keys(answer)):
            return
        roster.store.pin(keys)

        def learn() -> None:
            offered: list[bytes] = []
            self._read(lambda: offered.extend(self._learn(answer)))
            roster.store.unpin(keys)
            horizons = {part.slot: unpack(part.horizon) for part in answer}
            asker = roster.asker(self.peer, self.link.arrived)
            self._read(
                Pull(roster.keyspace, self.link.fetch, offered, self._pulled, horizons, asker=asker).start
            )

        if roster.store.when_open([part.slot for part in answer], learn):
            learn()

    def _learn(self, answer: list[SlotDifference]) -> list[bytes]:
        """Merge the answer, whose records are all in memory. Return the keys that the peer only offers."""
        if self.is_over:
            return []
        self._merge(answer)
        return [key for part in answer for key in self.repairing.roster.replica.offered(part.effects)]

    def _pulled(self, pull: Pull) -> None:
        self._is_waiting = False
        self.records += pull.records
        self._pace(pull.cost)
        if not pull.is_complete and not self.is_over:
            self.end()
        self.repairing.roster.turn.soon(self.go_on)

    def _merge(self, answer: list[SlotDifference]) -> None:
        replica, ring = self.repairing.roster.replica, self.repairing.roster.own.ring
        is_copy = partial(is_non_owned, ring, sender=self.peer.name, receiver=replica.node.name)
        replica.merge_flush_stamps([(part.slot, unpack(part.flush_stamp)) for part in answer])
        for part in answer:
            slot, horizon = part.slot, unpack(part.horizon)
            self.comparer.take_horizon(slot, horizon)
            part.effects = without_non_owned(part.effects, ring, is_copy)
            self.records += replica.merge_records(part.effects, {slot: horizon})
            self._pace(part.weight)
            if part.wanted:
                self._send_records(part)
            if part.parts:
                self.huge[slot] = part.parts
            elif part.is_complete:
                self._compared(slot)

    def _compared(self, slot: int) -> None:
        """Go on to the next part or slot."""
        if self._parts is not None and self._part + 1 < self._parts.count:
            self._part += 1
        else:
            self._parts, self._part = None, 0
            self.left.remove(slot)

    def _send_records(self, part: SlotDifference) -> None:
        """Send the peer the records that it lacks, as hints. Non-owned ones are outdated instead."""
        roster, store = self.repairing.roster, self.repairing.roster.store
        parts, slot = self._parts, part.slot
        wanted, outdated = set(part.wanted), set[bytes]()
        may_be_copies = is_divided(roster.own.ring, slot) and not self.peer.reported.fitness.lacks_data
        for key, record in store.walk(slot) if parts is None else store.found(slot, parts.keys(self._part)):
            if hash_of(key) not in wanted:
                continue
            if may_be_copies and self._is_copy(slot, key, record):
                outdated.add(key)
            else:
                self.peer.hints.add_whole(key)
                self.records += 1
                self._pace(weight_of_any(key, record))
        for key in sorted(outdated.difference(part.effects[2::FIELDS])):
            store.forget(slot, key)
        self.repairing.delivery.deliver(self.peer)

    def _is_copy(self, slot: int, key: bytes, record: Record) -> bool:
        """Whether a record is non-owned, and none of the last writes of this node as its previous owner."""
        roster, me = self.repairing.roster, self.repairing.roster.node.name
        ring = roster.own.ring
        was_owner = holds(
            self.repairing.syncs.sources.data_ring.previous_ring, me, ring.partitioner.position(key)
        )
        may_be_news = was_owner and newest(record) > roster.store.horizons[slot]
        return is_non_owned(ring, key, me, self.peer.name) and not may_be_news

    def _pace(self, size: int) -> None:
        """Wait until this many bytes are repair's share of the network."""
        self._next_s = max(self._next_s, self.repairing.roster.turn.mono_s) + size / self.repairing.rate


def _unequal(slots: list[int], ours: list[int], theirs: list[int]) -> list[int]:
    return [slot for slot, mine, other in zip(slots, ours, theirs, strict=True) if mine != other]
