"""Nodes in the test's own process: when one service is cancelled, its work stops and the others continue."""

import gc
import socket
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, suppress
from math import inf
from pathlib import Path
from typing import Any

import hiredis
import pytest
import trio
import trustme

from tests.servers import KINDS, HoldPorts, started
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.config import Settings, load
from trio_dynomite.network.calling import Caller, Connect, Line
from trio_dynomite.node.process import NodeProcess
from trio_dynomite.node.storage_session import managed_server
from trio_dynomite.storage.snapshotter import Snapshotter
from trio_dynomite.testing.local import HOST, PATIENCE_S, held_ports
from trio_dynomite.testing.sections import quick_toml

Cluster = Callable[..., Settings]


@pytest.fixture(autouse=True)
def _collector() -> Iterator[None]:
    """Undo what a node does to the garbage collector."""
    thresholds = gc.get_threshold()
    yield
    gc.set_threshold(*thresholds)
    gc.unfreeze()


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    """Makes the settings of nodes, each in a rack of its own, from their names and more settings."""

    def make(names: str, more: str = "", down_after: str = "60s") -> Settings:
        text = f'[timeouts]\nheartbeat = "50ms"\ndown_after = "{down_after}"\n{more}\n'
        for name, client_port, peer_port in zip(names, ports[::2], ports[1::2], strict=False):
            text += f'[[nodes]]\nname = "{name}"\nrack = "{name}"\n'
            text += f"client_port = {client_port}\npeer_port = {peer_port}\n"
        (tmp_path / "cluster.toml").write_text(quick_toml(text, tmp_path / "data"))
        return load(tmp_path / "cluster.toml", env={})

    with held_ports(4) as ports:
        yield make


async def until(is_true: Callable[[], object]) -> None:
    while not is_true():
        await trio.sleep(0.005)


@asynccontextmanager
async def running(settings: Settings) -> AsyncIterator[list[NodeProcess]]:
    """Run all nodes, and yield them when they serve and are in sync."""
    nodes = [NodeProcess(settings, node.name) for node in settings.nodes]
    async with trio.open_nursery() as nursery:
        async with trio.open_nursery() as starting:
            for node in nodes:
                starting.start_soon(nursery.start, node.run, trio.Event())
        peers = [peer for node in nodes for peer in node.coordinator.roster.peers.values()]
        await until(
            lambda: all(peer.sync.synced and peer.is_serving and peer.lease.is_valid for peer in peers)
        )
        yield nodes
        nursery.cancel_scope.cancel()


async def cancel(node: NodeProcess, name: str) -> None:
    """Cancel one service, and check that it is the only one that ends."""
    others = node.services.names
    others.remove(name)
    await node.services.stop(name)
    assert node.services.names == others


async def connect(node: NodeProcess) -> trio.SocketStream:
    return await trio.open_tcp_stream(HOST, node.coordinator.node.client_port)


async def say(stream: trio.SocketStream, *words: str) -> Any:
    await stream.send_all(hiredis.pack_command(words))
    reader = hiredis.Reader()
    while (reply := reader.gets()) is False:
        data = await stream.receive_some()
        assert data, "the node closed the connection"
        reader.feed(data)
    return reply


async def ask(node: NodeProcess, *words: str) -> Any:
    async with await connect(node) as stream:
        return await say(stream, *words)


def own_key(node: NodeProcess) -> str:
    """Return a key whose primary is `node`."""
    return next(f"k{n}" for n in range(1000) if node.coordinator.table.of_key(b"k%d" % n).is_primary)


async def assert_replicates(primary: NodeProcess, replica: NodeProcess) -> None:
    key = own_key(primary)
    assert await ask(primary, "SET", key, "new") == b"OK"
    while await ask(replica, "GET", key) != b"new":
        await trio.sleep(0.005)


async def heartbeats(node: NodeProcess, peer: Peer, count: int = 3) -> None:
    """Wait until `peer` has answered some more of the node's heartbeats."""
    for _ in range(count):
        before_s = node.coordinator.turn.mono_s
        await until(lambda: peer.lease.leased_s > before_s)  # noqa: B023 - it is awaited here


async def test_client_listener_closes_its_port_and_keeps_its_clients(cluster: Cluster) -> None:
    async with running(cluster("ab")) as (a, b), await connect(a) as connected:
        assert await say(connected, "PING") == b"PONG"
        await cancel(a, "client listener")
        with pytest.raises(OSError, match="failed"):
            await connect(a)
        assert await say(connected, "PING") == b"PONG"
        assert await ask(b, "SET", own_key(a), "forwarded") == b"OK"
        assert await say(connected, "GET", own_key(a)) == b"forwarded"


async def test_peer_listener_closes_its_port_and_keeps_its_peers(cluster: Cluster) -> None:
    async with running(cluster("ab")) as (a, b):
        await cancel(a, "peer listener")
        with pytest.raises(OSError, match="failed"):
            await trio.open_tcp_stream(HOST, a.coordinator.node.peer_port)
        await assert_replicates(b, a)


async def test_gossip_ends_and_links_keep_the_peer_up(cluster: Cluster) -> None:
    async with running(cluster("ab")) as (a, b):
        await cancel(a, "gossip")
        with socket.socket(type=socket.SOCK_DGRAM) as successor:
            successor.bind((HOST, a.coordinator.node.peer_port))
        await heartbeats(b, b.coordinator.roster.peers["a"])
        await assert_replicates(a, b)


async def test_hinted_handoff_keeps_hints_instead_of_delivering_them(cluster: Cluster) -> None:
    async with running(cluster("ab")) as (a, b):
        roster = a.coordinator.roster
        peer = roster.peers["b"]
        await assert_replicates(a, b)
        peer.hints.add(own_key(a).encode())
        await until(lambda: not peer.hints and not peer.hints.is_delivering)
        delivered = a.coordinator.cluster.delivery.sent_bytes
        assert delivered

        await cancel(a, "hinted handoff")
        peer.hints.add(own_key(a).encode())
        await heartbeats(a, peer)
        assert (len(peer.hints), a.coordinator.cluster.delivery.sent_bytes) == (1, delivered)
        assert a.coordinator.cluster.due_s > 0, "the node rests, although it has a hint"
        await assert_replicates(b, a)


async def test_peer_connections_close_and_reads_continue(cluster: Cluster) -> None:
    async with running(cluster("ab")) as (a, b):
        await assert_replicates(a, b)
        key = own_key(a)
        await cancel(a, "peer connections")
        await heartbeats(b, b.coordinator.roster.peers["a"])
        assert a.coordinator.roster.peers["b"].link is None
        assert await ask(a, "GET", key) == b"new"


async def freeze(node: NodeProcess) -> None:
    """Let a node run no more turns, while its peers' connections stay open."""
    for name in ("peer connections", "read repair", "ticker", "hub"):
        await node.services.stop(name)


async def test_read_repair_ends_its_comparisons_and_reads_continue(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A comparison with a silent replica ends by itself after this time.
    monkeypatch.setattr("trio_dynomite.cluster.links.link.LATE_S", 60.0)
    settings = cluster("ab", 'request = "60s"\n[repair]\nread_chance = 1.0')
    async with running(settings) as (a, b):
        repair, key = a.coordinator.router.read_repair, own_key(a)
        assert repair is not None
        await freeze(b)
        assert await ask(a, "GET", key) is None
        assert (repair.under_way, a.coordinator.load.in_flight) == (1, 1)

        await cancel(a, "read repair")
        assert (repair.under_way, a.coordinator.load.in_flight) == (0, 0)
        assert await ask(a, "GET", key) is None
        assert repair.compared == 1


@pytest.mark.thorough
async def test_failure_detection_cancels_the_scope_of_a_silent_peer(cluster: Cluster) -> None:
    async with running(cluster("ab", down_after="600ms")) as (a, b):
        roster, supervisor = a.coordinator.roster, a.supervisors.of_peer["b"]
        peer, on_down, names = roster.peers["b"], a.coordinator.cluster.detector.on_down, a.services.names
        scopes: list[trio.CancelScope] = []

        def note_scope(peer: Peer) -> None:
            scopes.append(supervisor.scope)
            on_down(peer)

        a.coordinator.cluster.detector.on_down = note_scope
        await freeze(b)
        await until(lambda: scopes and peer.is_down)
        assert scopes[0].cancel_called
        await until(lambda: not supervisor.scope.cancel_called and peer.link is not None)  # it calls again
        assert a.services.names == names
        assert await ask(a, "PING") == b"PONG"


async def test_storage_connection_ends_the_session_and_the_server_continues(
    cluster: Cluster, tmp_path: Path
) -> None:
    settings = cluster("a", f'[storage]\nengine = "redis"\npath = "{tmp_path}"')
    server = managed_server(settings.of_node("a"), tmp_path / "a")
    assert server is not None
    async with trio.open_nursery() as process:
        await process.start(server.run)
        first = NodeProcess(settings, "a", server)
        async with trio.open_nursery() as session:
            await session.start(first.run, trio.Event())
            assert await ask(first, "SET", "key", "kept") == b"OK"
            await first.services.stop("storage connection")
        assert first.services.names == []

        second = NodeProcess(settings, "a", server)
        await process.start(second.run, trio.Event())
        assert await ask(second, "GET", "key") == b"kept"
        assert server.starts == 1
        process.cancel_scope.cancel()


@pytest.mark.thorough
async def test_a_restart_of_an_external_server_is_noticed(cluster: Cluster, tmp_path: Path) -> None:
    async def may_lack_writes(path: str) -> bool:
        storage = f'[storage]\nengine = "redis"\npath = "{tmp_path}"\n[redis]\naddress = "unix:{path}"'
        async with running(cluster("a", storage)) as (node,):
            assert await ask(node, "APPEND", "key", "x") == len(found) + 1
            return node.coordinator.store.start.may_lack_writes

    found: list[bool] = []
    for _ in range(2):
        with started(KINDS[0], tmp_path, "--appendonly", "yes", "--appendfsync", "always") as path:
            for _ in range(2):
                found.append(await may_lack_writes(path))
    assert found == [False, False, True, False]


async def test_a_stop_during_the_load_leaves_a_backup_as_it_is(cluster: Cluster, tmp_path: Path) -> None:
    settings = cluster("a", f'[storage]\nsnapshot_every = "1h"\npath = "{tmp_path}"')
    async with running(settings) as (node,):
        await node.snapshots.take()
    backup, stop = (tmp_path / "a" / "snapshot").read_bytes(), trio.Event()
    stop.set()

    await NodeProcess(settings, "a").run(stop, trio.TASK_STATUS_IGNORED)

    assert (tmp_path / "a" / "snapshot").read_bytes() == backup


async def test_last_snapshot_has_no_deadline(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = cluster("a", f'[storage]\nsnapshot_every = "1h"\npath = "{tmp_path}"')
    make, deadlines, stop = Snapshotter.make, [], trio.Event()

    async def noting(saver: Snapshotter, time_ms: int) -> dict[str, Any]:
        deadlines.append(trio.current_effective_deadline())
        return await make(saver, time_ms)

    async with trio.open_nursery() as nursery:
        await nursery.start(NodeProcess(settings, "a").run, stop)
        monkeypatch.setattr(Snapshotter, "make", noting)
        stop.set()

    assert set(deadlines) == {inf}


def delay_calls(nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch, round_trip_s: float) -> None:
    """Give all connections between nodes at least this round trip."""
    call = Caller.call

    async def copy(source: trio.SocketStream, target: trio.SocketStream) -> None:
        with target.socket, suppress(trio.BrokenResourceError, trio.ClosedResourceError):
            async for data in source:
                await trio.sleep(round_trip_s / 2)
                await target.send_all(data)

    async def call_far(caller: Caller, connect_near: Connect, *rest: Any) -> Line:
        async def connect_far(timeout_s: float) -> socket.socket:
            await trio.sleep(round_trip_s)
            far, (near, middle) = await connect_near(timeout_s), socket.socketpair()
            ends = [trio.SocketStream(trio.socket.from_stdlib_socket(one)) for one in (middle, far)]
            nursery.start_soon(copy, *ends)
            nursery.start_soon(copy, *reversed(ends))
            near.setblocking(False)
            return near

        return await call(caller, connect_far, *rest)

    monkeypatch.setattr(Caller, "call", call_far)


async def test_far_datacenters_meet_with_tls_and_default_timeouts(
    tmp_path: Path, hold_ports: HoldPorts, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch
) -> None:
    authority, certs, ports, nodes = trustme.CA(), tmp_path / "certs", hold_ports(4), []
    certs.mkdir()
    authority.cert_pem.write_to_path(certs / "ca.pem")
    delay_calls(nursery, monkeypatch, 0.3)
    for name, (peer_port, client_port) in {"a": ports[:2], "b": ports[2:]}.items():
        made, file = authority.issue_cert(name, HOST), tmp_path / f"{name}.toml"
        made.cert_chain_pems[0].write_to_path(certs / f"{name}.pem")
        made.private_key_pem.write_to_path(certs / f"{name}.key")
        text = (
            f'[cluster]\nseeds = ["{HOST}:{ports[0]}"]\n'
            '[tls]\n[peers]\nsecret = "a secret of these nodes"\ntls = "all"\n'
            f'[[nodes]]\nname = "{name}"\ndatacenter = "{name}"\nrack = "r"\n'
            f"peer_port = {peer_port}\nclient_port = {client_port}\n"
        )
        file.write_text(quick_toml(text, tmp_path / "data"))
        nodes.append(NodeProcess(load(file, env={}), name))
        nursery.start_soon(nodes[-1].run, trio.Event(), trio.TASK_STATUS_IGNORED)

    with trio.fail_after(PATIENCE_S):
        await until(lambda: any(peer.is_open for peer in nodes[1].coordinator.roster.peers.values()))
