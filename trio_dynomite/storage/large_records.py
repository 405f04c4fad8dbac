"""Encode the record of a large collection in many short steps, while commands go on changing it.

The format is that of `codec.encode_record` with `Body.pack`. The elements are copied first, which is
many times faster than encoding them. Cells need no copy if the caller gives up when they change.
"""

from collections.abc import Callable, Generator, Iterator, Mapping
from itertools import islice
from typing import Any

import msgspec

from trio_dynomite.data.cells import OF_CELLS, Cells
from trio_dynomite.data.codec import encode_record
from trio_dynomite.data.entry_id import encode
from trio_dynomite.data.record import COUNTS, Record, has_body
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stamp import pack
from trio_dynomite.data.stream import STREAM, StreamBody

A_STEP = 500
"""Elements."""
_HOLE = msgspec.Raw(b"\xc1")
"""One byte in the place of the elements."""
_encode = msgspec.msgpack.Encoder().encode
Steps = Generator[bytes, None, list[bytes]]
"""Yields b"" after each step, and returns the parts of the record."""
_Section = bytes | Iterator[list[Any]]
"""What is encoded already, or the pages of an array."""


def length_of(record: Record) -> int:
    """Return the number of elements that must be encoded for a record."""
    return record[COUNTS].element_count if has_body(record) else 0


def encoded(record: Record, has_changed: Callable[[], bool] | None = None) -> Steps:
    """Begin to encode a collection as it is now. The steps end without parts as soon as it `has_changed`."""
    body = record[COUNTS]
    sections = _SECTIONS[body.shape](body, has_changed is None)
    return _steps([encode_record((*record[:COUNTS], _HOLE))[:-1], *sections], has_changed)


def _of_cells(body: Cells, must_copy: bool) -> list[_Section]:
    head = _encode([body.kind, pack(body.made), _HOLE])[:-1]
    return [head, body.copied_pages(A_STEP) if must_copy else _cells(body)]


def _of_list(body: ListBody, must_copy: bool) -> list[_Section]:
    return [_encode([LIST, _HOLE])[:-1], _pages(iter(body.items.copy()))]


def _of_stream(body: StreamBody, must_copy: bool) -> list[_Section]:
    entries = body.entries.copy()
    sections: list[_Section] = [
        _encode(body.pack_with(_HOLE, _HOLE))[:-2],
        _pages([encode(number), entries.get(number)] for number in entries.irange()),
        _array(len(body.groups)),
    ]
    for name, group in sorted(body.groups.items()):
        *head, _, consumers = group.pack_with(None)
        pending = _copy_of_pending(group.pending)
        sections += (
            _encode([name, [*head, _HOLE, _HOLE]])[:-2],
            _pages([encode(number), *state] for number, state in pending),
            _encode(consumers),
        )
    return sections


_SECTIONS: Mapping[str, Callable[[Any, bool], list[_Section]]] = {
    OF_CELLS: _of_cells,
    LIST: _of_list,
    STREAM: _of_stream,
}
"""By the shapes that have elements."""


def _steps(sections: list[_Section], has_changed: Callable[[], bool] | None) -> Steps:
    parts = []
    for section in sections:
        if isinstance(section, bytes):
            parts.append(section)
            continue
        pages, count = [], 0
        for page in section:
            pages.append(_encode(page)[1 if len(page) < 16 else 3 if len(page) < 1 << 16 else 5 :])
            count += len(page)
            yield b""
            if has_changed is not None and has_changed():
                return []
        parts += (_array(count), *pages)
    return parts


def _array(count: int) -> bytes:
    return b"\xdd" + count.to_bytes(4)


def _pages(values: Iterator[Any]) -> Iterator[list[Any]]:
    return iter(lambda: list(islice(values, A_STEP)), [])


def _cells(body: Cells) -> Iterator[list[Any]]:
    cursor = None
    while cursor != 0:
        cursor, cells = body.cells.page(cursor or 0, A_STEP)
        yield body.pack([element for element, _ in cells])[2]


def _copy_of_pending(states: Any) -> Any:
    if isinstance(states, dict):  # its own order takes much longer
        return zip(list(dict.keys(states)), list(dict.values(states)), strict=True)
    return states.copy().items()
