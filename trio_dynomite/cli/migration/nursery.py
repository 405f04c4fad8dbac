"""Nurseries that raise the first error instead of an exception group, and blocks that end before a stop."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import trio

_FINISH_S = 10.0


@asynccontextmanager
async def open_nursery() -> AsyncIterator[trio.Nursery]:
    """A Trio nursery that raises the error of a task by itself, not in a group."""
    try:
        async with trio.open_nursery() as nursery:
            yield nursery
    except BaseExceptionGroup as group:
        raise _first(group) from None


@asynccontextmanager
async def finishing() -> AsyncIterator[None]:
    """Let the block end before a cancellation takes effect, unless it hangs.

    After a write that is cut off, nobody knows whether the cluster's value is the import's own."""
    block = trio.CancelScope(shield=True)

    async def limit() -> None:
        try:
            await trio.sleep_forever()
        finally:
            block.deadline = trio.current_time() + _FINISH_S

    async with open_nursery() as nursery:
        nursery.start_soon(limit)
        with block:
            yield
        nursery.cancel_scope.cancel()


def _first(group: BaseExceptionGroup[BaseException]) -> BaseException:
    _, others = group.split(trio.Cancelled)
    error: BaseException = others or group
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return error
