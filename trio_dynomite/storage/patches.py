"""The latest patches of large lists, streams, strings and opaque values, for replicas that have missed them.

They are only in memory, with a limit for each key and one for the node. A replica whose version is older than
all of them gets the whole value.

None are kept for fewer than 8 elements. With RocksDB, they begin at an operation whose size times the number
of elements is 16 KB. A string has them while it is in segments (`data/long_string.py`).
"""

from collections import OrderedDict, deque
from collections.abc import Iterator, Sequence
from itertools import dropwhile, islice
from typing import Any

from attrs import define, field

from trio_dynomite.data.effect import PATCH, Flat
from trio_dynomite.data.long_string import LongString
from trio_dynomite.data.record import COUNTS, EXPIRES, STAMP, VALUE, Record
from trio_dynomite.data.sizes import LARGE_BYTES, weight
from trio_dynomite.data.stamp import NODE_BITS, NODE_MASK, STAMP_BYTES, pack, unpack
from trio_dynomite.protocol.frames import decode_body, encode_body

KEY_BYTES, NODE_BYTES = 8 << 20, 32 << 20
"""The most memory for the patches of one key, and for all."""
DISK_KEY_BYTES, DISK_NODE_BYTES = 64 << 20, 128 << 20
"""The same with a disk. There, a value may be larger than the memory that a whole copy takes."""
_ELEMENTS_MIN = 8
_PATCH_BYTES, _TRAIL_BYTES = 48, 1000
"""Memory for a patch beside its own bytes, and for a trail without patches."""


@define(eq=False)
class Trail:
    """Successive patches of one key."""

    patches: deque[bytes] = field(factory=deque)
    """Each has the timestamp that it builds on, then its own timestamp, expiry time and operation."""
    last: int = 0
    """The timestamp of the last one."""
    size: int = _TRAIL_BYTES
    size_max: int = 0


@define(eq=False)
class Patches:
    """The trails of one store."""

    size: int = 0
    """The memory that they take."""
    is_on_disk: bool = False
    """Whether weighing a value reads from a disk, which is too slow for each write of a small one."""
    trails: OrderedDict[bytes, Trail] = field(factory=OrderedDict)
    """By key; that with the oldest write first."""

    def __contains__(self, key: bytes) -> bool:
        return key in self.trails

    def add(self, key: bytes, parent: int, record: Record, operation: Sequence[Any]) -> None:
        """Keep the operation that has made `record` from the version `parent`, if the value is large."""
        if (body := record[COUNTS]) is None:
            is_wanted = type(record[VALUE]) is LongString
        else:
            is_wanted = key in self.trails or len(body) >= _ELEMENTS_MIN
        if is_wanted:
            patch = pack(parent) + encode_body((pack(record[STAMP]), record[EXPIRES], operation))
            self.add_encoded(key, parent, record, patch)

    def add_encoded(self, key: bytes, parent: int, record: Record, patch: bytes) -> None:
        """The same for an operation as a trail has it."""
        trail = self.trails.get(key)
        size = len(patch) + _PATCH_BYTES
        if trail is None or trail.last != parent:
            self._drop(key)
            estimate = LARGE_BYTES if record[COUNTS] is None else len(record[COUNTS]) * len(patch)
            if estimate < LARGE_BYTES and (self.is_on_disk or weight(key, record) < LARGE_BYTES):
                return
            trail = self.trails[key] = Trail(size=_TRAIL_BYTES + len(key))
            self.size += trail.size
        self.trails.move_to_end(key)
        trail.patches.append(patch)
        trail.last = record[STAMP]
        trail.size += size
        self.size += size
        if trail.size > trail.size_max:
            self._shorten(key, trail, record)
        while self.size > (DISK_NODE_BYTES if self.is_on_disk else NODE_BYTES):
            self._drop(next(iter(self.trails)))

    def _shorten(self, key: bytes, trail: Trail, record: Record) -> None:
        """Drop the oldest patches, if the trail is longer than it is worth for this value."""
        trail.size_max = min(DISK_KEY_BYTES if self.is_on_disk else KEY_BYTES, weight(key, record))
        if trail.size <= trail.size_max:
            return
        while trail.patches and trail.size > trail.size_max * 7 // 8:  # so that the next write need not weigh
            size = len(trail.patches.popleft()) + _PATCH_BYTES
            trail.size -= size
            self.size -= size
        if not trail.patches:
            self._drop(key)

    def undo(self, key: bytes, stamp: int) -> None:
        """Drop the patches after this version, so that the earlier ones still lead to the record."""
        trail = self.trails.get(key)
        while trail is not None and trail.patches and trail.last > stamp:
            patch = trail.patches.pop()
            trail.last = unpack(patch[:STAMP_BYTES])
            trail.size -= len(patch) + _PATCH_BYTES
            self.size -= len(patch) + _PATCH_BYTES

    def _drop(self, key: bytes) -> None:
        trail = self.trails.pop(key, None)
        self.size -= 0 if trail is None else trail.size

    def between(self, key: bytes, first: int, last: int, count_max: int) -> list[bytes]:
        """Return the first patches that lead from the version `first` to `last`; none if some are missing."""
        trail, start = self.trails.get(key), pack(first)
        if trail is None or trail.last != last:
            return []
        return list(islice(dropwhile(lambda patch: not patch.startswith(start), trail.patches), count_max))


def stamp_of(patch: bytes) -> int:
    """Return the timestamp of the version that a patch makes."""
    return unpack(decode_body(patch[STAMP_BYTES:])[0])


def effects_of(slot: int, key: bytes, patches: Sequence[bytes]) -> Iterator[tuple[int, Flat]]:
    """Iterate over the origin and the effect of each patch."""
    for patch in patches:
        packed, expires_ms, operation = decode_body(patch[STAMP_BYTES:])
        stamp, payload = unpack(packed), [patch[:STAMP_BYTES], *operation]
        yield stamp & NODE_MASK, [PATCH, slot, key, stamp >> NODE_BITS, payload, expires_ms]
