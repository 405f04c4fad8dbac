"""The cluster document and the metrics show the conditions in which clients get errors or data is at risk."""

from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing
from attrs import evolve
from msgspec import json
from msgspec.structs import replace

from tests.sim.old.doubts import send_item
from tests.sim.old.full_storage import NAMES, A, B, C, become, started
from tests.sim.old.shared_data import edit, restart, say, with_file
from trio_dynomite.admin.availability import Levels, availability_of
from trio_dynomite.admin.observer import Observer
from trio_dynomite.admin.problems import Settings, find_problems
from trio_dynomite.cli import repair
from trio_dynomite.cli.drain import needed_for
from trio_dynomite.cli.repair import unequal
from trio_dynomite.cluster.peers.sync import Sync
from trio_dynomite.commands.memcached.rows import SET, STORING
from trio_dynomite.commands.memcached.store import STALE
from trio_dynomite.config.settings import Repair
from trio_dynomite.coordinator.engine import Engine
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.calls import AskReport
from trio_dynomite.server.report.report import report_of
from trio_dynomite.server.report.troubles import RECENT_S, Trouble
from trio_dynomite.storage.snapshotter import DAMAGED, Snapshotter
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.forms import SHORT
from trio_dynomite.testing.storms.small_ring import small_ring
from trio_dynomite.testing.storms.spanning import SpanningStorm

FAR = "d2r1n1"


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


def test_full_disks_are_a_warning_until_writes_fail() -> None:
    simulation = started()
    assert problems(simulation) == {}
    become(simulation, "full", [B])
    assert problems(simulation) == {"disk_full": f"The disk of {B} is full"}
    assert metric(simulation, A, "writable_ratio") == 1
    become(simulation, "full", NAMES)
    assert problems(simulation)["keys_unavailable"] == "Writes fail"
    assert metric(simulation, A, "writable_ratio") == 0


def test_full_disk_refusals_count_as_failed_on_the_coordinator() -> None:
    simulation = started()
    become(simulation, "full", NAMES)
    for name in NAMES:
        assert str(say(simulation, name, "SET", "k", "v")).startswith("MISCONF")
    assert [metric(simulation, name, 'failed_total{error="MISCONF"}') for name in NAMES] == [1, 1, 1]


def test_full_disk_of_an_older_primary_makes_keys_unwritable() -> None:
    simulation = started()
    report = replace(report_of(simulation.nodes[B].front), peers=None, troubles=[Trouble("disk_full")])
    levels = Levels(Level.DC_ONE, Level.DC_ONE)
    ranges = availability_of(simulation.nodes[A].engine, "dc1", levels, {B: report}).ranges()
    assert {one["leader"]: one["is_writable"] for one in ranges} == {A: True, B: False, C: True}


@pytest.mark.parametrize("state", ["full", "short"])
def test_last_replica_that_can_be_primary_has_no_spare(state: str) -> None:
    simulation = started()
    become(simulation, state, [B, C])
    assert [datacenter["spare_replicas"] for datacenter in document(simulation)["datacenters"]] == [0]


@pytest.mark.parametrize("is_down", [False, True])
def test_last_replica_that_can_write_is_needed(is_down: bool) -> None:
    simulation = started()
    become(simulation, "full", [B] if is_down else [B, C])
    if is_down:
        simulation.crash(C)
        simulation.run_for(2.0)

    assert metric(simulation, A, "spare_replicas") == 0
    told = document(simulation)
    assert [node["name"] for node in told["nodes"] if needed_for(told, node)] == [A]


def test_node_is_needed_if_the_next_primary_has_no_memory() -> None:
    simulation = started()
    say(simulation, B, "CONFIG", "SET", "maxmemory", "1000")
    simulation.ask(A, Level.DC_QUORUM, b"SET", b"k", b"v" * 2000)

    told = document(simulation)

    assert [node["name"] for node in told["nodes"] if needed_for(told, node)] == [A]
    assert metric(simulation, B, "spare_replicas") == -1


def test_replica_that_stores_nothing_is_no_spare() -> None:
    simulation = started()
    become(simulation, "failing", [B])
    assert metric(simulation, A, "spare_replicas") == 1


@pytest.mark.parametrize("asked", [A, B])
def test_quorums_have_no_spare_while_a_replica_stores_nothing(asked: str) -> None:
    simulation = started()
    become(simulation, "failing", [B])
    levels = Levels(Level.DC_QUORUM, Level.DC_QUORUM)
    assert availability_of(simulation.nodes[asked].engine, "dc1", levels, {}).all()["spare_replicas"] == 0


def test_full_memory_makes_keys_unwritable_until_other_replicas_take_over() -> None:
    simulation = started()
    say(simulation, B, "CONFIG", "SET", "maxmemory", "1000")
    simulation.ask(A, Level.DC_QUORUM, b"SET", b"k", b"v" * 2000)
    found = problems(simulation)
    assert found == {"keys_unavailable": "Writes fail", "memory_full": f"The memory of {B} is full"}
    assert 0 < metric(simulation, B, "writable_ratio") < 1

    simulation.run_for(2.0)
    assert list(problems(simulation)) == ["memory_full"]
    assert metric(simulation, B, "writable_ratio") == 1


@pytest.mark.parametrize(
    ("request_", "racks"),
    [
        (("SET", "other", "v"), 1),
        (("EVAL", "return redis.call('SET', KEYS[1], 'v')", "1", "other"), 1),
        (("EVAL", "#!lua\nreturn 1", "1", "other"), 1),
        (("MSETNX", *[word for key in "abcdefgh" for word in (key, "v")]), 3),
    ],
    ids=["write", "script", "script with flags", "borrowed keys"],
)
def test_memory_that_was_full_for_a_moment_is_an_incident(request_: tuple[str, ...], racks: int) -> None:
    simulation = Simulation(layout([racks]), 1)
    simulation.start()
    simulation.ask(A, Level.DC_QUORUM, b"SET", b"k", b"v" * 2000)
    simulation.run_for(1.0)
    for name in simulation.nodes:
        say(simulation, name, "CONFIG", "SET", "maxmemory", "1000")
    assert simulation.ask(A, Level.DC_QUORUM, *map(str.encode, request_)).startswith(b"-OOM")
    simulation.ask(A, Level.DC_QUORUM, b"DEL", b"k")
    simulation.run_for(1.0)
    (text,) = problems(simulation).values()
    assert text.endswith("has refused 1 write for lack of memory")
    simulation.run_for(RECENT_S + 1)
    assert problems(simulation) == {}


@pytest.mark.parametrize("script", [b"while true do end", b"return string.rep('x', 2^30)"])
def test_script_that_is_stopped_is_an_incident(script: bytes) -> None:
    simulation = Simulation(layout([1]), 1)
    simulation.start()
    assert simulation.ask(A, Level.DC_ONE, b"EVAL", b"error('its own')", b"1", b"k").startswith(b"-")
    assert simulation.ask(A, Level.DC_ONE, b"EVAL", script, b"1", b"k").startswith(b"-")
    simulation.run_for(1.0)
    (text,) = problems(simulation).values()
    assert text.endswith("has stopped 1 script")


def test_troubles_of_a_node_end_when_it_is_down() -> None:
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


def test_silent_datacenter_is_critical_in_the_metrics_too() -> None:
    simulation = two_datacenters()
    simulation.isolate([FAR])
    simulation.run_for(10.0)
    assert document(simulation)["status"] == "critical"
    assert metric(simulation, A, 'problem{kind="keys_unavailable",severity="critical"}') == 1
    assert metric(simulation, A, "writable_ratio") == 1


def test_drained_node_is_a_warning() -> None:
    simulation = started()
    node = simulation.nodes[C]
    node.turn(lambda: node.engine.set_state(NodeState.STANDBY))
    simulation.run_for(0.5)
    assert problems(simulation) == {"node_drained": f"{C} is drained"}


def test_snapshots_that_fail_are_late_or_were_damaged(tmp_path: Path) -> None:
    simulation = started()
    node = simulation.nodes[B]
    (tmp_path / DAMAGED).touch()
    node.front.snapshots = saver = Snapshotter(
        store=node.engine.store, folder=tmp_path, node=B, partitioner="", every_s=1, turn=node.turn, log=print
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


def test_node_that_is_being_removed_is_not_to_be_started() -> None:
    simulation = Simulation(layout([2, 1, 1]), 1)
    simulation.start()
    removed = simulation.settings.nodes[1]
    simulation.crash(removed.name)
    simulation.crash(A)
    node = simulation.nodes[A]
    node.settings = evolve(node.settings, nodes=tuple([one for one in node.settings.nodes if one != removed]))
    simulation.restart(A)
    simulation.run_for(5.0)

    (down,) = [one for one in document(simulation, B)["problems"] if one["kind"] == "node_down"]

    assert (down["nodes"], down["command"]) == ([removed.name], "")
    assert "start only nodes that the new list has" in down["advice"]


def asked_once(simulation: Simulation, name: str) -> dict[str, Any]:
    """The first document of a node, while the cluster runs."""

    async def ask() -> dict[str, Any]:
        async def run() -> None:
            while True:
                await trio.sleep(0.01)
                simulation.run_for(0.01)

        async with trio.open_nursery() as nursery:
            nursery.start_soon(run)
            found = await observer(simulation, name).document()
            nursery.cancel_scope.cancel()
        return found

    return trio.run(ask, clock=trio.testing.MockClock(autojump_threshold=0))


def test_first_document_waits_for_the_report_of_a_far_node() -> None:
    simulation = two_datacenters()
    simulation.network.distances.update({(A, FAR): 0.3, (FAR, A): 0.3})
    simulation.nodes[FAR].front.troubles.reasons["reload_failed"] = lambda: "a mistake"

    assert [one["kind"] for one in asked_once(simulation, A)["problems"]] == ["reload_failed"]


def test_node_without_a_report_does_not_count_as_well() -> None:
    simulation = two_datacenters()
    simulation.nodes[FAR].engine.broadcasts.listen_late(AskReport, lambda acceptor, call, answer: None)

    (problem,) = asked_once(simulation, A)["problems"]

    assert (problem["severity"], problem["text"]) == ("warning", f"{A} has no current report from {FAR}")


def test_version_without_reports_counts_as_another_one() -> None:
    simulation = started()
    simulation.nodes[B].engine.broadcasts.listen(AskReport, lambda *_: None)

    (differ,) = [one for one in document(simulation)["problems"] if one["kind"] == "versions_differ"]

    assert differ["nodes"] == [B]
    assert differ["detail"].endswith(f"an older version on {B}.")


def test_lag_of_a_datacenter_is_shown_until_it_has_caught_up() -> None:
    simulation = two_datacenters()
    store = simulation.nodes[FAR].engine.store
    store.has_unstored = True  # it acknowledges nothing
    simulation.ask(A, Level.DC_ONE, b"SET", b"k", b"v")
    simulation.run_for(8.0)
    assert problems(simulation, FAR) == {"peers_behind": f"{FAR} is 8 s behind {A}"}
    assert [round(each["lag_seconds"]) for each in document(simulation)["datacenters"]] == [0, 8]
    assert round(metric(simulation, A, 'datacenter_lag_seconds{datacenter="dc2"}')) == 8
    store.has_unstored = False
    simulation.run_for(0.5)
    assert (problems(simulation), metric(simulation, A, "peer_lag_seconds")) == ({}, 0)


def test_lag_shows_without_hints(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = two_datacenters()
    simulation.nodes[A].engine.roster.hints.window_ms = 1000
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


WRITES = [(b"RPUSH", b"k", b"v"), (b"XADD", b"k", b"*", b"f", b"v"), (b"APPEND", b"k", b"v")]
CONFLICTS = [
    *[
        (before, write, write)
        for write in ("RPUSH k v", "XADD k * f v", "APPEND k v", "SETRANGE k 1 v", "PFADD k NODE")
        for before in ("GET k", write)
    ],
    ("GET k", "SETBIT k 1 1", "BITFIELD k SET u8 8 1"),
    ("INCR k", "APPEND k 1", "SET k v"),
    ("SET k v", "APPEND k v", "DEL k"),
    ("RPUSH k v", "RPUSH k v", "LPOP k"),
    ("RPUSH k v", "LPOP k", "RPUSH k v"),
    ("RPUSH k v w", "LTRIM k 1 0", "LPOP k"),
    ("XADD k * f v", "XADD k * f v", "XTRIM k MAXLEN 0"),
    ("RPUSH k v", "RPUSH k v", "SET k v"),
    ("GET k", "RPUSH k v", "HSET k f v"),
    ("GET k", "SADD k v", "RPUSH k v"),
    ("GET k", "HSET k f v", "SET k v"),
    ("GET k", "SET k v", "HSET k f v"),
]
MERGED = [
    ("APPEND k v", "SET k v", "SET k w"),
    ("RPUSH k v", "DEL k", "SET k v"),
    ("RPUSH k v", "RPUSH k v", "EXPIRE k 100"),
    ("HSET k f v", "HSET k g v", "DEL k"),
    ("GET k", "SADD k v", "SADD k w"),
    ("GET k", "INCR k", "INCR k"),
]


@pytest.mark.parametrize("is_cut", [False, True])
def test_conflicts_are_counted_and_other_concurrent_writes_are_not(is_cut: bool) -> None:
    simulation = two_datacenters()
    nodes, counted = simulation.nodes.values(), []

    def request(text: str, name: str) -> list[bytes]:
        return text.replace("NODE", name).encode().split()

    for before, earlier, later in MERGED + CONFLICTS:
        simulation.ask(A, Level.DC_EACH_SAFE_QUORUM, b"DEL", b"k")
        simulation.ask(A, Level.DC_EACH_SAFE_QUORUM, *request(before, "first"))
        count = sum(node.engine.roster.conflicts.count for node in nodes)
        simulation.run_for(0.5)
        if is_cut:
            simulation.isolate([FAR])
            simulation.run_for(2.0)
        simulation.network.distances[A, FAR] = simulation.network.distances[FAR, A] = 0.02
        for name, text in ((A, earlier), (FAR, later)):
            simulation.call(name, Level.DC_ONE, request(text, name), lambda reply: None)
            simulation.run_for(0.005)
        simulation.network.heal()
        simulation.run_for(2.0)
        if sum(node.engine.roster.conflicts.count for node in nodes) > count:
            counted.append((before, earlier, later))
    assert counted == CONFLICTS
    assert problems(simulation).keys() == {"writes_discarded"}
    assert any("write.discarded {'key': 'k'" in note for note in simulation.notes)


@pytest.mark.parametrize("expires_twice", [False, True])
@pytest.mark.parametrize(("count", "read"), [(b"INCR k", b"GET k"), (b"HINCRBY k f 1", b"HGET k f")])
def test_increments_after_an_expiry_add_up_or_are_a_conflict(
    count: bytes, read: bytes, expires_twice: bool
) -> None:
    simulation = two_datacenters()

    def hit(name: str, seconds: bytes) -> None:
        simulation.ask(name, Level.DC_ONE, *count.split())
        simulation.ask(name, Level.DC_ONE, b"EXPIRE", b"k", seconds)

    hit(A, b"2")
    simulation.run_for(0.5)
    simulation.isolate([FAR])
    if expires_twice:
        hit(FAR, b"2")
    simulation.run_for(3.0)
    for name in (A, FAR):
        hit(name, b"100")
    simulation.network.heal()
    simulation.run_for(3.0)

    is_lost = simulation.ask(A, Level.DC_ONE, *read.split()) != b"$1\r\n2\r\n"
    assert ("writes_discarded" in problems(simulation)) == is_lost == expires_twice


@pytest.mark.parametrize("is_in_time", [False, True])
@pytest.mark.parametrize("expire", [b"PEXPIRE k %d", b"HPEXPIRE k %d FIELDS 1 f"])
def test_extension_that_arrives_after_the_expiry_is_a_conflict(expire: bytes, is_in_time: bool) -> None:
    simulation = two_datacenters()
    simulation.network.distances[A, FAR] = simulation.network.distances[FAR, A] = 0.1
    simulation.ask(A, Level.DC_ONE, b"HINCRBY", b"k", b"f", b"1")
    simulation.ask(A, Level.DC_ONE, *(expire % 1000).split())
    simulation.run_for(0.5 if is_in_time else 0.97)
    simulation.ask(FAR, Level.DC_ONE, *(expire % 99_000).split())
    simulation.run_for(0.6 if is_in_time else 0.05)

    is_lost = simulation.ask(A, Level.DC_ONE, b"HINCRBY", b"k", b"f", b"1") == b":1\r\n"
    simulation.run_for(2.0)

    assert bool(simulation.nodes[FAR].engine.roster.conflicts.count) == is_lost != is_in_time


@pytest.mark.parametrize("is_cut", [False, True])
@pytest.mark.parametrize("flags", [7, 7 | STALE])
def test_appends_to_an_item_with_flags_are_a_conflict(flags: int, is_cut: bool) -> None:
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

    items = {node.engine.keyspace.item(b"k") for node in simulation.nodes.values()}
    assert [item and item[:2] for item in items] == [(b"vx", 7)]
    assert problems(simulation).keys() == {"writes_discarded"}


@pytest.mark.parametrize("write", WRITES)
def test_appends_in_turns_are_no_conflict_also_across_a_partition(write: tuple[bytes, ...]) -> None:
    simulation = two_datacenters()
    for writer, other in ((A, FAR), (FAR, A)):
        simulation.ask(other, Level.DC_EACH_SAFE_QUORUM, *write)
        simulation.isolate([FAR])
        simulation.run_for(2.0)
        simulation.ask(writer, Level.DC_ONE, *write)
        simulation.network.heal()
        simulation.run_for(2.0)
    assert problems(simulation) == {}


@pytest.mark.parametrize("is_first", [False, True])
def test_push_of_a_minority_at_dc_one_conflicts_with_one_of_the_quorum(is_first: bool) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    simulation.ask(A, Level.DC_QUORUM, b"RPUSH", b"k", b"0")
    simulation.isolate([A])
    simulation.run_for(3.0)
    for name, level in [(A, Level.DC_ONE), (B, Level.DC_QUORUM)][:: 1 if is_first else -1]:
        assert simulation.ask(name, level, b"RPUSH", b"k", name.encode()) == b":2\r\n"
        simulation.run_for(0.1)
    simulation.network.heal()
    simulation.run_for(2.0)
    assert "writes_discarded" in problems(simulation)


def test_conflict_is_counted_if_the_writer_at_dc_one_has_restarted() -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.give_disks()
    simulation.start()
    simulation.isolate([A])
    simulation.run_for(3.0)
    for name, level in [(B, Level.DC_QUORUM), (A, Level.DC_ONE)]:
        assert simulation.ask(name, level, b"RPUSH", b"k", name.encode()) == b":1\r\n"
        simulation.run_for(0.5)
    simulation.crash(A)
    simulation.restart(A)
    simulation.run_for(4.0)
    simulation.network.heal()
    simulation.run_for(2.0)
    assert "writes_discarded" in problems(simulation)


def test_document_can_be_encoded_after_a_connection_was_reset() -> None:
    simulation = started()
    simulation.isolate([B])
    simulation.reset_connections(A, B)
    assert b"connection reset" in json.encode(document(simulation))


def test_effects_that_a_new_borrower_repeats_are_no_conflict() -> None:
    with small_ring():
        assert SpanningStorm(48, SHORT).run() == []


def test_incident_is_a_problem_until_it_is_old_or_reset() -> None:
    simulation = Simulation(layout([1]), 1)
    simulation.start()
    statistics = simulation.nodes[A].front.statistics
    statistics.rejected += 2
    assert problems(simulation) == {"clients_refused": f"{A} has refused 2 clients"}
    simulation.run_for(RECENT_S + 1)
    assert problems(simulation) == {}
    statistics.rejected += 1
    assert problems(simulation) == {"clients_refused": f"{A} has refused 1 client"}
    say(simulation, A, "CONFIG", "RESETSTAT")
    assert problems(simulation) == {}


def test_nodes_that_cannot_reach_each_other_are_seen_by_a_third() -> None:
    simulation = started()
    simulation.network.cut(B, C)
    simulation.network.cut(C, B)
    simulation.run_for(20.0)
    assert "cannot reach" in problems(simulation)["link_down"]


def test_keys_are_unavailable_since_their_link_was_cut() -> None:
    simulation = started()
    simulation.network.cut(B, C)
    simulation.network.cut(C, B)
    simulation.run_for(20.0)

    since = {problem["kind"]: problem["since"] for problem in document(simulation)["problems"]}

    assert since["keys_unavailable"] == since["link_down"]


def test_node_on_which_a_library_did_not_load_is_a_warning() -> None:
    simulation = started()
    simulation.nodes[B].front.scripts.libraries.learn(b"one", b"#!lua name=one\nerror('no')", 1)
    assert problems(simulation) == {"functions_missing": f"{B} lacks functions"}


def test_nodes_with_other_users_are_a_warning() -> None:
    simulation = with_file("first")
    edit(simulation, "third")
    restart(simulation, [A])
    simulation.run_for(0.5)
    assert problems(simulation) == {"users_differ": f"{A} has other users or passwords than {B} and {C}"}
    restart(simulation, [B, C])
    simulation.run_for(0.5)
    assert problems(simulation) == {}


def test_metrics_show_that_users_differ() -> None:
    def warning() -> list[str]:
        observers = {name: observer(simulation, name) for name in (A, B, C)}
        for one in observers.values():
            one.metrics()
        simulation.run_for(3.0)
        return [name for name, one in observers.items() if b'kind="users_differ"' in one.metrics()]

    simulation = with_file("first")
    assert warning() == []
    edit(simulation, "third")
    restart(simulation, [A])
    simulation.run_for(0.5)
    assert warning() == [A, C]


def test_empty_node_that_waits_for_a_replica_does_not_count_for_quorums() -> None:
    simulation = started()
    simulation.ask(A, Level.DC_QUORUM, b"SET", b"k", b"v")
    simulation.isolate([C])
    simulation.crash(B)
    simulation.restart(B)
    simulation.run_for(6.0)
    assert problems(simulation)["no_quorum"] == f"{B} does not count for quorums"


def test_outage_without_a_missing_node_is_as_old_as_its_cause() -> None:
    told = document(started())
    told["datacenters"][0]["ranges"][0]["is_writable"] = False
    troubles = {B: [Trouble("data_missing", told["time"] - 60)]}

    found = find_problems(told, troubles, Settings(3600.0))

    assert [one["since"] for one in found if one["kind"] == "keys_unavailable"] == [told["time"] - 60]


def test_empty_node_whose_replicas_hang_waits_for_its_data() -> None:
    simulation = started()
    simulation.isolate([A])
    simulation.crash(A)
    simulation.restart(A)
    simulation.run_for(6.0)
    assert problems(simulation)["data_missing"] == f"{A} waits for data that it lacks"


@pytest.mark.parametrize("racks", [[1, 1, 1], [3]])
def test_repair_waits_only_for_replicas_that_serve(racks: list[int]) -> None:
    simulation = Simulation(evolve(layout(racks), repair=Repair(interval=0)), 1)
    simulation.start()
    simulation.crash(list(simulation.nodes)[-1])
    simulation.run_for(2.0)
    before = document(simulation)
    assert unequal(before, before["time"]) == ([(A, B), (B, A)] if len(racks) > 1 else [])
    say(simulation, A, "CLUSTER", "REPAIR", "NOW")
    simulation.run_for(1.0)
    assert unequal(document(simulation), before["time"]) == []


def test_repair_now_is_done_while_two_datacenters_keep_writing_a_key() -> None:
    simulation = Simulation(layout([1], [1]), 1)
    simulation.network.distances.update({(A, FAR): 0.075, (FAR, A): 0.075})
    for node in simulation.nodes.values():
        node.start()
    simulation.run_for(3.0)

    def write() -> None:
        for name in (A, FAR):
            simulation.call(name, Level.DC_ONE, [b"INCR", b"k"], lambda reply: None)
        simulation.timeline.after(0.05, write)

    write()
    simulation.run_for(1.0)
    near, far = simulation.nodes[A].engine, simulation.nodes[FAR].engine
    slot = near.store.slot_of(b"missed")
    far.store.put(slot, b"missed", far.keyspace.clock.next(), b"v", 0)
    began, seeing = document(simulation)["time"], observer(simulation, A)

    def late() -> list[repair.Pair]:
        trio.run(seeing.document, clock=trio.testing.MockClock(autojump_threshold=0))
        simulation.run_for(0.2)
        told = trio.run(seeing.document, clock=trio.testing.MockClock(autojump_threshold=0))
        return repair.unequal(told, began)

    assert len(late()) == 2
    for engine in (near, far):
        engine.repair.repair(None)
    simulation.run_for(3.0)
    assert not late()
    assert b"missed" in near.store.records[slot]


def test_node_that_waits_for_its_storage_has_metrics_and_a_status(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    monkeypatch.setattr(Engine, "set_state", lambda *_: None)
    simulation.nodes[A].start()

    assert simulation.nodes[A].engine.own.state is NodeState.INIT
    assert metric(simulation, A, 'problem{kind="keys_unavailable"') == 1
    assert trio.run(observer(simulation, A).document)["status"] == "critical"


@pytest.mark.parametrize("racks", [([1, 1],), ([1], [1])])
@pytest.mark.parametrize("story", ["in turn", "after a full stop", "synced between"])
def test_list_that_is_discarded_after_its_writer_has_restarted_is_a_warning(racks: tuple, story: str) -> None:
    simulation = Simulation(layout(*racks), 1)
    simulation.give_disks()
    simulation.start()
    first, second = simulation.nodes

    def run_only(*names: str) -> None:
        for node in simulation.nodes.values():
            if node.is_up and node.name not in names:
                node.stop()
            elif not node.is_up and node.name in names:
                node.start()
        simulation.run_for(4.0)

    if story == "after a full stop":
        run_only()
    run_only(first)
    simulation.ask(first, Level.DC_ONE, b"RPUSH", b"jobs", b"1")
    if story == "synced between":
        run_only(first, second)
    run_only(second)
    simulation.ask(second, Level.DC_ONE, b"RPUSH", b"jobs", b"2")
    run_only(first, second)

    is_lost = simulation.ask(first, Level.DC_ONE, b"LLEN", b"jobs") == b":1\r\n"
    assert ("writes_discarded" in problems(simulation)) == is_lost == (story != "synced between")


@pytest.mark.parametrize("stopped", [[B], [B, C]])
def test_stops_in_turn_are_a_conflict_only_without_a_replica_that_stays(stopped: list[str]) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.give_disks()
    simulation.start()
    for down in ([A], stopped, []):
        for name in down:
            simulation.crash(name)
        for name in NAMES:
            if name not in down and not simulation.nodes[name].is_up:
                simulation.restart(name)
        simulation.run_for(4.0)
        for number in range(20):
            simulation.ask(B if A in down else A, Level.DC_ONE, b"RPUSH", b"jobs%d" % number, b"x")
        simulation.run_for(0.1)

    assert ("writes_discarded" in problems(simulation)) == (C in stopped)


@pytest.mark.parametrize("racks", [[1], [1, 1, 1]])
@pytest.mark.parametrize("is_cut", [True, False])
def test_push_that_is_discarded_after_an_unnoticed_cut_is_a_warning(racks: list[int], is_cut: bool) -> None:
    simulation = Simulation(layout(racks, racks), 1)
    simulation.give_disks()
    simulation.start()
    near = [name for name in simulation.nodes if name.startswith("d1")]
    simulation.ask(A, Level.DC_QUORUM, b"RPUSH", b"jobs", b"1")
    simulation.run_for(1.0)
    if is_cut:
        simulation.isolate(near)
    simulation.ask(A, Level.DC_QUORUM, b"RPUSH", b"jobs", b"2")
    simulation.run_for(0.1)
    for name in near:
        simulation.crash(name)
    simulation.run_for(3.0)
    simulation.ask(FAR, Level.DC_QUORUM, b"RPUSH", b"jobs", b"3")
    for name in sorted(simulation.nodes.keys() - near):  # or the network would still deliver the second push
        simulation.crash(name)

    simulation.network.heal()
    for name in simulation.nodes:
        simulation.restart(name)
    simulation.run_for(4.0)

    is_lost = simulation.ask(A, Level.DC_QUORUM, b"LLEN", b"jobs") == b":2\r\n"
    # The other datacenter may never see the discarded list.
    assert any([simulation.nodes[name].engine.roster.conflicts.count for name in near]) == is_lost == is_cut
