"""The uses of keys, for the policies of `maxmemory`.

A store in memory tracks all its keys, and chooses which to evict (`native/usage.pyx`). Other stores track
only their most used keys. Only uses on this node since the policy was set are known.
"""

from attrs import define, field

from trio_dynomite.commands.keyspace import Chance
from trio_dynomite.data.stamp import HybridClock

NO_EVICTION = "noeviction"
SLACK = 0.25
"""A node that evicts may exceed its limit by this part, while other primaries make room."""
NEW = 5
"""The LFU counter of an unused key; with 0, it would be evicted next."""
_MOST = 255
_MINUTE_MS = 60_000
_READ_MAX = 2000
HOT_KEYS_MAX = 10_000
"""Then the less used half is forgotten."""


@define(repr=False, eq=False)
class HotKeys:
    """The uses of the most used keys, for a store whose keys need not fit into memory.

    `native.usage.Usage` describes the fields and methods that it has, too."""

    clock: HybridClock
    rng: Chance
    log_factor: int = 10
    decay_minutes: int = 1
    read: set[bytes] = field(factory=set)
    reads_left: int = 0
    by_frequency: bool = False
    _ranks: dict[bytes, int] = field(factory=dict)
    """For each key: the milliseconds of its last use (LRU), or these times 256 plus its counter (LFU)."""

    def set_policy(self, policy: str) -> None:
        """Count for this policy."""
        if self.by_frequency != policy.endswith("lfu"):
            self.by_frequency, self._ranks = not self.by_frequency, {}

    def wrote(self, keys: list[bytes]) -> None:
        """Note that these keys were written."""
        for key in keys:
            self._make_room()
            self._use(key)

    def note_read(self, slot: int, key: bytes) -> None:
        """Note that the live `key` was read here."""
        self.use(slot, key)
        if self.reads_left > 0:
            self.read.add(key)
            self.reads_left = self.reads_left - 1 if len(self.read) < _READ_MAX else 0

    def use(self, slot: int, key: bytes) -> None:
        """Note that `key` was read. One that is not remembered counts as new."""
        self._make_room()
        self._ranks.setdefault(key, self.clock.now_ms << 8 | NEW)
        self._use(key)

    def _use(self, key: bytes) -> None:
        if not self.by_frequency:
            self._ranks[key] = self.clock.now_ms
            return
        counter = self.frequency(0, key)
        if key in self._ranks and counter < _MOST:
            counter += self.rng.random() < 1 / (max(0, counter - NEW) * self.log_factor + 1)
        self._ranks[key] = self.clock.now_ms << 8 | counter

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

    def _make_room(self) -> None:
        if len(self._ranks) >= HOT_KEYS_MAX:
            kept = sorted(self._ranks, key=self._worth)[HOT_KEYS_MAX // 2 :]
            self._ranks = {key: self._ranks[key] for key in kept}

    def _worth(self, key: bytes) -> tuple[int, int]:
        return self.frequency(0, key) if self.by_frequency else 0, self._ranks[key]
