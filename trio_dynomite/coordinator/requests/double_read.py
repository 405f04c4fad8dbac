"""Quorum reads on several replica sets that show one moment, usually without locks.

All reads run twice, each with the digest of its records, and the second round begins when the first has
ended. A quorum read waits for locked keys, and sees all that was committed before it began. A write changes
the digest, even if it restores the value or deletes a key again. So if both rounds agree, all records were
current between them, whichever nodes have answered. Otherwise, the transaction coordinator runs the reads.

The moment that they show is not before the end of the first round. So until then, other clients with the same
reads **join**, and get the same replies. That keeps many readers of hot keys from each paying for the writer.

Each round could wait for the writer again. So a read that meets a lock is first offered to the transaction
coordinator (`locks/hot_keys.py`), and waits only if that refuses. A large read has many parts, and each could
wait for another large write. So it takes locks as soon as one of them meets such a write.

`forwarding/joint_reads.py` does the same for the native core.

Source: the "double collect" in Afek and others, "Atomic Snapshots of Shared Memory", 1993.
"""

from collections.abc import Callable, Hashable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.repeats import TOO_LONG
from trio_dynomite.coordinator.requests import primary_reads
from trio_dynomite.coordinator.requests.internal_commands import (
    ANY_LOCK,
    BEHIND,
    BLOCKED_BY_LOCK,
    CROSS_SLOT,
    LARGE_WRITE,
    NO_LOCK,
    TRANSACTION,
    WITH_DIGEST,
    is_large,
    pack_transaction,
    without_digest,
)
from trio_dynomite.coordinator.requests.lanes import NO_LANES, Lanes
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import error, is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.model import Level

_NO_DIGEST = (BLOCKED_BY_LOCK, CROSS_SLOT, b"-ERR unknown command")
"""It has met a lock, the ring has changed, or the node is of 0.5.0."""
_WORDS_AT_ONCE = 2000
"""More could not be read, or unlocked, within the timeout of one read."""
_READS_MIN = 16
"""So many run at once even on a node that is crowded, as by the long replies of the first."""


@define(eq=False)
class DoubleRead:
    """Some reads of one client. Its next requests must wait for their replies."""

    router: Router
    reads: list[tuple[ReplicaSet, list[bytes]]]
    """Each with the replica set of all its keys."""
    level: Level
    resp: int
    then: Callable[[list[bytes]], None]
    """Gets a reply for each read."""
    lanes: Lanes = NO_LANES
    """Those of the client, if earlier requests may be under way."""
    split: Callable[[bytes], list[bytes]] = elements
    """Finds the replies in that of a transaction."""
    _keys: list[bytes] = field(init=False)
    _stops_at: bytes = field(default=NO_LOCK, init=False)
    """The locks for which its parts do not wait."""
    _name: Hashable = field(default=None, init=False)
    """Its entry in `Router.first_rounds`, while it has one."""
    _readers: list[Callable[[list[bytes]], None]] = field(factory=list, init=False)
    _first: list[bytes] | None = field(default=None, init=False)
    """The replies of the first round, once that has ended."""
    _replies: list[bytes] = field(factory=list, init=False)
    """Those of the reads that this round has begun."""
    _size: int = field(default=0, init=False)
    """Their bytes."""
    _missing: int = field(default=0, init=False)
    _failure: bytes | None = field(default=None, init=False)
    _needs_locks: bool = field(default=False, init=False)

    def start(self) -> None:
        """Begin the first round, or join one."""
        if not self.lanes.are_busy:  # else it must follow the earlier requests of its client
            name = (self.level, self.resp, *[tuple(read) for _, read in self.reads])
            if (readers := self.router.first_rounds.get(name)) is not None:
                readers.append(self.then)
                return
            self._name, self.router.first_rounds[name] = name, self._readers
            self.lanes = NO_LANES  # it may outlive its first client
        self._readers.append(self.then)
        self._keys = [*{key: None for _, read in self.reads for key in WITH_DIGEST.keys([b"", b"", *read])}]
        if is_large(len(self._keys)):
            self._stops_at = LARGE_WRITE
        elif self._name is not None and not primary_reads.reads_everywhere(self.router, self.level):
            self._stops_at = ANY_LOCK
        self._begin()

    def _begin(self) -> None:
        """Run the first round, unless it would stop at a lock that this node knows."""
        self._first, self._replies, self._needs_locks = None, [], False
        self._size = 0
        if self._stops_at == ANY_LOCK and not self.router.are_free(self._keys):
            self._offer()
        else:
            self._read_next()

    # Rounds

    def _read_next(self) -> None:
        """Run the next reads, and go on when all have their replies."""
        self._missing, words = 1, 0
        while words < _WORDS_AT_ONCE and len(self._replies) < len(self.reads):
            replica_set, read = self.reads[len(self._replies)]
            self._missing, words = self._missing + 1, words + len(read)
            self._replies.append(b"")
            self._submit(replica_set, read, ReplyTo(partial(self._replied, len(self._replies) - 1)))
            if self._failure is not None or (self._missing > _READS_MIN and self.router.load.is_crowded):
                break
        self._one_less()

    def _submit(self, replica_set: ReplicaSet, read: list[bytes], waiter: ReplyTo) -> None:
        args = [WITH_DIGEST.name.encode(), self._stops_at, *read]
        request = Request(WITH_DIGEST, args, self.level, self.level, self.resp, self.lanes, waiter)
        if replica_set.is_retired:
            reply = self.router.submit(WITH_DIGEST, args, request)
        else:
            reply = self.router.submit_to(replica_set, WITH_DIGEST, args, request)
        if reply is not None:
            waiter.done(reply)

    def _replied(self, at: int, reply: bytes) -> None:
        self._size += len(reply)
        if self._size > self.router.keyspace.reply_max and len(self.reads) > 1:
            reply = error(TOO_LONG)
        if reply.startswith(_NO_DIGEST):
            self._needs_locks = True
        elif is_error(reply):
            self._failure = self._failure or reply
        elif self._first is not None and reply != self._first[at]:
            self._needs_locks = True
        elif self._first is not None:
            reply = self._first[at]  # so that it takes its memory once
        self._replies[at] = reply
        self._one_less()

    def _one_less(self) -> None:
        self._missing -= 1
        if self._missing:
            return
        if self._failure is not None:
            self._close()
            self._answer(self._failure)
        elif self._stops_at == ANY_LOCK and BLOCKED_BY_LOCK in self._replies:
            self._offer()
        elif self._needs_locks:
            self._close()
            self._lock()
        elif len(self._replies) < len(self.reads):
            self.router.turn.soon(self._read_next)
        elif self._first is None:
            self._close()
            self._first, self._replies = self._replies, []
            self._size = 0
            self._read_next()
        else:
            self._pass_on([without_digest(reply) for reply in self._replies])

    def _close(self) -> None:
        """Let no more clients join."""
        self.router.first_rounds.pop(self._name, None)
        self._name = None

    # At the transaction coordinator

    def _offer(self) -> None:
        request = self._as_transaction(partial(self._offer_answered, len(self._readers)))
        if (reply := self.router.offer(request)) is not None:
            request.waiter.done(reply)

    def _offer_answered(self, count: int, reply: bytes) -> None:
        """Answer the first `count` readers. The others may have joined after the transaction has run."""
        if reply == BEHIND or is_error(reply):
            self._stops_at = NO_LOCK
        else:
            replies, served = self.split(reply), self._readers[:count]
            del self._readers[:count]
            for then in served:
                then(replies)
        if self._readers:
            self._begin()
        else:
            self._close()

    def _lock(self) -> None:
        """Run the reads as a transaction. That sees only what the primaries of this datacenter have."""
        router, request = self.router, self._as_transaction(self._answer)

        def transact(failure: bytes | None = None) -> None:
            if (reply := failure or router.submit_joint(TRANSACTION, request.args, request, b"")) is not None:
                self._answer(reply)

        if primary_reads.reads_everywhere(router, self.level):
            primary_reads.compare(router, self._keys, self.level, transact)
        else:
            transact()

    def _as_transaction(self, then: Callable[[bytes], None]) -> Request:
        packed = pack_transaction([], [read for _, read in self.reads])
        args = [TRANSACTION.name.encode(), packed, *self._keys]
        return Request(TRANSACTION, args, self.level, self.level, self.resp, NO_LANES, ReplyTo(then))

    def _answer(self, reply: bytes) -> None:
        """Pass on an error, or the reply to the transaction."""
        self._pass_on([reply] * len(self.reads) if is_error(reply) else self.split(reply))

    def _pass_on(self, replies: list[bytes]) -> None:
        for then in self._readers:
            then(replies)
