"""Walk over the ring once, for commands on all keys.

The ring is cut into stretches. Each has one route, and is short enough for one turn. A replica that may
answer reads surveys the stretch (`survey.py`); a flush goes to its primary.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import chain
from typing import TYPE_CHECKING, Any

from attrs import define, evolve, field, frozen

from trio_dynomite.coordinator.all_keys import survey
from trio_dynomite.coordinator.routing.routes import Route
from trio_dynomite.peers.batch import Waiter, partly_done
from trio_dynomite.peers.link import LOST, Link
from trio_dynomite.peers.peer import Liveness, Peer
from trio_dynomite.protocol.calls import Empty, Flush, Survey
from trio_dynomite.protocol.replies import error, is_error
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine

SLOTS_A_SLICE = 256
KEYS_A_FLUSH = 5000


@frozen
class Stretch:
    """A stretch of the ring with one route."""

    route: Route
    first: int
    last: int
    """Ring positions, inclusive."""


def stretches(engine: Engine, slots_max: int, start: int = 0, end: int | None = None) -> Iterator[Stretch]:
    """Cut the ring from position `start` (to `end`) into stretches of at most `slots_max` slots, in order."""
    # As they are now: a route that is retired later is cut again.
    view, of_position = engine.table.view, engine.table.of_position
    if end is not None:
        for stretch in stretches(engine, slots_max, start):
            if stretch.first > end:
                return
            yield evolve(stretch, last=min(stretch.last, end))
        return
    size = slots_max * (view.partitioner.ring_size // SLOTS)
    for range_ in view.ranges:
        route = of_position(range_.first)
        for first in range(max(start, range_.first), range_.last + 1, size):
            yield Stretch(route, first, min(first + size - 1, range_.last))


def stretches_to_flush(engine: Engine) -> Iterator[Stretch]:
    """Cut the whole ring into few stretches. Where there are many keys, they are short enough for a turn."""
    slot_of = engine.table.view.partitioner.slot_of_position
    for whole in stretches(engine, SLOTS):
        slots = engine.store.records[slot_of(whole.first) : slot_of(whole.last) + 1]
        if whole.route.is_replica and sum(map(len, slots)) <= KEYS_A_FLUSH:
            yield whole
        else:
            yield from stretches(engine, SLOTS_A_SLICE, whole.first, whole.last)


@define(eq=False)
class Walk:
    """A walk under way: surveys one stretch after the other, and combines the answers."""

    engine: Engine
    survey_of: Callable[[int, int], Survey]
    """Makes the survey from a first to a last position."""
    stretches: Iterator[Stretch]
    fold: Callable[[Any], bool]
    """Takes the answer for a stretch. False ends the walk."""
    finish: Callable[[], bytes]
    """Returns the reply at the end of the walk."""
    is_flush: bool = False
    """Whether it deletes keys."""
    waiter: Waiter | None = None
    stretch: Stretch | None = None
    tried: list[Peer] = field(factory=list)
    reply: bytes | None = None
    has_begun: bool = False
    """Whether one stretch is done."""
    _deadline_s: float = 0.0

    def start(self, waiter: Callable[[], Waiter]) -> bytes | None:
        """Start the walk. Return the reply if one turn and this node were enough, else None: it comes
        later."""
        self._deadline_s = self.engine.turn.mono_s + self.engine.deadlines.patience_s
        self._next()
        if self.reply is None:
            self.waiter = waiter()
        return self.reply

    def _next(self) -> None:
        self.stretch = next(self.stretches, None)
        self.tried = []
        if self.stretch is None:
            self._end(self.finish())
        else:
            self._ask(self.stretch)

    def _ask(self, stretch: Stretch) -> None:
        if stretch.route.is_retired:
            self._cut_again(stretch)
            return
        request = self.survey_of(stretch.first, stretch.last)
        if self._is_ours(stretch.route):
            survey.perform(self.engine, request, self._surveyed_here)
            return
        link = self._find(stretch.route)
        if link is None and self._may_wait(stretch.route):
            self.engine.parking.call(self._again)
            return
        if link is None:
            self._end(
                error(f"NOREPLICAS no replica of positions {stretch.first} to {stretch.last} can answer")
            )
            return
        until_s = 0.0
        if isinstance(request, Flush | Empty):  # one that came late would take along what was written since
            until_s = self.engine.turn.mono_s + self.engine.deadlines.patience_s
            if link.peer.takes_groups:
                request.until_ms = link.peer.clock.at(until_s)
        link.ask(request, self._surveyed, until_s)

    def _cut_again(self, stretch: Stretch) -> None:
        """Cut the stretch by the new ring."""
        again = list(stretches(self.engine, SLOTS, stretch.first, stretch.last))
        self.stretches = chain(again, self.stretches)
        self._next()

    def _may_wait(self, route: Route) -> bool:
        """Whether a replica may soon be back, as for parked requests."""
        return route.is_primary or any(
            peer.is_open or peer.liveness is Liveness.LIMBO for peer in route.copies
        )

    def _is_ours(self, route: Route) -> bool:
        return route.is_ready if self.is_flush else route.serves

    def _find(self, route: Route) -> Link | None:
        if self.is_flush:
            peers = [route.primary] if route.primary is not None and route.primary.is_open else []
        else:
            peers = [peer for peer in route.readers() if peer not in self.tried]
        if not peers:
            return None
        self.tried.append(peers[0])
        return peers[0].link

    def _surveyed_here(self, value: Any) -> None:
        # In the next turn, so that a long walk lets others work in between.
        self.engine.turn.soon(lambda: self._surveyed(value))

    def _surveyed(self, value: Any, clock: int = 0) -> None:
        if self.reply is not None:
            return
        if isinstance(value, bytes) and value[:1] == b"-":
            self._end(value)
        elif value is LOST or value is None:
            if value is LOST and self.is_flush:
                # Once more would take along what was written since.
                self._end(error("UNKNOWN a connection ended; a part of the keys may be there still"))
                return
            self.engine.parking.call(self._again)
        elif self.fold(value):
            self.has_begun = True
            self._deadline_s = self.engine.turn.mono_s + self.engine.deadlines.patience_s
            self._next()
        else:
            self._end(self.finish())

    def _again(self) -> None:
        self.tried = []
        if self.stretch is None or self.engine.turn.mono_s > self._deadline_s:
            self._end(error("TIMEOUT a part of the ring did not answer in time"))
        else:
            self._ask(self.stretch)

    def _end(self, reply: bytes) -> None:
        if self.is_flush and self.has_begun and is_error(reply):
            reply = partly_done(reply)
        self.reply = reply
        if self.waiter is not None:
            self.waiter.done(reply)
