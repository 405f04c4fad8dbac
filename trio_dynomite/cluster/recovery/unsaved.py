"""A node that has copied slots which it lacked brings them to its disk: by a snapshot, or a sync.

Until then, it reports `Condition.UNSAVED`, and previous owners keep these slots (`repair/handoff.py`).
Otherwise, they would delete the only copy that survives a loss of power. A node also reports that while its
disk or server has refused writes.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.storage.saving import OnSaved
    from trio_dynomite.turn import Turn

_AGAIN_S = 10.0
"""After a snapshot or a sync that has failed."""


@define(eq=False)
class Unsaved:
    """The copies of one node that may not be on its disk."""

    own: OwnState
    turn: Turn
    save: Callable[[OnSaved], None] | None = None
    """Requests a snapshot, if this node makes any."""
    sync: Callable[[OnSaved], None] | None = None
    """Requests a sync of all writes so far, if its storage writes them to a disk later."""
    _then: Callable[[], None] = lambda: None
    _requests: int = 0
    _is_pending: bool = False
    _again_s: float = inf

    def copied(self, then: Callable[[], None]) -> None:
        """Bring the records that are here now to the disk, and call `then` after that."""
        self._then = then
        if (request := self.save or self.sync) is None:
            self._then()
        else:
            self.own.is_unsaved = True
            self._requests, self._is_pending, self._again_s = self._requests + 1, True, inf
            request(partial(self._saved, self._requests))

    def tick(self, *, has_unstored: bool) -> None:
        """Update the report, and try again when that is due. `has_unstored` is as in `Store`."""
        self.own.is_unsaved = self._is_pending or has_unstored
        if self.turn.mono_s >= self._again_s:
            self.copied(self._then)

    def _saved(self, request: int, failure: str | None) -> None:
        if request == self._requests and failure is None:
            self._is_pending = False
            self._then()
        elif request == self._requests:
            self._again_s = self.turn.mono_s + _AGAIN_S
