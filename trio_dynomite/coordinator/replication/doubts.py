"""Doubts: keep or withdraw, as a whole, the quorum writes that no majority has acknowledged.

Their clients got `UNKNOWN`, and their records have not left this node (`unsettled.py`). Another primary may
have gone on without them, so merging them key by key could leave half a transaction. The node asks the other
replicas, which answer from their `terms.py`:

* If no other primary has written since, the node **keeps** the writes. It sends their records in one call,
  until a majority has them. A replica that accepts them refuses the frames of any primary that has not read
  them.
* Otherwise it **withdraws** them. It forgets these records, without tombstones, and fetches them from a
  replica that has copied the new primary, or from all replicas.

Meanwhile it is not ready as the primary of these keys. A key that it also wrote at `DC_ONE` is never
withdrawn: that write was acknowledged. `tests/properties/test_failover_model.py` checks these rules.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.peers.link import LOST
from trio_dynomite.cluster.peers.peer import Liveness
from trio_dynomite.data.effect import FIELDS, Flat, selected, unpack_record
from trio_dynomite.data.record import STAMP, VALUE, tombstone
from trio_dynomite.data.stamp import is_cutoff
from trio_dynomite.protocol.calls import AskVerdict, KeepWrites, Verdict

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.acceptor import Acceptor
    from trio_dynomite.cluster.peers.broadcast import Reply
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.coordinator.replication.terms import Terms
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.coordinator.routing.table import RouteTable

_PAUSE_S = 0.05
"""Between two attempts to end a doubt."""
_ATTEMPTS = 40
"""After this many, a doubt is reported."""
Answers = dict["Peer", Any]


@define(eq=False)
class Doubt:
    """The doubtful writes on one route."""

    route: Route
    keys: dict[bytes, None]
    since: int
    """A clock at which this node was certainly the primary, before the writes."""
    until: int
    """The clock of the last write."""
    is_overruled: bool = False
    """Whether a part was withdrawn already, so that the rest cannot be kept."""
    waits_for: list[str] = field(factory=list)
    """The replicas without which it cannot end, after some attempts."""
    attempts: int = 0
    is_asking: bool = False
    next_s: float = 0.0


@define(eq=False)
class Doubts:
    """The doubts of one node, and its verdicts on those of others."""

    roster: Roster
    table: RouteTable
    terms: Terms
    is_writing: Callable[[Route], bool] = lambda route: False
    """Whether this node has guarded writes on their way."""
    open: dict[Route, Doubt] = field(factory=dict)
    has_changed: bool = False
    """Whether they must be stored."""
    _waiting: list[Callable[[], None]] = field(factory=list)

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen_late(AskVerdict, self._on_asked)
        self.roster.broadcasts.listen_late(KeepWrites, self._on_offered)

    def add(self, keys: Iterable[bytes], since: int, until: int, is_overruled: bool = False) -> None:
        """Doubt the writes of these keys."""
        groups: dict[Route, dict[bytes, None]] = {}
        for key in keys:
            groups.setdefault(self.table.of_key(key), {})[key] = None
        for route, group in groups.items():
            # A new object, since answers that are on their way are about fewer writes.
            doubt = Doubt(route, group, since, until, is_overruled)
            if (old := self.open.get(route)) is not None:
                doubt.keys, doubt.is_overruled = old.keys | group, old.is_overruled or is_overruled
                doubt.since, doubt.until = min(since, old.since), max(until, old.until)
            self.open[route], route.is_in_doubt, self.has_changed = doubt, True, True
            route.term += 1
            route.check_ready()
        self.roster.turn.soon(self.tick)

    def spare(self, route: Route, keys: Iterable[bytes]) -> None:
        """Never withdraw these keys."""
        if (doubt := self.open.get(route)) is not None:
            size = len(doubt.keys)
            for key in keys:
                doubt.keys.pop(key, None)
            self.has_changed |= len(doubt.keys) < size
            if not doubt.keys:
                self._end(doubt)

    def ring_changed(self) -> None:
        """Move the doubts to the routes that their keys have now."""
        self.terms.ring_changed()
        for doubt in [doubt for doubt in self.open.values() if doubt.route.is_retired]:
            del self.open[doubt.route]
            self.add(doubt.keys, doubt.since, doubt.until)
            self._wake()

    def when_ended(self, then: Callable[[], None]) -> None:
        """Call `then` when the next doubt has ended."""
        self._waiting.append(then)

    def _wake(self) -> None:
        waiting, self._waiting = self._waiting, []
        for then in waiting:
            self.roster.turn.soon(then)

    def _end(self, doubt: Doubt, event: str = "") -> None:
        del self.open[doubt.route]
        doubt.route.is_in_doubt, self.has_changed = False, True
        if event:
            self.roster.log(event, keys=len(doubt.keys))
        self.roster.coordinator.synced()
        self._wake()

    # Own doubts

    @property
    def is_busy(self) -> bool:
        """Whether there is a doubt, and a replica to ask."""
        return any([peer.is_open for route in self.open for peer in route.copies])

    def tick(self) -> None:
        """Ask the other replicas about each doubt."""
        for doubt in list(self.open.values()):
            peers = [peer for peer in doubt.route.copies if peer.is_open and peer.has_same_ring]
            if not doubt.route.is_guarded:
                self._end(doubt, "doubt.kept")
            elif peers and not doubt.is_asking and self.roster.turn.mono_s >= doubt.next_s:
                call = AskVerdict(next(iter(doubt.keys)), doubt.since, doubt.until)
                self._ask(doubt, peers, partial(self._send, call), self._judge)

    def _send(self, call: AskVerdict | KeepWrites, peer: Peer, answer: Reply) -> None:
        self.roster.broadcasts.send(peer, call, answer)

    def _ask(
        self,
        doubt: Doubt,
        peers: list[Peer],
        send: Callable[[Peer, Reply], None],
        then: Callable[[Doubt, Answers], None],
    ) -> None:
        """Call `then` with the answers of those peers that have given one, if the doubt is still open."""
        answers: Answers = {}

        def answered(peer: Peer, answer: Any) -> None:
            answers[peer] = answer
            if len(answers) == len(peers) and self.open.get(doubt.route) is doubt:
                doubt.is_asking, doubt.next_s = False, self.roster.turn.mono_s + _PAUSE_S
                then(
                    doubt, {peer: one for peer, one in answers.items() if one is not LOST and one is not None}
                )

        doubt.is_asking = True
        for peer in peers:
            if peer.is_open:
                send(peer, partial(answered, peer))
            else:
                answered(peer, LOST)

    def _judge(self, doubt: Doubt, verdicts: dict[Peer, Verdict]) -> None:
        willing = [peer for peer, verdict in verdicts.items() if not verdict.is_overruled]
        if copied := [peer for peer, verdict in verdicts.items() if verdict.has_copied]:
            self._fetch(doubt, copied[:1])
        elif not willing and len(verdicts) == len(doubt.route.copies):
            if all([verdict.has_data for verdict in verdicts.values()]):
                self._fetch(doubt, list(verdicts))
            else:
                self._end(doubt, "doubt.kept")  # these records may be the last copy of acknowledged writes
        elif len(willing) >= _needed(doubt.route) and not doubt.is_overruled:
            self._offer(doubt, willing)
        if len(verdicts) >= _needed(doubt.route):
            doubt.attempts += 1
            if doubt.attempts == _ATTEMPTS:
                doubt.waits_for = [peer.name for peer in doubt.route.copies if peer not in verdicts]
                self.roster.log("doubt.waiting", keys=len(doubt.keys), replicas=",".join(doubt.waits_for))

    def _offer(self, doubt: Doubt, peers: list[Peer]) -> None:
        keys = list(doubt.keys)
        if self._has_records(keys):
            settled = self.terms.last_settled(doubt.route)
            call = KeepWrites(doubt.since, settled, self.roster.replica.records_of(keys))
            self._ask(doubt, peers, partial(self._send, call), self._offered)

    def _offered(self, doubt: Doubt, answers: Answers) -> None:
        if len(answers) >= _needed(doubt.route):
            self.terms.kept_late(doubt.route, self.roster.node.id)
            self._end(doubt, "doubt.kept")

    def _fetch(self, doubt: Doubt, peers: list[Peer]) -> None:
        def send(peer: Peer, answer: Reply) -> None:
            assert peer.link is not None
            peer.link.fetch(list(doubt.keys), answer)

        def fetched(doubt: Doubt, answers: Answers) -> None:
            if len(answers) == len(peers) and self._has_records(list(doubt.keys)):
                self._withdraw(doubt.keys, [answer.effects for answer in answers.values()])
                self._end(doubt, "doubt.withdrawn")

        self._ask(doubt, peers, send, fetched)

    def _has_records(self, keys: list[bytes]) -> bool:
        """Whether these records are in memory. If not, they are for the next attempt."""
        return self.roster.store.when_here(keys, self.tick)

    def _withdraw(self, keys: Iterable[bytes], copies: list[Flat]) -> None:
        """Replace the records of these keys by the merge of other replicas' records."""
        store, keyspace = self.roster.store, self.roster.keyspace
        slots = {key: store.slot_of(key) for key in keys}
        for key, slot in slots.items():
            if key in store.records[slot]:
                store.forget(slot, key)
        if store.written is not None:
            store.written += slots
        on_new, store.on_new = store.on_new, None
        for effects in copies:
            known = selected(effects, lambda one: one[2] in slots and _is_known(one))
            # With a lower cutoff, old records would count as deleted, since they are unknown here now.
            self.roster.replica.merge_records(known, {slot: store.cutoffs[slot] for slot in slots.values()})
        store.on_new = on_new
        self.roster.syncs.start_over()  # these copies may lack later writes, which other replicas had sent
        # A withdrawn count may exist elsewhere. Its sequence must not be given to another total.
        keyspace.origin = keyspace.clock.next()
        store.count_as(keyspace.origin)

    # The doubts of others

    def _may_judge(self, acceptor: Acceptor, route: Route) -> bool:
        """Whether this node knows the route's terms. After a start, it waits for those of other replicas."""
        peer = acceptor.peer
        others = [
            other for other in route.copies if other is not peer and other.liveness is not Liveness.DOWN
        ]
        is_informed = all([other.has_sent_common for other in others])
        return peer is not None and peer.has_same_ring and route.is_replica and is_informed

    def _on_asked(self, acceptor: Acceptor, call: AskVerdict, answer: Reply) -> None:
        route, own, terms = self.table.of_key(call.key), self.roster.own, self.terms
        if acceptor.peer is None or not self._may_judge(acceptor, route):
            answer(None)
            return
        author = acceptor.peer.node.id
        has_data = not own.no_quorum and (own.has_all_data or self.roster.store.is_restored)
        verdict = Verdict(
            terms.overrules(route, author, call.since), terms.has_copied(route, author, call.until), has_data
        )
        if verdict.is_overruled and not verdict.has_copied:
            terms.copy_again(route, author, call.since)
        answer(verdict)

    def _on_offered(self, acceptor: Acceptor, call: KeepWrites, answer: Reply) -> None:
        keys, store = call.effects[2::FIELDS], self.roster.store
        if not store.when_here(keys, lambda: self._on_offered(acceptor, call, answer)):
            return
        route, peer = self.table.of_key(keys[0]), acceptor.peer
        own = self.open.get(route)
        if (
            peer is None
            or acceptor.is_closed
            or store.is_behind
            or not self._may_judge(acceptor, route)
            or self.terms.overrules(route, peer.node.id, call.since)
            or self.is_writing(route)
            or (own is not None and call.settled <= own.until)
        ):
            answer(None)
            return
        if own is not None:  # that peer was a later primary, so its records are complete
            both = [key for key in keys if key in own.keys]
            self._withdraw(both, [call.effects])
            own.is_overruled = self.has_changed = True
            self.spare(route, both)
        self.roster.replica.merge_records(call.effects)
        self.terms.kept_late(route, peer.node.id)
        self._fence(route)
        answer(True)

    def _fence(self, route: Route) -> None:
        """Accept no frame on this route from a primary that has not read this node again."""
        own = self.roster.own
        own.view_number += 1
        route.previous_since = route.primary_since = own.view_number
        for acceptor in self.roster.acceptors:
            acceptor.send_report()


def _needed(route: Route) -> int:
    """Return how many other replicas make a majority."""
    return route.others_needed + (not route.is_replica)


def _is_known(effect: Flat) -> bool:
    """Whether a fetched record is more than that of an unknown key."""
    if effect[4][VALUE] is not None:  # without decoding a body
        return True
    record = unpack_record(effect[4])
    return record != tombstone(record[STAMP]) or not is_cutoff(record[STAMP])
