"""The import sees from INFO when a server relies on it."""

import pytest

from trio_dynomite.cli.migration.presence import HOST, Presence

OWN = {"role": "master", "slave0": f"ip={HOST},port=-1,state=online,offset=0,lag=0"}
REAL = "ip=10.0.0.6,port=6379,state=online,offset=7,lag=1"
MINIMUM = OWN | {"min_slaves_good_slaves": "2"}
WAITING = {"master_failover_state": "waiting-for-sync"}
SWITCHING = {"master_failover_state": "failover-in-progress", "role": "slave"}


@pytest.mark.parametrize(
    ("facts", "needed", "lacks_replicas"),
    [
        (OWN, "1", False),
        (MINIMUM, "1", True),
        (MINIMUM | {"role": "slave"}, "1", False),
        (MINIMUM | {"slave1": REAL}, "1", False),
        (MINIMUM | {"slave1": REAL}, "2", True),
        (MINIMUM | {"slave1": OWN["slave0"]}, "1", True),
        (MINIMUM | {"slave1": REAL.replace("lag=1", "lag=4")}, "1", True),
        (MINIMUM | {"slave1": REAL.replace("online", "wait_bgsave")}, "1", True),
    ],
)
def test_only_good_real_replicas_count(facts: dict[str, str], needed: str, lacks_replicas: bool) -> None:
    presence = Presence()
    presence.note(facts, {"min-slaves-to-write": needed, "min-slaves-max-lag": "3"})
    assert presence.lacks_replicas == lacks_replicas


def test_all_replicas_count_as_needed_if_the_minimum_is_hidden() -> None:
    presence, seen = Presence(), []
    for others in (0, 1, 2, 1):
        presence.note(MINIMUM | {f"slave{at + 1}": REAL for at in range(others)}, {})
        seen.append(presence.lacks_replicas)
    assert seen == [True, False, False, True]


@pytest.mark.parametrize(
    ("before", "then", "is_stuck"),
    [
        (OWN, OWN | WAITING, True),
        (OWN | {"slave1": REAL}, OWN | {"slave1": REAL} | WAITING, False),
        (OWN | {"slave1": REAL}, OWN | WAITING, False),
        (OWN | {"slave1": REAL}, SWITCHING | {"master_host": HOST}, True),
        (OWN, SWITCHING | {"master_host": "10.0.0.6"}, False),
    ],
)
def test_only_a_failover_that_the_import_has_caused_is_stuck(
    before: dict[str, str], then: dict[str, str], is_stuck: bool
) -> None:
    presence = Presence()
    presence.note(before, {})
    presence.note(then, {})
    assert presence.is_stuck == is_stuck
