"""The client for threads: `from trio_dynomite.client.sync import Dynomite`.

It runs the asynchronous client on `thread_io`, where each await blocks the thread until it is done.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from copy import copy
from typing import Any, Literal, Self, Unpack, overload

from trio_dynomite.client.api import PipelineCommands, SyncCommands
from trio_dynomite.client.bit_field import BitField
from trio_dynomite.client.client import AsyncClient
from trio_dynomite.client.core import Core
from trio_dynomite.client.errors import WatchError
from trio_dynomite.client.locks import AsyncLock
from trio_dynomite.client.options import Options, make_options, parse_url
from trio_dynomite.client.pipeline import AsyncPipeline
from trio_dynomite.client.pubsub import AsyncSubscription, Message
from trio_dynomite.client.scripts import AsyncScript
from trio_dynomite.client.settings import HostSettings, LockSettings, Settings, UrlSettings
from trio_dynomite.client.shadow import Shadow
from trio_dynomite.client.thread_io import ThreadIO
from trio_dynomite.client.topology import Address
from trio_dynomite.client.wire import Encoder
from trio_dynomite.model import Level

__all__ = [
    "BitField",
    "Dynomite",
    "Lock",
    "Message",
    "Pipeline",
    "Script",
    "Settings",
    "Shadow",
    "Subscription",
]


def _iterate(io: ThreadIO, iterator: Any) -> Iterator[Any]:
    """The elements of an asynchronous iterator that needs no event loop."""
    while True:
        try:
            yield io.run(iterator.__anext__())
        except StopAsyncIteration:
            return


class Dynomite[S: (str, bytes)](SyncCommands[S]):
    """A client of a cluster, whose commands block. Threads may share it. `with` or `close` closes it.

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
        >>> from trio_dynomite.client.sync import Dynomite
        >>> with Dynomite.from_url("dyno://db1,db2", decode_responses=True) as db:
        ...     db.set("greeting", "hello", ex=60)
        ...     db.get("greeting")
        True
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
        self._io = ThreadIO(options)
        self._client: AsyncClient[S] = AsyncClient(options, self._io)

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
        return cls._of(parse_url(url, settings))

    @classmethod
    def _of(cls, options: Options) -> Self:
        made = cls.__new__(cls)
        made._set_up(options)
        return made

    @property
    def _core(self) -> Core:
        return self._io.core

    def _run(self, command: Any, words: Any, key: Any, convert: Any) -> Any:
        return self._io.run(self._client._run(command, words, key, convert))

    def __enter__(self) -> Self:
        try:
            self._io.run(self._client._connected())
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close every connection."""
        self._io.end()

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
        view._client = self._client.at(level, timeout=timeout, hedge=hedge)
        return view

    def where(self, key: Any) -> tuple[Address, ...]:
        """The nodes that have a key, the primary first. Empty before the first command."""
        return self._client.where(key)

    def stats(self) -> dict[str, Any]:
        """Calls and latencies by command, counts of errors and retries, and the state of each node."""
        return self._client.stats()

    def write_also_to(self, other: Dynomite[Any], share: float = 1.0) -> Shadow:
        """Copy writes to a second cluster, for this share of all keys. See `Shadow`."""
        return self._client.write_also_to(other._client, share)

    def trace(self, provider: Any = None) -> None:
        """Trace every command with OpenTelemetry. Without `provider`, the global one is used."""
        self._client.trace(provider)

    def get_encoder(self) -> Encoder:
        """The conversion between values and bytes, as in redis-py."""
        return self._client.get_encoder()

    def __getitem__(self, name: Any) -> S:
        if (value := self.get(name)) is None:
            raise KeyError(name)
        return value

    def __setitem__(self, name: Any, value: Any) -> None:
        self.set(name, value)

    def __delitem__(self, name: Any) -> None:
        self.delete(name)

    def __contains__(self, name: Any) -> bool:
        return bool(self.exists(name))

    def execute_command(self, *words: Any, **options: Any) -> Any:
        """Send any command, word by word, and return the server's reply unchanged.

        As in redis-py, the option NEVER_DECODE keeps bytes, and EMPTY_RESPONSE replaces an error.

        Raises:
            DataError: The command would change a connection that callers share, as SELECT does.
        """
        return self._io.run(self._client.execute_command(*words, **options))

    def pipeline(self, transaction: bool = False, shard_hint: Any = None) -> Pipeline[S]:
        """Collect commands, and send them together. With `transaction` they are executed atomically."""
        return Pipeline(self._io, self._client.pipeline(transaction))

    def transaction(
        self,
        change: Callable[[Pipeline[S]], object],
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
            with self.pipeline(transaction=True) as queue, suppress(WatchError):
                if watches:
                    queue.watch(*watches)
                value, replies = change(queue), queue.execute()
                return value if value_from_callable else replies
            time.sleep(watch_delay or 0)

    def lock(
        self,
        name: str | bytes,
        ttl: float | None = None,
        *,
        sleep: float = 0.1,
        wait: float | None = None,
        renew: bool | None = None,
        **others: Unpack[LockSettings],
    ) -> Lock:
        """A lock for `with`, at DC_QUORUM unless this view has another quorum level. See `Lock`.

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
        if (kind := others.pop("lock_class", None)) is not None:
            return kind(self.at(self._client._at_quorum()._level), name, sleep=sleep, **others)  # type: ignore[no-any-return]
        return Lock(self._io, self._client.lock(name, ttl, sleep=sleep, wait=wait, renew=renew, **others))

    def pubsub(self) -> Subscription[S]:
        """A subscription without channels."""
        return Subscription(self._io, self._client.pubsub())

    def subscribe(self, *channels: Any, patterns: tuple[Any, ...] = ()) -> Subscription[S]:
        """Subscribe to channels and patterns, for `with` and `for`."""
        return Subscription(self._io, self._client.subscribe(*channels, patterns=patterns))

    def register_script(self, script: str | bytes) -> Script:
        """A Lua script to be called with `keys` and `args`."""
        return Script(self, script)

    def scan_iter(self, match: Any = None, count: int | None = None, _type: str | None = None) -> Iterator[S]:
        """All keys of the cluster. A key that exists throughout the scan appears at least once."""
        return _iterate(self._io, self._client.scan_iter(match, count, _type))

    def hscan_iter(
        self, name: Any, match: Any = None, count: int | None = None, no_values: bool = False
    ) -> Iterator[Any]:
        """All fields of a hash, with their values unless `no_values` is true."""
        return _iterate(self._io, self._client.hscan_iter(name, match, count, no_values))

    def sscan_iter(self, name: Any, match: Any = None, count: int | None = None) -> Iterator[S]:
        """All members of a set."""
        return _iterate(self._io, self._client.sscan_iter(name, match, count))

    def zscan_iter(
        self, name: Any, match: Any = None, count: int | None = None, score_cast_func: Any = float
    ) -> Iterator[tuple[S, float]]:
        """All members of a sorted set with their scores."""
        return _iterate(self._io, self._client.zscan_iter(name, match, count, score_cast_func))


class Pipeline[S: (str, bytes)](PipelineCommands[S]):
    """Queues commands until `execute`, which returns their replies in order. `db.pipeline()` makes one.

    The method of a command returns the pipeline, and its result comes from `execute`. Only between `watch`
    and `multi` does it run at once. Each node gets its commands in one piece. With `transaction=True` they
    are executed atomically. In a Redis Cluster, all their keys must then have the same `{tag}`.

    Raises:
        ResponseError: From `execute`, for the first command that failed. The others may have run.
        WatchError: A watched key has changed, so nothing was executed.
        OutcomeUnknown: A write may or may not have run.

    Example:
        >>> with db.pipeline(transaction=True) as queue:
        ...     replies = queue.set("stock", 10).decr("stock").execute()
        >>> replies
        [True, 9]
    """

    def __init__(self, io: ThreadIO, inner: AsyncPipeline[S]) -> None:
        self._io = io
        self._inner: AsyncPipeline[S] = inner

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.reset()

    def __len__(self) -> int:
        return len(self._inner)

    def __bool__(self) -> bool:
        return True

    def _run(self, command: Any, words: Any, key: Any, convert: Any) -> Any:
        queued = self._inner._run(command, words, key, convert)
        return self if queued is self._inner else self._io.run(queued)

    def execute_command(self, *words: Any) -> Any:
        """Queue any command."""
        queued = self._inner.execute_command(*words)
        return self if queued is self._inner else self._io.run(queued)

    def execute(self, raise_on_error: bool = True) -> list[Any]:
        """Send the queued commands. Raises the first error, or returns errors among the replies."""
        found: list[Any] = self._io.run(self._inner.execute(raise_on_error))
        return found

    def watch(self, *names: Any) -> bool:
        """Execute the transaction only if these keys do not change. Until `multi`, commands run
        immediately."""
        return bool(self._io.run(self._inner.watch(*names)))

    @property
    def watching(self) -> bool:
        """Whether keys are watched."""
        return self._inner.watching

    def multi(self) -> None:
        """Queue the commands that follow."""
        self._inner.multi()

    def discard(self) -> None:
        """Let `execute` send nothing, and raise ExecAbortError."""
        self._inner.discard()

    def unwatch(self) -> bool:
        """If keys are watched, stop that, and drop the queued commands."""
        return bool(self._io.run(self._inner.unwatch()))

    def reset(self) -> None:
        """Drop the queued commands, and stop watching."""
        self._io.run(self._inner.reset())

    def close(self) -> None:
        """As `reset`."""
        self.reset()


class Script:
    """A Lua script that is sent only to nodes that lack it. `db.register_script(source)` makes one.

    A call takes `keys` and `args`, which the script sees as KEYS and ARGV, and optionally another `client`
    or a pipeline.

    Raises:
        ResponseError: The script has failed, or has returned an error.
        OutcomeUnknown: The reply was lost, so the script may or may not have run.

    Example:
        >>> add = db.register_script("return redis.call('INCRBY', KEYS[1], ARGV[1])")
        >>> add(keys=["total"], args=[5])
        5
    """

    def __init__(self, client: Dynomite[Any], script: str | bytes) -> None:
        self._client = client
        self._inner = AsyncScript(client._client, script)
        self.script, self.sha = script, self._inner.sha

    def __call__(
        self, keys: Sequence[Any] | None = None, args: Sequence[Any] | None = None, client: Any = None
    ) -> Any:
        """Run the script, with another client or in a pipeline if one is given."""
        if isinstance(client, Pipeline):
            return client.eval(*self._inner.words(keys, args))
        runner = self._client if client is None else client
        return runner._io.run(self._inner(keys, args, runner._client))


class Lock:
    """A lock for the whole cluster. `db.lock(name)` makes one, and describes the arguments.

    `with` acquires and releases it. While it is held, it is renewed three times in its `ttl`. A
    disconnected holder may not know yet that another client has acquired the lock. Therefore send `token`,
    which grows with each acquisition, to the resource that the lock protects, and reject smaller tokens
    there.

    Raises:
        LockError: When the block begins, if another client still holds the lock after `wait` seconds.
        LockLost: When the block ends, if the lock has expired or was taken away.

    Example:
        >>> with db.lock("report", ttl=10, wait=5) as held:
        ...     print(held.token, db.lock("report").acquire(blocking=False))
        1 False
    """

    def __init__(self, io: ThreadIO, inner: AsyncLock) -> None:
        self._io = io
        self._inner = inner

    def __enter__(self) -> Self:
        self._io.run(self._inner.__aenter__())
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        self._io.run(self._inner.__aexit__(error))

    @property
    def token(self) -> int:
        """The fencing token, which grows with each acquisition; 0 while the lock is not held here."""
        return self._inner.token

    @property
    def is_held(self) -> bool:
        """Whether the lock is certainly held, by this machine's clock."""
        return self._inner.is_held

    def acquire(
        self, blocking: bool = True, wait: float | None = None, *, blocking_timeout: float | None = None
    ) -> bool:
        """Acquire the lock, and wait for it if necessary. Returns whether that succeeded."""
        return bool(self._io.run(self._inner.acquire(blocking, wait, blocking_timeout=blocking_timeout)))

    def release(self) -> None:
        """Release the lock. Raises LockLost when it was not held any more."""
        self._io.run(self._inner.release())

    def extend(self, ttl: float, replace_ttl: bool | None = None) -> bool:
        """Let the lock expire in `ttl` seconds. Raises LockLost when it is not held any more."""
        return bool(self._io.run(self._inner.extend(ttl, replace_ttl)))

    def reacquire(self) -> bool:
        """Give the lock its whole time to live again. Raises LockLost when it is not held any more."""
        return bool(self._io.run(self._inner.reacquire()))

    def locked(self) -> bool:
        """Whether any client holds the lock."""
        return bool(self._io.run(self._inner.locked()))

    def owned(self) -> bool:
        """Whether the servers have this object as the holder."""
        return bool(self._io.run(self._inner.owned()))


class Subscription[S: (str, bytes)]:
    """A subscription with a connection of its own. `db.subscribe(*channels, patterns=…)` makes one.

    Iterate over it for each `Message`. If its node fails, it moves to another, and delivers a gap.

    Raises:
        NoPermissionError: The user may not use a channel.
        TimeoutError: No node confirmed the subscription in time.

    Example:
        >>> with db.subscribe("news") as news:
        ...     receivers = db.publish("news", "hello")
        ...     for message in news:
        ...         print(message.channel, message.data)
        ...         break
        b'news' b'hello'
    """

    def __init__(self, io: ThreadIO, inner: AsyncSubscription[S]) -> None:
        self._io = io
        self._inner: AsyncSubscription[S] = inner

    def __enter__(self) -> Self:
        self._io.run(self._inner.__aenter__())
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Iterator[Message[S]]:
        return _iterate(self._io, self._inner)

    def subscribe(self, *channels: Any) -> None:
        """Subscribe to these channels, too. Returns when the node has confirmed them."""
        self._io.run(self._inner.subscribe(*channels))

    def psubscribe(self, *patterns: Any) -> None:
        """Subscribe to all channels that match these patterns."""
        self._io.run(self._inner.psubscribe(*patterns))

    def ssubscribe(self, *channels: Any) -> None:
        """Subscribe to sharded channels, which must all be in one slot."""
        self._io.run(self._inner.ssubscribe(*channels))

    def unsubscribe(self, *channels: Any) -> None:
        """Unsubscribe from these channels, or from all if none are given."""
        self._io.run(self._inner.unsubscribe(*channels))

    def punsubscribe(self, *patterns: Any) -> None:
        """Unsubscribe from these patterns, or from all."""
        self._io.run(self._inner.punsubscribe(*patterns))

    def sunsubscribe(self, *channels: Any) -> None:
        """Unsubscribe from these sharded channels, or from all."""
        self._io.run(self._inner.sunsubscribe(*channels))

    def next_message(self, timeout: float | None = None) -> Message[S] | None:
        """The next message. None if `timeout` seconds pass, or after the subscription was closed."""
        return self._io.run(self._inner.next_message(timeout))  # type: ignore[no-any-return]

    def close(self) -> None:
        """Close the subscription."""
        self._io.run(self._inner.aclose())
