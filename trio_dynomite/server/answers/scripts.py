"""SCRIPT and FUNCTION: manage the scripts and libraries of all nodes.

The reply to a change is sent once all connected nodes have it (https://valkey.io/commands/script-load).
Libraries are data, so these nodes must be enough for the level of writes.
"""

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING

from trio_dynomite.commands.scripting.function_commands import function_command, repeated
from trio_dynomite.commands.scripting.script_commands import script_command
from trio_dynomite.protocol.replies import error
from trio_dynomite.server import lua
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.confirming import confirmed
from trio_dynomite.server.deferred import reply_of

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session


def script(session: Session, args: list[bytes]) -> bytes | None:
    """SCRIPT and its subcommands."""
    reply, change = script_command(session.server.scripts, args)
    if not change:
        return reply
    place = session.connection.stall()
    lua.share(session.server, change, lambda: place.done(reply))
    return None


def function(session: Session, args: list[bytes]) -> bytes | None:
    """FUNCTION and its subcommands."""
    coordinator, level = session.server.coordinator, session.connection.write_level
    if session.state.is_at_shard_port and (reply := repeated(session.server.scripts, args)) is not None:
        return confirmed(coordinator, level, reply)
    if (
        args[1].lower() in (b"list", b"dump")
        and (outdated := lua.why_outdated(session.server, session.connection)) is not None
    ):
        return error(outdated)
    reply, change = function_command(session.server.scripts, args, session.connection.resp)
    if not change:
        return reply
    return reply_of(
        session.connection, partial(lua.share_data, session.server, change, level, reply), stalls=True
    )


_SCRIPT = ("debug", "exists", "flush", "help", "kill", "load", "show")
_FUNCTION = ("delete", "dump", "flush", "help", "kill", "list", "load", "restore", "stats")

ANSWERS: Mapping[str, Answer] = {
    **{f"script|{name}": script for name in _SCRIPT},
    **{f"function|{name}": function for name in _FUNCTION},
}
