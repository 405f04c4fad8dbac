"""Finding a hash tag for a primary."""

import pytest

from benchmarks.slots import SLOTS, slot_of
from benchmarks.spanning import opposite


def test_slots_are_those_of_the_cluster_specification() -> None:
    assert slot_of("123456789") == 0x31C3  # the specification's own check value
    assert slot_of("foo") == 12182


@pytest.mark.parametrize("tag", ["{0}", "{1}", "{399}"])
def test_the_opposite_tag_is_half_the_ring_away(tag: str) -> None:
    distance = abs(slot_of(opposite(tag).strip("{}")) - slot_of(tag.strip("{}")))
    assert distance == pytest.approx(SLOTS / 2, rel=0.03)
