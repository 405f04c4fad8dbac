"""Hints: the keys that a replica has missed while it was down.

The node that keeps a hint is a replica of the key itself, so the queue has only the KEYS, each once. Delivery
sends the current record; of a large value, it sends the few elements that were written, or an offer
(`replication/deltas.py`). Keys stay in the queue until the replica has acknowledged them. The queue is
limited in bytes and in time. Hints that are dropped or expired are counted, and anti-entropy repairs those
keys.

Keys are numbered in the order in which they were first missed, and delivered in that order. So one number
says how far the replica is, which is all that the log needs (`log.py`).
"""

from collections import deque
from collections.abc import Callable, Iterable
from itertools import islice

from attrs import define, field

from trio_dynomite.cluster.hints.block import Block, Place
from trio_dynomite.data.effect import FIELDS, FLUSH, PATCH, Flat, drop_decoded
from trio_dynomite.data.elements import ACTS, elements_of

_ENTRY_BYTES = 100
"""Memory for a key in the queue, beside its own bytes."""
_PARTS_MAX = 1000
"""The most collections of which single elements are remembered."""
_PART_BYTES = 4096
"""The most bytes for the names of those elements, for each collection."""
_RESERVE_BYTES = 256 << 10
"""What repair may queue for a peer although the hints for others have used up the budget."""
_MARK_MS = 1000
"""The precision of the time at which a key was first missed."""


@define(eq=False)
class HintBudget:
    """The limits that all queues of a node share."""

    bytes_max: int
    window_ms: int = 0
    """How long a replica may be down before its hints expire; 0: forever."""
    used: int = 0
    now_ms: int = 0
    """Wall-clock time, updated a few times a second."""
    is_large: Callable[[bytes], bool] = lambda key: False
    """Whether a key has a collection that should not be sent whole."""
    on_patch: Callable[[bytes, int, Flat], None] = field(init=False)
    """Called with each patch that a replica misses."""
    touched: list[HintQueue] = field(factory=list)
    """Queues with changes for their logs."""


@define(eq=False)
class HintQueue:
    """The hints for one replica."""

    budget: HintBudget
    bytes_max: int
    used: int = 0
    refused: int = 0
    """Keys that were dropped because the queue was full."""
    expired: int = 0
    """Keys that were dropped because the replica was down for too long."""
    delivered: int = 0
    """Keys that the replica has acknowledged."""
    delivered_ms: int = 0
    """Time of the last acknowledgement."""
    sent_bytes: int = 0
    """Size of all hints that were sent."""
    is_delivering: bool = False
    """Whether a delivery is under way: from `take_flushes` until `acknowledged` or `give_back`."""
    is_incomplete: bool = False
    """Whether hints were dropped, so that anti-entropy must compare this replica."""
    is_logged: bool = False
    """Whether the queue has a log."""
    down_ms: int | None = None
    """Since when the replica is down; None: it is up."""
    is_over: bool = False
    """Whether it is down for too long: no hints are kept for it any more."""
    _next: int = 0
    """The number of the next key."""
    _taken: dict[bytes, None] = field(factory=dict)
    """Keys that are being delivered."""
    _first: dict[bytes, None] = field(factory=dict)
    """Keys whose delivery failed: they go first."""
    _keys: dict[bytes, None] = field(factory=dict)
    _parts: dict[bytes, set[bytes]] = field(factory=dict)
    """For some keys, the elements that the replica has missed. For others, it may have missed anything."""
    _flushes: dict[Place, int] = field(factory=dict)
    """The clock of the latest missed flush, by place."""
    _flushes_taken: dict[Place, int] = field(factory=dict)
    _times: deque[tuple[int, int]] = field(factory=deque)
    """For some keys, in order: the number, and when the key was first missed."""
    _news: Block | None = None

    def __len__(self) -> int:
        return len(self._keys) + len(self._flushes) + self._old + len(self._flushes_taken)

    def __bool__(self) -> bool:
        # Asked for each peer after every turn.
        return bool(self._keys or self._flushes or self._first or self._taken or self._flushes_taken)

    @property
    def _old(self) -> int:
        return len(self._first) + len(self._taken)

    @property
    def first(self) -> int:
        """The number of the oldest key that is not acknowledged."""
        return self._next - len(self._keys) - self._old

    @property
    def oldest_ms(self) -> int | None:
        """When the oldest key was first missed."""
        return self._times[0][1] if self._times and self.first < self._next else None

    @property
    def age_s(self) -> int:
        """The age of the oldest hint in seconds; 0 if there is none."""
        oldest_ms = self.oldest_ms
        return 0 if oldest_ms is None else max(0, self.budget.now_ms - oldest_ms) // 1000

    @property
    def dropped_s(self) -> int:
        """For how many seconds the replica has been down, if hints for it were dropped; else 0."""
        if self.down_ms is None or not (self.is_incomplete and (self.refused or self.expired)):
            return 0
        return max(0, self.budget.now_ms - self.down_ms) // 1000

    @property
    def delivered_s_ago(self) -> str:
        """The seconds since the last acknowledgement."""
        return f"{(self.budget.now_ms - self.delivered_ms) // 1000}" if self.delivered_ms else "never"

    # What is missed

    def append(self, origin: int, effects: Flat) -> None:
        """Add hints for these effects."""
        for at in range(0, len(effects), FIELDS):
            kind, _, key, clock, payload, _ = effects[at : at + FIELDS]
            if kind == FLUSH:
                first, last = payload
                self.add_flush((origin, first, last), clock)
                continue
            if kind == PATCH:
                self.budget.on_patch(key, clock, payload)
            if kind in ACTS:
                self._add_part(key, elements_of(kind, payload))
            elif self._parts:
                self._parts.pop(key, None)
            self.add(key)
        drop_decoded(effects)  # they stay until the slowest replica has acknowledged them

    def _add_part(self, key: bytes, elements: list[bytes]) -> None:
        """Remember the elements, if the replica has missed little else of `key`."""
        part = self._parts.get(key)
        if part is None:
            is_known = key in self._keys or key in self._first or key in self._taken
            if is_known or len(self._parts) >= _PARTS_MAX or not self.budget.is_large(key):
                return
            part = self._parts[key] = set()
        part.update(elements)
        if sum(map(len, part)) + len(part) > _PART_BYTES:
            del self._parts[key]

    def part_of(self, key: bytes) -> set[bytes] | None:
        """Return the elements that the replica has missed of `key`; None: it may have missed anything."""
        return self._parts.get(key)

    def add_whole(self, key: bytes) -> None:
        """Add a hint for `key`, of which the replica may have missed anything."""
        self._parts.pop(key, None)
        self.add(key, _RESERVE_BYTES)

    def add(self, key: bytes, reserve: int = 0) -> None:
        """Add a hint for `key`."""
        if key in self._keys or key in self._first:
            return
        if self.is_over:
            self.expired += 1
            return
        size = len(key) + _ENTRY_BYTES
        is_spent = self.budget.used + size > self.budget.bytes_max and self.used + size > reserve
        if is_spent or self.used + size > self.bytes_max:
            self.refused += 1
            self.is_incomplete = True
            return
        self._keys[key] = None
        self.used += size
        self.budget.used += size
        if not self._times or self.budget.now_ms - self._times[-1][1] >= _MARK_MS:
            self._times.append((self._next, self.budget.now_ms))
        if self.is_logged:
            self._unwritten_block().keys.append(key)
        self._next += 1

    def add_flush(self, place: Place, clock: int) -> None:
        """Add a hint for a flush."""
        if self.is_over or clock <= self._flushes.get(place, -1):
            return
        self._flushes[place] = clock
        if self.is_logged:
            self._unwritten_block().flushes.append((*place, clock))

    # Delivery

    def take_flushes(self) -> list[tuple[int, Flat]]:
        """Begin a delivery with the missed flushes. Return the origin and effect of each."""
        self.is_delivering = True
        taken, self._flushes = self._flushes, {}
        self._flushes_taken.update(taken)
        return [
            (origin, [FLUSH, first, b"", clock, [first, last], 0])
            for (origin, first, last), clock in taken.items()
        ]

    def peek(self, limit: int) -> list[bytes]:
        """Return the keys that would be taken next."""
        return list(islice(self._first or self._keys, 0 if self._taken else limit))

    def take(
        self, limit: int, weight_max: int = 0, weight: Callable[[bytes], int] = lambda key: 0
    ) -> list[bytes]:
        """Take up to `limit` keys for delivery, the oldest first. None while others are being delivered.

        It stops when the keys weigh more than `weight_max`."""
        taken: list[bytes] = []
        taken_weight = 0
        keys = self._first or self._keys
        for key in self.peek(limit):
            taken.append(key)
            taken_weight += weight(key)
            if taken_weight > weight_max:
                break
        for key in taken:
            del keys[key]
            self._taken[key] = None
        return taken

    def count_sent(self, size: int) -> None:
        """Count bytes that were sent for hints."""
        self.sent_bytes += size

    def acknowledged(self) -> None:
        """Remove the keys that were taken: the replica has merged them."""
        self.is_delivering = False
        if self._taken or self._flushes_taken:
            for key in self._parts.keys() & self._taken.keys() - self._keys.keys():
                del self._parts[key]
            self.delivered += len(self._taken)
            self.delivered_ms = self.budget.now_ms
            self._forget(self._taken)
            self._flushes_taken.clear()
            self._moved()

    def give_back(self) -> None:
        """Deliver the keys that were taken again: the replica may not have them."""
        self.is_delivering = False
        if self._taken:
            self._first = {**self._taken, **self._first}
            self._taken = {}
        for place, clock in self._flushes_taken.items():
            self._flushes[place] = max(clock, self._flushes.get(place, 0))
        self._flushes_taken = {}

    def _forget(self, keys: dict[bytes, None]) -> None:
        size = sum(map(len, keys)) + _ENTRY_BYTES * len(keys)
        self.used -= size
        self.budget.used -= size
        keys.clear()

    def _moved(self) -> None:
        first = self.first
        while len(self._times) > 1 and self._times[1][0] <= first:
            self._times.popleft()
        if first == self._next:
            self._times.clear()
        if self.is_logged:
            self._unwritten_block()

    # The target's absence

    def left(self) -> None:
        """Note that the replica is down."""
        if self.down_ms is None:
            self.down_ms = self.budget.now_ms

    def returned(self) -> None:
        """Note that the replica is up."""
        self.down_ms, self.is_over = None, False

    def expire(self) -> int:
        """Drop all hints if the replica is down for too long. Return how many keys were dropped."""
        if self.down_ms is None or not 0 < self.budget.window_ms < self.budget.now_ms - self.down_ms:
            return 0
        self.is_over = self.is_incomplete = True
        count = self._next - self.first
        self.expired += count
        if len(self):
            self.clear()
        return count

    def clear(self) -> None:
        """Drop all hints."""
        for keys in (self._taken, self._first, self._keys):
            self._forget(keys)
        self._parts.clear()
        self._flushes.clear()
        self._flushes_taken.clear()
        self._moved()

    def repaired(self) -> None:
        """Note that the replica no longer lacks the keys whose hints were dropped."""
        self.is_incomplete = False

    # The log

    def begin_log(self) -> None:
        """Collect changes for a log from now on."""
        self.is_logged = True

    def lost_some(self) -> None:
        """Note that a part of the log cannot be read."""
        self.is_incomplete = True

    def _unwritten_block(self) -> Block:
        if self._news is None:
            self._news = Block(self.budget.now_ms, self._next)
            self.budget.touched.append(self)
        return self._news

    def take_news(self) -> Block:
        """Return the changes since the last call."""
        news, self._news = self._news or Block(self.budget.now_ms, self._next), None
        news.acknowledged = self.first
        return news

    def known(self) -> Block:
        """Return all hints."""
        flushes = {**self._flushes, **self._flushes_taken}
        return Block(
            self.oldest_ms or self.budget.now_ms,
            self.first,
            [*self._taken, *self._first, *self._keys],
            [(*place, clock) for place, clock in flushes.items()],
            self.first,
        )

    def restore(self, blocks: Iterable[Block]) -> None:
        """Load the hints from a log. The keys get new numbers, after all old ones."""
        found = list(blocks)
        done = max([block.acknowledged for block in found], default=0)
        self._next = max([done, *[block.end for block in found]])
        now_ms, logged, self.is_logged = self.budget.now_ms, self.is_logged, False
        for block in found:
            self.budget.now_ms = block.now_ms
            for key in block.keys[max(0, done - block.first) :]:
                self.add(key)
            for origin, first, last, clock in block.flushes:
                self.add_flush((origin, first, last), clock)
        self.budget.now_ms, self.is_logged = now_ms, logged
        self.down_ms = self.oldest_ms or now_ms
