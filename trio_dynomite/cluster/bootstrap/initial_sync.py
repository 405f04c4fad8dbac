"""Initial sync: a node that starts, or whose part of the ring has grown, copies data before serving it.

`recovery/syncs.py` does the copying. This module decides when it is over, so that no range is MISSING.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from attrs import define

from trio_dynomite.cluster.bootstrap.obstacles import Obstacles
from trio_dynomite.cluster.bootstrap.quorum_check import QuorumCheck
from trio_dynomite.cluster.bootstrap.recognition import Recognition
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.liveness.failure_detector import FailureDetector
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.recovery.data_ring import DataRing
from trio_dynomite.cluster.recovery.losses import Losses
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.recovery.unsaved import Unsaved
from trio_dynomite.cluster.replica_state import ALL_SLOTS
from trio_dynomite.cluster.replication.partitions import Partitions
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.model import NodeState

_LOG_S = 2.0
"""Between two log lines about progress."""


@define(eq=False)
class InitialSync:
    """The initial syncs of one node."""

    roster: Roster
    identity: Identity
    members: Members
    recognition: Recognition
    detector: FailureDetector
    data_ring: DataRing
    sources: Sources
    runs: Runs
    syncs: Syncs
    obstacles: Obstacles
    quorum_check: QuorumCheck
    losses: Losses
    partitions: Partitions
    unsaved: Unsaved
    keep: Callable[[], None]
    """Stores the data's ring."""
    waits_for: str = ""
    """Why it cannot end, if only an operator or a returning node can change that."""
    _began_s: float = 0.0
    _logged_s: float = 0.0

    def begin(self) -> None:
        """Read all peers anew, and give them `timeouts.warm_up` to answer."""
        self._began_s = self.roster.turn.mono_s
        self.sources.ring_changed()

    def ring_changed(self, held: set[int], *, has_new_replicas: bool) -> None:
        """Begin for a new ring. `held` are the slots that this node had before."""
        roster, own = self.roster, self.roster.own
        slots, missing = roster.replica.own_slots(), self.data_ring.missing_slots(own.ring)
        if slots != held or has_new_replicas or own.fitness.lacks_data:
            is_serving = roster.has_served and roster.store.capabilities.is_scannable
            own.data = own.data.ring_changed(missing, slots - held, is_serving=is_serving)
        self.begin()

    def begin_again(self, name: str) -> None:
        """Copy like a new node, since this one has begun without the older cluster that `name` knows."""
        roster, own = self.roster, self.roster.own
        if roster.settings.accepts_loss or not roster.store.capabilities.is_scannable:
            return
        roster.log("data.began_early", peer=name)
        self.data_ring.take_back()
        if own.state is not NodeState.STANDBY:  # or its peers would not read what it has taken alone
            own.data = own.data.lacking(ALL_SLOTS)
        self.syncs.start_over()
        self.begin()
        roster.report_ring()
        if own.state is NodeState.NORMAL:
            roster.coordinator.failover.set_state(NodeState.WRITES_ONLY)

    def peer_back(self, peer: Peer) -> None:
        """Decide again what the node waits for, if it has yet to read this peer."""
        if peer.name not in self.sources.read:
            self.waits_for = ""

    def tick(self) -> None:
        """Start serving once all data is here, or no peer has any."""
        own = self.roster.own
        if not (own.fitness.is_source or own.state is NodeState.STANDBY) and self.members.table.is_introduced:
            if (
                self.data_ring.ring is None and own.data.missing != ALL_SLOTS
            ):  # it was drained in `begin_again`
                own.data = own.data.lacking(ALL_SLOTS)
            self._log_progress()
            self._try_to_finish()

    def _try_to_finish(self) -> None:
        roster = self.roster
        unheard = [peer for peer in roster.peers.values() if self._may_know(peer)]
        if self.members.epochs.knows_previous_owners:
            unheard = roster.coordinator.table.needed_among(unheard, self.sources.read)
        elif not roster.own.ring.nodes[roster.node.name].tokens and any(
            [peer.sync.synced for peer in roster.awake]
        ):
            unheard = [peer for peer in unheard if not peer.is_down]  # nothing is missing
        is_time = roster.turn.mono_s - self._began_s > roster.settings.warm_up_s and not self.syncs
        if (unheard and not is_time) or self.syncs.to_copy():
            return
        reason = self.obstacles.why_wait()
        if (
            is_time
            and roster.settings.accepts_loss
            and not (roster.has_served or self.recognition.is_refused)
        ):
            if reason:
                roster.log("data.given_up", reason=reason)
            self._finish()
        elif not reason and (not unheard or self._may_begin(unheard)):
            self._finish()
        elif is_time and reason != self.waits_for:
            self.waits_for = reason
            if reason:
                roster.log("data.missing", reason=reason)
        elif reason:
            self.syncs.ask_for_withheld()

    def _finish(self) -> None:
        roster, own, data_ring = self.roster, self.roster.own, self.data_ring
        own.data, self.waits_for = own.data.completed(), ""
        missing, before = data_ring.missing(own.ring), data_ring.ring
        is_guess = self.identity.is_durable and self.quorum_check.is_unsure_of_ring()
        began_ms = self.runs.since_ms if before is None and not roster.settings.accepts_loss else 0
        self.losses.begin_serving(self.sources, missing)
        if not roster.has_served:
            self.partitions.note_minority()
        data_ring.complete(own.ring, is_guess=is_guess, began_ms=began_ms)
        self.sources.complete()
        self.quorum_check.check()
        self.keep()
        has_grown = before is not None and bool(missing)  # previous owners give up empty slots, too
        records = roster.store.records
        if has_grown or any(len(records[slot]) for part in missing for slot in part.slots):
            self.unsaved.copied(partial(self._note_saved, data_ring.syncs))
        if own.state is not NodeState.NORMAL:
            roster.coordinator.failover.set_state(NodeState.NORMAL)
            if roster.store.start.has_lost_data:  # what the stored members tell of that is outdated now
                self.members.stored.keep()
        else:
            roster.coordinator.failover.replica_sets_changed()
            roster.report_state()

    def _note_saved(self, syncs: int) -> None:
        self.data_ring.note_saved(syncs)
        self.members.stored.keep()

    def _may_know(self, peer: Peer) -> bool:
        """Whether this peer may have data that this node lacks.

        If its connection is refused, its data in memory is lost, but not its data on disk."""
        if peer.is_open:
            if not peer.common.has_arrived:  # even a starting peer may know of a revoked password
                return True
            return peer.reported.fitness.may_serve and not (peer.sync.synced and peer.reported.has_same_ring)
        is_gone = peer.is_down and peer.presence.was_refused
        return not is_gone or (peer.name in self.identity.durable_nodes and self.data_ring.ring is None)

    def _may_begin(self, unheard: list[Peer]) -> bool:
        """Whether this node can serve although `unheard` have not answered in `timeouts.warm_up`.

        They may still have data. So a node that started empty needs answers from serving peers that together
        cover all its slots, or from a majority that is empty as well. A refused connection or an unknown host
        counts as an answer."""
        if self.recognition.is_refused:
            return False
        store = self.roster.store
        is_growing = self.roster.own.state is NodeState.NORMAL  # it lacks only the slots that it has just got
        if (store.is_restored and not is_growing) or not store.capabilities.is_scannable:
            return True
        silent = [peer for peer in unheard if self.detector.may_run(peer)]
        if 2 * len(silent) < len(self.roster.peers) + 1:
            return True
        learned = [peer for peer in self.roster.peers.values() if peer.is_serving and peer.sync.synced]
        known = {slot for peer in learned for slot in self.roster.replica.slots_shared_with(peer)}
        return self.roster.replica.own_slots() <= known

    def _log_progress(self) -> None:
        now_s, syncs = self.roster.turn.mono_s, self.syncs
        if syncs and now_s >= self._logged_s + _LOG_S:
            self._logged_s = now_s
            left, records = (
                sum(each) for each in zip(*[(s.slots_left, s.records) for s in syncs], strict=True)
            )
            self.roster.log("warm_up", slots_left=left, records=records, peers=len(syncs))
