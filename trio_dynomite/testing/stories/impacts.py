"""What each fault costs the clients of the nodes that it has not struck: errors, and the longest stall."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from attrs import define, field


@define
class Impact:
    """The requests that ended after one step, and before the next fault or action."""

    step: str
    requests: int = 0
    errors: Counter[str] = field(factory=Counter)
    """By their first word."""
    stall_s: float = 0.0

    def count(self, error: str, took_s: float) -> None:
        """Count a request. `error` is "" if it has succeeded."""
        self.requests += 1
        self.errors.update(error.split()[:1])
        self.stall_s = max(self.stall_s, took_s)


def table(impacts: Iterable[Impact]) -> list[str]:
    """The sums for each kind of step, as lines of text."""
    kinds: dict[str, list[Impact]] = {}
    for impact in impacts:
        if impact.requests:
            kinds.setdefault(impact.step.split()[0], []).append(impact)
    lines = [f"{'after':<10} {'times':>6} {'requests':>9} {'errors':>7} {'UNKNOWN':>8} {'longest stall':>14}"]
    for kind, found in sorted(kinds.items()):
        requests, errors = sum([one.requests for one in found]), sum([one.errors for one in found], Counter())
        figures = f"{len(found):>6} {requests:>9} {errors.total():>7} {errors['UNKNOWN']:>8}"
        lines.append(f"{kind:<10} {figures} {max([one.stall_s for one in found]):>12.2f} s")
    return lines
