"""Keys that transactions lock all the time starve no request, and change no order.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from functools import partial
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply, SimClient
from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
BOTH = ("MULTI", "INCR almond", "INCR beet", "EXEC")
TRANSFER = ["EVAL", "redis.call('DECR', KEYS[1]) return redis.call('INCR', ARGV[1])", "1", "almond", "beet"]


def hammer(cluster: SimCluster, commands: Any, clients: int, replies: list[Any]) -> None:
    """Let clients repeat a pipeline. The list gets its last replies."""

    def go_on(client: SimClient, got: list[Any]) -> None:
        replies.extend(got[-1:])
        cluster.after(0.001, lambda: client.send(*commands, then=partial(go_on, client)))

    for at in range(clients):
        client = cluster.connect(cluster.nodes[at % len(cluster.nodes)])
        client.send(*commands, then=partial(go_on, client))


@pytest.mark.parametrize("flush", ["FLUSHALL", "FLUSHDB"])
def test_flush_deletes_keys_that_transactions_lock_constantly(flush: str) -> None:
    cluster, replies = SimCluster.started(), list[Any]()
    client = cluster.connect("a1", ONE)
    client.ask("MSET almond 1000 beet 1000")
    hammer(cluster, BOTH, 3, replies)
    cluster.wait(0.05)

    assert client.ask(flush) == "OK"
    assert max(client.ask(*BOTH)) < 1000
    assert all([isinstance(reply, list) for reply in replies])


def test_unlock_requests_starve_no_transaction_in_a_slow_network() -> None:
    cluster, replies = SimCluster.started(), list[Any]()
    cluster.delay("a1 b1 c1", "a1 b1 c1", 0.035)
    add = "redis.call('SET', 'job' .. redis.call('INCR', KEYS[1]), 1) return {redis.call('INCR', KEYS[2])}"
    for commands, clients in [(["INCR almond"], 3), (["INCR beet"], 3), (BOTH, 2)]:
        hammer(cluster, commands, clients, replies)
    hammer(cluster, [["EVAL", add, "2", "almond", "beet"]], 1, replies)
    cluster.wait(2.5)

    assert len([reply for reply in replies if isinstance(reply, list)]) > 5
    assert not [reply for reply in replies if isinstance(reply, ErrorReply)]


@pytest.mark.thorough
def test_hot_keys_starve_no_request() -> None:
    cluster = SimCluster.started()
    kinds: list[Any] = [
        BOTH,
        [TRANSFER],
        ["INCR almond"],
        ["GET beet"],
        ("MULTI", "INCR beet", "INCR cocoa", "EXEC"),
    ]
    replies: list[list[Any]] = [[] for _ in kinds]
    for commands, got in zip(kinds, replies, strict=True):
        hammer(cluster, commands, 6, got)
    cluster.wait(0.4)

    assert min(map(len, replies)) > 20
    assert not [reply for got in replies for reply in got if isinstance(reply, ErrorReply)]


@pytest.mark.sampled
@pytest.mark.parametrize(("storage", "uses_core"), [("redis", True), ("memory", False), ("memory", True)])
def test_pipeline_waits_behind_its_write_to_a_locked_key(storage: Any, uses_core: bool) -> None:
    cluster, seen = SimCluster.started(storage=storage, uses_core=uses_core), list[Any]()
    hammer(cluster, ("MULTI", "GET {t}x", "INCR almond", "INCR beet", "EXEC"), 2, [])
    hammer(cluster, ("MULTI", "MGET {t}x {t}y", "GET almond", "GET beet", "EXEC"), 1, seen)
    for name in cluster.nodes:
        client = cluster.connect(name, ONE)
        for at in range(10):
            cluster.wait(at * 0.0003)
            first, second, read = client.pipeline("INCR {t}x", "INCR {t}y", "GET {t}y")
            assert first == second == int(read)

    assert len(seen) > 10
    assert all([int(x or 0) >= int(y or 0) for (x, y), *_ in seen])


@pytest.mark.parametrize("connections", [1, 30])
def test_scripts_that_wait_for_a_hot_key_lock_their_new_keys_together(connections: int) -> None:
    cluster, took_s = SimCluster.started(), []
    add = "local id = redis.call('INCR', KEYS[1]) redis.call('RPUSH', KEYS[2], id)"
    script = ["EVAL", f"{add} return {{id, redis.call('INCR', 'job' .. id)}}", "2", "almond", "beet"]
    clients = [cluster.connect("a1", ONE) for _ in range(connections)] * (30 // connections)
    clients[0].ask(script)
    for some in (clients[:1], clients):
        start_s, replies = cluster.now_s, [client.send(script) for client in some]
        cluster.wait_until(partial(all, replies), every_s=0.0005)
        took_s.append(cluster.now_s - start_s)
    assert sorted(replies) == [[[number, 1]] for number in range(3, 33)]
    assert clients[0].ask("LRANGE beet 0 -1") == [str(number) for number in range(1, 33)]
    assert took_s[1] < 4 * took_s[0]


def test_long_pipeline_on_hot_keys_waits_for_few_locks() -> None:
    cluster = SimCluster.started()
    for key in ("{t}x", "{t}y"):
        hammer(cluster, ("MULTI", f"GET {key}", "INCR almond", "INCR beet", "EXEC"), 3, [])
    for name in cluster.nodes:
        cluster.wait(0.01)
        before = cluster.total("loan_waits")
        replies = cluster.connect(name, ONE).pipeline(
            "SET {t}x 0", "SET {t}y 0", *["INCR {t}x", "INCR {t}y"] * 100
        )
        assert replies[2:] == sorted([*range(1, 101)] * 2)
        assert cluster.total("loan_waits") - before < 10
