"""Check what the user of a session may do, and apply changes of users to their sessions.

Sessions whose user has no restrictions skip the check. The others have the mode GATED, and `refusal` is
called for each of their commands.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from trio_dynomite.access import gate
from trio_dynomite.access.denial import NOT_AUTHENTICATED, Denial, Reason
from trio_dynomite.access.passwords import HASH_MARK
from trio_dynomite.access.user import User
from trio_dynomite.access.words import DEFAULT
from trio_dynomite.cluster.links.broadcast import Entries, Topic
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.errors import ProtocolError
from trio_dynomite.protocol.replies import error
from trio_dynomite.server.answers.client.line import client_line
from trio_dynomite.server.modes import MULTI

if TYPE_CHECKING:
    from trio_dynomite.server.paced import Paced
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

USERS = b"users"
"""The topic under which nodes send each other their users."""
STRANGERS_OUTPUT = 1 << 16
"""Bytes that a client that has not logged in may leave unread before it is disconnected."""
TOPLEVEL = "toplevel"
IN_MULTI = "multi"
"""The origins of a command in ACL LOG."""


def must_log_in(session: Session, spec: CommandSpec | None, args: list[bytes]) -> str | None:
    """Return the error for a client that has not logged in. Call it before any other check. A request that is
    too long ends the session."""
    if not is_stranger(session):
        return None
    why = gate.too_much(len(args), max(map(len, args)))
    if why is not None:
        session.is_closing = True
        return f"ERR Protocol error: {why}"
    return NOT_AUTHENTICATED if gate.must_log_in(session.server.users, session.user, spec) else None


def is_stranger(session: Session) -> bool:
    """Whether this client must log in before it may do anything."""
    return session.user is session.server.users.stranger and not session.server.users.is_open


def announces_too_much(session: Session) -> ProtocolError | None:
    """Return the error that ends a session which has not logged in and announces a request that is too
    long."""
    why = gate.too_much(*session.reader.announced) if is_stranger(session) else None
    return None if why is None else ProtocolError(why)


def leaves_too_much_unread(session: Session) -> bool:
    """Whether a client that has not logged in does not read its replies."""
    return is_stranger(session) and session.pipe.unsent > STRANGERS_OUTPUT


def refusal(session: Session, spec: CommandSpec, args: list[bytes]) -> str | None:
    """Why a session may not run, or queue, a command from its client; or None. It is noted in the log."""
    users = session.server.users
    if (why := must_log_in(session, spec, args)) is not None:
        return why
    database = (session.transaction or session).database
    denial = gate.denial(users, session.user, spec, args, database)
    if denial is None or (denial.reason is Reason.PATTERN and session.modes & MULTI):
        return None
    note(session, denial, IN_MULTI if session.modes & MULTI else TOPLEVEL)
    return denial.reply


def note(session: Session, denial: Denial, context: str) -> None:
    """Write into the log that a session was refused something."""
    if denial.reason is Reason.PATTERN:
        return
    now_ms = session.server.coordinator.turn.now_ms
    session.server.users.log.note(
        denial.reason, context, denial.object, denial.user, client_line(session), now_ms
    )


def log_in(session: Session, name: bytes, password: bytes, command: bytes) -> bool:
    """Make `name` the session's user, if that is the password; else note it in the log."""
    user = session.server.users.authenticate(name, password)
    if user is None:
        note(session, Denial(Reason.AUTH, name, "", command), IN_MULTI if session.modes & MULTI else TOPLEVEL)
        return False
    session.enter(user)
    return True


def after_change(server: Server, changed: Iterable[User], asking: Session | None = None) -> None:
    """Apply a change of users, made by the session `asking` or by another node, to their sessions.

    Sessions of deleted users end, and those with subscriptions that their user may no longer have.
    A blocked command that is now forbidden fails.
    """
    users = set(changed)
    for client in [client for client in server.clients.values() if client.user in users]:
        if server.users.find(client.user.name) is not client.user:
            _end(client, asking, "its user was deleted")
    for session in [session for session in server.sessions.values() if session.user in users]:
        if not _may_go_on_listening(session):
            _end(session, asking, "its user may not listen to that channel any more")
        session.enter(session.user)
        _check_blocked(session)


def _check_blocked(session: Session) -> None:
    server = session.server
    blocked = server.coordinator.blocking.of(session)  # it takes a pop over from the native core
    if blocked is None or (request := session.last_blocking) is None:
        return
    denial = gate.denial(server.users, session.user, *request, session.database)
    if denial is not None:
        note(session, denial, TOPLEVEL)
        blocked.end_with(error(denial.reply))


def change_default(server: Server, rules: list[bytes]) -> None:
    """Apply valid rules to the default user."""
    after_change(server, [server.users.change(DEFAULT, rules, server.coordinator.keyspace.clock.next())])


def default_password(server: Server) -> bytes:
    """Return the value of `requirepass`: the hash of the default user's password, in the form that sets
    it."""
    user = server.users.default
    return HASH_MARK + user.passwords[0] if user.passwords else b""


def _may_go_on_listening(session: Session) -> bool:
    heard, may_use = session.subscriptions, session.user.may_use_channel
    return all([may_use(channel) for channel in (*heard.channels, *heard.shards)]) and all(
        [may_use(pattern, is_pattern=True) for pattern in heard.patterns]
    )


def _end(session: Paced, asking: Session | None, why: str) -> None:
    """End a session: after its reply, when its own command is the reason."""
    if session is asking:
        session.is_closing = True
    else:
        session.pipe.close(why)


def share(server: Server) -> None:
    """Replicate changes of users to and from all nodes from now on."""

    def merge_users(changes: Entries) -> int:
        changed = server.users.merge(changes)
        after_change(server, changed)
        if news := server.users.changes({user.name for user in changed}):
            common.pass_on(USERS, news)
        return server.users.newest

    common = server.coordinator.common
    common.topics[USERS] = Topic(server.users.changes, merge_users)
    server.share_users = lambda then: common.send(USERS, server.users.changes(), then)
