"""Commands and transactions on keys of several primaries behave as on one server.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
SIX = "a1 a2 b1 b2 c1 c2"
TXN_COORDINATOR = "b1"
BOTH = ("MULTI", "INCR almond", "INCR beet", "EXEC")
TRANSFER = ["EVAL", "redis.call('DECR', KEYS[1]) return redis.call('INCR', ARGV[1])", "1", "almond", "beet"]


@pytest.mark.parametrize(
    ("nodes", "primaries"), [("a1 b1 c1", "a1 c1 b1"), (SIX, "b1 b2 a1"), ("a1 a2 a3", "a1 a3 a2")]
)
def test_example_keys_have_three_primaries_and_the_last_coordinates_transactions(
    nodes: str, primaries: str
) -> None:
    cluster = SimCluster.started(nodes)
    cluster.ask("a1", *BOTH)

    assert [cluster.replicas("a1", key)[0] for key in ("almond", "beet", "cocoa")] == primaries.split()
    assert cluster.info(primaries.split()[-1])["keys_borrowed"] == "2"


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("nodes", "storage", "uses_core", "level"),
    [
        (SIX, "disk", True, ONE),
        ("a1 b1 c1", "memory", False, QUORUM),
        ("a1 b1 c1", "redis", True, "DC_SAFE_QUORUM"),
        ("a1 a2 a3", "memory", False, ONE),
    ],
)
def test_commands_work_on_any_keys_and_are_read_immediately(
    nodes: str, storage: Any, uses_core: bool, level: str
) -> None:
    cluster = SimCluster.started(nodes, storage=storage, uses_core=uses_core)
    for name in cluster.nodes:
        client = cluster.connect(name, level)
        assert client.ask("FLUSHALL", "MSETNX almond 1 beet 2") == 1
        assert client.pipeline("MSETNX beet 3 cocoa 3", "MGET almond beet cocoa") == [0, ["1", "2", None]]
        assert client.pipeline(*BOTH, TRANSFER, "GET almond", "GET beet")[3:] == [[2, 3], 4, "1", "4"]
        assert client.ask("EXPIRE almond 100", "RENAME almond cocoa", "TTL cocoa") == 100
        assert client.ask(
            "DEL beet cocoa", "RPUSH almond x y z", "LMOVE almond beet LEFT LEFT", "LRANGE beet 0 -1"
        ) == ["x"]
        assert client.ask("LMPOP 2 cocoa almond RIGHT") == ["almond", ["z"]]
        assert client.ask(
            "COPY almond beet REPLACE",
            "DEL almond",
            "SADD almond m",
            "SMOVE almond cocoa m",
            "SMEMBERS cocoa",
        ) == ["m"]
        assert client.pipeline("DBSIZE", "LRANGE beet 0 -1") == [2, ["y"]]
    cluster.wait_until(lambda: not cluster.total("keys_on_loan"))


def test_watch_sees_writes_at_the_primary_and_at_the_transaction_coordinator() -> None:
    cluster = SimCluster.started()
    client, other = cluster.connect("a1", ONE), cluster.connect(TXN_COORDINATOR, ONE)
    assert client.ask("WATCH almond cocoa", *BOTH) == [1, 1]
    for write in (["INCR almond"], BOTH):
        client.ask("WATCH almond cocoa")
        other.ask(*write)
        assert client.ask(*BOTH) is None
    assert client.ask("WATCH almond beet", *BOTH) == [4, 3]


@pytest.mark.parametrize("then", ["PING", "WATCH cocoa", "WATCH almond", "UNWATCH"])
def test_failed_watch_aborts_the_transaction_until_it_is_repeated(then: str) -> None:
    cluster = SimCluster.started()
    client = cluster.connect(TXN_COORDINATOR)
    others = [name for name in cluster.nodes if name != TXN_COORDINATOR]
    for name in others:
        cluster.kill(name)
    assert client.ask("WATCH almond").startswith(("TIMEOUT", "NOREPLICAS"))
    for name in others:
        cluster.start(name)
    cluster.wait(3)
    aborted = "EXECABORT Transaction discarded because of: WATCH has failed"
    assert client.ask(then, *BOTH) == ([1, 1] if then in ("WATCH almond", "UNWATCH") else aborted)
    assert isinstance(client.ask(*BOTH), list)


def test_object_freq_and_idletime_work_in_a_cross_shard_transaction() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    for name in cluster.nodes:
        cluster.connect(name, ONE).ask("CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0")
    client.ask("SET almond 1", *["GET almond"] * 20)
    counter = client.ask("OBJECT FREQ almond")
    assert client.ask("MULTI", "OBJECT FREQ almond", "SET beet 1", "OBJECT FREQ beet", "EXEC") == [
        counter,
        "OK",
        5,
    ]
    assert counter > 20

    for name in cluster.nodes:
        cluster.connect(name, ONE).ask("CONFIG SET maxmemory-policy allkeys-lru")
    cluster.wait(3.5)
    assert client.ask("GET almond", "MULTI", "OBJECT IDLETIME almond", "OBJECT IDLETIME beet", "EXEC") == [
        0,
        3,
    ]


def test_mget_sees_no_later_transaction_of_its_pipeline() -> None:
    cluster = SimCluster.started()
    for name in cluster.nodes:
        assert cluster.connect(name, ONE).pipeline("MSET almond 0 beet 0", *BOTH, "MGET almond beet", *BOTH)[
            5
        ] == ["1", "1"]


def test_internal_lock_records_appear_in_no_key_listing_or_event() -> None:
    cluster = SimCluster.started()
    client, cache = cluster.connect("a1", ONE), cluster.connect(TXN_COORDINATOR, ONE)
    cache.ask("HELLO 3", "CLIENT TRACKING on BCAST", "CONFIG SET notify-keyspace-events KEAn")
    cache.send(["PSUBSCRIBE", "__keyspace*"])
    keys = sorted(["almond", "beet"])

    assert sorted(client.ask(*BOTH, "KEYS *")) == sorted(client.ask(*BOTH, "SCAN 0 COUNT 1000")[1]) == keys
    assert client.ask(*BOTH, "DBSIZE") == 2
    assert client.ask(*BOTH, "RANDOMKEY") in keys
    assert "db0:keys=2," in client.ask(*BOTH, "INFO keyspace")
    assert cluster.total("keys_on_loan")
    cluster.wait_until(lambda: not cluster.total("keys_on_loan"))
    assert {key for message in cache.pushed if message[0] == "invalidate" for key in message[1]} == {*keys}
    assert {message[2][15:] for message in cache.pushed if message[0] == "pmessage"} == {*keys}


def test_cached_key_is_invalidated_before_the_transaction_is_answered() -> None:
    cluster = SimCluster.started()
    for name in cluster.nodes:
        client = cluster.connect(name, ONE)
        client.ask("HELLO 3", "CLIENT TRACKING on", "GET almond")
        client.ask(*BOTH)
        assert client.pushed == [["invalidate", ["almond"]]]
        cluster.wait_until(lambda: not cluster.total("keys_on_loan"))


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 b1 c1", "a1 a2 a3"])
@pytest.mark.parametrize(
    ("write", "read"), [("RPUSH almond", "LLEN almond"), ("SADD almond", "SCARD almond")]
)
def test_a_large_collection_is_not_sent_again_for_each_transaction(nodes: str, write: str, read: str) -> None:
    cluster = SimCluster.started(nodes)
    client = cluster.connect("a1")
    client.ask([*write.split(), *[f"element{at:040}" for at in range(2000)]])
    client.ask("MULTI", f"{write} first", "INCR beet", "EXEC")
    cluster.wait_until(lambda: not cluster.total("keys_on_loan"))
    before = cluster.bytes_sent

    for at in range(5):
        assert (
            client.ask(f"{write} x{at}", "MULTI", f"{write} y{at}", read, "INCR beet", "EXEC")[1]
            == 2003 + 2 * at
        )
    assert cluster.bytes_sent - before < 50_000


def test_a_key_that_a_transaction_has_persisted_does_not_expire() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    client.ask(
        "SADD almond m", "PEXPIRE almond 30", *BOTH, "MULTI", "PERSIST almond", "PEXPIRE beet 30", "EXEC"
    )
    cluster.wait(0.5)
    assert client.pipeline("SMEMBERS almond", "GET beet", "DBSIZE") == [["m"], None, 1]


def test_a_primary_at_maxmemory_refuses_transactions_that_need_memory() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    client.ask("SET almond 1", "CONFIG SET maxmemory 1")
    assert client.ask(*BOTH).startswith("EXECABORT")
    assert "OOM" in client.ask(["EVAL", "redis.call('INCR', KEYS[2])", "2", "almond", "beet"])
    assert client.ask("MULTI", "DEL almond", "DEL beet", "EXEC") == [1, 0]


def test_datacenters_see_each_others_transactions_at_dc_each_safe_quorum() -> None:
    cluster = SimCluster.started("a1 b1 c1 x1 y1")
    clients = [cluster.connect(name, "DC_EACH_SAFE_QUORUM") for name in ("a1", "x1")]
    for number in range(1, 7):
        assert clients[number % 2].ask(*BOTH) == [number, number]
    assert cluster.ask("a1", *BOTH) == [7, 7]
    assert clients[1].ask("GET almond") == "7"
