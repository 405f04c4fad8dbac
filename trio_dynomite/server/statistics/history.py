"""Record how many requests a node had in the last 15 minutes, how long they took, and which failed.

Counters are recorded every few seconds, and the differences give the values in between. So a request costs
nothing here.
"""

from collections import deque
from collections.abc import Callable, Sequence

from attrs import define, field, frozen

from trio_dynomite.server.statistics.durations import within_s

STEP_S = 15
"""Between two points of the history."""
POINTS = 60
_NOTE_S = 5
_KEPT_S = 60
"""Records are kept for this time."""


@frozen
class Note:
    """The counters at one moment."""

    time_s: float
    """Monotonic."""
    requests: int
    failed: int
    durations: Sequence[int]
    """The durations by bucket."""
    longest_s: float | None = None
    """The longest turn since the previous record; None: turns are not measured."""
    received: int = 0
    """Requests that other nodes have forwarded."""


@frozen
class Point:
    """One step of the history."""

    requests_per_s: float
    p50_s: float | None
    """None without requests."""
    p99_s: float | None
    load_per_s: float = 0.0
    """With the forwarded requests."""


def between(first: Note, last: Note) -> Point:
    """Return the values between two records."""
    counts = [now - before for before, now in zip(first.durations, last.durations, strict=True)]
    passed_s = max(last.time_s - first.time_s, 0.001)
    requests = max(0, last.requests - first.requests)
    load = requests + max(0, last.received - first.received)
    return Point(requests / passed_s, within_s(counts, 0.5), within_s(counts, 0.99), load / passed_s)


@define(eq=False)
class History:
    """The recent figures of one node."""

    look: Callable[[], Note]
    """Reads the counters."""
    points: deque[Point | None] = field(factory=lambda: deque([None] * POINTS, POINTS))
    """The oldest first; None: the node was not running."""
    notes: deque[Note] = field(factory=deque)
    """The records of the last minute, the oldest first."""
    _step: Note | None = None
    """The record at which the current step began."""

    def tick(self, now_s: float) -> bool:
        """Called several times a second. Return whether it made a record, which it does every few seconds."""
        if self.notes and now_s - self.notes[-1].time_s < _NOTE_S:
            return False
        note = self.look()
        self.notes.append(note)
        while len(self.notes) > 2 and self.notes[1].time_s <= now_s - _KEPT_S:
            self.notes.popleft()
        if self._step is None:
            self._step = note
        elif now_s - self._step.time_s >= STEP_S:
            self.points.append(between(self._step, note))
            # A paused node has no values for that time.
            missed = int((now_s - self._step.time_s) // STEP_S) - 1
            self.points.extend([None] * min(missed, POINTS))
            self._step = note
        return True

    @property
    def turn_max_s(self) -> float | None:
        """Return the longest turn of the last minute; None if turns are not measured."""
        turns_s = [note.longest_s for note in [*self.notes, self.look()]]
        return max([each_s for each_s in turns_s if each_s is not None], default=None)

    def now(self) -> Point:
        """Return the values of the last 15 seconds."""
        note = self.look()
        first = next((old for old in reversed(self.notes) if old.time_s <= note.time_s - STEP_S), None)
        return between(first or (self.notes[0] if self.notes else note), note)

    @property
    def failed_ratio(self) -> float:
        """Return the fraction of the last minute's requests that failed."""
        if not self.notes:
            return 0.0
        first, last = self.notes[0], self.look()
        requests = last.requests - first.requests
        return (last.failed - first.failed) / requests if requests > 0 else 0.0
