"""Run scripts and functions: EVAL, EVALSHA and FCALL, each as one atomic step.

The handlers of these commands call the host through the keyspace (`ks.scripts`). A script runs other
commands' handlers on the same keyspace, so its writes get timestamps and are replicated like a client's.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from typing import Any, Protocol

from attrs import define, field

from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.numeric import integer_argument, parse_int64
from trio_dynomite.commands.scripting.calls import Calls, MustStop
from trio_dynomite.commands.scripting.libraries import Libraries
from trio_dynomite.commands.scripting.machine import Growth, Machine, MakeBridge
from trio_dynomite.commands.scripting.scripts import NO_SCRIPT, Script, Scripts
from trio_dynomite.commands.scripting.shared import (
    FLUSH,
    LIBRARY,
    RECENT,
    SCRIPT,
    Change,
    Shared,
    is_data,
)
from trio_dynomite.commands.spec import CommandSpec, Lua
from trio_dynomite.errors import CommandError

VERSIONS: Mapping[str, str | int] = {
    "REDIS_VERSION": "7.2.4",
    "REDIS_VERSION_NUM": 0x070204,
    "VALKEY_VERSION": "9.1.0",
    "VALKEY_VERSION_NUM": 0x090100,
    "SERVER_NAME": "trio-dynomite",
}
"""The server versions that scripts see, according to the supported commands."""

_TOO_MANY_KEYS = "ERR Number of keys can't be greater than number of args"
_NEGATIVE_KEYS = "ERR Number of keys can't be negative"
_WRITING_SCRIPT = "ERR Can not execute a script with write flag using *_ro command."
_NO_FUNCTION = "ERR Function not found"
_BAD_KEY_COUNT = "ERR Bad number of keys provided"
_NO_ROOM = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"
_SHA_SIZE = 40
_AHEAD_US = 100_000
"""If TIME was further ahead of the clock, that has been set back."""


_SOURCE_BYTES = 1000
"""The approximate memory of a script or library besides its source."""


def _nothing(*_: object) -> None:
    """Ignore the arguments."""


class Undo(Protocol):
    """Undoes the writes of a script (`storage/undo.py`)."""

    @property
    def has_written(self) -> bool:
        """Whether the script has called a command that writes."""

    def keep(self, keys: Iterable[bytes]) -> None:
        """Save the records of these keys, which will be written next."""

    def hold(self, publish: Callable[[], object]) -> None:
        """Call `publish` when the script has ended, unless it is stopped."""

    def commit(self) -> None:
        """Keep all writes."""

    def roll_back(self) -> None:
        """Undo all writes."""


@define(kw_only=True)
class ScriptHost:
    """Runs the scripts and functions of one node."""

    calls: Calls
    clock: Callable[[], float]
    """Returns seconds since any moment, to measure how long scripts run."""
    quick_clock: Callable[[], float] = lambda: 0.0
    """See `Machine.quick_clock`."""
    memory_max: int = 256 << 20
    """The maximum memory of all scripts, and of all functions, in bytes."""
    growth: Growth | None = None
    """Set by a real process."""
    sources_max: int = 64 << 20
    """The maximum size of all sources that stay until a flush. Beyond it, loading fails."""
    time_max_s: float = 5.0
    """A script is stopped after this many seconds."""
    is_futile: Callable[[float], bool] | None = None
    """Set for a run whose result may be dropped anyway; see `Machine.is_futile`."""
    seed: int = 0
    """The seed of math.random."""
    log: Callable[[int, bytes], None] = _nothing
    """Receives the messages of redis.log: the level, 0 (debug) to 3 (warning), and the text."""
    is_full: Callable[[], bool] = lambda: False
    """Whether this node exceeds `maxmemory` and cannot evict anything."""
    on_no_room: Callable[[], None] = lambda: None
    """Called when a script is refused for that reason."""
    stopped: int = field(init=False, default=0)
    """Scripts that were stopped by their time or their memory."""
    allows_oom: bool = False
    """Whether the running script may still use more memory."""
    on_new_script: Callable[[Change], None] = _nothing
    """Called with scripts that EVAL added."""
    on_libraries: Callable[[], None] = _nothing
    """Called after libraries were added or removed."""
    begin_undo: Callable[[Any], Undo]
    """Called with the keyspace before a script runs; returns what can undo its writes."""
    make_bridge: MakeBridge | None = None
    """Gives machines the C functions of the native core."""
    native_calls: Callable[[Any, bool], object] = _nothing
    """Takes a script's keyspace and whether it may write. Returns what `Machine.run` takes by this name."""
    shared: Shared = field(init=False, factory=Shared)
    scripts: Scripts = field(init=False)
    libraries: Libraries = field(init=False)
    undo: Undo = field(init=False, repr=False, eq=False)
    """That of the running script."""
    keyspace: Any = field(init=False, repr=False, eq=False)
    """The one on which it runs."""
    tried: set[bytes] = field(init=False, factory=set)
    """The libraries whose functions have run with `is_futile`."""
    fixed_us: int = field(init=False, default=0)
    """If set, the time that all scripts get."""
    must_stop: MustStop | None = field(init=False, default=None)
    """Set for the next script. If this stops it, its reply is empty."""
    on_error: Callable[[Any, bytes], None] = lambda ks, reply: None
    """Called with the keyspace and the reply of a script that ends with an error."""
    is_running: bool = field(init=False, default=False)
    _script_us: int = field(init=False, default=0)
    """The time of the running script, once it has asked."""
    _last_us: int = field(init=False, default=0)

    def __attrs_post_init__(self) -> None:
        self.scripts = Scripts(lambda: self._machine(is_eval=True))
        self.libraries = Libraries(lambda: self._machine(is_eval=False))

    def eval(self, ks: Keyspace, args: list[bytes], *, readonly: bool = False) -> bytes:
        """Run EVAL script numkeys [key ...] [arg ...]."""
        count = _key_count(args)
        script = self._of_source(args[1])
        return self._run(self.scripts.machine, script.sha, script.flags, ks, args, count, readonly)

    def is_new(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """Whether a request is EVAL with a script that this node has not compiled."""
        return spec.script is Lua.SOURCE and not self.scripts.is_compiled(args[1])

    def add(self, args: list[bytes]) -> None:
        """Keep the script of an EVAL without running it. Its run reports any error.

        It counts as new even if another node has sent it, since others may not have it yet."""
        with suppress(CommandError):
            _key_count(args)
            self._of_source(args[1], is_added=True)

    def _of_source(self, source: bytes, *, is_added: bool = False) -> Script:
        script, is_new = self.scripts.of_source(source)
        if is_new or is_added:
            self.on_new_script([(RECENT + script.sha, script.source)])
        return script

    def evalsha(self, ks: Keyspace, args: list[bytes], *, readonly: bool = False) -> bytes:
        """Run EVALSHA sha1 numkeys [key ...] [arg ...]."""
        if len(args[1]) != _SHA_SIZE:
            raise CommandError(NO_SCRIPT)
        count = _key_count(args)
        script = self.scripts.of_sha(args[1])
        return self._run(self.scripts.machine, script.sha, script.flags, ks, args, count, readonly)

    def fcall(self, ks: Keyspace, args: list[bytes], *, readonly: bool = False) -> bytes:
        """Run FCALL function numkeys [key ...] [arg ...]."""
        function = self.libraries.function(args[1])
        if function is None:
            self.libraries.retry(ks.now_ms)
            function = self.libraries.function(args[1])
        if function is None:
            failure = self.libraries.failure
            raise CommandError(f"{_NO_FUNCTION}; on this node, {failure}" if failure else _NO_FUNCTION)
        if parse_int64(args[2]) is None:
            raise CommandError(_BAD_KEY_COUNT)
        count = _key_count(args)
        if self.is_futile is not None:
            self.tried.add(function.library)
        return self._run(self.libraries.machine, function.key, function.flags, ks, args, count, readonly)

    def undo_trial(self) -> None:
        """Reload the libraries that were `tried`: their variables may hold values that no key has."""
        for name in self.tried & self.libraries.by_name.keys():
            self.libraries.reload(name)

    def source_of(self, command: bytes, name: bytes) -> bytes | None:
        """Return the Lua that a command in lower case runs with this first argument; None if unknown."""
        if command == b"fcall":
            function = self.libraries.function(name)
            return None if function is None else self.libraries.by_name[function.library].code
        return name if command == b"eval" else self.scripts.sources.get(name.lower())

    def start_random(self, seed: int) -> None:
        """Let math.random start from `seed`, so that a script can run again with the same numbers."""
        for machine in (self.scripts.machine, self.libraries.machine):
            machine.start_random(seed)

    def next_time_us(self, now_ms: int) -> int:
        """Return a new time for TIME. Programs use it as a unique name, but a whole turn has one `now_ms`."""
        now_us = 1000 * now_ms
        self._last_us = self._last_us + 1 if 0 <= self._last_us - now_us < _AHEAD_US else now_us
        return self._last_us

    def script_time_us(self) -> int:
        """Return the time of the running script, which stands still."""
        now_ms = self.keyspace.told_ms
        self._script_us = self._script_us or self.fixed_us or self.next_time_us(now_ms)
        return self._script_us

    def refuse_too_many(self, new: Iterable[bytes], *, without: Collection[bytes] = ()) -> None:
        """Raise CommandError if new sources would exceed the maximum size, `without` some libraries."""
        libraries = self.libraries.by_name
        kept = [library.code for name, library in libraries.items() if name not in without]
        sources = [*self.scripts.loaded(), *kept, *new]
        if sum(map(len, sources)) + _SOURCE_BYTES * len(sources) > self.sources_max:
            raise CommandError("ERR too many scripts and functions are kept: limits.scripts")

    def learn(self, changes: Change, stamp: int) -> None:
        """Apply a change made at `stamp`, here or on another node. Repeating it, or applying it late, has no
        effect."""
        self._changed(self.shared.learn(changes, stamp))
        for name, value in changes:
            self._recall(name, stamp, value)

    def merge(self, entries: Mapping[bytes, tuple[int, bytes | None]]) -> list[bytes]:
        """Merge the entries of another node (its `everything`). Return the names that were newer."""
        self._changed(changed := self.shared.merge(entries))
        for name, (stamp, value) in entries.items():
            self._recall(name, stamp, value)
        return changed

    def _recall(self, name: bytes, stamp: int, value: bytes | None) -> None:
        """Add a script that another node ran, if `name` is one's."""
        flushed = self.shared.flushed_at(SCRIPT)
        if name.startswith(RECENT) and value is not None and stamp >= flushed:
            self.scripts.recall(name.removeprefix(RECENT), value, is_old=stamp == flushed)

    def everything(self) -> dict[bytes, tuple[int, bytes | None]]:
        """Return the entries for a node that connects. Those of EVAL are as old as they can be."""
        flushed = self.shared.flushed_at(SCRIPT)
        return self.shared.entries | {RECENT + sha: (flushed, code) for sha, code in self.scripts.latest()}

    def _changed(self, names: list[bytes]) -> None:
        self._apply(names)
        if any(map(is_data, names)):
            self.on_libraries()

    def _apply(self, changed: Iterable[bytes]) -> None:
        for name in changed:
            stamp, value = self.shared.entries.get(name, (0, None))
            if name.startswith(SCRIPT):
                self.scripts.learn(name.removeprefix(SCRIPT), value)
            elif name.startswith(LIBRARY):
                self.libraries.learn(name.removeprefix(LIBRARY), value, stamp)
            elif name == FLUSH + SCRIPT:
                self._flush(self.scripts, SCRIPT)
            elif name == FLUSH + LIBRARY:
                self._flush(self.libraries, LIBRARY)

    def _flush(self, owner: Scripts | Libraries, prefix: bytes) -> None:
        owner.flush()
        self._apply([name for name in self.shared.entries if name.startswith(prefix)])

    def _machine(self, *, is_eval: bool) -> Machine:
        return Machine(
            is_eval=is_eval,
            memory_max=self.memory_max,
            clock=self.clock,
            quick_clock=self.quick_clock,
            log=self.log,
            versions=dict(VERSIONS),
            seed=self.seed,
            may_run=self._may_run,
            is_futile=lambda seconds: self.is_futile is not None and self.is_futile(seconds),
            make_bridge=self.make_bridge,
            growth=lambda: self.growth,
        )

    def _may_run(self, args: list[bytes]) -> bool | None:
        """Return the result of redis.acl_check_cmd; None for an unknown command."""
        try:
            self.calls.lookup(args)
        except CommandError:
            return None
        return self.calls.may_run(args) is None

    def _run(
        self,
        machine: Machine,
        name: bytes,
        flags: frozenset[str] | None,
        ks: Keyspace,
        args: list[bytes],
        count: int,
        readonly: bool,
    ) -> bytes:
        if flags is not None:
            self._check_flags(flags, readonly)
            readonly = readonly or "no-writes" in flags
        self.allows_oom = flags is not None
        self.undo = undo = self.begin_undo(ks)
        self.keyspace, self._script_us = ks, 0
        self.calls.declare(args[3 : 3 + count])
        run, will_write = self.calls.run, None if readonly else undo.keep

        def call(command: list[bytes], resp: int) -> bytes:
            return run(ks, command, resp, will_write)

        is_stopped, database = True, self.calls.database
        self.calls.must_stop, self.calls.has_stopped, self.must_stop = self.must_stop, False, None
        native_calls = None if self.calls.must_stop else self.native_calls(ks, not readonly)
        self.is_running = True
        try:
            reply = machine.run(name, count, args[3:], ks.resp, self.time_max_s, call, native_calls)
            runs_again = self.calls.has_ended_out_of_reach(reply) or self.calls.has_stopped
            is_stopped = runs_again or machine.was_stopped
            if reply[:1] == b"-" and not runs_again:
                self.on_error(ks, reply)
            if is_stopped and machine.has_met_limit(reply):
                self.stopped += 1
            return b"" if self.calls.has_stopped else reply
        finally:
            self.is_running, self.calls.must_stop = False, None
            del self.undo, self.keyspace
            self.calls.database = database  # SELECT in a script applies until it ends
            self.calls.reached.clear()
            if is_stopped:
                undo.roll_back()
            else:
                undo.commit()

    def _check_flags(self, flags: frozenset[str], readonly: bool) -> None:
        """`no-cluster` refuses nothing: it marks a script that needs keys of any slots, which it gets."""
        if readonly and "no-writes" not in flags:
            raise CommandError(_WRITING_SCRIPT)
        if self.is_full() and not flags & {"allow-oom", "no-writes"}:
            self.on_no_room()
            raise CommandError(_NO_ROOM)


def _key_count(args: list[bytes]) -> int:
    count = integer_argument(args[2])
    if count > len(args) - 3:
        raise CommandError(_TOO_MANY_KEYS)
    if count < 0:
        raise CommandError(_NEGATIVE_KEYS)
    return count
