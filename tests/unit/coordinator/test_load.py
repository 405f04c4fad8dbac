"""One request never uses up the room of all others, but several do."""

import pytest

from trio_dynomite.coordinator.limits.load import Load


@pytest.mark.parametrize("limit", [1000, 1001])
def test_one_large_request_leaves_room_and_several_do_not(limit: int) -> None:
    load = Load(100, limit)
    load.begin(5000)
    assert (load.has_room, load.is_high, load.waiting_bytes) == (True, False, 5000)

    load.begin(1)
    assert (load.has_room, load.is_high) == (True, True)
    load.begin(700)
    assert not load.has_room

    for size in (5000, 700, 1):
        load.end(size)
    assert (load.in_flight, load.waiting_bytes) == (0, 0)
    for size in (400, 400, 201):
        load.begin(size)
    assert not load.has_room
