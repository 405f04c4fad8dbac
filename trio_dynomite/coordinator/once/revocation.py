"""Revoke request ids, so that their requests can run elsewhere.

The present primary does it with a majority, and that counts as a quorum write of its own. So the former
primary's uncommitted tail is rolled back (`replication/tails.py`), even if the second attempt changes
nothing. A request may also still wait there. Before that node is primary again, it must sync with one of this
majority, and each page names its revoked request ids.
"""

from attrs import define

from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.broadcast import Reply
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.coordinator.replication.receiving import Receiver
from trio_dynomite.coordinator.replication.terms import Terms
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.coordinator.routing.table import RoutingTable
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import ReplicateRevoke, Revoke


@define(eq=False)
class Revocation:
    """One node's part, as the primary and as a replica."""

    roster: Roster
    table: RoutingTable
    terms: Terms
    receiver: Receiver

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen_late(Revoke, lambda acceptor, call, answer: self.revoke(call, answer))
        self.roster.broadcasts.listen_late(ReplicateRevoke, self._on_replicated)

    def revoke(self, call: Revoke, answer: Reply) -> None:
        """Answer True when a majority has revoked the ids, or None if this node cannot do that now."""
        roster, replica_set = self.roster, self.table.of_position(call.position)
        agreeing = [
            peer for peer in replica_set.copies if peer.acknowledges and peer.agrees(replica_set.number)
        ]
        if (
            call.ring_digest != self.table.ring.digest
            or not replica_set.is_ready
            or replica_set.acks[Level.DC_QUORUM] <= 0
            or len(agreeing) < replica_set.others_needed
        ):
            answer(None)
            return
        clock, votes = roster.keyspace.clock.next() >> NODE_BITS, Batch(outstanding=len(agreeing))
        roster.revoked.add(call.primary, call.request_ids, roster.turn.mono_s)
        self.terms.wrote(replica_set, clock)

        def counted(failure: bytes) -> None:
            if not failure:
                self.terms.committed(replica_set, clock)
            answer(None if failure else True)

        votes.waiting.append((replica_set.others_needed, ReplyTo(counted), b""))
        roster.coordinator.sender.send_all()  # its earlier writes have earlier clocks
        for peer in agreeing:
            roster.broadcasts.send(peer, ReplicateRevoke(call, peer.sync.view_number, clock), votes.count)

    def _on_replicated(self, acceptor: Acceptor, call: ReplicateRevoke, answer: Reply) -> None:
        roster, revoke = self.roster, call.revoke
        replica_set = self.table.of_position(revoke.position)
        is_valid = revoke.ring_digest == self.table.ring.digest and self.receiver.counts_on(
            call.view_number, [replica_set]
        )
        if is_valid:
            roster.revoked.add(revoke.primary, revoke.request_ids, roster.turn.mono_s)
            roster.keyspace.clock.hear(call.clock << NODE_BITS)
            self.terms.accepted(replica_set, acceptor.peer, call.view_number, call.clock)
        answer(is_valid)
