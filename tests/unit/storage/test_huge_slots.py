"""The native core lists and frees the keys of a huge slot in steps."""

from collections import Counter
from itertools import islice
from random import Random

import pytest

from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.storage.contract import KEYS_A_STEP
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import NativeStore

pytestmark = [
    pytest.mark.usefixtures("few_slots"),
]
KEYS = [b"%d" % number for number in range(KEYS_A_STEP + 3000)]


@pytest.fixture
def ks() -> StoreKeyspace:
    clock = HybridClock(1)
    clock.advance(1000)
    return StoreKeyspace(NativeStore(lambda key: 0), clock, origin=clock.next(), rng=Random(1))


@pytest.mark.parametrize(("removed", "added"), [(0, 0), (0, 30_000), (6900, 0), (6900, 1500)])
def test_each_key_is_listed_once_while_the_table_changes(ks: StoreKeyspace, removed: int, added: int) -> None:
    for key in KEYS:
        ks.put(key, b"v")
    keys = ks.store.keys(0)
    listed = Counter(islice(keys, 2000))
    for key in KEYS[:removed]:
        ks.store.forget(0, key)
    for number in range(20_000 if removed else 0):  # deleted places fill the table, and then it shrinks
        ks.put(b"passing%d" % number, b"v")
        ks.store.forget(0, b"passing%d" % number)
    for number in range(added):
        ks.put(b"new%d" % number, b"v")
    listed.update(keys)
    assert set(listed.values()) == {1}
    assert listed.keys() >= set(KEYS[removed:])


def test_a_flush_frees_old_records_later_and_keeps_newer_ones(ks: StoreKeyspace) -> None:
    from trio_dynomite.native.records import free_flushed  # compiled, or not

    while free_flushed():  # what other tests have left
        pass
    for key in KEYS:
        ks.hash_at(key).put([(b"old", b"v")], 5000)
    flush_stamp = ks.clock.next()
    ks.hash_at(KEYS[0]).put([(b"new", b"v")])
    ks.store.flush(0, 0, flush_stamp)
    assert (list(ks.store.keys(0)), list(ks.hash_at(KEYS[0]).items())) == (KEYS[:1], [(b"new", b"v")])
    assert ks.store.expiry_index.all_keys() <= {KEYS[0]}
    assert [free_flushed(), free_flushed()] == [True, False]
