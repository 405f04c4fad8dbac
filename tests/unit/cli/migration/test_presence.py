"""The import sees from INFO when a server relies on it."""

import sys
from types import SimpleNamespace
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from trio_dynomite.cli.migration.presence import HOST, Presence
from trio_dynomite.cli.migration.replica import Replica
from trio_dynomite.cli.migration.replication import Replication
from trio_dynomite.cli.migration.server import Server
from trio_dynomite.client.options import Options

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


@pytest.mark.parametrize(
    ("role", "stats", "is_terminal", "warns", "connects_s"),
    [
        ("master", b"cmdstat_wait:calls=3,usec=9", False, True, 0),
        ("master", b"cmdstat_waitaof:calls=10,usec=9", True, True, 15),
        ("master", b"cmdstat_wait:calls=0,usec=0,rejected_calls=1", True, False, 0),
        ("master", b"cmdstat_set:calls=3,usec=9", True, False, 0),
        ("slave", b"cmdstat_wait:calls=3,usec=9", True, False, 0),
    ],
)
def test_wait_at_the_source_is_reported_before_the_import_is_a_replica(
    role: str,
    stats: bytes,
    is_terminal: bool,
    warns: bool,
    connects_s: float,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    warnings, seen = list[str](), list[tuple[bool, float]]()

    class Source(Server):
        async def ask(self, *requests: Any, database: int | None = None) -> list[Any]:
            return [stats]

    async def follow() -> None:
        async def connect(replica: Replica, **_: Any) -> None:
            seen.append(("follow a replica of that server" in "".join(warnings), trio.current_time()))
            nursery.cancel_scope.cancel()
            with replica.snapshot, replica.spool.file:
                await trio.sleep_forever()

        monkeypatch.setattr(Replica, "run", connect)
        server = Source(Options(seeds=(("host", 1),)), facts={"role": role})
        source = SimpleNamespace(servers=[server], is_cluster=False)
        shared: Any = SimpleNamespace(source=source, replacer=SimpleNamespace(warn=warnings.append))
        async with trio.open_nursery() as nursery:
            await Replication(shared, nursery).copy(nursery, shared)

    monkeypatch.setattr(sys.stderr, "isatty", lambda: is_terminal)
    trio.run(follow, clock=MockClock(autojump_threshold=0))

    assert seen == [(warns, connects_s)]
