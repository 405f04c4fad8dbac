"""Malformed effects on collections: the native core refuses or merges them, and its records stay sound."""

from contextlib import nullcontext, suppress
from functools import partial
from random import Random

import msgspec
import pytest

from tests.conformance.subjects import Subject
from tests.engines import passes_check, rocks_store
from tests.fuzz.spoiling import RUNS, WRITES, spoil_packed, watched
from tests.keyspace import memory_keyspace
from tests.rocks import keyspace
from trio_dynomite.data.containers import is_on_disk
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.effect import (
    COUNT,
    FIELDS,
    PUT,
    TALLY,
    Flat,
    each_key,
    pack_record,
    record_effect,
    selected,
)
from trio_dynomite.data.record import COUNTS
from trio_dynomite.data.stamp import NODE_MASK, pack
from trio_dynomite.data.uses import uses_of_effects
from trio_dynomite.storage.store import Store

pytestmark = [
    pytest.mark.usefixtures("few_slots"),
]
CHANGES = [
    *[b"HSET hash f x h y", b"HINCRBY hash n 1", b"HDEL hash g", b"HSETEX hash EX 9 FIELDS 2 f 1 i 2"],
    *[b"SADD set z", b"SREM set x y", b"ZADD zset 0.5 m 3 o", b"ZINCRBY zset 2 n", b"ZREM zset m"],
    *[b"LPUSH list d e", b"RPOP list", b"LSET list 1 x", b"LINSERT list BEFORE x y", b"LREM list 1 y"],
    *[b"XADD stream 6-1 f v", b"XDEL stream 5-1", b"XTRIM stream MAXLEN 0", b"EXPIRE zset 100", b"DEL set"],
]
READS = [b"HGETALL hash", b"HSCAN hash 1", b"SMEMBERS set", b"ZRANGE zset 0 -1 WITHSCORES", b"ZRANK zset n"]
READS += [b"LRANGE list 0 -1", b"XRANGE stream - +", b"ZINCRBY zset 1 n", b"HINCRBY hash n 1", b"LPOP list 9"]
_encode = msgspec.msgpack.Encoder().encode


def usual_effects() -> list[Flat]:
    """The effect of each write, and the records that are left."""
    ks = memory_keyspace()
    for line in (*WRITES, *CHANGES):
        if line.split()[1] not in (b"string", b"short"):
            Subject(ks, lambda now_ms: None)(*line.split())
    flat = ks.effects or []
    records = [(slot, *pair) for slot, kept in enumerate(ks.store.records) for pair in kept.items()]
    return [flat[at : at + FIELDS] for at in range(0, len(flat), FIELDS)] + [
        record_effect(*one) for one in records
    ]


def hear(store: Store, effect: Flat) -> None:
    store.apply(*store.read_effects(memoryview(_encode([1, effect]))))


@pytest.mark.parametrize("sequence", [-1, -(2**63), 2**63 - 1])
def test_counts_with_impossible_sequences_keep_the_sums_of_python(sequence: int) -> None:
    sums = []
    for ks in memory_keyspace(), memory_keyspace(is_python=True):
        slot, count = ks.store.slot_of(b"a"), [pack(0), pack(ks.origin), sequence, 1]
        hear(ks.store, [COUNT, slot, b"a", 1, count, 0])
        hear(ks.store, [TALLY, slot, b"{a}hash", 1, ["hash", b"n", *count], 0])
        sums.append(ks.store.sums[slot] & SUM_MASK)
        assert ks.count(b"a", 1) == 2
        hear(ks.store, [PUT, slot, b"a", 2, None, 0])
        assert passes_check(ks.store, slot)
    assert sums[0] == sums[1]


def test_spoilt_payloads_leave_records_that_can_be_read_and_sent() -> None:
    effects = usual_effects()
    for seed in range(RUNS):
        rng, ks = Random(seed), memory_keyspace()
        *before, (*head, payload, expires_ms) = effects[: rng.randint(1, len(effects))]
        for effect in before[: rng.choice([len(before), len(before), rng.randint(0, len(before))])]:
            hear(ks.store, effect)
        spoilt = spoil_packed(rng, _encode(payload))
        with watched(f"seed {seed}: {head}, {spoilt!r}"):
            with suppress(Exception):  # it ends the peer's connection
                hear(ks.store, [*head, msgspec.msgpack.decode(spoilt), expires_ms])
            assert passes_check(ks.store, head[1])
            _encode([pack_record(record) for record in ks.store.records[head[1]].values()])
            for line in READS:
                # A hash also takes a number as a field's value from a peer. Its readers then get an error.
                with suppress(TypeError) if b" hash" in line else nullcontext():
                    Subject(ks, lambda now_ms: None)(*line.split())


def test_keys_and_uses_of_spoilt_effects_are_those_that_python_finds() -> None:
    store, effects = rocks_store(lambda key: 0), [[one[0], 0, *one[2:]] for one in usual_effects()]
    large = Subject(keyspace(store), lambda now_ms: None)
    large(b"RPUSH", b"list", *[b"element"] * 200)
    large(b"SADD", b"set", *[b"%d" % number for number in range(200)])
    store.commit()
    assert all([is_on_disk(store.get(0, key)[COUNTS]) for key in (b"list", b"set")])
    found = 0
    for seed in range(RUNS):
        rng = Random(seed)
        body = _encode([1, [value for one in rng.sample(effects, 4) for value in one]])
        spoilt = spoil_packed(rng, body) if seed % 4 else body
        with watched(f"seed {seed}: {spoilt!r}"):
            try:
                heard = store.read_effects(memoryview(spoilt))[1]
                with suppress(Exception):  # whatever is malformed is refused when it is merged
                    each_key(heard), list(store.uses_in(heard))
                flat = list(heard)
                on_disk = selected(flat, lambda one: one[1:3] in ([0, b"list"], [0, b"set"]))
                uses = list(uses_of_effects(on_disk))
            except Exception:
                continue
            assert each_key(heard) == flat[2::FIELDS]
            assert repr(list(store.uses_in(heard))) == repr(uses)  # NaN is not equal to itself
            found += len(uses)
    assert found


def test_spoilt_operations_on_rocksdb_have_the_outcome_that_they_have_in_python() -> None:
    stores = [rocks_store(lambda key: 0) for _ in range(2)]
    source = memory_keyspace()
    for line in (b"RPUSH list" + b" element" * 20, b"XADD stream 5-1 f v", b"LPUSH list d e", b"RPOP list"):
        Subject(source, lambda now_ms: None)(*line.split())
    Subject(source, lambda now_ms: None)(*b"XADD stream 6-1 f v g w".split())
    flat = source.effects or []
    effects = [flat[at : at + FIELDS] for at in range(0, len(flat), FIELDS)]

    def outcome(store: Store, key: bytes, heard: list[Flat], spoilt: bytes) -> object:
        *before, last = [[kind, 0, key, clock, *rest] for kind, _, _, clock, *rest in heard]
        read = store.read_effects if store is stores[0] else partial(Store.read_effects, store)
        for effect in before:
            store.apply(*read(memoryview(_encode([source.clock.last & NODE_MASK, effect]))))
            store.commit()
        assert is_on_disk(store.get(0, key)[COUNTS])
        try:
            last[4] = msgspec.msgpack.decode(spoilt)
            store.apply(*read(memoryview(_encode([source.clock.last & NODE_MASK, last]))))
            return repr(pack_record(store.get(0, key)))  # NaN is not equal to itself
        except Exception as error:  # it ends the peer's connection
            return type(error)
        finally:
            store.forget(0, key)

    for seed in range(RUNS):
        rng = Random(seed)
        *before, last = effects[: rng.randint(3, len(effects))]
        heard = [one for one in (*before, last) if one[2] == last[2]]
        spoilt = spoil_packed(rng, _encode(last[4])) if seed % 10 else _encode(last[4])
        with watched(f"seed {seed}: {spoilt!r}"):
            ours, reference = [outcome(store, b"%d" % seed, heard, spoilt) for store in stores]
            assert ours == reference
    assert [store.disk.error for store in stores] == [None, None]
