"""The failover benchmark finds lost and doubled increments."""

import pytest

from benchmarks.counting import Counting


@pytest.mark.parametrize(
    ("count", "failed", "wrong"),
    [(3, 0, 0), (3, 1, 0), (4, 1, 0), (4, 0, 1), (5, 1, 1), (1, 0, 2), (2, 5, 1)],
)
def test_only_failed_attempts_excuse_a_higher_count(count, failed, wrong):
    client = Counting(pytest.fail, ["key"])
    client.note("key", 1, 0)
    client.note("key", 2, 0)
    client.note("key", count, failed)
    client.note("key", count + 1, 0)

    assert client.wrong == wrong
