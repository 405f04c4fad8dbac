"""Run a command whose keys have different primaries on copies of the keys that it reads.

It runs where it writes. Keys with other primaries are fetched whole, one request for each primary, at the
client's read level; keys that this node has are read here. Then come the keys that these lead to (SORT's
weights). At last the command runs in one step, with the fetched records in place. Its writes are atomic. What
it reads from several primaries is each from its own moment.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.requests.internal_commands import OWNED, PROBE, RECORDS, unpack
from trio_dynomite.coordinator.requests.lanes import NO_LANES
from trio_dynomite.coordinator.requests.primary_reads import compare
from trio_dynomite.coordinator.requests.request import NOBODY, ReplyTo, Request, run_late
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.effect import unpack_record
from trio_dynomite.data.merge import refresh_value
from trio_dynomite.data.record import COUNTS, Record
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.storage.keyspace import StoreKeyspace

_ROUNDS = 2
"""The command's keys, and those that they lead to. More are needed only if others change its first key."""


@define(eq=False)
class Gather(Request):
    """A command whose keys are being fetched; later the caller of the command that runs.

    Its replica set is that of the key that it writes; None: it writes nothing."""

    router: Router = field(kw_only=True)
    guests: dict[bytes, Record] = field(factory=dict)
    failure: bytes | None = None
    asked: set[bytes] = field(factory=set)
    """The keys that are here or requested."""
    missing: int = 0
    """Requests without a reply."""
    rounds: int = 0
    """How often keys were fetched."""
    gives_up_s: float = inf

    @classmethod
    def start(cls, router: Router, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Fetch the missing keys, then run."""
        keys = spec.keys(args)
        target = next(iter(spec.own_keys(args)), None)
        replica_set = None if target is None else router.table.of_key(target)
        if replica_set is not None and not replica_set.is_ready:
            return router.elsewhere(replica_set, spec, args, caller, blocks=True)
        gather = cls.of(caller, spec, args, NOBODY, router=router)
        gather.replica_set = replica_set
        if gather._is_complete(keys):
            return gather._run(caller)
        # What follows a write must find it: it waits until the write, which takes a while, is done.
        gather.waiter = caller.wait(router.table.of_key(keys[0])) if replica_set is None else caller.block()
        return None

    def _is_complete(self, keys: list[bytes]) -> bool:
        """Fetch these keys and those that they lead to. Whether all are here; if not, it goes on when they
        are."""
        while keys:
            self.missing += 1  # so that an answer at once does not go on by itself
            self._fetch(keys)
            self.rounds += 1
            if self.rounds > _ROUNDS:
                self._stop_chasing()
            self.missing -= 1
            if self.missing or not self._is_here():
                return False
            keys = self._led_to()
        return True

    def _stop_chasing(self) -> None:
        """Go on with a copy of the first key, or its new elements could lead to new keys forever.

        If it also writes that key, it needs the record itself. Then it tries for a limited time."""
        router, key = self.router, self.args[1]
        if key in self.guests:
            return
        if key not in self.spec.keys(self.args)[1:]:
            self._ask(router.table.of_key(key), RECORDS, [key])
            return
        self.gives_up_s = min(self.gives_up_s, router.turn.mono_s + router.deadlines.request_timeout_s)
        if router.turn.mono_s >= self.gives_up_s:
            self.failure = nothing_done("the key kept changing while the keys of its patterns were fetched")

    def _is_here(self) -> bool:
        """Whether our own records of the keys are in memory; if not, it goes on when they are."""
        store = self.router.keyspace.store
        # The last few are read within the turn if possible, since each wait could bring new ones.
        when_here = store.when_readable if self.rounds > _ROUNDS else store.when_here
        own = [key for key in self.asked if key not in self.guests]
        return self.failure is not None or when_here(own, self._go_on)

    def _fetch(self, keys: list[bytes]) -> None:
        groups: dict[ReplicaSet, list[bytes]] = {}
        for key in dict.fromkeys(keys):
            self.asked.add(key)
            groups.setdefault(self.router.table.of_key(key), []).append(key)
        for replica_set, some in groups.items():
            spec = (
                self._asking(replica_set)
                if replica_set is self.replica_set or self.router.are_free(some)
                else RECORDS
            )
            if spec is not None:
                self._ask(replica_set, spec, some)

    def _asking(self, replica_set: ReplicaSet) -> CommandSpec | None:
        """Return the command that fetches the keys of `replica_set`; None: this node's copy is current."""
        if replica_set is self.replica_set:
            return None
        is_watching = self.lanes is not None and self.lanes.is_watching
        if self.read_level != Level.DC_ONE and not is_watching:
            return PROBE if replica_set.serves else RECORDS
        here = PROBE if self.router.backend.warms_up else None
        if self.replica_set is None and not is_watching:
            return here if replica_set.serves else RECORDS
        # What is stored must know of its client's last writes: only a primary's copy surely does.
        return here if replica_set.is_ready else OWNED

    def _ask(self, replica_set: ReplicaSet, spec: CommandSpec, keys: list[bytes]) -> None:
        args = [spec.name.encode(), *keys]
        fetched = ReplyTo(partial(self._fetched, keys, spec is not PROBE))
        levels = (self.read_level, self.write_level)
        fetch = Request(spec, args, *levels, 2, NO_LANES, fetched)
        self.missing += 1
        reply = self.router.submit_to(replica_set, spec, args, fetch)
        if reply is not None:
            fetched.done(reply)

    def _fetched(self, keys: list[bytes], are_records: bool, reply: bytes) -> None:
        """Take the records of one primary's keys, or note that this node's copies are current."""
        if is_error(reply):
            self.failure = reply
        elif are_records:
            records = map(unpack_record, unpack(reply))
            self.guests.update(zip(keys, records, strict=True))
        self._one_less()

    def _led_to(self) -> list[bytes]:
        """Return the keys that the fetched keys lead to and that are missing."""
        more_keys = self.spec.more_keys
        if more_keys is None or self.failure is not None:
            return []
        with Guests(self.router.keyspace, self.guests):
            keys = more_keys(self.router.keyspace, self.args)
        return [key for key in keys if key not in self.asked]

    def _one_less(self) -> None:
        """Count a reply, and go on after the last one."""
        self.missing -= 1
        if not self.missing:
            self._go_on()

    def _go_on(self) -> None:
        if self.waiter is not NOBODY and self._is_here() and self._is_complete(self._led_to()):
            run_late(self.router.keyspace.clock, self.waiter, lambda: self._run(self))

    def _run(self, caller: Caller) -> bytes | None:
        if self.failure is not None:
            return self.failure
        router = self.router
        if self.until_ms <= router.turn.steady_ms:
            return nothing_done("the other keys came after the deadline of this connection")
        with Guests(router.keyspace, self.guests):
            if self.replica_set is None:
                return router.executor.execute(self.spec, self.args, self.resp)
            return router.submit_to(self.replica_set, self.spec, self.args, caller)


def compare_found(router: Router, run: Callable[[Request], bytes | None], sort: Request) -> None:
    """Have the primaries compare and repair the keys that SORT's patterns lead to now, and then `run` it."""
    source, level = sort.args[1], sort.read_level

    def fetched(reply: bytes) -> None:
        if is_error(reply):
            sort.waiter.done(reply)
            return
        with Guests(router.keyspace, {source: unpack_record(unpack(reply)[0])}):
            keys = sort.spec.all_keys(router.keyspace, sort.args)
        compare(router, [*dict.fromkeys(keys)], level, compared)

    def compared(failure: bytes | None) -> None:
        if (reply := failure or run(sort)) is not None:
            sort.waiter.done(reply)

    ask(router, RECORDS, [RECORDS.name.encode(), source], (level, level), ReplyTo(fetched))


@define
class Guests:
    """Puts records of other nodes in place of their keys for one step. Nothing else sees them."""

    keyspace: StoreKeyspace
    records: dict[bytes, Record]
    _own: list[tuple[int, bytes, Record | None]] = field(factory=list)

    def __enter__(self) -> None:
        self.arrive()

    def arrive(self) -> None:
        """Put them in place."""
        store, now_ms = self.keyspace.store, self.keyspace.now_ms
        for key, record in self.records.items():
            if isinstance(record[COUNTS], Cells) and record[COUNTS].sweep(now_ms):
                record = refresh_value(record)  # else a reader would do it, and count it among our own
            slot = store.slot_of(key)
            self._own.append((slot, key, store.lock_keys(slot, key, record)))

    def __exit__(self, *exc: object) -> None:
        for slot, key, own in reversed(self._own):
            self.keyspace.store.take_back(slot, key, own)
