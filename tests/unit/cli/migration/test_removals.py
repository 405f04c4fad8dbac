"""A removal by value has the effect of the original command, and takes nothing that others have added."""

from functools import partial
from itertools import product

import pytest

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.removals import by_value, without
from trio_dynomite.cli.migration.replay import Replay
from trio_dynomite.commands.dump.dump import decode

DATA = "RPUSH list a b a c b; RPUSH one x; PEXPIREAT one 5000; ZADD zset 1 a 1 b 2 c; SADD set m n"
PLACES = (-7, -5, -2, -1, 0, 1, 4, 5, 7)
ENDS = ("LEFT", "right")
LINES = [
    *[f"{name} list {count}" for name, count in product(("LPOP", "RPOP"), ("", 0, 3, 9))],
    *[f"{name} zset {count}" for name, count in product(("ZPOPMIN", "ZPOPMAX"), ("", 0, 2, 9))],
    *[" ".join(words) for words in product(["LMOVE"], ["list", "one"], ["list", "one", "new"], ENDS, ENDS)],
    *[f"LTRIM list {first} {last}" for first, last in product(PLACES, PLACES)],
    "RPOPLPUSH list new",
    "RPOPLPUSH absent new",
    "SMOVE set new m",
    "SMOVE set set m",
    "ZREMRANGEBYRANK zset 1 -1",
    "ZREMRANGEBYSCORE zset (1 +inf",
    "ZREMRANGEBYLEX zset - [b",
]


def after(lines: str) -> Replay:
    replay = Replay(0)
    for line in lines.split(";"):
        replay.run(line.encode().split())
    return replay


def values(replay: Replay) -> dict[bytes, object]:
    entries = [item for item in replay.items() if isinstance(item, Entry)]
    return {entry.key: (decode(entry.payload), entry.expires_ms) for entry in entries}


def rewritten(line: str, into: Replay) -> Replay:
    parts = by_value(line.encode().split(), partial(after(DATA).reply, 0))
    assert parts is not None
    for words in parts:
        into.run(words)
    return into


@pytest.mark.thorough
def test_the_effect_is_that_of_the_command() -> None:
    for line in LINES:
        assert values(rewritten(line, after(DATA))) == values(after(f"{DATA}; {line}")), line


@pytest.mark.thorough
def test_elements_of_other_clients_stay() -> None:
    for line in LINES:
        cluster = rewritten(line, after(f"{DATA}; LPUSH list own; RPUSH list own; ZADD zset 0 A 9 own"))
        left = [cluster.reply(0, each.split()) for each in (b"LREM list 0 own", b"ZREM zset A own")]
        assert left == [b":2\r\n"] * 2, line


@pytest.mark.parametrize("line", ["LREM list 0 a", "RENAME list new", "SET list v"])
def test_other_commands_are_left_as_they_are(line: str) -> None:
    assert by_value(line.encode().split(), partial(after(DATA).reply, 0)) is None


@pytest.mark.parametrize(
    ("source", "cluster", "left"),
    [
        ("SADD k a b", "SADD k b own", "SADD k own"),
        ("RPUSH k a b a", "RPUSH k own a a a", "RPUSH k own a"),
        ("ZADD k 1 a 2 b", "ZADD k 1 a 1 own", "ZADD k 1 own"),
        ("ZADD k 1 a", "ZADD k 2 a 1 own", None),
        ("HSET k a 1", "HSET k a 1 own 1", None),
        ("SADD k a", "RPUSH k a", None),
    ],
)
def test_a_deletion_removes_the_elements_that_the_source_had(
    source: str, cluster: str, left: str | None
) -> None:
    replay = after(cluster)
    deleted, held = after(source).entry(b"k"), replay.entry(b"k")
    assert deleted is not None
    assert held is not None
    commands = without(deleted, held)
    for words in commands or []:
        replay.run(words)
    assert (None if commands is None else values(replay)) == (left and values(after(left)))
