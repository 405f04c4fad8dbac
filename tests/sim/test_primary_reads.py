"""Reads that go the way of writes have the level and the errors of reads."""

import pytest

from trio_dynomite.testing.sim_client import SimClient
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE, EVERYWHERE = "DC_ONE", "DC_EACH_SAFE_QUORUM"
A, B, C = "k0", "k9", "k1"
"""Keys of the primaries a1, c1 and b1. The last one also runs the transactions on several shards."""
_GET = f"EVAL_RO return(redis.call('GET',KEYS[1])) 1 {A}"
READS = [
    ("PING", ["MULTI", f"GET {A}", "EXEC"], ["new"]),
    ("SELECT 1", [_GET], "new"),
    ("AUTH limited any", [_GET], "new"),
    (f"WATCH {B}", [f"GET {A}"], "new"),
    (f"WATCH {B}", [f"MGET {A}"], ["new"]),
]
"""What a client sends first, its read, and the reply."""
CROSS_SHARD = ("PING", ["MULTI", f"GET {A}", f"GET {C}", "EXEC"], ["new", None])
CROSS_SHARD_SCRIPT = ("PING", [f"EVAL_RO return(redis.call('GET',KEYS[1])) 2 {A} {C}"], "new")


def with_user(nodes: str = "a1 b1 c1", storage: str = "memory") -> SimCluster:
    cluster = SimCluster.started(nodes, storage=storage)
    assert [cluster.replicas("a1", key)[0] for key in (A, B, C)] == ["a1", "c1", "b1"]
    assert cluster.ask("a1", "ACL SETUSER limited on nopass ~k* +@all") == "OK"
    cluster.wait(1)
    return cluster


def connect(cluster: SimCluster, node: str, read: str, write: str, first: str = "PING") -> SimClient:
    client = cluster.connect(node, None)
    assert client.pipeline(f"CONFIG SET read-consistency {read} write-consistency {write}", first)[0] == "OK"
    return client


def store(writer: SimClient, value: str) -> None:
    writer.ask("SELECT 1", f"SET {A} {value}", "SELECT 0", f"SET {A} {value}")


@pytest.mark.sampled
@pytest.mark.parametrize("write", [QUORUM, EVERYWHERE])
def test_reads_at_the_primary_see_the_writes_of_another_datacenter(write: str) -> None:
    cluster = with_user("a1 b1 c1 x1")
    writer = cluster.connect("x1")
    cluster.delay("x1", "a1 b1 c1", 0.05, is_one_way=True)

    for first, read, expected in [*READS, CROSS_SHARD, CROSS_SHARD_SCRIPT]:
        store(writer, "old")
        cluster.wait(0.1)
        reader = connect(cluster, "a1", EVERYWHERE, write, first)
        store(writer, "new")

        assert reader.ask(*read) == expected, (first, read)


def test_a_script_that_has_used_undeclared_keys_before_sees_the_writes_of_another_datacenter() -> None:
    cluster = with_user("a1 b1 c1 x1")
    cluster.delay("x1", "a1 b1 c1", 0.05, is_one_way=True)
    read = f"EVAL_RO return(redis.call('GET',ARGV[1])) 1 {A}"
    reader = connect(cluster, "a1", EVERYWHERE, QUORUM, f"{read} {C}")

    cluster.ask("x1", f"SET {A} new")

    assert reader.ask(f"{read} {A}") == "new"


@pytest.mark.parametrize("streams", [f"{A} 0", f"{C} {A} 0 0"])
def test_a_short_wait_for_a_stream_sees_the_entries_of_another_datacenter(streams: str) -> None:
    cluster = with_user("a1 b1 c1 x1")
    reader = connect(cluster, "a1", EVERYWHERE, QUORUM)
    cluster.delay("x1", "a1 b1 c1", 0.05, is_one_way=True)
    assert reader.ask(f"XREAD BLOCK 1 STREAMS {streams}") is None

    cluster.ask("x1", f"XADD {A} 1-1 a b")

    assert reader.ask(f"XREAD BLOCK 1 STREAMS {streams}") == [[A, [["1-1", ["a", "b"]]]]]
    cluster.ask("x1", f"XADD {A} 2-1 a b")
    assert reader.ask(f"XREAD BLOCK 500 STREAMS {A} $") is None


@pytest.mark.parametrize(("read", "expected"), [(f"GET {A}", "new"), (f"MGET {A}", ["new"])])
def test_a_read_after_watch_does_not_use_the_storage_server_of_a_lagging_replica(
    read: str, expected: object
) -> None:
    cluster = with_user(storage="redis")
    reader = cluster.connect("b1", ONE)
    reader.ask(f"WATCH {B}")
    cluster.delay("a1", "b1", 0.05, is_one_way=True)

    cluster.ask("a1", f"SET {A} new", level=ONE)

    assert reader.ask(read) == expected


def test_a_primary_without_a_majority_refuses_quorum_reads_in_transactions_and_scripts() -> None:
    cluster = with_user()
    readers = [connect(cluster, "a1", QUORUM, ONE, first) for first, _, _ in READS]
    cluster.isolate("a1")
    cluster.wait(3)

    for reader, (_, read, _) in zip(readers, READS, strict=True):
        *_, reply, behind = reader.pipeline(*read, "PING")

        assert (reply.split()[0], behind) == ("NOREPLICAS", "PONG")


def test_reads_at_the_primary_see_the_earlier_writes_of_their_pipeline_and_no_later_ones() -> None:
    cluster = with_user()

    for first, read, expected in [*READS, CROSS_SHARD]:
        reader = connect(cluster, "b1", QUORUM, ONE)

        assert reader.pipeline(first, f"SET {A} new", *read, f"SET {A} later")[-2] == expected


def test_reads_at_the_primary_are_repeated_when_it_dies_before_the_writes_that_follow() -> None:
    cluster = with_user()
    store(cluster.connect("a1"), "new")
    readers = [cluster.connect("b1") for _ in READS]
    for reader, (first, _, _) in zip(readers, READS, strict=True):
        reader.ask(first)
    cluster.pause("a1")
    replies = [reader.send(*read) for reader, (_, read, _) in zip(readers, READS, strict=True)]
    followed = cluster.connect("b1").send("MULTI", f"GET {A}", "EXEC", f"SET {A} later")
    cluster.wait(0.01)

    cluster.kill("a1")
    cluster.wait(3)

    assert [one[-1] for one in replies] == [expected for _, _, expected in READS]
    assert followed[2:] == [["new"], "OK"]


def test_xreadgroup_reads_the_other_streams_if_the_primary_of_one_hangs() -> None:
    cluster = with_user()
    reader = cluster.connect("b1")
    reader.ask(f"XGROUP CREATE {A} g 0 MKSTREAM", f"XGROUP CREATE {C} g 0 MKSTREAM", f"XADD {C} 1-1 a b")
    cluster.pause("a1")

    reply = reader.ask(f"XREADGROUP GROUP g one BLOCK 0 STREAMS {A} {C} > >")

    assert reply == [[C, [["1-1", ["a", "b"]]]]]
