"""What one fault or action costs the clients of the other nodes: errors, and the longest stall."""

from collections import Counter
from collections.abc import Iterable

from attrs import define, field

CALM, SEVERAL = "(nothing)", "(several)"


@define
class Impact:
    """The requests that ended after one step, and before the next fault or action."""

    cause: str
    """The word of the step, if it has struck a whole cluster; else `SEVERAL`. `CALM` follows `settle`."""
    requests: int = 0
    errors: Counter[str] = field(factory=Counter)
    """By their first word."""
    stall_s: float = 0.0

    def count(self, error: str, took_s: float) -> None:
        """Count a request. `error` is "" if it has succeeded."""
        self.requests += 1
        self.errors.update(error.split()[:1])
        self.stall_s = max(self.stall_s, took_s)

    def followed_by(self, word: str) -> list[Impact]:
        """The impact that begins with this step, if one does. A node that is added also has to start."""
        if word in ("backup", "set") or (self.cause == "add" and word in ("add", "start")):
            return []
        return [Impact(word if self.cause == CALM and word != "settle" else SEVERAL)]


def table(impacts: Iterable[Impact]) -> list[str]:
    """The sums for each cause, as lines of text."""
    causes: dict[str, list[Impact]] = {}
    for impact in impacts:
        if impact.requests:
            causes.setdefault(impact.cause, []).append(impact)
    lines = [f"{'after':<10} {'times':>6} {'requests':>9} {'errors':>7} {'UNKNOWN':>8} {'longest stall':>14}"]
    for cause, found in sorted(causes.items()):
        requests, errors = sum([one.requests for one in found]), sum([one.errors for one in found], Counter())
        figures = f"{len(found):>6} {requests:>9} {errors.total():>7} {errors['UNKNOWN']:>8}"
        lines.append(f"{cause:<10} {figures} {max([one.stall_s for one in found]):>12.2f} s")
    return lines
