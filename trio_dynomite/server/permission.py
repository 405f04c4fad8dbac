"""Check what the user of a session may do, and apply changes of users to their sessions.

Sessions whose user has no restrictions skip the check. The others have the mode GATED, and `refusal` is
called for each of their commands.
"""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from trio_dynomite.access import gate
from trio_dynomite.access.denial import NOT_AUTHENTICATED, Denial, Reason
from trio_dynomite.access.passwords import HASH_MARK
from trio_dynomite.access.user import User
from trio_dynomite.access.words import DEFAULT
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.errors import ProtocolError
from trio_dynomite.protocol.replies import error
from trio_dynomite.server.connection.line import client_line
from trio_dynomite.server.modes import MULTI

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connection, Connections

STRANGERS_OUTPUT = 1 << 16
"""Bytes that a client that has not logged in may leave unread before it is disconnected."""
TOPLEVEL = "toplevel"
IN_MULTI = "multi"
"""The origins of a command in ACL LOG."""


def must_log_in(connection: Connection, spec: CommandSpec | None, args: list[bytes]) -> str | None:
    """Return the error for a client that has not logged in. Call it before any other check. A request that is
    too long ends the session."""
    if not is_stranger(connection):
        return None
    why = gate.too_much(len(args), max(map(len, args)))
    if why is not None:
        connection.end_after_reply()
        return f"ERR Protocol error: {why}"
    return (
        NOT_AUTHENTICATED if gate.must_log_in(connection.shared.users, connection.state.user, spec) else None
    )


def is_stranger(connection: Connection) -> bool:
    """Whether this client must log in before it may do anything."""
    return connection.state.user is connection.shared.users.stranger and not connection.shared.users.is_open


def announces_too_much(connection: Connection, announced: tuple[int, int]) -> ProtocolError | None:
    """Return the error that ends a session which has not logged in and announces a request that is too
    long."""
    why = gate.too_much(*announced) if is_stranger(connection) else None
    return None if why is None else ProtocolError(why)


def leaves_too_much_unread(connection: Connection) -> bool:
    """Whether a client that has not logged in does not read its replies."""
    return is_stranger(connection) and connection.pipe.unsent > STRANGERS_OUTPUT


def refusal(connection: Connection, spec: CommandSpec, args: list[bytes]) -> str | None:
    """Why a session may not run, or queue, a command from its client; or None. It is noted in the log."""
    users = connection.shared.users
    if (why := must_log_in(connection, spec, args)) is not None:
        return why
    database = (connection.state.transaction or connection.state).database
    denial = gate.denial(users, connection.state.user, spec, args, database)
    if denial is None or (denial.reason is Reason.PATTERN and connection.state.modes & MULTI):
        return None
    note(connection, denial, IN_MULTI if connection.state.modes & MULTI else TOPLEVEL)
    return denial.reply


def note(connection: Connection, denial: Denial, context: str) -> None:
    """Write into the log that a session was refused something."""
    if denial.reason is Reason.PATTERN:
        return
    now_ms = connection.shared.coordinator.turn.present_ms
    connection.shared.users.log.note(
        denial.reason, context, denial.object, denial.user, client_line(connection), now_ms
    )


def log_in(connection: Connection, name: bytes, password: bytes, command: bytes) -> bool:
    """Make `name` the session's user, if that is the password; else note it in the log."""
    user = connection.shared.users.authenticate(name, password)
    if user is None:
        note(
            connection,
            Denial(Reason.AUTH, name, "", command),
            IN_MULTI if connection.state.modes & MULTI else TOPLEVEL,
        )
        return False
    connection.enter(user)
    return True


def after_change(shared: Connections, changed: Iterable[User], asking: Connection | None = None) -> None:
    """Apply a change of users, made by the session `asking` or by another node, to their sessions.

    Sessions of deleted users end, and those with subscriptions that their user may no longer have.
    A blocked command that is now forbidden fails.
    """
    users = set(changed)
    for client in [client for client in shared.by_id.values() if client.state.user in users]:
        if shared.users.find(client.state.user.name) is not client.state.user:
            _end(client, asking, "its user was deleted")
    for connection in [one for one in shared.of_redis.values() if one.state.user in users]:
        if not _may_go_on_listening(connection):
            _end(connection, asking, "its user may not listen to that channel any more")
        connection.enter(connection.state.user)
        _check_blocked(connection)


def _check_blocked(connection: Connection) -> None:
    shared = connection.shared
    blocked = shared.coordinator.blocking.of(connection)  # it takes a pop over from the native core
    if blocked is None or (request := connection.state.last_blocking) is None:
        return
    denial = gate.denial(shared.users, connection.state.user, *request, connection.state.database)
    if denial is not None:
        note(connection, denial, TOPLEVEL)
        blocked.end_with(error(denial.reply))


def change_default(shared: Connections, rules: list[bytes]) -> None:
    """Apply valid rules to the default user."""
    after_change(shared, [shared.users.change(DEFAULT, rules, shared.coordinator.keyspace.clock.next())])


def default_password(shared: Connections) -> bytes:
    """Return the value of `requirepass`: the hash of the default user's password, in the form that sets
    it."""
    user = shared.users.default
    return HASH_MARK + user.passwords[0] if user.passwords else b""


def _may_go_on_listening(connection: Connection) -> bool:
    heard, may_use = connection.state.subscriptions, connection.state.user.may_use_channel
    return all([may_use(channel) for channel in (*heard.channels, *heard.shards)]) and all(
        [may_use(pattern, is_pattern=True) for pattern in heard.patterns]
    )


def _end(connection: Connection, asking: Connection | None, why: str) -> None:
    """End a session: after its reply, when its own command is the reason."""
    if connection is asking:
        connection.end_after_reply()
    else:
        connection.pipe.close(why)
