"""The checker of stories finds real losses, shortens their stories, and records what faults cost."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check, play
from trio_dynomite.testing.stories.clients import DIVIDING_TOKENS
from trio_dynomite.testing.stories.shrinking import shrink
from trio_dynomite.testing.stories.story import BrokenPromiseError, ImpossibleStepError, Story


@pytest.mark.thorough
def test_full_stop_in_memory_is_a_loss_unless_destroyed_data_is_excused():
    with pytest.raises(BrokenPromiseError, match=r"^absent: "):
        check("kill", storage="memory")

    check("kill", storage="memory", has_limits=True)


@pytest.mark.thorough
def test_cluster_that_does_not_recover_is_stuck():
    with pytest.raises(BrokenPromiseError, match=r"^stuck: "):
        check("stop b1; set cluster.name other b1")


@pytest.mark.thorough
def test_failing_story_shrinks_to_the_step_that_loses_the_keys():
    story = Story("write; pause a1; wait 0.1; resume; read b1; kill; start; wait 0.1", "a1 b1", "memory")

    assert shrink(story, play(story).kind).steps == ("kill",)


@pytest.mark.parametrize(
    ("steps", "words"),
    [
        ("start a1", r"step 1, 'start a1': it needs nodes that are stopped \(now: none\), not a1"),
        ("kill a1; expect-problem a1 node_down", r"running \(now: b1 c1\)"),
        ("expect-info a1 tombstone 0", "did you mean 'tombstones'"),
    ],
)
def test_step_that_cannot_happen_now_is_refused(steps, words):
    with pytest.raises(ImpossibleStepError, match=words):
        check(steps)


@pytest.mark.thorough
def test_loss_by_a_restore_names_the_step_that_excuses_it_and_explains_the_key():
    steps = "backup old; write; kill; restore old"
    with pytest.raises(BrokenPromiseError, match=r"`restore old` .* `allow-loss` after it.*\n.*hash tag"):
        check(steps)

    check(f"{steps}; allow-loss")


def test_further_steps_are_proofread_with_the_names_so_far_before_any_is_played():
    story = check("backup old; edit a1 a2 b1 c1; end")

    with pytest.raises(ImpossibleStepError, match="step 6, 'kill a3'"):
        story.then("start a2; restore old a1; kill a3")

    assert story.played[-1] == "end"


def test_command_can_have_quoted_words():
    cluster = SimCluster.started("a1")

    assert cluster.ask("a1", """RPUSH list 'a b' "c" it's ''""", "LRANGE list 0 -1") == [
        "a b",
        "c",
        "it's",
        "",
    ]


@pytest.mark.thorough
def test_errors_and_stalls_are_recorded_for_the_fault_that_caused_them():
    outcome = check("load 0.05; wait 0.5; pause a1; wait 2.5; end")

    calm, hang = outcome.stage.impacts[-2:]
    assert (calm.requests > 0, calm.errors.total(), calm.stall_s < 0.1) == (True, 0, True)
    assert (hang.cause, hang.stall_s > 0.5) == ("pause", True)


def test_an_error_at_a_healthy_node_is_found():
    with pytest.raises(AssertionError, match="healthy nodes answer"):
        check("load 0.05; kill a1 b1; wait 3; expect-no-error")


def test_each_of_several_problems_of_one_kind_can_be_expected():
    check("kill a1 b1; wait 3; expect-problem c1 node_down a1; expect-problem c1 node_down b1; end")


ONLY_C1_HAS_A_WRITE = "stop b1; wait 1.5; write a1 counter; write a1; wait 0.5; stop a1 c1; wipe a1 b1"
ALL_HAVE_A_WRITE = "write a1; wait 0.5; stop"


def keeps_counters(steps, **setup):
    """Whether the last increments still bind."""
    clients = check(f"{steps}; end", has_limits=True, **setup).stage.clients
    return all([item.registers[-1].writes[-1].binds for item in clients.items_at("a1", "counter")])


@pytest.mark.parametrize("storage", ["disk", "synced-rocksdb", "snapshots", "synced-redis"])
def test_write_binds_until_the_last_disk_that_has_it_is_destroyed(storage):
    assert keeps_counters(f"{ONLY_C1_HAS_A_WRITE}; start a1", storage=storage)
    assert not keeps_counters(f"{ONLY_C1_HAS_A_WRITE}; wipe c1; start a1", storage=storage)


def test_disk_that_has_missed_a_write_does_not_keep_it():
    assert not keeps_counters("stop b1; wait 1.5; write a1; stop a1 c1; wipe a1 c1; start a1")


def test_disks_that_are_not_mounted_keep_their_writes():
    outcome = check(f"{ALL_HAVE_A_WRITE}; unmount; start; wait 5", has_limits=True)

    assert keeps_counters(f"{ALL_HAVE_A_WRITE}; unmount; start")
    assert not outcome.operators_steps


def test_backups_that_are_restored_in_place_of_all_volumes_give_these_up():
    steps = f"backup old; {ALL_HAVE_A_WRITE}; unmount; restore old {{}}; start"

    assert keeps_counters(steps.format("a1 b1"))
    assert not keeps_counters(steps.format("a1 b1 c1"))


@pytest.mark.parametrize(
    ("steps", "storage"),
    [
        ("restore old; wipe", "disk"),
        ("start; wait 4; stop; start; kill", "snapshots"),
        ("start; wait 4; unplug", "rocksdb"),
    ],
    ids=["deleted backup", "kill after a snapshot", "power failure"],
)
def test_no_other_loss_on_the_disk_in_its_place_gives_a_volume_up(steps, storage):
    assert keeps_counters(f"backup old; {ALL_HAVE_A_WRITE}; unmount; {steps}; start", storage=storage)


def test_backups_that_are_restored_before_any_node_starts_keep_their_writes():
    assert keeps_counters("write a1; wait 0.5; backup new; stop; wipe; restore new a1; start a1")


@pytest.mark.parametrize(("started", "is_kept"), [("a1", False), ("a1 b1", True)])
def test_new_machine_in_memory_excuses_writes_only_if_it_begins_a_cache(started, is_kept):
    steps = f"{ALL_HAVE_A_WRITE}; replace a1; unmount b1; start {started}; wait 5"

    assert keeps_counters(steps, nodes="a1 b1", racks={"a": "memory"}, seeds="a1 b1") is is_kept


def test_accepted_loss_excuses_only_what_no_running_node_has():
    steps = f"{ONLY_C1_HAS_A_WRITE}; start {{}}; wait 4; accept-loss a1"

    assert keeps_counters(steps.format("a1 b1 c1"))
    assert not keeps_counters(steps.format("a1 b1"))


def test_story_goes_on_with_the_operators_command_if_most_replicas_have_lost_their_disks():
    assert check(ONLY_C1_HAS_A_WRITE, has_limits=True, has_defaults=True).operators_steps == ["accept-loss"]


@pytest.mark.parametrize("volume", ["", "unmount b1;"], ids=["mounted", "not mounted"])
def test_deleted_node_is_lost_wherever_its_volume_is(volume):
    steps = f"backup old; stop a1; restore old a1; wait 1.5; write b1; kill b1; {volume} edit a1 c1"

    assert check(steps, has_limits=True, has_defaults=True).operators_steps == ["accept-loss"]


@pytest.mark.parametrize(("move", "needed"), [("", []), ("move a1 a1x;", ["set"])], ids=["stayed", "moved"])
def test_operator_corrects_the_seeds_of_a_restored_node_only_if_they_name_no_former_member(move, needed):
    steps = f"stop; {move} start; wait 4; remove a1; settle; backup old; kill a2; restore old"

    assert check(steps, nodes="a1 a2", seeds="a1 a2", has_limits=True).operators_steps == needed


def test_operator_also_empties_a_new_node_that_has_joined_a_cluster_that_was_given_up():
    steps = """
        stop; unmount; start a1; accept-loss a1; wait 1.5; start a2; wait 4; stop; mount a2
        edit a1 a2 a3; start a2 a3; wait 4
    """

    assert "wipe a2 a3" in "".join(check(steps, nodes="a1 a2", has_limits=True).stage.cluster.log)


@pytest.mark.parametrize(
    ("steps", "setup"),
    [("stop a1; wipe a1", {}), ("stop a1 b2; replace a1 b2", {"nodes": "a1 a2 b1 b2 c1 c2"})],
    ids=["one disk", "one disk of each shard"],
)
def test_smaller_loss_heals_by_itself(steps, setup):
    assert not check(steps, has_limits=True, **setup).operators_steps


def test_pairs_must_stay_whole_after_a_change_of_the_ring_and_the_loss_of_a_disk():
    outcome = check("load; edit a1 a2 b1 c1; stop b1; wipe b1; end", has_limits=True)

    assert not any([item.may_be_torn for item in outcome.stage.clients.items])


@pytest.mark.parametrize("fault", ["unplug", "kill; unplug a1 b1 c1"])
def test_power_failure_drops_what_was_not_synced(fault):
    steps = f"write a1; wait 1.2; write a1; {fault}"

    with pytest.raises(BrokenPromiseError, match=r"^(stale|absent|undeleted): "):
        check(steps, storage="rocksdb")
    check(steps, storage="rocksdb", has_limits=True)
    check(steps, storage="synced-rocksdb")


@pytest.mark.parametrize("steps", ["kill", "stop; unplug a1 b1 c1", "wait 1.2; unplug"])
def test_no_other_end_drops_writes_that_are_synced_each_second(steps):
    check(f"write a1; {steps}", storage="rocksdb")


def test_older_disk_is_put_back_only_if_a_peer_can_recognize_it():
    steps = "stop c1; unmount c1; start c1; wait 2; write; wait 0.1; stop; {}; mount c1"

    check(steps.format("wait 0"), has_limits=True)
    with pytest.raises(ImpossibleStepError, match="no peer may recognize"):
        check(steps.format("wipe b1"), has_limits=True)


TWO_SHARDS = "a1 a2 b1 b2 c1 c2"
DIVIDED = {
    "cluster.partitioner": "murmur",
    **{f"nodes.{rack}1.tokens": (token,) for rack, token in zip("abc", DIVIDING_TOKENS, strict=True)},
    **{f"nodes.{rack}2.tokens": (3530915377,) for rack in "abc"},
}
RESTORED_AND_WIPED = """
    backup old; write a1 counter; stop a2; start a2; wait 1.5
    stop a1 b1 c1; restore old a1 b1 c1; settle; stop a1 b1 c1; wipe a1 b1 c1
"""


@pytest.mark.thorough
def test_lost_write_may_return_from_the_owner_of_another_part_of_the_slot():
    loss, later = RESTORED_AND_WIPED.split("settle;")
    outcome = check(loss, has_limits=True, nodes=TWO_SHARDS, settings=DIVIDED)
    cluster = outcome.stage.cluster
    counters = [item.places[0] for item in outcome.stage.clients.items_at("a1", "counter")]
    lost = [key for key in counters if cluster.ask("a1", f"GET {key}") is None]

    outcome.then(f"{later}; settle")

    assert "1" in [cluster.ask("a1", f"GET {key}") for key in lost]


@pytest.mark.thorough
@pytest.mark.usefixtures("few_slots")
def test_no_node_is_added_while_a_seed_is_an_address_of_another_cluster():
    steps = "stop b1; move b1 b1x; start-other-cluster b1; start b1; wait 1.5; end"
    outcome = check(steps, seeds="a1 b1 c1", has_limits=True)

    with pytest.raises(ImpossibleStepError, match="it would join the other cluster"):
        outcome.then("add a2 joins=True")
    outcome.then("set cluster.seeds a1,b1x,c1; add a2 joins=True; start a2; settle")
