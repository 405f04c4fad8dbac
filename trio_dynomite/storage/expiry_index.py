"""Remember which keys expire, and when to check them.

Times are rounded to a tenth of a second, and each key is listed once, at its earliest. The check then finds
the next time. So a key whose expiry time changes often does not fill the calendar.
"""

import heapq
from collections.abc import Iterator, Set
from math import inf
from typing import Protocol

from attrs import define, field

_MOMENT_MS = 100
"""The precision of the calendar."""
_SET_BYTES_A_KEY = 256
"""A set with more has lost at least half of its keys."""


class Calendar(Protocol):
    """Lists the keys to check, by time."""

    def __len__(self) -> int: ...

    @property
    def next_ms(self) -> float:
        """The earliest time at which a key is due."""

    def plan(self, key: bytes, expires_ms: int) -> None:
        """Check `key` at this time."""

    def discard(self, key: bytes) -> None:
        """Do not check `key`, whose record is removed."""

    def take(self, now_ms: int, limit: int) -> Iterator[bytes]:
        """Remove and return up to `limit` keys that are due."""

    def has(self, key: bytes, slot: int, expires_ms: int) -> bool:
        """Whether `key`, of that slot, will be checked by `expires_ms`."""

    def all_keys(self) -> Set[bytes]:
        """Return all keys in the calendar."""


@define(eq=False)
class ExpiryIndex:
    """The calendar of a store in memory. Its size follows its keys: a cache evicts most long before their
    time."""

    due: dict[int, set[bytes]] = field(factory=dict)
    """The keys to check at each moment."""
    planned: dict[bytes, int] = field(factory=dict)
    """The moment at which each key is listed."""
    _next: int = 0
    _order: list[int] = field(factory=list)
    """The moments of `due`, as a heap. Behind the first, there may be former ones, too."""

    def plan(self, key: bytes, expires_ms: int) -> None:
        """Check `key` at this time, unless it is listed earlier: that check finds the new time."""
        moment = max(expires_ms // _MOMENT_MS + 1, self._next)
        planned = self.planned.get(key)
        if planned is not None:
            if planned <= moment:
                return
            self.discard(key)
        self.planned[key] = moment
        keys = self.due.get(moment)
        if keys is None:
            keys = self.due[moment] = set()
            heapq.heappush(self._order, moment)
        keys.add(key)

    def discard(self, key: bytes) -> None:
        """Do not check `key`."""
        planned = self.planned.pop(key, None)
        if planned is None:
            return
        due, keys = self.due, self.due[planned]
        keys.discard(key)
        if keys:
            if keys.__sizeof__() > _SET_BYTES_A_KEY * len(keys):
                due[planned] = set(keys)  # a set never shrinks
            return
        del due[planned]
        if len(self._order) > 2 * len(due):
            self._order = list(due)
            heapq.heapify(self._order)
        while self._order and self._order[0] not in due:
            heapq.heappop(self._order)

    @property
    def next_ms(self) -> float:
        """The earliest time at which a key is due."""
        return self._order[0] * _MOMENT_MS if self._order else inf

    def take(self, now_ms: int, limit: int) -> Iterator[bytes]:
        """Remove and return up to `limit` keys that are due."""
        now = now_ms // _MOMENT_MS
        self._next = now + 1
        while limit and self._order and self._order[0] <= now:
            limit -= 1
            key = self.due[self._order[0]].pop()
            self.discard(key)
            yield key

    def __len__(self) -> int:
        return len(self.planned)

    def has(self, key: bytes, slot: int, expires_ms: int) -> bool:
        """Whether `key`, of that slot, will be checked by `expires_ms`."""
        moment = self.planned.get(key)
        return moment is not None and key in self.due.get(moment, ())

    def all_keys(self) -> Set[bytes]:
        """Return all keys in the calendar."""
        return self.planned.keys()


@define(eq=False)
class NoExpiryIndex(ExpiryIndex):
    """The calendar of a store that does not expire keys itself."""

    def plan(self, key: bytes, expires_ms: int) -> None:
        """Ignore the key."""
