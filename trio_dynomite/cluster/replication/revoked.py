"""The tickets that a node knows to be revoked (`coordinator/once/revocation.py`)."""

from __future__ import annotations

from collections.abc import Iterable

_KEPT_S = 600.0
"""Longer than a request waits, even one that long scripts give more time."""


class Revoked(dict[int, tuple[int, float]]):
    """For each ticket, the id of the node that it was sent to, and the monotonic time of its revocation."""

    def add(self, primary: int, tickets: Iterable[int], now_s: float) -> None:
        """Note revoked tickets of a primary."""
        for ticket in tickets:
            self.setdefault(ticket, (primary, now_s))

    def of(self, primary: int) -> tuple[int, ...]:
        """Return those of a primary."""
        return tuple([ticket for ticket, (its, _) in self.items() if its == primary])

    def expire(self, now_s: float) -> None:
        """Forget the old ones."""
        while self and self[oldest := next(iter(self))][1] < now_s - _KEPT_S:
            del self[oldest]
