"""Uncommitted tails: keep or roll back, as a whole, the quorum writes that no majority has acknowledged.

Their clients got `UNKNOWN`, and their records have not left this node (`uncommitted.py`). Another primary may
have gone on without them, so merging them key by key could leave half a transaction. The node asks the other
replicas for their verdicts (`verdicts.py`):

* If a majority has acknowledged the writes, only that news was lost, and they are committed. This is the
  usual case after a kill or a pause, and it moves no records.
* If no other primary has written since, the node **keeps** the writes. It sends their records in one call,
  until a majority has them. A replica that accepts them refuses the frames of any primary that has not read
  them.
* Otherwise it **rolls them back**. It forgets these records, without tombstones, and fetches them from a
  replica that has copied the new primary, or from all replicas. It does the latter, too, if the verdicts
  differ and the writes could not be kept for a while. It then leaves out replicas that have unresolved writes
  themselves, if the others must have all committed writes.

A replica may have accepted the writes although its answer was lost. A rollback then gets them back, and a
majority has them. So the node learns the replicas' terms with their verdicts: like them, it must refuse the
tail of a primary that has not read these writes.

Meanwhile it is not ready as the primary of these keys. A key that it also wrote at `DC_ONE` is never
rolled back: that write was acknowledged. `tests/properties/test_failover_model.py` checks these rules.

A node whose storage refuses writes could lose them after keeping them. So it rolls them back if all replicas
answer, and otherwise keeps them only with a majority of the others.

After a change of the ring, the keys may have several replica sets and other replicas. The tail is still
decided once, by the former and the present replicas together. If all of them answer, the writes are
rolled back: that is safe with any primaries, and a replica that has the writes gives all of them back. While
one is silent, they are kept only by a replica that is a majority with this node both before and after the
change.

With four racks or more, a replica can have an unresolved **copy**: frames that its primary has not confirmed
(`unconfirmed.py`), or an offer that it has accepted. It keeps them if their author confirms them after all,
or if a majority has them. Otherwise, it offers them as the primary would. Some may be committed, so it
rolls them back only with the records of replicas that must have those. Without such replicas, it keeps them
if the later primaries have acknowledged nothing, or if all replicas answer. Otherwise it waits.

A sync from another datacenter, or within a minority, does not wait for a tail: it gets the other keys. A
node that lacks its data asks again, and so does a primary before it writes with a majority.

A tail is merged key by key after all, if one of these comes before its decision:

* A replica loses its data or is removed, and no other replica has copied the new primary.
* The primary and another replica lose writes, and the only one with the tail is away at its return.
* A new primary writes just as the tail is kept. The former one then crashes again, or the ring has changed
  and another replica has unresolved writes, too, or has lost its data.
"""

from collections.abc import Callable, Collection, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, evolve, field

from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.replication.conflicts import Conflicts
from trio_dynomite.coordinator.replication.reply_log import ReplyLog
from trio_dynomite.coordinator.replication.rollback import Rollback, replace_records
from trio_dynomite.coordinator.replication.tail import RACKS, UncommittedTail
from trio_dynomite.coordinator.routing.joint_quorum import lacking_for_quorum
from trio_dynomite.data.effect import FLUSH, Flat, selected
from trio_dynomite.data.sizes import is_divisible
from trio_dynomite.protocol.calls import AskVerdict, Confirm, KeepWrites, NodeCall, Verdict
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.messages import Lack

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.terms import Terms
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.topology.spans import Spans

_PAUSE_S = 0.05
"""Between two attempts to end a tail."""
_ATTEMPTS = 40
"""After this many, a tail is reported."""
_ATTEMPTS_TO_CONNECT = 5
_BACK_S = 1.0
"""A link that is this new may be the first of several."""
Answers = dict["Peer", Any]


@define(eq=False)
class UncommittedTails:
    """The tails of one node."""

    roster: Roster
    syncs: Syncs
    conflicts: Conflicts
    table: RoutingTable
    terms: Terms
    replies: ReplyLog
    open: list[UncommittedTail] = field(factory=list)
    has_changed: bool = False
    """Whether they must be stored."""
    of_peers: dict[tuple[int, Spans], int] = field(factory=dict)
    """For each author and range, `until` of the last tail that this node was asked about."""
    _waiting: list[Callable[[], None]] = field(factory=list)
    _was_left_out: bool = False
    """Whether a replica of this datacenter has read this node without the unresolved keys."""

    def __attrs_post_init__(self) -> None:
        self.roster.neighbours.holders.append(self._hold_links)
        self.conflicts.is_unresolved = lambda key: any([key in one.keys for one in self.open])

    def on(self, replica_sets: Collection[ReplicaSet]) -> list[UncommittedTail]:
        """Return the tails of these replica sets."""
        return [tail for tail in self.open if any([one in replica_sets for one in tail.replica_sets])]

    def is_of(self, tail: UncommittedTail, author: int) -> bool:
        """Whether a tail has writes of this author's last run. 0 is this node as the primary."""
        return tail.author == author and not self.terms.has_restarted(tail.spans, author, tail.since)

    def add(self, tail: UncommittedTail) -> None:
        """Open a tail. It includes those of its author that are open on the replica sets of its keys."""
        for old in self.on(self.table.of_keys(tail.keys)):
            if self.is_of(old, tail.author) and self.is_of(tail, old.author):
                self._remove(old)
                tail = old.followed_by(tail)
        # A new object, since answers that are on their way are about fewer writes, or another ring.
        tail = evolve(tail, replica_sets=self.table.of_keys(tail.keys), is_asking=False)
        self.open.append(tail)
        for replica_set in tail.replica_sets:
            replica_set.is_unresolved = self.has_changed = True
            replica_set.succession.end_term()
            replica_set.check_ready()
        self.roster.turn.soon(self.tick)

    def _remove(self, tail: UncommittedTail) -> None:
        self.open.remove(tail)
        for replica_set in tail.replica_sets:
            replica_set.is_unresolved, self.has_changed = bool(self.on([replica_set])), True
        if len(tail.replica_sets) > 1:  # the next tail may not have all of them
            self.roster.turn.soon(self.roster.coordinator.failover.synced)

    def spare(self, tails: list[UncommittedTail], keys: Collection[bytes]) -> None:
        """Never roll back these keys."""
        for tail in tails:
            size = len(tail.keys)
            for key in keys:
                tail.keys.pop(key, None)
            self.has_changed |= len(tail.keys) < size
            if not tail.keys:
                self._end(tail)

    def supersede(self, tail: UncommittedTail, keys: list[bytes], records: Flat) -> None:
        """Roll back the part of a tail of which a later primary has sent the records."""
        both = [key for key in keys if key in tail.keys]
        self._roll_back(tail, both, [records])
        tail.is_superseded = self.has_changed = True
        self.spare([tail], both)

    def ring_changed(self) -> None:
        """Move the tails to the replica sets that their keys have now."""
        self.terms.ring_changed()
        moved = [tail for tail in self.open if any([one.is_retired for one in tail.replica_sets])]
        for tail in moved:
            self._remove(tail)
        for tail in moved:
            self.add(tail)
            self._wake()

    def when_ended(self, then: Callable[[], None]) -> None:
        """Call `then` when the next tail has ended."""
        self._waiting.append(then)

    def may_be_left_out(self, tails: list[UncommittedTail]) -> bool:
        """Whether a replica of this datacenter gets a page now, without the keys of these tails.

        A minority cannot end them, and its primary would not write at `DC_ONE` until the partition ends."""
        is_minority = all(map(self._is_in_minority, tails))
        self._was_left_out |= is_minority
        return is_minority

    def _is_in_minority(self, tail: UncommittedTail) -> bool:
        """Whether this node may reach a replica, but no majority that can store the writes."""
        is_unstored = self.roster.store.health.has_unstored
        spare = [sum([peer.is_open for peer in one.copies]) - one.others_needed for one in tail.replica_sets]
        needed = 1 if is_unstored else 0  # in place of this node
        return (len(tail.replicas) > RACKS or is_unstored) and all([count < needed for count in spare])

    def _wake(self) -> None:
        waiting, self._waiting = self._waiting, []
        for then in waiting:
            self.roster.turn.soon(then)

    def _end(self, tail: UncommittedTail, event: str = "") -> None:
        self._remove(tail)
        if self._was_left_out:
            self._was_left_out = bool(self.open)
            self.fence(tail.replica_sets)
        if event:
            self.roster.log(event, keys=len(tail.keys))
        self.roster.coordinator.failover.synced()
        self._wake()

    @property
    def is_busy(self) -> bool:
        """Whether there is a tail, and a replica to ask."""
        return bool(self.open) and any([peer.is_open for tail in self.open for peer in self._judges(tail)])

    def _hold_links(self) -> None:
        for tail in self.open:
            for peer in self._judges(tail):
                peer.use()

    def _judges(self, tail: UncommittedTail) -> list[Peer]:
        """Return the other present and previous replicas that are members."""
        names = [name for one in tail.replica_sets for name in one.local_names] + sorted(tail.replicas)
        return [self.roster.peers[name] for name in dict.fromkeys(names) if name in self.roster.peers]

    def _are_enough(
        self, tail: UncommittedTail, peers: Collection[Peer], *, counts_itself: bool = True
    ) -> bool:
        """Whether this node and these peers are a majority of each group, or all that are left of it."""
        found = [peer.name for peer in peers] + ([self.roster.node.name] if counts_itself else [])
        return not any([lacking_for_quorum(group, found, self.roster.peers) for group in tail.groups])

    def tick(self) -> None:
        """Ask the other replicas about each tail."""
        for tail in list(self.open):
            was_in_minority, tail.is_in_minority = tail.is_in_minority, self._is_in_minority(tail)
            if tail.is_in_minority and not was_in_minority:
                self._wake()
            judges = self._judges(tail)
            may_guard = self.roster.own.abilities & Ability.QUORUM_FRAMES
            if not (judges and may_guard) or self._ends_deadlock(tail):
                self._end(tail, "doubt.kept")
            elif not tail.is_asking and self.roster.turn.mono_s >= tail.next_s:
                self._ask_author(tail)

    def _ask_author(self, tail: UncommittedTail) -> None:
        """End the tail of a copy if its author has committed the writes. Otherwise, ask for verdicts.

        Each change of the ring makes such tails. Verdicts may take seconds to end them, and an offer drops
        the frames of the present primary."""

        def answered(tail: UncommittedTail, confirming: Answers) -> None:
            if confirming:
                self._end(tail)
            else:
                self._ask_for_verdicts(tail)

        if authors := [peer for peer in self._judges(tail) if peer.node.id == tail.author and peer.is_open]:
            self._ask(tail, authors, partial(self._send, Confirm(tail.spans, tail.since)), answered)
        else:
            self._ask_for_verdicts(tail)

    def _ask_for_verdicts(self, tail: UncommittedTail) -> None:
        def answered(tail: UncommittedTail, verdicts: dict[Peer, Verdict]) -> None:
            for terms in filter(None, [verdict.terms for verdict in verdicts.values()]):
                self.terms.merge(terms)
            (self._judge_copy if tail.is_copy else self._settle_or_judge)(tail, verdicts)

        if peers := [peer for peer in self._judges(tail) if peer.is_open and peer.reported.has_same_ring]:
            call = AskVerdict(tail.spans, tail.since, tail.until, tail.author)
            self._ask(tail, peers, partial(self._send, call), answered)

    def _ends_deadlock(self, tail: UncommittedTail) -> bool:
        """Whether this node and a former primary wait for each other's records, so that it keeps its writes.

        That one's writes were being kept when it crashed, so they supersede the later ones. But all replicas
        have answered, and none has written since."""
        clocks = [self.of_peers.get((rival, tail.spans), tail.until) for rival in tail.rivals]
        is_stuck = tail.is_asking and self.roster.turn.mono_s > tail.next_s + _ATTEMPTS * _PAUSE_S
        return is_stuck and any([until < tail.until for until in clocks])

    def _send(self, call: NodeCall, peer: Peer, answer: Reply) -> None:
        self.roster.broadcasts.send(peer, call, answer)

    def _ask(
        self,
        tail: UncommittedTail,
        peers: list[Peer],
        send: Callable[[Peer, Reply], None],
        then: Callable[[UncommittedTail, Answers], None],
    ) -> None:
        """Call `then` with the answers of those peers that have given one, if the tail is still open.

        An answer holds only as long as its link: the peer may have restarted without its data since."""
        answers: Answers = {}
        links = {peer: peer.link for peer in peers}

        def answered(peer: Peer, answer: Any) -> None:
            answers[peer] = answer
            if len(answers) == len(peers) and tail in self.open:
                tail.is_asking, tail.next_s, tail.rivals = False, self.roster.turn.mono_s + _PAUSE_S, []
                given = {peer: one for peer, one in answers.items() if one is not LOST and one is not None}
                then(tail, {peer: one for peer, one in given.items() if peer.link is links[peer]})

        tail.is_asking = True
        for peer in peers:
            if peer.is_open:
                send(peer, partial(answered, peer))
            else:
                answered(peer, LOST)

    def _settle_or_judge(self, tail: UncommittedTail, verdicts: dict[Peer, Verdict]) -> None:
        """Count the acknowledgements that were lost. The other replicas get a moment to connect."""
        acknowledging = [peer for peer, verdict in verdicts.items() if verdict.has_acknowledged]
        silent = [peer for peer in self._judges(tail) if peer not in verdicts]
        # After a start or a cut, a peer is down until it has connected.
        is_back = any([self.roster.turn.mono_s - peer.presence.since_s < _BACK_S for peer in verdicts])
        may_answer = [peer for peer in silent if not peer.is_down or is_back]
        if not tail.takes_acknowledgements or self.roster.store.health.has_unstored:
            self._judge(tail, verdicts)
        elif self._are_enough(tail, acknowledging):
            self.terms.committed(tail.replica_sets[0], tail.until)
            self._end(tail, "doubt.kept")
        elif self._are_enough(tail, acknowledging + may_answer) and tail.delays < _ATTEMPTS_TO_CONNECT:
            self._count_attempt(tail, verdicts)
        else:
            self._judge(tail, verdicts)

    def _judge(self, tail: UncommittedTail, verdicts: dict[Peer, Verdict]) -> None:
        willing = [peer for peer, verdict in verdicts.items() if not verdict.is_superseded]
        silent = [peer.name for peer in self._judges(tail) if peer not in verdicts]
        with_data = {self.roster.node.name, *[peer.name for peer, one in verdicts.items() if one.has_data]}
        # If this node may lose the writes in a crash, it is no majority with a replica that keeps them.
        is_unstored = self.roster.store.health.has_unstored
        # A peer with unresolved writes sends no records, and may be waiting for those of this node.
        rivals = [peer for peer, verdict in verdicts.items() if verdict.is_unresolved]
        # No primary gets ready while the tail is open, so no later write will end it.
        is_stuck = tail.attempts >= _ATTEMPTS and len(willing) < len(verdicts)
        prefers_all = (tail.is_moved or is_unstored or is_stuck or tail.is_superseded) and not rivals
        keepers = willing
        if silent and len(tail.replicas) <= RACKS:
            # If two had to accept, one could do so while the other writes with the silent replica.
            keepers = [peer for peer in willing if self._are_enough(tail, [peer])]
        if is_unstored and not self._are_enough(tail, keepers, counts_itself=False):
            keepers = []
        if copied := [peer for peer, verdict in verdicts.items() if verdict.has_copied]:
            self._fetch(tail, [min(copied, key=rivals.__contains__)])
        elif not silent and tail.replicas <= with_data and (prefers_all or not willing):
            tail.rivals = [peer.node.id for peer in rivals]
            self._fetch(tail, list(verdicts))
        elif is_stuck and not silent and not tail.is_moved and _have_committed(tail, _sources(verdicts)):
            self._fetch(tail, _sources(verdicts))
        elif keepers and self._are_enough(tail, keepers) and not tail.is_superseded:
            self._offer(tail, keepers)
        elif not (silent or tail.replicas <= with_data) and (not willing or tail.attempts >= _ATTEMPTS):
            self._end(tail, "doubt.kept")  # these records may be the last copy of acknowledged writes
        self._count_attempt(tail, verdicts)

    def _count_attempt(self, tail: UncommittedTail, verdicts: dict[Peer, Verdict]) -> None:
        tail.attempts += self._are_enough(tail, verdicts)
        tail.delays += 1
        if tail.delays >= _ATTEMPTS:
            silent = [peer.name for peer in self._judges(tail) if peer not in verdicts]
            if silent and not tail.waits_for:
                self.roster.log("doubt.waiting", keys=len(tail.keys), replicas=",".join(silent))
            tail.waits_for = silent

    def _judge_copy(self, tail: UncommittedTail, verdicts: dict[Peer, Verdict]) -> None:
        """Decide about writes that this node has as a replica."""
        willing = [peer for peer, one in verdicts.items() if not (one.is_superseded or tail.is_superseded)]
        sources = _sources(verdicts)
        has_committed = any([verdicts[peer].has_copied for peer in sources]) or _have_committed(tail, sources)
        if self._are_enough(tail, verdicts) and not self._may_wipe(tail, verdicts):
            tail.harmless_attempts += 1
        if self._are_enough(tail, [peer for peer in willing if verdicts[peer].has_writes]):
            self._end(tail)
        elif len(willing) < len(verdicts) and has_committed:
            self._fetch(tail, sources)
        elif tail.harmless_attempts > _ATTEMPTS:
            self._end(tail, "doubt.kept")
        elif self._are_enough(tail, willing):
            self._offer(tail, willing)
        self._count_attempt(tail, verdicts)

    def _may_wipe(self, tail: UncommittedTail, verdicts: dict[Peer, Verdict]) -> bool:
        """Whether a later primary may have acknowledged writes. Of its last ones, only it knows.

        If all answer, a peer with unresolved writes does not count: it sends no records, and may wait for
        this node."""
        silent = {peer.node.id for peer in self._judges(tail) if peer not in verdicts}
        return any(
            [
                silent.intersection(one.superseded_by)
                or (one.has_copied and (silent or (one.has_data and not one.is_unresolved)))
                for one in verdicts.values()
            ]
        )

    def _offer(self, tail: UncommittedTail, peers: list[Peer]) -> None:
        """Send the records. Of a large value, the effects are enough if a replica has no gap."""
        store = self.roster.store
        if tail.is_superseded or not self._has_records(tail, partial(self._offer, tail, peers)):
            return
        writes = [value for effects in tail.effects or () for value in effects]
        large = {key for key in tail.keys if writes and is_divisible(key, store.get(store.slot_of(key), key))}
        call = KeepWrites(
            tail.spans,
            tail.since,
            self.terms.copied_on(tail.spans) if tail.is_copy else self.terms.committed_on(tail.spans),
            self.roster.replica.records_of([key for key in tail.keys if key not in large]),
            selected(writes, lambda one: one[2] in large and one[0] != FLUSH),
            tail.until,
            tail.author,
            tail.replies,
        )
        self._ask(tail, peers, partial(self._send, call), self._offered)

    def _offered(self, tail: UncommittedTail, answers: dict[Peer, bool]) -> None:
        accepting = [peer for peer, is_merged in answers.items() if is_merged]
        if len(accepting) < len(answers):
            tail.effects = None
        if accepting and self._are_enough(tail, accepting):
            for replica_set in () if tail.is_copy else tail.replica_sets:
                self.terms.kept_late(replica_set, self.roster.node.id)
            self._end(tail, "doubt.kept")

    def _fetch(self, tail: UncommittedTail, peers: list[Peer]) -> None:
        """Roll back the writes with the records of these peers, as long as their present links last."""
        rollback, links = Rollback(tail), {peer: peer.link for peer in peers}

        def ask_for_parts() -> None:
            rollback.roll_back_large(self.roster.keyspace)
            ask()

        def ask() -> None:
            self._ask(tail, peers, partial(send, *rollback.question()), fetched)

        def send(keys: list[bytes], lacks: tuple[Lack, ...], peer: Peer, answer: Reply) -> None:
            if peer.link is not None and peer.link is links[peer]:
                peer.link.fetch(keys, answer, lacks)
            else:
                answer(LOST)

        def fetched(tail: UncommittedTail, answers: Answers) -> None:
            if len(answers) < len(peers) or not self._has_records(tail, partial(fetched, tail, answers)):
                return
            if not rollback.ends_with(answers.values()):
                ask()
                return
            for delta_rollback in rollback.delta_rollbacks.values():
                delta_rollback.finish()
            self._roll_back(tail, rollback.wholes, [answer.effects for answer in answers.values()])
            self._end(tail, "doubt.withdrawn")

        if len(peers) > 1 or tail.is_copy or tail.rivals:
            ask()
        elif self._has_records(tail, ask_for_parts):
            ask_for_parts()

    def _has_records(self, tail: UncommittedTail, again: Callable[[], None]) -> bool:
        """Whether the records are in memory. If not, this attempt goes on with `again` when they are.

        A small cache would have dropped them before the next attempt."""

        def arrived() -> None:
            tail.is_asking = False
            if tail in self.open:
                again()

        tail.is_asking = not self.roster.store.when_here(list(tail.keys), arrived)
        return not tail.is_asking

    def _roll_back(self, tail: UncommittedTail, keys: Iterable[bytes], copies: list[Flat]) -> None:
        """Replace the records of these keys by the merge of other replicas' records."""
        self.terms.has_rolled_back(tail)
        self.replies.note_rollback(tail.author or self.roster.node.id)
        replace_records(self.roster, keys, copies)
        self.syncs.start_over()  # these copies may lack later writes, which other replicas had sent

    def fence(self, replica_sets: list[ReplicaSet]) -> None:
        """Accept no frame on these replica sets from a primary that has not read this node again."""
        own = self.roster.own
        own.view_number += 1
        for replica_set in replica_sets:
            replica_set.succession.fence(own.view_number)
        for acceptor in self.roster.acceptors:
            acceptor.send_report()


def _sources(verdicts: dict[Peer, Verdict]) -> list[Peer]:
    """Return the replicas that have their data, and would send it."""
    return [peer for peer, verdict in verdicts.items() if verdict.has_data and not verdict.is_unresolved]


def _have_committed(tail: UncommittedTail, sources: list[Peer]) -> bool:
    """Whether every majority includes one of these replicas, so that they have all committed writes."""
    read = {peer.name for peer in sources}
    return all([2 * len(group - read) <= len(group) for group in tail.groups])
