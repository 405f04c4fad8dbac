"""The libraries of functions on a node (https://valkey.io/topics/functions-intro/).

The node that loads a library checks it. Then every node receives it and runs its code once. If two nodes
concurrently load libraries that share a function name, the function of the later library is used.
"""

from contextlib import suppress

from attrs import define, evolve, field, frozen

from trio_dynomite.commands.scripting.machine import MachineOwner, ScriptError
from trio_dynomite.commands.scripting.shebang import FLAGS, is_name, library_name
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import text_of
from trio_dynomite.wording import reason_of

LOAD_S = 0.5
"""The time that the code of a library has to register its functions."""
_ACCEPTED_LOAD_S = 2 * LOAD_S
"""The same for a library that is acknowledged: this node may be slower than the one that checked it."""
_RETRY_MS = 5000
_PLACE = b"@user_function"


@frozen
class Function:
    """A function of a library."""

    name: bytes
    library: bytes
    flags: frozenset[str]
    description: bytes | None
    number: int
    """The index among the functions of the library."""

    @property
    def key(self) -> bytes:
        """The name of the function in the machine."""
        return self.library + b"/" + self.name


@frozen
class Library:
    """A library with its functions, in the order of registration."""

    name: bytes
    code: bytes
    functions: tuple[Function, ...]
    stamp: int = 0
    """When it was loaded. If two libraries share a function name, the newer one provides it."""
    failure: str = ""
    """Why its code did not run on this node. Then it has no functions here."""


@define
class Libraries(MachineOwner):
    """The libraries of one node."""

    by_name: dict[bytes, Library] = field(factory=dict)
    """In the order in which they were added."""
    _functions: dict[bytes, Function] = field(init=False, factory=dict)
    """By name in lower case."""
    _retries_ms: int = field(init=False, default=0)

    @property
    def function_count(self) -> int:
        """Return the number of functions in all libraries."""
        return len(self._functions)

    @property
    def failure(self) -> str:
        """Return why a library has no functions on this node; "" if all have."""
        failed = [library for library in self.by_name.values() if library.failure]
        return f"library '{text_of(failed[0].name)}' did not load: {failed[0].failure}" if failed else ""

    def function(self, name: bytes) -> Function | None:
        """Return the function with this name, in any case, or None."""
        return self._functions.get(name) or self._functions.get(name.lower())

    def check(self, code: bytes, *, replace: bool, among: dict[bytes, Library] | None = None) -> Library:
        """Return the library with this `code`, if it may be loaded beside those `among` (by default, all).

        Raises:
            CommandError: it may not be loaded.
        """
        name, lua = library_name(code)
        others = dict(self.by_name if among is None else among)
        if name in others and not replace:
            raise CommandError(f"ERR Library '{name.decode()}' already exists")
        others.pop(name, None)
        library = self._load(name, code, lua, LOAD_S)
        refuse_same_functions([library], others)
        return library

    def learn(self, name: bytes, code: bytes | None, stamp: int) -> None:
        """Add a library, or remove it (None). A library that fails to load here has no functions."""
        if name in self.by_name:
            self._drop(self.by_name.pop(name))
        if code is None:
            return
        try:
            library = evolve(self._load(name, code, library_name(code)[1]), stamp=stamp)
        except Exception as failure:  # it is stored, so it would end every start
            library = Library(name, code, (), stamp, reason_of(failure).removeprefix("ERR "))
        self.by_name[name] = library
        for function in library.functions:
            self.machine.keep_function(function.number, function.key)
        self._index()

    def retry(self, now_ms: int) -> None:
        """Load the library again that has failed here longest ago. That takes time, so it is done rarely."""
        library = next((one for one in self.by_name.values() if one.failure), None)
        if library is not None and now_ms >= self._retries_ms:
            self._retries_ms = now_ms + _RETRY_MS
            self.learn(library.name, library.code, library.stamp)

    def reload(self, name: bytes) -> None:
        """Give a library its first state again. If it does not load now, it keeps its functions."""
        code = self.by_name[name].code
        with suppress(CommandError):
            for function in self._load(name, code, library_name(code)[1]).functions:
                self.machine.keep_function(function.number, function.key)

    def flush(self) -> None:
        """Remove all libraries, and start with a new machine."""
        self.by_name.clear()
        self._functions.clear()
        self._close_machine()

    def _load(self, name: bytes, code: bytes, lua: bytes, seconds: float = _ACCEPTED_LOAD_S) -> Library:
        try:
            entries = self.machine.load(lua, _PLACE, seconds)
        except ScriptError as error:
            raise CommandError(f"ERR {error}") from None
        functions: dict[bytes, Function] = {}
        for number, (function_name, flags, description) in enumerate(entries):
            _check_function(function_name, functions)
            functions[function_name] = Function(
                function_name, name, frozenset(flags.decode().split()), description, number
            )
        if not functions:
            raise CommandError("ERR No functions registered")
        return Library(name, code, tuple(functions.values()))

    def _drop(self, library: Library) -> None:
        for function in library.functions:
            self.machine.forget(function.key)
        self._index()

    def _index(self) -> None:
        self._functions = {}
        for library in sorted(self.by_name.values(), key=lambda library: (library.stamp, library.name)):
            # If functions of one library differ only in case, the first is called, as in Valkey.
            for function in reversed(library.functions):
                self._functions[function.name.lower()] = function


def refuse_same_functions(libraries: list[Library], others: dict[bytes, Library]) -> None:
    """Raise CommandError if `libraries` and `others` share a function name, or may."""
    if failed := [text_of(library.name) for library in others.values() if library.failure]:
        raise CommandError(
            f"ERR library '{failed[0]}' did not load on this node, and may have the same function names:"
            " use another node, or delete that library"
        )
    taken = {function.name.lower() for library in others.values() for function in library.functions}
    for library in libraries:
        for function in library.functions:
            if function.name.lower() in taken:
                raise CommandError(f"ERR Function {function.name.decode()} already exists")


def flags_in_order(function: Function) -> list[str]:
    """Return the flags of a function in the order of FUNCTION LIST."""
    return [flag for flag in FLAGS if flag in function.flags]


def _check_function(name: bytes, known: dict[bytes, Function]) -> None:
    if not is_name(name):
        raise CommandError(
            "ERR Function names can only contain letters, numbers, or underscores(_)"
            " and must be at least one character long"
        )
    if name in known:
        raise CommandError("ERR Function already exists in the library")
