"""A node's keys as commands see them.

This is the one place where a command's change gets a timestamp, becomes a record, and is noted as an effect.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from attrs import define, field

from trio_dynomite.commands.keyspace import Chance, Item
from trio_dynomite.commands.numeric import INT64_MAX, INT64_MIN, integer_argument
from trio_dynomite.commands.refusals import PROTO_MAX_BULK_LEN
from trio_dynomite.commands.repeats import Repeats
from trio_dynomite.data import effect
from trio_dynomite.data.cells import HASH, SET, SORTED_SET, Cells
from trio_dynomite.data.effect import (
    COUNT,
    EXPIRE,
    FLUSH,
    PATCH,
    PUT,
    RECORD,
    Flat,
    pack_record,
)
from trio_dynomite.data.inverses import Replaced
from trio_dynomite.data.long_string import GAP_MAX, LONG, LongString, joined
from trio_dynomite.data.opaque import OpaqueBody
from trio_dynomite.data.record import (
    COUNTS,
    EXPIRES,
    EXPIRY,
    FLAGS_ORIGIN,
    STAMP,
    VALUE,
    WRONG_TYPE,
    Record,
    client_flags,
    flags_count,
    has_body,
    is_counted,
    is_live,
    is_stripped,
    kind,
    newest,
    text,
    tombstone,
    total,
    version,
    with_expiry,
    written,
)
from trio_dynomite.data.sequence import LIST
from trio_dynomite.data.sizes import LARGE_BYTES, size_of, weight_of_any
from trio_dynomite.data.splices import differences, splices_size
from trio_dynomite.data.stamp import CLOCKS_MS, NODE_BITS, TICK, HybridClock, expiry_at, milliseconds, pack
from trio_dynomite.data.stream import STREAM
from trio_dynomite.errors import CommandError, WrongTypeError
from trio_dynomite.native.usage import Usage
from trio_dynomite.storage.copies import copied
from trio_dynomite.storage.expiry import FIELDS_A_SLICE, expire_key, strip
from trio_dynomite.storage.reads import NOT_READ, Reads
from trio_dynomite.storage.sequences import ListView, StreamView, make, patch
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.usage import HotKeys
from trio_dynomite.storage.views import ExpiringHashView, HashView, SetView, SortedSetView

_TOUCHED_MAX = 4096
_FIELDS_A_COMMAND = 8
"""Expired fields that a command removes from a large hash. A turn may run thousands of commands."""


@define(repr=False)
class StoreKeyspace(Reads):
    """Implements `commands.keyspace.Keyspace` over a store. `effects` collects what the running command
    did."""

    store: Store
    clock: HybridClock
    origin: int
    """The timestamp at which this run of the node began. Its counts are kept under it."""
    effects: Flat | None = field(factory=list)
    """None if no other node has a copy."""
    resp: int = 2
    rng: Chance = field(kw_only=True)
    may_block: bool = False
    may_slice: bool = False
    string_max: int = PROTO_MAX_BULK_LEN
    """Bytes of the longest string that a command may make."""
    copy_max: int = 1 << 62
    """The elements that one command may copy, if replicas must do the same."""
    copied_max: int = field(default=1 << 62, kw_only=True)
    """The bytes that the commands of one request may copy, unless there is only one."""
    reply_max: int = field(default=1 << 62, kw_only=True)
    """The bytes of the longest reply to a read of several values."""
    _copied: int = field(default=0, init=False)
    _copied_ms: int = field(default=0, init=False)
    shared_repeats: Repeats | None = field(default=None, kw_only=True)
    """The count of the running transaction, once its replies are long."""
    may_splice: Callable[[], bool] = lambda: False
    """Whether all members are known to take patches of opaque values."""
    user: bytes = b""
    """The user whose script runs, if that user's rights are limited."""
    call: Callable[..., bytes] = field(init=False)
    """Runs a command within the running one; set by `coordinator/execute.py`."""
    scripts: Any = None
    """The node's script host."""
    replaced: dict[bytes, Replaced] | None = None
    """The keys that the running script writes, which must hear of every change of a body in place."""
    undo: Any = None
    """What can undo the writes of the running script, or of a request around it (`undo.py`)."""
    reach: Any = None
    """The keys that the running request may use, if it is only tried here (`internal_commands.Reach`)."""
    passed: set[bytes] = field(factory=set, kw_only=True)
    """The names of the latest such attempts that have succeeded."""
    on_event: Callable[[str, bytes], None] | None = None
    """Called with keyspace events, if anybody listens."""
    on_expiry: Callable[[str, bytes], None] = lambda name, key: None
    """Called instead with the events of an expiry, which each datacenter finds by itself."""
    wants_events: bool = False
    event_classes: frozenset[str] = frozenset()
    """The letters of the events that are published. The native core makes no others."""
    touched: dict[bytes, int] = field(factory=dict)
    """For the latest few thousand keys, the wall-clock milliseconds of their last TOUCH."""
    accesses: Usage | HotKeys | None = None
    """Tracks reads, if a policy of `maxmemory` needs them."""
    key: bytes | None = None
    """The last key that was located: its slot need not be computed again."""
    slot: int = -1
    """The slot of `key`."""

    @property
    def has_types(self) -> bool:
        """As in `Capabilities`."""
        return self.store.capabilities.has_types

    @property
    def now_ms(self) -> int:
        """Wall-clock milliseconds for the running request."""
        return self.clock.now_ms

    @property
    def told_ms(self) -> int:
        """The time for replies."""
        return self.clock.now_ms

    def track(self, accesses: Usage | HotKeys | None) -> None:
        """Set `accesses`."""
        self.accesses = accesses

    def event(self, name: str, key: bytes) -> None:
        """Report that `name` happened to `key`."""
        if self.on_event is not None:
            self.on_event(name, key)

    def expire_if_due(self, key: bytes, at_ms: int) -> bool:
        """Let a key expire before a write at that time, if its events are wanted: no later check would find
        it. Return whether it was due."""
        if self.store.expires_actively and not self.event_classes.isdisjoint("xn"):
            record = self.store.get(self.store.slot_of(key), key)
            if record[VALUE] is not None and 0 < record[EXPIRES] <= at_ms:
                expire_key(self.store, key, at_ms)
                return True
        return False

    def hash_at(self, key: bytes) -> HashView:
        """The hash at `key`."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        body = self._body(slot, key, HASH)
        if body is not None and 0 < body.due_ms <= self.clock.now_ms:
            return ExpiringHashView(self, slot, key, body)
        return HashView(self, slot, key, body)

    def set_at(self, key: bytes) -> SetView:
        """The set at `key`."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        return SetView(self, slot, key, self._body(slot, key, SET))

    def sorted_set_at(self, key: bytes) -> SortedSetView:
        """The sorted set at `key`."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        return SortedSetView(self, slot, key, self._body(slot, key, SORTED_SET))

    def list_at(self, key: bytes) -> ListView:
        """The list at `key`."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        return ListView(self, slot, key, self._body(slot, key, LIST))

    def stream_at(self, key: bytes) -> StreamView:
        """The stream at `key`."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        return StreamView(self, slot, key, self._body(slot, key, STREAM))

    def _body(self, slot: int, key: bytes, wanted: str) -> Any:
        """Return the body of the live record at `key`, None if it is absent. Raises CommandError for another
        type."""
        record = self.store.records[slot].get(key)
        if record is None or record[1] is None or 0 < record[3] <= self.clock.now_ms:
            self._count(key, False)
            return None
        self._count(key, True)
        if record[1] is not wanted and record[1] != wanted:
            if self._live(key) is None:
                return None
            raise WrongTypeError(WRONG_TYPE)
        body = record[4]
        if self.accesses is not None:
            self.accesses.note_read(slot, key)
        if wanted is HASH and 0 < body.due_ms <= self.clock.now_ms:
            return self._swept(slot, key, record)[4]
        return body

    def _swept(self, slot: int, key: bytes, record: Record) -> Record:
        """Return the record of a hash without its expired fields. A large one may keep some."""
        body = record[COUNTS]
        most = body.live if body.live <= FIELDS_A_SLICE else _FIELDS_A_COMMAND
        return strip(self.store, slot, key, record, body.expired(self.clock.now_ms, most))

    def _is_empty(self, record: Record) -> bool:
        """Whether a record has no value, or only expired fields."""
        body, now_ms = record[COUNTS], self.clock.now_ms
        if isinstance(body, Cells) and 0 < body.due_ms <= now_ms:
            return body.overdue(now_ms) == body.live
        return record[VALUE] is None

    def opened(self, slot: int, key: bytes) -> Record:
        """Return the record at `key` for writing. An expired one is reset, on all replicas.

        If the last element of a collection was removed, its expiry time is removed, too: the next write makes
        a new key."""
        record = self.store.get(slot, key)
        if not record[EXPIRES]:
            if type(record[COUNTS]) is int:
                # It was stripped before a deletion or flush took its expiry time. Other replicas may have
                # elements that are newer than that, which a reset would delete.
                record = (record[STAMP], None, record[EXPIRY], 0, None)
                self.store.set(slot, key, record)
            return record
        if record[EXPIRES] <= self.clock.now_ms or is_stripped(record):
            record = self.reset(slot, key, record)
        elif self._is_empty(record):
            self._move_expiry(key, 0)
            record = self.store.get(slot, key)
        return record

    def reset(self, slot: int, key: bytes, record: Record) -> Record:
        """Replace a record that has expired, or has no elements, by a tombstone, and return that."""
        record = self.end_of(record)
        self.store.set(slot, key, record)
        self.add_effect(*effect.record_effect(slot, key, record))
        return record

    def end_of(self, record: Record) -> Record:
        """Return the tombstone for a record or cell that is gone: as of its expiry time, if that has come.

        So datacenters that reset it concurrently count on the same base, and their counts add up. Its own
        timestamps would not do: a last write may still be on its way.

        One that has expired by no node's clock is a deletion under another datacenter's later EXPIRE. It only
        loses that time: a second tombstone would delete what was written after the first."""
        is_deletion = record[VALUE] is None and record[COUNTS] is None and record[EXPIRY] > record[STAMP]
        if (
            is_deletion
            and record[EXPIRES] > max(self.clock.now_ms, milliseconds(self.clock.last)) + CLOCKS_MS
        ):
            return with_expiry(record, self.clock.next(), 0)
        expired = expiry_at(record[EXPIRES])
        return tombstone(max(newest(record) + 1, expired if expired < self.clock.last else 0))

    def end_expiry(self, key: bytes, horizon: int) -> None:
        """Remove the expiry time of a collection that was empty at `horizon`, so that it can be collected.

        The timestamp follows the GC horizon, so every write that is unknown here is newer."""
        slot = self.store.slot_of(key)
        record = with_expiry(self.store.get(slot, key), horizon + 1, 0)
        self.store.set(slot, key, record)
        self.add_effect(RECORD, slot, key, self.clock.next() >> NODE_BITS, pack_record(record), 0)

    def _live(self, key: bytes) -> Record | None:
        """Return the record at `key` if it is live."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        record = self.store.get(slot, key)
        if not is_live(record, self.clock.now_ms):
            return None
        if isinstance(record[COUNTS], Cells) and 0 < record[COUNTS].due_ms <= self.clock.now_ms:
            record = self._swept(slot, key, record)
            return None if self._is_empty(record) else record
        return record

    def get(self, key: bytes) -> bytes | None:
        """The string at `key`."""
        value = StoreKeyspace.string_at(self, key)
        return value[:] if isinstance(value, LongString) else value

    def string_at(self, key: bytes) -> bytes | LongString | None:
        """The string at `key`, to read parts of it."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        record = self.store.records[slot].get(key)
        if record is None or record[1] is None or 0 < record[3] <= self.clock.now_ms:
            self._count(key, False)
            return None
        self._count(key, True)
        if self.accesses is not None:
            self.accesses.note_read(slot, key)
        if record[4] is None:
            value: bytes | LongString = record[1]
            return value
        return None if self._is_empty(record) else text(record)

    def kind(self, key: bytes) -> str | None:
        """Return the type of `key`."""
        record = self._live(key)
        if self.looked is not NOT_READ:
            self.looked = None
            self._count(key, record is not None)
            self.looked = key
        return None if record is None else kind(record)

    def expires_ms(self, key: bytes) -> int:
        """Return when `key` expires; 0 if never."""
        record = self._live(key)
        return 0 if record is None else record[EXPIRES]

    def idle_s(self, key: bytes) -> int:
        """Return the seconds since the last write or use."""
        record = self._live(key)
        if record is None:
            return 0
        used_ms = 0 if self.accesses is None else self.accesses.last_ms(self.store.slot_of(key), key)
        if not used_ms and is_counted(record[COUNTS]):
            return 0  # increments have no timestamp, and programs delete keys that look idle
        fresh_ms = max(milliseconds(newest(record)), self.touched.get(key, 0), used_ms)
        return max(0, self.clock.now_ms - fresh_ms) // 1000

    def frequency(self, key: bytes) -> int | None:
        """Return Redis's counter of uses; None if the policy does not need it."""
        if self.accesses is None or not self.accesses.by_frequency:
            return None
        return self.accesses.frequency(self.store.slot_of(key), key)

    def put(self, key: bytes, value: bytes, expires_ms: int = 0) -> None:
        """Set `key` to the string `value`."""
        if expires_ms and expires_ms <= self.clock.now_ms:
            self.delete(key)
            return
        clock = self.clock
        clock.last = stamp = clock.last + TICK
        slot = self.slot if key is self.key else self.store.slot_of(key)
        self.store.put(slot, key, stamp, value, expires_ms)
        if self.effects is not None:
            self.effects.extend((PUT, slot, key, stamp >> NODE_BITS, value, expires_ms))

    def item(self, key: bytes) -> Item | None:
        """Return the string at `key` with its client flags, version, expiry time and width."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        record = self.store.records[slot].get(key)
        if record is None or record[1] is None or 0 < record[3] <= self.clock.now_ms:
            return None
        if self.accesses is not None:
            self.accesses.note_read(slot, key)
        if record[4] is None and type(record[1]) is bytes:
            return record[1], 0, version(record), record[3], 0
        width = len(record[1]) if is_counted(record[4]) else 0
        return text(record), client_flags(record), version(record), record[3], width

    def put_item(self, key: bytes, value: bytes, expires_ms: int, number: int) -> None:
        """Set `key` to the string `value` with client flags."""
        if not number or 0 < expires_ms <= self.clock.now_ms:
            self.put(key, value, expires_ms)
            return
        slot, stamp = self.store.slot_of(key), self.clock.next()
        record = written(stamp, value, expires_ms, flags_count(number))
        self.store.set(slot, key, record)
        self.add_effect(RECORD, slot, key, stamp >> NODE_BITS, pack_record(record), 0)

    def change_flags(self, key: bytes, number: int) -> None:
        """Change only the client flags of the string at `key`."""
        slot = self.store.slot_of(key)
        record = self.store.get(slot, key)
        now = [count[1] for count in record[COUNTS] or () if count[0] == FLAGS_ORIGIN]
        sequence = now[0] + 1 if now else 1
        self.store.set(slot, key, effect.counted(record, FLAGS_ORIGIN, sequence, number))
        payload = [pack(record[STAMP]), pack(FLAGS_ORIGIN), sequence, number]
        self.add_effect(COUNT, slot, key, self.clock.next() >> NODE_BITS, payload, 0)

    def add_effect(self, *effect: Any) -> None:
        """Add an effect of the running command."""
        if self.effects is not None:
            self.effects.extend(effect)

    def opaque(self, key: bytes, type_: str) -> bytes | None:
        """Return the payload of the value of this type at `key`."""
        body = self._body(self.slot if key is self.key else self.store.slot_of(key), key, type_)
        return None if body is None else body.payload

    def put_opaque(self, key: bytes, type_: str, payload: bytes, expires_ms: int | None) -> None:
        """Set `key` to an opaque value."""
        slot = self.slot if key is self.key else self.store.slot_of(key)
        if expires_ms is None:
            record = self.store.get(slot, key)
            is_there = record[VALUE] == type_ and is_live(record, self.clock.now_ms)
            expires_ms = record[EXPIRES] if is_there else 0
            if is_there and len(payload) > LARGE_BYTES and self.effects is not None and self.may_splice():
                splices = differences(record[COUNTS].payload, payload)
                if 2 * splices_size(splices) < len(payload):
                    patch(self, slot, key, record[COUNTS], record[COUNTS].splice(splices))
                    return
        make(self, slot, key, OpaqueBody(type_, payload), expires_ms)

    def patch(self, key: bytes, *op: bytes | int) -> None:
        """Change a part of the existing string at `key`."""
        slot = self.store.slot_of(key)
        old = self.store.get(slot, key)
        if old[COUNTS] is not None:
            value = effect.patched(text(old), op, may_divide=False)
            self.put_built(key, joined(value), old[EXPIRES], client_flags(old))
            return
        value = effect.patched(old[VALUE], op, may_divide=self.store.divides)
        store, stamp = self.store, self.clock.next()
        if self.effects is not None and isinstance(value, LongString):
            if store.rollback_log.is_on:
                store.rollback_log.before_patch(key, old, stamp, op)
            store.patches.add(key, old[STAMP], written(stamp, value, old[EXPIRES]), op)
        store.put(slot, key, stamp, value, old[EXPIRES])
        self.add_effect(PATCH, slot, key, stamp >> NODE_BITS, [pack(old[STAMP]), *op], old[EXPIRES])

    def set_range(self, key: bytes, size: int | None, offset: int, piece: bytes) -> None:
        """Write a piece into the string of `size` bytes at `key`; None: it is absent."""
        if (size or 0) <= LONG and offset > GAP_MAX and self.store.divides:
            # On every replica, a patch divides only a string that is long already.
            self.set_range(key, size, LONG, b"\0")
        elif size is None:
            self.put_built(key, piece.rjust(offset + len(piece), b"\0"))
            return
        self.patch(key, b"setrange", offset, piece)

    def put_built(self, key: bytes, value: bytes, expires_ms: int = 0, number: int = 0) -> None:
        """Like `put_item`. An empty patch tells other nodes that this was no plain write.

        It has the timestamp of the write, so no replica applies it."""
        self.put_item(key, value, expires_ms, number)
        if self.effects is not None:
            slot, stamp = self.slot if key is self.key else self.store.slot_of(key), self.clock.last
            self.effects.extend((PATCH, slot, key, stamp >> NODE_BITS, [pack(stamp), b"append", b""], 0))

    def count(self, key: bytes, delta: int) -> int:
        """Add to the integer at `key`."""
        slot = self.store.slot_of(key)
        record, is_reset = self.store.get(slot, key), False
        if not is_live(record, self.clock.now_ms) or self._is_empty(record):
            if record[EXPIRES] or (record[COUNTS] is not None and type(record[COUNTS]) is not tuple):
                # Else the count would expire, or have another type.
                record, is_reset = self.reset(slot, key, record), True
            if not self.store.may_count_on(slot, record):
                self.put(key, b"%d" % delta)
                return delta
        elif type(record[VALUE]) is str:
            raise WrongTypeError(WRONG_TYPE)
        elif record[VALUE] is not None and not is_counted(record[COUNTS]):
            integer_argument(text(record))
        number = total(record) + delta
        if not INT64_MIN <= number <= INT64_MAX:
            raise CommandError("ERR increment or decrement would overflow")
        mine = [count for count in record[COUNTS] or () if count[0] == self.origin]
        sequence, running = (mine[0][1] + 1, mine[0][2] + delta) if mine else (1, delta)
        if not INT64_MIN <= running <= INT64_MAX:
            # The sum fits, this origin's share of it does not: begin a new base.
            self.put_item(key, b"%d" % number, record[EXPIRES], client_flags(record))
            return number
        self.store.set(slot, key, record := effect.counted(record, self.origin, sequence, running))
        if is_reset:
            # Under a later EXPIRE of another datacenter, the tombstone alone looks expired. That would take
            # no count on it, but reset the key in turn, and so on for ever.
            self.add_effect(*effect.record_effect(slot, key, record))
        payload = [pack(record[STAMP]), pack(self.origin), sequence, running]
        self.add_effect(COUNT, slot, key, self.clock.next() >> NODE_BITS, payload, 0)
        return number

    def expire(self, key: bytes, expires_ms: int) -> None:
        """Let the existing `key` expire at `expires_ms`."""
        if expires_ms and expires_ms <= self.clock.now_ms:
            self.delete(key)
            return
        self._move_expiry(key, expires_ms)

    def evict_lost(self, keys: list[bytes]) -> None:
        """Delete on all replicas what the server has evicted of these keys, before they are written.

        Otherwise the replicas would merge the write with the old value, which would return or undo it."""
        for key in filter(self.store.is_lost, keys):
            self.delete(key)

    def delete(self, key: bytes) -> bool:
        """Delete `key`, and return whether it existed.

        A key that has just expired is deleted, too, since it may still exist by another node's clock."""
        is_there, slot = self._live(key) is not None, self.store.slot_of(key)
        expires_ms, now_ms = self.store.get(slot, key)[EXPIRES], self.clock.now_ms
        may_be_lost = self.store.may_forget and self.store.is_lost(key)
        if is_there or may_be_lost or 0 < expires_ms <= now_ms < expires_ms + CLOCKS_MS:
            stamp = self.clock.next()
            self.store.put(slot, key, stamp, None, 0)
            self.add_effect(PUT, slot, key, stamp >> NODE_BITS, None, 0)
        return is_there

    @contextmanager
    def replacing(self, key: bytes) -> Iterator[bool]:
        """Delete `key` for the writes within, and give whether it existed."""
        was_there, on_new = self.delete(key), self.store.on_new
        self.store.on_new = None if was_there else on_new
        try:
            yield was_there
        finally:
            self.store.on_new = on_new

    def size_of(self, key: bytes, samples: int = 5) -> int | None:
        """Estimate how many bytes `key` takes here; None if it is absent."""
        record = self._live(key)
        return None if record is None else size_of(key, record, samples)

    def touch(self, key: bytes) -> bool:
        """Note a use of `key` on this node only."""
        record = self._live(key)
        self._count(key, record is not None)
        if record is not None:
            if self.accesses is not None:
                self.accesses.note_read(self.store.slot_of(key), key)
            self.touched[key] = self.clock.now_ms
            if len(self.touched) > _TOUCHED_MAX:
                del self.touched[next(iter(self.touched))]
        return record is not None

    def _move_expiry(self, key: bytes, expires_ms: int) -> None:
        slot = self.store.slot_of(key)
        record = self.store.get(slot, key)
        stamp = self.clock.next()
        self.store.set(slot, key, (record[STAMP], record[VALUE], stamp, expires_ms, record[COUNTS]))
        self.add_effect(EXPIRE, slot, key, stamp >> NODE_BITS, None, expires_ms)

    def repeats(self) -> Repeats:
        """Return what counts the values that the running command uses again."""
        return self.shared_repeats or Repeats(self.reply_max)

    def check_copy(self, count: int, size: int) -> None:
        """Raise CommandError if copying so many elements could take longer than peers wait, or so many
        more bytes could take the node's memory."""
        if count > self.copy_max and self.effects is not None:
            raise CommandError(
                f"ERR a command can copy {self.copy_max} elements, and this one needs more; nothing was"
                " written. Copy them in pages, or raise timeouts.down_after"
            )
        # The time stands still within a request, and nothing is stored or sent before its end.
        earlier = self._copied if self._copied_ms == self.clock.now_ms else 0
        if earlier and earlier + size > self.copied_max:
            raise CommandError("ERR not enough memory for so many copies at once; nothing was written")
        self._copied_ms, self._copied = self.clock.now_ms, earlier + size

    def copy(self, source: bytes, target: bytes) -> None:
        """Copy the value of `source` to `target`."""
        record = self._live(source)
        if record is None:
            return
        # Neither tombstones nor the bytes of an opaque value count as elements.
        count = min(len(record[COUNTS]), record[COUNTS].element_count) if has_body(record) else 0
        self.check_copy(count, weight_of_any(source, record))
        if self.store.on_new is not None:
            self.delete(target)  # as in Redis, it becomes a new key
        if not has_body(record):
            self.put_item(target, text(record), record[EXPIRES], client_flags(record))
            return
        slot, stamp = self.store.slot_of(target), self.clock.next()
        new = copied(record, stamp, self.store.containers)
        self.store.set(slot, target, new)
        if self.effects is not None:
            self.add_effect(RECORD, slot, target, stamp >> NODE_BITS, pack_record(new), 0)

    def flush(self, first: int, last: int) -> None:
        """Delete every key in the slots `first` to `last`."""
        stamp = self.clock.next()
        self.store.flush(first, last, stamp)
        self.add_effect(FLUSH, first, b"", stamp >> NODE_BITS, [first, last], 0)
