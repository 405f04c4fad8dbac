"""The roster: a node, its peers, and its connections to them.

All parts of `cluster/` and `coordinator/` may use it, and it imports none of those that do.
"""

from collections.abc import Callable, Iterable

from attrs import define, field

from trio_dynomite.cluster.hints.queue import HintBudget, HintQueue
from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.broadcast import Broadcasts
from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.liveness.busy import BusyNodes
from trio_dynomite.cluster.liveness.grants import Grants
from trio_dynomite.cluster.liveness.neighbours import Neighbours
from trio_dynomite.cluster.liveness.own_state import OwnState
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.settings import RosterSettings
from trio_dynomite.cluster.liveness.type_support import TypeSupport
from trio_dynomite.cluster.replica_state import Fitness
from trio_dynomite.cluster.replication.copying import Asker, Copying
from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.cluster.replication.revoked import Revoked
from trio_dynomite.cluster.upcalls import Upcalls
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol.frames import Condition
from trio_dynomite.protocol.messages import Report
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.store import Store
from trio_dynomite.turn import Turn


@define(eq=False, repr=False)
class Roster:
    """One node and its peers."""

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
    coordinator: Upcalls = field(init=False)
    on_called: Callable[[Peer], None] = lambda peer: None
    """Called when this node should connect to a peer now: it has called, or is needed after its sleep."""
    lacks_majority: Callable[[], bool] = field(init=False)
    """Whether this node reaches a majority for none of its keys; a proxy, for no key."""
    has_served: bool = False
    """This node has been NORMAL since its start."""
    acceptors: dict[Acceptor, None] = field(factory=dict)
    """Connections that peers opened to this node."""
    unflushed_links: list[Link] = field(factory=list)
    """Links that have collected frames in this turn."""
    unflushed_acceptors: list[Acceptor] = field(factory=list)
    revoked: Revoked = field(factory=Revoked)
    proxies: dict[str, Peer] = field(init=False)
    """Those that are connected, or may return (`connections/proxies.py`)."""
    store: Store = field(init=False)
    busy: BusyNodes = field(init=False)
    grants: Grants = field(init=False)
    copying: Copying = field(init=False)
    types: TypeSupport = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.store, self.proxies = self.keyspace.store, self.broadcasts.proxies
        self.busy = BusyNodes(self.neighbours, self.acceptors, self.settings)
        self.grants = Grants(self.turn, self.broadcasts)
        self.copying = Copying(self.store, self.turn)
        self.neighbours.on_woken = self._woken
        self.types = types = TypeSupport(self.own, self.store, self.peers.values())
        self.keyspace.may_splice = lambda: types.may_splice

    @property
    def awake(self) -> Iterable[Peer]:
        """The peers that do not sleep. Periodic work is only for these."""
        return self.neighbours.awake

    def knows(self, peer: Peer) -> bool:
        """Whether a peer is still a member, or a proxy that may return."""
        return self.peers.get(peer.name, self.proxies.get(peer.name)) is peer

    def is_far(self, peer: Peer) -> bool:
        """Whether a peer is in another datacenter."""
        return peer.node.datacenter != self.node.datacenter

    def asker(self, peer: Peer, arrived: Callable[[], int]) -> Asker | None:
        """Return what lets questions to a peer take turns. None if it is far: others would wait long."""
        return None if self.is_far(peer) else Asker(self.copying, arrived)

    def groups_of(self, node: Node) -> list[tuple[str, ...]]:
        """The replicas of each range of a node, in its datacenter."""
        groups = {part.placement.in_datacenter(node.datacenter) for part in self.own.ring.ranges}
        return [names for names in groups if node.name in names]

    def are_in_order(self, node_id: int) -> bool:
        """As in `Conflicts`. A peer that has not connected in this run is taken to write like this node."""
        return self.own.has_only_quorums and any(
            [
                peer.reported.flags & Condition.ONLY_QUORUMS or not peer.reported.flags
                for peer in self.peers.values()
                if peer.node.id == node_id and not self.is_far(peer)
            ]
        )

    def hint_queues(self) -> dict[str, HintQueue]:
        """The queue of hints of each peer."""
        return {name: peer.hints for name, peer in self.peers.items()}

    @property
    def is_building(self) -> bool:
        """Whether a peer has sent a large collection that is not at its key yet (`links/long_frames.py`)."""
        return any([acceptor.frames.undecoded for acceptor in self.acceptors])

    def is_called_by(self, peer: Peer) -> bool:
        """Whether a peer has a connection to this node."""
        return any([acceptor.peer is peer for acceptor in self.acceptors])

    def running(self) -> dict[str, Fitness]:
        """Return the fitness of this node and of the peers that are up, by name."""
        peers = {name: peer.reported.fitness for name, peer in self.peers.items() if peer.is_up}
        return peers | {self.node.name: self.own.fitness}

    def choose_neighbours(self, sharing: Iterable[Peer]) -> None:
        """Make the peers that share slots with this node its neighbours.

        All are while this node may lack data, which any of them may have; or while it has a trouble that
        they must know of to choose primaries, since gossip does not carry it."""
        own, fitness = self.own, self.own.fitness
        is_stable = not fitness.lacks_data and own.state in (NodeState.NORMAL, NodeState.STANDBY)
        needs_all = (not (is_stable and fitness.is_in_sync) or own.handicap) and not self.settings.is_proxy
        self.neighbours.choose(self.peers.values() if needs_all else sharing)

    def _woken(self, peer: Peer) -> None:
        peer.presence.count_from(self.turn.mono_s)
        self.on_called(peer)

    def note_state(self, peer: Peer, state: NodeState, report: Report | None = None) -> None:
        """Note a peer's state."""
        if peer.reported.take_state(state, report):
            peer.presence.state_changed(self.turn.now_ms)
            self.log("peer.state", peer=peer.name, state=state.name)

    def disagree(self, peer: Peer, unchanged: Iterable[int] = ()) -> None:
        """Sync again with a peer whose view of the primaries has changed, except for these replica sets."""
        peer.sync.unsync(unchanged)
        self.coordinator.failover.synced()

    def set_handicap(self, handicap: int, *, is_copying: bool) -> None:
        """Report how far this node cannot write, and whether it copies, so that another one is primary."""
        own = self.own
        if (handicap, is_copying) != (own.handicap, own.is_copying):
            own.handicap, own.is_copying = handicap, is_copying
            self.coordinator.failover.replica_sets_changed()
            self.report_state()

    def report_state(self) -> None:
        """Report this node's state and view to the connected peers.

        Pending effects are sent first: replicas reject them once they know that this node is not primary."""
        self.coordinator.sender.send_all()
        for peer in (*self.awake, *self.proxies.values()):
            if peer.link is not None and peer.is_open:
                peer.link.ping()

    def report_ring(self) -> None:
        """Drop all agreements after this node's ring has changed, and report the new one to all peers."""
        for peer in (*self.peers.values(), *self.proxies.values()):
            peer.rings_changed(peer.reported.ring_digest, self.own.ring.digest, self.turn.mono_s)
        for acceptor in self.acceptors:
            acceptor.send_report()

    def flush(self) -> None:
        """Send what the connections have collected in this turn. Called after the commit."""
        if self.unflushed_acceptors:  # first, since one may write into a link (`connections/tunnels.py`)
            acceptors, self.unflushed_acceptors[:] = self.unflushed_acceptors[:], ()
            for acceptor in acceptors:
                acceptor.flush()
        if self.unflushed_links:
            links, self.unflushed_links[:] = self.unflushed_links[:], ()
            for link in links:
                link.flush()
                link.outbox.end_turn()
