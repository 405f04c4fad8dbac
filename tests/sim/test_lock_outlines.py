"""Requests that only test, replace or delete keys lock them without fetching their values."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import SimCluster

NODES = "a1 a2 b1 b2 c1 c2"
ELEMENTS = [f"{number:01000}" for number in range(200)]
PAIRS = [word for element in ELEMENTS for word in ("1", element)]
SIZE = sum(map(len, ELEMENTS))
FILLS: list[list[str]] = [
    ["SET", "".join(ELEMENTS)],
    ["RPUSH", *ELEMENTS],
    ["SADD", *ELEMENTS],
    ["ZADD", *PAIRS],
    ["XADD", "*", *PAIRS],
    ["HSETEX", "EX", "86400", "FIELDS", str(len(ELEMENTS)), *reversed(PAIRS)],
]


def started(**options: Any) -> tuple[SimCluster, list[str]]:
    """A cluster, and a key of each primary."""
    cluster = SimCluster.started(NODES, **options)
    return cluster, [cluster.key_of(node) for node in NODES.split()]


def transaction(*commands: Command) -> list[Command]:
    return ["MULTI", *commands, "EXEC"]


@pytest.mark.sampled
@pytest.mark.parametrize(
    "options", [{}, {"uses_core": False}, {"storage": "rocksdb"}, {"storage": "redis"}], ids=str
)
def test_large_values_are_not_sent(options: dict[str, Any]) -> None:
    cluster, keys = started(**options)
    pairs = [word for key in keys for word in (key, "new")]
    cases: list[tuple[list[Command], Any, str | None]] = [
        ([["DEL", *keys]], 6, None),
        (transaction(["EXISTS", *keys], ["TOUCH", *keys], ["UNLINK", *keys]), [6, 6, 6], None),
        ([["MSETNX", *pairs], ["MSET", *pairs]], "OK", "new"),
    ]
    for commands, reply, value in cases:
        for key, (name, *words) in zip(keys, FILLS, strict=True):
            cluster.ask("a1", [name, key, *words])
        cluster.wait(0.5)
        before = cluster.bytes_sent
        assert cluster.ask("a1", *commands) == reply
        cluster.wait(0.5)
        assert cluster.bytes_sent - before < SIZE / 2
        assert cluster.ask("b1", ["MGET", *keys]) == [value] * 6
        assert cluster.ask("b1", ["EXISTS", *keys]) == (6 if value else 0)
    assert not cluster.differences()


@pytest.mark.parametrize("pause_s", [0, 0.5], ids=["still locked", "unlocked"])
def test_later_requests_get_the_values(pause_s: float) -> None:
    cluster, keys = started()
    text, queue, counter, *_ = keys
    long = "".join(ELEMENTS)
    cluster.ask_each("a1", [["SET", text, long], ["RPUSH", queue, *ELEMENTS], ["INCRBY", counter, 5]])
    undeclared = "return {redis.call('STRLEN', ARGV[1]), redis.call('LLEN', ARGV[2])}"
    talk: list[tuple[list[Command], Any]] = [
        ([["EVAL", undeclared, 0, text, queue]], [SIZE, len(ELEMENTS)]),
        (transaction(["APPEND", text, "!"], ["INCR", counter]), [SIZE + 1, 6]),
        (transaction(["DEL", text], ["INCR", counter], ["LPOP", queue]), [1, 7, ELEMENTS[0]]),
    ]
    for commands, reply in talk:
        assert cluster.ask("a1", *transaction(["EXISTS", *keys])) == [3]
        cluster.wait(pause_s)
        assert cluster.ask("b1", *commands) == reply
        cluster.wait(0.5)
    assert not cluster.differences()


def test_replaced_values_need_no_second_lock() -> None:
    cluster, (first, second, *_) = started()
    cluster.ask_each("a1", [["RPUSH", first, "old"], ["INCRBY", second, 5]])
    assert cluster.ask("a1", ["DEL", first, second]) == 2
    before = cluster.total("keys_borrowed")
    assert cluster.ask("a1", *transaction(["RPUSH", first, "new"], ["INCR", second])) == [1, 1]
    assert cluster.total("keys_borrowed") == before
    assert cluster.ask_each("b1", [["LRANGE", first, 0, -1], ["GET", second]]) == [["new"], "1"]


def test_keys_and_fields_expire_while_they_are_locked() -> None:
    cluster, keys = started()
    dated, emptied, lasting, *_ = keys
    cluster.ask_each(
        "a1",
        [
            ["SET", dated, "v", "PX", 300],
            f"HSETEX {emptied} PX 300 FIELDS 1 f v",
            f"HSETEX {lasting} PX 300 FIELDS 1 f v",
            f"HSET {lasting} g v",
        ],
    )
    counts = []
    for _ in range(12):
        counts += cluster.ask("a1", *transaction(["EXISTS", *keys]))
        cluster.wait(0.04)
    assert (counts[0], counts[-1]) == (3, 1)
    assert cluster.ask("a1", ["DEL", *keys]) == 1
