"""Tell the parts of the coordinator that a connection to a peer has opened or ended."""

from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.cluster.links.broadcast import Common
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.coordinator.blocking.blocking import Blocking
from trio_dynomite.coordinator.failover import Failover
from trio_dynomite.coordinator.replication.wait import Acknowledgements

if TYPE_CHECKING:
    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.turn import Turn


@define(eq=False, repr=False)
class LinkEvents:
    """The parts of one node that depend on single connections."""

    turn: Turn
    failover: Failover
    common: Common
    uncommitted: WriteGate
    blocking: Blocking
    acknowledgements: Acknowledgements

    def peer_back(self, peer: Peer) -> None:
        """A link has opened: exchange what all nodes share, and call who was passed over."""
        self.common.peer_opened(peer)
        self.turn.soon(self.uncommitted.tick)
        self.failover.replica_sets_changed(peer)
        self.blocking.peer_back(peer)

    def peer_gone(self, peer: Peer) -> None:
        """A link has ended."""
        self.blocking.peer_gone(peer)
        self.acknowledgements.peer_gone(peer)

    def caller_gone(self, acceptor: Acceptor) -> None:
        """A peer's connection to this node has ended."""
        self.blocking.connection_gone(acceptor)
