"""A server's free memory and disk: a shortage is reported before writes fail."""

import pytest

from trio_dynomite.storage.redis.room import Room


def said(used: int, limit: int, policy: str = "noeviction", evicted: int = 0) -> bytes:
    text = f"# Memory\r\nused_memory:{used}\r\nmaxmemory:{limit}\r\nmaxmemory_policy:{policy}\r\n"
    text += f"evicted_keys:{evicted}\r\n"
    return b"$%d\r\n%b\r\n" % (len(text), text.encode())


def test_a_server_is_short_of_memory_in_its_last_sixteenth() -> None:
    room = Room()
    room.received(said(1500, 1600))
    assert room.shortage is None
    room.received(said(1501, 1600))
    assert room.shortage is not None
    assert "takes 1501 of 1600 bytes" in room.shortage
    room.received(said(1501, 1600, "allkeys-lru"))
    assert room.shortage is None, "it makes room itself"
    room.received(said(1501, 0))
    assert room.shortage is None, "there is no limit"
    assert room.figures() == {
        "storage_server_memory": 1501,
        "storage_server_maxmemory": 0,
        "storage_server_evicted_keys": 0,
    }


def test_keys_that_may_not_be_evicted_fill_an_external_server_as_without_eviction() -> None:
    room = Room(is_stuck=True)
    room.received(said(1500, 1600, "volatile-lru"))
    assert room.shortage is None
    room.received(said(1501, 1600, "volatile-lru"))
    assert room.shortage is not None


def test_store_reconnects_to_a_redis_that_has_evicted_once_memory_is_free() -> None:
    room, needs = Room(), []
    for used, evicted in [(1000, 5), (1600, 9), (1351, 9), (1350, 9)]:
        room.received(said(used, 1600, "allkeys-lru", evicted))
        needs.append(room.needs_new_session)
    assert needs == [False, False, False, True]


@pytest.mark.parametrize(("garbage", "excess"), [(0, 400), (800, 400), (1100, 100)])
def test_tombstones_take_at_most_half_of_a_managed_limit(garbage: int, excess: int) -> None:
    room = Room(managed=(1600, "allkeys-lru"), garbage=garbage)
    room.received(said(2000, 0))
    assert room.excess == excess


def test_noperm_for_info_reports_neither_memory_shortage_nor_failure() -> None:
    room = Room()
    room.received(b"-NOPERM User node has no permissions to run the 'info' command\r\n")
    assert (room.shortage, room.failure) == (None, None)


def test_server_is_polled_one_request_at_a_time() -> None:
    room = Room()
    assert room.request(0.0) is not None
    assert room.request(10.0) is None
    room.received(said(1, 0))
    assert room.request(10.0) is not None
    room.received(said(1, 0))
    assert room.request(10.1) is None
    assert room.request(10.3) is not None


def test_too_little_free_disk_is_reported() -> None:
    free = [100]
    room = Room(lambda: free[0], 50)
    room.request(0.0)
    assert room.failure is None
    room.received(said(1, 0))
    free[0] = 49
    room.request(1.0)
    assert room.failure is not None
    assert "49 bytes are free" in room.failure


def test_only_a_server_without_eviction_gets_full() -> None:
    assert Room(used=91, limit=100).fullness == 0.91
    assert Room(used=91, limit=100, policy="allkeys-lru").fullness == Room(used=91).fullness == 0


def test_an_external_server_without_keys_to_evict_gets_full() -> None:
    room = Room(is_stuck=True)

    room.received(b"used_memory:91\r\nmaxmemory:100\r\nmaxmemory_policy:volatile-lru\r\n")

    assert (room.fullness, room.shortage) == (0.91, None)
