"""Unconfirmed writes: with four racks or more, a replica holds a quorum frame back until it is committed.

With three racks, a frame that one replica has accepted is on a majority. With more, a new primary may never
have seen it, and an old `SET` would wipe later increments. So the replica asks the primary to **confirm** its
frames: with the next tick, or as soon as somebody wants these records. If the primary is gone, or does not
confirm them, they are unresolved here, too (`tails.py`), except for keys that were also written at `DC_ONE`.
"""

from collections.abc import Collection, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.coordinator.replication.tail import UncommittedTail
from trio_dynomite.data.effect import Flat, keys_in
from trio_dynomite.protocol.calls import Confirm

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.tails import UncommittedTails
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_KEYS_MAX = 64
"""With more, the replica does not wait for the tick: it stores them again in each turn."""
_UNRESOLVED = b"in doubt"


@define(eq=False)
class Frames:
    """Quorum frames of one replica set that are confirmed together."""

    primary: Peer
    since: int
    """As in `UncommittedTail`."""
    until: int = 0
    keys: dict[bytes, None] = field(factory=dict)
    spared: set[bytes] = field(factory=set)
    """Keys with writes at `DC_ONE`, in these frames or after them."""
    effects: list[Flat] = field(factory=list)
    waiting: list[Waiter] = field(factory=list)
    is_asked: bool = False

    @property
    def is_due(self) -> bool:
        """Whether the question must not wait for the tick."""
        return bool(self.waiting) or len(self.keys) > _KEYS_MAX


@define(eq=False)
class UnconfirmedWrites:
    """The unconfirmed writes of one replica."""

    roster: Roster
    tails: UncommittedTails
    open: dict[ReplicaSet, list[Frames]] = field(factory=dict)
    """For each replica set, those that the primary was asked about, and those that came later."""
    has_changed: bool = False
    """Whether there are keys that were not stored yet."""

    def accepted(
        self, replica_set: ReplicaSet, primary: Peer, effects: Flat, clock: int, spared: Iterable[bytes]
    ) -> None:
        """Note a quorum frame with writes of its primary, up to this clock."""
        each = self.open.setdefault(replica_set, [])
        if not each or each[-1].is_asked or each[-1].primary is not primary:
            each.append(Frames(primary, clock - 1))
        frames = each[-1]
        frames.until = max(frames.until, clock)
        frames.keys |= dict.fromkeys(keys_in(effects))
        frames.spared.update(spared)
        frames.effects.append(effects)
        replica_set.has_unconfirmed = self.has_changed = True
        self.tails.terms.received(replica_set, primary.node.id, clock)
        self._ask_if_due(replica_set)

    def spare(self, replica_set: ReplicaSet, keys: list[bytes]) -> None:
        """Never roll back these keys: the primary has written them at `DC_ONE`."""
        if each := self.open.get(replica_set):
            each[-1].spared.update([key for key in keys if any([key in frames.keys for frames in each])])
            self.has_changed = True
        self.tails.spare([tail for tail in self.tails.on([replica_set]) if tail.is_copy], keys)

    def of_keys(self, keys: Collection[bytes]) -> list[ReplicaSet]:
        """Return the replica sets on which some of these keys have unconfirmed writes."""
        return [
            replica_set
            for replica_set, each in self.open.items()
            if any([not frames.keys.keys().isdisjoint(keys) for frames in each])
        ]

    def wait(self, replica_set: ReplicaSet, waiter: Waiter) -> None:
        """Call `waiter` when all frames of a replica set so far are confirmed, or else with a reason."""
        self.open[replica_set][-1].waiting.append(waiter)
        self._ask(replica_set)

    def as_tails(self) -> Iterator[UncommittedTail]:
        """Iterate over what would be unresolved after a crash."""
        for replica_set in self.open:
            yield from self._tails_of(replica_set)

    def _tails_of(self, replica_set: ReplicaSet) -> Iterator[UncommittedTail]:
        spared = {key for frames in self.open[replica_set] for key in frames.spared}
        for frames in self.open[replica_set]:
            if keys := [key for key in frames.keys if key not in spared] if spared else frames.keys:
                tail = UncommittedTail.on(
                    replica_set, keys, frames.since, frames.until, frames.primary.node.id
                )
                tail.effects = frames.effects
                yield tail

    def ask(self) -> None:
        """Ask the primaries to confirm their frames."""
        for replica_set in list(self.open):
            self._ask(replica_set)

    def ring_changed(self) -> None:
        """Mark the frames of ended replica sets as unresolved: only that stops a new one's primary."""
        for replica_set in [replica_set for replica_set in self.open if replica_set.is_retired]:
            self._mark_unresolved(replica_set)

    def _ask_if_due(self, replica_set: ReplicaSet) -> None:
        last = self.open[replica_set][-1]
        if last.is_due or replica_set.primary is not last.primary:
            self._ask(replica_set)

    def _ask(self, replica_set: ReplicaSet) -> None:
        frames = self.open[replica_set][0]
        if not frames.is_asked:
            frames.is_asked, then = True, partial(self._answered, replica_set, frames)
            if frames.primary.is_open:
                self.roster.broadcasts.send(frames.primary, Confirm(replica_set.spans, frames.since), then)
            else:
                self.roster.turn.soon(partial(then, None))

    def _answered(self, replica_set: ReplicaSet, frames: Frames, is_committed: Any) -> None:
        each = self.open.get(replica_set, [])
        if frames not in each:
            return
        if is_committed is not True:
            self.tails.fence([replica_set])  # its next frames may be of a later term
            self._mark_unresolved(replica_set)
            return
        each.remove(frames)
        if not each:
            self._close(replica_set)
        else:
            self._ask_if_due(replica_set)
        for waiter in frames.waiting:
            waiter.done(b"")

    def _mark_unresolved(self, replica_set: ReplicaSet) -> None:
        each = self.open[replica_set]
        for tail in self._tails_of(replica_set):
            self.tails.add(tail)
        self._close(replica_set)
        for frames in each:
            for waiter in frames.waiting:
                waiter.done(_UNRESOLVED)

    def _close(self, replica_set: ReplicaSet) -> None:
        del self.open[replica_set]
        replica_set.has_unconfirmed = False
        if replica_set.is_primary:
            self.roster.coordinator.failover.synced()
