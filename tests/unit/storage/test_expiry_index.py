"""The calendar in memory: when the next keys expire, and which."""

import tracemalloc
from math import inf

import pytest

from trio_dynomite.storage.expiry_index import ExpiryIndex


def test_empty_expiry_index_has_no_next_time() -> None:
    assert ExpiryIndex().next_ms == inf


def test_expiry_index_next_time_is_that_of_the_earliest_key_and_never_early() -> None:
    deadlines = ExpiryIndex()
    for key, expires_ms in ((b"c", 90_000), (b"a", 5_020), (b"b", 7_000)):
        deadlines.plan(key, expires_ms)
    assert 5_020 <= deadlines.next_ms <= 5_120
    assert list(deadlines.take(int(deadlines.next_ms) - 1, 10)) == []
    assert list(deadlines.take(int(deadlines.next_ms), 10)) == [b"a"]
    assert 7_000 <= deadlines.next_ms <= 7_100


def test_expiry_index_reschedules_a_key_only_for_an_earlier_time() -> None:
    deadlines = ExpiryIndex()
    deadlines.plan(b"k", 9_000)
    deadlines.plan(b"k", 5_000)
    deadlines.plan(b"k", 20_000)
    assert list(deadlines.take(5_100, 10)) == [b"k"]
    assert list(deadlines.take(30_000, 10)) == []
    assert deadlines.next_ms == inf


def test_expiry_index_keeps_keys_due_that_exceed_the_limit_of_a_pass() -> None:
    deadlines = ExpiryIndex()
    for number in range(5):
        deadlines.plan(b"%d" % number, 1_000)
    assert len(list(deadlines.take(2_000, 3))) == 3
    assert deadlines.next_ms <= 2_000
    assert len(list(deadlines.take(2_000, 3))) == 2
    assert len(deadlines) == 0


def test_key_scheduled_during_an_expiry_pass_waits_for_the_next_pass() -> None:
    deadlines = ExpiryIndex()
    deadlines.plan(b"k", 1_000)
    looked = 0
    for key in deadlines.take(2_000, 10):
        looked += 1
        deadlines.plan(key, 1_500)
    assert looked == 1
    assert 2_000 < deadlines.next_ms <= 2_100


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("keys_a_moment", [1, 1000])
def test_expiry_index_frees_the_memory_of_keys_removed_before_they_expire(keys_a_moment: int) -> None:
    deadlines, staying = ExpiryIndex(), []
    tracemalloc.start()
    try:
        for first in range(0, 20_000, 1000):
            keys = [b"%d" % number for number in range(first, first + 1000)]
            for key in keys:
                deadlines.plan(key, int(key) // keys_a_moment * 100)
            staying.append(keys.pop(500))
            while keys:
                deadlines.discard(keys.pop())
        size, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert size < 300_000
    assert deadlines.next_ms == (500 // keys_a_moment + 1) * 100
    assert list(deadlines.take(10**9, 100)) == staying
    assert deadlines.next_ms == inf
