"""Parse the regular expressions of filters. RedisJSON has the syntax of Rust's crate `regex`.

Source: https://docs.rs/regex/latest/regex/#syntax
"""

import re
import string
import unicodedata
from collections.abc import Callable

from attrs import define, frozen

from trio_dynomite.errors import CommandError

TOO_LARGE = "ERR the regular expression is too large"
_UNSUPPORTED = "ERR the regular expression uses a feature that this server lacks"
_NESTING_MAX = 32

Test = Callable[[str], bool]


class InvalidRegexError(ValueError):
    """An expression has wrong syntax."""


@frozen
class Characters:
    """Matches a character that passes one of the tests, or none if `is_negated`."""

    tests: tuple[Test, ...]
    is_negated: bool = False
    ignores_case: bool = False


@frozen
class Boundary:
    """Matches between two characters. The start and the end of the text are empty strings."""

    holds: Callable[[str, str], bool]


@frozen
class Choice:
    """Matches one of several sequences."""

    sequences: list[list[Part]]


@frozen
class Repeat:
    """Matches a part `least` to `most` times. None is no limit."""

    part: Part
    least: int
    most: int | None


Part = Characters | Boundary | Choice | Repeat


def is_word(character: str) -> bool:
    """Whether `\\w` matches."""
    return character.isalnum() or character == "_"


_CLASSES: dict[str, Test] = {"d": str.isdecimal, "s": str.isspace, "w": is_word}
_CONTROLS = dict(zip("afnrtv", "\a\f\n\r\t\v", strict=True))
_POSIX = {
    "alnum": string.ascii_letters + string.digits,
    "alpha": string.ascii_letters,
    "blank": " \t",
    "digit": string.digits,
    "lower": string.ascii_lowercase,
    "punct": string.punctuation,
    "space": string.whitespace,
    "upper": string.ascii_uppercase,
    "word": string.ascii_letters + string.digits + "_",
    "xdigit": string.hexdigits,
}
_BOUNDARIES = {
    r"\A": Boundary(lambda before, _: not before),
    r"\z": Boundary(lambda _, after: not after),
    r"\b": Boundary(lambda before, after: is_word(before) != is_word(after)),
    r"\B": Boundary(lambda before, after: is_word(before) == is_word(after)),
    "^": Boundary(lambda before, _: before in ("", "\n")),
    "$": Boundary(lambda _, after: after in ("", "\n")),
}
"""`^` and `$` as with the flag `m`."""
_REPEATS = {"*": (0, None), "+": (1, None), "?": (0, 1)}


def parse_regex(pattern: str) -> Choice:
    """Raises InvalidRegexError, or CommandError for a valid expression that cannot run here."""
    parser = _Parser(pattern)
    choice = parser.choice(frozenset(), 0)
    if parser.at < len(pattern):
        raise InvalidRegexError
    return choice


@define
class _Parser:
    pattern: str
    at: int = 0

    def take(self, token: str) -> re.Match[str] | None:
        found = re.compile(token, re.DOTALL | re.ASCII).match(self.pattern, self.at)
        if found is not None:
            self.at = found.end()
        return found

    def expect(self, token: str) -> re.Match[str]:
        found = self.take(token)
        if found is None:
            raise InvalidRegexError
        return found

    def choice(self, flags: frozenset[str], nesting: int) -> Choice:
        if nesting > _NESTING_MAX:
            raise CommandError(TOO_LARGE)
        sequences: list[list[Part]] = [[]]
        while not self.take(r"(?=\)|\Z)"):
            if self.take(r"\|"):
                sequences.append([])
            elif found := self.take(r"\((?:\?P?<\w+>|\?([imsUuxR]*)(?:-([imsUuxR]+))?([:)]))?"):
                inner = (flags | set(found[1] or "")) - set(found[2] or "")
                if inner & {"x", "R"}:
                    raise CommandError(_UNSUPPORTED)
                if found[3] == ")":
                    flags = inner
                else:
                    group = self.choice(inner, nesting + 1)
                    self.expect(r"\)")
                    sequences[-1].append(self.repeated(group))
            else:
                sequences[-1].append(self.repeated(self.single(flags)))
        return Choice(sequences)

    def repeated(self, part: Part) -> Part:
        for _ in range(3):  # Rust allows `a++`, which is `(a+)+`
            if found := self.take(r"([*+?])\??"):
                part = Repeat(part, *_REPEATS[found[1]])
            elif found := self.take(r"\{(\d+)(,?)(\d*)\}\??"):
                least = int(found[1])
                part = Repeat(part, least, int(found[3]) if found[3] else None if found[2] else least)
                if part.most is not None and part.most < least:
                    raise InvalidRegexError
        return part

    def single(self, flags: frozenset[str]) -> Part:
        if found := self.take(r"\\[AzbB]|[$^]"):
            return _BOUNDARIES[found[0] if "m" in flags else {"^": r"\A", "$": r"\z"}.get(found[0], found[0])]
        if self.take(r"\."):
            return Characters(() if "s" in flags else ("\n".__eq__,), is_negated=True)
        if found := self.take(r"\[(\^?)"):
            tests = [self.range()]
            while not self.take(r"\]"):
                tests.append(self.range())
            return Characters(tuple(tests), bool(found[1]), "i" in flags)
        if self.take(r"[*+?{]"):
            raise InvalidRegexError
        return Characters((self.named_class() or self.character().__eq__,), ignores_case="i" in flags)

    def range(self) -> Test:
        if found := self.take(rf"\[:({'|'.join(_POSIX)}):\]"):
            return _POSIX[found[1]].__contains__
        if self.take(r"\[|&&|--|~~"):
            raise CommandError(_UNSUPPORTED)
        if test := self.named_class():
            return test
        first = self.character()
        last = self.character() if self.take(r"-(?![-\]])") else first
        if last < first:
            raise InvalidRegexError
        return lambda character: first <= character <= last

    def named_class(self) -> Test | None:
        if found := self.take(r"\\([dswDSW])"):
            test, is_wanted = _CLASSES[found[1].lower()], found[1].islower()
            return lambda character: test(character) == is_wanted
        if found := self.take(r"\\([pP])(?:([CLMNPSZ])|\{([CLMNPSZ][a-z]?)\})"):
            category, is_wanted = found[2] or found[3], found[1] == "p"
            return lambda character: unicodedata.category(character).startswith(category) == is_wanted
        if self.take(r"\\[pP<>]"):
            raise CommandError(_UNSUPPORTED)
        return None

    def character(self) -> str:
        if found := self.take(
            r"\\x([\da-fA-F]{2})|\\u([\da-fA-F]{4})|\\[xu]\{((?:10|[\da-fA-F])?[\da-fA-F]{1,4})\}"
        ):
            return chr(int(found[1] or found[2] or found[3], 16))
        if found := self.take(r"\\([afnrtv])"):
            return _CONTROLS[found[1]]
        return self.expect(r"\\[\W_]|[^\\]")[0][-1]
