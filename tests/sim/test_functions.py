"""Functions are data: they outlast restarts, and no node uses outdated ones at a quorum level."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
SIX = "a1 a2 b1 b2 c1 c2"
KEYED = [f"{command} lib 1 {key}" for command in ("FCALL", "FCALL_RO") for key in "abcdef"]
UNKEYED = ["FCALL lib 0", "MULTI,FCALL lib 0,EXEC", "FUNCTION LIST WITHCODE", "FUNCTION DUMP"]
USES = [use.split(",") for use in [*UNKEYED, *KEYED]]


def load(cluster: SimCluster, version: str, name: str = "lib") -> Any:
    """Load a library with one function of its name, which returns `version`."""
    function = f"function_name='{name}', callback=function() return '{version}' end, flags={{'no-writes'}}"
    return cluster.ask(
        "a1", ["FUNCTION", "LOAD", "REPLACE", f"#!lua name={name}\nredis.register_function{{{function}}}"]
    )


def with_function(nodes: str = "a1 b1 c1", **options: Any) -> SimCluster:
    cluster = SimCluster.started(nodes, **options)
    cluster.wait(1.0)
    assert load(cluster, "first") == "lib"
    cluster.wait(0.1)
    return cluster


def libraries(cluster: SimCluster, node: str) -> list[str]:
    return [library[1] for library in cluster.ask(node, "FUNCTION LIST")]


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(4))
def test_a_node_waits_for_the_functions_that_it_has_missed_in_a_pause(seed: int) -> None:
    cluster = with_function(seed=seed)
    cluster.pause("c1")
    asked = [cluster.connect("c1").send(*use) for use in USES]  # it reads them before it learns of its peers
    cluster.wait(4.0)
    assert load(cluster, "second") == "lib"
    cluster.wait(0.1)
    cluster.resume("c1")
    cluster.wait(1.0)
    assert [use for use, replies in zip(USES, asked, strict=True) if "second" not in str(replies[-1])] == []


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(8))
def test_no_old_function_runs_while_a_partition_heals(seed: int) -> None:
    cluster = with_function(seed=seed)
    cluster.isolate("c1")
    cluster.wait(4.0)
    assert load(cluster, "second") == "lib"
    cluster.wait(0.1)
    cluster.heal()
    asked = []
    for _ in range(100):
        asked += [cluster.connect(name).send(*use) for name in ("a1", "c1") for use in USES[::3]]
        cluster.wait(0.004)
    cluster.wait_until(lambda: all(asked), 3.0)
    assert "first" not in str(asked)


def test_a_node_that_stays_cut_off_refuses_a_transaction_with_a_function_as_a_whole() -> None:
    cluster = with_function()
    assert cluster.ask("c1", "CONFIG SET request-timeout 500") == "OK"  # before its peers are down
    cluster.pause("c1")
    call = cluster.connect("c1").send("FCALL lib 0", "PING")
    transaction = cluster.connect("c1").send("MULTI", "INCR a", "FCALL lib 0", "EXEC")
    relaxed = cluster.connect("c1", ONE).send("FCALL lib 0")
    cluster.wait(4.0)
    cluster.isolate("c1")
    cluster.resume("c1")
    cluster.wait(0.01)
    assert (call, relaxed) == ([], ["first"])
    cluster.wait(4.0)
    assert call[0].startswith("NOREPLICAS too few replicas have confirmed")
    assert call[1] == "PONG"
    assert transaction[-1].startswith("EXECABORT")


@pytest.mark.thorough
def test_a_healthy_node_runs_a_function_without_asking_a_peer() -> None:
    cluster = with_function(SIX)
    cluster.kill("b1")
    for _ in range(20):
        cluster.wait(0.37)
        replies = cluster.connect("c1").send("FCALL lib 0")
        cluster.wait(0.0002)  # the least that a message takes
        assert replies == ["first"]


@pytest.mark.thorough
def test_a_node_whose_neighbours_are_down_confirms_functions_with_another_range() -> None:
    cluster = with_function(SIX)
    cluster.kill("a1 b1")
    cluster.wait(100.0)

    assert cluster.ask("c1", "FCALL lib 0", within_s=1.0) == "first"


@pytest.mark.thorough
def test_no_change_of_functions_is_acknowledged_that_another_range_would_miss() -> None:
    cluster = with_function(SIX)
    cluster.isolate("a1 b1")
    cluster.wait(8.0)

    assert cluster.ask("a1", "FUNCTION DELETE lib").startswith("NOREPLICAS")


@pytest.mark.sampled("disk")
@pytest.mark.parametrize("storage", ["disk", "synced-redis"])
@pytest.mark.parametrize("removal", ["FUNCTION DELETE lib", "FUNCTION FLUSH"])
def test_functions_and_their_removal_survive_a_full_stop(storage: str, removal: str) -> None:
    cluster = with_function(storage=storage)
    cluster.kill("c1")
    cluster.wait(0.1)
    assert (cluster.ask("a1", removal), load(cluster, "first", "new")) == ("OK", "new")
    cluster.kill("a1 b1")
    cluster.start("c1 b1")
    cluster.wait(4.0)
    for name in ("b1", "c1"):
        assert (libraries(cluster, name), cluster.ask(name, "FCALL new 0")) == (["new"], "first")


def test_a_function_that_no_node_can_store_is_refused() -> None:
    cluster = SimCluster.started("a1", storage="rocksdb")
    cluster.fill_storage("a1")
    assert isinstance(cluster.ask("a1", "SET key value"), ErrorReply)

    assert load(cluster, "first").startswith("MISCONF")
    assert libraries(cluster, "a1") == []


@pytest.mark.parametrize("change", ["FUNCTION FLUSH", "FUNCTION DELETE lib"])
def test_a_change_of_functions_needs_the_level_of_writes(change: str) -> None:
    cluster = SimCluster.started()
    cluster.kill("c1")
    assert load(cluster, "first") == "lib"
    cluster.kill("b1")
    cluster.wait(1.0)
    assert load(cluster, "first", "new").startswith("NOREPLICAS DC_QUORUM needs 2 replicas")
    assert cluster.ask("a1", change).startswith("NOREPLICAS")
    cluster.start("b1")
    cluster.wait(4.0)
    assert libraries(cluster, "a1") == ["lib"]


@pytest.mark.parametrize("use", UNKEYED)
def test_a_use_of_functions_needs_the_level_of_reads(use: str) -> None:
    cluster = with_function()
    cluster.kill("b1 c1")
    cluster.wait(1.0)

    assert "first" in str(cluster.ask("a1", *use.split(","), level=ONE, within_s=0.1))
    assert "NOREPLICAS DC_QUORUM needs 2" in str(cluster.ask("a1", *use.split(","), within_s=0.1))


def test_a_change_of_functions_that_no_peer_answers_has_an_unknown_outcome() -> None:
    cluster = with_function()
    cluster.isolate("a1")

    assert cluster.ask("a1", "FUNCTION FLUSH").startswith("UNKNOWN")
