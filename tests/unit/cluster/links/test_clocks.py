"""Nodes compare their clocks to find the one that is wrong."""

import pytest

from trio_dynomite.cluster.links.clocks import Clocks, Verdict, judge

HOUR = 3_600_000
MAX = 1000


@pytest.mark.parametrize(
    ("own", "others", "verdict"),
    [
        (0, [], Verdict(0, 0)),
        (0, [300, -300], Verdict(0, 300)),
        (300, [0, 0], Verdict(300, 300)),
        (HOUR, [0, 10], Verdict(HOUR - 10, 10)),
        (-HOUR, [0, 10], Verdict(-HOUR, 10)),
        (0, [HOUR, 10], Verdict(-10, 10)),
        (0, [HOUR, -HOUR], Verdict(0, 0)),
        (0, [HOUR], Verdict(0, HOUR)),
        (HOUR, [0], Verdict(0, HOUR)),
        (HOUR, [0, 0, HOUR], Verdict(0, HOUR)),
        (HOUR, [0, 0, 20], Verdict(HOUR - 20, 20)),
    ],
)
def test_the_median_of_all_clocks_decides_which_is_off(own: int, others: list[int], verdict: Verdict) -> None:
    assert judge(own, others, MAX) == verdict


def cluster(*others: int) -> Clocks:
    clocks = Clocks(MAX)
    for number, offset in enumerate(others):
        clocks.of(f"peer{number}").heard(10_000 + offset, 10.0)
    return clocks


@pytest.mark.parametrize("reading", [float("inf"), 1 << 47, -1, None, True])
def test_impossible_clock_reading_is_refused(reading: object) -> None:
    clocks = cluster()
    with pytest.raises(ValueError, match="a clock that reads"):
        clocks.add_reading(clocks.of("peer"), reading, 10.0, is_prompt=True)  # type: ignore[arg-type]
    assert clocks.stamp_ms(10_000, 10.0) == 10_000


def test_timestamps_follow_the_fastest_correct_clock() -> None:
    clocks = cluster(0, 400, HOUR)
    clocks.look(10_000, 10.0)

    assert not clocks.is_off
    assert clocks.stamp_ms(10_000, 10.0) == 10_400
    assert clocks.stamp_ms(12_700, 12.5) == 12_900


def test_wrong_clock_gives_no_timestamps_until_well_within_the_limit() -> None:
    clocks = cluster(0, 0)

    assert clocks.look(10_000 + HOUR, 10.0)
    assert clocks.is_off
    assert clocks.stamp_ms(10_000 + HOUR, 10.0) == 10_000
    assert not clocks.look(10_000 + 700, 10.0)
    assert clocks.is_off
    assert clocks.look(10_000 + 400, 10.0)
    assert not clocks.is_off


def test_delayed_heartbeats_do_not_make_a_clock_wrong() -> None:
    clocks = cluster(0, 0)
    for peer in ("peer0", "peer1"):
        clocks.of(peer).heard(10_200, 15.0)

    assert not clocks.look(15_000, 15.0)


def test_repeatedly_late_heartbeats_do_not_make_a_clock_wrong() -> None:
    clocks = cluster(0, 0)
    for second in range(11, 40):
        for peer in ("peer0", "peer1"):
            clocks.of(peer).heard(1000 * second - 1500, float(second), is_prompt=False)

    assert not clocks.look(40_000, 40.0)


def test_a_late_heartbeat_shows_a_clock_that_is_ahead() -> None:
    clocks = cluster(0, 0)
    clocks.of("peer0").heard(15_600, 15.0, is_prompt=False)
    clocks.look(15_000, 15.0)

    assert clocks.stamp_ms(15_000, 15.0) == 15_600


def test_a_peers_clock_that_went_back_is_believed_after_some_heartbeats() -> None:
    clocks = cluster(HOUR, HOUR)
    for _ in range(10):
        for peer in ("peer0", "peer1"):
            clocks.of(peer).heard(10_000, 10.0)

    assert not clocks.look(10_000, 10.0)


def test_slowest_clock_offset_survives_a_local_clock_jump() -> None:
    clocks = cluster(-300, 200)

    assert clocks.slowest_ms(["peer0", "peer1"], 12_000, 12.0) == 11_700
    assert clocks.slowest_ms(["peer1"], 12_000 + HOUR, 12.0) == 12_200
    assert clocks.slowest_ms(["peer1", "never heard"], 12_000, 12.0) == 12_000
