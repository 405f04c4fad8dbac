"""Get the messages of a primary's last writes from its replicas. `server/messages/arrivals.py` has the rules.

Their records are among the reply records (`reply_log.py`), and prove as much: a write has survived if a
replica has kept its record. An answered write is on a majority, so a **search** has found all messages when
the replicas that have not answered in full are too few to have made one with the primary.
"""

from collections.abc import Callable, Collection
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.coordinator.replication.uncommitted import UncommittedWrites
from trio_dynomite.coordinator.routing.levels import QUORUM_FRAMES_FROM, quorum
from trio_dynomite.data.databases import NOWHERE
from trio_dynomite.data.digests import mixed
from trio_dynomite.data.effect import OFFER
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.model import node_id
from trio_dynomite.protocol.calls import AskMessages, KeptMessages
from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.broadcast import Reply
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable
    from trio_dynomite.model import Node

_UNDER_WAY_S = 0.1
"""A question is taken to be so long on its way, beside the quickest round trip."""
_TRIES = 100
"""For each replica set: how many names are tried to find one with its position."""


def has_ended(roster: Roster, name: str, run: int) -> bool:
    """Whether a run of a peer is down or over, and none of its frames arrive any more."""
    peer, then_s = roster.peers.get(name), roster.turn.mono_s - roster.settings.lease_s
    if peer is not None and not peer.is_down and peer.identity.run == run:
        return False
    return not any([one.run == run and one.peer.lease.granted_s > then_s for one in roster.acceptors])


@define(eq=False)
class MessageRecords:
    """One node's part, as a primary and as a replica."""

    roster: Roster
    table: RoutingTable
    uncommitted: WriteGate
    parking: Parking
    _names: dict[int, bytes] = field(factory=dict)
    """For the number of a replica set, a name without a record that had its position."""

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen_late(
            AskMessages, lambda acceptor, call, answer: self.look_up(acceptor.peer.name, call, answer)
        )

    def make_frame(self, replica_set: ReplicaSet) -> None:
        """Give a script that has only published an effect which changes nothing.

        Without a frame, neither its message nor its reply would have a record, and it could run twice."""
        keyspace, effects = self.roster.keyspace, self.roster.keyspace.effects
        is_writing = effects is replica_set.batch.effects or effects is replica_set.direct.effects
        if effects or not (
            is_writing and replica_set.has_quorum_frames and self.roster.settings.writes_quorums
        ):
            return
        more = (NOWHERE + b"%d" % at for at in range(_TRIES * len(self.table.replica_sets)))
        for name in chain([self._names.get(replica_set.number, NOWHERE)], more):
            if self.table.of_key(name) is replica_set:
                self._names[replica_set.number], slot = name, keyspace.store.slot_of(name)
                keyspace.add_effect(OFFER, slot, name, keyspace.clock.next() >> NODE_BITS, mixed(0), 0)
                return

    def look_up(self, asker: str, call: AskMessages, answer: Reply) -> None:
        """Answer when that run can add no records, and their writes are committed. None: not yet."""
        roster, uncommitted = self.roster, self.uncommitted
        is_over = call.primary in (asker, roster.node.name) or has_ended(roster, call.primary, call.run)
        if not (is_over and isinstance(uncommitted, UncommittedWrites)):
            answer(None)
            return
        shared = [
            one for one in self.table.replica_sets if one.is_replica and call.primary in one.local_names
        ]

        def committed() -> None:
            if uncommitted.tails.on(shared) or roster.store.health.has_unstored:
                answer(None)
            else:
                answer(uncommitted.tails.replies.messages(node_id(call.primary), call))

        uncommitted.hold_all(shared, committed, partial(answer, None))


@define(eq=False)
class Search:
    """For the records of one run of a primary. It repeats each question that fails. Times are monotonic."""

    records: MessageRecords
    primary: Node
    run: int
    first: int
    """The lowest number that is wanted."""
    wanted_s: float
    """Nor are the records from before this time."""
    since_s: float
    """A replica must have got all records since this time."""
    until_s: float
    then: Callable[[Search], None]
    asks_primary: bool = False
    """Whether the primary must answer first, which it does when its writes are resolved."""
    on_answer: Callable[[Search], None] = lambda search: None
    found: dict[int, list[bytes]] = field(factory=dict)
    """The messages of writes that have survived, by the numbers of their records."""
    unsure: set[int] = field(factory=set)
    """The records whose writes or contents a replica has lost."""
    is_over: bool = False
    replicas: set[str] = field(init=False)
    _groups: list[tuple[str, ...]] = field(init=False)
    _are_complete: dict[str, bool] = field(factory=dict)
    _asked: set[str] = field(factory=set)

    def __attrs_post_init__(self) -> None:
        self._groups = self.records.roster.groups_of(self.primary)
        with_frames = [names for names in self._groups if len(names) >= QUORUM_FRAMES_FROM]
        self.replicas = {name for names in with_frames for name in names} - {self.primary.name}

    @property
    def is_complete(self) -> bool:
        """Whether each answered quorum write is on a replica that has answered in full."""
        return all(map(self._is_covered, self._groups))

    def _is_covered(self, names: Collection[str]) -> bool:
        others = [name for name in names if name != self.primary.name and not self._are_complete.get(name)]
        return len(names) >= QUORUM_FRAMES_FROM and 1 + len(others) < quorum(len(names))

    def go_on(self) -> None:
        """Take the next step, now and whenever something may have changed."""
        if not self.is_over:
            self.records.parking.call(self.go_on)
            self._step()

    def _step(self) -> None:
        names = {self.primary.name} if self.asks_primary else self.replicas - self._are_complete.keys()
        names = {name for name in names if self.asks_primary or self._may_answer(name)}
        is_done = not names or (self.is_complete and not self.asks_primary)
        if is_done or self.records.roster.turn.mono_s > self.until_s:
            self.is_over = True
            self.then(self)
            return
        for name in sorted(names):
            if not (self.is_over or name in self._asked or name in self._are_complete):
                self._ask(name)

    def _may_answer(self, name: str) -> bool:
        roster, peer = self.records.roster, self.records.roster.peers.get(name)
        if peer is None:
            return name == roster.node.name
        return (
            bool(peer.reported.flags & Ability.MESSAGE_RECORDS)
            if peer.is_open
            else not peer.presence.was_refused
        )

    def _ask(self, name: str) -> None:
        roster, peer = self.records.roster, self.records.roster.peers.get(name)
        way_s = 0.0 if peer is None else _UNDER_WAY_S + min(peer.round_trip_s, roster.settings.down_after_s)
        call = AskMessages(
            self.primary.name, self.run, self.first, roster.turn.mono_s - self.wanted_s + way_s
        )
        if name == roster.node.name:
            self._asked.add(name)
            self.records.look_up(name, call, partial(self._heard, name))
        elif peer is not None and peer.is_up:
            self._asked.add(name)
            roster.broadcasts.send(peer, call, partial(self._heard, name))

    def _heard(self, name: str, kept: object) -> None:
        self._asked.remove(name)
        if self.is_over or not isinstance(kept, KeptMessages):
            return
        for number, words in kept.records:
            if words:
                self.found[number] = words
            else:
                self.unsure.add(number)
        self._are_complete[name] = self.records.roster.turn.mono_s - kept.complete_s <= self.since_s
        self.asks_primary = False
        self.on_answer(self)
        self._step()
