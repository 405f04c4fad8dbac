"""At the quorum levels, commands on keys of several shards are atomic, and reads need no locks for that."""

from collections.abc import Callable
from itertools import cycle
from typing import Any

import pytest

from tests.several_keys import CLUSTERS, KEYS, MGET, SIX, mset, read_beside_writer, repeat, started
from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import SimCluster

EVERYWHERE = "DC_EACH_SAFE_QUORUM"


@pytest.mark.sampled
@pytest.mark.usefixtures("all_slots")  # with few slots, these keys would be locked in groups
@pytest.mark.parametrize("name", CLUSTERS)
def test_readers_see_all_or_nothing_of_each_write(name: str) -> None:
    cluster = started(**CLUSTERS[name])
    script = ["EVAL", "for _, key in ipairs(KEYS) do redis.call('SET', key, 1) end", len(KEYS), *KEYS]
    writes: list[list[Command]] = [
        [mset(0)],
        [["DEL", *KEYS]],
        [script],
        ["MULTI", *[f"SET {key} 0" for key in KEYS], "EXEC"],
        [["UNLINK", *KEYS]],
    ]
    written = repeat(cluster, cluster.connect(cluster.nodes[1]), writes, 0.01)
    values = [repeat(cluster, cluster.connect(node), [[MGET]], 0.003) for node in ("a1", "p1")]
    counts = repeat(
        cluster, cluster.connect(cluster.nodes[2]), [[["EXISTS", *KEYS]], [["TOUCH", *KEYS]]], 0.003
    )
    cluster.wait(1.5)
    for replies in values:
        assert {*map(tuple, replies)} == {(value,) * len(KEYS) for value in (None, "0", "1")}
    assert set(counts) == {0, len(KEYS)} == {reply for reply in written if isinstance(reply, int)} | {0}


@pytest.mark.sampled
@pytest.mark.parametrize("name", CLUSTERS)
def test_reads_that_meet_no_writer_lock_nothing(name: str) -> None:
    cluster = started(**CLUSTERS[name])
    many = [f"k{number}" for number in range(1600)]
    assert cluster.ask("a1", mset("v")) == "OK"
    cluster.wait(0.5)
    before = cluster.total("keys_borrowed")
    repeat(cluster, cluster.connect("a1"), [[f"INCR other{number}"] for number in range(6)], 0)
    for node in ("a1", "p1"):
        assert cluster.connect(node).pipeline(MGET, "GET k1", ["EXISTS", *many], ["MGET", *many], MGET) == [
            ["v"] * 8,
            "v",
            8,
            ["v"] * 8 + [None] * 1592,
            ["v"] * 8,
        ]
    assert cluster.total("keys_borrowed") == before


@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("nodes", ["a1 b1 c1", SIX])
def test_read_notices_writes_that_restore_the_values(nodes: str, uses_core: bool) -> None:
    """The reader's messages are so slow that several writes fit between its rounds."""
    cluster = SimCluster.started(nodes, uses_core=uses_core)
    cluster.start_proxies("p1")
    for at, node in enumerate(cluster.nodes):
        cluster.delay("p1", node, 0.013 * at)
    repeat(cluster, cluster.connect("b1"), [[mset(1)], [["DEL", *KEYS]]], 0)
    replies = repeat(cluster, cluster.connect("p1"), [[MGET]], 0)
    cluster.wait(4)
    assert {*map(tuple, replies)} == {("1",) * len(KEYS), (None,) * len(KEYS)}


@pytest.mark.parametrize("node", ["a1", "p1"])
def test_pipeline_keeps_its_order_in_a_numbered_database(node: str) -> None:
    cluster = started(nodes=SIX)
    talk: list[tuple[Command, Any]] = [
        ("SELECT 3", "OK"),
        ("SET k0 first", "OK"),
        (mset(1), "OK"),
        (mset(2, KEYS[1:]), "OK"),
        ("DEL k1", 1),
        ("MSET {k2}a 3 k2 3", "OK"),
        ("MSET k3 4 k4", "ERR wrong number of arguments for 'mset' command"),
        ("UNLINK k3 k4 k3 absent", 2),
        ("APPEND k5 !", 2),
        (MGET, ["1", None, "3", None, None, "2!", "2", "2"]),
        ("SET k7 last", "OK"),
        ("WATCH k0", "OK"),
        ("MGET k7 k6 k5 k0", ["last", "2", "2!", "1"]),
        ("UNWATCH", "OK"),
        ("SELECT 0", "OK"),
        (["EXISTS", *KEYS], 0),
    ]
    assert cluster.connect(node).pipeline(*[request for request, _ in talk]) == [reply for _, reply in talk]


@pytest.mark.parametrize("node", ["a2", "p1"])
def test_readers_of_the_same_hot_keys_share_transactions_and_miss_no_write(node: str) -> None:
    cluster, pauses_ms = started(nodes=SIX), cycle(range(7))
    written = repeat(cluster, cluster.connect("b1"), [[mset(value)] for value in range(1, 999)], 0)
    readers = [read_beside_writer(cluster, node, written, lambda _: MGET, pauses_ms) for _ in range(40)]

    cluster.wait(1)

    count = sum(map(len, readers))
    assert count > 200
    assert cluster.total("spanning_requests") - len(written) < count / 4


def test_pipelined_writes_share_their_rounds() -> None:
    cluster = started()
    began_s = cluster.now_s
    assert cluster.connect("a1").pipeline(*map(mset, range(60)), MGET)[-1] == ["59"] * len(KEYS)
    assert cluster.now_s - began_s < 0.1


def test_writes_at_dc_one_need_no_majority() -> None:
    cluster = started()
    cluster.kill("b1 c1")
    cluster.wait(3)
    assert cluster.connect("a1", "DC_ONE").pipeline(mset(1), MGET) == ["OK", ["1"] * len(KEYS)]


@pytest.mark.parametrize(
    ("write", "read", "size"),
    [
        ("JSON.SET {} $ {}", ["JSON.MGET", *KEYS, "$"], lambda reply: len(set(reply))),
        ("SADD {} {}", ["SDIFF", *KEYS[:4]], lambda reply: 1 + len(reply)),
        ("SADD {} {}", ["SDIFFSTORE", "result", *KEYS[:4]], lambda reply: 1 + reply),
    ],
    ids=["JSON.MGET", "SDIFF", "SDIFFSTORE"],
)
@pytest.mark.sampled
def test_reads_of_all_datacenters_are_atomic(write: str, read: Command, size: Callable[[Any], int]) -> None:
    cluster = SimCluster.started("a1 a2 b1 c1 x1")
    writes: list[list[Command]] = [
        ["MULTI", *[write.format(key, number) for key in KEYS], "EXEC"] for number in range(200)
    ]
    repeat(cluster, cluster.connect("b1"), writes, 0.005)
    replies = repeat(cluster, cluster.connect("a2", EVERYWHERE), [[read]], 0)
    cluster.wait(2)
    assert len(replies) > 5
    assert set(map(size, replies)) == {1}


@pytest.mark.parametrize("node", ["a1", "p1"])
def test_blocked_xread_gets_all_entries_of_a_transaction(node: str) -> None:
    cluster = started(nodes=SIX)
    streams = [cluster.key_of(primary) for primary in ("a2", "b1", "c2")]
    add = ["MULTI", *[f"XADD {stream} * field value" for stream in streams], "EXEC"]
    repeat(cluster, cluster.connect("b2"), [[*add]], 0.02)
    read = ["XREAD", "BLOCK", 0, "STREAMS", *streams, *"$$$"]
    replies = repeat(cluster, cluster.connect(node), [[read]], 0.007)
    cluster.wait(3)
    assert len(replies) > 10
    for reply in replies:
        assert [name for name, _ in reply] == streams
        assert len({len(entries) for _, entries in reply}) == 1


def test_write_is_refused_immediately_if_all_disks_are_full() -> None:
    cluster = SimCluster.started(storage="rocksdb")
    cluster.crowd_storage("a1 b1 c1")
    cluster.wait(3)
    assert cluster.ask("b1", mset(1), within_s=0.1).startswith("MISCONF")
    assert cluster.ask("b1", MGET) == [None] * len(KEYS)
