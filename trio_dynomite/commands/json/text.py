"""Parse and print JSON as RedisJSON does.

msgspec keeps the order of members, and prints floats in the same form. This module adds the limit on depth,
the range of integers, the wording of errors, and the layouts of JSON.GET.
"""

import re
from itertools import accumulate
from typing import Any

import msgspec

from trio_dynomite.commands.json.budget import BYTES_A_STEP, Budget
from trio_dynomite.commands.numeric import INT64_MIN
from trio_dynomite.errors import CommandError

DEPTH_MAX = 128
TOO_DEEP = f"ERR recursion limit exceeded: a document may have {DEPTH_MAX} levels"
NOT_UTF8 = "Couldn't parse as UTF-8 string"
_NO_MEMORY = "ERR not enough memory to parse this JSON document"
_UINT64_MAX = 2**64 - 1

printed = msgspec.json.Encoder().encode
"""Returns the compact text of a value."""
_decode = msgspec.json.Decoder().decode

_SHAPES = bytes.maketrans(b"123456789[: \t\r\n", b"000000000,,,,,,")
_LONG, _LONG_NEGATIVE = b"," + b"0" * 20, b"-" + b"0" * 19
"""The shapes of the integers that may exceed 64 bits."""
_find_negative_zero = re.compile(rb"-0(?![^\s,\]}])").search
_STRING = rb'"(?:[^"\\]++|\\.)*+"'
_STRING_OR_NUMBER = re.compile(_STRING + rb"|(-?\d++)([.eE][-+.eE\d]*+)?")
_NO_STRUCTURE = bytes(set(range(256)) - set(b'"[]{}'))
_ONE_KIND = bytes.maketrans(b"{}", b"[]")
_NO_LINE_END = _NO_STRUCTURE.replace(b",", b"")
_LEVEL_CHANGES = bytes.maketrans(b"[{,]}", b"\1\1\0\xff\xff")

_WORDS = {b"t": b"true", b"f": b"false", b"n": b"null"}
_MALFORMED = re.compile(r"JSON is malformed: (.*) \(byte (\d+)\)")
_REASONS = {
    "object keys must be strings": "key must be a string",
    "invalid character": "expected value",
    "expected ':'": "expected `:`",
    "expected ',' or ']'": "expected `,` or `]`",
    "expected ',' or '}'": "expected `,` or `}`",
    "trailing comma in array": "trailing comma",
    "trailing comma in object": "trailing comma",
    "invalid escape character in string": "invalid escape",
}
"""RedisJSON's words for those of msgspec."""


def parsed(text: bytes) -> Any:
    """Return the value of a client's text. Raises CommandError if a document cannot hold it."""
    value = decoded(text)
    if len(text) < len(_LONG_NEGATIVE) and not _find_negative_zero(text):
        return value
    check_depth(text)
    shapes = b"," + text.translate(_SHAPES)
    if _LONG in shapes or _LONG_NEGATIVE in shapes or _find_negative_zero(text):
        return decoded(_STRING_OR_NUMBER.sub(_in_range, text))
    return value


def decoded(text: bytes) -> Any:
    """Return the value of a text, without the checks that a stored document has passed."""
    try:
        return _decode(text)
    except RecursionError:
        raise CommandError(TOO_DEEP) from None
    except MemoryError:
        raise CommandError(_NO_MEMORY) from None
    except msgspec.ValidationError:
        raise CommandError("ERR number out of range") from None
    except UnicodeDecodeError:
        raise CommandError(NOT_UTF8) from None
    except msgspec.DecodeError as error:
        raise CommandError(_mistake(text, str(error))) from None


def string_of(argument: bytes) -> str:
    """Return an argument as a string. Raises CommandError unless it is UTF-8."""
    try:
        return argument.decode()
    except UnicodeDecodeError:
        raise CommandError(NOT_UTF8) from None


def check_depth(text: bytes) -> None:
    """Raise CommandError if a valid text has too many levels."""
    marks = _without_escapes(text).translate(_ONE_KIND, _NO_STRUCTURE)
    if marks.count(b"[") <= DEPTH_MAX:
        return
    brackets = _outside_strings(marks)
    for levels_left in range(DEPTH_MAX, -1, -1):
        if len(brackets) <= 2 * levels_left:
            return
        brackets = brackets.replace(b"[]", b"")  # the innermost level
    raise CommandError(TOO_DEEP)


def _without_escapes(text: bytes) -> bytes:
    return text.replace(b"\\\\", b"").replace(b'\\"', b"") if b"\\" in text else text


def _outside_strings(marks: bytes) -> bytes:
    return b"".join(marks.replace(b'""', b"").split(b'"')[::2])


def _in_range(token: re.Match[bytes]) -> bytes:
    """Turn -0 and an integer beyond 64 bits into floats."""
    whole = token[1]
    if whole is None or token[2] or (whole != b"-0" and INT64_MIN <= int(whole) <= _UINT64_MAX):
        return token[0]
    return whole + b".0"


def _mistake(text: bytes, message: str) -> str:
    word = _WORDS.get(text[:1], b"")
    if word and (wrong := [at for at, byte in enumerate(text[: len(word)]) if byte != word[at]]):
        reason, end = "expected ident", wrong[0] + 1  # usually a string without its quotes
    elif found := _MALFORMED.match(message):
        reason, end = _REASONS.get(found[1], found[1]), min(int(found[2]) + 1, len(text))
    elif "UTF-8" in message:
        return NOT_UTF8
    else:
        reason, end = "EOF while parsing a value", len(text)
    line, column = text.count(b"\n", 0, end) + 1, end - text.rfind(b"\n", 0, end) - 1
    return f"{reason} at line {line} column {column}"


def laid_out(text: bytes, indent: bytes, newline: bytes, space: bytes, budget: Budget) -> bytes:
    """Return a compact text with these strings, which must be UTF-8, between its tokens."""
    budget.spend(_indents(text) * max(len(indent), 1) // BYTES_A_STEP)
    # Bytes that UTF-8 lacks mark the places, so that no replacement touches a string or an earlier one.
    text = msgspec.json.format(text.replace(b" ", b"\xff"), indent=1).replace(b": ", b":\xfe")
    text = text.translate(bytes.maketrans(b" \n\xff", b"\xfd\xfc "))
    for mark, piece in ((b"\xfe", space), (b"\xfc", newline)):
        budget.spend(text.count(mark) * len(piece) // BYTES_A_STEP)
        text = text.replace(mark, piece)
    return text.replace(b"\xfd", indent)


def _indents(text: bytes) -> int:
    """Return the sum of the levels of all lines, in a layout of a compact text."""
    text = _without_escapes(text).replace(b"[]", b"").replace(b"{}", b"")
    marks = _outside_strings(text.translate(_LEVEL_CHANGES, _NO_LINE_END))
    return sum(accumulate(memoryview(marks).cast("b")))
