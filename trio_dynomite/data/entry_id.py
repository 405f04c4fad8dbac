"""The id of a stream entry: a number of 128 bits, the milliseconds in the upper half, the sequence in the
lower.

As numbers, ids sort as in Redis. On the wire an id is 16 bytes, because MessagePack has no such numbers.
"""

from collections.abc import Callable
from typing import Final

SEQUENCE_BITS: Final = 64
PART_MAX: Final = (1 << SEQUENCE_BITS) - 1
"""The maximum of the milliseconds, and of the sequence."""
ID_MAX: Final = (1 << 128) - 1
_BYTES = 16


def encode(entry_id: int) -> bytes:
    """Encode an id in 16 bytes, which sort like the ids."""
    return entry_id.to_bytes(_BYTES, "big")


decode: Callable[[bytes], int] = int.from_bytes
"""Decodes an id."""
