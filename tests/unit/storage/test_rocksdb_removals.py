"""Many elements leave a collection on disk together, with the same result as one by one in memory."""

from random import Random

import pytest

from tests.engines import rocks_store
from tests.rocks import counted, faults, keyspace, settle
from trio_dynomite.commands.table import lookup
from trio_dynomite.errors import CommandError
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.undo import Undo
from trio_dynomite.topology.partitioner import redis_slot

SIZE = 1500
SLOT = redis_slot(b"k")


def names(numbers):
    return " ".join([f"e{number}" for number in numbers])


def pairs(template):
    return " ".join([template.format(number, score=number // 3) for number in range(SIZE)])


SOME = names(Random(1).sample(range(2 * SIZE), 400))
FILL = {
    "zset": [f"ZADD k {pairs('{score} e{0}')}", "ZINCRBY k 1 e7", "ZREM k e9", "ZRANK k e700"],
    "set": [f"SADD k {names(range(SIZE))}", "SREM k e9"],
    "hash": [f"HSET k {pairs('e{0} 1')}", "HINCRBY k e7 1", f"HEXPIRE k 99 FIELDS 50 {names(range(50))}"],
    "list": [f"RPUSH k {names(range(SIZE))}"],
    "stream": [f"XADD k {number + 1} f v" for number in range(SIZE)],
}
READ = {
    "zset": ["ZRANGE k 0 -1 WITHSCORES", "ZRANK k e1400", "ZADD k 2 e8", "ZPOPMIN k", "ZCOUNT k 5 450"],
    "set": ["SCARD k", f"SMISMEMBER k {SOME}", "SADD k e8"],
    "hash": ["HLEN k", f"HMGET k {SOME}", f"HTTL k FIELDS 50 {names(range(50))}"],
    "list": ["LPUSH k x", "RPUSH k y", "LRANGE k 0 -1"],
    "stream": ["XLEN k", "XSETID k 7", "XADD k 8 f v", "XADD k 9999 f v", "XDEL k 20", "XRANGE k - +"],
}
REMOVALS = [
    ("zset", "ZREMRANGEBYSCORE k 1 300"),
    ("zset", "ZREMRANGEBYRANK k 0 -1"),
    ("zset", "ZPOPMAX k 200"),
    ("zset", f"ZREM k {SOME}"),
    ("set", f"SREM k {SOME}"),
    ("hash", f"HDEL k {names(range(40, 900))} e7"),
    ("list", "LPOP k 700"),
    ("list", "RPOP k 700"),
    ("list", "RPOP k 9000"),
    ("list", "LTRIM k 1100 -1"),
    ("list", "LTRIM k 5 20"),
    ("stream", "XTRIM k MAXLEN 10"),
    ("stream", "XTRIM k MAXLEN 0"),
]


def run(ks, commands):
    return [reply_to(ks, command.encode().split()) for command in commands]


def reply_to(ks, args):
    try:
        return lookup(args).handler(ks, args)
    except CommandError as error:
        return str(error)


@pytest.mark.slow
@pytest.mark.parametrize("state", ["committed", "pending", "undone"])
@pytest.mark.parametrize(("kind", "removal"), REMOVALS, ids=[removal[:24] for _, removal in REMOVALS])
def test_a_large_removal_on_disk_equals_that_in_memory(kind, removal, state):
    disk, results = rocks_store(redis_slot), []
    for store in (MemoryStore(redis_slot), disk):
        ks = keyspace(store)
        run(ks, FILL[kind])
        if state != "pending":
            store.commit()
        if undo := state == "undone" and Undo(ks):
            undo.keep([b"k"])
        replies = run(ks, [removal])
        if undo:
            undo.roll_back()
        replies += run(ks, READ[kind])
        store.commit()
        results.append((replies, store.slot_digests([SLOT])))

    assert results[0] == results[1]
    assert not faults(disk)


@pytest.mark.parametrize(("kind", "removal"), [REMOVALS[0], REMOVALS[6], REMOVALS[11]])
def test_a_large_range_is_read_in_a_row(kind, removal):
    ks = keyspace(store := rocks_store(redis_slot))
    run(ks, FILL[kind])
    store._book.forget()
    before = counted(store, ("rocksdb.number.keys.read",))

    run(ks, [removal])

    assert counted(store, ("rocksdb.number.keys.read",)) - before < 10


def test_trimming_a_long_list_writes_a_few_keys():
    ks = keyspace(store := rocks_store(redis_slot))
    run(ks, FILL["list"])
    settle(store)
    before = store.disk.sequence

    run(ks, ["LTRIM k 1400 -1"])
    store.commit()

    assert store.disk.sequence - before < 10


def test_a_replica_takes_a_copy_without_reading_the_collection_that_it_replaces():
    primary, replica = keyspace(MemoryStore(redis_slot)), rocks_store(redis_slot)
    run(primary, [f"SADD k {names(range(3000))}", "SADD source e1 new"])
    replica.apply(1, primary.effects)
    settle(replica)
    primary.effects.clear()
    run(primary, ["RENAME source k"])
    before = counted(replica)

    replica.apply(1, primary.effects)

    assert counted(replica) - before < 20
    assert sorted(keyspace(replica).set_at(b"k")) == [b"e1", b"new"]
    assert (replica.slot_digests([SLOT]), faults(replica)) == (primary.store.slot_digests([SLOT]), [])
