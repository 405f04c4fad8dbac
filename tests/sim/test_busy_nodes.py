"""Long work is a pause, and no error or failover. A node that only seems to work is still replaced.

The keys `almond`, `beet` and `cocoa` have the primaries a1, c1 and b1, which is the transaction coordinator.
"""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

LONG_S = 7.0
"""Longer than a request may take."""


def started(nodes: str = "a1 b1 c1") -> SimCluster:
    cluster = SimCluster.started(nodes)
    cluster.wait(3.0 if len(cluster.nodes) > 3 else 1.0)  # links between nodes without common slots close
    cluster.log.clear()
    return cluster


def send_all_kinds(cluster: SimCluster, node: str, level: str, tag: str) -> list[tuple[list[Any], list[Any]]]:
    """Send requests through a node, each kind on its own connection. Return actual and right replies."""
    a, b, c = (f"{{{key}}}{node}{tag}" for key in ("almond", "beet", "cocoa"))
    kinds: list[tuple[list[str], list[Any]]] = [
        ([f"INCR {a}"], [1]),
        ([f"GET {b}none"], [None]),
        ([f"INCR {b}", f"INCR {b}", f"INCR {c}", f"INCR {b}"], [1, 2, 1, 3]),
        ([f"MSETNX {a}x v {b}x v", f"APPEND {b}x w"], [1, 2]),
        (["MULTI", f"INCR {a}y", f"INCR {c}y", "EXEC"], ["OK", "QUEUED", "QUEUED", [1, 1]]),
        ([f"RPUSH {a}jobs one", f"BLPOP {a}jobs 0.1"], [1, [f"{a}jobs", "one"]]),
        (["KEYS none*"], [[]]),
    ]
    return [(cluster.connect(node, level).send(*commands), right) for commands, right in kinds]


@pytest.mark.parametrize("level", [QUORUM, "DC_ONE"])
@pytest.mark.parametrize(
    ("nodes", "steps"),
    [
        ("a1 b1 c1", ["a1", "b1 c1"]),
        ("a1 b1 c1", ["b1", "a1 c1", "b1"]),
        ("a1 b1 c1", ["a1 b1 c1"]),
        ("a1 a2 b1 b2 c1 c2", ["a2", "b1 c1"]),
    ],
)
def test_requests_through_any_node_outlast_long_work(nodes: str, steps: list[str], level: str) -> None:
    cluster, sent = started(nodes), []
    for number, working in enumerate(steps):
        cluster.work(working, LONG_S)
        for tag, wait_s in (("early", 2.0), ("late", LONG_S - 2.0 + 0.001)):
            sent += [
                one
                for node in cluster.nodes
                for one in send_all_kinds(cluster, node, level, f"{tag}{number}")
            ]
            cluster.wait(wait_s)
    cluster.wait(2.0)

    assert [(replies, right) for replies, right in sent if replies != right] == []
    assert [line for line in cluster.log if "peer.down" in line or "peer.tunnel" in line] == []


@pytest.mark.parametrize("level", [QUORUM, "DC_ONE"])
def test_a_pipeline_outlasts_the_long_work_of_the_node_that_has_locked_its_key(level: str) -> None:
    cluster = started("a1 a2 b1 b2 c1 c2")  # a1 is the transaction coordinator
    key, client = cluster.key_of("a2"), cluster.connect("c1", level)
    assert client.ask(f"GET {key}") is None  # it opens the link
    assert cluster.ask("a1", f"MSETNX {key} 0 cocoa 0", level=level) == 1
    cluster.work("a1", LONG_S)

    replies = client.pipeline(f"INCR {{{key}}}x", f"INCR {key}", f"INCR {key}", f"INCR {{{key}}}x")

    assert replies == [1, 1, 2, 2]


@pytest.mark.parametrize("working", ["a1", "a1 b1", "b2"])
@pytest.mark.parametrize("uses_core", [True, False])
def test_reads_of_locked_keys_outlast_long_work(working: str, uses_core: bool) -> None:
    cluster = SimCluster.started(
        "a1 a2 b1 b2 c1 c2", uses_core=uses_core
    )  # a1 is the transaction coordinator
    cluster.start_proxies("p1")
    cluster.wait(2)
    keys = [cluster.key_of(node) for node in ("a2", "b1", "b2", "c2")]
    key, free = keys[0], f"{{{keys[0]}}}free"
    kinds: list[tuple[list[Any], list[Any]]] = [
        ([f"GET {key}"], ["1"]),
        ([f"GET {free}", f"GET {key}", f"GET {free}", f"GET {keys[3]}"], [None, "1", None, "1"]),
        ([["MGET", *keys], ["EXISTS", *keys]], [["1"] * 4, 4]),
        ([["EVAL_RO", "return redis.call('GET', KEYS[1])", 1, key]], ["1"]),
    ]
    clients = [(cluster.connect(node), *kind) for node in (*cluster.nodes, "p1") for kind in kinds]
    for client, commands, _ in clients:
        client.pipeline(*commands)  # that opens the links
    assert cluster.ask("c1", ["MSET", *[word for key in keys for word in (key, 1)]]) == "OK"

    cluster.work(working, 2 * LONG_S)
    sent = [(client.send(*commands), right) for client, commands, right in clients]
    cluster.wait(2 * LONG_S + 2)

    assert [(replies, right) for replies, right in sent if replies != right] == []


@pytest.mark.parametrize("working", ["a1", "a1 c1"])
def test_status_calls_no_keys_unavailable_because_of_long_work(working: str) -> None:
    cluster, kinds = started(), set()
    cluster.work(working, LONG_S)
    until_s = cluster.now_s + LONG_S + 2.0
    while cluster.now_s < until_s:
        kinds |= set(cluster.problems("b1"))
        assert cluster.status("b1")["datacenters"][0]["writable_ratio"] == 1
        assert all([cluster.where("b1", key)["is_writable"] for key in ("almond", "beet", "cocoa")])
        cluster.wait(0.2)

    assert "node_busy" in kinds
    assert "keys_unavailable" not in kinds
    assert cluster.problems("b1") == {}


def test_a_node_that_is_stopped_during_long_work_is_replaced_in_the_usual_time() -> None:
    cluster = started()
    cluster.work("a1", 60.0)
    cluster.wait(3.0)
    assert cluster.where("b1", "almond")["leader"] == "a1"

    cluster.pause("a1")
    began_s = cluster.now_s

    assert cluster.ask("b1", "INCR almond") == 1
    assert cluster.now_s - began_s < 1.5  # a node is down after one second


def test_a_busy_primary_that_was_replaced_answers_no_read_with_its_old_value() -> None:
    cluster = started()
    assert cluster.ask("a1", "SET almond old", "GET almond") == "old"
    cluster.work("a1", LONG_S)
    cluster.wait(2.0)
    cluster.isolate("a1")
    assert cluster.ask("b1", "SET almond new") == "OK"

    assert cluster.ask("a1", "GET almond").startswith(("NOREPLICAS", "TIMEOUT"))


def test_requests_fail_in_their_usual_time_once_the_work_has_ended() -> None:
    cluster = started()
    cluster.work("a1", LONG_S)
    cluster.wait(LONG_S + 0.5)
    cluster.pause("b1 c1")
    began_s = cluster.now_s

    assert cluster.ask("a1", "INCR almond").startswith(("UNKNOWN", "NOREPLICAS"))
    assert cluster.now_s - began_s < 4.0


@pytest.mark.parametrize("level", [QUORUM, "DC_ONE"])
def test_a_large_transaction_gives_the_same_replies_and_replicas_with_the_native_core(level: str) -> None:
    forms = [
        "INCR {k}n#",
        "SET {k}s# v GET",
        "HSET {k}h f# v",
        "LPUSH {k}s# x",
        "RPUSH {k}l #",
        "LPOP {k}l 2",
    ]
    forms += [
        "EVAL return(redis.call('INCR',KEYS[1])) 1 {k}n#",
        "HGET {k}h none",
        "MSET {k}a# 1 {k}b# 2",
        "DEL {k}a#",
    ]
    commands = [form.replace("#", str(number % 7)) for number in range(60) for form in forms]
    reads = ["GET {k}n3", "HLEN {k}h", "LLEN {k}l", "EXISTS {k}a3 {k}b3 {k}s3"]
    found = []
    for uses_core in (True, False):
        cluster = SimCluster.started("a1 b1 c1", uses_core=uses_core)
        replies = cluster.connect("b1", level).pipeline("MULTI", *commands, "EXEC")[-1]
        cluster.wait(0.5)
        found.append((replies, [cluster.connect(node, "DC_ONE").pipeline(*reads) for node in cluster.nodes]))

    assert found[0] == found[1]
    assert found[0][1] == [["18", 7, 0, 2]] * 3


def test_a_pause_that_is_shorter_than_down_after_replaces_no_link() -> None:
    """After it, a node may read the answers to its pings before the pings of its peers."""
    cluster = started()
    cluster.delay("a1 b1 c1", "a1 b1 c1", 0.05)
    for node in ["a1", "b1"] * 10:
        cluster.keep_busy(node, 0.65)
        cluster.wait(1.57)

    assert [line for line in cluster.log if "peer." in line] == []
