"""Count how much memory a store's keys take, track their uses, and choose the key to evict, for `maxmemory`.

The store calls `weigh` at every write. Keys with a value count as `used`. Tombstones are `garbage`: they
cannot be evicted, only collected. Only uses on this node since the policy was set are known. For other keys,
the time of the last write counts.

As in Redis, the victim is the least valuable of a few random keys and of good candidates from earlier rounds.
Source: https://valkey.io/topics/lru-cache, `evict.c`. `native/usage.pyx` does the same for the core's table.
"""

from bisect import insort
from collections.abc import Callable

from attrs import define, field

from trio_dynomite.commands.keyspace import Chance
from trio_dynomite.data.record import EXPIRES, VALUE, Record, newest
from trio_dynomite.data.stamp import HybridClock, milliseconds
from trio_dynomite.storage.sizes import dead_weight, weight

NO_EVICTION = "noeviction"
SLACK = 0.25
"""A node that evicts may exceed its limit by this part, while other primaries make room."""
NEW = 5
"""The LFU counter of an unused key; with 0, it would be evicted next."""
_MOST = 255
_MINUTE_MS = 60_000
_READ_MAX = 2000
_KEPT = 16
"""Candidates that are remembered for the next round."""
_ROUNDS, _WALKED = 24, 2000
"""If so many rounds find no key that may be evicted, so many keys are tried in order."""
_TOMBSTONE = 260
HOT_KEYS_MAX = 10_000
"""Then the less used half is forgotten."""


def waste(key: bytes, record: Record) -> int:
    """Estimate the bytes of a record that a collection of tombstones would free."""
    size = dead_weight(record)
    return size + _TOMBSTONE + len(key) if record[VALUE] is None else size


@define(repr=False)
class Usage:
    """The sizes and uses of one store's keys."""

    clock: HybridClock
    rng: Chance
    used: int = 0
    """Bytes of all keys with a value."""
    garbage: int = 0
    """Bytes of tombstones, and of what is left of expired keys."""
    limit: int = 0
    """Above it, this node evicts; 0: never."""
    surcharge: int = 0
    """What the core adds to the size of each string, to count as Python does. Unless it is 0, the core
    counts collections that way, too."""
    draws: int = 5
    """Random keys in each round."""
    log_factor: int = 10
    """The larger, the more uses a step of the LFU counter stands for."""
    decay_minutes: int = 1
    """The counter falls by 1 after this many minutes without use; 0: never."""
    read: set[bytes] = field(factory=set)
    """Some of the keys that were read recently, to be reported to their primaries."""
    reads_left: int = 0
    """How many more reads are noted there."""
    _order: str = NO_EVICTION
    """The last word of the policy."""
    _only_volatile: bool = False
    _sizes: dict[bytes, int] = field(factory=dict)
    _wastes: dict[bytes, int] = field(factory=dict)
    _ranks: dict[bytes, int] = field(factory=dict)
    """For each key with a value: the milliseconds of its last use (LRU), these times 256 plus its counter
    (LFU), or its expiry time."""
    _candidates: list[bytes] = field(factory=list)
    """The keys that may be evicted, in a list from which a random one is chosen quickly."""
    _places: dict[bytes, int] = field(factory=dict)
    """The index of each candidate."""
    _kept: list[tuple[tuple[int, int], bytes]] = field(factory=list)
    """Candidates for the next rounds with their worth, the least valuable first."""
    _walk_at: int = 0

    @property
    def by_frequency(self) -> bool:
        """Whether the policy is LFU."""
        return self._order == "lfu"

    def set_policy(self, policy: str) -> None:
        """Evict by this policy. An existing key becomes a candidate by `count`."""
        order = policy.split("-")[-1]
        if order != self._order:
            self._ranks = {}
        self._order, self._only_volatile = order, policy.startswith("volatile")
        self._candidates, self._places, self._kept = [], {}, []

    # Writes and reads

    def weigh(self, slot: int, key: bytes, record: Record) -> None:
        """Count the new record of `key`, and its use."""
        if self._count(key, record):
            self._use(key, self.clock.now_ms)

    def count(self, slot: int, key: bytes, record: Record) -> None:
        """Count a record that may be older than the limit or the policy."""
        if self._count(key, record) and key not in self._ranks:
            self._use(key, milliseconds(newest(record)))

    def _count(self, key: bytes, record: Record) -> bool:
        """Return whether the uses of the key are tracked."""
        self.garbage -= self._wastes.pop(key, 0)
        if record[VALUE] is None:
            self.forget(key)
        if wasted := waste(key, record):
            self._wastes[key] = wasted
            self.garbage += wasted
        if record[VALUE] is None:
            return False
        size = weight(key, record)
        self.used += size - self._sizes.get(key, 0)
        self._sizes[key] = size
        if self._order == NO_EVICTION:
            return False
        if self._only_volatile and not record[EXPIRES]:
            self._unlist(key)
        elif key not in self._places:
            self._places[key] = len(self._candidates)
            self._candidates.append(key)
        if self._order == "ttl":
            self._ranks[key] = record[EXPIRES]
        return self._order in ("lru", "lfu")

    def forget(self, key: bytes) -> None:
        """Stop counting `key`: it has no record any more."""
        self.used -= self._sizes.pop(key, 0)
        self.garbage -= self._wastes.pop(key, 0)
        self._ranks.pop(key, None)
        self._unlist(key)

    def _unlist(self, key: bytes) -> None:
        place = self._places.pop(key, None)
        if place is None:
            return
        last = self._candidates.pop()
        if last != key:
            self._candidates[place] = last
            self._places[last] = place

    # Only under LRU and LFU

    def note_read(self, slot: int, key: bytes) -> None:
        """Note that the live `key` was read here."""
        self.use(slot, key)
        if self.reads_left > 0:
            self.read.add(key)
            self.reads_left = self.reads_left - 1 if len(self.read) < _READ_MAX else 0

    def use(self, slot: int, key: bytes) -> None:
        """Note that `key` was read, if it has a value."""
        if key in self._ranks:
            self._use(key, self.clock.now_ms)

    def _use(self, key: bytes, now_ms: int) -> None:
        if not self.by_frequency:
            self._ranks[key] = now_ms
            return
        counter = self.frequency(0, key)
        if key in self._ranks and counter < _MOST:
            counter += self.rng.random() < 1 / (max(0, counter - NEW) * self.log_factor + 1)
        self._ranks[key] = now_ms << 8 | counter

    def last_ms(self, slot: int, key: bytes) -> int:
        """Return when `key` was last used; 0 if that is unknown."""
        return self._ranks.get(key, 0) >> 8 * self.by_frequency

    def frequency(self, slot: int, key: bytes) -> int:
        """Return Redis's logarithmic counter of uses, 0 to 255, after its decay."""
        rank = self._ranks.get(key)
        if rank is None:
            return NEW
        idle = self.clock.now_ms // _MINUTE_MS - (rank >> 8) // _MINUTE_MS
        decayed = max(0, idle) // self.decay_minutes if self.decay_minutes else 0
        return max(0, (rank & _MOST) - decayed)

    # Victims

    def victim(self, may_evict: Callable[[bytes], bool]) -> bytes | None:
        """Return the next key to evict; None if there is none."""
        keys, kept, chance = self._candidates, self._kept, self.rng.random
        for _ in range(_ROUNDS if keys else 0):
            for _ in range(1 if self._order == "random" else self.draws):
                key = keys[int(chance() * len(keys))]
                one = (self._worth(key), key)
                if (len(kept) < _KEPT or one < kept[-1]) and one not in kept and may_evict(key):
                    insort(kept, one)
                    del kept[_KEPT:]
            while kept:
                worth, key = kept.pop(0)
                if key in self._places and self._worth(key) <= worth and may_evict(key):
                    return key
        for _ in range(min(_WALKED, len(keys))):
            self._walk_at = (self._walk_at + 1) % len(keys)
            if may_evict(keys[self._walk_at]):
                return keys[self._walk_at]
        return None

    def _worth(self, key: bytes) -> tuple[int, int]:
        return self.frequency(0, key) if self.by_frequency else 0, self._ranks.get(key, 0)


@define(repr=False, eq=False)
class HotKeys(Usage):
    """The uses of the most used keys, for a store whose keys need not fit into memory. It weighs nothing."""

    def wrote(self, keys: list[bytes]) -> None:
        """Note that these keys were written."""
        for key in keys:
            self._make_room()
            self._use(key, self.clock.now_ms)

    def use(self, slot: int, key: bytes) -> None:
        """As in `Usage`. A key that is not remembered counts as a new one that is read."""
        self._make_room()
        self._ranks.setdefault(key, self.clock.now_ms << 8 | NEW)
        self._use(key, self.clock.now_ms)

    def _make_room(self) -> None:
        if len(self._ranks) >= HOT_KEYS_MAX:
            kept = sorted(self._ranks, key=self._worth)[HOT_KEYS_MAX // 2 :]
            self._ranks = {key: self._ranks[key] for key in kept}
