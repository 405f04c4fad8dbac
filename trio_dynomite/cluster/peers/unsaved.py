"""A node with snapshots writes one after it has copied slots that it lacked.

Until then, it reports `Ability.UNSAVED`, and former owners keep these slots (`repair/handoff.py`). Otherwise,
their next snapshot would replace the only file with the keys. Another node reports that while its disk or
server has refused writes.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.own_state import OwnState
    from trio_dynomite.storage.saving import OnSaved
    from trio_dynomite.turn import Turn

_UNSAVED = int(Ability.UNSAVED)
_AGAIN_S = 10.0
"""After a snapshot that has failed."""


@define(eq=False)
class Unsaved:
    """The copies of one node that are in no snapshot."""

    own: OwnState
    turn: Turn
    save: Callable[[OnSaved], None] | None = None
    """Requests a snapshot, if this node makes any."""
    _requests: int = 0
    _again_s: float = inf

    def copied(self) -> None:
        """Request a snapshot with the records that are here now."""
        if self.save is not None:
            self.own.abilities |= _UNSAVED
            self._requests, self._again_s = self._requests + 1, inf
            self.save(partial(self._saved, self._requests))

    def tick(self, *, has_unstored: bool) -> None:
        """Try again when that is due. `has_unstored` is as in `Store`."""
        if self.save is None:
            self.own.abilities = self.own.abilities & ~_UNSAVED | (_UNSAVED if has_unstored else 0)
        elif self.turn.mono_s >= self._again_s:
            self.copied()

    def _saved(self, request: int, failure: str | None) -> None:
        if request == self._requests and failure is None:
            self.own.abilities &= ~_UNSAVED
        elif request == self._requests:
            self._again_s = self.turn.mono_s + _AGAIN_S
