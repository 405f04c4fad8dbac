"""A replica's side of `sending.py`: whether a frame of effects counts, and what follows its merge.

A frame has a **view number**: that of the view in which this node has accepted its sender as primary. It
counts for a quorum only if no other primary can have acted since. That fences a replaced primary.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.replication.batch import non_quorum_keys
from trio_dynomite.coordinator.replication.read_your_writes import ReadYourWrites
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.coordinator.replication.unconfirmed import UnconfirmedWrites
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.coordinator.routing.table import RoutingTable
from trio_dynomite.data.effect import FIELDS, last_clock, newest_clock
from trio_dynomite.protocol.calls import CheckView

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.data.effect import Flat
    from trio_dynomite.protocol.messages import Effects


@define(eq=False, repr=False)
class Receiver:
    """Judges and notes the frames that one node gets."""

    own: OwnState
    table: RoutingTable
    sender: Sender
    read_your_writes: ReadYourWrites
    unconfirmed: UnconfirmedWrites | None
    """None in a plain cache, which gets no quorum frames."""
    takes: Callable[[int], bool]
    """Whether to accept this many more bytes although storage cannot write them."""
    on_replies: Callable[[Peer, dict[int, bytes]], None] = field(init=False)
    """Called with the reply records of a quorum frame that this node will acknowledge once it is stored."""

    def counts(self, view_number: int, effects: Flat) -> bool:
        """Whether the sender of a frame was a valid primary."""
        return bool(effects) and self.counts_on(
            view_number, self._replica_sets_of_frame(view_number, effects)
        )

    def check_view(self, call: CheckView) -> bool:
        """Like `counts`, for a write that has no effects."""
        return self.counts_on(call.view_number, self.table.of_keys(call.keys))

    def counts_on(self, view_number: int, replica_sets: list[ReplicaSet]) -> bool:
        """Whether a view number is that of a valid primary of these replica sets."""
        if view_number > self.own.view_number:
            return False
        return all(
            [
                one.succession.counts(view_number, one.primary, is_primary=one.is_primary)
                for one in replica_sets
            ]
        )

    def _replica_sets_of_frame(self, view_number: int, effects: Flat) -> list[ReplicaSet]:
        """A frame of an earlier view may be of a previous ring, and have several replica sets now."""
        if view_number == self.own.view_number:
            return [self.table.of_effects(effects)]
        return list(self.table.by_replica_set(effects))

    def merged(self, origin: int, effects: Flat, view_number: int, *, relay: bool) -> None:
        """The effects of a frame are merged."""
        if relay:
            self.sender.relay(origin, effects)
        if view_number and effects:
            # Effects of the primary itself, in their original order.
            number = self.table.of_effects(effects).number
            self.read_your_writes.note((origin, number), last_clock(effects))

    def accepted(self, peer: Peer, view_number: int, sent: Effects, *, has_gaps: bool) -> None:
        """A quorum frame of this primary is merged."""
        if self.unconfirmed is None:
            return
        effects, guard, terms = sent.effects, sent.guard, self.unconfirmed.tails.terms
        replica_sets, clock = self._replica_sets_of_frame(view_number, effects), newest_clock(effects)
        if sent.replies is not None:
            self.unconfirmed.tails.replies.add(peer.node.id, sent.replies)
        for replica_set in replica_sets:
            terms.accepted(replica_set, peer, view_number, clock)
            if sent.origin == peer.node.id and not has_gaps:
                terms.acknowledged[replica_set, sent.origin] = clock
            if guard is not None:
                terms.began(replica_set, peer.node.id, guard.began)
                # A transaction coordinator's effects are in the commit log already.
                if sent.origin == peer.node.id:
                    own = (
                        effects if len(replica_sets) == 1 else self.table.by_replica_set(effects)[replica_set]
                    )
                    self.unconfirmed.accepted(
                        replica_set, peer, own, clock, non_quorum_keys(effects, guard.stretches)
                    )
        if sent.replies is not None and not has_gaps:
            self.on_replies(peer, sent.replies.parts)

    def accepted_non_quorum(self, effects: Flat) -> None:
        """Another frame of a primary is merged."""
        if effects and self.unconfirmed and (self.unconfirmed.open or self.unconfirmed.tails.open):
            self.unconfirmed.spare(self.table.of_effects(effects), effects[2::FIELDS])
