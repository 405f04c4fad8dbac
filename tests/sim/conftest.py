"""Simulations have few slots: much of their time would go into what is done for each of 16384."""

from collections.abc import Iterator
from typing import Any

import pytest

from trio_dynomite.testing.slow_disk import SlowDisk


@pytest.fixture
def all_slots() -> None:
    """For tests that want as many slots as clusters have."""


@pytest.fixture(autouse=True)
def _slots(request: pytest.FixtureRequest) -> None:
    if "all_slots" not in request.fixturenames:
        request.getfixturevalue("few_slots")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Storms take longest. They come first, so that all workers end together."""
    items.sort(key=lambda item: not item.nodeid.startswith(("tests/sim/test_storms", "tests/sim/planted")))


@pytest.fixture(autouse=True)
def closed_slow_disks() -> Iterator[None]:
    """Their files would stay open, and `select` in later tests fails with descriptors from 1024 on."""
    disks, made = list[SlowDisk](), SlowDisk.open_store

    def open_store(disk: SlowDisk, *args: Any) -> Any:
        disks.append(disk)
        return made(disk, *args)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SlowDisk, "open_store", open_store)
        yield
    for disk in disks:
        disk.close()
