"""Storms that reach rare paths of repair: parts of collections, torn logs of hints, and repeated effects."""

import os

import pytest

from trio_dynomite.cluster.recovery import sync_pages
from trio_dynomite.cluster.replication import deltas
from trio_dynomite.data import cells, ranges, sizes
from trio_dynomite.storage import patches, rollback_log
from trio_dynomite.testing.storms.forms import SHORT
from trio_dynomite.testing.storms.kinds import STORMS
from trio_dynomite.testing.storms.spanning import SpanningStorm
from trio_dynomite.testing.storms.storm import LastingStorm

pytestmark = pytest.mark.usefixtures("few_slots")

SEEDS = int(os.environ.get("DELTA_SEEDS", "2"))


@pytest.mark.sampled
@pytest.mark.parametrize(
    "kind", STORMS if SEEDS > 2 else ["storm", "parted", "collecting", "served", "transacting"]
)
@pytest.mark.parametrize("seed", range(SEEDS))
def test_random_faults_cause_no_anomaly_if_every_collection_and_slot_is_repaired_in_parts(
    kind: str, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module, limits in {
        sizes: {"LARGE_BYTES": 0},
        patches: {"LARGE_BYTES": 0, "_ELEMENTS_MIN": 0, "_TRAIL_BYTES": 0},
        rollback_log: {"_LONG": 0},
        sync_pages: {"_TINY": 0, "_GROUPS_FROM": 1, "_KEYS_A_GROUP": 1},
        deltas: {"CELLS_A_STEP": 40, "PATCHES_A_STEP": 2},
        cells: {"PARTS_FROM": 2 + seed % 2 * 100},
        ranges: {"PARTS_FROM": 2 + seed % 2 * 100, "_FEW": 1},
    }.items():
        for name, value in limits.items():
            monkeypatch.setattr(module, name, value)
    assert not STORMS[kind](seed, SHORT).run()


@pytest.mark.thorough
def test_hints_are_restored_from_torn_logs_under_random_faults() -> None:
    storm = LastingStorm(0)
    assert storm.run() == []
    restored = [note for note in storm.simulation.notes if "hints.restored" in note]
    assert any("'hints': 0" not in note for note in restored)


@pytest.mark.thorough
def test_writes_that_a_new_transaction_coordinator_repeats_are_no_conflict() -> None:
    assert SpanningStorm(48, SHORT).run() == []
