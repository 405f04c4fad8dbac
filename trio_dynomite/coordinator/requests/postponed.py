"""Keep the replies to a client's pipeline from filling the nodes: only the serving node knows their size.

A read is sent **ahead** if an earlier read of its client is still with another node. A node that has many
replies to send does not run such a read, but returns it. It is then **postponed**: it has no deadline, and
is sent again when its client has room for the reply. The first read is never ahead, so each round advances.

Reads of one key must run in order. So the later reads on that replica set are postponed, too, even if they
have come back with a reply.

Other requests that return values cannot be postponed: writes such as LPOP, reads that follow a write in its
lane or its group, and those that run in parts. Only their number is limited, by `protocol/window.py`.
"""

from bisect import insort
from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.protocol.window import NARROW, next_window

if TYPE_CHECKING:
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

HELD_BYTES = 16 << 20
"""With more replies that wait behind a missing one, a client's next commands wait, too."""
_REPEATS = 64
"""So many postponed reads are sent at a time."""


@define(eq=False)
class Postponed:
    """The postponed reads of one client, and what decides whether it has room."""

    on_answer: Callable[[], None]
    """Called when no read is with another node any more, and some are postponed."""
    is_abandoned: bool = False
    """Whether its client has left. Its later writes wait for its reads, so these end without running."""
    _under_way: int = 0
    """Its reads that are with other nodes, and follow no write."""
    _unlimited: int = 0
    """Its requests that cannot be postponed, since it last had all replies."""
    _replied: int = 0
    """Bytes of its replies since then."""
    _window: int = NARROW
    _held: int = 0
    """Bytes of its replies that wait behind a missing one."""
    _reads: list[tuple[int, ReplicaSet, Callable[[], None]]] = field(factory=list)
    """Each has its place in the client's order, and what submits it again."""
    _first: dict[ReplicaSet, int] = field(factory=dict)
    """For each of their replica sets, the place of the earliest."""

    # Room

    @property
    def is_full(self) -> bool:
        """Whether the client's next commands must wait for replies."""
        return self._held > HELD_BYTES or self._unlimited >= self._window or bool(self._reads)

    def note_unlimited(self) -> None:
        """Count a request that cannot be postponed."""
        self._unlimited += 1

    def hold(self, reply: bytes) -> None:
        """Count a reply that waits in the client's queue."""
        self._held += len(reply)

    def expect(self, size: int) -> None:
        """Count replies that are made, but wait for a comparison. They count until the queue is empty."""
        self._held += size

    def release(self, replies: bytes, *, are_all: bool) -> None:
        """Count replies that have left the queue. Messages and short replies may never have been counted."""
        self._held = max(0, self._held - len(replies))
        self._replied += len(replies)
        if are_all:
            if self._unlimited:
                self._window = next_window(self._window, self._unlimited, self._replied)
            self._held = self._unlimited = self._replied = 0

    # Reads

    @property
    def has_reads(self) -> bool:
        """Whether any are postponed."""
        return bool(self._reads)

    def note_sent(self) -> bool:
        """Count a read that goes to another node. Return whether it is ahead."""
        self._under_way += 1
        return self._under_way > 1

    def has_earlier(self, order: int, replica_set: ReplicaSet) -> bool:
        """Whether a read before this place is postponed on a replica set."""
        return self._first.get(replica_set, inf) < order

    def add(self, order: int, replica_set: ReplicaSet, submit: Callable[[], None]) -> None:
        """Postpone a read."""
        insort(self._reads, (order, replica_set, submit), key=lambda read: read[0])
        self._first[replica_set] = min(order, self._first.get(replica_set, order))

    def came_back(self) -> None:
        """Count a read that is no longer with another node, after it was answered or added."""
        self._under_way -= 1
        if self._reads and not self._under_way:
            self.on_answer()

    def submit(self, *, waits_for_write: bool) -> None:
        """Submit the first reads again, unless others are under way: those could run before them.

        Beside many held replies, only one goes, and none if these are known to wait for a write instead."""
        is_held = self._held > HELD_BYTES
        if self._under_way or (is_held and waits_for_write):
            return
        most = 1 if is_held else _REPEATS
        reads, self._reads = self._reads[:most], self._reads[most:]
        self._first = {replica_set: order for order, replica_set, _ in reversed(self._reads)}
        for _, _, submit in reads:
            submit()

    def drop(self) -> None:
        """Forget them: their client has gone."""
        self._reads, self._first, self.on_answer = [], {}, lambda: None
