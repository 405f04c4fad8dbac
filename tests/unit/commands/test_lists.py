"""What the oracle cannot show of the commands on lists: events, deadlines, who waits, what is left alone."""

import pytest

from tests.keyspace import Events, Run
from trio_dynomite.commands.keyspace import BLOCKED
from trio_dynomite.commands.table import lookup
from trio_dynomite.errors import CommandError
from trio_dynomite.storage.keyspace import StoreKeyspace

BLOCKING = [
    "BLPOP k l 0",
    "BRPOP k 1",
    "BLMOVE k l LEFT RIGHT 0",
    "BRPOPLPUSH k l 0.5",
    "BLMPOP 0 2 k l LEFT",
]


def test_a_list_is_pushed_and_popped_at_both_ends(run: Run) -> None:
    assert run("RPUSH k b c") == b":2\r\n"
    assert run("LPUSH k a z") == b":4\r\n"
    assert run("LRANGE k 0 -1") == b"*4\r\n$1\r\nz\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n"
    assert run("LPOP k") + run("RPOP k") == b"$1\r\nz\r\n$1\r\nc\r\n"
    assert run("RPOP k 5") == b"*2\r\n$1\r\nb\r\n$1\r\na\r\n"
    assert run("EXISTS k") == b":0\r\n"


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("LPUSH k x", [("lpush", b"k")]),
        ("RPUSHX k x y", [("rpush", b"k")]),
        ("LPUSHX absent x", []),
        ("LPOP k", [("lpop", b"k")]),
        ("LPOP k 0", []),
        ("RPOP k 3", [("rpop", b"k"), ("del", b"k")]),
        ("LSET k 0 x", [("lset", b"k")]),
        ("LTRIM k 0 -1", [("ltrim", b"k")]),
        ("LTRIM k 5 6", [("ltrim", b"k"), ("del", b"k")]),
        ("LINSERT k AFTER a x", [("linsert", b"k")]),
        ("LINSERT k AFTER nope x", []),
        ("LREM k 1 a", [("lrem", b"k")]),
        ("LREM one 0 a", [("lrem", b"one"), ("del", b"one")]),
        ("LREM k 0 nope", []),
        ("LMOVE k l LEFT RIGHT", [("rpush", b"l"), ("lpop", b"k")]),
        ("RPOPLPUSH one k", [("lpush", b"k"), ("rpop", b"one"), ("del", b"one")]),
        ("RPOPLPUSH one one", [("lpush", b"one"), ("rpop", b"one")]),
        ("BLPOP absent one 0", [("lpop", b"one"), ("del", b"one")]),
        ("BLPOP absent 0", []),
        ("LMPOP 1 k RIGHT COUNT 2", [("rpop", b"k")]),
    ],
)
def test_list_commands_publish_their_events(run: Run, events: Events, line: str, expected: Events) -> None:
    run("RPUSH k a b c")
    run("RPUSH one a")
    events.clear()
    run(line)
    assert events == expected


@pytest.mark.parametrize("line", ["LMOVE k k LEFT RIGHT", "RPOPLPUSH k k", "BLMOVE k k LEFT LEFT 0"])
def test_moving_the_only_element_of_a_list_onto_itself_keeps_its_ttl(
    ks: StoreKeyspace, run: Run, line: str
) -> None:
    run("RPUSH k only")
    run("EXPIRE k 100")
    assert run(line) == b"$4\r\nonly\r\n"
    assert ks.expires_ms(b"k") == ks.now_ms + 100_000


def test_popping_the_last_element_clears_the_ttl_of_a_list(ks: StoreKeyspace, run: Run) -> None:
    run("RPUSH k x")
    run("EXPIRE k 100")
    run("LPOP k")
    run("RPUSH k x")
    assert ks.expires_ms(b"k") == 0


@pytest.mark.parametrize("line", BLOCKING)
def test_pop_of_an_empty_list_blocks_if_allowed(ks: StoreKeyspace, run: Run, line: str) -> None:
    assert run(line) == BLOCKED
    ks.may_block = False
    assert run(line) in (b"*-1\r\n", b"$-1\r\n")
    ks.may_block = True
    run("RPUSH k x")
    assert b"x" in run(line)
    assert run("LLEN k") == b":0\r\n"


@pytest.mark.parametrize("line", BLOCKING)
def test_blocking_list_commands_parse_their_timeout_or_refuse_it(line: str) -> None:
    args = [word.encode() for word in line.split()]
    blocking = lookup(args).blocking
    assert blocking is not None
    place = 1 if args[0] == b"BLMPOP" else -1
    assert blocking(args) == float(args[place])
    args[place] = b"never"
    with pytest.raises(CommandError, match="ERR timeout is not a float or out of range"):
        blocking(args)


@pytest.mark.parametrize(
    ("line", "refusal"),
    [
        ("BLMPOP x 0 k LEFT", b"-ERR numkeys should be greater than 0"),
        ("BLMPOP x 1 k UP", b"-ERR syntax error"),
        ("BLPOP string x", b"-ERR timeout is not a float or out of range"),
        ("BLMOVE string k UP LEFT x", b"-ERR syntax error"),
        ("LPOP string -1", b"-ERR value is out of range, must be positive"),
        ("LPOP k 1 2", b"-ERR wrong number of arguments for 'lpop' command"),
        ("RPOP k x y", b"-ERR wrong number of arguments for 'rpop' command"),
        ("LSET absent x v", b"-ERR no such key"),
        ("LPOS string a COUNT", b"-ERR syntax error"),
        ("LMPOP 9 k LEFT", b"-ERR syntax error"),
    ],
)
def test_list_commands_report_errors_in_the_same_order_as_redis(run: Run, line: str, refusal: bytes) -> None:
    run("SET string v")
    run("RPUSH k a")
    assert run(line) == refusal


@pytest.mark.parametrize(
    "line", ["LMOVE k string LEFT LEFT", "BRPOPLPUSH k string 0", "LMPOP 2 string k LEFT", "BLPOP string k 0"]
)
def test_list_move_or_pop_with_a_wrong_type_leaves_the_list_unchanged(run: Run, line: str) -> None:
    run("SET string v")
    run("RPUSH k a")
    assert run(line).startswith(b"-WRONGTYPE")
    assert run("LLEN k") == b":1\r\n"


@pytest.mark.parametrize(
    ("line", "keys"),
    [
        ("LMPOP 2 a b LEFT", [b"a", b"b"]),
        ("LMPOP 3 a b LEFT", [b"a", b"b", b"LEFT"]),
        ("LMPOP 4 a b LEFT", []),
        ("LMPOP x a b LEFT", []),
        ("LMPOP 0 a b LEFT", []),
        ("BLMPOP 0 1 a LEFT", [b"a"]),
        ("BLPOP a b 0", [b"a", b"b"]),
        ("BLMOVE a b LEFT LEFT 0", [b"a", b"b"]),
    ],
)
def test_the_keys_of_list_commands_are_found(line: str, keys: list[bytes]) -> None:
    args = [word.encode() for word in line.split()]
    assert lookup(args).keys(args) == keys
