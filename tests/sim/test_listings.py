"""A transaction that lists keys is whole, and its lists are those of their places in it.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from random import Random
from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
UNDECLARED = "EVAL return(redis.call('SET',ARGV[1],1)) 0 {}"
WRITES = ["SET {} 1", "DEL {} {}", "RPUSH {} x", "LPOP {}", "RENAME {} {}", "MOVE {} 1", "EXPIRE {} 0"]
LISTS = ["DBSIZE", "KEYS *", "KEYS k[12]", "SCAN 0 COUNT 99", "SCAN 0 COUNT 99 TYPE list MATCH k[0-2]"]


def unordered(reply: object) -> object:
    return sorted(map(unordered, reply), key=repr) if isinstance(reply, list) else reply


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("nodes", "storage"), [("a1", "memory"), ("a1 b1 c1", "memory"), ("a1 b1 c1", "redis")]
)
def test_a_transaction_with_listings_replies_as_its_single_commands_would(nodes: str, storage: Any) -> None:
    single, whole = (
        SimCluster.started("a1").connect("a1", ONE),
        SimCluster.started(nodes, storage=storage).connect("a1"),
    )
    rng = Random(1)
    for _ in range(60):
        chosen = rng.choices([*WRITES, *WRITES, *LISTS, UNDECLARED, "SELECT 0", "SELECT 1"], k=9)
        commands = [one.format(f"k{rng.randrange(4)}", f"k{rng.randrange(4)}") for one in chosen]

        replies = whole.ask("MULTI", *commands, "EXEC")

        expected = [str(unordered(one)) for one in single.pipeline(*commands)]
        assert [str(unordered(one)) for one in replies] == expected, "; ".join(commands)


def test_scan_finds_each_key_of_its_transaction_on_one_page() -> None:
    client, keys = SimCluster.started().connect("a1", ONE), [f"k{at}" for at in range(40)]
    client.pipeline(*[f"SET {key} 1" for key in keys[:20]])
    writes, cursor, found = [f"SET {key} 1" for key in keys[20:]], None, []
    while cursor != "0":
        scan = f"SCAN {int(cursor or 0)} COUNT 3"
        cursor, page = client.ask("MULTI", *writes, scan, ["DEL", *keys[20:]], "EXEC")[-2]
        found += page

    assert sorted(found) == sorted(keys)


def test_randomkey_in_a_transaction_returns_a_key_that_exists_at_that_point() -> None:
    client = SimCluster.started().connect("a1", ONE)
    assert client.ask("MULTI", "SET a 1", "RANDOMKEY", "SET b 1", "EXEC")[1] == "a"
    for _ in range(8):
        commands = ["DEL a", "RANDOMKEY", "DEL b", "RANDOMKEY", "MSET a 1 b 1"]
        assert client.ask("MULTI", *commands, "EXEC")[1::2] == ["b", None]


@pytest.mark.sampled
@pytest.mark.parametrize("first", ["PING", UNDECLARED.format("k")])
def test_transactions_with_dbsize_see_no_part_of_each_other(first: str) -> None:
    cluster = SimCluster.started()
    writer, reader = (cluster.connect(name) for name in cluster.nodes[:2])
    written = writer.send(*["MULTI", first, "INCR almond", "DBSIZE", "INCR beet", "EXEC"] * 10)
    while len(written) < 60:
        a, _, b = reader.ask("MULTI", "GET almond", "DBSIZE", "GET beet", "EXEC")
        assert a == b
    assert reader.ask("MGET almond beet") == ["10", "10"]


@pytest.mark.parametrize("storage", ["memory", "redis"])
@pytest.mark.parametrize("database", [0, 1])
def test_dbsize_in_a_transaction_counts_an_expiring_key_once(storage: Any, database: int) -> None:
    cluster = SimCluster.started(storage=storage)
    client = cluster.connect("a1")
    client.ask(f"SELECT {database}", "SET cocoa 1")
    for wait_s in (0.0, 0.02, 0.02, 0.5):
        client.ask("SET beet 1 PX 10")
        cluster.wait(wait_s)
        assert client.ask("MULTI", "SET beet 2", "DBSIZE", "DEL beet", "EXEC")[1] == 2


def test_keys_in_a_transaction_lists_a_key_that_a_blocked_client_empties_afterwards() -> None:
    cluster = SimCluster.started()
    cluster.connect("a1", ONE).send("BLPOP q 0")
    cluster.wait(0.1)

    assert cluster.connect("a1", ONE).ask("MULTI", "RPUSH q 1", "KEYS *", "DBSIZE", "EXEC") == [1, ["q"], 1]
