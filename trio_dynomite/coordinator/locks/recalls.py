"""Keep commands away from locked keys: they wait at the participant, which recalls the keys.

So the transaction coordinator runs nothing but requests on several primaries, and all other commands need not
know of it. Waiting commands run in the turn in which the keys come back, in their order, before the next lock
can begin. Another replica cannot count on such a moment, and passes its reads to the primary.

Flushes recall the keys of their range, and SCAN and DBSIZE the changed ones. Eviction leaves locked keys
alone, and so does expiry until they are locked again.
"""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.link import NO_LANE
from trio_dynomite.coordinator.forwarding.group import Group
from trio_dynomite.coordinator.locks.groups import Purpose, is_divided, is_group, keys_of, purpose_of
from trio_dynomite.coordinator.locks.messages import WINDOW
from trio_dynomite.coordinator.requests.internal_commands import (
    ANY_LOCK,
    BLOCKED_BY_LOCK,
    LARGE_WRITE,
    WITH_DIGEST,
)
from trio_dynomite.coordinator.requests.request import options_of
from trio_dynomite.data.databases import hidden_prefix, slots_of_lock
from trio_dynomite.protocol.calls import Recall
from trio_dynomite.storage.watched import Watched, count_down, count_up

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.forwarding.forward import Forward, Forwarder
    from trio_dynomite.coordinator.locks.messages import Post
    from trio_dynomite.coordinator.requests.lanes import Lane
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_STRAY_S = 3.0
"""A lock that was not written for this long may be one that the transaction coordinator does not know."""
_AHEAD = 500
"""The keys of this many requests behind a waiting one are recalled with its own."""


@define(eq=False)
class Wait:
    """Something that waits for keys of one replica set."""

    keys: list[bytes]
    then: Callable[[], None]
    since_s: float
    lane: Lane | None
    """Has the requests behind it."""

    def needs(self) -> list[bytes]:
        """Return its keys, and those of the next requests. Else each would need a recall of its own."""
        behind = () if self.lane is None else islice(self.lane.waiting, _AHEAD)
        return self.keys + [key for one in behind if one.is_waiting for key in one.spec.keys(one.args)]


@define(eq=False)
class Recalls:
    """The locks that one node knows, and what waits for them."""

    post: Post
    forwarder: Forwarder
    locks: dict[bytes, tuple[bytes, ...]] = field(init=False)
    """For each locked key, the names of its locks: the key itself, or a group. All but one are outdated."""
    written_s: dict[bytes, float] = field(factory=dict)
    """For the name of each lock, when that was last written here."""
    prefix: bytes = field(init=False)
    """Precedes the name of a lock in that of its record."""
    _awaited: dict[bytes, int] = field(factory=dict)
    """For each key, how many waits have it."""
    _watched: Watched = field(init=False)
    _waits: dict[ReplicaSet, list[Wait]] = field(factory=dict)
    _recalling: set[ReplicaSet] = field(factory=set)
    _returned: dict[bytes, float] = field(factory=dict)
    """For keys whose locks have ended lately, when that was."""
    _strays: list[bytes] = field(factory=list)
    """The names of old locks, of which the next ticks remind the transaction coordinator."""
    _is_reminding: bool = False
    _is_waking: bool = False
    _next_s: float = 0.0

    def __attrs_post_init__(self) -> None:
        store = self.post.roster.store
        self.prefix, self._watched = hidden_prefix(self.post.roster.node.datacenter), store.watched
        self.locks = store.hidden.locks = {}
        store.hidden.on_change = self._changed
        for name in store.hidden.records:
            self._changed(name, True)

    def _changed(self, record: bytes, has_value: bool) -> None:
        if not record.startswith(self.prefix) or record == self.post.commit_log:
            return
        name, roster = record.removeprefix(self.prefix), self.post.roster
        keys = keys_of(name)
        if not has_value:
            del self.written_s[name]
            self._uncover(name, keys)
            return
        self.written_s[name] = roster.turn.mono_s
        self._cover(name, keys)
        if is_group(name) and roster.store.written is not None:
            roster.store.written.extend(keys)  # for clients' caches, as the offer beside a single lock does
        if is_divided(name, self.post.table.ring):
            roster.turn.soon(self.follow_ring)

    def _covers(self, name: bytes, keys: list[bytes]) -> bool:
        """Whether a lock counts for its keys. That of a divided group has left them to their own."""
        return name in self.locks.get(keys[0], ())

    def _cover(self, name: bytes, keys: list[bytes]) -> None:
        if not self._covers(name, keys):
            for key in keys:
                self.locks[key] = (*self.locks.get(key, ()), name)
            self._watched.mark(keys)

    def _uncover(self, name: bytes, keys: list[bytes]) -> None:
        if not self._covers(name, keys):
            return
        for key in keys:
            if len(names := self.locks.pop(key)) > 1:
                self.locks[key] = tuple([other for other in names if other != name])
        self._watched.unmark(keys)
        if not self.post.table.of_key(name).is_ready:
            self._returned.update(dict.fromkeys(keys, self.post.roster.turn.mono_s))

    def follow_ring(self) -> None:
        """Give the keys of divided groups locks of their own. All replicas make the same records."""
        store, table = self.post.roster.store, self.post.table
        for name in list(filter(is_group, self.written_s)):
            keys = keys_of(name)
            if not is_divided(name, table.ring):
                self._cover(name, keys)
            elif self._covers(name, keys):
                group, *singles = [self.prefix + one for one in (name, *keys)]
                if not store.when_readable([group, *singles], self.follow_ring):
                    continue
                lock = store.get(store.slot_of(group), group)
                for single in singles:
                    store.merge(store.slot_of(single), single, lock)
                self._uncover(name, keys)

    def locked_among(self, peer: Peer, questions: Sequence[bytes | list[bytes]]) -> list[int]:
        """Return the places of the questions whose digests must not confirm what `peer` has read.

        The end of a lock can overtake its effects on the way to a replica. So for as long as a read can take,
        only a primary, which has them in order, gets digests of such a key. For other datacenters, replies to
        quorum writes wait for their effects instead."""
        if not (self.locks or self._returned) or self.post.roster.is_far(peer):
            return []
        locks, returned, of_key = self.locks, self._returned, self.post.table.of_key
        return [
            at
            for at, asked in enumerate(questions)
            for key in ((asked,) if isinstance(asked, bytes) else asked)
            if key in locks or (key in returned and of_key(key).primary is not peer)
        ]

    # Commands

    def holds(self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
        """Whether a command that would run here now must wait. If so, its reply comes later."""
        keys = spec.all_keys(self.post.roster.keyspace, args)
        if self.are_free(keys):
            return False
        of_key = self.post.table.of_key
        # The others are copies (`multi_key/gather.py`).
        keys = [key for key in keys if of_key(key) is replica_set]
        if self.are_free(keys):
            return False
        request = self.forwarder.hold(replica_set, spec, args, caller, goes_first=replica_set.is_ready)
        if spec is WITH_DIGEST and self._is_blocked(args[1], keys):
            self.post.roster.turn.soon(partial(request.done, BLOCKED_BY_LOCK))
        elif not replica_set.is_ready:
            self._ask_primary(replica_set, request)
        else:
            self._wait(replica_set, keys, request.resume, request.lane)
        return True

    def _is_blocked(self, stops_at: bytes, keys: list[bytes]) -> bool:
        """Whether the part of a double read does not wait for these keys, which are not free.

        If large reads sent each other to the transaction coordinator, that might never end."""
        if stops_at != LARGE_WRITE:
            return stops_at == ANY_LOCK
        names = {name for key in keys for name in self.locks.get(key, ())}
        return Purpose.REPLACE in map(purpose_of, filter(is_group, names))

    def read_again(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], keys: list[bytes], caller: Caller
    ) -> None:
        """Repeat a quorum read of `keys` that has met a lock, which this node may not know."""
        request = self.forwarder.hold(replica_set, spec, args, caller, goes_first=False)
        if replica_set.is_ready:
            self.recall(keys, request.resume)
        else:
            self._ask_primary(replica_set, request)

    def _ask_primary(self, replica_set: ReplicaSet, request: Forward) -> None:
        """Pass a read on. `request.replica_set` may be that of a previous ring."""
        forwarder, primary = self.forwarder, replica_set.primary

        def again(failure: object = None) -> None:
            forwarder.parking.call(request.resume)

        if primary is None or not primary.is_open:
            again()
            return
        forwarder.on_read_elsewhere(request.spec, request.args)
        group = Group(forwarder.groups, replica_set, primary, lambda replies: request.done(replies[0]), again)
        options = options_of(request)
        forwarder.groups.send_one(group, options, request.args, NO_LANE, request.deadline_s, writes=False)

    def are_free(self, keys: list[bytes]) -> bool:
        """Whether these keys are not locked, and no earlier command waits for them."""
        return self.locks.keys().isdisjoint(keys) and (
            self._is_waking or self._awaited.keys().isdisjoint(keys)
        )

    def when_free(self, keys: list[bytes], then: Callable[[], None]) -> bool:
        """Whether a command may run on these keys of one replica set. If not, `then` is called to retry."""
        if self.are_free(keys):
            return True
        replica_set = self.post.table.of_key(keys[0])
        if replica_set.is_ready:
            self._wait(replica_set, keys, then)
        else:
            self.forwarder.parking.call(then)
        return False

    def _wait(
        self, replica_set: ReplicaSet, keys: list[bytes], then: Callable[[], None], lane: Lane | None = None
    ) -> None:
        if replica_set not in self._waits:
            self.post.roster.turn.soon(lambda: self._recall_waited(replica_set))
        self._waits.setdefault(replica_set, []).append(Wait(keys, then, self.post.roster.turn.mono_s, lane))
        self._watched.mark(keys)
        count_up(self._awaited, keys)
        self.forwarder.counters.lock_waits += 1

    def wake(self, replica_set: ReplicaSet) -> None:
        """Run what waits on a replica set, if its keys are back. What has waited too long tries again."""
        waits, now_s = self._waits.get(replica_set), self.post.roster.turn.mono_s
        if not waits or self._is_waking:
            return
        earlier, behind = deque(waits), set[bytes]()
        waits.clear()
        self._is_waking = True
        try:
            for wait in earlier:
                is_locked = not (self.locks.keys().isdisjoint(wait.keys) and behind.isdisjoint(wait.keys))
                if (
                    is_locked
                    and replica_set.is_ready
                    and now_s - wait.since_s < self.post.deadlines.patience_s
                ):
                    waits.append(wait)
                    behind.update(wait.keys)
                else:
                    self._watched.unmark(wait.keys)
                    count_down(self._awaited, wait.keys)
                    self.forwarder.counters.lock_wait_s += now_s - wait.since_s
                    wait.then()
        finally:
            self._is_waking = False

    # Recalls

    def _recall_waited(self, replica_set: ReplicaSet) -> None:
        """Recall the keys of all waits together, so that all of them can run when the keys come back."""
        if replica_set in self._recalling:
            return
        self.wake(replica_set)
        if not self._waits.get(replica_set):
            self._waits.pop(replica_set, None)
            return

        def again() -> None:
            self._recalling.discard(replica_set)
            self._recall_waited(replica_set)

        self._recalling.add(replica_set)
        keys = [key for wait in self._waits[replica_set] for key in wait.needs()]
        of_key = self.post.table.of_key
        self.recall([key for key in keys if replica_set.is_retired or of_key(key) is replica_set], again)

    def recall(self, keys: Iterable[bytes], then: Callable[[], None]) -> None:
        """Have the transaction coordinator return keys, with all effects committed so far. `then` is called
        afterwards, or a moment after this has failed. The keys may be locked again by then."""
        names = {name: None for key in keys for name in self.locks.get(key, (key,))}
        self._call(Recall([*names]), then, then)

    def recall_many(
        self,
        names: list[bytes],
        served: Callable[[], None],
        failed: Callable[[], None],
        *,
        only_changed: bool = False,
    ) -> None:
        """Recall locks, a window at a time. `only_changed`: as in `Recall`."""
        size = 10 * WINDOW if only_changed else WINDOW  # most of them stay
        rest = partial(self.recall_many, names[size:], served, failed, only_changed=only_changed)
        self._call(Recall(names[:size], only_changed), rest if len(names) > size else served, failed)

    def recall_some(self, names: list[bytes]) -> None:
        """Recall one window of locks, for a request that asks again."""
        self.recall_many(names[:WINDOW], lambda: None, lambda: None)

    def _call(self, call: Recall, served: Callable[[], None], failed: Callable[[], None]) -> None:
        def answered(answer: Any) -> None:
            if answer is None:
                self.forwarder.parking.call(failed)
            else:
                served()

        self.post.call(self.post.table.of_key(self.post.commit_log), call, answered)

    def between(self, first: int, last: int) -> list[bytes]:
        """Return the names of the locks that may have keys in the slots `first` to `last`."""
        records, ring, names = self.post.roster.store.hidden.records, self.post.table.ring, []
        for name in self.written_s:
            slots = slots_of_lock(records[self.prefix + name][0], name)
            if first <= slots[-1] and slots[0] <= last and not is_divided(name, ring):
                names.append(name)
        return names

    @property
    def is_busy(self) -> bool:
        """Whether a tick may have work."""
        return bool(self._waits or self.locks)

    def tick(self) -> None:
        """Let go what has waited too long, and remind the transaction coordinator of its old locks."""
        for replica_set in list(self._waits):
            self.wake(replica_set)
        now_s, returned = self.post.roster.turn.mono_s, self._returned
        if now_s >= self._next_s:
            self._next_s = now_s + _STRAY_S / 5
            oldest_s = now_s - 2 * self.post.deadlines.patience_s
            self._returned = {key: since_s for key, since_s in returned.items() if since_s > oldest_s}
            if not self._strays:
                self._strays = [name for name, at_s in self.written_s.items() if now_s - at_s > _STRAY_S]
        if self._strays and not self._is_reminding:
            some, self._strays = self._strays[-WINDOW:], self._strays[:-WINDOW]
            of_key = self.post.table.of_key
            if strays := [name for name in some if name in self.written_s and of_key(name).is_ready]:
                self._is_reminding = True
                self.recall_many(strays, self._reminded, self._reminded, only_changed=True)

    def _reminded(self) -> None:
        self._is_reminding = False
