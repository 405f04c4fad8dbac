"""The calendar of a store on a server. Memory has a limited number of keys, and the server has the others.

Of those, memory has only the earliest time. When that has come, some keys that are due are read, and removed
there. Each session makes the calendar anew from the heads. So it need not be written together with the
records, and it is right after an older version has used the server.

A key stays in memory, above the limit, if the server has no room for it.
"""

from collections.abc import Callable, Iterator, Set
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.storage.expiry_index import ExpiryIndex
from trio_dynomite.storage.remote.driver import ListingDriver

if TYPE_CHECKING:
    from trio_dynomite.storage.redis.room import Room

_KEYS_A_REQUEST = 1000
_SLICES_AHEAD = 4
"""Reading due keys takes two round trips, and checking a slice of them may take one."""
_PAUSE_MS = 1000
"""After a server has refused to remove keys, which would be read again and again."""


@define(eq=False)
class ServerCalendar:
    """Implements `expiry_index.Calendar`."""

    driver: ListingDriver
    ask: Callable[..., None]
    """As `RemoteStore.ask`."""
    room: Room | None
    keys_max: int
    """How many keys memory has."""
    _here: ExpiryIndex = field(factory=ExpiryIndex)
    _unsent: dict[bytes, int] = field(factory=dict)
    _dropped: list[bytes] = field(factory=list)
    """Keys to remove on the server, before it gets the unsent ones."""
    _count: int = 0
    """The number of keys on the server, if the requests on their way do what is expected. Expiry takes its
    pace from the size, which must not jump with the replies."""
    _first_ms: float = inf
    """No key is due there before this time, unless it is being read."""
    _is_reading: bool = False
    _paused_until_ms: int = 0
    _due: list[bytes] = field(factory=list)
    """The keys that were read, the earliest last."""

    def begin(self) -> None:
        """Delete the calendar of the last session. If that is refused, its keys are checked needlessly."""
        self.ask(self.driver.clear_calendar(), self.driver.done, _ignore, _ignore)

    def __len__(self) -> int:
        return len(self._here) + len(self._unsent) + len(self._due) + max(0, self._count)

    @property
    def next_ms(self) -> float:
        """The earliest time at which a key may be due."""
        return 0 if self._due or self._is_reading else min(self._here.next_ms, self._read_ms)

    @property
    def _read_ms(self) -> float:
        return max(self._first_ms, self._paused_until_ms)

    def plan(self, key: bytes, expires_ms: int) -> None:
        """Check `key` at this time, unless it is listed earlier: that check finds the new time."""
        planned, room = self._here.planned, self.room
        if len(planned) < self.keys_max or key in planned or (room is not None and not room.claim(key)):
            self._here.plan(key, expires_ms)
        elif expires_ms < self._unsent.get(key, inf):
            self._unsent[key], self._first_ms = expires_ms, min(self._first_ms, expires_ms)

    def discard(self, key: bytes) -> None:
        """Do not check `key`."""
        self._here.discard(key)
        if self._first_ms < inf or self._is_reading:
            self._unsent.pop(key, None)
            self._dropped.append(key)

    def send(self) -> None:
        """Send the changes since the last call."""
        if self._dropped:
            self._remove(self._dropped, _ignore, are_there=False)
            self._dropped = []
        if self._unsent:
            unsent, self._unsent = [*self._unsent.items()], {}
            for at in range(0, len(unsent), _KEYS_A_REQUEST):
                times = dict(unsent[at : at + _KEYS_A_REQUEST])
                self._change(self.driver.plan(times), 1, len(times), partial(self._keep, times))

    def _change(self, request: bytes, sign: int, expected: int, refused: Callable[[str], None]) -> None:
        """Send a request that adds keys (1) or removes them (-1)."""

        def changed(count: int) -> None:
            self._count += sign * (count - expected)

        def not_changed(why: str) -> None:
            changed(0)
            refused(why)

        self._count += sign * expected
        self.ask(request, self.driver.changed, changed, not_changed)

    def _keep(self, times: dict[bytes, int], why: str) -> None:
        for key, at_ms in times.items():
            self._here.plan(key, at_ms)

    def _remove(self, keys: list[bytes], refused: Callable[[str], None], *, are_there: bool) -> None:
        for at in range(0, len(keys), _KEYS_A_REQUEST):
            some = keys[at : at + _KEYS_A_REQUEST]
            self._change(self.driver.unplan(some), -1, len(some) if are_there else 0, refused)

    def take(self, now_ms: int, limit: int) -> Iterator[bytes]:
        """Remove and return up to `limit` keys that are due. Those on the server come in a later call."""
        keys, due = [*self._here.take(now_ms, limit)], self._due
        keys += [due.pop() for _ in range(min(len(due), limit - len(keys)))]
        ahead = _SLICES_AHEAD * limit
        if self._read_ms <= now_ms and len(due) < ahead and not self._is_reading:
            self.send()
            self._is_reading, self._first_ms = True, inf
            self.ask(self.driver.earliest(ahead, now_ms), self.driver.times_in, partial(self._read, now_ms))
        return iter(keys)

    def _read(self, now_ms: int, times: dict[bytes, int]) -> None:
        """Take keys that are due. If one was planned again meanwhile, its check finds that time."""

        def pause(why: str) -> None:
            self._paused_until_ms = now_ms + _PAUSE_MS

        self._due[:0] = reversed(times)
        self._remove([*times], pause, are_there=True)
        self.ask(self.driver.earliest(1, None), self.driver.times_in, self._read_first)

    def _read_first(self, times: dict[bytes, int]) -> None:
        self._is_reading, self._first_ms = False, min([self._first_ms, *times.values()])

    def has(self, key: bytes, slot: int, expires_ms: int) -> bool:
        """Whether `key` will be checked by `expires_ms`, as far as memory tells."""
        may_be_there = self._is_reading or self._first_ms <= expires_ms
        return may_be_there or key in self._due or self._here.has(key, slot, expires_ms)

    def all_keys(self) -> Set[bytes]:
        """Return the keys in memory."""
        return {*self._here.all_keys(), *self._unsent, *self._due}


def _ignore(outcome: object) -> None:
    pass
