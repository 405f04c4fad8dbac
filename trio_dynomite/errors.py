"""Every error this package raises, grouped by what the reader can do about it."""

from attrs import frozen

from trio_dynomite.wording import counted, hide_logins


class DynomiteError(Exception):
    """The root of all errors of this package."""


@frozen
class ConfigProblem:
    """One mistake in a configuration: where it is (`nodes[1].tokens[0]`) and what is wrong."""

    path: str
    message: str

    def __str__(self) -> str:
        return hide_logins(f"{self.path}: {self.message}" if self.path else self.message)


class ConfigError(DynomiteError):
    """The configuration is wrong; `problems` holds every mistake, not only the first."""

    def __init__(self, source: str, problems: tuple[ConfigProblem, ...]) -> None:
        self.source = source
        self.problems = problems
        lines = "\n".join(f"  {problem}" for problem in problems)
        super().__init__(f"{hide_logins(source)}: {counted(len(problems), 'mistake')}\n{lines}")


class NoRoomError(DynomiteError):
    """A disk is so full that a node cannot start: the same works once there is room."""


class UnreadableError(DynomiteError):
    """A part of a node's data on disk is damaged, or the disk does not deliver it."""

    is_in_body = False
    """Whether it is among the elements of a large collection."""
    is_body_changed = False
    """Whether this turn has changed some of these, so that the change may be half done."""


class TakenError(DynomiteError):
    """Another process has this node's ports, data or name."""


class UnsentError(DynomiteError):
    """A node has stopped with data that was only in its memory."""


class ProtocolError(DynomiteError):
    """The other side broke the protocol; its connection cannot go on. The text is Redis's own."""


class TooMuchInputError(ProtocolError):
    """A client holds more of this node's memory with what it has not finished than `limits.client_input`."""

    def __init__(self, limit: int) -> None:
        super().__init__(f"unfinished command or transaction of over {limit} bytes (limits.client_input)")


class CommandError(DynomiteError):
    """A well-formed command is refused. The text is the error reply; its first word is Redis's: ERR…"""


class WrongTypeError(CommandError):
    """A key holds another kind of value than the command needs."""


class TooMuchToUndoError(CommandError):
    """A script or transaction changes more stored values than the node can hold until it ends."""


class SnapshotError(DynomiteError):
    """A snapshot cannot be read or written; the text says why."""


class ForeignSnapshotError(SnapshotError):
    """A snapshot is intact, but of another format or partitioner."""


class BackupError(DynomiteError):
    """A backup of the cluster cannot be made or read; the text says why."""


class MigrationError(DynomiteError):
    """The migration cannot continue. The text has the cause, and what to do."""


class DamagedFile(MigrationError):  # noqa: N818 - names the problem
    """A file is damaged at `offset`."""

    def __init__(self, what: str, offset: int, name: str = "") -> None:
        super().__init__(f"{name}{', ' if name else ''}byte {offset:,}: {what}")
        self.what = what
        self.offset = offset


def is_bug(error: Exception) -> bool:
    """Whether an exception comes neither from the system nor from RocksDB, whose errors have no own type."""
    return not isinstance(error, OSError | DynomiteError) and type(error) is not Exception


def reason_of(error: Exception) -> str:
    """Return why a job has failed, for whoever has asked for it. The log has more on a bug."""
    return f"internal error ({type(error).__name__})" if is_bug(error) else str(error) or repr(error)


def is_half_done(error: Exception) -> bool:
    """Whether an exception has interrupted a change of records, so that its turn must not be stored."""
    return isinstance(error, UnreadableError) and error.is_body_changed


class TooLargeError(Exception):
    """Some reads have more bytes of replies than are made in one step."""
