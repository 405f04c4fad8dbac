"""Simulations have few slots: much of their time would go into what is done for each of 16384."""

import pytest


@pytest.fixture
def all_slots() -> None:
    """For tests that want as many slots as clusters have."""


@pytest.fixture(autouse=True)
def _slots(request: pytest.FixtureRequest, closed_slow_disks: None) -> None:
    if "all_slots" not in request.fixturenames:
        request.getfixturevalue("few_slots")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Storms take longest. They come first, so that all workers end together."""
    items.sort(key=lambda item: not item.nodeid.startswith(("tests/sim/test_storms", "tests/sim/planted")))
