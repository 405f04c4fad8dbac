"""Encode the record of a large collection in many short steps, while commands go on changing it.

The bytes are those of `codec.encode_record` with `merge.pack_body`. A list or a stream is one version, as it
was at the last step. The elements of a hash, set or sorted set may be from different moments, each with its
timestamp, as the keys of a snapshot are.
"""

from collections.abc import Callable, Generator, Sequence
from itertools import islice
from typing import Any, TypeAlias

import msgspec
from attrs import define, evolve, field

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.entry_id import encode
from trio_dynomite.data.merge import STREAM
from trio_dynomite.data.record import COUNTS, STAMP, Record
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stamp import pack
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.storage.codec import encode_record

A_STEP = 500
"""Elements."""
_HOLE = msgspec.Raw(b"\xc1")
"""Stands for the elements. MessagePack never uses this byte as a type."""
_encode = msgspec.msgpack.Encoder().encode

Steps: TypeAlias = Generator[bytes, None, tuple[Record, list[Any], "Array"] | None]
"""Yields b"" after each step. Returns the record, its packed body with a hole, and the elements."""


@define
class Array:
    """The values of a MessagePack array, encoded page by page."""

    pages: list[tuple[int, bytes]] = field(factory=list)
    """The number of values of each page, and their bytes."""

    def __len__(self) -> int:
        return sum([count for count, _ in self.pages])

    def add(self, values: Sequence[Any]) -> None:
        """Add a page."""
        head = 1 if len(values) < 16 else 3 if len(values) < 1 << 16 else 5
        self.pages.append((len(values), _encode(values)[head:]))


def is_large(record: Record) -> bool:
    """Whether a record has so many elements that it must be encoded in steps."""
    body = record[COUNTS]
    if isinstance(body, Cells):
        return body.live + body.dead > A_STEP
    return isinstance(body, ListBody | StreamBody) and len(body) > A_STEP


def encoded(current: Callable[[], Record]) -> Generator[bytes, None, list[bytes] | None]:
    """Yield b"" after each step, and return the pieces of a large record. `current` returns it as it is now.

    Return None if it was replaced or deleted meanwhile, or if entries were deleted within a stream."""
    body = current()[COUNTS]
    steps = _cells if isinstance(body, Cells) else _list if isinstance(body, ListBody) else _stream
    made = yield from steps(current)
    if made is None:
        return None
    record, packed, array = made
    data = encode_record((*record[:COUNTS], packed))
    at = len(data) - 1 - (len(_encode(packed[1][-1])) if packed[0] == STREAM else 0)  # groups follow
    return [data[:at], b"\xdd" + len(array).to_bytes(4), *[page for _, page in array.pages], data[at + 1 :]]


def _cells(current: Callable[[], Record]) -> Steps:
    first, array, cursor = current(), Array(), 0
    body: Cells = first[COUNTS]
    while (record := current())[COUNTS] is body and record[STAMP] == first[STAMP]:
        cursor, cells = body.cells.page(cursor, A_STEP)
        array.add(body.pack([element for element, _ in cells])[2])
        if not cursor:
            return record, [body.kind, pack(body.made), _HOLE], array
        yield b""
    return None


def _list(current: Callable[[], Record]) -> Steps:
    """A list that changes meanwhile is copied, which is several times faster than encoding it."""
    record, array = current(), Array()
    body: ListBody = record[COUNTS]
    for at in range(0, len(body), A_STEP):
        array.add(body.slice(at, at + A_STEP))
        yield b""
        if current()[STAMP] != record[STAMP] or current()[COUNTS] is not body:
            break
    else:
        return record, [LIST, _HOLE], array
    record, array = current(), Array()
    if record[COUNTS] is not body:
        return None
    items = list(body.items)
    while items:  # from the end, so that the copy is freed in steps, too
        array.add(items[-A_STEP:])
        del items[-A_STEP:]
        yield b""
    array.pages.reverse()
    return record, [LIST, _HOLE], array


def _stream(current: Callable[[], Record]) -> Steps:
    """Entries never change, and new ones come last. So the pages stay right, unless entries are deleted."""
    body: StreamBody = current()[COUNTS]
    array, last_ids, entries = Array(), list[int](), body.entries

    def add(ids: list[int]) -> None:
        array.add([[encode(number), entries.get(number)] for number in ids])

    steps_max = 2 * len(body) // A_STEP  # a writer may be faster
    while True:
        most = A_STEP if len(last_ids) < steps_max else None
        ids = list(islice(entries.irange(last_ids[-1] if last_ids else None, None, (False, True)), most))
        add(ids)
        if most is None or len(ids) < most:
            break
        last_ids.append(ids[-1])
        yield b""
        if current()[COUNTS] is not body:
            return None
    first_id = body.first_id
    trimmed = sum([last_id < first_id for last_id in last_ids])
    if trimmed < len(last_ids):
        add(list(entries.irange(None, last_ids[trimmed])))
        array.pages[: trimmed + 1] = [array.pages.pop()]
    else:
        del array.pages[:trimmed]
    if len(array) != len(body):
        return None
    packed = evolve(body, entries=StreamBody().entries).pack()
    return current(), [STREAM, [*packed[:3], _HOLE, packed[4]]], array
