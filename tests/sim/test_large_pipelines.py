"""Pipelines of reads with more bytes of replies than nodes hold for one client."""

from typing import Any

import pytest

from tests.several_keys import SIX, repeat, started
from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import SimCluster

SIZE, READS = 1 << 20, 40
PAGE = "x" * SIZE
with_both_cores = pytest.mark.parametrize("uses_core", [True, False])


@with_both_cores
@pytest.mark.parametrize("node", ["p1", "b1"])
def test_each_request_gets_its_own_reply(node: str, uses_core: bool) -> None:
    cluster = started(nodes=SIX, uses_core=uses_core)
    assert cluster.ask("a1", ["MSET", "page", PAGE, "other", PAGE.upper(), "small", "1"]) == "OK"
    reads: list[tuple[Command, Any]] = [
        ("GET page", PAGE),
        ("GET small", "1"),
        ("GET other", PAGE.upper()),
        ("PING", "PONG"),
    ]
    talk = [*reads * 12, *[("MGET page small other", [PAGE, "1", PAGE.upper()])] * 8]
    talk += [("SET page gone", "OK"), ("GET page", "gone"), ("INCR small", 2)]

    replies = cluster.connect(node).pipeline(*[request for request, _ in talk])

    assert [at for at, (_, expected) in enumerate(talk) if replies[at] != expected] == []


@with_both_cores
def test_reads_of_one_key_stay_in_order_beside_a_writer(uses_core: bool) -> None:
    cluster = started(uses_core=uses_core)
    assert cluster.ask("a1", ["SET", "page", PAGE]) == "OK"
    cluster.delay("p1", "a1 b1 c1", 0.1, is_one_way=True)
    repeat(cluster, cluster.connect("a1"), [["INCR {page}count"]], 0.02)
    client, replies = cluster.connect("p1"), []

    for _ in range(3):  # the later ones are on their way when the first come back
        replies.append(client.send(*["GET page", "GET {page}count"] * (READS // 2)))
        cluster.wait(0.04)
    cluster.wait_until(lambda: len(replies[-1]) == READS)

    counts = [int(reply or 0) for some in replies for reply in some[1::2]]
    assert counts == sorted(counts)
    assert counts[0] < counts[-1]


def slow_cluster(uses_core: bool) -> SimCluster:
    """Its links carry 20 pages a second."""
    cluster = started(uses_core=uses_core)
    assert cluster.connect("a1").pipeline(["SET", "page", PAGE], "SET small 1") == ["OK", "OK"]
    cluster.limit_links(20 * SIZE)
    return cluster


@with_both_cores
def test_long_pipeline_has_no_deadline_and_lets_other_clients_pass(uses_core: bool) -> None:
    cluster, sizes = slow_cluster(uses_core), list[int]()
    other = repeat(cluster, cluster.connect("p1"), [["GET small"]], 0.1)
    began_s = cluster.now_s

    cluster.connect("p1").send(*["GET page"] * 3 * READS, then=lambda pages: sizes.extend(map(len, pages)))
    cluster.wait_until(lambda: sizes, 30)

    assert cluster.now_s - began_s > 4
    assert sizes == [SIZE] * 3 * READS
    assert set(other) == {"1"}
    assert len(other) > 4


@with_both_cores
def test_reads_of_a_client_that_has_left_are_not_sent_again(uses_core: bool) -> None:
    cluster = slow_cluster(uses_core)
    client, before = cluster.connect("p1"), cluster.bytes_sent
    client.send(*["GET page"] * 10 * READS)
    cluster.wait(0.1)

    assert cluster.ask("p1", "CLIENT KILL SKIPME yes") >= 1
    cluster.wait(10)

    assert cluster.bytes_sent - before < READS * SIZE


@with_both_cores
@pytest.mark.parametrize("node", ["p1", "b1"])
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_large_reads_between_writes_get_their_replies(level: str, node: str, uses_core: bool) -> None:
    cluster = started(nodes=SIX, uses_core=uses_core)
    page, count = cluster.key_of("a2", "page"), cluster.key_of("c1", "count")
    assert cluster.ask("a1", ["SET", page, PAGE]) == "OK"
    cluster.wait(0.1)

    replies = cluster.connect(node, level).pipeline(*[f"GET {page}", f"INCR {count}"] * READS)

    assert [*map(len, replies[::2])] == [SIZE] * READS
    assert replies[1::2] == [*range(1, READS + 1)]


@with_both_cores
def test_primary_runs_no_more_scripts_while_many_replies_wait_for_its_replicas(uses_core: bool) -> None:
    cluster = started(uses_core=uses_core)
    page = cluster.key_of("a1", "page")
    assert cluster.ask("a1", ["SET", page, PAGE]) == "OK"
    cluster.delay("a1", "b1 c1", 0.2, is_one_way=True)
    script = "redis.call('PEXPIRE', KEYS[1], 1e6); return {redis.call('TIME')[2], redis.call('GET', KEYS[1])}"

    replies = cluster.connect("a1").pipeline(*[["EVAL", script, "1", page]] * READS)

    assert [value for _, value in replies] == [PAGE] * READS
    assert len({int(micros) // 100_000 for micros, _ in replies}) >= 3


@with_both_cores
def test_client_that_has_left_has_its_writes_run_but_not_its_reads(uses_core: bool) -> None:
    cluster = slow_cluster(uses_core)
    client, before = cluster.connect("p1"), cluster.bytes_sent
    client.send(*[*["GET page"] * READS, "INCR count"] * 10)
    cluster.wait(0.1)

    client.close()
    cluster.wait(10)

    assert cluster.ask("a1", "GET count") == "10"
    assert cluster.bytes_sent - before < READS * SIZE
