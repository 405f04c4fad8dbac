"""Bound the replies that all clients of a node together have not read.

One client may leave much unread before its commands wait. While a few do that, each may leave only little,
which hardly slows one that reads. That still grows with their number, so at last the node closes the
connections that have been behind for the longest.
"""

from collections.abc import Callable
from typing import Protocol

from attrs import define, field

CROWDED_BYTES = 1 << 20
"""What a client may leave unread while the node is crowded."""
_SHARE = 4
"""The node is crowded while all clients but one have more unread than this part of what one may have."""
_MANY = 64
"""With more clients that are behind, it is not worth finding that one."""


class Output(Protocol):
    """The sending side of a client's connection."""

    def limit_output(self, most: int) -> None:
        """Run no commands while more bytes are unsent."""

    def abort(self, reason: str) -> None:
        """Close it, and drop its output."""


@define(eq=False)
class Unread:
    """The clients whose sockets take no more."""

    each_max: int
    """`limits.client_output`."""
    all_max: Callable[[], int]
    """For all but the largest, since one reply may have any size."""
    on_limit: Callable[[int], None]
    """Called when `limit` changes."""
    on_abort: Callable[[], None]
    limit: int = field(init=False)
    """What each client may leave unread now."""
    _sizes: dict[Output, int] = field(factory=dict, init=False)
    """In the order in which they have fallen behind."""
    _total: int = field(default=0, init=False)

    def __attrs_post_init__(self) -> None:
        self.limit = self.each_max

    def note(self, output: Output, size: int) -> None:
        """Note how many bytes wait for a client; 0 if it has caught up or left."""
        self._total += size - self._sizes.get(output, 0)
        if size:
            self._sizes[output] = size
        else:
            self._sizes.pop(output, None)
        self._set_limit()
        all_max = self.all_max()
        while size and self._total > all_max and self._total - max(self._sizes.values()) > all_max:
            oldest = next(iter(self._sizes))
            self._total -= self._sizes.pop(oldest)
            self.on_abort()
            oldest.abort("the clients of the node have too many unread replies")

    def _set_limit(self) -> None:
        largest = max(self._sizes.values(), default=0) if len(self._sizes) <= _MANY else 0
        is_crowded = self._total - largest > self.each_max // _SHARE
        limit = min(CROWDED_BYTES, self.each_max) if is_crowded else self.each_max
        if limit != self.limit:
            self.limit = limit
            self.on_limit(limit)
            # They must learn now that their commands wait. A higher limit can wait until they send.
            for output in list(self._sizes) if is_crowded else ():
                output.limit_output(limit)
