"""The running count of the keys' memory, and their last use and frequency."""

import gc
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from trio_dynomite.commands.table import lookup
from trio_dynomite.data.effect import record_effect
from trio_dynomite.data.record import COUNTS, EXPIRES, VALUE, Record
from trio_dynomite.data.sizes import size_of, weight
from trio_dynomite.data.stamp import HybridClock, horizon_at, milliseconds
from trio_dynomite.errors import CommandError
from trio_dynomite.native.usage import Usage
from trio_dynomite.storage.expiry import expire_key
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import NativeStore
from trio_dynomite.storage.tombstones import has_garbage, purge, raise_horizon
from trio_dynomite.storage.undo import Undo
from trio_dynomite.storage.usage import NEW
from trio_dynomite.testing.storms.soundness import unsound
from trio_dynomite.topology.partitioner import make

pytestmark = pytest.mark.usefixtures("few_slots")

START_MS = 1_700_000_000_000
SLOT_OF = make("slots", "{}").slot


def keyspace(node: int = 1) -> StoreKeyspace:
    clock = HybridClock(node)
    clock.advance(START_MS)
    store = NativeStore(SLOT_OF)
    return StoreKeyspace(store, clock, origin=clock.next(), rng=Random(1))


def run(ks: StoreKeyspace, text: str) -> None:
    args = text.encode().split()
    row = lookup(args)
    assert row.handler is not None
    try:
        row.handler(ks, args)
    except CommandError:
        pass


def limit(ks: StoreKeyspace, policy: str) -> Usage:
    ks.store.usage = ks.accesses = usage = ks.store.new_usage(ks.clock, ks.rng)
    usage.set_policy(policy)
    return usage


def counted(ks: StoreKeyspace) -> tuple[int, int, set[bytes]]:
    """The bytes of keys and of garbage, and the keys that are offered for eviction."""
    usage, offered = ks.store.usage, set[bytes]()
    assert usage is not None
    usage.victim(lambda key: bool(offered.add(key)))  # type: ignore[func-returns-value]
    return usage.used, usage.garbage, offered


def recounted(ks: StoreKeyspace, *, only_volatile: bool) -> tuple[int, int, set[bytes]]:
    fresh, candidates = keyspace(), set()
    usage = limit(fresh, "noeviction")
    for slot, records in enumerate(ks.store.records):
        for key, record in records.items():
            fresh.store.records[slot][key] = record
            usage.count(slot, key, record)
            if record[VALUE] is not None and (record[EXPIRES] or not only_volatile):
                candidates.add(key)
    return usage.used, usage.garbage, candidates


KEYS = ("a", "b", "c")
REQUESTS = st.one_of(
    *[
        st.builds(form.format, st.sampled_from(KEYS), st.sampled_from(("1", "22", "x" * 40)))
        for form in (
            *(
                "SET {} {}",
                "SET {} {} PX 900",
                "INCRBY {} {}",
                "APPEND {} {}",
                "EXPIRE {} {}",
                "PERSIST {}",
                "DEL {}",
            ),
            *("HSET {} {} v", "HDEL {} {}", "HINCRBY {} {} 7", "HPEXPIRE {} 500 FIELDS 1 {}"),
            *("SADD {} {}", "SREM {} {}", "ZADD {} 1 {}", "ZINCRBY {} 2 {}", "ZREM {} {}", "SPOP {}"),
            *(
                "RPUSH {} {}",
                "LPOP {}",
                "LTRIM {} 1 {}",
                "XADD {} * f {}",
                "XTRIM {} MAXLEN 1",
                "COPY {} c REPLACE",
            ),
        )
    ]
)
STEPS = st.lists(
    st.tuples(st.sampled_from("rrrrrrtfsc"), st.integers(0, 1), REQUESTS, st.integers(1, 1000)), max_size=40
)


def tell(ks: StoreKeyspace, other: StoreKeyspace) -> None:
    told, ks.effects = ks.effects, []
    assert told is not None
    other.clock.observe(ks.clock.last)
    for key in other.store.apply(ks.clock.node, told):
        other.store.merge(SLOT_OF(key), key, ks.store.get(SLOT_OF(key), key))


def collect(ks: StoreKeyspace, horizon_ms: int) -> None:
    slots = [ks.store.slot_of(key.encode()) for key in KEYS]
    for slot in ks.store.collect_plain(slots, horizon_at(horizon_ms))[1]:
        raise_horizon(ks.store, slot, horizon_at(horizon_ms))


def step(nodes: tuple[StoreKeyspace, StoreKeyspace], what: str, at: int, request: str, number: int) -> None:
    ks, other = nodes[at], nodes[1 - at]
    match what:
        case "r":
            run(ks, request)
            tell(ks, other)
        case "t":
            for each in nodes:
                each.clock.advance(each.now_ms + number)
                for name in each.store.strip_expired(each.now_ms, 100, 100)[1]:
                    expire_key(each.store, name, each.now_ms)
        case "c":
            for each in nodes:
                each.clock.advance(each.now_ms + 1)
                collect(each, milliseconds(max(ks.clock.last, other.clock.last)))
        case "f":
            ks.flush(0, number * 16)
            tell(ks, other)
        case "s":
            for key in KEYS:
                slot = SLOT_OF(key.encode())
                other.store.merge(slot, key.encode(), ks.store.get(slot, key.encode()))


@settings(max_examples=150, deadline=None)
@given(STEPS, st.booleans())
def test_the_running_memory_usage_equals_a_recount(
    steps: list[tuple[str, int, str, int]], only_volatile: bool
) -> None:
    nodes = (keyspace(1), keyspace(2))
    for ks in nodes:
        limit(ks, "volatile-lfu" if only_volatile else "allkeys-lru")
    for what, at, request, number in steps:
        step(nodes, what, at, request, number)
    for ks in nodes:
        assert counted(ks) == recounted(ks, only_volatile=only_volatile)
        assert not list(unsound(ks.store))


@pytest.mark.parametrize(
    "requests",
    [
        ["SET key " + "v" * 500],
        ["INCR key"],
        [f"HSET key f{n} {'v' * 50}" for n in range(300)],
        [f"ZADD key {n} m{n}" for n in range(300)],
        [f"SADD key m{n}" for n in range(300)],
        [f"RPUSH key {'v' * 50}"] * 300,
        ["XADD key * field value"] * 300,
    ],
    ids=lambda requests: requests[0].split()[0],
)
def test_estimated_key_size_is_close_to_memory_usage(requests: list[str]) -> None:
    ks = keyspace()
    for request in requests:
        run(ks, request)
    record: Record = ks.store.get(SLOT_OF(b"key"), b"key")
    assert weight(b"key", record) == pytest.approx(size_of(b"key", record, 0), rel=0.35)


@pytest.mark.slow
@pytest.mark.parametrize("place", [0, 50], ids=["first", "later"])
@pytest.mark.parametrize(
    ("add", "remove"),
    [
        ("HSET a {n} {value}", "HDEL a {n}"),
        ("HSET a {n} {value}", "HSET a {n} short"),
        ("SADD a {n}{value}", "SREM a {n}{value}"),
        ("ZADD a 1 {n}{value}", "ZREM a {n}{value}"),
        ("RPUSH a {value}", "LSET a {n} short"),
        ("RPUSH a {value}", "LTRIM a 51 -1"),
        ("LPUSH a {value}", "LTRIM a 0 9"),
        ("LPUSH a {value}", "LREM a 0 {value}"),
        ("XADD a 1-{n} field {value}", "XDEL a 1-{n}"),
        ("XGROUP CREATECONSUMER a group {n}{value}", "XGROUP DELCONSUMER a group {n}{value}"),
    ],
)
def test_memory_estimate_counts_one_long_element_once(place: int, add: str, remove: str) -> None:
    ks, replica, long = keyspace(), keyspace(2), "v" * 1_000_000
    usages = limit(ks, "allkeys-lru"), limit(replica, "allkeys-lru")
    if add.startswith("XGROUP"):
        run(ks, "XGROUP CREATE a group 0 MKSTREAM")
    for n in range(70):
        run(ks, add.format(n=n, value=long if n == place else "v"))
    replica.store.apply(1, record_effect(SLOT_OF(b"a"), b"a", ks.store.get(SLOT_OF(b"a"), b"a")))
    assert [usage.used // 100_000 for usage in usages] == [10, 10]
    run(ks, remove.format(n=place, value=long))
    assert 0 < usages[0].used < 100_000


@pytest.mark.parametrize("lazy", [0, 199], ids=["first", "last"])
def test_memory_estimate_counts_the_pending_entries_of_one_group_once(lazy: int) -> None:
    ks, replica = keyspace(), keyspace(2)
    usage, at_replica = limit(ks, "allkeys-lru"), limit(replica, "allkeys-lru")
    for n in range(200):
        run(ks, f"XADD a 1-{n} field value")
        run(ks, f"XGROUP CREATE a g{n:03} 0")
    before = usage.used
    run(ks, f"XREADGROUP GROUP g{lazy:03} c STREAMS a >")
    run(ks, "XGROUP SETID a g100 0")
    assert 30_000 < usage.used - before < 35_000
    replica.store.apply(1, record_effect(SLOT_OF(b"a"), b"a", ks.store.get(SLOT_OF(b"a"), b"a")))
    assert at_replica.used == usage.used

    undo = Undo(ks)
    undo.keep([b"a"])
    run(ks, f"XGROUP DESTROY a g{lazy:03}")
    run(ks, "XREADGROUP GROUP g100 c STREAMS a >")
    run(ks, "XGROUP CREATE a new 0")
    undo.roll_back()
    assert usage.used == at_replica.used
    run(ks, f"XGROUP DELCONSUMER a g{lazy:03} c")
    assert usage.used == before


@pytest.mark.parametrize(
    ("add", "remove"),
    [
        (["SADD a {n}"], ["SREM a {n}"]),
        (["XADD a 1-{n} f v", "XREADGROUP GROUP g c STREAMS a >"], ["XDEL a 1-{n}", "XACK a g 1-{n}"]),
        (["XGROUP CREATECONSUMER a g {n}"], ["XGROUP DELCONSUMER a g {n}"]),
        (["XGROUP CREATE a {n} 0"], ["XGROUP DESTROY a {n}"]),
    ],
)
def test_shrunken_collection_frees_the_memory_of_its_dictionaries(add: list[str], remove: list[str]) -> None:
    ks = keyspace()
    run(ks, "SADD a first" if add[0].startswith("SADD") else "XGROUP CREATE a g 0 MKSTREAM")
    for requests, first in ((add, 1), (remove, 2)):
        for n in range(first, 500):
            for request in requests:
                run(ks, request.format(n=n))
    ks.clock.now_ms += 1000
    collect(ks, ks.now_ms)
    record = ks.store.get(SLOT_OF(b"a"), b"a")
    assert record[VALUE] is not None
    assert _dictionaries_size(record[COUNTS]) < 3000


def _dictionaries_size(thing: object) -> int:
    """Return the bytes of the dictionaries in a body."""
    if isinstance(thing, dict):
        return thing.__sizeof__() + sum(map(_dictionaries_size, thing.values()))
    is_ours = type(thing).__module__.startswith("trio_dynomite")
    return sum(map(_dictionaries_size, gc.get_referents(thing))) if is_ours else 0


def test_flushed_key_leaves_the_expiry_index() -> None:
    ks = keyspace()
    run(ks, "SET a value EX 86400")
    assert len(ks.store.expiry_index) == 1
    ks.flush(0, 16383)
    assert len(ks.store.expiry_index) == 0


def test_memory_estimate_of_element_tombstones_includes_their_names() -> None:
    ks, replica = keyspace(), keyspace(2)
    usages = limit(ks, "allkeys-lru"), limit(replica, "allkeys-lru")
    run(ks, "ZADD a 0 kept")
    for number in range(20):
        run(ks, f"ZADD a 1 {number % 10:010000}")
        run(ks, "ZPOPMAX a")
    replica.store.apply(1, record_effect(SLOT_OF(b"a"), b"a", ks.store.get(SLOT_OF(b"a"), b"a")))
    assert [usage.garbage // 10_000 for usage in usages] == [10, 10]
    collect(ks, START_MS + 1)
    run(ks, "ZADD a 1 short")
    run(ks, "ZPOPMAX a")
    assert 0 < usages[0].garbage < 200


def test_young_tombstones_of_a_large_set_are_left_for_a_later_round() -> None:
    ks, slot = keyspace(), SLOT_OF(b"a")
    run(ks, "SADD a " + " ".join(map(str, range(1100))))
    run(ks, "SREM a 7")
    for horizon_ms, gone in (START_MS - 1, 0), (START_MS + 1, 1):
        assert has_garbage(ks.store, slot)
        (page,) = raise_horizon(ks.store, slot, horizon_at(horizon_ms))[1]
        assert purge(ks.store, page, 2000) == (gone, None)
    assert not has_garbage(ks.store, slot)


def test_pending_entries_count_after_their_stream_is_trimmed() -> None:
    ks = keyspace()
    usage = limit(ks, "allkeys-lru")
    run(ks, "XGROUP CREATE a group 0 MKSTREAM")
    for _ in range(200):
        run(ks, "XADD a MAXLEN 1 * field value")
        run(ks, "XREADGROUP GROUP group consumer STREAMS a >")
    assert min(usage.used, ks.size_of(b"a") or 0) > 200 * 150
    run(ks, "XGROUP DESTROY a group")
    assert usage.used < 2000


def test_read_or_increment_resets_the_idle_time_of_a_key() -> None:
    ks = keyspace()
    limit(ks, "allkeys-lru")
    for request in ("SET key 1", "RPUSH list 1", "SET counter 1", "SET idle 1"):
        run(ks, request)
    ks.clock.advance(START_MS + 9_000)
    assert (ks.idle_s(b"key"), ks.frequency(b"key")) == (9, None)
    for request in ("GET key", "LLEN list", "INCR counter"):
        run(ks, request)
    ks.clock.advance(START_MS + 10_000)
    assert [ks.idle_s(key) for key in (b"key", b"list", b"counter", b"idle")] == [1, 1, 1, 10]


def test_the_lfu_counter_grows_ever_more_slowly() -> None:
    ks = keyspace()
    limit(ks, "allkeys-lfu")
    run(ks, "SET key 1")
    for reads, least, most in ((100, 8, 13), (900, 15, 24)):  # Redis's table has 10 and 18
        for _ in range(reads):
            ks.get(b"key")
        assert least <= (ks.frequency(b"key") or 0) <= most


def test_the_lfu_counter_decays_with_time() -> None:
    ks = keyspace()
    usage = limit(ks, "allkeys-lfu")
    usage.log_factor = 0
    for _ in range(21):
        run(ks, "SET hot 1")
    assert ks.frequency(b"hot") == NEW + 20
    ks.clock.advance(START_MS + 7 * 60_000)
    for usage.decay_minutes, left in ((1, 13), (2, 17), (0, 20)):
        assert ks.frequency(b"hot") == NEW + left


def test_keys_expire_in_order_whatever_was_deleted_or_moved() -> None:
    ks, rng, due = keyspace(), Random(2), dict[bytes, int]()
    for _ in range(6000):
        key = b"%d" % rng.randrange(3000)
        if rng.random() < 0.3:
            ks.delete(key)
            due.pop(key, None)
        else:
            due[key] = START_MS + rng.randrange(1, 5000)
            ks.put(key, b"v" * rng.randrange(3), due[key])
    for now_ms in range(START_MS, START_MS + 5500, 500):
        for key in ks.store.strip_expired(now_ms, 10_000, 10_000)[1]:
            expire_key(ks.store, key, now_ms)
        left = {key for slot in ks.store.records for key, record in slot.items() if record[VALUE] is not None}
        assert {key for key in due if due[key] > now_ms} <= left <= {key for key in due if due[key] >= now_ms}
    assert not len(ks.store.expiry_index)
