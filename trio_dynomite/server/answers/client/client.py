"""CLIENT: manage connections and their names and options.

Source: https://valkey.io/commands/client and `networking.c`.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.refusals import SYNTAX, quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import (
    NULL,
    OK,
    bulk,
    bytes_of,
    integer,
    verbatim,
)
from trio_dynomite.server import libraries
from trio_dynomite.server.answers.answer import (
    Answer,
    help_answer,
    refused,
    yes_or_no,
)
from trio_dynomite.server.answers.client.help import CLIENT_HELP
from trio_dynomite.server.answers.client.listing import client_kill, client_list, client_unblock
from trio_dynomite.server.answers.connection import checked_name
from trio_dynomite.server.connection.line import client_line
from trio_dynomite.server.modes import QUIET
from trio_dynomite.server.times import timeout_ms

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session


def client_id(session: Session, args: list[bytes]) -> bytes:
    """CLIENT ID."""
    return integer(session.state.id)


def client_info(session: Session, args: list[bytes]) -> bytes:
    """CLIENT INFO."""
    return verbatim(bytes_of(client_line(session.connection)) + b"\n", session.connection.resp)


def client_getname(session: Session, args: list[bytes]) -> bytes:
    """CLIENT GETNAME."""
    return bulk(session.state.name) if session.state.name else NULL[session.connection.resp]


def client_setname(session: Session, args: list[bytes]) -> bytes:
    """CLIENT SETNAME name: an empty name removes it."""
    session.state.name = checked_name(args[2], "Client names")
    return OK


def client_setinfo(session: Session, args: list[bytes]) -> bytes:
    """CLIENT SETINFO LIB-NAME|LIB-VER value."""
    option = args[2].lower()
    if option == b"lib-name":
        session.state.library = checked_name(args[3], "lib-name")
        # Our client finds the ports for Dyno in token maps, but asks only one node for all keys.
        if libraries.is_ours(session.state.library) and not session.server.is_cluster:
            session.state.is_at_shard_port = False
    elif option == b"lib-ver":
        session.state.library_version = checked_name(args[3], "lib-ver")
    else:
        raise CommandError(f"ERR Unrecognized option '{quoted(args[2])}'")
    return OK


def client_reply(session: Session, args: list[bytes]) -> bytes:
    """CLIENT REPLY ON|OFF|SKIP. Neither OFF nor SKIP has a reply of its own."""
    match args[2].lower():
        case b"on":
            session.is_muted, session.skip_replies = False, 0
            session.state.modes &= ~QUIET
        case b"off":
            session.is_muted = True
            session.state.modes |= QUIET
        case b"skip":
            # Also covers the reply to SKIP itself, which the session drops, too.
            session.skip_replies = 0 if session.is_muted else 2
            session.state.modes |= QUIET
        case _:
            raise CommandError(SYNTAX)
    return OK


def client_no_evict(session: Session, args: list[bytes]) -> bytes:
    """CLIENT NO-EVICT ON|OFF: shown by CLIENT LIST, without other effect, because no client is evicted."""
    session.state.no_evict = yes_or_no(args[2], b"on", b"off")
    return OK


def client_no_touch(session: Session, args: list[bytes]) -> bytes:
    """CLIENT NO-TOUCH ON|OFF: shown by CLIENT LIST, without other effect."""
    session.state.no_touch = yes_or_no(args[2], b"on", b"off")
    return OK


def client_capa(session: Session, args: list[bytes]) -> bytes:
    """CLIENT CAPA capability…: store the one that Valkey knows, redirect."""
    if any(word.lower() == b"redirect" for word in args[2:]):
        session.state.capabilities = b"r"
    return OK


def client_pause(session: Session, args: list[bytes]) -> bytes:
    """CLIENT PAUSE milliseconds [WRITE|ALL]: of this node's clients."""
    is_for_all = True
    if len(args) > 3:
        if args[3].lower() not in (b"write", b"all"):
            raise CommandError("ERR CLIENT PAUSE mode must be WRITE or ALL")
        is_for_all = args[3].lower() == b"all"
    session.server.pause.begin(timeout_ms(args[2]) / 1000, is_for_all=is_for_all)
    return OK


def client_unpause(session: Session, args: list[bytes]) -> bytes:
    """CLIENT UNPAUSE."""
    session.server.pause.end()
    return OK


ANSWERS: Mapping[str, Answer] = {
    "client|capa": client_capa,
    "client|getname": client_getname,
    "client|help": help_answer("CLIENT", CLIENT_HELP),
    "client|id": client_id,
    "client|import-source": refused("Server is not in import mode"),
    "client|info": client_info,
    "client|kill": client_kill,
    "client|list": client_list,
    "client|no-evict": client_no_evict,
    "client|no-touch": client_no_touch,
    "client|pause": client_pause,
    "client|reply": client_reply,
    "client|setinfo": client_setinfo,
    "client|setname": client_setname,
    "client|unblock": client_unblock,
    "client|unpause": client_unpause,
}
