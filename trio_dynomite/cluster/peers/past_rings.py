"""Past rings: the last forms of `[[nodes]]`, which nodes tell each other until all have the present one.

A node's own last ring does not show who has a range if edits follow each other before all nodes have copied:

* The node may have missed a later ring, whose replicas have newer writes.
* A replica of its last ring may have missed that ring, so that only earlier replicas have the range.

Each ring has the time at which a node began to serve with it, so that an outdated node blocks no other. With
the time 0, no node counts it as missed.
"""

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec
from attrs import define

from trio_dynomite.model import FormerRange, PastRing

_RINGS_MAX = 8


@define(eq=False)
class PastRings:
    """The past rings that one node knows."""

    held_ms: int = 0
    """When this node first had all its ranges of `Holdings.ring`; 0 for the data of an older version."""
    is_shared: bool = False
    """Since then, a peer of its datacenter has had that ring, too. So it is not one node's wrong file."""
    read_ms: int = 0
    """It has read enough replicas of the rings until this time."""
    rings: tuple[PastRing, ...] = ()
    """Oldest first."""

    def recall(self, stored: Mapping[str, Any]) -> None:
        """Read what `stored` has returned."""
        self.held_ms, self.read_ms = stored.get("held_ms", 0), stored.get("read_ms", 0)
        self.is_shared = stored.get("is_shared", False)
        self.note(msgspec.convert(stored.get("past_rings", ()), list[PastRing]))

    def stored(self) -> dict[str, Any]:
        """The rings and times, as a part of the holdings."""
        own = {"held_ms": self.held_ms, "is_shared": self.is_shared}
        return own | {"read_ms": self.read_ms, "past_rings": self.rings}

    def dated(self, ranges: tuple[FormerRange, ...], *, have_run: bool) -> PastRing:
        """This node's ring with its time. If its nodes have not run, peers would wait for them for ever."""
        return self.held_ms if self.is_shared and have_run else 0, ranges

    def note_own(self, ring: PastRing) -> None:
        """Add the ring that this node has left. It may have come back since it was first noted."""
        if ring[0]:
            self.rings = tuple([known for known in self.rings if known[1] != ring[1]])
        self.note([ring])

    def note(self, rings: Iterable[PastRing]) -> None:
        """Add rings. A known one keeps its time: outdated nodes can begin with it long after its end."""
        times: dict[tuple[FormerRange, ...], int] = {}
        for began_ms, ranges in (*self.rings, *rings):
            times[ranges] = times.get(ranges) or began_ms
        self.rings = tuple(sorted([(began_ms, ranges) for ranges, began_ms in times.items()])[-_RINGS_MAX:])

    def ranges(self, after_ms: int = -1, besides: tuple[FormerRange, ...] = ()) -> set[FormerRange]:
        """The ranges of the rings that began after a time, except for one ring."""
        later = [ranges for began_ms, ranges in self.rings if began_ms > after_ms]
        return {one for ranges in later if ranges != besides for one in ranges}

    @property
    def missed(self) -> set[FormerRange]:
        """The ranges of the rings that came after this node's, until it has read their replicas."""
        return self.ranges(max(self.held_ms, self.read_ms))

    def note_read(self) -> None:
        """Note that this node has read enough replicas of all rings."""
        self.read_ms = max(self.read_ms, self.held_ms, *[began_ms for began_ms, _ in self.rings])
