"""Write to the cluster, in concurrent pipelines, until all keys are stored.

Writes replace the whole key, so they are idempotent. Therefore they are repeated after temporary errors, such
as a crashed node or a lost reply. Permanent errors are recorded.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import trio
from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry, Library
from trio_dynomite.cli.migration.large import Steps, steps_of
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.server import address_text
from trio_dynomite.client import Dynomite
from trio_dynomite.client.errors import (
    TEMPORARY,
    AuthenticationError,
    ClientError,
    ConnectionError,
    OutcomeUnknown,
    TimeoutError,
)
from trio_dynomite.client.options import Options
from trio_dynomite.errors import MigrationError

_SETTINGS = (
    "username",
    "password",
    "level",
    "timeout",
    "connect_timeout",
    "tls",
    "tls_ca",
    "tls_cert",
    "tls_key",
    "tls_verify",
)
"""The client settings that are copied."""
_AT_ONCE = 4
_AGAIN_S = (0.05, 0.2, 0.5, 1.0)
_ANSWER_S = 30.0
"""The timeout for a pipeline, which contains many keys."""
_PATIENCE_S = 60.0
"""Seconds without a successful write after which the import fails."""
_TEMPORARY = TEMPORARY | {"UNKNOWN", "NOREPLICAS", "TIMEOUT", "OVERLOADED", "BUSY"}
_FULL = ("OOM", "MISCONF")
_REFUSED_MAX = 1000
Refused = tuple[int, bytes, str]
"""A refused key: database, key, and reason."""


@define(eq=False)
class Target:
    """Writes to the databases of a cluster."""

    options: Options
    _nursery: trio.Nursery
    written: int = 0
    written_bytes: int = 0
    refused: list[Refused] = field(factory=list)
    refused_count: int = 0
    _clients: dict[int, Dynomite[bytes]] = field(factory=dict)
    _opening: trio.Lock = field(factory=trio.Lock)
    _room: trio.Semaphore = field(factory=lambda: trio.Semaphore(_AT_ONCE))
    _under_way: set[tuple[int, bytes]] = field(factory=set)
    _ends: trio.lowlevel.ParkingLot = field(factory=trio.lowlevel.ParkingLot)

    @property
    def name(self) -> str:
        """The first address of the cluster."""
        return address_text(self.options.seeds[0])

    async def client(self, database: int = 0) -> Dynomite[bytes]:
        """The client for a database. Raises MigrationError."""
        async with self._opening:
            if database not in self._clients:
                self._clients[database] = await self._nursery.start(self._serve, database)
        return self._clients[database]

    async def _serve(
        self, database: int, *, task_status: trio.TaskStatus[Dynomite[bytes]] = trio.TASK_STATUS_IGNORED
    ) -> None:
        settings = {name: getattr(self.options, name) for name in _SETTINGS}
        nodes = ",".join([address_text(address) for address in self.options.seeds])
        try:
            async with Dynomite(nodes, db=database, **settings) as client:
                task_status.started(client.at(timeout=_ANSWER_S))
                await trio.sleep_forever()
        except ClientError as error:
            raise MigrationError(f"{self.name}: database {database} cannot be used: {error}") from None

    async def size(self, database: int) -> int:
        """The number of keys in a database. Raises MigrationError."""
        client = await self.client(database)
        try:
            return int(await client.execute_command("DBSIZE"))
        except ClientError as error:
            raise MigrationError(f"{self.name}: cannot count the keys: {error}") from None

    async def begin(self, nursery: trio.Nursery, entries: Sequence[Entry]) -> None:
        """Start to write keys of one database, once fewer than `_AT_ONCE` writes are in flight.

        A source may return a key twice. The later value is written after the earlier one."""
        keys = {(entry.database, entry.key) for entry in entries}
        while not self._under_way.isdisjoint(keys):
            await self._ends.park()
        await self._room.acquire()
        self._under_way |= keys
        nursery.start_soon(self._put_and_go, entries, keys)

    async def _put_and_go(self, entries: Sequence[Entry], keys: set[tuple[int, bytes]]) -> None:
        try:
            await self.put(entries)
        finally:
            self._under_way -= keys
            self._room.release()
            self._ends.unpark_all()

    async def put(self, entries: Sequence[Entry]) -> None:
        """Write keys of one database, and replace existing ones. Raises MigrationError."""
        client = await self.client(entries[0].database)
        large = [(entry, steps) for entry in entries if (steps := steps_of(entry)) is not None]
        if large:
            apart = {entry.key for entry, _ in large}
            entries = [entry for entry in entries if entry.key not in apart]
        for entry, steps in large:
            await self._retry(partial(self._make, client, entry, steps))
        if entries:
            left = list(entries)
            await self._retry(partial(self._try, client, left))

    async def _retry(self, act: Callable[[], Awaitable[tuple[int, str]]]) -> None:
        """Repeat `act` until it returns 0 keys left. Raises MigrationError when it makes no progress."""
        before, since, attempt = 0, trio.current_time(), 0
        while True:
            left, why = await act()
            if not left:
                return
            if left < before:
                since, attempt = trio.current_time(), 0
            before = left
            if trio.current_time() - since > _PATIENCE_S:
                raise MigrationError(f"{self.name} accepted no writes for {_PATIENCE_S:g} s: {why}")
            await trio.sleep(_AGAIN_S[min(attempt, len(_AGAIN_S) - 1)])
            attempt += 1

    async def _make(self, client: Dynomite[bytes], entry: Entry, steps: Steps) -> tuple[int, str]:
        """Write a large collection from the start. Returns 1 and the reason if it must be repeated."""
        replies: list[Any] = []
        for batch in steps.batches:
            queue = client.pipeline()
            for words in batch:
                queue.execute_command(*words)
            try:
                replies = await queue.execute(raise_on_error=False)
            except (ConnectionError, TimeoutError) as error:
                return 1, str(error)
            wrong = next((reply for reply in replies if isinstance(reply, ClientError)), None)
            if wrong is not None and is_temporary(wrong):
                return 1, str(wrong)
            if wrong is not None:
                self.refuse(entry, str(wrong))
                return 0, ""
        if steps.size not in (None, replies[-1]):
            return 1, f"{entry.key[:100]!r} has {replies[-1]} elements instead of {steps.size}"
        self._wrote(entry)
        return 0, ""

    def _wrote(self, entry: Entry) -> None:
        self.written += 1
        self.written_bytes += len(entry.payload)

    async def _try(self, client: Dynomite[bytes], entries: list[Entry]) -> tuple[int, str]:
        """Write `entries`, and keep in it those to repeat. Returns their number and the reason."""
        queue = client.pipeline()
        for entry in entries:
            queue.execute_command(
                *("RESTORE", entry.key, entry.expires_ms, entry.payload, "REPLACE", "ABSTTL")
            )
        try:
            replies: list[Any] = await queue.execute(raise_on_error=False)
        except AuthenticationError as error:
            raise MigrationError(f"{self.name}: {error}") from None
        except (ConnectionError, TimeoutError) as error:
            return len(entries), str(error)
        again, why = [], ""
        for entry, reply in zip(entries, replies, strict=True):
            if not isinstance(reply, ClientError):
                self._wrote(entry)
            elif is_temporary(reply):
                again.append(entry)
                why = str(reply)
            else:
                self.refuse(entry, str(reply))
        entries[:] = again
        return len(again), why

    async def load(self, library: Library) -> None:
        """Load a function library into the cluster."""
        client = await self.client()
        try:
            await client.execute_command("FUNCTION", "LOAD", "REPLACE", library.code)
        except ClientError as error:
            self.refuse(Entry(0, library.code.splitlines()[0], b""), str(error))

    async def delete(self, database: int, keys: Collection[bytes]) -> None:
        """Delete keys that the source does not have. Raises MigrationError."""
        client, left, since = await self.client(database), list(keys), trio.current_time()
        while left:
            queue = client.pipeline()
            for key in left:
                queue.execute_command("DEL", key)
            try:
                replies: list[Any] = await queue.execute(raise_on_error=False)
            except ClientError as error:
                replies = [error] * len(left)
            again = [key for key, reply in zip(left, replies, strict=True) if isinstance(reply, ClientError)]
            if again:
                if trio.current_time() - since > _PATIENCE_S:
                    raise MigrationError(f"{self.name}: cannot delete keys")
                await trio.sleep(_AGAIN_S[-1])
            left = again

    def refuse(self, entry: Entry, why: str) -> None:
        """Record a refused key. Raises MigrationError if the cluster is full."""
        if why.startswith(_FULL):
            raise MigrationError(f"{self.name} is full: {why}")
        self.refused_count += 1
        if len(self.refused) < _REFUSED_MAX:
            self.refused.append((entry.database, entry.key, why))


@asynccontextmanager
async def opened(options: Options) -> AsyncIterator[Target]:
    """A target whose connections are closed after the block."""
    async with open_nursery() as nursery:
        yield Target(options, nursery)
        nursery.cancel_scope.cancel()


def is_temporary(error: ClientError) -> bool:
    """Whether the error is temporary."""
    if isinstance(error, OutcomeUnknown | TimeoutError):
        return True
    if isinstance(error, ConnectionError):
        return not isinstance(error, AuthenticationError)
    return str(error).partition(" ")[0] in _TEMPORARY
