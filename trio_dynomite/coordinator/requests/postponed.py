"""Keep a client's pipeline from filling the nodes. Only the serving node knows what a request costs.

So a node that has many replies and effects under way for a peer **returns** its further requests without
running them (`forwarding/serving.py`). They are then **postponed**: they have no deadline, and are sent again
when their client has room for the replies. The first one that is sent again waits at that node for a while.

Writes, and the reads behind them, stay in their lane, which keeps their order. Other reads are in no lane.
Those of one key must still run in order. So the later reads on that replica set are postponed, too, even if
they have come back with a reply. A read is returned at once only if it is sent **ahead**, while an earlier
read of its client is still with another node.

Each returned read has cost the time of two nodes. So a client has a **window** of reads that may be under
way. It grows by one with each reply, and shrinks by one with each return.

A push that was postponed no longer fails together with the writes before it (`announcements.py`). So it is
refused if any write of its client has failed meanwhile.
"""

from bisect import insort
from collections.abc import Callable, Collection
from math import inf
from typing import TYPE_CHECKING, Protocol

from attrs import define, field

from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

UNWANTED = error("ERR the client has left")
"""Ends a postponed read without running it."""
HELD_BYTES = 16 << 20
"""With more replies that wait behind a missing one, a client's next commands wait, too."""
_LIGHT_BYTES = 1 << 10
"""Less is not counted: the number of a client's replies is limited, too."""
_REPEATS = 64
"""So many postponed requests of a lane are sent at a time."""
_WINDOW_FIRST, _WINDOW_LEAST, _WINDOW_MOST = 64, 2, 2_000


class Read(Protocol):
    """A postponed read."""

    order: int
    """Its place in its client's order."""
    replica_set: ReplicaSet
    waiter: Waiter

    def start_again(self, *, is_wanted: bool) -> None:
        """Submit it again. If its reply is not wanted, it ends without running."""


class PostponedLane(Protocol):
    """A lane with postponed requests."""

    @property
    def is_postponed(self) -> bool:
        """Whether any are left."""

    def release(self, most: int, unless: Collection[Waiter]) -> None:
        """Let the next ones go if all its others have ended, unless each is for one of these."""


@define(eq=False)
class Postponed:
    """The postponed requests of one client, and what decides whether it has room."""

    on_rest: Callable[[], None]
    """Called when some may be sent again, because the others have ended."""
    failure: bytes = b""
    """The error of the cluster with which a write has ended, since the client last had all its replies."""
    _under_way: int = 0
    """Its reads that are with other nodes, and follow no write."""
    _window: int = _WINDOW_FIRST
    _sizes: dict[Waiter, int] = field(factory=dict)
    """For places in its queue, the bytes of their replies, and of the effects that these wait for."""
    held: int = 0
    """Their sum."""
    _reads: list[Read] = field(factory=list)
    _first: dict[ReplicaSet, int] = field(factory=dict)
    """For each of their replica sets, the place of the earliest."""
    _lanes: dict[PostponedLane, None] = field(factory=dict)

    # Room

    @property
    def has_requests(self) -> bool:
        """Whether any are postponed."""
        return bool(self._reads or self._lanes)

    @property
    def holds_much(self) -> bool:
        """Whether only the request may run whose reply is next."""
        return self.held > HELD_BYTES

    @property
    def is_full(self) -> bool:
        """Whether the client's next commands must wait for replies."""
        return self.holds_much or self.has_requests or self._under_way >= self._window

    def hold(self, place: Waiter, size: int) -> None:
        """Count bytes until a place has left the client's queue."""
        if size > _LIGHT_BYTES:
            self._sizes[place] = self._sizes.get(place, 0) + size
            self.held += size

    def release(self, place: Waiter) -> None:
        """Note that a place has left the queue."""
        self.held -= self._sizes.pop(place, 0)

    def release_all(self) -> None:
        """Note that the queue is empty. Some waiters were never in it, such as the parts of a request."""
        self._sizes.clear()
        self.held = 0
        if not self._lanes:  # else its client has left
            self.failure = b""

    # Reads

    def note_sent(self) -> bool:
        """Count a read that goes to another node. Return whether it is ahead."""
        self._under_way += 1
        return self._under_way > 1

    def has_earlier(self, read: Read) -> bool:
        """Whether an earlier read on its replica set is postponed."""
        return self._first.get(read.replica_set, inf) < read.order

    def add(self, read: Read) -> None:
        """Postpone a read."""
        self._window = max(self._window - 1, _WINDOW_LEAST)
        insort(self._reads, read, key=lambda one: one.order)
        self._first[read.replica_set] = min(read.order, self._first.get(read.replica_set, read.order))

    def note_answered(self) -> None:
        """Count the reply of a read."""
        self._window = min(self._window + 1, _WINDOW_MOST)

    def came_back(self) -> None:
        """Count a read that is no longer with another node, after it was answered or added."""
        self._under_way -= 1
        if self._reads and not self._under_way:
            self.on_rest()

    # Lanes

    def add_lane(self, lane: PostponedLane) -> None:
        """Note that a lane has postponed requests."""
        self._lanes[lane] = None
        self.on_rest()

    # Sending again

    def submit(self, behind: Collection[Waiter], *, are_wanted: bool) -> None:
        """Send the first ones again.

        While it `holds_much`, `behind` has the places behind the first missing reply, and is else empty.
        `are_wanted`: the client is still there. If not, its reads end without running."""
        for lane in list(self._lanes):
            lane.release(1 if self.holds_much else _REPEATS, behind)
        self._lanes = {lane: None for lane in self._lanes if lane.is_postponed}
        if self._under_way:  # those could run before them
            return
        reads = self._reads[: self._window]
        if self.holds_much:
            firsts = [read for read in self._reads if not self.has_earlier(read)]
            reads = [read for read in firsts if read.waiter not in behind][:1]
        for read in reads:
            self._reads.remove(read)
        self._first = {read.replica_set: read.order for read in reversed(self._reads)}
        for read in reads:
            read.start_again(is_wanted=are_wanted)
