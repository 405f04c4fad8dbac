"""Split large collections into commands of a few hundred elements, since a node executes one at a time. No
I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from heapq import merge
from itertools import groupby
from typing import Any

from attrs import frozen

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.dump.values import STRING, Timed
from trio_dynomite.data.entry_id import PART_MAX, SEQUENCE_BITS
from trio_dynomite.data.stream import StreamBody

Words = list[bytes | int | str]

LARGE_BYTES = 1 << 12
"""Shorter payloads have few elements."""
_ELEMENTS = 500
_WORDS = 4 * _ELEMENTS
"""The most words in one batch of commands."""
REPEATED = ("ERR The ID specified in XADD is equal or smaller", "BUSYGROUP")
"""The errors of commands that have run before."""


@frozen
class Steps:
    """The commands that create a key."""

    batches: list[list[Words]]
    """Batches of commands. The first deletes the key. Each can be repeated, with `REPEATED` errors."""
    size: int | None
    """The number of elements, which is the first reply to the last batch. None if some may have expired."""


def steps_of(entry: Entry) -> Steps | None:
    """The commands that create this key. None if it is small, so that RESTORE can be used.

    Raises CommandError if a large value cannot be decoded."""
    if len(entry.payload) < LARGE_BYTES or entry.payload[0] == STRING:
        return None
    kind, value = decode(entry.payload)
    if kind not in _MAKERS or len(value) <= _ELEMENTS:
        return None
    count, make = _MAKERS[kind]
    commands: list[Words] = [["DEL", entry.key], *make(entry.key, value)]
    last: list[Words] = [[count, entry.key]]
    if entry.expires_ms:
        last.append(["PEXPIREAT", entry.key, entry.expires_ms])
    batches = _batches(commands) if kind != "list" else _trimmed(entry.key, _batches(commands))
    may_shrink = kind == "hash" and any([expires_ms for _, _, expires_ms in value])
    return Steps([*batches, last], None if may_shrink else len(value))


def _batches(commands: Iterable[Words]) -> Iterator[list[Words]]:
    batch: list[Words] = []
    size = 0
    for words in commands:
        if size + len(words) > _WORDS and batch:
            yield batch
            batch, size = [], 0
        batch.append(words)
        size += len(words)
    yield batch


def _trimmed(key: bytes, batches: Iterable[list[Words]]) -> Iterator[list[Words]]:
    """Begin each batch for a list by removing the elements of an earlier attempt."""
    length = 0
    for batch in batches:
        yield [["LTRIM", key, 0, length - 1], *batch] if length else batch
        length += sum([len(words) - 2 for words in batch])


def _parts(values: Sequence[Any]) -> Iterator[Sequence[Any]]:
    return (values[at : at + _ELEMENTS] for at in range(0, len(values), _ELEMENTS))


def _list(key: bytes, elements: list[bytes]) -> Iterator[Words]:
    return (["RPUSH", key, *part] for part in _parts(elements))


def _set(key: bytes, members: list[bytes]) -> Iterator[Words]:
    return (["SADD", key, *part] for part in _parts(members))


def _sorted_set(key: bytes, members: list[tuple[bytes, float]]) -> Iterator[Words]:
    for part in _parts(members):
        yield ["ZADD", key, *[word for member, score in part for word in (repr(score), member)]]


def _hash(key: bytes, fields: list[Timed]) -> Iterator[Words]:
    for part in _parts(fields):
        yield ["HSET", key, *[word for field, value, _ in part for word in (field, value)]]
    expiring = sorted([(expires_ms, field) for field, _, expires_ms in fields if expires_ms])
    for expires_ms, alike in groupby(expiring, lambda pair: pair[0]):
        for part in _parts([field for _, field in alike]):
            yield ["HPEXPIREAT", key, expires_ms, "FIELDS", len(part), *part]


def _stream(key: bytes, body: StreamBody) -> Iterator[Words]:
    # Deleted entries can still be pending, but only existing ones can be claimed: they exist for a moment.
    gone = sorted({one for group in body.groups.values() for one in group.pending if one not in body.entries})
    for entry_id in merge(body.entries, gone):
        yield ["XADD", key, _id(entry_id), *body.entries.get(entry_id, (b"", b""))]
    for name, group in body.groups.items():
        read: Words = [] if group.entries_read is None else ["ENTRIESREAD", group.entries_read]
        yield ["XGROUP", "CREATE", key, name, _id(group.last_id), *read]
        for consumer in group.consumers:
            yield ["XGROUP", "CREATECONSUMER", key, name, consumer]
        for (owner, time_ms, count), alike in groupby(group.pending.items(), lambda item: item[1]):
            for part in _parts([_id(entry_id) for entry_id, _ in alike]):
                how: Words = ["TIME", time_ms, "RETRYCOUNT", count, "FORCE", "JUSTID"]
                yield ["XCLAIM", key, name, owner, 0, *part, *how]
    # Trimming, unlike XDEL, leaves the greatest deleted id as it is.
    yield ["XTRIM", key, "MINID", _id(body.first_id)]
    for part in _parts([_id(entry_id) for entry_id in gone if entry_id > body.first_id]):
        yield ["XDEL", key, *part]
    counters: Words = ["ENTRIESADDED", body.added, "MAXDELETEDID", _id(body.max_deleted_id)]
    yield ["XSETID", key, _id(body.last_id), *counters]


def _id(entry_id: int) -> str:
    return f"{entry_id >> SEQUENCE_BITS}-{entry_id & PART_MAX}"


_MAKERS: Mapping[str, tuple[str, Callable[[bytes, Any], Iterator[Words]]]] = {
    "list": ("LLEN", _list),
    "set": ("SCARD", _set),
    "zset": ("ZCARD", _sorted_set),
    "hash": ("HLEN", _hash),
    "stream": ("XLEN", _stream),
}
"""For each type, the command that counts its elements, and the function that creates it."""
