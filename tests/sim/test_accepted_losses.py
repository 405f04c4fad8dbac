"""Only an operator gives data up. The running nodes go on with the best that they have."""

import pytest

from trio_dynomite.testing.stories.checker import Outcome, check

SEEDS = "a1 b1 c1"
GIVEN_UP = "its data is from before `accept-loss`"


def accept_loss(story: Outcome, name: str) -> list[str]:
    """Run the command, and return the nodes that have lacked data. The checker excuses nothing for it."""
    names: list[str] = story.stage.cluster.admin(name, "/api/accept-loss")["nodes"]
    story.then("wait 4")
    return names


def without_two_disks(**setup: object) -> Outcome:
    """a1 and b1 wait with new disks. The backup `former` has their former ones."""
    return check(
        "write; wait 0.2; stop a1 b1; backup former a1 b1; wipe a1 b1; start a1 b1; wait 5; end", **setup
    )


@pytest.mark.parametrize("seeds", [None, SEEDS])
def test_the_command_at_any_node_keeps_what_the_last_disk_has(seeds: str | None) -> None:
    story = without_two_disks(seeds=seeds).then("expect-refused a1 trio-dynomite accept-loss")

    assert accept_loss(story, "c1") == ["a1", "b1"]

    story.then("expect-log a1 data.given_up; kill c1; wait 2; read a1; write b1; settle")


def test_the_wait_outlasts_restarts() -> None:
    without_two_disks().then("restart; wait 5; expect-refused a1 accept-loss; expect-refused c1 NOREPLICAS")


def test_a_range_without_any_disk_goes_on_empty_and_the_others_keep_their_keys() -> None:
    story = check("kill a2 b2; wipe a2 b2; start a2 b2; wait 5; expect-waiting a2; end", nodes="a1 a2 b1 b2")

    assert accept_loss(story, "a1") == ["a2", "b2"]

    story.then("expect-keys a2 some DC_QUORUM")


def test_the_command_also_covers_the_disks_of_nodes_that_have_no_slots_then() -> None:
    steps = "stop; unmount a1 a2 b1 b2 c1; start a1 a2 b1 b2; wait 5; accept-loss a1; wait 0.1"
    story = check(f"{steps}; kill; mount c1; start; wait 10; end", nodes="a1 a2 b1 b2 c1", seeds=SEEDS)

    story.then("expect-no-problem a2 no_quorum; read a2; read b2")


def test_a_stopped_node_that_was_not_waited_for_brings_its_writes_back() -> None:
    story = check("kill c1; wait 2; write a1 string; wait 0.2; kill; wipe b1; start b1 c1; wait 5; end")

    assert accept_loss(story, "b1") == ["b1"]

    story.then("expect-keys b1 all DC_QUORUM; start a1; wait 3; read c1")


def test_the_command_in_a_whole_cluster_covers_no_later_loss() -> None:
    story = check("end")

    assert accept_loss(story, "a1") == []

    story.then("kill a1 b1; wipe a1 b1; start a1 b1; wait 5; expect-refused a1 accept-loss")


def test_the_setting_runs_the_command_only_if_the_node_cannot_go_on() -> None:
    check("""
        set storage.accept_loss True b1; kill b1; wipe b1; start b1; wait 5; expect-no-log b1 data.given_up
        kill a1 b1; wipe a1 b1; start a1 b1; wait 8; expect-log a1 data.given_up; read a1
    """)


@pytest.mark.parametrize("seeds", [None, SEEDS])
@pytest.mark.parametrize("returning", ["a1", "a1 b1"])
def test_disks_that_were_given_up_are_refused_and_no_quorum(returning: str, seeds: str | None) -> None:
    story = without_two_disks(seeds=seeds)
    accept_loss(story, "c1")

    story.then(f"write; wait 0.2; kill {returning}; restore former {returning}; start {returning}; wait 6")

    cluster = story.stage.cluster
    for name in returning.split():
        assert GIVEN_UP in cluster.logged("peer.refuses", name)[-1]
        assert cluster.ask(name, "SET key v").startswith(("NOREPLICAS", "REFUSED"))
    story.then(f"kill {returning}; wipe {returning}; start {returning}; wait 5")
    accept_loss(story, "c1")
    story.then("settle")


def force(story: Outcome, at: str, name: str) -> str:
    return str(story.stage.cluster.admin(at, "/api/forget", node=name, force=True).get("error", ""))


def test_nodes_that_were_removed_by_force_overwrite_nothing_when_they_return_together() -> None:
    story = check("kill b1 c1; wait 2; end", seeds=SEEDS, has_defaults=True)
    cluster = story.stage.cluster
    assert [force(story, "a1", name) for name in ("b1", "c1")] == ["", ""]
    assert cluster.ask("a1", "SET lock first NX") == "OK"
    story.then("stop a1; start b1 c1; wait 5")
    assert cluster.ask("b1", "SET lock second NX") == "OK", "they cannot know"

    story.then("start a1; wait 8")

    assert cluster.ask("a1", "GET lock") == "first"
    assert cluster.ask("b1", "GET lock").startswith("NOREPLICAS")
    assert GIVEN_UP in cluster.why_not_ready("b1")


def test_a_forced_removal_gives_up_no_disk_of_another_member() -> None:
    steps = "kill b1; wait 2; write a1; kill a1 c1; unmount a1; start a1 b1; wait 5; end"
    story = check(steps, seeds=SEEDS, has_defaults=True)

    assert "a1 must start with the former disk" in force(story, "b1", "c1")

    story.then("stop a1; mount a1; start a1; wait 4")
    assert not force(story, "b1", "c1")
    story.then("read b1")


def test_the_command_ends_the_wait_for_a_node_that_serves_a_rival_ring() -> None:
    steps = "backup old a1; kill; wipe b1; restore old a1; edit a1 b1; start b1; wait 5; accept-loss b1"
    check(f"{steps}; wait 2; start a1; wait 6; accept-loss a1; wait 6; settle")
