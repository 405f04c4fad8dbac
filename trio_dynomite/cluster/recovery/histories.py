"""Histories: what nodes tell each other about the past of their data, and what follows from it.

A history travels with the identity (`map/identity.py`). It can show that this node has begun without its
cluster, or that a node returns with writes which the others had lost.
"""

from __future__ import annotations

from itertools import compress
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.recovery.holdings import Missing
from trio_dynomite.cluster.recovery.initial_sync import begin_again
from trio_dynomite.cluster.recovery.lost_ranges import LostRanges, missed_loss_ms
from trio_dynomite.cluster.recovery.setbacks import Setbacks
from trio_dynomite.protocol.messages import History
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.tombstones import slots_with_garbage

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster

_OLDER_VERSION = History(keys=1)
"""What is assumed of a peer that tells no history. It may be empty, so a node with keys does not give way."""


@define(eq=False)
class Histories:
    """Tells one node's history, and hears those of its peers."""

    roster: Roster
    lost_ranges: LostRanges = field(factory=LostRanges)
    setbacks: Setbacks = field(factory=Setbacks)

    def own(self, caller: Peer | None, callee: str | None) -> History:
        """The history for a call to `callee`, or for the answer to a caller."""
        roster, setbacks = self.roster, self.setbacks
        history = roster.runs.history(caller.node if caller else None)
        if caller is not None:
            others = [name for name in self._replicas if name != caller.name]
            history.setbacks_of_peers = setbacks.of_peers(others)
        history.lost_ranges, history.found_ms = self.lost_ranges.known, self.lost_ranges.found_ms
        history.setbacks, history.blanks = setbacks.own, setbacks.blanks
        history.newest_ms = setbacks.newest_ms
        if (peer := roster.peers.get(caller.name if caller else callee or "")) is not None:
            history.heard_ms = roster.conflicts.heard_ms(peer.node.id)
            if not peer.is_up:
                history.keys = self._keys
        return history

    def hear(self, peer: Peer, history: History | None) -> None:
        """Process the history of a peer that connects."""
        if history is None:
            if self._note_age(peer, _OLDER_VERSION):
                self.roster.identity.keep()
            return
        is_news = bool(history.runs_ms) and self._note_age(peer, history)  # without runs, no store is open
        self._note_lost_ranges(peer, history)
        self._note_setbacks(peer, history)
        if history.heard_ms and self.roster.is_far(peer):
            self.roster.conflicts.last_heard_by(peer.node.id, history.heard_ms)
        is_news |= self.roster.runs.hear(peer.name, history)
        if history.saw_later_run and self.roster.store.is_restored:
            self.roster.holdings.suspect_backup()
        for node, began_ms in self.roster.runs.wiped(self.roster.node, peer.node, history):
            self.roster.conflicts.wiped(node, began_ms)
        if is_news:
            self.roster.identity.keep()

    def hear_answer(self, peer: Peer, history: History | None) -> None:
        """Process the history of a peer that has accepted this node."""
        self.hear(peer, history)
        if history is not None:
            # Until this node serves, its peers decide: only they know whether its data has returned before.
            self._learn_lost_ranges(peer, history, may_be_late=self.roster.has_served)

    def hear_news(self, peer: Peer, history: History) -> None:
        """Process the new setbacks and lost ranges of a connected peer."""
        self._note_setbacks(peer, history)
        self._learn_lost_ranges(peer, history, may_be_late=True)

    def begin_serving(self, missing: list[Missing]) -> None:
        """Note the end of an initial sync, before which these ranges were missing."""
        self.lost_ranges.begin_serving(self.roster.runs, missing, self.roster.turn.now_ms)
        self.setbacks.synced_ms = self.roster.turn.now_ms
        self.setbacks.settle(self._replicas)

    def tick(self) -> None:
        """Settle the setbacks, once the ring is known."""
        if self.setbacks.blanks and self.roster.has_served and self.setbacks.settle(self._replicas):
            self.roster.identity.keep()

    def _note_age(self, peer: Peer, history: History) -> bool:
        """Note how old a peer's cluster is. If this node has begun empty since, it may have to copy.

        Return whether anything must be stored."""
        roster = self.roster
        runs, holdings = roster.runs, roster.holdings
        before = runs.since_ms, holdings.began_ms
        # The side with fewer keys gives way, since its clients miss these until the other has them.
        is_older = history.since_ms < holdings.began_ms and not roster.identity.has_met(peer)
        if is_older:
            self._note_collection_alone()
        if is_older and (history.is_emptied or history.keys > self._keys):
            begin_again(roster, peer.name)
        elif holdings.began_ms and self._has_met_all_but(peer):
            holdings.note_all_met()
        runs.since_ms = min(runs.since_ms, history.since_ms)
        knows_lost_run = history.saw_later_run and roster.identity.is_durable
        is_news = holdings.note_keys(peer.name, has_keys=bool(history.keys), knows_lost_run=knows_lost_run)
        return is_news or before != (runs.since_ms, holdings.began_ms)

    def _note_collection_alone(self) -> None:
        """Make the unmet peers latecomers if some cutoffs do not wait for them: they may be former owners."""
        roster, store = self.roster, self.roster.store
        unmet = [peer for peer in roster.peers.values() if not roster.identity.has_met(peer)]
        slots = slots_with_garbage(store).union(compress(range(SLOTS), store.cutoffs))
        if slots.difference(*map(roster.replica.slots_shared_with, unmet)):
            roster.members.note_late([peer.name for peer in unmet])

    def _note_lost_ranges(self, peer: Peer, history: History) -> None:
        """Make a replica with data from before a loss a latecomer, before any cutoff reaches it."""
        roster, own = self.roster, self.lost_ranges
        if own.known and own.note_return(peer.name, history, roster.replica.slots_shared_with(peer)):
            roster.members.note_late([peer.name])

    def _learn_lost_ranges(self, peer: Peer, history: History, *, may_be_late: bool) -> None:
        """Add a peer's losses. Others then no longer see that this node's data is from before them."""
        roster, own, theirs = self.roster, self.lost_ranges, history.lost_ranges
        if set(theirs) <= set(own.known):
            return
        slots = roster.replica.slots_shared_with(peer)
        if may_be_late and missed_loss_ms(own.found_ms, own.known, theirs, slots):
            roster.members.note_late([roster.node.name])
        shared = [loss for loss in theirs if any(loss[0] <= slot <= loss[1] for slot in slots)]
        own.hear(shared, has_served=roster.has_served)
        roster.identity.keep()

    def _note_setbacks(self, peer: Peer, history: History) -> None:
        roster, own = self.roster, self.setbacks
        names = [peer.name, *[name for name, _, _ in history.setbacks_of_peers]]
        before = own.of_peers(names)
        returned = [peer.name] if own.note_return(peer.name, history) else []
        for name in returned + own.inherit(history.setbacks_of_peers):
            roster.members.note_late([name])
            if name in roster.peers and not roster.replica.slots_shared_with(roster.peers[name]):
                own.returns.note_read(name)  # no sync will follow
        if history.runs_ms:
            own.hear(peer.name, history)
        if own.of_peers(names) != before:
            roster.identity.keep()

    def note_read(self, peer: Peer) -> None:
        """Note that this node has all records of a peer's run."""
        if any([kind.returns.note_read(peer.name) for kind in (self.lost_ranges, self.setbacks)]):
            self.roster.identity.keep()

    @property
    def _replicas(self) -> list[str]:
        return [peer.name for peer in self.roster.awake if self.roster.replica.slots_shared_with(peer)]

    def _has_met_all_but(self, peer: Peer) -> bool:
        others = (one for one in self.roster.peers.values() if one is not peer)
        members = self.roster.members
        return all(map(self.roster.identity.has_met, others)) and not (
            members.unmet_seeds or members.lacks_list
        )

    @property
    def _keys(self) -> int:
        store = self.roster.store
        return store.key_count(0, SLOTS - 1) if store.capabilities.is_scannable else 0
