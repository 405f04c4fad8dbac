"""The stored name of a key includes its database, and is unique."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.data.databases import MARK, key_of, name_of, prefix_of, split
from trio_dynomite.topology.partitioner import make, redis_slot

PARTS = st.sampled_from([b"\xff", b"{", b"db", b"0", b"1", b"15", b"}", b"a", b"", MARK, prefix_of(1)])
KEYS = st.one_of(st.lists(PARTS, max_size=8).map(b"".join), st.binary(max_size=20))
DATABASES = st.sampled_from([0, 0, 1, 2, 15, 4_000_000_000])


@given(database=DATABASES, key=KEYS)
def test_stored_key_name_splits_back_into_database_and_key(database: int, key: bytes) -> None:
    name = name_of(database, key)
    assert split(name) == (database, key)
    assert key_of(name) == key
    assert database or name == key or key >= MARK


@given(database=DATABASES, key=KEYS)
def test_key_has_the_same_slot_in_all_databases(database: int, key: bytes) -> None:
    for partitioner in (make("slots", ""), make("murmur", "{}"), make("fnv1a_32", "")):
        name = name_of(database, key)
        assert partitioner.position(name) == partitioner.position(name_of(0, key))
        assert partitioner.slot(name) == partitioner.slot(name_of(0, key))


@pytest.mark.parametrize(
    "key", [b"\xff", b"\xff{db", b"\xff{dbx}a", b"\xff{db1", b"\xff{db01}a", b"\xff{db}a"]
)
def test_key_that_only_resembles_a_database_prefix_is_stored_unchanged(key: bytes) -> None:
    assert name_of(0, key) == key
    assert split(key) == (0, key)


def test_hash_tag_is_found_after_the_database_prefix() -> None:
    assert redis_slot(name_of(3, b"x{user}y")) == redis_slot(b"user")
    assert redis_slot(name_of(3, b"x}y")) == redis_slot(b"x}y")
