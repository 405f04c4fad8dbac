"""The long-lived tasks of a node. Each has a name, and a cancel scope of its own."""

from collections.abc import Awaitable, Callable

import trio
from attrs import define, field


@define(eq=False)
class Services:
    """Starts tasks in a nursery, and cancels them one by one. An exception in any of them ends all."""

    nursery: trio.Nursery
    _running: dict[str, tuple[trio.CancelScope, trio.Event]] = field(factory=dict)
    """The scope of each service, and the event of its end."""

    @property
    def names(self) -> list[str]:
        """The services that run, in the order of their start."""
        return list(self._running)

    async def start(self, name: str, run: Callable[..., Awaitable[None]]) -> None:
        """Start a service, and wait until it calls `task_status.started`."""
        await self.nursery.start(self._scoped(name, run), name=name)

    def start_soon(self, name: str, run: Callable[[], Awaitable[None]]) -> None:
        """Start a service that no other one waits for."""
        self.nursery.start_soon(self._scoped(name, run), name=name)

    async def stop(self, name: str) -> None:
        """Cancel a service, if it runs, and wait for its end."""
        if name in self._running:
            scope, ended = self._running[name]
            scope.cancel()
            await ended.wait()

    def _scoped(self, name: str, run: Callable[..., Awaitable[None]]) -> Callable[..., Awaitable[None]]:
        scope, ended = self._running[name] = trio.CancelScope(), trio.Event()

        async def serve(**status: trio.TaskStatus[None]) -> None:
            try:
                with scope:
                    await run(**status)
            finally:
                del self._running[name]
                ended.set()

        return serve


async def unless_set(event: trio.Event, work: Callable[[], Awaitable[None]]) -> None:
    """Do `work`, but cancel it when `event` is set."""

    async def cancel_when_set(scope: trio.CancelScope) -> None:
        await event.wait()
        scope.cancel()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(cancel_when_set, nursery.cancel_scope)
        await work()
        nursery.cancel_scope.cancel()
