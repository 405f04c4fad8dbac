"""Keep a client's requests in order while other nodes serve them. A lane has those on one replica set.

Requests that go to the same node stay in order by themselves. The order is at risk only if the destination
changes: another node becomes primary, or the ring changes. Later requests then wait until all earlier ones
have their replies. Requests that come back undone go before later ones.
"""

from bisect import insort
from collections import deque
from collections.abc import Callable, Collection
from itertools import takewhile
from math import inf
from typing import TYPE_CHECKING, Any, Protocol

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.requests.postponed import Postponed
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet


class Ordered(Protocol):
    """A request that may be under way in a lane."""

    is_ordered: bool
    """Whether later requests must follow it or wait."""


class Waiting(Ordered, Protocol):
    """A request that waits for its turn in a lane."""

    order: int
    is_waiting: bool
    tried: list[Peer]
    spec: CommandSpec
    args: list[bytes]
    waiter: Waiter

    def go(self) -> bool:
        """Run it or send it. False: it must wait."""

    def begin_anew(self) -> None:
        """Give it its whole time again: it was postponed."""


@define(eq=False, repr=False)
class Lane:
    """One client's requests on one replica set."""

    replica_set: ReplicaSet
    client: Lanes
    number: int = 0
    """Names the lane between nodes; 0: it has no number yet."""
    is_held: bool = False
    """The peer may be holding these requests, or have passed them on."""
    again: int = 0
    """How often requests came back undone. Those that were sent before the peer knew are refused, too."""
    peer: Peer | None = None
    """Where the requests under way were sent; None: they are held on this node."""
    link: Link | None = None
    """The connection on which they were sent."""
    under_way: int = 0
    """Ordered requests without a reply."""
    last_run: int = 0
    """The order of its last request that has run on another node. No earlier write may run after it."""
    waiting: deque[Waiting] = field(factory=deque)
    waits_here: tuple[Waiting, ...] = ()
    """The held requests that no later one overtakes (`Forwarder.hold`)."""
    alone_until: int | None = None
    """In a new ring: the order of its last request that may need the transaction coordinator now."""
    released: float = inf
    """Its requests behind this order are postponed (`postponed.py`)."""
    _is_broken: bool = False
    """A request under way came back undone, so all later ones will."""
    _is_going: bool = False

    @property
    def is_busy(self) -> bool:
        """Whether later requests must follow these, or wait."""
        return bool(self.under_way or self.waiting)

    def add(self, request: Waiting) -> None:
        """Let a request go when its turn comes."""
        self.put(request)
        self.go_on()

    def put(self, request: Waiting) -> None:
        """Insert a request in its place."""
        if self.waiting and self.waiting[-1].order > request.order:
            insort(self.waiting, request, key=lambda one: one.order)
        else:
            self.waiting.append(request)

    def go_on(self) -> None:
        """Send or run the waiting requests, in order, as far as possible."""
        if self._is_going or not self.waiting or (self.client.former and not self.replica_set.is_retired):
            return
        self._is_going = True
        try:
            while self.waiting and self.waiting[0].order <= self.released:
                request = self.waiting.popleft()
                if request.is_waiting and not request.go():
                    self.waiting.appendleft(request)
                    break
        finally:
            self._is_going = False
        self._look_back()

    def is_behind_one_here(self, request: Waiting) -> bool:
        """Whether an earlier request is in `waits_here`."""
        self.waits_here = tuple([one for one in self.waits_here if one.is_waiting and one is not request])
        return any([one.order < request.order for one in self.waits_here])

    def retry(self) -> None:
        """Try again, including the nodes that refused."""
        for request in self.waiting:
            request.tried.clear()
        self.go_on()

    # Postponed requests

    def postpone(self) -> None:
        """Let its requests wait until their client has room. Only a connection to this node knows that."""
        if self.client.postponed is not None:
            self.released = 0
            self.client.postponed.add_lane(self)

    def count_run(self, waiter: Waiter, made: int) -> None:
        """Count the bytes that one of its requests has made on this node. If many wait, so do the next."""
        if made and (postponed := self.client.postponed) is not None:
            postponed.hold(waiter, made)
            if self.waiting and postponed.holds_much:
                self.postpone()

    @property
    def is_postponed(self) -> bool:
        """As in `PostponedLane`."""
        return self.released < inf

    def release(self, most: int, unless: Collection[Waiter]) -> None:
        """As in `PostponedLane`.

        A new ring can merge lanes, and then any request may have the next reply. Its lanes also wait for
        those of the former ring."""
        if self.under_way or not self.waiting or self.waiting[0].order <= self.released:
            return
        if all(one.waiter in unless for one in self.waiting) and not self.replica_set.is_retired:
            return
        self.released = self.waiting[most - 1].order if len(self.waiting) > most else inf
        for request in takewhile(lambda one: one.order <= self.released, self.waiting):
            request.begin_anew()
        self.go_on()

    # Requests in flight

    def follows(self, peer: Peer | None) -> bool:
        """Whether a request to `peer` stays in order behind those under way."""
        is_same = peer is not None and peer is self.peer and peer.link is self.link
        return is_same and not self._is_broken

    def sent(self, peer: Peer | None) -> None:
        """Count a request that was sent to `peer`, or is held here."""
        self.under_way += 1
        self.peer, self.link = peer, None if peer is None else peer.link

    def note_run(self, order: int) -> None:
        """Note that a request has run on another node."""
        self.last_run = max(self.last_run, order)

    def came_back(self, request: Waiting) -> None:
        """Queue a request that came back undone."""
        if request.is_ordered:
            self._is_broken = True
            self._one_less(request)
        self.put(request)
        self.go_on()

    def left(self, request: Ordered) -> None:
        """Note that a request is no longer under way."""
        if request.is_ordered:
            self._one_less(request)
        self.go_on()
        self._look_back()

    def _look_back(self) -> None:
        """Once nothing is left of the ring that was, what was given since may go."""
        former = self.client.former
        if self in former and not self.is_busy:
            former.remove(self)
            for lane in list(self.client.values()):
                lane.go_on()
        if self.client.when_idle and not self.client.are_busy:
            acts, self.client.when_idle = self.client.when_idle, ()
            for act in acts:
                act()

    def _one_less(self, request: Ordered) -> None:
        request.is_ordered = False
        self.under_way -= 1
        if not self.under_way:
            self.again += self._is_broken
            self._is_broken = self.is_held = False
            if self.is_postponed and self.client.postponed is not None:
                self.client.postponed.on_rest()


class Lanes(dict["ReplicaSet", Lane]):
    """All lanes of one client. It has none until a request must go to another node."""

    __slots__ = (
        "count",
        "former",
        "is_of_peer",
        "is_watching",
        "joints",
        "postponed",
        "stays",
        "until_ms",
        "when_idle",
    )

    def __init__(self, *, is_of_peer: bool = False) -> None:
        self.is_of_peer = is_of_peer
        """The client is another node's, which has this one pass its requests on."""
        self.stays = False
        """That node has not allowed this: what cannot run here goes back undone."""
        self.count = 0
        """Requests so far: the order is the same on all lanes."""
        self.former: list[Lane] = []
        """Lanes of a previous ring, whose requests go first."""
        self.is_watching = False
        """Whether it watches keys (WATCH): its reads must be as current as their versions."""
        self.joints: list[Any] = []
        """Its unanswered requests that may use any key, in order (`locks/spanning.py`)."""
        self.postponed: Postponed | None = None
        """Its requests that wait for room, if it is a connection to this node."""
        self.until_ms = inf
        """Its next writes must start before this time (`Turn.steady_ms`)."""
        self.when_idle: tuple[Callable[[], None], ...] = ()
        """Called when no request is with another node any more."""

    def of(self, replica_set: ReplicaSet) -> Lane:
        """Return the lane of `replica_set`."""
        lane = self.get(replica_set)
        if lane is None:
            for old in [old for old in self.values() if old.replica_set.is_retired]:
                del self[old.replica_set]
                if old.is_busy:
                    self.former.append(old)
            lane = self[replica_set] = Lane(replica_set, self)
        return lane

    def watch(self, replica_sets: list[ReplicaSet]) -> None:
        """Note that the client watches keys there. Requests look at its lanes only if it has one."""
        for replica_set in replica_sets:
            self.of(replica_set)
        self.is_watching = True

    def hold(self, replica_set: ReplicaSet) -> bool:
        """Whether a request on `replica_set` must follow earlier ones, or wait."""
        return self.of(replica_set).is_busy or bool(self.former)

    def hold_read(self, replica_set: ReplicaSet) -> bool:
        """The same for a read, which runs on the primary while keys are watched."""
        return self.is_watching or self.hold(replica_set)

    def hold_command(self, replica_set: ReplicaSet, spec: CommandSpec) -> bool:
        """The same for a read or a write."""
        return self.hold(replica_set) if spec.write else self.hold_read(replica_set)

    @property
    def are_busy(self) -> bool:
        """Whether any request is with another node."""
        return bool(self.former) or any([lane.is_busy for lane in self.values()])


NO_LANES = Lanes()
"""The lanes of a request that runs immediately. Always empty."""
