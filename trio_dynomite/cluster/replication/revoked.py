"""The request ids that a node knows to be revoked (`coordinator/once/revocation.py`)."""

from collections.abc import Iterable

_KEPT_S = 600.0
"""Longer than a request waits, even one that long scripts give more time."""


class Revoked(dict[int, tuple[int, float]]):
    """For each request id, the node that it was sent to, and the monotonic time of its revocation."""

    def add(self, primary: int, request_ids: Iterable[int], now_s: float) -> None:
        """Note revoked request ids of a primary."""
        for request_id in request_ids:
            self.setdefault(request_id, (primary, now_s))

    def of(self, primary: int) -> tuple[int, ...]:
        """Return those of a primary."""
        return tuple([request_id for request_id, (its, _) in self.items() if its == primary])

    def expire(self, now_s: float) -> None:
        """Forget the old ones."""
        while self and self[oldest := next(iter(self))][1] < now_s - _KEPT_S:
            del self[oldest]
