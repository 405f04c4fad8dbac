"""A node with tokens that is new in a running cluster copies first, and owns later."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

KEYS = [f"key:{number}" for number in range(40)]
SLOWLY, BRISKLY, QUICKLY = 100, 700, 1 << 30
"""Bytes a second. At these, half of the keys take about seven seconds, one second, and no time."""


def filled(nodes="a1", settings=None, storage="memory", seeds="a1 nobody"):
    tokens = {f"nodes.{node}.tokens": (63,) for node in nodes.split()}
    cluster = SimCluster.started(nodes, storage=storage, seeds=seeds, settings=tokens | (settings or {}))
    assert set(cluster.ask_each("a1", [f"SET {key} v" for key in KEYS])) == {"OK"}
    return cluster


def add(cluster, node, token, rate=SLOWLY, seeds="a1"):
    settings = {f"nodes.{node}.tokens": (token,), "repair.move_rate": rate, "cluster.seeds": seeds}
    cluster.add(node, settings=settings)


def join(cluster, node, token, rate=SLOWLY, seeds="a1"):
    add(cluster, node, token, rate, seeds)
    cluster.start(node)


def is_readable(cluster):
    return set(cluster.ask_each("a1", [f"GET {key}" for key in KEYS])) == {"v"}


def owners(cluster, at="a1"):
    return " ".join(sorted({node for key in KEYS for node in cluster.replicas(at, key)}))


def is_copying(cluster, node):
    return cluster.why_not_ready(node) == "it copies the slots of its tokens"


def slots(cluster, node):
    return cluster.ask_each("a1", [f"CLUSTER KEYSLOT {key}" for key in cluster.stored_keys(node)])


def why_stuck(cluster):
    return str([one for one in cluster.status("a1")["problems"] if one["kind"] == "move_stuck"])


def have_begun_a_ring(cluster, nodes):
    return any([cluster.logged("members.introduced", node) for node in nodes.split()])


@pytest.mark.thorough
def test_a_node_that_is_killed_while_it_copies_costs_no_replica():
    outcome = check(
        """
        add a2 tokens=(31,); set repair.move_rate 100 a2; start a2; wait 1; expect-waiting a2 copies the slots
        kill a2; wait 1.5; read a1; write a1
        set repair.move_rate 1000000000 a2; load 0.004; start a2; expect-ready a2; wait 0.3
        """,
        nodes="a1 b1",
        seeds="a1 b1",
        storage="memory",
        settings={"nodes.a1.tokens": (63,), "nodes.b1.tokens": (63,)},
    )

    assert owners(outcome.stage.cluster) == "a1 a2 b1"
    assert {error for impact in outcome.stage.impacts for error in impact.errors} <= {"UNKNOWN"}


def test_the_nodes_of_a_new_rack_wait_for_each_other():
    cluster = filled()
    join(cluster, "b1", 31)
    cluster.wait(0.3)
    join(cluster, "b2", 63, QUICKLY)
    cluster.wait(2)
    assert min(slots(cluster, "b2")) > 31
    assert owners(cluster) == "a1"

    epoch = int(cluster.info("a1")["epoch"])
    cluster.wait_settled()

    assert owners(cluster) == "a1 b1 b2"
    assert int(cluster.info("a1")["epoch"]) == epoch + 1  # neither has owned the whole rack
    assert is_readable(cluster)


@pytest.mark.thorough
@pytest.mark.parametrize("is_forgotten", [False, True])
def test_a_new_rack_waits_for_a_node_that_is_killed_while_it_copies(is_forgotten):
    cluster = filled()
    join(cluster, "b1", 31)
    cluster.wait(0.3)
    join(cluster, "b2", 63, BRISKLY)
    cluster.wait(0.3)
    cluster.kill("b1")
    cluster.wait(6)
    cluster.wait_until(lambda: "b1 does not answer" in why_stuck(cluster), every_s=2)
    assert min(slots(cluster, "b2")) > 31
    assert cluster.why_not_ready("b2").startswith("it has copied its slots, and waits for other nodes")

    if is_forgotten:
        assert cluster.ask("a1", "CLUSTER FORGET b1") == "OK"
    else:
        cluster.start("b1")
    cluster.wait(0.1)
    cluster.wait_settled()

    assert owners(cluster) == ("a1 b2" if is_forgotten else "a1 b1 b2")
    assert is_readable(cluster)


@pytest.mark.sampled
@pytest.mark.parametrize(("asker", "seed"), [("a2", "a1"), ("a1", "a2")])
def test_an_empty_node_that_has_served_alone_copies_first_after_cluster_meet(asker, seed):
    cluster = filled()
    join(cluster, "a2", 31, seeds="")
    cluster.wait(3)
    assert cluster.accepts_clients("a2")

    assert cluster.ask(asker, f"CLUSTER MEET {seed} 1") == "OK"
    cluster.wait(1)
    assert is_copying(cluster, "a2")
    assert owners(cluster) == "a1"
    assert is_readable(cluster)

    cluster.wait_settled()
    assert owners(cluster) == "a1 a2"
    assert is_readable(cluster)


@pytest.mark.sampled
@pytest.mark.parametrize("partitioner", ["slots", "murmur"])
@pytest.mark.parametrize("is_completed", [False, True])
def test_the_first_node_of_a_new_rack_gets_all_keys_only_after_rebalance(partitioner, is_completed):
    half = 32 if partitioner == "slots" else 1 << 31
    tokens = {"nodes.a1.tokens": (half - 1,), "nodes.a2.tokens": (2 * half - 1,)}
    cluster = filled("a1 a2", tokens | {"cluster.partitioner": partitioner})
    join(cluster, "b1", half - 1, QUICKLY)
    cluster.wait(5)
    assert "has fewer nodes than the other racks" in cluster.why_not_ready("b1")
    assert not cluster.stored_keys("b1")

    if is_completed:
        join(cluster, "b2", 2 * half - 1, QUICKLY)
    else:
        assert cluster.admin("a1", "/api/plan", rebalance=True)["slots_to_move"] == 64
    cluster.wait_settled()

    assert cluster.stored_keys("b1") == (cluster.stored_keys("a1") if is_completed else set(KEYS))


@pytest.mark.sampled("disk")
@pytest.mark.parametrize("storage", ["memory", "disk"])
def test_an_owner_with_edited_tokens_keeps_its_slots_until_the_new_owner_has_copied(storage):
    tokens = {"nodes.a1.tokens": (31,), "nodes.a2.tokens": (63,), "nodes.b1.tokens": (63,)}
    story = check("wait 2; end", nodes="a1 a2 b1", seeds="a1 b1", storage=storage, settings=tokens)
    cluster = story.stage.cluster
    ring, before = cluster.info("b1")["ring"], cluster.stored_keys("a1")
    cluster.configure({"nodes.a1.tokens": (5,)}, on="a1")

    story.then("restart a1; expect-ready a1")
    assert cluster.info("a1")["ring"] == ring

    story.then("wait 1; settle; wait 2")
    assert cluster.stored_keys("a1") < before


def test_an_owner_that_restarts_empty_stays_in_the_ring():
    cluster = filled("a1 b1 c1")
    epoch = cluster.info("a1")["epoch"]

    cluster.kill("c1")
    cluster.start("c1")
    cluster.wait_settled()

    assert cluster.info("a1")["epoch"] == epoch
    assert not cluster.differences()


def test_a_token_of_another_partitioner_may_cut_a_slot():
    cluster = filled(settings={"cluster.partitioner": "murmur", "nodes.a1.tokens": ((1 << 32) - 1,)})
    join(cluster, "a2", (1 << 31) + 5)
    cluster.wait(1)
    assert [work["slots"] for work in cluster.status("a1")["work"]] == [33]  # of 64
    assert owners(cluster) == "a1"

    cluster.wait_settled()

    assert owners(cluster) == "a1 a2"
    assert is_readable(cluster)


def test_a_drained_node_takes_no_tokens_and_its_rack_says_so():
    cluster = filled()
    join(cluster, "b1", 31, SLOWLY * 3)
    cluster.wait(0.3)
    join(cluster, "b2", 63, QUICKLY)
    cluster.wait(1)
    assert cluster.admin("b2", "/api/state", state="STANDBY") == {"state": "STANDBY"}
    cluster.wait(8)

    assert owners(cluster) == "a1"
    assert cluster.why_not_ready("b1")
    assert "b2 is drained: let it serve again" in why_stuck(cluster)
    problems = cluster.status("a1")["problems"]
    assert "data_missing" not in [one["kind"] for one in problems], "it would advise to give data up"

    cluster.admin("b2", "/api/state", state="NORMAL")
    cluster.wait_settled()
    assert owners(cluster) == "a1 b1 b2"


def test_a_node_that_was_copying_and_starts_first_waits_for_the_owners():
    cluster = SimCluster.started("a1", seeds="a1", storage="disk", settings={"nodes.a1.tokens": (63,)})
    cluster.ask_each("a1", [f"SET {key} v" for key in KEYS])
    join(cluster, "b1", 31)
    join(cluster, "b2", 63)
    cluster.wait(1)
    assert is_copying(cluster, "b1")
    cluster.kill()
    cluster.configure({"repair.move_rate": QUICKLY})

    for node in ("b1", "a1"):
        cluster.start(node)
        cluster.wait(4)
    assert owners(cluster) == "a1"
    assert is_readable(cluster)

    cluster.start("b2")
    cluster.wait_settled()
    assert owners(cluster) == "a1 b1 b2"
    assert is_readable(cluster)


# Several processes on one machine


def add_processes(cluster, rate=QUICKLY, seeds="a1"):
    """Set up the two nodes of one table, whose file lists both."""
    for node, token in (("a2", 15), ("a3", 31)):
        add(cluster, node, token, rate, seeds)
        cluster.configure({f"nodes.{node}.host": "machine", f"nodes.{node}.announce_host": node})
    cluster.edit("a2 a3", on="a2 a3")
    cluster.configure({"cluster.processes": 2}, on="a2 a3")


@pytest.mark.thorough
@pytest.mark.parametrize("pause_s", [0.0, 0.5])
def test_all_processes_of_a_new_machine_copy_first(pause_s):
    cluster = filled("a1 b1")
    add_processes(cluster, SLOWLY)
    for node in ("a2", "a3"):
        cluster.start(node)
        cluster.wait(pause_s)
    cluster.wait(0.5)
    assert owners(cluster) == "a1 b1"
    assert is_readable(cluster)

    cluster.wait_settled()

    assert owners(cluster) == "a1 a2 a3 b1"
    assert is_readable(cluster)


def test_a_process_that_has_never_started_owns_nothing():
    cluster = filled("a1 b1")
    add_processes(cluster)
    for _ in range(2):  # as a new node, then as an owner without its data
        cluster.start("a2")
        cluster.wait_until(lambda: cluster.accepts_clients("a2"))
        cluster.wait(2)
        assert {owners(cluster, node) for node in cluster.running} == {"a1 a2 b1"}
        cluster.kill("a2")


def test_the_processes_of_the_first_machine_begin_the_ring_together():
    cluster = SimCluster("", seeds="a2 nobody")
    add_processes(cluster, seeds="a2 nobody")

    cluster.start("a2")
    cluster.wait_until(lambda: have_begun_a_ring(cluster, "a2"))

    assert owners(cluster, "a2") == "a2 a3"


# New nodes that meet each other first


@pytest.mark.sampled
@pytest.mark.parametrize("token", [63, None])
def test_new_nodes_begin_no_ring_while_the_other_seed_hangs(token):
    cluster = filled(storage="rocksdb", seeds="a1")
    cluster.pause("a1")
    for node in ("b1", "c1"):
        add(cluster, node, 63, BRISKLY, "a1 b1 c1")
        cluster.configure({f"nodes.{node}.tokens": token and (token,)})
    cluster.start()
    cluster.wait(6 if token is None else 1)
    assert not have_begun_a_ring(cluster, "b1 c1")

    cluster.resume()
    cluster.wait(1)
    assert token is None or owners(cluster) == "a1"

    cluster.wait_settled()
    assert owners(cluster) == "a1 b1 c1"
    assert is_readable(cluster)


def test_new_nodes_begin_a_ring_if_the_other_seed_stays_silent():
    tokens = {"nodes.b1.tokens": (63,), "nodes.c1.tokens": (63,)}
    cluster = SimCluster(seeds="a1 b1 c1", settings=tokens)
    cluster.isolate("a1")

    cluster.start("b1 c1")
    cluster.wait(2.8)  # less than timeouts.warm_up
    assert not have_begun_a_ring(cluster, "b1 c1")

    cluster.wait_settled()


@pytest.mark.sampled
@pytest.mark.parametrize("partitioner", ["slots", "murmur"], ids=["taken tokens", "another partitioner"])
def test_new_nodes_that_a_seed_refuses_begin_no_ring(partitioner):
    cluster = filled("a1 b1")
    for node in ("a0", "b0"):  # their names would win a conflict of tokens
        add(cluster, node, 63, seeds="a0 b0 a1")
    cluster.configure({"cluster.partitioner": partitioner}, on="a0 b0")

    cluster.start()
    cluster.wait(5)

    assert not have_begun_a_ring(cluster, "a0 b0")


def test_a_taken_token_is_not_granted_through_another_new_node():
    cluster = filled()
    join(cluster, "a0", 63)
    cluster.wait(0.3)
    cluster.pause("a1")
    join(cluster, "b1", 63, BRISKLY, "a1 a0")
    cluster.configure({"cluster.seeds": "a1 b1"}, on="a0")
    cluster.wait(0.8)

    cluster.resume()
    cluster.wait(6)

    assert owners(cluster) == "a1 b1"
    assert not cluster.accepts_clients("a0")
    assert is_readable(cluster)


def test_status_shows_edited_tokens_from_the_moment_at_which_their_node_serves():
    cluster = filled("a1 b1 c1")
    cluster.configure({"nodes.c1.tokens": (40,)})
    cluster.kill("c1")
    cluster.start("c1")
    cluster.wait_until(lambda: cluster.accepts_clients("c1"), every_s=0.001)

    assert not cluster.logged("plan.adopted", "c1")
    assert "slots_moving" in cluster.problems("c1")


def test_a_new_node_copies_first_even_if_it_accepts_a_loss():
    cluster = filled()
    add(cluster, "a2", 31)
    cluster.configure({"storage.accept_loss": True}, on="a2")

    cluster.start("a2")
    cluster.wait(2)

    assert is_copying(cluster, "a2")
    assert owners(cluster) == "a1"


def test_a_smaller_rack_of_a_new_datacenter_says_that_it_waits_for_more_nodes():
    steps = "add x1 joins=True; start x1; wait 5; expect-waiting x1 fewer nodes; end"
    (problem,) = check(steps, nodes="a1 a2", seeds="a1 a2").stage.cluster.status("a1")["problems"]

    assert "fewer nodes than the other racks" in str(problem)
