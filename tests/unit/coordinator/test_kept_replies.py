"""Neither a reference cycle nor a deadline keeps the replies of a request that has ended."""

import gc
import tracemalloc

import pytest

from tests.items import SHARDED
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.slow
MB = 1 << 20


def classes_in_cycles() -> set[str]:
    """Collect the garbage, and return the names of the coordinator's classes in it."""
    gc.set_debug(gc.DEBUG_SAVEALL)
    gc.collect()
    gc.set_debug(0)
    classes = set(map(type, gc.garbage))
    gc.garbage.clear()
    return {one.__name__ for one in classes if one.__module__.startswith("trio_dynomite.coordinator")}


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM", "DC_SAFE_QUORUM"])
@pytest.mark.parametrize("node", ["b1", "p1"])
def test_requests_on_several_shards_leave_no_cycles(node: str, level: str) -> None:
    cluster = SimCluster.started(SHARDED)
    cluster.start_proxies("p1")
    client, keys = cluster.connect(node, level), [cluster.key_of(name) for name in ("a1", "a2", "b1")]
    requests = [
        ["MSET", *[word for key in keys for word in (key, "v")]],
        ["MGET", *keys],
        *["MULTI", *[["APPEND", key, "x"] for key in keys], "EXEC"],
        *["MULTI", *[["GET", key] for key in keys], "EXEC"],
        ["EVAL", "return redis.call('MGET', unpack(ARGV))", 0, *keys],
        *["KEYS *", "SCAN 0", "RPUSH l a b", "LMOVE l m LEFT LEFT", "BLPOP l n 1", "BLPOP none 0.01"],
        ["DEL", *keys],
    ]
    while gc.collect():  # the clusters of earlier tests
        pass

    for request in requests:
        replies = client.send(request)
        while not replies:
            cluster.wait(0.01)
    cluster.wait(0.1)

    assert classes_in_cycles() == set()


def test_pipeline_of_mget_on_several_shards_keeps_few_replies() -> None:
    cluster = SimCluster.started(SHARDED, storage="rocksdb")
    keys = [cluster.key_of(name) for name in ("a1", "a2", "b1", "b2")]
    cluster.ask_each("a1", [["SET", key, "x" * MB] for key in keys])
    replies, answered = cluster.connect("b1", "DC_QUORUM").send(*[["MGET", *keys]] * 30), 0

    tracemalloc.start()
    while answered < 30:
        cluster.wait(0.002)
        answered += len(replies)
        replies.clear()
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()

    assert peak < 50 * MB


def test_pipeline_of_mget_that_meets_a_lock_goes_on_one_command_at_a_time() -> None:
    cluster = SimCluster.started(SHARDED)
    cluster.start_proxies("p1")
    keys = [cluster.key_of(name) for name in ("a1", "a2")]
    cluster.ask_each("a1", [["SET", key, "x" * 1000] for key in keys])
    cluster._node("p1").coordinator.keyspace.reply_max = 10_000
    client = cluster.connect("p1")

    cluster.ask("a1", "MULTI", *[["APPEND", key, "y"] for key in keys], "EXEC")
    replies = client.pipeline(*[["MGET", *keys]] * 30)

    assert replies == [["x" * 1000 + "y"] * 2] * 30
