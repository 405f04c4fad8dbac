"""What the parts of the coordinator need of the dispatcher to submit a command, or a part of one."""

from collections.abc import Callable, Hashable
from typing import TYPE_CHECKING, Protocol

from trio_dynomite.coordinator.requests.lanes import NO_LANES
from trio_dynomite.coordinator.requests.request import Caller, Request

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.execute import Executor
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.requests.backend import Backend
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.model import Level
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.turn import Turn

type FirstRounds = dict[Hashable, list[Callable[[list[bytes]], None]]]
"""For the reads of each `DoubleRead` that others may still join, what gets its replies."""


class Router(Protocol):
    """Decides where commands run. Its methods return the reply, or None if that comes later."""

    table: RoutingTable
    keyspace: StoreKeyspace
    executor: Executor
    turn: Turn
    deadlines: Deadlines
    load: Load
    backend: Backend
    first_rounds: FirstRounds

    @property
    def may_lock(self) -> bool:
        """Whether requests may use keys of several primaries: the storage can keep key locks."""

    def has_excerpts(self, keys: list[bytes]) -> bool:
        """Whether locks on these keys would send excerpts, as far as is known. Those of 0.5.0 do not."""

    def are_free(self, keys: list[bytes]) -> bool:
        """Whether no lock keeps commands away from these keys on this node."""

    def submit(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command."""

    def submit_joint(
        self, spec: CommandSpec, args: list[bytes], caller: Caller, script: bytes
    ) -> bytes | None:
        """Route a request that runs in one step, on any number of keys. `script` is not empty if it may use
        keys that it does not name, and then identifies what does so."""

    def offer(self, request: Request) -> bytes | None:
        """Have the transaction coordinator run a transaction that reads locked keys. It may reply BEHIND."""

    def is_for_txn_coordinator(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
        """Whether the keys of a request call for the transaction coordinator."""

    def may_span(self, request: Request) -> bool:
        """Whether a request routed by another ring may need the transaction coordinator in this one."""

    def submit_alone(self, request: Request) -> bytes | None:
        """Like `submit`, for such a request or an earlier one, while no other of its lane is under way."""

    def submit_to(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Route a command whose keys all belong to `replica_set`."""

    def elsewhere(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        *,
        blocks: bool = False,
    ) -> bytes | None:
        """Forward a command, or let it wait."""


def ask(
    router: Router, spec: CommandSpec, args: list[bytes], levels: tuple[Level, Level], waiter: Waiter
) -> None:
    """Submit a command of this node itself; `waiter` gets the reply."""
    reply = router.submit(spec, args, Request(spec, args, *levels, 2, NO_LANES, waiter))
    if reply is not None:
        waiter.done(reply)
