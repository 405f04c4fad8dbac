"""A pool has the connections of one consistency level, one to each node."""

from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any

from attrs import define, field

from trio_dynomite.client.calls import first_error, question
from trio_dynomite.client.directory import Directory
from trio_dynomite.client.errors import ConnectionError
from trio_dynomite.client.link import Call, Link, Owner, State
from trio_dynomite.client.topology import Address
from trio_dynomite.client.wire import pack
from trio_dynomite.model import Level


class Parking:
    """Replaces a connection in the routing tables while none is up. Calls that are sent here wait for one."""

    def __init__(self, owner: Owner) -> None:
        self.owner = owner
        self.calls: list[Call] = []

    def send(self, call: Call) -> None:
        """Park a call until a connection is up, or until its deadline."""
        if self.owner.is_ended:
            call.fail(ConnectionError("the client was closed"))
            return
        self.calls.append(call)
        self.owner.driver.wake()


@define(eq=False)
class Pool:
    """The connections of one consistency level; an empty level means the servers' default."""

    owner: Owner
    directory: Directory
    parking: Parking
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
            found = self.links[address] = Link(self.owner, self.level, self.directory.node(address))
        return found

    # Private connections

    def reserve(self, address: Address) -> Link:
        """Reserve a connection for one caller until `release`."""
        idle = self.idle.get(address)
        while idle:
            link = idle.pop()[1]
            if link.state is State.UP:
                return link
        link = Link(self.owner, self.level, self.directory.node(address), is_private=True)
        self.private.add(link)
        link.open()
        return link

    def release(self, link: Link) -> None:
        """Release a private connection. It is closed if requests are still in flight."""
        now = self.owner.now
        if link.state is not State.UP or link.waiting:
            self.drop(link)
        elif link.is_watching:
            link.is_watching = False
            times = now, now + self.owner.options.timeout
            link.send(question(link, [pack("UNWATCH")], times, partial(self._unwatched, link)))
        else:
            link.is_asked = False
            self.idle.setdefault(link.node.address, []).append((now, link))

    def _unwatched(self, link: Link, replies: Any) -> None:
        if isinstance(replies, list) and first_error(replies) is None:
            self.release(link)
        else:
            self.drop(link)

    def drop(self, link: Link) -> None:
        """Close a private connection."""
        link.state, link.is_up = State.DOWN, False
        self.owner.driver.close(link)
        self.private.discard(link)

    # Routing tables

    def arrange(self) -> None:
        """Rebuild the routing tables: a connection or the topology has changed."""
        directory = self.directory
        topology, reads, writes = directory.topology, [], []
        if topology is None:
            self.open(directory.seeds)
            self.reads = self.writes = [self.parking]
            return
        if self.reads_replicas and directory.is_redis_cluster:
            self.open(topology.nodes)  # replicas are compared by their latency
        for count, nodes in topology.ranges:
            writes += [self._primary(nodes)] * count
            reads += [self._choose(self.for_reads(nodes))] * count
        self.reads, self.writes = reads, writes

    @property
    def reads_replicas(self) -> bool:
        """Whether replicas may answer reads. Those of a Redis Cluster may lag behind their primary."""
        return self.level == Level.DC_ONE.name or not self.directory.is_redis_cluster

    def for_reads(self, nodes: Sequence[Address]) -> Sequence[Address]:
        """Nodes that have a key, in the order in which reads prefer them."""
        if not self.directory.is_redis_cluster:
            return self.directory.nearest_first(nodes)
        return self.directory.replicas_first(nodes) if self.reads_replicas else nodes

    def open(self, addresses: Iterable[Address]) -> None:
        """Connect to these nodes, unless that was attempted before."""
        for address in addresses:
            link = self.link(address)
            if link.state is State.NEW:
                link.open()

    def _primary(self, nodes: Sequence[Address]) -> Link | Parking:
        """The connection for writes to these nodes. The first may be the primary of another datacenter."""
        nodes = sorted(nodes, key=self.directory.remoteness)
        chosen = self._choose(nodes)
        if isinstance(chosen, Parking) or self._awaits_nearer(chosen):
            return self.parking
        if chosen.node.address in nodes[:1]:  # slots have no nodes while all of theirs are down
            return chosen
        detour = self.detours.get(chosen.node.address)
        if detour is None or detour.state in (State.NEW, State.DOWN):
            detour = self.detours[chosen.node.address] = Link(
                self.owner, self.level, chosen.node, is_private=True
            )
            self.private.add(detour)
            detour.open()
        return detour

    def _awaits_nearer(self, link: Link) -> bool:
        """Whether a link may lead to another datacenter, while a nearer node may yet connect."""
        remoteness, topology = self.directory.remoteness, self.directory.topology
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
                link.open()
        topology = self.directory.topology
        others = self.links.values() if topology is not None and topology.forwards else []
        up = [link for link in [*map(self.link, nodes), *others] if link.is_up and not link.is_draining]
        return min(up, key=self._rank, default=self.parking)

    def _rank(self, link: Link) -> tuple[bool, int]:
        """Another datacenter comes late, since writes there are concurrent with those here."""
        return link.node.silent is not None, self.directory.remoteness(link.node.address)

    def other(self, call: Call) -> Link | None:
        """The connection for the next attempt: one that is up and was not tried."""
        directory = self.directory
        if directory.topology is None:
            return None
        nodes: Sequence[Address] = directory.topology.nodes_at(call.place)
        if call.command.is_read:
            nodes = self.for_reads(nodes)
        links = [self.links[address] for address in nodes if address in self.links]
        if directory.topology.forwards:
            links += [link for link in self.links.values() if link not in links]
        usable = [link for link in links if link.is_up and not (link.is_draining or link.node in call.tried)]
        found = min(usable, key=self._rank, default=None)
        return found if found is None or call.command.is_read or not self._awaits_nearer(found) else None
