"""Encode records, cells and sortable values as bytes.

A plain record or cell (a value with a timestamp, nothing more) is a letter, the timestamp and the value. All
others are the letter x and MessagePack. What the record's header says about its body is a list
(`storage/rocksdb/bodies.py`), which is stored as it is.
"""

from struct import Struct
from typing import Any

import msgspec

from trio_dynomite.data.compact_cells import CompactCell
from trio_dynomite.data.long_string import LongString
from trio_dynomite.data.record import Record
from trio_dynomite.data.stamp import STAMP_BYTES

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode
_BYTES, _SCORE, _NOTHING, _OTHER = b"b", b"f", b"-", b"x"
_AT = 1 + STAMP_BYTES
"""Where a plain value begins."""
_double, _unsigned = Struct(">d"), Struct(">Q")
_SIGN, _ALL = 1 << 63, (1 << 64) - 1


def encode_record(record: Record) -> bytes:
    """Encode a record or cell. For a record with a body, the header's list stands in place of the body."""
    stamp, value, expiry, expires_ms, extra = record
    if type(value) is LongString:
        value = bytes(value)
    if not expiry and extra is None:
        if value is None:
            return _NOTHING + stamp.to_bytes(STAMP_BYTES)
        if type(value) is bytes:
            return _BYTES + stamp.to_bytes(STAMP_BYTES) + value
        if type(value) is float:
            return _SCORE + stamp.to_bytes(STAMP_BYTES) + _double.pack(value)
    if type(extra) is not list:
        extra = _packed(extra)
    return _OTHER + _encode([shortest(stamp), value, shortest(expiry) if expiry else b"", expires_ms, extra])


def decode_record(data: bytes) -> Record:
    """Decode a record or cell. A list in the last place describes a body."""
    kind = data[0]
    if kind == 98:  # _BYTES
        return (int.from_bytes(data[1:_AT]), data[_AT:], 0, 0, None)
    if kind == 102:  # _SCORE
        return (int.from_bytes(data[1:_AT]), _double.unpack_from(data, _AT)[0], 0, 0, None)
    if kind == 45:  # _NOTHING
        return (int.from_bytes(data[1:_AT]), None, 0, 0, None)
    stamp, value, expiry, expires_ms, extra = _decode(memoryview(data)[1:])
    return (int.from_bytes(stamp), value, int.from_bytes(expiry), expires_ms, _unpacked(extra))


def encode_cell(cell: CompactCell) -> bytes:
    """As `encode_record`. A compact cell differs from its encoding only in the first byte."""
    return (_SCORE if cell[0] else _BYTES) + cell[1:] if isinstance(cell, bytes) else encode_record(cell)


def _packed(extra: Any) -> Any:
    if type(extra) is int:
        return shortest(extra)
    if type(extra) is tuple:
        return [None, *[(shortest(origin), sequence, total) for origin, sequence, total in extra]]
    return extra


def _unpacked(extra: Any) -> Any:
    if type(extra) is bytes:
        return int.from_bytes(extra)
    if extra and extra[0] is None:
        return tuple([(int.from_bytes(origin), sequence, total) for origin, sequence, total in extra[1:]])
    return extra


def shortest(number: int) -> bytes:
    """Encode an unsigned integer of any size; small ones are short."""
    return number.to_bytes((number.bit_length() + 7) // 8)


def signed(number: int) -> bytes:
    """Encode a signed integer of any size."""
    return number.to_bytes(number.bit_length() // 8 + 1, signed=True)


def signed_in(data: bytes) -> int:
    """Decode a signed integer."""
    return int.from_bytes(data, signed=True)


def unsigned(number: int) -> bytes:
    """Encode a number in 8 bytes that sort like the numbers."""
    return _unsigned.pack(number)


def unsigned_in(data: bytes) -> int:
    """Decode 8 bytes."""
    number: int = _unsigned.unpack(data)[0]
    return number


def sortable(score: float) -> bytes:
    """Encode a score in 8 bytes that sort like the scores; both zeros are equal."""
    bits: int = _unsigned.unpack(_double.pack(score + 0.0))[0]
    return _unsigned.pack(bits ^ (_ALL if bits & _SIGN else _SIGN))
