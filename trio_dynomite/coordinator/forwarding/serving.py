"""Serve the requests that peers forward to this node.

A short request can make many megabytes. So no group runs while earlier ones have too many under way. If its
sender can postpone it, it is returned (`requests/postponed.py`). The first one of a client waits here for
room, and is returned only before it would get late. Light groups have a room of their own, so a greedy client
slows only those like it (`waiting_groups.py`).
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.acceptor import Answer
from trio_dynomite.cluster.links.packed import size_of
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.replication.batch import overloaded
from trio_dynomite.commands.refusals import quoted
from trio_dynomite.commands.repeats import LIGHT_BYTES
from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.forwarding.bundles import Bundles, Ran
from trio_dynomite.coordinator.forwarding.parts import (
    Here,
    Replies,
    keys_here,
    replica_set_of,
    spec_of,
    undone,
)
from trio_dynomite.coordinator.forwarding.waiting_groups import WaitingGroups, expected_bytes
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL, uses_of
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.requests.request import NOBODY, Request
from trio_dynomite.coordinator.requests.request_id import RECORDS_BYTES, RequestId
from trio_dynomite.coordinator.routing.levels import UNREACHABLE
from trio_dynomite.errors import TooLargeError
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.link import RequestOptions
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.counters import Counters
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.data.uses import Uses
    from trio_dynomite.native.packed import PackedList
    from trio_dynomite.protocol.messages import GroupEntry, Groups
    from trio_dynomite.turn import Turn

_EACH = Level.DC_EACH_SAFE_QUORUM
_REFUSED_MAX = 100_000
"""Lanes that one connection remembers: many more than are in use at one time."""
_JUST_MS = 250
"""A request that is later than this was already reported as late by its sender, or our clock has leapt."""
_OVERTAKEN_S = 0.1
"""How long after a peer has reported its ring requests may arrive that it routed by the one before."""
_PEER_BYTES = RECORDS_BYTES // 4
"""The room for the replies, effects and loaded records of one peer, and again for those of its light groups.
Each is copied several times, and replicas must keep the replies of writes."""
_NODE_BYTES = 64 << 20
"""The same for all peers."""
_SHARE_MAX = _NODE_BYTES // 4
"""What counts for all: not the many peers that have little, and not all of one that does not read."""
_FAR_LESS = 4
_POSTPONES = int(Ability.POSTPONES)


class Served(Answer, eq=False):
    """The answer to a group of requests."""

    lane: int = 0
    again: int = 0
    """As in the frame."""
    until_s: float = 0.0
    """The group's deadline."""
    lanes: Lanes | None = None
    """Where its requests wait, if one of them or an earlier one of its lane does."""
    request_id: RequestId | None = None
    size: int = 0
    """Its share of `Acceptor.unanswered`."""
    is_answered: bool = False
    overtakes: bool = False
    """Whether it runs in the room of light groups."""

    @property
    def is_crowded(self) -> bool:
        """Whether it has no room for further requests."""
        acceptor = self.acceptor
        return (acceptor.overtaken + self.size if self.overtakes else acceptor.under_way) > _PEER_BYTES

    def weigh(self, size: int) -> None:
        """Count the bytes that it has made beyond those of its requests, which their sender limits."""
        if size <= self.size:
            return
        if self.is_answered:
            self.acceptor.unsent += size - self.size
        else:
            self.acceptor.unanswered += size - self.size
        self.size = size

    def done(self, reply: Any) -> None:
        """Answer the group's only request. None: nothing was done, because this node cannot serve it."""
        if reply is None:
            self.refuse()
        else:
            self.have(0, [reply])

    def have(self, at: int, replies: Replies) -> None:
        """Answer the requests of the group. Those without a reply are returned."""
        self._answer(replies, self.clock)

    def give_back(self) -> None:
        """Return all its requests."""
        self.stop_lane()
        self.have(0, [])

    def refuse(self) -> None:
        """Report that nothing was done."""
        self.stop_lane()
        self._answer(None, 0)

    def stop_lane(self) -> None:
        """Refuse what follows in the lane, until the peer knows that a request has not run."""
        refused = self.acceptor.refused
        if self.lane:
            refused[self.lane] = self.again
            if len(refused) > _REFUSED_MAX:
                del refused[next(iter(refused))]

    def _answer(self, replies: Replies | None, clock: int) -> None:
        acceptor, self.is_answered = self.acceptor, True
        if self.size:
            acceptor.unanswered -= self.size
            acceptor.unsent += max(self.size - size_of(replies or []), 0)  # the turn still holds the rest
        acceptor.writing.discard(self)
        acceptor.answer(self.number, replies, clock)


@define(eq=False)
class Serving:
    """Runs the requests of other nodes."""

    router: Router
    roster: Roster
    turn: Turn
    counters: Counters
    load: Load
    name: str
    """This node's."""
    update_time: Callable[[], None]
    bundles: Callable[[], Bundles | None] = lambda: None
    """Returns what runs groups in the native core, if that may run any now."""
    waiting: dict[Acceptor, WaitingGroups] = field(factory=dict, init=False)
    """The groups that wait for room. The connection that was served last is last."""
    _heavy: list[Acceptor] = field(factory=list, init=False)

    def keys_to_fetch(self, groups: list[GroupEntry]) -> list[bytes]:
        """Return the keys of some groups, or at least those that this node must fetch."""
        keys: list[bytes] = []
        bundles = self.bundles()
        for group in groups:
            requests: Any = group.requests
            if bundles is not None and type(requests) is not list:
                keys += bundles.core.missing(requests, group.read_level)
            elif self.router.backend.prefetches:
                keys += [key for args in requests for key in keys_here(self.router, args)]
        return keys

    def uses_to_fetch(self, groups: list[GroupEntry]) -> Uses:
        """The same for their elements."""
        return uses_of(args for group in groups for args in group.requests)

    def serve_groups(self, acceptor: Acceptor, groups: Groups) -> None:
        """Serve the groups of one GROUPS frame, if this node can do so alone now."""
        self.update_time()
        for group in groups.entries:
            earlier = self.waiting.get(acceptor)
            if (earlier and earlier.has_lane_of(group)) or not self._take(acceptor, group, earlier):
                waiting = self.waiting.setdefault(acceptor, WaitingGroups(self.roster.store.slot_of))
                waiting.add(group, self.turn.steady_ms)

    def go_on(self) -> None:
        """Serve the waiting groups that have room now, or are late. Each turn looks at them."""
        self.update_time()
        for acceptor, groups in list(self.waiting.items()):
            count = len(groups)
            while groups and not acceptor.is_closed and self._take_first(acceptor, groups):
                groups.remove_first()
            if acceptor.is_closed or not groups:
                del self.waiting[acceptor]
            elif len(groups) < count:
                self.waiting[acceptor] = self.waiting.pop(acceptor)

    def _take_first(self, acceptor: Acceptor, groups: WaitingGroups) -> bool:
        """As `_take`. A group goes back in time, since a postponed one has no deadline."""
        group = groups.first
        if self._take(acceptor, group, None):
            return True
        if not (_postpones(acceptor) and groups.is_halfway(self.turn.steady_ms)):
            return False
        Served(acceptor, group.number, 0, group.lane, group.again).give_back()
        return True

    def before_flush(self) -> None:
        """Ask for another turn if answers leave in this one. If the sockets take all, nothing else would."""
        if any([acceptor.unsent for acceptor in self._heavy]):
            self.turn.soon(lambda: None)

    def _take(self, acceptor: Acceptor, group: GroupEntry, earlier: WaitingGroups | None) -> bool:
        """Run a group, or answer that it has not run. False: it must wait. The `earlier` ones do."""
        refused, revoked, turn = acceptor.refused, self.roster.revoked, self.turn
        lane, request_id, late_ms = group.lane, group.request_id, turn.steady_ms - group.until_ms
        answer = Served(acceptor, group.number, 0, lane, group.again, turn.mono_s - late_ms / 1000)
        if 0 <= late_ms < _JUST_MS and not _was_busy(self.roster):
            # An answer, and no refusal, which would hold up those behind it until they are late as well.
            answer.have(0, [self._too_late(acceptor, args) for args in group.requests])
        elif (
            late_ms >= 0
            or (request_id and request_id in revoked)
            or (lane and refused.get(lane, -1) >= group.again)
            or self._is_untimely(acceptor.peer, group)
        ):
            answer.refuse()
        elif not earlier and self._has_room(acceptor):
            acceptor.overtaken = 0
            self._begin(answer, group)
        elif self._may_overtake(acceptor, group, earlier):
            before, answer.overtakes = acceptor.under_way, True
            self._begin(answer, group)
            acceptor.overtaken += acceptor.under_way - before
        elif _may_return(acceptor, group):
            answer.give_back()
        else:
            return False
        return True

    def _has_room(self, acceptor: Acceptor) -> bool:
        return acceptor.under_way <= _PEER_BYTES and not (self._heavy and self._bytes_of_all() > _NODE_BYTES)

    def _may_overtake(self, acceptor: Acceptor, group: GroupEntry, earlier: WaitingGroups | None) -> bool:
        """Whether a group is light, and those like it have left room since the others last had some."""
        if acceptor.overtaken > _PEER_BYTES or self._bytes_of_all() > 2 * _NODE_BYTES:
            return False
        if not _postpones(acceptor) or (earlier and earlier.has_reads_like(group)):
            return False
        if (bundles := self.bundles()) is None:
            return False
        size = expected_bytes(group.requests, bundles.core.held)
        if size <= LIGHT_BYTES:
            return True
        if not earlier or acceptor.overtaken + size > _PEER_BYTES // 2:  # the rest is for the lightest
            return False
        return _FAR_LESS * size <= expected_bytes(earlier.first.requests, bundles.core.held)

    def _begin(self, answer: Served, group: GroupEntry) -> None:
        acceptor, lane = answer.acceptor, group.lane
        if group.request_id:
            answer.request_id = RequestId(group.request_id, acceptor, self.roster.revoked)
        if lane:
            acceptor.refused.pop(lane, None)
        if group.may_wait or (lane and (held := acceptor.passed_on.get(lane)) and held.are_busy):
            answer.lanes = _lanes_of(acceptor, lane, stays=not group.may_wait)
        self._serve(answer, (group.read_level, group.write_level, group.resp), group.requests)
        if acceptor.unsent + acceptor.unanswered > LIGHT_BYTES and acceptor not in self._heavy:
            self._heavy.append(acceptor)

    def _too_late(self, acceptor: Acceptor, args: list[bytes]) -> bytes:
        if acceptor in self.waiting:
            return overloaded(f"{self.name} has too many long replies to send")
        return undone(args, f"the request reached {self.name} too late")

    def _bytes_of_all(self) -> int:
        self._heavy = [one for one in self._heavy if not one.is_closed and one.under_way > LIGHT_BYTES]
        return sum([min(one.under_way, _SHARE_MAX) for one in self._heavy])

    def _serve(self, answer: Served, options: RequestOptions, requests: Any) -> None:
        """Run a group that is accepted. Several requests run together, or are refused."""
        is_lone = len(requests) == 1
        self.counters.received += len(requests)
        if answer.acceptor.is_of_proxy:
            self.counters.proxied += len(requests)
        is_plain = answer.lanes is None and type(requests) is not list and not (is_lone and answer.lane)
        if is_plain and self._run_in_core(answer, options, requests):
            return
        if is_lone:
            lanes = self._lanes_for(answer, requests[0]) if answer.lane else answer.lanes
            self._run(answer, (*options, lanes), requests[0], answer.until_s)
        elif not self.run_together(answer, options, requests):
            answer.refuse()

    def _run_in_core(self, answer: Served, options: RequestOptions, requests: PackedList) -> bool:
        """Run a group, or at least its first request. False: the core cannot; nothing was done."""
        if (bundles := self.bundles()) is None:
            return False
        replica_set, writes = bundles.core.place(requests)
        if replica_set is None or not replica_set.serves:
            return False
        if not writes:  # after a difference, Python would ask the other datacenters once more
            is_near = options[0] is not _EACH or len(requests) > 1
            return is_near and self._read_in_core(bundles, replica_set, answer, options, requests)
        need, before, replies = replica_set.acks[options[1]], answer.acceptor.clock.last, type(requests)()
        grown = bundles.core.grown
        if replica_set.is_ready and need >= 0:
            bundles.core.run_group(replica_set.native, requests, replies, options[2], need)
        if not replies:
            return False
        answer.made(before)
        made = replies.size + bundles.core.grown - grown
        answer.weigh(made - requests.size)
        if answer.request_id is not None:
            answer.request_id.record(replica_set.batch, replies)
        answer.acceptor.writing.add(answer)
        if len(replies) < len(requests):
            here = Here(answer, 0, *options)
            bundles.promise(
                replica_set, options, Ran(requests, replies, here.follow(len(replies))), answer.request_id
            )
            self._run_rest(answer, here, requests, made, is_apart=False)
        elif need:
            bundles.promise(
                replica_set, options, Ran(requests, replies, partial(answer.have, 0)), answer.request_id
            )
        else:
            answer.have(0, replies)
        return True

    def _read_in_core(
        self,
        bundles: Bundles,
        replica_set: ReplicaSet,
        answer: Served,
        options: RequestOptions,
        requests: PackedList,
    ) -> bool:
        # The load grows by the replies that wait for a comparison.
        before = self.load.waiting_bytes + bundles.core.grown
        try:
            is_served = bundles.serve_reads(replica_set, options, requests, answer, follows=bool(answer.lane))
        except TooLargeError:
            is_served = bool(answer.again) and not answer.lane and len(requests) > 1
            if is_served:
                answer.weigh(_PEER_BYTES + 1)  # the replies were made in vain, which must not fill a turn
                answer.give_back()
        answer.weigh(self.load.waiting_bytes + bundles.core.grown - before - requests.size)
        return is_served

    def _is_untimely(self, peer: Peer, group: GroupEntry) -> bool:
        """Whether a group comes before this node has its sender's hints, or was routed by another ring.

        A peer of a plain cache may be back after a cut while this node's own link to it is still opening.
        Until then, this node is ready because it takes itself for alone, and would use old values.

        A request from another ring may need the transaction coordinator in this one. Only its client's node
        can keep it in order then. The report of a peer's new ring takes another connection, and may overtake
        such requests."""
        if peer.presence.expected_until_s and peer.is_down:
            return True
        if peer.reported.has_same_ring and self.turn.mono_s >= peer.reported.rings_changed_s + _OVERTAKEN_S:
            return False
        options = (group.read_level, group.write_level, group.resp, None)
        specs = [(INTERNAL.get(args[0]) or find(args), args) for args in group.requests]
        return any(
            [self.router.may_span(Request(spec, args, *options, NOBODY)) for spec, args in specs if spec]
        )

    def _lanes_for(self, answer: Served, args: list[bytes]) -> Lanes | None:
        """Return the lanes of a group's next request. If it must wait here, so must the later ones."""
        router, spec = self.router, INTERNAL.get(args[0]) or find(args)
        if answer.lanes is None and spec is not None:
            keys = spec.keys(args) if router.keyspace.store.watched.locked else []
            may_wait = bool(keys) and (spec.more_keys is not None or not router.are_free(keys))
            is_locked = may_wait and router.table.of_key(keys[0]).is_ready
            is_long = spec.waits_if is not None and spec.waits_if(args)
            if is_locked or is_long or router.backend.may_hold(spec, args):
                answer.lanes = _lanes_of(answer.acceptor, answer.lane, stays=True)
        return answer.lanes

    def _run(
        self,
        answer: Served,
        options: tuple[Level, Level, int, Lanes | None],
        args: list[bytes],
        until_s: float = 0.0,
    ) -> None:
        """Submit one command of a peer."""
        spec = INTERNAL.get(args[0]) or find(args)
        if spec is None:
            answer.done(error(f"ERR unknown command '{quoted(args[0])}' on {self.name}"))
            return
        before, made = self.router.keyspace.clock.last, self.router.executor.made
        if spec.write and spec.blocking is None:
            answer.acceptor.writing.add(answer)
        request = Request(spec, args, *options, answer, deadline_s=until_s, request_id=answer.request_id)
        reply = self.router.submit(spec, args, request)
        answer.made(before)
        answer.weigh(self.router.executor.made - made - size_of(args))
        if reply is not None:
            answer.done(answer.acceptor.unless_outdated(reply))

    def run_together(self, answer: Served, options: RequestOptions, requests: Any) -> bool:
        """Run a group in Python, all on one replica set. False: it cannot run here; nothing was done.

        `requests` are lists of arguments, or the bytes as they came (`links/packed.py`). If the first one is
        a read, all are, and only the core takes them. Otherwise, reads that compare replicas are never among
        them."""
        first = requests[0]
        replica_set = replica_set_of(self.router, first)
        need = replica_set.acks[options[1]]
        if not (spec_of(first).write and replica_set.is_ready and replica_set.serves) or need == UNREACHABLE:
            return False
        answer.acceptor.writing.add(answer)
        self._run_rest(answer, Here(answer, 0, *options), requests, 0, is_apart=need < 0)
        return True

    def _run_rest(self, answer: Served, here: Here, requests: Any, made: int, *, is_apart: bool) -> None:
        """Run the requests that have no place in `here` yet. The others have `made` so many bytes."""
        acceptor, executor = answer.acceptor, self.router.executor
        before, made_before = self.router.keyspace.clock.last, executor.made - made
        asked = sum(map(size_of, requests)) if type(requests) is list else requests.size
        is_apart = is_apart or self.router.backend.holds_any
        for args in requests[len(here.replies) :]:
            if here.replies and answer.is_crowded and _postpones(acceptor):
                answer.stop_lane()
                break
            here.request_id = answer.request_id and answer.request_id.of(len(here.replies))
            if (lanes := self._lanes_for(answer, args)) is not None or is_apart:
                here.run_apart(self.router, spec_of(args), args, lanes, answer.until_s)
            else:
                here.run(self.router, replica_set_of(self.router, args), spec_of(args), args)
            answer.weigh(executor.made - made_before - asked)
        answer.made(before)
        here.ran()


def _postpones(acceptor: Acceptor) -> bool:
    return bool(acceptor.peer.reported.flags & _POSTPONES)


def _may_return(acceptor: Acceptor, group: GroupEntry) -> bool:
    """Whether a whole group may be returned. The first one of a lane that comes again keeps its place."""
    if group.lane:
        return _postpones(acceptor) and group.lane not in acceptor.refused
    return bool(group.again) or (len(group.requests) > 1 and _postpones(acceptor))


def _was_busy(roster: Roster) -> bool:
    """Whether long work has just ended, here or on a peer. Peers then send their late requests again."""
    return roster.turn.mono_s - roster.busy.last_s() < roster.settings.down_after_s


def _lanes_of(acceptor: Acceptor, lane: int, *, stays: bool) -> Lanes:
    """Return the requests of a peer's lane that this node holds or has passed on."""
    passed_on = acceptor.passed_on
    if lane and lane not in passed_on:
        for idle in [number for number, lanes in passed_on.items() if not lanes.are_busy]:
            del passed_on[idle]
        passed_on[lane] = Lanes(is_of_peer=True)
    lanes: Lanes = passed_on[lane] if lane else Lanes(is_of_peer=True)  # a bundle follows nothing
    lanes.stays = stays
    return lanes
