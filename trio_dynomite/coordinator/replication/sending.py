"""Send a primary's batches to the replicas at the end of a turn.

The replicas in this datacenter get a batch directly. Every other datacenter gets it through one gateway,
which relays it. Replicas that are down get hints. A frame to a replica in this datacenter has the token that
makes the replica count it. A batch with quorum writes goes to a majority first (`unsettled.py`). Learners get
the effects of their slots after that (`moves/learning.py`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.packed import encode_effects
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.data.effect import FIELDS, FLUSH, Flat
from trio_dynomite.protocol.frames import NOT_AGREED

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.coordinator.replication.unsettled import Pending
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.coordinator.routing.table import RouteTable
    from trio_dynomite.model import Node
    from trio_dynomite.turn import Turn

HELD_FOR_ALL_S = 0.001
"""How long a batch waits for slow replicas when a faster one is ready."""
HELD_FOR_ANY_S = 0.25
"""How long it waits if all are slow. The deadline of its requests begins only when it is sent."""
HELD_MAX = 500 * FIELDS
"""A batch with more values than this is sent immediately."""


@define(eq=False)
class Sender:
    """Sends the effects of one node."""

    node: Node
    turn: Turn
    table: RouteTable
    deadlines: Deadlines
    unsettled: WriteGate
    dirty: list[Route] = field(factory=list)
    """Routes with effects to send at the end of the turn."""
    native_effects: Callable[[], Flat] = list
    """Makes the list for a batch that the native core writes to."""

    def mark_dirty(self, route: Route) -> None:
        """Send the batches of `route` at the end of the turn."""
        self.dirty.append(route)

    def end_turn(self) -> None:
        """Send what was written in this turn, except what is better held back."""
        dirty, self.dirty = self.dirty, []
        for route in dirty:
            if _holds_back(route, self.turn.mono_s):
                self.dirty.append(route)
            else:
                self._send_batches(route)

    def send_all(self) -> None:
        """Send all batches, including those that are held back."""
        dirty, self.dirty = self.dirty, []
        for route in dirty:
            self._send_batches(route)

    def send_apart(self, route: Route, batch: Batch) -> None:
        """Send a batch of another origin now, behind the earlier writes of its route."""
        self._send_batches(route)
        route.sent = batch
        self._replicate(route, batch)
        self.deadlines.watch(batch, self.turn.mono_s)

    def relay(self, origin: int, effects: Flat) -> None:
        """Pass on effects to the other racks of this datacenter: this node is the gateway."""
        for route, group in self.table.by_route(effects).items():
            body = encode_effects(origin, group)
            for peer in route.copies:
                if peer.is_open:
                    assert peer.link is not None
                    peer.link.send_effects(body, Batch(), origin, group)
                else:
                    peer.use()
                    peer.hints.append(origin, group)

    def _send_batches(self, route: Route) -> None:
        batch, direct = route.batch, route.direct
        if batch.effects:
            route.batch, route.sent = Batch([] if route.native is None else self.native_effects()), batch
            if route.native is not None:
                route.native.sent()
            self._replicate(route, batch)
        if direct.effects:
            route.direct = Batch()
            if not self.unsettled.takes(route, direct, self._spread_directly):
                self._send_to_learners(route, direct, direct.effects)
                self._send(direct, route, direct.effects, list(route.everywhere()), [])
        for sent in (batch, direct):
            if sent.waiting:
                self.deadlines.watch(sent, self.turn.mono_s)

    def _replicate(self, route: Route, batch: Batch) -> None:
        """Send a batch to the replicas in this datacenter, and to one gateway in each other one."""
        if not self.unsettled.takes(route, batch, self._spread):
            self._send_to_learners(route, batch, batch.effects)
            self._send(batch, route, batch.effects, route.copies, self._gateways(route, batch.effects))

    def _spread(self, settled: Pending) -> None:
        """Send a settled batch to the replicas that have not got it."""
        route = settled.route
        self._send_rest(settled, route.copies, self._gateways(route, settled.effects))

    def _spread_directly(self, settled: Pending) -> None:
        self._send_rest(settled, settled.route.everywhere(), [])

    def _send_rest(self, settled: Pending, peers: Iterable[Peer], gateways: list[Peer]) -> None:
        if settled.route.is_retired:
            settled.whole.hint(settled.effects)
            return
        self._send_to_learners(settled.route, settled.batch, settled.effects)
        if (rest := [peer for peer in peers if peer not in settled.sent]) or gateways:
            self._send(settled.batch, settled.route, settled.effects, rest, gateways, settled.body)

    def _send_to_learners(self, route: Route, batch: Batch, effects: Flat) -> None:
        """Send each learner its part. Nothing waits for it, and a sync brings what it misses."""
        if not route.learners:
            return
        origin, each = batch.origin or self.node.id, list(zip(*[iter(effects[:])] * FIELDS, strict=True))
        for peer, slots in route.learners.items():
            part = [value for one in each if one[1] in slots or one[0] == FLUSH for value in one]
            if part and peer.link is not None and peer.is_open:
                peer.link.send_effects(encode_effects(origin, part), Batch(is_hinted=True), origin, part)

    def _gateways(self, route: Route, effects: Flat) -> list[Peer]:
        """Choose a gateway in each other datacenter. One without any gets hints."""
        gateways: list[Peer] = []
        for peers in route.remote.values():
            gateway = next((peer for peer in peers if peer.is_open), None)
            if gateway is not None:
                gateways.append(gateway)
            else:
                for peer in peers:
                    peer.hints.append(self.node.id, effects)
        return gateways

    def _send(
        self,
        batch: Batch,
        route: Route,
        effects: Flat,
        peers: list[Peer],
        gateways: list[Peer],
        body: bytes = b"",
    ) -> None:
        if not peers and not gateways:
            return
        origin = batch.origin or self.node.id
        body = body or encode_effects(origin, effects)
        for peer in peers:
            if peer.is_open:
                assert peer.link is not None
                peer.link.send_effects(
                    body, batch, origin, effects, token=self._token_for(route, peer, batch)
                )
            else:
                peer.hints.append(origin, effects)
        for peer in gateways:
            assert peer.link is not None
            relayed = Batch(on_done=self._hint_if_lost(route, peer, effects))
            peer.link.send_effects(body, relayed, origin, effects, relay=True)

    def _token_for(self, route: Route, peer: Peer, batch: Batch) -> int:
        """Return the number of the view in which `peer` accepted this node as the primary of `route`."""
        if peer.node.datacenter != self.node.datacenter:
            return 0
        if batch.guarded and peer.is_read_in_part:  # it would take them for a minority's writes at DC_ONE
            return NOT_AGREED
        return peer.token if route.number in peer.agreed else NOT_AGREED

    def _hint_if_lost(self, route: Route, gateway: Peer, effects: Flat) -> Callable[[bool], None]:
        """Keep hints for a whole datacenter if its gateway disconnects, since the batch may not have been
        relayed."""
        datacenter = gateway.node.datacenter

        def done(complete: bool) -> None:
            if complete:
                return
            # After a change of the ring, the keys have other replicas.
            groups = self.table.by_route(effects) if route.is_retired else {route: effects}
            for current, group in groups.items():
                for peer in current.remote.get(datacenter, ()):
                    peer.hints.append(self.node.id, group)

        return done


def _holds_back(route: Route, now_s: float) -> bool:
    """Whether to keep the batch, because replicas have not acknowledged the one before.

    A frame then has the writes of a round trip, not of a turn, which costs less for each write. The batch
    waits for all replicas for a moment, and longer for the fastest, so a slow replica delays nobody."""
    batch = route.batch
    if batch.is_urgent or route.direct.effects or len(batch.effects) > HELD_MAX:
        return False
    links = [peer.link for peer in route.copies if peer.is_open]
    busy = sum([link.has_unacknowledged for link in links if link is not None])
    if not busy:
        return False
    if batch.held_since_s is None:
        batch.held_since_s = now_s
    return now_s - batch.held_since_s < (HELD_FOR_ANY_S if busy == len(links) else HELD_FOR_ALL_S)
