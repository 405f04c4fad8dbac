"""Reads of a whole collection on disk take many turns, and give what one step in memory gives."""

from random import Random

import pytest

from tests.engines import rocks_store
from tests.rocks import counted, keyspace
from tests.unit.storage.test_rocksdb_removals import run
from trio_dynomite.commands.long_replies import LONG, LongReply
from trio_dynomite.data.record import COUNTS
from trio_dynomite.data.uses import Guess, Span
from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.topology.partitioner import redis_slot

SIZE = 2 * LONG
STEPS = ("rocksdb.number.db.next", "rocksdb.number.db.prev")


def each(template):
    return " ".join([template.format(number, score=number // 3) for number in range(SIZE)])


FILL = {
    "zset": [f"ZADD k {each('{score} e{0}')}"],
    "set": [f"SADD k {each('e{0}')}"],
    "hash": [f"HSET k {each('e{0} v{0}')}"],
    "list": [f"RPUSH k {each('e{0}')}"],
    "stream": [f"XADD k {number + 1} f v" for number in range(SIZE)],
}
CHANGES = {
    "zset": ["ZREM k e9 e7000", "ZADD k 2000.5 new -0 zero", "ZINCRBY k 5 e7"],
    "set": ["SREM k e9", "SADD k new"],
    "hash": ["HDEL k e9", "HSET k new 1 e7 other", "HINCRBY k new 2"],
    "list": ["LTRIM k 1500 -1", "LPUSH k a b", "LSET k 9 other"],
    "stream": ["XTRIM k MINID 1500", "XDEL k 7000", "XADD k 99999 f new"],
}
READS = [
    ("zset", "ZRANGE k 0 -1 WITHSCORES"),
    ("zset", "ZREVRANGE k 5 -7"),
    ("set", "SMEMBERS k"),
    ("hash", "HGETALL k"),
    ("list", "LRANGE k 1 -2"),
    ("stream", "XRANGE k - +"),
    ("stream", f"XREVRANGE k 19000 - COUNT {LONG + 5}"),
]


def taken(ks, read):
    ks.may_slice = True
    with pytest.raises(LongReply) as reply:
        run(ks, [read])
    ks.may_slice = False
    return reply.value.take()[1]


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "read"), READS)
def test_a_long_reply_shows_the_moment_of_its_command(kind, read):
    replies = []
    for store in (MemoryStore(redis_slot), rocks_store(redis_slot)):
        run(ks := keyspace(store), FILL[kind])
        store.commit()
        run(ks, CHANGES[kind])
        pieces = taken(ks, read)
        run(ks, ["DEL k"])
        store.commit()
        lines = b"".join(pieces).split()
        replies.append(sorted(lines) if kind in ("set", "hash") else lines)

    assert replies[0] == replies[1]
    assert not store.disk.pins


@pytest.mark.parametrize(("kind", "read"), [READS[0], *READS[2:5]])
def test_a_long_reply_reads_its_elements_later(kind, read):
    run(ks := keyspace(store := rocks_store(redis_slot)), FILL[kind])
    store.commit()
    before = counted(store, STEPS)

    taken(ks, read)

    assert counted(store, STEPS) - before < 100


def test_a_long_reply_fails_if_its_elements_end_early():
    run(ks := keyspace(store := rocks_store(redis_slot)), FILL["set"])
    store.commit()
    pieces = taken(ks, "SMEMBERS k")
    for pin in store.disk.pins:
        pin.close()

    with pytest.raises(UnreadableError):
        b"".join(pieces)


@pytest.mark.thorough
def test_ranks_that_are_counted_between_writes_are_exact():
    disk, memory, rng = keyspace(rocks_store(redis_slot)), keyspace(MemoryStore(redis_slot)), Random(1)
    for ks in (disk, memory):
        run(ks, FILL["zset"])
        ks.store.commit()
    order = disk.store.get(redis_slot(b"k"), b"k")[COUNTS].scores()
    assert disk.store.is_wary()
    assert [order.must_count(use) for use in (Span(0, 9), Span(-9, -1), Span(LONG, -1))] == [0, 0, 1]

    for _ in order.counting():
        writes = [f"ZADD k {rng.randrange(-9, SIZE // 3)} e{rng.randrange(SIZE)}" for _ in range(30)]
        writes += ["ZPOPMIN k", " ".join(["ZADD k", *[f"1 n{rng.random()}" for _ in range(9)]])]
        assert run(disk, writes) == run(memory, writes)

    ranks = [f"ZRANK k e{rng.randrange(SIZE)}" for _ in range(300)]
    assert not order.must_count(Guess([]))
    assert run(disk, ranks) == run(memory, ranks)
