"""Forward a request to the node that serves it, or let it wait until one can.

A write goes to the key's primary, a read to the nearest replica that may answer. If it was not sent, or came
back undone, it is tried elsewhere until its deadline; a read is also tried again after a lost connection. A
write without a reply is never repeated: its client gets UNKNOWN, but only when the write cannot run any more.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.commands.row import Row, Spread
from trio_dynomite.coordinator.requests.internal_commands import AS
from trio_dynomite.coordinator.requests.lanes import NO_LANES, Lane, Lanes
from trio_dynomite.coordinator.requests.request import Request, run_late
from trio_dynomite.peers.batch import nothing_done
from trio_dynomite.peers.link import LOST, NO_LANE
from trio_dynomite.peers.peer import Liveness, Peer
from trio_dynomite.protocol.calls import Command
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.routes import Route


@define(eq=False)
class Forward(Request):
    """A request that is forwarded, or waits."""

    route: Route = field(kw_only=True)
    lane: Lane | None = field(default=None, init=False)
    """The client's lane; None: the request of another node, which keeps the order there."""
    is_ordered: bool = field(default=False, init=False)
    """Whether later requests must follow it or wait."""
    tried: list[Peer] = field(factory=list, init=False)
    """The peers that were asked since it last waited."""
    _stays: bool = field(default=False, init=False)

    def end(self) -> None:
        """Stop waiting, and let the next request go."""
        if self.is_waiting:
            super().end()
            if self.lane is not None:
                self.lane.left(self)

    # Its turn

    def go(self) -> bool:
        """Run it here, or send it to the node that serves it. False: it must wait."""
        lane, route = self.lane, self.route
        assert lane is not None
        if self.engine.turn.mono_s >= self.deadline_s:
            self.expire()
            return True
        if route.is_retired:
            return not lane.under_way and self._run(lane.client)
        if lane.under_way and lane.peer is not None:
            peer = lane.peer
            may_follow = lane.follows(route.primary if self.row.write else peer)
            if may_follow and (self.row.write or route.knows(peer)):
                self._send(lane, peer)
                return True
            return False
        if route.is_ready if self.row.write else route.serves:
            return self._run(NO_LANES)
        return not lane.under_way and self._go_elsewhere(lane)

    def _go_elsewhere(self, lane: Lane) -> bool:
        if self.row.write:
            target = self._primary()
        else:
            target = self.route.nearest_reader(self.engine.node.rack, self.tried)
        if target is not None:
            self._send(lane, target)
            return True
        if may_wait(self.route):
            self.engine.parking.wait(lane)
            return False
        self.engine.counters.refused += 1
        self.done(refusal(self.route, self.row, self))
        return True

    def _primary(self) -> Peer | None:
        """Return the primary, if it can be asked. One that refused is asked once more, and then holds the
        request."""
        primary = self.route.primary
        if primary is None or not primary.is_open:
            return None
        is_new = primary not in self.tried or (self.tried.count(primary) == 1 and self._may_be_held(primary))
        return primary if is_new else None

    def _may_be_held(self, peer: Peer) -> bool:
        assert self.lane is not None
        return peer.takes_groups and not self.lane.client.is_remote

    def _run(self, lanes: Lanes) -> bool:
        """Submit it again: it can run here, or its keys have another route."""
        self.lanes, self._stays = lanes, False
        run_late(self.engine, self, self._submit)
        if self._stays and self.lane is not None:
            self.engine.parking.wait(self.lane)
        return not self._stays

    def _submit(self) -> bytes | None:
        """Submit it like the first time, since its keys may have other routes now.

        A part of a split request keeps its route while that is valid."""
        if self.row.spread is Spread.KEY or self.route.is_retired:
            return self.engine.submit(self.row, self.args, self)
        return self.engine.submit_to(self.route, self.row, self.args, self)

    def resume(self) -> None:
        """Go on: the records are here."""
        if self.is_waiting and self.lane is not None:
            self.lane.came_back(self)
        elif self.is_waiting:
            run_late(self.engine, self, self._submit)

    def wait_again(self, route: Route) -> None:
        """Wait on: it was submitted again and cannot run yet."""
        assert self.lane is not None
        lane = self.lane.client.of(route)
        if lane is self.lane:
            self._stays = True
        else:
            self.route, self.lane = route, lane
            lane.add(self)

    # With another node

    def _send(self, lane: Lane, peer: Peer) -> None:
        self.engine.counters.forwarded += 1
        if not self.row.write and self.route.is_replica and not self.route.serves:
            self.engine.written_keys.read_elsewhere(self.row, self.args)
        self.is_ordered = self.row.write or lane.under_way > 0
        if self.is_ordered:
            lane.sent(peer)
            lane.number = lane.number or self.engine.next_number()
            lane.is_held = lane.is_held or peer in self.tried
        self.tried.append(peer)
        link, until_s = peer.link, self.deadline_s
        assert link is not None
        terms = (self.read_level, self.write_level, self.resp)
        if peer.takes_groups:
            place = (lane.number, lane.again, lane.is_held) if self.is_ordered else NO_LANE
            link.serve(terms, [self.args], place, self._answered, until_s, writes=self.row.write)
        else:
            link.ask(Command(*terms, self.args), self._answered, until_s if self.row.write else 0.0)

    def _answered(self, replies: Any, clock: int = 0) -> None:
        if not self.is_waiting:
            return
        assert self.lane is not None
        peer = self.tried[-1]
        if replies is LOST and self.row.write:
            self.done(error(f"UNKNOWN the connection to {peer.name} ended; the write may have happened"))
        elif replies is LOST or replies is None:
            self.lane.came_back(self)
        elif clock and self.route.is_replica:
            source, reply = (peer.node.id, self.route.number), replies[0]
            self.engine.read_your_writes.when_here(
                source, clock, self.engine.turn.mono_s, lambda: self.done(reply)
            )
        else:
            self.done(replies[0])

    def expire(self) -> None:
        """Answer with an error: the deadline has passed."""
        if not self.row.write:
            self.done(error("TIMEOUT no replica answered in time"))
        elif self.is_ordered and self.tried:
            self.done(
                error(f"UNKNOWN {self.tried[-1].name} did not answer in time; the write may have happened")
            )
        else:
            self.done(nothing_done("no primary became ready in time"))


def submit(
    engine: Engine, route: Route, row: Row, args: list[bytes], caller: Caller, *, blocks: bool = False
) -> bytes | None:
    """Forward a request or let it wait. Return an error immediately if neither is possible.

    `blocks`: the caller sends nothing more before it has the reply."""
    if not row.write and caller.lanes and caller.lanes.is_watching:
        return engine.submit_to(route, AS, [AS.name.encode(), b"", *args], caller)
    if (
        caller.lanes is not None
        and not may_wait(route)
        and (route.primary is None if row.write else not route.readers())
    ):
        engine.counters.refused += 1
        return refusal(route, row, caller)
    wait(engine, route, row, args, caller, blocks=blocks)
    return None


def wait(
    engine: Engine, route: Route, row: Row, args: list[bytes], caller: Caller, *, blocks: bool = False
) -> None:
    """Queue a request until a node can serve it. Requests of other nodes are returned undone."""
    if isinstance(caller, Forward) and caller.args is args and caller.lane is not None:
        caller.wait_again(route)
    elif caller.lanes is None:
        caller.wait().done(None)  # type: ignore[arg-type]
    else:
        request = _request_of(engine, route, row, args, caller, blocks=blocks)
        assert request.lane is not None
        request.lane.add(request)


def until_agreed(engine: Engine, route: Route, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
    """Queue a request until the replicas agree on a new ring. Return an error if too many wait."""
    full = engine.over_limit(caller)
    if full is None:
        wait(engine, route, row, args, caller)
    return full


def hold(engine: Engine, route: Route, row: Row, args: list[bytes], caller: Caller) -> Forward:
    """Make a request wait on this node, until `resume`, while its records are fetched."""
    if isinstance(caller, Forward) and caller.args is args:
        request = caller
    else:
        request = _request_of(engine, route, row, args, caller, blocks=not row.has_one_key)
    if request.lane is not None and row.write:
        request.is_ordered = True
        request.lane.sent(None)
    return request


def _request_of(
    engine: Engine, route: Route, row: Row, args: list[bytes], caller: Caller, *, blocks: bool
) -> Forward:
    waiter = caller.block() if blocks else caller.wait(None if row.write else route)
    request = Forward.of(caller, engine, row, args, waiter, route=route)
    request.begin()
    if caller.lanes is not None:
        lanes = Lanes() if caller.lanes is NO_LANES else caller.lanes
        lanes.count += 1
        request.lane, request.order = lanes.of(route), lanes.count
        if isinstance(caller, Request) and caller.order:
            request.order = caller.order  # a part of one that was given before others
    return request


def may_wait(route: Route) -> bool:
    """Whether a replica may soon be back, or this node may soon be ready."""
    in_limbo = any(peer.liveness is Liveness.LIMBO or peer.is_open for peer in route.copies)
    return route.is_primary or in_limbo or (route.is_replica and not route.serves) or route.is_retired


def refusal(route: Route, row: Row, caller: Caller) -> bytes:
    """Return the error for a request that no node can serve."""
    if row.write:
        return nothing_done(route.write_shortfall[caller.write_level] or "no replica can become primary")
    return error(f"NOREPLICAS {route.read_shortfall[caller.read_level] or 'no replica can answer'}")
