"""Snapshots: all records of a store in memory as bytes, slot by slot, and back.

A snapshot is a mark and frames behind it. A frame is a length (4 bytes), a checksum (CRC-32 of its body, 4
bytes) and a body of MessagePack:

    the first      {format, node, time_ms, partitioner, identity, members, libraries, is_last, …}
    of a slot      [slot, {floor, cutoff, …}, [key, record, key, record, …]], several of them where it is long
    of a part      bytes: the last record of the next frame of a slot, in parts, if no frame can hold it
    the last       {records}, and those of {identity, members, libraries, unsettled} that have changed

Both maps may get more entries; who does not know one skips it.

A snapshot holds the store as it was at one moment, near its end. After the last slot come the keys that were
written meanwhile, and each replaces its earlier record; `ABSENT` removes it. A flush timestamp that has risen
meanwhile is called `flushed`, since it must delete earlier records, too. What describes the records, such as
the uncommitted writes and the known primaries, must be of the same moment.
"""

from collections.abc import Callable, Iterator, Mapping
from struct import Struct
from types import MappingProxyType
from typing import Any
from zlib import crc32

import msgspec
from attrs import define, field

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.codec import decode_record, encode_record
from trio_dynomite.data.merge import refresh_value
from trio_dynomite.data.record import ABSENT, COUNTS, STAMP, Record, has_body, newest
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.data.types import unpack_body
from trio_dynomite.errors import ForeignSnapshotError, SnapshotError
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.large_records import A_STEP, Steps, encoded, length_of
from trio_dynomite.storage.memory import NativeStore
from trio_dynomite.storage.metadata import Item
from trio_dynomite.storage.store import Store

MARK = b"TDSNAP1\n"
FORMAT = 1
_PAGE_RECORDS, _PAGE_BYTES = 500, 256 << 10
_RECORD_MAX = 3 << 30
"""Leaves room for the key and the rest of the page in a frame, whose length has 32 bits."""
_FEW = 16
"""So many elements are encoded as fast as they are copied."""
_FLUSHED = "flushed"
_HEAD = Struct(">II")
_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode

NUMBERS: Mapping[str, Callable[[Store], list[int]]] = MappingProxyType(
    {"floor": lambda store: store.flush_stamps, "cutoff": lambda store: store.horizons}
)
"""The timestamps that a store keeps for each slot, by their names in a snapshot."""


def facts_of(store: Store) -> dict[str, bytes]:
    """Return what the first frame says of the store."""
    return {item.value: store.metadata.encoded(item) for item in Item if item is not Item.UNCOMMITTED}


def pieces(store: Store, facts: dict[str, Any]) -> Iterator[bytes]:
    """Iterate over the bytes of a snapshot. A piece takes little time, and may be empty.

    The store may change between two pieces if it lists its unsaved keys (`Store.list_unsaved`)."""
    unsaved = store.watched.unsaved
    writer = _Writer(
        store, set() if unsaved is None else unsaved, list(store.flush_stamps), list(store.horizons)
    )
    yield MARK + _frame({"format": FORMAT, **facts})
    for slot in range(SLOTS):
        numbers = {name: pack(kept(store)[slot]) for name, kept in NUMBERS.items() if kept(store)[slot]}
        if numbers or len(store.records[slot]):
            yield from writer.slot(slot, numbers)
    yield from writer.rounds()
    yield from writer.rest()
    changed = {name: now for name, now in writer.facts.items() if now != facts.get(name, b"")}
    yield _frame({"records": writer.count, **changed})


@define(eq=False)
class _Writer:
    """Makes the frames of one snapshot's records."""

    store: Store
    unsaved: set[bytes]
    """The keys that were written after the snapshot has read them."""
    flush_stamps: list[int]
    horizons: list[int]
    """Both as they were at the start."""
    count: int = 0
    """The number of records so far."""
    facts: dict[str, bytes] = field(factory=dict)
    """What the store keeps beside its records, at the snapshot's moment."""

    def slot(self, slot: int, numbers: dict[str, bytes]) -> Iterator[bytes]:
        """Yield the frames of a slot."""
        records, page, size = self.store.records[slot], list[bytes](), 0
        if isinstance(self.store, NativeStore) and not self.store.is_huge(slot):
            page, keys = self.store.encode_page(slot, _PAGE_BYTES // 4)  # so that a step stays short
            self.unsaved.difference_update(page[::2] if self.unsaved else ())
        else:
            keys = self.store.keys(slot)
        for key in keys:
            self.unsaved.discard(key)
            record = records.get(key)
            if record is None:
                continue
            if length_of(record) > A_STEP:
                yield from self._large(slot, key, record)
                continue
            page += (key, _packed(record))
            size += len(page[-1])
            if len(page) >= 2 * _PAGE_RECORDS or size > _PAGE_BYTES:
                yield self._page(slot, numbers, page)
                page, size = [], 0
        yield self._page(slot, numbers, page)

    def rounds(self) -> Iterator[bytes]:
        """Yield the unsaved keys, again and again while that halves their number."""
        while keys := list(self.unsaved):
            for key in keys:
                if len(self.unsaved) > len(keys) + _PAGE_RECORDS:  # they come faster than they are saved
                    return
                self.unsaved.discard(key)
                slot, record = self._read(key)
                if length_of(record) > A_STEP:
                    yield from self._large(slot, key, record)
                else:
                    yield self._page(slot, {}, [key, _packed(record)])
            if 2 * len(self.unsaved) > len(keys):
                return

    def rest(self) -> Iterator[bytes]:
        """Yield the keys that are still unsaved, as they are when none is left.

        Each step takes twice as many as were added since the last, so this ends under any load. Collections
        are only copied, which is much faster than encoding them, and large ones only in the last step."""
        store, unsaved = self.store, self.unsaved
        copies: dict[bytes, Steps] = {}
        large, left = set[bytes](), len(unsaved)
        while len(unsaved) > (step := _PAGE_RECORDS + 2 * (len(unsaved) - left)):
            piece = b"".join([self._take(unsaved.pop(), copies, large) for _ in range(step)])
            left = len(unsaved)
            yield piece
        piece = b"".join([self._take(key, copies) for key in unsaved.union(large, store.written or ())])
        flush_stamps, horizons = list(store.flush_stamps), list(store.horizons)
        store.watched.unsaved = None
        self.facts = {**facts_of(store), "unsettled": store.metadata.uncommitted()}
        yield piece
        while copies:
            key, steps = copies.popitem()
            yield from self._long_frame(store.slot_of(key), key, (yield from steps))
        for slot in range(SLOTS):
            if (flush_stamps[slot], horizons[slot]) != (self.flush_stamps[slot], self.horizons[slot]):
                yield self._page(
                    slot, {_FLUSHED: pack(flush_stamps[slot]), "cutoff": pack(horizons[slot])}, []
                )

    def _take(self, key: bytes, copies: dict[bytes, Steps], later: set[bytes] | None = None) -> bytes:
        """Return the frame of a key, or add the key to `copies`, or to `later` if it is large."""
        slot, record = self._read(key)
        length = length_of(record)
        copies.pop(key, None)
        if length <= _FEW:
            return self._page(slot, {}, [key, _packed(record)])
        if length > A_STEP and later is not None:
            later.add(key)
        else:
            copies[key] = encoded(record)
        return b""

    def _read(self, key: bytes) -> tuple[int, Record]:
        slot = self.store.slot_of(key)
        return slot, self.store.records[slot].get(key, ABSENT)

    def _page(self, slot: int, numbers: dict[str, bytes], page: list[bytes]) -> bytes:
        if page and len(page[-1]) > _RECORD_MAX:  # a long record ends its page
            return b"".join([*_in_parts(page[-1:]), self._page(slot, numbers, [*page[:-1], b""])])
        self.count += len(page) // 2
        return _frame([slot, numbers, page])

    def _large(self, slot: int, key: bytes, record: Record) -> Iterator[bytes]:
        """Yield a large record in steps. If it changes meanwhile, it stays unsaved."""

        def has_changed() -> bool:
            now = self.store.get(slot, key)  # a flush lists no keys
            return key in self.unsaved or now[COUNTS] is not record[COUNTS] or now[STAMP] != record[STAMP]

        if parts := (yield from encoded(record, has_changed)):
            yield from self._long_frame(slot, key, parts)
        else:
            self.unsaved.add(key)

    def _long_frame(self, slot: int, key: bytes, parts: list[bytes]) -> Iterator[bytes]:
        """Yield a frame with one record, which has these parts."""
        size, checksum = sum(map(len, parts)), 0
        if size > _RECORD_MAX:
            yield from _in_parts(parts)
            yield self._page(slot, {}, [key, b""])
            return
        self.count += 1
        head = _encode([slot, {}, [key, None]])[:-1] + b"\xc6" + size.to_bytes(4)
        for part in (head, *parts):
            checksum = crc32(part, checksum)
            yield b""
        yield _HEAD.pack(len(head) + size, checksum) + head
        yield from parts


def _packed(record: Record) -> bytes:
    return encode_record((*record[:COUNTS], record[COUNTS].pack()) if has_body(record) else record)


def _unpacked(data: bytes) -> Record:
    record = decode_record(data)
    counts = record[COUNTS]
    if type(counts) is not list:
        return record
    record = (*record[:COUNTS], unpack_body(counts))
    # In older snapshots, the elements of a large collection may be from earlier moments than its record.
    return refresh_value(record) if isinstance(record[COUNTS], Cells) else record


def _frame(body: Any) -> bytes:
    data = _encode(body)
    return _HEAD.pack(len(data), crc32(data)) + data


def _in_parts(parts: list[bytes]) -> Iterator[bytes]:
    for part in parts:
        for at in range(0, len(part), _PAGE_BYTES):
            yield _frame(part[at : at + _PAGE_BYTES])


def load(read: Callable[[int], bytes], store: Store, partitioner: str) -> dict[str, Any]:
    """Read a snapshot into an empty store, and return its facts. `read` returns the next bytes of the file.

    Raises SnapshotError if the snapshot is damaged or of another kind; the store may be incomplete then."""
    facts = first_facts(read, partitioner)
    for page in pages(read, facts):
        merge_page(store, *page)
    store.is_restored, store.start = True, store.start.behind_if(not facts.get("is_last", True))
    store.metadata.load({item: facts.get(item.value, b"") for item in Item})
    return facts


def first_facts(read: Callable[[int], bytes], partitioner: str | None = None) -> dict[str, Any]:
    """Read the start of a snapshot, which must have this partitioner if any. Raises SnapshotError."""
    if read(len(MARK)) != MARK:
        raise SnapshotError("it is no snapshot of this version")
    facts: dict[str, Any] = next(frames(read), {})
    if not facts:
        raise SnapshotError("its end is missing")
    theirs = facts.get("format"), facts.get("partitioner")
    if (mine := (FORMAT, partitioner or theirs[1])) != theirs:
        raise ForeignSnapshotError(f"it is of format and partitioner {theirs}, not {mine}")
    return facts


def pages(read: Callable[[int], bytes], facts: dict[str, Any]) -> Iterator[list[Any]]:
    """Read the frames of slots, and then bring `facts` up to date. Raises SnapshotError."""
    count = 0
    for body in frames(read):
        if isinstance(body, dict):
            if body["records"] != count or read(1):
                raise SnapshotError("it has more or fewer records than it says")
            facts |= {name: value for name, value in body.items() if name != "records"}
            return
        count += len(body[2]) // 2
        yield body
    raise SnapshotError("its end is missing")


def frames(read: Callable[[int], bytes]) -> Iterator[Any]:
    """Read the next frames. One that came in parts is whole. Raises SnapshotError."""
    parts: list[bytes] = []
    while head := read(_HEAD.size):
        if len(head) < _HEAD.size:
            raise SnapshotError("its end is missing")
        length, checksum = _HEAD.unpack(head)
        data = read(length)
        if len(data) < length or crc32(data) != checksum:
            raise SnapshotError("it is damaged: a checksum is wrong")
        body = _decode(data)
        if isinstance(body, bytes):
            parts.append(body)
            continue
        if parts:
            body[2][-1], parts = b"".join(parts), []
        yield body


def merge_page(store: Store, slot: int, numbers: dict[str, bytes], page: list[bytes]) -> None:
    """Put the frame of a slot into a store that has the earlier ones."""
    if _FLUSHED in numbers:
        store.flush(slot, slot, unpack(numbers[_FLUSHED]))
        store.newest, store.was_flushed = max(store.newest, store.flush_stamps[slot]), False
    for name, packed in numbers.items():
        if name in NUMBERS:
            NUMBERS[name](store)[slot] = number = unpack(packed)  # a handoff lowers a GC horizon
            store.newest = max(store.newest, number)
    store.absent_at[slot] = max(store.flush_stamps[slot], store.horizons[slot])
    rest = store.load_page(slot, page) if isinstance(store, NativeStore) else page
    for key, data in zip(rest[::2], rest[1::2], strict=True):
        record = _unpacked(data)
        if record != ABSENT:
            store.set(slot, key, record)
        elif key in store.records[slot]:
            store.forget(slot, key)
        store.newest = max(store.newest, newest(record))
