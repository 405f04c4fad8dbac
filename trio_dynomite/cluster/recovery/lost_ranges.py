"""Ranges that were served empty, because all their replicas had lost their data.

A volume or a backup may bring the keys back later. The GC horizons since then would pass them off as deleted.
So the replicas note the time of the loss, and one that starts with data from before it is a latecomer.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from attrs import define, field

from trio_dynomite.cluster.recovery.data_ring import Missing
from trio_dynomite.cluster.recovery.returns import Returns
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.protocol.messages import History, LostRange
from trio_dynomite.storage.contract import SLOTS


@define(eq=False)
class LostRanges:
    """What one node knows of such losses."""

    known: tuple[LostRange, ...] = ()
    found_ms: int = 0
    """The time of the newest write in the data with which this run began; 0 if it began empty. It stays the
    same over restarts until the node has met its replicas."""
    is_in_this_run: bool = False
    _heard: set[LostRange] = field(factory=set)
    returns: Returns = field(factory=Returns)
    """Of each peer's last copy from before a loss: its `found_ms`, and the time of that loss."""

    def begin(self, stored: Mapping[str, Any], found_ms: int) -> None:
        """Read what `stored` has returned."""
        self.known, self.found_ms = tuple(map(tuple, stored.get("lost_ranges", ()))), found_ms
        self.returns = Returns(dict(stored.get("returned", {})))

    def stored(self, peers: Collection[str]) -> dict[str, Any]:
        """What must outlive this run."""
        return {"lost_ranges": self.known, "returned": self.returns.stored(peers)}

    def begin_serving(self, sources: Sources, runs: Runs, missing: list[Missing], now_ms: int) -> None:
        """Note a loss if this node has had data, and found no other with the keys of some part."""
        lost = []
        if sources.data_ring.ring is None and (sources.is_wiped or sources.is_emptied):
            # A wiped peer may have copied the keys of its other ranges already.
            survivors = (sources.seen_with_keys - runs.were_recovering) | runs.saw_later_run
            lost = [one for one in missing if not survivors & one.replicas]
        self.is_in_this_run |= bool(lost)
        self.hear([(part.slots[0], part.slots[-1], now_ms) for part in lost], has_served=True)

    def hear(self, losses: Iterable[LostRange], *, has_served: bool) -> None:
        """Add losses. Until this node serves, every peer must see that its data does not know them."""
        self._heard.update(losses)
        if has_served:
            latest = {(first, last): ms for first, last, ms in sorted(self._heard.union(self.known))}
            self.known = tuple([(*slots, ms) for slots, ms in latest.items()])

    def note_return(self, name: str, history: History, slots: Iterable[int]) -> bool:
        """Note if a peer's data is from before a loss in these slots. Return whether that is news."""
        lost_ms = missed_loss_ms(history.found_ms, history.lost_ranges, self.known, slots)
        copy = [history.found_ms, lost_ms]
        self.returns.hear(name, history)
        if copy == self.returns.last(name) or not lost_ms:
            return False
        self.returns.note(name, history, copy)
        return True


def missed_loss_ms(
    found_ms: int, known: Iterable[LostRange], losses: Iterable[LostRange], slots: Iterable[int]
) -> int:
    """The time of the last of the `losses` in these slots that data predates and does not know; else 0."""
    if not found_ms or known == losses:
        return 0
    known_ms = _by_slot(known)
    newer = {slot: ms for slot, ms in _by_slot(losses).items() if ms > max(found_ms, known_ms.get(slot, 0))}
    return max([newer.get(slot, 0) for slot in slots], default=0)


def _by_slot(losses: Iterable[LostRange]) -> dict[int, int]:
    in_order = sorted(losses, key=lambda loss: loss[2])
    return {slot: ms for first, last, ms in in_order for slot in range(SLOTS)[first : last + 1]}
