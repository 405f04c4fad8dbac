"""The value of a key in a form that can be compared, from a replica's record or from a reply.

A string is bytes, a hash a frozen set of (field, value), a set a frozen set, a sorted set a tuple of (member,
score) in order, a list a tuple, a stream a tuple of (id, fields), a document its text. An absent or empty
key is None.
"""

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

import hiredis

from trio_dynomite.commands.json.body import DOCUMENT
from trio_dynomite.data.cells import score_of
from trio_dynomite.data.record import COUNTS, EXPIRES, Record, has_body, is_live, kind, text
from trio_dynomite.storage.remote.store import RemoteStore
from trio_dynomite.testing.server import looked_up

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator

READS: Mapping[str, Callable[[bytes], list[bytes]]] = MappingProxyType(
    {
        "string": lambda key: [b"GET", key],
        "hash": lambda key: [b"HGETALL", key],
        "set": lambda key: [b"SMEMBERS", key],
        "zset": lambda key: [b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"],
        "list": lambda key: [b"LRANGE", key, b"0", b"-1"],
        "stream": lambda key: [b"XRANGE", key, b"-", b"+"],
        DOCUMENT.name: lambda key: [b"JSON.GET", key],
    }
)
"""For each type, the request that reads the whole value."""


Look = Callable[[bytes], Record]
"""Returns the record of a key."""


def record_on(coordinator: Coordinator) -> Look:
    """Read records from one node's store, valid or not."""
    store = coordinator.store
    if isinstance(store, RemoteStore):
        return lambda key: looked_up(store, key)
    return lambda key: store.get(store.slot_of(key), key)


def contents(record: Record, now_ms: int) -> Any:
    """The value in `record` for a reader at that time."""
    if not is_live(record, now_ms):
        return None
    body = record[COUNTS]
    if not has_body(record):
        return text(record)
    if kind(record) == DOCUMENT.name:
        return DOCUMENT.loaded(body.payload)
    if kind(record) == "list":
        return tuple(body.items) or None
    if kind(record) == "stream":
        return (
            tuple([(id_text(number), body.entries.get(number)) for number in body.entries.irange()]) or None
        )
    cells = [(element, cell) for element, cell in body.items() if not 0 < cell[EXPIRES] <= now_ms]
    return _of_cells(body.kind, cells)


def _of_cells(type_: str, cells: list[tuple[bytes, Record]]) -> Any:
    if type_ == "hash":
        return frozenset([(field, text(cell)) for field, cell in cells]) or None
    if type_ == "set":
        return frozenset([member for member, _ in cells]) or None
    return in_order([(member, score_of(cell)) for member, cell in cells])


def in_order(scored: list[tuple[bytes, float]]) -> Any:
    """Members and scores in the order of a sorted set."""
    return tuple(sorted(scored, key=lambda pair: (pair[1], pair[0]))) or None


def id_text(number: int) -> bytes:
    """The id of a stream entry in its text form."""
    return b"%d-%d" % (number >> 64, number & 0xFFFF_FFFF_FFFF_FFFF)


def parsed(reply: bytes) -> Any:
    """Parse an encoded reply. Raises an error if it is incomplete."""
    reader = hiredis.Reader()
    reader.feed(reply)
    return reader.gets()


def read(type_: str, reply: Any) -> Any:
    """The value of a key according to a parsed reply to `READS[type_]`. Errors become text."""
    if isinstance(reply, hiredis.ReplyError):
        return f"error: {reply}"
    if type_ in ("string", DOCUMENT.name):
        return reply
    if type_ == "set":
        return frozenset(reply) or None
    if type_ == "list":
        return tuple(reply) or None
    if type_ == "stream":
        return tuple([(id_, tuple(fields)) for id_, fields in reply]) or None
    pairs = zip(reply[::2], reply[1::2], strict=True)
    if type_ == "hash":
        return frozenset(pairs) or None
    return tuple([(member, float(score)) for member, score in pairs]) or None
