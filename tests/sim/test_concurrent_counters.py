"""Increments of two datacenters add up, also across expiries and deletions."""

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

EAST, WEST = "a1", "x1"
ONE, EVERYWHERE = "DC_ONE", "DC_EACH_SAFE_QUORUM"


@pytest.fixture
def cluster() -> SimCluster:
    made = SimCluster.started(f"{EAST} {WEST}")
    made.wait(1)
    return made


def atomic(text: str) -> list[str]:
    """A command, or a transaction of several."""
    return ["MULTI", *text.split(";"), "EXEC"] if ";" in text else [text]


def write(cluster: SimCluster, node: str, text: str) -> None:
    assert not isinstance(cluster.ask(node, *atomic(text)), ErrorReply)
    cluster.wait(0.1)


def counts(cluster: SimCluster, read: str, level: str = ONE) -> list[int]:
    return [int(cluster.ask(node, read, level=level)) for node in (EAST, WEST)]


@pytest.mark.parametrize(
    ("before", "increment", "read"),
    [
        ("INCR k; PEXPIRE k 300", "INCR k", "GET k"),
        ("SADD k a; SREM k a", "INCR k", "GET k"),
        ("SET k 0 PX 300 NX; INCR k", "SET k 0 EX 60 NX; INCR k", "GET k"),
        ("SET k 7 PX 300", "SETNX k 0; INCR k", "GET k"),
        ("HSET k f 7; PEXPIRE k 300", "HSETNX k f 0; HINCRBY k f 1", "HGET k f"),
        ("HINCRBY k f 1; PEXPIRE k 300", "HINCRBY k f 1", "HGET k f"),
        ("HSET k f 1 g 1; HPEXPIRE k 300 FIELDS 1 f", "HINCRBY k f 1", "HGET k f"),
        ("HSET k f 1; HPEXPIRE k 300 FIELDS 1 f", "HINCRBY k f 1", "HGET k f"),
        ("ZINCRBY k 1 m; PEXPIRE k 300", "ZINCRBY k 1 m", "ZSCORE k m"),
        ("SADD k a; SREM k a", "ZINCRBY k 1 m", "ZSCORE k m"),
    ],
)
def test_increments_of_two_datacenters_add_up_after_an_expiry(
    cluster: SimCluster, before: str, increment: str, read: str
) -> None:
    assert cluster.ask(WEST, "DEBUG SET-ACTIVE-EXPIRE 0") == "OK"  # so that it still has the value
    write(cluster, EAST, before)
    cluster.wait(0.5)
    cluster.isolate(EAST)
    for node in (EAST, WEST, EAST, WEST, WEST):
        write(cluster, node, increment)
    cluster.heal()
    cluster.wait(2.5)
    assert counts(cluster, read) == [5, 5]


@pytest.mark.parametrize(
    ("increment", "read"), [("HINCRBY k f 1", "HGET k f"), ("ZINCRBY k 1 f", "ZSCORE k f")]
)
def test_increments_after_an_expiry_add_up_if_one_before_it_was_unseen(
    cluster: SimCluster, increment: str, read: str
) -> None:
    assert cluster.ask(EAST, increment, "PEXPIRE k 1000", level=EVERYWHERE) == 1
    cluster.isolate(EAST)
    cluster.ask(EAST, increment, level=ONE)
    cluster.wait(1.5)
    for node in (EAST, WEST, WEST):
        cluster.ask(node, increment, level=ONE)
    cluster.heal()
    cluster.wait(2)
    assert counts(cluster, read) == [3, 3]


@pytest.mark.parametrize(
    ("steps", "end", "read"),
    [
        ("INCR k; EXPIRE k 600", "DEL k", "GET k"),
        ("INCR k; PEXPIREAT k {at}", "", "GET k"),
        ("SET k 0 PXAT {at} NX; INCR k", "", "GET k"),
        ("HINCRBY k f 1; HEXPIRE k 600 FIELDS 1 f", "HDEL k f", "HGET k f"),
        ("HINCRBY k f 1; HPEXPIREAT k {at} FIELDS 1 f", "", "HGET k f"),
        ("HSET k {node} 1; HINCRBY k f 1; PEXPIREAT k {at}", "", "HGET k f"),
    ],
)
def test_a_rate_limiter_in_two_datacenters_counts_after_its_window_ends(
    cluster: SimCluster, steps: str, end: str, read: str
) -> None:
    """A deletion replaces the increments of one round trip. An expiry replaces none."""
    cluster.delay(EAST, WEST, 0.05)
    clients = {node: cluster.connect(node, ONE) for node in (EAST, WEST)}

    def hit(times: int, at_ms: int) -> None:
        for node in [EAST, WEST] * times:
            clients[node].send(*atomic(steps.format(node=node, at=at_ms)))
            cluster.wait(0.01)

    seconds, microseconds = map(int, clients[EAST].ask("TIME"))
    at_ms = seconds * 1000 + microseconds // 1000 + 505
    hit(25, at_ms)
    cluster.wait(0.01)
    if end:
        clients[EAST].send(end)
    hit(50, at_ms + 60_000)
    cluster.wait(0.5)
    (count,) = set(counts(cluster, read))
    assert 85 <= count <= 100 if end else count == 100


@pytest.mark.parametrize(
    ("delete", "expire", "add", "read"),
    [
        ("DEL k", "EXPIRE k 600", "INCR k", "GET k"),
        ("DEL k", "EXPIRE k 600", "HINCRBY k f 1", "HGET k f"),
        ("HDEL k f", "HEXPIRE k 600 FIELDS 1 f", "HINCRBY k f 1", "HGET k f"),
        ("DEL k", "EXPIRE k 600", "SADD k {node}", "SCARD k"),
    ],
)
def test_an_expire_that_crosses_a_deletion_deletes_nothing_later(
    cluster: SimCluster, delete: str, expire: str, add: str, read: str
) -> None:
    write(cluster, EAST, add.format(node="old"))
    cluster.delay(EAST, WEST, 0.1)
    for node, text, then_s in [(EAST, delete, 0.05), (EAST, add, 0.01), (WEST, expire, 0.06), (WEST, add, 1)]:
        cluster.ask(node, text.format(node=node), level=ONE)
        cluster.wait(then_s)
    assert counts(cluster, read) == [2, 2]


def test_a_member_that_was_added_after_a_deletion_outlives_the_expiry_before_it(cluster: SimCluster) -> None:
    write(cluster, EAST, "SADD k old")
    cluster.delay(EAST, WEST, 0.3)
    steps = [
        (WEST, "PEXPIRE k 30", 0.2),
        (WEST, "DEL k", 0.05),
        (EAST, "SADD k a", 0.5),
        (EAST, "SADD k b", 1),
    ]
    for node, text, then_s in steps:
        cluster.ask(node, text, level=ONE)
        cluster.wait(then_s)
    assert counts(cluster, "SCARD k", EVERYWHERE) == [2, 2]
