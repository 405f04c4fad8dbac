"""Fixtures: clusters of real processes. Those that a test wounds are made for it alone."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack

import pytest

from tests.clusters import PatientCluster
from tests.integration import forking
from trio_dynomite.testing import local
from trio_dynomite.testing.local import LocalCluster, Sections


@pytest.fixture(scope="session", autouse=True)
def _template() -> Iterator[None]:
    """Start nodes quickly."""
    with forking.for_nodes():
        yield


@pytest.fixture
def new_interpreters(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nodes start in new interpreters: for tests of the start itself."""
    monkeypatch.setattr(local, "LAUNCH", local.launch)


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    """Three racks in one datacenter, for the tests of one module.

    A test that stops a node, changes a setting or reads a log makes a cluster of its own instead."""
    with PatientCluster() as cluster:
        yield cluster


MakeCluster = Callable[..., LocalCluster]


@pytest.fixture
def make_cluster() -> Iterator[MakeCluster]:
    """Makes clusters that end with the test."""
    with ExitStack() as stack:

        def make(
            layout: Mapping[str, Sequence[int]] | None = None,
            sections: Sections | None = None,
            *,
            start: bool = True,
        ) -> LocalCluster:
            cluster = PatientCluster(layout, sections)
            if start:
                return stack.enter_context(cluster)
            stack.callback(cluster.end)
            return cluster

        yield make
