"""The Python client. It sends each command to a node that has the key, and fails over to other nodes.

This module has the client for Trio. The other public modules are

* `aio` and `sync`: the same client for asyncio, and for threads;
* `compat`: a `redis.Redis` for libraries that need one;
* `errors`: the exceptions;
* `testing`: a cluster for your own tests;
* `telemetry` and `topology`: metrics for Prometheus, and token maps.

Their `__all__` lists what is public. Everything else in this package may change.
"""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from trio_dynomite.client.on_trio import (
        AsyncLock,
        AsyncPipeline,
        AsyncScript,
        AsyncSubscription,
        BitField,
        Dynomite,
        Message,
        Settings,
        Shadow,
    )

__all__ = [
    "AsyncLock",
    "AsyncPipeline",
    "AsyncScript",
    "AsyncSubscription",
    "BitField",
    "Dynomite",
    "Message",
    "Settings",
    "Shadow",
]

if not TYPE_CHECKING:  # type checkers would accept any name

    def __getattr__(name: str) -> object:
        """Import Trio only when the Trio client is used."""
        if name in __all__:
            from trio_dynomite.client import on_trio

            return getattr(on_trio, name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
