"""Wakes an idle node: makes sure that there is a turn at a given time."""

import time
from math import inf

import trio
from attrs import define, field

from trio_dynomite.network.hub.hub import Hub


@define(eq=False)
class Alarm:
    """Runs a turn at a time that can be changed."""

    hub: Hub
    _when_s: float = inf
    _nap: trio.CancelScope = field(factory=trio.CancelScope)

    def set(self, when_s: float) -> None:
        """Set the monotonic time of the next turn, instead of the one set before."""
        if when_s != self._when_s:
            self._when_s = when_s
            self._nap.deadline = trio.current_time() + when_s - time.monotonic()

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run a turn at each set time, and more as long as there is work."""
        task_status.started()
        while True:
            self.hub.turn(_nothing)
            while self.hub.has_more():
                await trio.lowlevel.checkpoint()
                self.hub.turn()
            with self._nap:
                await trio.sleep_forever()
            self._nap, self._when_s = trio.CancelScope(), inf


def _nothing() -> None:
    """Do nothing: due work is done at the end of the turn."""
