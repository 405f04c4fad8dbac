"""What a horizon proves. Only this module takes one from another node, and drops records for it.

A slot's **GC horizon** says that all its replicas had every older write, so older tombstones are gone. Rounds
find such a time (`repair/tombstones.py`, and `coordinator/limits/garbage.py` in a full cache). The rules:

1. A node takes a horizon only with all records of its slot, and clears it before it gives them up.
2. A copy that may be older than a horizon drops what is as old, and reads again what is still valid. That is
   a restored copy or one that was made from it, a slot that other nodes had meanwhile, or one that a partial
   horizon has left out.
3. A horizon proves nothing about a **latecomer**: a member that was unknown when it was decided. So each
   latecomer has a timestamp. Horizons up to it remove none of its records, and no tombstones here. The next
   round waits for it, and replaces them.
4. These timestamps are stored, and every node passes all of them on before any horizon.
5. In a divided slot, a horizon speaks only for the parts that its sender holds (`non_owned.py`).

Live records are dropped in two places: by `PeerHorizons` in a sync, and by `HandoffHorizons` in slots that
this node no longer owns. Once it has a horizon, `Store.merge` ignores older records of unknown keys, and
`Replica.record_of` sends such keys as deleted. Both get their exceptions from here.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import islice
from typing import Any

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.recovery.collector import Collector
from trio_dynomite.cluster.recovery.non_owned import NonOwned
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.replica_state import Recovery
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.data.effect import unpack_record
from trio_dynomite.data.stamp import horizon_at, is_partial, pack, unpack
from trio_dynomite.protocol.calls import RaiseHorizon, Share
from trio_dynomite.storage.store import OUTDATED, Store
from trio_dynomite.storage.tombstones import Sweep, copy_afresh, drop_until
from trio_dynomite.topology.divided import holds, is_divided, part_ends

LATECOMERS = b"late members"
"""The name of their topic."""


@define(eq=False)
class Horizons:
    """The horizons of one node, and the latecomers that it knows of. It may be one itself."""

    roster: Roster
    runs: Runs
    collector: Collector
    keep: Callable[[], None]
    """Stores the latecomers."""
    on_partial: Callable[[], None] = field(init=False)
    """Called when a peer announces or sends a partial horizon."""
    _until: dict[str, int] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen(RaiseHorizon, self._on_horizon)
        self.roster.replica.proves_deletion = self._proves_deletion

    # Horizons come and go

    def announce(self, peer: Peer, horizon: int, slots: list[int]) -> None:
        """Send the horizon of a round to a replica. Without slots, it only moves that one's clock."""
        self.roster.broadcasts.send(peer, RaiseHorizon(pack(horizon), slots))

    def _on_horizon(self, call: RaiseHorizon) -> bool:
        """It comes on the connection on which the peer compared itself with this run, so it is valid here."""
        horizon = unpack(call.horizon)
        self.roster.keyspace.clock.hear(horizon)
        if is_partial(horizon):
            self.on_partial()
        self.collector.add(call.slots, horizon)
        return True

    def adopt(self, slot: int, horizon: int) -> None:
        """Apply the horizon of a replica whose records of the slot were all read."""
        store = self.roster.store
        if horizon <= store.horizons[slot]:
            return
        self.roster.keyspace.clock.hear(horizon)
        if horizon <= store.disputed_until:
            store.set_horizon(slot, horizon)  # a latecomer may lack the tombstones
        else:
            self.collector.collect_one(slot, horizon)

    def clear(self, slot: int) -> None:
        """Remove the horizon of a slot that was handed over. Peers would take its keys for deleted."""
        if self.roster.store.horizons[slot]:
            self.roster.store.set_horizon(slot, 0)

    # What they prove

    def may_have_missed(self, horizon: int) -> bool:
        """Whether a horizon may have been decided without this node's data, which may have the deleted keys.

        That holds whoever passes it on, also a peer that was read before it had that horizon. A node that
        began empty may have copied such data. But it may have copied a latecomer, too, so only a horizon
        that spares none counts there."""
        store = self.roster.store
        is_binding = store.is_restored or horizon > store.disputed_until
        return is_binding and horizon <= horizon_at(self.runs.began_ms)

    def was_left_out(self, slot: int, horizon: int) -> bool:
        """Whether a peer's horizon may have been decided without this replica. Only a sync adopts it then."""
        if horizon <= self.roster.store.horizons[slot]:
            return False
        if not (is_partial(horizon) or self.may_have_missed(horizon)):
            return False
        ring = self.roster.own.ring
        return any([holds(ring, self.roster.node.name, end) for end in part_ends([ring], slot)])

    def _proves_deletion(self, key: bytes, horizon: int) -> bool:
        """Whether an unknown key may be sent as deleted at its slot's horizon.

        An unread latecomer may have it. And a hint can outlast the handoff of its key."""
        ring = self.roster.own.ring
        late = (name for name, until in self._until.items() if horizon <= until)
        if not is_partial(horizon) and any(map(self._is_unread, late)):
            return False
        return holds(ring, self.roster.node.name, ring.partitioner.position(key))

    def _is_unread(self, name: str) -> bool:
        peer = self.roster.peers.get(name)
        return (
            peer is not None
            and not peer.sync.was_synced
            and bool(self.roster.replica.slots_shared_with(peer))
        )

    def horizons_of(self, name: str, slots: Iterable[int], told: dict[int, int]) -> dict[int, int]:
        """The horizons for merging a member's records: those it has `told`, or ours from before it was met.

        Its older records are not of deleted keys then, but of keys that this node never had."""
        until, own = self.late_until(name), self.roster.store.horizons
        return told | {slot: own[slot] for slot in slots if told.get(slot, 0) < own[slot] <= until}

    def collected_without(self, peer: Peer, told: Mapping[int, int]) -> list[int]:
        """Return the slots that a peer hands over, and whose horizons are from before it was met."""
        until, own = self.late_until(peer.name), self.roster.store.horizons
        slots = {slot for slot, horizon in told.items() if 0 < max(own[slot], horizon) <= until}
        return list(slots.difference(self.roster.replica.slots_shared_with(peer))) if slots else []

    def disputed(self, own: set[int], horizon: int) -> set[int]:
        """Return the slots whose horizons were decided without a member, if this one can replace them.

        Otherwise they would stay without effect on that member's backups, and deleted keys would return."""
        until, horizons = self.roster.store.disputed_until, self.roster.store.horizons
        return {slot for slot in own if 0 < horizons[slot] <= until} if 0 < until < horizon else set()

    def still_to_get(self, peer: Peer, slots: set[int]) -> set[int]:
        """Return the slots of which a late member that does not serve may have keys to hand over.

        It would drop them for a horizon from after it was met. A learner has only copies."""
        until, horizons = self.late_until(peer.name), self.roster.store.horizons
        is_away = not (peer.is_serving or (peer.is_asleep and peer.is_up))
        ranges = self.roster.own.ring.ranges
        if not (until and is_away and any(peer.name in part.placement.all for part in ranges)):
            return set()
        return {slot for slot in slots if horizons[slot] <= until}

    # Latecomers

    def late_until(self, name: str) -> int:
        """The timestamp until which a member had no part in horizons; 0 if it had in all."""
        return self._until.get(name, 0)

    def note_listed(self, names: Collection[str]) -> None:
        """Note members that the stored data does not know."""
        self._note(names, max(self.roster.store.horizons))

    def note_newcomers(self, names: Collection[str], *, was_alone: bool, may_have_known: bool) -> None:
        """Note new members, which may bring data. `may_have_known`: the stored data names no members at all.

        If this node `was_alone`, it is late for them, too. They cannot know that if it was wiped. A backup
        may just be outdated."""
        roster, now = self.roster, horizon_at(self.roster.turn.now_ms)
        has_keys = not roster.store.is_empty
        if roster.has_served and has_keys:  # a round may be under way
            self._note(names, now)
        elif not may_have_known:
            self.note_listed(names)
        if was_alone and has_keys and not (may_have_known or roster.store.start.may_lack_writes):
            self._note([roster.node.name], now)
        self._spread()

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
        """Send the latecomers to a peer that may get this node's horizons. A new link carries them anyway."""
        if peer.is_open and self._until:
            self.roster.broadcasts.send(peer, Share(LATECOMERS, self.latecomers()))


@define(eq=False)
class PeerHorizons:
    """What the horizons of one peer do to this node's copy during a sync."""

    roster: Roster
    horizons: Horizons
    peer: Peer
    non_owned: NonOwned
    withheld: set[int]
    """Slots of which the peer has left out keys in this sync."""
    is_outdated: bool
    """This node's copy may have missed a collection of tombstones."""
    dropped: int = 0
    """The number of records that were removed here."""

    @property
    def is_wanted(self) -> bool:
        """Whether this node may lack the horizons of equal slots."""
        return self.is_outdated or not self.peer.sync.was_synced or self.roster.own.fitness.lacks_data

    def take_equal(self, horizon: int, slots: list[int], asked: Mapping[int, int]) -> None:
        """Take the peer's horizon for slots that still have the `asked` digests, so nothing must be removed.

        One that has changed since the question may have got deleted keys, which would then count as valid."""
        store, lacking = self.roster.store, self.non_owned.lacking
        lower = [slot for slot in slots if store.horizons[slot] < horizon and slot not in lacking]
        self.roster.keyspace.clock.hear(horizon)
        for slot, digest in zip(lower, store.slot_digests(lower), strict=True):
            if digest == asked.get(slot):
                store.set_horizon(slot, horizon)

    def apply(self, slot: int, horizon: int, packed: list[tuple[bytes, Any]]) -> None:
        """Apply the peer's horizon to a whole slot. A partial one needs the peer's `packed` records."""
        if may_drop := self.may_drop(slot, horizon):
            self.drop(slot, horizon, packed)
        self.take(slot, horizon, has_dropped=may_drop)

    def for_merging(
        self, slots: Sequence[int], told: dict[int, int], *, is_recovering: bool
    ) -> dict[int, int]:
        """Return the horizons for merging the peer's records of these slots.

        A peer that `is_recovering` may have deleted keys: it drops them only when it reads others."""
        own, horizons = self.roster.store.horizons, self.horizons.horizons_of(self.peer.name, slots, told)
        if is_recovering:
            horizons |= {slot: OUTDATED for slot in slots if horizons.get(slot, 0) < own[slot]}
        horizons |= dict.fromkeys(self.non_owned.lacking, 0)
        gained = filter(self.non_owned.gains_part, set(slots)) if self.roster.own.fitness.lacks_data else ()
        return horizons | {slot: max(horizons.get(slot, 0), own[slot]) for slot in gained}

    def may_drop(self, slot: int, horizon: int) -> bool:
        """Whether the peer's horizon may remove live records here."""
        store = self.roster.store
        if slot in self.non_owned.lacking:
            return False
        is_old = (store.is_restored and not self.peer.sync.was_synced) or slot in self.roster.own.data.stale
        is_old |= self.is_outdated or self.horizons.may_have_missed(horizon)
        # It may have got outdated copies from the holder of another part.
        is_old |= self.roster.own.fitness.lacks_data and is_divided(self.roster.own.ring, slot)
        late_until = self.horizons.late_until(self.roster.node.name)
        return horizon > max(store.horizons[slot], late_until) and (is_old or is_partial(horizon))

    def drop(
        self,
        slot: int,
        horizon: int,
        packed: Iterable[tuple[bytes, Any]],
        keys: Iterable[bytes] | None = None,
    ) -> None:
        """Remove what may have been deleted before the horizon, in a slot or of these keys."""
        store = self.roster.store
        if slot in self.withheld:
            return
        keys = self.non_owned.covered(slot, keys)
        # Another sync may have given some keys a higher horizon. Then this peer could not bring them back.
        if store.early_horizons:
            keys = [*(store.records[slot] if keys is None else keys)]
            keys = [key for key in keys if store.horizon_of(slot, key) < horizon]
        if is_partial(horizon) and (len(store.records[slot]) or store.horizons[slot]):
            self.roster.keyspace.clock.hear(horizon)
            theirs = {key: unpack_record(record) for key, record in packed}
            self.dropped += copy_afresh(store, slot, horizon, theirs, keys)
        else:
            self.dropped += drop_until(store, slot, horizon, keys, self._counts_since(slot, horizon))

    def _counts_since(self, slot: int, horizon: int) -> int | None:
        """As `since` in `drop_until`. The peer may have missed counts, which look as old as their base.

        Complete data has the deletions if it is newer than the horizon, or has read whole replicas since. It
        lacks only the horizon. Otherwise, only runs that began later have surely counted later."""
        roster = self.roster
        if is_partial(horizon):
            return None
        recovery = roster.own.data.recovery
        is_current = roster.store.newest > horizon or self.peer.sync.was_synced
        is_whole = recovery is Recovery.DONE or (recovery is Recovery.INTACT and is_current)
        return 0 if is_whole and not (self.is_outdated or slot in roster.own.data.stale) else horizon

    def take(self, slot: int, horizon: int, *, has_dropped: bool) -> None:
        """Take the peer's horizon of a slot whose records it has all sent."""
        store = self.roster.store
        if slot in self.withheld:  # its unresolved keys would count as deleted
            return
        rules = self.non_owned
        if slot in rules.lacking or (has_dropped and rules.has_unchecked_part(slot, self._was_read)):
            return
        if has_dropped and is_partial(horizon) and horizon > store.horizons[slot]:
            self.roster.keyspace.clock.hear(horizon)
            store.set_horizon(slot, horizon)  # tombstones stay, since the peer may lack them
        else:
            self.horizons.adopt(slot, horizon)

    def _was_read(self, name: str) -> bool:
        """Whether a node was read in this run. One that has left the cluster need not be."""
        return name not in self.roster.peers or self.roster.peers[name].sync.was_synced


@define(eq=False)
class HandoffHorizons:
    """What the horizons of the new owners do to slots that this node hands over."""

    horizons: Horizons
    store: Store
    dropping: Sweep | None = None
    """A huge slot that takes a horizon in steps. Its comparison repeats its question until then."""

    def take(self, slot: int, horizon: int) -> None:
        """Drop what the new owners may have deleted. It would count as valid if the slot came back."""
        store = self.store
        if horizon <= store.horizons[slot]:
            return
        if not store.is_huge(slot):
            drop_until(store, slot, horizon)
            self.horizons.adopt(slot, horizon)
        elif self.dropping is None:
            self.dropping = Sweep(slot, horizon, store.keys(slot))
            store.early_horizons[self] = lambda one, key: horizon if one == slot else 0

    def go_on(self, count: int) -> None:
        """Look at so many more keys of the huge slot."""
        left = self.dropping
        assert left is not None
        if keys := list(islice(left.keys, count)):
            drop_until(self.store, left.slot, left.horizon, keys)
        else:
            self.stop()
            self.horizons.adopt(left.slot, left.horizon)

    def stop(self) -> None:
        """Leave the huge slot as it is."""
        self.dropping = None
        self.store.early_horizons.pop(self, None)
