"""Hedge reads: ask a second replica when a read takes long, for a small share of all reads."""

from collections import deque
from math import inf

from trio_dynomite.client.link import Call, Link
from trio_dynomite.client.router import Router

SHARE = 0.05
"""The share of hedged reads that may be sent twice."""
QUANTILE = 0.95
_SAVED_MAX = 10.0
_LEAST_S = 0.002
_SILENT_S = 0.04
"""When a node is silent for this time, its reads are sent elsewhere regardless of the share."""
_PACE_S = 0.01
_MEASURE_S = 1.0


class Hedging:
    """The reads that may be sent twice."""

    def __init__(self, router: Router) -> None:
        self.router = router
        self.late_s = 0.01
        """The latency that 95 % of the reads stay below."""
        self._saved = 1.0
        """How many more reads may be sent twice."""
        self._waiting: deque[tuple[Call, Link, int]] = deque()
        """Reads with their connection, and how often data had arrived on it."""
        self._measured_s = -inf

    def add(self, call: Call) -> None:
        """Register a read that was just sent."""
        reads = self.router.pool(call.level).reads
        link = reads[call.place if call.place < len(reads) else 0]
        if isinstance(link, Link):
            self._saved = min(self._saved + SHARE, _SAVED_MAX)
            self._waiting.append((call, link, link.receives))

    def tick(self, now: float) -> float:
        """Send late reads again. Returns the seconds until the next check."""
        if not self._waiting:
            return inf
        if now - self._measured_s > _MEASURE_S:
            self._measured_s, self.late_s = now, self._quantile()
        left: deque[tuple[Call, Link, int]] = deque()
        for call, link, reads in self._waiting:
            if not call.is_over and not self._ask_again(call, link, reads, now):
                left.append((call, link, reads))
        self._waiting = left
        return _PACE_S

    def _ask_again(self, call: Call, link: Link, reads: int, now: float) -> bool:
        age = now - call.started
        is_silent = link.receives == reads and age >= _SILENT_S
        if not is_silent and (age < self.late_s or self._saved < 1):
            return False
        call.tried = (*call.tried, link.node)
        other = self.router.pool(call.level).other(call)
        if other is not None:
            if not is_silent:
                self._saved -= 1
            self.router.events["hedges"] += 1
            other.send(call)
        return True

    def _quantile(self) -> float:
        """The latency that 95 % of all reads stay below."""
        reads = [counts for command, counts in self.router.counts.items() if command.is_read and command.key]
        total = [sum(place) for place in zip(*reads, strict=True)]
        late, seen = sum(total) * QUANTILE, 0
        for at, count in enumerate(total):
            seen += count
            if seen >= late and seen:
                return max(2.0**at / 1e6, _LEAST_S)
        return self.late_s
