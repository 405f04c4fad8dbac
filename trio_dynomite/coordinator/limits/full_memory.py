"""Decide when a node whose keys exceed `maxmemory` lets other replicas be primary.

Replicas with equal limits become full together, and another primary would refuse the same writes. So nodes
report that they are above their limits, and one gives way only to replicas that stay below theirs. It still
stores their writes, as a replica of Redis does.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.coordinator.limits.eviction import Eviction
    from trio_dynomite.coordinator.routing.routes import Route

_ABOVE_LIMIT = int(Ability.ABOVE_LIMIT)
_HEARTBEATS = 3
"""After that many, replicas that became full together with this node have said so."""


@define(eq=False)
class FullMemory:
    """Watches the memory of one node's keys."""

    roster: Roster
    eviction: Eviction
    handicap: int = 0
    """The flag with which this node gives way until it has room; else 0."""
    _due_s: float = inf

    @property
    def is_busy(self) -> bool:
        """Whether there is something to report or to decide."""
        was_above = bool(self.roster.own.abilities & _ABOVE_LIMIT)
        return self._due_s < inf or was_above != self._is_above_limit

    @property
    def _is_above_limit(self) -> bool:
        eviction = self.eviction
        return 0 < eviction.limit < eviction.used and not eviction.policy.startswith("allkeys")

    def tick(self) -> None:
        """Compare this node with the other replicas."""
        own, now_s = self.roster.own, self.roster.turn.mono_s
        own.abilities = own.abilities & ~_ABOVE_LIMIT | _ABOVE_LIMIT * self._is_above_limit
        if not self.eviction.refuses_writes:
            self.handicap, self._due_s = 0, inf
        elif self.handicap or not any(map(_has_room_elsewhere, self.eviction.table.routes)):
            self._due_s = inf
        elif now_s >= self._due_s:
            self.handicap = int(Ability.LOW_MEMORY)
        else:
            self._due_s = min(self._due_s, now_s + _HEARTBEATS * self.roster.settings.heartbeat_s)


def _has_room_elsewhere(route: Route) -> bool:
    """Whether this node is primary, and half of the replicas have room. The limits of a majority hold."""
    able = [peer for peer in route.copies if peer.is_serving and not peer.handicap]
    with_room = sum([not peer.abilities & _ABOVE_LIMIT for peer in able])
    return route.is_primary and 2 * with_room >= len(route.order)
