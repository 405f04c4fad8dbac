"""The simulator names a broken rule in the turn that breaks it, before any client sees it."""

import pytest

from trio_dynomite.cluster.replica_state import ReplicaState
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.testing.stories.checker import check


def ignored(state, *event, **details):
    return state


@pytest.mark.parametrize(
    ("owner", "method", "planted", "steps", "rule"),
    [
        (ReplicaState, "ring_changed", ignored, "edit a1 a2 b1 c1; restart a1 b1 c1; start a2", "is missing"),
        (ReplicaState, "judged", ignored, "kill a1 b1; wipe b1; start b1; wait 8", "counts for no quorum"),
        (Roster, "set_handicap", ignored, "isolate a1; wait 4; heal", "a lagging node says so"),
        (ReplicaSet, "_is_accepted", lambda self: True, "kill a1", "a majority accepts"),
    ],
)
def test_broken_rule_is_named(owner, method, planted, steps, rule, monkeypatch):
    story = check("wait 2; end")
    monkeypatch.setattr(owner, method, planted)

    with pytest.raises(AssertionError, match=rule):
        story.then(f"{steps}; wait 8; end")
