"""Answers that read the disk, and so may take several turns."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from trio_dynomite.errors import UnreadableError

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

Step = Callable[[Callable[[], None]], bytes | None]
"""Returns the reply; or None, and has its argument called when it can go on."""


def in_steps(session: Session, step: Step) -> bytes | None:
    """Repeat `step` until it has the reply. The client's later commands wait."""

    def go_on() -> None:
        try:
            reply = step(go_on)
        except UnreadableError as error:
            reply = session.server.coordinator.executor.report_bug(session.state.last_command, error)
        if reply is not None:
            place.done(reply)

    if (reply := step(go_on)) is None:
        place = session.connection.stall()
    return reply
