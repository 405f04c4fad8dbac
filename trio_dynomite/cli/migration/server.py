"""A connection to a running Redis or Valkey of any version, with its version and its contents."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Any

import hiredis
import trio
from attrs import define, evolve, field, frozen

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.client.options import Options
from trio_dynomite.client.topology import Address
from trio_dynomite.client.transport import tls_context
from trio_dynomite.errors import MigrationError
from trio_dynomite.membership.seeds import joined

_RECEIVE = 1 << 18
WITH_FUNCTIONS = _WITH_EXPIRETIME = (7, 0)
OWN_LIBRARY = "trio_dynomite_"
"""The prefix of the libraries that a node loads into its storage server."""
_GONE = -2
Request = Sequence[bytes | str | int]


@frozen
class Size:
    """The number of keys in a database."""

    keys: int
    lasting: int
    """Keys without an expiry time."""


def address_text(address: Address) -> str:
    """An address as text."""
    host, port = address
    return joined(host, port) if port else host


@define(eq=False)
class Server:
    """A connection to a server."""

    address: Address
    stream: trio.abc.Stream
    silence_s: float = 60.0
    """Seconds after which a server that does not answer counts as down."""
    reader: hiredis.Reader = field(factory=hiredis.Reader)
    version: tuple[int, int] = (0, 0)
    facts: dict[str, str] = field(factory=dict)
    """The fields of INFO."""
    databases: dict[int, Size] = field(factory=dict)
    """The sizes of the databases that are not empty."""
    is_storage: bool = False
    """Whether a node of trio-dynomite uses this server as its storage."""

    async def ask(self, *requests: Request) -> list[Any]:
        """Send requests together, and return their replies, including errors. Raises MigrationError."""
        data = b"".join([hiredis.pack_command(tuple(words)) for words in requests])  # type: ignore[arg-type]
        replies: list[Any] = []
        async with open_nursery() as nursery:
            nursery.start_soon(self.send, data)
            while len(replies) < len(requests):
                reply = self.reader.gets()
                if reply is False:
                    self.reader.feed(await self.receive())
                else:
                    replies.append(reply)
        return replies

    async def call(self, *words: bytes | str | int) -> Any:
        """Send one request, and return its reply. Raises MigrationError, also for an error reply."""
        (reply,) = await self.ask(words)
        if isinstance(reply, hiredis.ReplyError):
            advice = "; give it in a URL, redis://:PASSWORD@HOST, or as SOURCE_PASSWORD in the environment"
            is_secret = str(reply).startswith(("NOAUTH", "WRONGPASS"))
            raise MigrationError(
                f"{address_text(self.address)} refuses {words[0]!s}: {reply}{advice if is_secret else ''}"
            )
        return reply

    async def send(self, data: bytes) -> None:
        """Send bytes. Raises MigrationError."""
        try:
            await self.stream.send_all(data)
        except (trio.BrokenResourceError, trio.ClosedResourceError):
            raise self._gone("the connection broke") from None

    async def receive(self) -> bytes:
        """The next received bytes. Raises MigrationError."""
        try:
            with trio.fail_after(self.silence_s):
                data = await self.stream.receive_some(_RECEIVE)
        except trio.TooSlowError:
            raise self._gone(f"no answer for {self.silence_s:g} s") from None
        except trio.BrokenResourceError:
            raise self._gone("the connection broke") from None
        if not data:
            raise self._gone("the server closed the connection")
        return bytes(data)

    def _gone(self, why: str) -> MigrationError:
        return MigrationError(f"{address_text(self.address)}: {why}")

    async def inspect(self) -> None:
        """Read the server's version and its databases."""
        self.facts = _facts_in(await self.call("INFO", "everything"))
        major, minor, *_ = [*self.facts.get("redis_version", "0.0").split("."), "0"]
        self.version = int(major), int(minor)
        self.databases = await self._databases()
        if self.version >= WITH_FUNCTIONS and not self.is_dynomite:
            (libraries,) = await self.ask(("FUNCTION", "LIST", "LIBRARYNAME", OWN_LIBRARY + "*"))
            self.is_storage = isinstance(libraries, list) and bool(libraries)

    @property
    def asks_for_expiry(self) -> str:
        """The command that returns a key's expiry time, or on older servers its time to live."""
        return "PEXPIRETIME" if self.version >= _WITH_EXPIRETIME else "PTTL"

    def entries(self, database: int, keys: Sequence[bytes], replies: list[Any], moment: Any) -> list[Entry]:
        """Build entries from the replies to DUMP and `asks_for_expiry`, without deleted keys.

        `moment` is the reply to TIME. Raises MigrationError."""
        base_ms = 0
        if self.version < _WITH_EXPIRETIME:
            base_ms = int(moment[0]) * 1000 + int(moment[1]) // 1000
        return [
            Entry(database, key, payload, base_ms + left_ms if left_ms >= 0 else 0)
            for key, payload, left_ms in zip(keys, replies[::2], replies[1::2], strict=True)
            if _is_there(key, payload) and left_ms != _GONE
        ]

    @property
    def is_dynomite(self) -> bool:
        """Whether it is a node of trio-dynomite."""
        return "data_id" in self.facts

    async def _databases(self) -> dict[int, Size]:
        if not self.is_dynomite:
            return {int(name[2:]): _size(value) for name, value in self.facts.items() if _is_database(name)}
        # INFO covers only the node's own data, DBSIZE the whole cluster.
        found, number = {}, 0
        while True:
            selected, size = await self.ask(("SELECT", number), ("DBSIZE",))
            if isinstance(selected, hiredis.ReplyError) or isinstance(size, hiredis.ReplyError):
                break
            if size:
                found[number] = Size(size, 0)
            number += 1
        await self.ask(("SELECT", 0))
        return found


def offset_in(info: bytes) -> int:
    """The replication offset in a reply to INFO."""
    return int(_facts_in(info)["master_repl_offset"])


def _facts_in(info: bytes) -> dict[str, str]:
    return dict(line.split(":", 1) for line in info.decode(errors="replace").splitlines() if ":" in line)


def _is_there(key: bytes, payload: Any) -> bool:
    if isinstance(payload, hiredis.ReplyError):
        if str(payload).startswith("MOVED "):
            return False
        raise MigrationError(f"{key[:100]!r} cannot be read from the source: {payload}")
    return payload is not None


def _is_database(name: str) -> bool:
    return name.startswith("db") and name[2:].isdigit()


def _size(line: str) -> Size:
    """Parse `keys=3,expires=1,avg_ttl=0`."""
    words = dict(word.split("=", 1) for word in line.split(","))
    return Size(int(words["keys"]), int(words["keys"]) - int(words["expires"]))


@asynccontextmanager
async def connected(options: Options, address: Address | None = None) -> AsyncIterator[Server]:
    """Connect to the first server in `options`, or with the same settings to `address`.

    Raises MigrationError."""
    options = options if address is None else evolve(options, seeds=(address,))
    server = Server(options.seeds[0], await _open(options))
    async with server.stream:
        if options.password:
            names = [options.username] if options.username else []
            await server.call("AUTH", *names, options.password)
        await server.inspect()
        yield server


async def _open(options: Options) -> trio.abc.Stream:
    host, port = options.seeds[0]
    stream: trio.abc.Stream
    try:
        with trio.fail_after(options.connect_timeout):
            if not port:
                return await trio.open_unix_socket(host)
            stream = await trio.open_tcp_stream(host, port)
            if options.tls:
                context = tls_context(
                    options.tls_ca, options.tls_cert, options.tls_key, verify=options.tls_verify
                )
                stream = trio.SSLStream(stream, context, server_hostname=host, https_compatible=True)
                await stream.do_handshake()
    except trio.TooSlowError:
        raise MigrationError(
            f"{address_text(options.seeds[0])} does not answer within {options.connect_timeout:g} s"
        ) from None
    except (OSError, trio.BrokenResourceError) as error:
        raise MigrationError(
            f"{address_text(options.seeds[0])} cannot be reached: {_reason(error)}"
        ) from None
    return stream


def _reason(error: BaseException) -> str:
    """The cause in the system's words. Trio groups the errors of all attempts."""
    if isinstance(error.__cause__, BaseExceptionGroup):
        return _reason(error.__cause__.exceptions[0])
    if isinstance(error, OSError) and error.errno is not None and error.errno > 0:
        return os.strerror(error.errno).lower()
    return str(getattr(error, "strerror", None) or error).lower()
