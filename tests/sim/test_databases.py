"""Numbered databases on whole clusters: one is flushed, and the others lose nothing."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

SIX = "a1 a2 b1 b2 c1 c2"
DATABASES = (0, 1, 7)
KEYS = [f"key:{number}" for number in range(60)]


def filled(nodes: str, seed: int) -> SimCluster:
    """Return a cluster with every key in every database."""
    cluster = SimCluster.started(nodes, seed=seed)
    for database, name in zip(DATABASES, cluster.nodes[-3:], strict=True):
        replies = cluster.connect(name).pipeline(
            f"SELECT {database}", *[f"SET {key} {database}" for key in KEYS]
        )
        assert set(replies) == {"OK"}
    return cluster


def sizes(cluster: SimCluster, node: str) -> list[int]:
    return [cluster.ask(node, f"SELECT {database}", "DBSIZE") for database in DATABASES]


def scanned(cluster: SimCluster, node: str, database: int) -> list[str]:
    cursor, keys = "0", list[str]()
    while True:
        cursor, some = cluster.ask(node, f"SELECT {database}", f"SCAN {cursor} COUNT 30")
        keys += some
        if cursor == "0":
            return keys


@pytest.mark.sampled
@pytest.mark.parametrize("database", DATABASES)
def test_flushdb_empties_one_database_at_every_node(database: int) -> None:
    cluster = filled(SIX, seed=3)
    assert sizes(cluster, "c2") == [len(KEYS)] * 3
    assert cluster.ask("a1", f"SELECT {database}", "FLUSHDB") == "OK"
    left = [0 if other == database else len(KEYS) for other in DATABASES]
    for name in cluster.nodes:
        assert sizes(cluster, name) == left
    for other, size in zip(DATABASES, left, strict=True):
        assert sorted(scanned(cluster, "c2", other)) == sorted(KEYS[:size])
        assert len(cluster.ask("a1", f"SELECT {other}", "KEYS key:*")) == size
        assert (cluster.ask("c2", f"SELECT {other}", "RANDOMKEY") in KEYS) is (size > 0)
    assert cluster.ask("c2", "SELECT 1", "FLUSHALL") == "OK"
    assert sizes(cluster, "a1") == [0, 0, 0]


def test_a_node_that_missed_a_flush_brings_nothing_back() -> None:
    cluster = filled("a1 b1 c1", seed=4)
    cluster.isolate("c1")
    cluster.wait(3.0)
    assert cluster.connect("a1").pipeline("SELECT 1", "FLUSHDB", "SET new 1") == ["OK"] * 3
    cluster.heal()
    cluster.wait(10.0)
    assert [sizes(cluster, name) for name in ("a1", "c1")] == [[len(KEYS), 1, len(KEYS)]] * 2
    assert (cluster.differences(), cluster.why_unsettled()) == ([], "")


def test_a_datacenter_that_missed_a_flush_loses_nothing_of_other_databases() -> None:
    cluster = filled("a1 b1 x1 y1", seed=5)
    cluster.wait_settled()
    cluster.wait(0.1)
    cluster.isolate("a1 b1")
    cluster.wait(3.0)
    assert cluster.ask("x1", "SELECT 7", "SET theirs 1") == "OK"
    assert cluster.ask("a1", "FLUSHDB") == "OK"
    cluster.heal()
    cluster.wait(10.0)
    for name in cluster.nodes:
        assert cluster.ask(name, "SELECT 7", "GET theirs") == "1"
        assert sizes(cluster, name) == [0, len(KEYS), len(KEYS) + 1]
