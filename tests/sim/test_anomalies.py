"""Anomalies that other databases have shown, each with its fault."""

import os
from random import Random
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
SEEDS = max(1, int(os.environ.get("SIM_SEEDS", "100")) // 30)
NODES = ["a1", "b1", "c1"]
KEYS = [f"k{number}" for number in range(20)]


def copies(cluster: SimCluster, command: str) -> list[Any]:
    """What every node's own copy says."""
    return [cluster.ask(node, command, level=ONE) for node in cluster.running]


def on_all_keys(cluster: SimCluster, node: str, command: str) -> set[Any]:
    return set(cluster.ask_each(node, [command.format(key) for key in KEYS]))


def test_a_tombstone_in_a_hint_does_not_come_back_over_a_newer_value() -> None:
    cluster = SimCluster.started()
    keeper, other, away = NODES
    assert {cluster.replicas("a1", key)[0] for key in KEYS} == set(NODES)
    assert on_all_keys(cluster, keeper, "SET {} old") == {"OK"}
    cluster.isolate(away)
    cluster.wait(2)
    assert on_all_keys(cluster, keeper, "DEL {}") == {1}
    # Whoever owes the tombstones sleeps, and the others write anew.
    cluster.pause(keeper)
    cluster.heal()
    cluster.wait(4)
    assert on_all_keys(cluster, other, "SET {} new") == {"OK"}
    cluster.resume(keeper)
    cluster.wait(6)
    assert copies(cluster, f"MGET {' '.join(KEYS)}") == [["new"] * len(KEYS)] * 3


@pytest.mark.thorough
@pytest.mark.parametrize("ahead_s", [0, -8, -60])
def test_writes_of_a_wiped_node_win_over_older_values(ahead_s: float) -> None:
    cluster, asked = SimCluster.started(), "a1"
    for life in range(1, 4):
        on_all_keys(cluster, asked, f"SET {{}} {life}")
        assert on_all_keys(cluster, asked, "INCR n{}") == {2 * life - 1}
        cluster.kill("a1")
        cluster.wait(2)
        cluster.set_clock("a1", ahead_s)
        cluster.start("a1")
        cluster.wait(4)
        asked = "a1" if ahead_s > -10 else "b1"  # it accepts no clients beyond the allowed drift
        assert on_all_keys(cluster, asked, "APPEND {} +") == {2}
        assert on_all_keys(cluster, asked, "INCR n{}") == {2 * life}
    cluster.set_clock("a1", 0)
    cluster.wait(3)
    for key in KEYS:
        assert copies(cluster, f"MGET {key} n{key}") == [["3+", "6"]] * 3


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(SEEDS))
def test_no_quorum_read_is_older_than_what_was_acknowledged_before_it(seed: int) -> None:
    """One writer, and readers who ask while it writes. A key whose last write is unknown is left alone."""
    cluster, rng = SimCluster.started(seed=seed), Random(seed)
    key, acknowledged, reads = "key:0", 0, []
    for number in range(1, 150):
        if number % 15 == 0:
            cluster.heal()
            cluster.cut(*rng.sample(NODES, 2), is_one_way=rng.random() < 0.5)
        reads += [(acknowledged, cluster.connect(reader).send(f"GET {key}")) for reader in NODES]
        reply = cluster.ask(rng.choice(NODES), f"SET {key} {number}")
        if reply.startswith("UNKNOWN"):
            key, acknowledged = f"key:{number}", 0
        elif reply == "OK":
            acknowledged = number
        cluster.wait(rng.uniform(0.0, 0.2))
    cluster.heal()
    cluster.wait(4)
    found = [(least, int(reply or 0)) for least, (reply,) in reads if not isinstance(reply, ErrorReply)]
    assert [(least, value) for least, value in found if value < least] == []
    assert len([value for _, value in found if value]) > 150


COUNTED = {
    "INCRBY {k}1 1": "GET {k}1",
    "HINCRBY {k}2 field 1": "HGET {k}2 field",
    "ZINCRBY {k}3 1 member": "ZSCORE {k}3 member",
    "LPUSH {k}4 x": "LLEN {k}4",
    "APPEND {k}5 x": "STRLEN {k}5",
    "XADD {k}6 * f v": "XLEN {k}6",
}
"""Writes that must not be done twice, and the reads that count them."""


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(max(1, SEEDS // 3)))
def test_writes_count_once_although_their_acknowledgements_are_lost(seed: int) -> None:
    """The primary then sends them again, as hints and in syncs."""
    cluster, rng = SimCluster.started(seed=seed), Random(seed)
    sent: dict[str, list[list[Any]]] = {write: [] for write in COUNTED}
    for at in range(60):
        if at % 10 == 0:
            primary = cluster.where("a1", "{k}")["leader"]
            other = rng.choice([node for node in NODES if node != primary])
            cluster.cut(*((primary, other) if at % 20 else (other, primary)), is_one_way=True)
        if at % 10 == 5:
            cluster.heal()
        if at % 20 == 13:
            cluster.reset_connections(" ".join(rng.sample(NODES, 2)))
        node = rng.choice(NODES)
        for write, replies in sent.items():
            replies.append(cluster.connect(node).send(write))
        cluster.wait(rng.choice([0.01, 0.3, 2.5]))
    cluster.heal()
    cluster.wait(4)

    assert sum([int(cluster.info(node)["hints_delivered"]) for node in NODES])
    for write, read in COUNTED.items():
        errors = [reply for (reply,) in sent[write] if isinstance(reply, ErrorReply)]
        refused = [error for error in errors if error.startswith(("NOREPLICAS", "OVERLOADED"))]
        (count,) = set(map(int, copies(cluster, read)))
        assert 20 < 60 - len(errors) <= count <= 60 - len(refused), write


def test_an_expiry_time_that_is_sent_twice_stays_the_same() -> None:
    cluster = SimCluster.started()
    primary, second, _ = cluster.replicas("a1", "key")
    cluster.ask(primary, "SET key v")
    cluster.wait(0.1)
    cluster.cut(second, primary, is_one_way=True)  # so that it gets the write, and later a hint of it
    cluster.ask(primary, "PEXPIRE key 60000")
    cluster.wait(0.1)
    (deadline,) = set(copies(cluster, "PEXPIRETIME key"))
    cluster.wait(5)
    cluster.heal()
    cluster.wait_until(lambda: int(cluster.info(primary)["hints_delivered"]))
    assert copies(cluster, "PEXPIRETIME key") == [deadline] * 3


@pytest.mark.sampled
@pytest.mark.parametrize("ahead_s", [0, 2, -2])
def test_both_sides_of_a_cut_end_with_the_same_expiry_time(ahead_s: float) -> None:
    rescues = {"a": "PERSIST a", "b": "SET b new", "c": "PEXPIRE c 90000"}
    cluster = SimCluster.started("a1 b1 x1 y1")
    for node in ("x1", "y1"):
        cluster.set_clock(node, ahead_s)
    cluster.wait(1)
    assert cluster.ask_each("a1", [f"SET {key} old" for key in rescues]) == ["OK"] * 3
    cluster.wait(1)
    cluster.isolate("x1 y1")
    assert cluster.ask_each("a1", [f"PEXPIRE {key} 4000" for key in rescues]) == [1] * 3
    cluster.wait(1)
    assert cluster.ask_each("x1", rescues.values()) == [0, "OK", 1]
    cluster.wait(8)
    cluster.heal()
    cluster.wait(4)
    for key in rescues:
        assert len(set(copies(cluster, f"GET {key}"))) == 1, key
        assert len(set(copies(cluster, f"PEXPIRETIME {key}"))) == 1, key


def test_a_write_older_than_an_expired_one_does_not_come_back() -> None:
    cluster = SimCluster.started()
    primary, late, _ = cluster.replicas("a1", "key")
    cluster.ask(primary, "SET key oldest")
    cluster.wait(0.1)
    cluster.isolate(late)
    cluster.wait(2)
    assert cluster.ask(primary, "SET key newer PX 1000") == "OK"
    cluster.wait(4)
    cluster.heal()
    cluster.wait(4)
    assert copies(cluster, "GET key") == [None] * 3
    assert [cluster.ask(node, "EXISTS key") for node in NODES] == [0] * 3


def test_a_command_on_several_keys_fails_as_a_whole_if_one_has_no_replica() -> None:
    cluster = SimCluster.started("a1 a2")
    here = [key for key in KEYS if cluster.replicas("a1", key) == ["a1"]]
    assert 0 < len(here) < len(KEYS)
    client, keys, pairs = cluster.connect("a1", ONE), " ".join(KEYS), " ".join([f"{key} v" for key in KEYS])
    assert client.ask(f"MSET {pairs}") == "OK"
    cluster.kill("a2")
    cluster.wait(2.5)
    for command in (f"MSET {pairs}", f"MGET {keys}", f"DEL {keys}", f"EXISTS {keys}"):
        assert client.ask(command).startswith("NOREPLICAS"), command
    assert client.ask(["MGET", *here]) == ["v"] * len(here)
    for key in KEYS:
        assert client.ask(f"GET {key}").split()[0] == ("v" if key in here else "NOREPLICAS")
