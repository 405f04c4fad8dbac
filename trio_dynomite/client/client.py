"""The client on an event loop: the common part of the clients for Trio, asyncio and threads."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from copy import copy
from time import monotonic
from typing import Any, Self, Unpack

import hiredis

from trio_dynomite.client import redis_cluster
from trio_dynomite.client.api import AsyncCommands
from trio_dynomite.client.calls import WHOLE, Batch, Call, Exchange, Request, Way
from trio_dynomite.client.commands import COMMANDS, SETTINGS, WAITS, Command, lookup, newest_streams, split
from trio_dynomite.client.converters import raw
from trio_dynomite.client.core import Core
from trio_dynomite.client.driver import IO
from trio_dynomite.client.errors import DataError, ResponseError, WatchError, of_reply
from trio_dynomite.client.extras import Extras
from trio_dynomite.client.link import Link
from trio_dynomite.client.locks import AsyncLock, make_lock
from trio_dynomite.client.options import Options, checked_timeout, is_yes, level_name
from trio_dynomite.client.pipeline import AsyncPipeline
from trio_dynomite.client.pool import Pool
from trio_dynomite.client.pubsub import AsyncSubscription
from trio_dynomite.client.scripts import AsyncScript
from trio_dynomite.client.settings import LockSettings
from trio_dynomite.client.shadow import Shadow
from trio_dynomite.client.spec import S
from trio_dynomite.client.statistics import statistics
from trio_dynomite.client.telemetry import Tracer
from trio_dynomite.client.topology import Address, Topology
from trio_dynomite.client.wire import Encoder, as_key, pack, packed
from trio_dynomite.model import Level

_PING, _LAST = COMMANDS["ping"], COMMANDS["xrevrange"]


class AsyncClient(AsyncCommands[S]):
    """A client or one of its views, which share connections."""

    def __init__(self, options: Options, io: IO) -> None:
        self._io = io
        self._options = options
        self._level = options.level
        self._timeout = options.timeout
        self._hedge = options.hedge
        self._extras = Extras(options)
        io.end_with(self._extras)  # all views have it, and through them pipelines, locks and subscriptions

    @property
    def _core(self) -> Core:
        return self._io.core

    # Views, statistics, pipelines, locks, subscriptions

    def at(
        self, level: str | Level | None = None, *, timeout: float | None = None, hedge: bool | None = None
    ) -> Self:
        """A view of this client with another consistency level, timeout in seconds, or hedging.

        Arguments that are left out keep their present values. Views are cheap, and share the client's
        connections.

        Raises:
            DataError: There is no such level, or the timeout is not positive.
        """
        view = copy(self)
        if level is not None:
            view._level = level_name(level)
        if timeout is not None:
            view._timeout = checked_timeout(timeout)
        if hedge is not None:
            view._hedge = is_yes(hedge)
        return view

    def where(self, key: Any) -> tuple[Address, ...]:
        """The nodes that have a key, the primary first. Empty before the first command."""
        topology = self._core.topology
        return () if topology is None else topology.nodes_of(as_key(self._extras.encoder.word(key)))

    def stats(self) -> dict[str, Any]:
        """Calls and latencies by command, counts of errors and retries, and the state of each node."""
        found = statistics(self._core)
        extras = self._extras
        cache = self._core.cache
        if cache is not None:
            found["cache"] = {"keys": len(cache), "hits": cache.hits, "misses": cache.misses}
        if extras.shadow is not None:
            found["shadow"] = {"written": extras.shadow.written, "failed": extras.shadow.failed}
        return found

    def write_also_to(self, other: Self, share: float = 1.0) -> Shadow:
        """Copy writes to a second cluster, for this share of all keys.

        No caller waits for the second cluster, and its errors are only counted. `share` of the returned
        object can be changed at any time."""
        shadow = self._extras.shadow = Shadow(other, share)
        self._extras.is_used = True
        return shadow

    def trace(self, provider: Any = None) -> None:
        """Trace every command with OpenTelemetry. Without `provider`, the global one is used."""
        self._extras.tracer, self._extras.is_used = Tracer(self._options.db, provider), True

    def get_encoder(self) -> Encoder:
        """The conversion between values and bytes, as in redis-py."""
        return self._extras.encoder

    async def execute_command(self, *words: Any, **options: Any) -> Any:
        """Send any command, word by word, and return the server's reply unchanged.

        As in redis-py, the option NEVER_DECODE keeps bytes, and EMPTY_RESPONSE replaces an error.

        Raises:
            DataError: The command would change a connection that callers share, as SELECT does.
        """
        if unknown := options.keys() - {"NEVER_DECODE", "EMPTY_RESPONSE", "keys"}:
            raise DataError(f"{min(unknown)} is no option of a command")
        request, view, convert = split(words), self, None
        command = lookup(request)
        if "NEVER_DECODE" in options:
            view, convert = copy(self), raw
            view._extras = self._extras.without_decoding()
        try:
            return await view._run(command, request, command.key_of(request), convert)
        except ResponseError:
            if "EMPTY_RESPONSE" not in options:
                raise
            return options["EMPTY_RESPONSE"]

    def pipeline(self, transaction: bool = False, shard_hint: Any = None) -> AsyncPipeline[S]:
        """Collect commands, and send them together. With `transaction` they are executed atomically."""
        return AsyncPipeline(self, transaction=transaction)

    async def transaction(
        self,
        change: Callable[[AsyncPipeline[S]], object],
        *watches: Any,
        value_from_callable: bool = False,
        watch_delay: float | None = None,
        shard_hint: Any = None,
    ) -> Any:
        """Run `change` until no watched key changes meanwhile. Returns the replies of its transaction.

        Args:
            change: Gets a pipeline. It reads the keys, calls `multi`, and queues commands.
            watches: The keys to watch.
            value_from_callable: Return the result of `change` instead.
            watch_delay: Seconds between two attempts.
            shard_hint: Has no effect; redis-py has it.
        """
        while True:
            async with self.pipeline(transaction=True) as queue:
                try:
                    if watches:
                        await queue.watch(*watches)
                    value = change(queue)
                    if isinstance(value, Awaitable):
                        value = await value
                    replies = await queue.execute()
                except WatchError:
                    pass
                else:
                    return value if value_from_callable else replies
            await self._io.sleep(watch_delay or 0)

    def lock(
        self,
        name: str | bytes,
        ttl: float | None = None,
        *,
        sleep: float = 0.1,
        wait: float | None = None,
        renew: bool | None = None,
        **others: Unpack[LockSettings],
    ) -> AsyncLock:
        """A lock for `async with`, at DC_QUORUM unless this view has another quorum level. See `AsyncLock`.

        Args:
            name: The key of the lock.
            ttl: Seconds until the lock expires if its holder stops renewing it; by default 10.
            sleep: Seconds between two attempts.
            wait: Seconds after which to give up; None waits forever.
            renew: Renew the lock while it is held; by default unless it has a `timeout`.
            others: redis-py's arguments, such as `timeout` and `blocking_timeout`.

        Raises:
            DataError: `ttl` is below a millisecond, or `thread_local` is true.
        """
        sure, rest = self._at_quorum(), dict[str, Any](others)
        if (kind := rest.pop("lock_class", None)) is not None:
            return kind(sure, name, sleep=sleep, **rest)  # type: ignore[no-any-return]
        return make_lock(sure, name, ttl, sleep, wait, renew, **rest)

    def _at_quorum(self) -> Self:
        return self if self._level not in ("", "DC_ONE") else self.at("DC_QUORUM")

    def pubsub(self) -> AsyncSubscription[S]:
        """A subscription without channels."""
        return AsyncSubscription(self)

    def subscribe(self, *channels: Any, patterns: tuple[Any, ...] = ()) -> AsyncSubscription[S]:
        """Subscribe to channels and patterns, for `async with` and `async for`."""
        return AsyncSubscription(self, channels, patterns)

    def register_script(self, script: str | bytes) -> AsyncScript:
        """A Lua script to be called with `keys` and `args`."""
        return AsyncScript(self, script)

    # Iteration

    async def scan_iter(
        self, match: Any = None, count: int | None = None, _type: str | None = None
    ) -> AsyncIterator[S]:
        """All keys of the cluster. A key that exists throughout the scan appears at least once."""
        async for found in self._scanned(lambda cursor: self.scan(cursor, match, count, _type)):
            yield found

    async def hscan_iter(
        self, name: Any, match: Any = None, count: int | None = None, no_values: bool = False
    ) -> AsyncIterator[Any]:
        """All fields of a hash, with their values unless `no_values` is true."""
        async for found in self._scanned(lambda cursor: self.hscan(name, cursor, match, count, no_values)):
            yield found

    async def sscan_iter(self, name: Any, match: Any = None, count: int | None = None) -> AsyncIterator[S]:
        """All members of a set."""
        async for found in self._scanned(lambda cursor: self.sscan(name, cursor, match, count)):
            yield found

    async def zscan_iter(
        self, name: Any, match: Any = None, count: int | None = None, score_cast_func: Any = float
    ) -> AsyncIterator[tuple[S, float]]:
        """All members of a sorted set with their scores."""
        async for found in self._scanned(
            lambda cursor: self.zscan(name, cursor, match, count, score_cast_func)
        ):
            yield found

    async def _scanned(self, scan: Callable[[int], Awaitable[tuple[int, Any]]]) -> AsyncIterator[Any]:
        cursor = 0
        while True:
            cursor, found = await scan(cursor)
            for one in found.items() if isinstance(found, dict) else found:
                yield one
            if not cursor:
                return

    # Sending. A call has one deadline, counted from `started`, and the core decides about all retries.

    def _run(self, command: Command, words: Any, key: Any, convert: Any) -> Awaitable[Any]:
        # No coroutine: each one in between costs time when the caller wakes up.
        if self._extras.is_used:
            return self._extras.run(self, (command, words, key, convert), self._send)
        return self._send(command, words, key, convert)

    async def _send(self, command: Command, words: Any, key: Any, convert: Any = None) -> Any:
        """Send a command to a node that has the key. Raises an error reply."""
        io, started = self._io.begin(), monotonic()
        core = io.core
        topology = core.topology or await self._connected(started)
        if (command.is_special or key is None) and self._is_unusual(command, words):
            reply = await self._send_unusual(command, words, key, started)
        else:
            if key is None:
                place = 0 if command.spread == "scan" else core.anywhere()
            else:
                place = topology.place_of(key if key.__class__ is bytes else as_key(key))
            pool = core.pools.get(self._level) or self._pool(io)
            call = io.new_call(pool, command, place, packed(words), started, started + self._timeout)
            try:
                io.change(pool.core.submit, call)
                if self._hedge and command.is_read:
                    io.change(pool.core.hedging.add, call)
                reply = await io.reply(call)
            finally:
                call.is_over = True
                pool.core.calls.pop(call, None)
        if isinstance(reply, Exception):
            raise of_reply(str(reply)) if reply.__class__ is hiredis.ReplyError else reply
        return reply if convert is None else convert(reply)

    def _is_unusual(self, command: Command, words: Any) -> bool:
        """Whether a request needs more than one shared connection."""
        if command.blocks:
            return bool(command.blocks_s(words))
        return self._io.begin().core.is_redis_cluster if command.spread else command.name in SETTINGS

    async def _send_unusual(self, command: Command, words: Any, key: Any, started: float) -> Any:
        topology, blocks_s = await self._connected(started), command.blocks_s(words)
        if command.name == "xread":
            words = await self._with_fixed_ids(topology, words, started)
        with_limit = command.with_limit
        reword = (lambda seconds: packed(with_limit(words, seconds))) if blocks_s else None
        if command.spread == "least" and topology.forwards:
            command = WAITS[command.name]
        if command.spread == "scan":
            return await redis_cluster.scan(self, topology, words, started)
        if command.spread:
            parts, combine = redis_cluster.divided(topology, command, words)
            requests = [(command, place, packed(part)) for place, part in parts]
            replies = await self._send_together(requests, started + min(blocks_s, 1e7))
            return redis_cluster.one_reply(command, combine, replies)
        place = 0 if key is None else topology.place_of(as_key(key))
        way = Way.ALONE if blocks_s else Way.SHARED
        exchange = await self._exchange(command, place, [packed(words)], started, way, blocks_s, reword)
        (reply,) = exchange.replies
        if command.name in SETTINGS and not isinstance(reply, Exception):
            io = self._io.begin()
            io.change(io.core.connections.remember, repr(words[1:-1]).lower(), packed(words))
        return reply

    async def _with_fixed_ids(self, topology: Topology, words: Any, started: float) -> Any:
        """Replace each `$` of XREAD by its stream's last id. Sent again, `$` would skip entries."""
        found, places = list(words), newest_streams(words)
        keys = [words[at] for at, _ in places]
        requests = [
            (_LAST, topology.place_of(as_key(key)), packed(("XREVRANGE", key, "+", "-", "COUNT", 1)))
            for key in keys
        ]
        replies = await self._send_together(requests, started) if requests else []
        for (_, at), reply in zip(places, replies, strict=True):
            if isinstance(reply, list):  # after an error, XREAD gets its own reply
                found[at] = reply[0][0] if reply else "0-0"
        return found

    async def _send_together(self, requests: Sequence[Request], started: float) -> list[Any]:
        """Send commands to their places, in one piece for each node. Errors stand among the replies."""
        io = self._io.begin()
        final = io.new_call(self._pool(io), WHOLE, 0, b"", min(started, monotonic()), started + self._timeout)
        batch = Batch(final, requests)
        try:
            io.change(batch.send)
            replies: list[Any] = await io.reply(final, batch.parts)
        finally:
            io.change(_retire, final, batch.parts)
        return replies

    async def _exchange(
        self,
        command: Command,
        place: int,
        requests: Sequence[bytes],
        started: float,
        way: Way | Link = Way.SHARED,
        blocks_s: float = 0.0,
        reword: Callable[[float], bytes] | None = None,
    ) -> Exchange:
        """Send requests in one piece, to a place or on a reserved connection. Returns with all replies."""
        io, deadline = self._io.begin(), started + self._timeout
        pool, kind = self._pool(io), way if isinstance(way, Way) else Way.PINNED
        final = io.new_call(pool, WHOLE, place, b"", started, deadline + blocks_s)
        exchange = Exchange(
            pool, command, place, requests, (started, deadline), final.conclude, kind, blocks_s
        )
        exchange.reword = reword
        try:
            if isinstance(way, Way):
                io.change(pool.core.submit, exchange)
            elif way.pool is pool:
                io.change(pool.core.send, exchange, way)
            else:  # the client was closed, or the process has forked
                io.change(lambda: exchange.lost(is_sent=False))
            await io.reply(final, [exchange])
        except BaseException:
            exchange.is_over, exchange.way = True, kind  # no caller takes over the connection of a WATCH
            raise
        finally:
            io.change(_retire, final, [exchange])
        return exchange

    def _pool(self, io: IO) -> Pool:
        return io.core.pools.get(self._level) or io.change(io.core.pool, self._level)

    def _now(self) -> float:
        return monotonic()

    async def _connected(self, started: float | None = None) -> Topology:
        """Wait until the topology is known."""
        while (topology := self._io.begin().core.topology) is None:
            await self._exchange(_PING, 0, [pack("PING")], started or monotonic())
        return topology


def _retire(final: Call, parts: Any) -> None:
    """Forget the calls of a caller that waits no more."""
    for call in [*parts, final]:
        final.pool.core.retire(call)
