"""Digests: 64 bits by which two replicas find out whether they have the same data.

A record, a collection and a slot each have a **sum** that a write updates by a difference (`record.digest`).
In a sum, every timestamp has a random factor: the hash of its key or element. Sums count modulo 2**192, so
all 96 bits of a timestamp and all 64 of its factor have an effect. The digest that replicas exchange is a
hash of the sum, and misses a difference with a chance of about 2**-64.

Versions before 0.3.0 have stored only the lowest 64 bits of each slot's sum. Until a node has recomputed
these (`Condition.SHORT_SUMS`), its slots are compared by those bits, the **truncated** digest. It has 16 bits
of a timestamp's milliseconds, and misses about one write in 4000.

WATCH compares 63 bits of a key's digest.
"""

from collections.abc import Iterable
from typing import Final

from xxhash import xxh3_64_intdigest

from trio_dynomite.data.record import DIGEST_MASK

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


def digests_of(totals: Iterable[int], *, is_mixed: bool = True) -> list[int]:
    """Return the digest of each sum, mixed or truncated."""
    if is_mixed:
        return [total and mixed(total) for total in totals]
    return [total & DIGEST_MASK for total in totals]


def joint(totals: Iterable[int], *, is_mixed: bool = True) -> int:
    """Return one digest for several sums, in order. That of a single sum is its own digest."""
    if not is_mixed:
        return sum([at * total for at, total in enumerate(totals, 1)]) & DIGEST_MASK
    chained = 0
    for total in totals:
        chained = mixed(chained + total)
    return chained
