"""Group locks: a request on very many keys takes one lock for many keys of a range.

The **name** of a group has a hash tag of its first slot, its **purpose** and its keys. The ledger and the
commit log treat it like a key. Its one effect has the new values of all keys (`group_copies.py`).

1. A participant grants no lock on a key that a lock of another name has.
2. A group's lock moves with its first slot. A ring may **divide** the group, so that some keys get other
   replicas. In the turn in which a node adopts such a ring, it gives each key a lock of its own, with the
   group's timestamp. New replicas read these from the previous ones, like any last write (`recalls.py`).
3. So the transaction coordinator neither locks nor unlocks a key while it has a group with that key. It
   applies the effect of a divided group key by key (`ledger.py`).
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from enum import IntEnum
from itertools import batched
from operator import itemgetter
from typing import TYPE_CHECKING

from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.coordinator.requests.internal_commands import extents_of, reads_only_records
from trio_dynomite.data.databases import GROUP, LAST_SLOT, slots_of_lock
from trio_dynomite.data.effect import PUT
from trio_dynomite.data.excerpts import OUTLINE
from trio_dynomite.protocol.frames import decode_body, encode_body
from trio_dynomite.topology.partitioner import redis_slot, tag_of

if TYPE_CHECKING:
    from trio_dynomite.coordinator.locks.messages import Effect
    from trio_dynomite.topology.ring import Ring

_KEYS_MAX = 250
"""The most keys of a group. A command that needs one of them waits until all are written."""
_PURPOSE = LAST_SLOT.stop


class Purpose(IntEnum):
    """What the requests on a group do, and so what they need of its keys."""

    REPLACE = 0
    """MSET, DEL and UNLINK need to know only which keys exist."""
    READ_OUTLINES = 1
    READ = 2


def purpose_of_request(spec: CommandSpec, args: list[bytes]) -> Purpose | None:
    """Return that of the groups on which a request can run. None: it needs a lock for each key."""
    if spec.routing in (Routing.SUM, Routing.SCATTER) and spec.write and not spec.builds:
        return Purpose.REPLACE
    if not reads_only_records(spec, args):
        return None
    return Purpose.READ_OUTLINES if set(extents_of(spec, args).values()) == {OUTLINE} else Purpose.READ


def names_of_groups(keys: Iterable[bytes], purpose: Purpose, ring: Ring) -> list[bytes]:
    """Divide different keys into groups. The ring's partitioner must be that of Redis Cluster."""
    placed = sorted([(redis_slot(key), key) for key in keys])
    names, begin = [], 0
    for bound in ring.bounds:
        end = bisect_right(placed, bound, key=itemgetter(0))
        for group in batched(placed[begin:end], _KEYS_MAX, strict=False):
            slots, some = zip(*group, strict=True)
            place = GROUP + tag_of(slots[0]) + b"}" + slots[-1].to_bytes(2)
            names.append(place + purpose.to_bytes() + encode_body(some))
        begin = end
    return names


def is_group(name: bytes) -> bool:
    """Whether the name of a lock is that of a group, and not a key."""
    return name.startswith(GROUP)


def purpose_of(group: bytes) -> Purpose:
    """Return the purpose in the name of a group."""
    return Purpose(group[_PURPOSE])


def is_divided(name: bytes, ring: Ring) -> bool:
    """Whether a lock is that of a group whose keys are in several ranges."""
    if not is_group(name):
        return False
    slots = slots_of_lock(redis_slot(name), name)
    return bisect_left(ring.bounds, slots[0]) != bisect_left(ring.bounds, slots[-1])


def keys_of(name: bytes) -> list[bytes]:
    """Return the keys that a lock has."""
    return decode_body(name[_PURPOSE + 1 :]) if is_group(name) else [name]


def keys_of_all(names: Iterable[bytes]) -> list[bytes]:
    """Return the keys that some locks have."""
    return [key for name in names for key in keys_of(name)]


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
