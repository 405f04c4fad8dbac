"""A failover stalls only the ranges whose primary changes, and a node that returns catches up first."""

from itertools import pairwise

import pytest
from attrs import define, field

from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("all_slots")  # with few slots, a sync is over at once

ROUND_TRIP_S = 0.03
BACKLOG = 6000


@define
class Writer:
    """Sends a write every 10 ms, without waiting for the one before."""

    cluster: SimCluster
    node: str
    key: str
    level: str
    longest_s: float = 0.0
    """The longest time without a reply."""
    errors: set[str] = field(factory=set)

    def write_for(self, seconds: float) -> None:
        client, replies, times = self.cluster.connect(self.node, self.level), [], [self.cluster.now_s]
        for _ in range(round(seconds * 100)):
            answered = sum(map(len, replies))
            replies.append(client.send(f"SET {self.key} value"))
            self.cluster.wait(0.01)
            if sum(map(len, replies)) > answered:
                times.append(self.cluster.now_s)
        self.longest_s = max([later - earlier for earlier, later in pairwise([*times, self.cluster.now_s])])
        self.errors = {reply for some in replies for reply in some} - {"OK"}


def distant(nodes: str = "a1 b1 c1") -> SimCluster:
    cluster = SimCluster.started(nodes)
    cluster.delay(nodes, nodes, ROUND_TRIP_S / 2)
    cluster.wait(1)
    return cluster


def leave_behind(cluster: SimCluster, node: str, fault: str) -> None:
    """Let a node miss many writes."""
    getattr(cluster, fault)(node)
    cluster.wait(3)
    for first in range(0, BACKLOG, 1000):
        pairs = [word for number in range(first, first + 1000) for word in (f"missed:{number}", "value")]
        assert cluster.ask("a1", ["MSET", *pairs], level="DC_ONE") == "OK"


def bring_back(cluster: SimCluster) -> None:
    cluster.heal()
    cluster.resume()


@pytest.mark.sampled
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize("healthy", ["a1", "b1"])
def test_failover_stalls_no_range_that_keeps_its_primary(healthy: str, level: str) -> None:
    cluster = distant()
    writer = Writer(cluster, healthy, cluster.key_of(healthy), level)
    cluster.kill("c1")
    writer.write_for(1.5)

    assert not writer.errors
    assert writer.longest_s < 3 * ROUND_TRIP_S


@pytest.mark.thorough
@pytest.mark.parametrize("fault", ["isolate", "pause"])
@pytest.mark.parametrize("healthy", ["a1", "b1"])
def test_return_of_a_node_stalls_no_range_that_keeps_its_primary(healthy: str, fault: str) -> None:
    cluster = distant()
    writer, its_key = Writer(cluster, healthy, cluster.key_of(healthy), "DC_QUORUM"), cluster.key_of("c1")
    getattr(cluster, fault)("c1")
    cluster.wait(3)
    bring_back(cluster)
    writer.write_for(3)

    assert cluster.where(healthy, its_key)["leader"] == "c1"
    assert not writer.errors
    assert writer.longest_s < 3 * ROUND_TRIP_S


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("nodes", "fault"), [("a1 b1 c1", "isolate"), ("a1 b1 c1", "pause"), ("a1 c1", "pause")]
)
def test_returning_node_is_primary_only_when_it_has_caught_up(nodes: str, fault: str) -> None:
    cluster = distant(nodes)
    key = cluster.key_of("c1")
    leave_behind(cluster, "c1", fault)
    bring_back(cluster)
    cluster.wait_until(lambda: cluster.where("a1", key)["leader"] == "c1", every_s=0.01)

    assert len(cluster.stored_keys("c1")) >= BACKLOG


@pytest.mark.sampled
@pytest.mark.parametrize("fault", ["isolate", "pause"])
def test_lagging_node_is_primary_if_no_other_replica_is_up(fault: str) -> None:
    cluster = distant()
    key = cluster.key_of("c1")
    leave_behind(cluster, "c1", fault)
    bring_back(cluster)
    cluster.wait_until(lambda: cluster.stored_keys("c1"), every_s=0.01)
    cluster.kill("a1 b1")
    cluster.wait(2)

    assert len(cluster.stored_keys("c1")) < BACKLOG
    assert cluster.ask("c1", f"SET {key} value", level="DC_ONE") == "OK"


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 c1", "a1 b1 c1"])
def test_node_that_stayed_keeps_its_ranges_when_another_returns(nodes: str) -> None:
    cluster = distant(nodes)
    key = cluster.key_of("a1")
    cluster.pause("c1")
    cluster.wait(3)
    cluster.resume()
    for _ in range(100):
        cluster.wait(0.02)
        assert cluster.where("a1", key)["leader"] == "a1"
