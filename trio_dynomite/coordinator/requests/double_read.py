"""Quorum reads on several replica sets that show one moment, usually without locks.

All reads run twice, each with the digest of its records, and the second round begins when the first has
ended. A quorum read waits for locked keys, and sees all that was committed before it began. A write changes
the digest, even if it restores the value or deletes a key again. So if both rounds agree, all records were
current between them, whichever nodes have answered. Otherwise, the transaction coordinator runs the reads.
Its locks cost a write for each key, so a large read first tries again while its keys are frozen
(`locks/freezes.py`).

`forwarding/joint_reads.py` does the same for the native core.

Source: the "double collect" in Afek and others, "Atomic Snapshots of Shared Memory", 1993.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.coordinator.requests import primary_reads
from trio_dynomite.coordinator.requests.internal_commands import (
    CROSS_SLOT,
    TRANSACTION,
    WITH_DIGEST,
    pack_transaction,
    without_digest,
)
from trio_dynomite.coordinator.requests.lanes import NO_LANES, Lanes
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.locks.freezes import Frozen
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.model import Level

_NO_DIGEST = (CROSS_SLOT, b"-ERR unknown command")
"""The ring has changed, or the node is of 0.5.0."""
_WORDS_AT_ONCE = 2000
"""After a large write, more keys could not be unlocked within the timeout of one read."""
_LOCKS_MAX = 500
"""A read of more keys freezes them."""
_FROZEN_ROUNDS = 4
"""The first ones may still meet writes that were under way."""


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
    _first: list[bytes] | None = field(default=None, init=False)
    _replies: list[bytes] = field(factory=list, init=False)
    """Those of the reads that this round has begun."""
    _missing: int = field(default=0, init=False)
    _frozen: Frozen | None = field(default=None, init=False)
    _frozen_rounds: int = field(default=0, init=False)

    def start(self) -> None:
        """Run a round."""
        self._replies = []
        self._read_next()

    def _read_next(self) -> None:
        """Run the next reads, and go on when all have their replies."""
        if self._frozen is not None:
            self._frozen.renew()
        self._missing, words = 1, 0
        while words < _WORDS_AT_ONCE and len(self._replies) < len(self.reads):
            replica_set, read = self.reads[len(self._replies)]
            self._missing, words = self._missing + 1, words + len(read)
            self._replies.append(b"")
            self._submit(replica_set, read, ReplyTo(partial(self._replied, len(self._replies) - 1)))
        self._one_less()

    def _submit(self, replica_set: ReplicaSet, read: list[bytes], waiter: ReplyTo) -> None:
        args = [WITH_DIGEST.name.encode(), *read]
        request = Request(WITH_DIGEST, args, self.level, self.level, self.resp, self.lanes, waiter)
        if replica_set.is_retired:
            reply = self.router.submit(WITH_DIGEST, args, request)
        else:
            reply = self.router.submit_to(replica_set, WITH_DIGEST, args, request)
        if reply is not None:
            waiter.done(reply)

    def _replied(self, at: int, reply: bytes) -> None:
        self._replies[at] = reply
        self._one_less()

    def _one_less(self) -> None:
        self._missing -= 1
        if self._missing:
            return
        if len(self._replies) == len(self.reads) or any(map(is_error, self._replies)):
            self._end_round(self._replies)
        elif self._may_freeze and self._has_met_writer:  # the rest of this round would be in vain
            self._first = None
            self._freeze()
        else:
            self.router.turn.soon(self._read_next)

    def _end_round(self, replies: list[bytes]) -> None:
        errors = [reply for reply in replies if is_error(reply)]
        failures = [error for error in errors if not error.startswith(_NO_DIGEST)]
        first, self._first = self._first, replies
        self._frozen_rounds += self._frozen is not None
        may_go_on = not errors and replies != first
        if may_go_on and (first is None or 0 < self._frozen_rounds < _FROZEN_ROUNDS):
            self.start()
        elif may_go_on and self._may_freeze and len(self._keys) > _LOCKS_MAX:
            self._freeze()
        else:
            if self._frozen is not None:
                self._frozen.thaw()
            if failures:
                self._answer(failures[0])
            elif replies == first:
                self.then([without_digest(reply) for reply in replies])
            else:
                self._lock()

    @property
    def _has_met_writer(self) -> bool:
        return self._first is not None and self._replies != self._first[: len(self._replies)]

    @property
    def _may_freeze(self) -> bool:
        return self._frozen is None and self.router.may_lock

    @property
    def _keys(self) -> list[bytes]:
        return [*{key: None for _, read in self.reads for key in WITH_DIGEST.keys([b"", *read])}]

    def _freeze(self) -> None:
        parts: dict[ReplicaSet, list[bytes]] = {}
        for replica_set, read in self.reads:
            parts.setdefault(replica_set, []).extend(WITH_DIGEST.keys([b"", *read]))
        self._frozen = self.router.freeze(parts, self.start)

    def _lock(self) -> None:
        """Run the reads as a transaction. That sees only what the primaries of this datacenter have."""
        router, reads, keys = self.router, [read for _, read in self.reads], self._keys
        args = [TRANSACTION.name.encode(), pack_transaction([], [*reads]), *keys]
        waiter = ReplyTo(self._answer)
        request = Request(TRANSACTION, args, self.level, self.level, self.resp, NO_LANES, waiter)

        def transact(failure: bytes | None = None) -> None:
            if (reply := failure or router.submit_joint(TRANSACTION, args, request, b"")) is not None:
                waiter.done(reply)

        if primary_reads.reads_everywhere(router, request):
            primary_reads.compare(router, keys, self.level, transact)
        else:
            transact()

    def _answer(self, reply: bytes) -> None:
        """Pass on an error, or the reply to the transaction."""
        self.then([reply] * len(self.reads) if is_error(reply) else self.split(reply))
