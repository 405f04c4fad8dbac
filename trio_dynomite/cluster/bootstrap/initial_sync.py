"""Initial sync: a node that starts, or whose part of the ring has grown, copies data before serving it.

`recovery/syncs.py` does the copying. This module decides when it is over, so that no range is MISSING.
"""

from collections.abc import Callable
from functools import partial
from math import inf

from attrs import define

from trio_dynomite.cluster.bootstrap.creation import Creation
from trio_dynomite.cluster.bootstrap.losses import OR_ACCEPT, Losses
from trio_dynomite.cluster.bootstrap.obstacles import Obstacles
from trio_dynomite.cluster.bootstrap.quorum_check import QuorumCheck
from trio_dynomite.cluster.bootstrap.recognition import Recognition
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.recovery.data_ring import DataRing
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.recovery.unsaved import Unsaved
from trio_dynomite.cluster.replication.partitions import Partitions
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.model import NodeState

_LOG_S = 2.0
"""Between two log lines about progress."""
_EXPLAIN_S = 3.0
"""Nodes that are started together have met after this time."""


@define(eq=False)
class InitialSync:
    """The initial syncs of one node."""

    roster: Roster
    identity: Identity
    members: Members
    recognition: Recognition
    creation: Creation
    data_ring: DataRing
    sources: Sources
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
    _explained: str = ""
    _stuck_s: float = inf
    """Since when the creation of the cluster needs an operator."""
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
            is_serving = roster.has_served and roster.settings.copies
            own.data = own.data.ring_changed(missing, slots - held, is_serving=is_serving)
            is_suspect = own.data.is_other_disk or own.data.has_recovered
            if is_serving and is_suspect and missing and not self._is_first_in_move:
                # Peers may remember the former disk's copy, and would not wait for this one's.
                own.data = own.data.lost_writes().judged(
                    "needs the slots that it has got", will_count_soon=True
                )
        self.begin()

    def peer_back(self, peer: Peer) -> None:
        """Decide again what the node waits for, if it has yet to read this peer."""
        self.sources.peer_back(peer.name)
        if peer.name not in self.sources.read:
            self.waits_for = ""

    def tick(self) -> None:
        """Start serving once all data is here, or was given up."""
        own = self.roster.own
        is_stuck = self.waits_for or (own.data.no_quorum and not own.data.will_count_soon)
        if is_stuck and self._is_time:
            self.losses.accept_by_setting()
        if own.fitness.is_source or own.state is NodeState.STANDBY:
            return
        if self.losses.is_accepted and not self.members.table.does_any_serve:
            self.members.discovery.introduce("an operator has accepted the loss")
        if not self._is_time:
            self._explain_creation()
        if self.members.table.is_introduced:
            self._log_progress()
            self._try_to_finish()
        elif self._is_time:
            silence = self.creation.why_wait or "no member that serves has answered"
            self._wait(self.creation.obstacle or f"{silence}; {OR_ACCEPT}")

    def _explain_creation(self) -> None:
        """Say early why there is no cluster: whoever has started the node is probably watching.

        The obstacle must last: a node on this machine records a new cluster before it tells the others."""
        now_s = self.roster.turn.mono_s
        self._stuck_s = min(self._stuck_s, now_s) if self.creation.needs_operator else inf
        obstacle = self.creation.obstacle if now_s - self._stuck_s > _EXPLAIN_S else ""
        if obstacle != self._explained:
            self._explained = obstacle
            self._wait(obstacle)

    @property
    def _is_time(self) -> bool:
        return self.roster.turn.mono_s - self._began_s > self.roster.settings.warm_up_s and not self.syncs

    def _try_to_finish(self) -> None:
        roster = self.roster
        unheard = [peer for peer in roster.peers.values() if self._may_know(peer)]
        if self.members.epochs.knows_previous_owners:
            unheard = roster.coordinator.table.needed_among(unheard, set(self.sources.read))
        elif not roster.own.ring.nodes[roster.node.name].tokens and any(
            [peer.sync.synced for peer in roster.awake]
        ):
            unheard = [peer for peer in unheard if not peer.is_down]  # nothing is missing
        if (unheard and not self._is_time) or self.syncs.to_copy():
            return
        reason = self.obstacles.why_wait()
        if not (reason or (unheard and self.recognition.is_refused)):
            self._finish()
        elif not self._is_time:
            self.syncs.ask_for_withheld()
        elif reason and self.obstacles.may_do_without and not self.losses.is_accepted:
            self.losses.accept()
        elif not self._wait(reason and (self.creation.obstacle or reason)):
            self.syncs.ask_for_withheld()

    def _wait(self, reason: str) -> bool:
        """Tell the operator why. Return whether that is news."""
        before, self.waits_for = self.waits_for, reason
        if reason and reason != before:
            self.roster.log("data.missing", reason=reason)
        return reason != before

    def _finish(self) -> None:
        roster, own, data_ring = self.roster, self.roster.own, self.data_ring
        own.data, self.waits_for = own.data.completed(), ""
        missing, before = data_ring.missing(own.ring), data_ring.ring
        if before is None:  # a cache has no other disk: it has lost writes only if a peer knows a former run
            is_first = self.identity.is_founder or self.creation.is_cache
        else:
            is_first = bool(missing) and self._is_first_in_move
        if is_first:
            own.data = own.data.on_disk(is_other=own.data.is_other_disk and own.data.is_recovering)
        elif missing or (before is None and self._replaces_disk):
            own.data = own.data.lost_writes()
        if not roster.has_served:
            self.partitions.note_minority()
        data_ring.complete(own.ring)
        self.sources.complete()
        self.quorum_check.check()
        self.keep()
        has_grown = before is not None and bool(missing)  # previous owners give up empty slots, too
        records = roster.store.records
        if has_grown or any(len(records[slot]) for part in missing for slot in part.slots):
            self.unsaved.copied(partial(self._note_saved, data_ring.syncs))
        elif before is None and self.unsaved.sync is not None:
            self.unsaved.sync(lambda failure: None)  # or a power failure would make it another disk
        if own.state is not NodeState.NORMAL:
            roster.coordinator.failover.set_state(NodeState.NORMAL)
            if roster.store.start.has_lost_data:  # what the stored members tell of that is outdated now
                self.members.stored.keep()
        else:
            roster.coordinator.failover.replica_sets_changed()
            roster.report_state()

    @property
    def _replaces_disk(self) -> bool:
        """Whether new data must recover even without slots: the node had some, or its loss is accepted."""
        return bool(self.members.epochs.previous_slots()) or self.losses.is_accepted

    @property
    def _is_first_in_move(self) -> bool:
        """Whether a move gives this disk its new slots, so that no other has had them under the same name.

        A node that has recovered may have done so in an outdated ring, after its former disk had moved."""
        share = self.members.cluster_map.share(self.roster.node.name)
        return share is not None and share.previous != share.tokens and not self.roster.own.data.has_recovered

    def _note_saved(self, syncs: int) -> None:
        self.data_ring.note_saved(syncs)
        self.members.stored.keep()

    def _may_know(self, peer: Peer) -> bool:
        """Whether to give this peer time to answer, since it may have writes that this node has missed."""
        if peer.is_open:
            if not peer.common.has_arrived:  # even a starting peer may know of a revoked password
                return True
            return peer.reported.fitness.may_serve and not (peer.sync.synced and peer.reported.has_same_ring)
        return not (peer.is_down and peer.presence.was_refused)

    def _log_progress(self) -> None:
        now_s, syncs = self.roster.turn.mono_s, self.syncs
        if syncs and now_s >= self._logged_s + _LOG_S:
            self._logged_s = now_s
            left, records = (
                sum(each) for each in zip(*[(s.slots_left, s.records) for s in syncs], strict=True)
            )
            self.roster.log("warm_up", slots_left=left, records=records, peers=len(syncs))
