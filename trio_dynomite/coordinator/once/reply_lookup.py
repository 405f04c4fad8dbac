"""Tell an outcome query which reply records this node has."""

from functools import partial

from attrs import define

from trio_dynomite.cluster.links.broadcast import Reply
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.coordinator.replication.uncommitted import UncommittedWrites
from trio_dynomite.protocol.calls import AskReplies


@define(eq=False)
class ReplyLookup:
    """Looks up this node's reply records, for itself and for its peers."""

    roster: Roster
    uncommitted: UncommittedWrites

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen_late(
            AskReplies, lambda acceptor, call, answer: self.look_up(acceptor.peer.node.id, call, answer)
        )

    def look_up(self, sender: int, call: AskReplies, answer: Reply) -> None:
        """Answer when all writes here so far are committed; None if some are unresolved or not stored."""
        roster, tails = self.roster, self.uncommitted.tails
        replica_sets = self.uncommitted.table.of_spans(call.spans)
        # This node may be that primary.
        roster.revoked.add(call.primary, call.request_ids, roster.turn.mono_s)

        def committed() -> None:
            if tails.on(replica_sets) or roster.store.health.has_unstored:
                answer(None)
            else:
                answer(
                    tails.replies.found_replies(call.primary, sender, set(call.request_ids), call.within_s)
                )

        self.uncommitted.hold_all(replica_sets, committed, partial(answer, None))
