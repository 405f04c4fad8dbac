"""Simulations have few slots: much of their time would go into what is done for each of 16384."""

import pytest


@pytest.fixture
def all_slots() -> None:
    """For tests that want as many slots as clusters have."""


@pytest.fixture(autouse=True)
def _slots(request: pytest.FixtureRequest) -> None:
    if "all_slots" not in request.fixturenames:
        request.getfixturevalue("few_slots")
