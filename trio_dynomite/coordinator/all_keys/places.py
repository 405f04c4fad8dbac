"""The order in which SCAN finds keys: by ring position, then by the key's hash.

It is the same on all replicas, and a cursor is a **place** in it. So any node can continue a scan. Clients
get a shorter form of the cursor (`keyspace_commands.py`).
"""

from trio_dynomite.storage.contract import SLOTS, hash_of
from trio_dynomite.topology.partitioner import Partitioner

PLACE_BITS = 48
"""The bits of a place below its slot."""
FINE_BITS = 18
"""The lowest bits of a place, which are 0 in this version. Released versions used all bits."""
_RING_SHIFT = 18
"""Bits of a 32-bit ring position below the slot."""

type Placed = tuple[int, bytes]
"""A place, and a name at it."""


def placed(partitioner: Partitioner, slot: int, names: list[bytes], start: int, end: int) -> list[Placed]:
    """Return those names of a slot whose places are at least `start` and below `end`, in any order."""
    base = slot << PLACE_BITS
    if partitioner.ring_size == SLOTS:
        mask = (1 << PLACE_BITS) - (1 << FINE_BITS)
        return [(at, name) for name in names if start <= (at := base | hash_of(name) & mask) < end]
    position, low, shift = partitioner.position, (1 << _RING_SHIFT) - 1, PLACE_BITS - _RING_SHIFT
    mask = (1 << shift) - (1 << FINE_BITS)
    places = [base | (position(name) & low) << shift | hash_of(name) & mask for name in names]
    return [(at, name) for at, name in zip(places, names, strict=True) if start <= at < end]


def stride_bits(partitioner: Partitioner, parts: int) -> int:
    """Return by how many bits to shift places, to divide those of one ring position into about `parts`."""
    return max(FINE_BITS, (position_cursor(partitioner, 1) // max(1, parts)).bit_length() - 1)


def cursor_position(partitioner: Partitioner, cursor: int) -> int:
    """Return the ring position of a cursor."""
    if partitioner.ring_size == SLOTS:
        return cursor >> PLACE_BITS
    return cursor >> (PLACE_BITS - _RING_SHIFT)


def position_cursor(partitioner: Partitioner, position: int) -> int:
    """Return the cursor for the start of a ring position."""
    if partitioner.ring_size == SLOTS:
        return position << PLACE_BITS
    return position << (PLACE_BITS - _RING_SHIFT)
