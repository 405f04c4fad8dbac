"""A primary answers a quorum read alone, unless another node could know more or its reply could be undone."""

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.parametrize("uses_core", [True, False])


def with_key(uses_core, nodes="a1 b1 c1", **options):
    cluster = SimCluster.started(nodes, uses_core=uses_core, **options)
    key = cluster.key_of("a1")
    assert cluster.ask("a1", f"SET {key} old") == "OK"
    keep_reading(cluster, key)
    return cluster, key


def keep_reading(cluster, key):
    """Return the time of each of the last reads. They keep the lease."""
    times = []
    for _ in range(25):
        cluster.wait(0.02)
        times.append(seconds_of(cluster, "a1", f"GET {key}"))
    return times[5:]


def seconds_of(cluster, node, *commands, level="DC_QUORUM"):
    start_s = cluster.now_s
    assert cluster.ask(node, *commands, level=level) == "old"
    return cluster.now_s - start_s


@pytest.mark.sampled
def test_a_read_at_the_primary_waits_for_no_replica(uses_core):
    cluster, key = with_key(uses_core, "a1 a2 b1 b2 c1 c2", settings={"timeouts.peer_idle": 60.0})
    cluster.delay("a1", "b1 c1", 0.01)
    cluster.ask("a2", f"SET {key} old")  # it wakes the link to a1

    assert max(keep_reading(cluster, key)) < 0.01
    assert seconds_of(cluster, "a2", f"GET {key}", f"GET {key}") < 0.01
    assert seconds_of(cluster, "a1", f"GET {key}", level="DC_SAFE_QUORUM") > 0.02


@pytest.mark.sampled
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize("wait_s", [0, 0.05])
def test_a_read_shows_no_write_that_only_the_primary_has(uses_core, level, wait_s):
    cluster, key = with_key(uses_core)
    writer, reader = cluster.connect("a1", level), cluster.connect("a1")
    cluster.isolate("a1")

    writer.send(f"SET {key} new")
    cluster.wait(wait_s)

    assert reader.ask(f"GET {key}") != "new"


def beside_a_write(uses_core, *writes, level="DC_QUORUM"):
    """Return a cluster whose primary waits for its replicas after some writes, and a key that has "old"."""
    cluster, key = with_key(uses_core)
    cluster.start_proxies("p1")
    cluster.ask("p1", f"SET {key} old")  # so it reads at the primary
    cluster.delay("a1", "b1 c1", 0.01)
    keep_reading(cluster, key)
    cluster.connect("a1", level).send(*[write.replace("KEY", key) for write in writes])
    cluster.wait(0.002)
    return cluster, key


@pytest.mark.parametrize("node", ["a1", "p1"])
def test_a_read_waits_for_no_write_of_another_key(uses_core, node):
    cluster, key = beside_a_write(uses_core, "SET {KEY}other 1", "INCR {KEY}count")

    assert (seconds_of(cluster, node, f"GET {key}") < 0.01) == uses_core


def test_a_read_waits_for_no_write_of_another_key_after_writes_at_dc_one(uses_core):
    cluster, key = beside_a_write(uses_core, "SET {KEY}other 1", level="DC_ONE")
    assert seconds_of(cluster, "a1", f"GET {key}") > 0.01, "only the uncommitted batches have known keys"
    keep_reading(cluster, key)

    cluster.connect("a1").send(f"SET {{{key}}}other 2")
    cluster.wait(0.002)

    assert (seconds_of(cluster, "a1", f"GET {key}") < 0.01) == uses_core


@pytest.mark.parametrize("node", ["a1", "p1"])
@pytest.mark.parametrize("read", ["EXISTS KEY", "TTL KEY", "MGET {KEY}other KEY"])
@pytest.mark.parametrize(
    "writes",
    [
        ["DEL KEY"],
        ["SET {KEY}first 1", "EXPIRE KEY 100"],
        ["RENAME KEY {KEY}new"],
        ["MULTI", "SET {KEY}first 1", "APPEND KEY er", "EXEC"],
        ["FLUSHALL"],
    ],
)
def test_a_read_waits_for_each_write_of_its_keys(uses_core, node, read, writes):
    cluster, key = beside_a_write(uses_core, *writes)
    start_s = cluster.now_s

    assert not isinstance(cluster.ask(node, read.replace("KEY", key)), ErrorReply)
    assert cluster.now_s - start_s > 0.01


def test_a_read_waits_for_a_write_that_is_held_back_behind_others(uses_core):
    cluster, key = beside_a_write(uses_core, "SET {KEY}first 1")
    for request in ("SET {KEY}second 1", "GET {KEY}none", "SET KEY new"):
        cluster.connect("a1").send(request.replace("KEY", key))
        cluster.wait(0.001)
    cluster.isolate("a1")

    assert cluster.ask("a1", f"GET {key}") != "new"


def test_a_primary_that_was_paused_and_replaced_returns_no_old_value(uses_core):
    cluster, key = with_key(uses_core)
    client = cluster.connect("a1")
    cluster.pause("a1")
    assert cluster.ask("b1", f"SET {key} new") == "OK"
    replies = client.send(f"GET {key}")

    cluster.isolate("a1")
    cluster.resume()
    cluster.wait_until(lambda: replies)

    assert isinstance(replies[0], ErrorReply)
