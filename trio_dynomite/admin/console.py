"""A console: asks a node what Redis-protocol clients ask it, in a turn, without a connection."""

from typing import TYPE_CHECKING

import hiredis
import trio
from attrs import define, field

from trio_dynomite.admin.replies import RefusedError
from trio_dynomite.errors import CommandError
from trio_dynomite.server.session import Session

if TYPE_CHECKING:
    from trio_dynomite.admin.site import Site
    from trio_dynomite.server.answers.answer import Answer

CONFLICT = 409


@define(eq=False)
class _Collector:
    """The pipe of an internal session; it collects the reply."""

    received: bytes = b""
    unsent: int = 0
    is_over: trio.Event = field(factory=trio.Event)

    def write(self, data: bytes) -> None:
        self.received += data
        self.is_over.set()

    def close(self, reason: str = "") -> None:
        self.is_over.set()

    def close_when_sent(self) -> None:
        self.is_over.set()

    def hold(self, held: bool) -> None:
        pass


async def ask(site: Site, answer: Answer, *words: str | int) -> object:
    """The reply of a command, decoded. Raises RefusedError with what the node says against it."""
    collector, turn = _Collector(), site.observer.turn
    refusals: list[CommandError] = []
    args = [str(word).encode() for word in words]
    connection = site.observer.server.open_session(collector, "admin port", "")
    session = connection.session
    assert isinstance(session, Session)

    def act() -> None:
        try:
            reply = answer(session, args)
        except CommandError as refusal:
            refusals.append(refusal)
        else:
            if reply is not None:
                collector.write(reply)

    try:
        turn(act)
        if not refusals:
            await collector.is_over.wait()
    finally:
        turn(lambda: connection.closed("the console has its reply"))
    if refusals:
        raise RefusedError(CONFLICT, str(refusals[0]).removeprefix("ERR "))
    reader = hiredis.Reader(errors="replace", encoding="utf-8")
    reader.feed(collector.received)
    reply = reader.gets()
    if isinstance(reply, hiredis.ReplyError):
        raise RefusedError(CONFLICT, str(reply).removeprefix("ERR "))
    return reply
