"""Histories: what nodes tell each other about the past of their data, and what follows from it.

A history travels with the identity (`cluster/identity.py`). `recovery/runs.py` compares them.
"""

from collections.abc import Callable

from attrs import define

from trio_dynomite.cluster.bootstrap.quorum_check import QuorumCheck
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.replica_state import Recovery
from trio_dynomite.cluster.replication.conflicts import Conflicts
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.protocol.messages import History


@define(eq=False)
class Histories:
    """Tells one node's history, and hears those of its peers."""

    roster: Roster
    identity: Identity
    runs: Runs
    conflicts: Conflicts
    quorum_check: QuorumCheck
    keep: Callable[[], None]
    """Stores what was heard."""

    def own(self, caller: Peer | None, callee: str | None) -> History:
        """The history for a call to `callee`, or for the answer to a caller."""
        history = self.runs.history(caller.node if caller else None)
        data = self.roster.own.data
        history.is_behind, history.is_other_disk = data.is_recovering, data.is_other_disk
        if (peer := self.roster.peers.get(caller.name if caller else callee or "")) is not None:
            history.heard_ms = self.conflicts.heard_ms(peer.node.id)
        return history

    def hear(self, peer: Peer, history: History) -> None:
        """Process the history of a peer that connects, or whose history has changed."""
        roster, before = self.roster, self.runs.stored([peer.name])
        if history.heard_ms and roster.is_far(peer):
            self.conflicts.last_heard_by(peer.node.id, history.heard_ms)
        self.runs.hear(peer.name, history)
        if self.runs.stored([peer.name]) != before:
            self.keep()
        if history.saw_later_run:
            self.go_back()

    def go_back(self) -> None:
        """Note that a peer knows a later run than this data. Unless the store knew, it is another disk."""
        roster, own, store = self.roster, self.roster.own, self.roster.store
        if own.data.recovery is Recovery.INTACT:
            is_unexplained = self.identity.is_durable and not store.start.may_lack_writes
            own.data = own.data.lost_writes().on_disk(is_other=is_unexplained or own.data.is_other_disk)
        if store.is_restored and own.data.is_recovering:
            self.quorum_check.data_ring.suspect_backup()
        self.keep()
        if roster.has_served:
            self.quorum_check.check()
