"""Excerpts: small records on which some commands have the same replies and effects as on the whole ones.

An excerpt has the version and the expiry time of its record. Of a list or sorted set it has both ends, and of
a stream what some consumers read next. The least of them is an **outline**: an empty string.
"""

from itertools import chain, islice
from typing import Any, NamedTuple

from trio_dynomite.data.cells import SORTED_SET, Cells
from trio_dynomite.data.effect import pack_record
from trio_dynomite.data.entry_id import ID_MAX, decode, encode
from trio_dynomite.data.record import COUNTS, EXPIRES, STAMP, VALUE, Record, has_body, written
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stream import STREAM, StreamBody
from trio_dynomite.data.stream_groups import Group
from trio_dynomite.data.uses import ALL

_OUTLINE_MS = 3_600_000
"""No outline is used for so long: a lock that is in use is renewed within seconds."""

type Reader = tuple[bytes, bytes, bytes]
"""A group, a consumer, and the encoded id after which that reads its pending entries."""


def new_entries(group: bytes) -> Reader:
    """Return what stands for all consumers that read the new entries of a group."""
    return group, b"", encode(ID_MAX)


class Extent(NamedTuple):
    """How much of a value some commands need, or an excerpt still has."""

    number: int
    """So many elements, from either end or for each reader. ALL is never used up."""
    readers: tuple[Reader, ...] = ()

    def plus(self, other: Extent) -> Extent:
        """Return what is enough for both, one after the other."""
        return Extent(min(self.number + other.number, ALL), (*dict.fromkeys(self.readers + other.readers),))

    def minus(self, other: Extent) -> Extent:
        """Return what is surely left after a command that needs `other`."""
        return self if self.number == ALL else Extent(self.number - other.number, self.readers)

    def covers(self, other: Extent) -> bool:
        """Whether it is enough for `other`."""
        return other.number <= self.number and all([one in self.readers for one in other.readers])


OUTLINE = Extent(0)
"""For commands that only ask whether a key exists and when it expires, or replace or delete it."""


def excerpt_of(record: Record, extent: Extent, now_ms: int) -> tuple[list[Any], int] | None:
    """Return a packed excerpt, and how many entries of a stream it leaves out. None: only the whole will do.

    A value without ends gets an outline, since the commands that take elements refuse it anyway."""
    kind, body, number = record[VALUE] if extent.number else None, record[COUNTS], extent.number
    if kind == LIST:
        ends = ListBody()
        ends.items.extend(body.slice(0, number) + body.slice(max(number, len(body) - number), len(body)))
        return pack_record((*record[:COUNTS], ends)), 0
    if kind == SORTED_SET:
        scores, low = body.scores(), min(number, len(body))
        pairs = chain(scores.islice(0, low), scores.islice(max(low, len(body) - number), len(body)))
        return pack_record(record, [member for _, member in pairs]), 0
    if kind == STREAM:
        part = _part_of_stream(body, extent)
        return pack_record((*record[:COUNTS], part)), len(body) - len(part)
    if (record[VALUE] is None and not has_body(record)) or _ends_with_its_fields(body, now_ms + _OUTLINE_MS):
        return None
    return pack_record(written(record[STAMP], None if record[VALUE] is None else b"", record[EXPIRES])), 0


def _ends_with_its_fields(body: object, until_ms: int) -> bool:
    """Whether only the fields of a hash can tell when it ends."""
    return isinstance(body, Cells) and 0 < body.due_ms <= until_ms and body.overdue(until_ms) == body.live


def _part_of_stream(body: StreamBody, extent: Extent) -> StreamBody:
    part = StreamBody(last_id=body.last_id, max_deleted_id=body.max_deleted_id, added=body.added)
    if len(body):
        part.entries[body.first_id] = ()  # the counter of a group depends on this id
    for name, consumer, after in extent.readers:
        if (group := body.groups.get(name)) is None:
            continue
        if name not in part.groups:
            part.groups[name] = Group.unpack(group.pack_with([]))
        ids: list[int] = []
        if decode(after) == ID_MAX and group.last_id < ID_MAX:
            ids += islice(body.entries.irange(group.last_id + 1), extent.number)
        elif decode(after) < ID_MAX and consumer in group.consumers:
            ids += islice(group.consumers[consumer].pending.irange(decode(after) + 1), extent.number)
            part.groups[name].unpack_pending([[encode(one), *group.pending[one]] for one in ids])
        for entry_id in ids:
            if (fields := body.entries.get(entry_id)) is not None:
                part.entries[entry_id] = tuple(fields)
    return part
