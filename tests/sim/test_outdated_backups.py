"""A backup that is put back beside newer replicas brings no deleted key back."""

import pytest

from trio_dynomite.testing.stories.checker import Outcome, check

SIX, REPLICAS = "a1 a2 b1 b2 c1 c2", "a2 b2 c2"
FILL, DELETE = "write a1 constant; wait 0.2", "delete a1; wait 8; expect-info a2 tombstones 0"
COLLECT = "delete-beside a1; wait 5"
BACKED_UP_TWICE = f"{COLLECT}; backup empty; {FILL}; backup full"


def check_from_empty(steps: str) -> Outcome:
    """Play a story that begins without keys. Its expectations alone say which must be there."""
    settings = {"repair.interval": 0.5, "repair.tombstone_grace": 0.3}
    return check(f"start; wait 1; {steps}; end", nodes=SIX, settings=settings, is_cold=True)


def restored(label: str, names: str) -> str:
    return f"kill {names}; restore {label} {names}; start {names}; wait 2; {COLLECT}"


@pytest.mark.thorough
def test_a_backup_that_a_replica_has_outlasted_brings_no_deleted_key_back() -> None:
    in_turn = "; ".join(restored("empty", name) for name in REPLICAS.split())
    check_from_empty(
        f"{BACKED_UP_TWICE}; {in_turn}; {DELETE}; {restored('full', 'b2')}; expect-keys b2 none DC_QUORUM"
    )


def test_a_backup_from_before_most_replicas_were_restored_is_refused() -> None:
    check_from_empty(f"""
        {BACKED_UP_TWICE}; kill {REPLICAS}; restore empty a2 b2; restore full c2; start; wait 4; {COLLECT}
        {DELETE}; {restored("full", "b2")}
        expect-waiting b2 a restore of most replicas; expect-keys a2 none DC_QUORUM
    """)


@pytest.mark.thorough
def test_a_backup_from_before_replicas_were_wiped_in_turn_brings_no_deleted_key_back() -> None:
    check_from_empty(f"""
        {BACKED_UP_TWICE}; kill b2; wipe b2; start b2; wait 5; kill a2; wipe a2; start a2; wait 5
        {DELETE}; {restored("full", "a2")}; expect-keys b2 none DC_QUORUM
    """)
