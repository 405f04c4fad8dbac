"""Read and write lengths, strings and numbers of Redis's RDB format (`rdb.c`).

A length has 6, 14, 32 or 64 bits, depending on its first byte. A string is a length and bytes, or a small
integer, or bytes compressed with LZF. All forms can be read; LZF is never written. Damaged data raises
`BAD_FORMAT`. A length is checked against the remaining bytes, so a short payload cannot cause a large
allocation. What compression adds is announced first (`Reader.will_grow`).
"""

import struct
from collections.abc import Callable
from enum import IntEnum
from mmap import mmap

from attrs import define

from trio_dynomite.commands.numeric import parse_int64
from trio_dynomite.commands.refusals import PROTO_MAX_BULK_LEN
from trio_dynomite.commands.repeats import ELEMENT_BYTES
from trio_dynomite.errors import CommandError

BAD_FORMAT = "ERR Bad data format"

_INTEGERS = (struct.Struct("<b"), struct.Struct("<h"), struct.Struct("<i"))
_INT_TEXT_MAX = 11
_LZF = 3
_LZF_RATIO_MAX = 88
"""Three bytes can stand for 264."""
_LONG_LENGTHS = {0x80: 4, 0x81: 8}
_PACKED_BYTES = 1 << 20
"""Up to this growth, packed elements are counted when they are unpacked. Each takes two bytes at least."""


class Code(IntEnum):
    """The codes between keys (`rdb.h`)."""

    SLOT_IMPORT = KEY_METADATA = 243
    """The first in Valkey, the second in Redis."""
    SLOT_INFO = 244
    FUNCTION = 245
    OLD_FUNCTION = 246
    MODULE_AUX = 247
    IDLE = 248
    FREQUENCY = 249
    AUX = 250
    SIZES = 251
    EXPIRES_MS = 252
    EXPIRES_S = 253
    DATABASE = 254
    END = 255


def require(condition: object) -> None:
    """Refuse the payload unless `condition` holds."""
    if not condition:
        raise CommandError(BAD_FORMAT)


@define
class Reader:
    """A position in a payload or file. Its methods raise CommandError if the data is damaged."""

    data: bytes | mmap
    at: int = 0
    will_grow: Callable[[int], None] = lambda size: None
    """Called with the bytes that are about to be made beyond those of the data. May raise CommandError."""

    def take(self, size: int) -> bytes:
        """The next `size` bytes."""
        start = self.at
        self.at = start + size
        require(self.at <= len(self.data))
        return self.data[start : self.at]

    def number(self, size: int, *, signed: bool = False) -> int:
        """The next `size` bytes as a little-endian integer."""
        return int.from_bytes(self.take(size), "little", signed=signed)

    def length(self) -> int:
        """A length, or any number that is written like one."""
        head = self.take(1)[0]
        kind = head >> 6
        if kind == 0:
            return head
        if kind == 1:
            return (head & 63) << 8 | self.take(1)[0]
        require(head in _LONG_LENGTHS)
        return int.from_bytes(self.take(_LONG_LENGTHS[head]), "big")

    def string(self) -> bytes:
        """A string in any of its forms."""
        require(self.at < len(self.data))
        head = self.data[self.at]
        if head < 64:
            self.at += 1
            return self.take(head)
        if head >> 6 != 3:
            return self.take(self.length())
        self.at += 1
        if head & 63 == _LZF:
            return self._shortened()
        require(head & 63 < len(_INTEGERS))
        layout = _INTEGERS[head & 63]
        return b"%d" % layout.unpack(self.take(layout.size))[0]

    def strings(self, count: int) -> list[bytes]:
        """The next `count` strings. Short ones need no call."""
        data, at, end, found = self.data, self.at, len(self.data), []
        for _ in range(count):
            if at < end and (size := data[at]) < 64:
                at += 1 + size
                found.append(data[at - size : at])
            else:
                self.at = at
                found.append(self.string())
                at = self.at
        self.at = at
        require(at <= end)
        return found

    def packed(self, unpack: Callable[[bytes], list[bytes]]) -> list[bytes]:
        """The elements that are packed into the next string."""
        start = self.at
        data = self.string()
        taken = self.at - start
        if len(data) - taken > _PACKED_BYTES:
            self.will_grow(max(len(data) // 2 - taken, 0) * ELEMENT_BYTES)
            return unpack(data)
        elements = unpack(data)
        self.will_grow(max(len(elements) - taken, 0) * ELEMENT_BYTES)
        return elements

    def _shortened(self) -> bytes:
        shortened, size = self.length(), self.length()
        require(size <= PROTO_MAX_BULK_LEN)
        data = self.take(shortened)
        require(size <= shortened * _LZF_RATIO_MAX)
        self.will_grow(max(size - shortened, 0))
        value = decompress(data, size)
        if value is None:
            raise CommandError(BAD_FORMAT)
        return value


def length_bytes(length: int) -> bytes:
    """Encode a length for `Reader.length`."""
    if length < 1 << 6:
        return bytes((length,))
    if length < 1 << 14:
        return (0x4000 | length).to_bytes(2, "big")
    if length < 1 << 32:
        return b"\x80" + length.to_bytes(4, "big")
    return b"\x81" + length.to_bytes(8, "big")


def string_bytes(value: bytes) -> bytes:
    """Encode a string for `Reader.string`: small integers as such, anything else unchanged."""
    size = len(value)
    if size <= _INT_TEXT_MAX and value.removeprefix(b"-").isdigit():
        number = parse_int64(value)
        if number is not None:
            for code, layout in enumerate(_INTEGERS):
                if -(1 << 8 * layout.size - 1) <= number < 1 << 8 * layout.size - 1:
                    return bytes((0xC0 | code,)) + layout.pack(number)
    return length_bytes(size) + value


def decompress(data: bytes, size: int) -> bytes | None:
    """Decompress LZF data to `size` bytes; None if it is damaged (liblzf, `lzf_d.c`).

    A first byte below 32 is followed by that many plus one literal bytes. Any other starts a copy of earlier
    output: its top three bits are the length minus two (seven: another byte is added), and the rest with one
    more byte is the distance minus one.
    """
    out = bytearray()
    position, end = 0, len(data)
    try:
        while position < end and len(out) <= size:
            control = data[position]
            position += 1
            if control < 32:
                out += data[position : position + control + 1]
                position += control + 1
                continue
            length = control >> 5
            if length == 7:
                length += data[position]
                position += 1
            start = len(out) - ((control & 31) << 8) - data[position] - 1
            position += 1
            if start < 0:
                return None
            _copy(out, start, length + 2)
    except IndexError:
        return None
    return bytes(out) if len(out) == size and position == end else None


def _copy(out: bytearray, start: int, length: int) -> None:
    """Append `length` bytes from `start` on. They may overlap with the appended ones."""
    piece = out[start : start + length]
    if len(piece) < length:
        piece = (piece * (length // len(piece) + 1))[:length]
    out += piece
