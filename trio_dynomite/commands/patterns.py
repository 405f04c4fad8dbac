"""Match glob patterns as Redis does (`stringmatchlen` in its `util.c`): KEYS, SCAN MATCH, CONFIG GET.

`*` matches any bytes, `?` one byte, `[a-c]` and `[^abc]` one byte of a set; a backslash escapes the next
byte. The usual patterns are simple comparisons. Any other becomes a regular expression, which costs far more
to make. There, everything between two stars is an atomic group that takes the first match, so matching never
backtracks over a star. It still takes up to the length of such a piece for each byte of the text, as in
Redis. So with a long piece, an automaton takes each byte once instead.
"""

import re
from collections.abc import Callable
from functools import lru_cache, partial
from itertools import accumulate
from operator import eq, methodcaller

from trio_dynomite.errors import CommandError

Glob = Callable[[bytes], object]
"""Returns something true for a text that matches as a whole."""

PATTERN_MAX = 8192
"""The bytes of a client's pattern. To compile one takes some microseconds for each byte."""
_NEVER = b"(?!)"
_LONG_PIECE = 64
_STARS_MAX = 1000
"""With more stars, Redis gives up and matches nothing."""
_LITERAL = re.compile(rb"(?:[^*?[\\]|\\.)*", re.DOTALL)
_find_special = re.compile(rb"[?[\\]").search
_ESCAPED = re.compile(rb"\\(.)", re.DOTALL)


def pattern_argument(text: bytes) -> bytes:
    """Return a pattern that a client sent. Raises CommandError if it is too long."""
    if len(text) > PATTERN_MAX:
        raise CommandError(f"ERR pattern is longer than {PATTERN_MAX} bytes")
    return text


@lru_cache(maxsize=512)
def compile_glob(pattern: bytes, *, ignore_case: bool = False) -> Glob:
    """Return the check for `pattern`."""
    simple = _comparison(pattern.lower() if ignore_case else pattern)
    if simple is None:
        return _general(pattern, ignore_case=ignore_case)
    return (lambda text: simple(text.lower())) if ignore_case else simple


def is_literal(pattern: bytes) -> bool:
    """Whether `pattern` has no special byte, so that it matches only itself."""
    return b"*" not in pattern and not _find_special(pattern)


def _comparison(pattern: bytes) -> Glob | None:
    """Return the check for a pattern with at most one star, or one at each end; None for others."""
    match [] if _find_special(pattern) else pattern.split(b"*"):
        case [whole]:
            return partial(eq, whole)
        case [start, b""]:
            return methodcaller("startswith", start)
        case [start, end]:
            return lambda text: text.startswith(start) and text.endswith(end, len(start))
        case [b"", middle, b""]:
            return methodcaller("__contains__", middle)
    return None


def _general(pattern: bytes, *, ignore_case: bool) -> Glob:
    pieces = _split(pattern) if len(pattern) > _LONG_PIECE else []
    if len(pieces) - 1 <= _STARS_MAX and any([len(piece) > _LONG_PIECE for piece in pieces[1:]]):
        return _automaton(pieces, ignore_case=ignore_case)
    return _expression(pattern, ignore_case=ignore_case).fullmatch


def _automaton(pieces: list[list[bytes]], *, ignore_case: bool) -> Glob:
    """Return a check in which bit n of a number says that the first n atoms can have matched the text so far.

    Source: Baeza-Yates and Gonnet, "A new approach to text searching", 1992."""
    places: dict[bytes, int] = {}
    atoms = [atom for piece in pieces for atom in piece]
    for at, atom in enumerate(atoms, 1):
        places[atom] = places.get(atom, 0) | 1 << at
    takes = [0] * 256
    for atom, bits in places.items():
        for byte in re.findall(atom, bytes(range(256)), re.DOTALL | (re.IGNORECASE if ignore_case else 0)):
            takes[byte[0]] |= bits
    stars = sum({1 << at for at in accumulate(map(len, pieces[:-1]))})

    def check(text: bytes) -> int:
        state = 1
        for byte in text if len(text) >= len(atoms) else ():
            state = state << 1 & takes[byte] | state & stars
        return state >> len(atoms)

    return check


def _expression(pattern: bytes, *, ignore_case: bool) -> re.Pattern[bytes]:
    first, *rest = _split(pattern)
    if len(rest) > _STARS_MAX:
        return re.compile(_NEVER)
    source = b"".join(first)
    if rest:
        middle = b"".join([b"(?>.*?%b)" % b"".join(atoms) for atoms in rest[:-1] if atoms])
        source += middle + b".*" + b"".join(rest[-1])
    return re.compile(source, re.DOTALL | (re.IGNORECASE if ignore_case else 0))


def matches(pattern: bytes, text: bytes, *, ignore_case: bool = False) -> bool:
    """Whether the glob `pattern` matches all of `text`."""
    return bool(compile_glob(pattern, ignore_case=ignore_case)(text))


def literal_prefix(pattern: bytes) -> bytes:
    """Return the bytes with which all matches begin."""
    literal = _LITERAL.match(pattern)
    return b"" if literal is None else _ESCAPED.sub(rb"\1", literal[0])


def _split(pattern: bytes) -> list[list[bytes]]:
    """The pieces between the stars, each a list of expressions for one byte."""
    pieces: list[list[bytes]] = [[]]
    position = 0
    while position < len(pattern):
        head = pattern[position : position + 1]
        position += 1
        if head == b"*":
            pieces.append([])
        elif head == b"?":
            pieces[-1].append(b".")
        elif head == b"[":
            atom, position = _set(pattern, position)
            pieces[-1].append(atom)
        else:
            if head == b"\\" and position < len(pattern):
                head = pattern[position : position + 1]
                position += 1
            pieces[-1].append(re.escape(head))
    return pieces


def _set(pattern: bytes, position: int) -> tuple[bytes, int]:
    """The expression for the set that opens before `position`, and where it ends. It may lack its `]`."""
    negated = pattern[position : position + 1] == b"^"
    position += negated
    ranges = []
    while position < len(pattern) and pattern[position : position + 1] != b"]":
        if pattern[position : position + 1] == b"\\" and position + 1 < len(pattern):
            low = high = pattern[position + 1]
            position += 2
        elif position + 2 < len(pattern) and pattern[position + 1 : position + 2] == b"-":
            low, high = sorted((pattern[position], pattern[position + 2]))
            position += 3
        else:
            low = high = pattern[position]
            position += 1
        ranges.append(b"\\x%02x-\\x%02x" % (low, high))
    return _set_expression(ranges, negated=negated), min(position + 1, len(pattern))


def _set_expression(ranges: list[bytes], *, negated: bool) -> bytes:
    if not ranges:
        return b"." if negated else _NEVER
    return b"[%b%b]" % (b"^" if negated else b"", b"".join(ranges))
