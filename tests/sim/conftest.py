"""Simulations have few slots: much of their time would go into what is done for each of 16384."""

import subprocess
import sys
import tomllib
from collections.abc import Callable
from functools import cache
from typing import Any

import pytest

_CHOICES = ("consistency.", "cluster.primaries", "limits.max_memory_policy", "rocksdb.durability")


@pytest.fixture(scope="session")
def settings_of(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], dict[str, Any]]:
    """Gives a `SimCluster` what `init --for` chooses for a purpose, without names, files and sizes."""

    @cache
    def chosen(purpose: str) -> dict[str, Any]:
        folder, words = tmp_path_factory.mktemp(purpose), ["-m", "trio_dynomite", "init", "--for", purpose]
        subprocess.run([sys.executable, *words], cwd=folder, check=True, capture_output=True)
        file = tomllib.loads((folder / "cluster.toml").read_text())
        del file["nodes"]
        settings = {f"{place}.{key}": file[place][key] for place in file for key in file[place]}
        return {name: value for name, value in settings.items() if name.startswith(_CHOICES)}

    return chosen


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
