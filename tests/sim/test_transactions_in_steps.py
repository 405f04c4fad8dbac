"""A transaction with a command on all keys runs in steps. WATCH and failures still guard the later ones."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import SimCluster

A, B, C = "k0", "k9", "k1"
"""Keys of the primaries a1, c1 and b1. The last one also runs the transactions on several shards."""


@pytest.fixture
def cluster() -> SimCluster:
    made = SimCluster.started()
    assert [made.replicas("a1", key)[0] for key in (A, B, C)] == ["a1", "c1", "b1"]
    return made


def race(cluster: SimCluster, *commands: Command) -> list[Any]:
    """Watch A and run a transaction through all nodes at once. Return the replies of EXEC."""
    clients = [cluster.connect(node) for node in cluster.nodes]
    for client in clients:
        client.ask(f"WATCH {A}")
    sent = [client.send("MULTI", *commands, "EXEC") for client in clients]
    cluster.wait_until(lambda: all([len(replies) == len(commands) + 2 for replies in sent]), within_s=2)
    return [replies[-1] for replies in sent]


@pytest.mark.parametrize(
    "first",
    [
        ["DBSIZE"],
        [f"GET {A}", "KEYS *"],
        ["PUBLISH news x", "SCAN 0"],
        [f"SET {B} 1", "DBSIZE"],
        [f"SORT {B}", "DBSIZE", f"GET {B}", "DBSIZE"],
        [["EVAL", "return 1", "0"], "DBSIZE"],
    ],
)
def test_watch_guards_a_write_after_a_key_listing_in_its_transaction(
    cluster: SimCluster, first: list[Command]
) -> None:
    assert race(cluster, *first, f"INCR {A}").count(None) == 2
    assert cluster.ask("a1", f"GET {A}") == "1"


@pytest.mark.parametrize(
    "first",
    [[f"SET {B} 1", *["DBSIZE"] * 21], ["FUNCTION FLUSH", "DBSIZE"], ["SELECT 1", "FLUSHDB", "SELECT 0"]],
)
def test_watch_guards_a_write_behind_a_step_that_may_have_written(
    cluster: SimCluster, first: list[str]
) -> None:
    results = race(cluster, *first, f"INCR {A}", "PUBLISH news x")

    ends = {tuple([str(one).split()[0] for one in result[-2:]]) for result in results if result}
    assert ends == {("1", "0"), ("SKIPPED", "SKIPPED")}
    assert cluster.ask("a1", f"GET {A}") == "1"


@pytest.mark.parametrize("watched", [A, f"{A} {B}"])
@pytest.mark.parametrize("database", [0, 1])
def test_watch_ignores_the_writes_of_earlier_steps(cluster: SimCluster, watched: str, database: int) -> None:
    client = cluster.connect("b1")
    client.ask(f"SELECT {database}", f"RPUSH {A} x", f"WATCH {watched}")
    writes = f"RPUSH {A} y; RENAME {A} {C}; INCR {A}; DEL {A}; SADD {A} x; EXPIRE {A} 99; SPOP {A}; INCR {A}"
    steps = [one for write in [*writes.split(";"), "FLUSHDB"] for one in (write, "DBSIZE")]

    replies = client.ask("MULTI", *steps, f"INCR {A}", "EXEC")

    assert replies[::2] == [2, "OK", 1, 1, 1, 1, "x", 1, "OK", 1]


def test_watch_guards_a_flushall_after_keys_in_its_transaction(cluster: SimCluster) -> None:
    client = cluster.connect("a1")
    client.ask(f"WATCH {A}")
    replies = client.send("MULTI", *["KEYS *"] * 5, "FLUSHALL", "EXEC")

    cluster.ask("a1", f"SET {A} 1")
    cluster.wait(2)

    assert (replies[-1], cluster.ask("a1", f"GET {A}")) == (None, "1")


@pytest.mark.parametrize("first", [["FUNCTION FLUSH"], ["PING", "FLUSHALL"]])
def test_a_transaction_writes_nothing_behind_a_step_that_has_failed(first: list[str]) -> None:
    cluster = SimCluster.started("a1 b1 b2 c1 c2")
    client = cluster.connect("a1")
    code = "#!lua name=lib\nredis.register_function('add', function(k) return redis.call('INCR', k[1]) end)"
    client.ask(["FUNCTION", "LOAD", code])
    cluster.kill("b2 c2")
    cluster.wait(3)
    key = next(f"k{at}" for at in range(99) if client.ask(f"GET k{at}") is None)

    replies = client.ask("MULTI", *first, f"FCALL add 1 {key}", "EXEC")

    assert replies[-1].startswith("SKIPPED an earlier step")
    assert client.ask(f"GET {key}") is None
