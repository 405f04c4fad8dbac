"""CLUSTER FORGET drops the last copy of a range only if it is forced."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check


def tokens(nodes: str) -> dict[str, tuple[int]]:
    """The first nodes of all racks have the same range, and so have the second ones."""
    return {f"nodes.{name}.tokens": (10 if name.endswith("1") else 40,) for name in nodes.split()}


def with_tokens(nodes: str, storage: str = "memory") -> SimCluster:
    return SimCluster.started(nodes, storage=storage, seeds="a1", settings=tokens(nodes))


def lose(cluster: SimCluster, nodes: str) -> None:
    cluster.kill(nodes)
    cluster.wait(2)


def members(cluster: SimCluster) -> list[str]:
    return cluster.members("a1")


def test_the_only_replica_is_forgotten_only_by_force() -> None:
    cluster = with_tokens("a1 a2")
    lose(cluster, "a2")

    assert cluster.ask("a1", "CLUSTER FORGET a2").startswith("ERR a2 has the last copy")
    assert cluster.ask("a1", "CLUSTER FORGET a2 please") == "ERR syntax error"
    assert members(cluster) == ["a1", "a2"]
    assert cluster.ask("a1", "CLUSTER FORGET a2 force") == "OK"
    assert members(cluster) == ["a1"]


def test_cluster_forget_counts_no_hanging_replica_as_a_copy() -> None:
    cluster = with_tokens("a1 a2 b1")
    lose(cluster, "a2")
    cluster.pause("b1")

    assert cluster.ask("a1", "CLUSTER FORGET a2").startswith("ERR a2 has the last copy")


def test_cluster_forget_replies_after_peers_have_forgotten_the_member() -> None:
    cluster = SimCluster.started("a1 b1 c1", seeds="a1")
    lose(cluster, "c1")
    cluster.delay("a1", "b1", 0.1)

    assert cluster.ask("a1", "CLUSTER FORGET c1 FORCE") == "OK"

    assert cluster.info("b1")["members"] == "2"


@pytest.mark.parametrize("full", ["a1", "a2"])
def test_cluster_forget_counts_no_replica_with_a_full_disk_as_a_copy(full: str) -> None:
    cluster = with_tokens("a1 a2 b1", storage="rocksdb")
    key = next(key for key in "abcdefgh" if full in cluster.replicas("b1", key))
    cluster.fill_storage(full)
    cluster.ask("b1", f"SET {key} v", level="DC_ONE")
    cluster.wait(1)
    lose(cluster, "b1")

    assert cluster.ask("a1", "CLUSTER FORGET b1").startswith("ERR b1 has the last copy")


@pytest.mark.sampled
@pytest.mark.parametrize("has_copied", [True, False])
def test_cluster_forget_counts_a_successor_as_a_copy_only_after_it_has_copied(has_copied: bool) -> None:
    cluster = with_tokens("a1 a2 b1 b2")
    if not has_copied:
        cluster.isolate("b2")
    lose(cluster, "a2")
    assert cluster.ask("a1", f"CLUSTER FORGET a2 {'' if has_copied else 'FORCE'}") == "OK"
    cluster.wait(0.5)
    cluster.isolate("b2")
    cluster.wait(1.5)

    assert (cluster.ask("a1", "CLUSTER FORGET b2") == "OK") is has_copied


@pytest.mark.thorough
def test_the_successor_of_a_forgotten_node_waits_for_a_stopped_replica() -> None:
    nodes = "a1 a2 b1 b2"
    story = check("kill a2 b2; wait 2; end", nodes=nodes, seeds="a1", settings=tokens(nodes))
    assert story.stage.cluster.ask("a1", "CLUSTER FORGET a2 FORCE") == "OK"

    story.then("wait 5; try-read a1; start b2")

    story.stage.cluster.wait_settled()
    story.then("expect-ready a1")


def test_pipelined_cluster_forget_of_both_replicas_is_refused() -> None:
    cluster = with_tokens("a1 a2 b1 b2")
    lose(cluster, "a2 b2")

    replies = cluster.connect("a1").pipeline("CLUSTER FORGET a2", "CLUSTER FORGET b2")

    assert ["has the last copy" in reply for reply in replies] == [True, True]
    assert members(cluster) == ["a1", "a2", "b1", "b2"]


def test_cluster_forget_counts_no_replica_that_lost_its_data_as_a_copy() -> None:
    cluster = with_tokens("a1 a2 b1 b2")
    cluster.isolate("b2")
    lose(cluster, "a2")
    cluster.start("a2")
    cluster.wait(1)

    assert "liveness=up" in cluster.info("a1")["peer_a2"]
    assert cluster.ask("a1", "CLUSTER FORGET b2").startswith("ERR b2 has the last copy")


def test_a_majority_that_may_have_the_only_copies_of_writes_is_forgotten_only_by_force() -> None:
    story = check("kill a1; wait 2; write b1 string; kill; wait 2; start a1; wait 4; end", seeds="a1")
    cluster = story.stage.cluster

    assert cluster.ask("a1", "CLUSTER FORGET b1").startswith("ERR b1 may have acknowledged writes")
    story.then("start c1; wait 1")
    assert cluster.ask("a1", "CLUSTER FORGET b1") == "OK"
    story.then("read a1")


@pytest.mark.parametrize("far", ["x1", "x1 y1 z1"])
def test_a_datacenter_that_has_stopped_in_order_is_forgotten_only_by_force(far: str) -> None:
    cluster = with_tokens(f"a1 a2 {far}", storage="disk")
    cluster.wait(1)
    cluster.cut(far, "a2")  # the node that is asked sees nothing of this
    cluster.wait(4)
    assert cluster.ask("x1", "SET k v") == "OK"
    for name in far.split():
        assert cluster.admin(name, "/api/state", state="STANDBY") == {"state": "STANDBY"}
    cluster.wait(1)
    lose(cluster, far)
    cluster.heal()
    cluster.wait(5)

    for name in far.split():
        assert "may have acknowledged writes" in cluster.ask("a1", f"CLUSTER FORGET {name}")
        assert cluster.ask("a1", f"CLUSTER FORGET {name} FORCE") == "OK"
        cluster.wait(0.5)


def test_a_wiped_node_that_has_met_no_replica_does_not_forget_one_with_a_disk() -> None:
    cluster = SimCluster("a1 b1", storage="disk", seeds="a1 b1", settings=tokens("a1 b1"))
    cluster.edit("a1 b1")
    cluster.start("a1")
    cluster.wait(8)

    assert "error" in cluster.admin("a1", "/api/forget", node="b1", within_s=10)
    assert members(cluster) == ["a1", "b1"]
