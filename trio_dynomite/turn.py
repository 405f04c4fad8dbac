"""A turn: what a node does between two waits for its sockets. Its time stands still meanwhile.

Only the time of commands moves on, between two requests of a long turn (`Coordinator.keep_time`).
"""

from collections import deque
from collections.abc import Callable

from attrs import define, field

FLUSHES_MAX = 100
"""In one turn. Only a fault needs as many, so the simulator reports that."""


@define(eq=False)
class Turn:
    """The time of a node's current turn, and the work that waits for the next one."""

    now_ms: int = 0
    """The wall clock."""
    mono_s: float = 0.0
    """The monotonic clock."""
    steady_ms: float = 0.0
    """The wall clock, except that it never goes back. Deadlines between nodes are given by it."""
    shift_ms: int = 0
    """How far the cluster's time is ahead of the wall clock, on a proxy or while that clock is wrong."""
    spent_ms: int = 0
    """How long the turn has taken so far; 0 unless that is long."""
    attempt: Callable[[str, Callable[[], object], Callable[[], None]], object] = lambda name, step, _: step()
    """What `aside` calls. A node puts its rule for side jobs here (`node/services.py`)."""
    waiting: deque[Callable[[], None]] = field(factory=deque)
    """What `soon` has left for the next turn."""

    def begin(self, now_ms: int, mono_s: float) -> tuple[float, float]:
        """Set the time. Return the seconds since the last turn began, and by how many milliseconds more
        the wall clock has moved."""
        lapse_s = mono_s - self.mono_s
        leap_ms = now_ms - self.now_ms - lapse_s * 1000
        self.now_ms, self.mono_s, self.spent_ms = now_ms, mono_s, 0
        self.steady_ms = max(now_ms, self.steady_ms + lapse_s * 1000) if self.steady_ms else now_ms
        return lapse_s, leap_ms

    @property
    def present_ms(self) -> int:
        """The time by which keys expire, for a request that starts now. Clients are told no other."""
        return self.now_ms + self.shift_ms + self.spent_ms

    def after(self, seconds: float) -> float:
        """Return the monotonic time at which a client's wait ends if it starts now."""
        return self.mono_s + self.spent_ms / 1000 + seconds

    @property
    def has_more(self) -> bool:
        """Whether another turn should follow immediately."""
        return bool(self.waiting)

    def soon(self, act: Callable[[], None]) -> None:
        """Call `act` in the next turn. Long work is done in slices this way."""
        self.waiting.append(act)

    def aside(
        self, name: str, step: Callable[[], object], give_up: Callable[[], None] = lambda: None
    ) -> None:
        """Take a step of the side job `name`, which serves no requests. An exception does not end the node.

        `give_up` is called if the step fails, and in its place during the backoff after a failure."""
        self.attempt(name, step, give_up)

    def run_waiting(self) -> None:
        """Do what the last turn has left."""
        for _ in range(len(self.waiting)):
            self.waiting.popleft()()


def end_turn(end: Callable[[], None], flush: Callable[[], bool]) -> None:
    """Let the node `end` a turn, and `flush` its connections, until `flush` has found no output.

    A failed flush closes a connection, which can produce output for others. But a turn always ends: a
    request that each `end` repeats would otherwise keep the node from reading its reply."""
    for _ in range(FLUSHES_MAX):
        end()
        if not flush():
            return
