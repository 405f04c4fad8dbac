"""Small changes of a long string stay small in a cluster, and survive its faults."""

import tracemalloc
from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")
ONE, SIZE = "DC_ONE", 4_000_000
STORAGES = [("snapshots", True), ("rocksdb", True), ("rocksdb", False)]
SCRIPT = "return redis.call('setbit', KEYS[1], ARGV[1], 1)"


def with_bitmap(storage: str, *, uses_core: bool, size: int = 100_000) -> tuple[SimCluster, list[str]]:
    """Return a cluster in which `k` has its first and last bit set, and its replicas: the primary first."""
    cluster = SimCluster.started("a1 b1 c1", storage=storage, uses_core=uses_core)
    assert cluster.ask("a1", f"SETBIT k {8 * size - 1} 1", "SETBIT k 0 1") == 0
    cluster.wait(0.5)
    return cluster, cluster.replicas("a1", "k")


@pytest.mark.parametrize(("storage", "uses_core"), STORAGES)
def test_no_node_copies_the_string(storage: str, uses_core: bool) -> None:
    cluster, replicas = with_bitmap(storage, uses_core=uses_core, size=SIZE)
    tracemalloc.start()
    try:
        for bit, node in enumerate(replicas, 1):
            assert cluster.ask(node, f"SETBIT k {bit} 1", f"GETBIT k {bit}") == 1
            assert cluster.ask(node, f"GETBIT k {bit}", level="DC_SAFE_QUORUM") == 1
            assert cluster.ask(node, f"SETRANGE k {bit}000 ab", f"GETRANGE k {bit}000 {bit}001") == "ab"
            assert cluster.ask(node, ["EVAL", SCRIPT, 1, "k", bit + 10]) == 0
            assert cluster.ask(node, "WATCH k", "MULTI", f"BITFIELD k INCRBY u8 {bit}00 5", "EXEC") == [[5]]
        cluster.wait(0.1)
        assert tracemalloc.get_traced_memory()[1] < SIZE // 2
    finally:
        tracemalloc.stop()
    assert cluster.differences() == []


@pytest.mark.parametrize(("storage", "uses_core"), STORAGES)
@pytest.mark.parametrize(
    "append", ["APPEND k x", ["EVAL", "return redis.call('append', KEYS[1], 'x')", 1, "k"]]
)
def test_appends_do_not_copy_a_string_that_was_set(storage: str, uses_core: bool, append: Any) -> None:
    tracemalloc.start()  # now, since a block that grows would otherwise count as new
    try:
        cluster = SimCluster.started("a1 b1 c1", storage=storage, uses_core=uses_core)
        assert cluster.ask("a1", ["SET", "k", "v" * SIZE], append) == SIZE + 1
        cluster.wait(0.5)
        tracemalloc.reset_peak()
        before, _ = tracemalloc.get_traced_memory()
        for node in cluster.nodes:
            assert cluster.ask(node, append, "GETRANGE k -2 -1") == "xx"
            cluster.wait(0.1)
            assert cluster.ask(node, "GETRANGE k 0 1", level="DC_SAFE_QUORUM") == "vv"
        assert tracemalloc.get_traced_memory()[1] - before < SIZE // 2
    finally:
        tracemalloc.stop()
    assert cluster.differences() == []


@pytest.mark.parametrize(("storage", "uses_core"), STORAGES)
def test_changes_survive_a_missing_replica_and_a_restart_of_all(storage: str, uses_core: bool) -> None:
    cluster, (first, second, third) = with_bitmap(storage, uses_core=uses_core)
    cluster.kill(third)
    assert cluster.ask(second, "SETBIT k 40000 1", ["EVAL", SCRIPT, 1, "k", 7], "APPEND k xy") == 100_002
    cluster.start(third)
    cluster.wait_settled()
    assert cluster.ask(first, "SETBIT k 80000 1") == 0
    cluster.stop()
    cluster.start()
    cluster.wait_settled()

    for node in cluster.nodes:
        assert cluster.ask(node, "BITCOUNT k 0 -3", level=ONE) == 5
        assert cluster.ask(node, "GETRANGE k -2 -1", level=ONE) == "xy"
    assert cluster.differences() == []


@pytest.mark.parametrize(("storage", "uses_core"), STORAGES)
def test_a_change_that_no_majority_has_is_rolled_back(storage: str, uses_core: bool) -> None:
    cluster, (first, second, _) = with_bitmap(storage, uses_core=uses_core)
    cluster.isolate(first)
    assert cluster.ask(first, "SETBIT k 40000 1").startswith("UNKNOWN")
    cluster.wait(2)
    assert cluster.ask(second, "SETBIT k 80000 1") == 0
    cluster.heal()
    cluster.wait_settled()
    assert cluster.ask(first, "SETBIT k 1 1") == 0
    cluster.wait(1)

    for node in cluster.nodes:
        assert cluster.ask(node, "BITFIELD_RO k GET u2 0 GET u1 40000 GET u1 80000", level=ONE) == [3, 0, 1]
    assert cluster.differences() == []
