"""Reads of very many keys on several shards: those that meet a writer lock their keys in groups."""

from typing import Any

import pytest

from tests.several_keys import CLUSTERS, SIX, mset, repeat, started
from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [f"k{number}" for number in range(2100)]
MGET = ["MGET", *KEYS]
GROUPS_MAX = 18
"""Each of six ranges has less than a third of the keys, which three groups hold."""


@pytest.mark.sampled
@pytest.mark.parametrize("name", CLUSTERS)
def test_reads_beside_single_writes_show_one_moment(name: str) -> None:
    cluster = started(**CLUSTERS[name])
    in_turn: list[list[Command]] = [[f"INCR {key}"] for key in KEYS[::300]]
    counted = repeat(cluster, cluster.connect("a1"), in_turn, 0)
    reads = [repeat(cluster, cluster.connect(node), [[MGET]], 0) for node in ("a1", "p1")]

    cluster.wait_until(lambda: min(map(len, reads)) > 2 and len(counted) > 2 * len(in_turn))

    for reply in [*reads[0], *reads[1]]:
        counts = [int(value or 0) for value in reply[::300]]
        assert counts == sorted(counts, reverse=True)
        assert counts[0] - counts[-1] <= 1
    assert counted == [at // len(in_turn) + 1 for at in range(len(counted))]


def test_reads_take_turns_with_large_writes_and_lock_groups() -> None:
    cluster = started(nodes=SIX)
    written = repeat(cluster, cluster.connect("b1"), [[mset(1, KEYS)], [mset(2, KEYS)], [["DEL", *KEYS]]], 0)
    values = repeat(cluster, cluster.connect("p1"), [[MGET]], 0)
    counts = repeat(cluster, cluster.connect("c2"), [[["EXISTS", *KEYS]]], 0)

    cluster.wait_until(lambda: len(written) > 6, every_s=0.001)

    assert {len(set(reply)) for reply in values} == {1}
    assert set(counts) <= {0, len(KEYS)}
    assert set(written) == {"OK", len(KEYS)}
    assert min(len(values), len(counts)) >= 3
    assert cluster.total("keys_borrowed") < GROUPS_MAX * (len(written) + len(values) + len(counts) + 3)


def test_waiting_requests_on_the_same_keys_share_their_groups() -> None:
    cluster, replies = started(nodes=SIX), list[Any]()
    for number in range(20):
        cluster.connect("a1").send(mset(number, KEYS[: 100 + number % 2]), then=replies.extend)

    cluster.wait_until(lambda: len(replies) == 20)

    assert set(replies) == {"OK"}
    assert cluster.total("keys_borrowed") <= 3 * len(cluster.nodes) + 1


def test_read_that_meets_a_new_ring_locks_groups() -> None:
    """Only Python's reads do. The core leaves such a read to Python, which begins it in the new ring."""
    cluster, keys = started(nodes=SIX, seeds="a1 b1 c1", uses_core=False), KEYS[:100]
    assert cluster.ask("b1", mset(1, keys)) == "OK"
    cluster.delay("p1", SIX, 0.02)
    values = repeat(cluster, cluster.connect("p1"), [[["MGET", *keys]]], 0)
    # With another rhythm, so that one of them is under way at the change.
    repeat(cluster, cluster.connect("p1"), [[["EXISTS", *keys]]], 0.013)
    cluster.wait(1)
    locks = cluster.total("keys_borrowed")

    cluster.add("b3", settings={"nodes.b3.joins": True})
    cluster.start("b3")
    cluster.wait_until(lambda: any(["b3" in cluster.replicas("a1", key) for key in keys]), 30, every_s=0.5)
    cluster.wait(1)

    assert {*map(tuple, values)} == {("1",) * len(keys)}
    assert 0 < cluster.total("keys_borrowed") - locks < len(keys)


def test_readers_stop_locking_when_the_writer_has_gone() -> None:
    cluster = started(nodes=SIX)
    assert cluster.ask("b1", mset(1, KEYS)) == "OK"
    reads = [repeat(cluster, cluster.connect(node), [[MGET]], 0) for node in ("a1", "p1", "c2")]
    cluster.wait_until(lambda: min(map(len, reads)) > 2, every_s=0.001)
    transactions = cluster.total("spanning_requests")

    cluster.wait_until(lambda: min(map(len, reads)) > 5, every_s=0.001)

    assert cluster.total("spanning_requests") == transactions


FILLING: list[Command] = [
    "SET k0 text",
    "INCRBY k1 7",
    "HSET k2 a 1 b 2",
    "HPEXPIRE k2 50 FIELDS 1 b",
    "RPUSH k3 x y",
    "ZADD k4 1 one",
    "XADD k5 1-1 field value",
    "JSON.SET k6 $ [1]",
    "SET k7 gone PX 50",
    "SET k8 later PXAT 9000000000000",
    "SET k9 deleted",
    "DEL k9",
]


@pytest.mark.parametrize("storage", ["memory", "synced-rocksdb"])
@pytest.mark.parametrize(
    "reads",
    [
        ["GET k0", "GET k1", "HGETALL k2", "LRANGE k3 0 -1", "ZSCORE k4 one", "XRANGE k5 - +", "JSON.GET k6"],
        ["GET k3", "TTL k7", "PEXPIRETIME k8", "TYPE k9", "MGET k0 k2 k7 k8 k9"],
        [f"EXISTS k{number}" for number in range(10)],
    ],
    ids=["types", "dead keys", "outlines"],
)
def test_transaction_of_reads_gets_the_same_replies_from_groups(reads: list[str], storage: Any) -> None:
    cluster = SimCluster.started(SIX, storage=storage)
    client = cluster.connect("a1")
    client.pipeline("SELECT 2", *FILLING)
    cluster.wait(0.06)

    replies = client.pipeline("MULTI", *reads, ["EXISTS", *KEYS], "EXEC")[-1]

    assert replies == [*client.pipeline(*reads), 8]
    assert 0 < cluster.total("keys_borrowed") <= GROUPS_MAX


def test_transaction_that_asks_for_more_than_records_locks_each_key() -> None:
    cluster = SimCluster.started()
    assert cluster.ask("a1", "SET k0 1", "MULTI", "OBJECT IDLETIME k0", ["EXISTS", *KEYS], "EXEC") == [0, 1]
    assert cluster.total("keys_borrowed") == len(KEYS)


def test_what_a_group_has_shown_is_on_a_majority() -> None:
    cluster = SimCluster.started(SIX)
    primary, *others = cluster.replicas("a1", "k0")
    cluster.ask(primary, "MULTI", MGET, "EXEC")  # wakes sleeping links, whose syncs would repair the key
    cluster.wait(1)
    with cluster.losing_writes(" ".join(others), ["k0"]):
        assert cluster.ask(primary, "SET k0 new", level="DC_ONE") == "OK"

    assert cluster.ask(primary, "MULTI", MGET, "EXEC")[0][0] == "new"
    cluster.kill(primary)
    cluster.wait(2)

    assert cluster.ask(others[0], "GET k0") == "new"
