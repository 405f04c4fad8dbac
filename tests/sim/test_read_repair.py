"""Reads at DC_ONE that are compared afterwards: the client has its answer, and the replicas agree soon."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [f"key:{number}" for number in range(200)]


def with_empty_b1(chance: float, *, uses_core: bool = True) -> SimCluster:
    cluster = SimCluster.started(settings={"repair.read_chance": chance}, uses_core=uses_core)
    cluster.wait(1)
    with cluster.losing_writes("b1", KEYS):
        assert set(cluster.ask_each("a1", [f"SET {key} v" for key in KEYS])) == {"OK"}
    assert not cluster.stored_keys("b1")
    return cluster


def read_all(cluster: SimCluster, node: str) -> set[str | None]:
    client, replies = cluster.connect(node, "DC_ONE"), set()
    for key in KEYS:
        replies.add(client.ask(f"GET {key}"))
        cluster.wait(0.002)
    cluster.wait(1)
    return replies


@pytest.mark.sampled
@pytest.mark.parametrize("reader", ["a1", "b1", "c1"])
def test_a_read_through_any_node_repairs_a_replica_that_lacks_the_key(reader: str) -> None:
    cluster = with_empty_b1(chance=1.0)

    assert read_all(cluster, reader) == {None if reader == "b1" else "v"}

    assert cluster.stored_keys("b1") == set(KEYS)
    assert read_all(cluster, "b1") == {"v"}


@pytest.mark.parametrize("uses_core", [True, False])
def test_read_chance_is_the_share_of_reads_that_are_compared(uses_core: bool) -> None:
    cluster = with_empty_b1(chance=0.3, uses_core=uses_core)

    read_all(cluster, "a1")

    assert 30 < cluster.total("background_read_repairs") == len(cluster.stored_keys("b1")) < 90
    assert cluster.total("requests_in_flight") == 0


def test_read_repairs_that_wait_for_a_lost_replica_are_limited_and_end() -> None:
    cluster, reads = with_empty_b1(chance=1.0), [f"GET {key}" for key in KEYS * 3]
    cluster.isolate("c1")

    cluster.ask("a1", *reads, level="DC_ONE")
    assert cluster.total("background_read_repairs") == 100  # the most that may be under way

    cluster.wait(4)
    assert cluster.total("requests_in_flight") == 0
    cluster.heal()
    cluster.wait_settled()
    cluster.ask("a1", *reads, level="DC_ONE")
    assert cluster.total("background_read_repairs") == 200
