"""Measure how long clients wait for replies, including the time on other nodes.

Replies leave when a turn ends, so all replies of a turn took as long as the turn, and the clock is read once
for all of them. Replies that waited for other nodes note when they arrived. Blocking commands do not count.

A duration is counted in one of a fixed set of buckets, four for each power of two of microseconds. The native
core uses the same (`native/tallies.pyx`).
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Mapping, Sequence

from attrs import define, field

_LATE_MAX = 10_000
"""More places in queues than a turn answers."""
BUCKETS = 96
"""The last bucket has everything longer than 14.7 seconds."""


def bucket_of(microseconds: int) -> int:
    """Return the bucket of a duration."""
    if microseconds < 4:
        return max(0, microseconds)
    power = microseconds.bit_length() - 1
    return min(4 * (power - 1) + (microseconds >> (power - 2) & 3), BUCKETS - 1)


def lower_s(bucket: int) -> float:
    """Return the lower limit of a bucket in seconds."""
    if bucket < 4:
        return bucket / 1e6
    return (4 + bucket % 4 << bucket // 4 - 1) / 1e6


def within_s(counts: Sequence[int], share: float) -> float | None:
    """Return the time within which this share of the requests was answered; None without requests."""
    wanted, seen = sum(counts) * share, 0
    for bucket, count in enumerate(counts):
        if count and seen + count >= wanted:
            low, high = lower_s(bucket), lower_s(bucket + 1)
            return low + (high - low) * (wanted - seen) / count
        seen += count
    return None


@define(eq=False)
class Durations:
    """The durations of a node's requests since its start."""

    counts: list[int] = field(factory=lambda: [0] * BUCKETS)
    total_s: float = 0.0
    """The sum of all durations."""
    answered: int = 0
    """The number of replies that this turn gave immediately."""
    late: deque[tuple[float, int]] = field(factory=lambda: deque(maxlen=_LATE_MAX))
    """Later replies: (seconds until this turn began, number)."""
    longest_s: float | None = None
    """The longest turn since it was last read; None if turns are not measured."""
    longest_ever_s: float = 0.0
    _singles_s: list[float] = field(factory=list)
    """Turns that answered one request. Remembering them costs less than counting."""

    def ended(self, seconds: float) -> None:
        """Count the replies of a turn that took this long."""
        if self.answered == 1:
            self._singles_s.append(seconds)
            self.answered = 0
        elif self.answered:
            self._add(seconds, self.answered)
            self.answered = 0
        if self.late:
            for waited_s, count in self.late:
                self._add(waited_s + seconds, count)
            self.late.clear()
        if self.longest_s is None or seconds > self.longest_s:
            self.longest_s, self.longest_ever_s = seconds, max(seconds, self.longest_ever_s)

    def forget_longest(self) -> None:
        """From now on the longest turn is another."""
        self.longest_s = None if self.longest_s is None else 0.0

    def _add(self, seconds: float, count: int) -> None:
        self.counts[bucket_of(int(seconds * 1e6))] += count
        self.total_s += seconds * count

    def catch_up(self) -> None:
        """Count the replies that are only remembered so far."""
        if not self._singles_s:
            return
        singles_s, self._singles_s = sorted(self._singles_s), []
        self.total_s += sum(singles_s)
        at = 0
        while at < len(singles_s):
            bucket = bucket_of(int(singles_s[at] * 1e6))
            end = (
                bisect_left(singles_s, lower_s(bucket + 1), at + 1)
                if bucket < BUCKETS - 1
                else len(singles_s)
            )
            self.counts[bucket] += end - at
            at = end

    def learn(self, counts: Mapping[int, int], total_s: float) -> None:
        """Add the counts of the native core, by bucket."""
        for bucket, count in counts.items():
            self.counts[bucket] += count
        self.total_s += total_s
