"""A cache at its limit collects tombstones early, and a replica that was left out brings no key back."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

ONE = "DC_ONE"
LIMIT, FEW = 40_000, 350
"""The limit, and the tombstones that a quarter of it holds, with those of a round."""
MANY = 750
"""The tombstones that the limit and a quarter hold."""
WRITES = ("SET string 1", "INCR counter", "HINCRBY hash gone 1", "HSET hash kept 1", "RPUSH list 1")
DELETES = ("DEL string", "DEL counter", "HDEL hash gone", "DEL list")
FILL = "SET {} " + "v" * 200 + " EX 9000"
SET_AND_DELETE = ("SET {} v", "DEL {}")
NO_HINTS = {"hints.max_window": 0.5}
"""Hints would tell a replica of the deletes whose tombstones are gone."""
KEY_OF = {"a1": "k", "b1": "k1", "c1": "q"}
"""A key of which each of three racks is the primary. Transactions of several primaries run on `b1`."""


def cache(nodes: str, policy: str, settings: dict[str, Any] | None = None, **options: Any) -> SimCluster:
    limits = {"limits.max_memory": LIMIT, "limits.max_memory_policy": policy, "repair.interval": 0.3}
    return SimCluster.started(nodes, storage="disk", settings=limits | (settings or {}), **options)


def stat(cluster: SimCluster, node: str, field: str) -> int:
    return int(cluster.info(node, "stats")[field])


def used(cluster: SimCluster) -> list[int]:
    return [int(cluster.info(name, "memory")["used_memory_keys"]) for name in cluster.nodes]


def churn(cluster: SimCluster, node: str, *forms: str, level: str = "DC_QUORUM") -> int:
    """Run these commands for 1000 new keys. Return the most tombstones that the node had meanwhile."""
    client, replies, most = cluster.connect(node, level), [], 0
    for first in range(0, 1000, 25):
        keys = [f"{node}:{number}" for number in range(first, first + 25)]
        client.send(*[form.format(key) for key in keys for form in forms], then=replies.extend)
        cluster.wait(0.05)
        most = max(most, stat(cluster, node, "tombstones"))
    assert replies == ["OK" if form.startswith("SET") else 1 for form in forms] * 1000
    return most


@pytest.mark.parametrize("nodes", ["a1", "a1 b1 c1"])
def test_evicted_keys_leave_nothing_behind(nodes: str) -> None:
    cluster = cache(nodes, "allkeys-lru")

    assert churn(cluster, "a1", FILL) < FEW

    cluster.wait(0.5)
    assert cluster.differences() == []
    assert all(0.9 * LIMIT < size <= LIMIT for size in used(cluster))
    assert cluster.total("evicted_keys") > 800


@pytest.mark.thorough
def test_emptied_collections_do_not_stay_until_they_expire() -> None:
    cluster = cache("a1 b1 c1", "allkeys-lru")
    cluster.kill("c1")
    cluster.wait(3.0)
    assert churn(cluster, "a1", "SADD {} v", "EXPIRE {} 9000", "SREM {} v") < FEW


@pytest.mark.thorough
def test_a_key_in_constant_transactions_with_another_primary_loses_its_tombstones() -> None:
    cluster = cache("a1 b1 c1", "noeviction")
    client, key, counter = cluster.connect("a1"), KEY_OF["a1"], KEY_OF["c1"]
    for number in range(130):
        members = " ".join([f"{number}:{one}" for one in range(5)])
        writes = f"SADD {key} kept {members}", f"SREM {key} {members}", f"HINCRBY {counter} f 1"
        assert client.ask("MULTI", *writes, "EXEC")[1:] == [5, number + 1]
        cluster.wait(0.05)

    assert stat(cluster, "a1", "tombstones_collected") > 250  # of 650
    assert client.pipeline(f"SMEMBERS {key}", f"HGET {counter} f") == [["kept"], "130"]
    cluster.wait(0.5)
    assert cluster.differences() == []


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
def test_large_values_can_be_evicted_as_soon_as_their_transaction_ends(uses_core: bool) -> None:
    cluster = cache("a1 b1 c1", "volatile-ttl", uses_core=uses_core)
    client = cluster.connect("a1")
    client.ask("SET {k}last v EX 99000")
    for number in range(6):
        write = f"SET {{k}}{number} {'v' * 17_000} EX 9000"
        assert client.ask("MULTI", write, f"SET {KEY_OF['c1']} 1", "EXEC") == ["OK", "OK"]
        cluster.wait(0.5)

    assert max(used(cluster)) < LIMIT
    client.ask(f"SET {{k}}more {'v' * 10_000} EX 99000", "SET k 1")
    assert client.ask("EXISTS {k}last {k}more") == 2


def test_keys_in_a_transaction_of_several_primaries_cause_no_refusal() -> None:
    limits = {"limits.max_memory": LIMIT, "limits.max_memory_policy": "allkeys-lru"}
    cluster = SimCluster.started("a1 a2 a3", settings=limits)
    client = cluster.connect("a1", ONE)
    for _ in range(5):
        writes = f"SET {cluster.key_of('a1')} {'v' * LIMIT}", f"SET {cluster.key_of('a3')} 1"
        assert client.ask("MULTI", *writes, "EXEC") == ["OK", "OK"]
        cluster.wait(0.02)


def test_a_primary_without_keys_that_expire_lets_the_others_evict() -> None:
    cluster = cache("a1 b1 c1", "volatile-lru")
    client, lasting = cluster.connect("a1"), KEY_OF["c1"]
    client.pipeline(*[f"SET lasting{number} v" for number in range(60)])
    for number in range(60):
        assert client.ask(f"SET {{k}}{number} {'v' * 900} EX 9000") == "OK"
        assert client.ask(f"SET {lasting} 1") == "OK"

    assert "OOM" in client.ask(*[f"SET {{{lasting}}}{number} {'v' * 900}" for number in range(60)])

    cluster.wait(1.0)
    assert max(used(cluster)) < 1.3 * LIMIT


VOLATILE = {"limits.max_memory": 150_000, "limits.max_memory_policy": "volatile-lru"}


@pytest.mark.parametrize(
    ("nodes", "storage"), [("a1 a2 b1 c1", "memory"), ("a1 b1 c1", "rocksdb"), ("a1 b1 c1", "redis")]
)
@pytest.mark.parametrize("has_events", [False, True])
def test_a_full_replica_has_keys_evicted_whose_primaries_have_room(
    nodes: str, storage: Any, has_events: bool
) -> None:
    cluster = SimCluster(nodes, storage="memory", settings=VOLATILE)
    cluster.wipe("a1", storage=storage)
    cluster.start()
    cluster.wait_settled()
    assert cluster.ask("b1", ["CONFIG", "SET", "notify-keyspace-events", "Exeg" * has_events]) == "OK"
    subscriber = cluster.connect("b1")
    subscriber.ask("HELLO 3")
    subscriber.send("SUBSCRIBE __keyevent@0__:evicted __keyevent@0__:expired __keyevent@0__:del")
    lasting = [f"lasting{number}" for number in range(30)]
    replies = cluster.ask_each("a1", [f"SET {key} v" for key in lasting])
    for wave in range(10):
        replies += cluster.ask_each("a1", [f"SET {wave}:{at} {'v' * 4000} EX 999" for at in range(30)])
        cluster.wait(0.4)

    assert set(replies) == {"OK"}
    assert max(used(cluster)[-2:]) < 1.25 * 150_000
    assert cluster.ask("a1", ["EXISTS", *lasting]) == len(lasting)
    assert cluster.differences() == []
    events = [(channel, key) for kind, channel, key in subscriber.pushed if kind == "message"]
    gone = {f"{wave}:{at}" for wave in range(10) for at in range(30)} - set(cluster.ask("a1", "KEYS *"))
    assert sorted(events) == [("__keyevent@0__:evicted", key) for key in sorted(gone) if has_events]


@pytest.mark.usefixtures("few_slots")
def test_a_cache_takes_writes_while_only_some_racks_have_grown() -> None:
    grow = "add a2 joins=True; add b2 joins=True; start a2 b2; wait 6"
    check(
        f"{grow}; {'flood a1; try-write c1; ' * 8} end", storage="memory", seeds="a1 b1 c1", settings=VOLATILE
    )


def test_a_key_that_loses_its_expiry_time_on_the_way_to_its_primary_stays() -> None:
    cluster, key = cache("a1 b1 c1", "volatile-lru"), KEY_OF["a1"]
    cluster.ask("a1", f"SET {key} {'v' * 9000} EX 999")
    cluster.wait(0.1)
    cluster.connect("c1").send("CONFIG SET maxmemory 1000", f"SET {KEY_OF['c1']} v")
    assert cluster.ask("a1", f"PERSIST {key}") == 1

    cluster.wait(1.0)
    assert cluster.ask("a1", f"EXISTS {key}") == 1


@pytest.mark.thorough
def test_noeviction_collects_early_and_waits_for_a_down_replica_without_refusing() -> None:
    cluster = cache("a1 b1 c1", "noeviction")
    assert churn(cluster, "a1", *SET_AND_DELETE) < FEW
    cluster.kill("c1")
    cluster.wait(1.5)
    assert churn(cluster, "b1", *SET_AND_DELETE) >= 1000


def assert_deleted(cluster: SimCluster) -> None:
    assert cluster.differences() == []
    for name in cluster.nodes:
        assert cluster.connect(name, ONE).pipeline("EXISTS string counter list", "HEXISTS hash gone") == [
            0,
            0,
        ]


@pytest.mark.thorough
@pytest.mark.parametrize("fault", ["kill", "isolate"])
def test_replica_that_missed_an_early_tombstone_collection_brings_no_deleted_key_back(fault: str) -> None:
    cluster = cache("a1 b1 c1", "volatile-lru", NO_HINTS)
    cluster.ask("a1", *WRITES)
    cluster.wait(0.1)
    getattr(cluster, fault)("c1")
    cluster.wait(3.0)
    assert cluster.connect("a1").pipeline(*DELETES, "INCR new") == [1] * 5
    assert churn(cluster, "a1", FILL) < FEW
    assert ("counter" in cluster.stored_keys("a1"), stat(cluster, "a1", "hints")) == (False, 0)

    cluster.start()
    cluster.heal()
    cluster.wait(4.0)

    assert_deleted(cluster)
    for name in cluster.nodes:
        assert cluster.connect(name, ONE).pipeline("HKEYS hash", "GET new") == [["kept"], "1"]
    assert churn(cluster, "c1", FILL) < FEW


@pytest.mark.thorough
def test_a_stopped_node_with_another_list_of_nodes_is_left_out_of_collections() -> None:
    cluster = cache("a1 b1 c1", "volatile-lru")
    cluster.ask("a1", *WRITES)
    cluster.wait(0.1)
    cluster.kill("c1")
    cluster.edit("a1 b1 c1 c2", on="c1")
    cluster.start("c1")
    cluster.wait(1.0)
    cluster.kill("c1")
    cluster.wait(3.0)
    assert cluster.connect("a1").pipeline(*DELETES) == [1] * 4

    assert churn(cluster, "a1", FILL) < FEW

    cluster.edit("a1 b1 c1", on="c1")
    cluster.start("c1")
    cluster.wait(4.0)
    assert cluster.differences() == []
    assert cluster.ask("c1", "EXISTS string counter list", level=ONE) == 0


@pytest.mark.sampled
@pytest.mark.parametrize("deleter", ["a1", "b1"])
def test_no_key_returns_when_both_sides_of_a_cut_have_collected(deleter: str) -> None:
    cluster = cache("a1 b1", "allkeys-lfu", NO_HINTS)
    cluster.ask("a1", *WRITES)
    cluster.isolate("a1")
    cluster.wait(3.0)
    assert cluster.connect(deleter, ONE).pipeline(*DELETES) == [1] * 4
    for name in cluster.nodes:
        assert churn(cluster, name, *SET_AND_DELETE, level=ONE) < MANY

    cluster.heal()
    cluster.wait(4.0)

    assert_deleted(cluster)


@pytest.mark.thorough
def test_a_minority_whose_keys_only_expire_evicts_no_quorum_write() -> None:
    cluster = cache("a1 b1 c1", "allkeys-lru")
    cluster.ask("a1", *[f"SET {{t}}{number} v PX 6000" for number in range(200)])
    cluster.wait(0.5)
    cluster.isolate("c1")
    cluster.wait(4.0)
    assert cluster.ask("a1", "SET {t}lock mine") == "OK"
    cluster.wait(5.0)

    cluster.heal()
    cluster.wait(5.0)

    assert cluster.differences() == []
    assert cluster.ask("a1", "GET {t}lock") == "mine"
    assert stat(cluster, "c1", "tombstones") == 0


@pytest.mark.thorough
def test_a_minority_that_collects_alone_leaves_no_part_of_a_collection() -> None:
    cluster = cache("a1 b1 c1", "allkeys-lru", NO_HINTS)  # a flood of hints could make the majority collect
    cluster.ask("a1", "HSET {t}old first 1")
    cluster.wait(0.1)
    cluster.isolate("c1")
    cluster.wait(4.0)
    assert cluster.connect("a1").pipeline("HSET {t}old second 1", "SADD {t}new first") == [1, 1]
    cluster.wait(0.5)
    alone = cluster.connect("c1", ONE)
    for first in range(0, 1000, 10):
        if not stat(cluster, "c1", "tombstones_collected"):
            alone.ask(*[f"SET {{t}}{number} v PX 20" for number in range(first, first + 10)])
            cluster.wait(0.1)  # so that too few tombstones are left for a second round
    cluster.wait(3.0)
    assert stat(cluster, "c1", "tombstones_collected")
    assert alone.ask("HLEN {t}old") == 1
    assert cluster.connect("a1").pipeline("SADD {t}new second", "SADD {t}later first") == [1, 1]

    cluster.heal()
    cluster.wait(5.0)

    assert cluster.differences() == []
    assert cluster.connect("a1").pipeline("EXISTS {t}old {t}new", "SCARD {t}later") == [0, 1]


def test_expiry_goes_on_without_a_pause_until_no_key_is_due() -> None:
    cluster = SimCluster.started("a1")
    cluster.ask("a1", ["MSETEX", 20_000, *sorted(2 * list(range(20_000))), "PX", 1], level=ONE)
    cluster.wait(0.2)
    assert stat(cluster, "a1", "expired_keys") == 20_000


def test_keys_of_any_type_are_evicted_and_published() -> None:
    cluster = cache("a1", "allkeys-lru")
    listener, writer = cluster.connect("a1", ONE), cluster.connect("a1", ONE)
    listener.ask("HELLO 3", "CONFIG SET notify-keyspace-events Ee maxmemory-samples 64", "HSET hash field 1")
    listener.send("SUBSCRIBE __keyevent@0__:evicted")

    for key in ("first", "second"):
        cluster.wait(0.005)
        assert writer.ask(f"SET {key} {'v' * LIMIT}") == "OK"
    cluster.wait(0.005)

    assert [push[2] for push in listener.pushed if push[0] == "message"][:2] == ["hash", "first"]
