"""The native core places keys where the partitioner and the ring do."""

from bisect import bisect_left

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from trio_dynomite.data.databases import commit_log_of, hidden_prefix, name_of
from trio_dynomite.native.ring import Ring, slot_function
from trio_dynomite.topology.hashes import HASHES
from trio_dynomite.topology.partitioner import make

PIECES = st.binary(max_size=9) | st.sampled_from([b"{", b"}", b"|", b"{}", b"\xff{db1}", b"\xff"])
NAMES = st.builds(name_of, st.sampled_from([0, 0, 3]), st.lists(PIECES, max_size=5).map(b"".join))


@pytest.mark.parametrize(
    ("name", "tag"), [("slots", ""), ("murmur", ""), ("murmur", "||"), *[(name, "{}") for name in HASHES]]
)
@settings(deadline=None, max_examples=10)
@given(names=st.lists(NAMES, min_size=10, max_size=30))
def test_keys_have_the_slot_and_replica_set_of_their_position(
    name: str, tag: str, names: list[bytes]
) -> None:
    partitioner = make(name, tag)
    names = [*names, commit_log_of("dc1"), *[hidden_prefix("dc1") + key for key in names]]
    # Tokens at and just before the keys, which also cut slots in two.
    near = {max(partitioner.position(key) - at % 2, 0) for at, key in enumerate(names)}
    bounds = sorted({*near, partitioner.ring_size - 1})
    ring = Ring(partitioner, bounds, list(range(len(bounds))))

    for key in names:
        assert ring.place(key) == (partitioner.slot(key), bisect_left(bounds, partitioner.position(key)))
    assert [*map(slot_function(partitioner), names)] == [*map(partitioner.slot, names)]
