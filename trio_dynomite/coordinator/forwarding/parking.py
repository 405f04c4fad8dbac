"""Park requests that can neither be served nor refused yet.

A primary whose connection has just broken may return, or be replaced. A new primary first reads what the
other replicas know. Requests wait in their lanes meanwhile, and are tried again whenever something changes,
until their deadline.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.lanes import Lane


@define(eq=False)
class Parking:
    """The parked requests of one node."""

    _lanes: dict[Lane, None] = field(factory=dict)
    _calls: list[Callable[[], None]] = field(factory=list)

    def __len__(self) -> int:
        return sum([len(lane.waiting) for lane in self._lanes])

    @property
    def is_used(self) -> bool:
        """Whether anything is parked."""
        return bool(self._lanes or self._calls)

    def wait(self, lane: Lane) -> None:
        """Park a lane: no node can serve its first request now."""
        self._lanes[lane] = None

    def call(self, act: Callable[[], None]) -> None:
        """Call `act` when something may have changed."""
        self._calls.append(act)

    def retry(self) -> None:
        """Try everything again."""
        calls, self._calls = self._calls, []
        for act in calls:
            act()
        lanes, self._lanes = self._lanes, {}
        for lane in lanes:
            lane.retry()
