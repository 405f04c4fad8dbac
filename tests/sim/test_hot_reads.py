"""Reads of keys on several shards that transactions write again and again."""

from itertools import cycle
from random import Random
from typing import Any

import pytest

from tests.several_keys import KEYS, MGET, SIX, mset, read_beside_writer, repeat, started
from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("all_slots")  # with few slots, these reads would count as large


def read_with_own_key(cluster: SimCluster, node: str, number: int) -> list[Any]:
    return repeat(cluster, cluster.connect(node), [[[*MGET, f"own{number}"]]], 0.001)


@pytest.mark.parametrize("node", ["a2", "p1"])
def test_reader_recalls_no_keys_from_a_busy_writer_and_misses_no_write(node: str) -> None:
    cluster = started(nodes=SIX)
    written = repeat(cluster, cluster.connect("b1"), [[mset(value)] for value in range(1, 999)], 0.002)
    cluster.wait(0.05)

    reads = read_beside_writer(cluster, node, written, lambda number: [*MGET, f"own{number}"], cycle([2]))
    cluster.wait(0.5)

    assert len(reads) > 10
    assert cluster.total("loan_waits") == 0


def test_readers_stop_locking_when_the_writer_has_gone() -> None:
    cluster = started(nodes=SIX)
    assert cluster.connect("b1").pipeline(mset(1), mset(2)) == ["OK", "OK"]
    reads = [read_with_own_key(cluster, node, at) for at, node in enumerate(["a1", "p1", "c2"])]
    cluster.wait(1.2)
    locks, counts = cluster.total("keys_borrowed"), [*map(len, reads)]
    assert locks > len(KEYS)

    cluster.wait(0.2)

    assert all([len(replies) > count for replies, count in zip(reads, counts, strict=True)])
    assert (cluster.total("keys_borrowed"), cluster.total("keys_on_loan")) == (locks, 0)


def test_read_after_a_single_write_locks_nothing() -> None:
    cluster = started(nodes=SIX)

    assert cluster.ask("a1", mset(1), [*MGET, "other"]) == ["1"] * len(KEYS) + [None]

    assert cluster.total("keys_borrowed") == len(KEYS)


def test_queue_of_transactions_gets_recalled_keys_back_in_one_round() -> None:
    cluster, rng = started(nodes=SIX), Random(1)
    cluster.delay(SIX, SIX, 0.01)
    keys = [f"k{number}" for number in range(60)]

    def writes() -> list[list[Command]]:
        return [[mset(1, rng.sample(keys, 6))] for _ in range(9)]

    written = [repeat(cluster, cluster.connect("a1"), writes(), 0) for _ in range(40)]
    for key in keys:
        repeat(cluster, cluster.connect("b2"), [[f"GET {key}"]], 0.05)

    cluster.wait(2)

    assert {reply for replies in written for reply in replies} == {"OK"}
    assert min(map(len, written)) >= 5
