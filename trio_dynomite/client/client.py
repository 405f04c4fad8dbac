"""The client on an event loop: the common part of the clients for Trio, asyncio and threads."""

from collections.abc import AsyncIterator, Awaitable, Callable
from copy import copy
from typing import Any, Self, Unpack

from trio_dynomite.client.errors import WatchError
from trio_dynomite.client.locks import AsyncLock, make_lock
from trio_dynomite.client.options import checked_timeout, is_yes, level_name
from trio_dynomite.client.pipeline import AsyncPipeline
from trio_dynomite.client.pubsub import AsyncSubscription
from trio_dynomite.client.scripts import AsyncScript
from trio_dynomite.client.sending import Sender
from trio_dynomite.client.settings import LockSettings
from trio_dynomite.client.shadow import Shadow
from trio_dynomite.client.statistics import statistics
from trio_dynomite.client.telemetry import Tracer
from trio_dynomite.model import Level


class AsyncClient[S: (str, bytes)](Sender[S]):
    """A client or one of its views, which share connections."""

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
