"""Adapt the cluster's errors to what libraries do about them, just before they leave. Pure.

1. In Redis, NOREPLICAS refuses all writes of a server. So go-redis repeats a whole pipeline whose first reply
   it is. Here it can concern only some keys. If a later request may write, that library therefore gets
   TIMEOUT, which also means that nothing was written. All others get the word that their programs match.
2. No library knows UNKNOWN, but all know a connection that ends without a reply, which means the same. With
   `consistency.close_on_unknown`, they get that instead.
"""

from itertools import takewhile

from trio_dynomite.cluster.replication.batch import is_undone, is_unknown
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import PONG

REFUSED = b"-NOREPLICAS "
UNKNOWN = b"-UNKNOWN "
_NOT_FOR_ALL = b"-TIMEOUT too few replicas answer for this request, but the rest of its pipeline may run: "
_NO_WRITE = (PONG, b"-SKIPPED ", b"-LATE ")


def may_have_written(replies: bytes) -> bool:
    """Whether any of these replies can be that of a write which has run."""
    return not all(is_undone(one) or one.startswith(_NO_WRITE) for one in _each(replies))


def as_timeout(replies: bytes) -> bytes:
    """Reword the first of some replies, which is REFUSED."""
    return _NOT_FOR_ALL + replies[1:]


def before_unknown(replies: bytes) -> bytes:
    """Return the replies up to the first UNKNOWN of the cluster. A value or a script's error is none."""
    known = takewhile(lambda reply: not is_unknown(reply), _each(replies))
    return b"".join(known)


def _each(replies: bytes) -> list[bytes]:
    return elements(b"*\r\n" + replies)
