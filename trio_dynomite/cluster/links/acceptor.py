"""The answering end of a peer's connection, after its HELLO: what this node sends back on it."""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from attrs import define, field
from msgspec import Struct

from trio_dynomite.cluster.links.frame_queue import FrameQueue
from trio_dynomite.cluster.links.packed import size_of
from trio_dynomite.data.stamp import NODE_BITS, HybridClock
from trio_dynomite.native.frames import framed
from trio_dynomite.protocol.messages import AnswerEntry, Answers, Busy, Message, Report, Result, Results
from trio_dynomite.protocol.pipe import PeerPipe
from trio_dynomite.protocol.replies import is_failure

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.liveness.settings import RosterSettings


class Answer(Struct, eq=False):
    """The answer to a peer's request."""

    acceptor: Acceptor
    number: int
    clock: int = 0
    """The clock of the newest effect of the request; 0 if it has none."""

    def made(self, before: int) -> None:
        """Note the request's last effect; `before` is the newest timestamp before it ran."""
        last = self.acceptor.clock.last
        if last != before:
            self.clock = last >> NODE_BITS

    def done(self, reply: Any) -> None:
        """Send the reply; None means that the request was not executed here."""
        self.acceptor.writing.discard(self)
        self.acceptor.result(self.number, reply, self.clock)


@define(eq=False, repr=False)
class Acceptor:
    """One peer's connection to this node. `connections/incoming.py` reads it."""

    peer: Peer
    run: int
    """The peer's run id (`cluster/identity.py`)."""
    pipe: PeerPipe
    frames: FrameQueue
    """Those that wait to be handled."""
    own: OwnState
    clock: HybridClock
    settings: RosterSettings
    unflushed: list[Acceptor]
    """The roster's."""
    report: Callable[[Peer], Report]
    acknowledge: Callable[[], None] = field(init=False)
    """Acknowledges the merged effects."""
    is_of_proxy: bool = False
    is_closed: bool = False
    pinged_s: float = 0.0
    """Monotonic time of its last ping."""
    heard_s: float = 0.0
    """Monotonic time at which bytes last came that were not only usual frames."""
    refused: dict[int, int] = field(factory=dict)
    """Lane → its number of retries when a request of it was last refused here."""
    passed_on: dict[int, Any] = field(factory=dict)
    """Lane → what of it this node holds, or passes on (`coordinator.requests.lanes.Lanes`)."""
    writing: set[Answer] = field(factory=set)
    """Requests that may have written, and whose answers come in a later turn."""
    _results: list[Result] = field(factory=list)
    _answers: list[AnswerEntry] = field(factory=list)
    unsent: int = field(default=0, init=False)
    """Bytes that the requests of this turn's answers have made."""
    unanswered: int = field(default=0, init=False)
    """Bytes that requests have made which still wait for other replicas."""
    overtaken: int = field(default=0, init=False)
    """Bytes that light requests have made since there was last room for all (`forwarding/serving.py`)."""

    def write(self, message: Message) -> None:
        """Send a message, unless the connection has ended."""
        if not self.is_closed:
            self.pipe.write(message.encoded())

    def send_report(self) -> None:
        """Report the new ring; later answers are based on it."""
        self.write(self.report(self.peer))

    def send_busy(self) -> None:
        """Tell the peer during long work that this node is alive."""
        if self.pinged_s:  # so it has the WELCOME
            self.pipe.send_ahead(Busy().encoded())

    @property
    def under_way(self) -> int:
        """The bytes that the peer's requests have made, and that this node still holds."""
        return self.unsent + self.unanswered + self.pipe.unsent

    def unless_outdated(self, reply: Any) -> Any:
        """Return an answer, but None for NOREPLICAS if the peer may know better who is up."""
        is_refusal = type(reply) is bytes and reply.startswith(b"-NOREPLICAS ") and is_failure(reply)
        return None if is_refusal and (not self.peer.is_open or self.own.data.is_lagging) else reply

    def result(self, number: int, reply: Any, clock: int) -> None:
        """Queue the reply to a command."""
        if not self.is_closed:
            self._results.append(Result(number, reply, clock))
            self.unsent += len(reply) if reply.__class__ is bytes else 0
            self.unflushed.append(self)

    def answer(self, number: int, replies: Sequence[bytes] | None, clock: int) -> None:
        """Queue the replies to a group of requests; None: they were not executed here."""
        if not self.is_closed:
            self._answers.append(AnswerEntry(number, clock, replies))
            self.unsent += 0 if replies is None else size_of(replies)
            self.unflushed.append(self)

    def flush(self) -> None:
        """Send what the turn collected."""
        if self.is_closed:
            return
        if self._answers:
            self.pipe.write(framed(Answers(self._answers)))
            self._answers = []
            self.unsent = 0
        self.acknowledge()
        if self._results:
            self.pipe.write(Results(self._results).encoded())
            self._results = []
            self.unsent = 0

    def withhold(self) -> None:
        """Close the connection if it has replies to send, now or later: writes could not be stored."""
        if (self._answers or self._results or self.writing or self.pipe.unsent) and not self.is_closed:
            self.pipe.close("a write could not be stored")
