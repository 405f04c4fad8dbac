"""The one sender: a group of 1 to n requests of one replica set goes to another node, and ends in one of
three ways.

* With replies, which count when this node's copy has the group's writes.
* `NotRun`: the requests may be sent again, or those of them that have no reply.
* `Unknown`: reads may be sent again. A write is never repeated, and gets UNKNOWN. The link reports a lost
  connection only when the write cannot run any more.

A group with a request id is `Unknown` only at its deadline. Until then, an outcome query may end it
(`once/`).
"""

from collections.abc import Callable, Sequence
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, Self

from attrs import define, evolve, field
from msgspec import Struct

from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.links.link import LOST, NO_LANE, LanePlace, RequestOptions
from trio_dynomite.cluster.links.packed import joined
from trio_dynomite.cluster.replication.batch import is_undone, is_unknown, nothing_done
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.coordinator.routing.joint_quorum import JointQuorum
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import Block, Empty, Flush, Queued, Survey
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.replies import error, is_failure

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.counters import Counters
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.replication.read_your_writes import ReadYourWrites
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.turn import Turn


@define
class Failure:
    """Some requests have no reply."""

    reason: str
    is_late: bool = False
    """The deadline has passed, so there is no other attempt."""
    replies: Sequence[bytes] = ()
    """If the group may have run in part, the reply of each request, or UNDONE."""

    def part(self, first: int, count: int) -> Self:
        """Return the failure of some of the requests."""
        return evolve(self, replies=self.replies[first : first + count])


class NotRun(Failure):
    """They have not run, and will not."""


class Returned(NotRun):
    """Their node has too many replies to send (`requests/postponed.py`)."""


class Unknown(Failure):
    """They may have run."""


REFUSED = NotRun("the node could not serve it")
_REQUEST_IDS, _QUORUM = int(Ability.REQUEST_IDS), Level.DC_QUORUM
_NO_ANSWER = error("TIMEOUT no replica answered in time")


def final_reply(failure: Failure, *, is_write: bool) -> bytes | None:
    """Return the error for a request without a reply; None if it may be sent again.

    Only this function decides whether a forwarded write may have happened."""
    if is_write and isinstance(failure, Unknown):
        return error(f"UNKNOWN {failure.reason}; the write may have happened")
    if not failure.is_late:
        return None
    return nothing_done(failure.reason) if is_write else _NO_ANSWER


def has_open_replies(encoded: bytes) -> bool:
    """Whether some replies may say that their requests are undone, or have an unknown outcome."""
    return b"-UNKNOWN " in encoded or UNDONE in encoded


def takes_request_ids(peer: Peer, replica_set: ReplicaSet, level: Level) -> bool:
    """Whether a peer records the replies of such writes, and rolls back those that no majority has."""
    return bool(level and replica_set.has_quorum_frames and peer.reported.flags & _REQUEST_IDS)


class Group(Struct, eq=False):
    """Requests that are with another node. One of its two functions is called, once."""

    sender: GroupSender
    replica_set: ReplicaSet
    peer: Peer
    on_replies: Callable[[Any], None]
    on_failure: Callable[[Failure], None]
    size: int = 0
    """Its share of the load; 0 if its request is counted already."""
    is_over: bool = False
    writes: bool = True
    asked: int = 0
    """The number of its requests, unless it is a call. A peer that returns some sends fewer replies."""
    late_s: float = inf
    """From then on, errors among its replies may be due to their deadline."""
    request_id: int = 0
    """If it has one, an outcome query needs the fields below."""
    requests: Sequence[list[bytes]] = ()
    level: Level = Level.DC_ONE
    sent_ms: float = 0.0
    joint_quorums: tuple[JointQuorum, ...] = ()
    known: Sequence[bytes] = ()
    """The replies that need no outcome query. The others are empty."""

    def answered(self, answer: Any, clock: int = 0) -> None:
        """Take the link's answer."""
        if answer is None or self.is_over:
            self.end(REFUSED)
        elif answer is LOST and self.request_id:
            self.settle([b""] * len(self.requests))
        elif answer is LOST:
            self.end(Unknown(f"the connection to {self.peer.name} ended"))
        elif self.asked and len(answer) < self.asked:
            self._returned(answer, clock)
        elif self.request_id and has_open_replies(joined(answer)):
            self.settle([b"" if is_unknown(reply) else reply for reply in answer], clock)
        elif (now_s := self.sender.turn.mono_s) > self.late_s and self.sender.deadlines.was_paused(now_s):
            self._repeat_late(answer, clock)
        else:
            self.replied(answer, clock)

    def _returned(self, answer: Sequence[bytes], clock: int) -> None:
        replies = [*answer, *[UNDONE] * (self.asked - len(answer))]
        if self.request_id and any(map(is_unknown, answer)):
            self.settle([b"" if is_unknown(reply) else reply for reply in replies], clock)
        else:
            failure = Returned("the node had too many replies to send", replies=replies if answer else ())
            self.replied(failure, clock)

    def _repeat_late(self, answer: Sequence[bytes], clock: int) -> None:
        """Have the requests sent again whose time long work has taken.

        Reads are all repeated, which keeps their order."""
        replies = [UNDONE if is_undone(one) and is_failure(one) else one for one in answer]
        if self.writes:
            self.settle(replies, clock)
        elif UNDONE in replies:
            self.end(REFUSED)
        else:
            self.replied(answer, clock)

    def settle(self, replies: list[bytes], clock: int = 0) -> None:
        """Go on after an attempt. Each request has its reply, UNDONE, or b"" if that is open."""
        if not all(replies):
            self.known = replies
            self.sender.answerable.pop(self.request_id, None)
            self.sender.query_outcome(self)
        elif UNDONE in replies:
            self.end(NotRun("its primary has changed", replies=replies))
        else:
            self.replied(replies, clock)

    def expire(self) -> None:
        """End the group at its deadline. That is later while a node is busy."""
        if not (self.is_over or self.sender.deadlines.extend(self, self.sender.turn.mono_s)):
            self.end(Unknown(f"{self.peer.name} did not answer in time", is_late=True))

    def replied(self, outcome: Any, clock: int) -> None:
        """Pass on the outcome when this node's copy has the effects up to `clock`; 0: there are none."""
        sender, replica_set = self.sender, self.replica_set
        if clock and not self.is_over:
            if replica_set.is_replica:
                source, go_on = (self.peer.node.id, replica_set.number), partial(self.end, outcome)
                sender.read_your_writes.when_here(source, clock, sender.turn.mono_s, go_on)
                return
            sender.read_your_writes.read_at_primary(replica_set, sender.turn.mono_s)
        self.end(outcome)

    def end(self, outcome: Any) -> None:
        """Pass on the replies, or a failure."""
        if self.is_over:
            return
        sender, tell = self.sender, self.on_failure if isinstance(outcome, Failure) else self.on_replies
        self.is_over = True
        sender.deadlines.forget(self)
        if self.size:
            sender.load.end(self.size)
            sender.answerable.pop(self.request_id, None)
        tell(outcome)


@define(eq=False)
class GroupSender:
    """Sends the groups of one node."""

    turn: Turn
    load: Load
    deadlines: Deadlines
    read_your_writes: ReadYourWrites
    counters: Counters
    identity: Identity
    query_outcome: Callable[[Group], None] = field(init=False)
    answerable: dict[int, Group] = field(factory=dict)
    """By their request ids, the groups that their quorum frames may answer (`once/early.py`)."""
    _request_ids: int = 0

    def _give_request_id(self, group: Group, level: Level, requests: Any) -> None:
        if takes_request_ids(group.peer, group.replica_set, level):
            self._request_ids += 1
            group.request_id = (self.identity.run >> 1) + self._request_ids  # a run has 64 random bits
            group.requests, group.level, group.sent_ms = requests, level, self.turn.steady_ms
            group.joint_quorums = group.replica_set.joint_quorums

    def send_one(
        self,
        group: Group,
        options: RequestOptions,
        args: list[bytes],
        place: LanePlace,
        until_s: float,
        *,
        writes: bool,
        wants_request_id: bool = False,
    ) -> None:
        """Send a request that already waits, with its own deadline."""
        peer = group.peer
        assert peer.link is not None
        group.replica_set.use()
        self.counters.forwarded += 1
        if wants_request_id:
            self._give_request_id(group, options[1], [args])
        if not writes:  # a single write comes back by itself, and keeps its place in its lane
            group.writes, group.late_s = False, (self.turn.mono_s + until_s) / 2
        group.asked = 1
        peer.link.serve(
            options, [args], place, group.answered, until_s, writes=writes, request_id=group.request_id
        )

    def send_many(
        self,
        group: Group,
        options: RequestOptions,
        requests: Any,
        until_ms: float,
        place: LanePlace,
        *,
        writes: bool,
    ) -> float:
        """Send requests, and return their deadline.

        `until_ms` is the deadline that their client has set."""
        link, deadlines, now_s = group.peer.link, self.deadlines, self.turn.mono_s
        assert link is not None
        if not group.replica_set.is_replica:  # neighbours do not sleep
            group.replica_set.use()
        self.load.begin(group.size)
        self.counters.forwarded += len(requests)
        until_s = deadlines.watch(
            group, now_s, deadlines.within(until_ms, self.turn) if until_ms < inf else 0
        )
        if writes and options[1]:
            self._give_request_id(group, options[1], requests)
            if group.request_id and options[1] is _QUORUM and place is NO_LANE and group.replica_set.serves:
                self.answerable[group.request_id] = group
        group.writes, group.late_s = writes, (now_s + until_s) / 2
        group.asked = len(requests)
        link.serve(
            options, requests, place, group.answered, until_s, writes=writes, request_id=group.request_id
        )
        return until_s

    def send_survey(self, group: Group, call: Survey, until_ms: float) -> None:
        """Send a survey. `until_ms` is the deadline that its client has set."""
        assert group.peer.link is not None
        until_s = self._limit(call, group.peer, until_ms) if isinstance(call, Flush | Empty) else 0.0
        group.peer.link.ask(call, group.answered, until_s)

    def send_block(self, group: Group, call: Block, until_ms: float, *, writes: bool) -> None:
        """The same for an attempt of a blocking command. Its one reply may be `Queued`."""
        assert group.peer.link is not None
        until_s = self._limit(call, group.peer, until_ms)
        if writes:
            self._give_request_id(group, call.write_level, [call.args])
        call.request_id = group.request_id

        def answered(answer: Any, clock: int = 0) -> None:
            if isinstance(answer, Queued):
                group.replied([answer], clock)
                return
            group.answered([answer] if isinstance(answer, bytes) else answer, clock)
            if answer is LOST or (answer and is_unknown(answer)):  # only an outcome query needs a deadline
                self.deadlines.watch(group, self.turn.mono_s, until_s)

        group.peer.link.ask(call, answered, until_s if writes and not group.request_id else 0.0)

    def _limit(self, call: Block | Flush | Empty, peer: Peer, until_ms: float) -> float:
        """Let a call run only within the request timeout and before `until_ms`. Return that deadline."""
        until_s = self.deadlines.within(until_ms, self.turn, self.turn.mono_s + self.deadlines.patience_s)
        call.until_ms = peer.clock.at(until_s)
        return until_s
