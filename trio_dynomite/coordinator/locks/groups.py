"""Group locks: a large MSET, DEL or UNLINK takes one lock for many keys of a range, and needs no copies.

The **name** of a group lists its keys, behind a hash tag of their first slot. The ledger and the commit log
treat it like a key. Its copy says only which keys exist, and its one effect has the new values of all.

1. A participant grants no lock on a key that a lock of another name has.
2. A group's lock moves with its first slot. A ring may **divide** the group, so that some keys get other
   replicas. In the turn in which a node adopts such a ring, it gives each key a lock of its own, with the
   group's timestamp. New replicas read these from the previous ones, like any last write (`recalls.py`).
3. So the transaction coordinator neither locks nor unlocks a key while it has a group with that key. It
   applies the effect of a divided group key by key (`ledger.py`).
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Iterator
from enum import IntEnum
from functools import partial
from itertools import batched
from operator import itemgetter
from typing import TYPE_CHECKING, cast

from attrs import define, field

from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.coordinator.locks.copies import Run
from trio_dynomite.data.databases import GROUP, LAST_SLOT, slots_of_lock
from trio_dynomite.data.effect import PUT
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.protocol.frames import decode_body, encode_body
from trio_dynomite.storage.expiry import expire_before_lock
from trio_dynomite.topology.partitioner import SLOT_COUNT, redis_slot, tag_of

if TYPE_CHECKING:
    from trio_dynomite.commands.keyspace import Keyspace
    from trio_dynomite.coordinator.locks.messages import Effect
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.topology.ring import Ring

_KEYS_MAX = 250
"""The most keys of a group. A command that needs one of them waits until all are written."""
_SLOTS_A_KEY = 16
"""A request with fewer keys takes single locks, which can serve the next transaction, too."""


class Found(IntEnum):
    """What a participant has at a key."""

    NOTHING = 0
    VALUE = 1
    DEAD = 2
    """A tombstone or an expired value. Most replicas may lack that, so a deletion is written again."""


def is_for_groups(spec: CommandSpec, keys: int) -> bool:
    """Whether a request on so many keys is worth groups, and needs no more than they tell."""
    is_blind = spec.routing in (Routing.SUM, Routing.SCATTER) and spec.write and not spec.builds
    return is_blind and keys * _SLOTS_A_KEY > SLOT_COUNT


def names_of_groups(keys: Iterable[bytes], ring: Ring) -> list[bytes]:
    """Divide different keys into groups. The ring's partitioner must be that of Redis Cluster."""
    placed = sorted([(redis_slot(key), key) for key in keys])
    names, begin = [], 0
    for bound in ring.bounds:
        end = bisect_right(placed, bound, key=itemgetter(0))
        for group in batched(placed[begin:end], _KEYS_MAX, strict=False):
            slots, some = zip(*group, strict=True)
            names.append(GROUP + tag_of(slots[0]) + b"}" + slots[-1].to_bytes(2) + encode_body(some))
        begin = end
    return names


def is_group(name: bytes) -> bool:
    """Whether the name of a lock is that of a group, and not a key."""
    return name.startswith(GROUP)


def is_divided(name: bytes, ring: Ring) -> bool:
    """Whether a lock is that of a group whose keys are in several ranges."""
    if not is_group(name):
        return False
    slots = slots_of_lock(redis_slot(name), name)
    return bisect_left(ring.bounds, slots[0]) != bisect_left(ring.bounds, slots[-1])


def keys_of(name: bytes) -> list[bytes]:
    """Return the keys that a lock has."""
    return decode_body(name[LAST_SLOT.stop :]) if is_group(name) else [name]


def keys_of_all(names: Iterable[bytes]) -> list[bytes]:
    """Return the keys that some locks have."""
    return [key for name in names for key in keys_of(name)]


def look_up(keyspace: StoreKeyspace, name: bytes) -> bytes:
    """Return the copy of a group that is being locked: a `Found` for each key."""
    store, found = keyspace.store, bytearray()
    for key in keys_of(name):
        if store.records[redis_slot(key)].get(key) is None:
            found.append(Found.NOTHING)
        else:
            expire_before_lock(store, key, keyspace.now_ms)
            found.append(Found.VALUE if keyspace.kind(key) else Found.DEAD)
    return bytes(found)


def on_single_keys(effects: Iterable[Effect]) -> Iterator[Effect]:
    """Replace the effects on groups by those on their keys."""
    for origin, effect in effects:
        _, _, name, clock, values, _ = effect
        if not is_group(name):
            yield origin, effect
            continue
        for key, value in zip(keys_of(name), values, strict=True):
            if value is not False:
                yield origin, [PUT, redis_slot(key), key, clock, value, 0]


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

    own: StoreKeyspace
    """The node's."""
    found: dict[bytes, bytes] = field(factory=dict)
    """For each name, a `Found` for each key. A client's repeat of a slow request needs no new locks."""

    def run(self, spec: CommandSpec, args: list[bytes], names: Iterable[bytes]) -> Run:
        """Run a request on its groups. In their effects, a key that stays as it is has False."""
        own, groups = self.own, {name: keys_of(name) for name in names}
        writes = _Writes(own, own.wants_events)
        for name, keys in groups.items():
            writes.found.update(zip(keys, self.found[name], strict=True))
        assert spec.handler is not None
        run = Run(spec.handler(cast("Keyspace", writes), args), dict.fromkeys(groups), events=writes.events)
        clock = own.clock.next() >> NODE_BITS
        for name, keys in groups.items():
            if not writes.values.keys().isdisjoint(keys):
                self.found[name] = bytes([writes.found[key] for key in keys])
                values = [writes.values.get(key, False) for key in keys]
                run.effects.append([PUT, redis_slot(name), name, clock, values, 0])
        return run
