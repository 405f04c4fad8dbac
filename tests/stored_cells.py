"""What `native/stored.pyx` must return, in plain Python."""

from collections.abc import Iterable
from math import copysign
from struct import unpack

from xxhash import xxh3_64_digest, xxh3_64_intdigest

from trio_dynomite.data.cells import Element, score_of
from trio_dynomite.data.codec import decode_record, encode_record, sortable, unsigned, unsigned_in
from trio_dynomite.data.record import EXPIRY, STAMP, VALUE, Record, digest, tombstone
from trio_dynomite.storage.rocksdb.deferred import Pair
from trio_dynomite.storage.rocksdb.disk import BODY_PREFIX_BYTES

PLACE_BYTES, NUMBER_BYTES = 6, 8
Scored = tuple[float, bytes]
Burial = tuple[dict[bytes, bytes], list[bytes], int, list[bytes]]


def score_in(data: bytes) -> float:
    """The inverse of `sortable`."""
    bits, sign = unsigned_in(data), 1 << 63
    return unpack(">d", unsigned(bits ^ (sign if bits & sign else 2 * sign - 1)))[0]


def sign_of(score: float) -> bytes:
    """Return the value under the key of a score, in which both zeros are equal."""
    return b"" if score or copysign(1, score) > 0 else b"-"


class InPython:
    @staticmethod
    def cell_keys(prefix: bytes, elements: Iterable[bytes]) -> list[bytes]:
        """Return the keys of some cells."""
        return [prefix + xxh3_64_digest(element)[-PLACE_BYTES:] + element for element in elements]

    @staticmethod
    def burial(keys: list[bytes], values: list[bytes | None], stamp: int, of_scores: bytes) -> Burial:
        """Return the tombstones for those cells that are live, older, and have never had an expiry time.

        With them come the keys of their scores, if these have a prefix; the change of the body's sum; and the
        other elements, which need a full merge."""
        gone, scores, change, left = {}, [], 0, []
        dead = encode_record(tombstone(stamp))
        for key, cell in zip(keys, InPython.decoded(values), strict=True):
            element = key[BODY_PREFIX_BYTES + PLACE_BYTES :]
            if cell is None or cell[VALUE] is None or cell[STAMP] >= stamp or cell[EXPIRY]:
                left.append(element)
            elif key not in gone:
                gone[key] = dead
                change += xxh3_64_intdigest(element) * (stamp - digest(cell))
                scores += [of_scores + sortable(score_of(cell)) + element] if of_scores else []
        return gone, scores, change, left

    @staticmethod
    def decoded(values: Iterable[bytes | None]) -> list[Record | None]:
        """Decode some cells."""
        return [None if data is None else decode_record(data) for data in values]

    @staticmethod
    def cells_in(prefix: bytes, pairs: Iterable[Pair]) -> list[Element]:
        """Return the elements and cells of some pairs."""
        at = len(prefix) + PLACE_BYTES
        return [(key[at:], decode_record(data)) for key, data in pairs]

    @staticmethod
    def scores_in(prefix: bytes, pairs: Iterable[Pair]) -> list[Scored]:
        """Return the scores and members of some pairs."""
        at, to = len(prefix), len(prefix) + NUMBER_BYTES
        return [(-score_in(key[at:to]) if sign else score_in(key[at:to]), key[to:]) for key, sign in pairs]
