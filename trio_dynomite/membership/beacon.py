"""The beacon decides when a node whose turn does not end tells its peers that it is busy.

It is driven from outside the turns: by a thread (`network/beacon.py`), or by the simulator. So it shares only
a few numbers with the node. `native/beacon.pyx` has the same rule.
"""

from math import inf

from attrs import define

WORKING_SHARE = 0.02
"""A process that uses less of the time waits for something, such as a disk that has stalled."""


@define(eq=False)
class Beacon:
    """That of one node."""

    look_s: float
    """The time between two looks."""
    late_s: float
    """A node without a tick for this long is in a long turn."""
    most: int
    """How often it may speak during one turn."""
    ticked_s: float = inf
    """When the last turn with a tick began."""
    said_s: float = -inf
    """When it last spoke."""
    patience_s: float = 0.0
    """For how long after the last work it still speaks."""
    _worked_s: float = -inf

    def speaks(self, now_s: float, used_s: float) -> bool:
        """Whether to tell the peers now. The node has used `used_s` of CPU time since the last look."""
        if used_s >= WORKING_SHARE * self.look_s:
            self._worked_s = now_s
        if now_s - self.ticked_s > self.late_s and now_s - self._worked_s <= self.patience_s:
            self.said_s = now_s
            return True
        return False
