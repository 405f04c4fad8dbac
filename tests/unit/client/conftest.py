"""Clients and fake clusters share a clock that stops while this process waits for a processor."""

import os
import threading
import time
from collections.abc import Iterator
from importlib import import_module
from math import inf
from typing import Any

import pytest

from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.testing import FakeCluster

_LOOK_S = 0.005
_STEP_MAX_S = 0.02
_MODULES = ("asyncio_io", "extras", "locks", "pubsub", "sending", "testing", "thread_io", "trio_io")


class Clock:
    """Follows real time while its thread runs. A longer gap between two readings counts as `_STEP_MAX_S`."""

    def __init__(self) -> None:
        self.is_over = threading.Event()
        self.lock = threading.Lock()
        self._now_s = self._read_s = time.monotonic()

    def __call__(self) -> float:
        with self.lock:
            before_s, self._read_s = self._read_s, time.monotonic()
            self._now_s += min(self._read_s - before_s, _STEP_MAX_S)
            return self._now_s

    def run(self) -> None:
        """Keep the clock going."""
        while not self.is_over.wait(_LOOK_S):
            self()


@pytest.fixture(scope="module", autouse=True)
def clock() -> Iterator[Clock]:
    """The time of timeouts, locks and expiry."""
    clock = Clock()
    thread = threading.Thread(target=clock.run, daemon=True)
    thread.start()
    os.register_at_fork(
        before=clock.lock.acquire, after_in_parent=clock.lock.release, after_in_child=clock.lock.release
    )
    with pytest.MonkeyPatch.context() as patch:
        for name in _MODULES:
            patch.setattr(import_module(f"trio_dynomite.client.{name}"), "monotonic", clock)
        # Fake nodes skip longer gaps. Their time would fall behind, and with it the deadlines of writes.
        patch.setattr("trio_dynomite.client.testing._BEHIND_S", inf)
        yield clock
    clock.is_over.set()
    thread.join()


@pytest.fixture
def cluster() -> Iterator[FakeCluster]:
    """A module whose tests leave no faults behind can have one for all of them instead."""
    with FakeCluster() as cluster:
        yield cluster


@pytest.fixture
def db(cluster: FakeCluster) -> Iterator[Any]:
    """A client of the emptied cluster."""
    with Dynomite.from_url(cluster.url, level="DC_QUORUM", timeout=60) as db:
        db.flushall()
        yield db
