"""Each error that a client gets is counted once, whatever way its request took."""

from collections import Counter

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

FAILURES = ("NOREPLICAS", "UNKNOWN", "TIMEOUT")
REQUESTS = (
    "SET a 1",
    "SET a 1; GET b; SET c 1; INCR d; PING",
    "MULTI; SET a 1; EXEC",
    "EVAL return(redis.call('incr',KEYS[1])) 1 a",
    "MSET a 1 b 2 c 3 d 4",
    "MGET a b c d",
    "RENAME a b",
    "BLPOP list 1",
    "FLUSHALL",
    "FUNCTION FLUSH",
    "FCALL f 0",
)


def counted_errors(cluster: SimCluster, node: str) -> Counter[str]:
    fields = cluster.info(node, "errorstats").items()
    return Counter(
        {name.removeprefix("errorstat_"): int(text.removeprefix("count=")) for name, text in fields}
    )


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [False, True])
@pytest.mark.parametrize("is_noticed", [False, True])
def test_error_metrics_equal_the_errors_that_clients_got(is_noticed: bool, uses_core: bool) -> None:
    cluster = SimCluster.started(uses_core=uses_core)
    cluster.wait(1)
    cluster.isolate("a1")
    cluster.wait(5 if is_noticed else 0)

    sent = [cluster.connect("a1").send(*text.split(";")) for text in REQUESTS]
    cluster.wait(10)

    words = [str(reply).split()[0] for replies in sent for reply in replies]
    failures = Counter([word for word in words if word in FAILURES])
    counted = counted_errors(cluster, "a1")
    del counted["ERR"]
    assert counted == failures
    assert failures.total() > 10
    assert {word: cluster.metric("a1", f'failed_total{{error="{word}"}}') for word in failures} == failures


@pytest.mark.parametrize("uses_core", [False, True])
def test_oom_is_counted_once_by_the_clients_node(uses_core: bool) -> None:
    cluster = SimCluster.started(uses_core=uses_core, settings={"limits.max_memory": 1000})
    cluster.ask_each("a1", [f"SET {cluster.key_of(node, 'large')} {'x' * 2000}" for node in cluster.nodes])
    cluster.wait(1)
    cluster.ask("a1", "CONFIG RESETSTAT")
    writes = ("SET {0} 1", "SET {0} 1; INCR {0}; GET {0}", "MULTI; SET {0} 1; EXEC", REQUESTS[3][:-1] + "{0}")

    replies = [
        reply
        for node in ("a1", "c1")
        for text in writes
        for reply in cluster.connect("a1").pipeline(*text.format(cluster.key_of(node)).split(";"))
    ]

    assert sum(["OOM " in str(reply) for reply in replies]) == 10
    assert counted_errors(cluster, "a1") == {"OOM": 10, "EXECABORT": 2}
    assert cluster.metric("a1", 'failed_total{error="OOM"}') == 10
    assert not counted_errors(cluster, "c1")


def test_errors_of_routing_and_of_scripts_are_counted() -> None:
    cluster = SimCluster.started("a1")
    for request in ("SCAN x", "FLUSHALL x", "MSET a 1 b", "EVAL error(1) 1 a", "EVAL error(1) 0"):
        cluster.ask("a1", "CONFIG RESETSTAT")
        assert cluster.ask("a1", request).startswith("ERR")
        assert counted_errors(cluster, "a1") == {"ERR": 1}, request


def test_errors_of_commands_are_counted_once_in_wrappers_and_repeated_runs() -> None:
    cluster = SimCluster.started()
    client, unknown = cluster.connect("a1", "DC_ONE"), "a" * 40
    near, far = cluster.key_of("a1"), cluster.key_of("c1")
    undeclared = f"EVAL return(redis.pcall('incr',ARGV[1]).err) 1 {near} {far}"  # its own error is no reply
    client.ask(f"MSET {near} text {far} text")

    client.ask(f"EVALSHA {unknown} 1 {far}")
    client.ask("MULTI", f"INCR {far}", "EXEC")
    client.ask("MULTI", f"INCR {near}", undeclared, "EXEC")
    client.ask("SELECT 1", f"EVALSHA {unknown} 0")

    assert sum([counted_errors(cluster, node) for node in cluster.nodes], Counter()) == {
        "NOSCRIPT": 2,
        "ERR": 2,
    }
