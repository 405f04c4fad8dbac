"""Refuse the pushes and messages that a client has sent behind a failed write.

They would announce what may not exist (`coordinator/requests/announcements.py`). This concerns all input that
has reached the node when it sends the error, read or not, with the rest of a request or transaction that has
begun by then. The client may have sent later requests in spite of the error, so these run.
"""

from typing import Protocol

from attrs import define


class Input(Protocol):
    """A client's socket."""

    marked: int
    """The marked bytes that are still to be handled. No read has both marked bytes and others."""

    def mark(self) -> None:
        """Mark the bytes that have arrived, and are not read yet."""

    def wait_for_turn(self, waits: bool) -> None:
        """Pause or resume reading, whether or not it is held (`intake.py`)."""


@define(eq=False)
class Skipping:
    """What a session has received behind a failed write."""

    kinds: int
    """The `CommandSpec.write_kind` of the writes that were under way."""
    refusal: str
    """The error for its pushes and messages."""
    requests: int = 0
    """How many of the session's next requests were sent behind it."""
    has_bytes: bool = False
    """Whether the bytes that are parsed next were, too."""
