"""Assembles the parts of `cluster/`, and gives the order in which they hear of each event.

Each part uses only those that are made before it, and none of them knows this class.
"""

from functools import partial
from math import inf

from trio_dynomite.cluster.bootstrap.choices import Choices
from trio_dynomite.cluster.bootstrap.creation import Creation
from trio_dynomite.cluster.bootstrap.histories import Histories
from trio_dynomite.cluster.bootstrap.initial_sync import InitialSync
from trio_dynomite.cluster.bootstrap.losses import Losses
from trio_dynomite.cluster.bootstrap.obstacles import Obstacles
from trio_dynomite.cluster.bootstrap.quorum_check import QuorumCheck
from trio_dynomite.cluster.bootstrap.recognition import Recognition
from trio_dynomite.cluster.bootstrap.stored import StoredState
from trio_dynomite.cluster.connections.handshake import Handshake
from trio_dynomite.cluster.connections.heartbeats import Heartbeats
from trio_dynomite.cluster.connections.incoming import Callers
from trio_dynomite.cluster.connections.outgoing import Dialer
from trio_dynomite.cluster.connections.proxies import Proxies
from trio_dynomite.cluster.connections.tunnels import Tunnels
from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.links.clocks import Clocks
from trio_dynomite.cluster.links.refusals import Refusals
from trio_dynomite.cluster.links.strangers import STRANGERS_MAX, Strangers
from trio_dynomite.cluster.liveness.failure_detector import FailureDetector
from trio_dynomite.cluster.liveness.leases import Leases
from trio_dynomite.cluster.liveness.peer import Peer, make_peer
from trio_dynomite.cluster.liveness.rhythm import Rhythm
from trio_dynomite.cluster.liveness.timekeeper import Timekeeper
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.recovery.collector import Collector
from trio_dynomite.cluster.recovery.data_ring import DataRing
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.recovery.lag import Lag
from trio_dynomite.cluster.recovery.record_server import RecordServer
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.cluster.recovery.unsaved import Unsaved
from trio_dynomite.cluster.repair.anti_entropy import AntiEntropy
from trio_dynomite.cluster.repair.tombstones import TombstoneCollection
from trio_dynomite.cluster.replication.delivery import Delivery
from trio_dynomite.cluster.replication.partitions import Partitions
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.member import Member
from trio_dynomite.model import Node, NodeState


class Cluster:
    """The parts of one node that deal with other nodes."""

    _handshake, _timekeeper = Handshake, Timekeeper

    def __init__(
        self, roster: Roster, known: dict[str, Member], repair: type[AntiEntropy] = AntiEntropy
    ) -> None:
        self.roster = roster
        self._make_replica()
        self.members = Members(roster, known, self.identity, self.sources, self.horizons, self.keep)
        self._make_liveness()
        self._make_bootstrap()
        self._make_connections()
        rounds = TombstoneCollection(
            roster, self.horizons, self.clocks, lambda: self.members.discovery.may_lack_others
        )
        self.repair = repair(roster, self.horizons, self.syncs, self.delivery, rounds, self.keep)

    def _make_replica(self) -> None:
        roster = self.roster
        self.identity, self.runs = Identity(roster.node.name), Runs()
        self.data_ring = DataRing(roster.node.name)
        self.sources = Sources(self.data_ring)
        self.horizons = Horizons(roster, self.runs, Collector(roster.store, roster.turn), self.keep)
        self.partitions = Partitions(roster, self.keep)
        self.conflicts = self.partitions.conflicts
        self.delivery = Delivery(roster, self.identity)
        roster.replica.on_offer_taken = self.delivery.count
        self.unsaved, self.lag = Unsaved(roster.own, roster.turn), Lag(roster)

    def _make_liveness(self) -> None:
        roster = self.roster
        self.clocks, self.rhythm = Clocks(roster.settings.clock_drift_max_ms), Rhythm(roster.settings)
        self.leases = Leases(roster)
        self.timekeeper = self._timekeeper(roster, self.clocks, self.leases)
        self.detector = FailureDetector(
            roster,
            self.rhythm,
            self.members.stored.keeps_data,
            self.partitions.parted,
            self.conflicts.unreached,
        )

    def _make_bootstrap(self) -> None:
        roster, members, sources = self.roster, self.members, self.sources
        runs, epochs, keep = self.runs, members.epochs, self.keep
        who, data = (roster, self.identity, members), (self.data_ring, sources)
        self.losses = losses = Losses(roster, self.detector, sources, runs, keep)
        self.syncs = Syncs(
            roster, sources, self.horizons, lambda: epochs.knows_previous_owners, epochs.previous_slots
        )
        self.choices = Choices(roster, members.table, keep)
        self.stored = StoredState(*who, *data, runs, self.horizons, self.partitions, self.choices)
        self.creation, self.recognition = Creation(*who, keep), Recognition(*who, sources, runs)
        self.quorum_check = QuorumCheck(
            roster, members, self.creation, losses, *data, runs, self.unsaved, keep
        )
        self.initial_sync = InitialSync(
            *who,
            self.recognition,
            self.creation,
            *data,
            self.syncs,
            Obstacles(*who, self.detector, *data, losses),
            self.quorum_check,
            losses,
            self.partitions,
            self.unsaved,
            keep,
        )
        histories = Histories(roster, self.identity, runs, self.conflicts, self.quorum_check, keep)
        self.handshake = self._handshake(*who, self.recognition, self.creation, histories, self.choices)

    def _make_connections(self) -> None:
        roster, detector, timekeeper = self.roster, self.detector, self.timekeeper
        self.heartbeats = Heartbeats(
            roster, detector, timekeeper, self.syncs, self.members.exchanges.ring_differs
        )
        self.strangers = Strangers(
            Refusals(roster.turn, roster.log), roster.settings.down_after_s, STRANGERS_MAX + len(roster.peers)
        )
        self.tunnels = tunnels = Tunnels(roster)
        talk = self.handshake, self.heartbeats
        self.proxies = Proxies(roster, *talk, timekeeper, tunnels)
        self.dialer = Dialer(
            roster, *talk, detector, self.leases, timekeeper, self.lag, tunnels, self._link_opened
        )
        records = partial(RecordServer, roster, self.data_ring, self.horizons, self.delivery)
        self.callers = Callers(
            roster,
            self.strangers,
            *talk,
            timekeeper,
            self.rhythm,
            self.lag,
            self.delivery,
            tunnels,
            self.proxies,
            records,
        )
        tunnels.open_link, tunnels.accept = self.dialer.open_link, self.callers.accept_tunnel

    def keep(self) -> None:
        """Store what the parts know about this node's data."""
        self.stored.keep()

    # Events

    def state_changed(self) -> None:
        """Report this node's new state to all peers. The first one shows that its store is open."""
        roster = self.roster
        if not self.stored.is_read:
            self.stored.read()
            self.creation.keep_record()
            self.detector.begin()
            self.initial_sync.begin()
        if roster.own.state is NodeState.NORMAL:
            if not roster.has_served:
                self.choices.choose()
                self.creation.keep_record()  # a node in memory may only now know that others keep data
            roster.has_served = True
            roster.store.keep_partitioner()
            self.timekeeper.advance_clock()
        roster.report_state()

    def _link_opened(self, peer: Peer) -> None:
        """Mark the peer as up, and exchange what both have missed."""
        if peer.is_down and not peer.presence.was_refused:  # this node may have been cut off
            self.delivery.expect([other for other in self.roster.awake if not other.presence.was_refused])
        peer.presence.stop_expecting()
        self.initial_sync.peer_back(peer)
        self.detector.link_opened(peer)
        self.partitions.met(peer)
        peer.sync.reset()
        self.roster.coordinator.link_events.peer_back(peer)
        self.members.exchanges.exchange(peer)
        self.delivery.peer_back(peer)
        self.quorum_check.check()

    def make_peer(self, node: Node) -> Peer:
        """Make the `Peer` for a new member."""
        self.runs.forget(node.name)
        peer = make_peer(node, self.roster.settings, self.roster.hints)
        peer.presence.count_from(self.roster.turn.mono_s)
        return peer

    def extend_deadlines(self, late_s: float) -> None:
        """Give other nodes more time, after this one was paused for `late_s`."""
        self.strangers.extend_deadlines(late_s)
        self.detector.extend_deadlines(late_s)
        self.proxies.extend_deadlines(late_s)

    def tick(self) -> None:
        """Do what is due: heartbeats, failure detection, syncs, hints. Called a few times a second."""
        roster, now_s = self.roster, self.roster.turn.mono_s
        self.rhythm.ticked(now_s)
        roster.busy.tick(now_s)
        for peer in list(roster.awake):
            if (link := peer.link) is not None:
                link.look_at_digests()
                link.limit_unacknowledged(roster.settings.peer_output_max)
        self.strangers.tick(now_s)
        self.leases.check()
        self.timekeeper.look_at_clocks()
        if self.rhythm.is_time(now_s):
            self._beat()
        roster.grants.tick()
        roster.copying.tick(roster.settings.down_after_s / 2)
        self.syncs.tick()
        self._look_at_data()

    def _beat(self) -> None:
        self.detector.gossip_view.keep_step()
        self.heartbeats.beat()
        self.tunnels.beat()
        self.proxies.beat()

    def _look_at_data(self) -> None:
        roster = self.roster
        self.delivery.tick(list(roster.awake))
        self.members.tick()
        self.creation.tick()
        self.losses.tick()
        self.unsaved.tick(has_unstored=roster.store.health.has_unstored)
        self.quorum_check.check()
        if not self.clocks.is_off:
            self.initial_sync.tick()

    @property
    def due_s(self) -> float:
        """When a tick has work again; a past time means as soon as possible."""
        if self.roster.own.state is not NodeState.NORMAL or not self.roster.own.data.is_complete:
            return 0.0
        if self.roster.grants.are_awaited:
            return 0.0
        delivers, leased_s = self.delivery.is_on, inf
        for peer in self.roster.awake:
            if (delivers and peer.is_open and peer.hints) or peer.needs_sync:
                return 0.0
            if peer.lease.is_valid and peer.lease.leased_s < leased_s:
                leased_s = peer.lease.leased_s
        if not (self.roster.peers or self.roster.proxies or self.strangers):
            return inf
        return self.rhythm.due_s(self.roster.turn.mono_s, leased_s)
