"""Requests from peers: forwarded commands, surveys of keys, and messages to all nodes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from attrs import define

from trio_dynomite.commands.refusals import quoted
from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.all_keys.survey import perform
from trio_dynomite.coordinator.forwarding.parts import Replies, undone
from trio_dynomite.coordinator.forwarding.parts import serve as run_group
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.requests.request import Request
from trio_dynomite.model import Level
from trio_dynomite.peers.acceptor import Answer
from trio_dynomite.protocol.calls import Command, NodeCall, Survey, read_call
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine
    from trio_dynomite.peers.acceptor import Acceptor
    from trio_dynomite.protocol.messages import GroupEntry, RunEntry

_REFUSED_MAX = 100_000
"""Lanes that one connection remembers: many more than are in use at one time."""
_JUST_MS = 250
"""A request that is later than this was already reported as late by its sender, or our clock has leapt."""
_OVERLOADED = error(
    "OVERLOADED more replies wait for the node that you are connected to than it takes (limits.peer_output);"
    " nothing was done, try again"
)


def serve(engine: Engine, acceptor: Acceptor, asked: list[RunEntry]) -> None:
    """Serve the requests of one RUN frame."""
    engine.look_at_clock()
    for entry in asked:
        answer = Answer(acceptor, entry.number)
        match read_call(entry):
            case NodeCall() as call:
                _hear(engine, answer, call)
            case Survey() as survey:
                perform(engine, survey, answer.done)
            case Command(read_level, write_level, resp, args):
                _run(engine, answer, (read_level, write_level, resp, None), args)
            case None:
                answer.done(None)


def _run(
    engine: Engine,
    answer: Answer,
    terms: tuple[Level, Level, int, Lanes | None],
    args: list[bytes],
    until_s: float = 0.0,
) -> None:
    row = INTERNAL.get(args[0]) or find(args)
    if row is None:
        answer.done(error(f"ERR unknown command '{quoted(args[0])}' on {engine.node.name}"))
        return
    if answer.acceptor.is_full:
        engine.counters.refused += 1
        answer.done(_OVERLOADED)
        return
    before = engine.keyspace.clock.last
    request = Request(engine, row, args, *terms, answer, deadline_s=until_s)
    reply = engine.submit(row, args, request)
    answer.made(before)
    if reply is not None:
        answer.done(reply)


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


def serve_groups(engine: Engine, acceptor: Acceptor, groups: list[GroupEntry]) -> None:
    """Serve the groups of one GROUPS frame, if this node can do so alone now."""
    engine.look_at_clock()
    refused = acceptor.refused
    for group in groups:
        requests, lane, again, until_ms = group.requests, group.lane, group.again, group.until_ms
        terms = (group.read_level, group.write_level, group.resp)
        answer = Served(acceptor, group.number, lane=lane, again=again)
        late_ms = engine.turn.steady_ms - until_ms
        if 0 <= late_ms < _JUST_MS:
            # An answer, and no refusal, which would hold up those behind it until they are late as well.
            reason = f"the request reached {engine.node.name} too late"
            answer.have(0, [undone(args, reason) for args in requests])
            continue
        if late_ms >= 0 or refused.get(lane, -1) >= again:
            answer.refuse()
            continue
        if lane in refused:
            del refused[lane]
        if len(requests) > 1:
            if acceptor.is_full or not run_group(engine, answer, terms, requests):
                answer.refuse()
            continue
        lanes = _lanes_of(acceptor, lane) if group.may_wait else None
        until_s = engine.turn.mono_s + (until_ms - engine.turn.steady_ms) / 1000
        _run(engine, answer, (*terms, lanes), requests[0], until_s)


def _lanes_of(acceptor: Acceptor, lane: int) -> Lanes:
    """Return the requests of a peer's lane that this node holds or has passed on."""
    passed_on = acceptor.passed_on
    if lane not in passed_on:
        for idle in [number for number, lanes in passed_on.items() if not lanes.are_busy]:
            del passed_on[idle]
        passed_on[lane] = Lanes(is_remote=True)
    lanes: Lanes = passed_on[lane]
    return lanes


def _hear(engine: Engine, call: Answer, message: NodeCall) -> None:
    """Pass on a message from a peer. It may make effects, and its answer may come later, like a command's."""
    before, is_now = engine.keyspace.clock.last, True

    def answer(value: Any) -> None:
        if is_now:
            call.made(before)
        call.done(value)

    engine.broadcasts.hear(call.acceptor, message, answer)
    is_now = False
    call.made(before)
