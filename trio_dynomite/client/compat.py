"""A `redis.Redis` for libraries that require one: `from trio_dynomite.client.compat import Redis`.

Commands and pipelines use this package's client. Subscriptions use redis-py's connections, to a node that is
up, and so do `single_connection_client` and a pool whose connections have state that shared ones cannot
have. `install` replaces redis-py's classes, for libraries that create their clients themselves.
"""

import inspect
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache
from typing import Any, Self, Unpack
from urllib.parse import parse_qsl
from weakref import WeakValueDictionary

import redis
from attrs import evolve
from redis.backoff import ConstantBackoff, NoBackoff
from redis.client import EMPTY_RESPONSE, NEVER_DECODE, PubSub
from redis.connection import parse_url as parse_redis_url
from redis.retry import Retry

from trio_dynomite.client import errors
from trio_dynomite.client.commands import COMMANDS, SETTINGS, STATEFUL, lookup, name_of, split
from trio_dynomite.client.extras import VALUE_READS
from trio_dynomite.client.options import NAMES, Options, from_text, make_options, parse_url, unknown_setting
from trio_dynomite.client.pipeline import of_whole
from trio_dynomite.client.settings import File, Settings
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.sync import Pipeline as Queue
from trio_dynomite.client.wire import as_key, decoded, packed

__all__ = ["ConnectionPool", "OutcomeUnknown", "Pipeline", "Redis", "RedisSettings", "StrictRedis", "install"]

if int(redis.__version__.partition(".")[0]) < 8:
    raise ImportError(f"{__name__} needs redis-py 8 or newer; {redis.__version__} is installed")

_OWN_URLS = ("dyno://", "dynos://")
_COMMON = ("db", "username", "password", "client_name", "decode_responses", "encoding", "encoding_errors")
"""Settings that the pool and this package's client have under one name."""
_SHARED = (*_COMMON, "credential_provider", "socket_timeout", "socket_connect_timeout", "protocol")
_OWN_CONNECTIONS = ("redis_connect_func", "cache", "cache_config", "connection_pool")
"""Settings that only redis-py's connections can honour. The last is a Sentinel's."""
_TLS_FILES = ("ssl_ca_certs", "ssl_certfile", "ssl_keyfile")
_REDIS, _POOL = redis.Redis, redis.ConnectionPool
_ARGUMENTS = inspect.signature(_REDIS.__init__)
_ONLY_OURS = NAMES.keys() - _ARGUMENTS.parameters.keys()
"""Settings of this package's client that redis-py lacks."""
_FORMER_NAMES = {"charset": "encoding", "errors": "encoding_errors"}
_POOL_ARGUMENTS = {*_ONLY_OURS, *_FORMER_NAMES, "connection_class", "parser_class", "socket_type"}
"""What `Redis` takes beyond redis-py's arguments."""
_RESUBSCRIBES = 50
_LEVEL = "dyno_config:conn_consistency"
_STATEFUL = STATEFUL | SETTINGS
_LEAVE_NO_STATE = ("quit", "unwatch", "discard", "exec")


class RedisSettings(Settings, total=False):
    """The settings of `Redis`, as the type of a dict: those of `help(sync.Settings)`, and redis-py's others.

    Example:
        >>> from trio_dynomite.client.compat import Redis, RedisSettings
        >>> settings: RedisSettings = {"socket_timeout": 10, "rack": "rack1"}
        >>> with Redis.from_url("dyno://db1,db2", **settings) as client:
        ...     client.ping()
        True
    """

    connection_class: type
    connection_pool: redis.ConnectionPool | None
    host: str
    port: int
    path: File
    unix_socket_path: File | None
    socket_read_size: int
    socket_type: int
    legacy_responses: bool
    parser_class: type
    # Objects of redis-py
    cache_config: object
    cache_factory: object
    command_packer: object
    driver_info: object
    event_dispatcher: object
    maint_notifications_config: object
    metadata_resolver: object
    oss_cluster_maint_notifications_handler: object
    redis_connect_func: Callable[..., object] | None


class OutcomeUnknown(redis.ConnectionError):
    """A write was sent and may have been carried out: `errors.OutcomeUnknown` among redis-py's errors."""


_clients: dict[Options, Dynomite[Any]] = {}
_pools: WeakValueDictionary[int, ConnectionPool] = WeakValueDictionary()
"""The pools that have a credential provider."""


def client_of(options: Options) -> Dynomite[Any]:
    """The client for these settings, which all pools of the process share. Its replies are bytes."""
    found = _clients.get(options)
    if found is None:
        _close_unused()
        found = _clients.setdefault(options, Dynomite._of(evolve(options, decode_responses=False)))
    return found


def _close_unused() -> None:
    """Close the clients whose credential provider no pool has: a program may make one for each request."""
    for options in _clients.copy():
        if _is_unused(options) and (client := _clients.pop(options, None)) is not None:
            if _is_unused(options):
                client.close()
            else:  # another thread has just made a pool, and may have the client already
                _clients.setdefault(options, client)


def _is_unused(options: Options) -> bool:
    return options.credential_provider is not None and not any(
        pool is not None and pool.provider == options.credential_provider
        for pool in [reference() for reference in _pools.valuerefs()]
    )


class _Moving:
    """A connection that chooses a node that is up each time it connects, and has the client's level."""

    host: str
    port: int

    def __init__(self, *args: Any, dynomite: Options, **settings: Any) -> None:
        self._dynomite = dynomite
        super().__init__(*args, **settings)

    def _connect(self) -> Any:
        if not isinstance(self, redis.UnixDomainSocketConnection):
            client = client_of(self._dynomite)
            try:
                client._io.run(client._client._connected())
            except errors.ClientError as error:
                raise translated(error) from error
            self.host, self.port = client._core.subscription_node(None)
        return super()._connect()  # type: ignore[misc]

    def send_command(self, *args: Any, **options: Any) -> None:
        """Send a command."""
        self._refuse_compression([args])
        super().send_command(*args, **options)  # type: ignore[misc]

    def pack_commands(self, commands: Iterable[Sequence[Any]]) -> Any:
        """Encode a pipeline."""
        commands = list(commands)
        self._refuse_compression(commands)
        return super().pack_commands(commands)  # type: ignore[misc]

    def _refuse_compression(self, commands: Sequence[Sequence[Any]]) -> None:
        """Raise DataError if a reply could pass compressed bytes off as a value."""
        if self._dynomite.compress and any(name_of(split(args)) in VALUE_READS for args in commands):
            raise redis.DataError(
                "compress needs the shared connections of compat.Redis, but this command is on one of "
                "redis-py's own; use a client without CLIENT TRACKING or the like, or no compression"
            )

    def on_connect_check_health(self: Any, check_health: bool = True) -> None:
        """Configure a new connection."""
        super().on_connect_check_health(check_health)  # type: ignore[misc]
        if self._dynomite.level:
            self.send_command(_LEVEL, self._dynomite.level, check_health=False)
            try:
                self.read_response()
            except redis.ResponseError as error:
                if not str(error).startswith("unknown command"):  # other servers have no levels
                    raise


@cache
def _moving(kind: type, *, tls: bool) -> type:
    if issubclass(kind, _Moving):
        return kind
    added = (redis.SSLConnection,) if tls and not issubclass(kind, redis.SSLConnection) else ()
    return type(kind.__name__, (_Moving, *added, kind), {})


def _shared(settings: dict[str, Any]) -> dict[str, Any]:
    """The settings for this package's client. Removes those for TLS, and those that redis-py lacks."""
    settings |= {new: settings.pop(old) for old, new in _FORMER_NAMES.items() if old in settings}
    for name in settings.keys() & {*_ONLY_OURS, "cache"}:
        if isinstance(settings[name], str) and settings[name]:  # redis-py leaves these in a URL as text
            settings[name] = from_text(name, settings[name], where="")
    tls = {name: settings.pop(name) for name in list(settings) if name.startswith(("ssl", "tls"))}
    for name, value in tls.items():
        if (
            value
            and name.startswith("ssl_")
            and name not in (*_TLS_FILES, "ssl_cert_reqs", "ssl_check_hostname")
        ):
            raise redis.DataError(f"{name} is not supported; use {', '.join(_TLS_FILES)} and ssl_cert_reqs")
    found = {name: value for name, value in tls.items() if value or name in ("tls_verify", "ssl_cert_reqs")}
    found |= {name: settings[name] for name in _SHARED if settings.get(name) not in (None, 0)}
    found |= {name: settings.pop(name) for name in settings.keys() & _ONLY_OURS}
    # For redis-py, any text in these is true, also "False". Its programs rely on the result.
    found |= {name: bool(found[name]) for name in found.keys() & {"decode_responses", "ssl"}}
    if isinstance(settings.get("cache"), int):  # redis-py's is an object
        found["cache"] = settings.pop("cache")
    return {"encoding_errors": "strict", **found, "db": int(found.get("db", 0))}


@cache
def _arguments_of(kind: type) -> frozenset[str] | None:
    """The settings of a pool with these connections. None for a library's class, which may take any."""
    bases: list[Any] = [base for base in kind.__mro__ if base.__module__ not in ("builtins", "abc", __name__)]
    if not all(base.__module__.startswith("redis.") for base in bases):
        return None
    names = {name for base in [*bases, _REDIS, _POOL] for name in inspect.signature(base.__init__).parameters}
    return frozenset(
        names - {"self", "args", "kwargs", "connection_kwargs"} | RedisSettings.__optional_keys__
    )


def _refuse_unknown(kind: type, settings: Mapping[str, Any]) -> None:
    """Raise DataError for a misspelled setting. redis-py notices it only if it makes a connection."""
    known = _arguments_of(kind)
    if known is not None and (unknown := settings.keys() - known):
        raise unknown_setting(min(unknown), known)


def _ssl_settings(options: Options) -> dict[str, Any]:
    """The settings for TLS of redis-py's connections."""
    files = (options.tls_ca or None, options.tls_cert or None, options.tls_key or None)
    verified = "required" if options.tls_verify else "none"
    return dict(zip(_TLS_FILES, files, strict=True), ssl_cert_reqs=verified) if options.tls else {}


class ConnectionPool(_POOL):  # type: ignore[misc,valid-type]
    """A pool for `redis.Redis(connection_pool=…)`, whose connections go to any node that is up.

    Args:
        connection_class, max_connections: As for redis-py's pool.
        settings: Those of `RedisSettings`, and the arguments of the connection class.

    Raises:
        redis.DataError: A setting is unknown, or its value cannot be used.

    Example:
        >>> import redis
        >>> from trio_dynomite.client.compat import ConnectionPool
        >>> with redis.Redis.from_pool(ConnectionPool.from_url("dyno://db1,db2")) as client:
        ...     client.ping()
        True
    """

    def __init__(
        self, connection_class: type = redis.Connection, max_connections: int | None = None, **settings: Any
    ) -> None:
        if path := settings.pop("unix_socket_path", None):
            connection_class, settings["path"] = redis.UnixDomainSocketConnection, path
            for name in ("host", "port", "socket_keepalive", "socket_keepalive_options"):
                settings.pop(name, None)
        try:
            options, shared = settings.pop("dynomite", None), _shared(settings)
            _refuse_unknown(connection_class, settings)
            if options is None:
                shared["unix_socket_path"] = settings.get("path")
                if issubclass(connection_class, redis.SSLConnection):
                    shared["ssl"] = True
                options = make_options(
                    settings.get("host") or "localhost", int(settings.get("port") or 6379), shared
                )
        except errors.DataError as error:
            raise translated(error) from None
        options = evolve(options, resp=int(settings.get("protocol") or 3))
        if options.cache and options.resp == 2:
            raise redis.DataError("cache needs protocol 3")
        self.has_state = any(settings.get(name) is not None for name in _OWN_CONNECTIONS)
        """Its connections have state that shared ones cannot have, so all commands use them."""
        self.provider = options.credential_provider
        if self.provider is not None:
            _pools[id(self)] = self
        settings.update(_ssl_settings(options), retry=Retry(NoBackoff(), 0))
        kind = _moving(connection_class, tls=options.tls)
        super().__init__(kind, max_connections, dynomite=options, **settings)

    @classmethod
    def from_url(cls, url: str, **settings: Unpack[RedisSettings]) -> Self:
        """A pool for the cluster that a URL names: redis-py's, or `dyno://` with several nodes."""
        return cls._of(url, dict(settings))

    @classmethod
    def _of(cls, url: str, settings: dict[str, Any]) -> Self:
        if not url.startswith(_OWN_URLS):
            kind = {name: settings[name] for name in settings.keys() & {"connection_class"}}
            return cls(**{**settings, **parse_redis_url(url), **kind})  # type: ignore[no-untyped-call]
        try:
            options = parse_url(url, _shared(settings), url_wins=True)
        except errors.DataError as error:
            raise translated(error) from None
        settings |= {name: getattr(options, name) for name in _COMMON if getattr(options, name) != ""}
        if protocol := dict(parse_qsl(url.partition("?")[2])).get("protocol"):
            settings["protocol"] = int(protocol)
        return cls(dynomite=options, **settings)

    def prepare_login(self, words: Sequence[Any]) -> None:
        """Let new connections log in as this AUTH does, if they cannot log in otherwise."""
        try:
            self.release(self.get_connection())
        except redis.AuthenticationError:
            self.changed(words)
            self.reset()

    def changed(self, words: Sequence[Any]) -> None:
        """Note a command that has changed a connection. The change now holds for the whole pool."""
        name, options = name_of(words), self.connection_kwargs["dynomite"]
        last = as_key(words[-1]).decode(errors="surrogateescape")
        common: dict[str, Any] = {}
        if name == "select":
            common = {"db": int(last)}
        elif name == "auth" and options.credential_provider is None:
            common = {"username": as_key(words[1]).decode() if len(words) > 2 else "", "password": last}
        elif name == "client|setname":
            common = {"client_name": last}
        elif name == _LEVEL:
            options = evolve(options, level=last)
        elif name in SETTINGS:
            options = options.with_setting(repr(words[1:-1]).lower(), packed(words))
        elif name not in _LEAVE_NO_STATE:
            self.has_state = True
        self.connection_kwargs.update(common, dynomite=evolve(options, **common))


def _refuse_other_settings(pool: Any, given: Mapping[str, Any]) -> None:
    """Raise DataError for a setting of this package's client that the pool, which decides, does not have."""
    options = pool.connection_kwargs.get("dynomite")
    for name in given.keys() & _ONLY_OURS:
        value = given[name]
        if value is not None and (options is None or evolve(options, **{name: value}) != options):
            raise redis.DataError(f"{name} has no effect beside connection_pool; give it to the pool")


class Redis(_REDIS):  # type: ignore[misc,valid-type]
    """redis-py's client on top of this package's. Its methods, results and exceptions are redis-py's.

    Args:
        args: As for `redis.Redis`: host, port, db, password and so on. The host may be "db1,db2".
        settings: redis-py's and this package's; see `help(RedisSettings)`.

    Raises:
        TypeError: A setting is unknown.
        redis.DataError: The value of a setting cannot be used, or `from_url` gets an unknown one.
        OutcomeUnknown: From a command, if a write was sent and its reply was lost.

    Example:
        >>> from trio_dynomite.client.compat import Redis
        >>> with Redis.from_url("dyno://db1,db2", level="DC_QUORUM") as client:
        ...     client.set("greeting", "hello"), client.get("greeting")
        (True, b'hello')
    """

    def __init__(self, *args: Any, **settings: Unpack[RedisSettings]) -> None:
        others = {name: value for name, value in settings.items() if name in _POOL_ARGUMENTS}
        theirs = {name: value for name, value in settings.items() if name not in others}
        given: dict[str, Any] = {**_ARGUMENTS.bind(self, *args, **theirs).arguments, **others}
        del given["self"]
        pool, is_single = given.pop("connection_pool", None), given.pop("single_connection_client", False)
        owns_pool = pool is None
        if pool is None:
            pool = ConnectionPool(**{"host": "localhost", "port": 6379, "db": 0, **given})
        elif not isinstance(pool, ConnectionPool) and "connection_pool" not in pool.connection_kwargs:
            pool = ConnectionPool(pool.connection_class, pool.max_connections, **pool.connection_kwargs)
        if not owns_pool:
            _refuse_other_settings(pool, given)
        if isinstance(pool, ConnectionPool) and pool.connection_kwargs["dynomite"].compress:
            is_single = False  # only shared connections can read compressed values
        super().__init__(connection_pool=pool, single_connection_client=is_single)
        self.auto_close_connection_pool = owns_pool

    @classmethod
    def from_url(cls, url: str, **settings: Unpack[RedisSettings]) -> Self:
        """A client of the cluster that a URL names."""
        is_single = settings.pop("single_connection_client", False)
        client = cls(
            connection_pool=ConnectionPool.from_url(url, **settings), single_connection_client=is_single
        )
        client.auto_close_connection_pool = True
        return client

    @property
    def _options(self) -> Options:
        options: Options = self.connection_pool.connection_kwargs["dynomite"]
        return options

    def execute_command(self, *args: Any, **options: Any) -> Any:
        """Run a command with this package's client."""
        pool, words = self.connection_pool, split(args)
        if self.connection is not None or not isinstance(pool, ConnectionPool):
            return super().execute_command(*args, **options)
        if (name := name_of(words)) in _STATEFUL:
            if name == "auth":
                pool.prepare_login(words)
            reply = super().execute_command(*args, **options)
            pool.changed(words)
            return reply
        if pool.has_state:
            return super().execute_command(*args, **options)
        client, command = client_of(self._options), lookup(words)
        try:
            reply = client._run(command, words, command.key_of(words), None)
        except errors.ClientError as error:
            if isinstance(error, errors.ResponseError) and EMPTY_RESPONSE in options:
                return options[EMPTY_RESPONSE]
            raise translated(error) from error
        return converted(self, args[0], reply, options)

    def pipeline(self, transaction: bool | None = None, shard_hint: Any = None) -> Any:
        """Collect commands. With None they are a transaction, except on a Redis Cluster."""
        if getattr(self.connection_pool, "has_state", True):
            return super().pipeline(transaction is None or transaction, shard_hint)
        return Pipeline(self, transaction, shard_hint)

    def pubsub(self, **settings: Any) -> PubSub:
        """redis-py's subscriptions. They reconnect to another node when theirs fails."""
        pool = self.connection_pool
        if isinstance(pool, ConnectionPool):
            pool = ConnectionPool(pool.connection_class, **pool.connection_kwargs)
            # Subscribing is idempotent, so retries are safe.
            pool.connection_kwargs["retry"] = Retry(ConstantBackoff(0.1), _RESUBSCRIBES)
        return PubSub(pool, **settings)


StrictRedis = Redis


class Pipeline(redis.client.Pipeline):
    """redis-py's pipeline, whose commands go to the nodes that have their keys. `Redis.pipeline` makes one.

    Raises:
        redis.WatchError: A watched key has changed, so nothing was executed.
        OutcomeUnknown: A write may or may not have run.

    Example:
        >>> from trio_dynomite.client.compat import Redis
        >>> with Redis.from_url("dyno://db1,db2") as client:
        ...     client.pipeline().set("stock", 10).decr("stock").execute()
        [True, 9]
    """

    def __init__(self, client: Redis, transaction: bool | None, shard_hint: Any) -> None:
        is_transaction = transaction is None or transaction
        super().__init__(client.connection_pool, client.response_callbacks, is_transaction, shard_hint)
        self._client = client
        self._is_default = transaction is None
        self._watched: Queue[Any] | None = None
        """The pipeline that holds the connection on which keys are watched."""

    @property
    def _own(self) -> Dynomite[Any]:
        return client_of(self._client._options)

    def immediate_execute_command(self, *args: Any, **options: Any) -> Any:
        """Run a command immediately: WATCH, and the commands between it and MULTI."""
        name, words = args[0], split(args)
        if name == "WATCH" and self._watched is None:
            self._watched = self._own.pipeline()
        if self._watched is None or name in ("SCRIPT EXISTS", "SCRIPT LOAD"):
            return self._client.execute_command(*args, **options)
        try:
            if name == "WATCH":
                self.watching = self._watched.watch(*words[1:])
                return True
            if name == "UNWATCH":
                self.watching = False
                return self._watched.unwatch()
            return converted(self, name, self._watched.execute_command(*words), options)
        except errors.ClientError as error:
            if isinstance(error, errors.ResponseError) and EMPTY_RESPONSE in options:
                return options[EMPTY_RESPONSE]
            if isinstance(error, errors.WatchError):
                self.reset()
            raise translated(error) from error

    def execute(self, raise_on_error: bool = True) -> list[Any]:
        """Send the queued commands."""
        commands = self.command_stack
        stateful = [words for args, _ in commands if name_of(words := split(args)) in _STATEFUL]
        if stateful and not self.watching:
            found: list[Any] = super().execute(raise_on_error)
            if any(name_of(words) not in _LEAVE_NO_STATE for words in stateful):
                self._client.connection_pool.has_state = True
            return found
        try:
            if self.scripts:
                self.load_scripts()  # type: ignore[no-untyped-call]
            replies = self._send(commands) if commands or self.watching else []
        finally:
            self.reset()
        if raise_on_error:
            self.raise_first_error(commands, replies)  # type: ignore[no-untyped-call]
        return [
            reply if isinstance(reply, Exception) else converted(self, args[0], reply, options)
            for reply, (args, options) in zip(replies, commands, strict=True)
        ]

    def _send(self, commands: list[Any]) -> list[Any]:
        """The replies, with redis-py's exceptions for errors. Raises those that are no server's reply."""
        sent = [args for args, options in commands if EMPTY_RESPONSE not in options]
        try:
            queue = self._queue()
            for args in sent:
                if name_of(args) == "unwatch":  # only a transaction that watches gets here with it
                    queue._run(COMMANDS["unwatch"], args, None, None)
                else:
                    queue.execute_command(*args)
            replies = queue.execute(raise_on_error=False)
            for reply in replies:
                if isinstance(reply, errors.ClientError) and not isinstance(reply, errors.ResponseError):
                    raise of_whole(reply, [lookup(split(args)) for args in sent], replies)
        except errors.ClientError as error:
            found = translated(error)
            if error.position:
                self.annotate_exception(found, error.position, sent[error.position - 1])  # type: ignore[no-untyped-call]
            raise found from error
        left = iter(
            [translated(reply) if isinstance(reply, errors.ClientError) else reply for reply in replies]
        )
        return [
            options[EMPTY_RESPONSE] if EMPTY_RESPONSE in options else next(left) for _, options in commands
        ]

    def _queue(self) -> Queue[Any]:
        if self._watched is not None and self.watching:
            self._watched.multi()
            return self._watched
        own = self._own
        own._io.run(own._client._connected())
        is_divided = self._is_default and own._core.directory.is_redis_cluster
        return own.pipeline(self.explicit_transaction or (bool(self.transaction) and not is_divided))

    def reset(self) -> None:  # type: ignore[override]  # redis-py's own is no better
        """Drop the queued commands, and stop watching."""
        super().reset()
        watched, self._watched = self._watched, None
        if watched is not None:
            watched.reset()

    def __del__(self) -> None:
        """Do nothing: the garbage collector may call this at any point, and `_watched` cleans up itself."""


def converted(client: Any, name: Any, reply: Any, options: dict[str, Any]) -> Any:
    """Decode and convert a reply as redis-py does."""
    settings = client.connection_pool.connection_kwargs["dynomite"]
    if options.pop(NEVER_DECODE, None) is None and settings.decode_responses:
        reply = decoded(reply, settings.encoding, settings.encoding_errors)
    if reply.__class__ is list and as_key(name).upper().startswith((b"EVAL", b"FCALL")):
        reply = _with_errors(reply)
    options.pop("keys", None)
    options.pop(EMPTY_RESPONSE, None)
    callback = client.response_callbacks.get(name)
    return reply if callback is None else callback(reply, **options)


def _with_errors(reply: Any) -> Any:
    """The reply of a script, with redis-py's exceptions for the errors in it."""
    if isinstance(reply, Exception):
        return translated(errors.of_reply(str(reply)))
    return [_with_errors(part) for part in reply] if isinstance(reply, list) else reply


_KINDS: Mapping[type, type[Exception]] = {
    errors.OutcomeUnknown: OutcomeUnknown,
    errors.AuthenticationError: redis.AuthenticationError,
    errors.ConnectionError: redis.ConnectionError,
    errors.TimeoutError: redis.TimeoutError,
    errors.DataError: redis.DataError,
    errors.WatchError: redis.WatchError,
}


def translated(error: errors.ClientError) -> Exception:
    """The exception of redis-py for an error of this client."""
    text = str(error)
    if type(error) in _KINDS:
        return _KINDS[type(error)](text)
    if isinstance(error, errors.NoPermissionError):
        return redis.exceptions.NoPermissionError(text.removeprefix("NOPERM "))
    found: Exception = redis._parsers.base.BaseParser.parse_error(text)  # type: ignore[no-untyped-call]
    if isinstance(found, redis.exceptions.NoScriptError) and not isinstance(error, errors.NoScriptError):
        return redis.ResponseError(text)  # a script has returned it, and redis-py would run that again
    return found


def install() -> None:
    """Replace `Redis` and `ConnectionPool` of redis-py. Call this before importing other libraries."""
    for module in (redis, redis.client, redis.connection):
        for name, thing in (("Redis", Redis), ("StrictRedis", Redis), ("ConnectionPool", ConnectionPool)):
            if hasattr(module, name):
                setattr(module, name, thing)
