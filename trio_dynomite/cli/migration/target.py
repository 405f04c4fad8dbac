"""Write to the cluster, in concurrent pipelines, until all keys are stored.

Writes replace the whole key, so they are idempotent. Therefore they are repeated after temporary errors, such
as a crashed node or a lost reply. Permanent errors are recorded.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing, asynccontextmanager
from typing import Any

import trio
from attrs import define, evolve, field

from trio_dynomite.cli.migration.cluster_ids import ClusterIds
from trio_dynomite.cli.migration.entries import NEWEST, Entry, Library, is_rounded
from trio_dynomite.cli.migration.evictions import Evictions
from trio_dynomite.cli.migration.large import REPEATED, Steps, TooLongError, steps_of
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.server import (
    CONNECT_S,
    LEVEL,
    PATIENCE_S,
    TEMPORARY_CODES,
    Server,
    address_text,
    facts_in,
    is_error,
    now_ms,
    time_in,
)
from trio_dynomite.client import Dynomite
from trio_dynomite.client.errors import (
    AuthenticationError,
    ClientError,
    ConnectionError,
    ResponseError,
    TimeoutError,
)
from trio_dynomite.client.options import Options
from trio_dynomite.commands.data_types import DATA_TYPES
from trio_dynomite.commands.dump.export import Request
from trio_dynomite.commands.dump.modules import module_type
from trio_dynomite.commands.dump.rdb import BAD_FORMAT
from trio_dynomite.errors import CommandError, MigrationError
from trio_dynomite.model import Level

Put = Callable[[Sequence[Entry]], Awaitable[None]]
"""Writes keys of one database."""
_SETTINGS = ("username", "password", "level", "tls", "tls_ca", "tls_cert", "tls_key", "tls_verify")
"""The client settings that are copied."""
_AT_ONCE = 4
_AGAIN_S = (0.05, 0.2, 0.5, 1.0)
_ANSWER_S = 30.0
"""The timeout for a pipeline, which contains many keys."""
_FULL = ("OOM", "MISCONF")
_QUORUM = Level.DC_QUORUM.name
_NO_QUORUM = f"NOREPLICAS {_QUORUM} needs"
_STARTS = 3
"""How often a large collection is written from its start."""
_SCANNED = 1000
_BULK, _BULK_BYTES = "proto-max-bulk-len", 100 << 20
"""The longest argument, and its usual value, for users who may not ask."""
_VALKEY_JSON = b"module:name=json,"
_UNKNOWN_TYPE = f"the cluster does not have its type: an array, or newer than those of {NEWEST}"
_NOT_SERVED = "the cluster has no commands for its type {}: see docs/modules.md"
_UNREADABLE = "its value of type {} is damaged, exceeds a limit, or has an encoding that nodes cannot read"


@define
class _Patience:
    """Paces the attempts of a write, and gives up when they make no progress."""

    name: str
    since: float = field(factory=trio.current_time)
    attempts: int = 0

    async def wait(self, why: Exception) -> None:
        if trio.current_time() - self.since > PATIENCE_S:
            raise MigrationError(f"{self.name} has not served requests for {PATIENCE_S:g} s: {why}")
        await trio.sleep(_AGAIN_S[min(self.attempts, len(_AGAIN_S) - 1)])
        self.attempts += 1


@define(eq=False)
class Target:
    """Writes to the databases of a cluster. Its methods raise MigrationError if the cluster stays down."""

    options: Options
    _nursery: trio.Nursery
    _warn: Callable[[str], object]
    written: int = 0
    written_bytes: int = 0
    refused: dict[tuple[int, bytes], str] = field(factory=dict)
    """What the cluster lacks, by database and key, with the reason."""
    rounded: set[tuple[int, bytes]] = field(factory=set)
    """The documents whose integers the cluster has rounded, by database and key."""
    evicted: int = 0
    """Keys that the cluster has evicted between `inspect` and `check_evictions`."""
    repeats: int = 0
    """How often requests were sent again, which may have run already."""
    ids: ClusterIds = field(factory=ClusterIds)
    longest: int = _BULK_BYTES
    """The bytes of one argument. After a longer one, a node closes the connection."""
    is_restoring: bool = False
    """Whether the keys come from a cluster's backup. Then they are written even if no command reads them."""
    _warnings: set[str] = field(factory=set)
    _serves: dict[str, bool] = field(factory=dict)
    """Whether the cluster has commands for each type of a module that has been met."""
    _has_modules: bool = False
    """Whether storage servers have modules, which read their values themselves."""
    _keeps_digits: bool = False
    """Whether valkey-json holds the documents, which does not round them."""
    _unusable: list[str] = field(factory=list)
    """See `Server.refusals_of_databases`."""
    _evictions: Evictions = field(factory=Evictions)
    _ahead_ms: int = 0
    _is_raised: bool = False
    """Whether requests use DC_QUORUM instead of the cluster's DC_ONE."""
    _clients: dict[int, Dynomite[bytes]] = field(factory=dict)
    _opening: trio.Lock = field(factory=trio.Lock)
    _room: trio.Semaphore = field(factory=lambda: trio.Semaphore(_AT_ONCE))
    _under_way: set[tuple[int, bytes]] = field(factory=set)
    _ends: trio.lowlevel.ParkingLot = field(factory=trio.lowlevel.ParkingLot)

    @property
    def name(self) -> str:
        """The first address of the cluster."""
        return address_text(self.options.seeds[0])

    @property
    def now_ms(self) -> int:
        """The cluster's time, by which its keys expire."""
        return now_ms() + self._ahead_ms

    @property
    def databases(self) -> list[int]:
        """The databases that can be used."""
        return [number for number, why in enumerate(self._unusable) if not why]

    @property
    def nodes(self) -> dict[str, dict[str, str]]:
        """The fields of INFO of the nodes that have answered, by run id."""
        return self._evictions.facts

    async def inspect(self) -> None:
        """Learn the cluster's time, databases and limits, and choose the consistency level."""
        async with aclosing(Server(self.options)) as server:
            await server.greet()
            answering = sorted(self.options.seeds, key=lambda seed: seed != server.address)
            self.options = evolve(self.options, seeds=tuple(answering))  # the others may hang
            moment, info, answer = await server.read(("TIME",), ("INFO",), (LEVEL, _QUORUM))
            self._ahead_ms = time_in(moment) - now_ms()
            (probe,) = await server.ask(("EXISTS", ""))
            # At DC_ONE, a node that crashes loses writes that it has acknowledged.
            is_weak = not is_error(info) and facts_in(info).get("write_consistency") == Level.DC_ONE.name
            has_quorums = not is_error(answer) and not is_error(probe, "ERR")  # a plain cache has none
            self._is_raised = is_weak and has_quorums and not self.options.level
            self._keep_level_reachable([probe])
            self._unusable = await server.refusals_of_databases()
            self.longest = int((await server.settings(_BULK)).get(_BULK, _BULK_BYTES))
            await self._evictions.begin(server)
            self.ids.see([*self.nodes.values(), {} if is_error(info) else facts_in(info)])
        self._has_modules = self._facts("storage_module_commands") != {"0"}
        self._keeps_digits = not is_error(info) and _VALKEY_JSON in info

    def _facts(self, field_name: str) -> set[str]:
        return {facts.get(field_name, "0") for facts in self.nodes.values()}

    async def check_evictions(self) -> None:
        """Update `evicted`. A count leaves out the nodes that have restarted, so it may fall to 0."""
        self.evicted = await self._evictions.count() or self.evicted

    async def losses(self) -> set[str]:
        """An id for each time that the cluster may have lost acknowledged writes, as far as nodes show it."""
        self.ids.see(await self._evictions.refresh())
        runs = {facts["loss_id"] for facts in self.nodes.values() if facts.get("loss_id")}
        return runs | self.ids.successors

    async def used_databases(self) -> list[int]:
        """The databases that may have keys. One connection asks for all, since a client has many."""
        async with aclosing(Server(self.options)) as server:
            return [one for one in self.databases if await server.read(("DBSIZE",), database=one) != [0]]

    async def call(self, *words: bytes) -> Any:
        """The reply in RESP2 to a read in database 0. Raises MigrationError also for an error reply."""
        async with aclosing(Server(self.options)) as server:
            return server.checked(words[0].decode(), *await server.read(words))

    def warn_once(self, text: str) -> None:
        """Print a warning, unless that has happened before."""
        if text not in self._warnings:
            self._warnings.add(text)
            self._warn(text)

    async def attempt(self, database: int, requests: Sequence[Request]) -> list[Any]:
        """Send requests once. Returns a reply or a ClientError for each."""
        if why := self._unusable[min(database, len(self._unusable) - 1)]:
            return [ResponseError(why)] * len(requests)
        try:
            queue = (await self._client(database)).at(_QUORUM if self._is_raised else None).pipeline()
            for words in requests:
                queue.execute_command(*words)
            replies: list[Any] = await queue.execute(raise_on_error=False)
        except AuthenticationError as error:
            raise MigrationError(f"{self.name}: {error}") from None
        except ClientError as error:
            replies = [error] * len(requests)
        self._keep_level_reachable(replies)
        return replies

    def _keep_level_reachable(self, replies: Sequence[Any]) -> None:
        """Return to the cluster's own level if too few replicas are up for the raised one."""
        errors = [str(reply) for reply in replies if isinstance(reply, Exception)]
        if self._is_raised and (why := next((one for one in errors if one.startswith(_NO_QUORUM)), "")):
            self._is_raised = False
            self._warn(
                f"{self.name}: {why}. The copy continues at the cluster's level, DC_ONE: repeat it if another"
                " node fails meanwhile"
            )

    async def execute(self, database: int, requests: Sequence[Request]) -> list[Any]:
        """Like `attempt`, for idempotent requests in any order: they are repeated after temporary errors."""
        replies: list[Any] = [None] * len(requests)
        left, most, patience = list(range(len(requests))), len(requests), _Patience(self.name)
        while left:
            now, left = left[:most], left[most:]
            for at, reply in zip(
                now, await self.attempt(database, [requests[at] for at in now]), strict=True
            ):
                replies[at] = reply
            again = [at for at in now if _is_temporary(replies[at])]
            left += again
            self.repeats += bool(again)
            if len(again) < len(now):
                patience = _Patience(self.name)
            else:
                most = max(1, most // 2)  # a slow node may finish fewer in time
            if again:
                await patience.wait(replies[again[0]])
        return replies

    async def _client(self, database: int) -> Dynomite[bytes]:
        async with self._opening:
            if database not in self._clients:
                opened: Dynomite[bytes] | ClientError = await self._nursery.start(self._serve, database)
                if isinstance(opened, ClientError):
                    raise opened
                self._clients[database] = opened
        return self._clients[database]

    async def _serve(self, database: int, *, task_status: trio.TaskStatus[Any]) -> None:
        settings = {name: getattr(self.options, name) for name in _SETTINGS}
        settings["timeout"] = max(self.options.timeout, _ANSWER_S)
        # The defaults are for applications, which prefer an error to a slow node.
        settings["connect_timeout"] = settings["silence"] = max(self.options.connect_timeout, CONNECT_S)
        nodes = ",".join([address_text(address) for address in self.options.seeds])
        try:
            async with Dynomite(nodes, db=database, **settings) as client:
                task_status.started(client)
                await trio.sleep_forever()
        except ClientError as error:
            task_status.started(error)

    async def size(self, database: int) -> int | None:
        """The number of keys in a database; None if the cluster refuses to count them."""
        (size,) = await self.execute(database, [("DBSIZE",)])
        return None if isinstance(size, ClientError) else int(size)

    async def keys(self, database: int) -> AsyncIterator[list[bytes]]:
        """The keys of a database, in pieces; none if the cluster refuses to list them."""
        cursor = 0
        while True:
            (page,) = await self.execute(database, [("SCAN", cursor, "COUNT", _SCANNED)])
            if isinstance(page, ClientError):
                return
            yield page[1]
            if not (cursor := int(page[0])):
                return

    async def begin(self, nursery: trio.Nursery, put: Put, entries: Sequence[Entry]) -> None:
        """Start to write keys of one database, once fewer than `_AT_ONCE` writes are in flight.

        A source may return a key twice. The later value is written after the earlier one."""
        keys = {(entry.database, entry.key) for entry in entries}
        while not self._under_way.isdisjoint(keys):
            await self._ends.park()
        await self._room.acquire()
        self._under_way |= keys
        nursery.start_soon(self._put_and_go, put, entries, keys)

    async def _put_and_go(self, put: Put, entries: Sequence[Entry], keys: set[tuple[int, bytes]]) -> None:
        try:
            await put(entries)
        finally:
            self._under_way -= keys
            self._room.release()
            self._ends.unpark_all()

    async def refuses_type(self, entry: Entry) -> bool:
        """Refuse a module's value that the cluster would store, but not serve. Returns whether it did."""
        name = module_type(entry.payload)
        if name is None or self.is_restoring or len(entry.payload) > self.longest:
            return False
        if name not in self._serves:
            (reply,) = await self.execute(0, [("DYNO_CONFIG:SERVES", entry.payload)])
            if isinstance(reply, ClientError):  # a user without the permission
                reply = self._has_modules or name in DATA_TYPES
            self._serves[name] = bool(reply)
        if not self._serves[name]:
            self.refuse(entry.database, entry.key, _NOT_SERVED.format(name))
        return not self._serves[name]

    async def put(self, entries: Sequence[Entry]) -> None:
        """Write keys of one database, and replace existing ones."""
        latest = {entry.key: entry for entry in entries}
        await self.write([entry for entry in latest.values() if not await self.refuses_type(entry)])

    async def write(self, entries: Sequence[Entry]) -> None:
        """Like `put`, for distinct keys that have passed `refuses_type`."""
        small = []
        for entry in entries:
            try:
                steps = steps_of(entry, self.longest)
            except (CommandError, TooLongError) as why:
                self.note(entry, str(why) if isinstance(why, TooLongError) else _UNKNOWN_TYPE)
                continue
            if steps is None:
                small.append(entry)
            else:
                self.note(entry, await self._make(entry, steps))
        if small:
            await self._restore(small)

    async def _restore(self, entries: list[Entry]) -> None:
        requests: list[Request] = [
            ("RESTORE", one.key, one.expires_ms, one.payload, "REPLACE", "ABSTTL")
            + ("UNREADABLE",) * (self.is_restoring and module_type(one.payload) in DATA_TYPES)
            for one in entries
        ]
        for entry, reply in zip(entries, await self.execute(entries[0].database, requests), strict=True):
            self.note(entry, str(reply) if isinstance(reply, ClientError) else "")

    async def _make(self, entry: Entry, steps: Steps) -> str:
        """Write a large value. Returns why that failed, or ""."""
        for _ in range(_STARTS):
            for batch in steps.batches:
                patience, replies = _Patience(self.name), await self.attempt(entry.database, batch)
                while failures := list(filter(_is_temporary, replies)):
                    await patience.wait(failures[0])
                    replies = await self.attempt(entry.database, batch)
                errors = [str(reply) for reply in replies if isinstance(reply, ClientError)]
                if why := next((error for error in errors if not error.startswith(REPEATED)), ""):
                    return why
            if steps.size in (None, replies[0]):
                return ""
        return f"its size in the cluster is {replies[0]} instead of {steps.size}"

    def note(self, entry: Entry, refusal: str) -> None:
        """Record why a key was refused, or with "", that the cluster has it."""
        if refusal == BAD_FORMAT:
            refusal = _UNREADABLE.format(name) if (name := module_type(entry.payload)) else _UNKNOWN_TYPE
        if refusal:
            self.refuse(entry.database, entry.key, refusal)
            return
        self.written += 1
        self.written_bytes += len(entry.payload)
        self.refused.pop((entry.database, entry.key), None)
        if not (self.is_restoring or self._keeps_digits) and is_rounded(entry):
            self.rounded.add((entry.database, entry.key))

    async def load(self, library: Library) -> bool:
        """Load a function library into the cluster. Returns whether it was accepted."""
        (reply,) = await self.execute(0, [("FUNCTION", "LOAD", "REPLACE", library.code)])
        self.refused.pop((0, library.title), None)
        if isinstance(reply, ClientError):
            self.refuse(0, library.title, str(reply))
        return not isinstance(reply, ClientError)

    async def delete(self, database: int, keys: Sequence[bytes]) -> None:
        """Delete keys that the source does not have."""
        for key, reply in zip(
            keys, await self.execute(database, [("DEL", key) for key in keys]), strict=True
        ):
            if isinstance(reply, ClientError):
                self.refuse(database, key, f"not deleted: {reply}")
            else:
                self.refused.pop((database, key), None)

    def refuse(self, database: int, key: bytes, why: str) -> None:
        """Record a key that was not copied. Raises MigrationError if the cluster is full."""
        if why.startswith(_FULL):
            raise MigrationError(f"{self.name} is full: {why}")
        self.refused[database, key] = why


@asynccontextmanager
async def opened(options: Options, warn: Callable[[str], object]) -> AsyncIterator[Target]:
    """A target whose connections are closed after the block, and not by a cancellation: a write that is
    `finishing` still needs them."""

    async def hold(task_status: trio.TaskStatus[trio.Nursery]) -> None:
        async with open_nursery() as shielded:
            shielded.cancel_scope.shield = True
            task_status.started(shielded)
            await trio.sleep_forever()

    async with open_nursery() as nursery:
        clients: trio.Nursery = await nursery.start(hold)
        try:
            yield Target(options, clients, warn)
        finally:
            clients.cancel_scope.cancel()


def _is_temporary(reply: Any) -> bool:
    if isinstance(reply, ConnectionError | TimeoutError):
        return not isinstance(reply, AuthenticationError)
    return isinstance(reply, ClientError) and str(reply).partition(" ")[0] in TEMPORARY_CODES
