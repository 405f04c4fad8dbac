"""Snapshots: all records of a store in memory as bytes, slot by slot, and back.

A snapshot is a mark and frames behind it. A frame is a length (4 bytes), a checksum (CRC-32 of its body, 4
bytes) and a body of MessagePack:

    the first      {format, node, time_ms, partitioner, identity, members, libraries, unsettled, is_last, …}
    of a slot      [slot, {floor, cutoff, …}, [key, record, key, record, …]], several of them where it is long
    the last       {records}

Both maps may get more entries; who does not know one skips it. It needs no single point in time: whatever a
record was when its turn came is joined with what the others know by now, and so is a floor. A slot's numbers
are never higher than its records are new: what was forgotten since under a higher cutoff is only missing.
"""

from collections.abc import Callable, Generator, Iterator, Mapping
from functools import partial
from struct import Struct
from types import MappingProxyType
from typing import Any
from zlib import crc32

import msgspec

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.merge import pack_body, refresh_value, unpack_body
from trio_dynomite.data.record import COUNTS, Record, has_body, newest
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.errors import SnapshotError
from trio_dynomite.storage.codec import decode_record, encode_record
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.large_records import encoded, is_large
from trio_dynomite.storage.store import Store

MARK = b"TDSNAP1\n"
FORMAT = 1
_PAGE_RECORDS, _PAGE_BYTES = 500, 256 << 10
_HEAD = Struct(">II")
_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode

NUMBERS: Mapping[str, Callable[[Store], list[int]]] = MappingProxyType(
    {"floor": lambda store: store.floors, "cutoff": lambda store: store.cutoffs}
)
"""The timestamps that a store keeps for each slot, by their names in a snapshot."""


def pieces(store: Store, facts: dict[str, Any]) -> Iterator[bytes]:
    """Iterate over the bytes of a snapshot. The store may change meanwhile. A piece takes little time, and
    may be empty."""
    yield MARK + _frame({"format": FORMAT, **facts})
    count = 0
    for slot in range(SLOTS):
        numbers = {name: pack(kept(store)[slot]) for name, kept in NUMBERS.items() if kept(store)[slot]}
        if numbers or len(store.records[slot]):
            count += yield from _slot(store, slot, numbers)
    yield _frame({"records": count})


def _slot(store: Store, slot: int, numbers: dict[str, bytes]) -> Generator[bytes, None, int]:
    """Yield the frames of a slot, and return the number of their records."""
    records, page = store.records[slot], list[bytes]()
    size = count = 0
    for key in list(records):
        record = records.get(key)
        if record is not None and is_large(record):
            parts = yield from encoded(record, partial(store.get, slot, key))
            if parts is not None:
                yield from _long_frame(slot, numbers, key, parts)
                count += 1
                continue
            record = records.get(key)
        if record is None:
            continue
        page += (key, _packed(record))
        size, count = size + len(page[-1]), count + 1
        if len(page) >= 2 * _PAGE_RECORDS or size > _PAGE_BYTES:
            yield _frame([slot, numbers, page])
            page, size = [], 0
    if page or not count:
        yield _frame([slot, numbers, page])
    return count


def _long_frame(slot: int, numbers: dict[str, bytes], key: bytes, parts: list[bytes]) -> Iterator[bytes]:
    """Yield a frame with one record, which has these parts."""
    size, checksum = sum(map(len, parts)), 0
    head = _encode([slot, numbers, [key, None]])[:-1] + b"\xc6" + size.to_bytes(4)
    for part in (head, *parts):
        checksum = crc32(part, checksum)
        yield b""
    yield _HEAD.pack(len(head) + size, checksum) + head
    yield from parts


def _packed(record: Record) -> bytes:
    return encode_record((*record[:COUNTS], pack_body(record[COUNTS])) if has_body(record) else record)


def _unpacked(data: bytes) -> Record:
    record = decode_record(data)
    counts = record[COUNTS]
    if type(counts) is not list:
        return record
    record = (*record[:COUNTS], unpack_body(counts))
    # The elements of a large collection may be from earlier moments than its record.
    return refresh_value(record) if isinstance(record[COUNTS], Cells) else record


def _frame(body: Any) -> bytes:
    data = _encode(body)
    return _HEAD.pack(len(data), crc32(data)) + data


def load(read: Callable[[int], bytes], store: Store, partitioner: str) -> dict[str, Any]:
    """Read a snapshot into an empty store, and return its first frame. `read` returns the next bytes of the
    file.

    Raises SnapshotError if the snapshot is damaged or of another kind; the store may be incomplete then."""
    if read(len(MARK)) != MARK:
        raise SnapshotError("it is no snapshot of this version")
    frames = _frames(read)
    facts: dict[str, Any] = next(frames, {})
    mine, theirs = (FORMAT, partitioner), (facts.get("format"), facts.get("partitioner"))
    if mine != theirs:
        raise SnapshotError(f"it is of format and partitioner {theirs}, not {mine}")
    count = 0
    for body in frames:
        if isinstance(body, dict):
            if body["records"] != count or read(1):
                raise SnapshotError("it has more or fewer records than it says")
            store.is_restored, store.may_lack_writes = True, not facts.get("is_last", True)
            store.identity, store.members = facts.get("identity", b""), facts.get("members", b"")
            store.libraries = facts.get("libraries", b"")
            store.unsettled = partial(bytes, facts.get("unsettled", b""))
            return facts
        count += _merge(store, *body)
    raise SnapshotError("its end is missing")


def _frames(read: Callable[[int], bytes]) -> Iterator[Any]:
    while head := read(_HEAD.size):
        if len(head) < _HEAD.size:
            raise SnapshotError("its end is missing")
        length, checksum = _HEAD.unpack(head)
        data = read(length)
        if len(data) < length or crc32(data) != checksum:
            raise SnapshotError("it is damaged: a checksum is wrong")
        yield _decode(data)


def _merge(store: Store, slot: int, numbers: dict[str, bytes], page: list[bytes]) -> int:
    for name, packed in numbers.items():
        if name in NUMBERS:
            kept, number = NUMBERS[name](store), unpack(packed)
            kept[slot] = max(kept[slot], number)
            store.newest = max(store.newest, number)
    store.absent_at[slot] = max(store.floors[slot], store.cutoffs[slot])
    for key, data in zip(page[::2], page[1::2], strict=True):
        record = _unpacked(data)
        store.set(slot, key, record)
        store.newest = max(store.newest, newest(record))
    return len(page) // 2
