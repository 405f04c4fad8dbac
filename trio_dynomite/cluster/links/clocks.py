"""Comparison of the clocks of connected nodes.

Timestamps follow the clock that is furthest ahead, so a node that takes over uses later timestamps than its
predecessor. Clocks of peers that are down count, too. One wrong clock must not drag the others along: clocks
that differ from the median by more than `drift_max_ms` are ignored. A node whose own clock does is not
primary and serves no reads (expiry depends on the clock) until it is right again. Two nodes cannot tell whose
clock is wrong.

Only the clocks of neighbours are followed. Their own neighbours may be others, so heartbeats also carry the
time of the sender's timestamps while that is ahead of its clock.

A clock is measured by its **offset** from this node's monotonic time, which never jumps. A delayed heartbeat
makes a clock look slow. So only prompt heartbeats count, and of the last few the one with the largest offset.
"""

from collections import deque
from collections.abc import Container, Iterable

from attrs import define, field, frozen

PROMPT_S = 0.25
"""An answer within this time is prompt: it measures the clock, not the delay."""
FAR_S = 0.5
"""The longest round trip to another datacenter that counts as its distance, not as a delay."""
CLOCK_REFERENCES, JURY = 2, 8
"""With how many other clocks a node compares its own at least: always, and while they disagree."""
_SIGNS = 5
"""Heartbeats of which the one with the largest offset counts."""
_READING_MAX_MS = 1 << 47
"""The year 6429. Two nodes follow the clock that is ahead, and timestamps never go back."""


@define(eq=False)
class Offset:
    """How far another node's clock is ahead of this node's monotonic time."""

    ms: int = 0
    """The largest of the last heartbeats."""
    _signs: deque[int] = field(factory=lambda: deque(maxlen=_SIGNS))

    def heard(self, their_ms: int, mono_s: float, *, is_prompt: bool = True) -> None:
        """Add a reading, made at `mono_s` or before. If it was not prompt, the clock may be further ahead."""
        offset = their_ms - int(mono_s * 1000)
        if is_prompt or not self._signs or offset > self.ms:
            self._signs.append(offset)
            self.ms = max(self._signs)

    def guess(self, their_ms: int, mono_s: float) -> None:
        """Use a reading until a prompt one arrives."""
        if not self._signs:
            self.ms = their_ms - int(mono_s * 1000)

    def at(self, mono_s: float) -> int:
        """Its time at `mono_s`; never ahead of the real one while both clocks run at the same speed."""
        return self.ms + int(mono_s * 1000)


@frozen
class Verdict:
    """The result of comparing clocks."""

    beyond_ms: int
    """How far this node's clock is ahead of the median; negative: behind."""
    follow_ms: int
    """The largest offset within the allowed drift."""


def judge(own_ms: int, others_ms: Iterable[int], drift_max_ms: int) -> Verdict:
    """Compare offsets. With an even number, the median is the range between the two in the middle."""
    known = sorted([own_ms, *others_ms])
    low, high = known[(len(known) - 1) // 2], known[len(known) // 2]
    beyond = own_ms - min(max(own_ms, low), high)
    return Verdict(beyond, max([offset for offset in known if offset <= high + drift_max_ms]))


@define(eq=False)
class Clocks:
    """All clocks as one node knows them."""

    drift_max_ms: int
    beyond_ms: int = 0
    """How far this node's clock differs from the median."""
    is_off: bool = False
    """The difference is too large to be primary or serve reads."""
    is_disputed: bool = False
    """Some clock differs that much from this node's, so more of them should be compared."""
    _follow_ms: int = 0
    _offsets: dict[str, Offset] = field(factory=dict)
    _readings: list[tuple[Offset, int, bool]] = field(factory=list)
    """(clock, reading, whether it was prompt) of this turn."""

    def of(self, peer: str) -> Offset:
        """A peer's wall clock."""
        return self._offsets.setdefault(peer, Offset())

    def forget(self, peer: str) -> None:
        """Leave out the clock of a peer that sleeps or has left: its offset would become outdated."""
        self._offsets.pop(peer, None)

    def add_reading(self, clock: Offset, their_ms: int, mono_s: float, *, is_prompt: bool) -> None:
        """Add a reading that arrived in the turn that began at `mono_s`.

        Raises ValueError when no clock reads so."""
        if type(their_ms) is not int or not 0 <= their_ms < _READING_MAX_MS:
            raise ValueError(f"a clock that reads {their_ms!r}")
        clock.guess(their_ms, mono_s)
        self._readings.append((clock, their_ms, is_prompt))

    def hear(self, mono_s: float) -> None:
        """Evaluate the last turn's readings, which were made before `mono_s`."""
        if self._readings:
            for clock, their_ms, is_prompt in self._readings:
                clock.heard(their_ms, mono_s, is_prompt=is_prompt)
            self._readings = []

    def look(self, now_ms: int, mono_s: float, clock_references: Container[str] = ()) -> bool:
        """Compare this node's clock, which reads `now_ms`, with the others; whether `is_off` has changed.

        `clock_references` only count for the median: the other replicas of this node's keys may not hear
        them."""
        own_ms, others_ms = now_ms - int(mono_s * 1000), [one.ms for one in self._offsets.values()]
        verdict = judge(own_ms, others_ms, self.drift_max_ms)
        self.is_disputed = any([abs(other_ms - own_ms) > self.drift_max_ms for other_ms in others_ms])
        has_changed, self._follow_ms = self.note_error(verdict.beyond_ms), verdict.follow_ms
        if not self.is_off:
            followed = [one.ms for name, one in self._offsets.items() if name not in clock_references]
            self._follow_ms = max([own_ms, *[ms for ms in followed if ms <= verdict.follow_ms]])
        return has_changed

    def note_error(self, beyond_ms: int) -> bool:
        """Set `beyond_ms`; return whether `is_off` has changed."""
        before, limit = self.is_off, self.drift_max_ms // (2 if self.is_off else 1)
        self.beyond_ms, self.is_off = beyond_ms, abs(beyond_ms) > limit
        return self.is_off is not before

    def stamp_ms(self, now_ms: int, mono_s: float) -> int:
        """The time for timestamps while this node's clock reads `now_ms`."""
        follow_ms = self._follow_ms + int(mono_s * 1000)
        return follow_ms if self.is_off or follow_ms > now_ms else now_ms

    def slowest_ms(self, peers: Iterable[str], now_ms: int, mono_s: float) -> int:
        """The earliest time by this node's clock, which reads `now_ms`, and those of `peers`.

        Offsets are used, so a jump of this node's clock does not make the others look slow."""
        return min([now_ms, *[self._offsets[peer].at(mono_s) for peer in peers if peer in self._offsets]])
