"""Decide when a node that has reached `maxmemory` lets other replicas be primary.

Replicas with equal limits become full together, and another primary would refuse the same writes. So nodes
report that they are near their limits, and one steps down only if a replica is not. It still stores that
one's writes, as a replica of Redis does. It returns when it is not near its limit either: just below, it
would refuse the next write again.
"""

from math import inf
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.protocol.frames import Condition

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.limits.eviction import Eviction

FULL_RATIO = 0.9
"""Memory is nearly full from this part of its limit on."""
_NEAR_LIMIT = int(Condition.NEAR_LIMIT)
_HEARTBEATS = 3
"""After that many, replicas that became full together with this node have said so."""


@define(eq=False)
class FullMemory:
    """Watches the memory of one node's keys."""

    roster: Roster
    eviction: Eviction
    handicap: int = 0
    """The flag with which this node steps down; else 0."""
    _due_s: float = inf

    @property
    def is_busy(self) -> bool:
        """Whether there is something to report or to decide."""
        return self._due_s < inf or self.roster.own.is_near_limit != self._is_near_limit

    @property
    def is_nearly_full(self) -> bool:
        """Whether the keys take most of `limits.max_memory`."""
        return 0 < FULL_RATIO * self.eviction.limit <= self.eviction.used

    @property
    def _is_near_limit(self) -> bool:
        return self.is_nearly_full and not self.eviction.policy.startswith("allkeys")

    def tick(self) -> None:
        """Compare this node with the other replicas."""
        own, eviction, now_s = self.roster.own, self.eviction, self.roster.turn.mono_s
        own.is_near_limit = is_near = self._is_near_limit
        has_successor = is_near and self._has_successor()
        if eviction.refuses_writes:
            eviction.was_full = True
        elif not is_near or (eviction.share and not has_successor):
            eviction.was_full = False
        if not eviction.was_full:
            self.handicap, self._due_s = 0, inf
        elif self.handicap or not has_successor:
            self._due_s = inf
        elif now_s >= self._due_s:
            self.handicap = int(Condition.LOW_MEMORY)
        else:
            self._due_s = min(self._due_s, now_s + _HEARTBEATS * self.roster.settings.heartbeat_s)

    def _has_successor(self) -> bool:
        """Whether a replica with room could take over keys of this primary."""
        peers = [peer for one in self.eviction.table.replica_sets if one.is_primary for peer in one.copies]
        return any(
            [
                one.is_serving and not (one.reported.handicap or one.reported.flags & _NEAR_LIMIT)
                for one in peers
            ]
        )
