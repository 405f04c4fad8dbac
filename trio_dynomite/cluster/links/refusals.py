"""Refusals in the log: each reason is there soon, and nobody can fill the log with them.

Whoever reaches a port can be refused as often as it likes. So a reason is logged once a minute for an
address, and for `ADDRESSES_MAX` of them. No more than `REASONS_MAX` are logged, since some quote the other
side. The next line says how many were left out.
"""

from collections import Counter
from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from collections.abc import Callable

    from trio_dynomite.turn import Turn

SPAN_S = 60.0
ADDRESSES_MAX = 3
REASONS_MAX = 20
"""The most reasons per event and minute."""
TEXT_MAX = 300
"""Characters of a fact."""


@define
class _Reason:
    """A reason that was logged."""

    first_s: float
    lines: set[tuple[str, ...]] = field(factory=set)
    """The other facts of its lines."""


@define(eq=False)
class Refusals:
    """Limits the log lines about refused connections."""

    turn: Turn
    write: Callable[..., None]
    """Writes a line of the log."""
    _reasons: dict[tuple[str, str], _Reason] = field(factory=dict)
    """Event and reason → who was refused for it in the last minute; the oldest first."""
    _left_out: Counter[str] = field(factory=Counter)

    def log(self, event: str, **facts: str) -> None:
        """Log a refusal, unless it repeats. The last of the facts is the reason."""
        facts = {name: _shortened(fact) for name, fact in facts.items()}
        *who, reason = facts.values()
        if not self._is_news(event, reason, tuple(who)):
            self._left_out[event] += 1
            return
        left_out = self._left_out.pop(event, 0)
        self.write(event, **facts, **({"left_out": left_out} if left_out else {}))

    def _is_news(self, event: str, reason: str, who: tuple[str, ...]) -> bool:
        now_s, reasons = self.turn.mono_s, self._reasons
        while reasons and next(iter(reasons.values())).first_s + SPAN_S <= now_s:
            del reasons[next(iter(reasons))]
        known = reasons.get((event, reason))
        if known is None:
            if sum(other == event for other, _ in reasons) >= REASONS_MAX:
                return False
            known = reasons[event, reason] = _Reason(now_s)
        if who in known.lines or len(known.lines) >= ADDRESSES_MAX:
            return False
        known.lines.add(who)
        return True


def _shortened(fact: str) -> str:
    return fact if len(fact) <= TEXT_MAX else f"{fact[:TEXT_MAX]}…"
