"""Requests of one replica set that run together on this node, and who gets their replies."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, ClassVar, Protocol

from attrs import define, field

from trio_dynomite.cluster.replication.batch import Batch, nothing_done
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import find, lookup
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.requests.request import Inner, Request
from trio_dynomite.coordinator.requests.request_id import UNDONE, RequestId
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.lanes import Lanes
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

Replies = Sequence[bytes]


def spec_of(args: list[bytes]) -> CommandSpec:
    """Return the spec of a request in a group."""
    spec = INTERNAL.get(args[0]) or find(args)
    assert spec is not None
    return spec


def keys_here(router: Router, args: list[bytes], database: int = 0) -> list[bytes]:
    """Return the names of those keys of any request that it would read or write on this node."""
    try:
        spec = INTERNAL.get(args[0]) or lookup(args)
        names = [name_of(database, key) for key in spec.keys(args)] if database else spec.keys(args)
    except CommandError, IndexError:
        return []  # it is refused when it runs
    of_key = router.table.of_key
    return [name for name in names if (of_key(name).is_ready if spec.write else of_key(name).serves)]


def undone(args: list[bytes], reason: str) -> bytes:
    """Return the error for a request that was not run anywhere."""
    spec = INTERNAL.get(args[0]) or find(args)
    is_read = spec is not None and not spec.write
    return error(f"TIMEOUT {reason}, and no replica has answered") if is_read else nothing_done(reason)


class Whole(Protocol):
    """Gets the replies of its parts."""

    def have(self, at: int, replies: Replies) -> None:
        """Take the replies of a part."""


@define(eq=False)
class Part:
    """Requests whose replies are delivered together."""

    whole: Whole
    at: int
    replies: list[bytes] = field(factory=list, kw_only=True)
    missing: int = field(default=1, kw_only=True)
    """Replies that have not come, plus one until all requests have run."""
    request_id: RequestId | None = field(default=None, kw_only=True)
    """That of the running request, if they come from another node."""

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
    _args: list[bytes] = field(init=False)
    """Those of the running request."""

    def wait(self, reading: ReplicaSet | None = None) -> Member:
        """Reserve the place of a reply that comes later."""
        self.missing += 1
        self.replies.append(b"")
        return Member(self, len(self.replies) - 1, self._args)

    stall = wait

    def wait_for(self, batch: Batch, need: int, reply: bytes) -> None:
        """Send `reply` when `batch` has `need` acknowledgements."""
        self.batch, self.need = batch, need
        self.promised.append(len(self.replies))
        self.replies.append(reply)

    def follow(self, count: int) -> Callable[[Replies], None]:
        """Reserve the places of the first replies, which the native core makes. Return what takes them."""

        def take(replies: Replies) -> None:
            self.replies[:count] = replies
            self.ready()

        self.replies, self.missing = [b""] * count, self.missing + 1
        return take

    def run(self, router: Router, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes]) -> None:
        """Run the next request. `replica_set` is that of its first key."""
        self._args = args
        if spec.has_one_key:
            if (reply := router.submit_to(replica_set, spec, args, self)) is not None:  # type: ignore[arg-type]
                self.replies.append(reply)
                if self.request_id is not None:
                    self.request_id.record(replica_set.batch, [reply])
        else:
            self.run_apart(router, spec, args)

    def run_apart(
        self,
        router: Router,
        spec: CommandSpec,
        args: list[bytes],
        lanes: Lanes | None = None,
        until_s: float = 0.0,
    ) -> None:
        """Run the next request, which may wait in `lanes`, and is answered in its own time."""
        self._args, options = args, (self.read_level, self.write_level, self.resp)
        request = Request(
            spec, args, *options, lanes, self.wait(), deadline_s=until_s, request_id=self.request_id
        )
        if (reply := router.submit(spec, args, request)) is not None:
            request.waiter.done(reply)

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
class Member(Inner):
    """Waits for one reply of a part."""

    part: Part
    at: int
    args: list[bytes]

    @property
    def waiter(self) -> Whole:
        """Who gets the replies of the part."""
        return self.part.whole

    def done(self, reply: bytes | None) -> None:
        """Pass on the reply. None: the request was not run."""
        if reply is None:
            reason = "the ring has changed, or the request has waited too long"
            reply = undone(self.args, reason) if self.part.request_id is None else UNDONE
        self.part.have(self.at, reply)


def run_each(
    router: Router, whole: Whole, at: int, options: tuple[Level, Level, int], requests: Sequence[list[bytes]]
) -> Part:
    """Run reads separately. Their replies are delivered after the caller has called `ready`, too.

    They have lanes, so that they wait or are forwarded if the ring has changed."""
    lanes = Lanes()
    apart = Part(whole, at, replies=[b""] * len(requests), missing=len(requests) + 1)
    for number, args in enumerate(requests):
        request = Request(spec_of(args), args, *options, lanes, Member(apart, number, args))
        reply = router.submit(request.spec, args, request)
        if reply is not None:
            apart.have(number, reply)
    return apart


def replica_set_of(router: Router, args: list[bytes]) -> ReplicaSet:
    """Return the replica set of a request's first key."""
    spec = spec_of(args)
    return router.table.locate(args[spec.first] if spec.has_one_key else spec.keys(args)[0])
