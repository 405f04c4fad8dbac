"""Which copies of a node have writes that all its replicas had lost."""

import pytest

from trio_dynomite.cluster.recovery.setbacks import Setbacks
from trio_dynomite.protocol.messages import History


@pytest.mark.parametrize(
    ("stored", "newest_ms", "has_lost_writes"),
    [
        pytest.param({"synced_ms": 5}, 15, True, id="complete"),
        pytest.param({"synced_ms": 30, "blanks": [[15, 29]]}, 15, True, id="complete, has run alone"),
        pytest.param({"synced_ms": 5}, 10, False, id="what was left"),
        pytest.param({"synced_ms": 12}, 10, False, id="no write since"),
        pytest.param({"synced_ms": 30, "own": [[15, 20]]}, 15, False, id="after the recovery"),
        pytest.param({"synced_ms": 21, "blanks": [[0, 20]]}, 15, False, id="copied from former owners"),
    ],
)
def test_returning_copy_has_lost_writes_only_if_it_dates_from_the_period_of_a_loss(
    stored: dict, newest_ms: int, has_lost_writes: bool
) -> None:
    replica, copy = Setbacks(), Setbacks()
    replica.hear("n", History(setbacks=((10, 20),)))
    copy.begin(stored, newest_ms, 99)

    told = History(setbacks=copy.own, blanks=copy.blanks, newest_ms=newest_ms)

    assert [replica.note_return("n", told) for _ in range(2)] == [has_lost_writes, False]
