"""The checker of stories finds real losses, shortens their stories, and records what faults cost."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check, play
from trio_dynomite.testing.stories.shrinking import shrink
from trio_dynomite.testing.stories.story import BrokenPromiseError, ImpossibleStepError, Story


def test_full_stop_in_memory_is_a_loss_unless_the_documented_limits_apply():
    with pytest.raises(BrokenPromiseError, match=r"^absent: "):
        check("kill", storage="memory")

    check("kill", storage="memory", has_limits=True)


def test_cluster_that_waits_for_an_operator_is_stuck():
    with pytest.raises(BrokenPromiseError, match=r"^stuck: a1 is not ready"):
        check("kill; edit a1", nodes="a1 a2")


def test_failing_story_shrinks_to_the_step_that_loses_the_keys():
    story = Story("write; pause a1; wait 0.1; resume; read b1; kill; start; wait 0.1", "a1 b1", "memory")

    assert shrink(story, play(story).kind).steps == ("kill",)


@pytest.mark.parametrize(
    "steps",
    [
        *("start a1", "kill d1", "explode", "wait", "wait 2s", "cut a1", "cut a1 b1 oneway"),
        *("write a1 strings", "expect-no-problem a1 node-down", "expect-problem a1 node_dwn"),
        *("end; kill a1", "wait -1", "add a2 joins=True", "expect-keys a1 al"),
    ],
)
def test_step_that_is_mistyped_or_cannot_happen_is_refused(steps):
    with pytest.raises(ImpossibleStepError):
        check(steps)


@pytest.mark.parametrize(
    ("steps", "setup", "word"),
    [
        ("expect-no-log a1 peer.dwon", {}, "peer.dwon"),
        ("expect-no-problem a9", {}, "a9"),
        ("", {"storage": "rocks"}, "rocks"),
        ("", {"racks": {"z": "memory"}}, "z"),
        ("", {"settings": {"repair.grace": 1}}, "repair.grace"),
    ],
)
def test_unknown_event_storage_rack_or_setting_is_named(steps, setup, word):
    with pytest.raises((AssertionError, ImpossibleStepError), match=repr(word)):
        check(steps, **setup)


def test_command_can_have_quoted_words():
    cluster = SimCluster.started("a1")

    assert cluster.ask("a1", """RPUSH list 'a b' "c" it's ''""", "LRANGE list 0 -1") == [
        "a b",
        "c",
        "it's",
        "",
    ]


def test_errors_and_stalls_are_recorded_for_the_fault_that_caused_them():
    outcome = check("load 0.05; wait 0.5; pause a1; wait 2.5; end")

    calm, hang = outcome.stage.impacts[-2:]
    assert (calm.requests > 0, calm.errors.total(), calm.stall_s < 0.1) == (True, 0, True)
    assert (hang.cause, hang.stall_s > 0.5) == ("pause", True)
