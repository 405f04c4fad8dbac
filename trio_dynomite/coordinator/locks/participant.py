"""The participant: what the primary of some keys does for the transaction coordinator.

It locks the keys, merges the committed effects, and takes the keys back. Each is answered when a majority has
it, and can be repeated. A lock holds the transaction coordinator's **fencing token**, which grows with each
of its calls and from one transaction coordinator to the next. So a call that comes late ends no newer lock.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import zip_longest
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.coordinator.locks.group_copies import look_up
from trio_dynomite.coordinator.locks.groups import (
    Purpose,
    is_divided,
    is_group,
    keys_of,
    keys_of_all,
    on_single_keys,
    purpose_of,
)
from trio_dynomite.coordinator.locks.messages import bodies_of, effects_of, may_write
from trio_dynomite.coordinator.locks.trails import Trails
from trio_dynomite.coordinator.requests.internal_commands import PROBE
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import mixed
from trio_dynomite.data.effect import OFFER, RECORD, pack_record
from trio_dynomite.data.excerpts import OUTLINE, Extent, excerpt_of
from trio_dynomite.data.record import ABSENT, COUNTS, EXPIRES, STAMP, VALUE, digest, written
from trio_dynomite.data.sizes import is_divisible
from trio_dynomite.data.stamp import NODE_BITS, pack
from trio_dynomite.protocol.calls import Applied, Apply, Copy, LockedKeys, LockKeys, UnlockKeys
from trio_dynomite.protocol.frames import encode_body
from trio_dynomite.storage.expiry import expire_before_lock

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.coordinator.limits.full_disk import FullDisk
    from trio_dynomite.coordinator.locks.messages import Post
    from trio_dynomite.coordinator.locks.recalls import Recalls
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_ANSWER_BYTES = 8 << 20
"""With so many bytes of copies, a call locks no further keys. They are asked for again."""


@define(eq=False)
class Participant:
    """Answers the transaction coordinator's calls on one node."""

    post: Post
    recalls: Recalls
    disk: FullDisk
    is_elsewhere: Callable[[bytes], bool] | None = None
    """Whether the cluster map gives a key a home in another datacenter; None: it gives none."""
    trails: Trails = field(init=False)
    _flushes: Counter[ReplicaSet] = field(factory=Counter)
    """For each replica set, the flushes that wait for its keys. It locks none meanwhile."""

    def __attrs_post_init__(self) -> None:
        self.trails, executor = Trails(self.post.roster), self.post.executor
        executor.followed, executor.on_followed = self.trails.of_key, self.trails.add
        self.post.listen(LockKeys, self._lock_keys)
        self.post.listen(Apply, self._apply)
        self.post.listen(UnlockKeys, self._take_back)

    def _replica_set(
        self, call: LockKeys | Apply | UnlockKeys, answer: Reply, again: Callable[[], None]
    ) -> ReplicaSet | None:
        """Return the replica set of a call that can be served now. Otherwise it is answered, or repeated when
        its records are in memory."""
        keys, ring = call.keys, self.post.table.ring
        replica_set, *others = self.post.by_replica_set(keys)
        needs_others = not isinstance(call, UnlockKeys) and any([is_divided(name, ring) for name in keys])
        if others or needs_others or not may_write(replica_set):
            answer(None)
            return None
        store, prefix = self.post.roster.store, self.recalls.prefix
        names = (name for name in _with_locks(keys, prefix) if not store.refusal([name]))
        return replica_set if store.when_readable(names, again) else None

    def _newer_fencing_token(self, call: LockKeys | UnlockKeys) -> bytes | None:
        """Return the fencing token of a lock that is newer than the call."""
        store, recalls = self.post.roster.store, self.recalls
        names = [recalls.prefix + key for key in call.keys if key in recalls.written_s]
        newest: bytes = max(
            [store.get(store.hidden.records[name][0], name)[VALUE] for name in names] or [b""]
        )
        return newest if newest > call.fencing_token else None

    def _write_lock(self, slot: int, key: bytes, fencing_token: bytes | None) -> None:
        """As a whole record, so that the index of hidden records sees it on every replica."""
        keyspace, name = self.post.roster.keyspace, self.recalls.prefix + key
        stamp = keyspace.clock.next()
        keyspace.store.put(slot, name, stamp, fencing_token, 0)
        keyspace.add_effect(
            RECORD, slot, name, stamp >> NODE_BITS, pack_record(written(stamp, fencing_token)), 0
        )

    def _lock_keys(self, call: LockKeys, answer: Reply) -> None:
        replica_set = self._replica_set(call, answer, partial(self._lock_keys, call, answer))
        if replica_set is None:
            return
        keyspace, store = self.post.roster.keyspace, self.post.roster.store
        if (
            (newer := self._newer_fencing_token(call))
            or self._flushes[replica_set]
            or store.health.failure is not None
        ):
            answer(newer)
            return
        keys = keys_of_all(call.keys)
        if store.refusal(keys):
            refusals = {name: why for name in call.keys if (why := store.refusal(keys_of(name)))}
            answer(LockedKeys(b"", False, [], refusals))
            return
        if others := self._other_locks(call.keys, keys):
            self.recalls.recall_some(others)
            answer(None)
            return
        locked = LockedKeys(b"", self.disk.makes_no_room(), [])

        def change() -> None:
            keyspace.evict_lost(keys)
            inherited_until = (
                replica_set.succession.ready_clock if self._may_get_late_writes(replica_set) else -1
            )
            size = 0
            for name, kept, extent in zip_longest(call.keys, call.digests, call.extents):
                if size > _ANSWER_BYTES and call.extents:
                    break
                slot = store.slot_of(name)
                if is_group(name):
                    locked.copies.append(self._copy_of_group(name))
                else:
                    expire_before_lock(store, name, keyspace.now_ms)
                    locked.copies.append(self._copy(slot, name, kept, inherited_until, extent))
                if not is_group(name) or purpose_of(name) is not Purpose.REPLACE:
                    self._offer(keys_of(name))
                self._write_lock(slot, name, call.fencing_token)
                size += len(locked.copies[-1].record or b"")
            locked.stamp = pack(keyspace.clock.last)

        # Clients' caches drop the keys now, as on the other replicas: the effects come after the replies.
        self.recalls.forwarder.on_read_elsewhere(PROBE, [b"", *keys])
        self.post.write(
            replica_set, change, lambda failure: answer(None if failure else locked), for_all=True
        )

    def _offer(self, keys: list[bytes]) -> None:
        """A replica acknowledges an offer when it has this version: the transaction coordinator reads no
        other."""
        keyspace, store = self.post.roster.keyspace, self.post.roster.store
        clock = keyspace.clock.last >> NODE_BITS
        for key in keys:
            slot = store.slot_of(key)
            keyspace.add_effect(OFFER, slot, key, clock, mixed(store.digest_here(slot, key)), 0)

    def _other_locks(self, names: list[bytes], keys: list[bytes]) -> list[bytes]:
        """Return the locks that have some of these keys, and none of these names."""
        locks, asked = self.recalls.locks, set(names)
        return [*{name: None for key in keys for name in locks.get(key, ()) if name not in asked}]

    def _copy_of_group(self, name: bytes) -> Copy:
        found = look_up(self.post.roster.keyspace, name)
        return Copy(found, b"", b"", is_inherited=False, is_awaited=False)

    def _copy(self, slot: int, key: bytes, kept: int, inherited_until: int, extent: Extent | None) -> Copy:
        """Describe a key for the transaction coordinator, which has the version with the digest `kept`.

        `inherited_until`: a late write of an earlier primary may replace a value that is no newer."""
        store, keyspace = self.post.roster.store, self.post.roster.keyspace
        record = store.records[slot].get(key, ABSENT)
        if record[VALUE] is None and 0 < record[EXPIRES] <= keyspace.now_ms:
            kept = 0  # expiry changes no digest, and a copy with the value would report it again
        now, trail = mixed(digest(record)), self.trails.end(key)
        changes = trail.bodies if trail is not None and trail.digest == kept != now else []
        is_kept = kept != 0 and (kept == now or bool(changes))
        is_inherited = record[VALUE] is not None and record[STAMP] >> NODE_BITS <= inherited_until
        packed = left_out = None
        if extent is not None and not is_kept:
            # Rule 8 needs the whole of a value that gets a patch. A small one serves any later request.
            is_patched = is_inherited and not isinstance(record[COUNTS], Cells)
            if extent == OUTLINE or (is_divisible(key, record) and not is_patched):
                packed, left_out = excerpt_of(record, extent, keyspace.now_ms) or (None, None)
        return Copy(
            None if is_kept else b"" if record is ABSENT else encode_body(packed or pack_record(record)),
            pack(store.flush_stamps[slot]),
            pack(store.horizons[slot]),
            is_inherited=is_inherited,
            is_awaited=key in store.watched.awaited,
            changes=changes,
            digest=now if changes else 0,
            uses=None if keyspace.accesses is None else (keyspace.frequency(key), keyspace.idle_s(key)),
            may_lack_horizons=store.may_lack_horizons,
            left_out=left_out,
        )

    def _may_get_late_writes(self, replica_set: ReplicaSet) -> bool:
        """Whether an unread replica may have writes of an earlier primary that a lock does not supersede."""
        unread = [peer.node.id for peer in replica_set.copies if not peer.agrees(replica_set.number)]
        are_superseded = replica_set.has_quorum_frames and all(map(self.post.roster.are_in_order, unread))
        return not replica_set.is_stable or (bool(unread) and not are_superseded)

    def _apply(self, call: Apply, answer: Reply) -> None:
        replica_set = self._replica_set(call, answer, partial(self._apply, call, answer))
        if replica_set is None:
            return
        replica, locks = self.post.roster.replica, self.recalls.written_s
        if replica.store.health.has_unstored:  # the commit log must keep the effects: a crash would lose them
            answer(None)
            return
        applied = Applied([], [key for key in call.keys if key not in locks], self.disk.makes_no_room())
        batches = []
        for body in self._to_merge(call):
            origin, effects = replica.store.read_effects(memoryview(body))
            applied.gaps += replica.merge_effects(origin, effects)
            batches.append(Batch(effects, origin=origin))
        if batches:
            self.post.pass_on(replica_set, batches, lambda failure: answer(None if failure else applied))
        else:
            answer(applied)

    def _to_merge(self, call: Apply) -> list[bytes]:
        """Return the effects on single keys. Leave out the keys whose home has left: they were merged before
        a move, or a takeover has superseded them."""
        is_elsewhere = self.is_elsewhere
        if is_elsewhere is None and not any(map(is_group, call.keys)):
            return call.bodies
        effects = on_single_keys(effects_of(call.bodies))
        return bodies_of([one for one in effects if is_elsewhere is None or not is_elsewhere(one[1][2])])

    def _take_back(self, call: UnlockKeys, answer: Reply) -> None:
        replica_set = self._replica_set(call, answer, partial(self._take_back, call, answer))
        if replica_set is None:
            return
        if newer := self._newer_fencing_token(call):
            answer(newer)
            return

        def change() -> None:
            for key in call.keys:  # also without a lock here: another replica may have one
                self._write_lock(self.post.roster.store.slot_of(key), key, None)

        self.post.write(replica_set, change, lambda failure: answer(None if failure else True), for_all=True)
        for key in call.kept:
            self.trails.begin(key)
        self.recalls.wake(replica_set)

    def when_back(self, replica_set: ReplicaSet, slots: range, then: Callable[[], None]) -> bool:
        """Whether no key of a replica set is locked in these slots, so that they can be flushed. If not, they
        are recalled, and `then` is called to try again."""
        of_key = self.post.table.of_key
        keys = [key for key in self.recalls.between(slots[0], slots[-1]) if of_key(key) is replica_set]

        def recalled() -> None:
            self._flushes -= Counter([replica_set])
            then()

        if keys:
            self._flushes[replica_set] += 1
            self.recalls.recall_many(keys, recalled, recalled)
        return not keys


def _with_locks(keys: Sequence[bytes], prefix: bytes) -> Iterator[bytes]:
    """Yield the names of the records and the locks of some keys, or groups."""
    yield from keys_of_all(keys)
    for key in keys:
        yield prefix + key
