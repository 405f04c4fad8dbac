"""Answer the calls of other nodes. `forwarding/serving.py` serves the requests of their clients."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define

from trio_dynomite.cluster.links.acceptor import Answer
from trio_dynomite.cluster.links.broadcast import Broadcasts
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.coordinator.all_keys.walk import Walker
from trio_dynomite.protocol.calls import NodeCall, Survey, read_call
from trio_dynomite.storage.keyspace import StoreKeyspace

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.protocol.messages import RunEntry


@define(eq=False, repr=False)
class PeerCalls:
    """Passes each call to the part that listens for it."""

    keyspace: StoreKeyspace
    broadcasts: Broadcasts
    walker: Walker
    uncommitted: WriteGate
    update_time: Callable[[], None]
    locked_among: Callable[[Peer, Sequence[bytes | list[bytes]]], list[int]] = lambda peer, questions: []
    """As in `Recalls`."""

    def serve(self, acceptor: Acceptor, asked: list[RunEntry]) -> None:
        """Serve the calls of one RUN frame."""
        self.update_time()
        for entry in asked:
            answer = Answer(acceptor, entry.number)
            match read_call(entry):
                case NodeCall() as call if call.reads_records:
                    self._hear_committed(answer, call)
                case NodeCall() as call:
                    self._hear(answer, call)
                case Survey() as survey:
                    self.walker.serve(survey, partial(self._surveyed, answer))
                case None:
                    answer.done(None)

    def _surveyed(self, call: Answer, value: Any) -> None:
        call.done(call.acceptor.unless_outdated(value))

    def _hear(self, call: Answer, message: NodeCall) -> None:
        """Pass on a peer's call. It may make effects, and its answer may come later, like a command's."""
        before, is_now = self.keyspace.clock.last, True

        def answer(value: Any, clock: int = 0) -> None:
            if is_now:
                call.made(before)
            call.clock = call.clock or clock
            call.done(value)

        self.broadcasts.hear(call.acceptor, message, answer)
        is_now = False
        call.made(before)

    def _hear_committed(self, call: Answer, message: NodeCall) -> None:
        """Like `_hear`, for a call that writes nothing, and whose answer has records."""
        hold = partial(self.uncommitted.hold_answer, call.acceptor.peer, call.done)
        self.broadcasts.hear(call.acceptor, message, lambda value, clock=0: hold(value))
