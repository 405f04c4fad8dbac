"""Storms and random stories find nodes that forget their cluster, or that they have lost writes."""

import pytest

from tests.sim.planted.planting import Plant, find
from trio_dynomite.cluster.bootstrap.creation import Creation
from trio_dynomite.cluster.bootstrap.quorum_check import QuorumCheck
from trio_dynomite.cluster.map.discovery import Discovery
from trio_dynomite.cluster.replica_state import ReplicaState
from trio_dynomite.storage.metadata import Metadata
from trio_dynomite.testing.stories.checker import play
from trio_dynomite.testing.stories.story import Story


def create_again(patch: pytest.MonkeyPatch) -> None:
    """Nodes whose volumes are not mounted begin an empty cluster."""
    patch.setattr(Creation, "_why_not_by_itself", lambda self: "")


def take_new_disks_for_the_former(patch: pytest.MonkeyPatch) -> None:
    """Nodes go on with what they find, although the disks with their writes may be intact."""
    patch.setattr(ReplicaState, "on_disk", lambda self, is_other: self)


def store_no_members(patch: pytest.MonkeyPatch) -> None:
    """After a full stop, the first node takes itself for the cluster."""
    patch.setattr(Metadata, "keep_members", lambda self, members: None)
    patch.setattr(Discovery, "no_quorum", None)


def count_for_quorums_at_once(patch: pytest.MonkeyPatch) -> None:
    """A replica that has lost writes makes a quorum with one that has missed them."""
    patch.setattr(QuorumCheck, "_why_wait", lambda self, connected: "")


@pytest.mark.parametrize(
    ("plant", "kind", "known"),
    [
        (store_no_members, "restarting", 8),
        (count_for_quorums_at_once, "forgetting", 0),
        (count_for_quorums_at_once, "story", 7),
        (create_again, "story", 5),
        (take_new_disks_for_the_former, "story", 5),
    ],
)
def test_planted_fault_is_found(plant: Plant, kind: str, known: int) -> None:
    find(plant, kind, known)


def test_asking_for_an_operator_after_the_loss_of_one_disk_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(QuorumCheck, "_why_wait", lambda self, connected: "it likes to wait")

    assert play(Story("stop a1; wipe a1", has_limits=True)).kind == "stuck"
