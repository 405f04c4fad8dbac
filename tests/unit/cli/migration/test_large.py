"""Large collections that are made step by step are what they were."""

from typing import Any

import pytest

from trio_dynomite.cli.migration.comparison import digest
from trio_dynomite.cli.migration.copying import in_pieces
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.large import TooLongError, steps_of
from trio_dynomite.cli.migration.replay import Replay

NOW_MS, BULK = 1_900_000_000_000, 1 << 20
MANY = [b"%d" % number for number in range(4000)]
MAKE: dict[str, list[list[Any]]] = {
    "list": [[b"RPUSH", b"k", *MANY]],
    "set": [[b"SADD", b"k", *MANY]],
    "sorted set": [[b"ZADD", b"k", *[word for text in MANY for word in (text + b".5", text)]]],
    "hash": [[b"HSET", b"k", *MANY]],
    "hash with fields that expire": [
        [b"HSET", b"k", *MANY],
        [b"HPEXPIREAT", b"k", b"2000000000000", b"FIELDS", b"2", b"0", b"2"],
    ],
    "stream": [
        *[[b"XADD", b"k", b"5-%d" % number, b"field", b"value%d" % number] for number in range(1, 2000)],
        [b"XDEL", b"k", b"5-1999"],
        [b"XGROUP", b"CREATE", b"k", b"group", b"5-3"],
        [b"XREADGROUP", b"GROUP", b"group", b"one", b"COUNT", b"700", b"STREAMS", b"k", b">"],
        [b"XREADGROUP", b"GROUP", b"group", b"two", b"COUNT", b"2", b"STREAMS", b"k", b">"],
        [b"XTRIM", b"k", b"MINID", b"5-6"],
        [b"XDEL", b"k", b"5-9"],
    ],
}


def made(commands: list[list[Any]]) -> Entry:
    """The key that commands make."""
    replay = Replay(NOW_MS)
    for words in commands:
        replay.run([word if isinstance(word, bytes) else str(word).encode() for word in words])
    (entry,) = replay.items()
    assert isinstance(entry, Entry)
    return entry


@pytest.mark.parametrize("kind", MAKE)
def test_a_large_collection_is_made_again_in_steps(kind: str) -> None:
    entry = made([*MAKE[kind], [b"PEXPIREAT", b"k", b"3000000000000"]])
    steps = steps_of(entry, BULK)
    assert steps is not None
    assert max(len(words) for batch in steps.batches for words in batch) < 1010
    copy = made([[b"SET", b"k", b"old"], *[words for batch in steps.batches for words in batch]])
    assert digest(copy) == digest(entry)
    assert steps.size in (None, len(MANY), len(MANY) // 2, 1992)
    assert (steps.size is None) == ("expire" in kind)


HEAVY = [b"%d" % number * 400_000 for number in range(4)]
READ = [
    *[["XADD", "k", f"5-{number}", "field", value] for number, value in enumerate(HEAVY, 1)],
    ["XGROUP", "CREATE", "k", "group", "0"],
    ["XREADGROUP", "GROUP", "group", "one", "STREAMS", "k", ">"],
    ["XCLAIM", "k", "group", "one", 0, "5-2"],
]


@pytest.mark.parametrize(
    ("commands", "longest"),
    [
        ([["SET", "k", HEAVY[0]]], 400_000),
        ([["RPUSH", "k", *HEAVY]], BULK),
        ([["SADD", "k", *HEAVY]], BULK),
        ([["ZADD", "k", *[word for member in HEAVY for word in ("-inf", member)]]], BULK),
        ([["HSET", "k", *HEAVY], ["HPEXPIREAT", "k", 2 * NOW_MS, "FIELDS", 1, HEAVY[0]]], BULK),
        (READ, BULK),
        ([*READ, ["XTRIM", "k", "MAXLEN", 0]], 50),
        ([*READ[:1], ["XGROUP", "CREATE", "k", "group", "0"], ["XDEL", "k", "5-1"]], 15),
    ],
    ids=["string", "list", "set", "sorted set", "hash", "stream", "only pending entries", "only a group"],
)
def test_a_value_above_the_limit_of_an_argument_is_made_again(
    commands: list[list[Any]], longest: int
) -> None:
    entry = made([*commands, ["PEXPIREAT", "k", 2 * NOW_MS]])
    steps = steps_of(entry, longest)
    assert steps is not None
    sizes = [
        [len(word) for words in one for word in words if isinstance(word, bytes)] for one in steps.batches
    ]
    assert max(map(max, sizes)) <= longest < len(entry.payload)
    assert max(map(sum, sizes)) <= BULK
    assert made([["SET", "k", "old"], *[words for batch in steps.batches for words in batch]]) == entry


def test_an_element_above_the_limit_is_refused_before_it_is_sent() -> None:
    with pytest.raises(TooLongError, match=r"400,000 bytes.*raise limits\.bulk"):
        steps_of(made([["RPUSH", "k", *HEAVY]]), 399_999)


@pytest.mark.parametrize("commands", [MAKE["list"], [["RPUSH", "k", *[b"x" * BULK] * 2]]])
def test_each_batch_of_a_list_can_be_repeated(commands: list[list[Any]]) -> None:
    entry = made(commands)
    steps = steps_of(entry, BULK)
    assert steps is not None
    assert digest(made([words for batch in steps.batches for words in [*batch[:2], *batch]])) == digest(entry)


def test_others_are_restored_as_they_are() -> None:
    assert steps_of(made([[b"SET", b"k", b"x" * 100_000]]), BULK) is None
    assert steps_of(made([[b"RPUSH", b"k", *[b"x" * 1000] * 20]]), BULK) is None


async def test_mixed_databases_make_pieces_as_large_as_one() -> None:
    entries = [Entry(number % 3, b"%d" % number, b"value") for number in range(3000)]
    pieces = [piece async for piece in in_pieces(entries)]
    assert pieces == [entries[first + at : first + 1500 : 3] for first in (0, 1500) for at in range(3)]
