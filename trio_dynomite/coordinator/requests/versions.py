"""The version of a key, which WATCH reads and EXEC checks.

It is odd while the key exists. That of an absent key has two halves: the time at which it was read, and a
hash of its tombstone or else of its slot's GC horizon. So a key that was written and deleted again has
changed, also if its tombstone was collected since.
"""

from typing import Any

from trio_dynomite.data.digests import mixed
from trio_dynomite.data.record import digest, is_live, newest
from trio_dynomite.data.stamp import milliseconds
from trio_dynomite.protocol.arrays import elements

_HALF = 1 << 32


def version(ks: Any, key: bytes) -> int:
    """Return the version that `key` has now."""
    slot = ks.store.slot_of(key)
    return _version(ks, slot, ks.store.get(slot, key))


def has_changed(ks: Any, key: bytes, seen: int) -> bool:
    """Whether `key` may have been written since it had the version `seen`."""
    slot = ks.store.slot_of(key)
    record = ks.store.get(slot, key)
    now = _version(ks, slot, record)
    if (now | seen) & 1:
        return now != seen
    if now % _HALF == seen % _HALF:
        return False
    now_ms = milliseconds(ks.clock.last)
    seen_ms = now_ms - (now_ms - seen // _HALF) % _HALF
    return bool(_deleted(ks, slot, record)) or milliseconds(ks.store.horizons[slot]) >= seen_ms


def versions_in(reply: bytes) -> list[int]:
    """Decode the reply to `VERSIONS`."""
    return [int(element[1:]) for element in elements(reply)]


def _version(ks: Any, slot: int, record: Any) -> int:
    if is_live(record, ks.now_ms):
        return mixed(digest(record)) | 1
    deleted = _deleted(ks, slot, record) or ks.store.horizons[slot]
    return milliseconds(ks.clock.last) % _HALF * _HALF + (mixed(deleted) % _HALF & ~1)


def _deleted(ks: Any, slot: int, record: Any) -> int:
    """Return the stamp of an absent key's tombstone; 0 if there is none."""
    stamp = newest(record)
    # `end_expiry` stamps just behind the GC horizon, and is a part of the collection.
    return stamp if stamp > ks.store.absent_at[slot] + 1 else 0
