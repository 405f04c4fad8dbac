"""The task that syncs and rewrites the hint logs in a thread, because that can be slow."""

from collections.abc import Callable, Mapping
from functools import partial

import trio
from attrs import define

from trio_dynomite.cluster.hints.keeper import HintKeeper
from trio_dynomite.cluster.hints.log import HintLog
from trio_dynomite.cluster.hints.queue import HintQueue
from trio_dynomite.errors import is_bug

_EVERY_S = 1.0


@define(eq=False)
class HintTask:
    """Maintains the hint logs of one node."""

    keeper: HintKeeper
    queues: Callable[[], Mapping[str, HintQueue]]
    """Returns the current replicas and their queues."""
    turn: Callable[[Callable[[], None]], object]
    every_s: float = _EVERY_S

    async def run(self) -> None:
        """Work until cancelled."""
        while True:
            await trio.sleep(self.every_s)
            self.turn(lambda: self.keeper.match(self.queues()))
            for log in list(self.keeper.logs.values()):
                job = log.job()
                if job is not None:
                    await self._work(log, job)

    async def _work(self, log: HintLog, job: Callable[[], None]) -> None:
        try:
            await trio.to_thread.run_sync(job)
        except Exception as why:
            self.turn(partial(log.worked, why))
            if is_bug(why):
                raise
        else:
            self.turn(partial(log.worked, None))
