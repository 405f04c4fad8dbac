"""Split large values into commands of a few hundred elements and about a megabyte. No I/O.

A node executes one command at a time, and limits the length of an argument, so RESTORE cannot carry them.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from heapq import merge
from itertools import groupby
from typing import Any

from attrs import frozen

from trio_dynomite.admin.words import size
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.dump.modules import MODULE
from trio_dynomite.commands.dump.values import STRING, Timed
from trio_dynomite.data.entry_id import PART_MAX, SEQUENCE_BITS
from trio_dynomite.data.stream import StreamBody

Words = list[bytes | int | str]

LARGE_BYTES = 1 << 12
"""Shorter payloads have few elements."""
_ELEMENTS = 500
_WORDS, _BYTES = 4 * _ELEMENTS, 1 << 20
"""The most in one batch of commands. A single element may be larger."""
REPEATED = ("ERR The ID specified in XADD is equal or smaller", "BUSYGROUP")
"""The errors of commands that have run before."""


class TooLongError(Exception):
    """A key cannot be sent, since a part of it is longer than an argument may be."""

    def __init__(self, length: int, longest: int) -> None:
        super().__init__(
            f"it has a string of {length:,} bytes, and the cluster accepts {size(longest)}: raise limits.bulk"
        )


@frozen
class Steps:
    """The commands that create a key."""

    batches: list[list[Words]]
    """Batches of commands. The first replaces the key. Each can be repeated, with `REPEATED` errors."""
    size: int | None
    """The number of elements, which is the first reply to the last batch. None if some may have expired."""


def steps_of(entry: Entry, longest: int) -> Steps | None:
    """The commands that create this key, with arguments of at most `longest` bytes. None if RESTORE does.

    Raises TooLongError, and CommandError if a large value cannot be decoded."""
    length = len(entry.payload)
    if len(entry.key) > longest:
        raise TooLongError(len(entry.key), longest)
    if length <= longest and (length < LARGE_BYTES or entry.payload[0] in (STRING, MODULE)):
        return None
    if entry.payload[0] == MODULE:
        raise TooLongError(length, longest)
    kind, value = decode(entry.payload)
    if kind in _MAKERS and (length > min(longest, _BYTES) or (kind != "string" and len(value) > _ELEMENTS)):
        steps = _steps(entry, kind, value)
        needed = max([_length(word) for batch in steps.batches for words in batch for word in words])
        if needed <= longest:
            return steps
        length = min(length, needed)  # a payload may be compressed
    if length > longest:
        raise TooLongError(length, longest)
    return None


def _steps(entry: Entry, kind: str, value: Any) -> Steps:
    count, make = _MAKERS[kind]
    last: list[Words] = [[count, entry.key]]
    if entry.expires_ms:
        last.append(["PEXPIREAT", entry.key, entry.expires_ms])
    batches = [*_divided(make(entry.key, value), lambda words: words, _WORDS, len)]
    if kind == "list":
        batches = [*_trimmed(entry.key, batches)]
    if kind != "string":
        batches[0].insert(0, ["DEL", entry.key])
    may_shrink = kind == "hash" and any([expires_ms for _, _, expires_ms in value])
    return Steps([*batches, last], None if may_shrink else len(value))


def _length(word: object) -> int:
    return len(word) if isinstance(word, bytes) else 0


def _divided[T](
    things: Iterable[T], words_of: Callable[[T], Iterable[object]], most: int, count: Callable[[T], int]
) -> Iterator[list[T]]:
    """Divide things into groups whose counts add up to `most`, and whose words to `_BYTES`."""
    group: list[T] = []
    counted = length = 0
    for thing in things:
        more, longer = count(thing), sum(map(_length, words_of(thing)))
        if group and (counted + more > most or length + longer > _BYTES):
            yield group
            group, counted, length = [], 0, 0
        group.append(thing)
        counted, length = counted + more, length + longer
    if group:
        yield group


def _trimmed(key: bytes, batches: Iterable[list[Words]]) -> Iterator[list[Words]]:
    """Begin each later batch for a list by removing the elements of an earlier attempt."""
    length = 0
    for batch in batches:
        yield [["LTRIM", key, 0, length - 1], *batch] if length else batch
        length += sum([len(words) - 2 for words in batch])


def _parts[T](elements: Iterable[T]) -> Iterator[list[T]]:
    """The elements of each command."""
    return _divided(elements, lambda one: one if isinstance(one, tuple) else (one,), _ELEMENTS, lambda _: 1)


def _string(key: bytes, value: bytes) -> Iterator[Words]:
    yield ["SET", key, value]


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
        for names in _parts([field for _, field in alike]):
            yield ["HPEXPIREAT", key, expires_ms, "FIELDS", len(names), *names]


def _stream(key: bytes, body: StreamBody) -> Iterator[Words]:
    # Deleted entries can still be pending, but only existing ones can be claimed: they exist for a moment.
    gone = sorted({one for group in body.groups.values() for one in group.pending if one not in body.entries})
    for entry_id in merge(body.entries, gone):
        yield ["XADD", key, _id(entry_id), *body.entries.get(entry_id, (b"", b""))]
    for name, group in body.groups.items():
        read: Words = [] if group.entries_read is None else ["ENTRIESREAD", group.entries_read]
        yield ["XGROUP", "CREATE", key, name, _id(group.last_id), "MKSTREAM", *read]
        for consumer in group.consumers:
            yield ["XGROUP", "CREATECONSUMER", key, name, consumer]
        for (owner, time_ms, count), alike in groupby(group.pending.items(), lambda item: item[1]):
            for part in _parts([_id(entry_id) for entry_id, _ in alike]):
                how: Words = ["TIME", time_ms, "RETRYCOUNT", count, "FORCE", "JUSTID"]
                yield ["XCLAIM", key, name, owner, 0, *part, *how]
    # Trimming, unlike XDEL, leaves the greatest deleted id as it is.
    yield ["XTRIM", key, "MINID", _id(body.first_id)] if body.entries else ["XTRIM", key, "MAXLEN", 0]
    for part in _parts([_id(entry_id) for entry_id in gone if body.entries and entry_id > body.first_id]):
        yield ["XDEL", key, *part]
    counters: Words = ["ENTRIESADDED", body.added, "MAXDELETEDID", _id(body.max_deleted_id)]
    yield ["XSETID", key, _id(body.last_id), *counters]


def _id(entry_id: int) -> str:
    return f"{entry_id >> SEQUENCE_BITS}-{entry_id & PART_MAX}"


_MAKERS: Mapping[str, tuple[str, Callable[[bytes, Any], Iterator[Words]]]] = {
    "string": ("STRLEN", _string),
    "list": ("LLEN", _list),
    "set": ("SCARD", _set),
    "zset": ("ZCARD", _sorted_set),
    "hash": ("HLEN", _hash),
    "stream": ("XLEN", _stream),
}
"""For each type, the command that counts its elements, and the function that creates it."""
