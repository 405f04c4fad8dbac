"""Commands in flight, single or in pipelines, until their replies arrive."""

from __future__ import annotations

import enum
from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import hiredis

from trio_dynomite.client.commands import WATCH, Command
from trio_dynomite.client.errors import ConnectionError, OutcomeUnknown
from trio_dynomite.client.refusals import SKIPPED, is_refusal

if TYPE_CHECKING:
    from trio_dynomite.client.link import Link
    from trio_dynomite.client.pool import Node, Pool

INTERNAL = Command("question", key=0, is_read=True)
"""The client's own requests."""
TRANSACTION = Command("transaction", key=0)
PIPELINE = Command("pipeline", key=0)
READS = Command("pipeline|read", key=0, is_read=True)
"""A pipeline that changes nothing."""
WHOLE = Command("request", key=0)
"""A call that is not sent itself, and gets the outcome of others."""
ALARM = Command("alarm", key=0)
"""A call that is not sent, and gets False at its deadline."""

_PLAIN = frozenset([bytes, str, int, float, bool, list, dict, type(None)])
"""Types of replies that are no errors."""

Request = tuple[Command, int, bytes]
"""A command, its place in the routing table, and its bytes."""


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
        "link",
        "place",
        "pool",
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
        self, pool: Pool, command: Command, place: int, request: bytes, started: float, deadline: float
    ) -> None:
        self.pool = pool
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
        pool.router.calls[self] = None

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
        router = self.pool.router
        return is_refusal(self.command, self.place, text, router.topology) and router.again(self, link, text)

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
        "It was not sent again; read before you repeat it"
    )


def ignore(outcome: object) -> None:
    """Do nothing with replies or an error."""


class Exchange(Call):
    """Requests that run on one connection, all or none. `then` gets the list of replies, or an exception."""

    __slots__ = ("blocks_s", "count", "replies", "reword", "sent_s", "then", "way")

    def __init__(
        self,
        pool: Pool,
        command: Command,
        place: int,
        requests: Sequence[bytes],
        times: tuple[float, float],
        then: Callable[[Any], None],
        way: Way = Way.SHARED,
        blocks_s: float = 0.0,
    ) -> None:
        self.count = len(requests)
        self.replies: list[Any] = []
        self.then = then
        self.way = way
        self.blocks_s = blocks_s
        self.sent_s = times[0]
        self.reword: Callable[[float], bytes] | None = None
        """Makes the request of a blocking command for the seconds that are left of its limit."""
        super().__init__(pool, command, place, b"".join(requests), *times)

    def done(self, reply: Any) -> None:
        """Collect a reply."""
        self.replies.append(reply)
        if len(self.replies) == self.count:
            self._end(self.replies)

    def refused(self, link: Link, error: Exception) -> None:
        """Collect an error. If the last request is refused, the first error says why."""
        replies = [*self.replies, error] if len(self.replies) + 1 == self.count else []
        # If MULTI was refused, the commands behind it have run one by one.
        if replies and (self.count == 1 or replies[0].__class__ is not hiredis.ReplyError):
            if not self._is_sent_again(link, str(first_error(replies))):
                self.replies = replies
                self._end(replies)
        else:
            self.done(error)

    def fail(self, error: Exception) -> None:
        """Report that the replies will not arrive."""
        self._end(error)

    def _end(self, outcome: Any) -> None:
        if not self.is_over:
            self.is_over = True
            if self.command is WATCH and isinstance(outcome, list) and first_error(outcome) is None:
                self.way = Way.PINNED  # the connection now belongs to the caller
            self.then(outcome)


def first_error(replies: Sequence[Any]) -> Exception | None:
    """The first of these replies that is an error."""
    if _PLAIN.issuperset(map(type, replies)):  # much faster for long pipelines
        return None
    return next((reply for reply in replies if isinstance(reply, Exception)), None)


class Batch:
    """A pipeline in flight. `final` gets the replies of all its parts, in the order of the commands."""

    __slots__ = ("command", "final", "parts", "replies", "requests")

    def __init__(self, final: Call, requests: Sequence[Request]) -> None:
        self.final = final
        self.requests = requests
        self.command = READS if all(command.is_read for command, _, _ in requests) else PIPELINE
        self.replies: list[Any] = [None] * len(requests)
        self.parts: dict[Call, None] = {}
        """The parts that have not ended."""

    def send(self) -> None:
        """Send each node its commands in one piece.

        If any command writes, reads also go to the primaries, so that they see the writes before them."""
        pool = self.final.pool
        table = pool.reads if self.command.is_read else pool.writes
        size, parking = len(table), pool.router.parking
        groups: dict[Any, list[int]] = defaultdict(list)
        for index, (_, place, _) in enumerate(self.requests):
            link = table[place if place < size else 0]
            groups[place if link is parking else link].append(index)
        for part in [Part(self, indices) for indices in groups.values()]:
            pool.router.submit(part)

    def ended(self, part: Call) -> None:
        """Note that a part has stored its replies, or has left them to new parts."""
        self.parts.pop(part, None)
        self.final.pool.router.calls.pop(part, None)
        if self.parts:
            self.final.nudge()
        else:
            self.final.done(self.replies)


class Part(Call):
    """The commands of a pipeline that one connection takes, in their order."""

    __slots__ = ("at", "batch", "count", "indices", "refusals")

    def __init__(self, batch: Batch, indices: Sequence[int]) -> None:
        final, requests = batch.final, batch.requests
        self.count = len(indices)
        self.batch = batch
        self.indices = indices
        """The positions of its commands in the whole pipeline."""
        self.at = 0
        """The number of replies that have come."""
        self.refusals: dict[int, str] = {}
        """The errors of the commands that have not run, by their positions."""
        request = b"".join([requests[index][2] for index in indices])
        place = requests[indices[0]][1]
        super().__init__(final.pool, batch.command, place, request, final.started, final.deadline)
        batch.parts[self] = None

    def done(self, reply: Any) -> None:
        """Store the next reply."""
        if not self.is_over:
            at = self.at
            self.batch.replies[self.indices[at]] = reply
            self.at = at + 1
            if at + 1 == self.count:
                self._end(is_sent=True)

    def refused(self, link: Link, error: Exception) -> None:
        """Store an error. Whether its command is sent again depends on the replies behind it."""
        if not self.is_over:
            index = self.indices[self.at]
            command, place, _ = self.batch.requests[index]
            if is_refusal(command, place, str(error), self.pool.router.topology):
                self.refusals[index] = str(error)
            self.done(error)

    def fail(self, error: Exception) -> None:
        """Store the error in place of every missing reply."""
        if not self.is_over:
            self.is_over = True
            for index in self.indices[self.at :]:
                self.batch.replies[index] = error
            self.batch.ended(self)

    def lost(self, *, is_sent: bool) -> Sequence[Call]:
        """Stop waiting for a connection. Returns new parts for the commands that may be sent again."""
        return () if self.is_over else self._end(is_sent=is_sent)

    def _end(self, *, is_sent: bool) -> Sequence[Call]:
        """Have refused commands sent again, and return new parts for those without a reply."""
        self.is_over = True
        found = self._repeatable(is_sent=is_sent) if self.refusals or self.at < self.count else []
        parts = [Part(self.batch, indices) for indices in self._grouped(found)] if found else []
        self.batch.ended(self)
        unanswered = []
        for part in parts:
            part.tried, text = self.tried, self.refusals.get(part.indices[0])
            if text is None or self.link is None:
                unanswered.append(part)
            elif not self.pool.router.again(part, self.link, text):
                part.is_over = True  # the errors stay
                self.batch.ended(part)
        return unanswered

    def _repeatable(self, *, is_sent: bool) -> list[int]:
        """The commands that may be sent again. Others without a reply get an error.

        A command must not run after a later one on the same place, unless both only read."""
        requests, replies = self.batch.requests, self.batch.replies
        used: set[int] = set()
        written: set[int] = set()
        found: list[int] = []
        for at, index in reversed(list(enumerate(self.indices))):
            command, place, _ = requests[index]
            is_missing = at >= self.at
            is_undone = index in self.refusals or (is_missing and (command.is_read or not is_sent))
            if is_undone and place not in (written if command.is_read else used):
                found.append(index)
                continue
            if is_missing:
                replies[index] = ConnectionError("the connection ended") if is_undone else unknown(command)
            if not is_undone:
                used.add(place)
                if not command.is_read:
                    written.add(place)
        return found[::-1]

    def _grouped(self, found: list[int]) -> list[list[int]]:
        """Divide the commands that are sent again into groups with one place."""
        requests, replies = self.batch.requests, self.batch.replies
        if skipped := {index for index in found if SKIPPED.match(self.refusals.get(index, ""))}:
            # A push may announce any write before it, so they go together, unless one of them stays failed.
            last = max(skipped)
            before = {index for index in self.indices if index < last}.difference(found)
            if self.at == self.count and first_error([replies[index] for index in before]) is None:
                return [found]
            found = [index for index in found if index not in skipped]
        groups: dict[object, list[int]] = {}
        for index in found:
            is_asked = self.refusals.get(index, "").startswith("ASK ")  # ASKING is valid for one command
            groups.setdefault((index,) if is_asked else requests[index][1], []).append(index)
        return list(groups.values())
