"""The backend of a node on RocksDB. It lets scripts and SORT wait for what they find only as they run.

Whoever submits a request has asked `Store.when_here` for what its arguments name. Here, a script asks again
before each of its commands. If something is missing, the script is stopped and undone, and waits in its
client's order, as for a storage server. Then it runs again. SORT asks for its patterns' keys before it runs.

That costs time, and the native core cannot do it. So it begins when such a request has waited for the disk
(`Fetcher.careful`). It only saves waiting: a request that may not wait any more reads within its turn.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, ClassVar

from attrs import define, field

from trio_dynomite.coordinator.forwarding.forward import Forward
from trio_dynomite.coordinator.multi_key.atomic import reads_more_keys
from trio_dynomite.coordinator.requests.backend import Backend
from trio_dynomite.coordinator.requests.internal_commands import is_script, uses_of
from trio_dynomite.coordinator.requests.request import Request
from trio_dynomite.data.uses import Guess, Uses
from trio_dynomite.errors import CommandError, UnreadableError
from trio_dynomite.storage.rocksdb.store import RocksStore

if TYPE_CHECKING:
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.storage.rocksdb.fetching import Fetcher

_STEPS_MAX = 128
"""Later commands of a script do not stop it, since each stop repeats all that came before."""
_RUN_MAX_S = 0.02
"""Nor does one after so long: repeating that would hold up more than the read, and use up its time."""
_PATIENCE = 1 / 2
"""A request waits until this part of its time is left."""


@define(eq=False)
class _Run:
    """One attempt of a request. Each question for storage is a **step**."""

    keyspace: StoreKeyspace
    then: Callable[[_Run], None]
    passed: int
    """The steps up to the one at which the last attempt has stopped."""
    is_long: Callable[[], bool]
    stamp: int = 0
    """The last timestamp before it."""
    steps: int = 0
    is_stopped: bool = False

    def must_stop(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """Whether a command lacks anything. If so, that is fetched, and the attempt is undone."""
        if not self.steps:
            self.stamp = self.keyspace.clock.last
        uses = (one for one in uses_of([args]) if not isinstance(one[1], Guess))
        self.is_stopped = not (self._has(lambda: (spec.keys(args), uses)) and self.has_lookups(spec, args))
        if self.is_stopped:
            self.keyspace.clock.last = self.stamp  # else the client's node would wait for its effects
        return self.is_stopped

    def has_lookups(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """Whether the keys that a command's patterns lead to are here."""
        if not spec.lookups:
            return True
        try:
            return all(self._has(partial(lookup, self.keyspace, args)) for lookup in spec.lookups)
        except CommandError, UnreadableError:
            return True  # which the command will say, too

    def _has(self, needs: Callable[[], tuple[list[bytes], Uses]]) -> bool:
        self.steps += 1
        if not self.passed <= self.steps <= _STEPS_MAX:
            return True
        keys, uses = needs()
        if self.steps == self.passed:  # storage lets its waiter ask once more, which is not for the next step
            self.keyspace.store.when_here(keys, lambda: None)
            return True
        return self.is_long() or self.keyspace.store.when_here(keys, partial(self.then, self), uses)


@define(eq=False)
class DiskBackend(Backend):
    """Holds the requests of one node that find more on its disk than they name."""

    coordinator: Coordinator
    prefetches: ClassVar[bool] = True
    _fetcher: Fetcher = field(init=False)
    _held: dict[_Run, Forward] = field(factory=dict, init=False)
    _is_looking_up: bool = field(default=False, init=False)

    def __attrs_post_init__(self) -> None:
        assert isinstance(self.coordinator.store, RocksStore)
        self._fetcher = fetcher = self.coordinator.store.fetcher
        fetcher.draw, fetcher.is_finding = self.coordinator.keyspace.rng.randrange, self._is_finding
        self.coordinator.roster.busy.long_work.append(fetcher.makes_progress)

    def _is_finding(self) -> bool:
        scripts = self.coordinator.keyspace.scripts
        return self._is_looking_up or (scripts is not None and scripts.is_running)

    def may_hold(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """As in `Backend`. What a request names was fetched before it was submitted."""
        return self.may_hold_for_more(spec, args)

    def may_hold_for_more(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """As in `Backend`. If SORT needs several replica sets, `multi_key/gather.py` fetches its keys."""
        if spec.has_one_key or not self._fetcher.careful:
            return False
        if not spec.lookups:
            return is_script(spec, args)
        coordinator = self.coordinator
        return len(coordinator.table.of_keys(spec.keys(args))) == 1 and not reads_more_keys(
            coordinator.router, spec, args
        )

    def submit_to(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Route a command to `replica_set`, and hold it if it lacks something there."""
        if spec.has_one_key:
            return self.router.dispatch_to(replica_set, spec, args, caller)
        if not (self.may_hold_for_more(spec, args) and self._can_wait(replica_set, spec, caller)):
            return self._submit_now(replica_set, spec, args, caller)
        passed = caller.steps if isinstance(caller, Forward) and caller.args is args else 0
        self._fetcher.careful -= not passed
        coordinator = self.coordinator
        until_s = inf if spec.lookups else coordinator.read_mono_s() + _RUN_MAX_S
        run = _Run(coordinator.keyspace, self._go_on, passed, lambda: coordinator.read_mono_s() > until_s)
        if not spec.lookups:
            reply = self._try_script(run, replica_set, spec, args, caller)
            if not run.is_stopped:
                return reply
        elif run.has_lookups(spec, args):
            return self._submit_now(replica_set, spec, args, caller)
        self._fetcher.note_stop()
        self._held[run] = request = coordinator.forwarder.hold(
            replica_set, spec, args, caller, goes_first=True
        )
        request.steps = run.steps
        return None

    def _submit_now(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        before, self._is_looking_up = self._is_looking_up, spec.lookups != ()
        try:
            return self.router.dispatch_to(replica_set, spec, args, caller)
        finally:
            self._is_looking_up = before

    def _try_script(
        self, run: _Run, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        self.coordinator.keyspace.scripts.must_stop = run.must_stop
        try:
            return self.router.dispatch_to(replica_set, spec, args, caller)
        finally:
            self.coordinator.keyspace.scripts.must_stop = None

    def _can_wait(self, replica_set: ReplicaSet, spec: CommandSpec, caller: Caller) -> bool:
        """Whether a request would run here now, and could wait without losing its place or its time."""
        lanes = caller.lanes
        if spec.write:
            is_next = replica_set.is_ready and lanes is not None
        else:  # a quorum read cannot be stopped once it has begun
            is_next = replica_set.serves and (spec.lookups != () or not caller.read_level)
        is_next = is_next and not (lanes and lanes.hold_command(replica_set, spec))
        has_deadline = lanes is not None and spec.write and lanes.until_ms != inf
        is_late = isinstance(caller, Request) and self._is_late(caller)
        return is_next and not (has_deadline or is_late or self.coordinator.load.is_high)

    def _is_late(self, request: Request) -> bool:
        limit_s = self.coordinator.turn.mono_s + _PATIENCE * self.coordinator.deadlines.request_timeout_s
        return 0 < request.deadline_s < limit_s

    def _go_on(self, run: _Run) -> None:
        if (request := self._held.pop(run, None)) is not None:
            request.resume()

    def tick(self) -> None:
        """Run the requests that would time out if they waited on."""
        for run in [run for run, request in self._held.items() if self._is_late(request)]:
            self._go_on(run)
