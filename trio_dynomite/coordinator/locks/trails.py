"""Trails: the writes to a large value since its unlock, while the transaction coordinator keeps its copy.

The next lock then sends these effects instead of the value. So a long queue that both single commands and
transactions write is sent once. A trail may miss a change, such as one of another datacenter: the transaction
coordinator compares digests, and asks for the whole value if they differ.

All replicas get a whole list or stream twice if a transaction on locked keys makes its first change since a
failover, while the ring changes or a replica is away.
"""

from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.coordinator.locks.copies import KEPT_S
from trio_dynomite.coordinator.locks.messages import bodies_of
from trio_dynomite.data.digests import mixed
from trio_dynomite.data.effect import FIELDS, Flat

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster

_TRAIL_BYTES = 1 << 20
"""A trail ends at this size. Until then, the commands on its key do not run in the native core."""
_NODE_BYTES = 8 << 20
"""The most for all trails, which `maxmemory` does not count."""


@define(eq=False)
class Trail:
    """The changes of one key."""

    digest: int
    """That of the version on which they build."""
    since_s: float
    bodies: list[bytes] = field(factory=list)
    size: int = 0


@define(eq=False)
class Trails:
    """The trails of one participant."""

    roster: Roster
    of_key: dict[bytes, Trail] = field(factory=dict)
    """The oldest first."""
    _size: int = 0

    def begin(self, key: bytes) -> None:
        """Follow a key from now on."""
        store = self.roster.store
        self.end(key)
        self.of_key[key] = Trail(mixed(store.digest_here(store.slot_of(key), key)), self.roster.turn.mono_s)
        store.watched.mark((key,))

    def end(self, key: bytes) -> Trail | None:
        """Stop following a key, and return its trail."""
        trail = self.of_key.pop(key, None)
        if trail is not None:
            self._size -= trail.size
            self.roster.store.watched.unmark((key,))
        return trail

    def add(self, effects: Flat) -> None:
        """Note the effects of a command."""
        for at in range(0, len(effects), FIELDS):
            if (trail := self.of_key.get(key := effects[at + 2])) is not None:
                trail.bodies += bodies_of([(self.roster.node.id, effects[at : at + FIELDS])])
                trail.size += len(trail.bodies[-1])
                self._size += len(trail.bodies[-1])
                if trail.size > _TRAIL_BYTES:
                    self.end(key)
        while self._size > _NODE_BYTES:
            self.end(next(iter(self.of_key)))

    def tick(self) -> None:
        """End the trails that are too old."""
        oldest_s = self.roster.turn.mono_s - KEPT_S
        for key in [key for key, trail in self.of_key.items() if trail.since_s < oldest_s]:
            self.end(key)
