"""Measure how fast a node's counters have grown in the last second, for INFO."""

from collections.abc import Callable, Mapping

from attrs import define, field

_SPAN_S = 1.0


@define
class Rates:
    """The rates of some counters."""

    totals: Callable[[], Mapping[str, int]]
    """Returns the current counters by name."""
    per_s: dict[str, float] = field(factory=dict)
    _since_s: float = 0.0
    _before: Mapping[str, int] = field(factory=dict)

    def tick(self, now_s: float) -> None:
        """Called a few times a second."""
        passed_s = now_s - self._since_s
        if passed_s < _SPAN_S:
            return
        totals = self.totals()
        # A counter that was reset has grown from 0.
        before = {name: count if count <= totals[name] else 0 for name, count in self._before.items()}
        self.per_s = {name: (total - before.get(name, 0)) / passed_s for name, total in totals.items()}
        self._since_s, self._before = now_s, totals
