"""How long a crashed node waits for its next start."""

from random import Random

from trio_dynomite.cli.launch.backoff import STABLE_AFTER_S, Backoff


class Longest(Random):
    """Jitter that takes nothing away."""

    def uniform(self, a: float, b: float) -> float:
        return b


def test_each_crash_in_a_row_doubles_the_wait_up_to_the_longest() -> None:
    backoff = Backoff(rng=Longest(), first_s=1, longest_s=5, attempts=6)

    assert [backoff.next_delay_s(0) for _ in range(6)] == [1, 2, 4, 5, 5, None]


def test_a_long_run_resets_the_crash_count() -> None:
    backoff = Backoff(rng=Longest(), first_s=1, attempts=3)
    backoff.next_delay_s(0)
    backoff.next_delay_s(0)

    assert backoff.next_delay_s(STABLE_AFTER_S) == 1
    assert backoff.next_delay_s(STABLE_AFTER_S - 1) == 2
    assert backoff.next_delay_s(0) is None


def test_backoff_never_gives_up_on_a_failure_that_may_pass() -> None:
    backoff = Backoff(rng=Longest(), first_s=1, longest_s=5, attempts=4)

    assert [backoff.next_delay_s(0, may_pass=True) for _ in range(6)] == [1, 2, 4, 4, 4, 4]
    assert backoff.next_delay_s(0) is None


def test_backoff_jitter_shortens_the_delay_by_up_to_half() -> None:
    delays = [Backoff(rng=Random(seed), first_s=1).next_delay_s(0) for seed in range(50)]

    assert all(delay is not None and 0.5 <= delay <= 1 for delay in delays)
    assert len(set(delays)) > 40
