"""What is deleted is forgotten by all in the end, never before all have heard of it, and does not return.

Counts have no timestamp, so the collection of tombstones must neither drop new ones nor let old ones return.
"""

from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

KEYS = [f"key:{number}" for number in range(100)]
SETS, DELETES = [f"SET {key} v" for key in KEYS], [f"DEL {key}" for key in KEYS]
COLLECTING = {"repair.interval": 0.2, "repair.tombstone_grace": 1.0}


def run(cluster: SimCluster, *commands: str, level: str = "DC_QUORUM", node: str = "a1") -> list[Any]:
    replies = cluster.connect(node, level).pipeline(*commands)
    assert not [reply for reply in replies if isinstance(reply, ErrorReply)]
    cluster.wait(0.1)
    return replies


def counts(cluster: SimCluster, field: str, nodes: str = "") -> list[int]:
    return [int(cluster.info(name, "stats")[field]) for name in nodes.split() or cluster.nodes]


def wait_collected(cluster: SimCluster, count: int, within_s: int = 12) -> None:
    """Wait until the nodes together have collected so many tombstones of keys and elements, and have none."""
    for _ in range(2 * within_s):
        cluster.wait(0.5)
        left, collected = cluster.total("tombstones"), cluster.total("tombstones_collected")
        if not left and collected >= count:
            return
    pytest.fail(f"{left} tombstones are left, and {collected} of {count} were collected")


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("nodes", "copies"), [("a1", 1), ("a1 b1 c1", 3), ("a1 b1 x1 y1", 4), ("a1 b1 b2 c1", 3)]
)
def test_tombstones_are_collected_on_all_replicas(nodes: str, copies: int) -> None:
    cluster = SimCluster.started(nodes, settings=COLLECTING)
    run(cluster, *SETS, "SADD s a b")
    run(cluster, *DELETES[10:], "SREM s a", f"PEXPIRE {KEYS[1]} 100")
    assert min(counts(cluster, "tombstones")) > 0

    wait_collected(cluster, copies * 92)  # 90 deleted keys, an expired one, and a member

    assert run(cluster, f"EXISTS {' '.join(KEYS)}", "SMEMBERS s", f"GET {KEYS[0]}") == [9, ["b"], "v"]


@pytest.mark.parametrize("nodes", ["a1", "a1 b1 c1 x1"])
def test_an_emptied_collection_is_forgotten_before_its_expiry_time(nodes: str) -> None:
    cluster = SimCluster.started(nodes, settings=COLLECTING)
    run(cluster, "SADD s a", "ZADD z 1 a", "HSETEX h PX 1500 FIELDS 1 a 1", "SADD kept a b")
    run(cluster, *[f"EXPIRE {key} 9000" for key in ("s", "z", "h", "kept")])
    run(cluster, "SREM s a", "ZPOPMIN z", "SREM kept a")

    cluster.wait_until(lambda: all(cluster.stored_keys(name) == {"kept"} for name in cluster.nodes), 15.0)

    run(cluster, "SADD s new")
    for name in cluster.nodes:
        new, kept = run(cluster, "TTL s", "TTL kept", level="DC_ONE", node=name)
        assert (new, kept > 8000) == (-1, True)


@pytest.mark.parametrize("fault", ["isolate", "pause", "kill"])
def test_tombstones_wait_for_a_replica_that_is_down(fault: str) -> None:
    cluster = SimCluster.started(settings=COLLECTING)
    run(cluster, *SETS, "INCR n")
    getattr(cluster, fault)("c1")
    cluster.wait(3.0)
    run(cluster, *DELETES, "DEL n")

    cluster.wait(12.0)

    assert counts(cluster, "tombstones", "a1 b1") == [len(KEYS) + 1] * 2
    assert [cluster.info(name)["tombstones_held_by"] for name in ("a1", "b1")] == ["c1", "c1"]
    assert cluster.logged("collection.held")

    cluster.heal()
    cluster.resume()
    cluster.start()
    cluster.wait_settled()
    wait_collected(cluster, 2 * len(KEYS))

    assert {cluster.info(name)["tombstones_held_by"] for name in cluster.nodes} == {""}
    assert run(cluster, f"EXISTS {' '.join(KEYS)}", "INCR n") == [0, 1]
    assert [cluster.stored_keys(name) for name in cluster.nodes] == [{"n"}] * 3


@pytest.mark.thorough
@pytest.mark.usefixtures("all_slots")
def test_a_snapshot_from_before_a_collection_brings_nothing_back() -> None:
    cluster = SimCluster.started(storage="snapshots", settings=COLLECTING)
    run(cluster, *SETS, "SADD s a b", "INCRBY n 5")
    snapshot = cluster.back_up("c1")
    run(cluster, *DELETES, "SREM s a", "DEL n")
    wait_collected(cluster, 3 * (len(KEYS) + 2))
    cluster.kill("c1")
    cluster.wait(1.0)
    run(cluster, f"SET {KEYS[0]} new", "SADD s c", "INCR n")

    cluster.restore("c1", snapshot)
    cluster.start("c1")
    cluster.wait_settled()

    assert cluster.differences() == []
    assert run(cluster, f"EXISTS {' '.join(KEYS)}", "SCARD s", "GET n", f"GET {KEYS[0]}") == [
        1,
        2,
        "1",
        "new",
    ]
    assert cluster.logged("sync.dropped")


@pytest.mark.usefixtures("few_slots")
def test_an_empty_node_that_has_copied_a_backup_brings_no_deleted_key_back() -> None:
    """c1 ends its initial sync before it reads a1, which alone knows of the collection."""
    steps = """
        write a1; settle; backup old b1; delete a1; wait 4; settle
        unplug a1 b1 c1; restore old b1; wipe c1; start c1; start b1; wait 4; start a1; wait 4; end
    """
    story = check(steps, storage="disk", seeds="a1 b1 c1", settings=COLLECTING)

    story.stage.cluster.admin("a1", "/api/accept-loss")

    story.then("settle")


def with_seeds(nodes: str = "a1 b1 c1", seeds: str = "a1 b1 c1") -> SimCluster:
    return SimCluster.started(nodes, storage="disk", seeds=seeds, settings=COLLECTING)


def count(cluster: SimCluster, node: str, by: int, level: str = "DC_QUORUM") -> None:
    run(cluster, f"INCRBY {{0}}n {by}", f"HINCRBY {{1}}h field {by}", level=level, node=node)


def collect_beside_the_counters(cluster: SimCluster) -> None:
    run(cluster, "SET {0} v", "DEL {0}", "SET {1} v", "DEL {1}")
    wait_collected(cluster, 2 * len(cluster.nodes))


def counters(cluster: SimCluster) -> set[str | None]:
    """The values of both counters on all nodes, once they have nothing left to exchange."""
    cluster.wait_settled()
    cluster.wait(1.0)
    assert cluster.differences() == []
    reads = "GET {0}n", "HGET {1}h field"
    return {cluster.ask(name, read, level="DC_ONE") for name in cluster.nodes for read in reads}


@pytest.mark.thorough
def test_new_counts_survive_the_return_of_the_only_replica_that_has_collected() -> None:
    cluster = with_seeds()
    collect_beside_the_counters(cluster)
    for name in ("a1", "c1"):
        cluster.kill(name)
        cluster.wipe(name)
        cluster.start(name)
        cluster.wait(2.0)
    cluster.kill("b1")
    cluster.wait(1.5)
    count(cluster, "a1", 100)
    cluster.kill()

    for name in ("b1", "a1", "c1"):
        cluster.start(name)
        cluster.wait(4.0)

    assert counters(cluster) == {"100"}


@pytest.mark.sampled
@pytest.mark.parametrize("is_counted_again", [False, True])
def test_deleted_counts_do_not_return_from_a_backup_that_starts_first(is_counted_again: bool) -> None:
    cluster = with_seeds()
    run(cluster, "HSET {1}h other v")
    count(cluster, "a1", 100)
    backup = cluster.back_up("a1")
    assert run(cluster, "DEL {0}n", "HDEL {1}h field") == [1, 1]
    wait_collected(cluster, 6)
    if is_counted_again:
        cluster.kill("a1")
        cluster.wait(1.5)
        count(cluster, "b1", 1)
    cluster.kill()

    cluster.restore("a1", backup)
    cluster.start("a1")
    cluster.wait(4.0)
    cluster.start()

    assert counters(cluster) == {"1" if is_counted_again else None}


@pytest.mark.sampled
@pytest.mark.parametrize("is_counted_again", [False, True])
def test_deleted_counts_do_not_return_from_the_snapshot_of_an_earlier_stop(is_counted_again: bool) -> None:
    """Nothing in such a snapshot shows that later writes exist."""
    cluster = SimCluster.started(storage="snapshots", seeds="a1 b1 c1", settings=COLLECTING)
    run(cluster, "HSET {1}h other v")
    count(cluster, "a1", 100)
    cluster.stop("a1")
    snapshot = cluster.back_up("a1")
    cluster.start("a1")
    cluster.wait_settled()
    assert run(cluster, "DEL {0}n", "HDEL {1}h field") == [1, 1]
    wait_collected(cluster, 6)
    cluster.stop("a1")
    if is_counted_again:
        cluster.wait(1.5)
        count(cluster, "b1", 1)

    cluster.restore("a1", snapshot)
    cluster.start("a1")

    assert counters(cluster) == {"1" if is_counted_again else None}


def test_a_restored_node_keeps_what_it_has_counted_alone() -> None:
    no_hints = {"limits.hints_per_peer": 1}  # so that only the sync brings the counts to the others
    cluster = SimCluster.started(storage="disk", seeds="a1 b1 c1", settings=COLLECTING | no_hints)
    run(cluster, "SET other v")
    backup = cluster.back_up("a1")
    collect_beside_the_counters(cluster)
    cluster.kill("a1")
    cluster.isolate("a1")
    cluster.restore("a1", backup)
    cluster.start("a1")
    cluster.wait(4.0)
    count(cluster, "a1", 1, "DC_ONE")
    assert cluster.info("a1")["hints"] == "0"

    cluster.heal()

    assert counters(cluster) == {"1"}


@pytest.mark.thorough
def test_a_backup_from_before_the_cluster_has_grown_brings_no_deleted_key_back() -> None:
    cluster = with_seeds("a1", seeds="a1")
    run(cluster, "SET {0}n v", "SET other v", level="DC_ONE")
    backup = cluster.back_up("a1")
    assert run(cluster, "DEL {0}n", level="DC_ONE") == [1]
    cluster.wait(5.0)
    cluster.add("b1 c1", settings={"cluster.seeds": "a1"})
    cluster.start()
    cluster.wait(8.0)
    assert cluster.stored_keys("b1") == {"other"}
    cluster.kill("a1")

    cluster.restore("a1", backup)
    cluster.start("a1")

    assert counters(cluster) == {None}


@pytest.mark.parametrize(("add", "read"), [("HINCRBY k f 1", "HGET k f"), ("ZINCRBY k 1 f", "ZSCORE k f")])
def test_counts_of_two_datacenters_add_up_on_an_emptied_key_of_another_type(add: str, read: str) -> None:
    cluster = SimCluster.started("a1 x1")
    clients = [cluster.connect(name, "DC_ONE") for name in cluster.nodes]
    clients[0].ask("SADD k x", "EXPIRE k 99", "SREM k x")
    cluster.wait(0.5)

    for client in clients:
        client.send(add)
    cluster.wait(0.5)

    assert [client.pipeline(read, "TTL k") for client in clients] == [["2", -1]] * 2


@pytest.mark.parametrize("storage", ["memory", "disk", "redis"])
def test_locks_of_a_lost_datacenter_end_with_its_removal(storage: str) -> None:
    cluster = SimCluster.started("a1 b1 x1 y1", seeds="a1 x1", storage=storage, settings=COLLECTING)
    cluster.connect("x1").send("MULTI", *SETS[:20], "EXEC")
    cluster.wait_until(lambda: len(cluster.stored_keys("a1")) > 20, every_s=0.002)  # locks, and a commit log
    cluster.kill("x1 y1")
    cluster.wait(4)
    for name in ("x1", "y1"):
        assert cluster.ask("a1", f"CLUSTER FORGET {name} FORCE") == "OK"

    run(cluster, *SETS[:20], *DELETES[1:20])

    wait_collected(cluster, 2 * 40)
    assert [cluster.stored_keys(name) for name in cluster.running] == [{KEYS[0]}] * 2
