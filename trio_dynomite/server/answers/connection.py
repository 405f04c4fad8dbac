"""Commands on the connection: PING, SELECT, RESET and Dynomite's consistency levels."""

from collections.abc import Mapping
from math import inf
from typing import TYPE_CHECKING

from trio_dynomite.commands.refusals import quoted, wrong_arity
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import OK, PONG, bulk, bulk_array, integer
from trio_dynomite.server.answers.answer import Answer, ok
from trio_dynomite.server.modes import QUIET, SUBSCRIBED
from trio_dynomite.server.transaction import discard

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_BAD_NAME = "cannot contain spaces, newlines or special characters."


def ping(session: Session, args: list[bytes]) -> bytes:
    """PING [message]."""
    if len(args) > 2:
        raise CommandError(wrong_arity("ping"))
    if session.state.modes & SUBSCRIBED and session.connection.resp == 2:
        return bulk_array([b"pong", *(args[1:] or [b""])])
    return bulk(args[1]) if len(args) == 2 else PONG


def echo(session: Session, args: list[bytes]) -> bytes:
    """ECHO message."""
    return bulk(args[1])


def quit_(session: Session, args: list[bytes]) -> bytes:
    """QUIT: the connection ends after this reply."""
    session.connection.end_after_reply()
    return OK


def reset(session: Session, args: list[bytes]) -> bytes:
    """RESET: restore the state of a new connection, except for the name of the client library."""
    session.connection.resp = 2
    session.state.name = b""
    session.is_muted = False
    if not session.skip_replies:  # else it is this reply that is skipped
        session.state.modes &= ~QUIET
    session.server.pubsub.forget(session.connection)
    session.server.tracking.disable(session.connection)
    session.server.monitors.remove(session.connection)
    session.state.no_evict = session.state.no_touch = session.state.is_readonly = False
    discard(session.connection)
    session.state.database = 0
    session.connection.enter(session.server.users.newcomer())
    session.connection.lanes.until_ms = inf
    session.connection.set_levels(session.server.read_level, session.server.write_level)
    return b"+RESET\r\n"


def select(session: Session, args: list[bytes]) -> bytes:
    """SELECT number."""
    session.state.database = session.server.databases.number_of(args[1])
    return OK


def readonly(session: Session, args: list[bytes]) -> bytes:
    """READONLY and READWRITE. Any node serves any key either way."""
    session.state.is_readonly = args[0].lower() == b"readonly"
    return OK


def checked_name(name: bytes, what: str) -> bytes:
    """Return `name` if it is valid in CLIENT LIST. Raises CommandError, which calls it `what`."""
    if any(not 33 <= byte <= 126 for byte in name):
        raise CommandError(f"ERR {what} {_BAD_NAME}")
    return name


def consistency(session: Session, args: list[bytes]) -> bytes:
    """DYNO_CONFIG:CONN_CONSISTENCY level: of this connection's reads and writes (Dynomite C4)."""
    word = args[1].decode("utf-8", "replace").upper()
    if word not in Level.__members__:
        known = ", ".join(Level.__members__)
        raise CommandError(f"ERR '{quoted(args[1])}' is no consistency level; use one of {known}")
    session.connection.set_levels(Level[word], Level[word], are_chosen=True)
    return OK


def deadline(session: Session, args: list[bytes]) -> bytes:
    """DYNO_CONFIG:CONN_DEADLINE [unix-time-milliseconds]: no later write of this connection starts after that
    time; 0 removes the limit. Returns the time of this node."""
    if len(args) > 2:
        raise CommandError(wrong_arity("dyno_config:conn_deadline"))
    if len(args) == 2:
        if not args[1].isdigit() or len(args[1]) > 18:
            raise CommandError("ERR the deadline must be a Unix time in milliseconds, or 0")
        session.connection.lanes.until_ms = int(args[1]) or inf
    return integer(int(session.server.coordinator.turn.steady_ms))


def members(session: Session, args: list[bytes]) -> bytes:
    """DYNO_CONFIG:MEMBERS: the fields of INFO that a client needs for routing. INFO itself is @dangerous."""
    node, peers = session.server.coordinator.node, session.server.coordinator.roster.peers
    lines = [f"node:{node.name}", f"datacenter:{node.datacenter}", f"rack:{node.rack}"]
    lines += ["is_cut_off:1"] * session.server.majority.is_cut_off
    lines += [
        f"peer_{name}:liveness={peer.presence.liveness.value},datacenter={peer.node.datacenter},rack={peer.node.rack}"
        for name, peer in sorted(peers.items())
    ]
    return bulk("\r\n".join(lines).encode())


ANSWERS: Mapping[str, Answer] = {
    "ping": ping,
    "echo": echo,
    "quit": quit_,
    "reset": reset,
    "select": select,
    "dyno_config:conn_consistency": consistency,
    "dyno_config:conn_deadline": deadline,
    "dyno_config:members": members,
    "readonly": readonly,
    "readwrite": readonly,
    "asking": ok,
}
