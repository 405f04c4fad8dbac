"""Nodes whose ports others reach under other numbers, as behind `docker -p` or NAT."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

import pytest
import trio
from attrs import define, field
from redis.cluster import RedisCluster

from tests.clusters import PatientCluster
from tests.integration.cluster import QUORUM, client
from tests.servers import HoldPorts
from trio_dynomite.testing.local import HOST, LocalCluster, LocalNode, wait_until

pytestmark = pytest.mark.integration

_CHUNK = 1 << 16


@define(eq=False)
class Forwarder:
    """Passes on what comes to one port, TCP and UDP, to another; as a container engine publishes a port."""

    port: int
    target: int
    connections: int = 0
    datagrams: int = 0
    _ways_back: dict[tuple[str, int], trio.socket.SocketType] = field(factory=dict)
    """By whoever sends datagrams: the socket that sends them on, and gets the answers."""

    async def run(self, *, task_status: trio.TaskStatus[None]) -> None:
        """Forward until cancelled."""
        with trio.socket.socket(type=trio.socket.SOCK_DGRAM) as front:
            await front.bind((HOST, self.port))
            async with trio.open_nursery() as nursery:
                await nursery.start(partial(trio.serve_tcp, self._connection, self.port, host=HOST))
                task_status.started()
                while True:
                    data, source = await front.recvfrom(_CHUNK)
                    await self._datagram(front, data, source, nursery)

    async def _connection(self, near: trio.SocketStream) -> None:
        self.connections += 1
        try:
            async with await trio.open_tcp_stream(HOST, self.target) as far, trio.open_nursery() as nursery:
                nursery.start_soon(_pump, near, far, nursery.cancel_scope)
                nursery.start_soon(_pump, far, near, nursery.cancel_scope)
        except OSError:
            pass  # nobody listens yet: the caller is hung up on

    async def _datagram(
        self, front: trio.socket.SocketType, data: bytes, source: tuple[str, int], nursery: trio.Nursery
    ) -> None:
        self.datagrams += 1
        if source not in self._ways_back:
            self._ways_back[source] = trio.socket.socket(type=trio.socket.SOCK_DGRAM)
            nursery.start_soon(self._answers, front, self._ways_back[source], source)
        await self._ways_back[source].sendto(data, (HOST, self.target))

    async def _answers(
        self, front: trio.socket.SocketType, back: trio.socket.SocketType, source: tuple[str, int]
    ) -> None:
        with back:
            while True:
                await front.sendto(await back.recv(_CHUNK), source)


async def _pump(source: trio.SocketStream, target: trio.SocketStream, scope: trio.CancelScope) -> None:
    try:
        while data := await source.receive_some(_CHUNK):
            await target.send_all(data)
    except trio.BrokenResourceError, trio.ClosedResourceError:
        pass
    scope.cancel()


@asynccontextmanager
async def forwarded(nodes: list[LocalNode], hold_ports: HoldPorts) -> AsyncIterator[dict[str, Forwarder]]:
    """A forwarder for the client port and one for the peer port of each: `node1.client`, `node1.peer`."""
    fronts = iter(hold_ports(2 * len(nodes)))
    forwarders = {}
    for node in nodes:
        forwarders[f"{node.name}.client"] = Forwarder(next(fronts), node.port)
        forwarders[f"{node.name}.peer"] = Forwarder(next(fronts), node.peer_port)
    async with trio.open_nursery() as nursery:
        for forwarder in forwarders.values():
            await nursery.start(forwarder.run)
        yield forwarders
        nursery.cancel_scope.cancel()


def announce(cluster: LocalCluster, forwarders: dict[str, Forwarder]) -> None:
    """Have every node listen where it did, and tell the others of its forwarders."""
    path = cluster.directory / "cluster.toml"
    text = path.read_text(encoding="utf-8")
    for node in cluster:
        own = f"client_port = {node.port}\n"
        assert own in text
        text = text.replace(
            own,
            f"{own}announce_client_port = {forwarders[f'{node.name}.client'].port}\n"
            f"announce_peer_port = {forwarders[f'{node.name}.peer'].port}\n",
        )
    path.write_text(text, encoding="utf-8")


def use(cluster: LocalCluster, ports: set[int]) -> None:
    """A cluster client, which is told one published port, finds the others and uses them all."""
    with client(cluster["node1"], QUORUM) as one, client(cluster["node3"], QUORUM) as three:
        assert one.set("greeting", "hello")
        assert three.get("greeting") == b"hello"
    with RedisCluster(host=HOST, port=min(ports)) as clever:
        assert {node.port for node in clever.get_nodes()} == ports
        for number in range(50):
            assert clever.set(f"key:{number}", number)
        assert [clever.get(f"key:{number}") for number in range(50)] == [b"%d" % n for n in range(50)]


def members_alive(node: LocalNode) -> bool:
    return node.info("stats")["gossip_alive"] == "3"


async def test_peers_and_clients_use_the_ports_that_are_announced(hold_ports: HoldPorts) -> None:
    cluster = PatientCluster()
    try:
        async with forwarded(list(cluster), hold_ports) as forwarders:
            announce(cluster, forwarders)
            await trio.to_thread.run_sync(cluster.start)
            ports = {forwarders[f"{node.name}.client"].port for node in cluster}
            await trio.to_thread.run_sync(use, cluster, ports)
            for node in cluster:
                told = partial(members_alive, node)
                await trio.to_thread.run_sync(wait_until, told, f"{node.name} knows by gossip that all live")
            for name, forwarder in forwarders.items():
                assert forwarder.connections, f"nobody used the announced port of {name}"
                assert forwarder.datagrams or name.endswith("client"), f"no gossip came to {name}"
    finally:
        cluster.end()
