"""CLUSTER FORGET drops the last copy of a range only if it is forced."""

from functools import partial

import pytest
from attrs import evolve

from tests.sim.old.joining import a_node, nobody_yet, wait_serving
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.simulation import Simulation

OK = str(b"OK")
TWO_RACKS = (("a", "one", 10), ("b", "one", 40), ("c", "two", 10), ("d", "two", 40))


def running(*nodes: NodeSettings) -> Simulation:
    simulation = nobody_yet()
    for node in nodes:
        simulation.add(node, seeds=["a"]).start()
    wait_serving(simulation)
    return simulation


def stop(simulation: Simulation, *names: str) -> None:
    for name in names:
        simulation.crash(name)
    simulation.run_for(2.0)


def forget(simulation: Simulation, *words: bytes, within_s: float = 0.5) -> str:
    replies: list[object] = []
    connection = Connection.open(simulation.nodes["a"], Level.DC_ONE)
    connection.send([[b"CLUSTER", b"FORGET", *words]], [replies.append])
    simulation.run_for(within_s)
    return str(replies[0])


def test_only_replica_is_forgotten_only_by_force() -> None:
    simulation = running(a_node("a", "one", (10,)), a_node("b", "one", (40,)))
    stop(simulation, "b")

    assert forget(simulation, b"b").startswith("ERR b has the last copy")
    assert forget(simulation, b"b", b"please") == "ERR syntax error"
    assert list(simulation.nodes["a"].engine.table.view.nodes) == ["a", "b"]
    assert forget(simulation, b"b", b"force") == OK
    assert list(simulation.nodes["a"].engine.table.view.nodes) == ["a"]


def test_replica_that_has_just_begun_to_hang_is_no_copy() -> None:
    simulation = running(a_node("a", "one", (10,)), a_node("b", "one", (40,)), a_node("c", "two", (10,)))
    stop(simulation, "b")
    simulation.nodes["c"].pause()

    assert forget(simulation, b"b", within_s=3.0).startswith("ERR b has the last copy")


def test_peers_have_forgotten_a_member_before_the_reply() -> None:
    simulation = running(a_node("a", "one"), a_node("b", "two"), a_node("c", "three"))
    stop(simulation, "c")
    connection = Connection.open(simulation.nodes["a"], Level.DC_ONE)
    known: list[list[str]] = []

    def replied(reply: object) -> None:
        known.append([str(reply), *sorted(simulation.nodes["b"].engine.table.view.nodes)])

    connection.send([[b"CLUSTER", b"FORGET", b"c", b"FORCE"]], [replied])
    simulation.run_for(0.5)

    assert known == [[OK, "a", "b"]]


@pytest.mark.parametrize("full", ["a", "b"])
def test_replica_that_could_not_store_its_writes_is_no_copy(full: str) -> None:
    gone = a_node("c", "two", (10,))
    simulation = running(a_node("a", "one", (10,)), a_node("b", "one", (40,)), gone)
    store = simulation.nodes[full].engine.store
    store.failure, store.has_unstored = "No space left on device", True
    simulation.run_for(1.0)
    stop(simulation, "c")

    assert forget(simulation, b"c").startswith("ERR c has the last copy")


@pytest.mark.parametrize("has_copied", [True, False])
def test_successor_counts_as_a_copy_when_it_has_copied(has_copied: bool) -> None:
    simulation = running(*[a_node(name, rack, (token,)) for name, rack, token in TWO_RACKS])
    if not has_copied:
        simulation.isolate(["d"])
    stop(simulation, "b")
    assert forget(simulation, b"b", *[] if has_copied else [b"FORCE"]) == OK
    simulation.isolate(["d"])
    simulation.run_for(1.5)

    assert (forget(simulation, b"d") == OK) is has_copied


def test_two_replicas_that_are_forgotten_at_once_do_not_count_on_each_other() -> None:
    simulation = running(*[a_node(name, rack, (token,)) for name, rack, token in TWO_RACKS])
    stop(simulation, "b", "d")
    replies: list[object] = []

    connection = Connection.open(simulation.nodes["a"], Level.DC_ONE)
    connection.send([[b"CLUSTER", b"FORGET", name] for name in (b"b", b"d")], [replies.append] * 2)
    simulation.run_for(0.5)

    assert ["has the last copy" in str(reply) for reply in replies] == [True, True]
    assert list(simulation.nodes["a"].engine.table.view.nodes) == ["a", "b", "c", "d"]


def test_replica_that_has_lost_its_data_is_no_copy() -> None:
    simulation = running(*[a_node(name, rack, (token,)) for name, rack, token in TWO_RACKS])
    simulation.isolate(["d"])
    stop(simulation, "b")
    simulation.restart("b")
    simulation.run_for(1.0)

    assert simulation.nodes["a"].engine.roster.peers["b"].is_up
    assert forget(simulation, b"d").startswith("ERR d has the last copy")


def test_majority_that_may_have_the_only_copies_of_writes_is_forgotten_only_by_force() -> None:
    simulation = nobody_yet()
    for name in "abc":
        simulation.add(a_node(name, f"rack-{name}"), seeds=["a"])
    simulation.give_disks()
    for node in simulation.nodes.values():
        node.start()
    wait_serving(simulation)
    stop(simulation, "a")
    assert simulation.ask("b", Level.DC_QUORUM, b"SET", b"k", b"v") == b"+OK\r\n"
    stop(simulation, "b", "c")
    simulation.restart("a")
    simulation.run_for(4.0)

    assert forget(simulation, b"b").startswith("ERR b may have acknowledged writes")
    simulation.restart("c")
    simulation.run_for(1.0)
    assert forget(simulation, b"b") == OK
    assert simulation.ask("a", Level.DC_QUORUM, b"GET", b"k") == b"$1\r\nv\r\n"


@pytest.mark.parametrize("racks", ["x", "xyz"])
def test_datacenter_that_has_stopped_in_order_is_forgotten_only_by_force(racks: str) -> None:
    simulation = nobody_yet()
    heirs = [a_node("a", "one", (10,)), a_node("b", "one", (40,))]
    for node in [*heirs, *[a_node(name, name, (10,), "old") for name in racks]]:
        simulation.add(node, seeds=["a"])
    simulation.give_disks()
    for one in simulation.nodes.values():
        one.start()
    wait_serving(simulation)
    simulation.run_for(1.0)
    for name in racks:  # the node that is asked sees nothing of this
        simulation.network.cut(name, "b")
        simulation.network.cut("b", name)
    simulation.run_for(4.0)
    assert simulation.ask("x", Level.DC_QUORUM, b"SET", b"k", b"v") == b"+OK\r\n"
    for name in racks:
        simulation.nodes[name].turn(partial(simulation.nodes[name].engine.set_state, NodeState.STANDBY))
    simulation.run_for(1.0)
    stop(simulation, *racks)
    simulation.network.heal()
    simulation.run_for(5.0)

    for name in racks:
        assert "may have acknowledged writes" in forget(simulation, name.encode())
        assert forget(simulation, name.encode(), b"FORCE") == OK


def test_wiped_node_that_has_met_no_replica_does_not_forget_one_with_a_disk() -> None:
    simulation = nobody_yet()
    nodes = (a_node("a", "one", (10,)), a_node("b", "two", (10,)))
    for node in nodes:
        added = simulation.add(node, seeds=["a", "b"])
        added.settings = evolve(added.settings, nodes=nodes)
    simulation.give_disks()
    simulation.restart("a")
    simulation.run_for(8.0)

    assert forget(simulation, b"b").startswith("ERR b may have data, and this node has started empty")
