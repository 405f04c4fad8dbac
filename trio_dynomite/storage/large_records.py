"""Encode the record of a large collection in many short steps, while commands go on changing it.

The bytes are those of `codec.encode_record` with `merge.pack_body`. A list or a stream is copied first, which
is many times faster than encoding it. The elements of a hash, set or sorted set may be from different
moments, each with its timestamp, as the keys of a snapshot are.
"""

from collections.abc import Callable, Generator, Iterator
from itertools import islice
from typing import Any

import msgspec
from attrs import evolve

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.entry_id import encode
from trio_dynomite.data.merge import STREAM
from trio_dynomite.data.record import COUNTS, STAMP, Record
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stamp import pack
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.storage.codec import encode_record

_A_STEP = 500
"""Elements."""
_HOLE = msgspec.Raw(b"\xc1")
"""One byte in the place of the elements."""
_encode = msgspec.msgpack.Encoder().encode


def is_large(record: Record) -> bool:
    """Whether a record has so many elements that it must be encoded in steps."""
    body = record[COUNTS]
    if isinstance(body, Cells):
        return body.live + body.dead > _A_STEP
    return isinstance(body, ListBody | StreamBody) and len(body) > _A_STEP


def encoded(record: Record, current: Callable[[], Record]) -> Generator[bytes, None, list[bytes] | None]:
    """Yield b"" after each step, and return the parts of a large record. `current` returns it as it is now.

    Return None if its cells were replaced or deleted meanwhile."""
    body, behind = record[COUNTS], 0
    packed: list[Any]
    if isinstance(body, ListBody):
        packed, pages = [LIST, _HOLE], _pages(iter(body.items.copy()))
    elif isinstance(body, StreamBody):
        *numbers, _, groups = evolve(body, entries=StreamBody().entries).pack()
        packed, behind = [STREAM, [*numbers, _HOLE, groups]], len(_encode(groups))
        entries = body.entries.copy()
        pages = _pages([encode(number), entries.get(number)] for number in entries.irange())
    else:
        pages = _cells(body)
    parts, count = [], 0
    for page in pages:
        parts.append(_encode(page)[1 if len(page) < 16 else 3 if len(page) < 1 << 16 else 5 :])
        count += len(page)
        yield b""
        if isinstance(body, Cells):
            stamp, record = record[STAMP], current()
            if record[COUNTS] is not body or record[STAMP] != stamp:
                return None
            packed = [body.kind, pack(body.made), _HOLE]
    data = encode_record((*record[:COUNTS], packed))
    at = len(data) - behind - 1
    return [data[:at], b"\xdd" + count.to_bytes(4), *parts, data[at + 1 :]]


def _pages(values: Iterator[Any]) -> Iterator[list[Any]]:
    return iter(lambda: list(islice(values, _A_STEP)), [])


def _cells(body: Cells) -> Iterator[list[Any]]:
    cursor = None
    while cursor != 0:
        cursor, cells = body.cells.page(cursor or 0, _A_STEP)
        yield body.pack([element for element, _ in cells])[2]
