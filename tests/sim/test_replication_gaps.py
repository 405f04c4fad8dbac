"""A replica that lacks an earlier write of a collection merges all of a later transaction, or nothing."""

import pytest

from trio_dynomite.testing.sim_client import DISCONNECTED
from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
WRITE_AND_PUBLISH = "EVAL redis.call('SET',KEYS[1],1)redis.call('PUBLISH','news',1) 1 {t}other"
"""A message behind this script makes the primary send all writes that wait."""


def with_gap(before: str, missed: str) -> tuple[SimCluster, list[str]]:
    """Return a cluster whose second replica has lost the writes `missed`, and the replicas of its keys."""
    cluster = SimCluster.started()
    cluster.wait(1)
    first, second, _ = replicas = cluster.replicas("a1", "{t}")
    cluster.ask(first, "SET {t}a 100", *before.split(";"))
    cluster.wait(0.1)
    with cluster.losing_writes(second, ["{t}l", "{t}h", "{t}z"]):
        cluster.ask(first, *missed.split(";"))
    assert cluster.differences()
    return cluster, replicas


@pytest.mark.parametrize("size", [1, 2000], ids=["whole", "patches"])
@pytest.mark.parametrize("is_filled", [True, False], ids=["filled", "the primary fails"])
def test_a_replica_with_a_gap_merges_all_of_a_transaction_or_nothing(size: int, is_filled: bool) -> None:
    cluster, (first, second, third) = with_gap("RPUSH {t}l" + " 0123456789" * size, "RPUSH {t}l missed")
    cluster.cut(first, third, is_one_way=True)
    if not is_filled:
        cluster.cut(second, first, is_one_way=True)

    replies = cluster.connect(first).send("MULTI", "RPUSH {t}l new", "SET {t}a new", "EXEC")
    cluster.wait(0.1)
    cluster.kill(first, power=True)
    cluster.heal()
    cluster.wait(2.5)

    assert cluster.differences() == []
    found = cluster.connect(second, ONE).pipeline(f"LRANGE {{t}}l {size} -1", "GET {t}a")
    assert found == ([["missed", "new"], "new"] if is_filled else [["missed"], "100"])
    assert replies[-1] == ([size + 2, "OK"] if is_filled else DISCONNECTED)


def test_a_replica_fills_the_gaps_of_overlapping_transactions_without_a_deadlock() -> None:
    members = "".join([f" 1 member-{at}" for at in range(1000)])
    cluster, (first, second, _) = with_gap("ZADD {t}z" + members, "ZADD {t}z 1 missed; RPUSH {t}l missed")

    # The last one leaves between the answers to the gaps of the other two.
    cluster.delay(second, first, 0.06, is_one_way=True)
    for commands, pause_s in (
        (["ZINCRBY {t}z 1 missed"], 0.04),
        (["MULTI", "RPUSH {t}l new", "INCR {t}a", "EXEC"], 0.04),
        (["MULTI", "ZINCRBY {t}z 1 missed", "INCR {t}a", "EXEC"], 1),
    ):
        cluster.connect(first).send(*commands)
        cluster.wait(pause_s)

    assert cluster.metric(first, f'peer_lag_seconds{{peer="{second}"}}') == 0
    assert cluster.differences() == []
    found = cluster.connect(second, ONE).pipeline("LRANGE {t}l 0 -1", "GET {t}a")
    assert found == [["missed", "new"], "102"]


@pytest.mark.parametrize(
    "commands",
    [["HINCRBY {t}h missed 1"], ["MULTI", "HINCRBY {t}h missed 1", "SET {t}a new", "EXEC"]],
    ids=["a command", "a transaction"],
)
def test_write_to_an_expired_field_does_not_hide_a_missed_write_of_its_hash(commands: list[str]) -> None:
    before = "HSET {t}h stays 1 expired 1; HPEXPIRE {t}h 50 FIELDS 1 expired"
    cluster, (first, second, third) = with_gap(before, "HSET {t}h missed 1")

    # The primary hears the replica, but fails before its answer to the gap arrives.
    cluster.cut(first, third, is_one_way=True)
    cluster.delay(second, first, 0.06, is_one_way=True)
    replies = cluster.connect(first).send(*commands)
    cluster.wait(0.03)
    cluster.connect(first).send("HINCRBY {t}h expired 1")
    cluster.wait(0.005)
    for command in (WRITE_AND_PUBLISH, "PUBLISH news x"):
        cluster.connect(first, ONE).send(command)
    cluster.wait(0.02)
    cluster.cut(first, second, is_one_way=True)
    cluster.wait(0.1)
    cluster.kill(first, power=True)
    cluster.heal()
    cluster.wait(2.5)

    assert replies[-1] == DISCONNECTED
    assert cluster.connect(second).pipeline("HGET {t}h missed", "GET {t}a") == ["1", "100"]
