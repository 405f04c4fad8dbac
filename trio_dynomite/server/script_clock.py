"""The clock of a node's scripts. Lua reads it often, so it also tells the peers that the node is alive.

A node does nothing else while a script runs, not even answer heartbeats. Unlike its beacon, this reaches
peers without UDP, and lasts as long as `timeouts.script` allows.
"""

import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster


@define(eq=False)
class ScriptClock:
    """Measures CPU time: a machine that stands still for a moment ends no script."""

    roster: Roster
    cpu_s: Callable[[], float] = time.thread_time
    mono_s: Callable[[], float] = time.monotonic
    _turn_s: float = -1.0
    """The time of the turn in which it was last read."""
    _due_s: float = 0.0
    """When the peers must hear of this node next."""

    def read(self) -> float:
        """Return the seconds since any moment."""
        roster, now_s = self.roster, self.mono_s()
        if self._turn_s != roster.turn.mono_s:
            self._turn_s = roster.turn.mono_s
            self._due_s = self._turn_s + roster.settings.heartbeat_s
        if now_s >= self._due_s:
            self._due_s = now_s + roster.settings.heartbeat_s
            roster.busy.say_busy(now_s)
        return self.cpu_s()
