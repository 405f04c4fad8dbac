"""A transaction that lists keys is whole, and its lists are those of their places in it."""

import random

import pytest

from tests.sim.old.spanning import QUORUM, started
from trio_dynomite.testing.simulation import Simulation

UNDECLARED = "EVAL return(redis.call('SET',ARGV[1],1)) 0 {}"
WRITES = ["SET {} 1", "DEL {} {}", "RPUSH {} x", "LPOP {}", "RENAME {} {}", "MOVE {} 1", "EXPIRE {} 0"]
LISTS = ["DBSIZE", "KEYS *", "KEYS k[12]", "SCAN 0 COUNT 99", "SCAN 0 COUNT 99 TYPE list MATCH k[0-2]"]


def unordered(reply: object) -> object:
    return sorted(map(unordered, reply), key=repr) if isinstance(reply, list) else reply


@pytest.mark.parametrize(
    ("racks", "prepare"), [([1], bool), ([1, 1, 1], bool), ([1, 1, 1], Simulation.give_servers)]
)
def test_replies_are_those_of_single_commands(racks: list[int], prepare) -> None:
    single, whole = started([1]).client(), started(racks, prepare=prepare).client(level=QUORUM)
    rng = random.Random(1)
    for _ in range(60):
        chosen = rng.choices([*WRITES, *WRITES, *LISTS, UNDECLARED, "SELECT 0", "SELECT 1"], k=9)
        commands = [one.format(f"k{rng.randrange(4)}", f"k{rng.randrange(4)}") for one in chosen]

        replies = whole("MULTI", *commands, "EXEC")

        expected = [str(unordered(one)) for one in single.all(*commands)]
        assert [str(unordered(one)) for one in replies] == expected, "; ".join(commands)


def test_scan_finds_each_key_of_its_transaction_on_one_page() -> None:
    client, keys = started().client(), [f"k{at}" for at in range(40)]
    client.all(*[f"SET {key} 1" for key in keys[:20]])
    writes, cursor, found = [f"SET {key} 1" for key in keys[20:]], None, []
    while cursor != b"0":
        scan = f"SCAN {int(cursor or 0)} COUNT 3"
        cursor, page = client("MULTI", *writes, scan, ["DEL", *keys[20:]], "EXEC")[-2]
        found += [key.decode() for key in page]

    assert sorted(found) == sorted(keys)


def test_random_key_is_one_that_exists_at_its_place() -> None:
    client = started().client()
    assert client("MULTI", "SET a 1", "RANDOMKEY", "SET b 1", "EXEC")[1] == b"a"
    for _ in range(8):
        commands = ["DEL a", "RANDOMKEY", "DEL b", "RANDOMKEY", "MSET a 1 b 1"]
        assert client("MULTI", *commands, "EXEC")[1::2] == [b"b", None]


@pytest.mark.parametrize("first", ["PING", UNDECLARED.format("k")])
def test_no_transaction_sees_a_part_of_another(first: str) -> None:
    cluster = started()
    writer, reader = (cluster.client(name, QUORUM) for name in cluster.names[:2])
    written = writer.send(*["MULTI", first, "INCR $a", "DBSIZE", "INCR $b", "EXEC"] * 10)
    while len(written) < 60:
        a, _, b = reader("MULTI", "GET $a", "DBSIZE", "GET $b", "EXEC")
        assert a == b
    assert reader("MGET $a $b") == [b"10", b"10"]


@pytest.mark.parametrize("prepare", [bool, Simulation.give_servers])
@pytest.mark.parametrize("database", [0, 1])
def test_key_that_expires_meanwhile_is_counted_once(prepare, database: int) -> None:
    cluster = started(prepare=prepare)
    client = cluster.client(level=QUORUM)
    client(f"SELECT {database}", "SET $c 1")
    for wait_s in (0.0, 0.02, 0.02, 0.5):
        client("SET $b 1 PX 10")
        cluster.simulation.run_for(wait_s)
        assert client("MULTI", "SET $b 2", "DBSIZE", "DEL $b", "EXEC")[1] == 2


def test_list_has_the_key_that_a_blocked_client_empties_afterwards() -> None:
    cluster = started()
    cluster.client().send("BLPOP q 0")
    cluster.simulation.run_for(0.1)

    assert cluster.client()("MULTI", "RPUSH q 1", "KEYS *", "DBSIZE", "EXEC") == [1, [b"q"], 1]
