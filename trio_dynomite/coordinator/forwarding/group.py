"""The one sender: a group of 1 to n requests of one replica set goes to another node, and ends in one of
three ways.

* `Replied`: the replies count when this node's copy has the group's writes.
* `NotRun`: the requests may be sent again.
* `Unknown`: reads may be sent again. A write is never repeated, and gets UNKNOWN. The link reports a lost
  connection only when the write cannot run any more.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from attrs import define

from trio_dynomite.cluster.links.link import LOST, NO_LANE, LanePlace, RequestOptions
from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.protocol.calls import Block, Empty, Flush, Survey
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.counters import Counters
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.replication.read_your_writes import ReadYourWrites
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.turn import Turn


@define
class Replied:
    """The requests have run."""

    replies: Any
    clock: int = 0
    """The clock of their last effect, which this node's copy may still lack; 0: none."""


@define
class NotRun:
    """No request has run, and none will."""

    reason: str
    is_late: bool = False
    """The deadline has passed, so there is no other attempt."""


@define
class Unknown:
    """The requests may have run."""

    reason: str
    is_late: bool = False


Failure = NotRun | Unknown
REFUSED = NotRun("the node could not serve it")
_NO_ANSWER = error("TIMEOUT no replica answered in time")


def final_reply(failure: Failure, *, is_write: bool) -> bytes | None:
    """Return the error for a request without a reply; None if it may be sent again.

    Only this function decides whether a forwarded write may have happened."""
    if is_write and isinstance(failure, Unknown):
        return error(f"UNKNOWN {failure.reason}; the write may have happened")
    if not failure.is_late:
        return None
    return nothing_done(failure.reason) if is_write else _NO_ANSWER


@define(eq=False)
class Group:
    """Requests that are with another node. One of its two functions is called, once."""

    sender: GroupSender
    replica_set: ReplicaSet
    peer: Peer
    on_replies: Callable[[Any], None]
    on_failure: Callable[[Failure], None]
    size: int = 0
    count: int = 0
    """With `size`, its share of the load; 0 if its request is counted already."""
    is_over: bool = False

    def answered(self, answer: Any, clock: int = 0) -> None:
        """Take the link's answer."""
        if answer is LOST:
            self.end(Unknown(f"the connection to {self.peer.name} ended"))
        else:
            self.end(REFUSED if answer is None else Replied(answer, clock))

    def expire(self) -> None:
        """End the group at its deadline. That is later while a peer runs a long script: this one may
        wait for it."""
        if not (self.is_over or self.sender.deadlines.extend_for_peers(self, self.sender.turn.mono_s)):
            self.end(Unknown(f"{self.peer.name} did not answer in time", is_late=True))

    def end(self, outcome: Replied | Failure) -> None:
        """Pass on the outcome; replies wait for this node's copy first."""
        if self.is_over:
            return
        sender, on_replies, on_failure = self.sender, self.on_replies, self.on_failure
        if isinstance(outcome, Replied) and outcome.clock and self.replica_set.is_replica:
            source, clock, outcome.clock = (self.peer.node.id, self.replica_set.number), outcome.clock, 0
            sender.read_your_writes.when_here(source, clock, sender.turn.mono_s, lambda: self.end(outcome))
            return
        if isinstance(outcome, Replied) and outcome.clock:
            sender.read_your_writes.read_at_primary(self.replica_set, sender.turn.mono_s)
        self.is_over = True
        del self.on_replies, self.on_failure  # its deadline keeps this object for a while
        if self.count:
            sender.load.end(self.size, self.count)
        if isinstance(outcome, Replied):
            on_replies(outcome.replies)
        else:
            on_failure(outcome)


@define(eq=False)
class GroupSender:
    """Sends the groups of one node."""

    turn: Turn
    load: Load
    deadlines: Deadlines
    read_your_writes: ReadYourWrites
    counters: Counters

    def send_one(
        self,
        group: Group,
        options: RequestOptions,
        args: list[bytes],
        place: LanePlace,
        until_s: float,
        *,
        writes: bool,
    ) -> None:
        """Send a request that already waits, with its own deadline."""
        peer = group.peer
        assert peer.link is not None
        group.replica_set.use()
        self.counters.forwarded += 1
        peer.link.serve(options, [args], place, group.answered, until_s, writes=writes)

    def send_many(
        self,
        group: Group,
        options: RequestOptions,
        requests: Any,
        until_ms: float,
        place: LanePlace = NO_LANE,
        *,
        writes: bool = True,
    ) -> float:
        """Send requests, and return their deadline.

        `until_ms` is the deadline that their client has set."""
        link = group.peer.link
        assert link is not None
        group.replica_set.use()
        self.load.begin(group.size, group.count)
        self.counters.forwarded += len(requests)
        until_s = self.deadlines.watch(group, self.turn.mono_s, self.deadlines.within(until_ms, self.turn))
        link.serve(options, requests, place, group.answered, until_s, writes=writes)
        return until_s

    def send_call(self, group: Group, call: Block | Survey, until_ms: float) -> None:
        """Send a call about keys. One that may write must run within the request timeout, and before
        `until_ms`, the deadline that its client has set."""
        peer, until_s = group.peer, 0.0
        assert peer.link is not None
        if isinstance(call, Block | Flush | Empty):
            until_s = self.deadlines.within(until_ms, self.turn, self.turn.mono_s + self.deadlines.patience_s)
            call.until_ms = peer.clock.at(until_s)
        peer.link.ask(call, group.answered, until_s)
