"""The store in the corners: flushes that meet moved deadlines, and what is left in the schedule."""

import pytest

from tests.engines import MakeStore
from tests.unit.storage.store_subject import T0, flush, put, stamp, told
from trio_dynomite.data.effect import CELLS, EXPIRE
from trio_dynomite.data.record import COUNTS, VALUE, is_live
from trio_dynomite.storage.expiry import expire


def test_flush_deletes_older_keys_despite_a_newer_deadline(make_store: MakeStore) -> None:
    """EXPIRE was served where the flush had not come yet: the value is older than the flush all the same."""
    here, there = make_store(lambda key: 3), make_store(lambda key: 3)
    expire = [EXPIRE, 3, b"k", 7, None, T0 + 9999]
    told(here, put(1, b"v"), flush(5), expire)
    told(there, put(1, b"v"), expire, flush(5))

    assert not is_live(there.get(3, b"k"), T0)
    assert here.slot_digests([3])[0] == there.slot_digests([3])[0]
    assert here.key_count(3, 3) == there.key_count(3, 3) == 0


@pytest.mark.parametrize("now_ms", [T0 + 1000, T0 + 5000])
def test_expired_keys_leave_the_expiry_index(make_store: MakeStore, now_ms: int) -> None:
    store = make_store(lambda key: 3)
    for number in range(10):
        store.put(3, b"%d" % number, stamp(1), b"v", T0 + 500)

    assert expire(store, now_ms, 100) == 10
    assert store.dead[3] == 10
    assert not store.expiry_index.all_keys()


def test_renewing_a_ttl_does_not_grow_the_expiry_index(make_store: MakeStore) -> None:
    """A session kept alive by EXPIRE, a lock renewed all day."""
    store = make_store(lambda key: 3)
    for second in range(3600):
        now_ms = T0 + second * 1000
        store.put(3, b"k", stamp(second + 1), b"v", now_ms + 30_000)
        expire(store, now_ms, 100)

    assert len(store.expiry_index) == len(store.expiry_index.all_keys()) == 1
    assert store.get(3, b"k")[1] == b"v"


@pytest.mark.parametrize("value", [7, 0.5, None])
@pytest.mark.parametrize("key", [b"k", b"new"])
def test_damaged_effect_gives_a_hash_no_value_that_is_no_string(
    make_store: MakeStore, key: bytes, value: object
) -> None:
    store = make_store(lambda key: 3)
    told(store, [CELLS, 3, b"k", 1, ["hash", b"a", b"old"], 0])
    before = store.slot_digests([3])

    with pytest.raises(TypeError):
        told(store, [CELLS, 3, key, 2, ["hash", b"a", b"new", b"b", value], 0])

    assert store.get(3, b"k")[COUNTS].get(b"a")[VALUE] == b"old"
    assert store.slot_digests([3]) == before
