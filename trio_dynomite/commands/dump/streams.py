"""Streams in payloads: their entries in listpacks, their counters, their groups.

A node has an id, to which the ids of its entries are relative, and a listpack. That starts with the fields of
the first entry, and entries with the same fields omit them. Redis 7 added counters to streams and groups, and
7.2 the last delivery time to consumers. Payloads are written for Redis 7. So after RESTORE, a consumer's last
delivery time is its last request time.

Redis 8.6 added the ids of idempotent producers, which are skipped: nodes have no `XADD IDMP`. Redis 8.8 added
pending entries without a consumer (`XNACK`). Here they belong to `NOBODY`, until a consumer claims them.
"""

import enum
from collections import deque
from collections.abc import Generator, Iterable, Iterator
from itertools import chain, groupby, islice
from typing import Any

from trio_dynomite.commands.dump import listpack
from trio_dynomite.commands.dump.rdb import BAD_FORMAT, Reader, length_bytes, require, string_bytes
from trio_dynomite.commands.keyspace import PAGE, Stream
from trio_dynomite.commands.numeric import parse_int64
from trio_dynomite.commands.repeats import SHORT
from trio_dynomite.commands.streams.counters import position
from trio_dynomite.data.entry_id import ID_MAX, PART_MAX, SEQUENCE_BITS, encode
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.data.stream_groups import Consumer, Group, Pending
from trio_dynomite.errors import CommandError

STREAM = 19
"""The written type code: `StreamForm.REDIS_7`."""
NOBODY = b""
"""The consumer of entries that were released. XPENDING of Redis shows the same name for them."""

_DELETED = 1
_SAME_FIELDS = 2
_ID_BYTES = 16
_NODE_ENTRIES_MAX = 100
_NODE_BYTES_MAX = 4096
_NODES_A_PIECE = 5
_PENDING_A_STEP = 500
_UNKNOWN = PART_MAX
"""The encoding of -1: it is unknown how many entries a group has read."""
_NEVER = -1


class StreamForm(enum.IntEnum):
    """The versions of the format."""

    REDIS_5 = 15
    REDIS_7 = 19
    REDIS_7_2 = 21
    REDIS_8_6 = 26
    REDIS_8_8 = 27


STREAM_CODES = frozenset(map(int, StreamForm))


def read_stream(reader: Reader, form: StreamForm) -> StreamBody:
    """Read the next stream. Raises CommandError if it is damaged."""
    body = StreamBody()
    deque(read_entries(reader, form, body), maxlen=0)
    return body


def read_entries(reader: Reader, form: StreamForm, body: StreamBody) -> Iterator[list[Any]]:
    """Read it into an empty body. Yield the entries of each node, as `StreamBody.pack` lists them, and
    none after each step in its groups."""
    for _ in range(reader.length()):
        added = []
        for entry_id, fields in _node_entries(reader):
            require(entry_id > body.last_id)
            added.append([encode(entry_id), fields])
            body.entries[entry_id], body.last_id = tuple(fields), entry_id
        yield added
    length, last_id = reader.length(), _id(reader)
    require(length == len(body) and last_id >= body.last_id)
    body.last_id, body.added = last_id, length
    if form >= StreamForm.REDIS_7:
        _id(reader)  # the first id, which follows from the entries
        body.max_deleted_id, body.added = _id(reader), reader.length()
    for _ in range(reader.length()):
        name = reader.string()
        require(name not in body.groups)
        body.groups[name] = yield from _read_group(reader, form, body)
    if form >= StreamForm.REDIS_8_6:
        _skip_producers(reader)


def operations(body: StreamBody) -> Iterator[list[Any]]:
    """Return the operations that turn an empty stream into a copy of `body`, in order."""
    for entry_id in body.entries.irange():
        yield [b"add", encode(entry_id), list(body.entries.get(entry_id)), None]
    yield [b"setid", encode(body.last_id), body.added, encode(body.max_deleted_id)]
    for name, group in body.groups.items():
        yield [b"group", name, encode(group.last_id), group.entries_read]
        for consumer in group.consumers.values():
            yield [b"see", name, consumer.name, consumer.seen_ms, consumer.active_ms]
        for (owner, time_ms), alike in groupby(group.pending.items(), lambda item: item[1][:2]):
            pending = list(alike)
            ids, counts = [encode(entry_id) for entry_id, _ in pending], [state[2] for _, state in pending]
            yield [b"claim", name, owner, ids, time_ms, counts]


def stream_bytes(body: StreamBody) -> bytes:
    """Encode a stream for `read_stream`, in the format of Redis 7."""
    nodes = list(nodes_of((entry_id, body.entries.get(entry_id)) for entry_id in body.entries.irange()))
    return b"".join([length_bytes(len(nodes)), *nodes, summary_bytes(body, len(body), body.first_id)])


def dump_stream(stream: Stream) -> tuple[int, Iterator[bytes]]:
    """Encode the same in pieces, some of them empty. Later writes do not change them."""
    body = stream.body
    summary = _summary(body, len(body), body.first_id)
    _, pages = stream.pages(0, ID_MAX, None, reverse=False)

    def pieces() -> Iterator[bytes]:
        groups = []
        for nodes in _in_groups(nodes_of(chain.from_iterable(pages))):
            groups.append(nodes)
            yield b""  # their number comes first
        yield length_bytes(sum(map(len, groups)))
        yield from map(b"".join, groups)
        yield from summary

    return STREAM, pieces()


def _in_groups(nodes: Iterator[bytes]) -> Iterator[list[bytes]]:
    return iter(lambda: list(islice(nodes, _NODES_A_PIECE)), [])


def summary_bytes(body: StreamBody, length: int, first_id: int) -> bytes:
    """Encode what follows the nodes of a stream: its counters and groups."""
    return b"".join(_summary(body, length, first_id))


def _summary(body: StreamBody, length: int, first_id: int) -> Iterator[bytes]:
    """Encode the same in pieces. Later writes do not change them."""
    counters = (body.last_id, first_id, body.max_deleted_id)
    pieces = [length_bytes(length), *map(_id_lengths, counters), length_bytes(body.added)]
    pieces.append(length_bytes(len(body.groups)))
    # In the order of names, as in Redis: DEBUG DIGEST must not depend on how a replica has got them.
    groups = [_group_parts(name, group) for name, group in sorted(body.groups.items())]
    parts = chain(pieces, *groups)
    return map(b"".join, iter(lambda: list(islice(parts, PAGE)), []))


# ---- reading ----------------------------------------------------------------------------------------


def _node_entries(reader: Reader) -> Iterator[tuple[int, list[bytes]]]:
    """Return the entries of a node that are not deleted: ids, and fields and values in turn."""
    key = reader.string()
    require(len(key) == _ID_BYTES)
    milliseconds, sequence = int.from_bytes(key[:8], "big"), int.from_bytes(key[8:], "big")
    elements = reader.packed(listpack.unpack)
    require(elements)
    count, deleted, width = map(_number, _part(elements, 0, 3))
    require(count >= 0 and deleted >= 0 and width >= 0)
    names = _part(elements, 3, width)
    require(_part(elements, 3 + width, 1) == [b"0"])
    reader.will_grow(max(count - 1, 0) * sum([len(name) for name in names if len(name) > SHORT]))
    at, live = 4 + width, 0
    for _ in range(count + deleted):
        flags, after_ms, after = map(_number, _part(elements, at, 3))
        fields, size = _fields(elements, at + 3, names, same=bool(flags & _SAME_FIELDS))
        require(_part(elements, at + 3 + size, 1) == [b"%d" % (3 + size)])
        at += 4 + size
        if not flags & _DELETED:
            live += 1
            yield (milliseconds + after_ms & PART_MAX) << SEQUENCE_BITS | sequence + after & PART_MAX, fields
    require(at == len(elements) and live == count)


def _fields(elements: list[bytes], at: int, names: list[bytes], *, same: bool) -> tuple[list[bytes], int]:
    """Fields and values in turn, and how many elements they took."""
    if same:
        values = _part(elements, at, len(names))
        return [piece for pair in zip(names, values, strict=True) for piece in pair], len(names)
    width = _number(_part(elements, at, 1)[0])
    require(width >= 0)
    return _part(elements, at + 1, 2 * width), 1 + 2 * width


def _part(elements: list[bytes], at: int, count: int) -> list[bytes]:
    part = elements[at : at + count]
    require(len(part) == count)
    return part


def _number(text: bytes) -> int:
    number = parse_int64(text)
    if number is None:
        raise CommandError(BAD_FORMAT)
    return number


def _id(reader: Reader) -> int:
    return reader.length() << SEQUENCE_BITS | reader.length()


def _read_group(reader: Reader, form: StreamForm, body: StreamBody) -> Generator[list[Any], None, Group]:
    group = Group(_id(reader), None)
    if form >= StreamForm.REDIS_7:
        entries_read = reader.length()
        group.entries_read = None if entries_read == _UNKNOWN else entries_read
    else:
        group.entries_read = position(body, group.last_id)
    deliveries: dict[int, tuple[int, int]] = {}
    for at in range(reader.length()):
        entry_id = int.from_bytes(reader.take(_ID_BYTES), "big")
        require(entry_id not in deliveries)
        deliveries[entry_id] = reader.number(8, signed=True), reader.length()
        if not at % _PENDING_A_STEP:
            yield []
    for _ in range(reader.length()):
        yield from _read_consumer(reader, form, group, deliveries)
    if form >= StreamForm.REDIS_8_8 and (released := reader.length()):
        yield from _read_pending(reader, released, group, group.see(NOBODY, 0, None), deliveries)
    require(not deliveries)
    return group


def _read_consumer(
    reader: Reader, form: StreamForm, group: Group, deliveries: dict[int, tuple[int, int]]
) -> Iterator[list[Any]]:
    """Read a consumer and assign its entries of `deliveries` to it."""
    name = reader.string()
    require(name not in group.consumers)
    seen_ms = active_ms = reader.number(8, signed=True)
    if form >= StreamForm.REDIS_7_2:
        active_ms = reader.number(8, signed=True)
    consumer = group.see(name, seen_ms, None if active_ms == _NEVER else active_ms)
    yield from _read_pending(reader, reader.length(), group, consumer, deliveries)


def _read_pending(
    reader: Reader, size: int, group: Group, consumer: Consumer, deliveries: dict[int, tuple[int, int]]
) -> Iterator[list[Any]]:
    for _ in range(size):
        entry_id = int.from_bytes(reader.take(_ID_BYTES), "big")
        require(entry_id in deliveries)
        time_ms, count = deliveries.pop(entry_id)
        group.assign(consumer, [entry_id], time_ms, [count])
        if not len(deliveries) % _PENDING_A_STEP:
            yield []


def _skip_producers(reader: Reader) -> None:
    """Skip two settings, the recent ids of each producer, and two statistics."""
    reader.length()
    reader.length()
    for _ in range(reader.length()):
        reader.string()
        for _ in range(reader.length()):
            reader.string()
            _id(reader)
    reader.length()
    reader.length()


# ---- writing ----------------------------------------------------------------------------------------


def nodes_of(all_entries: Iterable[tuple[int, tuple[bytes, ...]]]) -> Iterator[bytes]:
    """Group the entries into nodes, with Redis's default size."""
    entries: list[tuple[int, tuple[bytes, ...]]] = []
    size = 0
    for entry_id, fields in all_entries:
        if entries and (size >= _NODE_BYTES_MAX or len(entries) >= _NODE_ENTRIES_MAX):
            yield _node(entries)
            entries, size = [], 0
        entries.append((entry_id, fields))
        size += sum(map(len, fields))
    if entries:
        yield _node(entries)


def _node(entries: list[tuple[int, tuple[bytes, ...]]]) -> bytes:
    first_id, first_fields = entries[0]
    names = first_fields[::2]
    elements: list[bytes | int] = [len(entries), 0, len(names), *names, 0]
    for entry_id, fields in entries:
        after_ms = _signed((entry_id >> SEQUENCE_BITS) - (first_id >> SEQUENCE_BITS))
        after = _signed((entry_id & PART_MAX) - (first_id & PART_MAX))
        if fields[::2] == names:
            content: list[bytes | int] = [*fields[1::2]]
            flags = _SAME_FIELDS
        else:
            content, flags = [len(fields) // 2, *fields], 0
        elements += [flags, after_ms, after, *content, 3 + len(content)]
    return string_bytes(encode(first_id)) + string_bytes(listpack.pack(elements))


def _signed(number: int) -> int:
    """Convert `number` to a signed 64-bit integer, as C does."""
    return (number + (1 << 63) & PART_MAX) - (1 << 63)


def _id_lengths(entry_id: int) -> bytes:
    return length_bytes(entry_id >> SEQUENCE_BITS) + length_bytes(entry_id & PART_MAX)


def _group_parts(name: bytes, group: Group) -> Iterator[bytes]:
    """Copy the pending entries now, and encode each when it is asked for."""
    entries_read = _UNKNOWN if group.entries_read is None else group.entries_read
    ids = list(group.pending)
    parts: list[Iterable[bytes]] = [
        [string_bytes(name), _id_lengths(group.last_id), length_bytes(entries_read), length_bytes(len(ids))],
        map(_pending_bytes, ids, list(map(group.pending.__getitem__, ids)), strict=True),
        [length_bytes(len(group.consumers))],
    ]
    for _, consumer in sorted(group.consumers.items()):
        seen, own = consumer.seen_ms.to_bytes(8, "little", signed=True), list(consumer.pending)
        parts += [string_bytes(consumer.name), seen, length_bytes(len(own))], map(encode, own)
    return chain.from_iterable(parts)


def _pending_bytes(entry_id: int, pending: Pending) -> bytes:
    _, time_ms, count = pending
    return encode(entry_id) + time_ms.to_bytes(8, "little", signed=True) + length_bytes(count)
