"""The same test on each driver: asynchronous programs that run on Trio, on asyncio, and on threads."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest
import trio

from trio_dynomite.client import Dynomite as OnTrio
from trio_dynomite.client.aio import Dynomite as OnAsyncio
from trio_dynomite.client.client import AsyncClient
from trio_dynomite.client.sync import Dynomite as OnThreads
from trio_dynomite.client.thread_io import finish

DRIVERS = ("trio", "asyncio", "threads")
Program = Callable[[Any], Awaitable[None]]


@asynccontextmanager
async def on_threads(url: str, **settings: Any) -> Any:
    """What the client for threads is made of: nothing that it awaits leaves this thread."""
    with OnThreads.from_url(url, **settings) as client:
        inner: AsyncClient[Any] = client._client
        yield inner


def run(driver: str, url: str, program: Program, **settings: Any) -> None:
    """Run a program with a client."""
    kinds: dict[str, Any] = {"trio": OnTrio.from_url, "asyncio": OnAsyncio.from_url, "threads": on_threads}

    async def main() -> None:
        async with kinds[driver](url, **settings) as client:
            await program(client)

    if driver == "trio":
        trio.run(main)
    elif driver == "asyncio":
        asyncio.run(main())
    else:
        finish(main())


async def together(driver: str, *programs: Callable[[], Awaitable[Any]]) -> None:
    """Run several things at once."""
    if driver == "trio":
        async with trio.open_nursery() as nursery:
            for program in programs:
                nursery.start_soon(program)
    elif driver == "asyncio":
        await asyncio.gather(*(program() for program in programs))
    else:
        from concurrent.futures import ThreadPoolExecutor

        with ThreadPoolExecutor(len(programs)) as pool:
            for done in [pool.submit(lambda program=program: finish(program())) for program in programs]:
                done.result()


every_driver = pytest.mark.parametrize("driver", DRIVERS)
