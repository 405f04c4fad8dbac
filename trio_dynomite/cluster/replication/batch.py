"""A batch: effects for one set of replicas, and the requests that wait for their acknowledgement.

All effects that a primary makes in a turn for the same replicas leave in one frame. One acknowledgement
counts for all of them, and each waiting request costs only a list entry.

While the replicas are busy with a batch, the next one grows.

It is the only record of a frame in flight. Links and `coordinator/replication/in_flight.py` have only the
order of batches.
"""

from collections.abc import Callable, Iterator, Sequence
from math import inf
from typing import Any, Protocol

from msgspec import Struct, field

from trio_dynomite.data.effect import FIELDS, Flat, each_key
from trio_dynomite.protocol.replies import error, is_failure


class Waiter(Protocol):
    """Receives a reply, once."""

    def done(self, reply: bytes) -> None:
        """Take the reply."""


class CommitQueue(Protocol):
    """Has a batch until it is committed. Both functions take the queue first."""

    @property
    def committed(self) -> Callable[[Any, Batch], None]:
        """Called when a majority has a batch with quorum writes."""

    @property
    def failed(self) -> Callable[[Any], None]:
        """Called when that has become impossible, or has taken too long."""


class Batch(Struct, eq=False):
    """Effects on their way to the nodes of one replica set."""

    effects: Flat = field(default_factory=list)
    waiting: list[tuple[int, Waiter, bytes]] = field(default_factory=list)
    """(acknowledgements needed from other replicas, waiter, reply)."""
    quorum_writes: list[int] = field(default_factory=list)
    """The start and end of each stretch of `effects` that quorum writes have made."""
    reply_records: dict[int, list[tuple[int, int, Sequence[bytes]]]] = field(default_factory=dict)
    """As in `ReplyRecords`."""
    is_joint: bool = False
    """Whether it has a command on several keys."""
    is_direct: bool = False
    """Whether the replicas of other datacenters get it without a gateway."""
    is_urgent: bool = False
    """Must be sent at the end of this turn: a later request depends on its arrival."""
    held_since_s: float | None = None
    """When it was first held back until replicas acknowledge an earlier batch."""
    acks: int = 0
    acked_in: tuple[str, ...] = ()
    """The datacenter of each acknowledgement."""
    outstanding: int = 0
    """Replicas that have not acknowledged yet."""
    on_done: Callable[[bool], None] | None = None
    """Called when no replica is outstanding, with whether all have acknowledged."""
    losses: int = 0
    origin: int = 0
    """The id of the node that made the effects, if that is not their primary (`coordinator/locks/`)."""
    is_hinted: bool = False
    """Its effects are in the hints already, so a loss adds none."""
    is_counted: bool = True
    """False for the result of `uncounted`."""
    size: int = 0
    """The bytes of its encoded effects."""
    sent_s: float = inf
    """When it was first sent."""
    due_s: float = -inf
    """Its deadline, without the time in which this node was late."""
    keys: set[bytes] | None = None
    keyed: int = 0
    """The keys of so many of its effects, once a read has asked for them (`replication/leased.py`)."""

    # What a batch has from the moment in which it joins a queue
    queue: CommitQueue | None = None
    """None again when it is committed or unresolved."""
    number: int = 0
    majority: int = 0
    """The acknowledgements that commit it; 0 if it has no quorum writes, and only waits behind others."""
    since: int = 0
    """As in `UncommittedTail`."""
    body: bytes = b""
    before: bytes = b""
    """The frames that precede it: its guard with four racks or more, and its reply records."""
    replies: dict[int, bytes] | None = None
    """The parts of those records."""
    spared: tuple[bytes, ...] = ()
    """Keys of earlier writes at `DC_ONE` that may be only on this node."""

    def mark_quorum(self, first: int) -> None:
        """Note that the effects from `first` on belong to a quorum write."""
        quorum_writes, end = self.quorum_writes, len(self.effects)
        if quorum_writes and quorum_writes[-1] == first:
            quorum_writes[-1] = end
        elif first < end:
            quorum_writes += (first, end)

    @property
    def is_all_quorum(self) -> bool:
        """Whether all its effects belong to quorum writes."""
        return self.quorum_writes == [0, len(self.effects)]

    @property
    def is_awaited(self) -> bool:
        """Whether a request waits for acknowledgements, or may begin to wait for a majority."""
        return bool(self.waiting or (self.acks < self.majority and self.outstanding))

    def uncounted(self) -> Batch:
        """Return a copy for a replica whose acknowledgement must not count."""
        return Batch(self.effects, origin=self.origin, is_counted=False)

    def leave_queue(self) -> None:
        """Drop what only an uncommitted batch needs."""
        self.queue, self.body, self.before, self.replies, self.keys = None, b"", b"", None, None
        if not self.outstanding and (self.acks or self.losses):
            self.effects = []

    def acked(self, datacenter: str = "") -> None:
        """Count an acknowledgement."""
        self.acked_in += (datacenter,)
        self.acks = acks = self.acks + 1
        self.outstanding -= 1
        waiting, self.waiting = self.waiting, []
        for entry in waiting:
            if entry[0] > acks:
                self.waiting.append(entry)
        if acks == self.majority and (queue := self.queue) is not None:
            queue.committed(queue, self)
        for need, waiter, reply in waiting:
            if need <= acks:
                waiter.done(reply)
        if not self.outstanding:
            self._done()

    def count(self, answer: object, clock: int = 0) -> None:
        """Count the answer to a call that stands for a frame. Only True acknowledges it."""
        if answer is True:
            self.acked()
        else:
            self.lost()

    def _done(self) -> None:
        if self.queue is None:
            self.effects, self.keys = [], None  # it may stay as the last batch that was sent
        if self.on_done is not None:
            self.on_done(not self.losses)

    def lost(self) -> None:
        """Count a replica whose connection ended before it acknowledged."""
        self.outstanding -= 1
        self.losses += 1
        self._fail_above(self.acks + self.outstanding)
        if not self.outstanding:
            self._done()

    def expire(self) -> None:
        """Fail all waiting requests after their deadline."""
        self._fail_above(-1)

    def _fail_above(self, possible: int) -> None:
        """Fail whatever needs more acknowledgements than are possible."""
        failed = [entry for entry in self.waiting if entry[0] > possible]
        self.waiting = [entry for entry in self.waiting if entry[0] <= possible]
        if self.majority > max(possible, 0) and (queue := self.queue) is not None:
            queue.failed(queue)
        for need, waiter, _ in failed:
            waiter.done(outcome_unknown(need + 1, self.acks + 1))


def quorum_keys(effects: Flat, quorum_writes: list[int]) -> Iterator[bytes]:
    """Iterate over the keys in the stretches of `Batch.quorum_writes`."""
    keys = each_key(effects)
    for start, end in zip(quorum_writes[::2], quorum_writes[1::2], strict=True):
        yield from keys[start // FIELDS : end // FIELDS]


def non_quorum_keys(effects: Flat, quorum_writes: list[int]) -> Iterator[bytes]:
    """Iterate over the keys between these stretches: those that were written at `DC_ONE`."""
    return quorum_keys(effects, [0, *quorum_writes, len(effects)])


def outcome_unknown(required: int, received: int) -> bytes:
    """The error for a write that fewer replicas than required have acknowledged."""
    return error(
        f"UNKNOWN the outcome of the write is unknown: {received} of {required} replicas acknowledged"
        " in time; it may be kept"
    )


def nothing_done(reason: str) -> bytes:
    """The error for a request that was not executed anywhere."""
    return error(f"NOREPLICAS {reason}; nothing was written")


def overloaded(reason: str) -> bytes:
    """The error for a request that found no room."""
    return error(f"OVERLOADED {reason}; nothing was done, try again")


_UNDONE = (b"-NOREPLICAS", b"-TIMEOUT", b"-OVERLOADED", b"-OOM", b"-MISCONF")


def is_undone(failure: bytes) -> bool:
    """Whether an error means that nothing was written."""
    return failure.startswith(_UNDONE)


def is_unknown(reply: bytes) -> bool:
    """Whether a node says that a request may have written. A script's own error can begin alike."""
    return reply.startswith(b"-UNKNOWN ") and is_failure(reply)


def partly_done(failure: bytes) -> bytes:
    """The error for a write of several keys if some were written before `failure`."""
    if not is_undone(failure):
        return failure
    reason, _, _ = failure[1:-2].decode().partition("; nothing was")
    return error(f"UNKNOWN only a part of the keys was written: {reason}")
