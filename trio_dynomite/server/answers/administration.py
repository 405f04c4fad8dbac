"""MONITOR, and Redis's administrative commands that make no sense in a cluster without masters.

Those are refused, with Redis Cluster's own text if it refuses them, too.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK
from trio_dynomite.server.answers.answer import Answer, refused
from trio_dynomite.server.modes import MONITORING

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session


def monitor(session: Session, args: list[bytes]) -> bytes:
    """MONITOR. A session that already monitors gets no reply, as in Redis."""
    if session.is_executing:
        raise CommandError("ERR MONITOR isn't allowed for DENY BLOCKING client")
    if session.state.modes & MONITORING:
        return b""
    session.server.monitors.add(session.connection)
    return OK


def replicaof(session: Session, args: list[bytes]) -> bytes:
    """REPLICAOF NO ONE, which every node is; any other is refused as in Redis Cluster."""
    if [word.lower() for word in args[1:]] == [b"no", b"one"]:
        return OK
    raise CommandError("ERR REPLICAOF not allowed in cluster mode.")


ANSWERS: Mapping[str, Answer] = {
    "bgrewriteaof": refused(
        "BGREWRITEAOF is not supported: storage compacts its files by itself; use BGSAVE for a backup"
    ),
    "failover": refused("FAILOVER not allowed in cluster mode."),
    "migrate": refused("MIGRATE is not supported: keys belong where the ring places them"),
    "monitor": monitor,
    "replicaof": replicaof,
    "shutdown": refused(
        "SHUTDOWN is not supported: send SIGTERM to the supervisor, or to a node that runs without one"
    ),
    "slaveof": replicaof,
    "swapdb": refused("SWAPDB is not allowed in cluster mode"),
}
