"""What a node's kind of storage adds to the way of a request.

Each request goes to the backend first. The backend answers it, has `Forwarder.hold` keep it until its records
are here, or dispatches it: then it is routed and run as if all records were in memory.
"""

from typing import TYPE_CHECKING, ClassVar, Protocol

from attrs import define

if TYPE_CHECKING:
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet


class Dispatching(Protocol):
    """Routes and runs the requests that need not wait for storage."""

    def dispatch(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Find the replica sets of a command, and submit it or its parts to these."""

    def dispatch_to(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Run or forward a command whose keys all belong to `replica_set`."""


@define(eq=False)
class Backend:
    """The backend for records in memory, which adds nothing. The others change what they need."""

    router: Dispatching
    prefetches: ClassVar[bool] = False
    """Whether callers fetch the records of many requests together, before they submit these."""
    holds_any: ClassVar[bool] = False
    """Whether any request may be held here. Then a script or the native core cannot rely on other records."""
    joint_refusal: ClassVar[bytes | None] = None
    """The error for transactions, if the storage cannot run them."""

    def submit(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """As in `Router`."""
        return self.router.dispatch(spec, args, caller)

    def submit_to(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """As in `Router`."""
        return self.router.dispatch_to(replica_set, spec, args, caller)

    @property
    def warms_up(self) -> bool:
        """Whether a read may have to wait for what other replicas have of its key."""
        return False

    def may_hold(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """Whether a request may be held here for its records, so that later ones could overtake it."""
        return False

    def may_hold_for_more(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """Whether it may be held for records that its arguments do not name. The native core cannot do so."""
        return False

    def tick(self) -> None:
        """Do the periodic work."""

    def serve(self) -> None:
        """The node's state has become NORMAL."""

    def ring_changed(self, before: set[int]) -> None:
        """The node has new replica sets. `before`: the slots that it had."""
