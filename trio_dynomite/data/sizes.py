"""Estimate how much memory a key takes, for MEMORY USAGE and `maxmemory`. Bodies know their own part."""

from sys import getsizeof

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.footprints import BYTES, ENTRY, RECORD
from trio_dynomite.data.long_string import LongString
from trio_dynomite.data.record import COUNTS, VALUE, Record, has_body, is_long_string
from trio_dynomite.data.types import Body

LARGE_BYTES = 16 << 10
"""A value of this size in memory costs more to exchange than another request."""
_NATIVE_RECORD = 80 + 80
"""The tuple, and its entry in the core's table."""
_STRING = 2 * BYTES + ENTRY + RECORD
_TOMBSTONE = 260
_DEAD_CELL = 100
"""The tombstone of an element, without its name."""


def size_of(key: bytes, record: Record, samples: int) -> int:
    """Return the bytes of a live record with its key. `samples` 0 measures all elements."""
    size = getsizeof(key) + ENTRY + RECORD
    if not has_body(record):
        return size + BYTES + len(record[VALUE])
    body: Body = record[COUNTS]
    if native := body.core_size:
        return _NATIVE_RECORD + len(key) + native
    return size + body.measured_size(samples)


def weight(key: bytes, record: Record) -> int:
    """Estimate `size_of` for a record with a value, in constant time."""
    if record[COUNTS] is None or type(record[COUNTS]) is tuple:
        return _STRING + len(key) + len(record[VALUE])
    body: Body = record[COUNTS]
    if native := body.core_size:
        return _NATIVE_RECORD + len(key) + native
    return _STRING + len(key) + body.content_size() + body.overhead()


def dead_weight(record: Record) -> int:
    """Estimate the bytes of the tombstones of a record's elements."""
    body = record[COUNTS]
    return _DEAD_CELL * body.dead + max(0, body.dead_size) if isinstance(body, Cells) else 0


def waste(key: bytes, record: Record) -> int:
    """Estimate the bytes of a record that a collection of tombstones would free."""
    size = dead_weight(record)
    return size + _TOMBSTONE + len(key) if record[VALUE] is None else size


def weight_of_any(key: bytes, record: Record) -> int:
    """Estimate the size of any record as it is sent, with the tombstones of its elements."""
    if has_body(record):
        return weight(key, record) + dead_weight(record)
    return _STRING + len(key) + _length(record[VALUE] or b"")


def is_divisible(key: bytes, record: Record) -> bool:
    """Whether `record` has a value so large that replicas should exchange only parts of it."""
    if type(record[VALUE]) is not str:
        return is_long_string(record)
    return weight_of_any(key, record) > LARGE_BYTES


def _length(value: object) -> int:
    return len(value) if isinstance(value, bytes | LongString) else 8
