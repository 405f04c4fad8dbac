"""Stamps: one total order, never backwards, whatever the wall clock does."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.data.stamp import NODE_MASK, HybridClock, horizon_at, milliseconds, pack, unpack


def test_timestamp_holds_its_time_and_its_node() -> None:
    clock = HybridClock(0xABCD)
    clock.advance(1_700_000_000_123)

    stamp = clock.next()

    assert milliseconds(stamp) == 1_700_000_000_123
    assert stamp & NODE_MASK == 0xABCD


def test_stamps_of_one_millisecond_differ() -> None:
    clock = HybridClock(1)
    clock.advance(1000)

    assert len({clock.next() for _ in range(1000)}) == 1000


def test_timestamps_keep_rising_when_the_wall_clock_jumps_back() -> None:
    clock = HybridClock(1)
    clock.advance(2000)
    before = clock.next()
    clock.advance(1000)

    assert clock.next() > before
    assert clock.now_ms == 1000, "the time that commands see is the wall clock's"


def test_logical_counter_of_a_timestamp_overflows_into_the_milliseconds() -> None:
    clock = HybridClock(7)
    clock.advance(1000)
    stamps = [clock.next() for _ in range(70_000)]

    assert milliseconds(stamps[-1]) == 1001
    assert stamps == sorted(set(stamps))
    assert all(stamp & NODE_MASK == 7 for stamp in stamps)


@pytest.mark.parametrize("stamp", [(1 << 96) - 1, 1 << 95, 1 << 200, -1])
def test_hybrid_clock_refuses_a_peer_timestamp_near_the_maximum(stamp: int) -> None:
    clock = HybridClock(1)
    with pytest.raises(ValueError, match="impossible timestamp"):
        clock.hear(stamp)
    assert clock.last == 1


@pytest.mark.parametrize(("ours", "theirs"), [(1, 2), (2, 1), (1, 0xFFFF_FFFF), (0xFFFF_FFFF, 0)])
def test_timestamp_is_newer_than_an_observed_one(ours: int, theirs: int) -> None:
    other, clock = HybridClock(theirs), HybridClock(ours)
    other.advance(5000)
    clock.advance(1000)
    seen = other.next()
    clock.observe(seen)

    assert clock.next() > seen


def test_old_timestamp_does_not_move_the_clock() -> None:
    clock = HybridClock(1)
    clock.advance(5000)
    last = clock.last
    clock.observe(1000 << 48 | 9)

    assert clock.last == last


@given(st.integers(0, 2**96 - 1), st.integers(0, 2**96 - 1))
def test_packed_timestamps_keep_their_order(a: int, b: int) -> None:
    assert (pack(a) < pack(b)) == (a < b)
    assert unpack(pack(a)) == a


def test_timestamps_ahead_of_the_wall_clock_advance_slightly_slower_than_it() -> None:
    clock = HybridClock(node=7)
    wall_ms, mono_ms = 1_000_000, 5_000
    clock.advance(wall_ms, mono_ms=mono_ms)
    clock.observe(horizon_at(wall_ms + 3_600_000))
    before = milliseconds(clock.next())
    for passed_ms in range(60_000):
        clock.advance(wall_ms + passed_ms, mono_ms=mono_ms + passed_ms)
    grown = milliseconds(clock.next()) - before
    assert 0.9 * 60_000 < grown < 60_000
