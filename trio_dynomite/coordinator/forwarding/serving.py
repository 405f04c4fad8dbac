"""Serve the requests that peers forward to this node."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from attrs import define

from trio_dynomite.cluster.peers.acceptor import Answer
from trio_dynomite.commands.refusals import quoted
from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.forwarding.parts import Here, Replies, route_of, row_of, run_each, undone
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.requests.request import Request
from trio_dynomite.coordinator.routing.routes import UNREACHABLE
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.acceptor import Acceptor
    from trio_dynomite.coordinator.counters import Counters
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.protocol.messages import GroupEntry
    from trio_dynomite.turn import Turn

_REFUSED_MAX = 100_000
"""Lanes that one connection remembers: many more than are in use at one time."""
_JUST_MS = 250
"""A request that is later than this was already reported as late by its sender, or our clock has leapt."""
_OVERLOADED = error(
    "OVERLOADED more replies wait for the node that you are connected to than it takes (limits.peer_output);"
    " nothing was done, try again"
)


@define(eq=False)
class Served(Answer):
    """The answer to a group of requests."""

    lane: int = 0
    again: int = 0
    """As in the frame."""

    def done(self, reply: Any) -> None:
        """Answer the group's only request. None: nothing was done, because this node cannot serve it."""
        if reply is None:
            self.refuse()
        else:
            self.acceptor.answer(self.number, [reply], self.clock)

    def have(self, at: int, replies: Replies) -> None:
        """Answer all requests of the group."""
        self.acceptor.answer(self.number, replies, self.clock)

    def refuse(self) -> None:
        """Report that nothing was done. Refuse what follows in the lane until the peer knows."""
        refused = self.acceptor.refused
        if self.lane:
            refused[self.lane] = self.again
            if len(refused) > _REFUSED_MAX:
                del refused[next(iter(refused))]
        self.acceptor.answer(self.number, None, 0)


@define(eq=False)
class Promised:
    """Replies from the native core that wait for acknowledgements."""

    answer: Served
    replies: Replies
    requests: Sequence[list[bytes]]

    def done(self, reply: bytes) -> None:
        """Deliver the replies: the acknowledgements have come, or `reply` is the error."""
        if reply:
            both = zip(self.requests, self.replies, strict=True)
            self.replies = [reply if row_of(args).write else earlier for args, earlier in both]
        self.answer.have(0, self.replies)


@define(eq=False)
class Serving:
    """Runs the requests of other nodes."""

    router: Router
    turn: Turn
    counters: Counters
    name: str
    """This node's."""
    run_group: Callable[..., int] | None = None
    """Runs requests of one route in the native core, if there is one."""

    def serve_groups(self, acceptor: Acceptor, groups: list[GroupEntry]) -> None:
        """Serve the groups of one GROUPS frame, if this node can do so alone now."""
        refused = acceptor.refused
        for group in groups:
            requests, lane, again, until_ms = group.requests, group.lane, group.again, group.until_ms
            terms = (group.read_level, group.write_level, group.resp)
            answer = Served(acceptor, group.number, lane=lane, again=again)
            late_ms = self.turn.steady_ms - until_ms
            if 0 <= late_ms < _JUST_MS:
                # An answer, and no refusal, which would hold up those behind it until they are late as well.
                reason = f"the request reached {self.name} too late"
                answer.have(0, [undone(args, reason) for args in requests])
                continue
            if late_ms >= 0 or refused.get(lane, -1) >= again:
                answer.refuse()
                continue
            if lane in refused:
                del refused[lane]
            if len(requests) > 1:
                if acceptor.is_full or not self.run_together(answer, terms, requests):
                    answer.refuse()
                continue
            lanes = _lanes_of(acceptor, lane) if group.may_wait else None
            until_s = self.turn.mono_s + (until_ms - self.turn.steady_ms) / 1000
            self.run(answer, (*terms, lanes), requests[0], until_s)

    def run(
        self,
        answer: Answer,
        terms: tuple[Level, Level, int, Lanes | None],
        args: list[bytes],
        until_s: float = 0.0,
    ) -> None:
        """Submit one command of a peer."""
        row = INTERNAL.get(args[0]) or find(args)
        if row is None:
            answer.done(error(f"ERR unknown command '{quoted(args[0])}' on {self.name}"))
            return
        if answer.acceptor.is_full:
            self.counters.refused += 1
            answer.done(_OVERLOADED)
            return
        before = self.router.keyspace.clock.last
        request = Request(row, args, *terms, answer, deadline_s=until_s)
        reply = self.router.submit(row, args, request)
        answer.made(before)
        if reply is not None:
            answer.done(reply)

    def run_together(self, answer: Served, terms: tuple[Level, Level, int], requests: Any) -> bool:
        """Run a group from another node, all on one route. False: it cannot run here, and nothing was done.

        `requests` are lists of arguments, or the bytes as they came (`peers/packed.py`). Reads that compare
        replicas are never among them."""
        _, write_level, resp = terms
        route = route_of(self.router, requests[0] if type(requests) is list else requests.first())
        need = route.acks[write_level]
        if not (route.is_ready and route.serves) or need == UNREACHABLE:
            return False
        before = self.router.keyspace.clock.last
        if need < 0 or self.router.keyspace.store.capabilities.is_remote:  # each is answered in its time
            apart = run_each(self.router, answer, 0, terms, requests)
            answer.made(before)
            apart.ready()
            return True
        here = Here(answer, 0, *terms)
        if self.run_group is not None and type(requests) is not list:
            replies, first = type(requests)(), len(route.batch.effects)
            count = self.run_group(route.native, requests, replies, resp)
            if need:
                route.batch.guard(first)
            if count == len(requests):
                has_written = len(route.batch.effects) > 0
                if not need or has_written or not any([row_of(args).write for args in requests]):
                    answer.made(before)
                    if need and has_written:
                        route.batch.waiting.append((need, Promised(answer, replies, requests), b""))
                    else:
                        answer.have(0, replies)
                    return True
                replies = type(requests)()  # they have changed nothing, and can run again
            here.go_on(replies, route.batch, need)
        for args in requests[len(here.replies) :]:
            here.run(self.router, route_of(self.router, args), row_of(args), args)
        answer.made(before)
        here.ran()
        return True


def _lanes_of(acceptor: Acceptor, lane: int) -> Lanes:
    """Return the requests of a peer's lane that this node holds or has passed on."""
    passed_on = acceptor.passed_on
    if lane not in passed_on:
        for idle in [number for number, lanes in passed_on.items() if not lanes.are_busy]:
            del passed_on[idle]
        passed_on[lane] = Lanes(is_remote=True)
    lanes: Lanes = passed_on[lane]
    return lanes
