"""Make the clients at a quorum level leave a node that is cut off (`majority.py`).

1. Cluster clients get MOVED (`guards.py`), the one answer on which all of them ask for the slots again.
2. Clients of Sentinel ask for the master only when they connect, and look like any standalone client. So
   connections are closed, as Sentinel does it at a failover. Writes from before the cut get their replies
   first, because they may have arrived, and libraries would repeat them.
3. That concerns only connections from the time in which other nodes may still have named this one. A client
   that connects later wants this very node, and gets NOREPLICAS.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.model import Level
from trio_dynomite.server import libraries
from trio_dynomite.server.modes import MONITORING, REDIRECTED, SUBSCRIBED

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

_NAMED = 3
"""Times `timeouts.down_after`: for how long other nodes may not have noticed the cut."""
_YOUNG_S = 0.5
"""A newer connection stays, so that a client which comes back learns the reason from an error."""
_ANSWER_S = 0.3
"""How long after its deadline a request has its error."""
_OF_OPERATORS = ("info", "cluster|", "config|", "sentinel", "slowlog|", "latency|", "client|list", "debug")
"""A connection stays while its last command is one of these."""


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
        for session in list(server.sessions.values()):
            session.follow_majority()
            if closes and session.created_s < before_s and session.write_level is not Level.DC_ONE:
                self._dismiss(session, is_late=now_s > answered_s)

    def _dismiss(self, session: Session, *, is_late: bool) -> None:
        if session.modes & MONITORING or session.replication:
            return
        has_replies = self.server.has_replies(session)
        listens = session.modes & SUBSCRIBED or (session.is_blocked and not has_replies)
        finds_its_way = session.modes & REDIRECTED or libraries.is_ours(session.library)
        if not listens and (finds_its_way or session.last_command.startswith(_OF_OPERATORS)):
            return
        if is_late or not has_replies:
            session.hang_up()
        elif session.client is None or not session.client.has_work():
            session.end()
