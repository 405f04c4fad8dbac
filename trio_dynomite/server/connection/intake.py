"""Let the clients of a node take turns to send large commands and transactions. Pure.

Until it is answered, a request takes several times its size. So the node reads a large one only while those
that began before it are few. The others stay in their sockets. A request counts only for a limited time, so
a client that sends slowly, or stops, cannot keep the others waiting.
"""

from typing import Protocol

from attrs import define, field

LARGE_BYTES = 1 << 18
"""Smaller requests never wait. This exceeds the first read of a request."""
AHEAD_BYTES = 32 << 20
"""A request waits while the earlier ones have more."""
TURN_S = 4.0
"""A request counts for this long after it has last waited."""


class Sender(Protocol):
    """A client's connection."""

    @property
    def unfinished(self) -> tuple[int, int]:
        """The received bytes of its incomplete command or transaction, and its size as far as it is known."""

    @property
    def is_idle(self) -> bool:
        """Whether it has answered all that it has read."""

    def wait_for_turn(self, waits: bool) -> None:
        """Pause or resume reading."""


@define
class _Turn:
    since_s: float
    size: int = 0
    received: int = 0
    is_complete: bool = False
    waits: bool = False


@define(eq=False)
class Intake:
    """The large requests that are not answered yet."""

    _turns: dict[Sender, _Turn] = field(factory=dict)
    """In the order in which they have begun."""

    def note(self, sender: Sender, now_s: float) -> None:
        """Look at a client that has sent bytes."""
        if self._measure(sender, now_s):
            self._decide(now_s)

    def tick(self, now_s: float) -> None:
        """Look at all, since requests also end without further bytes."""
        for sender in list(self._turns):
            self._measure(sender, now_s)
        self._decide(now_s)

    def forget(self, sender: Sender) -> None:
        """Note that a connection has ended."""
        self._turns.pop(sender, None)

    def _measure(self, sender: Sender, now_s: float) -> bool:
        """Return whether its request has changed enough to decide again."""
        received, size = sender.unfinished
        turn = self._turns.get(sender)
        if size < LARGE_BYTES:
            if turn is None or turn.is_complete:
                return False
            turn.is_complete = True
            return True
        if turn is None or turn.is_complete or received < min(LARGE_BYTES, turn.received):
            waits = turn is not None and turn.waits
            self.forget(sender)
            turn = self._turns[sender] = _Turn(now_s, waits=waits)
        turn.received = received
        if size < turn.size + LARGE_BYTES:
            return False
        turn.size = size
        return True

    def _decide(self, now_s: float) -> None:
        ahead = 0
        for sender, turn in list(self._turns.items()):
            if turn.waits:
                turn.since_s = now_s
            waits = ahead > AHEAD_BYTES and not turn.is_complete
            if waits != turn.waits:
                turn.waits = waits
                sender.wait_for_turn(waits)
            if turn.is_complete and sender.is_idle:
                self.forget(sender)
            elif now_s < turn.since_s + TURN_S:
                ahead += turn.size
