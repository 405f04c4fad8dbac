"""What a cutoff proves. Only this module lets one from another node change anything here.

A slot's **cutoff** says that all its replicas had every older write, so older tombstones are gone. Rounds
find such a time (`repair/tombstones.py`, and `coordinator/limits/garbage.py` in a full cache). The rules:

1. A node takes a cutoff only with all records of its slot, and clears it before it gives them up.
2. A copy that may be older than a cutoff drops what is as old, and reads again what is still valid. That is a
   restored copy, a slot that other nodes had meanwhile, or one that a partial cutoff has left out.
3. A cutoff proves nothing about a **latecomer**: a member that was unknown when it was decided, or that
   brings back writes which all others had lost (`losses.py`). So each latecomer has a timestamp. Cutoffs up
   to it remove none of its records, and no tombstones here. The next round waits for it, and replaces them.
4. These timestamps are stored, and every node passes all of them on before any cutoff.
5. In a divided slot, a cutoff speaks only for the parts that its sender holds (`second_hand.py`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import compress
from typing import Any

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.recovery.collector import Collector
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.second_hand import SecondHand
from trio_dynomite.cluster.replica_state import Recovery
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.data.effect import unpack_record
from trio_dynomite.data.stamp import cutoff_at, is_partial, pack, unpack
from trio_dynomite.protocol.calls import RaiseCutoff, Share
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.store import OUTDATED
from trio_dynomite.storage.tombstones import copy_afresh, drop_until, slots_with_garbage
from trio_dynomite.topology.divided import holds, is_divided, part_ends

LATECOMERS = b"late members"
"""The name of their topic."""


@define(eq=False)
class Horizon:
    """The cutoffs of one node, and the latecomers that it knows of. It may be one itself."""

    roster: Roster
    runs: Runs
    collector: Collector
    keep: Callable[[], None]
    """Stores the latecomers."""
    on_partial: Callable[[], None] = lambda: None
    """Called when a peer announces or sends a partial cutoff."""
    _until: dict[str, int] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen(RaiseCutoff, self._on_cutoff)
        self.roster.replica.proves_deletion = self._proves_deletion

    # Cutoffs come and go

    def announce(self, peer: Peer, cutoff: int, slots: list[int]) -> None:
        """Send the cutoff of a round to a replica. Without slots, it only moves that one's clock."""
        self.roster.broadcasts.send(peer, RaiseCutoff(pack(cutoff), slots))

    def _on_cutoff(self, call: RaiseCutoff) -> bool:
        """It comes on the connection on which the peer compared itself with this run, so it is valid here."""
        cutoff = unpack(call.cutoff)
        self.roster.keyspace.clock.hear(cutoff)
        if is_partial(cutoff):
            self.on_partial()
        self.collector.add(call.slots, cutoff)
        return True

    def adopt(self, slot: int, cutoff: int) -> None:
        """Apply the cutoff of a replica whose records of the slot were all read."""
        store = self.roster.store
        if cutoff <= store.cutoffs[slot]:
            return
        self.roster.keyspace.clock.hear(cutoff)
        if cutoff <= store.disputed_until:
            store.set_cutoff(slot, cutoff)  # a latecomer may lack the tombstones
        else:
            self.collector.collect_one(slot, cutoff)

    def drop_handed_over(self, slot: int, cutoff: int, keys: Iterable[bytes] | None = None) -> None:
        """Drop what the new owners of a slot may have deleted. It would be valid if the slot came back."""
        drop_until(self.roster.store, slot, cutoff, keys)

    def clear(self, slot: int) -> None:
        """Remove the cutoff of a slot that was handed over. Peers would take its keys for deleted."""
        if self.roster.store.cutoffs[slot]:
            self.roster.store.set_cutoff(slot, 0)

    # What they prove

    def may_have_missed(self, cutoff: int) -> bool:
        """Whether a cutoff may have been decided without this node's data, which may have the deleted keys.

        That holds whoever passes it on, also a peer that was read before it had that cutoff."""
        return cutoff <= cutoff_at(self.runs.restored_ms)

    def was_left_out(self, slot: int, cutoff: int) -> bool:
        """Whether a peer's cutoff may have been decided without this replica. Only a sync adopts it then."""
        if cutoff <= self.roster.store.cutoffs[slot]:
            return False
        if not (is_partial(cutoff) or self.may_have_missed(cutoff)):
            return False
        ring = self.roster.own.ring
        return any([holds(ring, self.roster.node.name, end) for end in part_ends([ring], slot)])

    def _proves_deletion(self, key: bytes, cutoff: int) -> bool:
        """Whether an unknown key may be sent as deleted at its slot's cutoff.

        An unread latecomer may have it. And a hint can outlast the handoff of its key."""
        ring = self.roster.own.ring
        late = (name for name, until in self._until.items() if cutoff <= until)
        if not is_partial(cutoff) and any(map(self._is_unread, late)):
            return False
        return holds(ring, self.roster.node.name, ring.partitioner.position(key))

    def _is_unread(self, name: str) -> bool:
        peer = self.roster.peers.get(name)
        return peer is not None and not peer.was_learned and bool(self.roster.replica.slots_shared_with(peer))

    def cutoffs_of(self, name: str, slots: Iterable[int], told: dict[int, int]) -> dict[int, int]:
        """The cutoffs for merging a member's records: those it has `told`, or ours from before it was met.

        Its older records are not of deleted keys then, but of keys that this node never had."""
        until, own = self.late_until(name), self.roster.store.cutoffs
        return told | {slot: own[slot] for slot in slots if told.get(slot, 0) < own[slot] <= until}

    def collected_without(self, peer: Peer, told: Mapping[int, int]) -> list[int]:
        """Return the slots that a peer hands over, and whose cutoffs are from before it was met."""
        until, own = self.late_until(peer.name), self.roster.store.cutoffs
        slots = {slot for slot, cutoff in told.items() if 0 < max(own[slot], cutoff) <= until}
        return list(slots.difference(self.roster.replica.slots_shared_with(peer))) if slots else []

    def disputed(self, own: set[int], cutoff: int) -> set[int]:
        """Return the slots whose cutoffs were decided without a member, if this one can replace them.

        Otherwise they would stay without effect on that member's backups, and deleted keys would return."""
        until, cutoffs = self.roster.store.disputed_until, self.roster.store.cutoffs
        return {slot for slot in own if 0 < cutoffs[slot] <= until} if 0 < until < cutoff else set()

    def still_to_get(self, peer: Peer, slots: set[int]) -> set[int]:
        """Return the slots of which a late member that does not serve may have keys to hand over.

        It would drop them for a cutoff from after it was met. A learner has only copies."""
        until, cutoffs = self.late_until(peer.name), self.roster.store.cutoffs
        is_away = not (peer.is_serving or (peer.is_asleep and peer.is_up))
        ranges = self.roster.own.ring.ranges
        if not (until and is_away and any(peer.name in part.placement.all for part in ranges)):
            return set()
        return {slot for slot in slots if cutoffs[slot] <= until}

    # Latecomers

    def late_until(self, name: str) -> int:
        """The timestamp until which a member had no part in cutoffs; 0 if it had in all."""
        return self._until.get(name, 0)

    def note_late(self, names: Collection[str]) -> None:
        """Note that these members have had no part in any cutoff so far."""
        self._note(names, cutoff_at(self.roster.turn.now_ms))
        self._spread()

    def note_listed(self, names: Collection[str]) -> None:
        """Note members that the stored data does not know."""
        self._note(names, max(self.roster.store.cutoffs))

    def note_newcomers(self, names: Collection[str], *, was_alone: bool, may_have_known: bool) -> None:
        """Note new members, which may bring data. `may_have_known`: the stored data names no members at all.

        If this node `was_alone`, it is late for them, too. They cannot know that if it was wiped. A backup
        may just be outdated."""
        roster, now = self.roster, cutoff_at(self.roster.turn.now_ms)
        has_keys = not roster.replica.is_empty
        if roster.has_served and has_keys:  # a round may be under way
            self._note(names, now)
        elif not may_have_known:
            self.note_listed(names)
        if was_alone and has_keys and not (may_have_known or roster.store.start.may_lack_writes):
            self._note([roster.node.name], now)
        self._spread()

    def note_unmet(self, unmet: list[Peer]) -> None:
        """Note that these peers may be former owners. They are late if some cutoffs do not wait for them."""
        store = self.roster.store
        slots = slots_with_garbage(store).union(compress(range(SLOTS), store.cutoffs))
        if slots.difference(*map(self.roster.replica.slots_shared_with, unmet)):
            self.note_late([peer.name for peer in unmet])

    def _note(self, names: Collection[str], until: int) -> bool:
        """Return whether it is news."""
        news, store = [name for name in names if until > self.late_until(name)], self.roster.store
        if news:
            self._until.update(dict.fromkeys(news, until))
            store.disputed_until = max(store.disputed_until, until)
        return bool(news)

    def latecomers(self) -> list[tuple[str, bytes]]:
        """Their names, each with its packed timestamp."""
        return [(name, pack(until)) for name, until in self._until.items()]

    def recall(self, latecomers: Iterable[tuple[str, bytes]]) -> bool:
        """Note the latecomers of an earlier run or of a peer. Return whether any is news."""
        return any([self._note([name], unpack(until)) for name, until in latecomers])

    def hear(self, latecomers: Iterable[tuple[str, bytes]]) -> int:
        """As `Topic.merge`. The timestamps are of no writes, so the clock need not follow them."""
        if self.recall(latecomers):
            self._spread()
        return 0

    def _spread(self) -> None:
        self.keep()
        for peer in list(self.roster.neighbours.chosen):
            self.tell_latecomers(peer)

    def tell_latecomers(self, peer: Peer) -> None:
        """Send the latecomers to a peer that may get this node's cutoffs. A new link carries them anyway."""
        if peer.is_open and self._until:
            self.roster.broadcasts.send(peer, Share(LATECOMERS, self.latecomers()))


@define(eq=False)
class PeerHorizon:
    """What the cutoffs of one peer do to this node's copy during a sync."""

    roster: Roster
    horizon: Horizon
    peer: Peer
    second_hand: SecondHand
    withheld: set[int]
    """The sync's."""
    is_outdated: bool
    """This node's copy may have missed a collection of tombstones."""
    dropped: int = 0
    """The number of records that were removed here."""

    @property
    def is_wanted(self) -> bool:
        """Whether this node may lack the cutoffs of equal slots."""
        return self.is_outdated or not (self.peer.was_learned and self.roster.own.has_all_data)

    def take_equal(self, cutoff: int, slots: list[int], asked: Mapping[int, int], *, is_mixed: bool) -> None:
        """Take the peer's cutoff for slots that still have the `asked` digests, so nothing must be removed.

        One that has changed since the question may have got deleted keys, which would then count as valid."""
        store, lacking = self.roster.store, self.second_hand.lacking
        lower = [slot for slot in slots if store.cutoffs[slot] < cutoff and slot not in lacking]
        self.roster.keyspace.clock.hear(cutoff)
        for slot, digest in zip(lower, store.slot_digests(lower, is_mixed=is_mixed), strict=True):
            if digest == asked.get(slot):
                store.set_cutoff(slot, cutoff)

    def apply(self, slot: int, cutoff: int, packed: list[tuple[bytes, Any]]) -> None:
        """Apply the peer's cutoff to a whole slot. A partial one needs the peer's `packed` records."""
        if may_drop := self.may_drop(slot, cutoff):
            self.drop(slot, cutoff, packed)
        self.take(slot, cutoff, has_dropped=may_drop)

    def for_merging(
        self, slots: Sequence[int], told: dict[int, int], *, is_recovering: bool
    ) -> dict[int, int]:
        """Return the cutoffs for merging the peer's records of these slots.

        A peer that `is_recovering` may have deleted keys: it drops them only when it reads others."""
        own, cutoffs = self.roster.store.cutoffs, self.horizon.cutoffs_of(self.peer.name, slots, told)
        if is_recovering:
            cutoffs |= {slot: OUTDATED for slot in slots if cutoffs.get(slot, 0) < own[slot]}
        cutoffs |= dict.fromkeys(self.second_hand.lacking, 0)
        gained = () if self.roster.own.has_all_data else filter(self.second_hand.gains_part, set(slots))
        return cutoffs | {slot: max(cutoffs.get(slot, 0), own[slot]) for slot in gained}

    def may_drop(self, slot: int, cutoff: int) -> bool:
        """Whether the peer's cutoff may remove live records here."""
        store = self.roster.store
        if slot in self.second_hand.lacking:
            return False
        is_old = (store.is_restored and not self.peer.was_learned) or slot in self.roster.own.data.stale
        is_old |= self.is_outdated or self.horizon.may_have_missed(cutoff)
        # It may have got outdated copies from the holder of another part.
        is_old |= not self.roster.own.has_all_data and is_divided(self.roster.own.ring, slot)
        late_until = self.horizon.late_until(self.roster.node.name)
        return cutoff > max(store.cutoffs[slot], late_until) and (is_old or is_partial(cutoff))

    def drop(
        self, slot: int, cutoff: int, packed: Iterable[tuple[bytes, Any]], keys: Iterable[bytes] | None = None
    ) -> None:
        """Remove what may have been deleted before the cutoff, in a slot or of these keys."""
        store = self.roster.store
        if slot in self.withheld:
            return
        keys = self.second_hand.covered(slot, keys)
        # Another sync may have given some keys a higher cutoff. Then this peer could not bring them back.
        if store.early_cutoffs:
            keys = [*(store.records[slot] if keys is None else keys)]
            keys = [key for key in keys if store.cutoff_of(slot, key) < cutoff]
        if is_partial(cutoff) and (len(store.records[slot]) or store.cutoffs[slot]):
            self.roster.keyspace.clock.hear(cutoff)
            theirs = {key: unpack_record(record) for key, record in packed}
            self.dropped += copy_afresh(store, slot, cutoff, theirs, keys)
        else:
            self.dropped += drop_until(store, slot, cutoff, keys, self._counts_since(slot, cutoff))

    def _counts_since(self, slot: int, cutoff: int) -> int | None:
        """As `since` in `drop_until`. The peer may have missed counts, which look as old as their base.

        Complete data that is newer than the cutoff has the deletions, and lacks only the cutoff: few syncs
        bring one for equal slots. Otherwise, only runs that began later have surely counted later."""
        roster = self.roster
        if is_partial(cutoff):
            return None
        has_gone_back = roster.own.data.recovery is not Recovery.INTACT
        may_lack_deletions = has_gone_back or self.is_outdated or slot in roster.own.data.stale
        return cutoff if may_lack_deletions or roster.store.newest <= cutoff else 0

    def take(self, slot: int, cutoff: int, *, has_dropped: bool) -> None:
        """Take the peer's cutoff of a slot whose records it has all sent."""
        store = self.roster.store
        if slot in self.withheld:  # its keys in doubt would count as deleted
            return
        rules = self.second_hand
        if slot in rules.lacking or (has_dropped and rules.has_unchecked_part(slot, self._was_read)):
            return
        if has_dropped and is_partial(cutoff) and cutoff > store.cutoffs[slot]:
            self.roster.keyspace.clock.hear(cutoff)
            store.set_cutoff(slot, cutoff)  # tombstones stay, since the peer may lack them
        else:
            self.horizon.adopt(slot, cutoff)

    def _was_read(self, name: str) -> bool:
        """Whether a node was read in this run. One that has left the cluster need not be."""
        return name not in self.roster.peers or self.roster.peers[name].was_learned
