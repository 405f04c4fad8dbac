"""Random draws from large bodies that were made ahead, so that threads could read what they find.

A command may use fewer than were made for it. So all bodies share one limit. Draws cannot name an element
that was added later, so they are dropped then: when no command waits for any, or after many elements.
"""

from attrs import define, field

KEPT_MAX = 8192
_MANY = 16
"""As a fraction of the body."""


@define(eq=False)
class Draws[Drawn]:
    """The unused draws of one database."""

    count: int = 0
    _by_body: dict[bytes, list[Drawn]] = field(factory=dict)
    """By the prefix of the body's keys. The body with the latest draw comes last."""
    _added: dict[bytes, int] = field(factory=dict)
    """For some of these bodies, the number of elements that were added since."""

    def keep(self, prefix: bytes, drawn: Drawn) -> None:
        """Add a draw. If there are too many, drop those of the body whose last draw is oldest."""
        self._by_body[prefix] = kept = self._by_body.pop(prefix, [])
        kept.append(drawn)
        self.count += 1
        if self.count > KEPT_MAX:
            self._drop(next(iter(self._by_body)))

    def take(self, prefix: bytes) -> Drawn | None:
        """Remove and return a draw for a body, if there is one."""
        if (kept := self._by_body.get(prefix)) is None:
            return None
        drawn = kept.pop()
        self.count -= 1
        if not kept:
            self._drop(prefix)
        return drawn

    def note_added(self, prefix: bytes, size: int) -> None:
        """Note a new element of a body that has `size` cells."""
        if prefix in self._by_body:
            self._added[prefix] = added = self._added.get(prefix, 0) + 1
            if added * _MANY > size:
                self._drop(prefix)

    def drop_outdated(self) -> None:
        """Drop the draws of the bodies that have new elements."""
        while self._added:
            self._drop(next(iter(self._added)))

    def _drop(self, prefix: bytes) -> None:
        self.count -= len(self._by_body.pop(prefix))
        self._added.pop(prefix, None)
