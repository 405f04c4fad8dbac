"""Limit the unread messages of a client, as Redis's client-output-buffer-limit.

Replies need no limit, because the server stops reading from a client that does not read its replies.
"""

from collections.abc import Mapping

from attrs import field, frozen

from trio_dynomite.config.units import parse_output_limits
from trio_dynomite.server.modes import MONITORING, SUBSCRIBED


@frozen
class OutputLimit:
    """Bytes that may be unread: `hard` at any moment, `soft` for `soft_s` seconds. 0 means no limit."""

    hard: int
    soft: int
    soft_s: int
    calm: int = field(init=False)
    """Up to this number of bytes there is nothing to check."""

    @calm.default
    def _calm(self) -> int:
        return min(self.hard or 1 << 62, self.soft or 1 << 62)

    def is_passed(self, unread: int, for_s: float) -> bool:
        """Whether the output exceeds the hard limit, or the soft one for too long."""
        return 0 < self.hard < unread or (0 < self.soft < unread and for_s > self.soft_s)


DEFAULT_LIMITS: Mapping[str, OutputLimit] = {
    "normal": OutputLimit(32 << 20, 8 << 20, 60),
    "slave": OutputLimit(256 << 20, 64 << 20, 60),
    "pubsub": OutputLimit(32 << 20, 8 << 20, 60),
}
"""Redis's limits, but also for clients that track keys; `slave` is for MONITOR, as in Redis."""


def class_of(modes: int) -> str:
    """Return the class of limits for a session in these modes."""
    if modes & MONITORING:
        return "slave"
    return "pubsub" if modes & SUBSCRIBED else "normal"


def parse_limits(text: bytes, now: Mapping[str, OutputLimit]) -> dict[str, OutputLimit]:
    """`now`, changed by a value of client-output-buffer-limit: class hard soft seconds… Raises ValueError."""
    given = parse_output_limits(text.decode("utf-8", "replace"))
    return {**now, **{kind: OutputLimit(*numbers) for kind, numbers in given.items()}}


def format_limits(limits: Mapping[str, OutputLimit]) -> str:
    """The limits as CONFIG GET writes them."""
    return " ".join([f"{name} {limit.hard} {limit.soft} {limit.soft_s}" for name, limit in limits.items()])
