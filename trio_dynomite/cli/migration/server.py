"""A connection to a running Redis or Valkey of any version, with its version and its contents."""

import os
import re
import ssl
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import hiredis
import trio
from attrs import define, field, frozen

from trio_dynomite.cli.migration.entries import Entry, Unreadable
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.presence import other_replicas
from trio_dynomite.client.errors import TEMPORARY
from trio_dynomite.client.options import Options
from trio_dynomite.client.topology import Address
from trio_dynomite.client.transport import tls_context
from trio_dynomite.commands.dump.export import Request
from trio_dynomite.commands.refusals import NO_DATABASE
from trio_dynomite.config.addresses import is_loopback
from trio_dynomite.config.security import TLS_ONLY
from trio_dynomite.errors import MigrationError
from trio_dynomite.membership.seeds import joined
from trio_dynomite.network.hub.tls import reason_of
from trio_dynomite.protocol.replies import REFUSALS

_RECEIVE = 1 << 18
WITH_FUNCTIONS = WITH_EXPIRETIME = (7, 0)
OWN_LIBRARY = "trio_dynomite_"
"""The prefix of the libraries that a node loads into its storage server."""
PATIENCE_S = 60.0
"""Seconds without progress after which a server or a cluster counts as down."""
SILENT_S = 1.0
"""Seconds without an answer after which the status says that a server's changes do not arrive."""
CONNECT_S = 10.0
LEVEL = "DYNO_CONFIG:CONN_CONSISTENCY"
TEMPORARY_CODES = TEMPORARY | (REFUSALS - {"MISCONF"}) | {"UNKNOWN", "BUSY"}
"""MISCONF does not pass by itself: a disk is full."""
REDIRECTIONS = ("MOVED", "ASK")
_AGAIN_S = 0.2
_PROBE_S = 2.0
_DATABASES = 16
_GONE = -2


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


class LostError(MigrationError):
    """A server cannot be reached, or its connection has ended."""


class GapError(MigrationError):
    """Changes of a source are missed for good, so that all its keys must be read again."""


class SourceError(MigrationError):
    """A source or the cluster is in a state in which a plain new start would not help.

    The message says what does."""


@define(eq=False)
class Server:
    """A connection to a server, which is opened when it is needed."""

    options: Options
    """Its `seeds` are addresses of the same data. They are tried in turn."""
    greeting: Sequence[Request] = ()
    """Requests at the start of each connection, which the server may refuse."""
    version: tuple[int, int] = (0, 0)
    facts: dict[str, str] = field(factory=dict)
    """The fields of INFO."""
    databases: dict[int, Size] = field(factory=dict)
    """The sizes of the databases that are not empty."""
    is_storage: bool = False
    """Whether a node of trio-dynomite uses this server as its storage."""
    is_cut_off: bool = False
    """Whether it is a replica that had no link to its primary at the last `note_replicas`."""
    offsets: dict[str, int] = field(factory=dict)
    """The last offset that was read of each history that it has had, by replication id."""
    _replicas_s: dict[str, float] = field(factory=dict)
    """When it last listed each of its real replicas."""
    _stream: trio.abc.Stream | None = None
    _reader: hiredis.Reader = field(factory=hiredis.Reader)
    _selected: int = 0
    _seed: int = 0
    _lock: trio.Lock = field(factory=trio.Lock)

    @property
    def address(self) -> Address:
        """The address in use."""
        return self.options.seeds[self._seed % len(self.options.seeds)]

    @property
    def name(self) -> str:
        """The address as text."""
        return address_text(self.address)

    async def ask(self, *requests: Request, database: int | None = None) -> list[Any]:
        """Send requests together, and return their replies, including errors. Raises MigrationError."""
        async with self._lock:
            try:
                if self._stream is None:
                    await self._connect()
                if database is not None and database != self._selected:
                    self.checked("SELECT", *await self._exchange([("SELECT", database)]))
                    self._selected = database
                return await self._exchange(requests)
            except BaseException:
                await self.aclose()  # else the next request would get the replies to these
                raise

    async def read(self, *requests: Request, database: int | None = None) -> list[Any]:
        """Like `ask`, for requests that change nothing: they are repeated while the server is unavailable."""
        since = trio.current_time()
        while True:
            try:
                replies = await self.ask(*requests, database=database)
                why = next((str(each) for each in replies if is_error(each, *TEMPORARY_CODES)), None)
                if why is None:
                    return replies
                raise LostError(f"{self.name}: {why}")
            except LostError:
                if trio.current_time() - since > PATIENCE_S:
                    raise
            await trio.sleep(_AGAIN_S)

    async def call(self, *words: bytes | str | int, database: int | None = None) -> Any:
        """Like `read`, for one request. Raises MigrationError also for an error reply."""
        return self.checked(words[0], *await self.read(words, database=database))

    async def settings(self, pattern: str) -> dict[str, str]:
        """The settings that match a pattern; none if the server refuses CONFIG, as hosted services do."""
        (reply,) = await self.read(("CONFIG", "GET", pattern))
        words = [] if is_error(reply) else [word.decode(errors="replace") for word in reply]
        return dict(zip(words[::2], words[1::2], strict=True))

    def checked(self, command: object, reply: Any) -> Any:
        """Return a reply. Raises MigrationError if it is an error."""
        if is_error(reply):
            advice = " Give the password in a URL, redis://:PASSWORD@HOST, or in the environment (see --help)"
            is_secret = is_error(reply, "NOAUTH", "WRONGPASS")
            error = LostError if is_error(reply, *TEMPORARY_CODES) else MigrationError
            raise error(f"{self.name} refuses {command!s}: {reply}{advice if is_secret else ''}")
        return reply

    async def _connect(self) -> None:
        options = self.options
        for left in reversed(range(len(options.seeds))):
            try:
                self._stream = await _open(options, self.address)
                self._reader, self._selected = hiredis.Reader(errors="replace"), 0
                if left:
                    await self._probe()
                break
            except LostError:
                if not left:
                    raise
                self._seed += 1
        if not options.tls and self.address[1] and not is_loopback(self.address[0]):
            await self._check_plain_text()
        if options.password:
            names = [options.username] if options.username else []
            self.checked("AUTH", *await self._exchange([("AUTH", *names, options.password)]))
        if options.level:
            self.checked(LEVEL, *await self._exchange([(LEVEL, options.level)]))
        if self.greeting:
            await self._exchange(self.greeting)

    async def _check_plain_text(self) -> None:
        """Raise MigrationError if the server is a node that needs TLS, before the password is sent."""
        (reply,) = await self._exchange([("PING",)])
        if is_error(reply) and TLS_ONLY in str(reply):
            raise MigrationError(
                f"{self.name} needs TLS: run the command beside the cluster's ca.pem, or give a URL such as"
                f" rediss://{self.name}?tls_ca=ca.pem"
            )

    async def _probe(self) -> None:
        """Raise LostError if the server hangs: its system accepts connections all the same."""
        with trio.move_on_after(_PROBE_S), suppress(LostError):
            await self._exchange([("PING",)])
            return
        await self.aclose()
        raise LostError(f"{self.name} does not answer")

    async def _exchange(self, requests: Sequence[Request]) -> list[Any]:
        replies: list[Any] = []
        async with open_nursery() as nursery:
            nursery.start_soon(self.send, *requests)
            while len(replies) < len(requests):
                replies.append(await self.next_reply())
        return replies

    async def next_reply(self) -> Any:
        """The next reply or message on the open connection. Raises MigrationError."""
        while True:
            try:
                reply = self._reader.gets()
            except hiredis.ProtocolError:
                raise MigrationError(f"{self.name} does not speak the protocol of Redis") from None
            if reply is not False:
                return reply
            self._reader.feed(await self.receive())

    async def send(self, *requests: Request) -> None:
        """Send requests on the open connection. Raises LostError."""
        assert self._stream is not None
        data = b"".join([hiredis.pack_command(tuple(words)) for words in requests])  # type: ignore[arg-type]
        try:
            await self._stream.send_all(data)
        except trio.BrokenResourceError, trio.ClosedResourceError:
            raise self._lost("the connection broke") from None

    async def receive(self) -> bytes:
        """The next bytes of the open connection. Raises LostError."""
        assert self._stream is not None
        try:
            with trio.fail_after(PATIENCE_S):
                data = await self._stream.receive_some(_RECEIVE)
        except trio.TooSlowError:
            raise self._lost(f"no answer for {PATIENCE_S:g} s") from None
        except trio.BrokenResourceError:
            raise self._lost("the connection broke") from None
        if not data:
            raise self._lost("the server closed the connection")
        return bytes(data)

    def _lost(self, why: str) -> LostError:
        error = LostError(f"{self.name}: {why}")
        self._seed += 1
        return error

    async def aclose(self) -> None:
        """Close the connection."""
        stream, self._stream = self._stream, None
        if stream is not None:
            await trio.aclose_forcefully(stream)

    async def greet(self) -> None:
        """Make the first contact. It is not repeated, since the address may be wrong. Raises
        MigrationError."""
        (reply,) = await self.ask(("PING",))
        if is_error(reply, "NOAUTH", "DENIED"):
            self.checked("PING", reply)

    async def inspect(self) -> None:
        """Read the server's version and its databases. Raises MigrationError."""
        await self.read(("PING",))  # waits while a server loads its file: its INFO would lack databases
        info = await self.call("INFO")  # without a section, since their names depend on the version
        self.facts = facts_in(info)
        version = re.match(r"(\d+)\.(\d+)", self.facts.get("redis_version", ""))
        if version is None or b"# Keyspace" not in info:
            raise MigrationError(
                f"{self.name} does not list its databases in INFO: if it is a Sentinel or a proxy, give the"
                " address of the server that has the data"
            )
        if "shard_of" in self.facts:
            raise MigrationError(
                f"{self.name} is a shard_port, with only a part of the keys: use client_port"
            )
        self.version = int(version[1]), int(version[2])
        if self.is_dynomite:  # INFO covers only the node's own data, DBSIZE the whole cluster
            sizes = {}
            for number, refusal in enumerate(await self.refusals_of_databases()):
                if not refusal.startswith(NO_DATABASE):
                    sizes[number] = await self.call("DBSIZE", database=number)
            self.databases = {number: Size(size, 0) for number, size in sizes.items() if size}
            return
        self.databases = {int(name[2:]): _size(line) for name, line in self.facts.items() if _is_db(name)}
        if self.version >= WITH_FUNCTIONS:
            (libraries,) = await self.read(("FUNCTION", "LIST", "LIBRARYNAME", OWN_LIBRARY + "*"))
            self.is_storage = isinstance(libraries, list) and bool(libraries)

    def note_replicas(self, facts: dict[str, str]) -> list[str]:
        """Note the replicas in INFO. Returns those that have just left, and may have been promoted."""
        now_s = time.monotonic()
        listed = {f"{one.get('ip')}:{one.get('port')}": now_s for one in other_replicas(facts)}
        self._replicas_s |= listed
        self.is_cut_off = facts.get("master_link_status") == "down"
        if facts.get("master_link_status") == "up":  # it gets the writes of whichever is the primary
            return []
        recent = [name for name, seen_s in self._replicas_s.items() if now_s - seen_s < PATIENCE_S]
        return [name for name in recent if name not in listed]

    async def refusals_of_databases(self) -> list[str]:
        """For each database from 0 on, why it cannot be selected, or "". The last stands for all others."""
        found = [""]
        while len(found) == 1 or not found[-1]:
            numbers = [*range(len(found), len(found) + _DATABASES), self._selected]
            replies = await self.read(*[("SELECT", number) for number in numbers])
            found += [str(reply) if is_error(reply) else "" for reply in replies[:-1]]
        return found

    async def has(self, database: int, keys: Sequence[bytes]) -> list[bool]:
        """Whether it has each of the keys, except those of other shards. Raises MigrationError."""
        if database and database not in self.databases:  # it may not be possible to select it
            return [False] * len(keys)
        replies = await self.read(*[("PTTL", key) for key in keys], database=database)
        return [reply != _GONE for reply in replies if not is_error(reply)]

    def requests_for(self, keys: Sequence[bytes]) -> list[Request]:
        """The requests that read keys. Servers before Redis 7 only return the time to live."""
        expiry = "PEXPIRETIME" if self.version >= WITH_EXPIRETIME else "PTTL"
        return [("TIME",), *[(command, key) for key in keys for command in ("DUMP", expiry)]]

    def items(self, database: int, keys: Sequence[bytes], replies: list[Any]) -> list[Entry | Unreadable]:
        """Build items from the replies to `requests_for`, without keys that were deleted or have moved."""
        base_ms = 0 if self.version >= WITH_EXPIRETIME else time_in(replies[0])
        found: list[Entry | Unreadable] = []
        for key, payload, left_ms in zip(keys, replies[1::2], replies[2::2], strict=True):
            error = next(filter(is_error, (payload, left_ms)), None)
            if error is not None and not is_error(error, *REDIRECTIONS):
                found.append(Unreadable(database, key, f"the source refuses to read it: {error}"))
            elif error is None and payload is not None and left_ms != _GONE:
                found.append(Entry(database, key, payload, base_ms + left_ms if left_ms >= 0 else 0))
        return found

    @property
    def run(self) -> str:
        """What changes whenever the server may lose writes: in a restart, and when it gets another primary.

        A primary's own replication id would also change with its first replica."""
        history = "master_replid" if self.facts.get("role") == "slave" else "master_replid2"
        return f"{self.facts.get('run_id')}:{self.facts.get(history)}"

    def may_have_lost(self, offsets: Mapping[str, int]) -> bool:
        """Whether a new `run` may lack writes that were read from earlier ones, up to these `offsets`."""
        facts = self.facts
        former = facts.get("master_replid2", "")
        if former in offsets:  # it was a replica, or has loaded a snapshot
            return int(facts["second_repl_offset"]) <= offsets[former]
        is_restarted = facts.get("role") == "master" and not former.strip("0")
        return not (is_restarted and facts.get("aof_enabled") == "1")

    @property
    def is_dynomite(self) -> bool:
        """Whether it is a node of trio-dynomite."""
        return "partitioner" in self.facts


def is_error(reply: Any, *codes: str) -> bool:
    """Whether a reply is an error; with `codes`, one whose first word is among them."""
    return isinstance(reply, hiredis.ReplyError) and (not codes or str(reply).partition(" ")[0] in codes)


def time_in(reply: Any) -> int:
    """The Unix milliseconds in a reply to TIME. If it was refused, those of this machine."""
    if isinstance(reply, Exception):
        return now_ms()
    return int(reply[0]) * 1000 + int(reply[1]) // 1000


def now_ms() -> int:
    """The current Unix time in milliseconds."""
    return time.time_ns() // 1_000_000


def facts_in(info: bytes) -> dict[str, str]:
    """The fields in a reply to INFO."""
    return dict(line.split(":", 1) for line in info.decode(errors="replace").splitlines() if ":" in line)


def _is_db(name: str) -> bool:
    return name.startswith("db") and name[2:].isdigit()


def _size(line: str) -> Size:
    """Parse `keys=3,expires=1,avg_ttl=0`."""
    words = dict(word.split("=", 1) for word in line.split(","))
    return Size(int(words["keys"]), int(words["keys"]) - int(words["expires"]))


async def _open(options: Options, address: Address) -> trio.abc.Stream:
    host, port = address
    seconds = max(options.connect_timeout, CONNECT_S)
    stream: trio.abc.Stream
    try:
        with trio.fail_after(seconds):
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
        raise LostError(f"{address_text(address)} does not answer within {seconds:g} s") from None
    except (OSError, UnicodeError, trio.BrokenResourceError) as error:
        raise LostError(f"{address_text(address)} cannot be reached: {_reason(error)}") from None
    return stream


def _reason(error: BaseException) -> str:
    """The cause in the system's words. Trio groups the errors of all attempts."""
    if isinstance(error.__cause__, BaseExceptionGroup):
        return _reason(error.__cause__.exceptions[0])
    if isinstance(error.__cause__, ssl.SSLError):
        return reason_of(error.__cause__)
    if isinstance(error, OSError) and error.errno is not None and error.errno > 0:
        return os.strerror(error.errno).lower()
    return str(getattr(error, "strerror", None) or error).lower()
