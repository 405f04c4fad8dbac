"""Random draws from large bodies that were made ahead, so that threads could read what they find.

A command may use fewer than were made for it. So all bodies share one limit.
"""

from typing import Generic, TypeVar

from attrs import define, field

Drawn = TypeVar("Drawn")
KEPT_MAX = 8192
_DRIFT = 16
"""Draws are dropped when the size of their body has changed by this fraction: they miss new elements."""


@define(eq=False)
class Draws(Generic[Drawn]):
    """The unused draws of one database."""

    count: int = 0
    _by_body: dict[bytes, list[tuple[int, Drawn]]] = field(factory=dict)
    """By the prefix of the body's keys. The body with the latest draw comes last."""

    def keep(self, prefix: bytes, size: int, drawn: Drawn) -> None:
        """Add a draw. If there are too many, drop those of the body whose last draw is oldest."""
        self._by_body[prefix] = kept = self._by_body.pop(prefix, [])
        kept.append((size, drawn))
        self.count += 1
        if self.count > KEPT_MAX:
            self.count -= len(self._by_body.pop(next(iter(self._by_body))))

    def take(self, prefix: bytes, size: int) -> Drawn | None:
        """Remove and return a draw for a body, if there is one."""
        if (kept := self._by_body.get(prefix)) is None:
            return None
        if abs(kept[-1][0] - size) * _DRIFT > size:
            self.count -= len(self._by_body.pop(prefix))
            return None
        if len(kept) == 1:
            del self._by_body[prefix]
        self.count -= 1
        return kept.pop()[1]
