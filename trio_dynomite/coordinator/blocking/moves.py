"""BLMOVE and BRPOPLPUSH between keys that only the transaction coordinator can write together (`locks/`).

The transaction coordinator never waits: it moves an element, or finds none. So the command waits in the queue
of its source with an internal command that takes nothing, and is tried at the transaction coordinator when it
is called. Its place stays reserved meanwhile.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.coordinator.requests.internal_commands import TRANSACTION, pack_transaction
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.protocol.replies import NULL, NULL_ARRAY, is_error

if TYPE_CHECKING:
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.requests.router import Router

_FROM_LIST = b"*2\r\n+list\r\n"
"""Begins the reply to a transaction of TYPE and a move, if the source is a list."""


@define(eq=False)
class Move:
    """The command that a blocked client has sent."""

    spec: CommandSpec
    args: list[bytes]
    is_due: bool = True
    """Whether to try it at the transaction coordinator next."""
    has_waited: bool = False
    """Whether it was called from its queue. If the source has another type by then, it waits on."""

    def attempt(self, router: Router, blocked: Request, then: Callable[[bytes | None], None]) -> None:
        """Try it. `then` gets the reply, or None if there was nothing to move."""

        def replied(reply: bytes) -> None:
            if self.has_waited and reply.startswith(b"-WRONGTYPE"):
                # The error does not name its key. Finding that out in the queue would cost the place there.
                packed = pack_transaction([], [[b"TYPE", self.args[1]], self.args])
                submit(TRANSACTION, [TRANSACTION.name.encode(), packed, *self.args[1:3]], replied_with_type)
            else:
                end(reply)

        def replied_with_type(reply: bytes) -> None:
            if is_error(reply):
                then(reply)
            elif reply.startswith(_FROM_LIST):
                end(reply.removeprefix(_FROM_LIST))
            else:
                then(None)

        def end(reply: bytes) -> None:
            then(None if reply in (NULL[blocked.resp], NULL_ARRAY[blocked.resp]) else reply)

        def submit(spec: CommandSpec, args: list[bytes], on_reply: Callable[[bytes], None]) -> None:
            attempt = Request.of(blocked, spec, args, ReplyTo(on_reply))
            if (reply := router.submit_joint(spec, args, attempt, b"")) is not None:
                on_reply(reply)

        self.is_due = False
        submit(self.spec, self.args, replied)
