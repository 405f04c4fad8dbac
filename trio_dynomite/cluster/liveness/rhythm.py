"""When a node sends heartbeats and when it needs to run at all.

Each node pings on all links once per heartbeat interval, and an idle node does little else. To wake up less
often, nodes synchronise: a node that is pinged after half of its own interval pings immediately. So all nodes
ping and answer at the same time, and each wakes up once per interval instead of several times per peer.
"""

from math import inf

from attrs import define

from trio_dynomite.cluster.liveness.settings import RosterSettings

MERGED_A_SECOND = 16 << 20
"""The bytes that a node merges in a second, even if its machine is busy."""
_DOUBLINGS_MAX = 6
_LEAD = 0.95
"""A node that pings on its own schedule uses this part of the interval, so it stays ahead of the others."""


@define(eq=False)
class Rhythm:
    """The schedule of one node."""

    settings: RosterSettings
    pinged_s: float = -inf
    """When a peer last pinged this node."""
    _ticked_s: float = 0.0
    _asked_s: float = 0.0
    _ask_s: float = 0.0
    """When the next heartbeat is due."""

    def silence_s(self, longest_bytes: int, attempts: int) -> float:
        """How long a peer may be silent: it does nothing else while it merges a long frame.

        The same holds while it encodes a large value. Its size is unknown here, so each attempt gets twice
        the time of the last. Otherwise, no sync would ever get past that value with a peer whose beacon is
        not heard (`busy.py`)."""
        factor = 1 << min(attempts, _DOUBLINGS_MAX)
        return factor * self.settings.down_after_s + longest_bytes / MERGED_A_SECOND

    def ticked(self, now_s: float) -> None:
        """Note the time of a tick."""
        self._ticked_s = now_s

    def is_time(self, now_s: float) -> bool:
        """Whether heartbeats are due now; if so, schedule the next ones."""
        if now_s < self._next_s(now_s):
            return False
        keeps_step = now_s < self._ask_s
        self._asked_s = now_s
        self._ask_s = now_s + self.settings.heartbeat_s * (1 if keeps_step else _LEAD)
        return True

    def has_passed(self, at_s: float, now_s: float) -> bool:
        """Whether a peer's time limit has passed. If not, the next heartbeats come no later than it does."""
        if now_s < at_s:
            self._ask_s = min(self._ask_s, at_s)
        return now_s >= at_s

    def _next_s(self, now_s: float) -> float:
        """The next heartbeat: now, if half of the interval is over and a peer pinged in this turn."""
        if now_s < (self._asked_s + self._ask_s) / 2:
            return self._ask_s
        return now_s if self.pinged_s == now_s else self._ask_s

    def due_s(self, now_s: float, leased_s: float) -> float:
        """When an idle node needs its next tick, if its oldest lease began at `leased_s`."""
        # Frequent ticks show whether this node itself was paused, before it declares peers down.
        tick_s = self._ticked_s + self.settings.down_after_s / 4
        return min(tick_s, self._next_s(now_s), leased_s + self.settings.lease_s)
