"""Rewrite commands that remove by position or range, so that they name what the source has removed. No I/O.

Applications that use the cluster already add elements of their own. There, the same LPOP would take a job
that no worker has got, and that job would be lost.
"""

from collections import Counter
from collections.abc import Callable
from typing import Any

import hiredis

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.recorded import Words
from trio_dynomite.commands.dump.dump import decode

Ask = Callable[[Words], bytes]
"""Returns the encoded reply to a read, from the source's data before the command. Raises CommandError."""
_ENDS = {b"LEFT": (b"LPUSH", b"1"), b"RIGHT": (b"RPUSH", b"-1")}
"""The push to each end of a list, and the count with which LREM removes one element from there."""
_RANGES = {
    b"ZREMRANGEBYRANK": b"ZRANGE",
    b"ZREMRANGEBYSCORE": b"ZRANGEBYSCORE",
    b"ZREMRANGEBYLEX": b"ZRANGEBYLEX",
}
_MEMBERS = 500
"""The most members in one ZREM or SREM."""


def by_value(words: Words, ask: Ask) -> list[Words] | None:
    """Commands on one key each with the same effect at the source; None if the command needs no rewriting.

    Raises CommandError."""

    def read(*request: bytes | int) -> Any:
        reader = hiredis.Reader()
        reader.feed(ask([word if isinstance(word, bytes) else b"%d" % word for word in request]))
        return reader.gets()

    match words:
        case [b"LPOP" | b"RPOP" as name, key, *count]:
            return _popped(key, b"LEFT" if name == b"LPOP" else b"RIGHT", int(count[0]) if count else 1, read)
        case [b"RPOPLPUSH", key, other]:
            return by_value([b"LMOVE", key, other, b"RIGHT", b"LEFT"], ask)
        case [b"LMOVE", key, other, leaves, enters]:
            removals = _popped(key, leaves.upper(), 1, read)
            # The push is first: the element is never absent, and a rotated list keeps its expiry time.
            return [[_ENDS[enters.upper()][0], other, removal[3]] for removal in removals] + removals
        case [b"LTRIM", key, first, last]:
            size = read(b"LLEN", key)
            start, stop = (int(word) + size * (int(word) < 0) for word in (first, last))
            left = min(max(start, 0), size)
            right = min(max(size - 1 - stop, 0), size - left)
            return _popped(key, b"LEFT", left, read) + _popped(key, b"RIGHT", right, read)
        case [b"SMOVE", key, other, member]:
            return [] if key == other else [[b"SADD", other, member], [b"SREM", key, member]]
        case [b"ZPOPMIN" | b"ZPOPMAX" as name, key, *count]:
            most = int(count[0]) if count else 1
            members = (
                read(b"ZRANGE" if name == b"ZPOPMIN" else b"ZREVRANGE", key, 0, most - 1) if most else []
            )
        case [name, key, first, last] if name in _RANGES:
            members = read(_RANGES[name], key, first, last)
        case _:
            return None
    return _in_parts(b"ZREM", key, members)


def without(deleted: Entry, held: Entry) -> list[Words] | None:
    """The commands that remove the elements of a value that the source has deleted from that of the cluster.

    A deletion may stand for the removal of the last elements: servers pass on SPOP like that. None if the
    values cannot be told apart. A part of a hash would be a broken object. Raises CommandError."""
    (kind, theirs), (held_kind, ours) = decode(deleted.payload), decode(held.payload)
    match kind if kind == held_kind else None:
        case "set":
            return _in_parts(b"SREM", held.key, sorted(set(theirs) & set(ours)))
        case "list":
            shared: Counter[bytes] = Counter(theirs) & Counter(ours)
            return [[b"LREM", held.key, b"%d" % count, element] for element, count in shared.items()]
        case "zset":
            scores = dict(theirs)
            if all(scores.get(member, score) == score for member, score in ours):
                return _in_parts(b"ZREM", held.key, [member for member, _ in ours if member in scores])
    return None


def _in_parts(name: bytes, key: bytes, members: list[bytes]) -> list[Words]:
    """A command for many elements, as several of moderate size."""
    return [[name, key, *members[at : at + _MEMBERS]] for at in range(0, len(members), _MEMBERS)]


def _popped(key: bytes, end: bytes, count: int, read: Callable[..., Any]) -> list[Words]:
    """The commands that remove the elements at one end of a list, from the outermost on."""
    if not count:
        return []
    elements = (
        read(b"LRANGE", key, 0, count - 1) if end == b"LEFT" else read(b"LRANGE", key, -count, -1)[::-1]
    )
    return [[b"LREM", key, _ENDS[end][1], element] for element in elements]
