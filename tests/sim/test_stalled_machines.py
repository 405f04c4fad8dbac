"""Machines that stand still for a while: overloaded ones, and a virtual one whose clocks do not know it."""

import random
from functools import partial

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

STARVING_S = 15.0
REAL_TIMEOUTS = {"timeouts.down_after": 2.0, "timeouts.max_clock_drift": 1.0, "timeouts.peer_idle": 30.0}
REQUESTS = {
    "GET": "GET key",
    "SET NX": "SET key mine NX GET",
    "script": ["EVAL", "return redis.call('GET', KEYS[1])", 1, "key"],
    "undeclared": ["EVAL", "return redis.call('GET', ARGV[1])", 1, "{key}other", "key"],
    "GETEX": "GETEX key",
    "KEYS": "KEYS {key}*",
}


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(10))
def test_nodes_that_all_lack_cpu_mark_no_peer_down_and_fail_no_request(seed):
    # Each step of a request can meet a pause of almost a second, so the default would end some of them.
    cluster = SimCluster.started(seed=seed, settings=REAL_TIMEOUTS | {"timeouts.request": 10.0})
    cluster.wait(1)
    rng, end_s, logged = random.Random(seed), cluster.now_s + STARVING_S, len(cluster.log)

    def pause(node):
        if cluster.now_s < end_s:
            cluster.pause(node)
            cluster.after(rng.uniform(0.02, 0.9), partial(resume, node))

    def resume(node):
        cluster.resume(node)
        cluster.after(rng.uniform(0.0, 0.06), partial(pause, node))

    clients, sent = [cluster.connect(node) for node in cluster.nodes], []
    for node in cluster.nodes:
        pause(node)
    while cluster.now_s < end_s:
        key = f"key:{len(sent) % 50}"
        sent.append(rng.choice(clients).send(f"SET {key} v" if len(sent) % 2 else f"GET {key}"))
        cluster.wait(0.02)
    cluster.wait(3)

    assert [replies for replies in sent if replies not in (["OK"], [None])] == []
    events = {line.split()[2] for line in cluster.log[logged:]}
    assert events.isdisjoint({"peer.down", "peer.limbo", "clock.off", "node.state"})


@pytest.mark.sampled
@pytest.mark.parametrize("name", REQUESTS)
@pytest.mark.parametrize("after_ms", [0, 1, 300])
def test_a_primary_that_was_suspended_and_replaced_returns_no_old_value(name, after_ms):
    cluster = SimCluster.started()
    primary, other, _ = cluster.replicas("a1", "key")
    assert cluster.ask(other, "SET key old") == "OK"
    cluster.wait(0.1)
    # A plain read at DC_QUORUM trusts the lease, until the node hears from a peer.
    client = cluster.connect(primary, "DC_SAFE_QUORUM" if (name, after_ms) == ("GET", 0) else "DC_QUORUM")

    cluster.pause(primary)
    # With no delay, the node reads the request before anything that tells of the change.
    replies = [] if after_ms else client.send(REQUESTS[name])
    cluster.wait(5)
    assert cluster.ask_each(other, ["SET key new", "SET {key}new v"]) == ["OK", "OK"]
    cluster.resume(primary, unnoticed_s=5.0)
    if after_ms:
        cluster.wait(after_ms / 1000)
        replies = client.send(REQUESTS[name])
    cluster.wait_until(lambda: replies, 4)

    assert replies[0] in ("new", ["{key}new"]) or isinstance(replies[0], ErrorReply)
