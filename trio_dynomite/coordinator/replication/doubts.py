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

After a change of the ring, the keys may have several routes and other replicas. The doubt is still decided
once, by the former and the present replicas together. If all of them answer, the writes are withdrawn: that
is safe with any primaries, and a replica that has the writes gives all of them back. While one is silent,
they are kept only by a replica that is a majority with this node both before and after the change.

With four racks or more, a replica can be in doubt about its primary's writes, too (`unconfirmed.py`). It
keeps them if a majority has accepted them, and otherwise asks as the primary would. Some may be settled, so
it withdraws them only with the records of replicas that must have those. It does not stop a majority from
serving: if too few of these replicas answer, it keeps the writes.

A sync from another datacenter does not wait for a doubt: it gets the other keys, and a node that lacks its
data asks again.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, evolve, field

from trio_dynomite.cluster.peers.joint_frames import has_gaps
from trio_dynomite.cluster.peers.link import LOST
from trio_dynomite.cluster.peers.peer import Liveness
from trio_dynomite.data.effect import FIELDS, FLUSH, Flat, selected, unpack_record
from trio_dynomite.data.record import STAMP, VALUE, tombstone
from trio_dynomite.data.stamp import is_cutoff
from trio_dynomite.protocol.calls import AskVerdict, KeepWrites, Verdict
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.storage.sizes import is_divisible
from trio_dynomite.topology.spans import Spans, common, union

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
RACKS = 3
"""Up to this many, a primary and one other replica are a majority. With more, transactions use loans."""
Answers = dict["Peer", Any]


@define(eq=False)
class Doubt:
    """Doubtful writes that are kept or withdrawn together."""

    keys: dict[bytes, None]
    spans: Spans
    """Those of the route on which they were made."""
    witnesses: frozenset[str]
    """The names of that route's replicas in this datacenter."""
    since: int
    """A clock at which this node was certainly the primary, before the writes."""
    until: int
    """The clock of the last write."""
    is_overruled: bool = False
    """Whether a part was withdrawn already, so that the rest cannot be kept."""
    author: int = 0
    """The id of the primary that made the writes, if that is another node."""
    effects: list[Flat] | None = None
    """The writes, in order; None after a restart, or if a replica has a gap."""
    routes: list[Route] = field(factory=list)
    """The routes that the keys have now."""
    waits_for: list[str] = field(factory=list)
    """The replicas without which it cannot end, after some attempts."""
    attempts: int = 0
    is_asking: bool = False
    next_s: float = 0.0

    @classmethod
    def on(cls, route: Route, keys: Iterable[bytes], since: int, until: int) -> Doubt:
        """Make the doubt of writes on this route."""
        return cls(dict.fromkeys(keys), route.spans, frozenset(route.local_names), since, until)

    @classmethod
    def read(cls, packed: list[Any]) -> Doubt:
        """Decode what `packed` has returned."""
        keys, spans, witnesses, *rest = packed
        return cls(dict.fromkeys(keys), union(map(tuple, spans)), frozenset(witnesses), *rest)

    def packed(self) -> list[Any]:
        """Encode what must survive a restart."""
        return [
            list(self.keys),
            self.spans,
            sorted(self.witnesses),
            self.since,
            self.until,
            self.is_overruled,
            self.author,
        ]

    def followed_by(self, later: Doubt) -> Doubt:
        """Return one doubt for both. Of two authors, as after a change of the ring, only one can remain."""
        if self.author != later.author:
            return later if self.author else self
        return Doubt(
            self.keys | later.keys,
            union(self.spans + later.spans),
            self.witnesses | later.witnesses,
            min(self.since, later.since),
            max(self.until, later.until),
            self.is_overruled or later.is_overruled,
            self.author,
            None if self.effects is None or later.effects is None else self.effects + later.effects,
        )

    @property
    def groups(self) -> set[frozenset[str]]:
        """The former and the present sets of replicas. To keep the writes, each needs a majority."""
        return {self.witnesses, *[frozenset(route.local_names) for route in self.routes]}


@define(eq=False)
class Doubts:
    """The doubts of one node, and its verdicts on those of others."""

    roster: Roster
    table: RouteTable
    terms: Terms
    is_writing: Callable[[Route], bool] = lambda route: False
    """Whether this node has guarded writes on their way."""
    open: dict[Route, Doubt] = field(factory=dict)
    """A doubt with several routes is under each."""
    has_changed: bool = False
    """Whether they must be stored."""
    last_accepted: dict[Route, tuple[int, int]] = field(factory=dict)
    """With four racks or more: the author and the clock of the last guarded frame."""
    withdrawn_until: int = 0
    """The clock of the last write that this node has made and withdrawn."""
    _waiting: list[Callable[[], None]] = field(factory=list)
    _pages: list[tuple[Peer, Doubt, Callable[[], None], Callable[[], None]]] = field(factory=list)

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen_late(AskVerdict, self._on_asked)
        self.roster.broadcasts.listen_late(KeepWrites, self._on_offered)
        self.roster.neighbours.holders.append(self._hold_links)
        self.roster.conflicts.is_in_doubt = lambda key: any([key in one.keys for one in self.open.values()])

    @property
    def each(self) -> list[Doubt]:
        """The open doubts."""
        return self._on(self.open)

    def _on(self, routes: Iterable[Route]) -> list[Doubt]:
        return list(dict.fromkeys([self.open[route] for route in routes if route in self.open]))

    def _routes_of(self, keys: Iterable[bytes]) -> list[Route]:
        return list(dict.fromkeys(map(self.table.of_key, keys)))

    def add(self, doubt: Doubt) -> None:
        """Open a doubt. It includes those that are open on the routes of its keys."""
        for old in self._on(self._routes_of(doubt.keys)):
            self._remove(old)
            doubt = old.followed_by(doubt)
            if old.author:
                self._wake()
        # A new object, since answers that are on their way are about fewer writes, or another ring.
        doubt = evolve(doubt, routes=self._routes_of(doubt.keys), is_asking=False)
        for route in doubt.routes:
            self.open[route], route.is_in_doubt, self.has_changed = doubt, True, True
            route.term += 1
            route.check_ready()
        self.roster.turn.soon(self.tick)

    def _remove(self, doubt: Doubt) -> None:
        for route in doubt.routes:
            del self.open[route]
            route.is_in_doubt, self.has_changed = False, True
        if len(doubt.routes) > 1:  # the next doubt may not have all of them
            self.roster.turn.soon(self.roster.coordinator.synced)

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
        self.last_accepted = {
            route: last for route, last in self.last_accepted.items() if not route.is_retired
        }
        moved = self._on([route for route in self.open if route.is_retired])
        for doubt in moved:
            self._remove(doubt)
        for doubt in moved:
            self.add(doubt)
            self._wake()

    def when_ended(self, then: Callable[[], None]) -> None:
        """Call `then` when the next doubt has ended."""
        self._waiting.append(then)

    def hold_page(
        self, peer: Peer, doubts: list[Doubt], send: Callable[[], None], again: Callable[[], None]
    ) -> None:
        """Call `again` when a doubt has ended, or `send` if `peer` is the primary of this node's minority.

        Otherwise it could not write at `DC_ONE` until the partition ends. Mostly, it is the author."""
        if not doubts:
            send()
        elif not all([doubt.author for doubt in doubts]):
            self.when_ended(again)
        else:
            self._pages.append(
                (peer, doubts[0], partial(self.hold_page, peer, doubts[1:], send, again), again)
            )
            if not self._reaches_majority(doubts[0].routes):
                doubts[0].next_s = 0.0
                self.roster.turn.soon(self.tick)

    def _wake(self) -> None:
        waiting = self._waiting + [again for *_, again in self._pages]
        self._waiting, self._pages = [], []
        for then in waiting:
            self.roster.turn.soon(then)

    def _end(self, doubt: Doubt, event: str = "") -> None:
        self._remove(doubt)
        if event:
            self.roster.log(event, keys=len(doubt.keys))
        self.roster.coordinator.synced()
        self._wake()

    # Own doubts

    @property
    def is_busy(self) -> bool:
        """Whether there is a doubt, and a replica to ask."""
        return any([peer.is_open for doubt in self.each for peer in self._judges(doubt)])

    def _hold_links(self) -> None:
        for doubt in self.each:
            for peer in self._judges(doubt):
                peer.use()

    def _judges(self, doubt: Doubt) -> list[Peer]:
        """Return the other present and former replicas that are members."""
        names = [name for route in doubt.routes for name in route.local_names] + sorted(doubt.witnesses)
        return [self.roster.peers[name] for name in dict.fromkeys(names) if name in self.roster.peers]

    def _are_enough(self, doubt: Doubt, peers: Collection[Peer]) -> bool:
        """Whether this node and these peers are a majority of each group, or all that are left of it."""
        me = self.roster.node.name
        names, members = {me, *[peer.name for peer in peers]}, {me, *self.roster.peers}
        return all(
            [2 * len(group & names) > len(group) or group & members <= names for group in doubt.groups]
        )

    def tick(self) -> None:
        """Ask the other replicas about each doubt."""
        for doubt in self.each:
            judges = self._judges(doubt)
            peers = [peer for peer in judges if peer.is_open and peer.has_same_ring]
            may_guard = self.roster.own.abilities & Ability.GUARDS and all([one.may_guard for one in judges])
            if not (judges and may_guard):
                self._end(doubt, "doubt.kept")
            elif peers and not doubt.is_asking and self.roster.turn.mono_s >= doubt.next_s:
                call = AskVerdict(doubt.spans, doubt.since, doubt.until, doubt.author)
                judge = self._judge_copy if doubt.author else self._judge
                self._ask(doubt, peers, partial(self._send, call), judge)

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
            if len(answers) == len(peers) and self.open.get(doubt.routes[0]) is doubt:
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
        silent = [peer.name for peer in self._judges(doubt) if peer not in verdicts]
        with_data = {self.roster.node.name, *[peer.name for peer, one in verdicts.items() if one.has_data]}
        is_moved = len(doubt.routes) > 1 or len(doubt.groups) > 1
        # A peer in doubt sends no records, and may be waiting for those of this node.
        prefers_all = (is_moved or doubt.is_overruled) and not any([v.is_in_doubt for v in verdicts.values()])
        keepers = willing
        if silent and len(doubt.witnesses) <= RACKS:
            # If two had to accept, one could do so while the other writes with the silent replica.
            keepers = [peer for peer in willing if self._are_enough(doubt, [peer])]
        if copied := [peer for peer, verdict in verdicts.items() if verdict.has_copied]:
            self._fetch(doubt, copied[:1])
        elif not silent and doubt.witnesses <= with_data and (prefers_all or not willing):
            self._fetch(doubt, list(verdicts))
        elif keepers and self._are_enough(doubt, keepers) and not doubt.is_overruled:
            self._offer(doubt, keepers)
        elif not (silent or doubt.witnesses <= with_data) and (not willing or doubt.attempts >= _ATTEMPTS):
            self._end(doubt, "doubt.kept")  # these records may be the last copy of acknowledged writes
        if self._are_enough(doubt, verdicts):
            doubt.attempts += 1
            if doubt.attempts == _ATTEMPTS:
                self.roster.log("doubt.waiting", keys=len(doubt.keys), replicas=",".join(silent))
            if doubt.attempts >= _ATTEMPTS:
                doubt.waits_for = silent

    def _judge_copy(self, doubt: Doubt, verdicts: dict[Peer, Verdict]) -> None:
        """Decide about writes that this node has as a replica."""
        willing = [peer for peer, verdict in verdicts.items() if not verdict.is_overruled]
        holders = [peer for peer in willing if verdicts[peer].has_writes]
        holders += [peer for peer in self._judges(doubt) if peer.node.id == doubt.author]
        sources = [peer for peer, verdict in verdicts.items() if verdict.has_data and not verdict.is_in_doubt]
        read = {peer.name for peer in sources}
        has_settled = any([verdicts[peer].has_copied for peer in sources]) or all(
            [2 * len(group - read) <= len(group) for group in doubt.groups]
        )
        if self._are_enough(doubt, holders):
            self._end(doubt)
        elif len(willing) < len(verdicts) and has_settled:
            self._fetch(doubt, sources)
        elif not self._are_enough(doubt, verdicts):
            primaries = [route.primary for route in doubt.routes if route.primary in willing]
            self._send_pages(doubt, [peer for peer in primaries if peer and not verdicts[peer].has_majority])
        elif doubt.attempts >= _ATTEMPTS:
            self._end(doubt, "doubt.kept")
        else:
            doubt.attempts += 1
            if self._are_enough(doubt, willing):
                self._offer(doubt, willing)

    def _send_pages(self, doubt: Doubt, peers: list[Peer]) -> None:
        for page in [page for page in self._pages if page[0] in peers and page[1] is doubt]:
            self._pages.remove(page)
            page[2]()

    def _reaches_majority(self, routes: list[Route]) -> bool:
        return any([sum([peer.is_open for peer in one.copies]) >= one.others_needed for one in routes])

    def _offer(self, doubt: Doubt, peers: list[Peer]) -> None:
        """Send the records. Of a large collection, the effects are enough if a replica has no gap."""
        store = self.roster.store
        if not self._has_records(list(doubt.keys)):
            return
        writes = [value for effects in doubt.effects or () for value in effects]
        large = {
            key for key in doubt.keys if writes and is_divisible(key, store.get(store.slot_of(key), key))
        }
        call = KeepWrites(
            doubt.spans,
            doubt.since,
            self.terms.settled_on(doubt.spans),
            self.roster.replica.records_of([key for key in doubt.keys if key not in large]),
            selected(writes, lambda one: one[2] in large and one[0] != FLUSH),
            doubt.author,
        )
        self._ask(doubt, peers, partial(self._send, call), self._offered)

    def _offered(self, doubt: Doubt, answers: dict[Peer, bool]) -> None:
        accepting = [peer for peer, is_merged in answers.items() if is_merged]
        if len(accepting) < len(answers):
            doubt.effects = None
        if accepting and self._are_enough(doubt, accepting):
            for route in () if doubt.author else doubt.routes:
                self.terms.kept_late(route, self.roster.node.id)
            self._end(doubt, "doubt.kept")

    def _fetch(self, doubt: Doubt, peers: list[Peer]) -> None:
        def send(peer: Peer, answer: Reply) -> None:
            assert peer.link is not None
            peer.link.fetch(list(doubt.keys), answer)

        def fetched(doubt: Doubt, answers: Answers) -> None:
            if len(answers) == len(peers) and self._has_records(list(doubt.keys)):
                self._withdraw(doubt, doubt.keys, [answer.effects for answer in answers.values()])
                self._end(doubt, "doubt.withdrawn")

        self._ask(doubt, peers, send, fetched)

    def _has_records(self, keys: list[bytes]) -> bool:
        """Whether these records are in memory. If not, they are for the next attempt."""
        return self.roster.store.when_here(keys, self.tick)

    def _withdraw(self, doubt: Doubt, keys: Iterable[bytes], copies: list[Flat]) -> None:
        """Replace the records of these keys by the merge of other replicas' records."""
        if not doubt.author:
            self.withdrawn_until = max(self.withdrawn_until, doubt.until)
        store, keyspace = self.roster.store, self.roster.keyspace
        slots = {key: store.slot_of(key) for key in keys}
        for key, slot in slots.items():
            if key in store.records[slot]:
                store.forget(slot, key)
        if store.written is not None:
            store.written += slots
        for effects in copies:
            known = selected(effects, lambda one: one[2] in slots and _is_known(one))
            # With a lower cutoff, old records would count as deleted, since they are unknown here now.
            self.roster.replica.merge_records(known, {slot: store.cutoffs[slot] for slot in slots.values()})
        self.roster.syncs.start_over()  # these copies may lack later writes, which other replicas had sent
        # A withdrawn count may exist elsewhere. Its sequence must not be given to another total.
        keyspace.origin = keyspace.clock.next()
        store.count_as(keyspace.origin)

    # The doubts of others

    def _may_judge(self, peer: Peer, routes: list[Route]) -> bool:
        """Whether this node knows the routes' terms. After a start, it waits for those of other replicas."""
        others = [other for route in routes for other in route.copies if other is not peer]
        is_informed = all([other.has_sent_common or other.liveness is Liveness.DOWN for other in others])
        return peer.has_same_ring and is_informed

    def _on_asked(self, acceptor: Acceptor, call: AskVerdict, answer: Reply) -> None:
        routes = [route for route in self.table.routes if common(route.spans, call.spans)]
        if acceptor.peer is None or not self._may_judge(acceptor.peer, routes):
            answer(None)
            return
        author, terms = call.author or acceptor.peer.node.id, self.terms
        primaries = terms.overruling(call.spans, author, call.since)
        is_replica = all([route.is_replica for route in routes])  # or it may have handed its records over
        # A write that was kept late counts for a lease, but its author may lack what a replica has.
        until = call.until + terms.lease if call.author else call.until
        has_copied = is_replica and terms.has_copied(call.spans, author, until)
        if primaries and not has_copied:
            terms.copy_again(routes, primaries)
        lasts = [self.last_accepted.get(route, (0, 0)) for route in routes]
        answer(
            Verdict(
                bool(primaries),
                has_copied,
                terms.has_data(call.spans),
                bool(self._on(routes)),
                all([its == author and clock >= call.until for its, clock in lasts]),
                self._reaches_majority(routes),
            )
        )

    def _on_offered(self, acceptor: Acceptor, call: KeepWrites, answer: Reply) -> None:
        keys, store = call.records[2::FIELDS] + call.effects[2::FIELDS], self.roster.store
        if not store.when_here(keys, lambda: self._on_offered(acceptor, call, answer)):
            return
        routes, peer = self._routes_of(keys), acceptor.peer
        owns = [] if call.author else [own for own in self._on(routes) if not own.author]
        author = call.author or (peer.node.id if peer else 0)
        if (
            peer is None
            or acceptor.is_closed
            or store.has_unstored
            or not self._may_judge(peer, routes)
            or self.terms.overruling(call.spans, author, call.since)
            or any(map(self.is_writing, routes))
            or any([call.settled <= own.until for own in owns])
        ):
            answer(None)
            return
        if call.effects and (owns or has_gaps(store, author, call.effects)):
            answer(False)
            return
        for own in owns:  # that peer was a later primary, so its records are complete
            both = [key for key in keys if key in own.keys]
            self._withdraw(own, both, [call.records])
            own.is_overruled = self.has_changed = True
            self.spare(own.routes[0], both)
        self.roster.replica.merge_records(call.records)
        if call.effects:
            self.roster.replica.merge_effects(author, call.effects)
        for route in () if call.author else routes:
            self.terms.kept_late(route, author)
        self.fence(routes)
        answer(True)

    def fence(self, routes: list[Route]) -> None:
        """Accept no frame on these routes from a primary that has not read this node again."""
        own = self.roster.own
        own.view_number += 1
        for route in routes:
            route.previous_since = route.primary_since = own.view_number
        for acceptor in self.roster.acceptors:
            acceptor.send_report()


def _is_known(effect: Flat) -> bool:
    """Whether a fetched record is more than that of an unknown key."""
    if effect[4][VALUE] is not None:  # without decoding a body
        return True
    record = unpack_record(effect[4])
    return record != tombstone(record[STAMP]) or not is_cutoff(record[STAMP])
