"""A link: this node's requests and effects to one peer, and the peer's answers. No sockets, no clock.

The opening node sends HELLO and then requests; the other end (`acceptor.py`) answers. Requests are pipelined.
Each turn sends at most one frame of each kind. Effects are acknowledged by a running count of frames, so the
oldest unacknowledged batch is always acknowledged first. When the link ends, everything pending is resolved
in the same turn: requests fail, effects become hints.
"""

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from attrs import define, field
from msgspec import Raw, Struct

from trio_dynomite.cluster.links.clocks import Offset
from trio_dynomite.cluster.links.frame_queue import FrameQueue, Handlers
from trio_dynomite.cluster.links.long_frames import reader_in_steps
from trio_dynomite.cluster.links.outbox import Outbox
from trio_dynomite.cluster.links.tunnel import TunnelPipe
from trio_dynomite.data.effect import Flat
from trio_dynomite.errors import UnreadableError
from trio_dynomite.model import Level, Node
from trio_dynomite.native.frames import framed
from trio_dynomite.native.packed import read_entries
from trio_dynomite.protocol.calls import Call
from trio_dynomite.protocol.frames import (
    MISTAKES,
    FrameReader,
    Kind,
    effects_head,
)
from trio_dynomite.protocol.messages import (
    Ack,
    AnswerEntry,
    Answers,
    Digest,
    Digests,
    Fetch,
    Fields,
    GroupEntry,
    Groups,
    KnownKeys,
    Lack,
    Records,
    Results,
    Run,
    RunEntry,
    Slots,
    SyncSlots,
    read_answer,
)
from trio_dynomite.storage.store import Store
from trio_dynomite.turn import Turn
from trio_dynomite.wording import reason_of

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Batch
    from trio_dynomite.protocol.pipe import LinkPipe

_LONG_BYTES = 1 << 20
LATE_S = 0.1
"""If a digest takes longer, other replicas are asked instead."""
LATE = -1
LOCKED = 1
"""In place of a digest: a key is locked, so its record may be outdated."""
UNREADABLE = -2
"""In place of a digest: a record is in a damaged block, or storage has refused it."""
LOST = object()
"""The answer to a request whose link has ended."""
Answer = Callable[..., None]
"""Called with the answer to a request or LOST; for a command also with the clock of its effects."""
RequestOptions = tuple[Level, Level, int]
"""The read level, the write level and the protocol of a client's requests."""
LanePlace = tuple[int, int, bool]
"""The fields `lane`, `again` and `may_wait` of a group."""
NO_LANE: LanePlace = (0, 0, False)
AHEAD: LanePlace = (0, 1, False)
"""That of reads which the peer may return if their replies would be too many bytes."""


class Asked(Struct):
    """A pending request to a peer."""

    answer: Answer
    until_s: float = 0.0
    """The monotonic time until which the peer may execute it; 0 for requests that change nothing."""
    may_be_passed_on: bool = False
    call: type[Call] = Call
    """Reads the answer, if it is a call."""


DigestAnswer = Callable[[Sequence[int | None], Sequence[int]], None]
"""Called with the peer's digests, and this node's at the time of the question. In place of each of the first:
LATE if they are delayed, None if the link has ended."""


class Questions(Struct):
    """A pending DIGEST frame."""

    parts: list[tuple[DigestAnswer, Sequence[int]]]
    """Who has asked, with this node's digests."""
    count: int
    asked_s: float
    is_late: bool = False
    """The callbacks have been called with LATE."""


class LinkOwner(Protocol):
    """Knows the peer of a link, and what its events mean (`connections/outgoing.py`)."""

    def ping(self) -> None:
        """Send a heartbeat."""

    def handle(self, message: Fields) -> None:
        """Process a frame that answers no request."""

    def rejected(self, effects: Flat, view_number: int) -> None:
        """The peer does not accept this node as the primary of these effects."""

    def closed(self, reason: str) -> None:
        """The link has ended. The next two calls follow."""

    def unacknowledged(self, batch: Batch, view_number: int) -> None:
        """This batch may not have reached the peer."""

    def unanswered(self, asked: list[Asked]) -> None:
        """The peer may still execute these requests."""


@define(eq=False, repr=False)
class Link:
    """The opening end of a connection to a peer."""

    owner: LinkOwner
    node: Node
    """The peer."""
    pipe: LinkPipe
    turn: Turn
    store: Store
    digest_of: Callable[[Any], int]
    """Returns this node's digest of some keys."""
    unflushed: list[Link]
    """The roster's."""
    clock: Offset = field(factory=Offset)
    """The peer's monotonic clock, in which deadlines for its requests are given."""
    is_open: bool = False
    """The peer has accepted this node."""
    is_closed: bool = False
    was_welcome: bool = False
    may_be_direct: bool = False
    """It runs through a tunnel, and the peer has answered a knock."""
    is_replaced: bool = False
    """This node has ended it, because it has just heard from the peer by another route."""
    on_closed: Callable[[], None] = lambda: None
    """Called when everything pending is resolved."""
    heard_s: float = 0.0
    """Monotonic time at which the peer last sent anything, or read a part of a long frame."""
    ponged_s: float = 0.0
    """Monotonic time of its last answer to a ping."""
    unacked_bytes: int = 0
    received_bytes: int = 0
    _room_made: int = 0
    """Its value at the last check."""
    _unacked: deque[tuple[Batch, int]] = field(factory=deque)
    """The unacknowledged batches in the order in which ACK counts them, each with its view number."""
    _acked: int = 0
    _asked: dict[int, Asked] = field(factory=dict)
    _next_id: int = 1
    _page_id: int = 0
    """The number of the last question of a sync or repair."""
    _runs: list[RunEntry] = field(factory=list)
    _groups: list[GroupEntry] = field(factory=list)
    _questions: list[tuple[Sequence[Any], DigestAnswer, Sequence[int]]] = field(factory=list)
    """This turn's arguments of `ask_digests`."""
    _digests: deque[Questions] = field(factory=deque)
    _line: FrameQueue = field(init=False)
    _handlers: Handlers = field(init=False)
    outbox: Outbox = field(init=False)

    def __attrs_post_init__(self) -> None:
        store = self.store
        self.outbox = Outbox(self.pipe, store.peer_gate)
        self._line = FrameQueue(store, self.turn, self.pipe, read_answer, self._handle, self._broke)
        self._line.reader = FrameReader(read_entries=read_entries, read_in_steps=reader_in_steps(store))
        usual: Handlers = {Ack: self._on_ack, Answers: self._on_answers, Digests: self._on_digests}
        self._line.let_core_read(usual)
        self._handlers = usual | {
            Results: self._on_results,
            Records: self._on_records,
            Slots: self._on_records,
        }

    @property
    def via(self) -> str:
        """The node within whose connection it runs, which may be the peer; "" if it is direct."""
        return self.pipe.via if isinstance(self.pipe, TunnelPipe) else ""

    # Requests

    def send_effects(self, batch: Batch, body: bytes, *, relay: bool = False, view_number: int = 0) -> None:
        """Send a batch, encoded as [origin, effects]. It is notified of its acknowledgement or loss."""
        batch.size = size = len(body)
        head = effects_head(Kind.RELAY if relay else Kind.EFFECTS, view_number, size)
        if size > _LONG_BYTES:  # without copying the body
            self.outbox.write(head)
            self.outbox.write(body)
        else:
            self.outbox.write(head + body)
        self._unacked.append((batch, view_number))
        self.unacked_bytes += size
        if self.turn.mono_s < batch.sent_s:
            batch.sent_s = self.turn.mono_s
        batch.outstanding += 1

    def wait_for_storage(self) -> None:
        """Send the next frames only when this node has stored all its writes so far."""
        if self.store.fetches and self.outbox.hold():
            self.unflushed.append(self)

    def write_when_stored(self, frame: bytes) -> None:
        """Send a frame as the answering end of a connection does, since it may acknowledge writes."""
        self.wait_for_storage()
        self.outbox.write(frame)

    def withhold(self) -> None:
        """End the link if it has frames whose writes storage may have refused."""
        if self.outbox.is_holding:
            self.close("a write could not be stored")

    @property
    def has_unacknowledged(self) -> bool:
        """Whether there are unacknowledged effects."""
        return bool(self._unacked)

    @property
    def is_quiet(self) -> bool:
        """Whether it is open, and nothing but heartbeats is under way."""
        return self.is_open and not (self._asked or self._unacked or self._questions or self._digests)

    @property
    def longest_bytes(self) -> int:
        """Bytes of the longest unacknowledged frame. Earlier frames wait for it if it fills their gap."""
        return max([batch.size for batch, _ in self._unacked], default=0)

    @property
    def awaits_page(self) -> bool:
        """Whether the peer may be encoding records for a sync or repair."""
        return self._page_id in self._asked

    def lag_s(self, now_s: float) -> float:
        """The age of the oldest unacknowledged frame."""
        return now_s - self._unacked[0][0].sent_s if self._unacked else 0.0

    def limit_unacknowledged(self, most_bytes: int) -> None:
        """End the link if the peer is too far behind. One frame may have any length."""
        if self.unacked_bytes > most_bytes and self.unacked_bytes - self.longest_bytes > most_bytes:
            self.close(f"{self.unacked_bytes} bytes are not acknowledged, over limits.peer_output")

    def look_at_pipe(self) -> None:
        """Count reading a long frame as a heartbeat, since pings wait behind that frame."""
        if self.pipe.room_made != self._room_made:
            self._room_made = self.pipe.room_made
            self.heard_s = self.turn.mono_s

    def serve(
        self,
        options: RequestOptions,
        requests: Any,
        place: LanePlace,
        answer: Answer,
        until_s: float,
        *,
        writes: bool,
        request_id: int = 0,
    ) -> None:
        """Have the peer serve requests until a monotonic time of this node; `answer` gets their replies.

        `writes`: one of them is a write. With a `request_id`, the end of the link is reported at once."""
        number = self._ask(Asked(answer, until_s if writes and not request_id else 0.0, place[2]))
        self._groups.append(
            GroupEntry(number, self.clock.at(until_s), *options, request_id, requests, *place)
        )
        self.unflushed.append(self)

    def ask(self, call: Call, answer: Answer, until_s: float = 0.0) -> None:
        """Have the peer serve a call.

        `until_s` is the monotonic time until which it may be executed; 0: no limit."""
        self._runs.append(call.entry(self._ask(Asked(answer, until_s, call=type(call)))))
        self.unflushed.append(self)

    def ask_ahead(self, call: Call, answer: Answer) -> None:
        """Like `ask`, before the requests and the other calls of this turn."""
        self.outbox.write(Run([call.entry(self._ask(Asked(answer, call=type(call))))]).encoded())

    def ask_digests(
        self, keys: Sequence[bytes | list[bytes] | Raw], answer: DigestAnswer, ours: Sequence[int] = ()
    ) -> None:
        """Ask for digests: each of a key, or of several together.

        `ours` are this node's digests at the end of this turn, if known."""
        if self.is_closed:
            self.turn.soon(partial(_tell, answer, None, len(keys)))
            return
        self._questions.append((keys, answer, ours))
        self.unflushed.append(self)

    def arrived(self) -> int:
        """Return the bytes of the frame that is arriving."""
        return len(self._line.reader.rest)

    def fetch(self, keys: list[bytes], answer: Answer, lacks: tuple[Lack, ...] = ()) -> None:
        """Ask for the peer's records of some keys, and for the deltas of others."""
        number = self._ask(Asked(answer))
        if lacks:
            self._page_id = number
        self.outbox.write(Fetch(number, keys, lacks).encoded())

    def sync(
        self,
        slots: list[int],
        digests: list[int],
        answer: Answer,
        known: tuple[KnownKeys, ...] = (),
        *,
        is_part: bool = False,
        wants_horizons: bool = False,
    ) -> None:
        """Ask for the peer's records in the slots whose digests differ."""
        number = self._page_id = self._ask(Asked(answer))
        self.outbox.write(SyncSlots(number, slots, digests, True, known, is_part, wants_horizons).encoded())

    def ping(self) -> None:
        """Send a heartbeat with this node's report."""
        self.owner.ping()

    def flush(self) -> None:
        """Send what the turn collected."""
        if self._groups:
            self.outbox.write(framed(Groups(self._groups)))
            self._groups = []
        if self._runs:
            self.outbox.write(Run(self._runs).encoded())
            self._runs = []
        if self._questions:
            self._send_questions()

    def _send_questions(self) -> None:
        questions, self._questions = self._questions, []
        asked: list[Any] = []
        parts: list[tuple[DigestAnswer, Sequence[int]]] = []
        for keys, answer, ours in questions:
            asked += keys
            # This turn's effects were sent before, so the peer's digests will include them, too.
            parts.append((answer, ours or [*map(self.digest_of, keys)]))
        self.outbox.write(framed(Digest(asked, True)))
        self._digests.append(Questions(parts, len(asked), self.turn.mono_s))

    def _ask(self, asked: Asked) -> int:
        number = self._next_id
        self._next_id = number + 1
        if self.is_closed:  # it has ended since the last answer
            self.turn.soon(lambda: asked.answer(LOST))
        else:
            self._asked[number] = asked
        return number

    # Answers

    def received(self, data: bytes) -> None:
        """Process bytes from the peer."""
        self.heard_s = self.turn.mono_s
        self.received_bytes += len(data)
        try:
            self._line.feed(data)
        except MISTAKES as error:
            self._broke(error)

    def _broke(self, mistake: Exception) -> None:
        self.close(f"{self.node.name} broke the peer protocol: {reason_of(mistake)}")

    def _handle(self, message: Fields) -> None:
        if self.is_closed:
            return
        if (handle := self._handlers.get(type(message))) is not None:
            handle(message)
        else:
            self.owner.handle(message)

    def _on_answers(self, answers: Answers) -> None:
        # Requests that were not executed come first: later ones on the same lane must not overtake them.
        entries = answers.entries
        for entry in entries if len(entries) == 1 else sorted(entries, key=_is_done):
            self._asked.pop(entry.number, _NOBODY).answer(entry.replies, entry.clock)

    def _on_results(self, results: Results) -> None:
        for result in results.entries:
            # Read before it is removed: after a malformed answer, the end of the link fails the call.
            value = self._asked.get(result.number, _NOBODY).call.read_answer(result.value)
            self._asked.pop(result.number, _NOBODY).answer(value, result.clock)

    def _on_digests(self, answered: Digests) -> None:
        digests, end = answered.digests, 0
        if len(digests) != self._digests[0].count:
            raise ValueError(f"{len(digests)} digests answer {self._digests[0].count} questions")
        for answer, ours in self._digests.popleft().parts:
            answer(digests[end : (end := end + len(ours))], ours)

    def _on_records(self, answered: Records | Slots) -> None:
        try:
            self._asked.pop(answered.number, _NOBODY).answer(answered)
        except UnreadableError as error:  # the question is gone, so whoever has asked would wait for ever
            self.store.abandon_turn(error)

    def again(self, message: Fields) -> None:
        """Process a frame once more, later than it has come."""
        self._line.take(message)

    def _on_ack(self, ack: Ack) -> None:
        while self._acked < ack.frames:
            self._acked += 1
            batch, view_number = self._unacked.popleft()
            self.unacked_bytes -= batch.size
            if self._acked in ack.rejected:
                self.owner.rejected(batch.effects, view_number)
                batch.lost()
            else:
                batch.acked(self.node.datacenter)

    def awaits(self, batch: Batch) -> bool:
        """Whether the peer was sent this batch, and has not acknowledged it yet."""
        return any(one is batch for one, _ in self._unacked)

    def give_up_waiting(self) -> None:
        """Report an unknown outcome to all requests that wait for this peer's acknowledgement."""
        for batch, _ in self._unacked:
            batch.expire()

    # The end

    def close(self, reason: str) -> None:
        """End the link. Data that the peer has not received yet is discarded."""
        self.pipe.abort(reason)

    def close_as_replaced(self, reason: str) -> None:
        """End the link because the caller opens another one now. Requests wait for that."""
        self.is_replaced = True
        self.close(reason)

    def drained(self) -> None:
        """Nothing waits for room here."""

    def closed(self, reason: str) -> None:
        """Resolve everything pending after the connection has ended."""
        if self.is_closed:
            return
        self.is_closed, self.is_open = True, False
        self._line.is_closed = True
        self._line.stop()
        self.outbox.clear()
        self.owner.closed(reason)
        lost = list(self._unacked)
        self._unacked.clear()
        for batch, view_number in lost:
            self.owner.unacknowledged(batch, view_number)
            batch.lost()
        asked, self._asked = self._asked, {}
        self.owner.unanswered(list(asked.values()))
        self.forget_digests()
        self.on_closed()

    @property
    def is_late(self) -> bool:
        """Whether a digest is overdue, because the peer or the network is slow."""
        return bool(self._digests) and self.turn.mono_s - self._digests[0].asked_s > LATE_S

    def look_at_digests(self) -> None:
        """Call the callbacks of overdue digests with LATE."""
        for asked in list(self._digests) if self.is_late else ():
            if not asked.is_late and self.turn.mono_s - asked.asked_s > LATE_S:
                asked.is_late = True
                for answer, ours in asked.parts:
                    _tell(answer, LATE, len(ours))

    def forget_digests(self) -> None:
        """Fail all pending questions for digests, and ignore their answers."""
        asked = [(answer, len(ours)) for sent in self._digests for answer, ours in sent.parts]
        asked += [(answer, len(keys)) for keys, answer, _ in self._questions]
        for sent in self._digests:
            sent.parts = []
        self._questions = []
        for answer, count in asked:
            _tell(answer, None, count)


def _nobody(*answer: Any) -> None:
    """Ignore the answer."""


_NOBODY = Asked(_nobody)


def _is_done(entry: AnswerEntry) -> bool:
    """Whether the requests of an ANSWERS entry were executed."""
    return entry.replies is not None


def _tell(answer: DigestAnswer, news: int | None, count: int) -> None:
    """Give `news` in place of so many digests."""
    answer([news] * count, [0] * count)
