"""BITOP: logic on whole strings (https://valkey.io/commands/bitop), with the operations that Redis 8.2 added.

Strings are read as little-endian integers, which lengthens a shorter one with zeros at no cost. Long ones
are combined piece by piece, so that only the result takes memory.
"""

from collections.abc import Callable, Mapping
from functools import reduce
from operator import and_, or_, xor

from trio_dynomite.commands.keyspace import Keyspace, String, delete_key
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import ZERO, integer

_TWO_SOURCES = frozenset([b"DIFF", b"DIFF1", b"ANDOR"])
_PIECE = 1 << 16


def bitop(ks: Keyspace, args: list[bytes]) -> bytes:
    """BITOP AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE destkey key [key ...]; the result's length."""
    name, target = args[1].upper(), args[2]
    operation = _OPERATIONS.get(name)
    _check(name, len(args) - 3)
    values, repeats = list[String](), ks.repeats()
    for key in args[3:]:
        values.append(value := ks.string_at(key) or b"")
        repeats.note(key, len(value))
    size = max(map(len, values))
    if size == 0:
        delete_key(ks, target)
        return ZERO
    ks.check_copy(0, size)
    ks.put(target, _combined(operation, values, size))
    if ks.wants_events:
        ks.event("set", target)
    return integer(size)


def _combined(operation: Callable[[list[int]], int] | None, values: list[String], size: int) -> bytes:
    pieces, (first, *others) = [], values
    for start in range(0, size, _PIECE):
        length = min(_PIECE, size - start)
        numbers = [int.from_bytes(value[start : start + length], "little") for value in (first, *others)]
        number = operation(numbers) if operation else numbers[0] ^ (1 << 8 * length) - 1
        pieces.append(number.to_bytes(length, "little"))
        # One string of zeros has the effect of all that have ended.
        longer = [value for value in others if len(value) > start + length]
        others = [*longer, b""] if len(longer) < len(others) else longer
    return b"".join(pieces)


def _check(name: bytes, sources: int) -> None:
    if name not in _OPERATIONS and name != b"NOT":
        raise CommandError(SYNTAX)
    if name == b"NOT" and sources != 1:
        raise CommandError("ERR BITOP NOT must be called with a single source key.")
    if name in _TWO_SOURCES and sources < 2:
        raise CommandError(f"ERR BITOP {name.decode()} must be called with at least two source keys.")


def _in_just_one(numbers: list[int]) -> int:
    once = more = 0
    for number in numbers:
        more |= once & number
        once |= number
    return once & ~more


def _others(numbers: list[int]) -> int:
    return reduce(or_, numbers[1:])


_OPERATIONS: Mapping[bytes, Callable[[list[int]], int]] = {
    b"AND": lambda numbers: reduce(and_, numbers),
    b"OR": lambda numbers: reduce(or_, numbers),
    b"XOR": lambda numbers: reduce(xor, numbers),
    b"DIFF": lambda numbers: numbers[0] & ~_others(numbers),
    b"DIFF1": lambda numbers: _others(numbers) & ~numbers[0],
    b"ANDOR": lambda numbers: numbers[0] & _others(numbers),
    b"ONE": _in_just_one,
}
"""Combine the sources. NOT is missing here, because it needs the length, too."""
