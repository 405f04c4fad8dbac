"""One connection without I/O: it queues requests, and passes each reply to its call."""

import enum
from collections import deque
from collections.abc import Callable, Sequence
from math import inf
from typing import Any, Protocol

import hiredis

from trio_dynomite.client.cache import Cache
from trio_dynomite.client.commands import Command
from trio_dynomite.client.directory import Directory, Node
from trio_dynomite.client.errors import ConnectionError, OutcomeUnknown
from trio_dynomite.client.options import Options
from trio_dynomite.client.refusals import OF_A_CUT, is_refusal
from trio_dynomite.client.wire import pack

INTERNAL = Command("question", key=0, is_read=True)
"""The client's own requests."""
MORE: Any = object()
"""The result of the reader while no reply is complete."""
DEADLINE = "DYNO_CONFIG:CONN_DEADLINE"
"""Sets the time after which a node starts no write of this connection, and returns the node's time."""
_EARLY, _EARLIEST = 0.01, 0.1
"""The node's deadline is earlier than a write's by this share of the timeout. The first applies when it is
sent. Later writes use it until the second is reached, so that most writes need no request for it."""
_GOODBYES = [b"goodbye"], ["goodbye"]
"""A node's last message when it stops: the requests without a reply have not run."""
_DRIFT = 0.001
"""Two clocks move apart by at most this many seconds in a second."""


class Driver(Protocol):
    """The methods of a driver that the core and its parts call. They return without waiting."""

    def open(self, link: Link) -> None:
        """Start to connect. The driver reports the result to `Core.opened` or `Core.lost`."""

    def close(self, link: Link) -> None:
        """Close the connection's socket."""

    def flush_soon(self, link: Link) -> None:
        """Write the connection's output before this turn ends."""

    def wake(self) -> None:
        """Bring the next tick forward."""

    def in_thread[T](self, work: Callable[[], T], then: Callable[[T], None]) -> None:
        """Run `work` in a thread, and pass its result to `then`. `work` may take long and raises nothing."""


class Owner(Protocol):
    """What links, calls and pools use of the client to which they belong. `Router` describes the fields."""

    options: Options
    driver: Driver
    directory: Directory
    cache: Cache | None
    now: float
    is_ended: bool
    calls: dict[Call, None]
    counts: dict[Command, list[int]]
    abandoned: deque[Link]

    def submit(self, call: Call) -> None:
        """Send a command to the node for its place."""

    def retry(self, call: Call, link: Link) -> None:
        """Send a call to another node: this connection has ended or is silent."""

    def again(self, call: Call, link: Link, refusal: str) -> bool:
        """Send a call again that a node has refused. Returns False if the caller must get the error."""

    def refresh_soon(self, now: float) -> None:
        """Have the topology asked for again soon."""

    def drop(self, link: Link) -> None:
        """Close a private connection."""


class Way(enum.Enum):
    """Which connections a call may use."""

    SHARED = "one that all callers share"
    ALONE = "a reserved one, to any node"
    PINNED = "only the one that it was given, because it depends on that connection's state"


class Call:
    """One command, from its caller to its reply. Each driver has a subclass that wakes the caller.

    The router knows every call from its creation, and ends it at its deadline, wherever it is. A call that is
    over keeps its place in the connection: its reply is read and dropped."""

    __slots__ = (
        "command",
        "deadline",
        "is_over",
        "level",
        "link",
        "owner",
        "place",
        "refusal",
        "request",
        "started",
        "tried",
    )

    count = 1
    """The number of replies that the call gets."""
    way = Way.SHARED
    blocks_s = 0.0
    """How long a node may hold the call beyond its deadline."""

    def __init__(
        self,
        owner: Owner,
        level: str,
        command: Command,
        place: int,
        request: bytes,
        started: float,
        deadline: float,
    ) -> None:
        self.owner = owner
        self.level = level
        """The consistency level, which names its pool."""
        self.command = command
        self.place = place
        self.request = request
        self.started = started
        self.deadline = deadline
        self.link: Link | None = None
        """The connection on which the call was last sent; None while it is certain that it has not run."""
        self.tried: tuple[Node, ...] = ()
        """The nodes on which earlier attempts failed."""
        self.refusal = ""
        """The error with which a node last refused it."""
        self.is_over = False
        owner.calls[self] = None

    def done(self, reply: Any) -> None:
        """Accept a reply. Ignore it if the call is over: hedged reads may get two."""
        raise NotImplementedError

    def fail(self, error: Exception) -> None:
        """Fail: no reply will arrive."""
        raise NotImplementedError

    def conclude(self, outcome: Any) -> None:
        """Accept the outcome of an `Exchange`."""
        if isinstance(outcome, Exception):
            self.fail(outcome)
        else:
            self.done(outcome)

    def nudge(self) -> None:
        """Note that one of the calls for which this one waits has ended."""

    def refused(self, link: Link, error: Exception) -> None:
        """Accept an error reply, or have the call sent again."""
        if not self._is_sent_again(link, str(error)):
            self.done(error)

    def _is_sent_again(self, link: Link, text: str) -> bool:
        owner = self.owner
        return is_refusal(self.command, self.place, text, owner.directory.topology) and owner.again(
            self, link, text
        )

    def lost(self, *, is_sent: bool) -> Sequence[Call]:
        """Stop waiting for a connection. Returns the calls to send elsewhere; what may have run fails."""
        if self.is_over:
            return ()
        if is_sent and not self.command.is_repeatable:
            self.fail(unknown(self.command))
        elif self.way is Way.PINNED:
            self.fail(ConnectionError("the connection ended"))
        else:
            return (self,)
        return ()


def unknown(command: Command, why: str = "the connection ended before the answer came") -> OutcomeUnknown:
    """The error for a write that may or may not have been executed."""
    return OutcomeUnknown(
        f"{command.title} was sent and may have been carried out: {why}. "
        "It was not sent again; repeat it only if it may run twice"
    )


class _Deadline(Call):
    """A request with `DEADLINE`, whose reply is the node's time."""

    __slots__ = ()
    way = Way.PINNED

    def done(self, reply: Any) -> None:
        if not self.is_over and self.link is not None:
            self.link.read_clock([reply])
        self.is_over = True

    def fail(self, error: Exception) -> None:
        self.is_over = True


class State(enum.Enum):
    """The state of a connection."""

    NEW = "new"
    OPENING = "opening"
    UP = "up"
    DOWN = "down"


class Link:
    """A connection to a node, shared by all callers of a pool unless it `is_private`."""

    __slots__ = (
        "_ahead_s",
        "_last_taken",
        "_measured_s",
        "early",
        "has_failed",
        "is_asked",
        "is_draining",
        "is_private",
        "is_up",
        "is_watching",
        "last_count",
        "level",
        "login",
        "node",
        "on_closed",
        "on_open",
        "on_push",
        "opening_s",
        "out",
        "owner",
        "quiet_since",
        "reader",
        "receives",
        "receives_at_tick",
        "retry_at",
        "state",
        "transport",
        "tries",
        "unsent",
        "until",
        "waiting",
    )

    def __init__(self, owner: Owner, level: str, node: Node, *, is_private: bool = False) -> None:
        self.owner = owner
        self.level = level
        """The consistency level, which names its pool."""
        self.node = node
        self.is_private = is_private
        self.state = State.NEW
        self.is_up = False
        """Whether `state` is UP. Every command needs this."""
        self.waiting: deque[Call] = deque()
        """Calls without a reply, in the order of their requests."""
        self.out: list[bytes] = []
        """Requests to write in this turn."""
        self.early: list[Call] = []
        """Calls that were sent before the connection was up."""
        self.transport: Any = None
        """The socket, which the driver manages."""
        self.on_push: Callable[[Any], None] | None = None
        self.on_open: Callable[[], None] | None = None
        self.on_closed: Callable[[str], None] | None = None
        options = owner.options
        self.login = options.username, options.password
        self.is_watching = False
        """The server may watch keys for this connection."""
        self.is_asked = False
        """It is reserved for keys that are moving to its node, so each request needs ASKING."""
        self.retry_at = 0.0
        self.tries = 0
        self.has_failed = False
        """While it is not up: an attempt to connect has failed or is overdue, or its node was silent."""
        self.opening_s = inf
        """The time of the first tick since it began to connect."""
        self.reset()

    def open(self) -> None:
        """Start to connect."""
        owner = self.owner
        self.state, self.opening_s = State.DOWN if owner.is_ended else State.OPENING, inf
        if not owner.is_ended:
            owner.driver.open(self)

    def reset(self) -> None:
        """Begin a new connection."""
        encoding = "utf-8" if self.owner.options.reads_text else None
        self.reader = hiredis.Reader(notEnoughData=MORE, encoding=encoding, errors="surrogateescape")
        self.waiting.clear()
        self.out.clear()
        self.unsent = self._last_taken = 0
        """How many of the last replies in `waiting` belong to requests that were not written; how many
        belong to the last write."""
        self.last_count = 0
        """How many replies arrived together last."""
        self.receives = self.receives_at_tick = 0
        """How often data arrived; the same at the last tick."""
        self.quiet_since = 0.0
        self.is_draining = False
        """It has been silent for long. It gets no more calls, and is replaced when its last one has ended."""
        self.until: float | None = None
        """The node's deadline for writes, in this machine's time. None if it takes no deadlines."""
        self._ahead_s, self._measured_s = -inf, 0.0
        """The node's clock is at least this far ahead of ours; when that was measured."""

    def send(self, call: Call) -> None:
        """Send a command at the end of this turn, or once the connection is up."""
        if self.is_up:
            self.put(call)
        elif self.state is State.DOWN:
            for again in call.lost(is_sent=False):
                self.owner.retry(again, self)
        else:
            self.early.append(call)
            call.link = self
            self.owner.driver.wake()

    def put(self, call: Call) -> None:
        """As `send`, in any state: greetings are sent before the connection is up."""
        call.link = self
        out, until = self.out, self.until
        is_first = not out
        if until is not None and not call.command.is_repeatable:
            deadline = call.deadline
            if not 0 <= deadline - until <= (deadline - call.started) * _EARLIEST:
                self._put_deadline(call)
        count = call.count
        if count == 1:
            self.waiting.append(call)
        else:
            self.waiting.extend([call] * count)
        self.unsent += count
        out.append(call.request)
        if is_first:
            self.owner.driver.flush_soon(self)

    def _put_deadline(self, call: Call) -> None:
        self.until = call.deadline - (call.deadline - call.started) * _EARLY
        request = pack(DEADLINE, max(int((self.until + self._ahead_s) * 1000), 1))
        asked = _Deadline(self.owner, self.level, INTERNAL, 0, request, call.started, call.deadline)
        asked.link = self
        self.waiting.append(asked)
        self.unsent += 1
        self.out.append(request)

    def read_clock(self, replies: Any) -> None:
        """Learn the node's time from the last of these replies, if that is one to `DEADLINE`.

        The reply is older than its arrival, so a deadline in the node's time is never too late."""
        if isinstance(replies, list) and isinstance(replies[-1], int):
            now = self.owner.now
            known_s = self._ahead_s - (now - self._measured_s) * _DRIFT
            self._ahead_s, self._measured_s = max(replies[-1] / 1000 - now, known_s), now
            if self.until is None:
                self.until = -inf

    def write_unanswered(self, request: bytes) -> None:
        """Send a request without a direct reply: servers push the replies to subscriptions."""
        self.out.append(request)
        if len(self.out) == 1:
            self.owner.driver.flush_soon(self)

    def take(self) -> bytes:
        """Take all requests that wait to be written."""
        out = self.out
        self._last_taken, self.unsent = self.unsent, 0
        data = out[0] if len(out) == 1 else b"".join(out)
        out.clear()
        return data

    def unsend(self) -> None:
        """Note that nothing taken last was written, so it may be sent elsewhere."""
        self.unsent += self._last_taken

    def received(self, buffer: bytearray, size: int, now: float) -> None:
        """Pass every complete reply to its call. Raises ConnectionError if the bytes are no replies."""
        self.receives += 1
        self.owner.now = now
        self.reader.feed(buffer, 0, size)  # type: ignore[arg-type]  # its stub knows no bytearray
        gets, waiting, counts = self.reader.gets, self.waiting, self.owner.counts
        answered, last = 0, None
        try:
            while (reply := gets()) is not MORE:
                kind = reply.__class__
                if kind is hiredis.PushNotification or (kind is hiredis.ReplyError and self._subscribes):
                    self._pushed(reply)
                    continue
                if not waiting:
                    raise ConnectionError(f"{self.node} sent a reply without a request")
                call = waiting.popleft()
                answered += 1
                if call is not last:  # a pipeline gets many replies
                    last, buckets = call, counts[call.command]
                    bucket = int((now - call.started) * 1e6).bit_length()
                buckets[bucket] += 1
                if kind is hiredis.ReplyError:
                    if str(reply).startswith(OF_A_CUT):  # also if the call is not sent again, like a script
                        self.owner.refresh_soon(now)
                    call.refused(self, reply)
                else:
                    call.done(reply)
        except hiredis.ProtocolError as error:
            raise ConnectionError(f"{self.node} sent an invalid reply: {error}") from error
        except TypeError as error:
            if "unhashable" not in str(error) or not waiting:
                raise
            # The reader cannot go on behind this reply, and another node would give the same one.
            why = "the reply has a map whose key is a list or a map; let the script return other keys"
            waiting[0].fail(unknown(waiting[0].command, why))
            raise ConnectionError(f"{self.node} sent a map that is no dict") from error
        self.last_count = answered

    @property
    def _subscribes(self) -> bool:
        """Whether an error is the reply to a subscription, which no call waits for."""
        return self.is_up and self.on_push is not None

    def _pushed(self, push: Any) -> None:
        if push in _GOODBYES:
            self.unsent = len(self.waiting)
            raise ConnectionError("the node has stopped")
        if self.on_push is not None:
            self.on_push(push)
        elif self.owner.cache is not None:
            self.owner.cache.pushed(push)

    def end(self) -> list[Call]:
        """End every call. Returns those that may be sent elsewhere; the others fail."""
        waiting, early = list(self.waiting), self.early
        sent = set(waiting[: max(len(waiting) - self.unsent, 0)])
        self.waiting.clear()
        self.out.clear()
        self.early, self.unsent = [], 0
        return [again for call in dict.fromkeys(waiting + early) for again in call.lost(is_sent=call in sent)]
