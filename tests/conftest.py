"""For all tests: what holds of a store holds of each engine's, and a test that hangs is stopped."""

import gc
import os
import signal
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from tests import time_limit
from tests.engines import MAKERS, MakeStore
from tests.needs import need
from tests.search import TIMES
from tests.servers import SHARED, HoldPorts
from trio_dynomite.testing.local import held_ports
from trio_dynomite.testing.slow_disk import SlowDisk
from trio_dynomite.testing.storms.small_ring import small_ring

TIMEOUT_S = 240.0 * max(TIMES, 1)
"""What a test may take, unless its mark says otherwise."""

# A shell ignores SIGINT for what it starts in the background, and so would nodes that tests start.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


STDERR = pytest.StashKey[int]()


def pytest_configure(config: pytest.Config) -> None:
    """Keep the stderr that pytest does not capture."""
    config.stash[STDERR] = os.dup(2)


def _limit(item: pytest.Item) -> None:
    if not item.config.getoption("usepdb"):
        mark = item.get_closest_marker("ends_within")
        time_limit.start(TIMEOUT_S if mark is None else mark.args[0], item.config.stash[STDERR])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """No test takes for ever."""
    _limit(item)
    try:
        return (yield)
    finally:
        time_limit.stop()


@pytest.hookimpl(trylast=True)
def pytest_exception_interact(node: pytest.Item | pytest.Collector) -> None:
    """Nor does the end of one that has failed, for which pytest has just lifted the limit."""
    if isinstance(node, pytest.Item):
        _limit(node)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """The programs that a test needs are there before its fixtures."""
    for mark in item.iter_markers("needs"):
        for name in mark.args:
            need(name)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Give the mark `thorough` to the cases of a `sampled` test that the short run leaves out."""
    seen = set()
    for item in items:
        if mark := item.get_closest_marker("sampled"):
            test, _, case = item.nodeid.partition("[")
            is_taken = any([word in case for word in mark.args]) if mark.args and case else test not in seen
            seen.add(test)
            if not is_taken:
                item.add_marker("thorough")


def pytest_sessionstart() -> None:
    """Nearly all that pytest imports and collects will stay, so a search for garbage is wasted."""
    gc.disable()


def pytest_collection_finish() -> None:
    """The collector need not look at all modules and tests again and again.

    Nor at each store while it is made, which takes a fifth of the time of unit tests."""
    gc.collect()
    gc.freeze()
    gc.set_threshold(200_000, 4, 4)
    gc.enable()


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish() -> None:
    """A worker that is slow to exit is killed, and its servers would stay."""
    SHARED.close()


@pytest.fixture(autouse=True, scope="session")
def state_folder(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Commands keep their records and histories out of the home directory."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture
def hold_ports() -> Iterator[HoldPorts]:
    """Gives consecutive ports, which nothing else can take until the test ends."""
    with ExitStack() as stack:
        yield lambda count: stack.enter_context(held_ports(count))


@pytest.fixture
def frozen_again() -> Iterator[None]:
    """For tests that call `gc.unfreeze`, or each later collection would look at all modules and tests."""
    yield
    gc.collect()
    gc.freeze()


@pytest.fixture
def few_slots() -> Iterator[None]:
    """Stores have 64 slots instead of 16384.

    To make a store with all of them takes longer than most tests."""
    with small_ring():
        yield


@pytest.fixture(params=MAKERS.values(), ids=MAKERS, scope="session")
def make_store(request: pytest.FixtureRequest) -> MakeStore:
    """Makes stores of one engine."""
    maker: MakeStore = request.param
    return maker


@pytest.fixture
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
