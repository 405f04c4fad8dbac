"""Undeclared keys of scripts, and those of SORT's patterns, have the guarantees of the others."""

import pytest
from attrs import evolve

from tests.sim.old.spanning import ONE, QUORUM, Cluster, Command, started
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

SORT = ["{a}list", "GET", "{a}w*"]
SORT_IN_SCRIPT = "return redis.call('SORT_RO', KEYS[1], 'GET', '{a}w*')"
FOLLOW = "return redis.call('GET', redis.call('GET', ARGV[1]))"


def with_one_route(racks: int) -> Cluster:
    settings = layout([1] * racks)
    simulation = Simulation(evolve(settings, cluster=evolve(settings.cluster, primaries="one rack")), 1)
    simulation.start()
    return Cluster(simulation)


@pytest.mark.parametrize("has_one_route", [False, True])
def test_sort_reads_no_old_value_of_a_lent_key(has_one_route: bool) -> None:
    cluster = with_one_route(5) if has_one_route else started([2, 2, 2])
    writer, value = cluster.client(cluster.borrower, QUORUM), 0
    writer("RPUSH {a}list 1")
    reads: list[list[Command]] = [
        [["SORT", *SORT]],
        [["SORT_RO", *SORT]],
        ["MULTI", ["SORT", *SORT], "EXEC"],
        [["EVAL", SORT_IN_SCRIPT, "1", "{a}list"]],
        [["EVAL_RO", SORT_IN_SCRIPT, "1", "{a}list"]],
    ]
    for name in cluster.names[:2]:
        for level in (ONE, QUORUM):
            client = cluster.client(name, level)
            for read in reads:
                cluster.run_until(lambda: not cluster.has_loans)
                value = writer("MULTI", "INCR {a}w1", "INCR b", "INCR c", "INCR d", "EXEC")[0]
                found = client.all(*read, "INCR {a}w1")[-2]
                assert found in ([b"%d" % value], [[b"%d" % value]]), (name, level, read)


@pytest.mark.parametrize("has_one_route", [False, True])
def test_quorum_read_at_a_lagging_replica_compares_every_key(has_one_route: bool) -> None:
    cluster = with_one_route(3) if has_one_route else started()
    primary, _, lagging = cluster.simulation.nodes["d1r1n1"].engine.table.of_key(b"{a}").local_names
    writer, reader = cluster.client(primary, QUORUM), cluster.client(lagging, QUORUM)
    writer("RPUSH {a}list 1", "SET {a}w1 old", "SET {a}next {a}w1")
    reads = [
        ["EVAL_RO", "return {redis.call('GET', ARGV[1])}", "1", "{a}list", "{a}w1"],
        ["EVAL_RO", "return {redis.call('GET', ARGV[1])}", "0", "{a}w1"],
        ["EVAL_RO", SORT_IN_SCRIPT, "1", "{a}list"],
        ["SORT_RO", *SORT],
    ]
    for number, read in enumerate([*reads, ["EVAL_RO", FOLLOW, "1", "{a}list", "{a}next"]]):
        reader(read)
        cluster.simulation.run_for(0.05)
        cluster.simulation.network.cut(primary, lagging)
        writer(f"MSET {{a}}w1 {number} {{a}}next {{a}}n{number} {{a}}n{number} {number}")
        replies = reader.send(read)
        cluster.simulation.run_for(0.1)
        cluster.simulation.network.heal()
        cluster.run_until(lambda: replies)  # noqa: B023
        assert replies in ([[b"%d" % number]], [b"%d" % number]), read


def test_declared_key_is_tracked_after_an_undeclared_one() -> None:
    cluster = started()
    client = cluster.client()
    script = "redis.call('TIME') redis.call('GET', ARGV[1]) return redis.call('GET', KEYS[1])"
    client("HELLO 3", "CLIENT TRACKING on", ["EVAL", script, "1", "$a", "$b"])
    cluster.client()("SET $a new")
    cluster.run_until(lambda: [b"invalidate", [cluster.keys["$a"]]] in client.pushed)
