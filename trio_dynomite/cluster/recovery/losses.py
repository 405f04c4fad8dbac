"""Losses: notice a replica that brings back writes which all others had lost.

The GC horizons since the loss would pass these writes off as deleted, so that replica becomes a latecomer
(`horizon.py`). All replicas may have lost a whole range (`lost_ranges.py`), or only their last writes
(`setbacks.py`).
"""

from __future__ import annotations

from collections.abc import Callable

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.recovery.data_ring import Missing
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.recovery.lost_ranges import LostRanges, missed_loss_ms
from trio_dynomite.cluster.recovery.setbacks import Setbacks
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.protocol.messages import History


@define(eq=False)
class Losses:
    """The losses that one node knows of."""

    roster: Roster
    horizons: Horizons
    keep: Callable[[], None]
    """Stores them."""
    lost_ranges: LostRanges = field(factory=LostRanges)
    setbacks: Setbacks = field(factory=Setbacks)

    @property
    def news(self) -> object:
        """What peers must learn without a new connection, when it changes."""
        return self.setbacks.own, self.lost_ranges.known

    def add_to(self, history: History, caller: Peer | None) -> None:
        """Write the losses into this node's history."""
        setbacks = self.setbacks
        if caller is not None:
            history.setbacks_of_peers = setbacks.of_peers(
                [one for one in self._replicas if one != caller.name]
            )
        history.lost_ranges, history.found_ms = self.lost_ranges.known, self.lost_ranges.found_ms
        history.setbacks, history.blanks = setbacks.own, setbacks.blanks
        history.newest_ms = setbacks.newest_ms

    def hear(self, peer: Peer, history: History) -> None:
        """Compare the history of a peer that connects with the losses."""
        self._note_lost_ranges(peer, history)
        self._note_setbacks(peer, history)

    def hear_answer(self, peer: Peer, history: History) -> None:
        """Learn the losses of a peer that has accepted this node."""
        # Until this node serves, its peers decide: only they know whether its data has returned before.
        self._learn_lost_ranges(peer, history, may_be_late=self.roster.has_served)

    def hear_news(self, peer: Peer, history: History) -> None:
        """Process the new setbacks and lost ranges of a connected peer."""
        self._note_setbacks(peer, history)
        self._learn_lost_ranges(peer, history, may_be_late=True)

    def begin_serving(self, sources: Sources, missing: list[Missing]) -> None:
        """Note the end of an initial sync, before which these ranges were missing."""
        self.lost_ranges.begin_serving(sources, self.horizons.runs, missing, self.roster.turn.now_ms)
        self.setbacks.synced_ms = self.roster.turn.now_ms
        self.setbacks.settle(self._replicas)

    def tick(self) -> None:
        """Settle the setbacks, once the ring is known."""
        if self.setbacks.blanks and self.roster.has_served and self.setbacks.settle(self._replicas):
            self.keep()

    def note_read(self, peer: Peer) -> None:
        """Note that this node has all records of a peer's run."""
        if any([kind.returns.note_read(peer.name) for kind in (self.lost_ranges, self.setbacks)]):
            self.keep()

    def _note_lost_ranges(self, peer: Peer, history: History) -> None:
        """Make a replica with data from before a loss a latecomer, before any GC horizon reaches it."""
        roster, own = self.roster, self.lost_ranges
        if own.known and own.note_return(peer.name, history, roster.replica.slots_shared_with(peer)):
            self.horizons.note_late([peer.name])

    def _learn_lost_ranges(self, peer: Peer, history: History, *, may_be_late: bool) -> None:
        """Add a peer's losses. Others then no longer see that this node's data is from before them."""
        roster, own, theirs = self.roster, self.lost_ranges, history.lost_ranges
        if set(theirs) <= set(own.known):
            return
        slots = roster.replica.slots_shared_with(peer)
        if may_be_late and missed_loss_ms(own.found_ms, own.known, theirs, slots):
            self.horizons.note_late([roster.node.name])
        shared = [loss for loss in theirs if any(loss[0] <= slot <= loss[1] for slot in slots)]
        own.hear(shared, has_served=roster.has_served)
        self.keep()

    def _note_setbacks(self, peer: Peer, history: History) -> None:
        roster, own = self.roster, self.setbacks
        names = [peer.name, *[name for name, _, _ in history.setbacks_of_peers]]
        before = own.of_peers(names)
        returned = [peer.name] if own.note_return(peer.name, history) else []
        for name in returned + own.inherit(history.setbacks_of_peers):
            self.horizons.note_late([name])
            if name in roster.peers and not roster.replica.slots_shared_with(roster.peers[name]):
                own.returns.note_read(name)  # no sync will follow
        if history.runs_ms:
            own.hear(peer.name, history)
        if own.of_peers(names) != before:
            self.keep()

    @property
    def _replicas(self) -> list[str]:
        return [peer.name for peer in self.roster.awake if self.roster.replica.slots_shared_with(peer)]
