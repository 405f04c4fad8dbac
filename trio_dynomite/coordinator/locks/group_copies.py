"""What a participant says of the keys of a group, and the requests that run on that.

Unlike the copies of single keys, these serve only requests of the group's purpose. So a write needs no
records, and the records of a read never change.
"""

from collections.abc import Callable, Iterable
from enum import IntEnum
from functools import partial
from typing import TYPE_CHECKING, cast

from attrs import define, evolve, field

from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.locks.copies import Run
from trio_dynomite.coordinator.locks.groups import Purpose, keys_of, purpose_of
from trio_dynomite.coordinator.multi_key.gather import Guests
from trio_dynomite.data.effect import PUT, pack_record, unpack_record
from trio_dynomite.data.excerpts import OUTLINE, excerpt_of
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.protocol.frames import decode_body, encode_body
from trio_dynomite.storage.expiry import expire_before_lock
from trio_dynomite.storage.expiry_index import NoExpiryIndex
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.topology.partitioner import redis_slot

if TYPE_CHECKING:
    from trio_dynomite.commands.keyspace import Keyspace
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.data.record import Record


class Found(IntEnum):
    """What a participant has at a key."""

    NOTHING = 0
    VALUE = 1
    DEAD = 2
    """A tombstone or an expired value. Most replicas may lack that, so a deletion is written again."""


def look_up(keyspace: StoreKeyspace, name: bytes) -> bytes:
    """Return the copy of a group that is being locked: a `Found` for each key, or the records of a read."""
    store, keys, purpose = keyspace.store, keys_of(name), purpose_of(name)
    slots = {key: slot for key in keys if store.records[slot := redis_slot(key)].get(key) is not None}
    for key in slots:
        expire_before_lock(store, key, keyspace.now_ms)
    if purpose is Purpose.REPLACE:
        return bytes([_found(keyspace, key) if key in slots else Found.NOTHING for key in keys])
    records = {key: store.get(slot, key) for key, slot in slots.items()}
    return encode_body({key: _packed(record, purpose, keyspace.now_ms) for key, record in records.items()})


def _found(keyspace: StoreKeyspace, key: bytes) -> Found:
    return Found.VALUE if keyspace.kind(key) else Found.DEAD


def _packed(record: Record, purpose: Purpose, now_ms: int) -> object:
    outline = excerpt_of(record, OUTLINE, now_ms) if purpose is Purpose.READ_OUTLINES else None
    return pack_record(record) if outline is None else outline[0]


@define(eq=False)
class _Writes:
    """The part of a `Keyspace` that these commands use. It only notes what they do."""

    own: StoreKeyspace
    wants_events: bool
    found: dict[bytes, int] = field(factory=dict)
    values: dict[bytes, bytes | None] = field(factory=dict)
    events: list[Callable[[], object]] = field(factory=list)

    def put(self, key: bytes, value: bytes) -> None:
        if "n" in self.own.event_classes and self.found[key] != Found.VALUE:
            self.event("new", key)
        self.values[key], self.found[key] = value, Found.VALUE

    def delete(self, key: bytes) -> bool:
        found, self.found[key] = self.found[key], Found.NOTHING
        if found:
            self.values[key] = None
        return found == Found.VALUE

    def event(self, name: str, key: bytes) -> None:
        self.events.append(partial(self.own.event, name, key))


@define(eq=False)
class GroupCopies:
    """The transaction coordinator's copies of the groups that it has locked."""

    own: Executor
    """The node's."""
    copies: dict[bytes, bytes] = field(factory=dict)
    """For each name, the result of `look_up`. A client's repeat of a slow request needs no new locks."""

    def replace(self, spec: CommandSpec, args: list[bytes], names: Iterable[bytes]) -> Run:
        """Run a write on its groups. In their effects, a key that stays as it is has False."""
        own, groups = self.own.keyspace, {name: keys_of(name) for name in names}
        writes = _Writes(own, own.wants_events)
        for name, keys in groups.items():
            writes.found.update(zip(keys, self.copies[name], strict=True))
        assert spec.handler is not None
        run = Run(spec.handler(cast("Keyspace", writes), args), dict.fromkeys(groups), events=writes.events)
        clock = own.clock.next() >> NODE_BITS
        for name, keys in groups.items():
            if not writes.values.keys().isdisjoint(keys):
                self.copies[name] = bytes([writes.found[key] for key in keys])
                values = [writes.values.get(key, False) for key in keys]
                run.effects.append([PUT, redis_slot(name), name, clock, values, 0])
        return run

    def read(self, spec: CommandSpec, args: list[bytes], resp: int, names: Iterable[bytes]) -> Run:
        """Run a read on the records of its groups, in a store that has nothing else."""
        own, run = self.own.keyspace, Run(keys=dict.fromkeys(names))
        store = MemoryStore(own.store.slot_of, expiry_index=NoExpiryIndex())
        keyspace = StoreKeyspace(store, own.clock, origin=own.origin, rng=own.rng)
        for name in run.keys:
            records = {key: unpack_record(packed) for key, packed in decode_body(self.copies[name]).items()}
            Guests(keyspace, records).arrive()
        run.reply = evolve(self.own, keyspace=keyspace).execute(spec, args, resp)
        own.hits, own.misses = own.hits + keyspace.hits, own.misses + keyspace.misses
        return run
