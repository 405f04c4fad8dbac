"""Connections that are not authenticated yet, and which one to drop when there are too many.

A new one replaces the oldest from the address that has the most. So a program that opens thousands pushes out
its own connections, and a node or client at another address still gets in.
"""

from collections import Counter
from collections.abc import Callable
from itertools import takewhile
from typing import Protocol

from attrs import define, field


class Arrival(Protocol):
    """A connection of which nothing is known but where it comes from."""

    @property
    def caller(self) -> str:
        """Its address, without the port."""


@define(eq=False)
class PendingConnections[T: Arrival]:
    """Such connections, the oldest first."""

    _since_s: dict[T, float] = field(factory=dict)
    _counts: Counter[str] = field(factory=Counter)
    """How many each address has."""

    def __len__(self) -> int:
        return len(self._since_s)

    def add(self, arrival: T, now_s: float) -> None:
        """Add a new connection."""
        self._since_s[arrival] = now_s
        self._counts[arrival.caller] += 1

    def discard(self, arrival: T) -> None:
        """Remove a connection that is authenticated or closed."""
        if self._since_s.pop(arrival, None) is not None:
            self._counts[arrival.caller] -= 1
            if not self._counts[arrival.caller]:
                del self._counts[arrival.caller]

    def extend_deadlines(self, late_s: float) -> None:
        """Give all connections `late_s` more seconds."""
        self._since_s = {arrival: since_s + late_s for arrival, since_s in self._since_s.items()}

    def added_before(self, then_s: float) -> list[T]:
        """Return the connections that were added at `then_s` or earlier."""
        return list(takewhile(lambda arrival: self._since_s[arrival] <= then_s, self._since_s))

    def one_to_drop(self, may_go: Callable[[T], bool] = lambda arrival: True) -> T | None:
        """Choose the connection to drop; None if `may_go` allows none."""
        most = max(self._counts.values(), default=0)
        candidates = (arrival for arrival in self._since_s if self._counts[arrival.caller] == most)
        return next(filter(may_go, candidates), None) or next(filter(may_go, self._since_s), None)
