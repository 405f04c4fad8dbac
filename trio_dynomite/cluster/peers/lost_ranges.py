"""Ranges whose replicas have all lost their data, or their latest writes.

A volume or a backup may bring the keys back later. The cutoffs since then would pass them off as deleted. So
the replicas note from which time they have no writes, and one whose data ends within it is a latecomer.

Each start has a **blank**, from the newest write in the data until then. A node keeps its blanks until it
has met all its replicas, and the times in a blank of each are lost. Nothing shows whether there were writes
then, so every full stop counts. If there were none, no data ends within it.
"""

from collections.abc import Collection, Iterable, Mapping
from functools import reduce
from typing import Any

from attrs import define, field

from trio_dynomite.cluster.peers.holdings import Missing, ranges_of
from trio_dynomite.cluster.peers.runs import Runs
from trio_dynomite.protocol.messages import History, LostRange
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.topology.view import Placement, View

Blank = tuple[int, int]
"""The milliseconds between which a node may have no writes."""
_BLANKS_MAX = 8
"""How many are remembered of a node, and of a range."""


@define(eq=False)
class LostRanges:
    """What one node knows of such losses."""

    known: tuple[LostRange, ...] = ()
    newest_ms: int = 0
    """The time of the newest write in the data with which this run began; 0 if it began empty."""
    found_ms: int = 0
    """The same, but it stays over restarts until the node has met its replicas."""
    is_in_this_run: bool = False
    """Whether this node has begun to serve a range empty."""
    _heard: set[LostRange] = field(factory=set)
    blanks: tuple[Blank, ...] = ()
    _starts: dict[str, History] = field(factory=dict)
    """The first history of each peer in this run."""
    _has_met_all: bool = False

    def begin(self, stored: Mapping[str, Any], newest_ms: int, now_ms: int) -> None:
        """Read the stored identity, and add the blank of this start."""
        self.known = tuple([LostRange(*one) for one in stored.get("lost_ranges", ())])
        self.newest_ms, self.found_ms = newest_ms, stored.get("found_ms") or newest_ms
        earlier = [
            (after_ms, until_ms) for after_ms, until_ms in stored.get("blanks", ()) if after_ms < newest_ms
        ]
        self.blanks = (*earlier[: _BLANKS_MAX - 1], (newest_ms, now_ms))

    def begin_serving(self, runs: Runs, missing: list[Missing], now_ms: int) -> None:
        """Note a loss if this node has had data, and found no other with the keys of some part."""
        holdings, lost = runs.holdings, []
        if holdings.ring is None and (holdings.is_wiped or holdings.is_emptied):
            # A wiped peer may have copied the keys of its other ranges already.
            survivors = (holdings.seen_with_keys - runs.were_behind) | runs.saw_later_run
            lost = [one for one in missing if not survivors & one.replicas.union(*holdings.formers_of(one))]
        self.is_in_this_run |= bool(lost)
        self.hear([LostRange(part.slots[0], part.slots[-1], now_ms) for part in lost], has_served=True)

    def note_start(self, name: str, history: History, me: str, view: View) -> list[LostRange]:
        """Note a peer's history. Return the losses of the ranges of which it is the last replica to tell."""
        if name in self._starts or not (history.runs_ms and self.blanks):
            return []
        self._starts[name], self._has_met_all, losses = history, True, []
        for first, last, replicas in ranges_of(view):
            names = Placement(replicas).all
            others = [self._starts[one] for one in names if one in self._starts]
            if me in names and len(others) < len(names) - 1:
                self._has_met_all = False
            elif me in names and name in names and (self.newest_ms or not all(map(_is_new, others))):
                shared = reduce(_overlaps, [one.blanks for one in others], self.blanks)
                losses += [LostRange(first, last, until_ms, after_ms) for after_ms, until_ms in shared]
        return losses

    def hear(self, losses: Iterable[LostRange], *, has_served: bool) -> None:
        """Add losses. Until this node serves, every peer must see that its data does not know them."""
        self._heard.update(losses)
        if has_served:
            self.blanks = () if self._has_met_all else self.blanks
            alike: dict[tuple[int, int, bool], list[LostRange]] = {}
            for loss in sorted(self._heard.union(self.known)):
                alike.setdefault((loss.first, loss.last, bool(loss.kept_ms)), []).append(loss)
            latest = [some[-_BLANKS_MAX:] if some[0].kept_ms else some[-1:] for some in alike.values()]
            self.known = tuple(sorted([loss for some in latest for loss in some]))


def _is_new(history: History) -> bool:
    """Whether a node has just begun empty. If all replicas have, former ones may have their keys."""
    return history.runs_ms[:-1] == (0,)


def _overlaps(some: tuple[Blank, ...], others: tuple[Blank, ...]) -> tuple[Blank, ...]:
    both = [(max(one[0], other[0]), min(one[1], other[1])) for one in some for other in others]
    return tuple([blank for blank in both if blank[0] < blank[1]][:_BLANKS_MAX])


def predates(data: History, losses: Iterable[LostRange], slots: Collection[int]) -> bool:
    """Whether a node's data ends within one of the `losses` in these slots, and does not know of it."""
    ends_ms = data.found_ms, data.newest_ms
    within = [loss for loss in losses if any([loss.kept_ms < ms < loss.lost_ms for ms in ends_ms])]
    known_ms = _by_slot(data.lost_ranges if within else ())
    return not {slot for slot, ms in _by_slot(within).items() if ms > known_ms.get(slot, 0)}.isdisjoint(slots)


def _by_slot(losses: Iterable[LostRange]) -> dict[int, int]:
    in_order = sorted(losses, key=lambda loss: loss.lost_ms)
    return {slot: loss.lost_ms for loss in in_order for slot in slots_of(loss)}


def slots_of(loss: LostRange) -> range:
    """The slots of a loss."""
    return range(SLOTS)[loss.first : loss.last + 1]
