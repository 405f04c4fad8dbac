"""The ledger: the transaction coordinator's locks in one term, and the effects that participants lack.

A key has one call under way at most, and a call that fails is repeated with the next tick. If a commit fails,
or another node may have been primary of the commit log, the ledger is dropped with its copies. The next one
begins with what the commit log has.
"""

from collections.abc import Callable, Collection, Container, Iterable, Mapping
from functools import partial
from itertools import filterfalse
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.broadcast import Reply, gather
from trio_dynomite.coordinator.locks.copies import WHOLE_VALUES
from trio_dynomite.coordinator.locks.groups import is_divided, is_group, keys_of, on_single_keys
from trio_dynomite.coordinator.locks.messages import WINDOW, Effect, Outcome, bodies_of, effects_of, level_on
from trio_dynomite.coordinator.routing.term import Term
from trio_dynomite.data.excerpts import OUTLINE, Extent
from trio_dynomite.data.stamp import STAMP_BYTES, pack, unpack
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import Applied, Apply, LockedKeys, LockKeys, UnlockKeys
from trio_dynomite.protocol.replies import error
from trio_dynomite.storage.gate import AfterCommit

if TYPE_CHECKING:
    from trio_dynomite.coordinator.locks.commit_log import CommitLog
    from trio_dynomite.coordinator.locks.copies import Copies, Run
    from trio_dynomite.coordinator.locks.group_copies import GroupCopies
    from trio_dynomite.coordinator.locks.messages import Post
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_WAVE_S = 0.02
"""Effects and returns that nobody waits for are collected for this long."""
_IDLE_S = 0.1
"""A key that was not used for this long is returned."""
_RENEW_S = 2.0
"""A key that is used all the time is locked again after this long, which shows that its lock is in use."""
_FADING = 0.9
"""With each faster call, this share of a slow one still counts."""
_GROUPS_A_CALL = 16
"""They cost about as much as a window of single keys."""
_CROWDED_BYTES = 64 << 20
"""While it has more bytes of copies, only the oldest request gets further keys."""
_AHEAD = 32
"""An excerpt has up to so many more elements than are needed yet, one for each request since the lock."""


def _is_only_copy(replica_set: ReplicaSet) -> bool:
    """Whether a write waits for no other replica: there is one rack, or one of two goes on alone."""
    return not replica_set.others_needed or level_on(replica_set) is Level.DC_ONE


@define(eq=False)
class KeyLock:
    """A key that this node has locked, is to lock, or may not have unlocked yet."""

    used_s: float
    serves: float = 0
    """The number of the last request that may use the copy; 0: there is no valid copy."""
    asked: int = 0
    """The number of the last request when the copy was asked for."""
    since_s: float = 0.0
    runs: int = 0
    """How many requests have used it."""
    effects: list[Effect] = field(factory=list)
    """In order; the participant may lack them."""
    committed: int = 0
    """How many of them are committed."""
    is_busy: bool = False
    """Whether a call is under way, or has just failed."""
    is_awaited: bool = False
    """Whether blocked commands wait for the key, so that its effects must not."""
    is_full: bool = False
    """Whether the participant has no memory left."""
    refusal: bytes | None = None
    """The error, if the participant's storage can have no such key."""
    size: int = 0
    """The bytes of the copy that the participant has sent."""


@define(eq=False)
class Ledger:
    """The locks of one term."""

    post: Post
    commit_log: CommitLog
    copies: Copies
    groups: GroupCopies
    wake: Callable[[], None]
    """Has the transaction coordinator go on."""
    locks: dict[bytes, KeyLock] = field(factory=dict)
    is_open: bool = False
    """Whether a majority has the commit log as this term has found it."""
    call_s: float = 0.0
    """How long the slower of the recent calls that were served took."""
    reply_bytes: int = 0
    """Of the requests that have run, and wait for their commit."""
    size: int = 0
    """That of all its locks."""
    _term: Term = field(init=False)
    _has_failed: bool = False
    _epoch: bytes = field(init=False)
    """The first part of its fencing tokens."""
    _calls: int = 0
    _new: list[Effect] = field(factory=list)
    """The effects for the next commit."""
    _count: int = 0
    """The effects of all locks."""
    _commits: int = 0
    """Those under way."""
    _wanted: dict[bytes, Extent | None] = field(factory=dict)
    """Keys to lock, and how much of each is needed. None: the whole value."""
    _group_of: dict[bytes, bytes] = field(factory=dict)
    """For the keys in the groups that it has locked, the name of the group."""
    _urgent: dict[bytes, None] = field(factory=dict)
    """Keys whose effects wait for no wave."""
    _leaving: set[bytes] = field(factory=set)
    """Keys that a recall waits for."""
    _failed: list[bytes] = field(factory=list)
    _wave_s: float = 0.0
    _unseen: list[bytes] = field(factory=list)
    """The keys that the next waves look at."""
    _in_waves: int = 0
    """How many keys the calls of waves have under way."""
    _locked: int = 0
    """How many keys were asked for since the last wave."""

    def __attrs_post_init__(self) -> None:
        roster = self.post.roster
        self._term = Term(self.commit_log.replica_set, roster.own)
        self._epoch = pack(roster.keyspace.clock.next())
        for effect in self.commit_log.take_over(self._opened):
            lock = self._lock(name := effect[1][2])
            if is_group(name):
                self._note_group(name)
            lock.effects.append(effect)
            lock.committed, lock.used_s = len(lock.effects), -inf
            self._count += 1

    def _note_group(self, name: bytes) -> None:
        self._group_of.update(dict.fromkeys(keys_of(name), name))

    def _opened(self, failure: bytes) -> None:
        self.is_open, self._has_failed = not failure, bool(failure)
        if not failure:
            self.wake()

    @property
    def is_idle(self) -> bool:
        """Whether it has no locks, and `goes_on` would find nothing new."""
        return not (self.locks or self._has_failed) and self._term.is_current

    def goes_on(self) -> bool:
        """Whether its term lasts, and no write of the commit log has failed."""
        return not self._has_failed and self._term.goes_on()

    @property
    def _now_s(self) -> float:
        return self.post.roster.turn.mono_s

    def _lock(self, key: bytes) -> KeyLock:
        lock = self.locks.get(key)
        if lock is None:
            lock = self.locks[key] = KeyLock(self._now_s)
        return lock

    # Requests

    def expect(self, keys: Iterable[bytes], extents: Mapping[bytes, Extent]) -> None:
        """Lock the missing keys of a request whose turn comes later, and widen the excerpts of earlier ones.

        Otherwise, after a recall, each request of a long queue would need a round of its own."""
        for key in keys:
            if key in self._wanted or not ((lock := self._lock(key)).serves or lock.is_busy):
                self._add_wanted(key, extents.get(key))

    def lacking(
        self, keys: Iterable[bytes], number: int, extents: Mapping[bytes, Extent] = WHOLE_VALUES
    ) -> list[bytes]:
        """Return those of some keys that the request with this number may not use yet."""
        locks, overdue, excerpts = self.locks, self.copies.overdue, self.copies.excerpts
        return [
            key
            for key in keys
            if key not in locks
            or locks[key].serves < number
            or (key in excerpts and not (key in extents and excerpts[key].covers(extents[key])))
            or (key in overdue and locks[key].asked < number)
        ]

    def want(self, keys: Iterable[bytes], extents: Mapping[bytes, Extent]) -> None:
        """Lock keys that a request lacks."""
        locks = self.locks
        for key in keys:
            if not (lock := locks.get(key) or self._lock(key)).is_busy or lock.effects:
                self._add_wanted(key, extents.get(key))

    def _add_wanted(self, key: bytes, extent: Extent | None) -> None:
        if key not in self._wanted or extent is None:
            self._wanted[key] = extent
        elif (before := self._wanted[key]) is not None and extent.number:
            self._wanted[key] = before.plus(extent)

    def changed(self, keys: Iterable[bytes]) -> list[bytes]:
        """Return those of some locked keys that have effects. The others are returned when they are idle."""
        return [key for key in keys if self._lock(self._group_of.get(key, key)).effects]

    def refusal(self, keys: Iterable[bytes]) -> bytes | None:
        """Return the error for a key that cannot exist."""
        return next(filter(None, [self._lock(key).refusal for key in keys]), None)

    def is_full(self, keys: Iterable[bytes]) -> bool:
        """Whether a participant of these keys has no memory left."""
        return any([self.locks[key].is_full for key in keys])

    def exceed(self, keys: Iterable[bytes], most: int) -> bool:
        """Whether the copies of these keys have more than `most` bytes."""
        return self.size > most and sum([self.locks[key].size for key in self.locks.keys() & keys]) > most

    def add(self, run: Run) -> None:
        """Note what a request has done, for the next commit."""
        now_s, origin = self._now_s, self.post.roster.node.id
        for key in run.keys:
            lock = self.locks[key]
            lock.used_s, lock.runs = now_s, lock.runs + 1
        self._note([(origin, effect) for effect in run.effects])

    def _note(self, effects: list[Effect]) -> None:
        for effect in effects:
            self.locks[effect[1][2]].effects.append(effect)
        self._new += effects
        self._count += len(effects)

    @property
    def has_news(self) -> bool:
        """Whether there are effects to commit."""
        return bool(self._new)

    def commit(self, then: Outcome) -> None:
        """Write the new effects to the commit log, even if there are none: a majority confirms this term."""
        new, self._new = self._new, []

        def needed() -> list[Effect]:
            return [effect for lock in self.locks.values() for effect in lock.effects]

        def written(failure: bytes) -> None:
            self._commits -= 1
            if failure:
                self._has_failed = True
            elif new and _is_only_copy(self.commit_log.replica_set):
                self._when_tried(partial(self._committed, new))
            else:
                self._committed(new)
            then(failure)

        self._commits += 1
        self.commit_log.commit(new, self._count, needed, written)

    def _when_tried(self, then: Callable[[], None]) -> None:
        """Call `then` when `has_unstored` shows whether storage has taken the writes so far."""
        soon, gate = self.post.roster.turn.soon, self.post.roster.store.gate
        if gate is None:
            soon(then)
        else:
            soon(lambda: AfterCommit(gate.made, then).release(gate))

    def _committed(self, effects: list[Effect]) -> None:
        if self._has_failed:
            return
        for _, effect in effects:
            lock = self.locks[key := effect[2]]
            lock.committed += 1
            if lock.is_awaited:
                self._urgent[key] = None
        if self._urgent or self._now_s >= self._wave_s:
            self.wake()

    def give_back(self, keys: Collection[bytes], answer: Reply) -> bool:
        """Return recalled keys, and answer when their participants have them. False: they must wait for their
        effects, and no request may use them meanwhile."""
        if groups := self.groups_with(keys):
            self._return_groups(groups)
            return False
        locks = [self._lock(key) for key in keys]
        for lock in locks:
            lock.serves = 0
        if any([lock.is_busy or lock.effects for lock in locks]):
            self._leaving.update(keys)
            self._urgent.update(dict.fromkeys(keys))
            return False
        asks = [partial(self._give_back, *group) for group in self.post.by_replica_set(keys).items()]
        gather(asks, lambda answers: answer(answers.count(True) == len(asks) or None))
        return True

    def groups_with(self, keys: Iterable[bytes]) -> list[bytes]:
        """Return the groups that keep these keys from being locked or unlocked by another name."""
        return [*{self._group_of[key]: None for key in keys if key in self._group_of}]

    def _return_groups(self, names: list[bytes]) -> None:
        for name in names:
            self.give_back([name], lambda answer: None)

    # Calls

    def tick(self) -> None:
        """Let the calls that have failed be repeated."""
        failed, self._failed = self._failed, []
        for key in failed:
            self.locks[key].is_busy = False
        self.copies.tidy(self._now_s)

    def call_participants(
        self, number: int, needed: Container[bytes], collected: Container[bytes], oldest: Container[bytes]
    ) -> None:
        """Send what is due. `number` is that of the last request. `needed` has the keys of waiting ones,
        `collected` those of the ones that lock very many, and `oldest` those of the first."""
        asked = [key for key in self._wanted if key in needed or key in collected]
        if self.size > _CROWDED_BYTES:
            asked = [key for key in asked if key in oldest]
        self._return_groups(self.groups_with(asked))
        wanted = [key for key in asked if key not in self._leaving]
        self._urgent.update({key: None for key in wanted if self._lock(key).effects})
        locks = self.locks
        ready = [key for key in wanted if not (locks[key].effects or locks[key].refusal)]
        for replica_set, keys in self._calls_for(ready):
            self._acquire(replica_set, keys, number)
        due = [key for key in self._urgent if key in locks and locks[key].committed]
        for replica_set, keys in self._calls_for(due):
            self._apply(replica_set, keys)
        self._urgent = {key: None for key in self._urgent if key in locks and locks[key].effects}
        self._wanted, self._leaving = {}, set()
        if self._now_s >= self._wave_s:
            self._wave(number, needed, collected)

    def _wave(self, number: int, needed: Container[bytes], collected: Container[bytes]) -> None:
        """Look at the next locks: apply their effects, or return them if they are idle."""
        now_s, due, idle = self._now_s, [], []
        # Each new lock needs two calls. So waves keep up with any number of requests.
        room = max(0, WINDOW - self._in_waves) + 2 * self._locked
        self._wave_s, self._locked = now_s + _WAVE_S, 0
        unseen = self._unseen or list(self.locks)
        self._unseen = unseen[room:]
        for key in unseen[:room]:
            if (lock := self.locks.get(key)) is None:
                continue
            if lock.committed:
                due.append(key)
            if key in collected:  # with a renewal, a client's repeat would have to lock it all over again
                continue
            if now_s - lock.used_s > _IDLE_S and not lock.effects and key not in needed:
                idle.append(key)
            elif lock.serves > number and now_s - lock.since_s > _RENEW_S:
                lock.serves = number
        for send, some in ((self._apply, due), (self._give_back, idle)):
            for replica_set, keys in self._calls_for(some):
                self._in_waves += len(keys)
                send(replica_set, keys, partial(self._wave_answered, len(keys)))
        if (
            not (self.locks or self._commits)
            and self.post.commit_log in self.post.roster.store.hidden.records
        ):
            self.commit_log.clear(self._cleared)

    def _wave_answered(self, count: int, answer: object) -> None:
        self._in_waves -= count

    def _cleared(self, failure: bytes) -> None:
        self._has_failed |= bool(failure)

    def _calls_for(self, names: list[bytes]) -> list[tuple[ReplicaSet, list[bytes]]]:
        """Divide those of some locks that may have a call now into calls.

        A participant grants a call as a whole, so none may have a key both alone and in a group."""
        free = [name for name in names if not (self.locks[name].is_busy or name in self._group_of)]
        singles, groups = filterfalse(is_group, free), filter(is_group, free)
        return [
            (replica_set, some[at : at + size])
            for alike, size in ((singles, WINDOW), (groups, _GROUPS_A_CALL))
            for replica_set, some in self.post.by_replica_set(alike).items()
            for at in range(0, len(some), size)
        ]

    def _fencing_token(self) -> bytes:
        self._calls += 1
        return self._epoch + self._calls.to_bytes(8)

    def _call(
        self,
        replica_set: ReplicaSet,
        call: LockKeys | Apply | UnlockKeys,
        then: Reply,
        also: Reply | None = None,
    ) -> None:
        """Send a call. `then` gets its answer if it was served, `also` in any case."""
        since_s = self._now_s

        def answered(answer: Any) -> None:
            if isinstance(answer, bytes) and answer[:STAMP_BYTES] > self._epoch:
                # Either this term is over, or an earlier transaction coordinator's clock was ahead. A new
                # term settles it.
                self.post.roster.keyspace.clock.hear(unpack(answer[:STAMP_BYTES]))
                self._has_failed = True
            if answer is None or isinstance(answer, bytes):
                self._failed += call.keys
            else:
                self.call_s = max(self._now_s - since_s, _FADING * self.call_s)
                for key in call.keys:
                    self.locks[key].is_busy = False
                then(answer)
            if also is not None:
                also(answer)

        def answered_here(answer: Any) -> None:
            """No gate holds this answer. A server may refuse the effects, yet take a log without them."""
            self._when_tried(lambda: answered(None if roster.store.health.has_unstored else answer))

        for key in call.keys:
            self.locks[key].is_busy = True
        roster, is_apply = self.post.roster, isinstance(call, Apply)
        if is_apply and roster.store.health.has_unstored and _is_only_copy(self.commit_log.replica_set):
            roster.turn.soon(partial(answered, None))  # after a crash, nothing would complete this part
        elif (
            is_apply
            and roster.store.gate is not None
            and replica_set.is_primary
            and _is_only_copy(replica_set)
        ):
            self._send(replica_set, call, answered_here)
        else:
            self._send(replica_set, call, answered)

    def _send(self, replica_set: ReplicaSet, call: LockKeys | Apply | UnlockKeys, answer: Reply) -> None:
        """Send a call. Effects on a divided group go to the primaries of its keys."""
        post = self.post
        if not (isinstance(call, Apply) and any([is_divided(name, post.table.ring) for name in call.keys])):
            post.call(replica_set, call, answer)
            return
        parts: dict[ReplicaSet, list[Effect]] = {}
        for effect in on_single_keys(effects_of(call.bodies)):
            parts.setdefault(post.table.of_key(effect[1][2]), []).append(effect)
        calls = [
            partial(post.call, one, Apply([effect[2] for _, effect in effects], bodies_of(effects)))
            for one, effects in parts.items()
        ]
        applied = Applied([], unlent=call.keys, is_full=False)  # so no further request uses these groups
        gather(calls, lambda answers: answer(applied if len(answers) == len(calls) else None))

    def _acquire(self, replica_set: ReplicaSet, keys: list[bytes], number: int) -> None:
        def locked(answer: LockedKeys) -> None:
            self.wake()
            for key, refusal in answer.refusals.items():
                self.locks[key].refusal = error(refusal)
            if answer.refusals:
                return
            self.post.roster.keyspace.clock.hear(unpack(answer.stamp))
            self.post.executor.counters.locked += len(answer.copies)
            # Other datacenters do not know the lock, so a copy is current only for requests that came before.
            serves = number if replica_set.remote or answer.is_full else inf
            for key, copy, extent in zip(keys, answer.copies, extents, strict=False):
                lock = self.locks[key]
                if copy.record is not None:
                    self.size += len(copy.record) - lock.size
                    lock.size = len(copy.record)
                if is_group(key):
                    lock.serves = 0 if self._has_call_on_key(key) else serves
                    self.groups.copies[key] = copy.record or b""
                    self._note_group(key)
                else:
                    lock.serves = serves if self.copies.take(key, copy, extent) else 0
                lock.is_full, lock.is_awaited, lock.asked = answer.is_full, copy.is_awaited, number
                lock.since_s = lock.used_s = self._now_s

        for key in keys:
            self.locks[key].serves = 0
            self.copies.need(key)
        self._locked += len(keys)
        digests, extents = [self.copies.digest_of(key) for key in keys], (*map(self._extent_to_ask, keys),)
        self._call(replica_set, LockKeys(self._fencing_token(), keys, digests, extents), locked)

    def _has_call_on_key(self, group: bytes) -> bool:
        """Whether a call is under way that could take a key from a group, once a ring has divided that."""
        return any([self.locks[key].is_busy for key in self.locks.keys() & keys_of(group)])

    def _extent_to_ask(self, key: bytes) -> Extent | None:
        if (wanted := self._wanted[key]) is None or wanted == OUTLINE:
            return wanted
        return wanted.plus(Extent(min(self.locks[key].runs, _AHEAD)))

    def _apply(self, replica_set: ReplicaSet, keys: list[bytes], also: Reply | None = None) -> None:
        counts = [self.locks[key].committed for key in keys]

        def applied(answer: Applied) -> None:
            for key, count in zip(keys, counts, strict=True):
                lock = self.locks[key]
                del lock.effects[:count]
                lock.committed -= count
                self._count -= count
                if answer.is_full:
                    lock.serves = 0
            for key in answer.unlent:  # another datacenter's flush, or a loss of data, has ended the lock
                self.locks[key].serves = 0
            gaps = [key for key in dict.fromkeys(answer.gaps) if key not in answer.unlent]
            for key in self.copies.excerpts.keys() & gaps:  # it cannot fill the gap: the other version stays
                self.locks[key].serves = 0
            origin = self.post.roster.node.id
            self._note([(origin, whole) for whole in map(self.copies.whole, gaps) if whole is not None])
            if self._urgent or gaps or self._now_s >= self._wave_s:
                self.wake()

        effects = [
            one for key, count in zip(keys, counts, strict=True) for one in self.locks[key].effects[:count]
        ]
        self._call(replica_set, Apply(keys, bodies_of(effects)), applied, also)

    def _give_back(self, replica_set: ReplicaSet, keys: list[bytes], also: Reply | None = None) -> None:
        def given(answer: object) -> None:
            for key in keys:
                self.size -= self.locks.pop(key).size
            for name in filter(is_group, keys):
                for key in keys_of(name):
                    if self._group_of.get(key) == name:
                        del self._group_of[key]
            self.wake()

        for key in keys:
            self.locks[key].serves = 0
            self.groups.copies.pop(key, None)
        kept = [key for key in keys if self.copies.leave(key, self._now_s)]
        self._call(replica_set, UnlockKeys(self._fencing_token(), keys, kept), given, also)
