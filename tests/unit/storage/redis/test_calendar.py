"""The calendar has few keys in memory, and the others on the server."""

import pytest

from tests.unit.storage.redis.node import NOW, SLOT_OF, RemoteNode
from tests.unit.storage.redis.sync_connection import SyncConnection
from trio_dynomite.storage.expiry import FIELDS_A_SLICE, expire_keys
from trio_dynomite.storage.redis.layout import CALENDAR
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote import listed

IN_MEMORY = 4
KEYS = [b"%d" % number for number in range(40)]


class Dating(RemoteNode):
    """A node that notes what has expired."""

    def __init__(self, wire: SyncConnection) -> None:
        super().__init__(wire)
        self.calendar, self.events = self.store.expiry_index, []
        self.calendar.keys_max = IN_MEMORY
        self.store.on_expired = lambda event, key, at_ms: self.events.append((event, key))

    def fill(self) -> None:
        """Let a key expire in each second. Those in memory are the last."""
        for second, key in reversed([*enumerate(KEYS, 1)]):
            self.run(b"SET", key, b"v", b"PXAT", b"%d" % (NOW + 1000 * second))

    def expired_by(self, second: int) -> list[bytes]:
        """Check what is due, in small slices."""
        self.events.clear()
        self.now_ms = NOW + 1000 * second + 100
        while self.calendar.next_ms <= self.now_ms:
            keys = list(self.calendar.take(self.now_ms, 2))
            self.fetch(set(keys))
            expire_keys(self.store, keys, self.now_ms, {}, FIELDS_A_SLICE)
            self.end_turn()
        return sorted([key for event, key in self.events if event.endswith("expired")])


@pytest.fixture
def node(wire: SyncConnection) -> Dating:
    filled = Dating(wire)
    filled.fill()
    return filled


def test_expiry_index_on_redis_expires_each_key_once_and_on_time(node: Dating) -> None:
    assert (len(node.calendar.all_keys()), len(node.calendar)) == (IN_MEMORY, len(KEYS))
    assert node.calendar.next_ms == NOW + 1000
    assert node.expired_by(1) == KEYS[:1]
    assert node.calendar.next_ms == NOW + 2000, "the server is not asked until then"
    assert node.expired_by(30) == sorted(KEYS[1:30])
    assert node.expired_by(40) == sorted(KEYS[30:])
    assert (len(node.calendar), node.wire.ask("EXISTS", CALENDAR)) == (0, 0)


def test_expiry_index_on_redis_follows_changed_key_and_field_ttls(node: Dating) -> None:
    node.run(b"EXPIRE", b"0", b"50")
    node.run(b"PERSIST", b"1")
    node.run(b"EXPIRE", b"20", b"2")
    node.run(b"HSET", b"h", b"f", b"v", b"g", b"v")
    node.run(b"HEXPIRE", b"h", b"2", b"FIELDS", b"1", b"f")
    node.run(b"HEXPIRE", b"h", b"45", b"FIELDS", b"1", b"g")
    assert node.expired_by(2) == [b"20", b"h"]
    assert len(node.expired_by(40)) == len(KEYS) - 3
    assert node.expired_by(50) == [b"0", b"h"]


def test_key_rescheduled_while_the_expiry_index_is_read_expires_at_its_new_time(node: Dating) -> None:
    assert not list(node.calendar.take(NOW + 1100, 2))
    node.ks.expire(b"0", NOW + 50_000)
    node.end_turn()
    assert b"0" not in node.expired_by(40)
    assert node.expired_by(50) == [b"0"]


def test_expiry_index_knows_its_size_without_asking_redis(node: Dating) -> None:
    """Expiry takes its pace from it."""
    node.calendar.plan(b"new", NOW + 99_000)
    assert not list(node.calendar.take(NOW + 5100, 2))
    assert len(node.calendar) == len(KEYS) + 1
    node.wire.pump()
    assert len(node.calendar) == len(KEYS) + 1


def test_purged_and_flushed_keys_leave_the_expiry_index_on_redis(node: Dating) -> None:
    node.turn(lambda: node.store.forget(SLOT_OF(b"0"), b"0"), set())
    assert (len(node.calendar), node.wire.ask("ZSCORE", CALENDAR, b"0")) == (len(KEYS) - 1, None)
    node.flush()
    node.end_turn()
    assert (len(node.calendar), node.wire.ask("EXISTS", CALENDAR)) == (0, 0)


def memory(used: int, freeing: int = 0) -> bytes:
    """Return the INFO of a server with 16,000 bytes."""
    facts = b"used_memory:%d maxmemory:16000 maxmemory_policy:noeviction lazyfree_pending_objects:%d"
    return (facts % (used, freeing)).replace(b" ", b"\r\n")


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize(("used", "room_for"), [(0, len(KEYS)), (13_700, 2), (14_500, 0)])
def test_expiry_index_is_rebuilt_from_key_metadata_after_a_reconnect(
    node: Dating, used: int, room_for: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also for keys that an older version has written, and without the server's last eighth."""
    slots = sorted(map(SLOT_OF, KEYS))[len(KEYS) // 4]
    monkeypatch.setattr(listed, "SLOTS", slots)  # fewer listings
    monkeypatch.setattr(listed, "_SLOTS_A_ROUND", slots)
    keys = sorted([key for key in KEYS if SLOT_OF(key) < slots])
    node.wire.ask("ZREM", CALENDAR, *keys)
    again = Dating(node.wire)
    again.store.room = again.calendar.room = Room()
    replies, received = iter([memory(15_500, freeing=1)]), Room.received
    monkeypatch.setattr(Room, "received", lambda room, _: received(room, next(replies, memory(used))))
    again.store.begin(lambda: None)
    node.wire.pump()
    assert node.wire.ask("ZCARD", CALENDAR) == min(room_for, len(keys) - IN_MEMORY)
    assert again.expired_by(40) == keys


def test_expiry_index_entries_that_redis_refuses_stay_in_memory_and_expire(node: Dating) -> None:
    node.run(b"SET", b"k", b"v", b"PX", b"500", is_told=False)
    node.wire.ask("CONFIG", "SET", "min-replicas-to-write", 1)
    try:
        node.calendar.send()
        assert not list(node.calendar.take(NOW, 2))
        node.wire.pump()
        assert list(node.calendar.take(NOW + 1100, 2)) == [b"k"]
        node.wire.pump()
        assert list(node.calendar.take(NOW + 1100, 2)) == [b"0"]
        assert node.calendar.next_ms > NOW + 1100, "what cannot be removed is not read again and again"
    finally:
        node.wire.ask("CONFIG", "SET", "min-replicas-to-write", 0)
    assert node.expired_by(3) == KEYS[:3]
