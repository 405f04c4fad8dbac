"""Pools and nodes. A pool has the connections of one consistency level, one to each node."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.client.errors import ConnectionError
from trio_dynomite.client.link import Link, State
from trio_dynomite.client.topology import NOWHERE, Address, Location
from trio_dynomite.model import Level

if TYPE_CHECKING:
    from trio_dynomite.client.calls import Call
    from trio_dynomite.client.core import Core


@define(eq=False)
class Node:
    """A server, and how well it can be reached."""

    address: Address
    location: Location = NOWHERE
    silent: Link | None = None
    """The connection on which replies are overdue: the node hangs, or is unreachable."""
    rtt_s: float = inf
    """The shortest recent round trip."""
    problem: str = "not tried yet"
    """Why the last attempt to reach the node failed."""

    def __str__(self) -> str:
        host, port = self.address
        return f"{host}:{port}" if port else host


class Parking:
    """Replaces a connection in the routing tables while none is up. Calls that are sent here wait for one."""

    def __init__(self, core: Core) -> None:
        self.core = core

    def send(self, call: Call) -> None:
        """Park a call until a connection is up, or until its deadline."""
        if self.core.is_ended:
            call.fail(ConnectionError("the client was closed"))
            return
        self.core.parked.append(call)
        self.core.driver.wake()


@define(eq=False)
class Pool:
    """The connections of one consistency level; an empty level means the servers' default."""

    core: Core
    level: str
    links: dict[Address, Link] = field(factory=dict)
    idle: dict[Address, list[tuple[float, Link]]] = field(factory=dict)
    """Unused private connections, and since when."""
    private: set[Link] = field(factory=set)
    detours: dict[Address, Link] = field(factory=dict)
    """Connections for writes whose primary is down. A node parks such a write until the next primary is
    known, and later requests on the same connection wait, too."""
    reads: list[Link | Parking] = field(factory=list)
    """The connection for reads, by place."""
    writes: list[Link | Parking] = field(factory=list)
    """The connection for writes, by place."""

    def link(self, address: Address) -> Link:
        """The shared connection to a node, created at the first use."""
        found = self.links.get(address)
        if found is None:
            found = self.links[address] = Link(self, self.core.node(address))
        return found

    def arrange(self) -> None:
        """Rebuild the routing tables: a connection or the topology has changed."""
        core = self.core
        topology, reads, writes = core.topology, [], []
        if topology is None:
            self.open(core.seeds)
            self.reads = self.writes = [core.parking]
            return
        if self.reads_replicas and core.is_redis_cluster:
            self.open(topology.nodes)  # replicas are compared by their latency
        for count, nodes in topology.ranges:
            writes += [self._primary(nodes)] * count
            reads += [self._choose(self.for_reads(nodes))] * count
        self.reads, self.writes = reads, writes

    @property
    def reads_replicas(self) -> bool:
        """Whether replicas may answer reads. Those of a Redis Cluster may lag behind their primary."""
        return self.level == Level.DC_ONE.name or not self.core.is_redis_cluster

    def for_reads(self, nodes: Sequence[Address]) -> Sequence[Address]:
        """Nodes that have a key, in the order in which reads prefer them."""
        if not self.core.is_redis_cluster:
            return self.core.nearest_first(nodes)
        return self.core.replicas_first(nodes) if self.reads_replicas else nodes

    def open(self, addresses: Iterable[Address]) -> None:
        """Connect to these nodes, unless that was attempted before."""
        for address in addresses:
            link = self.link(address)
            if link.state is State.NEW:
                self.core.connections.open(link)

    def _primary(self, nodes: Sequence[Address]) -> Link | Parking:
        """The connection for writes to these nodes. The first may be the primary of another datacenter."""
        nodes = sorted(nodes, key=self.core.discovery.remoteness)
        chosen = self._choose(nodes)
        if isinstance(chosen, Parking) or self._awaits_nearer(chosen):
            return self.core.parking
        if chosen.node.address == nodes[0]:
            return chosen
        detour = self.detours.get(chosen.node.address)
        if detour is None or detour.state in (State.NEW, State.DOWN):
            detour = self.detours[chosen.node.address] = Link(self, chosen.node, is_private=True)
            self.private.add(detour)
            self.core.connections.open(detour)
        return detour

    def _awaits_nearer(self, link: Link) -> bool:
        """Whether a link may lead to another datacenter, while a nearer node may yet connect."""
        remoteness, topology = self.core.discovery.remoteness, self.core.topology
        if topology is None or not (far := remoteness(link.node.address)):
            return False
        nearer = [self.link(address) for address in topology.nodes if remoteness(address) < far]
        unconnected = [one for one in nearer if one.state in (State.OPENING, State.DOWN)]
        return any([not one.has_failed and one.node.silent is None for one in unconnected])

    def _choose(self, nodes: Iterable[Address]) -> Link | Parking:
        """The connection to the first usable node, or else to any node that forwards commands."""
        for address in nodes:
            link = self.link(address)
            if link.state is State.UP and link.node.silent is None:
                return link
            if link.state is State.NEW:
                self.core.connections.open(link)
        topology = self.core.topology
        others = self.links.values() if topology is not None and topology.forwards else []
        up = [link for link in [*map(self.link, nodes), *others] if link.is_up and not link.is_draining]
        return min(up, key=self._rank, default=self.core.parking)

    def _rank(self, link: Link) -> tuple[bool, int]:
        """Another datacenter comes late, since writes there are concurrent with those here."""
        return link.node.silent is not None, self.core.discovery.remoteness(link.node.address)

    def other(self, call: Call) -> Link | None:
        """The connection for the next attempt: one that is up and was not tried."""
        core = self.core
        if core.topology is None:
            return None
        nodes: Sequence[Address] = core.nodes_at(call.place)
        if call.command.is_read:
            nodes = self.for_reads(nodes)
        links = [self.links[address] for address in nodes if address in self.links]
        if core.topology.forwards:
            links += [link for link in self.links.values() if link not in links]
        usable = [link for link in links if link.is_up and not (link.is_draining or link.node in call.tried)]
        found = min(usable, key=self._rank, default=None)
        return found if found is None or call.command.is_read or not self._awaits_nearer(found) else None
