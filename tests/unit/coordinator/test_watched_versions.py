"""A watched key's version changes with the key, and stays while the key remains absent."""

import pytest

from tests.unit.coordinator.lone_node import Lone, lone_node
from trio_dynomite.coordinator.requests.versions import has_changed, version
from trio_dynomite.data.stamp import horizon_at, milliseconds
from trio_dynomite.storage.tombstones import raise_horizon

KEY = b"k"


@pytest.fixture
def lone() -> Lone:
    return lone_node()


def changes(lone: Lone, *requests: list[bytes]) -> bool:
    """Has the key changed after these, since before?"""
    keyspace = lone.coordinator.keyspace
    seen = version(keyspace, KEY)
    for request in requests:
        lone.ask(*request)
        lone.turn()
    return has_changed(keyspace, KEY, seen)


def collect(lone: Lone) -> None:
    """Collect the tombstones of all writes so far."""
    keyspace = lone.coordinator.keyspace
    lone.turn()
    raise_horizon(keyspace.store, keyspace.store.slot_of(KEY), horizon_at(milliseconds(keyspace.clock.last)))


def test_flushall_changes_the_watched_version_only_of_existing_keys(lone: Lone) -> None:
    assert not changes(lone, [b"FLUSHALL"]), "it never was there"
    lone.ask(b"SET", KEY, b"v")
    lone.turn()
    assert changes(lone, [b"FLUSHALL"])
    assert not changes(lone, [b"FLUSHALL"]), "it was flushed before"
    lone.ask(b"SET", KEY, b"v")
    lone.ask(b"DEL", KEY)
    assert not changes(lone, [b"FLUSHALL"]), "it was deleted before"


def test_created_key_counts_as_changed_even_if_deleted_again(lone: Lone) -> None:
    assert changes(lone, [b"SET", KEY, b"v"])
    assert changes(lone, [b"SET", KEY, b"v"]), "the same value again"
    assert changes(lone, [b"DEL", KEY])
    assert changes(lone, [b"SET", KEY, b"v"], [b"DEL", KEY])
    assert changes(lone, [b"HSET", KEY, b"f", b"v"])
    assert changes(lone, [b"HSET", KEY, b"f", b"w"])
    assert not changes(lone, [b"HGET", KEY, b"f"])


def test_collecting_an_earlier_tombstone_does_not_change_a_watched_key(lone: Lone) -> None:
    keyspace = lone.coordinator.keyspace
    lone.ask(b"SET", KEY, b"v")
    lone.ask(b"DEL", KEY)
    lone.turn()
    horizon = horizon_at(milliseconds(keyspace.clock.last))
    lone.turn()
    seen = version(keyspace, KEY)

    raise_horizon(keyspace.store, keyspace.store.slot_of(KEY), horizon)

    assert not sum(keyspace.store.dead)
    assert not has_changed(keyspace, KEY, seen)
    assert changes(lone, [b"SET", KEY, b"v"])


@pytest.mark.parametrize("has_tombstone", [False, True])
def test_later_write_is_a_change_although_its_tombstone_was_collected(
    lone: Lone, has_tombstone: bool
) -> None:
    keyspace, lock = lone.coordinator.keyspace, [[b"SET", KEY, b"v", b"NX"], [b"DEL", KEY]]
    changes(lone, *lock * has_tombstone)
    seen = version(keyspace, KEY)
    changes(lone, *lock)

    collect(lone)

    assert not sum(keyspace.store.dead)
    assert has_changed(keyspace, KEY, seen)
    assert not changes(lone, [b"GET", KEY]), "the next attempt succeeds"


def test_expiry_changes_the_version_once(lone: Lone) -> None:
    lone.ask(b"SET", KEY, b"v", b"PX", b"2")
    assert changes(lone, *[[b"GET", b"other"]] * 4)
    assert not changes(lone, [b"GET", b"other"])
