"""AUTH, and HELLO, which can include it.

Source: `authCommand` in Valkey's `acl.c`, `helloCommand` in `networking.c`.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.access.words import DEFAULT
from trio_dynomite.commands.numeric import bounded_argument
from trio_dynomite.commands.refusals import SYNTAX, quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import EMPTY_ARRAY, OK, bulk, integer, mapping
from trio_dynomite.server.answers.answer import REDIS_VERSION, Answer, mode_of
from trio_dynomite.server.answers.connection import checked_name
from trio_dynomite.server.answers.modules import modules_reply
from trio_dynomite.server.permission import log_in

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

_NO_PASSWORD = (
    "ERR AUTH <password> called without any password configured for the default user."
    " Are you sure your configuration is correct?"
)
WRONG_PASSWORD = "WRONGPASS invalid username-password pair or user is disabled."
LOG_IN_FIRST = (
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH"
    " <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the"
    " same time"
)


def auth(session: Session, args: list[bytes]) -> bytes:
    """AUTH [user] password."""
    if len(args) > 3:
        raise CommandError(SYNTAX)
    if len(args) == 2 and session.server.users.default.needs_no_password:
        raise CommandError(_NO_PASSWORD)
    name = args[1] if len(args) == 3 else DEFAULT
    if not log_in(session.connection, name, args[-1], args[0]):
        raise CommandError(WRONG_PASSWORD)
    return OK


@define
class Greeting:
    """The parsed options of HELLO."""

    resp: int
    login: tuple[bytes, bytes] | None = None
    """User and password."""
    name: bytes | None = None


def hello(session: Session, args: list[bytes]) -> bytes:
    """HELLO [2|3 [AUTH user password] [SETNAME name]]. Nothing changes when any part is refused."""
    greeting = parse_hello(args, session.connection.resp)
    if greeting.login is not None and not log_in(session.connection, *greeting.login, args[0]):
        raise CommandError(WRONG_PASSWORD)
    if session.state.user is session.server.users.stranger:
        raise CommandError(LOG_IN_FIRST)
    session.connection.resp = greeting.resp
    if greeting.name is not None:
        session.state.name = greeting.name
    return introduction(session.server, session.connection.resp, session.state.id, mode_of(session))


def _protocol(word: bytes) -> int:
    version = bounded_argument(word, "ERR Protocol version is not an integer or out of range")
    if version not in (2, 3):
        raise CommandError("NOPROTO unsupported protocol version")
    return version


def parse_hello(args: list[bytes], resp: int) -> Greeting:
    """Parse HELLO on a connection with protocol `resp`. Raises CommandError."""
    greeting, at = Greeting(_protocol(args[1]) if len(args) > 1 else resp), 2
    while at < len(args):
        word, left = args[at].upper(), len(args) - at - 1
        if word == b"AUTH" and left >= 2:
            greeting.login = (args[at + 1], args[at + 2])
            at += 3
        elif word == b"SETNAME" and left >= 1:
            greeting.name = checked_name(args[at + 1], "Client names")
            at += 2
        else:
            raise CommandError(f"ERR Syntax error in HELLO option '{quoted(args[at])}'")
    return greeting


def introduction(server: Server, resp: int, client_id: int, mode: str) -> bytes:
    """Encode the reply to HELLO. A Sentinel has no role."""
    pairs = [
        (b"server", bulk(b"redis")),
        (b"version", bulk(REDIS_VERSION.encode())),
        (b"proto", integer(resp)),
        (b"id", integer(client_id)),
        (b"mode", bulk(mode.encode())),
        *([] if mode == "sentinel" else [(b"role", bulk(b"master"))]),
        (b"modules", EMPTY_ARRAY if mode == "sentinel" else modules_reply(server, resp)),
        (b"availability_zone", bulk(server.coordinator.node.rack.encode())),
    ]
    return mapping([(bulk(key), value) for key, value in pairs], resp)


ANSWERS: Mapping[str, Answer] = {"auth": auth, "hello": hello}
