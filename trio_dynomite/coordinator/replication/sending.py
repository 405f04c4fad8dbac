"""Send a primary's batches to the replicas at the end of a turn.

The replicas in this datacenter get a batch directly. Every other datacenter gets it through one gateway,
which relays it. Replicas that are down get hints. A frame to a replica in this datacenter has the view number
that makes the replica count it. A batch with quorum writes goes to a majority first (`uncommitted.py`).
Learners get the effects of their slots after that (`moves/learning.py`).
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.packed import encode_effects
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.data.effect import FIELDS, FLUSH, Flat, bytes_of
from trio_dynomite.native.effects import Effects
from trio_dynomite.protocol.frames import NOT_AGREED

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.coordinator.replication.in_flight import BatchQueue
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.model import Node
    from trio_dynomite.turn import Turn

HELD_S = 0.25
"""How long a batch waits for busy replicas. The deadline of its requests begins only when it is sent."""
HELD_MAX, _HELD_BYTES = 500 * FIELDS, 4 << 20
"""A batch with more values or bytes than this is sent immediately."""


@define(eq=False)
class Sender:
    """Sends the effects of one node."""

    node: Node
    turn: Turn
    table: RoutingTable
    uncommitted: WriteGate
    dirty: list[ReplicaSet] = field(factory=list)
    """Replica sets with effects to send at the end of the turn."""

    def __attrs_post_init__(self) -> None:
        self.uncommitted.spread = self._spread

    def mark_dirty(self, replica_set: ReplicaSet) -> None:
        """Send the batches of `replica_set` at the end of the turn."""
        self.dirty.append(replica_set)

    def end_turn(self) -> None:
        """Send what was written in this turn, except what is better held back."""
        dirty, self.dirty = self.dirty, []
        for replica_set in dirty:
            if _holds_back(replica_set, self.turn.mono_s):
                self.dirty.append(replica_set)
            else:
                self._send_batches(replica_set)

    def send_all(self) -> None:
        """Send all batches, including those that are held back."""
        dirty, self.dirty = self.dirty, []
        for replica_set in dirty:
            self._send_batches(replica_set)

    def send_apart(self, replica_set: ReplicaSet, batch: Batch) -> None:
        """Send a batch of another origin now, behind the earlier writes of its replica set."""
        self._send_batches(replica_set)
        replica_set.sent = batch
        self._replicate(replica_set, batch)
        self._watch(batch)

    def relay(self, origin: int, effects: Flat) -> None:
        """Pass on effects to the other racks of this datacenter: this node is the gateway."""
        for replica_set, group in self.table.by_replica_set(effects).items():
            body = encode_effects(origin, group)
            for peer in replica_set.copies:
                if peer.is_open:
                    assert peer.link is not None
                    peer.link.send_effects(Batch(group, origin=origin), body)
                else:
                    peer.use()
                    peer.hints.append(origin, group)

    def _send_batches(self, replica_set: ReplicaSet) -> None:
        batch, direct = replica_set.batch, replica_set.direct
        if batch.effects:
            replica_set.batch = Batch([] if replica_set.native is None else Effects())
            replica_set.sent = batch
            if replica_set.native is not None:
                replica_set.native.sent()
            self._replicate(replica_set, batch)
        if direct.effects:
            replica_set.direct, direct.is_direct = Batch(), True
            self._replicate(replica_set, direct)
        if batch.waiting:
            self._watch(batch)
        if direct.waiting:
            self._watch(direct)

    def _watch(self, batch: Batch) -> None:
        if batch.queue is None:  # else it has its deadline
            self.uncommitted.in_flight.watch(batch)

    def _replicate(self, replica_set: ReplicaSet, batch: Batch) -> None:
        if not self.uncommitted.takes(replica_set, batch):
            replica_set.released = batch
            self._send(replica_set, batch, _receivers(replica_set, batch))

    def _spread(self, queue: BatchQueue, batch: Batch) -> None:
        """Send a committed batch to the replicas that have not got it."""
        replica_set = queue.replica_set
        if (
            replica_set.remote
            or replica_set.learners
            or batch.acks + batch.outstanding < len(replica_set.copies)
        ):
            rest = [peer for peer in _receivers(replica_set, batch) if queue.lacks(peer, batch)]
            self._send(replica_set, batch, rest)

    def _send_to_learners(self, replica_set: ReplicaSet, origin: int, effects: Flat) -> None:
        """Send each learner its part. Nothing waits for it, and a sync brings what it misses."""
        each = list(zip(*[iter(effects[:])] * FIELDS, strict=True))
        for peer, slots in replica_set.learners.items():
            part = [value for one in each if one[1] in slots or one[0] == FLUSH for value in one]
            if part and peer.link is not None and peer.is_open:
                peer.link.send_effects(
                    Batch(part, origin=origin, is_hinted=True), encode_effects(origin, part)
                )

    def _gateways(self, replica_set: ReplicaSet, effects: Flat) -> list[Peer]:
        """Choose a gateway in each other datacenter. One without any gets hints."""
        gateways: list[Peer] = []
        for peers in replica_set.remote.values():
            gateway = next((peer for peer in peers if peer.is_open), None)
            if gateway is not None:
                gateways.append(gateway)
            else:
                for peer in peers:
                    peer.hints.append(self.node.id, effects)
        return gateways

    def _send(self, replica_set: ReplicaSet, batch: Batch, peers: list[Peer]) -> None:
        """Send a batch to these replicas and the learners, and to the gateways unless it is direct."""
        origin, effects = batch.origin or self.node.id, batch.effects
        if replica_set.learners:
            self._send_to_learners(replica_set, origin, effects)
        gateways = self._gateways(replica_set, effects) if replica_set.remote and not batch.is_direct else ()
        if not peers and not gateways:
            return
        body = batch.body or encode_effects(origin, effects)
        for peer in peers:
            if (link := peer.link) is not None and link.is_open:
                link.send_effects(batch, body, view_number=self._view_number_for(replica_set, peer, batch))
            else:
                peer.hints.append(origin, effects)
        for peer in gateways:
            assert peer.link is not None
            relayed = Batch(effects, origin=origin, on_done=self._hint_if_lost(replica_set, peer, effects))
            peer.link.send_effects(relayed, body, relay=True)

    def _view_number_for(self, replica_set: ReplicaSet, peer: Peer, batch: Batch) -> int:
        """Return the number of the view in which `peer` accepted this node as primary of `replica_set`."""
        if peer.node.datacenter != self.node.datacenter:
            return 0
        # It would take them for a minority's writes at DC_ONE.
        if batch.quorum_writes and peer.sync.is_read_in_part:
            return NOT_AGREED
        return peer.sync.view_number if replica_set.number in peer.sync.agreed else NOT_AGREED

    def _hint_if_lost(self, replica_set: ReplicaSet, gateway: Peer, effects: Flat) -> Callable[[bool], None]:
        """Keep hints for a whole datacenter if its gateway disconnects, since the batch may not have been
        relayed."""
        datacenter = gateway.node.datacenter

        def done(complete: bool) -> None:
            if complete:
                return
            # After a change of the ring, the keys have other replicas.
            groups = self.table.by_replica_set(effects) if replica_set.is_retired else {replica_set: effects}
            for current, group in groups.items():
                for peer in current.remote.get(datacenter, ()):
                    peer.hints.append(self.node.id, group)

        return done


def _receivers(replica_set: ReplicaSet, batch: Batch) -> list[Peer]:
    """Return the replicas that get a batch without a gateway."""
    return [*replica_set.everywhere()] if batch.is_direct else replica_set.copies


def _holds_back(replica_set: ReplicaSet, now_s: float) -> bool:
    """Whether to keep the batch, because no replica has acknowledged the one before.

    A frame then has the writes of a round trip, not of a turn, which costs less for each write. The fastest
    replica sets the pace, so a slow one delays nobody."""
    batch, is_busy = replica_set.batch, False
    is_large = len(batch.effects) > HELD_MAX or bytes_of(batch.effects) > _HELD_BYTES
    if batch.is_urgent or replica_set.direct.effects or is_large:
        return False
    for peer in replica_set.copies:
        if (link := peer.link) is not None and link.is_open:
            if not link.has_unacknowledged:
                return False
            is_busy = True
    if not is_busy:
        return False
    if batch.held_since_s is None:
        batch.held_since_s = now_s
    return now_s - batch.held_since_s < HELD_S
