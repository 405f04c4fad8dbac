"""Count this node's keys in each numbered database, for INFO.

Writes do not count anything. A large keyspace is counted in parts, one each turn, and the result is reused
for a while.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from time import perf_counter
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.listing import NOTHING, Tally

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine

_A_TURN = 20_000
"""Keys that are looked at."""
_LITTLE_S = 0.01
_REST = 20
"""The result of a longer count is reused for this many times its duration."""


@define(eq=False)
class Census:
    """The counts of one node."""

    engine: Engine
    tallies: Mapping[int, Tally] = field(factory=dict)
    """The latest counts by database."""
    _counted: dict[int, Tally] = field(factory=dict)
    _left: list[int] = field(factory=list)
    """Slots that are still to be looked at."""
    _began_s: float = 0.0
    _good_until_s: float = 0.0
    _waiting: list[Callable[[], None]] = field(factory=list)

    def ask(self, then: Callable[[], None]) -> None:
        """Call `then` when `tallies` are up to date: immediately, if counting is quick."""
        if not self.engine.store.is_numbered or perf_counter() < self._good_until_s:
            then()
            return
        self._waiting.append(then)
        if len(self._waiting) == 1:
            self._counted, self._began_s = {}, perf_counter()
            self._left = self.engine.store.filled(range(SLOTS))
            self._go_on()

    def _go_on(self) -> None:
        store = self.engine.store
        most = SLOTS * _A_TURN // max(_A_TURN, store.key_count(0, SLOTS - 1))
        slots = self._left[: store.slots_at_once(max(1, most))]
        if not store.when_open(slots, self._go_on, is_full=False):
            return
        tallies: Mapping[int, Tally] = {}
        with store.beside_damage():
            tallies = store.tally(slots, self.engine.turn.now_ms)
        for database, more in tallies.items():
            keys, expiring, left_ms = self._counted.get(database, NOTHING)
            self._counted[database] = (keys + more[0], expiring + more[1], left_ms + more[2])
        self._left = self._left[len(slots) :]
        if self._left:
            self.engine.turn.soon(self._go_on)
            return
        self.tallies, now_s = self._counted, perf_counter()
        took_s = now_s - self._began_s
        self._good_until_s = now_s + _REST * took_s if took_s > _LITTLE_S else 0.0
        waiting, self._waiting = self._waiting, []
        for then in waiting:
            then()
