"""A replica builds a large collection in steps, serves others meanwhile, and shows it only as a whole."""

from collections.abc import Iterator
from typing import Any

import pytest
from attrs import evolve

from tests.keyspace import memory_keyspace
from tests.unit.simulated.large_values import in_order, sent, value
from trio_dynomite.cluster.links import long_frames
from trio_dynomite.commands.dump.dump import decode, payload_of, put_loaded
from trio_dynomite.config.settings import Repair, Timeouts
from trio_dynomite.data.built import Built
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = [
    pytest.mark.slow,
    pytest.mark.usefixtures("few_slots"),
]
KINDS = ("hash", "set", "zset", "list", "stream")


@pytest.fixture(autouse=True)
def taken(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The types of the bodies that were used. A few hundred elements are many, and none is decoded twice."""
    kinds: list[str] = []
    take = Built.take

    def noted(built: Built) -> Any:
        kinds.append(built.kind)
        return take(built)

    monkeypatch.setattr(long_frames, "LONG", 200)
    monkeypatch.setattr(long_frames, "_A_STEP", 128)
    monkeypatch.setattr(Built, "take", noted)
    return kinds


def started(*datacenters: list[int], repair_s: float = 0, on_disk: bool = False) -> Simulation:
    settings = layout(*datacenters, repair=Repair(interval=repair_s))
    simulation = Simulation(evolve(settings, timeouts=Timeouts(request=10.0)), seed=1)
    for node in simulation.nodes.values():
        node.uses_core = True
    if on_disk:
        simulation.give_slow_disks()
    simulation.start()
    return simulation


def restore(key: bytes, kind: str) -> list[bytes]:
    source = memory_keyspace()
    put_loaded(source, b"k", value(kind), 0)
    return [b"RESTORE", key, b"0", payload_of(source, b"k") or b"", b"REPLACE"]


def assert_equal(simulation: Simulation, key: bytes, kind: str | None = None) -> None:
    digests = set()
    for node in simulation.nodes.values():
        payload, store = payload_of(node.coordinator.keyspace, key), node.coordinator.store
        assert payload is not None
        assert kind is None or in_order(decode(payload)) == in_order(value(kind))
        digests.add((len(payload), *store.slot_digests([store.slot_of(key)])))
    assert len(digests) == 1


def roles(simulation: Simulation) -> list[str]:
    """The names of the nodes, with the primary of `k` first."""
    nodes = simulation.nodes
    return sorted(nodes, key=lambda name: not nodes[name].coordinator.table.of_key(b"k").is_primary)


@pytest.mark.thorough
def test_restored_and_copied_values_reach_all_datacenters_in_steps(
    taken: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = started([1, 1], [1, 1])
    monkeypatch.delattr(Built, "values")
    for kind in KINDS:
        taken.clear()
        replies = sent(simulation, "d1r1n1", restore(b"k", kind), [b"COPY", b"k", b"{k}2", b"REPLACE"])
        simulation.run_for(0.5)

        assert replies == [b"OK", 1]
        assert taken == [kind] * 6
        assert_equal(simulation, b"k", kind)
        assert_equal(simulation, b"{k}2", kind)


@pytest.mark.sampled
@pytest.mark.usefixtures("closed_slow_disks")
@pytest.mark.parametrize("kind", KINDS)
def test_replicas_on_disk_build_them_in_steps_too(taken: list[str], kind: str) -> None:
    simulation = started([1, 1], on_disk=True)
    copy = [b"COPY", b"k", b"{k}2", b"REPLACE"]

    replies = sent(simulation, "d1r1n1", restore(b"k", kind), copy, restore(b"k", kind), copy)
    simulation.run_for(10)

    assert (replies, taken) == ([b"OK", 1] * 2, [kind] * 4)
    assert_equal(simulation, b"k", kind)
    assert_equal(simulation, b"{k}2", kind)


def test_initial_sync_builds_large_collections_in_steps(
    taken: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = started([1, 1, 1])
    simulation.crash("d1r3n1")
    simulation.run_for(3)
    for kind in KINDS:
        assert sent(simulation, "d1r1n1", restore(kind.encode(), kind)) == [b"OK"]
    taken.clear()
    monkeypatch.delattr(Built, "values")

    simulation.restart("d1r3n1")
    simulation.run_for(3)

    assert set(taken) == set(KINDS)
    for kind in KINDS:
        assert_equal(simulation, kind.encode(), kind)


def slow_building(monkeypatch: pytest.MonkeyPatch) -> list[bool]:
    """Let no collection be finished until the returned list is cleared."""
    blocks, fields = [True], long_frames._Reader.fields

    def slowly(reader: Any) -> Iterator[None]:
        while blocks:
            yield
        return (yield from fields(reader))

    monkeypatch.setattr(long_frames._Reader, "fields", slowly)
    return blocks


@pytest.mark.thorough
def test_writes_wait_while_a_replica_builds_a_large_value_but_heartbeats_do_not(
    taken: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = started([1, 1], repair_s=0.3)
    primary, replica = roles(simulation)
    sent(simulation, primary, [b"SET", b"k", b"old"])
    blocks = slow_building(monkeypatch)
    replies = sent(simulation, primary, restore(b"k", "list"), [b"RPOP", b"k", b"0"], [b"SET", b"{k}2", b"v"])
    simulation.run_for(1.5 * Timeouts().down_after)

    keyspace = simulation.nodes[replica].coordinator.keyspace
    assert (keyspace.get(b"k"), keyspace.get(b"{k}2"), replies) == (b"old", None, [])
    assert simulation.nodes[primary].coordinator.roster.peers[replica].is_open
    blocks.clear()
    simulation.run_for(0.5)
    assert replies == [b"OK", [], b"OK"]
    assert taken == ["list"], "anti-entropy has not fetched it, too"
    assert_equal(simulation, b"k", "list")


def test_a_replica_that_builds_a_new_value_passes_quorum_reads_to_the_primary(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    simulation = started([1, 1])
    primary, replica = roles(simulation)
    blocks = slow_building(monkeypatch)
    sent(simulation, primary, restore(b"k", "list"))

    replies: list[Any] = []
    Connection.open(simulation.nodes[replica], Level.DC_QUORUM).send([[b"EXISTS", b"k"]], [replies.append])
    simulation.run_for(0.2)
    blocks.clear()
    simulation.run_for(0.5)

    assert (replies, simulation.nodes[replica].coordinator.counters.read_repairs) == ([1], 0)


@pytest.mark.thorough
def test_acknowledged_writes_that_have_arrived_outlast_their_connection(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    simulation = started([1, 1, 1])
    primary, *replicas = roles(simulation)
    blocks = slow_building(monkeypatch)
    replies = [
        simulation.ask(primary, Level.DC_ONE, *request)
        for request in (restore(b"k", "list"), [b"SET", b"{k}2", b"v"])
    ]
    simulation.run_for(0.5)
    simulation.crash(primary)
    simulation.run_for(0.5)
    blocks.clear()
    simulation.run_for(0.5)

    assert replies == [b"+OK\r\n"] * 2
    for name in replicas:
        keyspace = simulation.nodes[name].coordinator.keyspace
        assert in_order(decode(payload_of(keyspace, b"k") or b"")) == in_order(value("list"))
        assert keyspace.get(b"{k}2") == b"v"


def test_unacknowledged_quorum_write_ends_with_its_connection(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    simulation = started([1, 1, 1])
    primary, *replicas = roles(simulation)
    blocks = slow_building(monkeypatch)
    assert sent(simulation, primary, restore(b"k", "list")) == []
    simulation.crash(primary)
    simulation.run_for(0.5)
    blocks.clear()
    simulation.run_for(0.5)

    assert [payload_of(simulation.nodes[name].coordinator.keyspace, b"k") for name in replicas] == [
        None,
        None,
    ]
