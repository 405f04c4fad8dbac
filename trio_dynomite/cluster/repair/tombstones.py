"""Rounds of comparisons, which find out that every replica has some tombstones.

A node works in **rounds** of two phases. In the first, it compares itself with every replica of its slots,
and so gets everything that they had when the phase began. In the second, it does that again, and they get
everything that it had. A write that was then older than `grace_s` is now on all replicas, and no clock gives
such old timestamps any more. That time is the **horizon** of the slots (`recovery/horizon.py`). It is sent
to all replicas, and each removes its tombstones up to it.

If a replica is down, has lost its connection, or has missed more than its hints contain, its slots leave the
round. So no tombstone is collected while a replica could still bring back the deleted value. The round ends
after the remaining hints were delivered. A node that may not know its replicas yet begins no round.
A RECOVERING replica counts as down: its former disk may return with writes that are older than the round.

A key lock or a commit log keeps its slot out of the rounds, and only its own datacenter ends it. So if that
datacenter has no members any more, each replica deletes it before a round.

With `maxmemory`, there are early rounds as well (`coordinator/limits/garbage.py`).

Source: ScyllaDB's `tombstone_gc = repair`, and what Riak's `kv679` tests found.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.clocks import Clocks
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.data.record import newest, tombstone
from trio_dynomite.data.stamp import horizon_at
from trio_dynomite.model import NodeState
from trio_dynomite.storage.tombstones import (
    slots_with_garbage,
    worth_reading,
)

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.repair.comparison import RangeComparison
    from trio_dynomite.cluster.roster import Roster

_READ_A_SECOND = 2000
"""On disk: how many records may be read on average for sparse tombstones."""
_ORPHANS_A_STEP = 1000
_SPACING, _PAUSE = 0.5, 0.25
"""Parts of `grace_s`: how much a slot's horizon rises at least, and the time between two rounds."""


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
        is_same = self.peer.link is self.link and self.peer.is_serving and self.peer.reported.has_same_ring
        return is_same and self.peer.counts_for_quorums and (hints.refused, hints.expired) == self.lost

    @property
    def is_flushed(self) -> bool:
        """Whether all hints for this replica were delivered."""
        return not self.peer.hints and not self.peer.hints.is_delivering


@define(eq=False)
class Round:
    """A round under way."""

    horizon: int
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

    def compared(self, comparison: RangeComparison) -> None:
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
    """The rounds of one node."""

    roster: Roster
    horizons: Horizons
    clocks: Clocks
    may_lack_members: Callable[[], bool]
    grace_s: float = 0.0
    """How long tombstones are kept at least; 0: forever."""
    round: Round | None = None
    rounds: int = 0
    """Number of completed rounds."""
    held_by: list[str] = field(factory=list)
    """Replicas that are down, and therefore prevent a collection."""
    _next_s: float = 0.0

    @property
    def pause_s(self) -> float:
        """Time between two rounds; 0: there are none."""
        return self.grace_s * _PAUSE

    @property
    def may_begin(self) -> bool:
        """Whether tombstones are collected at all, and this node knows its replicas."""
        roster = self.roster
        is_calm = roster.own.state is NodeState.NORMAL and not roster.coordinator.table.is_changing
        return self.grace_s > 0 and is_calm and not self.may_lack_members()

    def tick(self) -> None:
        """Do the next step."""
        self.horizons.collector.work()
        now_s = self.roster.turn.mono_s
        if self.round is None:
            is_due = now_s >= self._next_s and self.roster.own.fitness.counts_for_quorums
            if is_due and self.may_begin and self._end_orphans():
                self._next_s = now_s + self.pause_s
                self.round = self._begin()
            return
        self.round.drop_broken()
        # Effects that are newer than a lock may still come, with their original timestamps.
        self.round.slots -= self.roster.store.hidden.slots_until(self.round.horizon)
        if not self.round.slots:
            self.round = None
        elif self.round.go_on(now_s, self.roster.settings.down_after_s):
            self._end(self.round)

    def compared(self, comparison: RangeComparison) -> None:
        """Note a comparison that was completed, with all differences exchanged."""
        if self.round is not None:
            self.round.compared(comparison)

    def _end_orphans(self) -> bool:
        """Delete some hidden records of datacenters that have left. Return whether there were none.

        All replicas make the same tombstone, which a newer lock would outlast. The grace period protects the
        locks of a new datacenter that this node has yet to hear of."""
        roster, store = self.roster, self.roster.store
        datacenters = {node.datacenter for node in roster.own.ring.nodes.values()}
        horizon = horizon_at(roster.turn.now_ms - int(self.grace_s * 1000))
        names = store.hidden.orphans(datacenters, horizon)[:_ORPHANS_A_STEP]
        if names:
            self._delete(names)
        return not names

    def _delete(self, names: list[bytes]) -> None:
        store = self.roster.store
        if store.when_here(names, partial(self._delete, names)):
            for name in filter(store.hidden.records.__contains__, names):
                slot = store.slot_of(name)
                store.set(slot, name, tombstone(newest(store.get(slot, name)) + 1))

    def _begin(self) -> Round | None:
        roster, store, own = self.roster, self.roster.store, self.roster.replica.own_slots()
        shared = {peer: roster.replica.slots_shared_with(peer) for peer in roster.peers.values()}
        others = [peer.name for peer, slots in shared.items() if slots]
        slowest_ms = self.clocks.slowest_ms(others, roster.turn.now_ms, roster.turn.mono_s)
        horizon = horizon_at(slowest_ms - int(self.grace_s * 1000))
        worth = horizon - horizon_at(int(self.grace_s * _SPACING * 1000))
        # A horizon of other slots would be decided without their replicas, and reach them later.
        garbage = {slot for slot in slots_with_garbage(store) & own if store.horizons[slot] < worth}
        wanted = garbage | self.horizons.disputed(own, horizon)
        participants: dict[str, Participant] = {}
        absent: list[str] = []
        for peer, compared in shared.items():
            common = wanted.intersection(compared) | self.horizons.still_to_get(peer, wanted)
            is_whole = peer.is_serving and peer.counts_for_quorums
            if common and is_whole and peer.reported.has_same_ring and peer.link is not None:
                lost = (peer.hints.refused, peer.hints.expired)
                participants[peer.name] = Participant(peer, peer.link, common, lost)
            elif common:
                absent += [peer.name] if garbage & common else []
                wanted -= common
        self._log_held(absent)
        worth_it = worth_reading(store, garbage & wanted, int(self.pause_s * _READ_A_SECOND))
        wanted = worth_it | (wanted - garbage)
        return Round(horizon, wanted, participants, roster.turn.mono_s) if wanted else None

    def _log_held(self, absent: list[str]) -> None:
        """Log which replicas prevent a collection, since it may last forever."""
        if absent != self.held_by:
            self.held_by = absent
            if absent:
                why = "they are down, recover lost writes, or have another ring"
                self.roster.log("collection.held", by=",".join(absent), why=why)

    def _end(self, ended: Round) -> None:
        """Send the horizon to the replicas, and apply it here."""
        self.round = None
        self.rounds += 1
        for participant in ended.participants.values():
            self.horizons.announce(participant.peer, ended.horizon, sorted(ended.slots & participant.slots))
        self.horizons.collector.add(sorted(ended.slots), ended.horizon)
