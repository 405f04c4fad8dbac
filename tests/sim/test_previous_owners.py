"""Collected tombstones neither delete keys nor bring them back when slots move, or replicas are rebuilt."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

COLLECTING = {"repair.interval": 0.5, "repair.tombstone_grace": 0.3}
DELETE = "delete a1; wait 6; expect-info a1 tombstones 0"


def test_restored_replica_drops_no_key_for_the_gc_horizons_of_the_previous_owner() -> None:
    check(
        """
        wait 2; backup old b1; delete-beside a1; wait 5; expect-info a1 tombstones 0
        edit a1 a2 b1; kill; start; wait 10; expect-log a1 ring.shed
        kill a2 b1; restore old b1; start b1; wait 5; expect-ready b1; end
        """,
        nodes="a1 b1",
        settings=COLLECTING,
    )


@pytest.mark.thorough
def test_a_key_that_is_deleted_during_a_slow_edit_stays_deleted() -> None:
    """b1 copies from the previous ring, and the added nodes from b1."""
    story = check(
        "wait 2; edit a1 a2 b2 b1 c1 c2; kill b1; start; wait 5; end",
        nodes="a1 a2 b1 b2",
        settings=COLLECTING,
    )
    cluster = story.stage.cluster
    keys = sorted(cluster.stored_keys("a1") | cluster.stored_keys("a2"))
    replies = cluster.ask_each("a2", [f"DEL {key}" for key in keys])
    deleted = [key for key, reply in zip(keys, replies, strict=True) if reply == 1]

    story.then("wait 5; restart a1 a2 b2; wait 5")

    assert cluster.ask("a1", ["EXISTS", *deleted]) == 0 < len(deleted)


@pytest.mark.thorough
def test_a_backup_brings_no_key_back_to_the_new_owners_of_empty_slots() -> None:
    check(
        f"""
        wait 2; backup old b1; {DELETE}; edit a1 a2 b1 b2; kill; start; wait 5
        kill b1; restore old b1; start b1; wait 10; read a1; end
        """,
        nodes="a1 b1",
        settings=COLLECTING,
    )


@pytest.mark.thorough
@pytest.mark.parametrize("added", ["d1", "a2"])
@pytest.mark.parametrize("restarts", ["a1 b1 c1", "a1,b1,c1", "c1,b1,a1"])
def test_a_node_that_runs_on_after_an_undone_edit_brings_no_deleted_key_back(
    added: str, restarts: str
) -> None:
    listed = "a1 b1 c1 d1" if added == "d1" else "a1 a2 b1 c1"
    in_turn = "; ".join(f"restart {names}; wait 5" for names in restarts.split(","))
    check(
        f"""
        wait 2; write a1; wait 0.2; edit {listed}; kill a1 b1; start; wait 5
        edit a1 b1 c1; restart a1 b1; wait 5; delete a1; wait 8; expect-info a1 tombstones 0
        edit {listed}; {in_turn}; read {added}; end
        """,
        settings=COLLECTING,
    )


@pytest.mark.thorough
def test_a_deleted_majority_that_runs_on_keeps_its_writes_when_it_is_listed_again() -> None:
    five = "a1 b1 c1 d1 e1"
    check(
        f"""
        edit a1 b1; restart a1 b1; wait 5; edit {five}; write c1 string
        delete-beside a1; wait 8; expect-info a1 tombstones 0
        restart a1; wait 5; restart b1; wait 5; read c1; end
        """,
        nodes=five,
        settings=COLLECTING,
    )


@pytest.mark.thorough
@pytest.mark.parametrize("seeds", [None, ""])
def test_no_tombstone_is_collected_while_the_only_previous_replica_with_some_writes_is_stopped(seeds) -> None:
    check(
        """
        wait 3; backup old c1; kill a1; wait 2; write b1; wait 0.2; kill; restore old c1
        edit a1 b1 b2 c1; start a1 b2 c1; wait 5; delete-beside c1; wait 6
        start b1; wait 6; read a1; end
        """,
        settings=COLLECTING | {"repair.interval": 0.2, "cluster.seeds": seeds},
    )


@pytest.mark.thorough
@pytest.mark.parametrize("other_keys", ["", "write a1 counter field; wait 0.2"])
def test_a_backup_brings_no_deleted_key_back_after_the_other_replicas_were_rebuilt(other_keys: str) -> None:
    """Their slots do not differ from those of a1, and they must get its GC horizons all the same."""
    rebuilt = "; ".join(
        f"kill {name}; restore old {name}; start {name}; wait 8" for name in ("b1", "c1", "a1")
    )
    story = check(f"start; wait 1; {other_keys}; backup old b1 c1; end", settings=COLLECTING, is_cold=True)
    cluster = story.stage.cluster
    others = [key for key in cluster.stored_keys("a1") if cluster.ask("a1", f"EXISTS {key}")]

    story.then(f"""
        write a1 constant; wait 0.2; backup old a1; delete a1; wait 6; expect-info a1 tombstones 0; {rebuilt}
        expect-keys b1 none DC_QUORUM; expect-keys c1 none DC_QUORUM; expect-keys a1 none DC_QUORUM
    """)

    for name in cluster.nodes:
        assert sorted(cluster.ask(name, "KEYS *", level="DC_ONE")) == sorted(others)


@pytest.mark.thorough
def test_a_previous_owner_hands_no_deleted_key_over_from_its_backup() -> None:
    story = check(
        """
        add a2; start a2; settle; wait 8; backup old a1
        delete a1; wait 8; expect-info b1 tombstones 0; rebalance a2=9; settle; wait 6
        kill a1; restore old a1; start a1; wait 10; expect-keys a2 none; end
        """,
        seeds="a1 b1",
        settings=COLLECTING,
    )

    assert story.stage.cluster.logged("ring.shed", "a1")


@pytest.mark.thorough
def test_a_new_replica_keeps_the_old_fields_of_a_hash_with_a_write_of_unknown_outcome() -> None:
    cluster = SimCluster.started("a1 b1 c1 x1", storage="disk", settings=COLLECTING)
    assert cluster.ask("a1", "HSET {t}hash old v", "SET {t}brief v PX 1") == "OK"
    cluster.wait_until(lambda: cluster.info("a1")["tombstones_collected"] == "1")
    first, *others = cluster.replicas("a1", "{t}")
    cluster.kill(" ".join([*others, "x1"]))
    assert cluster.ask(first, "HSET {t}hash new v").startswith("UNKNOWN")
    cluster.wipe("x1")
    cluster.start("x1")
    cluster.wait(5)
    # On a GC horizon, this would replace the whole hash.
    cluster.ask("x1", "HSET {t}hash far v", level="DC_ONE")

    cluster.start()
    cluster.wait(5)

    assert [cluster.ask(name, "HGET {t}hash old", level="DC_ONE") for name in ("a1", "x1")] == ["v", "v"]
