"""Setbacks: times from which neither a node nor any of its replicas has a write, after all have been down.

If they have lost their latest writes, a complete copy may bring these back later. The cutoffs since then
would pass them off as deleted. So a node tells its replicas its setbacks, and is a latecomer if it returns
with data that ends within one. Every full stop counts: if nothing was lost, no copy ends there.

Each start has a **blank**, from the newest write in the data until then. A setback is a time that is in a
blank of each of these nodes. A node drops its blanks when it has met all its replicas, which may fill them.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import reduce
from typing import Any

from attrs import define, field

from trio_dynomite.protocol.messages import History, Periods

_PERIODS_MAX = 8
"""Of one node."""


@define(eq=False)
class Setbacks:
    """The setbacks of one node, and those of its peers."""

    own: Periods = ()
    blanks: Periods = ()
    newest_ms: int = 0
    """The time of the newest write in the data with which this run began; 0 if it began empty."""
    synced_ms: int = 0
    """When the last initial sync ended. No blank begins before, since writes may have been handed off."""
    welcomed_by: set[str] = field(factory=set)
    """The peers that have surely heard the blanks."""
    _blanks_of: dict[str, Periods] = field(factory=dict)
    """The first that each peer has told in this run."""
    _of_peers: dict[str, Periods] = field(factory=dict)

    def begin(self, stored: Mapping[str, Any], newest_ms: int, now_ms: int) -> None:
        """Read what `stored` has returned, and add the blank of this start."""
        self.newest_ms, self.synced_ms = newest_ms, stored.get("synced_ms", 0)
        self.own = _latest(stored.get("own", ()))
        self._of_peers = {name: _latest(told) for name, told in stored.get("of_peers", {}).items()}
        self.blanks = _latest([*stored.get("blanks", ()), (max(newest_ms, self.synced_ms), now_ms)])

    def stored(self, peers: Collection[str]) -> dict[str, Any]:
        """What must outlive this run."""
        of_peers = {name: told for name, told in self._of_peers.items() if name in peers}
        return {"own": self.own, "blanks": self.blanks, "synced_ms": self.synced_ms, "of_peers": of_peers}

    def hear(self, name: str, history: History) -> bool:
        """Note a peer's history. Return whether anything must be stored."""
        self._blanks_of.setdefault(name, history.blanks)
        before = self._of_peers.get(name, ())
        self._of_peers[name] = _latest([*before, *history.setbacks])
        return self._of_peers[name] != before

    def has_lost_writes(self, name: str, history: History) -> bool:
        """Whether a peer has just started with writes that all its replicas had lost."""
        ends_ms = (history.found_ms, history.newest_ms) if history.blanks else ()
        unknown = set(self._of_peers.get(name, ())).difference(history.setbacks)
        return any([first < end_ms < last for first, last in unknown for end_ms in ends_ms])

    def settle(self, replicas: Collection[str]) -> bool:
        """Replace the blanks by setbacks if all other replicas were met. Return whether they were."""
        if not self.welcomed_by.issuperset(replicas):
            return False
        shared = reduce(_overlaps, [self._blanks_of.get(name, ()) for name in replicas], self.blanks)
        self.own, self.blanks = _latest([*self.own, *shared]) if replicas else self.own, ()
        return True


def _overlaps(some: Periods, others: Periods) -> Periods:
    both = [(max(one[0], other[0]), min(one[1], other[1])) for one in some for other in others]
    return _latest([(first, last) for first, last in both if first < last])


def _latest(periods: Iterable[Sequence[int]]) -> Periods:
    unique = {(first, last) for first, last in periods}
    return tuple(sorted(unique, key=lambda period: period[::-1])[-_PERIODS_MAX:])
