"""The latency monitor: recent spikes by event, as in Redis's LATENCY.

There are two events: a quick command ("fast-command") and any other ("command") that took at least
`latency-monitor-threshold`. Source: `latency.c`.
"""

from collections import deque

from attrs import define, field

_SAMPLES_MAX = 160


@define
class Event:
    """The spikes of one event."""

    samples: deque[tuple[int, int]] = field(factory=lambda: deque(maxlen=_SAMPLES_MAX))
    """(Unix time, the longest milliseconds in that second), the oldest first."""
    max_ms: int = 0
    """The longest spike ever."""
    sum_ms: int = 0
    count: int = 0

    def add(self, time_s: int, milliseconds: int) -> None:
        """Add a spike."""
        self.max_ms = max(self.max_ms, milliseconds)
        self.sum_ms += milliseconds
        self.count += 1
        samples = self.samples
        if samples and samples[-1][0] == time_s:
            samples[-1] = (time_s, max(samples[-1][1], milliseconds))
        else:
            samples.append((time_s, milliseconds))


@define
class LatencyMonitor:
    """The spikes of one node."""

    threshold_ms: int = 0
    """0: none is kept."""
    events: dict[str, Event] = field(factory=dict)

    def add(self, name: str, time_s: int, milliseconds: int) -> None:
        """Keep a spike, if it is one."""
        if 0 < self.threshold_ms <= milliseconds:
            self.events.setdefault(name, Event()).add(time_s, milliseconds)

    def reset(self, names: list[str]) -> int:
        """Delete these events, or all if none is named, and return how many existed."""
        found = self.events.keys() & (names or self.events)
        for name in found:
            del self.events[name]
        return len(found)
