"""CLIENT PAUSE: delay this node's clients, or those that write.

It affects only requests to this node. Other nodes still write to the keys here.
"""

from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.commands.spec import CommandSpec, Lua
from trio_dynomite.server.modes import PAUSED

if TYPE_CHECKING:
    from trio_dynomite.commands.scripting.host import ScriptHost
    from trio_dynomite.server.connection.connection import Connection, Connections


@define(eq=False)
class Pause:
    """The pause of one node."""

    connections: Connections
    scripts: ScriptHost
    until_s: float = 0.0
    """Monotonic time."""
    is_for_all: bool = False
    """Else for writes only."""

    def begin(self, seconds: float, *, is_for_all: bool) -> None:
        """Start or extend a pause. It never gets shorter or less strict."""
        is_on = self.is_on
        self.until_s = max(self.until_s, self.connections.coordinator.turn.after(seconds))
        self.is_for_all = is_for_all or (is_on and self.is_for_all)
        self.connections.modes |= PAUSED

    @property
    def is_on(self) -> bool:
        """Whether a pause is in effect."""
        return bool(self.connections.modes & PAUSED)

    def end(self) -> None:
        """End the pause."""
        self.until_s = 0.0
        self.connections.modes &= ~PAUSED
        held, self.connections.paused = self.connections.paused, {}
        for connection in held:
            self.connections.coordinator.turn.soon(connection.go_on)

    def tick(self) -> None:
        """End the pause when its time has come."""
        if self.is_on and self.connections.coordinator.turn.mono_s >= self.until_s:
            self.end()

    def holds(self, connection: Connection, spec: CommandSpec, args: list[bytes]) -> bool:
        """Whether `connection` must wait before it runs a command."""
        return self.is_on and self.holds_any(
            connection, may_write=self._client_may_write(connection, spec, args)
        )

    def holds_any(self, connection: Connection, *, may_write: bool) -> bool:
        """The same for a request of any protocol. If so, the end of this pause wakes the session."""
        if not (self.is_on and (self.is_for_all or may_write)):
            return False
        self.connections.paused[connection] = None
        return True

    def _client_may_write(self, connection: Connection, spec: CommandSpec, args: list[bytes]) -> bool:
        if spec.runs_queue and connection.state.transaction is not None:
            return any(self._may_write(*request) for request in connection.state.transaction.requests)
        return self._may_write(spec, args)

    def _may_write(self, spec: CommandSpec, args: list[bytes]) -> bool:
        scripts = self.scripts
        if not spec.write:
            return spec.may_replicate
        match spec.script:
            case Lua.SOURCE:
                return not _writes_nothing(args[1])
            case Lua.SHA:
                return not _writes_nothing(scripts.scripts.source(args[1]) or b"")
            case Lua.FUNCTION:
                function = scripts.libraries.function(args[1])
                return function is None or "no-writes" not in function.flags
        return True


def _writes_nothing(source: bytes) -> bool:
    """Whether the first line of a script has the flag no-writes."""
    return source[:2] == b"#!" and b"no-writes" in source.partition(b"\n")[0]
