"""Build the value of a long RESTORE in slices (`storage/drafts.py`), before its primary runs the command.

The request waits meanwhile, and so do its client's later ones. Then it is routed again, like any write: only
then does it look at its key.
"""

from collections import deque
from copy import copy
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.dump.dump import decode, restore
from trio_dynomite.coordinator.requests.request import Request, over_limit
from trio_dynomite.storage.drafts import Steps, decode_in_steps

if TYPE_CHECKING:
    from trio_dynomite.commands.dump.values import Loaded
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.forwarding.forward import Forward, Forwarder
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_BYTES_A_SECOND = 100_000
"""The deadline allows for this speed: a compressed stream, on a node that has other clients."""


@define(eq=False)
class LongRestores:
    """The values that one node builds. They take turns, so that a short one waits for no long one."""

    forwarder: Forwarder
    _building: deque[tuple[Forward, Steps]] = field(factory=deque, init=False)

    def submit(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Route a long RESTORE. Return an error, or None if the reply comes later."""
        forwarder = self.forwarder
        if (full := over_limit(forwarder.load, caller)) is not None:
            return full
        if isinstance(caller, Request) and caller.deadline_s:
            return self._route(replica_set, spec, args, caller)
        request = Request.of(caller, spec, args, caller.stall())
        more_s = len(args[3]) / _BYTES_A_SECOND
        request.deadline_s = forwarder.turn.mono_s + forwarder.deadlines.patience_s + more_s
        if (refusal := self._route(replica_set, spec, args, request)) is not None:
            request.waiter.done(refusal)
        return None

    def _route(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Request
    ) -> bytes | None:
        forwarder = self.forwarder
        if not replica_set.is_ready or (caller.lanes and caller.lanes.hold(replica_set)):
            return forwarder.submit(replica_set, spec, args, caller)
        request = forwarder.hold(replica_set, spec, args, caller, goes_first=True)
        if not self._building:
            forwarder.turn.soon(self._slice)
        self._building.append((request, decode_in_steps(forwarder.router.keyspace, args[3])))
        return None

    def _slice(self) -> None:
        request, steps = self._building.popleft()
        outcome: Loaded | Exception | None = None
        try:
            if request.is_waiting:
                next(steps)
                self._building.append((request, steps))
        except StopIteration as end:
            outcome = end.value
        except Exception as error:
            outcome = error.with_traceback(None)  # whose frames have the draft
        if self._building:
            self.forwarder.turn.soon(self._slice)
        if outcome is not None:
            _run(request, [outcome])


def _run(request: Forward, outcomes: list[Loaded | Exception]) -> None:
    request.spec = copy(request.spec)
    request.spec.handler = partial(restore, loader=partial(_decoded, outcomes))
    request.spec.waits_if = None
    request.resume()


def _decoded(outcomes: list[Loaded | Exception], payload: bytes, string_max: int) -> Loaded:
    """Return what the slices have made of `payload`, or raise their error. A draft serves only once."""
    outcome = outcomes.pop() if outcomes else decode(payload, string_max)
    if isinstance(outcome, Exception):
        raise outcome
    return outcome
