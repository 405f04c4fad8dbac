"""How long a suspected member has to refute the suspicion."""

import pytest

from trio_dynomite.membership.settings import GossipSettings
from trio_dynomite.membership.suspicion import MAX_FACTOR, SCORE_MAX, Health, Suspicion


def accused(expected: int, *accusers: str) -> Suspicion:
    suspicion = Suspicion(10.0, 2.0, expected)
    for accuser in accusers:
        suspicion.accuse(accuser)
    return suspicion


@pytest.mark.parametrize(
    ("expected", "accusers", "wait_s"),
    [
        (0, "a", 2.0),
        (3, "a", 2.0 * MAX_FACTOR),
        (3, "ab", 4.0),
        (3, "abcd", 2.0),
        (3, "aaaa", 2.0 * MAX_FACTOR),
        (1, "ab", 2.0),
    ],
)
def test_each_confirmation_shortens_a_suspicion(expected: int, accusers: str, wait_s: float) -> None:
    assert accused(expected, *accusers).deadline_s == pytest.approx(10.0 + wait_s)


def test_a_confirmation_counts_once_and_only_up_to_the_expected_number() -> None:
    suspicion = accused(1)
    assert [suspicion.accuse(name) for name in ("a", "a", "b", "c")] == [True, False, True, False]


def test_suspicion_timeout_excludes_a_pause_of_this_node() -> None:
    suspicion = accused(0, "a")
    suspicion.pause(5.0, 0.0)
    assert suspicion.deadline_s == 17.0
    suspicion.pause(0.0, 30.0)
    assert suspicion.deadline_s == 30.0


def test_health_score_stays_between_zero_and_its_maximum() -> None:
    health = Health()
    health.answered()
    assert (health.score, health.stretch, health.patience) == (0, 1, 1.0)
    health.missed(100)
    assert health.score == SCORE_MAX
    health.answered()
    assert health.stretch == SCORE_MAX


@pytest.mark.parametrize(("members", "transmissions"), [(1, 2), (3, 2), (10, 4), (100, 7), (1000, 10)])
def test_the_transmissions_of_a_rumour_grow_with_the_logarithm_of_the_members(
    members: int, transmissions: int
) -> None:
    assert GossipSettings().transmissions(members) == transmissions


def test_suspicion_timeout_grows_with_the_cluster_size() -> None:
    waits = [GossipSettings().suspicion_min_s(members) for members in (1, 3, 10, 100, 1000)]
    assert waits == sorted(waits)
    assert waits[0] > 1.2
    assert waits[-1] < 2.0
