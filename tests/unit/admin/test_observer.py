"""What the observer makes of reports that are old or missing, and of rare troubles."""

from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing
from attrs import evolve

from trio_dynomite.access.passwords import hashed
from trio_dynomite.admin.observer import Observer
from trio_dynomite.admin.problems import Settings, find_problems
from trio_dynomite.cli.drain import needed_for
from trio_dynomite.cli.repair import unequal
from trio_dynomite.cluster.recovery.sync import Sync
from trio_dynomite.commands.memcached.specs import SET, STORING
from trio_dynomite.commands.memcached.store import STALE
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.config.settings import Access, Repair
from trio_dynomite.model import Level
from trio_dynomite.server.report.report import report_of
from trio_dynomite.server.report.troubles import Trouble
from trio_dynomite.storage.snapshotter import DAMAGED, Snapshotter
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

NAMES = A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
FAR = "d2r1n1"


def started() -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    return simulation


def say(simulation: Simulation, name: str, *words: str) -> None:
    request = [word.encode() for word in words]
    Connection.open(simulation.nodes[name], Level.DC_QUORUM).send([request], [lambda reply: None])
    simulation.run_for(0.1)


def send_item(simulation: Simulation, name: str, row: CommandSpec, *args: bytes) -> None:
    """Send a command of memcached for the key k."""
    request = [row.name.encode(), b"k", *args]
    simulation._submit(
        name,
        Level.DC_ONE,
        lambda _: None,
        lambda coordinator, client: coordinator.router.submit(row, request, client),
        None,
    )


def observer(simulation: Simulation, name: str) -> Observer:
    node = simulation.nodes[name]
    return Observer(node.front, node.turn)


def document(simulation: Simulation, name: str = A) -> dict[str, Any]:
    """The document of a node, with the reports of its peers."""
    seeing = observer(simulation, name)
    trio.run(seeing.document, clock=trio.testing.MockClock(autojump_threshold=0))
    simulation.run_for(0.1)
    return trio.run(seeing.document)


def problems(simulation: Simulation, name: str = A) -> dict[str, str]:
    return {problem["kind"]: problem["text"] for problem in document(simulation, name)["problems"]}


def metric(simulation: Simulation, name: str, sample: str) -> float:
    lines = observer(simulation, name).metrics().decode().splitlines()
    (found,) = [line for line in lines if line.startswith(f"trio_dynomite_{sample}")]
    return float(found.split()[-1])


def two_datacenters() -> Simulation:
    simulation = Simulation(layout([1], [1]), 1)
    simulation.start()
    return simulation


def test_no_report_during_an_ordinary_restart_calls_a_primary_unready() -> None:
    simulation = started()
    simulation.run_for(2.0)
    simulation.crash(B)
    simulation.run_for(2.0)

    simulation.restart(B)

    for _ in range(100):
        simulation.run_for(0.002)
        assert not [name for name in NAMES if report_of(simulation.nodes[name].front).unready]
    assert simulation.nodes[B].is_serving


def test_the_reported_troubles_of_a_node_end_when_it_is_down() -> None:
    simulation = started()
    say(simulation, B, "CONFIG", "SET", "maxmemory", "1000")
    simulation.ask(A, Level.DC_QUORUM, b"SET", b"k", b"v" * 2000)
    seeing = observer(simulation, A)
    trio.run(seeing.document, clock=trio.testing.MockClock(autojump_threshold=0))
    simulation.run_for(0.1)
    assert trio.run(seeing.document)["status"] == "critical"
    simulation.crash(B)
    simulation.run_for(3.0)
    now = trio.run(seeing.document, clock=trio.testing.MockClock(autojump_threshold=0))
    assert [problem["kind"] for problem in now["problems"]] == ["node_down"]


def test_snapshots_that_fail_are_late_or_were_damaged_are_problems(tmp_path: Path) -> None:
    simulation = started()
    node = simulation.nodes[B]
    (tmp_path / DAMAGED).touch()
    node.front.snapshots = saver = Snapshotter(
        is_catching_up=lambda: False,
        store=node.coordinator.store,
        folder=tmp_path,
        node=B,
        partitioner="",
        every_s=1,
        turn=node.turn,
        log=print,
    )
    assert problems(simulation).keys() == {"snapshot_damaged"}
    (tmp_path / DAMAGED).unlink()
    node.front.started_ms -= 120_000
    assert problems(simulation) == {"snapshot_old": f"{B} has made no snapshot for 2 min"}
    saver.saved_ms = node.wall_ms()
    assert problems(simulation) == {}
    assert metric(simulation, B, "saved_timestamp_seconds") == saver.saved_ms / 1000
    saver.failure = "Not a directory"
    assert problems(simulation) == {"snapshot_fails": f"{B} cannot write its snapshot"}


def test_lag_shows_during_a_slow_sync_without_hints(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = two_datacenters()
    simulation.nodes[A].coordinator.roster.hints.window_ms = 1000
    simulation.isolate([FAR])
    simulation.run_for(2.0)
    simulation.ask(A, Level.DC_ONE, b"MSET", *[b"%d" % number for number in range(1000)])
    simulation.run_for(8.0)
    assert metric(simulation, A, "peer_lag_seconds") > 7

    def start_slowly(sync: Sync, start=Sync.start) -> None:
        turn = simulation.nodes[sync.roster.node.name].turn
        sync.slots_a_page, sync.pace = 8, lambda step: simulation.timeline.after(1.0, lambda: turn(step))
        start(sync)

    monkeypatch.setattr(Sync, "start", start_slowly)
    simulation.network.heal()
    simulation.run_for(7.0)
    assert "peers_behind" in problems(simulation)
    simulation.run_for(5.0)
    assert metric(simulation, A, "peer_lag_seconds") == 0


@pytest.mark.parametrize("is_cut", [False, True])
@pytest.mark.parametrize("flags", [7, 7 | STALE])
def test_appends_to_a_memcached_item_with_flags_are_a_conflict(flags: int, is_cut: bool) -> None:
    simulation = two_datacenters()

    send_item(simulation, A, SET, b"v", b"%d" % flags, b"0")
    simulation.run_for(0.5)
    if is_cut:
        simulation.isolate([FAR])
        simulation.run_for(2.0)
    for name in (A, FAR):
        send_item(simulation, name, STORING[b"append"], b"x", b"0", b"0", b"1000")
    simulation.network.heal()
    simulation.run_for(2.0)

    items = {node.coordinator.keyspace.item(b"k") for node in simulation.nodes.values()}
    assert [item and item[:2] for item in items] == [(b"vx", 7)]
    assert problems(simulation).keys() == {"writes_discarded"}


def test_refused_clients_are_a_problem_until_the_statistics_are_reset() -> None:
    simulation = Simulation(layout([1]), 1)
    simulation.start()
    statistics = simulation.nodes[A].front.statistics
    statistics.rejected += 2
    assert problems(simulation) == {"clients_refused": f"{A} has refused 2 clients"}
    say(simulation, A, "CONFIG", "RESETSTAT")
    assert problems(simulation) == {}


def test_a_node_on_which_a_library_did_not_load_is_a_warning() -> None:
    simulation = started()
    simulation.nodes[B].front.scripts.libraries.learn(b"one", b"#!lua name=one\nerror('no')", 1)
    assert problems(simulation) == {"functions_missing": f"{B} lacks functions"}


def test_metrics_show_that_users_differ() -> None:
    def warning() -> list[str]:
        observers = {name: observer(simulation, name) for name in (A, B, C)}
        for one in observers.values():
            one.metrics()
        simulation.run_for(3.0)
        return [name for name, one in observers.items() if b'kind="users_differ"' in one.metrics()]

    simulation = started()
    assert warning() == []
    # As on a new node with another file.
    simulation.nodes[A].front.users.configure(Access(requirepass=hashed(b"other")).definitions)
    assert warning() == [A, C]


def test_comparison_of_users_outlives_the_own_report() -> None:
    reports = observer(started(), A).reports  # without its own, as on a node that is no member any more
    reports._compared(B, None)
    assert reports.with_other_users == []


def test_keys_unavailable_dates_from_its_cause_if_no_node_is_down() -> None:
    told = document(started())
    told["datacenters"][0]["ranges"][0]["is_writable"] = False
    troubles = {B: [Trouble("data_missing", told["time"] - 60)]}

    found = find_problems(told, troubles, Settings(3600.0))

    assert [one["since"] for one in found if one["kind"] == "keys_unavailable"] == [told["time"] - 60]


@pytest.mark.parametrize("racks", [[1, 1, 1], [3]])
def test_the_repair_command_waits_only_for_replicas_that_serve(racks: list[int]) -> None:
    simulation = Simulation(evolve(layout(racks), repair=Repair(interval=0)), 1)
    simulation.start()
    simulation.crash(list(simulation.nodes)[-1])
    simulation.run_for(2.0)
    before = document(simulation)
    assert unequal(before, before["time"]) == ([(A, B), (B, A)] if len(racks) > 1 else [])
    say(simulation, A, "CLUSTER", "REPAIR", "NOW")
    simulation.run_for(1.0)
    assert unequal(document(simulation), before["time"]) == []


def test_a_peer_that_acknowledges_nothing_is_behind() -> None:
    simulation = two_datacenters()
    simulation.nodes[FAR].coordinator.store.health.has_unstored = True
    simulation.ask(A, Level.DC_ONE, b"SET", b"k", b"v")
    simulation.run_for(8.0)
    assert problems(simulation, FAR)["peers_behind"] == f"{FAR} is 8 s behind {A}"


def test_the_drain_command_knows_that_the_last_replica_that_can_write_is_needed() -> None:
    simulation = started()
    for name in (B, C):
        simulation.nodes[name].coordinator.store.health.failure = "fewer than storage.reserve"
    simulation.run_for(2.5)
    told = document(simulation)
    assert [node["name"] for node in told["nodes"] if needed_for(told, node)] == [A]
