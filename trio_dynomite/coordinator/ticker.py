"""When a node does its periodic work.

A **tick** does all of it: deadlines, expiry, repair, peers. Ticks follow each other while requests or repairs
are under way. Otherwise the node rests: before it waits for its sockets, it asks when the next work is due
and sets an alarm. While it rests there are only **beats**, which look after its peers. A turn in the second
half of a rest does the work early, which saves a wakeup.

A late tick means that this process did not run. `on_late` is called with the time lost, so that nobody else
is blamed for silence in that time.
"""

from collections.abc import Callable
from math import inf

from attrs import define, field

TICK_S, BEAT_S = 0.05, 0.025
"""Least time between two ticks, and between two beats."""
REST_S = 2.0
"""Longest time without a tick. Slower periodic work runs with the ticks that there are."""
LATE_S = 0.05
"""A tick that is this much later than it was due is reported as late."""
_LOOKS_MAX = 8
"""A node that has waited this often since the last tick is busy. It does not rest, since asking costs
time."""


@define(eq=False)
class Ticker:
    """Schedules the ticks and beats of one node."""

    tick: Callable[[], None]
    tick_due_s: Callable[[], float]
    """Returns the time of the next work for a tick. A time in the past means: immediately."""
    beat: Callable[[], None]
    """A part of the tick."""
    beat_due_s: Callable[[], float]
    set_alarm: Callable[[float], None] = lambda when_s: None
    """Sets the time at which there must be a turn; replaces the time before."""
    on_late: Callable[[float], None] = field(kw_only=True)
    may_s: float = inf
    """From this time on, a turn does a tick or a beat. There is none before `begin`."""
    _must_s: float = inf
    """The next tick or beat is due by then."""
    _tick_s: float = 0.0
    """From this time on, it is a tick."""
    _ticked_s: float = 0.0
    _beaten_s: float = 0.0
    _looks: int = 0

    def begin(self) -> None:
        """Start the ticks with the next turn."""
        self.may_s = 0.0

    def go_on(self, now_s: float) -> None:
        """Do a tick or a beat, in a turn that began at `now_s`."""
        if now_s - self._must_s > LATE_S:
            self.on_late(now_s - self._must_s)
        self._must_s = now_s + TICK_S
        self._beaten_s, self._looks, self.may_s = now_s, 0, now_s + BEAT_S
        if now_s < self._tick_s:
            self.beat()
        else:
            self._ticked_s = now_s
            self.tick()

    def look(self) -> None:
        """Set the alarm before the node waits for its sockets."""
        if self.may_s == inf:
            return
        self._looks += 1
        due_s = self.tick_due_s() if self._looks <= _LOOKS_MAX else 0.0
        due_s = max(due_s, self._ticked_s + TICK_S)
        self._tick_s = min(due_s, self._ticked_s + REST_S / 2)
        must_s = min(due_s, self._ticked_s + REST_S, self.beat_due_s())
        self._must_s = must_s = max(must_s, self._beaten_s + BEAT_S)
        self.may_s = min(must_s, max(self._beaten_s + TICK_S, (self._beaten_s + must_s) / 2))
        self.set_alarm(must_s)
