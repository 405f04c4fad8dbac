"""What random stories have found about disks that come back, and about older copies."""

import pytest

from trio_dynomite.testing.stories.checker import check


@pytest.mark.parametrize("names", ["b1 c1", "a1 b1 c1"])
def test_volumes_that_are_mounted_again_need_no_operator(names):
    check(f"write; stop; unmount {names}; start; wait 4; stop {names}; mount; start; wait 4; read a1")


def test_volumes_can_be_mounted_again_one_at_a_time():
    steps = """
        write; stop b1 c1; unmount b1 c1; start; wait 4; stop b1; mount b1; start; wait 4
        stop c1; mount c1; start; expect-ready c1; read c1
    """

    check(steps, has_defaults=True)


def test_volume_that_is_mounted_again_heals_a_wiped_replica():
    check("write; stop b1 c1; wipe b1; unmount c1; start; wait 4; stop c1; mount; start; wait 4; read b1")


@pytest.mark.parametrize(("storage", "loss"), [("synced-redis", "lose b1 c1"), ("snapshots", "")])
def test_new_disks_that_lose_their_own_data_still_wait_for_the_former_ones(storage, loss):
    steps = f"""
        stop a1; wait 1.5; write b1; stop; unmount b1 c1; start; wait 4; kill b1 c1; {loss}; start; wait 4
        expect-refused a1 NOREPLICAS; stop b1 c1; mount; start; wait 4; read a1
    """

    check(steps, storage=storage)


def test_backups_from_before_the_first_slots_of_new_nodes_need_no_operator():
    steps = """
        add a2 joins=True; add b2 joins=True; add c2 joins=True; start a2 b2 c2; wait 0.3; stop a1
        backup early; settle; stop; restore early; start; wait 6; read a2
    """

    check(steps, seeds="a1 b1", has_defaults=True)


def test_tombstones_are_not_collected_without_a_volume_that_nodes_wait_for():
    steps = """
        write a1; stop b1; wait 1.5; write a1; stop a1 c1; wipe c1; unmount a1; start; wait 4
        delete-beside b1; wait 5; stop a1; mount a1; start a1; wait 4; read b1
    """

    check(steps, settings={"repair.interval": 0.5, "repair.tombstone_grace": 0.3})


def test_memory_limit_does_not_hurry_tombstones_away_without_a_volume_that_nodes_wait_for():
    steps = "write a1; stop b1; wait 1.5; write a1; stop a1 c1; wipe c1; unmount a1; start; wait 4; end"
    story = check(steps, storage="snapshots", settings={"limits.max_memory": 150_000})
    deletions = [one for key in range(300) for one in (f"SET {key} v", f"DEL {key}")]

    story.stage.cluster.connect("b1", "DC_ONE").send(*deletions)

    story.then("wait 3; stop a1; mount a1; start a1; wait 4; read b1; settle")


def test_snapshots_that_are_restored_on_new_disks_need_no_operator():
    steps = """
        backup old; stop b1 c1; wipe b1 c1; start; wait 4; kill b1 c1; restore old b1 c1
        start; wait 4; read b1
    """

    check(steps, storage="snapshots")


def test_single_rack_with_a_new_disk_waits_while_the_other_datacenter_lacks_disks():
    steps = """
        stop a1; wait 1.5; write x1; wait 1; stop; unmount b1 c1; wipe x1; start; wait 5
        expect-refused x1 must start with the former disk; stop b1 c1; mount; start; wait 5; read x1
    """

    check(steps, nodes="a1 b1 c1 x1")


@pytest.mark.parametrize("nodes", ["a1 b1 c1 x1", "a1 a2 b1 b2 c1 c2 x1"])
def test_single_rack_with_a_new_disk_goes_on_when_the_other_datacenter_has_recovered(nodes):
    steps = "write x1; wait 1; backup all; kill; wipe x1; start a1 x1; wait 4; start; wait 4; read x1"

    check(steps, nodes=nodes, storage="snapshots")


def test_volume_is_an_older_copy_once_its_node_has_gone_on_without_it():
    check("""
        stop c1; unmount c1; start c1; wait 2; stop b1; wait 1.5; write a1
        stop a1 c1; mount c1; start b1 c1; wait 4; expect-refused b1
    """)


@pytest.mark.parametrize("storage", ["disk", "synced-rocksdb"])
def test_backup_with_writes_that_a_restore_of_all_nodes_has_given_up_is_refused(storage):
    steps = """
        backup old; write; settle; backup new; stop; restore old; allow-loss; settle
        write; stop c1; restore new c1; start c1; wait 2; end
    """

    story = check(steps, storage=storage, has_defaults=True, has_limits=True)

    assert "a restore of most replicas" in story.stage.cluster.why_not_ready("c1")
    story.then("settle")


def test_all_nodes_together_can_go_back_to_such_a_backup():
    check(
        "backup old; write; settle; backup new; stop; restore old; settle; stop; restore new", has_limits=True
    )


def test_replicas_that_are_restored_wait_for_the_nodes_that_have_got_their_slots_since():
    steps = """
        backup old; edit a1 a2 b1 b2 c1 c2; settle; write; stop; restore old
        start a1 b1 c1; wait 5; expect-refused a1; expect-waiting a1 start a2, b2, c2
    """

    check(steps, has_limits=True, has_defaults=True)


def test_accepted_loss_of_a_deleted_voter_outlasts_the_vote_that_waits_for_it():
    check("stop; edit a2; start; wait 5; accept-loss a2; wait 10; expect-members a2 a2", nodes="a1 a2")


def test_script_that_lists_keys_runs_again_if_its_primary_changes():
    steps = """
        try-write b1; delete-beside b1; wait 0.3; load 0.05; cut a1 c1; wait 3; load inf; settle
        isolate a1; try-write a1; heal
    """

    check(steps, seeds="a1 b1 c1", seed=103, uses_core=False, has_limits=True, has_defaults=True)
