"""A store on a server: what is fetched when, when a write is safe, and what a lost or changed server does."""

import pytest

from tests.unit.storage.redis.node import Node
from tests.unit.storage.remote.server import (
    KEY,
    NOW_MS,
    SLOT,
    STAMP,
    TICK,
    at_server,
    connected,
    fetch,
    packed,
    put,
)
from trio_dynomite.data.effect import pack_record
from trio_dynomite.data.record import digest
from trio_dynomite.storage.contract import hash_of
from trio_dynomite.storage.remote import batched
from trio_dynomite.storage.remote.cache import NotFetchedError
from trio_dynomite.topology.partitioner import redis_slot

pytestmark = pytest.mark.slow
LONG = bytes(3000)
"""The writes of a longer string wait for each other. The core's table sends those of a short one at once."""


def test_unfetched_key_gives_a_clear_error() -> None:
    store, _ = connected()
    assert store.missing([KEY, b"other"]) == [KEY, b"other"]
    with pytest.raises(NotFetchedError, match="'key' must be among the declared keys"):
        store.get(SLOT, KEY)


def test_waiting_client_request_runs_after_the_fetch_callbacks_of_its_key() -> None:
    store, server = connected()
    ran: list[str] = []
    assert not store.when_here([KEY], lambda: ran.append("GET"))
    store.fetch([KEY], lambda: ran.append("SET"))
    store.fetch([KEY], lambda: ran.append("INCR"))
    server.answer()
    assert ran == ["SET", "INCR", "GET"]


def test_purged_key_leaves_the_expiry_index() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    store.put(SLOT, KEY, STAMP, b"1", NOW_MS + 10**9)
    assert len(store.expiry_index) == 1
    put(store, None, STAMP + TICK)
    store.forget(SLOT, KEY)
    assert len(store.expiry_index) == 0


def test_writers_wait_while_the_server_is_far_behind(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(batched, "UNANSWERED_MAX", 4500)
    store, server = connected()
    keys, released = [b"%d" % number for number in range(5)], []
    fetch(store, server, *keys)
    for key in keys:
        assert store.when_writable(lambda: released.append(False))
        put(store, bytes(1000), STAMP, key)
        store.commit()
    assert not store.when_writable(lambda: released.append(True))
    server.answer(2)
    assert not released
    server.answer(1)
    assert released == [True]
    assert not store.is_congested


def test_replies_are_held_until_the_server_confirms_the_write() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    put(store, b"1", STAMP)
    store.commit()
    assert store.gate.is_shut
    server.answer()
    assert not store.gate.is_shut
    assert at_server(server) == packed((STAMP, b"1", 0, 0, None))


@pytest.mark.thorough
def test_commit_without_a_change_holds_back_no_replies() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    store.commit()
    assert not store.gate.is_shut
    assert not server.asked


def test_key_that_changes_while_its_write_is_in_flight_is_sent_once_more() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    for number in range(5):
        put(store, b"%d" % number + LONG, STAMP + number * TICK)
        store.commit()
    assert len(server.asked) == 1
    server.answer(1)
    store.commit()
    assert store.gate.is_shut
    assert len(server.asked) == 1
    server.answer(1)
    assert not store.gate.is_shut
    assert at_server(server) == packed((STAMP + 4 * TICK, b"4" + LONG, 0, 0, None))


def test_later_commits_wait_for_a_key_whose_write_is_in_flight() -> None:
    store, server = connected()
    fetch(store, server, b"a", b"b")
    put(store, b"1" + LONG, STAMP, b"a")
    store.commit()
    put(store, b"2" + LONG, STAMP + TICK, b"a")
    store.commit()
    put(store, b"3" + LONG, STAMP + 2 * TICK, b"b")
    store.commit()
    assert server.answer() == 1
    store.commit()
    assert (store.gate.safe, store.gate.is_shut, at_server(server, b"b")) == (1, True, None)
    assert server.answer() == 1
    assert not store.gate.is_shut
    assert at_server(server, b"b") == packed((STAMP + 2 * TICK, b"3" + LONG, 0, 0, None))


def test_version_conflict_at_the_server_is_merged_and_keeps_the_newer_value() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    store.cache.find(KEY).version = b""  # so the write expects no version
    newer = (STAMP + 9 * TICK, b"theirs", 0, 0, None)
    server.held.held[KEY] = (b"99", pack_record(newer))
    put(store, b"mine", STAMP)
    store.commit()
    while server.answer():
        pass
    assert store.conflicts == 1
    assert not store.gate.is_shut
    assert store.get(SLOT, KEY) == newer
    assert at_server(server) == packed(newer)
    assert store.sums[SLOT] == hash_of(KEY) * digest(newer)
    assert store.key_count(SLOT, SLOT) == 1


def test_write_to_a_key_that_the_server_has_evicted_is_retried() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    put(store, b"1", STAMP)
    store.commit()
    server.answer()
    server.held.evict(KEY)
    put(store, b"2", STAMP + TICK)
    store.commit()
    while server.answer():
        pass
    assert at_server(server) == packed((STAMP + TICK, b"2", 0, 0, None))
    assert not store.gate.is_shut


def test_replies_stay_held_when_the_server_connection_is_lost_before_confirmation() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    put(store, b"1", STAMP)
    store.commit()
    server.lose()
    assert store.gate.is_shut


def test_cache_evicts_only_unneeded_records() -> None:
    store, server = connected(cache_bytes=20_000)
    fetch(store, server, KEY, b"pinned")
    store.pin([b"pinned"])
    put(store, b"1", STAMP)
    store.commit()
    for number in range(2000):
        fetch(store, server, b"other:%d" % number)
        store.commit()
    assert store.missing([b"pinned"]) == []
    assert store.missing([KEY]) == [KEY]
    fetch(store, server, KEY)
    assert store.get(SLOT, KEY) == (STAMP, b"1", 0, 0, None)


def test_unconfirmed_record_stays_in_the_cache() -> None:
    store, server = connected(cache_bytes=20_000)
    fetch(store, server, KEY)
    put(store, b"1", STAMP)
    store.commit()
    for number in range(60):
        store.fetch([b"other:%d" % number], lambda: None)
        data, on_reply = server.asked.pop()
        on_reply(*server.held.replies_to(data))
        store.commit()
    assert store.get(SLOT, KEY) == (STAMP, b"1", 0, 0, None)


def test_restart_begins_with_the_data_of_the_server() -> None:
    store, server = connected()
    fetch(store, server, KEY, b"gone")
    put(store, b"1", STAMP)
    put(store, None, STAMP + TICK, b"gone")
    store.commit()
    server.answer()
    after, _ = connected(server.held)
    assert after.sums[SLOT] == hash_of(KEY) * digest((STAMP, b"1", 0, 0, None))
    assert after.key_count(0, 16383) == 1
    assert after.newest == STAMP + TICK
    assert after.is_restored
    assert after.dead[redis_slot(b"gone")] == 1


def test_overwrite_of_an_unfetched_key_keeps_key_count_and_digest_correct() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    put(store, b"old", STAMP)
    store.commit()
    server.answer()
    after, server = connected(server.held)
    assert after.may_overwrite(KEY)
    put(after, b"new", STAMP + TICK)
    after.overwritten(KEY)
    after.commit()
    server.answer()
    assert after.key_count(SLOT, SLOT) == 1
    assert after.sums[SLOT] == hash_of(KEY) * (STAMP + TICK)
    assert at_server(server) == packed((STAMP + TICK, b"new", 0, 0, None))


def test_overwrite_that_writes_nothing_leaves_the_key_unfetched() -> None:
    store, _ = connected()
    assert store.may_overwrite(KEY)
    store.overwritten(KEY)
    assert store.missing([KEY]) == [KEY]


@pytest.mark.thorough
def test_flush_empties_the_server_and_survives_a_restart() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    put(store, b"1", STAMP)
    store.commit()
    server.answer()
    store.flush(0, 16383, STAMP + TICK)
    store.commit()
    assert store.gate.is_shut
    while server.answer():
        store.commit()
    assert not server.held.held
    assert store.key_count(0, 16383) == 0
    assert store.sums[SLOT] == 0
    after, _ = connected(server.held)
    assert after.flush_stamps[SLOT] == STAMP + TICK


def test_late_older_flush_does_not_lower_the_stored_flush_timestamp() -> None:
    store, server = connected()
    for stamp in (STAMP + TICK, STAMP):
        store.flush(0, 16383, stamp)
        store.commit()
        while server.answer():
            store.commit()
    after, _ = connected(server.held)
    assert after.flush_stamps[SLOT] == STAMP + TICK


def test_newer_records_survive_a_flush() -> None:
    store, server = connected()
    fetch(store, server, KEY, b"{key}old")
    put(store, b"1", STAMP + 5 * TICK)
    put(store, b"2", STAMP, b"{key}old")
    store.commit()
    server.answer()
    store.flush(SLOT, SLOT, STAMP + TICK)
    store.commit()
    while server.answer():
        store.commit()
    assert list(server.held.held) == [KEY]
    assert store.key_count(SLOT, SLOT) == 1
    assert store.sums[SLOT] == hash_of(KEY) * (STAMP + 5 * TICK)


def test_key_flushed_elsewhere_is_no_longer_counted() -> None:
    """A peer told what a flush that has not come here yet had left of it."""
    store, server = connected()
    fetch(store, server, KEY, b"{key}flushed")
    put(store, b"1", STAMP + 5 * TICK)
    put(store, None, STAMP + TICK, b"{key}flushed")
    store.commit()
    server.answer()
    store.flush(SLOT, SLOT, STAMP + TICK)
    store.commit()
    while server.answer():
        store.commit()
    assert list(server.held.held) == [KEY]
    assert len(store.records[SLOT]) == 1


def test_key_flushed_in_flight_does_not_stay_on_the_server() -> None:
    store, server = connected()
    fetch(store, server, KEY, b"{key}flushed")
    put(store, b"1", STAMP + 5 * TICK)
    put(store, None, STAMP + TICK, b"{key}flushed")
    store.commit()
    store.flush(SLOT, SLOT, STAMP + TICK)
    store.commit()
    while server.answer():
        store.commit()
    assert list(server.held.held) == [KEY]
    assert len(store.records[SLOT]) == 1


def test_a_slot_is_scanned_only_after_it_has_been_fetched() -> None:
    store, server = connected(cache_bytes=20_000)
    keys = [b"{key}:%d" % number for number in range(50)]
    fetch(store, server, *keys)
    for number, key in enumerate(keys):
        put(store, b"v", STAMP + number * TICK, key)
    store.commit()
    server.answer()
    seen: list[list[bytes]] = []
    store.look([SLOT], lambda: seen.append(sorted(key for key, _ in store.scan(SLOT))), is_full=True)
    put(store, b"w", STAMP + 99 * TICK, keys[-1])
    while server.answer():
        pass
    assert seen == [sorted(keys)]
    assert not store.is_open([SLOT], is_full=False)


def test_requests_for_a_locked_key_wait_in_order() -> None:
    store, server = connected()
    fetch(store, server, KEY, b"other")
    said: list[str] = []
    store.lock([KEY], lambda: said.append("locked"))
    assert store.missing([KEY, b"other"]) == [KEY]
    assert KEY not in store.cache.young

    def lock_again() -> None:
        store.lock([KEY], lambda: said.append("locked again"))

    store.fetch([KEY, b"other"], lock_again)
    store.fetch([KEY], lambda: said.append("third" if not store.missing([KEY]) else "held up"))
    server.answer()
    assert said == ["locked"]
    store.unlock([KEY])
    assert said == ["locked", "locked again", "held up"]
    store.fetch([KEY], lambda: said.append("fourth"))
    store.unlock([KEY])
    assert said[3:] == ["fourth"]
    assert not store.missing([KEY])
    assert server.held.held == {}


def test_key_lock_is_granted_only_after_the_server_has_confirmed_earlier_writes() -> None:
    store, server = connected()
    fetch(store, server, KEY)
    put(store, b"1", STAMP)
    said: list[bool] = []
    store.lock([KEY], lambda: said.append(at_server(server) is not None))
    store.commit()
    assert not said
    server.answer()
    assert said == [True]
    store.unlock([KEY])
    assert store.get(SLOT, KEY)[1] == b"1"


def test_several_keys_are_locked_together() -> None:
    store, server = connected()
    fetch(store, server, KEY, b"other")
    put(store, b"1", STAMP)
    put(store, b"1", STAMP, b"other")
    said: list[str] = []
    store.lock([KEY, b"other"], lambda: said.append("locked"))
    store.commit()
    server.answer()
    assert said == ["locked"]
    store.lock([KEY, b"other"], lambda: said.append("locked anew"))
    assert said == ["locked", "locked anew"]
    store.unlock([KEY, b"other"])
    assert store.missing([KEY, b"other"]) == []


@pytest.mark.parametrize("write", [(b"SET",), (b"HSET", b"field"), (b"RPUSH",)])
@pytest.mark.usefixtures("few_slots")
def test_new_keys_count_for_the_cache_with_their_values(write: tuple[bytes, ...]) -> None:
    node, keys = Node(now_ms=NOW_MS), [b"%d" % number for number in range(30)]
    store, server = connected(cache_bytes=100_000)
    node.store = node.ks.store = store
    for key in keys:
        fetch(store, server, key)
        node.run(write[0], key, *write[1:], b"x" * 20_000)
        store.commit()
        server.answer()
    assert 2 <= len(store.cache.items()) <= 6
