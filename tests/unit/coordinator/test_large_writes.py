"""An MSET or DEL of very many keys on several shards takes few locks, and behaves like a small one."""

from typing import Any

import pytest

from tests.several_keys import CLUSTERS, SIX, mset, repeat, started
from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]
KEYS = [f"k{number}" for number in range(400)]
MGET, DEL = ["MGET", *KEYS], ["DEL", *KEYS]


@pytest.mark.parametrize("name", CLUSTERS)
def test_replies_are_those_of_redis_with_few_locks(name: str) -> None:
    cluster = started(**CLUSTERS[name])
    client = cluster.connect("p1")
    client.pipeline("HSET k1 a b", "RPUSH k2 a", "SET k3 a PX 1", "SET k4 a EX 100", "SET k5 a", "DEL k5")
    cluster.wait(0.01)

    assert client.ask([*DEL, "k1", "k2"]) == 3
    assert cluster.total("keys_borrowed") <= (len(KEYS) if name == "Redis" else 10)
    assert client.pipeline("SET k4 a EX 100", [*mset(1, KEYS), "k0", "last"], "TTL k4", MGET)[1:] == [
        "OK",
        -1,
        ["last", *["1"] * 399],
    ]
    assert client.pipeline(mset(2, KEYS), ["UNLINK", *KEYS[1:]], DEL, DEL, "DBSIZE") == ["OK", 399, 1, 0, 0]
    cluster.wait(0.5)
    assert (cluster.total("keys_on_loan"), cluster.differences()) == (0, [])


def test_other_databases_and_odd_keys_stay_apart() -> None:
    cluster = SimCluster.started(SIX)
    keys: list[Any] = [b"", b"\xff{db0}{k}", b"\xff{db1}k1", b"{}", b"}{", *KEYS]
    client = cluster.connect("a1")
    assert client.pipeline(mset(0, keys), "SELECT 1", mset(1, keys), "DBSIZE")[-1] == len(keys)
    assert client.pipeline(["DEL", *keys], "DBSIZE", "SELECT 0", ["MGET", *keys]) == [
        len(keys),
        0,
        "OK",
        ["0"] * len(keys),
    ]


def test_subscribers_hear_of_each_key_in_order() -> None:
    cluster = SimCluster.started(SIX)
    assert cluster.ask("a1", "CONFIG SET notify-keyspace-events EAn", "SET k0 old") == "OK"
    subscriber = cluster.connect("b2")
    subscriber.send("HELLO 3", "PSUBSCRIBE __keyevent@0__:*")
    cluster.wait(1)

    assert cluster.ask("a1", [*mset(1, KEYS[:9]), "k1", "2"], ["DEL", *KEYS[7:]]) == 2
    cluster.wait(0.5)
    heard = [(one[2].removeprefix("__keyevent@0__:"), one[3]) for one in subscriber.pushed if len(one) == 4]
    new = [(event, key) for key in KEYS[1:9] for event in ("new", "set")]
    assert heard == [("set", "k0"), *new, ("set", "k1"), ("del", "k7"), ("del", "k8")]


def test_watch_sees_the_keys_that_change_and_no_others() -> None:
    cluster = SimCluster.started(SIX)
    cluster.ask("a1", "SET k1 a")
    changed, unchanged = cluster.connect("b1"), cluster.connect("b1")
    assert (changed.ask("WATCH k1"), unchanged.ask("WATCH k2")) == ("OK", "OK")
    assert cluster.ask("a1", DEL) == 1
    assert [one.ask("MULTI", "INCR n", "EXEC") for one in (changed, unchanged)] == [None, [1]]


@pytest.mark.sampled
@pytest.mark.parametrize("name", CLUSTERS)
def test_overlapping_writes_of_all_sizes_get_their_turns(name: str) -> None:
    cluster = started(**CLUSTERS[name])
    pair = [KEYS[100], KEYS[201]]
    script = ["EVAL", f"return {{redis.call('GET', '{pair[0]}'), redis.call('GET', '{pair[1]}')}}", 0]
    clients: list[list[Command]] = [
        [mset("a", KEYS)],
        [mset("b", KEYS[:50:-1])],
        [["DEL", *KEYS[100:300]]],
        [mset("c", pair)],
        [["MGET", *pair]],
        [script],
        ["SET k7 d"],
    ]
    nodes = cluster.nodes
    replies = [
        repeat(cluster, cluster.connect(nodes[at % len(nodes)]), [one], 0) for at, one in enumerate(clients)
    ]

    cluster.wait_until(lambda: min(map(len, replies)) >= 5, 5)

    assert {*replies[0], *replies[1], *replies[3], *replies[6]} == {"OK"}
    assert set(replies[2]) <= {0, 2, 200}
    assert all([first == second for first, second in [*replies[4], *replies[5]]])


@pytest.mark.sampled
@pytest.mark.parametrize("victim", ["a1", "a2", "b1", "b2", "c1", "c2", ""])
def test_acknowledged_write_survives_a_power_failure_before_it_is_applied(victim: str) -> None:
    cluster = SimCluster.started(SIX, storage="disk")
    cluster.connect("a1").send(mset(1, KEYS), then=lambda replies: cluster.after(0, strike))

    def strike() -> None:
        cluster.kill(victim, power=True)

    cluster.wait(2)
    assert cluster.running != cluster.nodes
    if not victim:
        cluster.start()
        cluster.wait_settled()
    assert cluster.ask(cluster.running[0], MGET) == ["1"] * len(KEYS)
