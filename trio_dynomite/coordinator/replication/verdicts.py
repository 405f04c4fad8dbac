"""Verdicts: what a replica answers about the doubts of others (`doubts.py`), and which offers it accepts."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.links.joint_frames import has_gaps
from trio_dynomite.cluster.liveness.peer import Liveness
from trio_dynomite.coordinator.replication.doubt import RACKS, Doubt
from trio_dynomite.data.effect import FIELDS
from trio_dynomite.protocol.calls import AskVerdict, KeepWrites, Verdict
from trio_dynomite.topology.spans import common

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.doubts import Doubts
    from trio_dynomite.coordinator.replication.terms import Terms
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.coordinator.routing.table import RouteTable


@define(eq=False)
class Verdicts:
    """The verdicts of one node."""

    roster: Roster
    table: RouteTable
    terms: Terms
    doubts: Doubts
    is_writing: Callable[[Route], bool]
    """Whether this node has guarded writes on their way."""

    def listen(self) -> None:
        """Answer the calls of nodes in doubt."""
        self.roster.broadcasts.listen_late(AskVerdict, self._on_asked)
        self.roster.broadcasts.listen_late(KeepWrites, self._on_offered)

    def _may_judge(self, peer: Peer, routes: list[Route]) -> bool:
        """Whether this node knows the routes' terms. After a start, it waits for those of other replicas."""
        others = [other for route in routes for other in route.copies if other is not peer]
        is_informed = all([other.has_sent_common or other.liveness is Liveness.DOWN for other in others])
        return peer.has_same_ring and is_informed

    def _overruling(self, call: AskVerdict | KeepWrites, author: int) -> set[int]:
        """Return the primaries that have gone on without the writes, or may have."""
        primaries = self.terms.overruling(call.spans, author, call.since)
        if call.author and self.terms.has_restarted(call.spans, author, call.since):
            primaries.add(author)
        return primaries

    def _on_asked(self, acceptor: Acceptor, call: AskVerdict, answer: Reply) -> None:
        routes, terms = self.table.of_spans(call.spans), self.terms
        if acceptor.peer is None or not self._may_judge(acceptor.peer, routes):
            answer(None)
            return
        author = call.author or acceptor.peer.node.id
        self.doubts.of_peers[author, call.spans] = call.until
        primaries = self._overruling(call, author)
        has_data = terms.has_data(call.spans)
        if not all([route.is_replica for route in routes]):  # it may have handed its records over
            has_copied = False
        elif call.author:
            has_copied = terms.copied_on(call.spans) > call.until
        else:
            has_copied = terms.has_copied(call.spans, author, call.until)
        if primaries and not has_copied:
            terms.copy_again(routes, primaries)
        acknowledged = [terms.acknowledged.get((route, author)) for route in routes]
        answer(
            Verdict(
                tuple(sorted(primaries)),
                has_copied,
                has_data,
                bool(self.doubts.on(routes)),
                all([terms.has_writes(route, author, call.since, call.until) for route in routes]),
                acknowledged == [call.until] and has_data and not self.roster.store.health.has_unstored,
            )
        )

    def _on_offered(self, acceptor: Acceptor, call: KeepWrites, answer: Reply) -> None:
        keys, store = call.records[2::FIELDS] + call.effects[2::FIELDS], self.roster.store
        if not store.when_here(keys, lambda: self._on_offered(acceptor, call, answer)):
            return
        routes, peer, doubts = self.table.of_keys(keys), acceptor.peer, self.doubts
        author = call.author or (peer.node.id if peer else 0)
        # After a change of the ring, a route can have doubts of another range, with its own primary.
        earlier = [
            doubt
            for doubt in doubts.on(routes)
            if common(doubt.spans, call.spans)
            and not (doubt.is_copy and (doubts.is_of(doubt, author) or doubt.keys.keys().isdisjoint(keys)))
        ]
        if (
            peer is None
            or acceptor.is_closed
            or store.health.has_unstored
            or not self._may_judge(peer, routes)
            or self._overruling(call, author)
            or any(map(self.is_writing, routes))
            or any([call.settled <= doubt.until for doubt in earlier])
        ):
            answer(None)
            return
        if call.effects and (earlier or has_gaps(store, author, call.effects)):
            answer(False)
            return
        for doubt in earlier:  # that peer was a later primary or has copied one, so its records are complete
            doubts.overrule(doubt, keys, call.records)
        self.roster.replica.merge_records(call.records)
        if call.effects:
            self.roster.replica.merge_effects(author, call.effects)
        for route in routes:
            if not call.author:
                self.terms.kept_late(route, author)
            if len(route.local_names) > RACKS:
                self._doubt(route, keys, author, call)
        doubts.fence(routes)
        answer(True)

    def _doubt(self, route: Route, keys: list[bytes], author: int, call: KeepWrites) -> None:
        """Keep accepted writes on this node, since the rest of a majority may refuse them."""
        if not self.terms.has_writes(route, author, call.since, call.until):
            self.terms.received(route, author, call.until)
            own = [key for key in keys if self.table.of_key(key) is route]
            self.doubts.add(Doubt.on(route, own, call.since, call.until, author))
