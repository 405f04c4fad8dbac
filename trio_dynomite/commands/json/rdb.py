"""Read the binary encodings of a document. Each function returns its tree, or raises ValueError.

Encoding 0 is that of RedisJSON 1, with a field for each type, size and value. Encoding 4 is CBOR (RFC 8949)
with typed arrays (RFC 8746). Libraries for CBOR also follow shared references and build objects from tags,
so this reader has only what documents need. Its work is linear, whatever sizes the data claims.
"""

import struct
from collections.abc import Callable, Iterator
from math import isfinite
from typing import Any

from attrs import define

from trio_dynomite.commands.json.text import DEPTH_MAX

_NULL, _STRING, _FLOAT, _INTEGER, _BOOLEAN, _OBJECT, _ARRAY, _MEMBER = [1 << bit for bit in range(8)]
"""The types of encoding 0."""
_POSITIVE, _NEGATIVE, _BYTES, _TEXT, _LIST, _MAP, _TAG, _SIMPLE = range(8)
"""The major types of CBOR."""
_ONE_BYTE = 24
"""A head from this number on is followed by an argument of 1, 2, 4 or 8 bytes."""
_CONSTANTS = {20: False, 21: True, 22: None}
_FLOATS = {25: ">e", 26: ">f", 27: ">d"}
_ARRAYS = {64: "B", 69: "H", 70: "I", 71: "Q", 72: "b", 77: "h", 78: "i", 79: "q", 84: "e", 85: "f", 86: "d"}
"""The formats of `struct` by the tags of little-endian typed arrays."""
_BFLOAT16 = 0x10000
"""A tag of RedisJSON's own, for the upper halves of 32-bit floats."""
_HALF, _SINGLE = struct.Struct("<e"), struct.Struct("<f")


def from_fields(fields: list[Any]) -> Any:
    """Read encoding 0."""
    rest = iter(fields)
    tree = _node(rest, 0)
    _require(next(rest, None) is None)
    return tree


def _node(fields: Iterator[Any], depth: int) -> Any:
    kind = _next(fields, int)
    if kind == _NULL:
        return None
    if kind == _STRING:
        return _next(fields, bytes).decode()
    if kind == _FLOAT:
        return _finite(_next(fields, float))
    if kind == _INTEGER:  # Redis saves signed numbers as unsigned ones
        return (_next(fields, int) + 2**63) % 2**64 - 2**63
    if kind == _BOOLEAN:
        return _next(fields, bytes) == b"1"
    _require(kind in (_OBJECT, _ARRAY) and depth < DEPTH_MAX)
    count = range(_next(fields, int))
    if kind == _ARRAY:
        return [_node(fields, depth + 1) for _ in count]
    return {_name(fields): _node(fields, depth + 1) for _ in count}


def _name(fields: Iterator[Any]) -> str:
    _require(_next(fields, int) == _MEMBER)
    return _next(fields, bytes).decode()


def _next[T](fields: Iterator[Any], kind: type[T]) -> T:
    found = next(fields, None)
    if not isinstance(found, kind):
        raise ValueError(found)
    return found


def from_cbor(data: bytes) -> Any:
    """Read encoding 4."""
    reader = _Cbor(data)
    tree = reader.value(0)
    _require(reader.at == len(data))
    return tree


@define
class _Cbor:
    """A position in CBOR whose items all state their lengths."""

    data: bytes
    at: int = 0

    def value(self, depth: int) -> Any:
        major, minor = divmod(self._take(1)[0], 32)
        if major == _SIMPLE and minor in _CONSTANTS:
            return _CONSTANTS[minor]
        if major == _SIMPLE:
            _require(minor in _FLOATS)
            return _finite(struct.unpack(_FLOATS[minor], self._take(1 << minor - _ONE_BYTE))[0])
        number = self._argument(minor)
        if major in (_POSITIVE, _NEGATIVE):
            return number if major == _POSITIVE else -1 - number
        if major == _TEXT:
            return self._take(number).decode()
        _require(major != _BYTES and depth < DEPTH_MAX)
        if major == _LIST:
            return [self.value(depth + 1) for _ in range(number)]
        if major == _MAP:
            return {self._string(_TEXT).decode(): self.value(depth + 1) for _ in range(number)}
        return _typed_array(number, self._string(_BYTES))

    def _string(self, wanted: int) -> bytes:
        major, minor = divmod(self._take(1)[0], 32)
        _require(major == wanted)
        return self._take(self._argument(minor))

    def _argument(self, minor: int) -> int:
        _require(minor < _ONE_BYTE + 4)
        return minor if minor < _ONE_BYTE else int.from_bytes(self._take(1 << minor - _ONE_BYTE), "big")

    def _take(self, size: int) -> bytes:
        self.at += size
        _require(self.at <= len(self.data))
        return self.data[self.at - size : self.at]


def _typed_array(tag: int, data: bytes) -> list[Any]:
    if tag == _BFLOAT16:
        halves = _numbers("H", data)
        singles = _numbers("f", struct.pack(f"<{len(halves)}I", *[half << 16 for half in halves]))
        return [_shortest(number, _as_bfloat16, 1, keeps_whole=True) for number in singles]
    _require(tag in _ARRAYS)
    letter = _ARRAYS[tag]
    numbers = _numbers(letter, data)
    if letter == "e":
        return [_shortest(number, _HALF.pack, 1, keeps_whole=True) for number in numbers]
    if letter == "f":  # with fewer digits, the result is the same
        return [_shortest(number, _SINGLE.pack, 6, keeps_whole=False) for number in numbers]
    return numbers


def _numbers(letter: str, data: bytes) -> list[Any]:
    count, rest = divmod(len(data), struct.calcsize("<" + letter))
    _require(not rest)
    numbers = list(struct.unpack(f"<{count}{letter}", data))
    _require(all(map(isfinite, numbers)))
    return numbers


def _shortest(number: float, narrowed: Callable[[float], object], digits: int, *, keeps_whole: bool) -> float:
    """Return the shortest decimal that gives the same narrow float. RedisJSON prints 0.3, not 0.30000001."""
    if keeps_whole and number.is_integer():
        return number
    wanted = narrowed(number)
    while narrowed(rounded := float(f"{number:.{digits}g}")) != wanted:
        digits += 1
    return rounded


def _as_bfloat16(number: float) -> int:
    bits = int.from_bytes(_SINGLE.pack(number), "little")
    return (bits + 0x7FFF + (bits >> 16 & 1)) >> 16


def _finite(number: float) -> float:
    _require(isfinite(number))
    return number


def _require(condition: bool) -> None:
    if not condition:
        raise ValueError("the document is damaged")
