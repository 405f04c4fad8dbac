"""Keep the requests of a connection from the moment they are parsed until they run. Pure.

Requests enter only at the end, and leave only at the head. Whoever has taken some and cannot run them all
says how many are left, and hands over no requests. So none can be replaced, repeated or moved.
"""

from collections.abc import Callable, Iterator
from typing import Any

from attrs import define, field

Condition = Callable[[], object]


@define(eq=False)
class Backlog:
    """The requests that wait, in their order. Each protocol has its own type for them."""

    size: int = field(default=0, init=False)
    """The bytes that have come since they were put off."""
    is_put_off: bool = field(default=False, init=False)
    """Whether none may run before `resume`. That also applies to those that are yet to come."""
    _waits_for: Condition | None = field(default=None, init=False)
    _requests: list[Any] = field(factory=list, init=False)
    _taken: int = field(default=0, init=False)
    """So many at the head are those of the last `take`."""

    def __len__(self) -> int:
        return len(self._requests) - self._taken

    def __iter__(self) -> Iterator[Any]:
        return iter(self._requests[self._taken :])

    def add(self, requests: list[Any], size: int) -> None:
        """Append the requests that were parsed from so many bytes."""
        self._requests += requests
        if self.is_put_off:
            self.size += size

    def take(self, most: int | None) -> list[Any]:
        """Return the next requests to run, unless they are put off. Those of the last call have then run."""
        if self.is_put_off:
            return []
        del self._requests[: self._taken]
        taken = self._requests[:most]
        self._taken = len(taken)
        return taken

    def put_off(self, left: int, waits_for: Condition | None) -> None:
        """Let the last `left` of the taken requests, and all later ones, wait while `waits_for` is true."""
        assert 0 <= left <= self._taken, "only what was taken can be left"
        self._taken -= left
        self.is_put_off, self._waits_for = True, waits_for

    def resume(self) -> bool:
        """End the wait, if there is one and its reason has passed. Return whether it has ended."""
        if not self.is_put_off or (self._waits_for is not None and self._waits_for()):
            return False
        self.is_put_off, self._waits_for, self.size = False, None, 0
        return True

    def drop(self) -> None:
        """Forget all requests, since their connection ends."""
        self._requests, self._taken, self._waits_for = [], 0, None
