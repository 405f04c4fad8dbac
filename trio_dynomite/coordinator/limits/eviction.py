"""Evict keys when they take more than `maxmemory`, by the policy that is set.

An eviction is a delete by the key's primary, with a timestamp, replicated to all replicas. So replicas stay
equal, and no other replica brings the key back. Each node evicts only keys that it is primary for, and only
its share of the excess, since other primaries evict the rest.

They may not be full, for example while a cluster grows. An `allkeys` policy then exceeds the limit, and never
refuses a write. A `volatile` policy must refuse when only keys without an expiry time are left. To get there,
a node that has used up its own victims and its slack asks the other primaries (`remote_evictions.py`).

`storage/usage.py` chooses the victims, and `garbage.py` removes their tombstones. Before its own writes, the
native core evicts in the same way (`native/eviction.pyx`).

Indexes of search count, too. They shrink only some turns after their documents are evicted, so keys free just
their own part of an excess. Where keys have no limit, as on a disk, indexes have `index_limit` to themselves.

Primaries must know which keys are read on other nodes. Once a second, each node sends them the keys that it
has read (`RemoteReads`). This is advice and may be lost.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.requests.internal_commands import TRANSACTION, needs_memory
from trio_dynomite.data.databases import is_never_evicted
from trio_dynomite.data.record import is_live
from trio_dynomite.data.sizes import weight
from trio_dynomite.protocol.calls import KeysRead
from trio_dynomite.protocol.replies import error
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.expiry import expire
from trio_dynomite.storage.memory import NativeStore
from trio_dynomite.storage.scale import Scale
from trio_dynomite.storage.usage import NO_EVICTION, SLACK, HotKeys

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Broadcasts
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.execute import Executor
    from trio_dynomite.coordinator.limits.garbage import EarlyCollection
    from trio_dynomite.coordinator.limits.remote_evictions import RemoteEvictions
    from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn


OOM = "OOM command not allowed when used memory > 'maxmemory'."
_REFUSED = error(OOM)
_ABORTED = error(f"EXECABORT Transaction discarded because of: {OOM}")
_BEFORE_A_WRITE, _BYTES_A_KEY = 20, 32
"""Most keys that are evicted before one write, and the bytes of the request for each further one."""
_IN_A_TURN = 200
_COUNTED_IN_A_TURN = 2000
_DRAWS_MAX = 256
_FAIR = 0.9
"""A primary with less than 90 % of its share of the keys lets the others evict, for up to `SLACK`."""
_SLACK_EVERY_S = 0.25


def refusal_when_full(spec: CommandSpec, args: list[bytes]) -> bytes | None:
    """Return the error for a write that needs memory."""
    if not needs_memory(spec, args):
        return None
    return _ABORTED if spec is TRANSACTION else _REFUSED


@define(eq=False)
class Eviction:
    """Keeps the keys of one node below `maxmemory`."""

    keyspace: StoreKeyspace
    turn: Turn
    table: RoutingTable
    executor: Executor
    broadcasts: Broadcasts
    garbage: EarlyCollection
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
    share: float = 1.0
    """The part of its keys that this node is primary for, as of the last tick."""
    participants_are_full: bool | None = None
    """Set while the transaction coordinator runs a request, whose keys take the memory of other nodes."""
    was_full: bool = False
    """A write has found no room under the present settings. `FullMemory` clears it."""
    index_bytes: int = 0
    """What the indexes of search take."""
    index_limit: int = 0
    """Bytes for the indexes alone, which count without `limit`; 0: no limit."""
    look_at_indexes: Callable[[], None] = field(init=False)
    """Calls `count_indexes`."""
    remote_reads: RemoteReads = field(init=False)
    remote_evictions: RemoteEvictions = field(init=False)
    written: WrittenKeys = field(init=False)
    _scale: Scale = field(factory=Scale)
    _to_free: int = 0
    """Bytes that this node still has to free."""
    _slack_s: float = 0.0
    _slack: int = 0
    _staying_bytes: int = 0
    """The part of `index_bytes` that belongs to unchanged keys."""
    _has_full_indexes: bool = False
    _stuck_at: int = -1
    """The number of evicted keys when the last write in Python found no further one."""
    _counted: int | None = None
    """The next slot whose existing keys are to be counted."""

    def __attrs_post_init__(self) -> None:
        self.remote_reads = RemoteReads(self.keyspace, self.turn, self.table, self.broadcasts)

    @property
    def store(self) -> Store:
        """The node's store."""
        return self.keyspace.store

    @property
    def used(self) -> int:
        """Bytes that this node's keys and indexes take, as far as they are counted."""
        usage = self.store.usage
        return self.index_bytes + (0 if usage is None else usage.used)

    @property
    def keys_bytes(self) -> int:
        """Bytes of memory that the keys take, also without a limit: here with indexes, or on their server."""
        store = self.store
        if isinstance(store, NativeStore):
            return self._scale.weigh(store) + self.index_bytes if store.usage is None else self.used
        return store.health.server_memory or store.cached_bytes

    @property
    def _excess(self) -> int:
        usage = self.store.usage
        return usage.used - usage.limit if usage is not None and usage.limit else 0

    @property
    def _ceiling(self) -> float:
        """The bytes up to which other primaries are trusted to evict by themselves."""
        return self.limit * (1 + SLACK * _FAIR)

    @property
    def is_full(self) -> bool:
        """Whether the last write found nothing to evict, above the limit, and this node is still primary."""
        if self.participants_are_full is not None:
            return self.participants_are_full
        return self._has_full_indexes or (
            self._stuck_at == self.evicted and self._excess > 0 and self.share > 0
        )

    @property
    def refuses_writes(self) -> bool:
        """Whether a write that needs memory would be refused, as far as that is known."""
        return 0 < self.limit < self.used and (self.policy == NO_EVICTION or self.is_full)

    @property
    def stops_builds(self) -> bool:
        """Whether an index that is being built must be given up, before the system kills the process.

        The slack lets a node that was full build its indexes again after a restart."""
        is_evictable = self.policy.startswith("allkeys") or (
            self.policy != NO_EVICTION and any(self.store.dated[:])
        )
        fixed = self.used if self.limit and not is_evictable else self.index_bytes
        return 0 < (self.limit or self.index_limit) * (1 + SLACK) < fixed

    def found_room(self) -> None:
        """Note that a write of the native core was not refused."""
        self._stuck_at = -1

    def configure(self, **changed: Any) -> None:
        """Change some of `limit`, `policy`, `samples`, `log_factor` and `decay_minutes`."""
        for name, value in changed.items():
            setattr(self, name, value)
        store, keyspace = self.store, self.keyspace
        limit = self.limit if store.evicts else 0
        tracks = self.policy.endswith(("lru", "lfu"))
        self.is_limited = limit > 0 or store.health.refusal is not None
        self._stuck_at, self.was_full, self._slack = -1, False, 0
        self.garbage.configure(limit, self.policy)
        if not store.evicts:
            self._track_hot_keys()
            return
        if not (limit or tracks):
            if store.usage is not None:
                store.usage.set_policy(NO_EVICTION)
            store.usage = keyspace.accesses = None
            return
        assert isinstance(store, NativeStore)
        is_new = store.usage is None or "policy" in changed
        store.usage = usage = store.usage or store.new_usage(keyspace.clock, keyspace.rng)
        usage.log_factor, usage.decay_minutes = self.log_factor, self.decay_minutes
        self._limit_keys()
        keyspace.accesses = usage if tracks else None
        self._look_at_replica_sets()
        if is_new:
            usage.set_policy(self.policy)
            self._count_again()

    def count_indexes(self, size: int, staying: int) -> None:
        """Take the size of the indexes. All but `staying` may belong to keys that are already gone."""
        self.index_bytes, self._staying_bytes = size, staying
        self._limit_keys()
        if (is_full := not self.limit and 0 < self.index_limit < size) != self._has_full_indexes:
            self._has_full_indexes = is_full
            why = f"its indexes take more than {self.index_limit:,} bytes (limits.max_memory)"
            self.store.health.shortage = why if is_full else None
            self.configure()

    def _limit_keys(self) -> None:
        """Give the keys the part of the limit that the indexes leave."""
        if (usage := self.store.usage) is not None:
            limit, staying = self.limit + self._slack, self._staying_bytes
            if self.policy == NO_EVICTION:
                left = limit - self.index_bytes
            else:
                left = max(limit - staying, limit * usage.used // max(1, usage.used + staying))
            usage.limit = self.limit and max(1, left)

    def _track_hot_keys(self) -> None:
        """Count uses for OBJECT FREQ and IDLETIME."""
        keyspace, listeners = self.keyspace, self.written.listeners
        tracks = self.policy.endswith(self.store.counted_policies)
        hot = keyspace.accesses
        if isinstance(hot, HotKeys) and not tracks:
            listeners.pop(hot.wrote, None)
        elif tracks:
            hot = hot if isinstance(hot, HotKeys) else HotKeys(keyspace.clock, keyspace.rng)
            hot.log_factor, hot.decay_minutes = self.log_factor, self.decay_minutes
            hot.set_policy(self.policy)
            listeners[hot.wrote] = None
            self.written.listen()
        self.store.watched.counts_uses = tracks
        keyspace.track(hot if tracks else None)

    def _count_again(self) -> None:
        is_counting, self._counted = self._counted is not None, 0
        if not is_counting:
            self._count()

    def _count(self) -> None:
        """Weigh the existing keys, some slots in each turn. New writes are weighed as they come."""
        store, slot, looked = self.store, self._counted or 0, 0
        usage, self._counted = store.usage, None
        while usage is not None and slot < SLOTS:
            if looked > _COUNTED_IN_A_TURN:
                self._counted = slot
                self.turn.soon(self._count)
                return
            if len(store.records[slot]):
                for key, record in store.scan(slot):
                    usage.count(slot, key, record)
                looked += len(store.records[slot])
            slot += 1

    def _look_at_replica_sets(self) -> None:
        """Follow the primaries."""
        usage = self.store.usage
        if usage is not None:
            held = [replica_set for replica_set in self.table.replica_sets if replica_set.is_replica]
            self.share = sum([replica_set.is_ready for replica_set in held]) / max(1, len(held))
            usage.draws = min(round(self.samples / (self.share or 1)), _DRAWS_MAX)

    def _allow_slack(self) -> None:
        """Raise this node's limit a little while it is primary for too few keys.

        Primaries evict when they write. Nothing else would stop one from losing all its keys to the others,
        for example if it counts them a little larger."""
        usage, store, ring = self.store.usage, self.store, self.table.ring
        if usage is None or not usage.limit or self.turn.mono_s < self._slack_s:
            return
        self._slack_s, self._slack = self.turn.mono_s + _SLACK_EVERY_S, 0
        if self.policy == NO_EVICTION or self.used < _FAIR * self.limit or self.share in (0, 1):
            return
        keys, slots, slot_of = [0, 0], [0, 0], ring.partitioner.slot_of_position
        for part in ring.ranges:
            replica_set, first = self.table.of_position(part.first), slot_of(part.first)
            last = slot_of(part.last)
            if replica_set.is_replica:
                keys[replica_set.is_ready] += store.key_count(first, last)
                slots[replica_set.is_ready] += last + 1 - first
        fairness = keys[True] * sum(slots) / max(1, slots[True] * sum(keys))
        self._slack = int(self.limit * SLACK * max(0.0, _FAIR - fairness))

    # When

    @property
    def is_due(self) -> bool:
        """Whether keys must be evicted."""
        return self._excess > 0 and self.policy != NO_EVICTION

    def tick(self) -> None:
        """Start to free this node's share of the excess, and the memory of tombstones."""
        self._look_at_replica_sets()
        self._allow_slack()
        self.look_at_indexes()
        self._limit_keys()
        self.remote_reads.tick()
        self.garbage.tick()
        if self.is_due and self._to_free <= 0:
            self._to_free = self._goal()
            self._slice()

    def _slice(self) -> None:
        freed = self._free(self._to_free, _IN_A_TURN)
        self._to_free = self._to_free - freed if freed > 0 and self._excess > 0 else 0
        if self._to_free > 0:
            self.turn.soon(self._slice)
        elif freed <= 0 and self.used > self._ceiling:
            self._ask_primaries()

    def refusal(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        """Make room for a write. Return an error if it needs memory and nothing can be evicted."""
        self._stuck_at = -1
        if self._excess <= 0:
            return None
        if self._free(self._goal(), _BEFORE_A_WRITE + sum(map(len, args)) // _BYTES_A_KEY) > 0:
            return None
        if self._counted is not None and self.policy != NO_EVICTION:
            return None  # there may be victims among the keys that are not counted yet
        self._look_at_replica_sets()
        if self._expects_room or self._ask_primaries():
            return None
        self._stuck_at, self.was_full = self.evicted, True
        return refusal_when_full(spec, args)

    @property
    def _expects_room(self) -> bool:
        """Whether there are victims that other primaries evict, or that are unlocked.

        These may be too few, or their primaries may not be full, so only the slack is taken on trust."""
        takes_any = self.policy.startswith("allkeys")
        if takes_any and self.share < 1:
            return True
        if self.policy == NO_EVICTION or self.used > self._ceiling:
            return False
        return bool(self.share < 1 or self.store.hidden.records) and (takes_any or any(self.store.dated[:]))

    def _ask_primaries(self) -> bool:
        """Ask other primaries to evict this node's excess, or a part of it. Return whether to expect room."""
        usage, store, pending = self.store.usage, self.store, self.remote_evictions.pending
        if usage is None or not usage.limit or not self.policy.startswith("volatile"):
            return False
        left = usage.used - sum(pending.values())
        room = usage.limit * self.limit // (self.limit + self._slack)  # of the keys alone, without the slack
        while left > room and len(pending) < _IN_A_TURN:
            key = usage.victim(self._may_ask_for)
            if key is None:
                return False
            size = weight(key, store.get(store.slot_of(key), key))
            self.remote_evictions.ask(key, size, self._evicted_elsewhere, only_volatile=True)
            left -= size
        return True

    def _may_ask_for(self, key: bytes) -> bool:
        replica_set = self.table.of_key(key)
        if replica_set.is_ready or not (replica_set.is_replica or replica_set.is_learned):
            return False
        if key in self.remote_evictions.pending or is_never_evicted(key):
            return False
        return is_live(self.store.get(self.store.slot_of(key), key), self.keyspace.now_ms)

    def _evicted_elsewhere(self) -> None:
        """Go on down to the limit. Above it, this node would evict each of its own keys at once."""
        self.evicted += 1
        if not self.remote_evictions.pending:
            self._ask_primaries()

    def _goal(self) -> int:
        """Return how many bytes this node should free: the part of the excess that it is primary for."""
        return max(1, int(self._excess * self.share))

    def _free(self, goal: int, most: int) -> int:
        """Evict up to `most` keys, until `goal` bytes are free. Return the bytes freed."""
        usage = self.store.usage
        if usage is None or self.policy == NO_EVICTION:
            return 0
        before = usage.used
        for _ in range(most):
            if usage.used <= usage.limit or before - usage.used >= goal:
                break
            victim = usage.victim(self.may_evict)
            if victim is not None:
                self.evict(victim)
            elif not self.store.expires_actively or not expire(self.store, self.keyspace.now_ms, most):
                break
        return before - usage.used

    def is_held(self, key: bytes) -> bool:
        """Whether a key is locked, or commands wait for it. A trail may miss an eviction."""
        return self.store.watched.locked.get(key, 0) > (key in self.executor.followed)

    def may_evict(self, key: bytes) -> bool:
        """Whether this node may evict a key now."""
        store = self.store
        if not self.table.of_key(key).is_ready or self.is_held(key) or is_never_evicted(key):
            return False
        return is_live(store.get(store.slot_of(key), key), self.keyspace.now_ms)

    def evict(self, key: bytes) -> None:
        """Delete a key on all replicas."""
        keyspace = self.keyspace
        replica_set = self.table.of_key(key)
        self.executor.collect(replica_set, replica_set.batch)
        keyspace.delete(key)
        self.evicted += 1
        if keyspace.wants_events:
            keyspace.event("evicted", key)


_EVERY_S = 1.0
_READS_MAX = 20_000
"""Reads that are looked at in that time."""


@define(eq=False)
class RemoteReads:
    """Sends reads to the keys' primaries, and receives those of other nodes."""

    keyspace: StoreKeyspace
    turn: Turn
    table: RoutingTable
    broadcasts: Broadcasts
    on_heard: Callable[[list[bytes]], None] = lambda keys: None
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
        is_secondary = any([one.is_replica and not one.is_primary for one in self.table.replica_sets])
        accesses.reads_left = _READS_MAX if is_secondary else 0
        self.send(keys)

    def send(self, keys: Iterable[bytes]) -> None:
        """Tell other primaries that these keys were used."""
        by_peer: dict[Peer, list[bytes]] = {}
        for key in keys:
            primary = self.table.of_key(key).primary
            if primary is not None and primary.is_open:
                by_peer.setdefault(primary, []).append(key)
        for peer, its_keys in by_peer.items():
            self.broadcasts.send(peer, KeysRead(its_keys))

    def _heard(self, read: KeysRead) -> int:
        store, accesses = self.keyspace.store, self.keyspace.accesses
        self.on_heard(read.keys)
        if accesses is None:
            return 1
        for key in read.keys:
            accesses.use(store.slot_of(key), key)
        return 1
