"""The free space of a simulated disk or storage server."""

from math import inf

from attrs import define


@define(eq=False)
class Space:
    """Counts the writes that still fit."""

    writes_left: float = inf
    is_low: bool = False
    """Whether less than `storage.reserve` is free on a disk."""

    @property
    def is_full(self) -> bool:
        """Whether the next write is refused."""
        return self.writes_left <= 0

    def take(self) -> bool:
        """Count a write. Return whether it fits."""
        fits = not self.is_full
        self.writes_left -= fits
        return fits

    def fill(self) -> None:
        """Refuse all writes."""
        self.writes_left = 0

    def free(self) -> None:
        """Accept all writes."""
        self.writes_left = inf
