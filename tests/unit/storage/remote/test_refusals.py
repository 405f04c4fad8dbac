"""A write that a server refuses stays in the node, is not replicated, and is stored later."""

from itertools import pairwise

import pytest
from attrs import define, field

from tests.unit.storage.remote.server import (
    KEY,
    SLOT,
    STAMP,
    TICK,
    Server,
    at_server,
    connected,
    fetch,
    packed,
    put,
)
from trio_dynomite.data.record import digest
from trio_dynomite.storage.contract import SLOTS, hash_of
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.topology.partitioner import redis_slot

pytestmark = pytest.mark.slow


@define(eq=False)
class Channel:
    """Somebody who waits at the gate."""

    refused: list[int] = field(factory=list)

    def release(self, gate: object) -> None:
        pass

    def refuse(self, number: int) -> None:
        self.refused.append(number)


def settle(server: Server) -> None:
    while server.answer():
        pass


def recover(store: ListedStore, server: Server, now_s: float) -> None:
    store.recover(now_s)
    settle(server)
    store.commit()
    settle(server)


def full() -> tuple[ListedStore, Server]:
    """A store that has one key, whose server is full."""
    store, server = connected()
    fetch(store, server, KEY)
    put(store, b"1", STAMP)
    store.commit()
    settle(server)
    server.held.space.fill()
    return store, server


def test_a_refused_write_is_not_replicated_and_is_written_later() -> None:
    store, server = full()
    told: list[bool] = []
    store.health.on_refused = lambda: told.append(True)
    channel = Channel()
    store.gate.held.append(channel)
    put(store, b"2", STAMP + TICK)
    store.commit()
    settle(server)
    assert told == [True]
    assert channel.refused == [store.gate.made]
    assert not store.gate.is_shut, "others are not held up"
    assert (store.health.failure, store.health.has_unstored) == (
        "its storage server says: the server is full",
        True,
    )
    assert store.get(SLOT, KEY)[1] == b"2"
    server.held.space.free()
    recover(store, server, 10.0)
    assert (store.health.failure, store.health.has_unstored) == (None, False)
    assert at_server(server) == packed((STAMP + TICK, b"2", 0, 0, None))
    assert not store.cache.busy


def test_write_made_before_the_server_was_known_to_be_full_is_refused_too() -> None:
    store, server = full()
    channel = Channel()
    fetch(store, server, b"other")
    put(store, b"2", STAMP + TICK)
    store.commit()
    server.answer()
    put(store, b"3", STAMP + 2 * TICK, b"other")
    store.commit()
    assert store.gate.is_shut, "it was done before it was known that nothing is taken"
    store.gate.held.append(channel)
    settle(server)
    assert channel.refused == [store.gate.made]
    put(store, b"4", STAMP + 3 * TICK, b"other")
    store.commit()
    assert not store.gate.is_shut
    assert not server.asked, "now it is known"


def two_refused() -> tuple[ListedStore, Server]:
    """A server that has refused two keys of one turn."""
    store, server = full()
    fetch(store, server, b"other")
    put(store, b"2", STAMP + TICK)
    put(store, b"2", STAMP + TICK, b"other")
    store.commit()
    settle(server)
    return store, server


def test_refused_write_is_retried_with_pauses_and_one_request() -> None:
    store, server = two_refused()
    asked = []
    for at in range(200):
        store.recover(at / 10)
        asked += [at / 10] * len(server.asked)
        settle(server)
        store.commit()
    pauses = [after - before for before, after in pairwise(asked)]
    assert len(asked) > 4
    assert pauses == sorted(pauses)
    assert max(pauses) < 5
    server.held.space.free()
    recover(store, server, 100.0)
    assert at_server(server) == at_server(server, b"other") == packed((STAMP + TICK, b"2", 0, 0, None))


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("has_late_change", [False, True])
@pytest.mark.parametrize("writes_left", range(4))
def test_intermittently_full_server_never_holds_part_of_a_commit(
    writes_left: int, *, has_late_change: bool
) -> None:
    store, server = full()
    fetch(store, server, b"other")
    put(store, b"2", STAMP + TICK)
    put(store, b"2", STAMP + TICK, b"other")
    store.commit()
    server.answer()
    server.held.space.writes_left = writes_left
    if has_late_change:
        put(store, b"3", STAMP + 2 * TICK, b"other")

    for now_s in range(1, 9):
        store.commit()
        while server.answer(1):
            is_first_there = at_server(server) == packed((STAMP + TICK, b"2", 0, 0, None))
            assert is_first_there == (at_server(server, b"other") is not None)
        store.recover(10.0 * now_s)
        if now_s == 4:
            server.held.space.free()

    assert (is_first_there, store.health.has_unstored) == (True, False)


def test_write_that_is_refused_again_stays_pending() -> None:
    store, server = two_refused()
    server.held.space.free()
    store.recover(10.0)
    server.answer(1)
    server.held.space.fill()
    store.commit()
    settle(server)
    assert store.health.has_unstored
    assert store.health.failure is not None
    server.held.space.free()
    recover(store, server, 20.0)
    assert (store.health.failure, store.health.has_unstored) == (None, False)
    assert at_server(server, b"other") == at_server(server)


def test_refused_overwrite_of_an_unfetched_key_is_counted_once() -> None:
    store, server = full()
    store.cache.clear()
    assert store.may_overwrite(KEY)
    put(store, b"2", STAMP + TICK)
    store.overwritten(KEY)
    store.commit()
    settle(server)
    assert store.health.has_unstored
    new = (STAMP + TICK, b"2", 0, 0, None)
    for _ in range(2):
        assert store.key_count(0, SLOTS - 1) == 1
        assert store.sums[SLOT] == hash_of(KEY) * digest(new)
        server.held.space.free()
        recover(store, server, 10.0)
    assert at_server(server) == packed(new)


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("is_older", [True, False])
def test_flush_that_a_full_server_refuses_still_hides_older_keys(is_older: bool) -> None:
    store, server = full()
    store.cache.clear()
    if not is_older:
        fetch(store, server, KEY)
        put(store, b"2", STAMP + 5 * TICK)
    store.flush(0, SLOTS - 1, STAMP + TICK)
    store.commit()
    settle(server)
    assert store.health.has_unstored
    assert not store.may_pass(KEY) or not is_older
    fetch(store, server, KEY) if is_older else None
    assert store.get(SLOT, KEY)[1] == (None if is_older else b"2")
    assert store.key_count(0, SLOTS - 1) == (0 if is_older else 1)
    server.held.space.free()
    recover(store, server, 10.0)
    assert (store.health.failure, store.health.has_unstored) == (None, False)
    assert at_server(server) == (None if is_older else packed((STAMP + 5 * TICK, b"2", 0, 0, None)))
    assert store.may_pass(KEY)
    assert store.key_count(0, SLOTS - 1) == (0 if is_older else 1)
    assert server.held.notes
    again, _ = connected(server.held)
    assert again.flush_stamps[redis_slot(KEY)] == STAMP + TICK
    assert again.key_count(0, SLOTS - 1) == store.key_count(0, SLOTS - 1)


def test_key_listing_includes_writes_that_a_full_server_refused() -> None:
    store, server = full()
    put(store, None, STAMP + TICK)
    fetch(store, server, b"other")
    put(store, b"3", STAMP + TICK, b"other")
    store.commit()
    settle(server)
    found: list[bytes] = []
    slots = [SLOT, redis_slot(b"other")]
    living = (key for slot in slots for key in store.names_in(0, slot) if store.kind_at(slot, key, 0))
    store.look(slots, lambda: found.extend(living), is_full=False)
    settle(server)
    assert found == [b"other"]


def test_commit_on_a_full_server_keeps_each_refused_key_pending_once() -> None:
    store, server = connected()
    server.held.space.fill()
    keys = [b"key:%d" % number for number in range(5)]
    for key in keys:
        fetch(store, server, key)
        put(store, b"1", STAMP, key)
        store.commit()
        settle(server)

    assert sorted(store.unwritten.entries) == keys
    assert sorted(store._unsent()) == keys
