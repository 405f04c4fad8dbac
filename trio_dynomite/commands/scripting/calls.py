"""Run the commands that scripts call: check the permission, then return the reply.

Source: `VM_CallArgv` in Valkey's `module.c`, and the error texts of `script_lua.c`.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

from attrs import define, field

from trio_dynomite.commands.databases import named
from trio_dynomite.commands.keys.keys import only_database
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.scripting.machine import NO_MEMORY, stop
from trio_dynomite.commands.spec import CommandSpec, NumberOf
from trio_dynomite.data.databases import MARK
from trio_dynomite.errors import CommandError, TooMuchToUndoError
from trio_dynomite.protocol.replies import error

Lookup = Callable[[list[bytes]], CommandSpec]
"""Finds the spec of a request, like `commands.table.lookup`. Raises CommandError if there is none."""
WillWrite = Callable[[Iterable[bytes]], None]
"""Called with the keys of a command that writes, before it runs."""

MustStop = Callable[[CommandSpec, list[bytes]], bool]
"""Called before each command. Returns whether the script must be undone, to run again later."""

NOT_ALLOWED = "ERR This Valkey command is not allowed from script"

_UNKNOWN = "ERR Unknown command called from script"
_ARITY = "ERR Wrong number of args calling command from script"
_WRITES = "ERR Write commands are not allowed from read-only scripts."
_WAITS = "ERR the script waits for the disk"


class OutOfReachError(Exception):
    """A script uses a key that this node cannot give it. The text is the error reply."""


class ElsewhereError(OutOfReachError):
    """The same for a script that will run again where it has the key. It is stopped, even within `pcall`."""


def not_from_scripts(spec: CommandSpec, args: list[bytes], resp: int) -> bytes:
    """Reject a command without a handler, unless the node answers it for scripts."""
    raise CommandError(NOT_ALLOWED)


def any_key(spec: CommandSpec, args: list[bytes]) -> str | None:
    """Allow any key, because all of them are on this node."""
    return None


@define
class Calls:
    """Runs the commands of scripts on this node."""

    lookup: Lookup
    may_touch: Callable[[CommandSpec, list[bytes]], str | None] = any_key
    """Returns why this node cannot run a command on these keys now, or None. The keys contain their
    database. May raise OutOfReachError."""
    may_run: Callable[[list[bytes]], str | None] = lambda _: None
    """Returns why the user of the script may not run a command ("NOPERM …"), or None."""
    beyond: Callable[[CommandSpec, list[bytes], int], bytes] = not_from_scripts
    """Answers commands without a handler: those about the node (TIME, PUBLISH…) and about all keys."""
    runs: Callable[[CommandSpec, list[bytes]], None] = lambda spec, args: None
    """Called for every command that runs."""
    number_of: NumberOf = only_database
    database: int = 0
    """The database of the running script."""
    checks_only_keys: Callable[[], bool] = lambda: False
    """Whether `may_run` allows the running script everything, and `may_touch` depends on the keys alone."""
    is_unrestricted: bool = field(default=False, init=False)
    """What `checks_only_keys` has said at the script's start."""
    reached: set[bytes] = field(factory=set, init=False)
    """Keys of database 0 on which the native core may then run any command. The host clears it."""
    out_of_reach: bytes = b""
    """The reply to its last command that raised OutOfReachError."""
    must_stop: MustStop | None = None
    """That of the running script."""
    has_stopped: bool = False
    """Whether it has stopped the script."""
    has_run: bool = False
    """Whether the last script has had a command that the native core did not run."""

    def declare(self, keys: list[bytes]) -> None:
        """Begin a script with these keys. It was routed by them, so they are here."""
        self.has_run, self.is_unrestricted = False, self.checks_only_keys()
        if keys and not self.database and max(keys) < MARK and self.is_unrestricted:
            self.reached.update(keys)

    @contextmanager
    def within(self, database: int) -> Iterator[None]:
        """Start scripts in `database`."""
        before, self.database = self.database, database
        try:
            yield
        finally:
            self.database = before

    def run(self, ks: Keyspace, args: list[bytes], resp: int, will_write: WillWrite | None) -> bytes:
        """Return the encoded reply to a command of a script, including errors.

        `will_write` is None for a script that may only read."""
        self.has_run = True
        try:
            spec, args = self._allowed(args, readonly=will_write is None)
            if spec.write and will_write is not None:
                will_write(spec.keys(args))
            return ks.call(spec, args, resp) if spec.handler is not None else self.beyond(spec, args, resp)
        except TooMuchToUndoError:
            return stop(NO_MEMORY)
        except CommandError as refusal:
            return error(str(refusal))
        except ElsewhereError as reason:
            return stop(str(reason))
        except OutOfReachError as reason:
            self.out_of_reach = error(str(reason))
            return self.out_of_reach

    def has_ended_out_of_reach(self, reply: bytes) -> bool:
        """Whether the reply of the last script is an OutOfReachError that it has not caught."""
        refusal, self.out_of_reach = self.out_of_reach, b""
        return bool(refusal) and reply.startswith(refusal.removesuffix(b"\r\n") + b" script: ")

    def _allowed(self, args: list[bytes], readonly: bool) -> tuple[CommandSpec, list[bytes]]:
        spec = self._spec(args)
        if "noscript" in spec.flags:
            raise CommandError(NOT_ALLOWED)
        denied = self.may_run(args)
        if denied is not None:
            raise CommandError(f"ERR ACL failure in script: {denied.removeprefix('NOPERM ')}")
        if readonly and (spec.write or spec.may_replicate):
            raise CommandError(_WRITES)
        if "pubsub" in spec.flags:  # SPUBLISH's "key" is a channel, which has no database and no primary
            self.runs(spec, args)
            return spec, args
        request = named(spec, args, self.database, self.number_of)
        refusal = self.may_touch(*request)
        if refusal is not None:
            raise CommandError(refusal)
        if spec.has_one_key and request[1] is args and self.checks_only_keys():
            self.reached.add(args[spec.first])
        if self.must_stop is not None and (self.has_stopped or self.must_stop(*request)):
            self.has_stopped = True
            raise ElsewhereError(_WAITS)
        self.runs(spec, args)
        return request

    def _spec(self, args: list[bytes]) -> CommandSpec:
        try:
            return self.lookup(args)
        except CommandError as refusal:
            text = str(refusal)
            if text.startswith("ERR unknown command"):
                raise CommandError(_UNKNOWN) from None
            if text.startswith("ERR wrong number of arguments"):
                raise CommandError(_ARITY) from None
            raise
