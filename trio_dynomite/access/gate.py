"""Check before every command that the session has logged in and that its user has the permission.

Source: `processCommand` in Valkey's `server.c`.
"""

from trio_dynomite.access.denial import Denial, Reason
from trio_dynomite.access.touched import READ, WRITE
from trio_dynomite.access.user import Readable, User
from trio_dynomite.access.users import Users
from trio_dynomite.commands.spec import CommandSpec

_STRANGERS_ARGUMENTS = 10
_STRANGERS_BYTES = 16384


def too_much(count: int, size: int) -> str | None:
    """Return the protocol error for a client that has not logged in and sends too many arguments, or too long
    ones. This limits the memory that unknown clients can use."""
    if count > _STRANGERS_ARGUMENTS:
        return "unauthenticated multibulk length"
    return "unauthenticated bulk length" if size > _STRANGERS_BYTES else None


def must_log_in(users: Users, user: User, spec: CommandSpec | None) -> bool:
    """Whether to refuse a command because the session must log in first. `spec` is None for unknown commands.

    The default user may have lost its password since the session began.
    """
    if user is not users.stranger or users.is_open:
        return False
    return spec is None or "no_auth" not in spec.flags


def acting(users: Users, user: User) -> User:
    """Return the user whose permissions apply to a session of `user`."""
    return users.default if user is users.stranger and users.is_open else user


def readable(users: Users, user: User, database: int) -> Readable | None:
    """Return the keys of `database` that a session of `user` may list and hear of; None: all."""
    return acting(users, user).readable(database)


def denial(
    users: Users, user: User, spec: CommandSpec, args: list[bytes], database: int = 0
) -> Denial | None:
    """Return why `user` may not make a request in `database`, or None. The number of arguments must be
    valid."""
    user = acting(users, user)
    return user.denial(spec, args, database) or _refused_pattern(user, spec, args, database)


def _refused_pattern(user: User, spec: CommandSpec, args: list[bytes], database: int) -> Denial | None:
    """Refuse what reaches keys that no request names, such as patterns, unless the user may use all keys."""
    populates = spec.name == "debug" and args[1].upper() == b"POPULATE"
    if populates or spec.name == "sync" or (spec.is_module and not spec.keys(args)):
        is_allowed = user.may_touch_every_key(spec, args, database, WRITE if populates else READ)
        return None if is_allowed else Denial(Reason.KEY, user.name, spec.name, b"*")
    if spec.needs_every_key is None or user.may_touch_every_key(spec, args, database, READ):
        return None
    option = spec.needs_every_key(args)
    return None if option is None else Denial(Reason.PATTERN, user.name, spec.name, option)
