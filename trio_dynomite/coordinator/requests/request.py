"""A request: who asked, with which options, and who gets the reply."""

from collections.abc import Callable
from math import inf
from operator import attrgetter
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, Self

from attrs import define, field, frozen

from trio_dynomite.cluster.links.acceptor import Answer
from trio_dynomite.cluster.replication.batch import Batch, Waiter
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.requests.request_id import RequestId
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.model import Level

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.link import RequestOptions
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.requests.lanes import Lanes
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.data.stamp import HybridClock


class Caller(Protocol):
    """Whoever submits a command: a client's session, a peer, or a larger request that was split."""

    @property
    def read_level(self) -> Level:
        """The consistency level of its reads."""

    @property
    def write_level(self) -> Level:
        """The consistency level of its writes."""

    @property
    def resp(self) -> int:
        """The version of the Redis protocol of its replies."""

    @property
    def database(self) -> int:
        """The database for its commands on all keys. Other commands have it in their keys
        (`data/databases.py`)."""

    @property
    def lanes(self) -> Lanes | None:
        """Its requests on other nodes. None: it is another node, which tries elsewhere if this one cannot
        serve."""

    @property
    def share(self) -> Callable[[ReplicaSet], bool] | None:
        """Which replica sets its commands on all keys cover. None: all."""

    @property
    def request_id(self) -> RequestId | None:
        """The id of its running request. This node's own clients have none."""

    def wait(self, reading: ReplicaSet | None = None) -> Waiter:
        """Return who gets the reply, which comes later. `reading`: the replica set of a read."""

    def wait_for(self, batch: Batch, need: int, reply: bytes) -> None:
        """Send `reply` when `batch` has `need` acknowledgements."""

    def stall(self) -> Waiter:
        """Like `wait`, and hold this caller's next commands until the reply has come."""

    def block(self) -> Waiter:
        """Like `stall`, for a reply that may take long: messages do not wait behind it."""

    def note(self, reading: ReplicaSet | None, change: int) -> None:
        """Count a part of a read that waits (1), or that has its answer (-1)."""


options_of: Callable[[Caller], RequestOptions] = attrgetter("read_level", "write_level", "resp")
"""Returns what a caller's requests take with them."""


@define(eq=False)
class Request:
    """A request that waits, from `begin` to its reply. It is also the caller of the commands that it causes.

    Whoever takes its waiter with `wait` answers instead: the request then waits no more."""

    spec: CommandSpec
    args: list[bytes]
    read_level: Level
    write_level: Level
    resp: int
    lanes: Lanes | None
    """As for a `Caller`."""
    waiter: Waiter
    """Gets the reply."""
    replica_set: ReplicaSet | None = None
    deadline_s: float = 0.0
    """Monotonic time; 0: not set yet."""
    until_ms: float = field(default=inf, kw_only=True)
    """The deadline that its client has set for writes, as in `Lanes`."""
    request_id: RequestId | None = field(default=None, kw_only=True)
    """Set if another node has sent it with one."""
    order: int = 0
    """Its place in the order of its client's requests; 0: it has not waited."""
    size: int = 0
    """Bytes of the arguments, while it waits."""
    is_waiting: bool = False
    _load: Load = field(init=False)
    _deadlines: Deadlines = field(init=False)
    database: ClassVar[int] = 0
    """Commands on all keys are never forwarded, so this is unused."""

    @property
    def share(self) -> None:
        """None: a request names its keys."""

    @classmethod
    def of(cls, caller: Caller, spec: CommandSpec, args: list[bytes], waiter: Waiter, **more: Any) -> Self:
        """Make the request of `caller`, with its levels and protocol."""
        deadline_s = caller.deadline_s if isinstance(caller, Request) else 0.0
        source = caller if isinstance(caller, Request) else caller.lanes
        until_ms = source.until_ms if source is not None and spec.write else inf
        return cls(
            spec,
            args,
            *options_of(caller),
            caller.lanes,
            waiter,
            deadline_s=deadline_s,
            until_ms=until_ms,
            request_id=caller.request_id,
            **more,
        )

    # Beginning and end

    def begin(self, load: Load, deadlines: Deadlines, now_s: float) -> None:
        """Start to wait: count the request and set its deadline."""
        if not self.is_waiting:
            self.is_waiting = True
            self.size = sum(map(len, self.args))
            self._load = load
            self._deadlines = deadlines
            load.begin(self.size)
            self.deadline_s = deadlines.watch(self, now_s, self.deadline_s)

    def end(self) -> None:
        """Stop waiting."""
        if self.is_waiting:
            self.is_waiting = False
            self._load.end(self.size)
            self._deadlines.forget(self)

    def done(self, reply: bytes) -> None:
        """Pass on the reply."""
        if self.is_waiting:
            self.end()
            self.waiter.done(reply)

    def expire(self) -> None:
        """End the request at its deadline."""
        raise NotImplementedError

    # As the caller of its own parts

    def note(self, reading: ReplicaSet | None, change: int) -> None:
        """Ignored: this is a single request."""

    def wait(self, reading: ReplicaSet | None = None) -> Waiter:
        """Stop waiting, and return who gets the reply."""
        self.end()
        return self.waiter

    def block(self) -> Waiter:
        """Like `wait`: no other command follows."""
        return self.wait()

    stall = block

    def wait_for(self, batch: Batch, need: int, reply: bytes) -> None:
        """Send `reply` when `batch` has `need` acknowledgements."""
        batch.waiting.append((need, self.wait(), reply))


class Nobody:
    """Ignores replies."""

    def done(self, reply: bytes) -> None:
        """Ignore the reply."""


NOBODY = Nobody()


class Inner:
    """Gets one of several replies that leave together."""

    __slots__ = ()

    @property
    def waiter(self) -> Any:
        """Who gets all of them."""
        raise NotImplementedError


@frozen
class ReplyTo:
    """Passes a reply to a function."""

    answer: Callable[[Any], None]

    def done(self, reply: Any) -> None:
        """The reply."""
        self.answer(reply)


def over_limit(load: Load, caller: Caller) -> bytes | None:
    """Return an error if too many requests wait, unless this caller waits already."""
    return None if isinstance(caller, Request) and caller.is_waiting else load.over_limit()


def made(waiter: Waiter, clock: int) -> None:
    """Note the newest effect that a request has made.

    If another node asked, it waits for that effect before it answers its client."""
    while isinstance(waiter, Request | Inner):
        waiter = waiter.waiter
    if isinstance(waiter, Answer):
        waiter.clock = clock


def run_late(clock: HybridClock, waiter: Waiter, run: Callable[[], bytes | None]) -> None:
    """Run a request that another node may have sent in an earlier turn, and note its effects."""
    before = clock.last
    reply = run()
    if clock.last != before:
        made(waiter, clock.last >> NODE_BITS)
    if reply is not None:
        waiter.done(reply)
