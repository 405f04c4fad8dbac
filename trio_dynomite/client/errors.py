"""The exceptions of the client, with the names that redis-py uses.

`OutcomeUnknown` needs care: a write was sent, and may or may not have been executed.
"""

from trio_dynomite.errors import DynomiteError

__all__ = [
    "AuthenticationError",
    "ClientError",
    "ConnectionError",
    "DataError",
    "DynomiteError",
    "ExecAbortError",
    "LockError",
    "LockLost",
    "LockNotOwnedError",
    "NoPermissionError",
    "NoScriptError",
    "OutOfMemoryError",
    "OutcomeUnknown",
    "ReadOnlyError",
    "RedisError",
    "ResponseError",
    "TimeoutError",
    "WatchError",
]


class ClientError(DynomiteError):
    """The base class of all errors of the client.

    Example:
        >>> from trio_dynomite.client import errors
        >>> db.set("name", "Ada")
        True
        >>> try:
        ...     db.incr("name")
        ... except errors.OutcomeUnknown:  # before ConnectionError, which is its base class
        ...     print("read the key before you repeat this")
        ... except errors.ConnectionError:
        ...     print("nothing was sent, so try again")
        ... except errors.ResponseError as error:
        ...     print(error)
        ERR value is not an integer or out of range
    """

    position = 0
    """The number of the command, from 1, that made a server discard a transaction; otherwise 0."""


class ConnectionError(ClientError):
    """No node could be reached in time. Nothing was sent, so nothing was executed."""


class AuthenticationError(ConnectionError):
    """The servers refuse the user or the password."""


class TimeoutError(ClientError):
    """A read was not answered before its deadline. It changed nothing, and may be repeated."""


class OutcomeUnknown(ConnectionError):  # noqa: N818 - the write may have succeeded
    """A write was sent, but its reply never arrived. It may or may not have been executed.

    The client never repeats such a command. Read the keys that it writes before you repeat it."""


class ResponseError(ClientError):
    """A server refused the command. The text is the server's, and begins with a word such as WRONGTYPE."""


class NoScriptError(ResponseError):
    """EVALSHA names a script that the servers do not know."""


class NoPermissionError(ResponseError):
    """The user may not run this command, or use this key or channel."""


class ExecAbortError(ResponseError):
    """A transaction was discarded."""


class OutOfMemoryError(ResponseError):
    """A server has no room for a write."""


class ReadOnlyError(ResponseError):
    """A write was sent to a replica of Redis."""


class DataError(ClientError, ValueError):
    """An argument or a setting is unknown or has a wrong type, or two exclude each other."""


class WatchError(ClientError):
    """A watched key was changed, or is no longer watched. The transaction was not executed."""


class LockError(ClientError):
    """A lock could not be acquired in time, or the caller does not hold it."""


class LockLost(LockError):  # noqa: N818 - names an event
    """A lock expired or was taken over while its holder was working."""


RedisError, LockNotOwnedError = ClientError, LockLost
"""redis-py's names for these."""

TEMPORARY = frozenset(["TRYAGAIN", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "READONLY"])
"""The first words of temporary errors: nothing was executed, and the command may soon succeed."""
LATE = "LATE the deadline of this connection has passed; nothing was written"
"""A node's reply to a write that it has read too late."""
_KINDS: dict[str, type[ClientError]] = {
    "UNKNOWN": OutcomeUnknown,
    "NOAUTH": AuthenticationError,
    "WRONGPASS": AuthenticationError,
    "NOPERM": NoPermissionError,
    "EXECABORT": ExecAbortError,
    "OOM": OutOfMemoryError,
    "READONLY": ReadOnlyError,
}


def of_reply(text: str) -> ClientError:
    """The exception for an error reply."""
    if text.startswith("NOSCRIPT No matching script"):  # with other words, a script has run and returned it
        return NoScriptError(text)
    return ConnectionError(text) if text == LATE else _KINDS.get(text.partition(" ")[0], ResponseError)(text)
