"""The pieces of a long reply make the usual reply, whatever is written meanwhile."""

from collections.abc import Iterator

import pytest

from tests.keyspace import memory_keyspace
from trio_dynomite.commands.keyspace import PAGE
from trio_dynomite.commands.long_replies import LongReply
from trio_dynomite.commands.table import lookup
from trio_dynomite.storage.keyspace import StoreKeyspace

SIZE = PAGE + 50
WRITES = {
    "hash": ("HSET k {n} {version}", "HDEL k {n}"),
    "set": ("SADD k {n}", "SREM k {n}"),
    "zset": ("ZADD k {version}{n} {n}", "ZREM k {n}"),
    "list": ("RPUSH k {version}{n}", "LPOP k"),
    "stream": ("XADD k {version}-{n} f {n}", "XDEL k 1-{n}"),
}
READS = {
    "hash": ("HGETALL k", "HKEYS k", "HVALS k"),
    "set": ("SMEMBERS k",),
    "zset": ("ZRANGE k 3 -1 WITHSCORES", "ZREVRANGE k 3 -5", "ZRANGE k +inf 0 BYSCORE REV LIMIT 2 2020"),
    "list": ("LRANGE k 3 -2",),
    "stream": (
        "XRANGE k - +",
        "XREVRANGE k 1-2040 - COUNT 2020",
        "XREAD STREAMS k absent k k 1-2045 0 $ 1-3",
        "XREAD COUNT 60 STREAMS k k 0 1-7",
    ),
}
MODULES = "hashes.hashes sets.sets sorted_sets.ranges lists.lists streams.streams streams.reads dump.dump"


def run(ks: StoreKeyspace, request: str) -> bytes:
    args = request.encode().split()
    handler = lookup(args).handler
    assert handler is not None
    return handler(ks, args)


def begun(ks: StoreKeyspace, request: str) -> Iterator[bytes]:
    ks.may_slice = True
    with pytest.raises(LongReply) as raised:
        run(ks, request)
    ks.may_slice = False
    return raised.value.take()[1]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize(("is_python", "resp"), [(False, 2), (False, 3), (True, 2)])
@pytest.mark.parametrize("kind", WRITES)
def test_reply_sent_in_pieces_is_unaffected_by_later_writes(
    kind: str, is_python: bool, resp: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    ks = memory_keyspace(is_python=is_python, resp=resp, effects=None)
    add, remove = WRITES[kind]
    for n in range(SIZE):
        run(ks, add.format(n=n, version=1))

    def both() -> list[tuple[bytes, Iterator[bytes]]]:
        reads = (*READS[kind], "DUMP k")
        usual = [run(ks, read) for read in reads]
        with monkeypatch.context() as patch:
            for module in MODULES.split():
                patch.setattr(f"trio_dynomite.commands.{module}.LONG", 100)
            return list(zip(usual, [begun(ks, read) for read in reads], strict=True))

    earlier = both()
    for n in range(0, SIZE, 500):
        run(ks, add.format(n=n, version=2))
        run(ks, remove.format(n=n + 1))
    both()  # later replies that end first
    later = both()
    for n in range(0, SIZE, 7):
        run(ks, remove.format(n=n))
        run(ks, add.format(n=n, version=3))
    if kind == "list":
        run(ks, "LINSERT k BEFORE 11000 new")
        run(ks, "LSET k 300 new")
    run(ks, "DEL k")

    while later or earlier:
        usual, pieces = (later or earlier).pop()
        assert b"".join(pieces) == usual


def test_pending_entries_of_a_trimmed_stream_are_dumped_in_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    ks = memory_keyspace(effects=None)
    for n in range(SIZE):
        run(ks, f"XADD k 1-{n} f v")
    for request in ("XGROUP CREATE k g 0", "XREADGROUP GROUP g a STREAMS k >", "XTRIM k MAXLEN 0"):
        run(ks, request)
    usual = run(ks, "DUMP k")
    monkeypatch.setattr("trio_dynomite.commands.dump.dump.LONG", 100)

    begun_before = begun(ks, "DUMP k")
    for request in ("XACK k g 1-5", "XGROUP DELCONSUMER k g a", "XGROUP CREATE k h 0"):
        run(ks, request)

    pieces = list(begun_before)
    assert b"".join(pieces) == usual
    assert max(map(len, pieces)) < 0.7 * len(usual)
