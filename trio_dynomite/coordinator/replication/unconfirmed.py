"""Unconfirmed writes: with four racks or more, a replica keeps a guarded frame to itself until it is settled.

With three racks, a frame that one replica has accepted is on a majority. With more, a new primary may never
have seen it, and an old `SET` would wipe later increments. So the replica asks the primary to **confirm** its
frames: with the next tick, or as soon as somebody wants these records. If the primary is gone, or does not
confirm them, they are in doubt here, too (`doubts.py`), except for keys that were also written at `DC_ONE`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.coordinator.replication.doubt import Doubt
from trio_dynomite.data.effect import Flat, keys_in
from trio_dynomite.protocol.calls import Confirm

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.doubts import Doubts
    from trio_dynomite.coordinator.routing.routes import Route

_KEYS_MAX = 64
"""With more, the replica does not wait for the tick: it stores them again in each turn."""
_IN_DOUBT = b"in doubt"


@define(eq=False)
class Frames:
    """Guarded frames of one route that are confirmed together."""

    primary: Peer
    since: int
    """As in `Doubt`."""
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
    doubts: Doubts
    open: dict[Route, list[Frames]] = field(factory=dict)
    """For each route, those that the primary was asked about, and those that came after the question."""
    has_changed: bool = False
    """Whether there are keys that were not stored yet."""

    def accepted(
        self, route: Route, primary: Peer, effects: Flat, clock: int, spared: Iterable[bytes]
    ) -> None:
        """Note a guarded frame with writes of its primary, up to this clock."""
        each = self.open.setdefault(route, [])
        if not each or each[-1].is_asked or each[-1].primary is not primary:
            each.append(Frames(primary, clock - 1))
        frames = each[-1]
        frames.until = max(frames.until, clock)
        frames.keys |= dict.fromkeys(keys_in(effects))
        frames.spared.update(spared)
        frames.effects.append(effects)
        route.has_unconfirmed = self.has_changed = True
        self.doubts.terms.received(route, primary.node.id, clock)
        self._ask_if_due(route)

    def spare(self, route: Route, keys: list[bytes]) -> None:
        """Never withdraw these keys: the primary has written them at `DC_ONE`."""
        if each := self.open.get(route):
            each[-1].spared.update([key for key in keys if any([key in frames.keys for frames in each])])
            self.has_changed = True
        self.doubts.spare([doubt for doubt in self.doubts.on([route]) if doubt.is_copy], keys)

    def of_keys(self, keys: Collection[bytes]) -> list[Route]:
        """Return the routes on which some of these keys have unconfirmed writes."""
        return [
            route
            for route, each in self.open.items()
            if any([not frames.keys.keys().isdisjoint(keys) for frames in each])
        ]

    def wait(self, route: Route, waiter: Waiter) -> None:
        """Call `waiter` when all frames of a route so far are confirmed, or with a reason if they are not."""
        self.open[route][-1].waiting.append(waiter)
        self._ask(route)

    def as_doubts(self) -> Iterator[Doubt]:
        """Iterate over what would be in doubt after a crash."""
        for route in self.open:
            yield from self._doubts_of(route)

    def _doubts_of(self, route: Route) -> Iterator[Doubt]:
        spared = {key for frames in self.open[route] for key in frames.spared}
        for frames in self.open[route]:
            if keys := [key for key in frames.keys if key not in spared] if spared else frames.keys:
                doubt = Doubt.on(route, keys, frames.since, frames.until, frames.primary.node.id)
                doubt.effects = frames.effects
                yield doubt

    def ask(self) -> None:
        """Ask the primaries to confirm their frames."""
        for route in list(self.open):
            self._ask(route)

    def ring_changed(self) -> None:
        """Doubt the frames of routes that have ended: only a doubt can stop the primary of a new route."""
        for route in [route for route in self.open if route.is_retired]:
            self._doubt(route)

    def _ask_if_due(self, route: Route) -> None:
        last = self.open[route][-1]
        if last.is_due or route.primary is not last.primary:
            self._ask(route)

    def _ask(self, route: Route) -> None:
        frames = self.open[route][0]
        if not frames.is_asked:
            frames.is_asked, then = True, partial(self._answered, route, frames)
            if frames.primary.is_open:
                self.roster.broadcasts.send(frames.primary, Confirm(route.spans, frames.since), then)
            else:
                self.roster.turn.soon(partial(then, None))

    def _answered(self, route: Route, frames: Frames, is_settled: Any) -> None:
        each = self.open.get(route, [])
        if frames not in each:
            return
        if is_settled is not True:
            self.doubts.fence([route])  # its next frames may be of a later term
            self._doubt(route)
            return
        each.remove(frames)
        if not each:
            self._close(route)
        else:
            self._ask_if_due(route)
        for waiter in frames.waiting:
            waiter.done(b"")

    def _doubt(self, route: Route) -> None:
        each = self.open[route]
        for doubt in self._doubts_of(route):
            self.doubts.add(doubt)
        self._close(route)
        for frames in each:
            for waiter in frames.waiting:
                waiter.done(_IN_DOUBT)

    def _close(self, route: Route) -> None:
        del self.open[route]
        route.has_unconfirmed = False
        if route.is_primary:
            self.roster.coordinator.failover.synced()
