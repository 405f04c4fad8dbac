"""Notice conflicts in which a write to a list or a stream is discarded.

These values are replaced as a whole, so of two concurrent versions only the later one stays. Versions have no
history that would show this. But the node that wrote one of them can tell in two cases:

* The effect of an older write arrives after its own write, which therefore did not build on it.
* It meets a version of another node, and both were written while the two nodes were not connected.

So the count is a sign of conflicts, not the number of lost elements.
"""

from collections.abc import Callable

from attrs import define, field

from trio_dynomite.data.stamp import NODE_MASK, HybridClock, milliseconds
from trio_dynomite.turn import Turn

_LOG_S = 60.0
_KEY_BYTES = 100


@define(eq=False)
class Conflicts:
    """The conflicts of one node's writes."""

    clock: HybridClock
    turn: Turn
    log: Callable[..., None]
    count: int = 0
    _apart: dict[int, tuple[int, int | None]] = field(factory=dict)
    """By node id: the milliseconds from and until which it was last disconnected; None: it still is."""
    _logs_s: float = 0.0

    def parted(self, node: int, since_s: float) -> None:
        """Note that no write has reached the node with this id since a monotonic time."""
        self._apart[node] = self._now_ms - int((self.turn.mono_s - since_s) * 1000), None

    def met(self, node: int) -> None:
        """Note that a node is connected again."""
        if node in self._apart:
            self._apart[node] = self._apart[node][0], self._now_ms

    @property
    def _now_ms(self) -> int:
        """The time as timestamps have it."""
        return max(self.turn.now_ms, milliseconds(self.clock.last))

    def overtaken(self, key: bytes, mine: int, theirs: int) -> None:
        """Check the timestamps of a record and of an older effect that is dropped."""
        if mine & NODE_MASK == self.clock.node != theirs & NODE_MASK:
            self._found(key)

    def versions(self, key: bytes, mine: int, theirs: int) -> None:
        """Check the timestamps of a record and of another replica's version."""
        apart = self._apart.get(theirs & NODE_MASK)
        if apart is not None and mine & NODE_MASK == self.clock.node:
            first_ms, last_ms = apart[0], apart[1] or self._now_ms
            if all(first_ms < milliseconds(stamp) <= last_ms for stamp in (mine, theirs)):
                self._found(key)

    def _found(self, key: bytes) -> None:
        self.count += 1
        if self.turn.mono_s >= self._logs_s:
            self._logs_s = self.turn.mono_s + _LOG_S
            shown = key[:_KEY_BYTES].decode("utf-8", "replace")
            self.log("write.discarded", key=shown, conflicts=self.count)
