"""Hold key-space events and the messages of scripts until the writes before them can be read.

A message follows these writes on each connection to a replica. After quorum writes, it also waits until a
majority has them, and is dropped if their outcome is unknown. The messages of one replica set keep their
order.

At `DC_EACH_SAFE_QUORUM`, only the reply shows that other datacenters have a write. There, messages leave just
before the reply, in the order of their requests.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Batch, Waiter
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet


@define(eq=False)
class _Held:
    """A message, and the batch with the last write before it."""

    replica_set: ReplicaSet
    batch: Batch
    publish: Callable[[], None]
    is_new: bool = True
    """Whether it is of this turn. Only its end shows whether the batch has a quorum write."""
    lacks_majority: bool = False
    has_failed: bool = False

    def await_majority(self) -> None:
        """Begin to wait, if the batch has a quorum write that is not acknowledged."""
        batch, needed, self.is_new = self.batch, self.replica_set.others_needed, False
        if batch.quorum_writes and batch.acks < needed:
            self.lacks_majority, self.has_failed = True, not batch.outstanding
            batch.waiting.append((needed, self, b""))

    def done(self, reply: bytes) -> None:
        """Note that a majority has the batch, or by an error that none has acknowledged it."""
        self.lacks_majority, self.has_failed = False, bool(reply)


@define(eq=False)
class Announcer:
    """The waiter of a request whose messages leave only if it succeeds."""

    on_done: Callable[[], None]
    messages: list[Callable[[], None]]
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
        self.on_done()

    def finish(self) -> None:
        """Publish the messages, and pass on the reply."""
        for publish in self.messages if self.reply == self.expected else ():
            publish()
        waiter, self.waiter = self.waiter, None
        if waiter is not None and self.reply is not None:
            waiter.done(self.reply)


@define(eq=False)
class HeldMessages:
    """The messages that wait on one node."""

    waiting: list[_Held] = field(factory=list)
    _announcers: deque[Announcer] = field(factory=deque)
    _gathered: list[Callable[[], None]] | None = None

    @contextmanager
    def gathering(self, *, is_wanted: bool) -> Iterator[list[Callable[[], None]]]:
        """If wanted, collect the messages that are added, for `announcer`."""
        gathered: list[Callable[[], None]] = []
        self._gathered = gathered if is_wanted else None
        try:
            yield gathered
        finally:
            self._gathered = None

    def announcer(self, messages: list[Callable[[], None]], expected: bytes) -> Announcer:
        """Hold messages until the result is given the reply, and all earlier ones have theirs."""
        self._announcers.append(announcer := Announcer(self._announce, messages, expected))
        return announcer

    def _announce(self) -> None:
        while self._announcers and self._announcers[0].reply is not None:
            self._announcers.popleft().finish()

    def add(self, replica_set: ReplicaSet | None, publish: Callable[[], None]) -> None:
        """Call `publish` after the writes that `replica_set` has had so far."""
        if self._gathered is not None:
            self._gathered.append(publish)
        elif replica_set is None or replica_set.is_alone:
            publish()
        else:
            self._hold(
                replica_set, replica_set.batch if replica_set.batch.effects else replica_set.sent, publish
            )

    def add_event(self, replica_set: ReplicaSet, publish: Callable[[], None]) -> None:
        """Call `publish` after the write that is running, since a failover could run it again."""
        if replica_set.is_primary and replica_set.has_quorum_frames:
            self._hold(replica_set, replica_set.batch, publish)
        else:
            publish()

    def _hold(self, replica_set: ReplicaSet, batch: Batch, publish: Callable[[], None]) -> None:
        last = replica_set.direct if replica_set.direct.effects else batch
        last.is_urgent = True
        self.waiting.append(_Held(replica_set, last, publish))

    def publish(self) -> None:
        """Publish what may leave. The batches of the waiting messages must have been sent."""
        waiting, self.waiting = self.waiting, []
        held_up: set[ReplicaSet] = set()
        for held in waiting:
            if held.is_new:
                held.await_majority()
            if held.has_failed:
                continue
            if held.lacks_majority or held.replica_set in held_up:
                held_up.add(held.replica_set)
                self.waiting.append(held)
            else:
                held.publish()
