"""SCRIPT and FUNCTION: manage the scripts and libraries of all nodes.

The reply to a change is sent once all connected nodes have it (https://valkey.io/commands/script-load).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.scripting.function_commands import function_command, repeated
from trio_dynomite.commands.scripting.script_commands import script_command
from trio_dynomite.commands.scripting.shared import Change
from trio_dynomite.server import lua
from trio_dynomite.server.answers.answer import Answer

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session


def script(session: Session, args: list[bytes]) -> bytes | None:
    """SCRIPT and its subcommands."""
    return _shared(session, *script_command(session.server.scripts, args))


def function(session: Session, args: list[bytes]) -> bytes | None:
    """FUNCTION and its subcommands."""
    if session.share is not None and (reply := repeated(session.server.scripts, args)) is not None:
        return reply
    reply, change = function_command(session.server.scripts, args, session.resp)
    if change and (refusal := session.server.engine.disk.refusal_of_shared()) is not None:
        return refusal
    return _shared(session, reply, change)


def _shared(session: Session, reply: bytes, change: Change) -> bytes | None:
    if not change:
        return reply
    place = session.stall()
    lua.share(session.server, change, lambda: place.done(reply))
    return None


_SCRIPT = ("debug", "exists", "flush", "help", "kill", "load", "show")
_FUNCTION = ("delete", "dump", "flush", "help", "kill", "list", "load", "restore", "stats")

ANSWERS: Mapping[str, Answer] = {
    **{f"script|{name}": script for name in _SCRIPT},
    **{f"function|{name}": function for name in _FUNCTION},
}
