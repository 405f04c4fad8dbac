"""Evict keys when they take more than `maxmemory`, by the policy that is set.

An eviction is a delete by the key's primary, with a timestamp, replicated to all replicas. So replicas stay
equal, and no other replica brings the key back. Each node evicts only keys that it is primary for, and only
its share of the excess, since other primaries evict the rest.

As in Redis, the victim is the least valuable of a few random keys and of good candidates from earlier rounds.
Source: https://valkey.io/topics/lru-cache, `evict.c`.

Primaries must know which keys are read on other nodes. Once a second, each node sends them the keys that it
has read (`RemoteReads`). This is advice and may be lost.
"""

from __future__ import annotations

from bisect import insort
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.commands.row import Row
from trio_dynomite.coordinator.requests.internal_commands import TRANSACTION, may_grow
from trio_dynomite.data.record import EXPIRES, Record, is_live
from trio_dynomite.protocol.calls import KeysRead
from trio_dynomite.protocol.replies import error
from trio_dynomite.storage.accesses import Accesses
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.expiry import expire
from trio_dynomite.storage.usage import Usage

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.broadcast import Broadcasts
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.coordinator.execute import Executor
    from trio_dynomite.coordinator.routing.table import RouteTable
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn


OOM = "OOM command not allowed when used memory > 'maxmemory'."
NO_EVICTION = "noeviction"
_REFUSED = error(OOM)
_ABORTED = error(f"EXECABORT Transaction discarded because of: {OOM}")
_BEFORE_A_WRITE = 20
"""Most keys that are evicted before one write."""
_IN_A_TURN = 200
_COUNTED_IN_A_TURN = 5000
_KEPT = 16
"""Candidates that are remembered for the next round."""
_WALKED = 2000
"""Keys that are tried in order if no random one can be evicted."""


@define(eq=False)
class Eviction:
    """Keeps the keys of one node below `maxmemory`."""

    keyspace: StoreKeyspace
    turn: Turn
    table: RouteTable
    executor: Executor
    broadcasts: Broadcasts
    is_limited: bool = False
    """`maxmemory` is set, or storage cannot write: `FullDisk` is asked before writes."""
    limit: int = 0
    """Bytes; 0: no limit."""
    policy: str = NO_EVICTION
    samples: int = 5
    log_factor: int = 10
    decay_minutes: int = 1
    evicted: int = 0
    """Number of evicted keys."""
    is_full: bool = False
    """Whether the last write found nothing to evict, above the limit."""
    remote_reads: RemoteReads = field(init=False)
    _to_free: int = 0
    """Bytes that this node still has to free."""
    _kept: list[tuple[tuple[int, int], bytes]] = field(factory=list)
    """Candidates for the next rounds with their value, the least valuable first."""
    _walk_at: int = 0

    def __attrs_post_init__(self) -> None:
        self.remote_reads = RemoteReads(self.keyspace, self.turn, self.table, self.broadcasts)

    @property
    def store(self) -> Store:
        """The node's store."""
        return self.keyspace.store

    @property
    def used(self) -> int:
        """Bytes that this node's keys take, as far as they are counted."""
        usage = self.store.usage
        return 0 if usage is None else usage.used

    def configure(self, **changed: Any) -> None:
        """Change some of `limit`, `policy`, `samples`, `log_factor` and `decay_minutes`."""
        for name, value in changed.items():
            setattr(self, name, value)
        store, keyspace = self.store, self.keyspace
        self.is_limited = self.limit > 0 and store.capabilities.is_in_memory
        self.is_limited |= store.failure is not None or store.shortage is not None
        self.is_full = False
        if not store.capabilities.is_in_memory or not (self.limit or self._tracks):
            store.usage = keyspace.accesses = None
        elif store.usage is None or "policy" in changed:
            store.usage = usage = self._new_usage(keyspace.accesses)
            self._kept, self._walk_at = [], 0
            self._count(usage, 0)
            keyspace.accesses = usage.accesses
        if keyspace.accesses is not None:
            keyspace.accesses.log_factor = self.log_factor
            keyspace.accesses.decay_minutes = self.decay_minutes

    @property
    def _tracks(self) -> bool:
        return self.policy.endswith(("lru", "lfu"))

    def _new_usage(self, known: Accesses | None) -> Usage:
        usage = Usage(self.policy.startswith("volatile"), self.policy != NO_EVICTION)
        if self._tracks:
            keyspace, by_frequency = self.keyspace, self.policy.endswith("lfu")
            usage.accesses = Accesses(keyspace.clock, keyspace.rng, by_frequency)
            if known is not None and known.by_frequency == by_frequency:
                usage.accesses.seen = known.seen
        return usage

    def _count(self, usage: Usage, slot: int) -> None:
        """Weigh the existing keys, some slots in each turn. New writes are weighed as they come."""
        store = self.store
        looked = 0
        while slot < SLOTS and looked < _COUNTED_IN_A_TURN and store.usage is usage:
            for key, record in store.records[slot].items():
                usage.weigh(key, record)
            looked += len(store.records[slot])
            slot += 1
        if slot < SLOTS and store.usage is usage:
            self.turn.soon(lambda: self._count(usage, slot))

    # When

    @property
    def is_due(self) -> bool:
        """Whether keys must be evicted."""
        return self.is_limited and self.used > self.limit and self.policy != NO_EVICTION

    def tick(self) -> None:
        """Start to free this node's share of the excess."""
        self.remote_reads.tick()
        if self.is_limited and self.used > self.limit and self._to_free <= 0:
            self._to_free = self._share()
            self._slice()

    def _slice(self) -> None:
        freed = self._free(self._to_free, _IN_A_TURN)
        self._to_free = self._to_free - freed if freed > 0 and self.used > self.limit else 0
        if self._to_free > 0:
            self.turn.soon(self._slice)

    def refusal(self, row: Row, args: list[bytes]) -> bytes | None:
        """Make room for a write. Return an error if it needs memory and nothing can be evicted."""
        self.is_full = self.used > self.limit and self._free(self._share(), _BEFORE_A_WRITE) <= 0
        if not self.is_full:
            return None
        if row is TRANSACTION:
            return _ABORTED if may_grow(args) else None
        return _REFUSED if "denyoom" in row.flags else None

    def _share(self) -> int:
        """Return how many bytes this node should free: the part of the excess that it is primary for."""
        held = [route.is_ready for route in self.table.routes if route.is_replica]
        return max(1, (self.used - self.limit) * sum(held) // max(1, len(held))) if any(held) else 0

    def _free(self, goal: int, most: int) -> int:
        """Evict up to `most` keys, until `goal` bytes are free. Return the bytes freed."""
        before = self.used
        if self.policy == NO_EVICTION or goal <= 0:
            return 0
        for _ in range(most):
            if self.used <= self.limit or before - self.used >= goal:
                break
            victim = self._victim()
            if victim is not None:
                self._evict(victim)
            elif not self.store.expires_actively or not expire(self.store, self.keyspace.now_ms, most):
                break
        return before - self.used

    def _evict(self, key: bytes) -> None:
        keyspace = self.keyspace
        route = self.table.of_key(key)
        self.executor.collect(route, route.batch)
        keyspace.delete(key)
        self.evicted += 1
        if keyspace.wants_events:
            keyspace.event("evicted", key)

    # Which

    def _victim(self) -> bytes | None:
        """Return the next key to evict; None if there is none."""
        if self.policy.endswith("random"):
            return next(iter(self._draw(1)), None)
        kept = self._kept
        for key, record in self._draw(self.samples).items():
            entry = (self._worth(key, record), key)
            if entry not in kept:
                insort(kept, entry)
        found = None
        while kept and found is None:
            worth, key = kept.pop(0)
            now = self._candidate(key)
            if now is not None and self._worth(key, now) <= worth:
                found = key
        del kept[_KEPT:]
        return found

    def _worth(self, key: bytes, record: Record) -> tuple[int, int]:
        accesses = self.keyspace.accesses
        if accesses is None:
            return record[EXPIRES], 0
        last_ms = accesses.last_ms(key, record)
        return (accesses.frequency(key, record), last_ms) if accesses.by_frequency else (last_ms, 0)

    def _draw(self, count: int) -> dict[bytes, Record]:
        """Return up to `count` random candidates; at least one if it is easy to find."""
        usage, found = self.store.usage, dict[bytes, Record]()
        keys = usage.candidates if usage is not None else []
        chance = self.keyspace.rng.random
        for _ in range(8 * count + 16 if keys else 0):
            key = keys[int(chance() * len(keys))]
            record = self._candidate(key)
            if record is not None:
                found[key] = record
                if len(found) == count:
                    return found
        return found or self._walk(keys)

    def _walk(self, keys: list[bytes]) -> dict[bytes, Record]:
        for _ in range(min(_WALKED, len(keys))):
            self._walk_at = (self._walk_at + 1) % len(keys)
            key = keys[self._walk_at]
            record = self._candidate(key)
            if record is not None:
                return {key: record}
        return {}

    def _candidate(self, key: bytes) -> Record | None:
        """Return the record of a key if this node may evict it now."""
        store = self.store
        if not self.table.of_key(key).is_ready:
            return None
        record = store.get(store.slot_of(key), key)
        is_kept = self.policy.startswith("volatile") and not record[EXPIRES]
        return None if is_kept or not is_live(record, self.turn.now_ms) else record


_EVERY_S = 1.0


@define(eq=False)
class RemoteReads:
    """Sends reads to the keys' primaries, and receives those of other nodes."""

    keyspace: StoreKeyspace
    turn: Turn
    table: RouteTable
    broadcasts: Broadcasts
    _next_s: float = 0.0

    def __attrs_post_init__(self) -> None:
        self.broadcasts.listen(KeysRead, self._heard)

    def tick(self) -> None:
        """Send the keys that were read here to their primaries, once a second."""
        accesses = self.keyspace.accesses
        if accesses is None or self.turn.mono_s < self._next_s:
            return
        self._next_s = self.turn.mono_s + _EVERY_S
        keys, accesses.read = accesses.read, set()
        by_peer: dict[Peer, list[bytes]] = {}
        for key in keys:
            primary = self.table.of_key(key).primary
            if primary is not None and primary.is_open:
                by_peer.setdefault(primary, []).append(key)
        for peer, its_keys in by_peer.items():
            self.broadcasts.send(peer, KeysRead(its_keys))

    def _heard(self, read: KeysRead) -> int:
        store, accesses = self.keyspace.store, self.keyspace.accesses
        if accesses is None:
            return 1
        for key in read.keys:
            record = store.get(store.slot_of(key), key)
            if is_live(record, self.turn.now_ms):
                accesses.use(key, record)
        return 1
