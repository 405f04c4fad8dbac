"""Calls of several requests on one connection, and the commands that stand for such calls."""

from collections.abc import Callable, Sequence
from typing import Any

import hiredis

from trio_dynomite.client.commands import WATCH, Command
from trio_dynomite.client.link import INTERNAL, Call, Link, Owner, Way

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


def ignore(outcome: object) -> None:
    """Do nothing with replies or an error."""


class Exchange(Call):
    """Requests that run on one connection, all or none. `then` gets the list of replies, or an exception."""

    __slots__ = ("blocks_s", "count", "replies", "reword", "sent_s", "then", "way")

    def __init__(
        self,
        owner: Owner,
        level: str,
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
        super().__init__(owner, level, command, place, b"".join(requests), *times)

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


def question(
    link: Link, requests: Sequence[bytes], times: tuple[float, float], then: Callable[[Any], None] = ignore
) -> Call:
    """A call of the client itself about a connection."""
    return Exchange(link.owner, link.level, INTERNAL, 0, requests, times, then, Way.PINNED)
