"""Answer a forwarded write only when this node's own copy has it.

The primary's reply and its effect use different connections. Without this, a client could get OK and then
read an older value from the node that it is connected to. A node without a copy cannot know when a replica
has the write, so it sends its reads to the primary for a moment.
"""

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

PATIENCE_S = 0.1
"""How long a reply waits at most. A later effect comes as a hint or by a sync."""
AT_PRIMARY_S = 0.5
"""How long reads go to the primary after a write: longer than it holds a batch back."""
Source = tuple[int, int]
"""The primary's node id and the number of the replica set. Effects from one source arrive in order."""


@define(eq=False)
class ReadYourWrites:
    """The newest effect from each primary, and the replies that wait for more."""

    _seen: dict[Source, int] = field(factory=dict)
    _waiting: dict[Source, deque[tuple[int, float, Callable[[], None]]]] = field(factory=dict)
    """The clock, the monotonic time at which waiting ends, and what to call then."""
    _at_primary: dict[ReplicaSet, float] = field(factory=dict)
    """Until when the reads of a replica set go to its primary."""

    def read_at_primary(self, replica_set: ReplicaSet, now_s: float) -> None:
        """Send the next reads of a replica set without a copy here to its primary, which has just written."""
        self._at_primary[replica_set] = now_s + AT_PRIMARY_S
        replica_set.is_read_at_primary = True

    def note(self, source: Source, clock: int) -> None:
        """Note that the effects up to `clock` were merged."""
        # Batches that are sent again come with older clocks.
        self._seen[source] = max(clock, self._seen.get(source, 0))
        waiting = self._waiting.get(source)
        while waiting and waiting[0][0] <= clock:
            waiting.popleft()[2]()

    def when_here(self, source: Source, clock: int, now_s: float, act: Callable[[], None]) -> None:
        """Call `act` when the effects up to `clock` are here, or immediately if they are."""
        if self._seen.get(source, 0) >= clock:
            act()
        else:
            self._waiting.setdefault(source, deque()).append((clock, now_s + PATIENCE_S, act))

    @property
    def is_awaited(self) -> bool:
        """Whether any reply waits."""
        return any(self._waiting.values())

    def forget(self) -> None:
        """Release all replies: the numbers of replica sets have changed."""
        waiting, self._waiting = self._waiting, {}
        self._seen.clear()
        for queue in waiting.values():
            for _, _, act in queue:
                act()

    def expire(self, now_s: float) -> None:
        """Release the replies that have waited long enough, and let reads go to the nearest replica again."""
        for replica_set in [
            replica_set for replica_set, until_s in self._at_primary.items() if until_s <= now_s
        ]:
            del self._at_primary[replica_set]
            replica_set.is_read_at_primary = False
        for waiting in self._waiting.values():
            while waiting and waiting[0][1] <= now_s:
                waiting.popleft()[2]()
