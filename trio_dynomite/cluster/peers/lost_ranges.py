"""Ranges whose replicas have all lost their data, or their latest writes.

A volume or a backup may bring the keys back later. The cutoffs since then would pass them off as deleted. So
the replicas note from which time they have no writes, and one whose data ends within it is a latecomer.

After a power cut, nothing shows whether there were such writes. The time is noted all the same: if there were
none, no data ends within it.
"""

from collections.abc import Collection, Iterable

from attrs import define, field

from trio_dynomite.cluster.peers.holdings import Missing, ranges_of
from trio_dynomite.cluster.peers.runs import Runs
from trio_dynomite.protocol.messages import History, LostRange
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.topology.view import Placement, View

_SETBACKS_MAX = 8
"""How many losses of only the latest writes are remembered for a range. Each power cut adds one."""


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
    starts: dict[str, History] = field(factory=dict)
    """The first history of each node in this run, this node's included."""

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
        if name in self.starts or not history.runs_ms:
            return []
        self.starts[name], losses = history, []
        for first, last, replicas in ranges_of(view):
            if {me, name} <= (names := set(Placement(replicas).all)) <= self.starts.keys():
                starts = [self.starts[one] for one in names]
                losses += [LostRange(first, last, *times) for times in _setback(self.starts[me], starts)]
        return losses

    def hear(self, losses: Iterable[LostRange], *, has_served: bool) -> None:
        """Add losses. Until this node serves, every peer must see that its data does not know them."""
        self._heard.update(losses)
        if has_served:
            alike: dict[tuple[int, int, bool], list[LostRange]] = {}
            for loss in sorted(self._heard.union(self.known)):
                alike.setdefault((loss.first, loss.last, bool(loss.kept_ms)), []).append(loss)
            latest = [some[-_SETBACKS_MAX:] if some[0].kept_ms else some[-1:] for some in alike.values()]
            self.known = tuple(sorted([loss for some in latest for loss in some]))


def _setback(own: History, starts: list[History]) -> list[tuple[int, int]]:
    """Return `lost_ms` and `kept_ms`, if all replicas have been down, and one may have lost writes.

    One that has started before this node and is not behind may have copied the writes since."""
    were_down = all([one.is_behind or one.runs_ms[-1] >= own.runs_ms[-1] for one in starts])
    lost_ms, kept_ms = min([one.runs_ms[-1] for one in starts]), max([one.newest_ms for one in starts])
    has_data = any([one.runs_ms[:-1] != (0,) for one in starts])
    is_lost = were_down and has_data and any([one.is_behind for one in starts]) and kept_ms < lost_ms
    return [(lost_ms, kept_ms)] * is_lost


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
