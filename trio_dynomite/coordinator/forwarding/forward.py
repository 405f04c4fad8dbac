"""Forward a request to the node that serves it, or let it wait until one can.

A write goes to the key's primary, a read to the nearest replica that may answer. If it was not sent, or came
back undone, it is tried elsewhere until its deadline (`group.py`).
"""

from collections.abc import Callable, Sequence
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.bootstrap.initial_sync import InitialSync
from trio_dynomite.cluster.links.acceptor import Answer
from trio_dynomite.cluster.links.link import AHEAD, NO_LANE, LanePlace
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.replication.batch import is_undone, nothing_done
from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.coordinator.forwarding.group import (
    REFUSED,
    Failure,
    Group,
    NotRun,
    Returned,
    Unknown,
    final_reply,
    takes_request_ids,
)
from trio_dynomite.coordinator.forwarding.parts import spec_of, undone
from trio_dynomite.coordinator.forwarding.unserved import may_wait, refusal, why_unserved
from trio_dynomite.coordinator.requests import primary_reads
from trio_dynomite.coordinator.requests.announcements import may_announce, refusal_after
from trio_dynomite.coordinator.requests.internal_commands import for_primary, may_change, only_reads
from trio_dynomite.coordinator.requests.lanes import NO_LANES, Lane, Lanes
from trio_dynomite.coordinator.requests.postponed import UNWANTED, Postponed
from trio_dynomite.coordinator.requests.request import (
    Inner,
    Request,
    options_of,
    over_limit,
    run_late,
)
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.coordinator.counters import Counters
    from trio_dynomite.coordinator.forwarding.group import GroupSender
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.turn import Turn

_ROUNDING_S = 1e-6


@define(eq=False)
class Forward(Request):
    """A request that is forwarded, or waits."""

    forwarder: Forwarder = field(kw_only=True)
    replica_set: ReplicaSet = field(kw_only=True)
    lane: Lane | None = field(default=None, init=False)
    """The client's lane; None: the request of another node, which keeps the order there."""
    is_ordered: bool = field(default=False, init=False)
    """Whether later requests must follow it or wait."""
    tried: list[Peer] = field(factory=list, init=False)
    """The peers that were asked since it last waited."""
    steps: int = field(default=0, init=False)
    """How far it came before it last waited for the disk (`disk_backend.py`)."""
    is_repeated: bool = field(default=False, init=False)
    """Whether it came back undone without a refusal, which would have stopped the later requests, too."""
    _group: Group | None = field(default=None, init=False)
    """Its attempt on another node, while there is one."""
    _refused_by: Peer | None = field(default=None, init=False)
    """The node that has returned its last attempt undone."""
    _stays: bool = field(default=False, init=False)
    _late_s: float = field(default=0.0, init=False)
    """Its first deadline, once that has passed."""
    _is_renewed: bool = field(default=False, init=False)
    """Whether it has got another deadline."""

    def end(self) -> None:
        """Stop waiting, and let the next request go."""
        if self.is_waiting:
            super().end()
            if self.lane is not None:
                self.lane.left(self)

    # Its turn

    def go(self) -> bool:
        """Run it here, or send it to the node that serves it. False: it must wait."""
        lane, replica_set = self.lane, self.replica_set
        assert lane is not None
        if self.forwarder.turn.mono_s >= self.deadline_s and not self._renews():
            if self._goes_back_late:
                return not lane.under_way and self._go_back(lane)
            self.expire()
            return True
        if self._is_renewed and self._is_skipped(lane):
            return True
        if lane.waits_here and lane.is_behind_one_here(self):
            return False
        if self.request_id is not None and (replica_set.is_retired or (lane.under_way and lane.peer)):
            return not lane.under_way and self._go_back(lane)
        if self.is_repeated and self.order < lane.last_run:
            self.done(
                undone(self.args, "its primary has changed, and a later request of this connection has run")
            )
            return True
        if replica_set.is_retired:
            return not lane.under_way and self._run_in_new_ring(lane)
        if lane.under_way and lane.peer is not None:
            peer = lane.peer
            may_follow = lane.follows(replica_set.primary if self.spec.write else peer)
            # The peer may be passing the lane on, and would return a request with an id.
            may_follow &= not lane.is_held or peer in self.tried
            if may_follow and (self.spec.write or replica_set.knows(peer)):
                self._send(lane, peer)
                return True
            return False
        if replica_set.is_ready if self.spec.write else replica_set.serves:
            return self._run(NO_LANES)
        return not lane.under_way and self._go_elsewhere(lane)

    def _is_skipped(self, lane: Lane) -> bool:
        """Refuse a push that has outlived a failed write of its client. Return whether it was."""
        failure = b"" if lane.client.postponed is None else lane.client.postponed.failure
        if not (failure and may_announce(self.forwarder.router, self.spec, self.args)):
            return False
        self.done(error(refusal_after(failure)))
        return True

    def _go_back(self, lane: Lane) -> bool:
        """Return it to the other node, with those behind it: a read could run here, and miss this write."""
        for one in (self, *lane.waiting):
            if isinstance(one, Forward) and one.is_waiting:
                one.done(None)  # type: ignore[arg-type]
        return True

    def _go_elsewhere(self, lane: Lane) -> bool:
        if lane.client.stays or (self.request_id is not None and not self.replica_set.is_primary):
            return self._go_back(lane)
        self.replica_set.use()
        if self.spec.write:
            target = self._primary()
        elif self._refused_by is not None and self._is_nearly_late:
            target = None  # it would only replace the refusal by a timeout
        else:
            target = self.replica_set.nearest_reader(self.forwarder.rack, self.tried)
        if target is not None:
            self._send(lane, target)
            return True
        if may_wait(self.replica_set):
            self.forwarder.parking.wait(lane)
            return False
        self.forwarder.counters.refused += 1
        self.done(refusal(self.replica_set, self.spec, self))
        return True

    @property
    def _is_nearly_late(self) -> bool:
        forwarder = self.forwarder
        deadlines = forwarder.deadlines
        return self.deadline_s - forwarder.turn.mono_s < deadlines.patience_s * deadlines.FOR_THE_ANSWER

    def _primary(self) -> Peer | None:
        """Return the primary, if it can be asked. One that refused is asked once more, and then holds the
        request. It passes on only one without an id, which takes a third attempt."""
        primary = self.replica_set.primary
        if primary is None or not primary.is_open:
            return None
        assert self.lane is not None
        attempts = (
            1
            if self.lane.client.is_of_peer
            else 2 + takes_request_ids(primary, self.replica_set, self.write_level)
        )
        return primary if self.tried.count(primary) < attempts else None

    def _run_in_new_ring(self, lane: Lane) -> bool:
        """Submit it again. Lanes keep no order with a request that may need the transaction coordinator now,
        so up to the last such request, each runs when the one before is answered."""
        router = self.forwarder.router
        if lane.alone_until is None:
            requests = [one for one in (self, *lane.waiting) if isinstance(one, Request) and one.is_waiting]
            lane.alone_until = max([one.order for one in requests if router.may_span(one)], default=-1)
        if self.order > lane.alone_until:
            return self._run(lane.client)
        lane.sent(None)
        alone = Request.of(self, self.spec, self.args, _Alone(lane, self.wait()))
        alone.lanes = Lanes(is_of_peer=lane.client.is_of_peer)
        alone.lanes.stays = lane.client.stays
        run_late(router.keyspace.clock, alone.waiter, lambda: router.submit_alone(alone))
        return True

    def _run(self, lanes: Lanes) -> bool:
        """Submit it again: it can run here, or its keys have another replica set."""
        self.lanes, self._stays = lanes, False
        router, lane, waiter = self.forwarder.router, self.lane, self.waiter
        assert lane is not None
        made = router.executor.made
        run_late(router.keyspace.clock, self, self._submit)
        lane.count_run(waiter, router.executor.made - made)
        # This call may be within one for the lane of a previous ring, where the request must not stay, too.
        stays, self._stays = self._stays, False
        if stays and self.lane is not None:
            self.forwarder.parking.wait(self.lane)
        return not stays

    def _submit(self) -> bytes | None:
        return self._submit_for(self)

    def _submit_for(self, caller: Request) -> bytes | None:
        """Submit it like the first time, since its keys may have other replica sets now.

        A part of a split request keeps its replica set while that is valid."""
        if self.spec.routing is Routing.KEY or self.replica_set.is_retired:
            return self.forwarder.router.submit(self.spec, self.args, caller)
        return self.forwarder.router.submit_to(self.replica_set, self.spec, self.args, caller)

    def keep_place(self) -> None:
        """Let the later requests of its lane wait while it is held."""
        if self.lane is not None:
            self.is_ordered = True
            self.lane.sent(None)

    def resume(self) -> None:
        """Go on: what it was held for is here."""
        if self.is_waiting:
            self.forwarder.run_as(self.waiter, self._go_on)

    def _go_on(self) -> None:
        if self.lane is not None:
            self.lane.came_back(self)
        elif self.spec.write and self.forwarder.turn.mono_s >= self.deadline_s:
            self.done(None)  # type: ignore[arg-type]  # its client's node may have reported UNKNOWN
        else:
            run_late(self.forwarder.router.keyspace.clock, self, self._submit)

    def wait_again(self, replica_set: ReplicaSet) -> None:
        """Wait on: it was submitted again and cannot run yet."""
        assert self.lane is not None
        lane = self.lane.client.of(replica_set)
        if lane is self.lane:
            self._stays = True
        else:
            self.replica_set, self.lane = replica_set, lane
            lane.add(self)

    # With another node

    def _send(self, lane: Lane, peer: Peer) -> None:
        forwarder, writes = self.forwarder, self.spec.write
        if not writes and self.replica_set.is_replica and not self.replica_set.serves:
            forwarder.on_read_elsewhere(self.spec, self.args)
        self.is_ordered, place = writes or lane.under_way > 0, NO_LANE
        replied, failed = self._replied, self._failed
        if self.is_ordered:
            lane.is_held = lane.is_held or peer in self.tried
            place = forwarder.enter(lane, peer)
        elif (postponed := lane.client.postponed) is not None:
            place = AHEAD if postponed.note_sent() else NO_LANE
            replied = failed = partial(self._read_ended, postponed)
        self.tried.append(peer)
        self._group = group = Group(forwarder.groups, self.replica_set, peer, replied, failed)
        options = options_of(self)
        # A storage server runs the commands of modules, so their replies are not recorded.
        wants_request_id = writes and not self.spec.is_module and self.tried.count(peer) <= 2
        forwarder.groups.send_one(
            group,
            options,
            self.args,
            place,
            self.deadline_s,
            writes=writes,
            wants_request_id=wants_request_id,
        )

    def _read_ended(self, postponed: Postponed, outcome: list[bytes] | Failure) -> None:
        """Take the outcome of a read that may be postponed."""
        if self.is_waiting and (isinstance(outcome, Returned) or postponed.has_earlier(self)):
            self._group = None
            self.end()
            postponed.add(self)
        elif isinstance(outcome, Failure):
            self._failed(outcome)
        else:
            postponed.note_answered()
            self._replied(outcome)
        postponed.came_back()

    def start_again(self, *, is_wanted: bool) -> None:
        """Submit a postponed read as a new request, which has its own deadline."""
        assert self.lane is not None
        waiter = self.waiter
        again = Request(self.spec, self.args, *options_of(self), self.lane.client, waiter, order=self.order)
        reply = self._submit_for(again) if is_wanted else UNWANTED
        if reply is not None:
            waiter.done(reply)

    def begin_anew(self) -> None:
        """As in `Waiting`."""
        deadlines, turn = self.forwarder.deadlines, self.forwarder.turn
        if self.deadline_s == inf:
            self.forwarder.load.begin(self.size)
        self.tried.clear()
        self._refused_by = None
        self._late_s, self._is_renewed = 0.0, True
        self.deadline_s = deadlines.watch(self, turn.mono_s, deadlines.within(self.until_ms, turn))

    def _replied(self, replies: list[bytes]) -> None:
        self._group = None
        if self.lane is not None and self.is_ordered and _has_run(replies[0]):
            self.lane.note_run(self.order)
        self.done(replies[0])

    def _failed(self, failure: Failure) -> None:
        is_last = self.lane is not None and self.order == self.lane.client.count
        self._refused_by = self._group.peer if self._group is not None and failure is REFUSED else None
        self._group, reply = None, _final_reply(failure, self.spec, self.args, is_last=is_last)
        if reply is not None:
            self.done(reply)
        elif self.is_waiting and self.lane is not None:
            self.is_repeated |= bool(failure.replies)
            if isinstance(failure, Returned):
                self.lane.postpone()
            self.lane.came_back(self)

    def expire(self) -> None:
        """Answer with an error: the deadline has passed."""
        if self._group is not None:
            self._group.expire()
        elif self.is_waiting and self.lane is not None and self.order > self.lane.released:
            # It may stay postponed for long, and must then cost neither other clients nor a stop.
            self.forwarder.load.end(self.size)
            self.deadline_s, self._is_renewed = inf, True
        elif self.is_waiting and self._goes_back_late:  # when its turn comes
            self.forwarder.deadlines.extend(self, self.forwarder.turn.mono_s)
        elif self.is_waiting and not self._renews():
            writes = may_change(self.spec)
            if reason := why_unserved(self.replica_set, self, self.forwarder.initial_sync, writes=writes):
                self.done(nothing_done(reason) if writes else error(f"NOREPLICAS {reason}"))
            elif self._refused_by is not None and not writes:
                self.done(
                    error(f"NOREPLICAS {self._refused_by.name} could not serve the read (see `status`)")
                )
            else:
                self._failed(NotRun("no primary became ready in time", is_late=True))

    def _renews(self) -> bool:
        """Whether it has a later deadline, because the long work of some node has taken its time.

        Each is longer than the last: a large request may need longer than the first to reach its primary.
        Another node's request gets none: that node may not have heard of the work, and reported an error."""
        deadlines, turn = self.forwarder.deadlines, self.forwarder.turn
        if self.lane is None or self.lane.client.is_of_peer:
            return False
        if not self._late_s or turn.mono_s + _ROUNDING_S >= self.deadline_s:
            self._late_s = self._late_s or min(self.deadline_s, turn.mono_s)
            if turn.mono_s >= deadlines.after_pauses(self._late_s):
                return False
            later_s = turn.mono_s + deadlines.patience_s + (turn.mono_s - self._late_s)
            later_s = deadlines.within(self.until_ms, turn, later_s)
            self.deadline_s = deadlines.watch(self, turn.mono_s, later_s)
            self._is_renewed = True
        return turn.mono_s + _ROUNDING_S < self.deadline_s

    @property
    def _goes_back_late(self) -> bool:
        """Whether it is another node's request whose time long work has taken. That node can renew it."""
        if self.lane is None or not self.lane.client.is_of_peer:
            return False
        may_go_back = self.request_id is not None or isinstance(self.waiter, Answer)
        return may_go_back and self.forwarder.deadlines.was_paused(self.forwarder.turn.mono_s)


@define(eq=False)
class _Alone(Inner):
    """Holds a lane until a request has its reply."""

    lane: Lane
    _waiter: Waiter
    is_ordered: bool = True

    @property
    def waiter(self) -> Waiter:
        """Who gets the reply."""
        return self._waiter

    def done(self, reply: bytes) -> None:
        """Pass on the reply, and let the next request go."""
        self._waiter.done(reply)
        self.lane.left(self)


@define(eq=False)
class Forwarder:
    """Queues the requests of one node that cannot run here now."""

    router: Router
    groups: GroupSender
    parking: Parking
    load: Load
    deadlines: Deadlines
    turn: Turn
    counters: Counters
    rack: str
    """This node's, which reads prefer."""
    run_as: Callable[[Waiter, Callable[[], None]], None]
    """Runs a request that was held, and reports its writes as those of its client."""
    on_read_elsewhere: Callable[[CommandSpec, list[bytes]], None]
    """Called with a read that another replica answers, although this node has a copy."""
    initial_sync: InitialSync
    _lanes: int = 0
    """The last number that was given to a lane."""

    def submit(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        *,
        blocks: bool = False,
    ) -> bytes | None:
        """Forward a request or let it wait. Return an error immediately if neither is possible.

        `blocks`: the caller sends nothing more before it has the reply."""
        if not spec.write and caller.lanes and caller.lanes.is_watching:
            if primary_reads.compares_first(self.router, spec, args, caller):
                primary_reads.submit(self.router, spec, args, caller, partial(self.router.submit, spec, args))
                return None
            return self.router.submit_to(replica_set, *for_primary(spec, args), caller)
        if (
            caller.lanes is not None
            and not may_wait(replica_set)
            and (replica_set.primary is None if spec.write else not replica_set.readers())
        ):
            self.counters.refused += 1
            return refusal(replica_set, spec, caller)
        self.wait(replica_set, spec, args, caller, blocks=blocks)
        return None

    def wait(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        *,
        blocks: bool = False,
    ) -> None:
        """Queue a request until a node can serve it. Requests of other nodes are returned undone."""
        if isinstance(caller, Forward) and caller.args is args and caller.lane is not None:
            caller.wait_again(replica_set)
        elif caller.lanes is None:
            caller.wait().done(None)  # type: ignore[arg-type]
        else:
            request = self._request_of(replica_set, spec, args, caller, blocks=blocks)
            assert request.lane is not None
            request.lane.add(request)

    def until_agreed(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Queue a request until the replicas agree on a new ring. Return an error if too many wait."""
        full = over_limit(self.load, caller)
        if full is None:
            self.wait(replica_set, spec, args, caller)
        return full

    def hold(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        *,
        goes_first: bool,
    ) -> Forward:
        """Make a request wait on this node until `resume`: for a disk, a storage server, a locked key, other
        replicas or a long value. Then it is submitted again.

        `goes_first`: no later request of its lane overtakes it, even one that is in the lane already."""
        if isinstance(caller, Forward) and caller.args is args:
            request = caller
        else:
            request = self._request_of(replica_set, spec, args, caller, blocks=not spec.has_one_key)
        if (lane := request.lane) is not None:
            if goes_first:
                lane.waits_here += (request,)
            if spec.write:
                request.keep_place()
        return request

    def _request_of(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller, *, blocks: bool
    ) -> Forward:
        # It may go on to the transaction coordinator, where no lane keeps its place.
        blocks |= spec.more_keys is not None
        # The primary takes such a module's read for a plain one, and would let later writes overtake it.
        blocks |= spec.is_module and spec.write and only_reads(spec, args)
        waiter = caller.block() if blocks else caller.wait(None if spec.write else replica_set)
        request = Forward.of(caller, spec, args, waiter, replica_set=replica_set, forwarder=self)
        request.deadline_s = self.deadlines.within(request.until_ms, self.turn, request.deadline_s)
        if request.deadline_s and caller.lanes is not None and caller.lanes.is_of_peer:
            request.deadline_s -= (request.deadline_s - self.turn.mono_s) * self.deadlines.FOR_THE_ANSWER
        request.begin(self.load, self.deadlines, self.turn.mono_s)
        if caller.lanes is not None:
            lanes = Lanes() if caller.lanes is NO_LANES else caller.lanes
            lanes.count += 1
            # A request on its own needs no entry in its lanes, which would be a reference cycle.
            request.lane = Lane(replica_set, lanes) if caller.lanes is NO_LANES else lanes.of(replica_set)
            request.order = lanes.count
            if isinstance(caller, Request) and caller.order:
                request.order = caller.order  # a part of one that was given before others
        return request

    def enter(self, lane: Lane, peer: Peer) -> LanePlace:
        """Count a group that is sent in order, and return its place in the lane."""
        lane.sent(peer)
        if not lane.number:
            lane.number = self._lanes = self._lanes + 1
        return lane.number, lane.again, lane.is_held

    def take_apart(
        self,
        client: Caller,
        lane: Lane,
        requests: Sequence[list[bytes]],
        failure: Failure,
        waiters: Sequence[Waiter],
        *,
        order: int,
        deadline_s: float,
    ) -> None:
        """Queue one by one those requests of a failed group that may be sent again, and answer the others.

        `order` is the first one's. The caller lets the lane go on."""
        options = (*options_of(client), lane.client)
        for number, (args, waiter) in enumerate(zip(requests, waiters, strict=True)):
            spec = spec_of(args)
            reply = _final_reply(failure, spec, args, is_last=order + number == lane.client.count)
            if failure.replies and failure.replies[number] != UNDONE:
                reply = failure.replies[number]
                if _has_run(reply):
                    lane.note_run(order + number)
            if reply is not None:
                waiter.done(reply)
                continue
            request = Forward(spec, args, *options, waiter, replica_set=lane.replica_set, forwarder=self)
            request.deadline_s, request.order, request.lane = deadline_s, order + number, lane
            request.is_repeated = bool(failure.replies)
            request.until_ms = lane.client.until_ms if spec.write else inf
            request.begin(self.load, self.deadlines, self.turn.mono_s)
            lane.put(request)
        if isinstance(failure, Returned) and lane.waiting:
            lane.postpone()


def _has_run(reply: bytes) -> bool:
    """Whether a reply is more than a refusal, or a word between nodes such as BEHIND."""
    return not (reply.startswith(b"!") or is_undone(reply))


def _final_reply(failure: Failure, spec: CommandSpec, args: list[bytes], *, is_last: bool) -> bytes | None:
    """As `final_reply`. A read that was sent like a write is sent again only if it `is_last` of its client's
    requests: later writes have not waited for it."""
    if not (may_change(spec) and isinstance(failure, Unknown) and only_reads(spec, args)):
        return final_reply(failure, is_write=may_change(spec))
    return final_reply(failure, is_write=False) if is_last else error(f"TIMEOUT {failure.reason}")
