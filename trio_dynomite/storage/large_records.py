"""Encode the record of a large collection in many short steps, while commands go on changing it.

The bytes are those of `codec.encode_record` with `merge.pack_body`. The elements are copied first, which is
many times faster than encoding them. Cells need no copy if the caller gives up when they change.
"""

from collections.abc import Callable, Generator, Iterator
from itertools import islice
from typing import Any

import msgspec
from attrs import evolve

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.entry_id import encode
from trio_dynomite.data.merge import STREAM
from trio_dynomite.data.record import COUNTS, Record
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stamp import pack
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.storage.codec import encode_record

A_STEP = 500
"""Elements."""
_HOLE = msgspec.Raw(b"\xc1")
"""One byte in the place of the elements."""
_encode = msgspec.msgpack.Encoder().encode
Steps = Generator[bytes, None, list[bytes]]
"""Yields b"" after each step, and returns the parts of the record."""


def length_of(record: Record) -> int:
    """Return the number of elements that must be encoded for a record."""
    body = record[COUNTS]
    if body is None:
        return 0
    if isinstance(body, Cells):
        return body.live + body.dead
    return len(body) if isinstance(body, ListBody | StreamBody) else 0


def encoded(record: Record, has_changed: Callable[[], bool] | None = None) -> Steps:
    """Begin to encode a collection as it is now. The steps end without parts as soon as it `has_changed`."""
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
        packed = [body.kind, pack(body.made), _HOLE]
        pages = body.copied_pages(A_STEP) if has_changed is None else _cells(body)
    data = encode_record((*record[:COUNTS], packed))
    at = len(data) - behind - 1
    return _steps(data[:at], pages, data[at + 1 :], has_changed)


def _steps(
    head: bytes, pages: Iterator[list[Any]], tail: bytes, has_changed: Callable[[], bool] | None
) -> Steps:
    parts, count = [], 0
    for page in pages:
        parts.append(_encode(page)[1 if len(page) < 16 else 3 if len(page) < 1 << 16 else 5 :])
        count += len(page)
        yield b""
        if has_changed is not None and has_changed():
            return []
    return [head, b"\xdd" + count.to_bytes(4), *parts, tail]


def _pages(values: Iterator[Any]) -> Iterator[list[Any]]:
    return iter(lambda: list(islice(values, A_STEP)), [])


def _cells(body: Cells) -> Iterator[list[Any]]:
    cursor = None
    while cursor != 0:
        cursor, cells = body.cells.page(cursor or 0, A_STEP)
        yield body.pack([element for element, _ in cells])[2]
