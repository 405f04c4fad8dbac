"""Pipelines: split what one read from a client's socket has by route, and answer in order.

The requests of a route run together here, or go to its primary as one group, with one entry in a frame and
one answer. If a group comes back undone, or its connection ends, each of its requests goes on by itself.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from attrs import define, field

from trio_dynomite.commands.row import Row
from trio_dynomite.commands.table import QUICK
from trio_dynomite.coordinator.forwarding.forward import Forward
from trio_dynomite.coordinator.forwarding.parts import Here, Member, Part, Replies, row_of
from trio_dynomite.coordinator.requests.request import Caller
from trio_dynomite.peers.batch import Waiter
from trio_dynomite.peers.link import LOST
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine
    from trio_dynomite.coordinator.requests.lanes import Lane, Lanes
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.peers.peer import Peer

PARTS_MAX = 255


class Client(Caller, Protocol):
    """The client whose requests these are."""

    @property
    def lanes(self) -> Lanes:
        """Its requests on other nodes."""

    def with_name(self, row: Row, args: list[bytes]) -> list[bytes]:
        """Return the arguments with the key's name in the client's database."""


def merged(order: bytes | bytearray, parts: list[Replies]) -> bytes:
    """Return the replies in order. Each byte of `order` is the part that has the next one."""
    each = [iter(replies) for replies in parts]
    return b"".join([next(each[at]) for at in order])


@define(eq=False)
class Pipeline:
    """Collects the replies to one read from a client's socket."""

    engine: Engine
    client: Client
    waiter: Waiter
    order: bytearray = field(factory=bytearray)
    """The part of each reply."""
    replies: list[Replies] = field(factory=list)
    missing: int = 1
    """Parts without replies, plus one until all requests were looked at."""
    deadline_s: float = 0.0
    """Monotonic time; 0: no request was sent to another node."""
    groups: list[Group] = field(factory=list)

    def part(self) -> int:
        """Add a part and return its number."""
        self.replies.append(())
        self.missing += 1
        return len(self.replies) - 1

    def have(self, at: int, replies: Replies) -> None:
        """Take the replies of a part."""
        self.replies[at] = replies
        self.ready()

    def ready(self) -> None:
        """Count down; answer the client if nothing is missing."""
        self.missing -= 1
        if not self.missing:
            self.waiter.done(merged(self.order, self.replies))
            self.groups, self.replies = [], []  # its deadline keeps this object for a while

    def send(self, group: Group) -> float:
        """Add a group that is sent, and return its deadline."""
        self.groups.append(group)
        self.deadline_s = self.deadline_s or self.engine.watch(self)
        return self.deadline_s

    def expire(self) -> None:
        """End all groups at the deadline."""
        for group in self.groups:
            group.expire()


@define(eq=False)
class Group:
    """A part that another node serves."""

    pipeline: Pipeline
    at: int
    route: Route
    lane: Lane
    order: int
    """The place of its first request in the order of the client's requests."""
    requests: Any = field(factory=list)
    """Lists of arguments, or the same as bytes."""
    peer: Peer | None = None
    deadline_s: float = 0.0
    size: int = 0
    is_waiting: bool = False
    is_ordered: bool = True

    def send(self, size: int) -> None:
        """Send the group to the route's primary. Since it has a write, later requests must follow it."""
        engine, client, lane = self.pipeline.engine, self.pipeline.client, self.lane
        self.peer = peer = self.route.primary
        assert peer is not None
        assert peer.link is not None
        lane.sent(peer)
        lane.number = lane.number or engine.next_number()
        self.size, self.is_waiting = size, True
        engine.load.begin(size)
        engine.counters.forwarded += len(self.requests)
        self.deadline_s = self.pipeline.send(self)
        terms = (client.read_level, client.write_level, client.resp)
        place = (lane.number, lane.again, lane.is_held)
        peer.link.serve(terms, self.requests, place, self._answered, self.deadline_s, writes=True)

    def _answered(self, replies: Any, clock: int = 0) -> None:
        if self.is_waiting:
            assert self.peer is not None
            source = self.pipeline.engine, self.route, self.peer
            hear(source, replies, clock, self._finish, self.take_apart)

    def _finish(self, replies: Replies) -> None:
        if self.is_waiting:
            self._end()
            self.pipeline.have(self.at, replies)

    def _end(self) -> None:
        self.is_waiting = False
        self.pipeline.engine.load.end(self.size)
        self.lane.left(self)

    def take_apart(self, unknown: str | None) -> None:
        """Send each request by itself. `unknown`: the error for writes that may have happened."""
        engine, client, lane = self.pipeline.engine, self.pipeline.client, self.lane
        self.is_waiting = False
        engine.load.end(self.size)
        requests = list(self.requests)
        apart = Part(self.pipeline, self.at, replies=[b""] * len(requests), missing=len(requests))
        again = []
        for at, args in enumerate(requests):
            row = row_of(args)
            if unknown is not None and row.write:
                apart.have(at, error(unknown))
                continue
            terms = (client.read_level, client.write_level, client.resp, client.lanes)
            request = Forward(engine, row, args, *terms, Member(apart, at, args), route=self.route)
            request.deadline_s, request.order, request.lane = self.deadline_s, self.order + at, lane
            request.begin()
            again.append(request)
        lane.taken_apart(self, again, is_undone=unknown is None)

    def expire(self) -> None:
        """Answer with errors: the deadline has passed."""
        if not self.is_waiting:
            return
        assert self.peer is not None
        late = error(f"UNKNOWN {self.peer.name} did not answer in time; the write may have happened")
        missed = error("TIMEOUT no replica answered in time")
        self._finish([late if row_of(args).write else missed for args in self.requests])


def hear(
    source: tuple[Engine, Route, Peer],
    replies: Any,
    clock: int,
    finish: Callable[[Any], None],
    take_apart: Callable[[str | None], None],
) -> None:
    """Take another node's answer to a group. Its replies count once its writes have arrived here."""
    engine, route, peer = source
    if replies is LOST:
        take_apart(f"UNKNOWN the connection to {peer.name} ended; the write may have happened")
    elif replies is None:
        take_apart(None)
    elif clock and route.is_replica:
        writer = (peer.node.id, route.number)
        engine.read_your_writes.when_here(writer, clock, engine.turn.mono_s, lambda: finish(replies))
    else:
        finish(replies)


def divide(engine: Engine, client: Client, commands: Sequence[list[bytes]]) -> Sequence[Row]:
    """Run or forward a client's next requests together, as many as possible.

    Return their rows; none if the first request must go by itself."""
    lanes, locate = client.lanes, engine.table.locate
    if lanes.former or not engine.load.has_room:
        return ()
    pipeline: Pipeline | None = None
    parts: dict[Route, Here | Group] = {}
    done: list[Row] = []
    for args in commands:
        row = QUICK.get(args[0])
        if row is None or not row.takes(len(args)):
            break
        named = client.with_name(row, args)
        route = locate(named[row.first])
        part = parts.get(route)
        if part is None:
            goes_away = row.write and route.is_away
            if not (_may_go(route, lanes) if goes_away else _may_run(engine, route, lanes, row, client)):
                break
            if len(parts) == PARTS_MAX:
                break
            if pipeline is None:
                pipeline = Pipeline(engine, client, client.wait())
            at = pipeline.part()
            if goes_away:
                part = Group(pipeline, at, route, lanes.of(route), lanes.count + len(done) + 1)
            else:
                part = Here(pipeline, at, client.read_level, client.write_level, client.resp)
            parts[route] = part
        elif type(part) is Here and not _may_run(engine, route, lanes, row, client):
            break
        elif type(part) is Group and not row.write and client.read_level:
            break  # it takes its time, and what is written after it must not be seen by it
        assert pipeline is not None
        if type(part) is Group:
            part.requests.append(named)
        else:
            part.run(engine, route, row, named)  # type: ignore[union-attr]
        pipeline.order.append(part.at)
        done.append(row)
    for part in parts.values():
        if type(part) is Group:
            part.send(sum([len(argument) for args in part.requests for argument in args]))
        else:
            part.ran()  # type: ignore[union-attr]
    if pipeline is not None:
        lanes.count += len(done)
        pipeline.ready()
    return done


def _may_go(route: Route, lanes: Lanes) -> bool:
    """Whether a group to the primary stays in order."""
    lane = lanes.get(route)
    return lane is None or not lane.is_busy or (not lane.waiting and lane.follows(route.primary))


def _may_run(engine: Engine, route: Route, lanes: Lanes, row: Row, client: Client) -> bool:
    """Whether a request may run here and be answered from this copy."""
    if engine.store.capabilities.is_remote:
        return False  # the records have to be fetched first
    if lanes.is_watching or (route in lanes and lanes.hold(route)):
        return False
    if row.write:
        return route.is_ready and route.acks[client.write_level] >= 0
    return route.serves and not client.read_level
