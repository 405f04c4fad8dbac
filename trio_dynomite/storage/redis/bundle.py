"""Encode all changes of a turn as one transaction.

    HGET slot key …                    the heads of keys that are overwritten without having been read
    MULTI
    MSET key value …                   strings; SET … PXAT for each with an expiry time
    DEL key …                          deleted keys
    FCALL replace …                    replace a key completely
    HSET slot key head                 for each key so far
    FCALL changes …                    change parts of keys whose heads are the ones last read or written
    EXEC

A string that replaces a string, or a key that the node has not read, needs no check. The server's log has all
changes of the transaction or none. Plain commands cost the server a third of what a function call for each
string would.

The native core encodes the usual strings and its own cells (`native/redis_writes.pyx`), as a second such list
of commands before EXEC.
"""

from collections.abc import Callable
from itertools import chain

from attrs import define, field

from trio_dynomite.data.opaque import OpaqueBody
from trio_dynomite.data.record import COUNTS, EXPIRES, EXPIRY, STAMP, VALUE, Record, text
from trio_dynomite.data.stamp import STAMP_BYTES
from trio_dynomite.errors import ProtocolError
from trio_dynomite.native.cells import NativeCells
from trio_dynomite.native.redis_writes import Writes
from trio_dynomite.protocol.replies import bulk_array
from trio_dynomite.storage.redis.cells import encode_cell, native_of
from trio_dynomite.storage.redis.heads import encode_head, has_elements, listed_head
from trio_dynomite.storage.redis.layout import cells_at, get_head_start, groups_at, heads_at, set_head_start
from trio_dynomite.storage.redis.library import NAME
from trio_dynomite.storage.redis.writes import Command, Held, changes_of, flat, is_simple, keys_of, replace
from trio_dynomite.storage.remote.cache import Entry
from trio_dynomite.storage.remote.driver import BUNDLE_KEYS, Change, FullError, Outcome, Was
from trio_dynomite.storage.servers.handshake import failed, packed, takes_no_writes


def mistake_in(reply: bytes, what: str) -> ProtocolError:
    """Return the error for a reply to a write."""
    error = failed(reply)
    if takes_no_writes(error):
        return FullError(error)
    return ProtocolError(f"the server cannot {what}: {error or repr(reply[:100])}")


_KEYS_MAX, _BYTES_MAX = 200_000, 256 << 20
"""A server disconnects a client whose transaction takes a gigabyte."""
_SMALL_BYTES_MAX = 16 << 20
_KEYS_EACH = 4
_NOWHERE, _KEY, _KEY_OR_BESIDE = b"0", b"1", b"2"
"""Where the server must have the value that is changed."""
_CHANGED = b":1"
_CHANGES = NAME + b"_changes"
_NULL_MAX = 5
"""The maximum length of a null reply, in both protocols."""
_HEAD_SET = b"%%b$%%d\r\n%%b\r\n$%d\r\n%%b\r\n" % STAMP_BYTES
"""The end of the request that sets a plain string's head, after `set_head_start`."""
_MULTI, _EXEC = packed("MULTI"), packed("EXEC")


@define(eq=False)
class Bundle:
    """Implements `remote.driver.Bundle` for Redis."""

    slot_of: Callable[[bytes], int]
    is_whole: bool
    entries: list[Entry] = field(factory=list)
    _keys: int = 0
    _size: int = 0
    _blind: dict[bytes, int] = field(factory=dict)
    """The slots of keys that were not read."""
    _set: list[bytes] = field(factory=list)
    _gone: list[bytes] = field(factory=list)
    _others: list[bytes] = field(factory=list)
    """Complete commands."""
    _heads: list[bytes] = field(factory=list)
    """Commands that set or delete heads."""
    _changed: list[bytes] = field(factory=list)
    """Four keys for each changed key."""
    _changes: list[bytes] = field(factory=list)
    _replaced: set[bytes] = field(factory=set)
    """Keys that are replaced completely."""
    _core: Writes = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._core = Writes(NAME, self._blind, self._replaced, encode_cell, native_of)

    @property
    def room(self) -> int:
        """How many more keys it takes."""
        size = self._size + self._core.size
        keys_max = _KEYS_MAX if self.is_whole else BUNDLE_KEYS
        return keys_max - self._keys if size < self._bytes_max else 0

    @property
    def _bytes_max(self) -> int:
        return _BYTES_MAX if self.is_whole else _SMALL_BYTES_MAX

    def add_changes(self, changes: list[Change]) -> int:
        """Add keys from the core's table, until it has enough bytes. Return how many."""
        added: tuple[int, list[Change]] = self._core.add_usual(changes, self._bytes_max)
        count, others = added
        self._keys += count
        for key, slot, record, _, has_cells in others:
            add = self._add_whole if has_cells else self._add_string
            add(key, slot, record, b"" if record is None else encode_head(record))
        return count

    def add_note(self, request: bytes) -> None:
        """Add the request for a note."""
        self._others.append(request)

    def add(self, key: bytes, entry: Entry) -> None:
        """Add an entry."""
        record, held = entry.record, entry.held
        self.entries.append(entry)
        self._keys += 1
        if entry.is_blind:
            self._blind[key] = self.slot_of(key)
            held = entry.held = Held(None, is_sure=True)
        elif held is None or not held.is_sure or held.head != entry.version:
            held = entry.held = Held(None)
        before = held.record
        if record is not None and type(record[COUNTS]) is NativeCells:
            held.head = self._core.add_cells(key, self.slot_of(key), record, before is None)
        elif (
            record is None
            or record[COUNTS] is not None
            or record[EXPIRY]
            or record[VALUE] is None
            or not held.is_sure
            or (before is not None and (not is_simple(before) or before[VALUE] is record[VALUE]))
        ):
            held.head = self._add_other(key, record, held)
        else:
            value = record[VALUE]
            self._size += len(value)
            self._set += (key, value)
            held.head = head = record[STAMP].to_bytes(STAMP_BYTES)
            self._heads.append(_HEAD_SET % (set_head_start(self.slot_of(key)), len(key), key, head))
        held.record, held.is_sure = record, False

    def _add_other(self, key: bytes, record: Record | None, held: Held) -> bytes:
        """Add what is not just a string over a string. Return its head."""
        slot, before = self.slot_of(key), held.record
        head = b"" if record is None else encode_head(record)
        changes = None
        if record is not None and before is not None:
            changes = changes_of(key, record, before)
        if changes is not None:
            self._add_parts(key, slot, held, head, changes)
        elif held.is_sure and is_simple(record) and is_simple(before):
            self._add_string(key, slot, record, head)
        else:
            self._add_whole(key, slot, record, head)
        return head

    def _add_whole(self, key: bytes, slot: int, record: Record | None, head: bytes) -> None:
        self._others.append(replace(key, slot, record, head))
        self._size += len(self._others[-1])
        self._replaced.add(key)

    def _add_parts(self, key: bytes, slot: int, held: Held, head: bytes, changes: list[Command]) -> None:
        before = held.record
        assert before is not None
        needed = _NOWHERE
        if before[VALUE] is not None:  # the server may have expired or evicted it
            needed = _KEY_OR_BESIDE if type(before[COUNTS]) is OpaqueBody else _KEY
        words = flat(changes)
        self._changed += keys_of(key, slot)
        self._changes += (b"%d" % len(words), held.head, needed, head, *words)
        self._size += sum(map(len, words))

    def _add_string(self, key: bytes, slot: int, record: Record | None, head: bytes) -> None:
        if record is None:
            self._gone.append(key)
            self._heads.append(bulk_array((b"HDEL", heads_at(slot), key)))
            return
        self._heads.append(bulk_array((b"HSET", heads_at(slot), key, head)))
        if record[VALUE] is None:
            self._gone.append(key)
            return
        value = text(record)
        self._size += len(value)
        if record[EXPIRES]:
            self._others.append(bulk_array((b"SET", key, value, b"PXAT", b"%d" % record[EXPIRES])))
        else:
            self._set += (key, value)

    def request(self) -> tuple[bytes, int]:
        """Return the request, and its number of replies."""
        blind = self._blind.items()
        parts = [b"%b$%d\r\n%b\r\n" % (get_head_start(slot), len(key), key) for key, slot in blind]
        parts.append(_MULTI)
        if self._set:
            parts.append(bulk_array((b"MSET", *self._set)))
        if self._gone:
            parts.append(bulk_array((b"DEL", *self._gone)))
        parts += self._others
        parts += self._heads
        commands, count, change = self._core.take()
        count += len(parts) + bool(self._changed) + bool(change) + 1
        parts.append(commands)
        if self._changed:
            keys = b"%d" % len(self._changed)
            parts.append(bulk_array((b"FCALL", _CHANGES, keys, *self._changed, *self._changes)))
        return b"".join([*parts, change, _EXEC]), count

    def done(self, replies: list[bytes]) -> Outcome:
        """Take the replies. Raises ProtocolError if it failed."""
        last = replies[-1]
        beside: list[bytes] = []
        asked = zip(self._blind, replies, strict=False)
        was = [self._was(key, reply, beside) for key, reply in asked if len(reply) > _NULL_MAX]
        if last[:1] != b"*" or b"-" in last:
            mistake = mistake_in(self._wrong(replies), "write keys")
            if isinstance(mistake, FullError):
                mistake.was = was
            raise mistake
        for entry in self.entries:
            held: Held = entry.held
            entry.version, held.is_sure = held.head, True
        return Outcome(was, self._refused(last), bulk_array((b"UNLINK", *beside)) if beside else None)

    def _wrong(self, replies: list[bytes]) -> bytes:
        """Return the first error in the replies."""
        last = replies[-1]
        return next(filter(failed, chain(replies, last.splitlines(keepends=True))), last)

    def _refused(self, last: bytes) -> list[bytes]:
        """Return the keys whose server version was not the expected one: the arrays at the end of all
        replies."""
        refused = []
        for keys in filter(None, (self._core.changed, self._changed[::_KEYS_EACH])):
            last, _, numbers = last.rpartition(b"*")
            if numbers.count(_CHANGED) < len(keys):
                both = zip(keys, numbers.split()[1:], strict=True)
                refused += [key for key, number in both if number != _CHANGED]
        return refused

    def _was(self, key: bytes, reply: bytes, beside: list[bytes]) -> Was:
        """Return what a head says about an overwritten key. `beside` collects the node's keys to delete."""
        head = reply[reply.index(b"\n") + 1 : -2]
        if reply[:1] != b"$":
            raise ProtocolError(f"the server cannot read a head: {failed(reply) or repr(reply[:100])}")
        if len(head) == STAMP_BYTES:
            stamp = int.from_bytes(head)
            return key, stamp, stamp, False, 0
        if has_elements(head) and key not in self._replaced:
            beside += (cells_at(key), groups_at(key))
        was = listed_head(head)
        return key, was.newest, was.digest, was.kind is None, was.expires_ms
