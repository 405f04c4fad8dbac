"""Split large collections into commands of a few hundred elements, since a node executes one at a time. No
I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any

from attrs import frozen

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.dump.values import STRING, Timed
from trio_dynomite.data.entry_id import PART_MAX, SEQUENCE_BITS
from trio_dynomite.data.stream import StreamBody

Words = list[bytes | int | str]

_LARGE_BYTES = 1 << 12
"""Shorter payloads have few elements."""
_ELEMENTS = 500
_WORDS = 4 * _ELEMENTS
"""The most words in one batch of commands."""


@frozen
class Steps:
    """The commands that create a key."""

    batches: list[list[Words]]
    """Batches of commands. The first deletes the key, so that all can be repeated."""
    size: int | None
    """The number of elements, which is the reply to the last command. None if some may have expired."""


def steps_of(entry: Entry) -> Steps | None:
    """The commands that create this key. None if it is small, so that RESTORE can be used."""
    if len(entry.payload) < _LARGE_BYTES or entry.payload[0] == STRING:
        return None
    kind, value = decode(entry.payload)
    if kind not in _MAKERS or len(value) <= _ELEMENTS:
        return None
    count, make = _MAKERS[kind]
    commands: list[Words] = [["DEL", entry.key], *make(entry.key, value)]
    if entry.expires_ms:
        commands.append(["PEXPIREAT", entry.key, entry.expires_ms])
    may_shrink = kind == "hash" and any([expires_ms for _, _, expires_ms in value])
    return Steps(list(_batches([*commands, [count, entry.key]])), None if may_shrink else len(value))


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
    for entry_id, fields in body.entries.items():
        yield ["XADD", key, _id(entry_id), *fields]
    counters: Words = ["ENTRIESADDED", body.added, "MAXDELETEDID", _id(body.max_deleted_id)]
    yield ["XSETID", key, _id(body.last_id), *counters]
    for name, group in body.groups.items():
        read: Words = [] if group.entries_read is None else ["ENTRIESREAD", group.entries_read]
        yield ["XGROUP", "CREATE", key, name, _id(group.last_id), *read]
        for consumer in group.consumers:
            yield ["XGROUP", "CREATECONSUMER", key, name, consumer]
        for (owner, time_ms, count), alike in groupby(group.pending.items(), lambda item: item[1]):
            for part in _parts([_id(entry_id) for entry_id, _ in alike]):
                how: Words = ["TIME", time_ms, "RETRYCOUNT", count, "FORCE", "JUSTID"]
                yield ["XCLAIM", key, name, owner, 0, *part, *how]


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
