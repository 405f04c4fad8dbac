"""A Lua machine, in which a node runs its scripts or its functions.

Nearly all of it is Lua (`lua/`), so only plain strings and numbers pass between the two languages. One call
into Lua runs a script and returns its encoded reply; one call out of it runs a command. Scripts never reach
an object of Python. The native core adds C functions for the usual cases of `redis.call`, cjson and cmsgpack
(`native/lua.pyx`).

**Memory.** Lua's allocator fails beyond `memory_max`, and the script ends with "not enough memory". A failure
while values pass between the languages would jump over Python's frames and crash the process. So beyond half
of the limit, the limit is suspended for such calls, and Lua restores it (`box.limit`).

What a script writes or publishes stays in the node's memory until it ends, and is then copied for storage and
replicas. Any command can cause that, so a script that runs for long is also stopped if the process grows too
much (`Growth`).

**Time.** Lua checks the clock every two thousand instructions (`lua/machine.lua`). These can hold a hundred
slow commands, so it is also checked before a command if the last check was a while ago.
"""

from collections.abc import Callable
from hashlib import sha1
from typing import Any

import hiredis
import lupa.lua51 as lupa
from attrs import define, field, frozen, setters

from trio_dynomite.commands.scripting.bytecode import keep_callers
from trio_dynomite.commands.scripting.sources import PLACE, SOURCES
from trio_dynomite.protocol.replies import bytes_of, text_of

MEMORY_LEAST = 1 << 20
"""The minimum memory of a machine. The sandbox takes half of it."""

_NO_LIMIT = 1 << 60
_TOO_SLOW = "ERR Script ran for too long and was stopped."
NO_MEMORY = "ERR Error running script, not enough memory"
_NO_MEMORY = b"-%b\r\n" % NO_MEMORY.encode()
_LOOK_S = 0.02
_FEW = 100
"""Up to this number, arguments are passed one by one; more are passed in a table."""
_OVERHEAD = 64
"""An upper bound for the memory of an argument besides its own bytes."""
_BULK, _INTEGER, _NULL, _ARRAY, _ERROR = b"$:_*-"
_SHORT = 4096
"""Arrays up to this size in bytes are passed item by item."""
_FLAT = frozenset([bytes, int, type(None)])

Call = Callable[[list[bytes], int], bytes]
"""Runs one command of a script in the given version of RESP. Returns the encoded reply, which may be an
error, or the result of `stop`."""
MakeBridge = Callable[[int, Callable[[list[bytes]], bytes], Callable[[BaseException], bytes]], Any]
"""Adds C functions to the Lua state at an address, given what runs a command and what takes an exception.
Its result must be kept."""
LUA_LIBRARY = lupa.__file__


def stop(reason: str) -> bytes:
    """Return the reply with which a call stops its script. `pcall` does not catch that."""
    return b"\0" + bytes_of(reason)


class ScriptError(Exception):
    """A source that does not compile, or a library that does not load, with the reason as text."""


def _nothing_allowed(*_: Any) -> None:
    raise AttributeError("scripts have no business with Python")


def _no_call(args: list[bytes], resp: int) -> bytes:
    raise AssertionError("no script is running")


@frozen
class Growth:
    """How much a process may grow during one script, beside the memory of Lua."""

    most: Callable[[], int]
    read: Callable[[], int]
    """Returns the bytes of the process."""


@define(on_setattr=setters.NO_OP)  # attributes are set for every script, and checked once
class Machine:
    """One Lua state with the sandbox."""

    is_eval: bool
    """Whether it runs scripts, which have KEYS and ARGV as globals, or functions."""
    memory_max: int = field()
    """The maximum memory of everything in it. Lua's parser supports at most 2^31."""
    clock: Callable[[], float]
    """Returns seconds since any moment."""
    log: Callable[[int, bytes], None]
    """Receives the messages of redis.log: a level from 0 (debug) to 3 (warning), and a text."""
    versions: dict[str, str | int]
    """The values of `redis.REDIS_VERSION` and similar constants."""
    seed: int
    """The seed of math.random."""
    may_run: Callable[[list[bytes]], bool | None] = field(kw_only=True)
    """Whether the user of the script may run this command; None for an unknown command."""
    is_futile: Callable[[float], bool] = field(kw_only=True)
    """Whether to stop a script before its time limit, when it has run for these seconds."""
    quick_clock: Callable[[], float] = field(kw_only=True)
    """Like `clock`, but cheap enough to read for each command."""
    make_bridge: MakeBridge | None = None
    growth: Callable[[], Growth | None] = field(kw_only=True)
    was_stopped: bool = field(init=False, default=False)
    """Whether the last run was stopped: by its time, by its memory, or by a call."""
    _is_overdue: bool = field(init=False, default=False)
    _lua: Any = field(init=False)
    _box: Any = field(init=False)
    _bridge: Any = field(init=False, default=None)
    _run_few: Any = field(init=False)
    _tight: int = field(init=False)
    """From this memory usage on, the limit is suspended while values are passed."""
    _call: Call = field(init=False, default=_no_call)
    _resp: int = field(init=False, default=2)
    _failure: BaseException | None = field(init=False, default=None)
    _seconds: float = field(init=False, default=0.0)
    """How long this run may take."""
    _started_s: float | None = field(init=False, default=None)
    """The `clock` at the first check of this run."""
    _first_bytes: int | None = field(init=False, default=None)
    """The memory outside of Lua when this run was first weighed."""
    _weighed_s: float = field(init=False, default=0.0)
    _has_grown: bool = field(init=False, default=False)
    _look_s: float = field(init=False, default=0.0)
    """The `quick_clock` after which a command causes a check, also the first of a later run."""

    @memory_max.validator
    def _check_memory(self, _: Any, value: int) -> None:
        if not MEMORY_LEAST <= value < 1 << 31:
            raise ValueError(f"scripts need between {MEMORY_LEAST} and 2^31 bytes")

    def __attrs_post_init__(self) -> None:
        self._lua = lupa.LuaRuntime(
            encoding=None,
            register_eval=False,
            register_builtins=False,
            unpack_returned_tuples=True,
            attribute_filter=_nothing_allowed,
            max_memory=_NO_LIMIT,
        )
        self._tight = self.memory_max // 2
        self._box = self._make_box()
        if self.make_bridge is not None:
            # C functions need a thread of the state, and lupa gives its address in no other way.
            thread = self._lua.execute("thread = coroutine.create(function() end) return tostring(thread)")
            self._bridge = self.make_bridge(int(thread.split()[1], 16), self._reply, self._fail)
        for source in SOURCES:
            self._lua.compile(source, name=PLACE)(self._box)
        self._run_few = self._box.run_few
        self._clear_globals()
        self._limit()

    def _make_box(self) -> Any:
        box = self._lua.table()
        box.SOURCE, box.TOO_SLOW = PLACE, _TOO_SLOW.encode()
        box.is_eval, box.memory_max = self.is_eval, self.memory_max
        box.limit, box.clock, box.is_late = self._limit, self.clock, self._is_late
        box.send, box.send_many, box.set_resp = self._send, self._send_many, self._set_resp
        box.sha1hex, box.log, box.acl_check = self._sha1hex, self._log, self._acl_check
        versions = {name.encode(): _for_lua(value) for name, value in self.versions.items()}
        box.versions = self._lua.table_from(versions)
        box.first_seed = self.seed
        return box

    def _clear_globals(self) -> None:
        """Empty Lua's own table of globals. No script runs in it, and lupa looks for `debug` there."""
        libraries = self._lua.globals()
        for name in list(libraries):
            libraries[name] = None

    def run(
        self,
        name: bytes,
        count: int,
        args: list[bytes],
        client: int,
        seconds: float,
        call: Call,
        native_calls: object = None,
    ) -> bytes:
        """Run the function stored as `name` and return its reply for a client that speaks RESP `client`.

        The first `count` of `args` are its keys. It may take this many `seconds`, and runs commands with
        `call`, unless `native_calls` can (`native/script_calls.pyx`).
        """
        self._call, self._resp = call, 2
        if self._bridge is not None:
            self._bridge.native_calls = native_calls
        self._seconds, self._started_s, self._is_overdue = seconds, None, False
        try:
            if len(args) <= _FEW and self._has_room(sum(map(len, args))):
                reply: bytes = self._run_few(name, client, seconds, count, *args)
            else:
                self._lift()
                reply = self._box.run_many(name, client, seconds, count, self._lua.table_from(args))
            self.was_stopped = reply[0] == _ERROR and self._is_stopped()
        except lupa.LuaMemoryError:
            # A stop that had no memory to end in would interrupt all later calls. Only `watched` ends it.
            self._lift()
            self._box.watched(None, None, seconds, None)
            reply, self.was_stopped = _NO_MEMORY, True
        finally:
            self._limit()
            self._call = _no_call
        if self._has_grown:
            self._has_grown, reply = False, _NO_MEMORY if self.was_stopped else reply
        if self.was_stopped and b"not enough memory" in reply:
            self._collect()
        if self._failure is not None:
            failure, self._failure = self._failure, None
            raise failure
        return reply

    def has_met_limit(self, reply: bytes) -> bool:
        """Whether the last run, which gave this reply, was stopped by its time or its memory."""
        return self.was_stopped and (self._is_overdue or b"not enough memory" in reply)

    def start_random(self, seed: int) -> None:
        """Let math.random start from `seed`."""
        self._lift()
        self._box.seed(seed)
        self._limit()

    def _is_stopped(self) -> bool:
        self._lift()
        return bool(self._box.was_stopped)

    @property
    def memory_used(self) -> int:
        """Return the memory in use."""
        return int(self._lua.get_memory_used())

    def close(self) -> None:
        """Free the Lua state now. Otherwise, Python's garbage collector would have to find the reference
        cycle."""
        self._box = self._run_few = self._lua = self._bridge = None

    def keep(self, name: bytes, source: bytes, place: bytes) -> None:
        """Compile the script `source`, and store it as `name`. Raises ScriptError."""
        code = self._compile(source, place)
        self._lift()
        self._box.keep(name, code, place)
        self._limit()

    def forget(self, name: bytes) -> None:
        """Remove the function stored as `name`."""
        self._lift()
        self._box.forget(name)
        self._limit()

    def load(self, source: bytes, place: bytes, seconds: float) -> list[tuple[bytes, bytes, bytes | None]]:
        """Run the code of a library and return the name, flags and description of each function that it
        registers.

        Raises:
            ScriptError: it does not compile, raises an error, or exceeds its `seconds`.
        """
        try:
            code = self._compile(source, place)
        except ScriptError as error:
            raise ScriptError(f"Error compiling function: {error}") from None
        self._started_s = None
        self._lift()
        try:
            count, problem = self._pair(self._box.load_library(code, place, seconds))
            if count is None:
                raise ScriptError(f"Error registering functions: {text_of(problem)}")
            self._lift()
            return [self._box.describe(i) for i in range(1, count + 1)]
        except lupa.LuaMemoryError as error:
            raise ScriptError("Error registering functions: ERR not enough memory") from error
        finally:
            self._limit()

    def keep_function(self, number: int, name: bytes) -> None:
        """Store function `number` (from 0) of the library that was loaded last as `name`."""
        self._lift()
        self._box.keep_function(number + 1, name)
        self._limit()

    def _compile(self, source: bytes, place: bytes) -> bytes:
        self._lift()
        try:
            code, problem = self._pair(self._box.compile(source, place))
        except lupa.LuaMemoryError:
            code, problem = None, b"not enough memory"
        finally:
            self._limit()
        if code is None:
            raise ScriptError(text_of(problem))
        return keep_callers(code)

    def _pair(self, results: Any) -> Any:
        return results if isinstance(results, tuple) else (results, None)

    # ---- memory

    def _limit(self) -> None:
        self._lua.set_max_memory(self.memory_max)

    def _lift(self) -> None:
        self._lua.set_max_memory(_NO_LIMIT)
        if self._lua.get_memory_used() > self._tight:
            self._lua.gccollect()

    def _collect(self) -> None:
        """Free what a script has left. Lua fails an allocation without collecting first."""
        self._lua.set_max_memory(_NO_LIMIT)
        self._lua.gccollect()
        self._limit()

    def _has_room(self, size: int) -> bool:
        """Whether strings of this size can be passed without suspending the limit."""
        needed = 2 * size + _FEW * _OVERHEAD
        return bool(self._lua.get_memory_used() + needed <= self._tight)

    # ---- called by Lua

    def _is_late(self, seconds: float) -> bool:
        """Whether to stop a run that may take these seconds."""
        now_s = self.clock()
        self._look_s = self.quick_clock() + _LOOK_S
        if self._started_s is None:
            self._started_s, self._weighed_s, self._first_bytes, self._has_grown = now_s, now_s, None, False
        elif now_s - self._weighed_s > _LOOK_S:
            self._weighed_s, self._has_grown = now_s, self._has_grown_too_much()
        self._is_overdue = now_s - self._started_s > seconds
        return self.is_futile(now_s - self._started_s) or self._is_overdue or self._has_grown

    def _has_grown_too_much(self) -> bool:
        if (growth := self.growth()) is None:
            return False
        size = growth.read() - self.memory_used
        if self._first_bytes is None:
            self._first_bytes = size
        return size - self._first_bytes > growth.most()

    def _reply(self, args: list[bytes]) -> bytes:
        """Run a command."""
        try:
            if self.quick_clock() > self._look_s and self._is_late(self._seconds):
                return stop(_TOO_SLOW)
            return self._call(args, self._resp)
        except BaseException as failure:
            return self._fail(failure)

    def _fail(self, failure: BaseException) -> bytes:
        """The script would see an exception as an object of Python, so it is raised after the run."""
        self._failure = failure
        return stop("ERR internal error")

    def _send(self, *args: bytes) -> Any:
        """Run a command. `lua/commands.lua` describes the values passed to Lua."""
        reply = self._reply(list(args))
        value, raw = _plain(reply)
        room = self._lua.get_memory_used() + 2 * len(reply) <= self._tight
        if not room:
            self._lua.set_max_memory(_NO_LIMIT)
        if raw is None:
            return value if room else (value, None, True)
        items = _items(raw) if self._resp == 2 and len(raw) < _SHORT else None
        return (None, raw, not room) if items is None else (None, True, not room, *items)

    def _send_many(self, sizes: bytes, joined: bytes) -> Any:
        return self._send(*_split(sizes, joined))

    def _set_resp(self, resp: int) -> None:
        self._resp = resp
        if self._bridge is not None:
            self._bridge.native_calls = None

    def _sha1hex(self, text: bytes) -> Any:
        return self._answer(sha1(text).hexdigest().encode())

    def _log(self, level: int, text: bytes) -> Any:
        self.log(level, text)
        return self._answer(None)

    def _acl_check(self, sizes: bytes, joined: bytes) -> Any:
        return self._answer(self.may_run(_split(sizes, joined)))

    def _answer(self, value: Any) -> Any:
        if self._lua.get_memory_used() <= self._tight:
            return value
        self._lua.set_max_memory(_NO_LIMIT)
        return value, None, True


def _for_lua(value: str | int) -> bytes | int:
    return value.encode() if isinstance(value, str) else value


def _plain(reply: bytes) -> tuple[Any, bytes | None]:
    """Convert a simple reply to a Lua value. Return None and the reply for all others."""
    kind = reply[0]
    if kind == _BULK:
        start = reply.index(b"\n") + 1
        return (False if reply[1] == 45 else reply[start:-2]), None
    if kind == _INTEGER:
        return int(reply[1:]), None
    return None, None if kind == _NULL else reply


def _items(reply: bytes) -> list[Any] | None:
    """Convert a RESP2 array of bulk strings and integers to Lua values. Return None for all others."""
    if reply[0] != _ARRAY or b"\n+" in reply or b"\n-" in reply:
        return None
    reader = hiredis.Reader()
    reader.feed(reply)
    items: Any = reader.gets()
    if type(items) is not list or not _FLAT.issuperset(map(type, items)):
        return None
    return [False if item is None else item for item in items] if None in items else items


def _split(sizes: bytes, joined: bytes) -> list[bytes]:
    """Split joined strings by their sizes."""
    strings, start = [], 0
    for size in map(int, sizes.split()):
        strings.append(joined[start : start + size])
        start += size
    return strings


@define
class MachineOwner:
    """Scripts or functions: each have their own machine, which is made at its first use."""

    make_machine: Callable[[], Machine]
    _machine: Machine | None = field(init=False, default=None)

    @property
    def machine(self) -> Machine:
        """Return the machine that runs them."""
        if self._machine is None:
            self._machine = self.make_machine()
        return self._machine

    @property
    def memory_used(self) -> int:
        """Return the memory of its Lua state; 0 without one."""
        return 0 if self._machine is None else self._machine.memory_used

    def _close_machine(self) -> None:
        if self._machine is not None:
            self._machine.close()
            self._machine = None
