"""Requests that a client has sent together are answered together, until one of their groups comes back.

Then each gets a place of its own in the client's queue. So the first replies can leave while later requests
wait for room (`requests/postponed.py`).
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial

from attrs import define, field

from trio_dynomite.cluster.replication.batch import Waiter
from trio_dynomite.coordinator.forwarding.parts import Part, Replies
from trio_dynomite.coordinator.requests.request import ReplyTo

Divided = tuple[bool, bytes, bytes]
"""A request of the native core: whether it writes, its parts, and for several how to join their replies."""


@define(eq=False)
class Apart:
    """Who gets each reply of each part."""

    _waiters: defaultdict[int, list[Waiter]] = field(factory=lambda: defaultdict(list), init=False)

    def add(self, place: Waiter, part: int) -> None:
        """Add the client's next request."""
        self._waiters[part].append(place)

    def add_split(self, place: Waiter, parts: Sequence[int], join: Callable[[Replies], bytes]) -> None:
        """The same for one that has a piece in each of these parts."""
        pieces = Part(_Split(place, join), 0, replies=[b""] * len(parts), missing=len(parts))
        for at, part in enumerate(parts):
            self.add(ReplyTo(partial(pieces.have, at)), part)

    def take(self, part: int) -> list[Waiter]:
        """Return who gets each reply of a part, once."""
        return self._waiters.pop(part)

    def have(self, at: int, replies: Replies) -> None:
        """Pass on the replies of a part."""
        for waiter, reply in zip(self.take(at), replies, strict=True):
            waiter.done(reply)


@define(eq=False)
class _Split:
    """A request in pieces."""

    place: Waiter
    join: Callable[[Replies], bytes]

    def have(self, at: int, replies: Replies) -> None:
        """Answer it: all pieces have their replies."""
        self.place.done(self.join(replies))
