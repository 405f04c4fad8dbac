"""Hold key-space events and the messages of scripts until the writes before them can be read.

A message follows these writes on each connection to a replica. After quorum writes, it also waits until a
majority has them. Its **record** travels in their frame like a reply record, so it outlasts this node if they
do (`message_records.py`). The messages of one replica set keep their order.

At `DC_EACH_SAFE_QUORUM`, only the reply shows that other datacenters have a write. There, messages leave just
before the reply, in the order of their requests.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Protocol

from attrs import define, field

from trio_dynomite.coordinator.replication.reply_log import MESSAGES
from trio_dynomite.protocol.calls import Numbered, Source

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Batch, Waiter
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet


@define(eq=False)
class Message:
    """A message of a script, or some key-space events."""

    words: list[bytes]
    """As for `calls.read_message`."""
    source: int
    """A `Source`; 0 for events that no client's write has caused."""
    is_local: bool = False
    """Whether it is only for this datacenter."""
    is_safe: bool = False
    """Whether it has a record, or needed none because nobody listened."""
    record: int = 0
    """The number of that record."""
    made_s: float = 0.0
    """The monotonic time of the record."""

    def joins(self, later: Message) -> bool:
        """Append later events of the same sort. Return whether they are such."""
        is_alike = (self.source, self.is_local, self.is_safe) == (later.source, later.is_local, later.is_safe)
        if not is_alike or self.source == Source.SCRIPT or self.words[1] != later.words[1]:
            return False
        self.words += later.words[2:]
        return True

    def call(self, roster: Roster, floor: int) -> Numbered:
        """Return the call that carries it. `floor` is as in `Numbered`."""
        words, after = self.words, tuple([one.name for one in roster.neighbours.chosen if not one.is_up])
        return Numbered(0, words[0], words[1:], self.source, self.is_safe, self.record, floor, after)


class Outlet(Protocol):
    """Where messages go (`server/messages/audience.py`)."""

    @property
    def moment(self) -> tuple[int, float]:
        """The run of this node, within which records are numbered, and the monotonic time."""

    @property
    def is_wanted(self) -> bool:
        """Whether any node may have subscribers."""

    @property
    def is_sending(self) -> bool:
        """Whether messages of writes are on their way to other nodes."""

    def spread(self, message: Message) -> None:
        """Give a message to the subscribers of all nodes."""

    def lose(self, message: Message) -> None:
        """Tell all nodes that they miss a message whose write may have been answered."""

    def note_unresolved(self, message: Message) -> None:
        """Find out whether the write of a recorded message has survived, and `end` the message."""


@define(eq=False)
class _Held:
    """A message, and the batch with the last write before it."""

    replica_set: ReplicaSet
    batch: Batch
    message: Message
    own: Batch
    """The batch with its own write, which is mostly the same."""
    places: list[int]
    """How many effects that had at the message, or at each event."""
    is_new: bool = True
    """Whether it is of this turn. Only its end shows whether the batch has a quorum write."""
    is_of_quorum: bool = False
    """Whether only quorum writes have made the message. Others have their replies at once."""
    lacks_majority: bool = False
    has_failed: bool = False

    def await_majority(self) -> None:
        """Begin to wait, if the batch has a quorum write that is not acknowledged."""
        batch, needed, self.is_new = self.batch, self.replica_set.others_needed, False
        stretches = self.own.quorum_writes
        self.is_of_quorum = bool(stretches) and (
            self.own.is_all_quorum or all([bisect_left(stretches, at) % 2 for at in self.places])
        )
        if batch.quorum_writes and batch.acks < needed:
            self.lacks_majority, self.has_failed = True, not batch.outstanding
            batch.waiting.append((needed, self, b""))

    def done(self, reply: bytes) -> None:
        """Note that a majority has the batch, or by an error that none has acknowledged it."""
        self.lacks_majority, self.has_failed = False, bool(reply)


@define(eq=False)
class Announcer:
    """The waiter of a request whose messages leave only if it succeeds."""

    held: HeldMessages
    messages: list[Message]
    expected: bytes
    """The reply of a success."""
    waiter: Waiter | None = None
    """Gets the reply, once."""
    reply: bytes | None = None

    def before(self, waiter: Waiter) -> Waiter:
        """Pass the reply on to `waiter`; return itself."""
        self.waiter = waiter
        return self

    def done(self, reply: bytes) -> None:
        """Take the reply."""
        self.reply = reply
        if not self.messages:
            self.finish()
        self.held.announce()

    def finish(self) -> None:
        """Publish the messages, and pass on the reply. After an error, an outcome query may yet answer it."""
        for message in self.messages:
            if self.reply != self.expected and message.record:
                self.held.outlet.lose(message)
            self.held.end(message, is_sent=self.reply == self.expected)
        waiter, self.waiter = self.waiter, None
        if waiter is not None and self.reply is not None:
            waiter.done(self.reply)


@define(eq=False)
class HeldMessages:
    """The messages that wait on one node."""

    waiting: list[_Held] = field(factory=list)
    outlet: Outlet = field(init=False)
    _recorded: int = 0
    _open: dict[int, None] = field(factory=dict)
    """The numbers of the records whose messages may yet be sent."""
    unresolved: dict[int, ReplicaSet] = field(factory=dict)
    """Those of them whose writes this node has yet to keep or withdraw. Later messages wait for that."""
    _announcers: deque[Announcer] = field(factory=deque)
    _gathered: list[Message] | None = None
    _gathers_events: bool = False
    _batch: Batch | None = None
    """That of the running write, if it is not the usual one."""

    @property
    def is_busy(self) -> bool:
        """Whether a message would be lost if this node stopped now."""
        return bool(self.waiting or self._open) or self.outlet.is_sending

    @property
    def floor(self) -> int:
        """The lowest number of a record whose message may yet be sent."""
        return next(iter(self._open), self._recorded + 1)

    @contextmanager
    def gathering(
        self, batch: Batch, *, is_wanted: bool, with_events: bool = False
    ) -> Iterator[list[Message]]:
        """Run writes whose effects go to `batch`. If wanted, collect their messages for the caller."""
        gathered: list[Message] = []
        self._gathered = gathered if is_wanted else None
        self._gathers_events = with_events
        self._batch = batch
        try:
            yield gathered
        finally:
            self._gathered, self._gathers_events, self._batch = None, False, None

    def announcer(self, messages: list[Message], expected: bytes) -> Announcer:
        """Hold messages until the result is given the reply, and all earlier ones have theirs."""
        self._announcers.append(announcer := Announcer(self, messages, expected))
        return announcer

    def announce(self) -> None:
        """Let the announcers finish that may."""
        while self._announcers and self._announcers[0].reply is not None:
            self._announcers.popleft().finish()

    def add(self, replica_set: ReplicaSet | None, message: Message) -> None:
        """Publish a script's message after the writes that `replica_set` has had so far."""
        if self._gathered is not None:
            self._gathered.append(message)
        elif replica_set is None or replica_set.is_alone:
            self.outlet.spread(message)
        else:
            self._hold(
                replica_set, replica_set.batch if replica_set.batch.effects else replica_set.sent, message
            )

    def add_event(self, replica_set: ReplicaSet, event: Message) -> None:
        """Publish an event after the write that is running, since a failover could run it again."""
        if self._gathers_events and (gathered := self._gathered) is not None:
            if not (gathered and gathered[-1].joins(event)):
                gathered.append(event)
        elif replica_set.is_primary and replica_set.has_quorum_frames:
            self._hold(replica_set, replica_set.batch, event)
        else:
            self.outlet.spread(event)

    def _hold(self, replica_set: ReplicaSet, batch: Batch, message: Message) -> None:
        last = replica_set.direct if replica_set.direct.effects else batch
        own = self._batch or replica_set.batch
        last.is_urgent = True
        before = self.waiting[-1] if self.waiting else None
        if (
            before
            and before.is_new
            and before.batch is last
            and before.own is own
            and before.message.joins(message)
        ):
            before.places.append(len(own.effects))
            return
        self.waiting.append(_Held(replica_set, last, message, own, [len(own.effects)]))
        self._record(replica_set, own, message)

    def record(self, replica_set: ReplicaSet, batch: Batch, messages: Iterable[Message]) -> None:
        """Record gathered messages with the quorum write that has made them. Each needs its `end`."""
        for message in messages if batch.quorum_writes else ():
            message.is_safe = replica_set.has_quorum_frames
            self._record(replica_set, batch, message)

    def _record(self, replica_set: ReplicaSet, batch: Batch, message: Message) -> None:
        if message.source and replica_set.has_quorum_frames and self.outlet.is_wanted:
            message.record = self._recorded = self._recorded + 1
            (run, message.made_s), self._open[message.record] = self.outlet.moment, None
            batch.reply_records.setdefault(MESSAGES, []).append((message.record, run, message.words))

    def end(self, message: Message, *, is_sent: bool) -> None:
        """Publish a message, or drop it."""
        self._open.pop(message.record, None)
        if is_sent:
            self.outlet.spread(message)

    def fail(self, message: Message) -> None:
        """Note that a message's quorum write has found no majority. An outcome query may yet answer it."""
        if message.record:
            self.outlet.note_unresolved(message)

    def publish(self) -> None:
        """Publish what may leave. The batches of the waiting messages must have been sent."""
        waiting, self.waiting = self.waiting, []
        held_up = set(self.unresolved.values())
        for held in waiting:
            if held.is_new:
                self._begin(held)
            if held.has_failed:
                self.fail(held.message)
                if held.message.record:
                    self.unresolved[held.message.record] = held.replica_set
                if held.message.source and not held.is_of_quorum:
                    self.outlet.lose(Message([], held.message.source))
            elif held.lacks_majority or held.replica_set in held_up:
                held_up.add(held.replica_set)
                self.waiting.append(held)
            else:
                self.end(held.message, is_sent=True)

    def _begin(self, held: _Held) -> None:
        message, own, replica_set = held.message, held.own, held.replica_set
        held.await_majority()
        message.is_safe = held.is_of_quorum and replica_set.has_quorum_frames
        if not own.quorum_writes:  # only a quorum frame has records
            own.reply_records.pop(MESSAGES, None)
            self._open.pop(message.record, None)
            message.record = 0
        if message.source == Source.EVENT and (own is replica_set.batch or own is replica_set.direct):
            message.source = 0  # nothing was written
