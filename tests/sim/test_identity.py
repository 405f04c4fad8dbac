"""One cluster stays one, and two stay two, whatever their names are and whoever is at an address."""

import pytest
from attrs import evolve

from tests.sim.old.full_stop import members, on_disks, start
from tests.sim.old.joining import a_node, nobody_yet
from tests.sim.old.missing_data import VALUE, fill, values
from trio_dynomite.config.settings import Settings
from trio_dynomite.data.record import written
from trio_dynomite.data.stamp import cutoff_at, expiry_at
from trio_dynomite.model import Level, NodeState
from trio_dynomite.storage.authors import has_other_authors
from trio_dynomite.storage.redis.cells import FOREIGN
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"


def clusters(simulation: Simulation, *names: str) -> set[int]:
    """The clusters in which nodes hold themselves to be; 0: in none yet."""
    return {simulation.nodes[name].engine.roster.identity.cluster for name in names or simulation.nodes}


def elsewhere(settings: Settings, host: str) -> Settings:
    """The same names at other addresses."""
    return evolve(settings, nodes=tuple([evolve(node, host=host) for node in settings.nodes]))


def beside(simulation: Simulation, settings: Settings) -> Simulation:
    """Another cluster on the same network."""
    other = Simulation(settings, simulation.seed + 1)
    other.timeline, other.network = simulation.timeline, simulation.network
    return other


def keep(simulation: Simulation) -> None:
    """The records of all nodes outlive them."""
    for node in simulation.nodes.values():
        node.engine.roster.identity.durable_nodes = tuple(simulation.nodes)


@pytest.mark.parametrize("racks", [2, 3, 5])
def test_nodes_that_start_together_found_one_cluster(racks: int) -> None:
    for seed in range(3):
        simulation = Simulation(layout([1] * racks), seed)
        simulation.start()
        simulation.run_for(2.0)
        (cluster,) = clusters(simulation)
        assert cluster


def test_nodes_that_wait_beside_unread_files_found_nothing() -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    for name in (A, B):
        simulation.nodes[name].start()
        simulation.nodes[name].engine.roster.identity.durable_nodes = (A, B, C)
        simulation.nodes[name].engine.store.other_data = "data holds a snapshot"
    simulation.run_for(5.0)
    assert clusters(simulation, A, B) == {0}

    simulation.nodes[C].start()
    simulation.run_for(10.0)
    assert len(clusters(simulation) - {0}) == len(clusters(simulation)) == 1


def test_a_minority_founds_nothing_and_joins() -> None:
    simulation = Simulation(layout([1] * 5), seed=1)
    first, *others = simulation.nodes.values()
    for node in (first, others[0]):
        node.start()
    simulation.run_for(5.0)
    assert clusters(simulation, first.name, others[0].name) == {0}

    assert simulation.ask(first.name, Level.DC_ONE, b"SET", b"early", b"v") == b"+OK\r\n"
    for node in others[1:]:
        node.start()
    simulation.run_for(5.0)
    assert len(clusters(simulation) - {0}) == len(clusters(simulation)) == 1
    assert simulation.ask(others[-1].name, Level.DC_ONE, b"GET", b"early") == b"$1\r\nv\r\n"


def test_memory_cluster_reunites_after_restarts_in_a_partition() -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.start()
    simulation.run_for(2.0)
    (before,) = clusters(simulation)
    assert simulation.ask(C, Level.DC_QUORUM, b"SET", b"k", b"v") == b"+OK\r\n"
    simulation.isolate([C])
    for name in (A, B):
        simulation.crash(name)
    simulation.run_for(0.5)
    for name in (A, B):
        simulation.restart(name)
    simulation.run_for(8.0)
    assert clusters(simulation, A, B).isdisjoint({0, before})

    simulation.network.heal()
    simulation.run_for(5.0)
    assert len(clusters(simulation)) == 1
    assert simulation.ask(A, Level.DC_QUORUM, b"GET", b"k") == b"$1\r\nv\r\n"


def test_an_address_that_moves_to_another_cluster_does_not_join_the_two() -> None:
    settings = layout([1, 1, 1])
    ours = Simulation(settings, seed=1)
    ours.start()
    ours.run_for(2.0)
    assert ours.ask(A, Level.DC_QUORUM, b"SET", b"of ours", b"v") == b"+OK\r\n"
    ours.crash(C)

    theirs = beside(ours, elsewhere(settings, "elsewhere"))
    ours.nodes[C] = theirs.nodes[C]
    theirs.start()
    theirs.run_for(5.0)
    assert theirs.ask(A, Level.DC_QUORUM, b"SET", b"of theirs", b"v") == b"+OK\r\n"
    theirs.run_for(5.0)

    assert len(clusters(ours, A, B) | clusters(theirs)) == 2
    for name in theirs.nodes:
        assert theirs.ask(name, Level.DC_ONE, b"GET", b"of ours") == b"$-1\r\n"
    for name in (A, B):
        assert ours.ask(name, Level.DC_ONE, b"GET", b"of theirs") == b"$-1\r\n"


def test_cluster_gets_an_id_if_its_seeds_have_other_addresses_than_they_announce(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("trio_dynomite.testing.sim_node.PEER_PORT", 2)  # of the seeds only
    simulation = on_disks()
    simulation.run_for(12.0)

    (cluster,) = clusters(simulation)
    assert cluster


@pytest.mark.parametrize(("seeds", "seed_port"), [("xyz", 1), ("xy", 1), ("x", 2)])
def test_cluster_without_an_id_takes_no_caller_that_expects_another_node(
    seeds: str, seed_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("trio_dynomite.testing.sim_node.PEER_PORT", seed_port)  # the nodes announce 1
    ours = on_disks()
    fill(ours, "a")
    ours.run_for(5.0)
    ours.crash("c")
    for name in "xy":
        ours.add(a_node(name, f"rack-{name}"), seeds=list(seeds)).start()
    ours.nodes["c"] = ours.nodes["x"]  # it has the address of the stopped node

    ours.run_for(12.0)

    assert (members(ours, "a"), members(ours, "x")) == ("abc", "xy")


@pytest.mark.parametrize("seeds", ["xyz", "xy"])
def test_caller_without_an_id_joins_no_cluster_at_a_stopped_nodes_address(seeds: str) -> None:
    ours = on_disks(seeds="abcd")
    for name in "xy":
        ours.add(a_node(name, f"rack-{name}"), seeds=list(seeds)).start()
    ours.run_for(12.0)
    assert clusters(ours, *"abc") == {0}
    ours.crash("c")
    ours.nodes["c"] = ours.nodes["x"]

    ours.run_for(12.0)

    assert (members(ours, "a"), members(ours, "x")) == ("abc", "xy")


def in_memory(seeds: str, names: str) -> Simulation:
    simulation = nobody_yet()
    for name in names:
        simulation.add(a_node(name, f"rack-{name}"), seeds=list(seeds))
        simulation.move(name, name)
    start(simulation, names, 7.0)
    assert 0 not in clusters(simulation)
    fill(simulation, "a")
    return simulation


@pytest.mark.parametrize("hosts", [{"a": "b", "b": "a"}, {"a": "b"}, {"a": "x"}, {"a": "x", "b": "y"}])
def test_empty_seeds_at_other_addresses_take_the_node_that_kept_running(hosts: dict[str, str]) -> None:
    simulation = in_memory("abc", "abcd")
    for name in "abc":
        simulation.crash(name)
    for name, host in hosts.items():
        simulation.move(name, host)
    for node in simulation.nodes.values():
        node.seeds = [hosts.get(name, name) for name in "abc"]

    start(simulation, hosts, 6.0)

    assert members(simulation, "a") == "abcd"
    assert values(simulation, "a", Level.DC_ONE) == {VALUE}


def test_seeds_in_memory_that_founded_a_cluster_in_a_partition_rejoin() -> None:
    simulation = in_memory("ab", "abc")
    simulation.isolate("c")
    for name in "ab":
        simulation.crash(name)
    start(simulation, "ab", 8.0)
    assert len(clusters(simulation) - {0}) == 2

    simulation.network.heal()
    simulation.run_for(5.0)

    assert len(clusters(simulation)) == 1
    assert values(simulation, "a", Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("former", ["a member", "a seed that has left"])
def test_new_cluster_with_the_same_node_names_stays_apart_at_a_former_address(former: str) -> None:
    simulation = on_disks()
    simulation.run_for(5.0)
    if former == "a member":
        simulation.crash("b")
    else:
        simulation.nodes["c"].seeds.append("x")
    host = "b" if former == "a member" else "x"

    start(simulation, add_other_cluster(simulation, {"a": host, "b": "y"}, f"{host}y"), 10.0)

    assert (members(simulation, "c"), members(simulation, "other a")) == ("abc", "ab")
    assert len(clusters(simulation, "c", "other a") - {0}) == 2


def add_other_cluster(simulation: Simulation, hosts: dict[str, str], seeds: str) -> list[str]:
    """Add the nodes of a second cluster of the same name, at these hosts."""
    for name, host in hosts.items():
        simulation.add(evolve(a_node(name, f"rack-{name}"), host=host), list(seeds), name=f"other {name}")
        simulation.hosts[host] = f"other {name}"
    return [f"other {name}" for name in hosts]


def test_node_with_a_stopped_ones_name_and_address_stays_with_the_namesakes_of_running_ones() -> None:
    simulation = on_disks(seeds="ab", names="abcd")
    simulation.run_for(5.0)
    simulation.crash("c")

    start(simulation, add_other_cluster(simulation, {"a": "x", "b": "y", "c": "c"}, "xy"), 10.0)

    assert (members(simulation, "d"), members(simulation, "other c")) == ("abcd", "abc")
    assert len(clusters(simulation, "d", "other c") - {0}) == 2


def test_new_cluster_with_other_names_stays_apart_at_two_former_addresses() -> None:
    simulation = on_disks(seeds="ab")
    simulation.run_for(5.0)
    for name in "ab":
        simulation.crash(name)

    start(simulation, add_other_cluster(simulation, {"x": "a", "y": "y", "z": "b"}, "ay"), 10.0)

    assert (members(simulation, "c"), members(simulation, "other x")) == ("abc", "xyz")


@pytest.mark.parametrize("is_met", [False, True])
def test_node_without_its_list_yet_joins_a_cluster_that_meets_it_but_none_with_a_stale_seed(is_met) -> None:
    simulation = on_disks()
    simulation.run_for(5.0)
    simulation.add(a_node("x", "rack-x"), seeds=[]).is_list_empty = True
    if is_met:
        simulation.nodes["a"].engine.roster.members.seeds.meet(("x", 1))
    else:
        simulation.nodes["a"].seeds.append("x")

    start(simulation, "x", 6.0)

    assert members(simulation, "x") == ("abcx" if is_met else "x")


def test_new_cluster_at_a_seeds_former_address_ends_no_node() -> None:
    simulation = on_disks()
    simulation.run_for(5.0)
    for name in "abc":
        simulation.crash(name)
    simulation.move("b", "new")
    start(simulation, add_other_cluster(simulation, {"a": "b", "b": "y"}, "by"), 0.5)

    start(simulation, "b", 3.0)

    assert not simulation.nodes["b"].engine.roster.identity.is_taken


@pytest.mark.parametrize("host", ["b", "d"], ids=["a member", "a seed"])
def test_other_cluster_ends_no_node_whose_cluster_has_no_id(host: str) -> None:
    simulation = on_disks(seeds="abcd")
    assert clusters(simulation) == {0}
    for name in "abc":
        simulation.crash(name)
    simulation.move("c", "new")
    start(simulation, add_other_cluster(simulation, {"a": "x", "b": host, "c": "y"}, "xy"), 5.0)

    start(simulation, "c", 3.0)

    assert not simulation.nodes["c"].engine.roster.identity.is_taken
    assert simulation.nodes["other b"].engine.roster.peers["c"].node.host == "y"


@pytest.mark.parametrize("seeds", ["a", "ab"])
def test_new_node_with_a_members_name_is_ended_by_its_seeds(seeds: str) -> None:
    simulation = on_disks(seeds)

    start(simulation, add_other_cluster(simulation, {"c": "x"}, seeds), 3.0)

    assert simulation.nodes["other c"].engine.roster.identity.is_taken


def test_stored_members_that_meet_before_a_foreign_seed_refuses_them_serve(monkeypatch) -> None:
    simulation = on_disks()
    simulation.run_for(5.0)
    for name in "abc":
        simulation.crash(name)
    start(simulation, add_other_cluster(simulation, {"a": "c", "b": "y"}, "cy"), 8.0)
    with monkeypatch.context() as slow_list:
        slow_list.setattr("trio_dynomite.testing.sim_node.ask_seeds", lambda node, turn: None)
        start(simulation, "ab", 0.5)

    simulation.run_for(8.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"v") == b"+OK\r\n"


def test_node_with_data_of_another_cluster_is_refused() -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.give_disks()
    other = Simulation(layout([1, 1, 1]), seed=2)
    other.give_disks()
    for each in (simulation, other):
        each.start()
        keep(each)
        each.run_for(2.0)
        assert each.ask(A, Level.DC_QUORUM, b"SET", b"k", b"%d" % each.seed) == b"+OK\r\n"
        each.run_for(1.0)
    simulation.crash(C)
    simulation.nodes[C].disk = other.nodes[C].disk
    simulation.run_for(2.0)
    simulation.restart(C)
    simulation.nodes[C].engine.store.is_restored = True
    keep(simulation)
    simulation.run_for(10.0)

    assert simulation.nodes[C].engine.own.state is not NodeState.NORMAL
    assert simulation.ask(A, Level.DC_QUORUM, b"GET", b"k") == b"$1\r\n1\r\n"
    assert any(f"{C} peer.refuses" in note and "they are two" in note for note in simulation.notes)


def test_node_with_data_says_that_its_peers_in_memory_are_another_cluster() -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.start()
    simulation.run_for(2.0)
    simulation.crash(C)
    simulation.restart(C)
    identity = simulation.nodes[C].engine.roster.identity
    identity.durable_nodes, identity.founders = (C,), frozenset([2**64 - 1])
    simulation.run_for(5.0)

    assert identity.is_refused
    assert [name for name, reason in identity.refusals().items() if "they are two" in reason] == [A, B]


def second_run(simulation: Simulation, name: str) -> tuple[SimNode, list[str]]:
    """Start a second node of that name, at another address; what it is told before it ends."""
    second = SimNode(simulation, name, elsewhere(simulation.settings, "another machine"))
    second.run_number = 100
    second.start()
    told: list[str] = []
    second.engine.roster.identity.on_taken = told.append
    return second, told


@pytest.mark.parametrize("racks", [2, 3])
def test_the_second_of_two_nodes_with_one_name_is_asked_to_end(racks: int) -> None:
    simulation = Simulation(layout([1] * racks), seed=1)
    simulation.start()
    simulation.run_for(1.0)
    replies: list[bytes] = []
    second, told = second_run(simulation, B)
    for number in range(100):
        simulation.call(A, Level.DC_QUORUM, [b"SET", b"k%d" % number, b"v"], replies.append)
        simulation.run_for(0.02)

    assert len(told) == 1
    assert told[0].startswith(f"another node '{B}' is connected, from {B} port 1, and runs")
    assert second.engine.own.state is NodeState.JOINING
    assert replies == [b"+OK\r\n"] * 100


def test_node_refutes_the_entries_of_a_namesake_only_now_and_then() -> None:
    simulation = on_disks()
    node = simulation.nodes["a"]
    known = node.engine.roster.members

    for _ in range(100):
        node.turn(lambda: known.hear([evolve(known.own, incarnation=known.own.incarnation + 1)]))
        simulation.run_for(0.005)

    assert len([note for note in simulation.notes if "member.contradicted" in note]) == 3


@pytest.mark.parametrize("power", [False, True])
def test_node_restarted_elsewhere_replaces_its_dead_run(power: bool) -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.start()
    simulation.run_for(1.0)
    simulation.crash(B, power=power)
    second, told = second_run(simulation, B)
    simulation.nodes[B] = second
    simulation.run_for(6.0)

    assert not told
    assert second.engine.own.state is NodeState.NORMAL
    assert len(clusters(simulation)) == 1


def test_older_nodes_take_part_and_join_when_they_are_upgraded() -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    older = simulation.nodes[A], simulation.nodes[B]
    for node in simulation.nodes.values():
        node.start()
    for node in older:
        node.engine.own.abilities = 0
        node.engine.roster.identity.run = 0
    simulation.run_for(4.0)
    assert clusters(simulation) == {0}

    for node in older:
        assert simulation.ask(C, Level.DC_QUORUM, b"SET", node.name.encode(), b"v") == b"+OK\r\n"
        simulation.crash(node.name)
        simulation.run_for(1.0)
        node.start()
        simulation.run_for(4.0)
        assert simulation.ask(node.name, Level.DC_ONE, b"GET", node.name.encode()) == b"$1\r\nv\r\n"
    (cluster,) = clusters(simulation)
    assert cluster


def test_nodes_that_place_primaries_differently_refuse_each_other() -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    edited = simulation.nodes[C]
    edited.settings = evolve(edited.settings, cluster=evolve(edited.settings.cluster, primaries="one rack"))

    simulation.crash(C)
    simulation.restart(C)
    simulation.run_for(3.0)

    for name, other in ((A, C), (C, A)):
        peer = simulation.nodes[name].engine.roster.peers[other]
        assert not peer.is_open
        assert "primaries: one rack" in peer.refusal


@pytest.mark.parametrize("racks", [1, 3])
@pytest.mark.parametrize(
    "write", [b"SET %d v", b"INCR %d", b"SADD %d m", b"HINCRBY %d f 1", b"ZINCRBY %d 1 m"]
)
def test_records_on_a_storage_server_show_whether_there_were_other_nodes(racks: int, write: bytes) -> None:
    simulation, name = Simulation(layout([1] * racks), 1), "d1r1n1"
    simulation.give_servers()
    simulation.start()
    for number in range(20):
        simulation.ask(name, Level.DC_QUORUM, *(write % number).split())
    simulation.run_for(0.5)
    simulation.crash(name)
    simulation.restart(name)
    simulation.run_for(1.0)

    engine = simulation.nodes[name].engine
    assert has_other_authors(engine.store, engine.node.id) == (racks > 1)


@pytest.mark.parametrize("stamp", [FOREIGN, expiry_at(1000), cutoff_at(1000)])
def test_a_timestamp_that_no_node_has_given_is_no_sign_of_another_node(stamp: int) -> None:
    simulation = Simulation(layout([1]), 1)
    simulation.start()
    engine = simulation.nodes["d1r1n1"].engine
    engine.store.set(0, b"k", written(stamp, b"v"))

    assert not has_other_authors(engine.store, engine.node.id)


def test_gossip_of_two_clusters_without_ids_stays_apart() -> None:
    simulation = on_disks(seeds="abcd")
    assert clusters(simulation) == {0}
    simulation.crash("b")

    start(simulation, add_other_cluster(simulation, {"a": "b", "b": "y"}, "byz"), 6.0)

    assert simulation.nodes["c"].engine.roster.peers["b"].node.host == "b"
    assert not [note for note in simulation.notes if "gossip.refused" in note or "gossip.conflict" in note]
