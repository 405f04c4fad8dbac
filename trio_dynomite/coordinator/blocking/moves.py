"""BLMOVE and BRPOPLPUSH between keys that only the borrower can write together (`loans/`).

The borrower never waits: it moves an element, or finds none. So the command waits in the queue of its source
with an internal command that takes nothing, and is tried at the borrower when it is called. Its place stays
reserved meanwhile.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.protocol.replies import NULL, NULL_ARRAY

if TYPE_CHECKING:
    from trio_dynomite.commands.row import Row
    from trio_dynomite.coordinator.requests.router import Router


@define(eq=False)
class Move:
    """The command that a blocked client has sent."""

    row: Row
    args: list[bytes]
    is_due: bool = True
    """Whether to try it at the borrower next."""
    has_waited: bool = False
    """Whether it was called from its queue. If the source has another type by then, it waits on."""

    def attempt(self, router: Router, blocked: Request, then: Callable[[bytes | None], None]) -> None:
        """Try it. `then` gets the reply, or None if there was nothing to move."""

        def replied(reply: bytes) -> None:
            is_null = reply in (NULL[blocked.resp], NULL_ARRAY[blocked.resp])
            then(None if is_null or (self.has_waited and reply.startswith(b"-WRONGTYPE")) else reply)

        self.is_due = False
        attempt = Request.of(blocked, self.row, self.args, ReplyTo(replied))
        if (reply := router.submit_joint(self.row, self.args, attempt, b"")) is not None:
            replied(reply)
