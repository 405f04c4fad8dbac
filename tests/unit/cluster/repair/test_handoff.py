"""A previous owner keeps its keys until the new one has stored them, and its leftovers delete none."""

from functools import partial

import pytest

from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.stories.checker import Outcome, check

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]


def node(story: Outcome, name: str) -> SimNode:
    return story.stage.cluster._node(name)


def with_an_added_node() -> Outcome:
    """a3 waits until a1 and a2 have restarted."""
    return check("wait 2; edit a1 a2 a3; start a3; end", nodes="a1 a2")


def test_a_previous_owner_keeps_the_keys_that_the_new_one_could_not_store() -> None:
    story = with_an_added_node()
    store = node(story, "a3").coordinator.store
    store.health.has_unstored = True

    story.then("restart a1 a2; wait 11; expect-ready a3")

    handoff = node(story, "a2").coordinator.repair.handoff
    assert not handoff.is_done
    store.health.has_unstored = False
    story.then("wait 3")
    assert handoff.is_done


@pytest.mark.thorough
def test_a_previous_owner_keeps_the_keys_until_the_new_one_has_synced_them() -> None:
    story, wanted = with_an_added_node(), []
    taker = node(story, "a3")
    taker.coordinator.cluster.unsaved.sync = wanted.append
    story.then("restart a1 a2; wait 5")
    handoff = node(story, "a2").coordinator.repair.handoff

    for failure in ("Input/output error", None):
        story.then("wait 11; expect-ready a3")
        assert not handoff.is_done
        taker.turn(partial(wanted.pop(), failure))

    story.then("wait 3")
    assert handoff.is_done


def after_a_handoff() -> Outcome:
    """a1 has collected tombstones, and then given slots to a2. b1 has a backup from before."""
    return check(
        """
        wait 2; backup old b1; delete-beside a1; wait 5; expect-info a1 tombstones 0
        edit a1 a2 b1; kill; start; wait 10; expect-log a1 ring.shed; end
        """,
        nodes="a1 b1",
        settings={"repair.interval": 0.5, "repair.tombstone_grace": 0.3},
    )


@pytest.mark.thorough
def test_old_hints_of_a_previous_owner_delete_no_key() -> None:
    story = after_a_handoff()
    former, keys = node(story, "a1"), sorted(story.stage.cluster.stored_keys("b1"))
    hints = former.coordinator.roster.peers["b1"].hints

    former.turn(lambda: [hints.add_whole(key.encode()) for key in keys])  # as their files do after a kill

    story.then("wait 2; read b1")
    assert not hints


@pytest.mark.thorough
def test_gc_horizons_left_on_a_previous_owner_by_an_older_version_drop_no_restored_key() -> None:
    story = after_a_handoff()
    former, new = node(story, "a1"), node(story, "a2").coordinator

    for slot in new.roster.replica.own_slots():
        former.turn(partial(former.coordinator.store.set_horizon, slot, new.store.horizons[slot]))

    story.then("wait 6; kill a2 b1; restore old b1; start b1; wait 5; expect-ready b1")
