"""How long clients waited: buckets, percentiles, and the last quarter of an hour."""

import pytest

from trio_dynomite.server.statistics.durations import BUCKETS, Durations, bucket_of, lower_s, within_s
from trio_dynomite.server.statistics.history import History, Note


def test_every_duration_is_in_its_bucket() -> None:
    for microseconds in [*range(2000), 10**5, 10**6, 14 * 10**6]:
        bucket = bucket_of(microseconds)
        assert lower_s(bucket) <= microseconds / 1e6 < lower_s(bucket + 1)
    assert bucket_of(10**9) == BUCKETS - 1


def test_percentiles_come_from_the_buckets() -> None:
    durations = Durations()
    for seconds, count in [(0.0004, 98), (0.002, 2)]:
        durations.answered = count
        durations.ended(seconds)
    assert within_s(durations.counts, 0.5) == pytest.approx(0.0004, rel=0.2)
    assert within_s(durations.counts, 0.99) == pytest.approx(0.002, rel=0.2)
    assert durations.total_s == pytest.approx(98 * 0.0004 + 2 * 0.002)
    assert within_s([0] * BUCKETS, 0.5) is None


def test_durations_of_single_requests_enter_the_histogram_at_catch_up() -> None:
    durations = Durations()
    for seconds in (0.0001, 0.5, 0.00011, 60.0):
        durations.answered = 1
        durations.ended(seconds)
    assert not any(durations.counts)
    durations.catch_up()
    expected = [0] * BUCKETS
    for microseconds in (100, 500_000, 110, 60_000_000):
        expected[bucket_of(microseconds)] += 1
    assert durations.counts == expected


def test_duration_of_a_waiting_request_includes_its_wait() -> None:
    durations = Durations()
    durations.late.append((0.5, 3))
    durations.ended(0.1)
    assert durations.counts[bucket_of(600_000)] == 3


def test_history_has_a_point_every_15_s_and_gaps_for_stalls() -> None:
    now = Note(0.0, 0, 0, [0] * BUCKETS)
    history = History(lambda: now)
    for time_s in [*range(0, 31, 5), 65]:
        counts = [0] * BUCKETS
        counts[bucket_of(1000)] = time_s * 10
        now = Note(float(time_s), time_s * 10, 0, counts)
        history.tick(now.time_s)
    points = list(history.points)[-4:]
    assert [None if point is None else point.requests_per_s for point in points] == [10, 10, 10, None]
    assert points[0] is not None
    assert points[0].p99_s == pytest.approx(0.001, rel=0.2)
    assert len(history.points) == 60
