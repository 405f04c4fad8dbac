"""Requests of one connection run in their order, and none runs after its client was told that it failed."""

from collections.abc import Callable
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
THREE, SIX = "a1 b1 c1", "a1 a2 b1 b2 c1 c2"


class Pipeline:
    """A client that appends, sets and gets the next number every 10 ms, and waits for no reply."""

    def __init__(self, cluster: SimCluster, node: str, level: str) -> None:
        self.cluster, self.node, self.client = cluster, node, cluster.connect(node, level)
        self.replies: list[list[Any]] = []
        self.is_running = True
        self.go_on()

    def go_on(self) -> None:
        if self.is_running:
            number = len(self.replies)
            self.replies.append(self.client.send(f"APPEND {{k}}log ,{number}", f"SET k {number}", "GET k"))
            self.cluster.after(0.01, self.go_on)

    def appended(self) -> list[int]:
        """The numbers whose APPEND was acknowledged."""
        return [
            number for number, replies in enumerate(self.replies) if replies and isinstance(replies[0], int)
        ]

    def judge(self, *, may_lose: bool = False) -> None:
        """Acknowledged numbers are there once and in order, and no read is older than the write before it."""
        self.is_running = False
        self.cluster.wait_until(lambda: all([len(replies) == 3 for replies in self.replies]), within_s=4)
        self.cluster.wait_settled()
        appended, log = self.appended(), map(int, self.cluster.ask(self.node, "GET {k}log").split(",")[1:])
        held = list(filter(set(appended).__contains__, log))
        assert held == sorted(held)
        if may_lose:
            return
        assert held == appended
        for number, (_, written, read) in enumerate(self.replies):
            assert written != "OK" or isinstance(read, ErrorReply) or int(read) >= number
        assert len(appended) > 0.3 * len(self.replies)


def stop_in_order(cluster: SimCluster, primary: str, home: str) -> None:
    cluster.admin(primary, "/api/state", state="STANDBY")
    cluster.wait(0.5)
    cluster.kill(primary)
    cluster.wait(0.5)
    cluster.start(primary)


def crash(cluster: SimCluster, primary: str, home: str) -> None:
    cluster.kill(primary, power=True)
    cluster.wait(0.7)
    cluster.start(primary)


def pause(cluster: SimCluster, primary: str, home: str) -> None:
    cluster.pause(primary)
    cluster.wait(1.8)
    cluster.resume(primary)


def lose_connections(cluster: SimCluster, primary: str, home: str) -> None:
    for _ in range(3):
        cluster.reset_connections(f"{primary} {home}")
        cluster.wait(0.2)


def take_over(cluster: SimCluster, primary: str, home: str) -> None:
    """The client's own node becomes the primary."""
    others = [node for node in cluster.nodes if node != home]
    for node in others:
        cluster.admin(node, "/api/state", state="STANDBY")
    cluster.wait(0.3)
    assert cluster.where(home, "k")["leader"] == home
    for node in others:
        cluster.kill(node)
        cluster.wait(0.3)
        cluster.start(node)
        cluster.wait(1)


@pytest.mark.sampled
@pytest.mark.parametrize("level", [ONE, QUORUM])
@pytest.mark.parametrize(
    ("nodes", "fault", "uses_core"),
    [
        *[(THREE, fault, False) for fault in (stop_in_order, crash, pause, lose_connections, take_over)],
        (THREE, take_over, True),
        *[(SIX, fault, True) for fault in (stop_in_order, crash, pause, lose_connections)],
    ],
)
def test_pipelined_requests_run_in_order_during_a_fault(
    nodes: str, fault: Callable[[SimCluster, str, str], None], uses_core: bool, level: str
) -> None:
    cluster = SimCluster.started(nodes, uses_core=uses_core)
    replicas = cluster.replicas("a1", "k")
    home = [*replicas, *[node for node in cluster.nodes if node not in replicas]][-1]
    client = Pipeline(cluster, home, level)
    cluster.wait(0.3)
    fault(cluster, replicas[0], home)
    cluster.wait_settled()
    cluster.wait(0.5)
    client.judge(may_lose=level == ONE and fault in (crash, take_over))


@pytest.mark.thorough
@pytest.mark.parametrize(("token", "level"), [(31, ONE), (5, ONE), (5, QUORUM)])
def test_pipelined_requests_run_in_order_while_the_ring_changes(token: int, level: str) -> None:
    """The keys are in slot 13 of 64, so they move if the old nodes have the token 5."""
    cluster = SimCluster.started(
        seeds="a1", settings={f"nodes.{node}.tokens": (token,) for node in THREE.split()}
    )
    client = Pipeline(cluster, "a1", level)
    cluster.wait(0.2)
    for node in ("a2", "b2", "c2"):
        cluster.add(node, settings={f"nodes.{node}.tokens": (63,)})
        cluster.start(node)
        cluster.wait(0.7)
    cluster.wait_settled()
    assert ("a2" in cluster.replicas("a1", "k")) == (token < 13)
    client.judge()


@pytest.mark.thorough
def test_a_node_that_is_cut_off_from_the_primary_forwards_through_peers() -> None:
    cluster = SimCluster.started()
    primary, _, home = cluster.replicas("a1", "k")
    client = Pipeline(cluster, home, QUORUM)
    cluster.wait(0.2)
    cluster.cut(primary, home)
    cluster.wait(5)
    before = len(client.appended())
    cluster.wait(2)
    assert len(client.appended()) > before + 100
    cluster.heal()
    cluster.wait(2)
    client.judge()


@pytest.mark.sampled
@pytest.mark.parametrize(("ahead_s", "uses_core"), [(0, True), (-3, False), (3, False), (3, True)])
@pytest.mark.parametrize("fault", ["pause", "cut"])
def test_a_write_that_was_given_up_does_not_run_later(fault: str, ahead_s: float, uses_core: bool) -> None:
    cluster = SimCluster(uses_core=uses_core)
    cluster.set_clock("a1", ahead_s)
    cluster.start()
    cluster.wait(1)
    primary, home, other = cluster.replicas("a1", "{k}")
    assert primary == "a1"
    cluster.ask(other, "MSET {k}1 first {k}2 first {k}3 first")
    if fault == "pause":
        cluster.pause(primary)
    else:
        cluster.cut(home, primary)
    writes = ["SET {k}1 old", f"MSET {{k}}2 old {cluster.key_of(other)} old", "DEL {k}3", "FLUSHALL"]
    replies = [cluster.connect(home).send(write) for write in writes]
    cluster.wait(4.5)
    assert all(replies)
    assert cluster.ask(other, "MSET {k}1 new {k}2 new {k}3 new") == "OK"
    cluster.resume()
    cluster.heal()
    cluster.wait(3)
    assert cluster.ask(other, "MGET {k}1 {k}2 {k}3") == ["new"] * 3


@pytest.mark.parametrize("uses_core", [True, False])
def test_a_write_that_a_slow_link_delivers_after_its_timeout_does_not_run(uses_core: bool) -> None:
    settings = {"timeouts.request": 0.5, "timeouts.down_after": 3.0, "timeouts.peer_idle": 30.0}
    cluster = SimCluster.started(settings=settings, uses_core=uses_core)
    cluster.wait(1)
    primary, home, other = cluster.replicas("a1", "k")
    cluster.cut(home, primary, is_one_way=True)
    replies = cluster.connect(home).send("SET k old")
    cluster.wait(1)
    assert replies[0].startswith("UNKNOWN")
    assert cluster.ask(other, "SET k new") == "OK"
    cluster.heal()
    cluster.wait(1)
    assert cluster.ask(other, "GET k") == "new"
