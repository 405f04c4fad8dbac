"""The roster: all peers, the failure detector, and what follows when a peer goes down or comes back.

A peer is UP while its link is open. When the link breaks, the peer is in LIMBO: its requests in flight have
failed and its missed writes become hints, but no other node takes over. It is DOWN as soon as its address
refuses a connection, or after `down_after_s` without a connection or a heartbeat. Then other replicas become
primary for its keys. Gossip can extend LIMBO (`liveness/gossip_view.py`). When the link opens again, hints
are delivered and both nodes sync. The task that connects to the peer (`network/supervisor.py`) reports
connections and is cancelled by `on_down`. All decisions are made here, from calls and the time.

A peer that is not needed sleeps (`liveness/neighbours.py`). It stays UP until a call to it fails.

A node that is still receiving a long value says so in place of heartbeats.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import islice
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.acceptor import Acceptor
from trio_dynomite.cluster.hints.queue import HintBudget, HintQueue
from trio_dynomite.cluster.links.clocks import FAR_S, JURY, PROMPT_S, WITNESSES, Clocks
from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.links.refusals import Refusals
from trio_dynomite.cluster.links.strangers import STRANGERS_MAX, Strangers
from trio_dynomite.cluster.liveness.gossip_view import NoGossip
from trio_dynomite.cluster.liveness.peer import Liveness, Peer, make_peer
from trio_dynomite.cluster.liveness.rhythm import Rhythm
from trio_dynomite.cluster.liveness.settings import RosterSettings
from trio_dynomite.cluster.map.identity import Identity
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.recovery import initial_sync
from trio_dynomite.cluster.recovery.histories import Histories
from trio_dynomite.cluster.recovery.holdings import Holdings
from trio_dynomite.cluster.recovery.latecomers import Latecomers
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.sync import Syncs
from trio_dynomite.cluster.recovery.unsaved import Unsaved
from trio_dynomite.cluster.replication.conflicts import Conflicts
from trio_dynomite.cluster.replication.delivery import Delivery
from trio_dynomite.data.stamp import cutoff_at, milliseconds
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.pipe import Lost

if TYPE_CHECKING:
    from trio_dynomite.cluster.coordinator import Coordinator
    from trio_dynomite.cluster.links.broadcast import Broadcasts
    from trio_dynomite.cluster.liveness.neighbours import Neighbours
    from trio_dynomite.cluster.liveness.own_state import OwnState
    from trio_dynomite.cluster.replication.replica import Replica
    from trio_dynomite.protocol.messages import Accepts, Report
    from trio_dynomite.protocol.pipe import LinkPipe, PeerPipe
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

_LACKS_WRITES = int(Ability.LACKS_WRITES)
_NO_NEED = int(Ability.NO_NEED)

_STAMPED_S = 0.01
"""A write gets its timestamp up to this long before its frame is sent."""


@define(eq=False, repr=False)
class Roster:
    """The peers of one node."""

    node: Node
    """This node."""
    own: OwnState
    turn: Turn
    keyspace: StoreKeyspace
    replica: Replica
    settings: RosterSettings
    peers: dict[str, Peer]
    hints: HintBudget
    """The memory that all hint queues share."""
    neighbours: Neighbours[Peer]
    broadcasts: Broadcasts
    log: Callable[..., None]
    coordinator: Coordinator = field(init=False)
    compare: Callable[[Peer], None] = lambda peer: None
    """Called with a peer that has missed more than its hints cover."""
    raise_cutoff: Callable[[int, int], None] = lambda slot, cutoff: None
    """Called with a slot and the time up to which a peer has collected its tombstones."""
    on_down: Callable[[Peer], None] = lambda peer: None
    """Called when a peer is declared down, to cancel its scope."""
    on_called: Callable[[Peer], None] = lambda peer: None
    """Called when this node should connect to a peer now: it has called, or is needed after its sleep."""
    on_busy: Callable[[list[str]], None] = lambda names: None
    """Called during a long script with the peers that must hear of it by datagram."""
    gossip_view: NoGossip = field(factory=NoGossip)
    """What gossip knows about peers."""
    members: Members = field(init=False)
    identity: Identity = field(init=False)
    histories: Histories = field(init=False)
    holdings: Holdings = field(init=False)
    runs: Runs = field(init=False)
    latecomers: Latecomers = field(init=False)
    _began_ms: int = field(default=0, init=False)
    """The time of commands when the turn began."""
    busy_s: float = -inf
    """When this node last told its peers that it runs a long script."""
    sleeper_busy_s: float = -inf
    """When a sleeping peer last said that. A request from here may wait for it at the borrower."""
    has_served: bool = False
    """This node has been NORMAL since its start."""
    acceptors: dict[Acceptor, None] = field(factory=dict)
    """Connections that peers opened to this node."""
    strangers: Strangers = field(init=False)
    _started_s: float | None = None
    _warming_s: float = 0.0
    """When the ring last changed."""
    sync_logged_s: float = 0.0
    """When the progress of an initial sync was last logged."""
    _leapt_s: float = 0.0
    """When this node's wall clock last jumped."""
    unflushed_links: list[Link] = field(factory=list)
    """Links that have collected frames in this turn."""
    unflushed_acceptors: list[Acceptor] = field(factory=list)
    syncs: Syncs = field(init=False)
    delivery: Delivery = field(init=False)
    clocks: Clocks = field(init=False)
    rhythm: Rhythm = field(init=False)
    conflicts: Conflicts = field(init=False)
    unsaved: Unsaved = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.identity = Identity(self)
        self.histories = Histories(self)
        self.holdings = Holdings(self.node.name)
        self.runs = Runs(self.holdings)
        self.latecomers = Latecomers(self.store)
        self.delivery = Delivery(self)
        self.clocks = Clocks(self.settings.clock_drift_max_ms)
        self.rhythm = Rhythm(self.settings)
        self.conflicts = Conflicts(
            self.keyspace.clock,
            self.turn,
            self.log,
            are_in_order=self.are_in_order,
            had_minority=self._had_minority,
            alone_until=self.latecomers.until,
            keep=lambda: self.identity.keep() if self.has_served else None,  # the initial sync ends with that
        )
        self.store.on_effect, self.store.on_record = self.conflicts.check_effect, self.conflicts.check_record
        self.hints.on_patch, self.replica.on_arrived = self.conflicts.missed, self.conflicts.arrived
        self.syncs = Syncs(self)
        self.unsaved = Unsaved(self.own, self.turn)
        self.neighbours.on_woken = self._woken
        self.strangers = Strangers(
            Refusals(self.turn, self.log), self.settings.down_after_s, STRANGERS_MAX + len(self.peers)
        )

    @property
    def store(self) -> Store:
        """The node's store."""
        return self.keyspace.store

    @property
    def awake(self) -> Iterable[Peer]:
        """The peers that do not sleep. Periodic work is only for these."""
        return self.neighbours.awake

    def peers_busy_s(self) -> float:
        """Return when a peer last said that it runs a long script."""
        return max([self.sleeper_busy_s, *[peer.busy_s for peer in self.awake]])

    def say_busy(self, now_s: float) -> None:
        """Tell all peers during a long script that this node is alive, also those that may have no link.

        A link takes the news only after its first ping, so datagrams serve a newer one, too."""
        self.busy_s, new = now_s, {one.peer for one in self.acceptors if not one.pinged_s}
        for acceptor in self.acceptors:
            acceptor.send_busy()
        self.on_busy([name for name, peer in self.peers.items() if peer.abilities & _NO_NEED or peer in new])

    def report(self, peer: Peer) -> Report:
        """Return this node's report to a peer."""
        report = self.own.report(self.turn)
        if not self.neighbours.needs(peer):
            report.abilities |= _NO_NEED
        sync = self.syncs.under_way.get(peer.name)
        if sync is not None and sync.has_differences:
            report.abilities |= _LACKS_WRITES
        return report

    def are_in_order(self, node_id: int) -> bool:
        """As in `Conflicts`. A peer that has not connected in this run is taken to write like this node."""
        return bool(self.own.abilities & Ability.ONLY_QUORUMS) and any(
            [
                peer.abilities & Ability.ONLY_QUORUMS or not peer.abilities
                for peer in self.peers.values()
                if peer.node.id == node_id and not self.is_far(peer)
            ]
        )

    def _had_minority(self, node_id: int) -> bool:
        both = [self.own.abilities, *[peer.abilities for peer in self.awake if peer.node.id == node_id]]
        return any([abilities & Ability.WAS_ALONE for abilities in both])

    def local_groups(self) -> set[tuple[str, ...]]:
        """The replicas of each range in this node's datacenter."""
        return {part.placement.in_datacenter(self.node.datacenter) for part in self.own.view.ranges}

    def note_minority(self) -> None:
        """Note if this node serves a range without most of its replicas, so that its writes may conflict."""
        me, own = self.node, self.own
        present = {me.name, *[peer.name for peer in self.awake if peer.is_open]}
        groups = [names for names in self.local_groups() if me.name in names]
        is_alone = any([2 * len(present.intersection(names)) <= len(names) for names in groups])
        if is_alone:
            own.abilities |= int(Ability.WAS_ALONE)

    def flush(self) -> None:
        """Send what the connections have collected in this turn. Called after the commit."""
        links, self.unflushed_links = self.unflushed_links, []
        for link in links:
            link.flush()
            link.outbox.end_turn()
        acceptors, self.unflushed_acceptors = self.unflushed_acceptors, []
        for acceptor in acceptors:
            acceptor.flush()

    def make_peer(self, node: Node) -> Peer:
        """Make the `Peer` for a new member."""
        self.runs.forget(node.name)
        return make_peer(node, self.settings, self.hints)

    # Connections

    def open_link(self, peer: Peer, pipe: LinkPipe) -> Link:
        """Start the handshake on a new connection to `peer`."""
        if peer.link is not None:
            peer.link.close("replaced by a newer connection")
        peer.link, peer.hangs = Link(self, peer, pipe), True  # until it answers
        peer.link.start()
        return peer.link

    def accept(self, pipe: PeerPipe, caller: str = "") -> Acceptor:
        """Serve a new connection to the peer port, opened from the address `caller`."""
        acceptor = Acceptor(self, pipe, caller)
        self.strangers.came(acceptor, self.turn.mono_s)
        return acceptor

    @property
    def is_building(self) -> bool:
        """Whether a peer has sent a large collection that is not at its key yet (`links/long_frames.py`)."""
        return any([acceptor.is_building for acceptor in self.acceptors])

    def introduced(self, acceptor: Acceptor) -> None:
        """Register a connection whose HELLO was accepted. It replaces an older one of the same peer."""
        self.strangers.left(acceptor)
        for older in [other for other in self.acceptors if other.peer is acceptor.peer]:
            older.pipe.close("replaced by a newer connection")
        self.acceptors[acceptor] = None

    def acceptor_closed(self, acceptor: Acceptor) -> None:
        """Forget a connection to the peer port that has ended."""
        self.strangers.left(acceptor)
        if acceptor in self.acceptors and acceptor.peer is not None:
            del self.acceptors[acceptor]
            acceptor.peer.pinged_s = -inf

    def link_opened(self, peer: Peer) -> None:
        """Mark the peer as up, and exchange what both have missed."""
        if peer.liveness is Liveness.DOWN and not peer.was_refused:  # this node may have been cut off
            self.delivery.expect([other for other in self.awake if not other.was_refused])
        peer.was_refused = peer.is_unnamed = peer.hangs = peer.is_wiped_out = False
        peer.expected_until_s = 0.0
        self.holdings.note_connected(peer.name)
        self._become(peer, Liveness.UP, "connected")
        if all([one.is_open and not one.hints for one in self.awake]):  # none has missed a write
            self.own.abilities &= ~int(Ability.WAS_ALONE)
        self.conflicts.met(peer.node.id, is_far=self.is_far(peer))
        peer.agreed = frozenset()
        peer.unsync()
        self.coordinator.peer_back(peer)
        self.members.exchange(peer)
        self.delivery.peer_back(peer)
        initial_sync.check_quorums(self)

    def link_lost(self, peer: Peer, link: Link, reason: str) -> None:
        """Put the peer in limbo when its current link has ended."""
        if peer.link is not link:
            return
        peer.link = None
        peer.unsync()
        if peer.is_asleep:
            self.coordinator.routes_changed(peer)
            return
        silent_s = self.turn.mono_s - link.heard_s
        peer.hangs = silent_s > self.settings.heartbeat_s and not isinstance(reason, Lost)
        peer.hints.left()
        self.coordinator.peer_gone(peer)
        if peer.liveness is Liveness.UP:
            self._become(peer, Liveness.LIMBO, reason)
            # Until its next heartbeat was due, writes may have reached it.
            since_s = link.heard_s + self.settings.heartbeat_s
            if self.is_far(peer):  # it writes without waiting for ours
                since_s = min(since_s, self.turn.mono_s - link.lag_s(self.turn.mono_s) - _STAMPED_S)
            if self.own.state is NodeState.NORMAL:
                self.note_minority()
            self.conflicts.parted(peer.node.id, since_s)
            self.coordinator.routes_changed(peer)

    def connect_failed(self, peer: Peer, reason: str, *, refused: bool, unnamed: bool = False) -> None:
        """Note a failed attempt to connect. `refused`: nothing listens there. `unnamed`: the host does not
        exist."""
        peer.reason, peer.was_refused, peer.is_unnamed = str(reason), refused, unnamed
        peer.refusal = "" if refused or unnamed else peer.refusal
        peer.hangs &= not (refused or unnamed)
        was_wiped_out = peer.is_wiped_out
        peer.is_wiped_out = not initial_sync.may_have_data(self, peer)
        if refused:
            peer.fail_unanswered(self.turn.mono_s, is_gone=True)
        if refused and peer.liveness is not Liveness.DOWN and not peer.is_open:
            self._declare_down(peer, reason)
            self.gossip_view.refused(peer)
        elif peer.is_presumed:
            called_s = peer.since_s
            self._become(peer, Liveness.LIMBO, reason)
            peer.since_s = called_s
            self.coordinator.routes_changed(peer)
        elif peer.is_wiped_out is not was_wiped_out:
            self.coordinator.routes_changed(peer)

    def peer_reported(
        self, peer: Peer, report: Report, accepts: Accepts = (), *, asked_s: float = -inf
    ) -> None:
        """Process a peer's report: its state, clock, view number, ring, and whether it is synced.

        `asked_s` is when this node asked for the report, if it did."""
        state, now_ms, ring, has_all_data = report.state, report.now_ms, report.ring, report.has_all_data
        is_prompt = self._is_prompt(peer, self.turn.mono_s - asked_s)
        if not report.abilities & _NO_NEED:
            self.neighbours.wake(peer)
        if not peer.is_asleep:
            self.clocks.add_reading(self.clocks.of(peer.name), now_ms, self.turn.mono_s, is_prompt=is_prompt)
        peer.drift_ms = now_ms - self.turn.now_ms
        counted, rank = peer.counts_for_quorums, peer.rank
        peer.abilities = report.abilities
        peer.lacks_since_s = (
            min(peer.lacks_since_s, self.turn.mono_s) if report.abilities & _LACKS_WRITES else inf
        )
        if counted is not peer.counts_for_quorums:
            peer.unsync()  # it has learned writes that this node may lack, too
            self.coordinator.routes_changed(peer)
        if report.steady_ms is not None:
            self.clocks.add_reading(peer.clock, report.steady_ms, self.turn.mono_s, is_prompt=is_prompt)
        if (peer.synced or peer.unchanged) and peer.token != report.view_number:
            self.disagree(peer, [number for number, since in accepts if since <= peer.token])
        has_moved = peer.ring != ring or peer.rank != rank
        if peer.ring != ring:
            self.coordinator.send_batches()  # under the agreement that they were made under
            peer.ring = ring
            self._compare_rings(peer)
            self.members.ring_differs(peer)
        if peer.state != state or peer.has_all_data is not has_all_data:
            self.note_state(peer, state)
            peer.has_all_data, has_moved = has_all_data, True
        if has_moved:
            self.coordinator.routes_changed(peer)

    def note_state(self, peer: Peer, state: NodeState) -> None:
        """Note a peer's state."""
        if peer.state != state:
            peer.state, peer.changed_ms = state, self.turn.now_ms
            self.log("peer.state", peer=peer.name, state=state.name)

    def _is_prompt(self, peer: Peer, took_s: float) -> bool:
        """Whether an answer that took `took_s` measures the peer's clock."""
        peer.round_trip_s = min(peer.round_trip_s, took_s)
        return took_s <= PROMPT_S + (min(peer.round_trip_s, FAR_S) if self.is_far(peer) else 0.0)

    def ring_changed(self) -> None:
        """Drop all agreements after this node's ring has changed, and report the new ring to all peers."""
        self._warming_s = self.turn.mono_s
        self.holdings.read_again(self.holdings.read)
        for peer in self.peers.values():
            self._compare_rings(peer)
        for acceptor in self.acceptors:
            acceptor.send_report()

    def _compare_rings(self, peer: Peer) -> None:
        """Note whether the peer has the same ring, and drop answers that depend on the old one."""
        peer.has_same_ring, peer.rings_changed_s = peer.ring == self.own.view.ring, self.turn.mono_s
        peer.agreed = frozenset()
        peer.unsync()
        if peer.link is not None:
            peer.link.forget_digests()

    def peer_called(self, peer: Peer) -> None:
        """Have this node connect to a peer that has just connected to it."""
        self.on_called(peer)
        self.delivery.expect([peer])

    # Peers that are not needed

    def choose_neighbours(self, sharing: Iterable[Peer]) -> None:
        """Make the peers that share slots with this node its neighbours.

        All are while this node may lack data, which any of them may have; or while it has a trouble that
        they must know of to choose primaries, since gossip does not carry it."""
        own = self.own
        is_settled = own.has_all_data and own.state in (NodeState.NORMAL, NodeState.STANDBY)
        needs_all = not is_settled or own.rank or own.no_quorum
        self.neighbours.choose(self.peers.values() if needs_all else sharing)

    def _woken(self, peer: Peer) -> None:
        peer.since_s = self.turn.mono_s
        self.on_called(peer)

    def _may_sleep(self, peer: Peer) -> bool:
        if self.neighbours.needs(peer) or not peer.abilities & _NO_NEED or peer.hints:
            return False
        return (
            peer.has_sent_common and peer.name not in self.syncs.under_way and self.gossip_view.watches(peer)
        )

    def _sleep(self, peer: Peer, link: Link) -> None:
        self.neighbours.sleep(peer)
        self.clocks.forget(peer.name)
        peer.grants_lease, peer.agreed, peer.synced_view = False, frozenset(), 0
        link.close("it is not needed")

    def _call_witnesses(self) -> None:
        """Keep enough links to tell whose clock is wrong."""
        neighbours = self.neighbours
        lacking = (JURY if self.clocks.is_disputed else WITNESSES) - len(neighbours.chosen)
        others = (peer for peer in neighbours.in_turn if peer.is_up and not peer.is_neighbour)
        for peer in islice(others, max(0, lacking)):
            neighbours.call(peer)

    # Time

    def is_far(self, peer: Peer) -> bool:
        """Whether a peer is in another datacenter."""
        return peer.node.datacenter != self.node.datacenter

    @property
    def due_s(self) -> float:
        """When the roster has work again; a past time means as soon as possible."""
        if self.own.state is not NodeState.NORMAL or not self.own.has_all_data:
            return 0.0
        delivers, leased_s = self.delivery.is_on, inf
        for peer in self.awake:
            if (delivers and peer.is_open and peer.hints) or peer.needs_sync:
                return 0.0
            if peer.grants_lease and peer.leased_s < leased_s:
                leased_s = peer.leased_s
        if not self.peers and not self.strangers:
            return inf
        return self.rhythm.due_s(self.turn.mono_s, leased_s)

    def tick(self) -> None:
        """Do what is due: heartbeats, failure detection, syncs, hints. Called a few times a second."""
        now = self.turn.mono_s
        if self._started_s is None:
            self._started_s = now
        self.rhythm.ticked(now)
        for peer in list(self.awake):
            if peer.link is not None:
                peer.link.look_at_digests()
        self.strangers.tick(now)
        self.check_leases()
        self.look_at_clocks()
        if self.rhythm.is_time(now):
            self.gossip_view.keep_step()
            self.histories.tick()
            self.identity.tick()
            self.neighbours.look(self.keyspace.rng.random)
            self._call_witnesses()
            for peer in list(self.awake):
                peer.fail_unanswered(now)
                self.gossip_view.look(peer)
                self._check(peer, now)
        self.syncs.tick()
        self.delivery.tick(list(self.awake))
        self.members.tick()
        self.unsaved.tick(has_unstored=self.store.health.has_unstored)
        initial_sync.check_quorums(self)
        state = self.own.state
        has_all = state is NodeState.STANDBY or (state is NodeState.NORMAL and self.own.has_all_data)
        if not has_all and self.members.is_introduced and not self.clocks.is_off:
            initial_sync.warm_up(self, now - max(self._started_s, self._warming_s))

    def extend_deadlines(self, late_s: float) -> None:
        """Extend all peers' time limits after this node itself was paused for `late_s`."""
        now = self.turn.mono_s
        self.strangers.extend_deadlines(late_s)
        for peer in self.awake:
            peer.since_s = min(now, peer.since_s + late_s)
            if peer.link is not None:
                peer.link.heard_s = min(now, peer.link.heard_s + late_s)

    def _check(self, peer: Peer, now: float) -> None:
        link = peer.link
        if link is not None:
            link.look_at_pipe()
        attempts = peer.silent_pages if link is not None and link.awaits_page else 0
        if link is not None and now - link.heard_s > self.rhythm.silence_s(link.longest_bytes, attempts):
            peer.silent_pages += link.awaits_page
            link.close(f"silent for {now - link.heard_s:.1f} s")
            if not self.gossip_view.is_alive(peer):
                self._declare_down(peer, "silent")
        elif link is not None and link.unacked_bytes - link.longest_bytes > self.settings.peer_output_max:
            link.close(f"{link.unacked_bytes} bytes are not acknowledged, over limits.peer_output")
        elif link is not None and link.is_quiet and self._may_sleep(peer):
            self._sleep(peer, link)
        elif link is not None and link.is_open:
            link.ping()
        elif peer.liveness is not Liveness.DOWN and (
            now - peer.since_s > self.gossip_view.patience(peer) * self.settings.down_after_s
        ):
            self._declare_down(peer, "silent" if peer.is_up else peer.reason)

    def _declare_down(self, peer: Peer, reason: str) -> None:
        if peer.is_neighbour:
            self.conflicts.unreached(peer.node.id)
        self._become(peer, Liveness.DOWN, reason)
        self.coordinator.routes_changed(peer)
        self.on_down(peer)

    def _become(self, peer: Peer, liveness: Liveness, reason: str) -> None:
        peer.reason = str(reason)  # a `Lost` cannot be encoded
        peer.since_s = self.turn.mono_s
        if peer.liveness is not liveness:
            peer.liveness, peer.changed_ms = liveness, self.turn.now_ms
            self.log(f"peer.{liveness.value}", peer=peer.name, reason=reason, hints=len(peer.hints))
        self.broadcasts.peer_changed(peer)

    # Catching up

    def hint_queues(self) -> dict[str, HintQueue]:
        """The queue of hints of each peer."""
        return {name: peer.hints for name, peer in self.peers.items()}

    def renew_lease(self, peer: Peer, asked_s: float) -> None:
        """Renew this node's lease with a peer that answered a request sent at `asked_s`."""
        peer.leased_s = asked_s
        if not peer.grants_lease:
            self.check_leases()

    def check_leases(self) -> None:
        """Stop being primary for peers whose lease has expired, before they can choose another one."""
        oldest = max(self._leapt_s, self.turn.mono_s - self.rhythm.lease_s)
        changed = False
        for peer in self.awake:
            grants_lease = peer.is_open and peer.leased_s >= oldest
            changed |= grants_lease is not peer.grants_lease
            peer.grants_lease = grants_lease
        if changed:
            self.coordinator.synced()

    def clock_leapt(self) -> None:
        """Expire all leases after this node's wall clock has jumped ahead.

        A node that takes over must use later timestamps than this one, so it has to learn the new time first.
        """
        self._leapt_s = self.turn.mono_s
        self.look_at_clocks()
        self.check_leases()
        self.report_state()

    def look_at_clocks(self) -> None:
        """Stop being primary and serving reads while this node's clock is wrong."""
        clocks = self.clocks
        witnesses = {peer.name for peer in self.awake if not peer.is_neighbour}
        if clocks.look(self.turn.now_ms, self.turn.mono_s, witnesses):
            what = "clock.off" if clocks.is_off else "clock.right_again"
            self.log(what, ahead_ms=clocks.beyond_ms, limit="timeouts.max_clock_drift")
            if clocks.is_off and self.own.state is NodeState.NORMAL:
                self.coordinator.set_state(NodeState.WRITES_ONLY)

    def advance_clock(self) -> None:
        """Advance the clock that timestamps come from; by the other nodes' time while this node's is wrong.

        Before a node has served, it cannot know whether its clock is right, and makes no timestamps."""
        clocks = self.clocks
        clocks.hear(self.turn.mono_s)
        stamp_ms = clocks.stamp_ms(self.turn.now_ms, self.turn.mono_s)
        now_ms = self._began_ms = stamp_ms if clocks.is_off else self.turn.now_ms
        if self.has_served:
            self.keyspace.clock.advance(now_ms, stamp_ms, int(self.turn.mono_s * 1000))
        self.keyspace.clock.now_ms = self._began_ms + self.turn.spent_ms

    def spend(self, spent_ms: int) -> None:
        """Move the time of commands on to so long after the beginning of the turn.

        Timestamps stay behind: the leases may have ended, and those of a new primary must be later."""
        self.turn.spent_ms = spent_ms
        self.keyspace.clock.now_ms = self._began_ms + spent_ms

    def stamp_ms_for(self, peer: Peer) -> int:
        """Return the time of this node's timestamps for a heartbeat; 0 if the peer does not need it."""
        stamp_ms = milliseconds(self.keyspace.clock.last)
        return stamp_ms if stamp_ms > self.turn.now_ms and peer.is_neighbour else 0

    def follow_stamps(self, stamp_ms: int) -> None:
        """Keep up with the timestamps of a neighbour, which this node may have to replace as primary."""
        if stamp_ms - self.turn.now_ms <= self.settings.clock_drift_max_ms:
            self.keyspace.clock.observe(cutoff_at(stamp_ms))

    def set_handicap(self, handicap: int, *, is_copying: bool) -> None:
        """Report how far this node cannot write, and whether it copies, so that another one is primary."""
        own = self.own
        if (handicap, is_copying) != (own.handicap, own.is_copying):
            own.handicap, own.is_copying = handicap, is_copying
            self.coordinator.routes_changed()
            self.report_state()

    def state_changed(self) -> None:
        """Report this node's new state to all peers."""
        self.identity.begin()
        if self.own.state is NodeState.NORMAL:
            self.has_served = True
            self.store.keep_partitioner()
            self.advance_clock()
        self.report_state()

    def report_state(self) -> None:
        """Report this node's state and view to the connected peers.

        Pending effects are sent first: replicas reject them once they know that this node is not primary."""
        self.coordinator.send_batches()
        for peer in self.awake:
            if peer.link is not None and peer.is_open:
                peer.link.ping()

    def have_heard_since(self, start_s: float) -> bool:
        """Whether every reachable peer has processed this node's report of `start_s`, and vice versa.

        Each has answered a ping since then, and after that has pinged on the connection for its requests."""
        pinged_s = {acceptor.peer: acceptor.pinged_s for acceptor in self.acceptors}
        links = [peer.link for peer in self.awake if peer.is_open]
        return all(
            link.ponged_s >= start_s and pinged_s.get(link.peer, link.ponged_s) >= link.ponged_s
            for link in links
            if link is not None
        )

    def disagree(self, peer: Peer, unchanged: Iterable[int] = ()) -> None:
        """Sync again with a peer whose view of the primaries has changed, except for these routes."""
        peer.unsync(unchanged)
        self.coordinator.synced()
