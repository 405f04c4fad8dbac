"""A node that cannot write is not primary while another replica can, and `status` shows what is at stake."""

from math import inf
from random import Random
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

ALL = "a1 b1 c1"
KEY_OF = {"a1": "k", "b1": "k1", "c1": "q"}
"""A key of which each node is the first primary."""
STORAGE = {"short": "redis", "below reserve": "rocksdb", "failing": "redis"}


def become(cluster: SimCluster, state: str, nodes: str, then_s: float = 2.5) -> None:
    """`short` of memory, a server takes only deletes. With a disk `below reserve`, a node refuses writes of
    clients, but stores those of peers. While `failing`, it has writes that it cannot store."""
    if state == "healthy":
        cluster.crowd_storage(nodes, 0)
        cluster.fill_storage(nodes, after_writes=inf)
    elif state == "failing":
        cluster.fill_storage(nodes)
        for name in nodes.split():
            cluster.connect(name, "DC_ONE").send(f"SET {{{KEY_OF[name]}}}unstored v")
    else:
        if state == "short":  # so that the last sixteenth has room for what peers send
            cluster.ask("a1", f"SET ballast {'v' * 200_000}")
            cluster.wait(0.1)
        cluster.crowd_storage(nodes)
    cluster.wait(then_s)


def cluster_with(state: str, nodes: str, **options: Any) -> SimCluster:
    cluster = SimCluster.started(storage=STORAGE[state], **options)
    become(cluster, state, nodes)
    return cluster


def outcomes(cluster: SimCluster, level: str = "DC_QUORUM") -> set[str]:
    """The first words of the replies to writes on all ranges, through all nodes."""
    writes = [f"SET {key} v" for key in KEY_OF.values()]
    return {cluster.ask(name, one, level=level).split()[0] for name in cluster.running for one in writes}


def primaries(cluster: SimCluster) -> set[str]:
    return {cluster.where(name, key)["leader"] for name in cluster.running for key in KEY_OF.values()}


def sole_writers(cluster: SimCluster) -> set[str]:
    """The nodes without which some keys take no writes, so that `drain` would warn."""
    ranges = cluster.status("a1")["datacenters"][0]["ranges"]
    return {one["writers"][0] for one in ranges if len(one["writers"]) == 1}


@pytest.mark.sampled
@pytest.mark.parametrize("state", STORAGE)
def test_other_replicas_take_over_until_the_node_has_room(state: str) -> None:
    cluster = cluster_with(state, "a1")
    assert (primaries(cluster), outcomes(cluster)) == ({"b1", "c1"}, {"OK"})
    assert cluster.ask("a1", "GET k", level="DC_ONE") == "v"
    become(cluster, "healthy", "a1")
    assert (primaries(cluster), outcomes(cluster)) == ({"a1", "b1", "c1"}, {"OK"})


def limit_memory(cluster: SimCluster, nodes: str, limit: int, policy: str) -> None:
    for name in nodes.split():
        assert cluster.ask(name, f"CONFIG SET maxmemory {limit} maxmemory-policy {policy}") == "OK"
    for _ in range(2):
        outcomes(cluster)  # only a write shows that nothing can be evicted
        cluster.wait(1.0)


@pytest.mark.sampled
@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
@pytest.mark.parametrize("full", ["a1", "a1 b1"])
def test_replicas_with_room_take_over_from_those_above_their_limits(policy: str, full: str) -> None:
    cluster = SimCluster.started()
    limit_memory(cluster, full, 1, policy)
    assert (primaries(cluster), outcomes(cluster)) == (set(cluster.nodes) - set(full.split()), {"OK"})
    assert cluster.ask("a1", ["EVAL", "#!lua\nreturn 1", 0]) == 1
    limit_memory(cluster, full, 1 << 20, policy)
    assert (primaries(cluster), outcomes(cluster)) == ({"a1", "b1", "c1"}, {"OK"})


@pytest.mark.sampled
@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
def test_primaries_stay_if_all_replicas_are_above_their_limits(policy: str) -> None:
    cluster, seen = SimCluster.started(), set()
    assert outcomes(cluster) == {"OK"}
    clients = [cluster.connect(name) for name in cluster.nodes]

    for client in clients:
        client.send(f"CONFIG SET maxmemory 1 maxmemory-policy {policy}")
    for _ in range(25):
        outcomes(cluster)
        cluster.wait(0.08)
        seen.add(tuple([cluster.where(name, key)["leader"] for name, key in KEY_OF.items()]))

    assert (outcomes(cluster), seen) == ({"OOM"}, {("a1", "b1", "c1")})


@pytest.mark.thorough
def test_primary_at_maxmemory_is_replaced_although_pops_keep_it_just_below_the_limit() -> None:
    cluster, refused = SimCluster.started(), []
    cluster.ask("c1", "CONFIG SET maxmemory 50000")
    client, push = cluster.connect("a1"), f"RPUSH {KEY_OF['c1']} {'x' * 1000}"

    for _ in range(200):
        client.ask(push)
        refused.append(str(client.ask(push)).startswith("OOM"))
        client.ask(f"LPOP {KEY_OF['c1']}")
        cluster.wait(0.03)

    assert any(refused)
    assert not any(refused[100:])


@pytest.mark.thorough
def test_former_primary_at_maxmemory_evicts_once_its_policy_allows_that() -> None:
    cluster = SimCluster.started()
    limit_memory(cluster, "a1", 20_000, "noeviction")
    client = cluster.connect("a1")
    for at in range(300):
        client.ask(f"SET e{at} {'v' * 100} EX 100")
    cluster.wait(2.0)
    assert primaries(cluster) == {"b1", "c1"}

    cluster.ask("a1", "CONFIG SET maxmemory-policy volatile-lru")
    cluster.wait(2.0)

    assert int(cluster.info("a1")["evicted_keys"]) > 0


def test_a_refusal_has_the_reason_of_the_best_replica_if_none_can_write() -> None:
    cluster = SimCluster(storage="rocksdb")
    cluster.wipe("b1", storage="redis")
    cluster.start()
    cluster.wait_settled()
    become(cluster, "short", "b1", 0.0)
    become(cluster, "below reserve", "a1 c1")

    assert outcomes(cluster) == {"OOM"}
    assert cluster.ask("a1", "DEL k") == 0


@pytest.mark.parametrize(("state", "level"), [("below reserve", "DC_QUORUM"), ("failing", "DC_ONE")])
def test_a_transaction_that_only_reads_needs_no_room(state: str, level: str) -> None:
    cluster = cluster_with(state, ALL)
    assert outcomes(cluster, "DC_ONE") == {"MISCONF"}
    for name in cluster.nodes:
        assert cluster.ask(name, "MULTI", "GET k", "STRLEN k", "EXEC", level=level) == [None, 0]


@pytest.mark.parametrize(("state", "outcome"), [("failing", "MISCONF"), ("below reserve", "OK")])
def test_a_flush_is_refused_only_if_it_cannot_be_stored(state: str, outcome: str) -> None:
    assert cluster_with(state, ALL).ask("a1", "FLUSHALL", level="DC_ONE").split()[0] == outcome


def test_a_flush_in_each_datacenter_does_not_wait_for_a_full_replica() -> None:
    assert cluster_with("failing", "b1").ask("a1", "FLUSHALL", level="DC_EACH_SAFE_QUORUM") == "OK"


def test_a_quorum_write_is_refused_early_if_replicas_cannot_write() -> None:
    cluster = cluster_with("failing", "a1 b1")
    assert outcomes(cluster) == {"NOREPLICAS"}
    assert "storage is full or fails" in cluster.ask("c1", "SET k v")
    assert outcomes(cluster, "DC_ONE") == {"OK"}


def test_writes_of_unknown_outcome_that_full_replicas_cannot_commit_stop_no_write_at_dc_one() -> None:
    cluster = cluster_with("failing", "a1")
    cluster.delay("b1", "c1", 0.1, is_one_way=True)  # so that the writes begin before its report arrives
    cluster.fill_storage("b1")

    assert cluster.ask("c1", "SET q v").startswith("UNKNOWN")
    cluster.wait(3.0)

    assert cluster.ask("a1", "SET {q}other v", level="DC_ONE") == "OK"


@pytest.mark.thorough
def test_a_node_that_cannot_write_counts_for_no_quorum_until_a_third_replica_is_back() -> None:
    cluster, replies = cluster_with("failing", "a1"), []
    cluster.kill("c1")
    cluster.wait(2.5)
    assert outcomes(cluster) == {"NOREPLICAS"}

    cluster.delay("c1", "a1 b1", 0.02, is_one_way=True)
    cluster.start("c1")
    for at in range(200):
        cluster.connect("b1").send(f"SET key{at} v", then=replies.extend)
        cluster.wait(0.02)

    assert {reply.split()[0] for reply in replies} == {"NOREPLICAS", "OK"}
    assert outcomes(cluster) == {"OK"}


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(3))
def test_storage_that_fills_and_heals_quickly_loses_no_acknowledged_write(seed: int) -> None:
    cluster, rng = SimCluster(storage="redis", seed=seed), Random(seed)
    cluster.wipe(cluster.nodes[seed], storage="rocksdb")
    cluster.start()
    cluster.wait_settled()
    sent = []

    for step in range(12):
        name = rng.choice(cluster.nodes)
        rng.choice(
            [
                cluster.fill_storage,
                cluster.crowd_storage,
                *[lambda one: become(cluster, "healthy", one, 0)] * 2,
            ]
        )(name)
        for at in range(rng.randint(2, 20)):
            for through in cluster.nodes:
                value, client = f"{through}:{step}:{at}", cluster.connect(through)
                sent.append((value, client.send(f"SET {value} v", f"RPUSH list:{through} {value}")))
            cluster.wait(0.01)
    become(cluster, "healthy", ALL)
    cluster.wait_settled()

    stored = [value for value, replies in sent if replies[0] == "OK"]
    pushed = {value for value, replies in sent if not isinstance(replies[1], ErrorReply)}
    assert 0 < len(stored) < len(sent)
    assert cluster.differences() == []
    assert cluster.ask("a1", ["EXISTS", *stored]) == len(stored)
    assert pushed <= {one for name in cluster.nodes for one in cluster.ask("a1", f"LRANGE list:{name} 0 -1")}


@pytest.mark.parametrize("fullness", [0.95, 1.2])
def test_a_full_server_takes_only_deletes_until_it_has_room(fullness: float) -> None:
    cluster, keys = SimCluster.started("a1", storage="redis"), [f"k{number}" for number in range(20)]

    def write(value: str) -> set[str]:
        return {cluster.ask("a1", f"SET {key} {value}") for key in keys}

    assert write("v" * 5000) == {"OK"}
    cluster.crowd_storage("a1", fullness)
    cluster.wait(0.6)  # one tick measures, and the next one acts
    [refusal] = write("refused")
    assert "the last sixteenth is for deletes" in refusal

    assert cluster.ask("a1", ["DEL", *keys[:10]]) == 10
    cluster.wait(1.0)
    assert write("new") == {"OK"}


def test_full_disks_are_a_warning_until_writes_fail() -> None:
    cluster = cluster_with("below reserve", "b1")
    assert cluster.problems("a1") == {"disk_full": "The disk of b1 is full"}
    assert cluster.metric("a1", "writable_ratio") == 1

    become(cluster, "below reserve", ALL)

    assert cluster.problems("a1")["keys_unavailable"] == "Writes fail"
    assert cluster.metric("a1", "writable_ratio") == 0


def test_a_refusal_for_a_full_disk_counts_as_failed_on_the_node_that_was_asked() -> None:
    cluster = cluster_with("below reserve", ALL)
    for name in cluster.nodes:
        assert cluster.ask(name, "SET k v").startswith("MISCONF")
    assert [cluster.metric(name, 'failed_total{error="MISCONF"}') for name in cluster.nodes] == [1, 1, 1]


@pytest.mark.parametrize(
    ("state", "full", "down"),
    [("below reserve", "b1 c1", ""), ("short", "b1 c1", ""), ("below reserve", "b1", "c1")],
)
def test_spare_replicas_is_zero_if_only_one_replica_can_write(state: str, full: str, down: str) -> None:
    cluster = cluster_with(state, full)
    if down:
        cluster.kill(down)
        cluster.wait(2.0)

    assert cluster.status("a1")["datacenters"][0]["spare_replicas"] == 0
    assert cluster.metric("a1", "spare_replicas") == 0
    assert sole_writers(cluster) == {"a1"}


@pytest.mark.parametrize(("level", "spares"), [("DC_ONE", 1), ("DC_QUORUM", 0)])
def test_spare_replicas_does_not_count_a_replica_whose_storage_fails(level: str, spares: int) -> None:
    cluster = cluster_with("failing", "b1", settings={"consistency.read": level, "consistency.write": level})
    assert [cluster.metric(name, "spare_replicas") for name in ("a1", "b1")] == [spares, spares]


def with_full_memory_on_b1() -> SimCluster:
    cluster = SimCluster.started()
    cluster.ask("b1", "CONFIG SET maxmemory 1000")
    cluster.wait(0.1)
    cluster.ask("a1", f"SET k {'v' * 2000}")
    return cluster


def test_primary_is_the_sole_writer_if_the_next_replica_is_at_maxmemory() -> None:
    cluster = with_full_memory_on_b1()
    assert sole_writers(cluster) == {"a1"}
    assert cluster.metric("b1", "spare_replicas") == -1


def test_full_memory_makes_keys_unwritable_until_other_replicas_take_over() -> None:
    cluster = with_full_memory_on_b1()
    found = cluster.problems("a1")
    del found["memory_limits_differ"]
    assert found == {"keys_unavailable": "Writes fail", "memory_full": "The memory of b1 is full"}
    assert 0 < cluster.metric("b1", "writable_ratio") < 1

    cluster.wait(2.0)

    assert list(cluster.problems("a1")) == ["memory_full", "memory_limits_differ"]
    assert cluster.metric("b1", "writable_ratio") == 1
