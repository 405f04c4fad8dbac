"""Requests of one route that run together on this node, and who gets their replies."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

from attrs import define, field

from trio_dynomite.commands.row import Row
from trio_dynomite.commands.table import QUICK, find
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL
from trio_dynomite.coordinator.requests.request import Request
from trio_dynomite.coordinator.routing.routes import UNREACHABLE
from trio_dynomite.model import Level
from trio_dynomite.peers.batch import Batch, nothing_done
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine
    from trio_dynomite.coordinator.routing.routes import Route

Replies = Sequence[bytes]


def row_of(args: list[bytes]) -> Row:
    """Return the row of a quick command."""
    row = QUICK.get(args[0]) or find(args)
    assert row is not None
    return row


def undone(args: list[bytes], reason: str) -> bytes:
    """Return the error for a request that was not run anywhere."""
    row = INTERNAL.get(args[0]) or find(args)
    is_read = row is not None and not row.write
    return error(f"TIMEOUT {reason}, and no replica has answered") if is_read else nothing_done(reason)


class Whole(Protocol):
    """Gets the replies of its parts."""

    def have(self, at: int, replies: Replies) -> None:
        """Take the replies of a part."""


class GroupAnswer(Whole, Protocol):
    """A group that another node has sent."""

    def made(self, before: int) -> None:
        """Note the effects that the group has made. `before`: the newest timestamp before it ran."""


@define(eq=False)
class Part:
    """Requests whose replies are delivered together."""

    whole: Whole
    at: int
    replies: list[bytes] = field(factory=list, kw_only=True)
    missing: int = field(default=1, kw_only=True)
    """Replies that have not come, plus one until all requests have run."""

    def have(self, at: int, reply: bytes) -> None:
        """Take one reply."""
        self.replies[at] = reply
        self.ready()

    def ready(self) -> None:
        """Count down; deliver the replies if none is missing."""
        self.missing -= 1
        if not self.missing:
            self.whole.have(self.at, self.replies)


@define(eq=False)
class Here(Part):
    """A part that runs here. It is the caller of its requests (`requests/request.py`)."""

    read_level: Level
    write_level: Level
    resp: int
    lanes: None = None
    """None: it runs in this turn."""
    database: ClassVar[int] = 0
    promised: list[int] = field(factory=list)
    """The places of replies that wait for acknowledgements."""
    batch: Batch | None = None
    need: int = 0

    def wait(self, reading: Route | None = None) -> Later:
        """Reserve the place of a reply that comes later."""
        self.missing += 1
        self.replies.append(b"")
        return Later(self, len(self.replies) - 1)

    def wait_for(self, batch: Batch, need: int, reply: bytes) -> None:
        """Send `reply` when `batch` has `need` acknowledgements."""
        self.batch, self.need = batch, need
        self.promised.append(len(self.replies))
        self.replies.append(reply)

    def go_on(self, replies: Replies, batch: Batch, need: int) -> None:
        """Take the replies of the first requests, which have run already."""
        self.replies = list(replies)
        if self.replies and need and len(batch.effects):
            self.batch, self.need, self.promised = batch, need, list(range(len(replies)))

    def run(self, engine: Engine, route: Route, row: Row, args: list[bytes]) -> None:
        """Run the next request."""
        reply = engine.submit_to(route, row, args, self)  # type: ignore[arg-type]
        if reply is not None:
            self.replies.append(reply)

    def ran(self) -> None:
        """Deliver the replies when the acknowledgements are there: all requests have run."""
        if self.batch is None:
            self.ready()
        else:
            self.batch.waiting.append((self.need, self, b""))

    def done(self, reply: bytes) -> None:
        """Deliver the replies: the acknowledgements have come, or `reply` is the error."""
        for at in self.promised if reply else ():
            self.replies[at] = reply
        self.ready()


@define(eq=False)
class Later:
    """Waits for one reply of a part."""

    part: Part
    at: int

    def done(self, reply: bytes) -> None:
        """Pass on the reply."""
        self.part.have(self.at, reply)


@define(eq=False)
class Member(Later):
    """Waits for one reply of a part whose requests run separately."""

    args: list[bytes]

    def done(self, reply: bytes | None) -> None:
        """Pass on the reply. None: the request was not run."""
        self.part.have(self.at, undone(self.args, "the ring has changed") if reply is None else reply)


@define(eq=False)
class Promised:
    """Replies from the native core that wait for acknowledgements."""

    answer: GroupAnswer
    replies: Replies
    requests: Sequence[list[bytes]]

    def done(self, reply: bytes) -> None:
        """Deliver the replies: the acknowledgements have come, or `reply` is the error."""
        if reply:
            both = zip(self.requests, self.replies, strict=True)
            self.replies = [reply if row_of(args).write else earlier for args, earlier in both]
        self.answer.have(0, self.replies)


def serve(engine: Engine, answer: GroupAnswer, terms: tuple[Level, Level, int], requests: Any) -> bool:
    """Run a group from another node, all on one route. False: it cannot run here, and nothing was done.

    `requests` are lists of arguments, or the bytes as they came (`peers/packed.py`). Reads that compare
    replicas are never among them."""
    _, write_level, resp = terms
    route = _route_of(engine, requests[0] if type(requests) is list else requests.first())
    need = route.acks[write_level]
    if not (route.is_ready and route.serves) or need == UNREACHABLE:
        return False
    before = engine.keyspace.clock.last
    if need < 0 or engine.store.capabilities.is_remote:  # each is answered in its time
        apart = run_each(engine, answer, 0, terms, requests)
        answer.made(before)
        apart.ready()
        return True
    here = Here(answer, 0, *terms)
    if engine.run_group is not None and type(requests) is not list:
        replies = type(requests)()
        if engine.run_group(route.native, requests, replies, resp) == len(requests):
            has_written = len(route.batch.effects) > 0
            if not need or has_written or not any([row_of(args).write for args in requests]):
                answer.made(before)
                if need and has_written:
                    route.batch.waiting.append((need, Promised(answer, replies, requests), b""))
                else:
                    answer.have(0, replies)
                return True
            replies = type(requests)()  # they have changed nothing, and can run again
        here.go_on(replies, route.batch, need)
    for args in requests[len(here.replies) :]:
        here.run(engine, _route_of(engine, args), row_of(args), args)
    answer.made(before)
    here.ran()
    return True


def run_each(
    engine: Engine, whole: Whole, at: int, terms: tuple[Level, Level, int], requests: Sequence[list[bytes]]
) -> Part:
    """Run requests separately. Their replies are delivered after the caller has called `ready`, too."""
    apart = Part(whole, at, replies=[b""] * len(requests), missing=len(requests) + 1)
    for number, args in enumerate(requests):
        request = Request(engine, row_of(args), args, *terms, None, Member(apart, number, args))
        reply = engine.submit_to(_route_of(engine, args), request.row, args, request)
        if reply is not None:
            apart.have(number, reply)
    return apart


def _route_of(engine: Engine, args: list[bytes]) -> Route:
    return engine.table.locate(args[row_of(args).first])
