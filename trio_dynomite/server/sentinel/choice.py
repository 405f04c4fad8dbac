"""Choose the node that clients of Sentinel use as their master, and announce when it changes.

Any node serves any key, so nodes need not agree. They usually do: each names the primary of the ring's first
position in its datacenter. With `cluster.primaries = "one rack"`, requests then need no forwarding.

Clients follow the announcement of any node. So a node that may be cut off, and can write nothing, keeps its
last choice. Once it knows that it is cut off, it names a node of the other side (`majority.py`).
"""

from collections.abc import Callable
from itertools import product
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.coordinator.routing.levels import quorum
from trio_dynomite.model import Level, Node
from trio_dynomite.server.answers.cluster.shards import as_replica, replicas_of

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.majority import Majority

CHANNEL = b"+switch-master"
_DOWN = b"+sdown"
_USUAL_NAME = "mymaster"
_NAMES_MAX = 100
_NAME_BYTES_MAX = 256


@define(eq=False)
class Sentinel:
    """The part of a node that acts as a Sentinel."""

    coordinator: Coordinator
    majority: Majority
    write_level: Callable[[], Level]
    """Returns the level of the node's clients."""
    configured_names: tuple[str, ...] = ()
    audiences: list[Callable[[bytes, bytes, bool], None]] = field(factory=list)
    """Each delivers a channel's message to its subscribers with TLS, or to those without."""
    master: Node | None = None
    """The node to use. If none serves, the last one that did."""
    _names: dict[bytes, None] = field(factory=dict)
    """The names that clients have asked for, the latest last."""

    @property
    def listed_names(self) -> list[bytes]:
        """The names that SENTINEL MASTERS lists."""
        names = self.configured_names or (_USUAL_NAME, self.coordinator.roster.settings.cluster)
        return [name.encode() for name in dict.fromkeys(names)]

    def note_name(self, name: bytes) -> None:
        """Announce changes under this name, too: clients ignore those of other names."""
        if len(name) <= _NAME_BYTES_MAX:
            self._names[name] = self._names.pop(name, None)
            if len(self._names) > _NAMES_MAX:
                del self._names[next(iter(self._names))]

    def serving(self) -> list[Node]:
        """Return the nodes of this datacenter that serve clients, the best master first."""
        coordinator, peers = self.coordinator, self.coordinator.roster.peers.values()
        nodes = {peer.name: peer.node for peer in peers if peer.is_up and peer.reported.fitness.may_serve}
        if coordinator.own.fitness.may_serve:
            nodes[coordinator.node.name] = coordinator.node
        best = [node.name for node in replicas_of(coordinator.table.of_position(0), coordinator.roster)]
        ordered = [nodes[name] for name in dict.fromkeys([*best, *sorted(nodes)]) if name in nodes]
        return [node for node in ordered if node.datacenter == coordinator.node.datacenter]

    def others(self) -> list[Node]:
        """Return the other serving nodes: each acts as a Sentinel."""
        return [node for node in self.serving() if node.name != self.coordinator.node.name]

    @property
    def quorum(self) -> int:
        """A majority of the nodes of this datacenter."""
        here = self.coordinator.node.datacenter
        return sum([node.datacenter == here for node in self.coordinator.table.ring.nodes.values()]) // 2 + 1

    @property
    def is_in_minority(self) -> bool:
        """Whether this node is in a minority that can write no key at its clients' level."""
        return self.majority.is_lost and self.write_level() is not Level.DC_ONE

    def _may_name(self, node: Node) -> bool:
        """Whether a new choice cannot be the mere result of being cut off.

        `Majority` comes too late, since peers are lost one by one. Silent ones have lost their leases by
        then. When connections break, only the takeover shows that a majority still answers."""
        table = self.coordinator.table
        own, first = [one for one in table.replica_sets if one.is_replica], table.of_position(0)
        if self.write_level() is Level.DC_ONE or not own:
            return not self.is_in_minority
        if node == self.coordinator.node and first.is_replica and not first.is_ready:
            return False
        if any(_leases(replica_set.copies) >= replica_set.others_needed for replica_set in own):
            return True
        # This node's own keys have no majority, but other keys may have one. Sleeping peers must show it.
        others = [replica_set.copies for replica_set in table.replica_sets if not replica_set.is_replica]
        for peer in [peer for copies in others for peer in copies if peer.is_asleep]:
            self.coordinator.roster.neighbours.call(peer)
        return any(_leases(copies) >= quorum(len(copies)) for copies in others)

    def _choice(self) -> Node | None:
        if self.is_in_minority and self.majority.is_cut_off:
            return self.majority.beyond(self.coordinator.table.of_position(0))[0]
        old = self.master
        new = next(iter(self.serving()), old)
        return new if old is None or new is None or new == old or self._may_name(new) else old

    def look(self) -> None:
        """Choose the master again, and announce a change to the subscribers on this node."""
        old, new = self.master, self._choice()
        if new is None or new == old:
            return
        self.master = new
        if old is None:
            return
        asked = dict.fromkeys([*self.listed_names, *self._names])
        has_failed = self.is_in_minority or old not in self.serving()
        for is_secure in (False, True):
            ends = [f"{node.host} {as_replica(node).reached(with_tls=is_secure)}" for node in (old, new)]
            for name, tell in product(asked, self.audiences):
                if has_failed:
                    tell(_DOWN, b"master %b %b" % (name, ends[0].encode()), is_secure)
                tell(CHANNEL, b"%b %b" % (name, " ".join(ends).encode()), is_secure)


def _leases(peers: list[Peer]) -> int:
    """Count the peers that have answered lately."""
    return sum([peer.is_open and peer.lease.is_valid for peer in peers])
