"""Indexes count towards the memory limit."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

CREATE = "FT.CREATE items PREFIX 1 item: SCHEMA words TEXT"
COUNT = "FT.SEARCH items * LIMIT 0 0"
LIMIT = 400_000
with_and_without_core = pytest.mark.parametrize("uses_core", [True, False])
on_each_storage = pytest.mark.parametrize("storage", ["snapshots", "rocksdb"])


def started(policy: str = "noeviction", **options) -> SimCluster:
    return SimCluster.started(
        settings={"limits.max_memory": LIMIT, "limits.max_memory_policy": policy}, **options
    )


def write(cluster: SimCluster, numbers: range, *, expires: bool = False) -> list:
    """Each document takes several times as much memory in the index as in its key."""
    commands = []
    for number in numbers:
        commands.append(
            ["HSET", f"item:{number}", "words", " ".join([f"{one}{number}" for one in "bcdefghijk"])]
        )
        commands += [f"EXPIRE item:{number} 1000"] * expires
    return cluster.connect("b1").pipeline(*commands)


def figure(cluster: SimCluster, node: str, name: str) -> int:
    return int(cluster.ask(node, "INFO search memory").partition(f"\n{name}:")[2].split()[0])


def fill(cluster: SimCluster) -> str:
    assert cluster.ask("a1", CREATE) == "OK"
    for first in range(0, 400, 5):
        reply = write(cluster, range(first, first + 5))[-1]
        cluster.wait(0.02)
        if reply != 1:
            cluster.wait(2)
            return reply
    raise AssertionError("no write was refused")


@with_and_without_core
@on_each_storage
@pytest.mark.parametrize(
    "remedy",
    ["FT.DROPINDEX items", "DEL " + " ".join([f"item:{n}" for n in range(40)])],
    ids=["drop", "delete"],
)
def test_full_node_refuses_writes_until_there_is_room(remedy, storage, uses_core):
    cluster = started(storage=storage, uses_core=uses_core)
    refusal = fill(cluster)
    assert refusal.startswith("OOM")
    assert ("indexes take more" in refusal) == (storage == "rocksdb")
    assert LIMIT / 2 < figure(cluster, "a1", "search_memory_bytes") < LIMIT * 1.1
    assert cluster.ask("a1", "SET k v").startswith("OOM")
    assert "OOM" in cluster.ask("a1", ["EVAL", "return redis.call('SET', KEYS[1], 'v')", 1, "k"])
    assert cluster.ask("a1", CREATE.replace("items", "more")).startswith("OOM")
    assert cluster.ask("a1", COUNT) == [figure(cluster, "a1", "search_documents")]
    assert "memory_full" in cluster.problems("a1")

    assert cluster.ask("a1", remedy) in ("OK", 40)
    cluster.wait(0.5)
    assert cluster.ask("a1", "SET k v") == "OK"


@on_each_storage
def test_full_node_builds_its_index_again(storage):
    cluster = started(storage=storage)
    fill(cluster)
    count = cluster.ask("a1", COUNT)
    cluster.stop()
    cluster.start()
    cluster.wait(15)
    assert cluster.ask("a1", COUNT) == count


@with_and_without_core
@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lru"])
def test_cache_stays_near_its_limit(policy, uses_core):
    cluster = started(policy, uses_core=uses_core)
    assert cluster.ask("a1", CREATE) == "OK"
    for first in range(0, 600, 60):
        assert set(write(cluster, range(first, first + 60), expires=True)) <= {0, 1}
        cluster.wait(0.5)
        assert first < 200 or 0.7 * LIMIT < figure(cluster, "a1", "used_memory_keys") < 1.1 * LIMIT
    for node in cluster.nodes:
        assert cluster.ask(node, f"CONFIG SET maxmemory {LIMIT // 2}") == "OK"
    cluster.wait(3)
    assert 0.35 * LIMIT < figure(cluster, "a1", "used_memory_keys") < 0.55 * LIMIT
    assert cluster.ask("a1", COUNT) == [cluster.ask("a1", "DBSIZE")]


def test_replica_without_victims_of_its_own_asks_for_no_more_evictions_than_it_needs():
    cluster = started("volatile-lru")
    assert cluster.ask("a1", CREATE) == "OK"
    write(cluster, range(120), expires=True)
    for key in [f"item:{n}" for n in range(120)]:
        if cluster.replicas("a1", key)[0] == "a1":
            cluster.ask("a1", f"DEL {key}")
    cluster.wait(1)
    half = figure(cluster, "a1", "used_memory_keys") // 2
    assert cluster.ask("a1", f"CONFIG SET maxmemory {half}") == "OK"
    cluster.wait(3)
    assert 0.7 * half < figure(cluster, "a1", "used_memory_keys") < 1.25 * half


@on_each_storage
def test_build_that_does_not_fit_is_given_up_also_after_a_restart(storage):
    cluster = started(storage=storage)
    assert set(write(cluster, range(400))) == {1}
    assert cluster.ask("a1", CREATE) == "OK"
    for _ in range(2):
        cluster.wait(2)
        assert "does not fit into the memory" in cluster.ask("b1", COUNT)
        assert cluster.problems("a1")["index_too_large"].count("no memory for an index") == 3
        assert figure(cluster, "a1", "search_memory_bytes") == 0
        assert cluster.ask("a1", "SET k v") == "OK"
        cluster.stop()
        cluster.start()
        cluster.wait_settled()
    if storage == "rocksdb":
        assert cluster.ask("a1", "FT.DROPINDEX items", CREATE.replace("item:", "item:39")) == "OK"
    else:
        for node in cluster.nodes:
            cluster.ask(node, "CONFIG SET maxmemory 10mb")
    cluster.wait(2)
    assert cluster.ask("a1", COUNT) == [11 if storage == "rocksdb" else 400]
    assert "index_too_large" not in cluster.problems("a1")


def test_a_proxy_creates_no_index_while_the_nodes_are_full():
    cluster = started()
    cluster.start_proxies("p1")
    assert "OOM" in fill(cluster)
    assert cluster.ask("p1", "FT.CREATE more SCHEMA tag TAG").startswith("OOM")


def test_the_name_of_an_index_is_only_text_in_status():
    cluster = started()
    assert set(write(cluster, range(400))) == {1}
    assert cluster.ask("a1", ["FT.CREATE", b"\xff\x1b[2J\n{name}", *CREATE.split()[2:]]) == "OK"
    cluster.wait(2)
    details = [one["detail"] for one in cluster.status("a1")["problems"] if one["kind"] == "index_too_large"]
    assert [r"building \udcff\x1b[2J\n{name}, so" in detail for detail in details] == [True] * 3
