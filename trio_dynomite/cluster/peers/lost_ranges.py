"""Ranges that were served empty, because all their replicas had lost their data.

A volume or a backup may bring the keys back later. The cutoffs since then would pass them off as deleted. So
the replicas note the time of the loss, and a node whose data does not know it is a latecomer.
"""

from attrs import define

from trio_dynomite.cluster.peers.holdings import Missing
from trio_dynomite.cluster.peers.runs import Runs

_SAME_LOSS_MS = 60_000
"""Each replica notes its own time."""


@define(eq=False)
class LostRanges:
    """What one node knows of such losses."""

    lost_ms: int = 0
    """When the last one happened that this node's data knows; 0 if none did."""
    is_in_this_run: bool = False
    _heard_ms: int = 0

    def begin_serving(self, runs: Runs, missing: list[Missing], now_ms: int) -> None:
        """Note a loss if this node has had data, and found no other with the keys of some part."""
        holdings = runs.holdings
        self.lost_ms = max(self.lost_ms, self._heard_ms)
        has_lost_data = holdings.ring is None and (holdings.is_wiped or holdings.is_emptied)
        # A wiped peer may have copied the keys of its other ranges already.
        survivors = (holdings.seen_with_keys - runs.were_behind) | runs.saw_later_run
        holders = (part.replicas.union(*holdings.formers_of(part)) for part in missing)
        if has_lost_data and any(map(survivors.isdisjoint, holders)):
            self.lost_ms, self.is_in_this_run = now_ms, True

    def differs(self, lost_ms: int) -> bool:
        """Whether one of this node and a replica with this time has data from before a loss."""
        return abs(lost_ms - self.lost_ms) > _SAME_LOSS_MS

    def hear(self, lost_ms: int, *, is_restoring: bool) -> None:
        """Take a replica's time. While this node starts with older data, every peer must see that."""
        self._heard_ms = max(self._heard_ms, lost_ms)
        if not is_restoring:
            self.lost_ms = max(self.lost_ms, lost_ms)
