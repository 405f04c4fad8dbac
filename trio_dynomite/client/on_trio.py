"""The client on Trio: `from trio_dynomite.client import Dynomite`."""

from contextlib import AsyncExitStack
from typing import Any, Literal, Self, Unpack, overload

import trio

from trio_dynomite.client.bit_field import BitField
from trio_dynomite.client.client import AsyncClient
from trio_dynomite.client.locks import AsyncLock
from trio_dynomite.client.options import Options, make_options, parse_url
from trio_dynomite.client.pipeline import AsyncPipeline
from trio_dynomite.client.pubsub import AsyncSubscription, Message
from trio_dynomite.client.scripts import AsyncScript
from trio_dynomite.client.settings import HostSettings, Settings, UrlSettings
from trio_dynomite.client.shadow import Shadow
from trio_dynomite.client.trio_io import TrioIO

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


class Dynomite[S: (str, bytes)](AsyncClient[S]):
    """A client of a cluster for Trio. It works only inside `async with`, and its commands are awaited.

    Args:
        host: One node or several, as "db1,db2:9000". The client learns the others from them.
        port: The port of those that name none.
        db: The number of the database.
        password: The password of `username`, or of the default user.
        decode_responses: Return `str` instead of `bytes`.
        settings: `rack`, `level`, `timeout`, `tls` and more; see `help(Settings)`.

    Raises:
        DataError: A setting is unknown, or its value cannot be used.
        ConnectionError: No node can be reached when the block begins, or for a command.
        AuthenticationError: The nodes refuse the login.

    Each command may also raise ResponseError if a node refuses it, TimeoutError if a read gets no reply, and
    OutcomeUnknown if a write gets none. All these are in `trio_dynomite.client.errors`.

    Example:
        >>> import trio
        >>> from trio_dynomite.client import Dynomite
        >>> async def main():
        ...     async with Dynomite.from_url("dyno://db1,db2", decode_responses=True) as db:
        ...         await db.set("greeting", "hello", ex=60)
        ...         return await db.get("greeting")
        >>> trio.run(main)
        'hello'
    """

    @overload
    def __init__(
        self: Dynomite[str],
        host: str = ...,
        port: int = ...,
        db: int | None = ...,
        password: str | bytes | None = ...,
        *,
        decode_responses: Literal[True],
        **settings: Unpack[HostSettings],
    ) -> None: ...

    @overload
    def __init__(
        self: Dynomite[bytes],
        host: str = ...,
        port: int = ...,
        db: int | None = ...,
        password: str | bytes | None = ...,
        *,
        decode_responses: bool = ...,
        **settings: Unpack[HostSettings],
    ) -> None: ...

    def __init__(
        self,
        host: str = "localhost",
        port: int = 8102,
        db: int | None = 0,
        password: str | bytes | None = None,
        *,
        decode_responses: bool = False,
        **settings: Unpack[HostSettings],
    ) -> None:
        named = {"db": db, "password": password, "decode_responses": decode_responses}
        self._set_up(make_options(host, port, {**named, **settings}))

    def _set_up(self, options: Options) -> None:
        self._trio = TrioIO(options)
        super().__init__(options, self._trio)
        self._stack = AsyncExitStack()

    @overload
    @classmethod
    def from_url(  # type: ignore[overload-overlap]  # a variable counts as False
        cls, url: str, *, decode_responses: Literal[True], **settings: Unpack[UrlSettings]
    ) -> Dynomite[str]:
        """Return a client whose replies are text."""

    @overload
    @classmethod
    def from_url(cls, url: str, **settings: Unpack[Settings]) -> Dynomite[bytes]:
        """Return a client whose replies are bytes."""

    @classmethod
    def from_url(cls, url: str, **settings: Unpack[Settings]) -> Dynomite[Any]:
        """A client of the cluster that a URL names, such as `dyno://user:password@db1,db2:8102/0?rack=a`.

        Args:
            url: `dyno://` or `redis://`; `dynos://` or `rediss://` for TLS; `unix:///path` for a socket; or
                `dyno+http://` for a token map. Its parameters are settings.
            settings: See `help(Settings)`. They win over the URL, except over its database.

        Raises:
            DataError: The URL or a setting is wrong.
        """
        made = cls.__new__(cls)
        made._set_up(parse_url(url, settings))
        return made

    async def __aenter__(self) -> Self:
        self._stack = AsyncExitStack()
        nursery = await self._stack.enter_async_context(trio.open_nursery())
        self._stack.callback(nursery.cancel_scope.cancel)
        await nursery.start(self._trio.run)
        try:
            await self._connected()
        except BaseException:
            await self._stack.aclose()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        # The nursery does not see an error in the body: it would wrap it in an exception group.
        await self._stack.aclose()
