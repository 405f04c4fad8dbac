"""A cluster is created once: when all its nodes answer and are empty, and no machine knows an earlier one."""

from itertools import permutations

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

NODES = "a1 b1 c1"
with_both_files = pytest.mark.parametrize("seeds", [None, NODES], ids=["listed", "seeds"])


def cluster_id(cluster: SimCluster) -> int:
    """The one id that all running nodes have."""
    (found,) = {int(cluster.info(node)["cluster_id"], 16) for node in cluster.running}
    assert found
    return found


def assert_serves(cluster: SimCluster) -> None:
    cluster.wait_settled()
    assert cluster_id(cluster)
    assert {cluster.ask(node, "SET key v") for node in cluster.running} == {"OK"}
    assert not cluster.logged("data.given_up")


def assert_waits(cluster: SimCluster, words: str) -> None:
    for node in cluster.running:
        assert words in cluster.why_not_ready(node)
        assert not cluster.accepts_clients(node)


def unmounted(seeds: str | None) -> SimCluster:
    """All nodes of a cluster run without their data."""
    cluster = SimCluster.started(seeds=seeds, storage="disk")
    cluster.kill()
    cluster.wipe(NODES)
    cluster.start()
    cluster.wait(5)
    return cluster


@pytest.mark.sampled("order0")
@with_both_files
@pytest.mark.parametrize("order", list(permutations(NODES.split())))
def test_a_new_cluster_serves_when_its_last_node_has_started(
    order: tuple[str, ...], seeds: str | None
) -> None:
    cluster = SimCluster(seeds=seeds, storage="disk")
    for node in order[:2]:
        cluster.start(node)
        cluster.wait(5)
        assert_waits(cluster, "a new cluster needs all its nodes and seeds")
    assert order[2] in cluster.admin(order[0], "/api/create")["error"]

    cluster.start(order[2])

    assert_serves(cluster)


@with_both_files
def test_a_node_in_memory_that_starts_first_founds_the_cluster_with_the_disks(seeds: str | None) -> None:
    steps = "start b1; wait 5; start a1; wait 5; start c1; settle; write; expect-no-problem a1"
    if seeds:  # its file must show that others keep data
        steps = f"edit {NODES}; {steps}"
    check(steps, racks={"b": "memory"}, seeds=seeds, is_cold=True)


@with_both_files
def test_a_node_in_memory_that_restarts_before_the_creation_has_lost_nothing(seeds: str | None) -> None:
    steps = "start a1 b1; wait 0.05; stop a1; settle; write; expect-no-problem a1"
    check(steps, racks={"a": "memory"}, seeds=seeds, is_cold=True)


def test_empty_nodes_begin_no_second_cluster_with_the_ring_that_a_node_in_memory_remembers() -> None:
    steps = f"stop; unmount {NODES}; start a1 c1; wait 4; kill; edit a1 b1 c1 c2; start; wait 5"
    check(f"{steps}; expect-waiting c2", racks={"c": "memory"})


def test_nodes_may_get_other_addresses_before_the_creation() -> None:
    steps = "start a1 c1; wait 1; kill a1; move a1 a1x; move b1 b1x; set cluster.seeds a1x,b1x"
    check(f"{steps}; settle; write", seeds="a1 b1", is_cold=True)


def test_a_cache_with_the_name_of_a_database_leaves_its_record() -> None:
    cluster = SimCluster.started(storage="disk")
    cluster.stop()
    cluster.wipe(NODES, storage="memory")
    cluster.start()
    assert_serves(cluster)
    assert all(map(cluster.cluster_id, cluster.nodes))


@with_both_files
def test_no_loss_can_be_accepted_before_the_creation(seeds: str | None) -> None:
    cluster = SimCluster(seeds=seeds, storage="disk")
    cluster.start("b1")
    cluster.wait(5)
    assert "knows of no cluster yet" in cluster.admin("b1", "/api/accept-loss")["error"]
    cluster.wait(5)
    assert_waits(cluster, "a new cluster needs all its nodes and seeds")
    cluster.start("a1 c1")
    assert_serves(cluster)


def test_a_node_in_memory_that_has_been_beside_disks_does_not_begin_as_a_cache() -> None:
    steps = f"write; stop {NODES}; unmount {NODES}; start a1; wait 6; expect-waiting a1 cluster.id"
    check(steps, racks={"a": "memory"}, seeds=NODES)


@with_both_files
def test_nodes_without_their_data_create_a_cluster_only_by_command(seeds: str | None) -> None:
    cluster = unmounted(seeds)
    assert_waits(cluster, "trio-dynomite create")
    assert "only 3 of 4" in cluster.admin("b1", "/api/create", nodes=4)["error"]

    assert cluster.admin("b1", "/api/create", nodes=3) == {"created": True}

    assert_serves(cluster)
    assert cluster.admin("c1", "/api/create") == {"created": False}


@with_both_files
def test_one_machine_that_knows_an_earlier_cluster_stops_the_creation(seeds: str | None) -> None:
    cluster = SimCluster.started("c1", seeds=seeds and "c1", storage="disk")
    cluster.kill()
    cluster.wipe("c1")
    cluster.add("a1 b1")
    cluster.configure({"cluster.seeds": seeds})
    cluster.edit(NODES)

    cluster.start()
    cluster.wait(6)

    assert "c1 says that cluster.id shows" in cluster.why_not_ready("a1")
    assert not any(map(cluster.accepts_clients, cluster.nodes))


@with_both_files
def test_the_command_creates_nothing_beside_a_node_with_data(seeds: str | None) -> None:
    story = check("kill; wipe a1 b1; start a1 b1; wait 4; end", seeds=seeds)
    cluster = story.stage.cluster
    assert "no answer has come from c1" in cluster.admin("a1", "/api/create")["error"]

    story.then("start c1; wait 4")

    assert not cluster.admin("a1", "/api/create").get("created")
    story.then("expect-refused a1 NOREPLICAS; expect-ready c1")


@pytest.mark.sampled
@with_both_files
@pytest.mark.parametrize("gap_s", [0.001, 0.1, 0.19, 0.3])
def test_two_creators_create_the_same_cluster(gap_s: float, seeds: str | None) -> None:
    cluster = unmounted(seeds)
    cluster.delay("a1", "b1", 0.1)
    cluster.delay("b1", "c1", 0.1)
    cluster.admin("a1", "/api/create", within_s=gap_s)  # it goes on asking

    cluster.admin("c1", "/api/create")

    assert_serves(cluster)


@pytest.mark.sampled("0.0-a1-")
@with_both_files
@pytest.mark.parametrize("crashing", ["a1", NODES])
@pytest.mark.parametrize("after_s", [0.0, 0.002, 0.005, 0.02])
def test_a_creation_that_a_crash_interrupts_ends_by_itself(
    after_s: float, crashing: str, seeds: str | None
) -> None:
    cluster = SimCluster(seeds=seeds, storage="disk")
    cluster.start()
    cluster.wait_until(lambda: cluster.logged("cluster.identified"), every_s=0.0005)
    cluster.wait(after_s)
    cluster.kill(crashing, power=True)
    cluster.wait(1)

    cluster.start(crashing)

    assert_serves(cluster)


@pytest.mark.sampled
@with_both_files
def test_nodes_that_are_added_to_a_stopped_one_create_no_cluster(seeds: str | None) -> None:
    growth = "set cluster.seeds a1,b1,c1; add b1; add c1" if seeds else f"edit {NODES}"
    check(
        f"""
        write; kill; {growth}; start b1 c1; wait 6; expect-waiting b1 a1; expect-waiting c1 a1
        start a1; expect-ready b1 c1; read b1
        """,
        nodes="a1",
        seeds=seeds and "a1",
    )


@pytest.mark.parametrize(
    ("seeds", "growth", "loss"),
    [
        (None, f"stop a1; edit {NODES}; start", "wipe"),
        (None, f"stop a1; edit {NODES}; start", "replace"),
        ("a1", "add b1 joins=True; add c1 joins=True; start b1 c1", "wipe"),
    ],
    ids=["listed", "listed, without cluster.id", "joined"],
)
def test_a_node_that_is_restored_from_before_it_had_peers_waits_for_them(
    seeds: str | None, growth: str, loss: str
) -> None:
    check(
        f"""
        backup monday a1; {growth}; settle; write a1
        kill; {loss} a1; restore monday a1; start a1; wait 6; expect-waiting a1 accept-loss; try-read a1
        """,
        nodes="a1",
        seeds=seeds,
        has_defaults=True,
    )


def test_nodes_that_are_all_restored_wait_for_one_that_has_joined_since() -> None:
    steps = f"""
        backup monday; add b2 joins=True; start b2; settle; write a1; stop; restore monday; start {NODES}
        wait 8; expect-waiting a1 start b2; try-read a1; restart {NODES}; wait 8; try-read a1
        """
    check(steps, seeds=NODES, has_defaults=True, has_limits=True)


def test_an_empty_node_does_not_end_the_wait_for_those_that_have_joined() -> None:
    steps = """
        backup monday a1; add b1 joins=True; add c1 joins=True; start b1 c1; settle; write a1
        stop; restore monday a1; wipe c1; start c1 a1; wait 8; expect-waiting a1 start b1; try-read a1
        """
    check(steps, nodes="a1", seeds="a1", has_defaults=True, has_limits=True)


@pytest.mark.parametrize("seeds", [None, "a1"])
def test_a_node_that_has_stayed_alone_serves_its_backup(seeds: str | None) -> None:
    steps = "backup monday a1; kill; allow-loss; restore monday a1; start; expect-ready a1; read a1"
    check(steps, nodes="a1", seeds=seeds, has_defaults=True)


def test_a_cache_that_has_served_before_its_seed_joins_it_with_its_keys() -> None:
    cluster = SimCluster("a1 a2", seeds="a1")
    cluster.start("a2")
    cluster.wait(5)
    assert cluster.ask("a2", "SET early v") == "OK"
    cluster.start("a1")
    cluster.wait_settled()
    cluster.wait(5)
    assert (cluster.ring_of("a1"), cluster.ask("a1", "GET early")) == (["a1", "a2"], "v")


def test_a_power_failure_just_after_the_creation_needs_no_operator() -> None:
    """This storage syncs once a second. With this seed, the power fails within the first."""
    story = check("unplug; start; settle", storage="rocksdb", has_limits=True, seed=1)

    assert not story.operators_steps


@pytest.mark.parametrize("seed", [4, 8])
def test_seeds_of_one_rack_that_refuse_each_others_default_token_create_a_cluster(seed: int) -> None:
    check("write a1; read a2", nodes="a1 a2", seeds="a1 a2", seed=seed)


def test_nodes_that_only_join_create_no_cluster() -> None:
    settings = {"nodes.a1.joins": True, "nodes.a2.joins": True}
    story = check("start; wait 6; end", nodes="a1 a2", seeds="a1 a2", settings=settings, is_cold=True)

    assert "all nodes only join" in story.stage.cluster.why_not_ready("a1")
