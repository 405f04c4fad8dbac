"""Storms find commands on several keys that are not atomic. Each test plants one way."""

from typing import Any

import pytest

from tests.sim.planted.planting import Plant, find
from trio_dynomite.coordinator.blocking import blocking
from trio_dynomite.coordinator.locks import groups, recalls
from trio_dynomite.coordinator.locks.job import Groups
from trio_dynomite.coordinator.locks.participant import Participant
from trio_dynomite.coordinator.locks.spanning import Spanning
from trio_dynomite.coordinator.requests.double_read import DoubleRead
from trio_dynomite.testing.storms import spanning
from trio_dynomite.testing.storms.spanning import Crowd, Feeds, Priorities
from trio_dynomite.testing.storms.transacting import Alike, Texts


def split_writes(patch: pytest.MonkeyPatch) -> None:
    honest = Spanning._stays_whole

    def stays_whole(self: Spanning, spec: Any, *rest: Any) -> bool:
        return not spec.write and honest(self, spec, *rest)

    patch.setattr(Spanning, "_stays_whole", stays_whole)


def read_once(patch: pytest.MonkeyPatch) -> None:
    honest = DoubleRead._read_next

    def read_next(self: DoubleRead) -> None:
        self._replies = self._first or self._replies
        honest(self)

    patch.setattr(DoubleRead, "_read_next", read_next)


def pop_in_parts(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(blocking, "must_be_joint", lambda *request: False)


def lock_keys_twice(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Participant, "_other_locks", lambda self, names, keys: [])
    patch.setattr(Groups, "make_way", lambda self, ledger, own: True)


def lock_only_first_of_group(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(recalls, "keys_of", lambda name: groups.keys_of(name)[:1])


@pytest.mark.parametrize(
    ("plant", "checker", "known"),
    [
        (split_writes, Alike, 0),
        (read_once, Alike, 0),
        (read_once, Texts, 0),
        (pop_in_parts, Priorities, 1),
        (pop_in_parts, Feeds, 0),
        (lock_keys_twice, Crowd, 0),
        (lock_only_first_of_group, Crowd, 0),
    ],
)
def test_a_planted_fault_is_found(
    plant: Plant, checker: type, known: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(spanning, "CHECKERS", (checker,))
    find(plant, "spanning", known, f"{plant.__name__} {checker.__name__}")
