"""A type that has only `save`, `load` and its commands gets all that the built-in ones have.

The replicas of the key `k` are `a1`, which is its primary, `b1` and `c1`.
"""

from typing import Any

import pytest

from tests.polls import MANY_OPTIONS, polls  # noqa: F401
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("polls")
ONE = "DC_ONE"
LITTLE = 80_000
"""Bytes, with some seconds of heartbeats. A large poll has 200,000."""
on_each_storage = pytest.mark.parametrize(
    ("storage", "uses_core"),
    [("memory", True), ("disk", False), ("rocksdb", True), ("rocksdb", False), ("synced-redis", True)],
)
of_both_sizes = pytest.mark.parametrize("is_large", [False, True], ids=["small", "large"])


def with_poll(is_large: bool, **options: Any) -> SimCluster:
    """Return a cluster whose poll has two votes for tea."""
    cluster = SimCluster.started(seed=7, **options)
    assert cluster.ask("b1", ["POLL.VOTE", "k", *(MANY_OPTIONS if is_large else []), "tea"]) == 1
    assert cluster.ask("b1", "POLL.VOTE k tea") == 2
    cluster.wait(0.1)
    return cluster


def agreed(cluster: SimCluster, option: str = "tea") -> int:
    """The votes on which all nodes agree, without a repair."""
    cluster.wait_settled()
    cluster.wait(0.2)  # the third replica may still wait for its disk
    assert cluster.differences() == []
    (votes,) = {cluster.ask(node, f"POLL.COUNT k {option}", level=ONE) for node in cluster.running}
    return votes


@on_each_storage
@of_both_sizes
def test_replicas_get_each_vote_and_only_the_change_of_a_large_poll(is_large, storage, uses_core):
    cluster = with_poll(is_large, storage=storage, uses_core=uses_core)
    before = cluster.bytes_sent
    assert cluster.ask("c1", "EXPIRE k 1000", "POLL.VOTE k tea", "POLL.VOTE k coffee tea") == 4
    assert (agreed(cluster), agreed(cluster, "coffee")) == (4, 1)
    assert cluster.bytes_sent - before < LITTLE
    assert {cluster.ask(node, "TTL k", level=ONE) > 900 for node in cluster.nodes} == {True}


@on_each_storage
@of_both_sizes
def test_uncommitted_vote_is_rolled_back(is_large, storage, uses_core):
    cluster = with_poll(is_large, storage=storage, uses_core=uses_core)
    cluster.isolate("a1")
    assert cluster.ask("a1", "POLL.VOTE k coffee").startswith("UNKNOWN")
    cluster.wait(1.5)
    assert cluster.ask("b1", "POLL.VOTE k tea") == 3
    before = cluster.bytes_sent
    cluster.heal()
    cluster.wait(2.5)
    assert cluster.bytes_sent - before < LITTLE
    assert (agreed(cluster), agreed(cluster, "coffee")) == (3, 0)


@on_each_storage
@of_both_sizes
def test_votes_of_a_stopped_script_are_undone(is_large, storage, uses_core):
    cluster = with_poll(is_large, storage=storage, uses_core=uses_core)
    script = "for n = 1, 3 do redis.call('POLL.VOTE', KEYS[1], 'tea', n) end while true do end"
    assert "script" in cluster.ask("a1", ["EVAL", script, "1", "k"]).lower()
    assert cluster.ask("b1", "POLL.VOTE k tea") == 3
    assert (agreed(cluster), agreed(cluster, "1")) == (3, 0)


@on_each_storage
@of_both_sizes
@pytest.mark.parametrize("is_wiped", [False, True], ids=["missed votes", "wiped"])
def test_replica_that_was_away_is_repaired(is_wiped, is_large, storage, uses_core):
    cluster = with_poll(is_large, storage=storage, uses_core=uses_core)
    cluster.kill("c1")
    if is_wiped:
        cluster.wipe("c1")
    cluster.wait(1.5)
    assert cluster.ask("b1", "POLL.VOTE k tea", "POLL.VOTE k tea") == 4
    cluster.start("c1")
    assert agreed(cluster) == 4


def test_quorum_read_repairs_a_replica_that_has_lost_a_vote_unnoticed():
    cluster = with_poll(is_large=False)
    with cluster.losing_writes("c1", ["k"]):
        cluster.ask("b1", "POLL.VOTE k tea")
        cluster.wait(0.1)
    assert len(cluster.differences()) == 1
    assert cluster.ask("c1", "POLL.COUNT k tea", level="DC_SAFE_QUORUM") == 3
    assert agreed(cluster) == 3


@of_both_sizes
@pytest.mark.parametrize("storage", ["snapshots", "disk", "rocksdb", "synced-redis"])
def test_poll_survives_a_restart_of_all_nodes(storage, is_large):
    cluster = with_poll(is_large, storage=storage)
    cluster.stop()
    cluster.start()
    assert agreed(cluster) == 2


@of_both_sizes
@pytest.mark.parametrize("storage", ["snapshots", "synced-redis"])
def test_poll_returns_from_backups(storage, is_large):
    cluster = with_poll(is_large, storage=storage)
    backups = {node: cluster.back_up(node) for node in cluster.nodes}
    cluster.ask("b1", "DEL k")
    cluster.stop()
    for node, backup in backups.items():
        cluster.restore(node, backup)
    cluster.start()
    assert agreed(cluster) == 2


@of_both_sizes
def test_generic_commands_and_transactions_across_shards_know_the_type(is_large):
    cluster = with_poll(is_large, nodes="a1 a2 b1 b2 c1 c2")
    other = next(
        key for key in map(str, range(99)) if cluster.replicas("a1", key) != cluster.replicas("a1", "k")
    )
    assert cluster.ask("a1", "TYPE k") == "poll-type"
    assert cluster.ask("a1", "GET k").startswith("WRONGTYPE")
    assert cluster.ask("a1", "SET text v", "POLL.VOTE text tea").startswith("WRONGTYPE")
    assert cluster.ask("a1", "MEMORY USAGE k") > (200_000 if is_large else 100)
    assert cluster.ask("a1", f"COPY k {other}") == 1
    assert cluster.ask("a1", "MULTI", "POLL.VOTE k tea", f"POLL.VOTE {other} tea tea", "EXEC") == [3, 4]
    assert cluster.ask("b2", f"RENAME {other} k", "POLL.COUNT k tea") == 4
    cluster.wait_settled()
    assert cluster.differences() == []
