"""The checker of stories finds bugs in how nodes treat backups. Each test plants one."""

from trio_dynomite.cluster.recovery import sync
from trio_dynomite.testing.stories.checker import play
from trio_dynomite.testing.stories.story import Story


def verdict(steps, nodes, **setup):
    return play(Story(steps, nodes, **setup)).kind


def test_previous_owner_that_vouches_for_deleted_slots_makes_keys_absent(monkeypatch):
    steps = """
        backup old; rebalance a1=3; settle; wait 8; backup new
        kill; restore old a1; restore new a2; start; wait 4; try-read; end
    """
    assert not verdict(steps, "a1 a2", seeds="a1")

    monkeypatch.setattr(sync, "common", lambda ours, theirs: ours)

    assert verdict(steps, "a1 a2", seeds="a1") == "absent"
