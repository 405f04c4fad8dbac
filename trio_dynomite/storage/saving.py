"""When copies of a store are made, and the state that SAVE, BGSAVE, LASTSAVE and INFO show.

A copy is a snapshot of memory (`snapshotter.py`) or a backup of a database (`rocksdb/backups.py`).
"""

import math
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar

import trio
from attrs import define, field

from trio_dynomite.errors import is_bug, reason_of

OnSaved = Callable[[str | None], None]
"""Called at the end of a save with the error, or None."""
Turn = Callable[[Callable[[], None]], object]
"""Runs a function in a turn of the hub."""
_PATIENCE_S = 60.0


@define(eq=False, kw_only=True)
class Saver:
    """Makes copies of one store, one at a time."""

    what: ClassVar[str]
    """The name of a copy in the log."""
    turn: Turn
    log: Callable[..., None]
    every_s: float = math.inf
    """Time between copies that nobody asked for."""
    is_running: bool = False
    began_s: float = 0.0
    """Monotonic time at which the last one began."""
    took_s: float = -1.0
    """Duration of the last one; -1: there was none."""
    saved_ms: int = 0
    """Wall-clock time of the last successful one; 0: there is none."""
    saves: int = 0
    failure: str | None = None
    """The error of the last one."""
    slice_ms_max: float = 0.0
    """The longest time for which a copy blocked the node."""
    _waiting: trio.CancelScope = field(factory=trio.CancelScope)
    _callbacks: list[OnSaved] = field(factory=list)
    _one_at_a_time: trio.Lock = field(factory=trio.Lock)

    @property
    def is_busy(self) -> bool:
        """Whether a copy is being made, or was requested: many turns may pass until the task begins it."""
        return self.is_running or bool(self._callbacks)

    async def make(self, time_ms: int) -> dict[str, Any]:
        """Make a copy, and return facts for the log."""
        raise NotImplementedError

    async def write_into(self, folder: Path) -> None:
        """Write the files of a copy into a directory that does not exist yet."""
        raise NotImplementedError

    async def copy_into(self, folder: Path) -> None:
        """Make a copy for a backup of the cluster. It counts as none of the node's own."""
        async with self._one_at_a_time:
            await self.write_into(folder)

    def is_overdue(self, now_ms: int, started_ms: int) -> bool:
        """Whether the newest copy is much older than it should be, on a node that started then."""
        waited_s = (now_ms - max(self.saved_ms, started_ms)) / 1000
        return waited_s > 2 * (self.every_s + max(self.took_s, 0.0)) + _PATIENCE_S

    async def wait_due(self) -> None:
        """Wait until the next copy is due."""
        await trio.sleep(self.every_s)

    def damaged(self) -> str:
        """Return the path of a copy that could not be read at a start; "" if there is none."""
        return ""

    def why_no_room(self) -> str:
        """Return why the next copy will probably not fit on its disk; "" if it will, or that is unknown."""
        return ""

    async def run(self) -> None:
        """Make copies when they are due or requested, until cancelled."""
        if self.failure is not None:  # the task was started again after a bug
            await self.take()
        while True:
            with trio.CancelScope() as self._waiting:
                if not self._callbacks:
                    await self.wait_due()
            await self.take()

    def want(self, on_saved: OnSaved = lambda failure: None) -> None:
        """Request a copy."""
        self._callbacks.append(on_saved)
        self._waiting.cancel()

    async def take(self) -> None:
        """Make a copy now, and notify whoever requested one. A bug is raised after that."""
        callbacks, self._callbacks = self._callbacks, []
        self.is_running, self.began_s = True, time.monotonic()
        time_ms = time.time_ns() // 1_000_000
        bug = None
        try:
            async with self._one_at_a_time:
                facts = await self.make(time_ms)
            self.failure, self.saved_ms = None, time_ms
            self.saves += 1
            self.log(f"{self.what}.made", **facts, seconds=round(time.monotonic() - self.began_s, 2))
        except Exception as why:
            self.failure, bug = reason_of(why), why if is_bug(why) else None
            self.log(f"{self.what}.failed", reason=self.failure)
        finally:
            self.is_running, self.took_s = False, time.monotonic() - self.began_s
        self._ended(callbacks, self.failure)
        if bug is not None:
            raise bug

    def _ended(self, callbacks: list[OnSaved], failure: str | None) -> None:
        def notify() -> None:
            for one in callbacks:
                one(failure)

        if callbacks:
            self.turn(notify)


async def read_in_turn[T](
    turn: Turn, when_here: Callable[[Callable[[], None]], bool], read: Callable[[], T]
) -> T:
    """Return what `read` returns in a turn in which its records are here, or raise what it raises.

    `when_here` is like `Store.when_here`, with the records given."""
    results, failures, has_ended = list[T](), list[Exception](), trio.Event()

    def attempt() -> None:
        has_ended.set()
        try:
            results.append(read())
        except Exception as error:  # a later turn is another task's, and this one must hear of it
            failures.append(error)

    turn(lambda: attempt() if when_here(attempt) else None)
    await has_ended.wait()
    if failures:
        raise failures[0]
    return results[0]
