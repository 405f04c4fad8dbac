"""Digests: 64 bits by which two replicas find out whether they have the same data.

A record, a collection and a slot each have a **sum** that a write updates by a difference (`record.digest`).
In a sum, every timestamp has a random factor: the hash of its key or element. Sums count modulo 2**192, so
all 96 bits of a timestamp and all 64 of its factor have an effect. The digest that replicas exchange is a
hash of the sum, and misses a difference with a chance of about 2**-64.

WATCH compares 63 bits of a key's digest.
"""

from collections.abc import Iterable
from typing import Final

from xxhash import xxh3_64_intdigest

DIGEST_BYTES: Final = 8
SUM_BYTES: Final = 24
SUM_MASK: Final = (1 << 8 * SUM_BYTES) - 1


def mixed(total: int) -> int:
    """Return the digest of a sum. That of 0, the sum of nothing, is 0."""
    total &= SUM_MASK
    return total and xxh3_64_intdigest(total.to_bytes(SUM_BYTES, "little"))


def packed_digest(total: int) -> bytes:
    """Return the digest of a sum as bytes, for long lists of them."""
    return mixed(total).to_bytes(DIGEST_BYTES)


def digests_of(totals: Iterable[int]) -> list[int]:
    """Return the digest of each sum."""
    return [total and mixed(total) for total in totals]


def joint(totals: Iterable[int]) -> int:
    """Return one digest for several sums, in order. That of a single sum is its own digest."""
    chained = 0
    for total in totals:
        chained = mixed(chained + total)
    return chained
