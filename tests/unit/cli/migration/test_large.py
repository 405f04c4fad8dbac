"""Large collections that are made step by step are what they were."""

from typing import Any

import pytest

from trio_dynomite.cli.migration.comparison import digest
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.large import steps_of
from trio_dynomite.cli.migration.replay import Replay

NOW_MS = 1_900_000_000_000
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
    steps = steps_of(entry)
    assert steps is not None
    assert max(len(words) for batch in steps.batches for words in batch) < 1010
    copy = made([[b"SET", b"k", b"old"], *[words for batch in steps.batches for words in batch]])
    assert digest(copy) == digest(entry)
    assert steps.size in (None, len(MANY), len(MANY) // 2, 1992)
    assert (steps.size is None) == ("expire" in kind)


def test_each_batch_of_a_list_can_be_repeated() -> None:
    entry = made(MAKE["list"])
    steps = steps_of(entry)
    assert steps is not None
    assert digest(made([words for batch in steps.batches for words in [*batch[:2], *batch]])) == digest(entry)


def test_others_are_restored_as_they_are() -> None:
    assert steps_of(made([[b"SET", b"k", b"x" * 100_000]])) is None
    assert steps_of(made([[b"RPUSH", b"k", *[b"x" * 1000] * 20]])) is None
