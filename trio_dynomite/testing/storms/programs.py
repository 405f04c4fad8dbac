"""Simulated clients with a connection, which reconnect when it ends."""

from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection

if TYPE_CHECKING:
    from trio_dynomite.testing.storms.asking import Asking


@define(eq=False)
class Program:
    """A client that performs one action after another, with pauses."""

    workload: Asking
    nodes: list[str]
    """The nodes that it may connect to."""
    connection: Connection | None = field(default=None, init=False)
    number: int = field(default=0, init=False)
    """The number of its connection, among those of all programs."""
    _things: int = field(default=0, init=False)
    """The number of completed actions."""

    def begin(self) -> None:
        """Perform the next action, if a node is available."""
        workload = self.workload
        if not workload.is_running:
            return
        connection = self.connected()
        if connection is None:
            self.go_on()
        else:
            self.act(connection)

    def act(self, connection: Connection) -> None:
        """Perform an action, then call `go_on`."""
        raise NotImplementedError

    def pushed(self, message: Any) -> None:
        """Handle a message that the node pushed."""

    def opened(self, connection: Connection) -> None:
        """Prepare a new connection."""

    def go_on(self) -> None:
        """End this action, and schedule the next."""
        self._things += 1
        self.workload.after_pause(self.begin)

    def leave_after(self, connection: Connection, seconds: float) -> None:
        """Close the connection after some seconds, unless the current action has ended."""
        begun = self._things
        self.workload.simulation.timeline.after(
            seconds, lambda: connection.leave() if self._things == begun else None
        )

    def connected(self) -> Connection | None:
        """The connection, opened if necessary. None if no node accepts one."""
        workload = self.workload
        if self.connection is None or not self.connection.is_open:
            up = [node for name in self.nodes if (node := workload.simulation.nodes[name]).is_serving]
            if not up:
                return None
            workload.connections += 1
            self.number = workload.connections
            self.connection = Connection.open(workload.rng.choice(up), Level.DC_QUORUM, self.pushed)
            self.opened(self.connection)
        return self.connection
