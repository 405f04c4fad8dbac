"""The client on asyncio: `from trio_dynomite.client.aio import Dynomite`."""

from __future__ import annotations

from typing import Any, Literal, Self, overload

from trio_dynomite.client.api import S
from trio_dynomite.client.asyncio_io import AsyncioIO
from trio_dynomite.client.client import AsyncClient
from trio_dynomite.client.options import Options, make_options, parse_url


class Dynomite(AsyncClient[S]):
    """A client of a cluster for asyncio."""

    @overload
    def __init__(
        self: Dynomite[str],
        host: str = ...,
        port: int = ...,
        db: int = ...,
        password: str | None = ...,
        *,
        decode_responses: Literal[True],
        **settings: Any,
    ) -> None: ...

    @overload
    def __init__(
        self: Dynomite[bytes],
        host: str = ...,
        port: int = ...,
        db: int = ...,
        password: str | None = ...,
        **settings: Any,
    ) -> None: ...

    def __init__(
        self,
        host: str = "localhost",
        port: int = 8102,
        db: int = 0,
        password: str | None = None,
        **settings: Any,
    ) -> None:
        self._set_up(make_options(host, port, {"db": db, "password": password, **settings}))

    def _set_up(self, options: Options) -> None:
        self._asyncio = AsyncioIO(options)
        super().__init__(options, self._asyncio)

    @overload
    @classmethod
    def from_url(cls, url: str, *, decode_responses: Literal[True], **settings: Any) -> Dynomite[str]:
        """Return a client whose replies are text."""

    @overload
    @classmethod
    def from_url(cls, url: str, **settings: Any) -> Dynomite[bytes]:
        """Return a client whose replies are bytes."""

    @classmethod
    def from_url(cls, url: str, **settings: Any) -> Dynomite[Any]:
        """A client of the cluster that a URL names."""
        made = cls.__new__(cls)
        made._set_up(parse_url(url, settings))
        return made

    async def __aenter__(self) -> Self:
        try:
            await self._connected()
        except BaseException:
            await self.aclose()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Close every connection."""
        await self._asyncio.end()
