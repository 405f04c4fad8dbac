"""A `redis.Redis` for libraries that require one: `from trio_dynomite.client.compat import Redis`.

Commands and pipelines use this package's client. Subscriptions use redis-py's connections, to a node that is
up. `install` replaces redis-py's classes, for libraries that create their clients themselves.
"""

from __future__ import annotations

import ssl
from functools import cache
from typing import Any, Self

import redis
from redis.backoff import ConstantBackoff, NoBackoff
from redis.client import NEVER_DECODE, PubSub
from redis.connection import parse_url as parse_redis_url
from redis.retry import Retry

from trio_dynomite.client import errors
from trio_dynomite.client.commands import lookup
from trio_dynomite.client.converters import raw
from trio_dynomite.client.options import Options, make_options, parse_url
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.sync import Pipeline as Queue
from trio_dynomite.client.thread_io import finish

if int(redis.__version__.partition(".")[0]) < 8:
    raise ImportError(f"{__name__} needs redis-py 8 or newer; {redis.__version__} is installed")

_OWN_URLS = ("dyno://", "dynos://")
_SHARED = ("host", "port", "db", "username", "password", "decode_responses", "encoding", "client_name")
"""Settings that apply to the pool and to this package's client."""
_TLS_FILES = ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile")
_REDIS, _POOL = redis.Redis, redis.ConnectionPool
_RESUBSCRIBES = 50


class OutcomeUnknown(redis.ConnectionError):
    """A write was sent and may have been carried out: `errors.OutcomeUnknown` among redis-py's errors."""


@cache
def client_of(options: Options) -> Dynomite[Any]:
    """The client for these settings, which all pools of the process share."""
    return Dynomite._of(options)


class _Moving:
    """A connection that chooses a node that is up each time it connects."""

    host: str
    port: int

    def __init__(self, *args: Any, dynomite: Options, **settings: Any) -> None:
        self._dynomite = dynomite
        super().__init__(*args, **settings)

    def _connect(self) -> Any:
        client = client_of(self._dynomite)
        try:
            finish(client._client._connected())
        except errors.ClientError as error:
            raise redis.ConnectionError(str(error)) from error
        self.host, self.port = client._core.subscription_node(None)
        return super()._connect()  # type: ignore[misc]


@cache
def _moving(kind: type, *, tls: bool) -> type:
    if issubclass(kind, _Moving):
        return kind
    added = (redis.SSLConnection,) if tls and not issubclass(kind, redis.SSLConnection) else ()
    return type(kind.__name__, (_Moving, *added, kind), {})


def _take_tls(settings: dict[str, Any]) -> dict[str, Any]:
    """Remove the settings for TLS, and return them as this package's client takes them."""
    given = {name: settings.pop(name) for name in list(settings) if name.startswith(("ssl", "tls"))}
    if given.pop("ssl_cert_reqs", "required") in (None, "none", ssl.CERT_NONE):
        given["tls_verify"] = False
    given.pop("ssl_check_hostname", None)  # a certificate that is verified must always name its host
    for name, value in given.items():
        if value and name.startswith("ssl_") and name not in _TLS_FILES:
            raise redis.DataError(f"{name} is not supported; use {', '.join(_TLS_FILES)} and ssl_cert_reqs")
    return {name: value for name, value in given.items() if value or name == "tls_verify"}


def _ssl_settings(options: Options) -> dict[str, Any]:
    """The settings for TLS of redis-py's connections."""
    files = (options.tls_ca or None, options.tls_cert or None, options.tls_key or None)
    verified = "required" if options.tls_verify else "none"
    return dict(zip(_TLS_FILES, files, strict=True), ssl_cert_reqs=verified) if options.tls else {}


class ConnectionPool(_POOL):  # type: ignore[misc,valid-type]
    """A pool for `redis.Redis(connection_pool=…)`, whose connections go to any node that is up."""

    def __init__(
        self, connection_class: type = redis.Connection, max_connections: int | None = None, **settings: Any
    ) -> None:
        options, tls = settings.pop("dynomite", None), _take_tls(settings)
        if options is None:
            known = {name: settings[name] for name in _SHARED if settings.get(name) is not None}
            host, port = known.pop("host", "localhost"), int(known.pop("port", 6379))
            if issubclass(connection_class, redis.SSLConnection):
                tls["ssl"] = True
            options = make_options(str(host), port, known | tls)
        settings.update(_ssl_settings(options), retry=Retry(NoBackoff(), 0))
        kind = _moving(connection_class, tls=options.tls)
        super().__init__(kind, max_connections, dynomite=options, **settings)

    @classmethod
    def from_url(cls, url: str, **settings: Any) -> Self:
        """A pool for the cluster that a URL names: redis-py's, or `dyno://` with several nodes."""
        if not url.startswith(_OWN_URLS):
            return cls(**{**parse_redis_url(url), **settings})  # type: ignore[no-untyped-call]
        shared = {name: settings[name] for name in _SHARED if settings.get(name) is not None}
        options = parse_url(url, shared | _take_tls(settings))
        own = {name: getattr(options, name) for name in _SHARED[2:] if getattr(options, name)}
        return cls(dynomite=options, **{**settings, **own})


class Redis(_REDIS):  # type: ignore[misc,valid-type]
    """redis-py's client on top of this package's."""

    def __init__(
        self, host: str = "localhost", port: int = 6379, db: int = 0, *args: Any, **settings: Any
    ) -> None:
        pool = settings.pop("connection_pool", None)
        if pool is None:
            pool = ConnectionPool(host=host, port=port, db=db, **settings)
        elif "dynomite" not in pool.connection_kwargs:
            pool = ConnectionPool(pool.connection_class, **pool.connection_kwargs)
        super().__init__(connection_pool=pool)
        self._options: Options = pool.connection_kwargs["dynomite"]

    @classmethod
    def from_url(cls, url: str, **settings: Any) -> Self:
        """A client of the cluster that a URL names."""
        return cls(connection_pool=ConnectionPool.from_url(url, **settings))

    def execute_command(self, *args: Any, **options: Any) -> Any:
        """Run a command with this package's client."""
        words = words_of(args)
        try:
            command = lookup(words)
        except errors.DataError:
            return super().execute_command(*args, **options)  # it changes the connection
        client = client_of(self._options)._client
        try:
            reply = finish(client._run(command, words, command.key_of(words), None))
        except errors.ClientError as error:
            if isinstance(error, errors.ResponseError) and redis.client.EMPTY_RESPONSE in options:
                return options[redis.client.EMPTY_RESPONSE]
            raise translated(error) from error
        return converted(self, args[0], reply, options)

    def pipeline(self, transaction: bool | None = None, shard_hint: Any = None) -> Pipeline:
        """Collect commands. With None they are a transaction, except on a Redis Cluster."""
        return Pipeline(self, transaction, shard_hint)

    def pubsub(self, **settings: Any) -> PubSub:
        """redis-py's subscriptions. They reconnect to another node when theirs fails."""
        kwargs = dict(self.connection_pool.connection_kwargs)
        pool = ConnectionPool(self.connection_pool.connection_class, **kwargs)
        # Subscribing is idempotent, so retries are safe.
        pool.connection_kwargs["retry"] = Retry(ConstantBackoff(0.1), _RESUBSCRIBES)
        return PubSub(pool, **settings)


StrictRedis = Redis


class Pipeline(redis.client.Pipeline):
    """redis-py's pipeline, whose commands go to the nodes that have their keys."""

    def __init__(self, client: Redis, transaction: bool | None, shard_hint: Any) -> None:
        super().__init__(client.connection_pool, client.response_callbacks, transaction, shard_hint)
        self._client = client
        self._is_transaction = transaction
        self._watched: Queue[Any] | None = None
        """The pipeline that holds the connection on which keys are watched."""

    def immediate_execute_command(self, *args: Any, **options: Any) -> Any:
        """Run a command immediately: WATCH, and the commands between it and MULTI."""
        name, words = args[0], words_of(args)
        if name == "WATCH" and self._watched is None:
            self._watched = client_of(self._client._options).pipeline()
        if self._watched is None:
            return self._client.execute_command(*args, **options)
        try:
            if name == "WATCH":
                self.watching = True
                return self._watched.watch(*words[1:])
            if name == "UNWATCH":
                self.reset()
                return True
            return converted(self, name, self._watched.execute_command(*words), options)
        except errors.ClientError as error:
            raise translated(error) from error

    def execute(self, raise_on_error: bool = True) -> list[Any]:
        """Send the queued commands."""
        commands = self.command_stack
        try:
            if self.scripts:
                self.load_scripts()  # type: ignore[no-untyped-call]
            replies = self._send([words_of(args) for args, _ in commands]) if commands else []
        except errors.ClientError as error:
            raise translated(error) from error
        finally:
            self.reset()
        for at, reply in enumerate(replies):
            if isinstance(reply, errors.ClientError):
                replies[at] = translated(reply)
                if not isinstance(replies[at], redis.ResponseError):
                    raise replies[at] from reply
        if raise_on_error:
            self.raise_first_error(commands, replies)  # type: ignore[no-untyped-call]
        return [
            reply if isinstance(reply, Exception) else converted(self, args[0], reply, options)
            for reply, (args, options) in zip(replies, commands, strict=True)
        ]

    def _send(self, commands: list[Any]) -> list[Any]:
        queue, client = self._watched, client_of(self._client._options)
        if queue is None:
            finish(client._client._connected())
            chosen = self._is_transaction or self.explicit_transaction
            queue = client.pipeline(
                chosen or (self._is_transaction is None and not client._core.is_redis_cluster)
            )
        else:
            queue.multi()
        for words in commands:
            queue.execute_command(*words)
        return queue.execute(raise_on_error=False)

    def reset(self) -> None:  # type: ignore[override]  # redis-py's own is no better
        """Drop the queued commands, and stop watching."""
        super().reset()
        watched, self._watched = self._watched, None
        if watched is not None:
            watched.reset()

    def __del__(self) -> None:
        """Release the connection from a timer, since the garbage collector may call this at any point."""
        if self._watched is not None:
            client_of(self._client._options)._core.at(0, self._watched.reset)


def words_of(args: tuple[Any, ...]) -> tuple[Any, ...]:
    """The words of a command. Some of redis-py's command names consist of two words."""
    return (*args[0].split(), *args[1:]) if isinstance(args[0], str) and " " in args[0] else args


def converted(client: Any, name: Any, reply: Any, options: dict[str, Any]) -> Any:
    """Convert a reply as redis-py does."""
    if options.pop(NEVER_DECODE, None) is not None:
        reply = raw(reply)
    options.pop("keys", None)
    options.pop(redis.client.EMPTY_RESPONSE, None)
    callback = client.response_callbacks.get(name)
    return reply if callback is None else callback(reply, **options)


def translated(error: errors.ClientError) -> Exception:
    """The exception of redis-py for an error of this client."""
    text = str(error)
    if isinstance(error, errors.OutcomeUnknown):
        return OutcomeUnknown(text)
    if isinstance(error, errors.AuthenticationError):
        return redis.AuthenticationError(text)
    if isinstance(error, errors.ConnectionError):
        return redis.ConnectionError(text)
    if isinstance(error, errors.TimeoutError):
        return redis.TimeoutError(text)
    if isinstance(error, errors.DataError):
        return redis.DataError(text)
    if isinstance(error, errors.WatchError):
        return redis.WatchError(text)
    found: Exception = redis._parsers.base.BaseParser.parse_error(text)  # type: ignore[no-untyped-call]
    return found


def install() -> None:
    """Replace `Redis` and `ConnectionPool` of redis-py. Call this before importing other libraries."""
    for module in (redis, redis.client, redis.connection):
        for name, thing in (("Redis", Redis), ("StrictRedis", Redis), ("ConnectionPool", ConnectionPool)):
            if hasattr(module, name):
                setattr(module, name, thing)
