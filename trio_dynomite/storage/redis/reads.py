"""Build a record from the server's replies: the head, the native value and the cells.

If a native key has expired, only its head is left, and the record has lost its value. If a value is missing
for another reason, the server has lost it, and the head is ignored. A native key without a head was written
by another program, or the server has evicted the head. It counts as older than any write of a node. A
module's value comes as its payload. If the server lacks that module, the payload is stored beside the key.
"""

from collections.abc import Callable, Iterable
from typing import Any

from trio_dynomite.data.cells import HASH, SET, SORTED_SET, Cells, PythonCells
from trio_dynomite.data.entry_id import SEQUENCE_BITS
from trio_dynomite.data.opaque import OPAQUE, OpaqueBody
from trio_dynomite.data.record import COUNTS, VALUE, Record, with_expiry
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stream import STREAM, StreamBody
from trio_dynomite.data.stream_groups import Group
from trio_dynomite.data.types import COLLECTIONS
from trio_dynomite.storage.redis.cells import FOREIGN, decode, decode_cell, value_in
from trio_dynomite.storage.redis.containers import RedisContainers, adopt
from trio_dynomite.storage.redis.heads import BodyHead, decode_head

_STRING = "string"
NewCells = Callable[[str], Cells]


def record_in(key: bytes, answer: list[Any], new_cells: NewCells = PythonCells) -> Record | None:
    """Return the record in the replies to `read`; None if the key is unknown."""
    head, kind, native, *beside = answer
    type_ = kind.decode()
    if head is None:
        foreign = _foreign(key, type_, native, new_cells)
        expires_ms = beside[0] if beside else 0  # an older version's function does not tell
        return with_expiry(foreign, FOREIGN, expires_ms) if foreign and expires_ms > 0 else foreign
    record = decode_head(head)
    summary, value = record[COUNTS], record[VALUE]
    if isinstance(summary, BodyHead) and summary.kind == OPAQUE and value is not None:
        return _opaque(key, record, native if type_ == value else None, beside[1])
    if value is not None and type_ != (value if type(value) is str else _STRING):
        return _without_value(record)
    if isinstance(summary, BodyHead):
        cells, groups = beside
        elements = (native if value is not None else None) or []
        if summary.kind in (LIST, STREAM):
            return (*record[:COUNTS], _sequence(key, summary, elements, groups))
        return (*record[:COUNTS], _cells(key, new_cells(summary.kind), summary.made, elements, cells))
    if value is not True:
        return record
    stamp, _, expiry, expires, counts = record
    return stamp, native, expiry, expires, counts


def lacks_cells(answer: list[Any]) -> bool:
    """Whether these replies, with a head, have more elements than cells."""
    _, kind, native, *beside = answer
    words_each = {HASH: 2, SORTED_SET: 2, SET: 1}.get(kind.decode())
    return bool(words_each and native and beside and len(native) // words_each > len(beside[0]) // 2)


def string_in(head: bytes, native: object) -> Record | None:
    """Return a string or a tombstone from the replies to HGET and GET; None if the key needs a full read."""
    stamp, value, expiry, expires_ms, extra = decode_head(head)
    if extra is not None and type(extra) is not tuple:
        return None
    is_consistent = native is None if value is None else type(native) is bytes
    return (stamp, native if value is True else value, expiry, expires_ms, extra) if is_consistent else None


def _opaque(key: bytes, record: Record, native: bytes | None, beside: bytes | None) -> Record | None:
    payload = native or beside
    if payload is None:
        return _without_value(record)
    return (*record[:COUNTS], _adopted(key, OpaqueBody(record[VALUE], payload)))


def _adopted(key: bytes, body: Any) -> Any:
    adopt(key, body)
    return body


def _without_value(record: Record) -> Record | None:
    """Return the record of a native key that has expired or is lost."""
    stamp, _, expiry, expires_ms, extra = record
    if not expires_ms:
        return None
    return (stamp, None, expiry, expires_ms, (extra.made or None) if isinstance(extra, BodyHead) else extra)


def _foreign(key: bytes, type_: str, native: Any, new_cells: NewCells) -> Record | None:
    if type_ == _STRING:
        return (FOREIGN, native, 0, 0, None)
    if native is None:
        return None
    if type_ not in COLLECTIONS:
        return (FOREIGN, type_, 0, 0, _adopted(key, OpaqueBody(type_, native)))
    if type_ in (LIST, STREAM):
        return (FOREIGN, type_, 0, 0, _sequence(key, BodyHead(type_), native, None))
    return (0, type_, 0, 0, _cells(key, new_cells(type_), FOREIGN, native, []))


def _sequence(key: bytes, summary: BodyHead, native: list[Any], groups: bytes | None) -> Any:
    if summary.kind == LIST:
        return _adopted(key, ListBody.unpack((LIST, native)))
    return _stream(key, summary, native, groups)


def _stream(key: bytes, summary: BodyHead, native: list[Any], groups: bytes | None) -> StreamBody:
    body = StreamBody()
    for entry_id, fields in native:
        body.entries[_id_in(entry_id)] = tuple(fields)
    body.last_id, body.max_deleted_id, body.added = summary.counters
    if not body.last_id and native:
        body.last_id, body.added = body.top_id, len(native)
    if groups is not None:
        body.groups = {name: Group.unpack(group) for name, group in decode(groups)}
    adopt(key, body)
    assert isinstance(body.containers, RedisContainers)
    body.containers.written_counters = (body.last_id, body.max_deleted_id, body.added)
    return body


def _id_in(text: bytes) -> int:
    milliseconds, _, sequence = text.partition(b"-")
    return int(milliseconds) << SEQUENCE_BITS | int(sequence)


def _cells(key: bytes, body: Cells, made: int, native: list[bytes], listed: list[bytes]) -> Cells:
    """Fill a new body with the cells and their native values. Its sums are of those that were found."""
    kind = body.kind
    values = dict(_elements(kind, native))
    for element, data in zip(listed[::2], listed[1::2], strict=True):
        cell = decode_cell(kind, data, values.pop(element, None))
        if cell is not None:
            body.put(element, cell)
    for element, value in values.items():
        body.put(element, (FOREIGN, value_in(kind, value), 0, 0, None))
    body.made = made
    if type(body) is PythonCells:
        adopt(key, body)
    return body


def _elements(kind: str, native: list[bytes]) -> Iterable[tuple[bytes, bytes]]:
    """Iterate over the elements in a reply and their native values."""
    if kind in (HASH, SORTED_SET):
        return zip(native[::2], native[1::2], strict=True)
    return [(member, b"") for member in native]
