"""The cluster as Redis Cluster clients see it: the primary and the replicas of each slot.

Redis Cluster has one primary for each slot. Here each datacenter has its own. So a node names the acting
primary of its own datacenter first (after a failover, clients can ask any node), then the other replicas
there, then those of the other datacenters.

Cluster clients query every primary for its keys and combine the replies, while plain clients expect the whole
cluster from any node. So each node has two **endpoints**. As a primary it has its `shard_port`, where
commands on all keys cover only its own slots. As a replica it has its `client_port`. Nodes of a released
version have only the latter.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from attrs import define, field, frozen

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.data.stamp import milliseconds
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol.frames import Ability

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.coordinator.routing.table import RoutingTable

Beyond = Callable[["ReplicaSet"], list[Node]] | None
"""`Majority.beyond`, for a client that must leave this node."""
_SILENT_S = 60.0
"""How long Valkey counts a silent replica (`repl-timeout`)."""


@define
class Shard:
    """The slots of one primary."""

    primary: Node
    slots: list[tuple[int, int]] = field(factory=list)
    """First and last of each run, both included, in order."""
    replicas: dict[str, Node] = field(factory=dict)
    """The replicas of any of these slots by name, including dead ones."""

    def add(self, first: int, last: int, replicas: Iterable[Node]) -> None:
        """Also the slots `first` to `last`, which come after those it has."""
        if self.slots and self.slots[-1][1] == first - 1:
            first = self.slots.pop()[0]
        self.slots.append((first, last))
        self.replicas.update({node.name: node for node in replicas if node is not self.primary})


@frozen
class Endpoint:
    """The endpoint of a node in one of its roles."""

    node: Node
    port: int
    tls_port: int
    """0: it has none."""
    id: str
    """40 hexadecimal digits."""

    def reached(self, *, with_tls: bool) -> int:
        """Return the port for a client, which uses TLS if its connection does."""
        return self.tls_port if with_tls and self.tls_port else self.port


def as_primary(node: Node, roster: Roster) -> Endpoint:
    """Return the endpoint of `node` as a primary."""
    if has_two(node, roster):
        return Endpoint(node, node.shard_port, node.shard_tls_port, node.primary_id)
    return as_replica(node)


def as_replica(node: Node) -> Endpoint:
    """Return the endpoint of `node` as a replica, which covers the whole cluster for plain clients."""
    return Endpoint(node, node.client_port, node.client_tls_port, node.cluster_id)


def replication_offset(roster: Roster) -> int:
    """Return this node's replication offset, for clients that compare replicas: the time of its newest write
    in milliseconds.

    0 tells them that this node has no data yet.
    """
    return milliseconds(roster.keyspace.clock.last) if roster.own.fitness.may_serve else 0


def counted_replicas(table: RoutingTable, now_s: float) -> list[Node]:
    """Return as many other nodes as WAIT can count: the serving replicas of the keys that have the fewest.

    If none serves, this node may be the one that is cut off. Then one of them still counts, so that a client
    waits for it in vain, instead of taking a lock that the majority grants, too. Two racks have no majority,
    and must go on without each other: there, a replica counts only as long as it would in Valkey."""

    def others(replica_set: ReplicaSet) -> list[Node]:
        peers = [
            peer for peer in replica_set.copies if replica_set.is_replica or peer is not replica_set.primary
        ]
        serving = [peer for peer in peers if peer.is_up and peer.reported.fitness.may_serve]
        silent = [
            peer
            for peer in peers
            if not peer.presence.was_refused and now_s < peer.presence.since_s + _SILENT_S
        ]
        return [peer.node for peer in serving or (peers if len(peers) > 1 else silent)[:1]]

    own_first = sorted(table.replica_sets, key=lambda replica_set: not replica_set.is_replica)
    return min(map(others, own_first), key=len, default=[])


def has_two(node: Node, roster: Roster) -> bool:
    """Whether `node` has a separate port as a primary."""
    peer = peer_of(node, roster)
    flags = roster.own.flags if peer is None else peer.reported.flags
    return bool(node.shard_port and flags & Ability.SHARDS)


def endpoints(nodes: list[Node], roster: Roster) -> list[Endpoint]:
    """Return the endpoints of the nodes that serve some slots, the primary first. It is also the last
    replica.

    Clients such as redis-py keep the first role that they see at an address, and would skip a primary with
    one port in FLUSHALL and SCAN. That does no harm only beside another one, which covers all keys."""
    primary, *replicas = nodes
    if has_two(primary, roster):
        replicas = [*[node for node in replicas if not _may_have_both_roles(node, roster)], primary]
    return [as_primary(primary, roster), *map(as_replica, replicas)]


def _may_have_both_roles(node: Node, roster: Roster) -> bool:
    return node.datacenter == roster.node.datacenter and not (has_two(node, roster) or is_down(node, roster))


def primaries_of_replicas(found: list[Shard], roster: Roster) -> dict[str, Endpoint]:
    """Return the one primary for each node that CLUSTER NODES shows it as a replica of.

    A node is a replica of several. The least used one is chosen, so that each primary has a replica, on
    another machine if possible.
    """
    named = {shard.primary.name: 0 for shard in found}
    announced: dict[str, Endpoint] = {}
    for name, node in roster.own.ring.nodes.items():
        own = next((at + 1 for at, shard in enumerate(found) if shard.primary is node), 0)
        others = [shard for shard in found[own:] + found[:own] if name in shard.replicas]
        able = others or found[max(0, own - 1) :]
        if able and has_two(node, roster):
            shard = min(able, key=lambda shard: named[shard.primary.name])
            named[shard.primary.name] += 1
            announced[name] = as_primary(shard.primary, roster)
    return announced


def replicas_of(replica_set: ReplicaSet, roster: Roster) -> list[Node]:
    """Return all nodes of a replica set in the order that clients should use; the acting primary first."""
    order = [roster.node if peer is None else peer.node for peer in replica_set.order]
    primary = primary_of(replica_set, roster)
    here = [node for node in order if node is not primary]
    away = [peer.node for peers in replica_set.remote.values() for peer in peers]
    return [*([] if primary is None else [primary]), *here, *away]


def primary_of(replica_set: ReplicaSet, roster: Roster) -> Node | None:
    """Return the acting primary of a replica set; None if there is none."""
    if replica_set.is_primary:
        return roster.node
    return None if replica_set.primary is None else replica_set.primary.node


def alive(nodes: Iterable[Node], roster: Roster) -> list[Node]:
    """Those of `nodes` that are not down."""
    return [node for node in nodes if not is_down(node, roster)]


def is_down(node: Node, roster: Roster) -> bool:
    """Whether this node considers the other one down."""
    peer = peer_of(node, roster)
    return peer is not None and peer.is_down


def peer_of(node: Node, roster: Roster) -> Peer | None:
    """Return the peer for `node`; None for this node itself."""
    return roster.peers.get(node.name)


def flag_of(node: Node, roster: Roster) -> str:
    """Return the health flag of CLUSTER NODES: "fail", "fail?" (disconnected) or ""."""
    peer = peer_of(node, roster)
    if peer is None or peer.is_up:
        return ""
    return "fail" if peer.is_down else "fail?"


def health_of(node: Node, roster: Roster) -> str:
    """Return the health in CLUSTER SHARDS: online, loading or fail."""
    peer = peer_of(node, roster)
    if peer is not None and peer.is_down:
        return "fail"
    state = roster.own.state if peer is None else peer.reported.state
    return "online" if state is NodeState.NORMAL else "loading"


def _to_use(replica_set: ReplicaSet, roster: Roster, beyond: Beyond) -> list[Node]:
    return alive(replicas_of(replica_set, roster), roster) if beyond is None else beyond(replica_set)


def slot_map(table: RoutingTable, roster: Roster, beyond: Beyond = None) -> list[tuple[int, int, list[Node]]]:
    """Return (first slot, last slot, live replicas with the primary first), in order of the slots.

    Neighbouring ranges with the same replicas are combined. Slots without live replicas are omitted.
    """
    known = {id(one): _to_use(one, roster, beyond) for one in table.replica_sets}
    found: list[tuple[int, int, list[Node]]] = []
    for part in table.ring.ranges:
        nodes = known[id(table.of_position(part.first))]
        if not nodes:
            continue
        first = part.first
        if found and found[-1][1] == first - 1 and found[-1][2] == nodes:
            first = found.pop()[0]
        found.append((first, part.last, nodes))
    return found


def shards(table: RoutingTable, roster: Roster, beyond: Beyond = None) -> list[Shard]:
    """Return a shard for each node that clients should use as a primary, in order of their first slots."""
    made: dict[str, Shard] = {}
    members = {
        id(one): replicas_of(one, roster) if beyond is None else beyond(one) for one in table.replica_sets
    }
    for part in table.ring.ranges:
        nodes = members[id(table.of_position(part.first))]
        living = alive(nodes, roster) if beyond is None else nodes
        if living:
            shard = made.setdefault(living[0].name, Shard(living[0]))
            shard.add(part.first, part.last, nodes)
    return list(made.values())


def slots_served(table: RoutingTable) -> int:
    """Return how many slots have a live replica in this node's datacenter."""
    return sum([part.size for part in table.ring.ranges if _is_served(part.first, table)])


def _is_served(position: int, table: RoutingTable) -> bool:
    replica_set = table.of_position(position)
    return any(peer is None or not peer.is_down for peer in replica_set.order)
