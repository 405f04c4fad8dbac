"""Evict keys from a Redis, which must not do that itself (`storage/redis/room.py`).

As in memory, an eviction is a delete by the key's primary, for all replicas (`limits/eviction.py`). A node
above its limit works in rounds: it samples keys on its server, chooses the least valuable fifth, deletes
those that it is primary for, and measures again. It leaves the others to their primaries, whose servers are
about as full. A node that is fuller than these soon finds no key of its own among the least valuable, so it
does not lose all of them. Well above its limit, it asks the primaries to delete the keys: they may have more
memory. It also asks if writers wait and its rounds delete nothing: a primary hears of uses last, so each node
may take the others' keys for the least valuable.

Writers wait while the node is behind with its own part. The server does not see reads of cached keys, so a
sampled key that was used since it was last sampled goes last, and the server and the primary are told.
"""

from functools import partial
from math import ceil, inf
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.data.databases import is_never_evicted
from trio_dynomite.data.record import EXPIRES, is_live
from trio_dynomite.storage.redis.evictions import (
    Candidate,
    Sample,
    garbage,
    garbage_in,
    sample,
    sample_in,
    touch,
)
from trio_dynomite.storage.redis.room import ASK_AT, Room
from trio_dynomite.storage.tombstones import slots_with_garbage

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.storage.remote.listed import ListedStore

_SAMPLED_MIN, _SAMPLED_MAX, _CHOSEN = 100, 1000, 0.2
_PAUSE_AT = 33 / 32
"""The part of the limit above which writers wait."""
_PAUSE_S = 0.2
"""Then writers go on for a moment, so that requests keep their deadlines and the deletes of peers arrive."""
_EMPTY_MAX, _PASSES = 32, 2
"""Samples in a row without a candidate, after which writes are refused. Two passes over all keys do, too."""
_FRUITLESS_MAX, _REFUSE_AT = 20, 5 / 4
"""So are they after so many rounds in a row have deleted nothing, above this part of the limit."""
_ROUNDS_PATIENT = 3
"""After so many, other primaries are asked as soon as writers wait."""
_TOMBSTONE = 100
"""About the server's bytes for a tombstone and its place in the calendar, without two copies of its name."""
_SLOTS_WEIGHED, _WEIGH_EVERY_S = 8, 0.25
_CHECK_S = 0.1
"""The pause after a round in which this node could delete nothing, unless much is written."""


@define(eq=False)
class ServerEviction:
    """Keeps the server of one node below its limit."""

    coordinator: Coordinator
    store: ListedStore
    room: Room
    _is_running: bool = False
    _next_s: float = 0.0
    _least: int = 0
    """The server's fewest bytes in the last round."""
    _cursor: bytes = b"0"
    _to_free: int = 0
    """Bytes of the excess for which no victims are chosen yet."""
    _empty: int = 0
    _fruitless: int = 0
    _key_bytes: int = 0
    """The mean length of deleted keys' names."""
    _element_bytes: int = 0
    """About the bytes of all deleted elements."""
    _weigh_s: float = 0.0
    _size: int = 1
    """The mean size of the sampled keys."""
    _paused_s: float | None = None
    """Since when writers wait."""
    _refusal: str = ""

    def __attrs_post_init__(self) -> None:
        self.room.on_measured = self._begin
        self.coordinator.eviction.garbage.measure = lambda: (self.room.counted, self.room.garbage)
        self.coordinator.eviction.remote_reads.on_heard = self._touch

    def tick(self) -> None:
        """Follow the server's limit and policy, and end the session if it has evicted keys itself."""
        room, collection = self.room, self.coordinator.eviction.garbage
        self.store.has_peers = bool(self.coordinator.roster.peers)
        if room.is_external and room.policy != self.coordinator.eviction.policy:
            self.coordinator.eviction.configure(policy=room.policy)
        if room.evicts and (collection.limit, collection.policy) != (room.target, room.policy):
            collection.configure(room.target, room.policy)
        elif not room.evicts and collection.limit:
            self.coordinator.eviction.configure()
        if room.evicts:
            self._weigh()
        if room.needs_new_session and self.coordinator.roster.has_served:
            self.store.connection.close(
                f"it has evicted {room.lost} keys by itself, so the node checks what is left;"
                " give it more memory, and let no other program write to it"
            )

    def _weigh(self) -> None:
        """Estimate the bytes of the tombstones. Only keys are counted, so ask the server about some slots."""
        store, rng = self.store, self.coordinator.keyspace.rng
        self.room.garbage = store.dead_count * (_TOMBSTONE + 2 * self._key_bytes) + self._element_bytes
        if self.coordinator.turn.mono_s < self._weigh_s:
            return
        self._weigh_s = inf
        weights: dict[int, float] = {}
        # Apart, since a few large queues would seldom be drawn among the slots with deleted keys.
        for slots in ([*store.with_dead_cells], [*slots_with_garbage(store) - store.with_dead_cells]):
            drawn = {slots[rng.randrange(len(slots))] for _ in range(_SLOTS_WEIGHED if slots else 0)}
            weights |= {
                slot: len(slots) / len(drawn) if slot in store.with_dead_cells else 0 for slot in drawn
            }
        if weights:
            store.ask(garbage(weights), garbage_in, self._weighed)
        else:
            self._weighed((0, 0))

    def _weighed(self, found: tuple[int, int]) -> None:
        self._key_bytes, self._element_bytes = found
        self._weigh_s = self.coordinator.turn.mono_s + _WEIGH_EVERY_S

    def _begin(self) -> None:
        room, coordinator = self.room, self.coordinator
        is_free = not (self._is_running or room.is_freeing) and coordinator.roster.has_served
        if room.excess <= 0:
            self._fruitless = 0
        elif is_free and (coordinator.turn.mono_s >= self._next_s or room.counted > self._least + room.step):
            self._is_running, self._to_free, self._least = True, room.excess, room.counted
            self._next_s, self._fruitless = coordinator.turn.mono_s + _CHECK_S, self._fruitless + 1
            self._sample()

    def _sample(self) -> None:
        """Measure again, too: the deletes of other primaries may have arrived."""
        self._pause(is_behind=not self.room.is_stuck and self.room.counted > self.room.target * _PAUSE_AT)
        self.store.ask(self.room.request_now(), self.room.received, lambda _: None)
        count = min(max(int(self._to_free / self._size / _CHOSEN), _SAMPLED_MIN), _SAMPLED_MAX)
        self.store.ask(sample(self._cursor, count, self.room.policy), sample_in, self._choose)

    def _end(self) -> None:
        self._is_running = False
        self._pause(is_behind=False)

    def _pause(self, *, is_behind: bool) -> None:
        now_s = self.coordinator.turn.mono_s
        since_s = now_s if self._paused_s is None else self._paused_s
        self._paused_s = since_s if is_behind and now_s < since_s + _PAUSE_S else None
        self.store.pause(is_paused=self._paused_s is not None)

    def _choose(self, sampled: Sample) -> None:
        """Choose victims among the candidates, and fetch those that this node deletes."""
        self._cursor, of_key = sampled.cursor, self.coordinator.table.of_key
        if sampled.refusal != self._refusal and sampled.refusal:
            self.coordinator.log("eviction.refused", reason=sampled.refusal)
        self._refusal = sampled.refusal
        self.store.health.eviction_refusals += bool(sampled.refusal)
        offered = [one for one in sampled.candidates if self._may_go(one.key)]
        found = [one for one in offered if one.size]
        leftovers = [one.key for one in offered if not one.size]
        if leftovers and self.store.when_here(leftovers, partial(self._drop, leftovers)):
            self._drop(leftovers)
        if not found:
            self._found_none()
            return
        room, others = self.room, self.coordinator.eviction.remote_evictions
        self._empty, self._to_free = 0, min(self._to_free, room.excess)
        self._least = min(self._least, room.counted)
        room.is_stuck = self._fruitless > _FRUITLESS_MAX and room.counted > room.target * _REFUSE_AT
        self._size = sum([one.size for one in found]) // len(found)
        own: list[bytes] = []
        ask_at = _PAUSE_AT if self._fruitless > _ROUNDS_PATIENT else ASK_AT
        beyond = 0 if others.pending else room.counted - int(room.target * ask_at)
        for one in self._ranked(found)[: ceil(len(found) * _CHOSEN)]:
            if self._to_free <= 0:
                break
            if of_key(one.key).is_ready:
                own.append(one.key)
            elif beyond > 0:
                others.ask(one.key, one.size, self._evicted_elsewhere, only_volatile=room.only_volatile)
            self._to_free, beyond = self._to_free - one.size, beyond - one.size
        if not own:
            self._end()
            return
        if self.store.when_here(own, partial(self._evict, own)):
            self._evict(own)

    def _may_go(self, key: bytes) -> bool:
        coordinator = self.coordinator
        return (
            coordinator.table.of_key(key).is_replica
            and not is_never_evicted(key)
            and not coordinator.eviction.is_held(key)
        )

    def _drop(self, leftovers: list[bytes]) -> None:
        for key in leftovers if self.store.health.failure is None else ():
            self.store.drop_leftovers(key)

    def _found_none(self) -> None:
        self._empty += _EMPTY_MAX // _PASSES if self._cursor == b"0" else 1
        if self._empty < _EMPTY_MAX:
            self._sample()
            return
        self.room.is_stuck = not self._refusal  # then the server makes room
        self._end()

    def _ranked(self, found: list[Candidate]) -> list[Candidate]:
        """Return the candidates, the least valuable first."""
        used: set[bytes] = set()
        if self.room.policy != "volatile-ttl":
            used = {one.key for one in found if self.store.cache.take_use(one.key)}
        self._touch([*used])
        self.coordinator.eviction.remote_reads.send(used)
        return sorted(found, key=lambda one: (one.key in used, one.worth))

    def _touch(self, keys: list[bytes]) -> None:
        if keys and self.room.evicts:
            self.store.connection.send(touch(keys), lambda reply: None)

    def _evict(self, keys: list[bytes]) -> None:
        """Delete the keys that may still go, and continue."""
        coordinator, store, room = self.coordinator, self.store, self.room
        before = coordinator.eviction.evicted
        for key in keys if store.health.failure is None else ():
            record = store.get(store.slot_of(key), key)
            if not is_live(record, coordinator.keyspace.now_ms):
                store.drop_leftovers(key)
            elif coordinator.eviction.may_evict(key) and (record[EXPIRES] or not room.only_volatile):
                coordinator.eviction.evict(key)
        if coordinator.eviction.evicted == before:
            self._end()
            return
        self._next_s, self._fruitless = 0.0, 0
        if self._to_free > 0:
            coordinator.turn.soon(self._sample)  # after the deletes were sent
        else:
            self._end()

    def _evicted_elsewhere(self) -> None:
        self.coordinator.eviction.evicted += 1
        self._next_s, self._fruitless = 0.0, 0
