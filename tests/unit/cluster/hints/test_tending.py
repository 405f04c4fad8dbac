"""The files of hints on a real disk, and the task that syncs and heals them."""

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import trio

from tests.unit.cluster.hints.log_subject import effects
from tests.unit.node.test_side_jobs import InjectedError, fail_once
from trio_dynomite.cluster.hints import folder as folder_module
from trio_dynomite.cluster.hints.folder import DiskFolder
from trio_dynomite.cluster.hints.keeper import HintKeeper
from trio_dynomite.cluster.hints.queue import HintBudget, HintQueue
from trio_dynomite.cluster.hints.task import HintTask

EVERY_S = 0.01


class Subject:
    def __init__(self, path: Path) -> None:
        self.path, self.events = path, list[str]()
        self.queue = HintQueue(HintBudget(1 << 20, now_ms=1000), 1 << 20)
        self.queues = {"target": self.queue}
        self.keeper = HintKeeper(self.queue.budget, lambda target: DiskFolder(path / target), self._log)
        self.keeper.match(self.queues)
        self.task = HintTask(self.keeper, lambda: self.queues, self._turn, EVERY_S)

    def _log(self, event: str, **facts: object) -> None:
        self.events.append(event)

    def _turn(self, act: Callable[[], None]) -> None:
        self.queue.budget.now_ms += 1000
        act()
        self.keeper.commit()

    def miss(self, *keys: bytes) -> None:
        self._turn(lambda: self.queue.append(1, effects(*keys)))

    def pending(self) -> list[bytes]:
        return [*self.queue._taken, *self.queue._first, *self.queue._keys]

    def files(self) -> list[Path]:
        return sorted(self.path.glob("target/*"))


async def wait_until(happened: Callable[[], bool]) -> None:
    with trio.fail_after(30):
        while not happened():
            await trio.sleep(EVERY_S)


@contextmanager
def synced(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[int]]:
    """The calls of fsync for files. New directories have their own."""
    calls: list[int] = []
    with monkeypatch.context() as patch:
        patch.setattr(folder_module.os, "fsync", lambda fd: os.path.isdir(fd) or calls.append(fd))
        yield calls


def test_hints_are_on_disk_at_the_end_of_the_loop_iteration(tmp_path: Path) -> None:
    subject = Subject(tmp_path)
    assert not subject.files(), "nothing is made before it is needed"
    subject.miss(b"a", b"b")
    subject.miss(b"c")
    assert Subject(tmp_path).pending() == [b"a", b"b", b"c"]
    (tmp_path / "target" / "000000000007.hints.tmp").write_bytes(b"left by a crash")
    again = Subject(tmp_path)
    assert again.pending() == [b"a", b"b", b"c"]
    assert [path.suffix for path in again.files()] == [".hints"]


async def test_written_hints_are_synced_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    subject = Subject(tmp_path)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(subject.task.run)
        with synced(monkeypatch) as calls:
            subject.miss(b"a")
            await wait_until(lambda: bool(calls))
            await trio.sleep(10 * EVERY_S)
            assert len(calls) == 1
        nursery.cancel_scope.cancel()


async def test_hint_log_is_rewritten_after_a_failed_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    subject = Subject(tmp_path)

    def full(self: DiskFolder, name: str, data: bytes) -> None:
        raise OSError(28, "No space left on device")

    async with trio.open_nursery() as nursery:
        nursery.start_soon(subject.task.run)
        with monkeypatch.context() as patch:
            patch.setattr(DiskFolder, "append", full)
            subject.miss(b"a", b"b")
            assert not subject.files()
        await wait_until(lambda: "hints.log_healed" in subject.events)
        subject.miss(b"c")
        nursery.cancel_scope.cancel()
    assert Subject(tmp_path).pending() == [b"a", b"b", b"c"]


async def test_hint_log_task_follows_added_and_removed_peers(tmp_path: Path) -> None:
    subject = Subject(tmp_path)
    subject.miss(b"a")
    later = HintQueue(subject.queue.budget, 1 << 20)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(subject.task.run)
        subject.queues = {"later": later}
        await wait_until(lambda: later.is_logged and not subject.files())
        nursery.cancel_scope.cancel()


async def test_hints_are_still_written_after_the_hint_log_task_is_cancelled(tmp_path: Path) -> None:
    subject = Subject(tmp_path)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(subject.task.run)
        await trio.sleep(2 * EVERY_S)
        nursery.cancel_scope.cancel()
    subject.miss(b"a")
    assert Subject(tmp_path).pending() == [b"a"], "turns go on writing"


@pytest.mark.parametrize("method", ["append", "sync"])
async def test_a_log_is_rewritten_after_a_bug(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, nursery: trio.Nursery, method: str
) -> None:
    async def work() -> None:
        subject.miss(b"a")
        await subject.task.run()

    subject = Subject(tmp_path)
    fail_once(monkeypatch, DiskFolder, method)
    with pytest.raises(InjectedError):
        await work()
    assert subject.keeper.failure() == "internal error (InjectedError)"
    nursery.start_soon(subject.task.run)
    await wait_until(lambda: not subject.keeper.failure())
    assert Subject(tmp_path).pending() == [b"a"]
