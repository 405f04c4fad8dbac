"""MONITOR: send every command of this node's clients to those that monitor."""

from time import time
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.server.modes import MONITORED, MONITORING
from trio_dynomite.server.redaction import redacted

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connection, Connections

_ESCAPES = {
    ord("\\"): "\\\\",
    ord('"'): '\\"',
    ord("\n"): "\\n",
    ord("\r"): "\\r",
    ord("\t"): "\\t",
    ord("\a"): "\\a",
    ord("\b"): "\\b",
}
_SHOWN = [_ESCAPES.get(byte) or (chr(byte) if 32 <= byte < 127 else f"\\x{byte:02x}") for byte in range(256)]


def quoted_bytes(value: bytes) -> str:
    """`value` in quotes, with escapes for what cannot be printed (Redis's `sdscatrepr`)."""
    return '"' + "".join([_SHOWN[byte] for byte in value]) + '"'


@define(eq=False)
class Monitors:
    """The sessions that monitor one node."""

    connections: Connections
    sessions: dict[Connection, None] = field(factory=dict)

    def add(self, connection: Connection) -> None:
        """Send every command to `connection` from now on."""
        self.sessions[connection] = None
        connection.state.modes |= MONITORING
        self.connections.modes |= MONITORED

    def remove(self, connection: Connection) -> None:
        """Stop sending commands to `connection`."""
        self.sessions.pop(connection, None)
        connection.state.modes &= ~MONITORING
        if not self.sessions:
            self.connections.modes &= ~MONITORED

    def show(self, who: str, spec: CommandSpec, args: list[bytes], database: int) -> None:
        """Show a command of a client's address, or of "lua". Those of administrators are not shown."""
        if "admin" not in spec.flags:
            self.show_line(who, redacted(spec.name, args), database)

    def show_line(self, who: str, args: list[bytes], database: int = 0) -> None:
        """Show a command of `who`."""
        words = " ".join([quoted_bytes(word) for word in args])
        now_s = time() + self.connections.coordinator.turn.shift_ms / 1000
        line = f"+{now_s:.6f} [{database} {who}] {words}\r\n".encode()
        for monitor in list(self.sessions):
            monitor.push(line)
