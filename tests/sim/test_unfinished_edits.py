"""While an edit of `[[nodes]]` waits for a replica, errors say so, and the other ranges are served."""

from itertools import product

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

KEYS = [f"key:{number}" for number in range(40)]
WITHOUT_B2 = "a1 a2 b1 c1"


def filled(**options: object) -> tuple[SimCluster, list[str]]:
    """Return a cluster, and the keys of a2, b2 and c1. a1 has none of these."""
    cluster = SimCluster.started("a1 a2 b1 b2 c1", storage="disk", **options)
    assert set(cluster.ask_each("a1", [f"SET {key} v" for key in KEYS])) == {"OK"}
    cluster.wait(2)  # until no write would be of unknown outcome
    return cluster, keys_of(cluster, "b2")


def keys_of(cluster: SimCluster, name: str) -> list[str]:
    return [key for key in KEYS if name in cluster.replicas(name, key)]


def values(cluster: SimCluster, name: str, keys: list[str], level: str = "DC_QUORUM") -> set[str]:
    return set(cluster.ask_each(name, [f"GET {key}" for key in keys], level))


def restart_without_b2(cluster: SimCluster, *, stopped: str) -> None:
    cluster.kill(stopped)
    cluster.edit(WITHOUT_B2)
    cluster.start("a1 a2 b1")
    cluster.wait(6)


@pytest.mark.thorough
def test_a_quorum_that_needs_a_stopped_deleted_replica_is_refused_at_once() -> None:
    cluster, (key, other, *_) = filled()
    restart_without_b2(cluster, stopped="")
    writes = product(["a1", "a2", "b1"], [f"SET {key} new", f"MSET {key} new {other} new"])

    for name, command in [*writes, ("a2", f"GET {key}"), ("b1", f"GET {key}")]:
        reply = cluster.ask(name, command, within_s=0.5)  # a1 first repeats what the primary has refused
        assert reply.startswith("NOREPLICAS DC_QUORUM needs 2 replicas")


def test_a_node_without_a_copy_shows_that_its_quorum_reads_fail() -> None:
    cluster, _ = filled(settings={"consistency.read": "DC_QUORUM"})
    restart_without_b2(cluster, stopped="")

    (datacenter,) = cluster.status("a1")["datacenters"]

    assert datacenter["readable_ratio"] == 0.5


@pytest.mark.thorough
def test_a_node_with_the_former_list_counts_for_quorums() -> None:
    cluster, moved = filled()
    restart_without_b2(cluster, stopped="a1 a2 b1 b2")

    assert values(cluster, "a1", moved) == {"v"}


@pytest.mark.thorough
def test_all_keys_are_listed_before_the_last_node_has_restarted() -> None:
    story = check("""
        wait 2; edit a1 a2 b1 c1; start a2; wait 5; restart a1; wait 5; restart b1; wait 5
        expect-keys a1 all DC_QUORUM; end
    """)

    assert story.stage.cluster.ask("a1", "DBSIZE") == 16


def with_an_unknown_write(*, at: str, missing: str) -> tuple[SimCluster, str]:
    """All are stopped. `at` has a write of unknown outcome, on a key whose last value `missing` lacks."""
    cluster, moved = filled()
    cluster.kill(missing)
    cluster.wait(2)
    key = next(key for key in moved if cluster.where(at, key)["leader"] == at)
    assert cluster.ask(at, f"SET {key} new") == "OK"
    cluster.isolate(at)
    assert cluster.ask(at, f"SET {key} new").startswith("UNKNOWN")
    cluster.kill()
    cluster.heal()
    cluster.edit(WITHOUT_B2)
    return cluster, key


@pytest.mark.thorough
@pytest.mark.parametrize(("early", "late"), [("a1", "c1 b1"), ("a1 b1", "c1")])
def test_an_unknown_write_that_waits_for_a_replica_keeps_no_other_range_from_serving(
    early: str, late: str
) -> None:
    cluster, key = with_an_unknown_write(at="a2", missing="c1")
    cluster.start("a2")
    cluster.wait(4)

    cluster.start(early)
    cluster.wait(12)

    assert not cluster.why_not_ready("a1")
    assert values(cluster, "a1", keys_of(cluster, "a1"), "DC_ONE") == {"v"}
    cluster.start(late)
    cluster.wait(5)
    assert values(cluster, "b1", KEYS) == {"v", "new"}
    assert values(cluster, "b1", [key]) == {"new"}


@pytest.mark.thorough
def test_an_unknown_write_in_other_slots_keeps_no_primary_from_writing() -> None:
    cluster, key = with_an_unknown_write(at="c1", missing="a2")

    cluster.start("a1 c1")
    cluster.wait(12)

    assert cluster.ask("c1", f"GET {key}").startswith("NOREPLICAS"), "its outcome is still open"
    assert set(cluster.ask_each("a1", [f"SET {other} new" for other in keys_of(cluster, "a1")])) == {"OK"}


@pytest.mark.thorough
def test_writes_succeed_and_status_names_the_nodes_that_have_not_restarted() -> None:
    cluster, _ = filled()
    cluster.edit(WITHOUT_B2)
    cluster.kill("b1")
    cluster.start("b1")
    cluster.wait(40)

    for name in cluster.nodes:
        assert set(cluster.ask_each(name, [f"SET {key} new" for key in KEYS])) == {"OK"}
    assert "have different rings or lists" in cluster.problems("a1")["rings_differ"]
