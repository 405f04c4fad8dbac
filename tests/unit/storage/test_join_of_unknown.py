"""The fast path for merging a record into an unknown key equals the general merge."""

from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.data.merge import merge
from trio_dynomite.data.record import Record
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.testing.storms.soundness import unsound

SLOT = 5
NODE = 7
horizons = st.integers(0, 6).map(lambda number: number << NODE_BITS)
stamps = st.integers(0, 6).map(lambda number: number << NODE_BITS | NODE)
flush_stamps = stamps.map(lambda stamp: stamp + 1)
"""Of another node: no two writes have one stamp."""


@given(flush_stamps, horizons, stamps, st.sampled_from([b"v", None]), st.booleans(), horizons)
def test_merge_into_an_unknown_key_respects_flush_time_and_gc_horizon(
    flush_stamp: int, horizon: int, stamp: int, value: bytes | None, is_known: bool, horizon_there: int
) -> None:
    store = MemoryStore(lambda key: SLOT)
    store.flush(SLOT, SLOT, flush_stamp)
    store.set_horizon(SLOT, horizon)
    if is_known:
        store.put(SLOT, b"key", 9 << NODE_BITS, b"own", 0)
    record: Record = (stamp, value, 0, 0, None)
    old, absent_at = store.get(SLOT, b"key"), max(flush_stamp, horizon)
    expected = merge(old, record)

    told = store.merge(SLOT, b"key", record, horizon_there)

    if is_known:
        assert (told, store.records[SLOT]) == (False, {b"key": old})
    elif stamp > absent_at:
        assert (told, store.records[SLOT]) == (True, {b"key": expected})
        assert expected == record
    elif horizon_there < horizon or stamp < flush_stamp:
        assert not told
        assert not store.records[SLOT]
    assert not list(unsound(store))
