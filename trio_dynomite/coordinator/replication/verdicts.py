"""Verdicts: what a replica answers about the tails of others (`tails.py`), and which offers it accepts."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.links.joint_frames import has_gaps
from trio_dynomite.coordinator.replication.tail import RACKS, UncommittedTail
from trio_dynomite.data.effect import FIELDS
from trio_dynomite.protocol.calls import AskVerdict, KeepWrites, Verdict
from trio_dynomite.topology.spans import common

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.tails import UncommittedTails
    from trio_dynomite.coordinator.replication.terms import Terms
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable


@define(eq=False)
class Verdicts:
    """The verdicts of one node."""

    roster: Roster
    table: RoutingTable
    terms: Terms
    tails: UncommittedTails
    is_writing: Callable[[ReplicaSet], bool]
    """Whether this node has quorum writes on their way."""

    def listen(self) -> None:
        """Answer the calls of nodes with unresolved writes."""
        self.roster.broadcasts.listen_late(AskVerdict, self._on_asked)
        self.roster.broadcasts.listen_late(KeepWrites, self._on_offered)

    def _may_judge(self, peer: Peer, replica_sets: list[ReplicaSet]) -> bool:
        """Whether this node knows the replica sets' terms. After a start, it waits for those of its peers."""
        others = [other for replica_set in replica_sets for other in replica_set.copies if other is not peer]
        is_informed = all([other.common.has_arrived or other.is_down for other in others])
        return peer.reported.has_same_ring and is_informed

    def _superseding(self, call: AskVerdict | KeepWrites, author: int) -> set[int]:
        """Return the primaries that have gone on without the writes, or may have."""
        primaries = self.terms.superseding(call.spans, author, call.since)
        if call.author and self.terms.has_restarted(call.spans, author, call.since):
            primaries.add(author)
        return primaries

    def _on_asked(self, acceptor: Acceptor, call: AskVerdict, answer: Reply) -> None:
        replica_sets, terms = self.table.of_spans(call.spans), self.terms
        if not self._may_judge(acceptor.peer, replica_sets):
            answer(None)
            return
        author = call.author or acceptor.peer.node.id
        self.tails.of_peers[author, call.spans] = call.until
        primaries = self._superseding(call, author)
        has_data = terms.has_data(call.spans)
        # It may have handed its records over.
        if not all([replica_set.is_replica for replica_set in replica_sets]):
            has_copied = False
        elif call.author:
            has_copied = terms.copied_on(call.spans) > call.until
        else:
            has_copied = terms.has_copied(call.spans, author, call.until)
        if primaries and not has_copied:
            terms.copy_again(replica_sets, primaries)
        acknowledged = [terms.acknowledged.get((replica_set, author)) for replica_set in replica_sets]
        answer(
            Verdict(
                tuple(sorted(primaries)),
                has_copied,
                has_data,
                bool(self.tails.on(replica_sets)),
                all([terms.has_writes(one, author, call.since, call.until) for one in replica_sets]),
                acknowledged == [call.until] and has_data and not self.roster.store.health.has_unstored,
                terms.written(call.spans),
            )
        )

    def _on_offered(self, acceptor: Acceptor, call: KeepWrites, answer: Reply) -> None:
        keys, store = call.records[2::FIELDS] + call.effects[2::FIELDS], self.roster.store
        if not store.when_here(keys, lambda: self._on_offered(acceptor, call, answer)):
            return
        replica_sets, peer, tails = self.table.of_keys(keys), acceptor.peer, self.tails
        author = call.author or peer.node.id
        # After a change of the ring, a replica set can have uncommitted tails of another range, with its own
        # primary.
        earlier = [
            tail
            for tail in tails.on(replica_sets)
            if common(tail.spans, call.spans)
            and not (tail.is_copy and (tails.is_of(tail, author) or tail.keys.keys().isdisjoint(keys)))
        ]
        if (
            acceptor.is_closed
            or store.health.has_unstored
            or not self._may_judge(peer, replica_sets)
            or self._superseding(call, author)
            or any(map(self.is_writing, replica_sets))
            or any([call.committed <= tail.until for tail in earlier])
        ):
            answer(None)
            return
        if call.effects and (earlier or has_gaps(store, author, call.effects)):
            answer(False)
            return
        for tail in earlier:  # that peer was a later primary or has copied one, so its records are complete
            tails.supersede(tail, keys, call.records)
        tails.replies.note_offer(author, call.replies, is_its_own=author == peer.node.id)
        self.roster.replica.merge_records(call.records)
        if call.effects:
            self.roster.replica.merge_effects(author, call.effects)
        for replica_set in replica_sets:
            if not call.author:
                self.terms.kept_late(replica_set, author)
            if len(replica_set.local_names) > RACKS:
                self._mark_unresolved(replica_set, keys, author, call)
        tails.fence(replica_sets)
        answer(True)

    def _mark_unresolved(
        self, replica_set: ReplicaSet, keys: list[bytes], author: int, call: KeepWrites
    ) -> None:
        """Keep accepted writes on this node, since the rest of a majority may refuse them."""
        if not self.terms.has_writes(replica_set, author, call.since, call.until):
            self.terms.received(replica_set, author, call.until)
            own = [key for key in keys if self.table.of_key(key) is replica_set]
            self.tails.add(UncommittedTail.on(replica_set, own, call.since, call.until, author))
