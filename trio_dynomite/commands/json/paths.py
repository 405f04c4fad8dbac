"""Parse paths: JSONPath, which begins with `$`, and the legacy syntax, such as `.a.b` or `a.b`.

A legacy path is a JSONPath without its `$`. Only the replies of commands differ.
Source: https://redis.io/docs/latest/develop/data-types/json/path/

    steps      = { "." name | ".*" | ["."] bracket | ".." (name | "*" | bracket) }
    bracket    = "[" ("*" | strings | integers | slice | "?" any) "]"
    any        = all { "||" all }
    all        = condition { "&&" condition }
    condition  = "(" any ")" | term [ operator term ]
    term       = ("@" | "$") steps | string | number | "true" | "false" | "null"
"""

import enum
import re
from collections.abc import Callable
from functools import lru_cache
from math import inf, prod
from typing import NoReturn

from attrs import define, field, frozen

from trio_dynomite.commands.json.budget import Budget
from trio_dynomite.commands.json.text import string_of
from trio_dynomite.errors import CommandError

PATH_MAX = 65_536
"""The bytes of a path."""
NESTING_MAX = 32
"""The levels of filters and parentheses."""
_CACHED_MAX = 256
_STEPS_A_PATH = 4


class Every(enum.Enum):
    """The steps that select without a name or a condition."""

    CHILD = "*"
    DESCENDANT = ".."
    """The value itself and all arrays and objects within it, for the next step to select from."""


@frozen
class Query:
    """A path in a filter."""

    steps: tuple[Step, ...]
    is_from_root: bool
    is_static: bool = field(init=False)
    """Whether it has only names and indexes."""

    @is_static.default
    def _has_only_keys(self) -> bool:
        return all([isinstance(step, (str, int)) for step in self.steps])


Term = Query | str | int | float | bool | None


@frozen
class Comparison:
    """A condition on two terms."""

    left: Term
    operator: str
    right: Term


@frozen
class Exists:
    """The condition that a term has a value."""

    term: Term


@frozen
class Junction:
    """Conditions of which all must hold, or one."""

    parts: tuple[Condition, ...]
    needs_all: bool


Condition = Comparison | Exists | Junction
Step = str | int | tuple[str | int, ...] | slice | Every | Condition
"""A member's name, an index, a union of those, a slice, a wildcard or a filter."""


@frozen
class Path:
    """A parsed path."""

    text: str
    """As JSONPath, which errors show."""
    steps: tuple[Step, ...]
    is_legacy: bool
    passes: float
    """How often it can look at each value of a document. It is infinite if that depends on the document."""


class PathError(CommandError):
    """A path has wrong syntax."""


def is_legacy(argument: bytes) -> bool:
    """Whether a path, which may be invalid, has the legacy syntax."""
    return argument[:2] not in (b"$", b"$.", b"$[")


def path_argument(argument: bytes) -> Path:
    """Parse a client's path. Raises CommandError."""
    return _cached(argument) if len(argument) <= _CACHED_MAX else _parse(argument)


def counted_path(argument: bytes, budget: Budget) -> Path:
    """Parse one of several paths of a command. Each byte takes a step."""
    path = path_argument(argument)
    budget.spend(_STEPS_A_PATH + len(argument))
    return path


def _parse(argument: bytes) -> Path:
    if len(argument) > PATH_MAX:
        raise CommandError(f"ERR the JSON path is longer than {PATH_MAX} bytes")
    text = string_of(argument)
    if is_legacy(argument):
        text = "$" if text == "." else "$" + text if text.startswith(".") else "$." + text
    parser = _Parser(text, at=1)
    steps = parser.steps()
    parser.expect(_END, "'.' or '['")
    return Path(text, steps, is_legacy(argument), _passes(steps))


def _passes(steps: tuple[Step, ...]) -> float:
    """A union may name one value several times, and a second descent visits it once for each level."""
    widths = [len(step) for step in steps if isinstance(step, tuple)]
    return inf if steps.count(Every.DESCENDANT) > 1 else prod(widths) * sum(map(_parts, steps))


def _parts(step: Step | Term) -> float:
    match step:
        case Junction():
            return sum(map(_parts, step.parts))
        case Comparison():
            return max(_parts(step.left), _parts(step.right))
        case Exists():
            return _parts(step.term)
        case Query():
            if step.is_static:
                return 1 + len(step.steps) // 4
            return inf if step.is_from_root or Every.DESCENDANT in step.steps else _passes(step.steps)
    return 1


_cached = lru_cache(maxsize=1024)(_parse)


def _token(pattern: str) -> re.Pattern[str]:
    return re.compile(rf" *+({pattern})", re.ASCII | re.DOTALL)


_END = _token(r"\Z")
_DOTS = _token(r"\.\.?")
_NAME = _token(r"[-\w`~+#%$^/:\x80-\U0010ffff]+")
_STRING = _token(r""""(?:[^"\\]++|\\.)*+"|'(?:[^'\\]++|\\.)*+'""")
_INTEGER = _token(r"-?\d{1,19}(?!\d)")
_STRIDE = _token(r"[1-9]\d{0,18}")
_NUMBER = _token(r"-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?")
_WORD = _token("true|false|null")
_ORIGIN = _token("[@$]")
_OPERATOR = _token("==|!=|<=|>=|=~|<|>")
_STAR, _COMMA, _COLON, _QUESTION, _AND, _OR, _OPEN, _CLOSE, _OPEN_BRACKET, _CLOSE_BRACKET = (
    _token(re.escape(mark)) for mark in ("*", ",", ":", "?", "&&", "||", "(", ")", "[", "]")
)
_WORDS = {"true": True, "false": False, "null": None}
_ESCAPE = re.compile(r"""\\([\\"'])""")
"""Other backslashes stay, for regular expressions."""


@define
class _Parser:
    """Has a method for each rule of the grammar."""

    text: str
    at: int
    nesting: int = 0

    def take(self, token: re.Pattern[str]) -> str | None:
        found = token.match(self.text, self.at)
        if found is None:
            return None
        self.at = found.end()
        return found[1]

    def expect(self, token: re.Pattern[str], wanted: str) -> str:
        found = self.take(token)
        return self.fail(wanted) if found is None else found

    def fail(self, wanted: str) -> NoReturn:
        raise PathError(f"ERR invalid JSON path: expected {wanted} at position {self.at + 1}")

    def steps(self) -> tuple[Step, ...]:
        steps: list[Step] = []
        while True:
            dots = self.take(_DOTS)
            if dots == "..":
                steps.append(Every.DESCENDANT)
            if self.take(_OPEN_BRACKET):
                steps.append(self.bracket())
                self.expect(_CLOSE_BRACKET, "']'")
            elif dots:
                steps.append(Every.CHILD if self.take(_STAR) else self.expect(_NAME, "a name"))
            else:
                return tuple(steps)

    def bracket(self) -> Step:
        if self.take(_STAR):
            return Every.CHILD
        if self.take(_QUESTION):
            return self.any()
        if name := self.take(_STRING):
            return self.union(name, _STRING, _unquoted)
        start = self.take(_INTEGER)
        if self.take(_COLON):
            stop = self.take(_INTEGER)
            stride = self.take(_STRIDE) if self.take(_COLON) else None
            return slice(*[None if part is None else int(part) for part in (start, stop, stride)])
        return self.union(start or self.fail("a string, an index, a slice, '*' or '?'"), _INTEGER, int)

    def union(self, first: str, token: re.Pattern[str], convert: Callable[[str], str | int]) -> Step:
        keys = [convert(first)]
        while self.take(_COMMA):
            keys.append(convert(self.expect(token, "another key of the same kind")))
        return keys[0] if len(keys) == 1 else tuple(keys)

    def any(self) -> Condition:
        self.nesting += 1
        if self.nesting > NESTING_MAX:
            raise CommandError(f"ERR the JSON path has more than {NESTING_MAX} levels of conditions")
        condition = self.junction(_OR, lambda: self.junction(_AND, self.condition))
        self.nesting -= 1
        return condition

    def junction(self, operator: re.Pattern[str], part: Callable[[], Condition]) -> Condition:
        parts = [part()]
        while self.take(operator):
            parts.append(part())
        return parts[0] if len(parts) == 1 else Junction(tuple(parts), needs_all=operator is _AND)

    def condition(self) -> Condition:
        if self.take(_OPEN):
            inner = self.any()
            self.expect(_CLOSE, "')'")
            return inner
        left = self.term()
        operator = self.take(_OPERATOR)
        return Comparison(left, operator, self.term()) if operator else Exists(left)

    def term(self) -> Term:
        if origin := self.take(_ORIGIN):
            return Query(self.steps(), is_from_root=origin == "$")
        if string := self.take(_STRING):
            return _unquoted(string)
        if number := self.take(_NUMBER):
            return int(number) if _INTEGER.fullmatch(number) else float(number)
        return _WORDS[self.expect(_WORD, "a path or a value")]


def _unquoted(string: str) -> str:
    return _ESCAPE.sub(r"\1", string[1:-1])
