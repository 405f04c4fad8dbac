"""The stored form of small bodies, written down apart from the native core, as released versions have it."""

from collections.abc import Iterable
from math import copysign
from struct import Struct
from typing import Any

from trio_dynomite.data.cells import HASH, SET, SORTED_SET, Cells, PythonCells, score_of
from trio_dynomite.data.compact_cells import CompactCell, compact
from trio_dynomite.data.record import DIGEST_MASK, STAMP, VALUE, Record
from trio_dynomite.data.stamp import NODE_BITS, NODE_MASK, STAMP_BYTES

KINDS = (HASH, SET, SORTED_SET)
_NOTHING, _BYTES, _FLOAT, _INTEGER = range(4)
_TYPE, _IS_SHORT, _HAS_NODE, _HAS_DATE, _HAS_COUNTS = 3, 4, 8, 16, 32
_SHORT_BELOW = 1e14
_INLINE_MAX = 255
_SIGN = 1 << 63
_double, _node, _date, _tally = Struct("<d"), Struct("<I"), Struct("<QIq"), Struct("<qqQI")


def encode_items(items: Iterable[bytes]) -> bytes:
    """Encode the elements of a list."""
    return b"".join([_varint(len(item)) + item for item in items])


def encode_cells(body: Cells) -> bytes:
    """Encode a hash, set or sorted set."""
    cells = list(body.items())
    if body.kind == SORTED_SET:
        cells.sort(key=lambda pair: (score_of(pair[1]), pair[0]))
    if body.dead:
        cells += [pair for pair in body.cells.items() if pair[1][VALUE] is None]
    base = cells[0][1][STAMP] if cells else 0
    parts = [body.made.to_bytes(STAMP_BYTES), base.to_bytes(STAMP_BYTES)]
    for element, cell in cells:
        data = _varint(len(element)) + element + _encode_cell(cell, base)
        parts.append(b"%c%b" % (len(data) if len(data) <= _INLINE_MAX else 0, data))
    return b"".join(parts)


def decode_cells(type_: int, data: bytes) -> Cells:
    """Decode a body of the type with this index in `KINDS`."""
    body, at = PythonCells(KINDS[type_]), 2 * STAMP_BYTES
    base = int.from_bytes(data[STAMP_BYTES:at])
    cells: dict[bytes, CompactCell] = {}
    while at < len(data):
        element, at = _text_at(data, at + 1)
        cell, at = _cell_at(data, at, base)
        cells[element] = compact(cell)
    body.load(cells)
    body.made = int.from_bytes(data[:STAMP_BYTES])
    return body


def _encode_cell(cell: Record, base: int) -> bytes:
    stamp, value, expiry, expires_ms, counts = cell
    form, data = _encode_value(value)
    data += _signed((stamp >> NODE_BITS) - (base >> NODE_BITS))
    if (stamp ^ base) & NODE_MASK:
        form, data = form | _HAS_NODE, data + _node.pack(stamp & NODE_MASK)
    if expiry or expires_ms:
        form, data = form | _HAS_DATE, data + _date.pack(expiry >> NODE_BITS, expiry & NODE_MASK, expires_ms)
    if counts is not None:
        tallies = [_tally.pack(step, total, of >> NODE_BITS, of & NODE_MASK) for of, step, total in counts]
        form, data = form | _HAS_COUNTS, data + _varint(len(counts)) + b"".join(tallies)
    return b"%c%b" % (form, data)


def _encode_value(value: Any) -> tuple[int, bytes]:
    if type(value) is bytes:
        return (_BYTES, _varint(len(value)) + value) if value else (_BYTES | _IS_SHORT, b"")
    if type(value) is not float:
        return (_NOTHING, b"") if value is None else (_INTEGER, _signed(value))
    if abs(value) < _SHORT_BELOW and value.is_integer() and (value or copysign(1, value) > 0):
        return _FLOAT | _IS_SHORT, _signed(int(value))
    return _FLOAT, _double.pack(value)


def _cell_at(data: bytes, at: int, base: int) -> tuple[Record, int]:
    form, node, expiry, expires_ms, counts = data[at], base & NODE_MASK, 0, 0, None
    value, at = _value_at(data, at + 1, form)
    distance, at = _signed_at(data, at)
    if form & _HAS_NODE:
        (node,), at = _node.unpack_from(data, at), at + _node.size
    if form & _HAS_DATE:
        (clock, its_node, expires_ms), at = _date.unpack_from(data, at), at + _date.size
        expiry = clock << NODE_BITS | its_node
    if form & _HAS_COUNTS:
        many, start = _varint_at(data, at)
        at = start + many * _tally.size
        tallies = _tally.iter_unpack(data[start:at])
        counts = tuple([(clock << NODE_BITS | of, step, total) for step, total, clock, of in tallies])
    stamp = (((base >> NODE_BITS) + distance) & DIGEST_MASK) << NODE_BITS | node
    return (stamp, value, expiry, expires_ms, counts), at


def _value_at(data: bytes, at: int, form: int) -> tuple[Any, int]:
    type_ = form & _TYPE
    if type_ == _NOTHING:
        return None, at
    if type_ == _BYTES:
        return (b"", at) if form & _IS_SHORT else _text_at(data, at)
    if type_ == _FLOAT and not form & _IS_SHORT:
        return _double.unpack_from(data, at)[0], at + _double.size
    number, at = _signed_at(data, at)
    return (float(number) if type_ == _FLOAT else number), at


def _varint(number: int) -> bytes:
    """Encode a number with seven bits in each byte, the lowest first."""
    data = b""
    while number > 127:
        data, number = b"%b%c" % (data, number & 127 | 128), number >> 7
    return b"%b%c" % (data, number)


def _varint_at(data: bytes, at: int) -> tuple[int, int]:
    number = shift = 0
    while data[at] > 127:
        number, shift, at = number | (data[at] & 127) << shift, shift + 7, at + 1
    return number | data[at] << shift, at + 1


def _signed(number: int) -> bytes:
    """Encode a number modulo 2**64, with its sign in the lowest bit."""
    return _varint((~(number << 1) if number & _SIGN else number << 1) & DIGEST_MASK)


def _signed_at(data: bytes, at: int) -> tuple[int, int]:
    number, at = _varint_at(data, at)
    return (~(number >> 1) if number & 1 else number >> 1), at


def _text_at(data: bytes, at: int) -> tuple[bytes, int]:
    size, at = _varint_at(data, at)
    if at + size > len(data):
        raise ValueError("a stored collection ends within an element")
    return data[at : at + size], at + size
