"""Memcached's client flags and other marks of a string, and which writes keep them."""

import pytest

from tests.engines import MakeStore
from tests.unit.storage.keyspace_subject import NOW, SLOT, at, make_keyspace, stamp_of, told
from trio_dynomite.data.effect import COUNT, PUT, RECORD, pack_record, record_effect, unpack_record
from trio_dynomite.data.record import version
from trio_dynomite.data.stamp import pack
from trio_dynomite.errors import CommandError
from trio_dynomite.storage.keyspace import StoreKeyspace

SENT = 1 << 33


@pytest.fixture
def ks(make_store: MakeStore) -> StoreKeyspace:
    return make_keyspace(make_store)


def test_string_with_client_flags_is_a_string(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"v", 0, 5)

    assert (ks.get(b"k"), ks.kind(b"k")) == (b"v", "string")
    assert ks.item(b"k") == (b"v", 5, version(ks.store.get(SLOT, b"k")), 0, 0)


def test_client_flags_are_replicated_with_the_value_in_one_record(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"v", NOW + 5, 5)
    record = (stamp_of(ks), b"v", stamp_of(ks), NOW + 5, ((0, 1, 5),))

    assert ks.store.get(SLOT, b"k") == record
    assert told(ks) == [(RECORD, SLOT, b"k", pack_record(record), 0)]


def test_item_without_client_flags_is_replicated_as_a_plain_put(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"v", 0, 0)

    assert told(ks) == [(PUT, SLOT, b"k", b"v", 0)]


def test_put_item_with_a_past_expiry_time_deletes_the_item(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"v", 0, 5)
    ks.put_item(b"k", b"w", NOW - 1, 5)

    assert ks.item(b"k") is None


def test_changing_item_flags_changes_neither_value_nor_version(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"v", 0, 5)
    before = ks.item(b"k")
    told(ks)
    ks.change_flags(b"k", 5 | SENT)

    assert before is not None
    assert ks.item(b"k") == (b"v", 5 | SENT, *before[2:])
    assert told(ks) == [(COUNT, SLOT, b"k", [pack(stamp_of(ks)), pack(0), 2, 5 | SENT], 0)]


def test_put_clears_client_flags_and_a_patch_keeps_them(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"v", NOW + 9, 5)
    ks.patch(b"k", b"append", b"w")
    patched = ks.item(b"k")
    ks.put(b"k", b"v")
    put = ks.item(b"k")

    assert patched is not None
    assert (patched[0], patched[1], patched[3]) == (b"vw", 5, NOW + 9)
    assert put is not None
    assert put[1] == 0


def test_increment_keeps_the_client_flags(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"10", 0, 5)
    ks.count(b"k", -1)

    item = ks.item(b"k")
    assert item is not None
    assert (ks.get(b"k"), item[0], item[1], item[4]) == (b"9", b"9", 5, 2)


def test_a_huge_increment_keeps_the_client_flags(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"-9223372036854775808", 0, 5)
    ks.count(b"k", 2**63 - 1)
    ks.count(b"k", 2**63 - 1)

    item = ks.item(b"k")
    assert item is not None
    assert (item[0], item[1]) == (b"9223372036854775806", 5)


@pytest.mark.parametrize("value", [b"", b"v"])
def test_client_flags_do_not_make_a_value_a_number(ks: StoreKeyspace, value: bytes) -> None:
    ks.put_item(b"k", value, 0, 5)

    with pytest.raises(CommandError, match="not an integer"):
        ks.count(b"k", 1)


def test_copy_has_the_client_flags(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"v", 0, 5)
    ks.copy(b"k", b"other")

    item = ks.item(b"other")
    assert item is not None
    assert item[:2] == (b"v", 5)


def test_counter_on_an_expired_item_has_no_client_flags(ks: StoreKeyspace) -> None:
    ks.put_item(b"k", b"7", NOW + 5, 5)
    at(ks, 5)

    assert ks.item(b"k") is None
    assert ks.count(b"k", 1) == 1
    item = ks.item(b"k")
    assert item is not None
    assert item[:2] == (b"1", 0)


def test_reading_a_set_as_a_memcached_item_gives_wrongtype(ks: StoreKeyspace) -> None:
    ks.set_at(b"k").add([b"a"])

    with pytest.raises(CommandError, match="WRONGTYPE"):
        ks.item(b"k")


def test_replica_requests_the_record_for_a_flag_change_of_an_unknown_item(make_store: MakeStore) -> None:
    ks, other = make_keyspace(make_store), make_keyspace(make_store)
    ks.put_item(b"k", b"v", 0, 5)
    told(ks)
    ks.change_flags(b"k", 5 | SENT)
    effects = ks.effects
    assert effects is not None

    assert other.store.apply(9, effects) == [b"k"]
    *_, payload, _ = record_effect(SLOT, b"k", ks.store.get(SLOT, b"k"))
    other.store.merge(SLOT, b"k", unpack_record(payload))
    assert other.item(b"k") == ks.item(b"k")
    assert other.store.apply(9, effects) == []
    assert other.item(b"k") == ks.item(b"k")
