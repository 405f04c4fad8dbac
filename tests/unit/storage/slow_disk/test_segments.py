"""The segments of a long string are fetched before their commands run, on every replica."""

from typing import Any

import pytest

from tests.unit.storage.slow_disk.subject import a_cluster, sent, store_of
from trio_dynomite.model import Level
from trio_dynomite.testing.simulation import Simulation

pytestmark = [
    pytest.mark.slow,
    pytest.mark.parametrize("racks", [[1], [1, 1, 1]], ids=["alone", "replicated"]),
]
ON_ONE: dict[str, Any] = {
    "GETBIT k 0": 1,
    "SETBIT k 40000 1": 0,
    "SETRANGE k 9000 ab": 100_000,
    "GETRANGE k 15000 15001": bytes(2),
    "BITFIELD k GET u8 200000 INCRBY u8 300000 7": [0, 7],
    "APPEND k x": 100_001,
}
ON_SEVERAL: dict[str, Any] = {
    "BITCOUNT k 20000 30000": 0,
    "BITPOS k 1 400000 -1 BIT": 799_999,
    "GET k": b"\x80" + bytes(99_998) + b"\x01",
}


def with_bitmap(racks: list[int], uses_core: bool) -> Simulation:
    simulation = a_cluster(racks, uses_core)
    sent(simulation, "SETBIT k 799999 1", "SETBIT k 0 1", level=Level.DC_QUORUM)
    simulation.run_for(1)
    for name in simulation.nodes:
        store_of(simulation, name)._book.forget()
    return simulation


def ask(simulation: Simulation, request: str) -> Any:
    replies = sent(simulation, request, level=Level.DC_QUORUM)
    simulation.run_for(1)
    return replies[0]


def test_no_turn_waits_for_a_segment(uses_core: bool, waited_for: list[bytes], racks: list[int]) -> None:
    simulation = with_bitmap(racks, uses_core)
    for request, expected in ON_ONE.items():
        assert (ask(simulation, request), waited_for) == (expected, []), request


def test_several_segments_are_read_ahead(uses_core: bool, unread: list[bytes], racks: list[int]) -> None:
    simulation = with_bitmap(racks, uses_core)
    unread.clear()
    for request, expected in ON_SEVERAL.items():
        assert (ask(simulation, request), unread) == (expected, []), request
