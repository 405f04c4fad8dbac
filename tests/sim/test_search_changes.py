"""The rarer ways in which records change. The simulator compares each index with the records."""

from random import Random

import pytest

from tests.items import found, on_each_storage, with_items


def assert_everywhere(cluster, numbers):
    cluster.wait(1)
    assert [found(cluster, node, level="DC_ONE") for node in cluster.nodes] == [numbers] * 3


@on_each_storage
def test_long_restore_and_move_add_documents(storage, uses_core):
    cluster = with_items(2, storage=storage, uses_core=uses_core)
    fields = [word for n in range(300) for word in (f"field{n}", Random(n).randbytes(500))]
    payload = cluster.ask("a1", ["HSET", "long", "price", 2, *fields], "DUMP long")
    assert len(payload) > 128 << 10
    assert cluster.ask("a1", ["RESTORE", "item:2", 0, payload]) == "OK"
    assert cluster.ask("a1", "SELECT 1", "HSET item:3 price 3", "HSET item:4 price 4", "MOVE item:3 0") == 1
    assert_everywhere(cluster, [0, 1, 2, 3])


@on_each_storage
def test_script_that_is_stopped_leaves_no_trace(storage, uses_core):
    cluster = with_items(2, storage=storage, uses_core=uses_core)
    script = "redis.call('HSET', KEYS[1], 'price', 9) while true do end"
    for key in ("item:0", "item:2"):
        cluster.ask("a1", ["EVAL", script, 1, key])
    assert_everywhere(cluster, [0, 1])


def test_write_that_is_rolled_back_leaves_the_index():
    cluster = with_items(2)
    node, other, _ = cluster.replicas("a1", "item:0")
    cluster.isolate(node)
    cluster.connect(node).send("HSET item:0 price 9")
    cluster.wait(2)
    assert cluster.ask(other, "HSET item:0 color green") == 0
    cluster.heal()
    cluster.wait_settled()
    assert_everywhere(cluster, [0, 1])


@pytest.mark.parametrize("uses_core", [True, False])
def test_evicted_documents_leave_the_index(uses_core):
    settings = {"limits.max_memory": 100_000, "limits.max_memory_policy": "allkeys-lru"}
    cluster = with_items(20, uses_core=uses_core, settings=settings)
    for first in range(0, 300, 20):
        cluster.ask("a1", *[f"SET text:{n} {'x' * 1000}" for n in range(first, first + 20)])
    cluster.wait(1)
    left = sorted([int(key.removeprefix("item:")) for key in cluster.ask("a1", "KEYS item:*")])
    assert len(left) < 20
    assert_everywhere(cluster, left)
