"""Messages from other nodes. A subscriber gets each one of an answered request once, or its connection ends.

A node's messages arrive in order, and none is skipped without `Missed` (`resending.py`). So only
those are in question that it had not sent when it failed:

1. The messages of a quorum write have records on a majority. When a node is down or has restarted, each node
   with subscribers searches them (`replication/message_records.py`), and publishes those that it has not had.
2. Meanwhile, the messages of that node's replicas wait here, since one of them is its successor.
3. A node that runs on, but has lost track of a write, makes the same search itself (`audience.py`).
4. PUBLISH is answered when all nodes have the message, or by a node that reaches a majority, and so can send
   it again (`node_sender.py`).
5. Other messages are **unsafe**, such as those at `DC_ONE`. Subscribers are disconnected if the failed node
   may have had any, or if the search stays incomplete. A node that was drained has sent everything.
"""

from collections.abc import Callable, Container
from functools import partial
from math import inf, nextafter
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.coordinator.replication.message_records import MessageRecords, Search, has_ended
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.calls import (
    KeyEvents,
    Missed,
    NodeCall,
    Numbered,
    Publish,
    PublishToShard,
    Source,
    read_message,
)
from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.broadcast import Respond
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster

_SEARCH = 2
"""Times `down_after_s`: how long a search may take. The replicas must notice the failure, too."""
_UNNOTICED = 3
"""Times `down_after_s`: how long ago a node may have failed that had no connection to this one."""
REMEMBERED = 5
"""For so many request timeouts, an outcome query may answer a write."""
_ORIGINS = 10_000
"""Of so many runs of proxies, the last message is remembered."""


@define(eq=False, repr=False)
class _Sender:
    """What this node knows of the messages of one run of a peer. Times are monotonic."""

    peer: Peer
    run: int
    number: int = 0
    """Of its last `Numbered`."""
    floor: int = 0
    had: set[int] = field(factory=set)
    """The messages of the records below `floor`, and of these, have arrived or never will."""
    sources: int = 0
    """Of all its messages so far."""
    unsafe: int = 0
    """The same for the unsafe ones."""
    makes_records: bool = False
    is_drained: bool = False
    was_primary: bool = False
    """When it was last up."""
    seen_s: float = -inf
    """When it last pinged this node."""
    searched_s: float = -inf
    """When the last search began that has ended; or this node found it down when it began to listen."""
    search: Search | None = None

    @property
    def is_settled(self) -> bool:
        """Whether nothing was heard of it since its last messages were searched."""
        return self.searched_s > self.seen_s

    def settle(self, searched_s: float) -> None:
        self.searched_s = max(searched_s, nextafter(self.seen_s, inf))

    def is_new(self, record: int) -> bool:
        return record >= self.floor and record not in self.had


@define(eq=False, repr=False)
class Arrivals:
    """The messages that reach one node."""

    roster: Roster
    records: MessageRecords
    has_left: Callable[[Peer], bool]
    """Whether a peer has announced its stop."""
    deliver: Callable[[Publish | KeyEvents, Peer | None], int]
    """Gives this node's subscribers a message, with the peer that has sent it, if any."""
    count: Callable[[Publish], int]
    """Returns how many of them a message is for."""
    disconnect: Callable[[str, int, float], None]
    """Ends the connections from before a time that may have missed a node's messages of some sources."""
    possible: Callable[[], int]
    """Returns the sources that writes can have with the present settings and scripts."""
    spread: Callable[[Acceptor, Numbered, Respond], None] = field(init=False)
    """Sends the call of a proxy to all."""
    listens_since_s: float = inf
    _origins: dict[int, int] = field(factory=dict)
    """For a run of a proxy, the number of its last message. The quietest comes first."""
    _senders: dict[str, dict[int, _Sender]] = field(factory=dict)
    """By name and run."""
    _watched: dict[_Sender, None] = field(factory=dict)
    """Those that are searched, and those that may be over: their peers have another run, or are no
    members."""
    _waiting: list[tuple[str, Callable[[], object]]] = field(factory=list)
    """Messages behind a search, with the names of their senders."""
    _members: object = None
    _primaries: tuple[object, Container[str]] = None, ()
    """Both as at the last look. The roster replaces these lists when they change."""
    _ring: tuple[int, float] = 0, -inf
    """The digest of this node's ring, and since when it has that."""

    def __attrs_post_init__(self) -> None:
        broadcasts = self.roster.broadcasts
        broadcasts.listen_late(Numbered, self._hear)
        broadcasts.listen_late(Missed, self._on_missed)
        broadcasts.listen_late(Publish, self._on_message)
        broadcasts.listen_late(PublishToShard, self._on_message)
        broadcasts.listen_late(KeyEvents, self._on_message)

    def _sender(self, peer: Peer, run: int) -> _Sender:
        runs = self._senders.setdefault(peer.name, {})
        if (sender := runs.get(run)) is None:
            sender = runs[run] = _Sender(peer, run)
            self._watched |= dict.fromkeys(runs.values())
        sender.peer = peer
        return sender

    def _each(self) -> list[_Sender]:
        return [sender for runs in self._senders.values() for sender in runs.values()]

    def _has_successor(self, sender: _Sender) -> bool:
        """Whether another run has called, of which the peer's reports are now."""
        return any([one.seen_s > sender.seen_s for one in self._senders[sender.peer.name].values()])

    # While their senders run

    def _on_message(self, acceptor: Acceptor, call: Publish | KeyEvents, answer: Respond) -> None:
        answer(self.deliver(call, acceptor.peer))

    def _hear(self, acceptor: Acceptor, numbered: Numbered, answer: Respond) -> None:
        if acceptor.is_of_proxy:
            self.spread(acceptor, numbered, answer)
            return
        sender = self._sender(acceptor.peer, acceptor.run)
        call = numbered.call() if numbered.number > sender.number else None
        sender.number = max(sender.number, numbered.number)
        is_new = call is not None and self._note(sender, numbered)
        self.take(acceptor, numbered, call if is_new else None, answer)

    def take(self, acceptor: Acceptor, numbered: Numbered, call: NodeCall | None, answer: Respond) -> None:
        """Take the `call` within a numbered one; None if it is unknown, or has come before."""
        if call is None:
            answer(None)
        elif isinstance(call, Publish | KeyEvents) and numbered.origin and self._repeats(*numbered.origin):
            answer(self.count(call) if isinstance(call, Publish) else 0)
        elif isinstance(call, KeyEvents) or (isinstance(call, Publish) and numbered.source == Source.SCRIPT):
            for name in numbered.after:
                self._suspect(name)
            self.hand_over(acceptor.peer.name, partial(self.deliver, call, acceptor.peer))
            answer(0 if numbered.origin else None)
        else:
            self.roster.broadcasts.hear(acceptor, call, answer)

    def _repeats(self, run: int, number: int) -> bool:
        last = self._origins.pop(run, 0)
        self._origins[run] = max(last, number)
        if len(self._origins) > _ORIGINS:
            del self._origins[next(iter(self._origins))]
        return number <= last

    def _note(self, sender: _Sender, numbered: Numbered) -> bool:
        """Return whether a message is new."""
        sender.sources |= numbered.source
        sender.unsafe |= 0 if numbered.is_safe else numbered.source
        is_new = not numbered.record or sender.is_new(numbered.record)
        if numbered.floor > sender.floor:
            sender.floor = numbered.floor
            sender.had = {one for one in sender.had if one >= sender.floor}
        if numbered.record and numbered.record >= sender.floor:
            sender.had.add(numbered.record)
        return is_new

    def hand_over(self, name: str, deliver: Callable[[], object]) -> None:
        """Deliver a message of a write on a node, when no search may find an earlier one on those keys."""
        if self._watched and any([one.search and name in one.search.replicas for one in self._watched]):
            self._waiting.append((name, deliver))
        else:
            deliver()

    def _on_missed(self, acceptor: Acceptor, call: Missed, answer: Respond) -> None:
        for source, has_record, age_s in call.losses:
            made_s = self.roster.turn.mono_s - age_s
            if not (has_record and made_s < self._sender(acceptor.peer, acceptor.run).searched_s):
                self.disconnect(acceptor.peer.name, source, made_s)
        answer(None)

    # When they fail

    def listen(self) -> None:
        """Note that this node has its first subscriber. Earlier failures do not concern it."""
        roster = self.roster
        self.listens_since_s, self._ring = roster.turn.mono_s, (roster.own.ring.digest, -inf)
        self._primaries = None, ()
        for peer in [peer for peer in roster.peers.values() if peer.identity.run]:
            self._sender(peer, peer.identity.run)
        for sender in self._each():
            if has_ended(roster, sender.peer.name, sender.run):
                sender.settle(roster.turn.mono_s)
        self.look()

    def look(self) -> None:
        """Search the messages of the nodes that have failed. Called at each tick, and when a peer changes."""
        roster = self.roster
        if roster.neighbours.in_turn is not self._members:
            self._members = roster.neighbours.in_turn
            self._watched |= dict.fromkeys(self._each())
        if self.listens_since_s < inf:
            self._look_at_peers()
        for sender in [one for one in self._watched if one.search is None]:
            self._forget(sender)

    def _look_at_peers(self) -> None:
        roster = self.roster
        if roster.own.ring.digest != self._ring[0]:
            self._ring = roster.own.ring.digest, roster.turn.mono_s
        for acceptor in [one for one in roster.acceptors if not one.is_of_proxy]:
            self._sender(acceptor.peer, acceptor.run).seen_s = acceptor.peer.lease.granted_s
        senders = [self._sender(peer, peer.identity.run) for peer in roster.awake if peer.identity.run]
        if roster.own.primaries is not self._primaries[0]:
            self._primaries, senders = (roster.own.primaries, {*roster.own.primaries}), self._each()
        for sender in dict.fromkeys([*senders, *self._watched]):
            self._learn(sender)
            if sender.search is not None and sender.seen_s > sender.search.until_s - self._search_s:
                sender.search.is_over = True  # it is back, and sends them itself
                self._release(sender)
            elif has_ended(roster, sender.peer.name, sender.run):
                self._search(sender)

    @property
    def _search_s(self) -> float:
        return _SEARCH * self.roster.settings.down_after_s

    def _learn(self, sender: _Sender) -> None:
        peer = sender.peer
        if peer.identity.run == sender.run and not self._has_successor(sender):
            sender.makes_records = bool(peer.reported.flags & Ability.MESSAGE_RECORDS)
            sender.is_drained = peer.reported.state is NodeState.STANDBY or self.has_left(peer)
            if peer.is_up and peer.reported.state is not NodeState.UNKNOWN:
                is_far = self.roster.is_far(peer) and peer.name in self.roster.own.ring.nodes
                sender.was_primary = is_far or peer.name in self._primaries[1]

    def _forget(self, sender: _Sender) -> None:
        """Forget a run when it is over."""
        roster, name = self.roster, sender.peer.name
        peer, until_s = roster.peers.get(name), sender.searched_s + REMEMBERED * roster.settings.request_s
        is_recent = self.listens_since_s < sender.searched_s and roster.turn.mono_s < until_s
        if peer is not None and peer.identity.run == sender.run:
            if len(self._senders[name]) == 1:
                del self._watched[sender]
            return
        is_open = self.listens_since_s < inf and not sender.is_settled
        if is_open or (peer is None and is_recent) or not has_ended(roster, name, sender.run):
            return
        del self._watched[sender], self._senders[name][sender.run]
        if not self._senders[name]:
            del self._senders[name]
        if is_recent:  # the next run may keep writes that were unresolved, and has stored their records
            self._new_search(sender, until_s, partial(self._publish, sender), asks_primary=True).go_on()

    def _suspect(self, name: str) -> None:
        """Search now, since another node has noticed a failure first, and may have taken over."""
        for sender in list(self._senders.get(name, {}).values()) if self.listens_since_s < inf else ():
            if not sender.is_settled:
                self.roster.neighbours.wake(sender.peer)
                self._search(sender)

    def _search(self, sender: _Sender) -> None:
        if sender.search is None and not sender.is_settled:
            until_s = self.roster.turn.mono_s + self._search_s
            sender.search = self._new_search(sender, until_s, partial(self._searched, sender))
            self._watched[sender] = None
            sender.search.go_on()

    def _new_search(
        self, sender: _Sender, until_s: float, then: Callable[[Search], None], *, asks_primary: bool = False
    ) -> Search:
        roster, wanted_s = self.roster, self.listens_since_s
        unnoticed_s = roster.turn.mono_s - _UNNOTICED * roster.settings.down_after_s
        times = wanted_s, max(wanted_s, sender.seen_s, unnoticed_s), until_s
        return Search(self.records, sender.peer.node, sender.run, sender.floor, *times, then, asks_primary)

    def _publish(self, sender: _Sender, search: Search) -> None:
        for record, words in sorted(search.found.items()):
            if sender.is_new(record):
                sender.had.add(record)
                self.deliver(read_message(words), None)

    def _searched(self, sender: _Sender, search: Search) -> None:
        self._publish(sender, search)
        began_s = search.until_s - self._search_s
        sender.settle(began_s)
        is_complete = search.is_complete and not any(map(sender.is_new, search.unsure))
        if sources := self._in_question(sender, is_complete=is_complete and self._ring[1] < search.since_s):
            self.disconnect(sender.peer.name, sources, began_s)
        self._release(sender)

    def _in_question(self, sender: _Sender, *, is_complete: bool) -> int:
        """Return the sources of which a failed node may have had messages that nobody else has."""
        peer, sources = sender.peer, sender.unsafe
        if sender.is_drained:
            return 0
        has_records = sender.makes_records and self.roster.settings.writes_quorums
        if sender.was_primary and not (is_complete and has_records):
            sources |= sender.sources & ~Source.PUBLISH | self.possible()
        if not is_complete and peer.name in self.roster.own.ring.nodes:
            sources |= sender.sources & Source.PUBLISH
        # A process that has ended has answered PUBLISH only after this node. One behind a cut may not have.
        return (
            sources & ~Source.PUBLISH
            if peer.presence.was_refused or peer.identity.run != sender.run
            else sources
        )

    def _release(self, sender: _Sender) -> None:
        sender.search, waiting, self._waiting = None, self._waiting, []
        for name, deliver in waiting:
            self.hand_over(name, deliver)
