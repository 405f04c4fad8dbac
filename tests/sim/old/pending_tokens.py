"""A node with tokens that is new in a running cluster copies first, and owns later."""

import random

import pytest
from attrs import evolve

from tests.sim.old.joining import Writer, a_node, diverged, nobody_yet, wait_serving
from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.config.settings import Cluster
from trio_dynomite.coordinator.moves.pending import Pending
from trio_dynomite.model import Level, NodeState
from trio_dynomite.server.report.troubles import Troubles
from trio_dynomite.testing.disk import SimDisk
from trio_dynomite.testing.sim_node import PEER_PORT, SimNode
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("all_slots")  # tokens are slots

KEYS = [b"k:%d" % number for number in range(40)]


def filled(*names: str, cluster: Cluster | None = None, token: int = 16383) -> Simulation:
    simulation = nobody_yet(cluster=cluster)
    for name in names:
        simulation.add(a_node(name, f"rack-{name}", (token,)), seeds=["a", "nobody"]).start()
    wait_serving(simulation)
    for key in KEYS:
        assert simulation.ask("a", Level.DC_QUORUM, b"SET", key, b"v") == b"+OK\r\n"
    return simulation


def start_slowly(simulation: Simulation, name: str, rack: str, token: int, *seeds: str) -> SimNode:
    """Start a node whose copying does not end before `hurry`."""
    node = simulation.add(a_node(name, rack, (token,)), seeds=list(seeds))
    node.start()
    node.engine.moves.learning.rate = 100
    return node


def hurry(node: SimNode) -> None:
    node.engine.moves.learning.rate = 1 << 30


def is_readable(simulation: Simulation) -> bool:
    return {simulation.ask("a", Level.DC_QUORUM, b"GET", key) for key in KEYS} == {b"$1\r\nv\r\n"}


def owners(simulation: Simulation) -> set[str]:
    return {name for name, node in simulation.nodes["a"].engine.table.view.nodes.items() if node.tokens}


def test_a_node_that_is_killed_while_it_copies_costs_no_replica() -> None:
    simulation = filled("a", "b")
    writer = Writer(simulation, "a")
    node = start_slowly(simulation, "new", "rack-a", 8191, "b")
    simulation.run_for(1.0)
    assert node.engine.moves.learning.uncopied
    assert not node.is_serving

    simulation.crash("new")
    simulation.run_for(1.5)
    assert is_readable(simulation)
    assert owners(simulation) == {"a", "b"}

    writer.begin()
    node.start()
    simulation.run_for(0.1)
    wait_serving(simulation)
    writer.is_running = False
    simulation.run_for(1.0)
    assert owners(simulation) == {"a", "b", "new"}
    assert not writer.refused
    writer.check("new")
    assert not diverged(simulation)


def test_the_nodes_of_a_new_rack_wait_for_each_other() -> None:
    simulation = filled("a")
    slow = start_slowly(simulation, "slow", "rack-b", 8191, "a")
    simulation.run_for(0.3)
    fast = simulation.add(a_node("fast", "rack-b", (16383,)), seeds=["a"])
    fast.start()
    simulation.run_for(2.0)
    assert fast.engine.moves.learning.has_copied
    assert fast.engine.store.key_count(0, 8191) == 0
    assert owners(simulation) == {"a"}

    epoch = simulation.nodes["a"].engine.table.view.epoch
    hurry(slow)
    wait_serving(simulation)
    assert owners(simulation) == {"a", "fast", "slow"}
    assert simulation.nodes["a"].engine.table.view.epoch == epoch + 1  # neither has owned the whole rack
    assert is_readable(simulation)


def test_a_rack_waits_while_a_replica_of_any_new_node_lacks_data(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = filled("a")
    with monkeypatch.context() as patch:
        patch.setattr(Pending, "_why_wait", lambda self: "waits" if self.roster.node.name == "held" else "")
        start_slowly(simulation, "free", "rack-b", 8191, "a")
        start_slowly(simulation, "held", "rack-b", 16383, "a")
        simulation.run_for(0.3)
        for name in ("free", "held"):
            hurry(simulation.nodes[name])
        while not all(node.engine.moves.learning.has_copied for node in simulation.nodes.values()):
            simulation.run_for(0.1)
        simulation.run_for(0.5)
        assert owners(simulation) == {"a"}

    wait_serving(simulation)
    assert owners(simulation) == {"a", "free", "held"}


@pytest.mark.parametrize("is_forgotten", [False, True])
def test_a_new_rack_waits_for_a_node_that_is_killed_while_it_copies(is_forgotten: bool) -> None:
    simulation = filled("a")
    killed = start_slowly(simulation, "killed", "rack-b", 8191, "a")
    other = start_slowly(simulation, "other", "rack-b", 16383, "a")
    simulation.run_for(0.5)
    simulation.crash("killed")
    hurry(other)
    simulation.run_for(5.0)
    assert other.engine.store.key_count(0, 8191) == 0
    assert why_not_ready(other.engine).endswith("start killed, or use CLUSTER FORGET")

    if is_forgotten:
        simulation.nodes["a"].turn(lambda: simulation.nodes["a"].engine.roster.members.forget("killed"))
    else:
        killed.start()
    simulation.run_for(0.1)
    wait_serving(simulation, "a", "other")
    assert owners(simulation) == ({"a", "other"} if is_forgotten else {"a", "killed", "other"})
    assert is_readable(simulation)


@pytest.mark.parametrize(("asker", "seed"), [("new", "a"), ("a", "new")])
def test_an_empty_node_that_has_served_alone_copies_first_after_meet(asker: str, seed: str) -> None:
    simulation = filled("a")
    node = start_slowly(simulation, "new", "rack-a", 8191)
    simulation.run_for(3.0)
    assert node.is_serving

    members = simulation.nodes[asker].engine.roster.members
    simulation.nodes[asker].turn(lambda: members.seeds.meet((seed, PEER_PORT)))
    simulation.run_for(1.0)
    assert node.engine.moves.learning.uncopied
    assert owners(simulation) == {"a"}
    assert is_readable(simulation)

    hurry(node)
    wait_serving(simulation)
    assert owners(simulation) == {"a", "new"}
    assert is_readable(simulation)


def test_an_owner_that_restarts_empty_stays_in_the_ring() -> None:
    simulation = filled("a", "b", "c")
    epoch = simulation.nodes["a"].engine.table.view.epoch

    simulation.crash("c")
    simulation.nodes["c"].start()
    simulation.run_for(0.1)
    wait_serving(simulation)

    assert simulation.nodes["a"].engine.table.view.epoch == epoch
    assert not diverged(simulation)


def test_a_token_of_another_partitioner_may_cut_a_slot() -> None:
    simulation = filled("a", cluster=Cluster(partitioner="murmur"), token=(1 << 32) - 1)
    node = start_slowly(simulation, "new", "rack-a", (1 << 31) + 5, "a")
    simulation.run_for(1.0)
    assert node.engine.moves.learning.slots == set(range(8193))
    assert owners(simulation) == {"a"}

    hurry(node)
    wait_serving(simulation)
    assert owners(simulation) == {"a", "new"}
    assert is_readable(simulation)


def processes(simulation: Simulation, *seeds: str) -> list[SimNode]:
    """Add the two nodes of one table, whose file lists both."""
    nodes = (a_node("new", "rack-a", (4095,)), a_node("new-2", "rack-a", (8191,)))
    listed = tuple([evolve(one, host="machine", announce_host=one.name) for one in nodes])
    made = [simulation.add(one, list(seeds)) for one in listed]
    for node in made:
        cluster = evolve(node.settings.cluster, processes=2)
        node.settings = evolve(node.settings, cluster=cluster, nodes=listed)
    return made


@pytest.mark.parametrize("pause_s", [0.0, 0.5])
def test_all_processes_of_a_new_machine_copy_first(pause_s: float) -> None:
    simulation = filled("a", "b")
    nodes = processes(simulation, "a")
    for node in nodes:
        node.start()
        node.engine.moves.learning.rate = 100
        simulation.run_for(pause_s)
    simulation.run_for(0.5)
    assert owners(simulation) == {"a", "b"}
    assert is_readable(simulation)

    for node in nodes:
        hurry(node)
    wait_serving(simulation)
    assert owners(simulation) == {"a", "b", "new", "new-2"}
    assert is_readable(simulation)


def test_a_process_that_has_never_started_owns_nothing() -> None:
    simulation = filled("a", "b")
    node, _ = processes(simulation, "a")
    for _ in range(2):  # as a new node, then as an owner without its data
        node.start()
        simulation.run_for(0.1)
        while node.engine.moves.pending.is_waiting:
            simulation.run_for(0.1)
        simulation.run_for(2.0)
        assert len({simulation.nodes[name].engine.table.view.ring for name in ("a", "b", "new")}) == 1
        assert owners(simulation) == {"a", "b", "new"}
        simulation.crash("new")


def test_the_processes_of_the_first_machine_begin_the_ring_together() -> None:
    simulation = nobody_yet()
    first, _ = processes(simulation, "new", "nobody")
    first.start()
    while not first.engine.roster.members.is_introduced:
        simulation.run_for(0.1)
    assert [node.tokens for node in first.engine.table.view.nodes.values()] == [(4095,), (8191,)]


def test_a_drained_node_takes_no_tokens_and_its_rack_says_so() -> None:
    simulation = filled("a")
    slow = start_slowly(simulation, "slow", "rack-b", 8191, "a")
    drained = start_slowly(simulation, "drained", "rack-b", 16383, "a")
    simulation.run_for(0.3)
    hurry(drained)
    while not drained.engine.moves.learning.has_copied:
        simulation.run_for(0.05)
    drained.turn(lambda: drained.engine.set_state(NodeState.STANDBY))
    hurry(slow)
    simulation.run_for(6.0)
    assert owners(simulation) == {"a"}
    assert why_not_ready(slow.engine) == "it waits for drained, which is drained: let it serve again"
    for node in (slow, drained):  # `data_missing` would advise to give data up
        assert [one.kind for one in Troubles(node.front).look()] == ["tokens_pending"]

    drained.turn(lambda: drained.engine.set_state(NodeState.NORMAL))
    wait_serving(simulation)
    assert owners(simulation) == {"a", "slow", "drained"}


def meet_before_a_slow_seed(simulation: Simulation) -> list[SimNode]:
    nodes = [start_slowly(simulation, name, f"rack-{name}", 16383, "a", "x", "y") for name in "xy"]
    for node in nodes:
        node.engine.roster.members.seeds.silent = [("a", PEER_PORT)]
    simulation.run_for(1.0)
    assert not any(node.engine.roster.has_served for node in nodes)
    return nodes


def test_new_nodes_that_meet_before_a_seed_answers_begin_no_ring() -> None:
    simulation = filled("a")
    simulation.nodes["a"].pause()
    nodes = meet_before_a_slow_seed(simulation)

    simulation.nodes["a"].resume()
    simulation.run_for(1.0)
    assert owners(simulation) == {"a"}

    for node in nodes:
        hurry(node)
    wait_serving(simulation)
    assert owners(simulation) == {"a", "x", "y"}
    assert is_readable(simulation)


def test_new_nodes_begin_no_ring_while_the_other_seed_hangs() -> None:
    simulation = filled("a")
    simulation.nodes["a"].pause()
    nodes = [simulation.add(a_node(name, f"rack-{name}"), seeds=["a", "x", "y"]) for name in "xy"]
    for node in nodes:
        node.start()
    simulation.run_for(6.0)
    assert not any(node.engine.roster.has_served for node in nodes)

    simulation.nodes["a"].resume()
    wait_serving(simulation)
    assert is_readable(simulation)


def test_new_nodes_begin_a_ring_if_the_other_seed_stays_silent() -> None:
    simulation = nobody_yet()
    meet_before_a_slow_seed(simulation)
    wait_serving(simulation)


def test_a_node_that_was_copying_and_starts_first_waits_for_the_owners() -> None:
    simulation = nobody_yet()
    owner = simulation.add(a_node("a", "rack-a", (16383,)), seeds=["a"])
    first, last = (
        simulation.add(a_node(name, "rack-b", (token,)), seeds=["a"])
        for name, token in (("first", 8191), ("last", 16383))
    )
    for node in (owner, first, last):
        node.disk = SimDisk(random.Random(1))
    owner.start()
    wait_serving(simulation, "a")
    for key in KEYS:
        assert simulation.ask("a", Level.DC_QUORUM, b"SET", key, b"v") == b"+OK\r\n"
    for node in (first, last):
        node.start()
        node.engine.moves.learning.rate = 100
    simulation.run_for(1.0)
    for name in simulation.nodes:
        simulation.crash(name)

    first.start()
    simulation.run_for(4.0)
    owner.start()
    simulation.run_for(4.0)
    assert owners(simulation) == {"a"}
    assert is_readable(simulation)

    last.start()
    simulation.run_for(0.1)
    wait_serving(simulation)
    assert owners(simulation) == {"a", "first", "last"}
    assert is_readable(simulation)


@pytest.mark.parametrize("mistake", ["token", "partitioner"])
def test_new_nodes_that_a_seed_refuses_begin_no_ring(mistake: str) -> None:
    simulation = filled("a", "b")
    nodes = [simulation.add(a_node(f"0{rack}", f"rack-{rack}", (16383,)), ["0a", "0b", "a"]) for rack in "ab"]
    for node in nodes:
        if mistake == "partitioner":
            node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, partitioner="murmur"))
        node.start()
        node.engine.roster.members.seeds.silent = [("a", PEER_PORT)]
    simulation.run_for(5.0)
    assert not any(node.engine.roster.members.is_introduced for node in nodes)


def test_taken_token_is_not_granted_through_another_new_node() -> None:
    simulation = filled("a")
    wrong = start_slowly(simulation, "0", "rack-a", 16383, "a")
    simulation.run_for(0.3)
    simulation.nodes["a"].pause()
    right = start_slowly(simulation, "right", "rack-b", 16383, "a", "0")
    right.engine.roster.members.seeds.silent = [("a", PEER_PORT)]
    wrong.seeds = ["a", "right"]
    simulation.run_for(0.8)
    simulation.nodes["a"].resume()
    hurry(right)
    simulation.run_for(6.0)
    assert owners(simulation) == {"a", "right"}
    assert not wrong.engine.roster.has_served
    assert is_readable(simulation)


def test_refused_nodes_without_tokens_begin_no_ring_after_a_restart() -> None:
    simulation = filled("a")
    nodes = [simulation.add(a_node(name, f"rack-{name}"), ["a", "x", "y"]) for name in "xy"]
    for node in nodes:
        node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, name="misspelt"))
        node.start()
        node.engine.store.is_restored = True  # it wrote an empty snapshot when it stopped
        node.engine.roster.members.seeds.silent = [("a", PEER_PORT)]
    simulation.run_for(4.0)
    assert not any(node.engine.roster.members.is_introduced for node in nodes)
