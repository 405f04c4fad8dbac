"""The time of a node goes on within a turn that slow work has made long."""

import time
from collections.abc import Callable
from typing import Any

import pytest

from tests.unit.simulated.spanning import ONE, QUORUM, Cluster, started
from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.commands.table import SPECS
from trio_dynomite.model import Level
from trio_dynomite.server.script_clock import ScriptClock

pytestmark = pytest.mark.usefixtures("few_slots")


def slowly(cluster: Cluster, work: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that keeps the transaction coordinator busy for half a second."""

    def slow(*args: Any) -> Any:
        cluster.simulation.nodes[cluster.txn_coordinator].keep_busy(0.501)
        cluster.simulation.run_for(0.5)
        time.sleep(0.011)  # the core asks for the time only after 10 ms by its own clock
        return work(*args)

    return slow


@pytest.mark.slow
@pytest.mark.parametrize("is_forwarded", [True, False])
@pytest.mark.parametrize("slow", [["SPOP $c"], ["MULTI", "SPOP $c", "EXEC"]])
def test_key_set_after_a_slow_write_gets_its_full_ttl(
    is_forwarded: bool, slow: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = started()
    client, spec = cluster.client("" if is_forwarded else cluster.txn_coordinator), SPECS[b"spop"]
    assert spec.handler is not None
    monkeypatch.setattr(spec, "handler", slowly(cluster, spec.handler))

    assert client(*slow, "SET $c mine NX PX 300") == b"OK"
    assert client("GET $c") == b"mine"


@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_key_that_expires_during_a_slow_read_is_absent_for_the_next_command(
    level: Level, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = started([2])
    client, spec = cluster.client(level=level), SPECS[b"bitcount"]
    assert spec.handler is not None
    monkeypatch.setattr(spec, "handler", slowly(cluster, spec.handler))
    client("SET $b old PX 200")

    assert client("BITCOUNT $b", "GET $b") is None


def test_key_set_after_a_slow_merge_of_replicated_writes_gets_its_full_ttl(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = started()
    simulation, client = cluster.simulation, cluster.client()
    node, merge = simulation.nodes[cluster.txn_coordinator], Replica.merge_effects

    def merge_effects(replica: Replica, *args: Any) -> Any:
        return (slowly(cluster, merge) if replica is node.coordinator.roster.replica else merge)(
            replica, *args
        )

    monkeypatch.setattr(Replica, "merge_effects", merge_effects)
    node.keep_busy(0.1)  # so it gets both frames in one turn
    client("SADD $a 1")
    simulation.run_for(0.05)

    assert client("SET $c mine NX PX 300") == b"OK"
    assert client("GET $c") == b"mine"


def test_script_clock_sends_a_heartbeat_immediately_after_a_long_loop_iteration() -> None:
    node = started().simulation.nodes["d1r1n1"]
    roster = node.coordinator.roster
    now_s = roster.turn.mono_s + 1.5

    node.turn(ScriptClock(roster, mono_s=lambda: now_s).read)

    assert roster.busy.busy_s == now_s
