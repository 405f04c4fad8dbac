"""A client that is blocked on another node's key stays queued when a link between the two nodes ends."""

from collections.abc import Iterator

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

NODES = ["d1r1n1", "d1r2n1", "d1r3n1"]
QUORUM = Level.DC_QUORUM
SERVED = [b"*2\r\n$1\r\nk\r\n$1\r\nx\r\n"]


@pytest.fixture
def cluster() -> Iterator[Simulation]:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    yield simulation
    simulation.run_for(3)
    for node in simulation.nodes.values():
        assert not node.coordinator.blocking.room.queues
        assert not node.coordinator.blocking._of_peers


@pytest.fixture
def leader(cluster: Simulation) -> str:
    return next(name for name in NODES if cluster.nodes[name].coordinator.table.of_key(b"k").is_primary)


def wait(cluster: Simulation, name: str) -> list[bytes]:
    """A client of `name` blocks; the list that will hold its reply."""
    replies: list[bytes] = []
    cluster.call(name, QUORUM, [b"BLPOP", b"k", b"0"], replies.append)
    cluster.run_for(0.05)
    return replies


def push(cluster: Simulation, leader: str) -> None:
    assert cluster.ask(leader, QUORUM, b"RPUSH", b"k", b"x") == b":1\r\n"
    cluster.run_for(0.3)


def test_a_blocked_client_is_served_after_its_node_was_paused(cluster: Simulation, leader: str) -> None:
    waiter = next(name for name in NODES if name != leader)
    replies = wait(cluster, waiter)
    cluster.nodes[waiter].pause()
    cluster.run_for(2.5)
    cluster.nodes[waiter].resume()
    cluster.run_for(3)
    push(cluster, leader)
    assert replies == SERVED


@pytest.mark.sampled
@pytest.mark.parametrize("end", ["primary's", "waiter's"])
@pytest.mark.parametrize("pause_s", [0.0, 2.0], ids=["pushed at once", "pushed later"])
def test_a_blocked_client_is_served_after_a_link_to_the_primary_has_ended(
    cluster: Simulation, leader: str, end: str, pause_s: float
) -> None:
    waiter = next(name for name in NODES if name != leader)
    replies = wait(cluster, waiter)
    here, there = (leader, waiter) if end == "primary's" else (waiter, leader)
    link = cluster.nodes[here].coordinator.roster.peers[there].link
    assert link is not None
    cluster.nodes[here].turn(lambda: link.close("a test"))
    cluster.run_for(pause_s)
    push(cluster, leader)
    assert replies == SERVED


def test_request_from_an_abandoned_connection_is_not_queued(cluster: Simulation, leader: str) -> None:
    waiter = next(name for name in NODES if name != leader)
    cluster.isolate([waiter])
    replies = wait(cluster, waiter)
    cluster.run_for(3)
    cluster.network.heal()
    cluster.run_for(3)
    assert replies[0].startswith(b"-UNKNOWN")


def test_waiter_woken_in_place_of_another_takes_one_item(cluster: Simulation, leader: str) -> None:
    waiter = next(name for name in NODES if name != leader)
    wait(cluster, waiter)
    replies = wait(cluster, leader)
    assert cluster.ask(leader, Level.DC_ONE, b"RPUSH", b"k", b"x", b"y") == b":2\r\n"
    blocking = cluster.nodes[waiter].coordinator.blocking
    cluster.nodes[waiter].turn(lambda: blocking.gone(next(iter(blocking.blocked))))
    cluster.run_for(0.3)
    assert replies == SERVED
    assert cluster.ask(leader, QUORUM, b"LRANGE", b"k", b"0", b"-1") == b"*1\r\n$1\r\ny\r\n"


@pytest.mark.parametrize("level", [Level.DC_ONE, QUORUM], ids=str)
def test_waiter_woken_while_asking_elsewhere_takes_one_item(
    cluster: Simulation, leader: str, level: Level
) -> None:
    table = cluster.nodes[leader].coordinator.table
    elsewhere = next(key for key in (b"a", b"b", b"c", b"d") if not table.of_key(key).is_primary)
    replies: list[bytes] = []
    cluster.call(leader, level, [b"BLPOP", b"k", elsewhere, b"0"], replies.append)
    cluster.call(leader, level, [b"RPUSH", b"k", b"x", b"y"], lambda reply: None)
    cluster.run_for(0.3)
    assert replies == SERVED
    assert cluster.ask(leader, QUORUM, b"LRANGE", b"k", b"0", b"-1") == b"*1\r\n$1\r\ny\r\n"


def test_a_client_served_elsewhere_takes_nothing_more_before_its_reply(
    cluster: Simulation, leader: str
) -> None:
    """Its node waits for the effects of the pop; the primary's own connection to it has just ended."""
    waiter = next(name for name in NODES if name != leader)
    table = cluster.nodes[waiter].coordinator.table
    own = next(key for key in (b"a", b"b", b"c", b"d") if table.of_key(key).is_primary)
    replies: list[bytes] = []
    cluster.call(waiter, Level.DC_ONE, [b"BLPOP", b"k", own, b"0.06"], replies.append)
    cluster.run_for(0.02)
    link = cluster.nodes[leader].coordinator.roster.peers[waiter].link
    assert link is not None
    cluster.call(leader, Level.DC_ONE, [b"RPUSH", b"k", b"x"], lambda reply: None)
    cluster.run_for(0.004)
    cluster.nodes[leader].turn(lambda: link.close("a test"))
    cluster.run_for(0.01)
    cluster.call(waiter, Level.DC_ONE, [b"RPUSH", own, b"y"], lambda reply: None)
    cluster.run_for(0.3)
    assert replies == SERVED
    assert cluster.ask(waiter, QUORUM, b"LLEN", own) == b":1\r\n"
