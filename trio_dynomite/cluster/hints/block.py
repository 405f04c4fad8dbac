"""Blocks: what a turn adds to the log of a target's hints, as bytes, and back.

A segment of a log is a file: a mark, and one block after another. A block is

    checksum (CRC-32 of all that follows, 4 bytes), length of the body (4 bytes),
    body: MessagePack of [time, number of the first key, keys, flushes, acknowledged]

`acknowledged` is the number before which the target has every key. A block that was cut short, by a crash or
a full disk, or whose bytes have changed, ends the segment: nothing behind it is believed.
"""

from struct import Struct
from typing import Annotated
from zlib import crc32

import msgspec
from attrs import define, field

MARK = b"TDHINT1\n"
"""The first bytes of every segment."""
Place = tuple[int, int, int]
"""The origin, first slot and last slot of a flush."""
_CHECKSUM, _LENGTH = Struct(">I"), Struct(">I")
_HEAD = _CHECKSUM.size + _LENGTH.size
_encode = msgspec.msgpack.Encoder().encode
type _Number = Annotated[int, msgspec.Meta(ge=0, lt=1 << 62)]
type _Clock = Annotated[int, msgspec.Meta(ge=0)]
type _Flush = tuple[_Number, _Number, _Number, _Clock]
_decode = msgspec.msgpack.Decoder(tuple[_Number, _Number, list[bytes], list[_Flush], _Number]).decode


@define(eq=True)
class Block:
    """The changes of one turn, or a part of all hints."""

    now_ms: int
    first: int
    """The number of the first key."""
    keys: list[bytes] = field(factory=list)
    flushes: list[tuple[int, int, int, int]] = field(factory=list)
    """Origin, first slot, last slot and clock of each."""
    acknowledged: int = 0

    @property
    def end(self) -> int:
        """The number after the last key."""
        return self.first + len(self.keys)

    def parts(self, size: int) -> list[Block]:
        """Split it into blocks of at most `size` keys."""
        return [
            Block(
                self.now_ms,
                self.first + at,
                self.keys[at : at + size],
                [] if at else self.flushes,
                self.acknowledged,
            )
            for at in range(0, max(len(self.keys), 1), size)
        ]


@define
class Segment:
    """What could be read of a segment."""

    blocks: list[Block] = field(factory=list)
    unread: int = 0
    """Bytes at its end that could not be read."""
    is_damaged: bool = False
    """Whether they are more than a block that was cut short."""


def encode(block: Block) -> bytes:
    """Return the bytes of a block."""
    body = _encode([block.now_ms, block.first, block.keys, block.flushes, block.acknowledged])
    rest = _LENGTH.pack(len(body)) + body
    return _CHECKSUM.pack(crc32(rest)) + rest


def read(data: bytes) -> Segment:
    """Return the blocks of a segment, up to the first damaged one."""
    segment = Segment()
    at = len(MARK)
    if data[:at] != MARK:
        return Segment([], len(data), is_damaged=not MARK.startswith(data))
    while at < len(data):
        length = _LENGTH.unpack_from(data, at + _CHECKSUM.size)[0] if at + _HEAD <= len(data) else 0
        end = at + _HEAD + length
        block = _block(data[at:end]) if end <= len(data) else None
        if block is None:
            segment.unread, segment.is_damaged = len(data) - at, end < len(data)
            break
        segment.blocks.append(block)
        at = end
    return segment


def _block(data: bytes) -> Block | None:
    if len(data) < _HEAD or crc32(data[_CHECKSUM.size :]) != _CHECKSUM.unpack_from(data)[0]:
        return None
    try:
        return Block(*_decode(data[_HEAD:]))
    except msgspec.DecodeError:
        return None
