"""Definitions that the simulated clients share: levels, timeouts, and the meaning of replies."""

import enum

from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import FAILURES, REFUSALS, is_failure

Request = list[bytes] | list[list[bytes]]
"""A command, or the commands of a transaction."""
DURABLE = (Level.DC_QUORUM, Level.DC_SAFE_QUORUM, Level.DC_EACH_SAFE_QUORUM)
"""The levels whose acknowledged writes must never be lost."""
LOCAL = DURABLE[:2]
"""The levels that need only the client's own datacenter."""
PATIENCE_S = 6.0
"""Seconds after which a client stops waiting. The outcome of its request is then unknown."""
_UNDONE = (
    *(b"-" + word.encode() for word in REFUSALS),
    b"-EXECABORT Transaction discarded because of: SKIPPED",
)


class Result(enum.Enum):
    """The outcome of a request."""

    DONE = "done"
    UNDONE = "undone"
    """The request was refused and not executed."""
    UNKNOWN = "unknown"
    """The request may have been executed, or may still be."""
    WRONG = "wrong"
    """An error that these clients must never get."""


def result_of(reply: bytes) -> Result:
    """The outcome that a reply reports. b"" means that no reply arrived."""
    assert is_failure(reply) or not reply.startswith(FAILURES), f"no node would recognize {reply!r}"
    if not reply or reply.startswith(b"-UNKNOWN"):
        return Result.UNKNOWN
    if reply.startswith(_UNDONE):
        return Result.UNDONE
    return Result.WRONG if reply.startswith(b"-") else Result.DONE
