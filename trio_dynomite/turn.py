"""A turn: what a node does between two waits for its sockets. Its time stands still meanwhile."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from attrs import define, field


@define(eq=False)
class Turn:
    """The time of a node's current turn, and the work that waits for the next one."""

    now_ms: int = 0
    """The wall clock."""
    mono_s: float = 0.0
    """The monotonic clock."""
    steady_ms: float = 0.0
    """The wall clock, except that it never goes back. Deadlines between nodes are given by it."""
    _soon: deque[Callable[[], None]] = field(factory=deque)

    def begin(self, now_ms: int, mono_s: float) -> tuple[float, float]:
        """Set the time. Return the seconds since the last turn began, and by how many milliseconds more
        the wall clock has moved."""
        lapse_s = mono_s - self.mono_s
        leap_ms = now_ms - self.now_ms - lapse_s * 1000
        self.now_ms, self.mono_s = now_ms, mono_s
        self.steady_ms = max(now_ms, self.steady_ms + lapse_s * 1000) if self.steady_ms else now_ms
        return lapse_s, leap_ms

    @property
    def has_more(self) -> bool:
        """Whether another turn should follow immediately."""
        return bool(self._soon)

    def soon(self, act: Callable[[], None]) -> None:
        """Call `act` in the next turn. Long work is done in slices this way."""
        self._soon.append(act)

    def run_waiting(self) -> None:
        """Do what the last turn has left."""
        for _ in range(len(self._soon)):
            self._soon.popleft()()


def end_turn(end: Callable[[], None], flush: Callable[[], bool]) -> None:
    """Let the node `end` a turn, and `flush` its connections, until `flush` has found no output.

    A failed flush closes a connection, which can produce output for others."""
    end()
    while flush():
        end()
