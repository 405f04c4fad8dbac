"""A node that runs a long script sends no heartbeats. It says that it is busy, and its peers wait for it."""

from __future__ import annotations

from collections.abc import Callable, Collection
from math import inf

from attrs import define

from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.liveness.neighbours import Neighbours
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.protocol.frames import Condition


@define(eq=False)
class LongScripts:
    """When one node and its peers last ran a long script."""

    neighbours: Neighbours[Peer]
    acceptors: Collection[Acceptor]
    on_busy: Callable[[list[str]], None] = lambda names: None
    """Called during a long script with the peers that must hear of it by datagram."""
    busy_s: float = -inf
    """When this node last told its peers that it runs a long script."""
    sleeper_busy_s: float = -inf
    """When a sleeping peer last said that. A request may wait for it at the transaction coordinator."""

    def peers_busy_s(self) -> float:
        """Return when a peer last said that it runs a long script."""
        return max([self.sleeper_busy_s, *[peer.busy_s for peer in self.neighbours.awake]])

    def say_busy(self, now_s: float) -> None:
        """Tell all peers during a long script that this node is alive, also those that may have no link.

        A link takes the news only after its first ping, so datagrams serve a newer one, too."""
        self.busy_s, new = now_s, {one.peer for one in self.acceptors if not one.pinged_s}
        for acceptor in self.acceptors:
            acceptor.send_busy()
        self.on_busy(
            [
                name
                for name, peer in self.neighbours.peers.items()
                if peer.flags & Condition.NO_NEED or peer in new
            ]
        )
