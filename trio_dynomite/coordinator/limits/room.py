"""Limit the memory of the answers that grow over many turns, as those of KEYS and of searches do.

A short request can gather many megabytes. While the running ones hold too many, only the oldest goes on.
While too many may be unsent, none does.
"""

from collections.abc import Callable, Sequence

from attrs import define, field

_BYTES_MAX = 16 << 20
_WORD_BYTES = 8


def bytes_in(words: Sequence[bytes | None]) -> int:
    """Return about the size of these words in a reply."""
    return _WORD_BYTES * len(words) + sum(map(len, filter(None, words)))


@define(eq=False)
class Room:
    """The requests of one kind on a node share one."""

    unsent: Callable[[], int]
    """Returns the bytes that the receivers of their answers have yet to take."""
    _requests: dict[object, int] = field(factory=dict)
    """The bytes of each, the oldest first."""
    _held: int = 0
    _answered: int = 0
    """The bytes of those that have ended since little was unsent."""
    _answered_s: float = 0.0

    def admits(self, request: object, now_s: float) -> bool:
        """Whether a request may gather more."""
        if self._answered and now_s > self._answered_s and self.unsent() <= _BYTES_MAX:
            self._answered = 0
        is_oldest = next(iter(self._requests), request) is request
        return self._answered <= _BYTES_MAX and (is_oldest or self._held <= _BYTES_MAX)

    def add(self, request: object, size: int) -> int:
        """Count what a request has gathered. Return all its bytes."""
        self._held += size
        total = self._requests[request] = self._requests.get(request, 0) + size
        return total

    def end(self, request: object, now_s: float) -> None:
        """Note that a request has ended. Its answer is sent at the end of this turn."""
        if size := self._requests.pop(request, 0):
            self._held -= size
            self._answered, self._answered_s = self._answered + size, now_s
