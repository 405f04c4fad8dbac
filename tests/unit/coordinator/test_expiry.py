"""Many fields that expire together are removed in slices, and no command sees them meanwhile."""

from typing import Any

import pytest

from tests.engines import MakeStore, rocks_store
from tests.unit.coordinator.lone_node import Lone, lone_node
from trio_dynomite.commands.dump import dump
from trio_dynomite.commands.hashes import hashes
from trio_dynomite.data.record import COUNTS
from trio_dynomite.storage import expiry
from trio_dynomite.storage.memory import MemoryStore, NativeStore

pytestmark = pytest.mark.slow

MANY = 3 * expiry.FIELDS_A_SLICE
ENGINES = pytest.mark.parametrize("make", [MemoryStore, NativeStore, rocks_store])


def ask(lone: Lone, request: str) -> Any:
    reply = lone.ask(*request.encode().split())
    return str(reply) if isinstance(reply, Exception) else reply


def fill(lone: Lone, key: str, count: int, life_ms: int = 500, first: int = 0) -> None:
    pairs = " ".join([f"{number} 7" for number in range(first, first + count)])
    assert ask(lone, f"HSETEX {key} PX {life_ms} FIELDS {count} {pairs}") == 1


def wait(lone: Lone) -> None:
    lone.now_s += 1
    lone.turn()


def stored(lone: Lone, *keys: str) -> int:
    store = lone.coordinator.store
    return sum([store.get(store.slot_of(key.encode()), key.encode())[COUNTS].live for key in keys])


@ENGINES
@pytest.mark.parametrize("count", [1, 8])
def test_one_loop_iteration_removes_only_some_expired_fields(make: MakeStore, count: int) -> None:
    lone, keys = lone_node(make_store=make), [f"h{number}" for number in range(count)]
    for key in keys:
        fill(lone, key, MANY // count)
    wait(lone)
    lone.coordinator.expiry.tick()
    assert MANY // 2 <= stored(lone, *keys) < MANY
    for _ in range(3):
        lone.turn()
    assert (stored(lone, *keys), ask(lone, "DBSIZE")) == (0, 0)


@ENGINES
def test_hash_stays_scheduled_until_all_its_expired_fields_are_removed(make: MakeStore) -> None:
    lone = lone_node(make_store=make)
    fill(lone, "h", MANY)
    for _ in range(3):
        wait(lone)
        expiry.expire(lone.coordinator.store, lone.coordinator.keyspace.now_ms, 10)
    assert stored(lone, "h") == 0


def test_removal_of_expired_fields_keeps_up_with_a_writer() -> None:
    lone = lone_node()
    for turn in range(8):
        fill(lone, "h", MANY, first=turn * MANY)
        wait(lone)
        lone.coordinator.expiry.tick()
    assert stored(lone, "h") <= MANY


def test_expiry_keeps_up_with_new_keys_during_fetches(monkeypatch: pytest.MonkeyPatch) -> None:
    lone, fetches = lone_node(make_store=MemoryStore), list[Any]()
    store, each = lone.coordinator.store, 500

    def write(turn: int) -> None:
        for key in [b"%d.%d" % (turn, number) for number in range(each)]:
            store.put(store.slot_of(key), key, 1, b"v", lone.coordinator.keyspace.now_ms + 1)

    monkeypatch.setattr(MemoryStore, "when_here", lambda store, keys, then: fetches.append(then))
    write(0)
    wait(lone)
    lone.coordinator.expiry.tick()
    for turn in range(1, 10):
        write(turn)
        fetches.pop()()
        wait(lone)
        lone.coordinator.expiry.tick()
    assert len(store.expiry_index) < each


CONVERSATIONS = {
    "reads": "HLEN h; EXISTS h; TYPE h; TTL h; HMGET h 999 a; HEXISTS h 998; HTTL h FIELDS 1 997; GET h",
    "writes": "HSET h 999 1; TTL h; HINCRBY h 998 1; HDEL h 997; HSETNX h 996 1; HPERSIST h FIELDS 1 995;"
    "HEXPIRE h 9 FIELDS 1 994; HSETEX h KEEPTTL FIELDS 1 993 1; HTTL h FIELDS 3 993 998 999; HLEN h",
    "count": "HINCRBY h 999 1; TTL h; HLEN h",
    "whole": "HSCAN h 0 COUNT 9999; HGETALL h; HVALS h",
    "random": "HRANDFIELD h -3",
    "set": "SADD h x; TTL h; SCARD h; TYPE h",
    "list": "RPUSH h x; TTL h; LLEN h",
    "string": "INCR h; TTL h",
    "delete": "DEL h; HSET h b 1; TTL h; HGETALL h",
}


@pytest.mark.sampled
@ENGINES
@pytest.mark.parametrize("has_survivor", [False, True])
def test_hash_commands_ignore_expired_fields_that_are_not_removed_yet(
    make: MakeStore, has_survivor: bool
) -> None:
    lone = lone_node(make_store=make)
    for name in CONVERSATIONS:
        for key, count in ((name, expiry.FIELDS_A_SLICE + 200), (f"few-{name}", 10)):
            fill(lone, key, count, first=1000 - count)
            ask(lone, f"EXPIRE {key} 100")
            if has_survivor:
                ask(lone, f"HSET {key} a 1")
    wait(lone)
    for name, conversation in CONVERSATIONS.items():
        for request in conversation.split(";"):
            many, few = [request.replace(" h", f" {key}", 1) for key in (name, f"few-{name}")]
            assert ask(lone, many) == ask(lone, few), request
    assert stored(lone, "reads") > 400 < stored(lone, "writes")


@pytest.mark.sampled
@pytest.mark.parametrize("read", ["HGETALL", "HKEYS", "DUMP"])
@pytest.mark.parametrize("expired", [1, 4 * MANY])
@pytest.mark.parametrize("others", [2, MANY])
def test_a_read_of_all_fields_skips_the_expired_ones_in_slices(
    read: str, expired: int, others: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(hashes, "LONG", 600)
    monkeypatch.setattr(dump, "LONG", 600)
    lone = lone_node()
    fill(lone, "h", expired, first=others)
    for key in ("h", "clean"):
        fill(lone, key, others, life_ms=9000)
        ask(lone, f"HPEXPIREAT {key} 9000000000000 FIELDS {others} {' '.join(map(str, range(others)))}")
        ask(lone, f"HPERSIST {key} FIELDS 1 0")
    wait(lone)
    turns, replies = lone.turns, [ask(lone, f"{read} h")]
    assert (lone.turns > turns) == (expired + others > 600)
    assert stored(lone, "h") >= others + expired - 2 * expiry.FIELDS_A_SLICE
    replies.append(ask(lone, f"{read} clean"))
    if read == "DUMP":
        replies = [dump.decode(reply)[1] for reply in replies]
    assert sorted(replies[0]) == sorted(replies[1])


@ENGINES
def test_a_dump_has_no_expiry_times_if_only_expired_fields_had_one(make: MakeStore) -> None:
    lone = lone_node(make_store=make)
    fill(lone, "h", MANY)
    ask(lone, "HSET h a 1"), ask(lone, "HSET clean a 1")
    wait(lone)
    assert ask(lone, "DUMP h") == ask(lone, "DUMP clean")


@ENGINES
def test_hrandfield_returns_only_live_fields_among_many_expired_ones(make: MakeStore) -> None:
    lone = lone_node(make_store=make)
    fill(lone, "h", MANY, first=400)
    fill(lone, "h", 400, life_ms=9000)
    wait(lone)
    distinct, repeated = ask(lone, "HRANDFIELD h 30"), ask(lone, "HRANDFIELD h -30")
    assert len({*distinct}) == len(repeated) == 30
    assert max(map(int, distinct + repeated)) < 400
    assert stored(lone, "h") > MANY
    assert sorted(map(int, ask(lone, "HRANDFIELD h 500"))) == [*range(400)]
