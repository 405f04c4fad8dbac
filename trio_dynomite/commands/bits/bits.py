"""Strings as arrays of bits: SETBIT, GETBIT, BITCOUNT, BITPOS (https://valkey.io/commands/#bitmap).

Bit 0 is the highest bit of the first byte. Bits beyond the end are zero. A value is processed as one long
integer or in large chunks, so a long bitmap costs a pass in C and not a loop in Python.
"""

from trio_dynomite.commands.keyspace import Keyspace, String
from trio_dynomite.commands.numeric import integer_argument, parse_int64
from trio_dynomite.commands.refusals import PROTO_MAX_BULK_LEN, SYNTAX, check_size
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import MINUS_ONE, ONE, ZERO, integer

_BAD_OFFSET = "ERR bit offset is not an integer or out of range"
_BAD_BIT = "ERR bit is not an integer or out of range"
_BAD_SOUGHT = "ERR The bit argument must be 1 or 0."
_OFFSET_MAX = PROTO_MAX_BULK_LEN * 8 - 1
_CHUNK = 1 << 16
_ZEROS = bytes(_CHUNK)
_ONES = b"\xff" * _CHUNK


def bit_offset(text: bytes) -> int:
    """Parse the index of a bit. Raises CommandError if it exceeds the maximum length of a string."""
    offset = parse_int64(text)
    if offset is None or not 0 <= offset <= _OFFSET_MAX:
        raise CommandError(_BAD_OFFSET)
    return offset


def field_offset(text: bytes, width: int) -> int:
    """Parse the offset of an integer of `width` bits; `#n` counts whole integers. Raises like
    `bit_offset`."""
    if text[:1] != b"#":
        return bit_offset(text)
    offset = bit_offset(text[1:]) * width
    if offset > _OFFSET_MAX:
        raise CommandError(_BAD_OFFSET)
    return offset


def setbit(ks: Keyspace, args: list[bytes]) -> bytes:
    """SETBIT key offset value; what the bit was. The string grows with zeros to reach the bit."""
    key, offset = args[1], bit_offset(args[2])
    if args[3] not in (b"0", b"1"):
        raise CommandError(_BAD_BIT)
    value = ks.string_at(key)
    at, mask = offset >> 3, 128 >> (offset & 7)
    check_size(at + 1, ks.string_max)
    found = b"" if value is None else value[at : at + 1]
    old = int.from_bytes(found)
    piece = bytes([old | mask if args[3] == b"1" else old & ~mask])
    if piece != found:
        ks.set_range(key, None if value is None else len(value), at, piece)
    if piece != found and ks.wants_events:
        ks.event("setbit", key)
    return ONE if old & mask else ZERO


def getbit(ks: Keyspace, args: list[bytes]) -> bytes:
    """GETBIT key offset."""
    offset = bit_offset(args[2])
    value, at = ks.string_at(args[1]) or b"", offset >> 3
    return ONE if int.from_bytes(value[at : at + 1]) & 128 >> (offset & 7) else ZERO


def bitcount(ks: Keyspace, args: list[bytes]) -> bytes:
    """BITCOUNT key [start [end [BYTE | BIT]]]: how many bits are one."""
    start, end, unit = _range(args[2:])
    value = ks.string_at(args[1]) or b""
    if end is not None and end < start < 0:
        return ZERO
    first, last = _bit_range(start, end, unit, len(value))
    return integer(_ones(value, first, last) if first <= last else 0)


def bitpos(ks: Keyspace, args: list[bytes]) -> bytes:
    """BITPOS key bit [start [end [BYTE | BIT]]]: where the first such bit is; -1: nowhere.

    The string is followed by zeros without end, unless the range names its end."""
    bit = integer_argument(args[2])
    if bit not in (0, 1):
        raise CommandError(_BAD_SOUGHT)
    start, end, unit = _range(args[3:])
    value = ks.string_at(args[1])
    if value is None:
        return MINUS_ONE if bit else ZERO
    first, last = _bit_range(start, end, unit, len(value))
    if first > last:
        return MINUS_ONE
    place = _find(value, bit, first, last)
    if place is None and bit == 0 and end is None:
        place = len(value) * 8
    return MINUS_ONE if place is None else integer(place)


def _range(words: list[bytes]) -> tuple[int, int | None, int]:
    """Start, end (None: to the end of the string) and bits per unit; the words are read in Redis's order."""
    if not words:
        return 0, None, 8
    if len(words) > 3:
        raise CommandError(SYNTAX)
    start = integer_argument(words[0])
    unit = _unit(words[2]) if len(words) == 3 else 8
    return start, integer_argument(words[1]) if len(words) > 1 else None, unit


def _unit(word: bytes) -> int:
    match word.upper():
        case b"BIT":
            return 1
        case b"BYTE":
            return 8
    raise CommandError(SYNTAX)


def _bit_range(start: int, end: int | None, unit: int, size: int) -> tuple[int, int]:
    """Return the first and the last bit of the range; an empty one ends before it starts."""
    total = size * 8 // unit
    last = total - 1 if end is None else end
    first = max(start + total, 0) if start < 0 else start
    last = max(last + total, 0) if last < 0 else last
    return first * unit, (min(last, total - 1) + 1) * unit - 1


def _ones(value: String, first: int, last: int) -> int:
    start, stop = first >> 3, (last >> 3) + 1
    chunks = (value[at : min(at + _CHUNK, stop)] for at in range(start, stop, _CHUNK))
    count = sum([int.from_bytes(chunk, "little").bit_count() for chunk in chunks])
    before = value[start : start + 1][0] >> 8 - (first & 7)
    after = value[stop - 1 : stop][0] & (1 << 7 - (last & 7)) - 1
    return count - before.bit_count() - after.bit_count()


def _find(value: String, bit: int, first: int, last: int) -> int | None:
    """Return the first index of `bit` in first..last. One comparison skips a chunk without it."""
    head, tail = first >> 3, last >> 3
    without = _ZEROS if bit else _ONES
    for at in range(head, tail + 1, _CHUNK):
        chunk = bytearray(value[at : min(at + _CHUNK, tail + 1)])
        if at == head:
            _blank(chunk, 0, ~(0xFF >> (first & 7)) & 0xFF, bit)
        if at + len(chunk) > tail:
            _blank(chunk, -1, (1 << 7 - (last & 7)) - 1, bit)
        if chunk != without[: len(chunk)]:
            rest = chunk.lstrip(without[:1])
            sought = rest[0] if bit else rest[0] ^ 0xFF
            return (at + len(chunk) - len(rest)) * 8 + 8 - sought.bit_length()
    return None


def _blank(chunk: bytearray, at: int, mask: int, bit: int) -> None:
    """Make the bits of `mask` other than `bit`, for they are outside the range."""
    if bit:
        chunk[at] &= ~mask
    else:
        chunk[at] |= mask
