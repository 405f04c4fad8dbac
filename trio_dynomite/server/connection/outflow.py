"""Let the clients of a node take turns to get long replies. Pure.

Each client makes only about a megabyte at a time, but thousands may ask at once. So the node counts what its
clients have made until that is sent. While it is much, the node is **crowded**, and their next requests wait
in their order. Light ones have a room of their own. A reply counts only for a limited time, so a client that
reads slowly, or stops, cannot keep the others waiting.
"""

from collections.abc import Callable, Iterator
from heapq import nsmallest
from itertools import count
from typing import NamedTuple, Protocol

from attrs import define, field

from trio_dynomite.turn import Turn

ROOM_BYTES = 32 << 20
"""For the replies of light requests, and again for the others. Each is copied a few times."""
COUNTS_S = 0.5
_CALLED = 32
"""So many waiting clients try again in a turn."""


class Receiver(Protocol):
    """A client's connection."""

    @property
    def has_sent_all(self) -> bool:
        """Whether its socket has taken the replies to all its requests that have begun."""


class Core(Protocol):
    """The native core, which asks `admits` only if it must."""

    is_crowded: bool
    takes_light: bool


class _Made(NamedTuple):
    size: int
    at_s: float
    is_light: bool


@define(eq=False)
class Outflow:
    """The long replies that are not sent yet, and the clients that wait for them."""

    turn: Turn
    core: Core | None = None
    is_crowded: bool = False
    _made: dict[Receiver, _Made] = field(factory=dict)
    _light_bytes: int = 0
    _other_bytes: int = 0
    _waiting: dict[Receiver, tuple[int, Callable[[], None]]] = field(factory=dict)
    """Each with its place in the order, and what lets it go on."""
    _called: dict[Receiver, int] = field(factory=dict)
    """The places of those that may try again. They may have to wait for a disk first."""
    _admitted: set[Receiver] = field(factory=set)
    """Those of them that have got room in this turn."""
    _places: Iterator[int] = field(factory=count)

    def note(self, receiver: Receiver, size: int) -> None:
        """Count the replies that a client has just made, or is about to."""
        self._release(receiver)
        is_light = self.is_crowded and receiver not in self._admitted
        made = self._made[receiver] = _Made(min(size, ROOM_BYTES // 2), self.turn.mono_s, is_light)
        self._add(made, 1)
        if not self.is_crowded and self._other_bytes > ROOM_BYTES:
            self._release_sent()
        self._decide(is_crowded=self.is_crowded or self._other_bytes > ROOM_BYTES)

    def admits(self, receiver: Receiver, is_light: Callable[[], bool], go_on: Callable[[], None]) -> bool:
        """Whether a client of a crowded node may run its next request. If not, `go_on` is called later."""
        if receiver in self._admitted:
            return True
        if receiver in self._called and self._other_bytes <= ROOM_BYTES:
            del self._called[receiver]
            self._admitted.add(receiver)
            return True
        if self._light_bytes <= ROOM_BYTES and is_light():
            return True
        place = self._called.pop(receiver) if receiver in self._called else next(self._places)
        self._waiting[receiver] = place, go_on
        return False

    def holds(self, receiver: Receiver) -> bool:
        """Whether a client waits."""
        return receiver in self._waiting

    def go_on(self) -> None:
        """Let the next clients try again if there is room. Called after each turn of a crowded node."""
        self._admitted.clear()
        self._release_sent()
        self._decide(is_crowded=bool(self._waiting) or self._other_bytes > ROOM_BYTES)
        if self._other_bytes <= ROOM_BYTES:
            for receiver in nsmallest(_CALLED, self._waiting, key=lambda one: self._waiting[one][0]):
                self._called[receiver], go_on = self._waiting.pop(receiver)
                self.turn.soon(go_on)

    def forget(self, receiver: Receiver) -> None:
        """Note that a connection has ended."""
        self._release(receiver)
        self._waiting.pop(receiver, None)
        self._called.pop(receiver, None)

    def _decide(self, *, is_crowded: bool) -> None:
        self.is_crowded = is_crowded
        if self.core is not None:
            self.core.is_crowded, self.core.takes_light = is_crowded, self._light_bytes <= ROOM_BYTES

    def _release_sent(self) -> None:
        oldest_s = self.turn.mono_s - COUNTS_S
        for receiver, made in list(self._made.items()):
            if made.at_s < oldest_s or receiver.has_sent_all:
                self._release(receiver)

    def _release(self, receiver: Receiver) -> None:
        if (made := self._made.pop(receiver, None)) is not None:
            self._add(made, -1)

    def _add(self, made: _Made, sign: int) -> None:
        if made.is_light:
            self._light_bytes += sign * made.size
        else:
            self._other_bytes += sign * made.size
