"""The transaction coordinator's copies of keys, and the requests that run on them.

They are in a store of their own, in memory, so nothing else on this node can see what is not committed. A
script may use keys that it has not declared. Those that are not locked count as absent, and the run is a
**trial**: it is undone, and has found the keys to lock. Without their values it might never end, so it is
stopped when it finds no more. It may also search until it finds a key that exists, such as the first job
that was not deleted. So the first trial with very many keys is stopped at a **sample**, which is locked.
So is the beginning of a later trial that exceeds `KEYS_MAX`. A script that keeps finding keys gets stand-ins
for them (`search.py`).

A request such as DEL or LMOVE needs only an excerpt of each key (`data/excerpts.py`). For a request that
needs more than is left of an excerpt, the key counts as not locked.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, nullcontext
from functools import cached_property, partial
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

import xxhash
from attrs import define, field

from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.locks.messages import WINDOW
from trio_dynomite.coordinator.replication.messages import Message
from trio_dynomite.coordinator.requests.internal_commands import KEYS_MAX, Reach
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import mixed
from trio_dynomite.data.effect import FIELDS, PATCH, Flat, record_effect, unpack_record
from trio_dynomite.data.excerpts import OUTLINE, Extent
from trio_dynomite.data.record import ABSENT, COUNTS
from trio_dynomite.data.sizes import LARGE_BYTES, weight_of_any
from trio_dynomite.data.stamp import unpack
from trio_dynomite.protocol.frames import decode_body, decode_effects
from trio_dynomite.storage.expiry import FIELDS_A_SLICE, is_overdue, strip
from trio_dynomite.storage.expiry_index import NoExpiryIndex
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.undo import Undo

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Batch
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.locks.search import StandIns
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.protocol.calls import Copy

WHOLE_VALUES: Mapping[bytes, Extent] = MappingProxyType({})
"""The extents of a request for which no excerpt is enough."""
KEPT_S = 30.0
_KEPT_BYTES = 256 << 20
"""How long the copy of a large value stays after its lock, and how much memory all of these take at most."""
SAMPLE = range(WINDOW // 2, WINDOW)
"""The number of keys in a sample. More would have to be collected."""
_GUESS_S = 0.02
"""How long a script may run on wrong values without use."""


@define(eq=False)
class Draw:
    """A time and random numbers that can be repeated, so that a script computes the same keys again."""

    time_us: int
    seed: int
    drawn: int = 0
    is_time_fixed: bool = False
    """Whether the script is told this time instead of the present. Keys expire by the present either way."""
    before_time: list[bytes] | None = None
    """The keys that its last run has used before it was told the time; None if it never was."""

    def random(self) -> float:
        """In [0, 1)."""
        self.drawn += 1
        return (xxhash.xxh3_64_intdigest(b"%d" % self.drawn, self.seed) >> 11) / (1 << 53)

    def randrange(self, stop: int, /) -> int:
        """In 0..stop-1."""
        return int(self.random() * stop)


@define(eq=False)
class Run:
    """What a request has done."""

    reply: bytes = b""
    keys: dict[bytes, None] = field(factory=dict)
    """The keys that it has used."""
    effects: list[Flat] = field(factory=list)
    events: list[Callable[[], object]] = field(factory=list)
    """Each adds an event or a message to `HeldMessages`."""
    messages: list[Message] = field(factory=list)
    """What they have added, while that waits for the commit."""

    @cached_property
    def written(self) -> set[bytes]:
        """The keys of its effects, once it has ended."""
        return {effect[2] for effect in self.effects}


@define(eq=False)
class TrialStop:
    """Decides when to stop a script that has turned out to be a trial."""

    run: Run
    are_locked: Callable[[Iterable[bytes]], bool]
    wants_sample: bool
    stand_ins: StandIns | None
    _keys: int = 0
    _found_s: float = 0.0
    """How long the script had run when it was last seen with a new key."""
    _checked: int = 0
    """How many keys it had when all of them were known to be locked."""

    def is_futile(self, seconds: float) -> bool:
        """Whether it has too many keys; or lacks some, and has its sample or found none for half its time."""
        if (keys := len(self.run.keys)) > KEYS_MAX or (self.stand_ins and self.stand_ins.is_astray):
            return True
        if keys != self._keys:
            self._keys, self._found_s = keys, seconds
        is_finding = seconds < self._found_s + max(self._found_s, _GUESS_S)
        if keys == self._checked or (is_finding and not (self.wants_sample and keys in SAMPLE)):
            return False
        if not self.are_locked(self.run.keys):
            return True
        self._checked = keys
        return False


@define(eq=False)
class Noting(Executor):
    """An executor that notes the keys of all commands, also within scripts."""

    run: Run = field(factory=Run)
    overdue: set[bytes] = field(factory=set)
    """As in `Copies`."""
    stand_ins: StandIns | None = None

    def execute(
        self,
        spec: CommandSpec,
        args: list[bytes],
        resp: int,
        replica_set: ReplicaSet | None = None,
        batch: Batch | None = None,
    ) -> bytes:
        """As for any executor."""
        keyspace, used = self.keyspace, len(self.run.keys)
        keys = [] if self._is_inner_script(spec) else spec.keys(args)
        if not (self.stand_ins and self.stand_ins.is_astray):
            self.run.keys.update(dict.fromkeys(keys))
        if keyspace.wants_events:
            self.overdue.update([key for key in keys if is_overdue(keyspace.store, key, keyspace.now_ms)])
        reply = Executor.execute(self, spec, args, resp, replica_set)
        return self.stand_ins.reply(args, keys, used, reply) if self.stand_ins and keys else reply

    def note_found(self, keys: list[bytes]) -> None:
        """Note the keys that SORT's patterns lead to."""
        self.run.keys.update(dict.fromkeys(keys))


@define(eq=False, repr=False)
class LockedKeyspace(StoreKeyspace):
    """The keyspace of the copies. Only participants track uses of keys, so it has these as of each lock."""

    uses: dict[bytes, tuple[int | None, int]] = field(factory=dict)
    """For each key, its LFU counter and the wall-clock milliseconds of its last use."""
    on_told: Callable[[], None] = lambda: None
    lapsed: set[bytes] = field(factory=set)
    """Keys that have expired here. The request that overwrites one reports that, or else its participant."""

    def expire_if_due(self, key: bytes, at_ms: int) -> bool:
        """As for any keyspace, and noted."""
        if is_due := StoreKeyspace.expire_if_due(self, key, at_ms):
            self.lapsed.add(key)
        return is_due

    @property
    def told_ms(self) -> int:
        """As for any keyspace, unless the time of scripts is fixed."""
        self.on_told()
        fixed_us: int = self.scripts.fixed_us
        return fixed_us // 1000 or self.now_ms

    def frequency(self, key: bytes) -> int | None:
        """As for any keyspace."""
        return self.uses.get(key, (None, 0))[0]

    def idle_s(self, key: bytes) -> int:
        """As for any keyspace."""
        used_ms = self.uses.get(key, (None, 0))[1]
        return min(StoreKeyspace.idle_s(self, key), max(0, self.now_ms - used_ms) // 1000)


@define(eq=False)
class Copies:
    """The copies in one term of the transaction coordinator."""

    own: Executor
    """The node's."""
    replica_set: ReplicaSet
    """That of the commit log, which gets the effects."""
    inherited: set[bytes] = field(factory=set)
    """Keys whose first patch must be sent as the whole value."""
    overdue: set[bytes] = field(factory=set)
    """Keys in which a request has met something expired. They are locked again, so that their participants
    report that before any later event."""
    excerpts: dict[bytes, Extent] = field(factory=dict)
    """For the copies that are not whole, how much they still have."""
    _unsure: set[bytes] = field(factory=set)
    """Keys whose participants may lack GC horizons."""
    _executor: Noting = field(init=False)
    _keyspace: LockedKeyspace = field(init=False)
    _store: MemoryStore = field(init=False)
    _kept: dict[bytes, tuple[float, int]] = field(factory=dict)
    """For large values that were returned, when that was and their bytes; the oldest first."""
    _kept_bytes: int = 0

    def __attrs_post_init__(self) -> None:
        own, clock = self.own, self.own.keyspace.clock
        self._store = MemoryStore(own.keyspace.store.slot_of, expiry_index=NoExpiryIndex())
        keyspace = LockedKeyspace(self._store, clock, origin=clock.next(), rng=own.keyspace.rng)
        self._keyspace = keyspace
        self._executor = Noting(keyspace, counters=own.counters, log=own.log, on_failed=own.on_failed)
        self._executor.why_not_in_sort, self._executor.must_be_current = own.why_not_in_sort, True
        self._executor.overdue, self._executor.keep_time = self.overdue, own.keep_time

    # Records

    def digest_of(self, key: bytes) -> int:
        """Return the digest of a copy; 0 if there is none. An excerpt could have the digest of its value."""
        total = 0 if key in self.excerpts else self._store.digest_here(self._store.slot_of(key), key)
        return total and mixed(total)

    def take(self, key: bytes, copy: Copy, asked: Extent | None) -> bool:
        """Take a participant's copy of a key. False: its changes do not fit, and the copy is dropped."""
        store, slot = self._store, self._store.slot_of(key)
        store.on_new = None  # only requests make new keys
        self.overdue.discard(key)
        if copy.record is not None:
            self._drop(key)
            if copy.record:
                store.set(slot, key, unpack_record(decode_body(copy.record)))
            if asked is not None and copy.left_out is not None:
                self.excerpts[key] = asked
                if copy.left_out:
                    store.records[slot][key][COUNTS].left_out = copy.left_out
        store.flush_stamps[slot] = max(store.flush_stamps[slot], unpack(copy.flush_stamp))
        store.set_horizon(slot, max(store.horizons[slot], unpack(copy.horizon)))
        (self.inherited.add if copy.is_inherited else self.inherited.discard)(key)
        (self._unsure.add if copy.may_lack_horizons else self._unsure.discard)(key)
        if copy.uses is not None:
            self._keyspace.uses[key] = copy.uses[0], self._keyspace.now_ms - 1000 * copy.uses[1]
        for body in copy.changes:
            store.apply(*decode_effects(memoryview(body)))
        is_right = not copy.changes or self.digest_of(key) == copy.digest
        if not is_right:
            self._drop(key)
        elif copy.record is None:
            self._strip_fields(slot, key)
        return is_right

    def _strip_fields(self, slot: int, key: bytes) -> None:
        """Remove the expired fields of a kept copy, as its participant has. Else it would stay overdue."""
        record, now_ms = self._store.records[slot].get(key, ABSENT), self._keyspace.now_ms
        if isinstance(body := record[COUNTS], Cells) and 0 < body.due_ms <= now_ms:
            strip(self._store, slot, key, record, body.expired(now_ms, FIELDS_A_SLICE))

    def whole(self, key: bytes) -> Flat | None:
        """Return an effect with the whole copy of a key, if there is one."""
        slot = self._store.slot_of(key)
        record = self._store.records[slot].get(key)
        return None if record is None or key in self.excerpts else record_effect(slot, key, record)

    def need(self, key: bytes) -> None:
        """Keep the copy of a key that is being locked."""
        self._kept_bytes -= self._kept.pop(key, (0.0, 0))[1]

    def leave(self, key: bytes, now_s: float) -> bool:
        """End the use of a copy. Return whether it is kept, so that the next lock need not send it."""
        self.need(key)
        self.inherited.discard(key)
        self.overdue.discard(key)
        self._unsure.discard(key)
        self._keyspace.uses.pop(key, None)
        size = weight_of_any(key, self._store.records[self._store.slot_of(key)].get(key, ABSENT))
        if size <= LARGE_BYTES or key in self.excerpts:
            self._drop(key)
            return False
        self._kept[key] = now_s, size
        self._kept_bytes += size
        return True

    def tidy(self, now_s: float) -> None:
        """Drop the kept copies that are too old or too many."""
        while self._kept:
            key, (since_s, _) = next(iter(self._kept.items()))
            if now_s - since_s < KEPT_S and self._kept_bytes <= _KEPT_BYTES:
                return
            self.need(key)
            self._drop(key)

    def _drop(self, key: bytes) -> None:
        self._keyspace.lapsed.discard(key)
        self.excerpts.pop(key, None)
        slot = self._store.slot_of(key)
        if key in self._store.records[slot]:
            self._store.forget(slot, key)

    # Requests

    def run(
        self,
        request: tuple[CommandSpec, list[bytes]],
        resp: int,
        draw: Draw | None,
        are_locked: Callable[[Iterable[bytes]], bool],
        on_trial: Callable[[], None],
        *,
        wants_sample: bool = False,
        stand_ins: StandIns | None = None,
        extents: Mapping[bytes, Extent] = WHOLE_VALUES,
    ) -> Run | bytes | None:
        """Run a request. If it has lacked keys, call `on_trial`, undo it and return None.

        `on_trial` may call `foresee`. If it has listed a hash tag, undo it and return LISTS."""
        spec, args = request
        keyspace, own = self._executor.keyspace, self.own.keyspace
        keyspace.scripts, keyspace.string_max, keyspace.on_event = own.scripts, own.string_max, own.on_event
        keyspace.wants_events, keyspace.event_classes = own.wants_events, own.event_classes
        keyspace.copy_max, keyspace.may_splice = own.copy_max, own.may_splice
        keyspace.copied_max, keyspace.reply_max = own.copied_max, own.reply_max
        keyspace.effects = effects = list[Any]()
        self._executor.run = run = Run()
        self._store.may_lack_horizons = bool(self._unsure)
        self._store.on_new = partial(own.event, "new") if "n" in own.event_classes else None
        own.scripts.tried.clear()
        undo = Undo(keyspace)
        undo.keep(spec.keys(args))
        keyspace.reach = reach = Reach(set())
        with nullcontext() if draw is None else self._repeating(draw, run):
            run.reply = self._execute(
                spec, args, resp, TrialStop(run, are_locked, wants_sample, stand_ins).is_futile, stand_ins
            )
        hits, misses, keyspace.hits, keyspace.misses = keyspace.hits, keyspace.misses, 0, 0
        if not are_locked(run.keys) or (stand_ins and stand_ins.depth is not None):
            on_trial()
            undo.roll_back()
            own.scripts.undo_trial()
            return None
        if reach.failure:
            undo.roll_back()
            return reach.failure
        reach.count_errors()
        own.hits, own.misses = own.hits + hits, own.misses + misses
        run.events = undo.close()
        run.effects = [effects[at : at + FIELDS] for at in range(0, len(effects), FIELDS)]
        if self.excerpts:
            self._use_up(run.written, extents)
        if self._keyspace.lapsed:
            self._report_expiries(run)
        if self.inherited:
            self._replace_patches(run)
        return run

    def _use_up(self, written: set[bytes], extents: Mapping[bytes, Extent]) -> None:
        """Note what is left of excerpts. A request that needs only an outline has replaced it."""
        for key in written & self.excerpts.keys():
            if extents[key] == OUTLINE:
                del self.excerpts[key]
            else:
                self.excerpts[key] = self.excerpts[key].minus(extents[key])

    @contextmanager
    def _repeating(self, draw: Draw, run: Run) -> Iterator[None]:
        """Give one run the numbers of `draw`, and no other script those that follow them."""
        keyspace, own = self._keyspace, self.own.keyspace

        def told() -> None:
            if draw.before_time is None:
                draw.before_time = list(run.keys)

        keyspace.rng, keyspace.on_told, draw.drawn, draw.before_time = draw, told, 0, None
        own.scripts.fixed_us = draw.time_us if draw.is_time_fixed else 0
        own.scripts.start_random(draw.seed)
        try:
            yield
        finally:
            keyspace.rng, keyspace.on_told, own.scripts.fixed_us = own.rng, lambda: None, 0
            own.scripts.start_random(own.rng.randrange(1 << 31))

    def foresee(self, spec: CommandSpec, args: list[bytes], resp: int) -> tuple[dict[bytes, None], bool]:
        """Return the keys that a request uses after the trial that is under way, and whether it was stopped
        because it took long. It is undone with that trial."""
        is_long = False

        def is_futile(seconds: float) -> bool:
            nonlocal is_long
            is_long = is_long or seconds > _GUESS_S
            return is_long

        keyspace = self._keyspace
        self._executor.run = run = Run()
        keyspace.undo.keep(spec.keys(args))
        self._execute(spec, args, resp, is_futile)
        keyspace.hits = keyspace.misses = 0
        return run.keys, is_long

    def _execute(
        self,
        spec: CommandSpec,
        args: list[bytes],
        resp: int,
        is_futile: Callable[[float], bool],
        stand_ins: StandIns | None = None,
    ) -> bytes:
        scripts = self._keyspace.scripts
        scripts.is_futile, self._executor.stand_ins = is_futile, stand_ins
        try:
            return self._executor.execute(spec, args, resp, self.replica_set)
        finally:
            scripts.is_futile = self._executor.stand_ins = None

    def _report_expiries(self, run: Run) -> None:
        """Put the expiries of the keys that a request has overwritten before its events."""
        keys = sorted(run.written & self._keyspace.lapsed)
        self._keyspace.lapsed.difference_update(keys)
        run.events[:0] = [partial(self.own.keyspace.on_expiry, "expired", key) for key in keys]

    def _replace_patches(self, run: Run) -> None:
        keys = {key: None for kind, _, key, *_ in run.effects if kind == PATCH and key in self.inherited}
        self.inherited.difference_update(keys)
        run.effects = [effect for effect in run.effects if effect[2] not in keys]
        run.effects += filter(None, map(self.whole, keys))
