"""Do storms with clients as real programs are see a false reply? Each test breaks what keeps replies true."""

from typing import Any

import pytest

from tests.sim.planted.planting import Plant, find
from trio_dynomite.coordinator.blocking import blocking
from trio_dynomite.coordinator.multi_key import atomic
from trio_dynomite.coordinator.replication.invalidation import Invalidation
from trio_dynomite.coordinator.replication.quorum import Quorums
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.server.server import Server
from trio_dynomite.storage.undo import Undo


def read_any_copy_under_watch(patch: pytest.MonkeyPatch) -> None:
    """What is read while keys are watched may be older than their versions."""
    honest = atomic.versions

    def versions(coordinator: Any, keys: list[bytes], caller: Any) -> bytes | None:
        reply = honest(coordinator, keys, caller)
        caller.lanes.is_watching = False
        return reply

    patch.setattr(atomic, "versions", versions)


def put_nothing_back(patch: pytest.MonkeyPatch) -> None:
    """What was taken for a client that has left is gone."""
    patch.setattr(blocking, "to_put_back", lambda spec, args, reply: None)


def tell_what_nobody_acknowledged(patch: pytest.MonkeyPatch) -> None:
    """A write that changes nothing is answered at once, whatever it has seen."""
    patch.setattr(Quorums, "confirm", lambda self, replica_set, spec, args, caller, reply: reply)


def leave_half_of_a_script(patch: pytest.MonkeyPatch) -> None:
    """What a stopped script has written stays."""
    patch.setattr(Undo, "roll_back", Undo.commit)


def follow_nobody(patch: pytest.MonkeyPatch) -> None:
    """Caches hear nothing of keys that their node does not hold."""
    patch.setattr(Invalidation, "look", lambda self, *, is_wanted: None)


def overtake(patch: pytest.MonkeyPatch) -> None:
    """A request that can run at once does not wait for those before it."""
    patch.setattr(Lanes, "hold", lambda self, replica_set: False)


@pytest.mark.parametrize(
    ("plant", "known"),
    [
        (read_any_copy_under_watch, 9),
        (put_nothing_back, 9),
        (tell_what_nobody_acknowledged, 110),
        (leave_half_of_a_script, 1),
        (follow_nobody, 3),
        (overtake, 38),
    ],
)
def test_a_false_reply_is_found(plant: Plant, known: int) -> None:
    find(plant, "calling", known)


def test_an_acknowledged_write_that_storage_has_refused_is_found() -> None:
    def withhold_nothing(patch: pytest.MonkeyPatch) -> None:
        patch.setattr(Server, "withhold", lambda self: None)

    find(withhold_nothing, "refusing", 19)
