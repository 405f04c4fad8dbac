"""Send replies to a client in the order of its requests, and messages in between.

A reply that waits for another node takes a place in the queue, and later ones wait behind it.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, ClassVar

from attrs import define, field

from trio_dynomite.coordinator.requests.announcements import Unanswered
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import is_failure

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Batch
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.native.clients import Client
    from trio_dynomite.protocol.pipe import Pipe
    from trio_dynomite.server.server import Server


@define(eq=False)
class Outbox:
    """The outgoing half of a session."""

    server: Server
    pipe: Pipe
    database: int = field(default=0, init=False)
    """The database in which its commands run."""
    modes: int = field(default=0, init=False)
    """The modes that make its commands take the long path (`modes.py`)."""
    is_closing: bool = field(default=False, init=False)
    too_slow_since_s: float = field(default=0.0, init=False)
    """Since when more messages than the soft limit wait to be read; 0: they do not."""
    lanes: Lanes = field(factory=Lanes, init=False)
    """This client's requests to other nodes, in order."""
    pending_reads: dict[ReplicaSet, int] = field(factory=dict, init=False)
    """Replica sets on which reads are unanswered: a later write waits, so that they cannot see it."""
    unanswered: Unanswered = field(factory=Unanswered, init=False)
    """The writes in the queue, for which pushes and messages wait."""
    share: Callable[[ReplicaSet], bool] | None = field(default=None, init=False)
    """The replica sets that its latest command on all keys covers; None: all."""
    ticket: ClassVar[None] = None
    client: Client | None = field(default=None, init=False)
    """The client in the native core, if there is one."""
    _queue: deque[Place] = field(factory=deque, init=False)
    _is_touched: bool = field(default=False, init=False)
    _is_apart: bool = field(default=False, init=False)
    """The reply of the running command must have a place of its own."""
    _pushed: list[bytes] | None = field(default=None, init=False)
    """Messages to this client from the command that it runs: they follow its reply."""
    _queued_pushes: int = field(default=0, init=False)
    """Bytes of messages in the queue, until it is empty again."""

    def has_places(self) -> bool:
        """Whether anything is in the queue."""
        return bool(self._queue)

    def has_replies(self, *, is_blocked: bool) -> bool:
        """Whether replies may have been made, and not sent. A place may wait for the rest of its replies.

        `is_blocked`: it waits for elements. The place of a flush blocks, too, but that has written."""
        is_in_core = self.client is not None and self.client.has_work()
        is_queued = any(not (is_blocked and place.blocks) and place.reading is None for place in self._queue)
        return is_in_core or is_queued or self.pipe.unsent > 0

    def wait(self, reading: ReplicaSet | None = None) -> Place:
        """Append and return a place for a later reply. `reading` is the replica set of a read."""
        place = Place(self, reading=reading)
        self.note(reading, 1)
        self._queue.append(place)
        return place

    def apart(self, submit: Callable[[], bytes | None]) -> bytes | None:
        """Run `submit`; if its reply comes later, give it a place of its own at the end of the queue."""
        was, self._is_apart = self._is_apart, True
        reply = submit()
        self._is_apart = was
        return reply

    def write_failed(self, kinds: int, error: bytes) -> None:
        """Note that a write whose reply has no place in the queue has failed.

        An empty place stands for it, so that pushes and messages wait until the error is sent."""
        self._queue.append(Place(self, b"", requests=0, writes=True, failure=error))
        self.unanswered.add(kinds, None)
        self.touch()

    def _skip_behind(self, error: bytes) -> None:
        """Called when the error of a failed write is about to be sent, for protocols with pushes."""

    def take_back(self) -> Place:
        """Remove and return the last place of the queue, whose reply does not go to the client."""
        return self._queue.pop()

    def wait_for(self, batch: Batch, need: int, reply: bytes) -> None:
        """`reply` may be sent when `batch` has `need` acknowledgements."""
        queue = self._queue
        if queue:
            last = queue[-1]
            if last.batch is batch and last.need == need and not self._is_apart:
                last.promised.append(reply)
                return
        place = Place(self, batch=batch, need=need, promised=[reply])
        queue.append(place)
        batch.waiting.append((need, place, reply))

    def note(self, reading: ReplicaSet | None, change: int) -> None:
        """Count a read on other nodes that has started (1) or ended (-1)."""
        if reading is None:
            return
        left = self.pending_reads.get(reading, 0) + change
        if left:
            self.pending_reads[reading] = left
        else:
            del self.pending_reads[reading]

    @property
    def is_fetched_for(self) -> bool:
        """Whether its requests may wait for records to be fetched. Then a command on all keys waits for all
        of them."""
        return self.server.coordinator.store.capabilities.is_remote

    def is_next(self, place: Place) -> bool:
        """Whether all replies before that of `place` have gone to the pipe."""
        return bool(self._queue) and self._queue[0] is place

    @property
    def is_waiting(self) -> bool:
        """Whether a reply is still missing."""
        return any(place.reply is None for place in self._queue)

    def touch(self) -> None:
        """Schedule `drain` for the end of the turn, because a reply has arrived."""
        if not self._is_touched:
            self._is_touched = True
            self.server.touched.append(self)

    def drain(self) -> None:
        """Send the replies at the head of the queue that have come."""
        self._is_touched = False
        queue, now_s = self._queue, self.server.coordinator.turn.mono_s
        late = self.server.statistics.durations.late
        out: list[bytes] = []
        failure, may_have_failed = b"", False
        while queue and (reply := queue[0].reply) is not None:
            out.append(reply)
            place = queue.popleft()
            if not place.is_blocked:
                late.append((now_s - place.asked_s, len(place.promised) or place.requests))
            elif place.messages:
                out += place.messages
            if place.failure or place.specs:
                failure = place.failure_of_write() or failure
                may_have_failed |= bool(failure or place.failure)
        if failure:
            self._skip_behind(failure)
        if not queue:
            self._queued_pushes = self.unanswered.kinds = 0
        if data := b"".join(out):
            if may_have_failed:
                self.send_failures(data)
            else:
                self.pipe.write(data)

    def send_failures(self, data: bytes) -> None:
        """Send whole replies, among which may be errors of the cluster. The native core calls it, too."""
        self.pipe.write(data)

    def push(self, data: bytes) -> None:
        """Send a message that answers no request, such as one of a channel. It keeps its order among the
        replies, except that of a blocking command. A client that does not read its messages is
        disconnected."""
        if self._pushed is not None:
            self._pushed.append(data)
        elif not self.is_closing:
            native = self.server.native
            if native is not None and self.client is not None and native.push(self.client, data):
                return
            queue = self._queue
            if not queue or (len(queue) == 1 and queue[0].blocks):
                self.pipe.write(data)
            else:
                self._queue_message(data)
            self.server.check_output(self, self.pipe.unsent + self._queued_pushes)

    @property
    def is_overtaken(self) -> bool:
        """Whether messages go ahead of the reply to its last command."""
        return bool(self._queue) and self._queue[-1].blocks

    def push_after_reply(self, data: bytes) -> None:
        """Send a message behind the reply that `is_overtaken`, once however often it comes."""
        place = self._queue[-1]
        if place.messages is None:
            place.messages = {}
        if data not in place.messages:
            place.messages[data] = None
            self._queued_pushes += len(data)

    def _queue_message(self, data: bytes) -> None:
        queue = self._queue
        self._queued_pushes += len(data)
        queue.insert(len(queue) - queue[-1].blocks, Place(self, data, requests=0))

    def _with_messages(self, reply: bytes | None, pushed: list[bytes]) -> bytes | None:
        """Combine a reply and the messages that the same command caused for this client."""
        if reply is None:
            self._queue_message(b"".join(pushed))
            return None
        return b"".join([reply, *pushed])


@define(eq=False)
class Place:
    """A place in a session's queue: for one reply, or for several writes that one batch answers."""

    session: Outbox
    reply: bytes | None = None
    """The reply, once it is known."""
    is_unheard: bool = False
    """Whether to drop the reply."""
    is_blocked: bool = False
    """Whether it belongs to a blocking command. Messages to the client do not wait behind it."""
    reading: ReplicaSet | None = None
    """The replica set, if it belongs to a read."""
    batch: Batch | None = None
    need: int = 0
    promised: list[bytes] = field(factory=list)
    """The replies of the writes, to be sent when the batch is acknowledged."""

    requests: int = 1
    """The number of requests that it answers; 0 for a message."""
    asked_s: float = field(init=False)
    """Monotonic time of the turn in which they came."""
    then: Callable[[bytes], None] | None = None
    """Receives the reply instead of the client."""
    writes: bool = False
    """Whether it belongs to writes."""
    specs: Sequence[CommandSpec] = ()
    """The specs of its requests, if each has a result of its own."""
    failure: bytes = b""
    """Its reply, if that begins with an error of the cluster. It is also set if the reply is dropped."""
    messages: dict[bytes, None] | None = None
    """Messages that follow its reply, if it `is_blocked`."""

    @asked_s.default
    def _now(self) -> float:
        return self.session.server.coordinator.turn.mono_s

    @property
    def blocks(self) -> bool:
        """Whether its command is still blocking."""
        return self.is_blocked and self.reply is None

    def failure_of_write(self) -> bytes:
        """Return the error of the cluster with which one of its writes has ended, if any."""
        if not self.specs:
            return self.failure if self.writes else b""
        if not self.reply or not (self.failure or b"\n-" in self.reply):
            return b""
        results = zip(self.specs, elements(b"*\r\n" + self.reply), strict=True)
        return next((reply for spec, reply in results if spec.write and is_failure(reply)), b"")

    def done(self, reply: bytes) -> None:
        """Set the reply. For several writes it is the first one's, or an error that applies to all."""
        promised, failure = self.promised, reply if is_failure(reply) else b""
        if promised:
            reply = b"".join(promised) if reply is promised[0] else reply * len(promised)
        self.reply = b"" if self.is_unheard else reply
        if self.reading is not None:
            self.session.note(self.reading, -1)
        if self.then is not None:
            self.then(self.reply)
        else:
            if failure:
                self.failure = failure
                self.session.unanswered.replica_set = None  # now pushes on that replica set must wait, too
            if reply[:1] == b"-" or (self.specs and b"\n-" in reply):
                for result in elements(b"*\r\n" + reply):
                    self.session.server.statistics.tallies.answered(result)
            self.session.touch()
