"""The driver for Redis and Valkey: native keys, the node's own data beside them, and one request for each
change.

`layout.py` has the keys, `bundle.py` and `writes.py` the requests, and `reads.py` the replies. Functions of
the server do what depends on its data (`library.lua`). A change of some elements names the head that it
builds on. So if the server has lost something, or another program has written, the key is read, merged and
written anew.
"""

from collections.abc import Callable, Mapping
from typing import Any, Literal

import hiredis
from attrs import frozen

from trio_dynomite.data.record import COUNTS, VALUE, Record, digest
from trio_dynomite.errors import ProtocolError
from trio_dynomite.native.cells import NativeCells
from trio_dynomite.protocol.replies import bulk_array
from trio_dynomite.storage.redis.bundle import Bundle, mistake_in
from trio_dynomite.storage.redis.heads import encode_head, listed_head
from trio_dynomite.storage.redis.layout import (
    CALENDAR,
    NOTES,
    OWN,
    get_head_start,
    heads_at,
)
from trio_dynomite.storage.redis.library import NAME
from trio_dynomite.storage.redis.reads import lacks_cells, record_in, string_in
from trio_dynomite.storage.redis.writes import Held, keys_of
from trio_dynomite.storage.remote.cache import Entry
from trio_dynomite.storage.remote.driver import Head, Reply
from trio_dynomite.storage.servers.handshake import failed, packed
from trio_dynomite.wording import quoted_text

_READ, _WIPE = NAME + b"_read", NAME + b"_wipe"
_STRING_READ = b"%b$%d\r\n%b\r\n*2\r\n$3\r\nGET\r\n$%d\r\n%b\r\n"
"""The rest of the requests for a head and a string, after `get_head_start`."""
_NULLS = (b"$-1\r\n", b"_\r\n")


@frozen
class RedisDriver:
    """Implements `remote.driver.ListingDriver` for Redis and Valkey."""

    slot_of: Callable[[bytes], int]

    def refusal(self, key: bytes) -> str | None:
        """Refuse keys that begin like the node's own."""
        if key[:1] != OWN:
            return None
        return "ERR keys that begin with the byte 1 are the node's own: its storage is on a server"

    def check(self, key: bytes, record: Record) -> None:
        """Accept every record."""

    def read(self, key: bytes, most: int = 0) -> bytes:
        """Return the request for a key's head and value, or for its size if that exceeds a given `most`."""
        limit = (b"%d" % most,) if most else ()
        return bulk_array((b"FCALL_RO", _READ, b"4", *keys_of(key, self.slot_of(key)), *limit))

    def configuring(self, parameters: Mapping[str, object]) -> bytes:
        """Return the request that sets parameters, all at once."""
        return packed("CONFIG", "SET", *[str(word) for pair in parameters.items() for word in pair])

    def check_configuring(self, reply: Reply) -> None:
        """Raise ProtocolError if the reply is an error."""
        value_in(reply, "set parameters")

    def size_in(self, reply: Reply) -> int:
        """Return the number in the reply, if it is one."""
        return int(reply[1:]) if reply[:1] == b":" else 0

    def found(self, key: bytes, reply: Reply) -> Entry:
        """Return the record. Without a head, another program has written the key."""
        answer = value_in(reply, "read a key")
        record = record_in(key, answer, NativeCells)
        head = answer[0] or b""
        if head and record is not None and type(record[COUNTS]) is NativeCells:
            record[COUNTS].begin_notes(head, record)
        uncounted = None if head or record is None else digest(record)
        entry = Entry(record, head, held=Held(record, head, True), uncounted=uncounted)
        if head and answer[1] == b"none" and (record is None or record[VALUE] is None):
            listed = listed_head(head)
            entry.vanished = None if listed.kind is None else listed
        entry.is_partial = record is None or not head or lacks_cells(answer)
        return entry

    def read_strings(self, keys: list[bytes]) -> tuple[bytes, int]:
        """Return the requests for the head and the string of each key."""
        slot_of = self.slot_of
        parts = [_STRING_READ % (get_head_start(slot_of(key)), len(key), key, len(key), key) for key in keys]
        return b"".join(parts), 2 * len(keys)

    def strings_in(self, keys: list[bytes], replies: Any) -> dict[bytes, Record | None]:
        """Return the records of the keys whose head and value say the same, and no more than a string."""
        words = map(_bulk_in, replies)
        strings: dict[bytes, Record | None] = {}
        for key, head, native in zip(keys, words, words, strict=True):
            if head is None and native is None:
                strings[key] = None
            elif type(head) is bytes and (record := string_in(head, native)) is not None:
                strings[key] = record
        return strings

    def entry_of(self, record: Record | None) -> Entry:
        """Return the entry for a record that the server has."""
        head = b"" if record is None else encode_head(record)
        return Entry(record, head, held=Held(record, head, True))

    def bundle(self, refusal: str = "") -> Bundle:
        """Make a transaction. A server without memory gets small ones, so that deletes can free it."""
        return Bundle(self.slot_of, is_whole=not refusal.startswith("OOM"))

    def command(self, args: list[bytes]) -> bytes:
        """Return a client's command as it is."""
        return bulk_array(args)

    def flush(self) -> bytes:
        """Return the request that empties the database. The functions stay."""
        return packed("FLUSHDB")

    def done(self, reply: Reply) -> None:
        """Raise an error if the reply is one. That of a forced request is in an array."""
        reply = reply.removeprefix(b"*1\r\n")
        if failed(reply):
            raise mistake_in(reply, "carry this out")

    def heads(self, slot: int) -> bytes:
        """Return the request for all heads of a slot."""
        return packed("HGETALL", heads_at(slot))

    def listed(self, reply: Reply) -> dict[bytes, Head]:
        """Return the head of each key."""
        return {key: listed_head(head) for key, head in _pairs_in(reply).items()}

    def wipe(self, slot: int) -> bytes:
        """Return the request that deletes a slot's keys, and the node's own data for them."""
        return packed("FCALL", _WIPE, 1, heads_at(slot))

    def note(self, name: bytes, value: bytes) -> bytes:
        """Return the request that sets a field in the hash of notes."""
        return packed("HSET", NOTES, name, value)

    def notes(self) -> bytes:
        """Return the request for all notes."""
        return packed("HGETALL", NOTES)

    def noted(self, reply: Reply) -> dict[bytes, bytes]:
        """Return the value of each note."""
        return _pairs_in(reply)

    def clear_calendar(self) -> bytes:
        """Return the request that deletes the sorted set."""
        return packed("UNLINK", CALENDAR)

    def plan(self, times: dict[bytes, int]) -> bytes:
        """Return the request that adds keys, or lowers their scores."""
        return packed("ZADD", CALENDAR, "LT", *[word for key, ms in times.items() for word in (ms, key)])

    def unplan(self, keys: list[bytes]) -> bytes:
        """Return the request that removes keys from the sorted set."""
        return packed("ZREM", CALENDAR, *keys)

    def changed(self, reply: Reply) -> int:
        """Return the number in the reply."""
        self.done(reply)
        return int(reply[1:])

    def earliest(self, most: int, until_ms: int | None) -> bytes:
        """Return the request for the keys with the lowest scores."""
        last = "+inf" if until_ms is None else until_ms
        return packed("ZRANGE", CALENDAR, "-inf", last, "BYSCORE", "LIMIT", 0, most, "WITHSCORES")

    def times_in(self, reply: Reply) -> dict[bytes, int]:
        """Return the score of each key."""
        return {key: int(float(score)) for key, score in _pairs_in(reply).items()}


def value_in(reply: bytes, what: str) -> Any:
    """Return the value in a reply. Raises ProtocolError if it is an error."""
    if error := failed(reply):
        raise ProtocolError(f"the server cannot {what}: {error}")
    reader = hiredis.Reader(protocolError=ProtocolError)
    reader.feed(reply)
    value = reader.gets()
    if value is False:
        raise ProtocolError(f"the server's answer is no reply: {quoted_text(reply[:100])}")
    return value


def _bulk_in(reply: bytes) -> bytes | Literal[False] | None:
    """Return the string in a reply, None for null, or False for an error. hiredis would copy it twice."""
    if reply in _NULLS:
        return None
    return reply.startswith(b"$") and reply[reply.index(b"\n") + 1 : -2]


def _pairs_in(reply: bytes) -> dict[bytes, bytes]:
    """Return a hash from a reply in either protocol."""
    pairs = value_in(reply, "list its keys")
    return pairs if isinstance(pairs, dict) else dict(zip(pairs[::2], pairs[1::2], strict=True))
