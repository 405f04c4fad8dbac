"""Decide when tombstones can be collected: when every replica has them.

A node works in **rounds** of two phases. In the first, it compares itself with every replica of its slots,
and so gets everything that they had when the phase began. In the second, it does that again, and they get
everything that it had. A write that was then older than `grace_s` is now on all replicas, and no clock gives
such old timestamps any more. That time is the **cutoff** of the slots (`storage/tombstones.py`). It is sent
to all replicas, and each removes its tombstones up to it.

If a replica is down, has lost its connection, or has missed more than its hints contain, its slots leave the
round. So no tombstone is collected while a replica could still bring back the deleted value. The round ends
after the remaining hints were delivered. A node that may not know its replicas yet begins no round.

With `maxmemory`, there are early rounds as well (`coordinator/limits/garbage.py`).

Source: ScyllaDB's `tombstone_gc = repair`, and what Riak's `kv679` tests found.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.data.stamp import cutoff_at, is_partial, pack, unpack
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.calls import RaiseCutoff
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.storage.tombstones import (
    Emptied,
    Left,
    Page,
    Sweep,
    has_garbage,
    purge,
    raise_cutoff,
    slots_with_garbage,
    sweep,
    worth_reading,
)
from trio_dynomite.topology.divided import holds, part_ends

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.repair.comparison import Comparison
    from trio_dynomite.cluster.roster import Roster

RECORDS_A_TURN, _CELLS_A_TURN = 20_000, 10_000
"""The most records and elements that are checked in one turn."""
_READ_A_TURN, _READ_A_SECOND = 4000, 2000
"""On disk: the records that one turn reads, and how many may be read on average for sparse tombstones."""
_SPACING, _PAUSE = 0.5, 0.25
"""Parts of `grace_s`: how much a slot's cutoff rises at least, and the time between two rounds."""


@define(eq=False)
class Participant:
    """A replica in a round."""

    peer: Peer
    link: Link
    slots: set[int]
    lost: tuple[int, int]
    """The number of its dropped and expired hints when the round began."""
    is_done: bool = False
    """Whether it was compared in this phase."""

    @property
    def is_whole(self) -> bool:
        """Whether it has everything that was sent since the round began, or will get it."""
        hints = self.peer.hints
        is_same = self.peer.link is self.link and self.peer.is_serving and self.peer.has_same_ring
        return is_same and (hints.refused, hints.expired) == self.lost

    @property
    def is_flushed(self) -> bool:
        """Whether all hints for this replica were delivered."""
        return not self.peer.hints and not self.peer.is_delivering


@define(eq=False)
class Round:
    """A round under way."""

    cutoff: int
    slots: set[int]
    participants: dict[str, Participant]
    began_s: float
    """When the phase began."""
    phase: int = 1

    def drop_broken(self) -> None:
        """Remove replicas that may have missed writes, with their slots."""
        for name, participant in list(self.participants.items()):
            if not participant.is_whole:
                del self.participants[name]
                self.slots -= participant.slots

    def compared(self, comparison: Comparison) -> None:
        """Note a completed comparison."""
        participant = self.participants.get(comparison.peer.name)
        if (
            participant is not None
            and comparison.link is participant.link
            and comparison.began_s >= self.began_s
        ):
            participant.is_done = True

    def go_on(self, now_s: float, least_s: float) -> bool:
        """Begin the next phase if this one is complete. Return whether the round is over."""
        participants = self.participants.values()
        if self.phase < 3:
            if all(participant.is_done for participant in participants):
                self.phase, self.began_s = self.phase + 1, now_s
                for participant in participants:
                    participant.is_done = False
            return False
        return now_s - self.began_s >= least_s and all(participant.is_flushed for participant in participants)


@define(eq=False)
class TombstoneCollection:
    """The rounds of one node, and the tombstones that it removes."""

    roster: Roster
    grace_s: float = 0.0
    """How long tombstones are kept at least; 0: forever."""
    round: Round | None = None
    rounds: int = 0
    """Number of completed rounds."""
    collected: int = 0
    """Number of records and elements that were removed."""
    held_by: list[str] = field(factory=list)
    """Replicas that are down, and therefore prevent a collection."""
    is_hurried: bool = False
    """Whether memory is limited, so that the removal goes on in every turn, not only in ticks."""
    on_emptied: Callable[[bytes, int], None] = lambda key, cutoff: None
    """Called with each `Emptied` collection. Its primary ends the expiry time, for the next round."""
    on_partial: Callable[[], None] = lambda: None
    """Called when a peer announces or sends a partial cutoff."""
    _goes_on: bool = False
    _next_s: float = 0.0
    _slots: deque[tuple[int, int]] = field(factory=deque)
    """Slots whose cutoffs will be raised, and the new cutoffs."""
    _opening: list[tuple[int, int]] = field(factory=list)
    """Those of them that are being processed."""
    _pages: deque[Page] = field(factory=deque)
    """Large collections that are processed step by step."""
    _sweeps: deque[Sweep] = field(factory=deque)
    """The same for huge slots."""

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen(RaiseCutoff, self._on_cutoff)

    @property
    def pause_s(self) -> float:
        """Time between two rounds; 0: there are none."""
        return self.grace_s * _PAUSE

    @property
    def is_busy(self) -> bool:
        """Whether tombstones are being removed, so that this node differs from replicas that have
        finished."""
        return bool(self._slots or self._opening or self._pages or self._sweeps)

    @property
    def may_begin(self) -> bool:
        """Whether tombstones are collected at all, and this node knows its replicas."""
        roster = self.roster
        is_calm = roster.own.state is NodeState.NORMAL and not roster.coordinator.is_changing
        return self.grace_s > 0 and is_calm and not roster.members.may_lack_others

    def tick(self) -> None:
        """Do the next step."""
        self._work()
        now_s = self.roster.turn.mono_s
        if self.round is None:
            if now_s >= self._next_s and self.may_begin:
                self._next_s = now_s + self.pause_s
                self.round = self._begin()
            return
        self.round.drop_broken()
        # Effects that are newer than a loan may still come, with their original timestamps.
        self.round.slots -= self.roster.store.hidden.slots_until(self.round.cutoff)
        if not self.round.slots:
            self.round = None
        elif self.round.go_on(now_s, self.roster.settings.down_after_s):
            self._end(self.round)

    def compared(self, comparison: Comparison) -> None:
        """Note a comparison that was completed, with all differences exchanged."""
        if self.round is not None:
            self.round.compared(comparison)

    def _begin(self) -> Round | None:
        roster, store, own = self.roster, self.roster.store, self.roster.replica.own_slots()
        shared = {peer: roster.replica.slots_shared_with(peer) for peer in roster.peers.values()}
        others = [peer.name for peer, slots in shared.items() if slots]
        slowest_ms = roster.clocks.slowest_ms(others, roster.turn.now_ms, roster.turn.mono_s)
        cutoff = cutoff_at(slowest_ms - int(self.grace_s * 1000))
        worth = cutoff - cutoff_at(int(self.grace_s * _SPACING * 1000))
        # A cutoff of other slots would be decided without their replicas, and reach them later.
        garbage = {slot for slot in slots_with_garbage(store) & own if store.cutoffs[slot] < worth}
        wanted = garbage | self._disputed(own, cutoff)
        participants: dict[str, Participant] = {}
        absent: list[str] = []
        for peer, compared in shared.items():
            common = wanted.intersection(compared) | self._still_to_get(peer, wanted)
            may_collect = peer.is_serving and not peer.abilities & Ability.KEEPS_TOMBSTONES
            if common and may_collect and peer.has_same_ring and peer.link is not None:
                lost = (peer.hints.refused, peer.hints.expired)
                participants[peer.name] = Participant(peer, peer.link, common, lost)
            elif common:
                absent += [peer.name] if garbage & common else []
                wanted -= common
        self._log_held(absent)
        if store.capabilities.is_on_disk:
            worth_it = worth_reading(store, garbage & wanted, int(self.pause_s * _READ_A_SECOND))
            wanted = worth_it | (wanted - garbage)
        return Round(cutoff, wanted, participants, roster.turn.mono_s) if wanted else None

    def _disputed(self, own: set[int], cutoff: int) -> set[int]:
        """Return the slots whose cutoffs were decided without a member, if this one can replace them.

        Otherwise they would stay without effect on that member's backups, and deleted keys would return."""
        until, cutoffs = self.roster.store.disputed_until, self.roster.store.cutoffs
        return {slot for slot in own if 0 < cutoffs[slot] <= until} if 0 < until < cutoff else set()

    def _still_to_get(self, peer: Peer, slots: set[int]) -> set[int]:
        """Return the slots of which a late member that does not serve may have keys to hand over.

        It would drop them for a cutoff from after it was met. A learner has only copies."""
        until, cutoffs = self.roster.latecomers.until(peer.name), self.roster.store.cutoffs
        is_away = not (peer.is_serving or (peer.is_asleep and peer.is_up))
        ranges = self.roster.own.view.ranges
        if not (until and is_away and any(peer.name in part.placement.all for part in ranges)):
            return set()
        return {slot for slot in slots if cutoffs[slot] <= until}

    def _log_held(self, absent: list[str]) -> None:
        """Log which replicas prevent a collection, since it may last forever."""
        if absent != self.held_by:
            self.held_by = absent
            if absent:
                why = "they are down, or have another ring"
                self.roster.log("collection.held", by=",".join(absent), why=why)

    def _end(self, ended: Round) -> None:
        """Send the cutoff to the replicas, and apply it here."""
        self.round = None
        self.rounds += 1
        for participant in ended.participants.values():
            call = RaiseCutoff(pack(ended.cutoff), sorted(ended.slots & participant.slots))
            self.roster.broadcasts.send(participant.peer, call)
        self._slots.extend([(slot, ended.cutoff) for slot in sorted(ended.slots)])

    def _on_cutoff(self, call: RaiseCutoff) -> bool:
        """Apply the cutoff that a peer has found for some slots.

        It comes on the connection on which the peer compared itself with this run of the node, so it is valid
        for it."""
        cutoff = unpack(call.cutoff)
        self.roster.keyspace.clock.hear(cutoff)
        if is_partial(cutoff):
            self.on_partial()
        self._slots.extend([(slot, cutoff) for slot in call.slots])
        self._hurry()
        return True

    def adopt(self, slot: int, cutoff: int) -> None:
        """Apply the cutoff of a replica whose records of the slot were all read.

        If a member had no part in it, that one may lack tombstones. So they stay until the next round."""
        store = self.roster.store
        if cutoff <= store.cutoffs[slot]:
            return
        self.roster.keyspace.clock.hear(cutoff)
        if cutoff <= store.disputed_until:
            store.set_cutoff(slot, cutoff)
        else:
            gone, left = raise_cutoff(store, slot, cutoff)
            self._note(gone, [one for one in left if not isinstance(one, Emptied)])  # elements may follow
            self._hurry()

    def _note(self, gone: int, left: list[Left]) -> None:
        self.collected += gone
        self._pages.extend([one for one in left if isinstance(one, Page)])
        self._sweeps.extend([one for one in left if isinstance(one, Sweep)])
        for one in left:
            if isinstance(one, Emptied):
                self.on_emptied(one.key, one.cutoff)

    def adopt_all(self, slots: list[int], cutoff: int) -> None:
        """Apply the cutoff of a round to open slots. The clock has heard it."""
        gone, rest = self.roster.store.collect_plain(slots, cutoff)
        self.collected += gone
        for slot in rest:
            self._note(*raise_cutoff(self.roster.store, slot, cutoff))
        self._hurry()

    def was_left_out(self, slot: int, cutoff: int) -> bool:
        """Whether a peer's cutoff may have been decided without this replica. Only a sync adopts it then."""
        if cutoff <= self.roster.store.cutoffs[slot]:
            return False
        if not (is_partial(cutoff) or self.roster.runs.may_have_missed(cutoff)):
            return False
        view = self.roster.own.view
        return any([holds(view, self.roster.node.name, end) for end in part_ends([view], slot)])

    def _hurry(self) -> None:
        is_sweeping = self._sweeps and self.roster.store.capabilities.is_in_memory  # comparisons wait
        is_due = self.is_hurried and self.is_busy and not self._opening  # else it goes on when those are open
        if (is_sweeping or is_due) and not self._goes_on:
            self._goes_on = True
            self.roster.turn.soon(self._go_on)

    def _go_on(self) -> None:
        self._work()
        self._goes_on = False
        self._hurry()

    def _work(self) -> None:
        if self._sweeps:
            self._note(*sweep(self.roster.store, self._sweeps.popleft()))
        elif not self._opening and self._slots:
            self._opening = self._next_slots()
            store = self.roster.store
            if store.capabilities.is_in_memory or store.when_collectable(
                [slot for slot, _ in self._opening if has_garbage(store, slot)],
                max([cutoff for _, cutoff in self._opening]),
                self._adopt_opened,
            ):
                self._adopt_opened()
        self._purge()

    def _purge(self) -> None:
        if self._pages and self.roster.store.when_here([self._pages[0].key], self._purge):
            page = self._pages.popleft()
            gone, rest = purge(self.roster.store, page, _CELLS_A_TURN)
            self.collected += gone
            if rest is not None:
                self._pages.appendleft(rest)

    def _next_slots(self) -> list[tuple[int, int]]:
        """Return the slots for one turn."""
        found: list[tuple[int, int]] = []
        looked, records = 0, self.roster.store.records
        most = self.roster.store.slots_to_collect(len(self._slots))
        records_max = _READ_A_TURN if self.roster.store.capabilities.is_on_disk else RECORDS_A_TURN
        while self._slots and looked < records_max and len(found) < most:
            slot, cutoff = self._slots.popleft()
            looked += len(records[slot]) + 1
            found.append((slot, cutoff))
        return found

    def _adopt_opened(self) -> None:
        opened, self._opening = self._opening, []
        for cutoff, group in groupby(opened, itemgetter(1)):
            self.adopt_all([slot for slot, _ in group], cutoff)
