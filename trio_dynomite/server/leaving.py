"""Make the clients at a quorum level leave a node that is cut off (`majority.py`).

1. Cluster clients get MOVED (`guards.py`), the one answer on which all of them ask for the slots again.
2. Clients of Sentinel ask for the master only when they connect, and look like any standalone client. So
   connections are closed, as Sentinel does it at a failover. Writes from before the cut get their replies
   first, because they may have arrived, and libraries would repeat them.
3. That concerns only connections from the time in which other nodes may still have named this one. A client
   that connects later wants this very node, and gets NOREPLICAS.
"""

from math import inf
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.model import Level
from trio_dynomite.server import libraries
from trio_dynomite.server.modes import MONITORING, REDIRECTED, SUBSCRIBED

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connection
    from trio_dynomite.server.server import Server

_NAMED = 3
"""Times `timeouts.down_after`: for how long other nodes may not have noticed the cut."""
_YOUNG_S = 0.5
"""A newer connection stays, so that a client which comes back learns the reason from an error."""
_ANSWER_S = 0.3
"""How long after its deadline a request has its error."""
_OF_OPERATORS = ("info", "cluster|", "config|", "sentinel", "slowlog|", "latency|", "client|list", "debug")
"""A connection stays while its last command is one of these."""


def follow_majority(server: Server, connection: Connection) -> None:
    """Begin or end the mode REDIRECTED."""
    connection.state.modes &= ~REDIRECTED
    if connection.state.is_at_shard_port and server.shares.has_slots and server.must_leave(connection):
        connection.state.modes |= REDIRECTED
        connection.leave_core()


@define(eq=False)
class Leaving:
    """Sends the clients of one node away."""

    server: Server
    _noticed_s: float = inf
    """The monotonic time since which the node knows that it is cut off."""

    def look(self) -> None:
        """Called at each tick while the node is cut off, and once afterwards."""
        server, now_s = self.server, self.server.coordinator.turn.mono_s
        is_cut_off, down_after_s = server.majority.is_cut_off, server.settings.timeouts.down_after
        self._noticed_s = min(self._noticed_s, now_s) if is_cut_off else inf
        answered_s = self._noticed_s - down_after_s + server.coordinator.deadlines.patience_s + _ANSWER_S
        # At DC_ONE, this node names itself as the master, so its clients would only come back.
        closes = is_cut_off and server.write_level is not Level.DC_ONE
        before_s = min(self._noticed_s + _NAMED * down_after_s, now_s - _YOUNG_S)
        server.catch_up()
        for connection in list(server.connections.of_redis.values()):
            follow_majority(server, connection)
            if (
                closes
                and connection.state.created_s < before_s
                and connection.write_level is not Level.DC_ONE
            ):
                self._dismiss(connection, is_late=now_s > answered_s)

    def _dismiss(self, connection: Connection, *, is_late: bool) -> None:
        if connection.state.modes & MONITORING or connection.state.replication:
            return
        has_replies = self.server.has_replies(connection)
        listens = connection.state.modes & SUBSCRIBED or (connection.is_blocked and not has_replies)
        finds_its_way = connection.state.modes & REDIRECTED or libraries.is_ours(connection.state.library)
        if not listens and (finds_its_way or connection.state.last_command.startswith(_OF_OPERATORS)):
            return
        if is_late or not has_replies:
            connection.hang_up()
        elif connection.client is None or not connection.client.has_work():
            connection.end()
