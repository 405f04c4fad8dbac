"""Limit the requests that wait, and their memory.

Requests that wait for another node, and replies that wait for a quorum, are counted with their bytes. When
half of the bytes are used (`is_high`), clients with requests under way must wait. When all are used, or too
many requests wait, new ones are refused before anything is done.

A group counts as one request, since it has nothing but the bytes of its own. Each uses at most half of the
bytes, however large it is, so that it leaves room for others.
"""

from attrs import define, field

from trio_dynomite.cluster.replication.batch import overloaded
from trio_dynomite.coordinator.counters import Counters

_CROWDED_BYTES = 16 << 20


@define(eq=False)
class Load:
    """Counts what waits on one node."""

    in_flight_max: int
    waiting_bytes_max: int
    counters: Counters = field(factory=Counters)
    in_flight: int = 0
    """Requests that wait for another node."""
    waiting_bytes: int = 0
    """Their bytes, and those of waiting replies."""
    _exempt_bytes: int = 0
    """Those of them by which single requests exceed half of the limit."""

    def begin(self, size: int) -> None:
        """Count something that starts to wait."""
        self.in_flight += 1
        self.waiting_bytes += size
        if size > (half := self.waiting_bytes_max >> 1):
            self._exempt_bytes += size - half

    def end(self, size: int) -> None:
        """Stop counting it. `size` is that of its `begin`."""
        self.in_flight -= 1
        self.waiting_bytes -= size
        if size > (half := self.waiting_bytes_max >> 1):
            self._exempt_bytes -= size - half

    @property
    def is_crowded(self) -> bool:
        """Whether each client should have only little under way. More would not be faster."""
        return self.waiting_bytes > _CROWDED_BYTES

    @property
    def is_high(self) -> bool:
        """Whether clients with requests under way should wait."""
        return self.waiting_bytes - self._exempt_bytes > self.waiting_bytes_max >> 1

    @property
    def has_room(self) -> bool:
        """Whether another request may wait."""
        used = self.waiting_bytes - self._exempt_bytes
        return self.in_flight < self.in_flight_max and used < self.waiting_bytes_max

    def over_limit(self, count: int = 1) -> bytes | None:
        """Count `count` requests as refused and return their error, if too many wait."""
        if self.has_room:
            return None
        self.counters.refused += count
        return self.refusal()

    def refusal(self) -> bytes:
        """Return the error for a request over the limit."""
        if self.in_flight >= self.in_flight_max:
            return _refusal(f"{self.in_flight} requests are", "requests_in_flight")
        return _refusal(f"requests and replies of {self.waiting_bytes} bytes are", "request_bytes")


def _refusal(what: str, limit: str) -> bytes:
    return overloaded(f"{what} under way on this node, its limit (limits.{limit})")
