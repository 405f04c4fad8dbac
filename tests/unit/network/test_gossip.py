"""Gossip over real sockets of this machine: names, both families of addresses, garbage."""

import random
import socket
import time
from collections.abc import Callable
from functools import partial

import pytest
import trio
from attrs import evolve

from tests.servers import HoldPorts
from tests.unit.membership.gossip_subject import member
from trio_dynomite.coordinator.ticker import Ticker
from trio_dynomite.errors import DynomiteError
from trio_dynomite.membership.endpoint import Endpoint
from trio_dynomite.membership.events import Event, EventKind
from trio_dynomite.membership.gossip import Gossip, make_gossip
from trio_dynomite.membership.member import Member
from trio_dynomite.membership.settings import GossipSettings
from trio_dynomite.network.gossip import GossipTask
from trio_dynomite.network.hub.alarm import Alarm
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.testing.local import PATIENCE_S


@pytest.fixture
def ports(hold_ports: HoldPorts) -> list[int]:
    """For two nodes. No other test uses the number of a held port, for UDP either."""
    return hold_ports(2)


class Node:
    """Gossip with a hub of its own, which ticks when it is due."""

    def __init__(
        self, machine: Gossip, listen: str, port: int, on_events: Callable[[list[Event]], None]
    ) -> None:
        self.hub = Hub(lambda: None, self._end)
        endpoint = Endpoint(machine, time.monotonic, on_events)
        self.task = GossipTask(endpoint, self.hub, listen, port, lambda step: step())
        self.alarm = Alarm(self.hub)
        due_s = partial(getattr, endpoint, "due_s")
        self.ticker = Ticker(
            endpoint.tick, due_s, endpoint.tick, due_s, self.alarm.set, on_late=lambda late_s: None
        )
        self.hub.on_wait = self.ticker.look

    def _end(self) -> None:
        if time.monotonic() >= self.ticker.may_s:
            self.ticker.go_on(time.monotonic())

    async def start(self, nursery: trio.Nursery) -> None:
        await nursery.start(self.task.run)
        nursery.start_soon(self.hub.run)
        self.ticker.begin()
        nursery.start_soon(self.alarm.run)


class Couple:
    """Two nodes that know where the other is."""

    def __init__(self, ports: list[int], host: str = "127.0.0.1", listen: str = "") -> None:
        self.events: list[Event] = []
        self.heard = trio.Event()
        members = [
            evolve(member(name, 0), host=host, peer_port=port) for name, port in zip("ab", ports, strict=True)
        ]
        self.nodes = [self._node(members[at], members[1 - at], listen or host) for at in range(2)]
        self.tasks = [node.task for node in self.nodes]

    def _node(self, me: Member, other: Member, listen: str) -> Node:
        machine = make_gossip(
            evolve(me, incarnation=5),
            [other],
            GossipSettings(),
            ("c", "f"),
            random.Random(1),
            time.monotonic(),
        )
        return Node(machine, listen, me.peer_port, self._hear)

    def _hear(self, events: list[Event]) -> None:
        self.events += events
        self.heard.set()

    def know_each_other(self) -> bool:
        tables = [task.endpoint.gossip.table for task in self.tasks]
        return all(known.member.incarnation == 5 for table in tables for known in table.records.values())

    async def until(self, name: str) -> None:
        with trio.fail_after(PATIENCE_S):
            while not getattr(self, name)():
                await trio.sleep(0.01)


def has_ipv6() -> bool:
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as sock:
            sock.bind(("::1", 0))
    except OSError:
        return False
    return True


@pytest.mark.parametrize(
    ("host", "listen"),
    [
        ("127.0.0.1", ""),
        ("localhost", "127.0.0.1"),
        ("127.0.0.1", "0.0.0.0"),
        pytest.param("::1", "", marks=pytest.mark.skipif(not has_ipv6(), reason="no IPv6 here")),
        pytest.param("127.0.0.1", "::", marks=pytest.mark.skipif(not has_ipv6(), reason="no IPv6 here")),
    ],
)
async def test_two_nodes_learn_of_each_other(ports: list[int], host: str, listen: str) -> None:
    couple = Couple(ports, host, listen)
    async with trio.open_nursery() as nursery:
        for node in couple.nodes:
            await node.start(nursery)
        await couple.until("know_each_other")
        nursery.cancel_scope.cancel()


async def test_gossip_resolves_a_malformed_host_to_no_address(ports: list[int]) -> None:
    node = Couple(ports, "node..test", "127.0.0.1").nodes[0]
    async with trio.open_nursery() as nursery:
        await node.start(nursery)
        assert node.task._numeric("node..test") is None
        nursery.cancel_scope.cancel()


async def test_leaving_member_causes_a_left_event_at_its_peer(ports: list[int]) -> None:
    couple = Couple(ports)
    async with trio.open_nursery() as nursery:
        for node in couple.nodes:
            await node.start(nursery)
        await couple.until("know_each_other")
        couple.tasks[0].endpoint.leave()
        with trio.fail_after(PATIENCE_S):
            while not couple.heard.is_set():
                await trio.sleep(0.01)
        nursery.cancel_scope.cancel()
    assert [(event.kind, event.member.name) for event in couple.events] == [(EventKind.LEFT, "a")]


async def test_garbage_is_counted_and_harmless(ports: list[int]) -> None:
    couple = Couple(ports)
    rng = random.Random(1)
    async with trio.open_nursery() as nursery:
        for node in couple.nodes:
            await node.start(nursery)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            for size in range(200):
                for task in couple.tasks:
                    sock.sendto(rng.randbytes(size), ("127.0.0.1", task.port))
        await couple.until("know_each_other")
        nursery.cancel_scope.cancel()
    assert all(task.endpoint.gossip.counters.foreign > 0 for task in couple.tasks)


async def test_taken_gossip_port_raises_an_error_with_the_address(ports: list[int]) -> None:
    couple = Couple(ports)
    task = couple.tasks[0]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.bind(("127.0.0.1", task.port))
        with pytest.raises(DynomiteError, match=f"gossip on 127.0.0.1:{task.port}"):
            await task.run()


async def test_unresolvable_member_does_not_stop_gossip_with_the_others(ports: list[int]) -> None:
    couple = Couple(ports)
    task = couple.tasks[0]
    async with trio.open_nursery() as nursery:
        for node in couple.nodes:
            await node.start(nursery)
        task.endpoint.gossip.add(evolve(member("ghost", 5), host="ghost.invalid"), time.monotonic())
        task.endpoint.gossip.check("ghost")
        task.endpoint.tick()
        await couple.until("know_each_other")
        assert task.unsent > 0
        nursery.cancel_scope.cancel()


async def test_cancelled_gossip_task_frees_its_port(ports: list[int]) -> None:
    couple = Couple(ports)
    task = couple.tasks[0]
    async with trio.open_nursery() as nursery:
        await nursery.start(task.run)
        nursery.cancel_scope.cancel()
    task.endpoint.leave()
    assert task.endpoint.send is None
    assert free_again(task.port)


def free_again(port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.bind(("127.0.0.1", port))
    return True
