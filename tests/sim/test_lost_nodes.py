"""After CLUSTER FORGET, the rest of a rack copies first, and owns later."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [f"key:{number}" for number in range(40)]


def without(lost, nodes="a1 a2 b1 c1", *, is_planned=False):
    """A cluster that has lost these nodes, and in which a copy takes several seconds."""
    tokens = {f"nodes.{name}.tokens": (63 if name.endswith("1") else 31,) for name in nodes.split()}
    cluster = SimCluster.started(nodes, seeds="a1 b1", settings=tokens | {"repair.move_rate": 100})
    if is_planned:
        assert "error" not in cluster.admin("b1", "/api/plan", adopt=True)
    assert set(cluster.ask_each("b1", [f"SET {key} v" for key in KEYS])) == {"OK"}
    cluster.kill(lost)
    cluster.wait(4)
    return cluster


def owners(cluster):
    return " ".join(sorted({node for key in KEYS for node in cluster.replicas("b1", key)}))


def finish(cluster):
    cluster.wait_settled(within_s=90)
    assert set(cluster.ask_each("b1", [f"GET {key}" for key in KEYS])) == {"v"}
    assert cluster.info("b1")["members"] == str(len(cluster.running))


@pytest.mark.thorough
@pytest.mark.parametrize("is_planned", [False, True])
@pytest.mark.parametrize("option", ["", "FORCE"])
def test_the_successor_owns_no_slot_before_it_has_copied(option, is_planned):
    cluster = without("a2", is_planned=is_planned)

    assert cluster.ask("c1", f"CLUSTER FORGET a2 {option}") == "OK"

    assert owners(cluster) == "a1 a2 b1 c1"
    assert "error" not in cluster.admin("b1", "/api/plan", remove="a2", whole_racks=True)
    cluster.kill("c1")
    cluster.start("c1")
    while cluster.stored_keys("a1") != set(KEYS):
        assert "a2" in owners(cluster)
        cluster.wait(0.1)
    finish(cluster)
    assert owners(cluster) == "a1 b1 c1"


@pytest.mark.thorough
def test_every_node_accepts_the_command_in_turn():
    cluster = without("a2")

    assert [cluster.ask(node, "CLUSTER FORGET a2") for node in cluster.running] == ["OK"] * 3

    finish(cluster)
    assert cluster.ask("a1", "CLUSTER FORGET a2") == "OK"


@pytest.mark.thorough
@pytest.mark.parametrize("successor", ["a2", "a3"])
def test_a_node_may_take_the_token_right_after_the_reply(successor):
    cluster = without("a2")
    assert cluster.ask("b1", "CLUSTER FORGET a2") == "OK"

    if successor != "a2":
        cluster.add("a3", settings={"nodes.a3.tokens": (31,), "cluster.seeds": "b1"})
    cluster.start(successor)

    finish(cluster)
    assert owners(cluster) == f"a1 {successor} b1 c1"


@pytest.mark.thorough
@pytest.mark.parametrize("is_planned", [False, True])
def test_a_lost_rack_is_forgotten_node_by_node(is_planned):
    cluster = without("a1 a2", is_planned=is_planned)

    assert [cluster.ask("b1", f"CLUSTER FORGET {name}") for name in ("a1", "a2")] == ["OK"] * 2

    finish(cluster)


def test_the_version_is_forced_if_the_only_voter_is_lost():
    cluster = without("a1", "a1 b1")

    assert cluster.ask("b1", "CLUSTER FORGET a1") == "OK"

    assert cluster.logged("plan.adopted", "b1")
    finish(cluster)


@pytest.mark.thorough
def test_force_ends_a_copy_whose_sources_are_lost_too():
    cluster = without("a2", "a1 a2 b1 b2 c1 c2")
    assert cluster.ask("b1", "CLUSTER FORGET a2") == "OK"
    cluster.kill("b2 c2")
    cluster.wait(5)

    for name in ("a2", "b2", "c2"):
        assert cluster.ask("b1", f"CLUSTER FORGET {name} FORCE") == "OK"

    cluster.wait_settled(within_s=90)
    assert owners(cluster) == "a1 b1 c1"


@pytest.mark.parametrize(
    ("fault", "storage", "settings"),
    [("kill", "disk", {}), ("isolate", "memory", {}), ("kill", "disk", {"nodes.c1.tokens": (63,)})],
)
def test_a_node_that_has_missed_its_removal_stays_out_until_it_is_added(fault, storage, settings):
    cluster = SimCluster.started(seeds="a1 b1", storage=storage, settings=settings)
    assert cluster.ask("c1", "SET key old") == "OK"
    getattr(cluster, fault)("c1")
    cluster.wait(4)
    assert cluster.ask("b1", "SET key new", "CLUSTER FORGET c1 FORCE") == "OK"

    cluster.heal()
    cluster.start()
    cluster.wait(5)

    assert owners(cluster) == "a1 b1"
    assert (cluster.ask("c1", "GET key"), cluster.problems("c1")) == ("new", {})
    assert "error" not in cluster.admin("b1", "/api/plan", add="c1", adopt=bool(settings))
    cluster.wait_until(lambda: owners(cluster) == "a1 b1 c1", every_s=0.5)
