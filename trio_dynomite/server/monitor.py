"""MONITOR: send every command of this node's clients to those that monitor."""

from __future__ import annotations

from time import time
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.server.modes import MONITORED, MONITORING
from trio_dynomite.server.redaction import redacted

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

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

    server: Server
    sessions: dict[Session, None] = field(factory=dict)

    def add(self, session: Session) -> None:
        """Send every command to `session` from now on."""
        self.sessions[session] = None
        session.modes |= MONITORING
        self.server.modes |= MONITORED

    def remove(self, session: Session) -> None:
        """Stop sending commands to `session`."""
        self.sessions.pop(session, None)
        session.modes &= ~MONITORING
        if not self.sessions:
            self.server.modes &= ~MONITORED

    def show(self, session: Session, spec: CommandSpec, args: list[bytes], database: int) -> None:
        """`session` runs a command. Those of administrators are not shown."""
        self._show(session.address, spec, args, database)

    def show_script(self, spec: CommandSpec, args: list[bytes], database: int) -> None:
        """Show a command of a script."""
        self._show("lua", spec, args, database)

    def _show(self, who: str, spec: CommandSpec, args: list[bytes], database: int) -> None:
        if "admin" not in spec.flags:
            self.show_line(who, redacted(spec.name, args), database)

    def show_line(self, who: str, args: list[bytes], database: int = 0) -> None:
        """Show a command of `who`."""
        words = " ".join([quoted_bytes(word) for word in args])
        line = f"+{time():.6f} [{database} {who}] {words}\r\n".encode()
        for monitor in list(self.sessions):
            monitor.push(line)
