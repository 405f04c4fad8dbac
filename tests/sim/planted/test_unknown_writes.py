"""Do storms find torn transactions and lost increments? Each test breaks one rule that prevents them."""

from typing import Any

import pytest

from tests.sim.planted.planting import Plant, find
from trio_dynomite.coordinator.replication.tails import UncommittedTails
from trio_dynomite.coordinator.replication.terms import Terms
from trio_dynomite.coordinator.replication.uncommitted import UncommittedWrites
from trio_dynomite.coordinator.replication.unconfirmed import UnconfirmedWrites
from trio_dynomite.data.record import STAMP, tombstone
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.undo import Undo
from trio_dynomite.testing.storms import transacting


def guard_nothing(patch: pytest.MonkeyPatch) -> None:
    """The writes of a former primary come back key by key."""
    patch.setattr(UncommittedWrites, "takes", lambda self, replica_set, batch: False)


def keep_superseded_writes(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(UncommittedTails, "_roll_back", lambda self, tail, keys, copies: None)


def hold_no_records(patch: pytest.MonkeyPatch) -> None:
    """Syncs and repairs send the records of uncommitted writes."""
    patch.setattr(UncommittedWrites, "hold_keys", lambda self, keys, send, again: send())
    patch.setattr(UncommittedWrites, "hold_page", lambda self, peer, page, send, again: send())


def store_no_tails(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(UncommittedWrites, "open", lambda self: None)


def know_no_terms(patch: pytest.MonkeyPatch) -> None:
    """Every unresolved write is kept."""
    patch.setattr(Terms, "_raise", lambda self, clocks, place, primary, clock: None)
    patch.setattr(Terms, "_copy", lambda self, replica_set, peer: None)


def leave_half_of_a_script(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Undo, "roll_back", Undo.commit)


def count_on_a_base_of_ones_own(patch: pytest.MonkeyPatch) -> None:
    """Each datacenter resets an expired counter under its own timestamp."""
    honest = StoreKeyspace.reset

    def reset(self: StoreKeyspace, slot: int, key: bytes, record: Any) -> Any:
        return honest(self, slot, key, tombstone(max(self.clock.next(), record[STAMP])))

    patch.setattr(StoreKeyspace, "reset", reset)


@pytest.mark.parametrize(
    ("plant", "checker", "known"),
    [
        (guard_nothing, "Appends", 1),
        (guard_nothing, "Bank", 1),
        (guard_nothing, "Stages", 1),
        (guard_nothing, "Restarted", 6),
        (keep_superseded_writes, None, 5),
        (hold_no_records, None, 5),
        (store_no_tails, None, 6),
        (know_no_terms, None, 34),
        (leave_half_of_a_script, "Bank", 0),
        (count_on_a_base_of_ones_own, None, 4),
    ],
)
def test_a_planted_fault_is_found(
    plant: Plant, checker: str | None, known: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    if checker is not None:
        monkeypatch.setattr(transacting, "CHECKERS", (getattr(transacting, checker),))
    find(plant, "transacting", known, f"{plant.__name__} {checker}")


def test_a_write_that_a_minority_keeps_is_found() -> None:
    def confirm_nothing(patch: pytest.MonkeyPatch) -> None:
        patch.setattr(UnconfirmedWrites, "accepted", lambda self, *frame: None)

    find(confirm_nothing, "minority", 0)
