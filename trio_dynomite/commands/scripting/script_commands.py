"""SCRIPT: manage the scripts of a node (https://valkey.io/commands/script/).

Each subcommand is a function `(host, args) → (reply, change)`. The caller gives the change a timestamp,
applies it here and sends it to the other nodes.
"""

from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.scripting.host import ScriptHost
from trio_dynomite.commands.scripting.scripts import NO_SCRIPT
from trio_dynomite.commands.scripting.shared import FLUSH, SCRIPT, Change
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, ONE, ZERO, array, bulk

NOT_BUSY = "NOTBUSY No scripts in execution right now."

_NO_DEBUGGER = "ERR The Lua debugger is not supported here"


def script_command(host: ScriptHost, args: list[bytes]) -> tuple[bytes, Change]:
    """Return the reply to a SCRIPT request, and the change for all nodes.

    Raises:
        CommandError: the request is refused.
    """
    return _ANSWERS[args[1].lower()](host, args)


def _load(host: ScriptHost, args: list[bytes]) -> tuple[bytes, Change]:
    if args[2] not in host.scripts.loaded():
        host.refuse_too_many([args[2]])
    sha = host.scripts.load(args[2])
    return bulk(sha), [(SCRIPT + sha, args[2])]


def _exists(host: ScriptHost, args: list[bytes]) -> tuple[bytes, Change]:
    return array([ZERO if host.scripts.source(sha) is None else ONE for sha in args[2:]]), []


def _show(host: ScriptHost, args: list[bytes]) -> tuple[bytes, Change]:
    source = host.scripts.source(args[2])
    if source is None:
        raise CommandError(NO_SCRIPT)
    return bulk(source), []


def _flush(host: ScriptHost, args: list[bytes]) -> tuple[bytes, Change]:
    if len(args) > 3 or (len(args) == 3 and args[2].upper() not in (b"SYNC", b"ASYNC")):
        raise CommandError("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
    return OK, [(FLUSH + SCRIPT, None)]


def _kill(host: ScriptHost, args: list[bytes]) -> tuple[bytes, Change]:
    """Reply that no script is running, because nothing else runs during a script."""
    raise CommandError(NOT_BUSY)


def _debug(host: ScriptHost, args: list[bytes]) -> tuple[bytes, Change]:
    mode = args[2].upper()
    if mode not in (b"YES", b"SYNC", b"NO"):
        raise CommandError("ERR Use SCRIPT DEBUG YES/SYNC/NO")
    if mode != b"NO":
        raise CommandError(_NO_DEBUGGER)
    return OK, []


def _help(host: ScriptHost, args: list[bytes]) -> tuple[bytes, Change]:
    return documented_help(host, args), []


_ANSWERS = {
    b"load": _load,
    b"exists": _exists,
    b"show": _show,
    b"flush": _flush,
    b"kill": _kill,
    b"debug": _debug,
    b"help": _help,
}
