"""Disconnect clients that send nothing for longer than `timeout`, unless they wait for a reply.

Source: `clientsCronHandleTimeout` in Valkey's `timeout.c`.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.server.modes import MONITORING, SUBSCRIBED

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connections

_LOOK_S = 1.0


@define(eq=False)
class IdleClients:
    """Disconnects the idle clients of a node."""

    connections: Connections
    after: Callable[[float, Callable[[], None]], None]
    catch_up: Callable[[], None]
    timeout_s: int = 0
    """0: they may stay."""
    _is_looking: bool = False

    def set_timeout(self, seconds: int) -> None:
        """Change how long they may be idle."""
        self.timeout_s = seconds
        if seconds and not self._is_looking:
            self._is_looking = True
            self.after(_LOOK_S, self._look)

    def _look(self) -> None:
        self._is_looking = False
        if not self.timeout_s:
            return
        self.catch_up()
        before_s = self.connections.coordinator.turn.mono_s - self.timeout_s
        for connection in list(self.connections.by_id.values()):
            in_core = connection.client is not None and connection.client.has_work()
            listens = connection.state.modes & (SUBSCRIBED | MONITORING)
            waits = connection.is_waiting or connection.is_blocked or in_core or listens
            if connection.state.last_active_s < before_s and not waits:
                connection.pipe.close("it was idle for longer than timeout")
        self.set_timeout(self.timeout_s)
