"""Settings of a client, from arguments or from a URL."""

import codecs
import os
import ssl
from collections.abc import Callable, Collection, Mapping
from difflib import get_close_matches
from numbers import Real
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

from attrs import evolve, field, fields, frozen

from trio_dynomite.client.errors import DataError
from trio_dynomite.client.settings import CredentialProvider, IgnoredSettings
from trio_dynomite.client.topology import Address, Topology
from trio_dynomite.model import Level

PORT = 8102
"""The client port of trio-dynomite and of Dynomite."""
_REDIS_PORT = 6379
_MANAGER_PORT = 8080
_SCHEMES = {
    "dyno": PORT,
    "dynos": PORT,
    "redis": _REDIS_PORT,
    "rediss": _REDIS_PORT,
    "unix": 0,
    "dyno+http": _MANAGER_PORT,
    "dyno+https": _MANAGER_PORT,
}
_NO_ADDRESS = (
    "what the URL names is no address; write host, host:port or [address]:port. In a password, write /"
    " as %2F, ? as %3F and # as %23"
)
_TOKEN_MAP = "/REST/v1/admin/cluster_describe"
_FOREVER_S = 1e7
_YES, _NO = ("1", "true", "yes", "on"), ("0", "false", "no", "off")


def _environment(*names: str) -> Callable[[], str]:
    """The first of these variables that is set. Dyno reads the same ones."""
    return lambda: next((os.environ[name] for name in names if os.environ.get(name)), "")


def level_name(level: str | Level | None) -> str:
    """A consistency level by the servers' name; empty for their default. Raises DataError for unknown
    levels."""
    if level is None or level == "":
        return ""
    name = level.name if isinstance(level, Level) else str(level).upper()
    if name not in Level.__members__:
        raise DataError(f"{level!r} is no consistency level; use one of {', '.join(Level.__members__)}")
    return name


def checked_timeout(seconds: float) -> float:
    """A finite timeout. Raises DataError unless it is a positive number."""
    if not isinstance(seconds, int | float) or not seconds > 0:
        raise DataError(f"{seconds!r} is no timeout; give a positive number of seconds")
    return min(seconds, _FOREVER_S)


def is_yes(value: object) -> bool:
    """An argument as a boolean. Text is true unless it is empty or a word for no."""
    return bool(value) and not (isinstance(value, str) and value.lower() in (*_NO, "f", "n"))


def _encoding_name(name: str) -> str:
    try:
        return codecs.lookup(name).name
    except LookupError:
        raise DataError(f"{name!r} is no encoding") from None


@frozen(kw_only=True)
class Options:
    """Settings of a client, checked and converted. `settings.Settings` describes those that users give."""

    seeds: tuple[Address, ...] = ()
    """Any nodes of the cluster; they report the others."""
    token_maps: tuple[str, ...] = ()
    """URLs of token maps, which list the nodes and their tokens. Use them if the nodes do not report
    these."""
    admin_token: str = field(default="", repr=False)
    partitioner: str = "murmur"
    hash_tag: str = ""
    node_port: int = PORT
    db: int = 0
    username: str = ""
    password: str = field(default="", repr=False)
    credential_provider: Any = field(default=None, repr=False, hash=False)  # it may be unhashable
    client_name: str = ""
    resp: int = 3
    """The version of the protocol. Only `compat` uses version 2."""
    on_connect: tuple[tuple[str, bytes], ...] = ()
    """Requests for each new connection, each with what it sets."""
    rack: str = field(factory=_environment("LOCAL_RACK", "EC2_AVAILABILITY_ZONE"))
    datacenter: str = field(factory=_environment("LOCAL_DATACENTER", "EC2_REGION"))
    level: str = field(default="", converter=level_name)
    timeout: float = field(default=5.0, converter=checked_timeout)
    connect_timeout: float = field(default=2.0, converter=checked_timeout)
    hedge: bool = field(default=False, converter=is_yes)
    decode_responses: bool = field(default=False, converter=is_yes)
    encoding: str = field(default="utf-8", converter=_encoding_name)
    encoding_errors: str = "surrogateescape"
    refresh: float = 10.0
    silence: float = 0.4
    topology: Topology | None = None
    compress: int = 0
    cache: int = 0
    tls: bool = field(default=False, converter=is_yes)
    tls_ca: str = ""
    tls_cert: str = ""
    tls_key: str = ""
    tls_verify: bool = field(default=True, converter=is_yes)

    @property
    def reads_text(self) -> bool:
        """Whether connections decode replies. That is fastest, but must leave a way back to the bytes."""
        is_lossless = self.encoding == "utf-8" and self.encoding_errors == "surrogateescape"
        return self.decode_responses and is_lossless and not self.compress

    def with_setting(self, subject: str, request: bytes) -> Options:
        """These options with a request for each new connection. It replaces one on the same subject."""
        return evolve(self, on_connect=tuple((dict(self.on_connect) | {subject: request}).items()))


_INTERNAL = ("seeds", "token_maps", "resp", "on_connect")
NAMES = {attribute.name: attribute for attribute in fields(Options) if attribute.name not in _INTERNAL}
_REDIS_NAMES = {
    "socket_timeout": "timeout",
    "socket_connect_timeout": "connect_timeout",
    "ssl": "tls",
    "ssl_ca_certs": "tls_ca",
    "ssl_certfile": "tls_cert",
    "ssl_keyfile": "tls_key",
    "charset": "encoding",
    "errors": "encoding_errors",
}
"""redis-py's names for the same settings."""
_LOGIN = (str, bytes, int), "text"  # YAML makes a number of a password that has only digits
_FILE = (str, bytes, os.PathLike), "a path"
_TYPES: dict[str, tuple[tuple[type, ...], str]] = {
    **dict.fromkeys(["db", "node_port", "compress", "cache", "refresh", "silence"], ((Real,), "a number")),
    **dict.fromkeys(["timeout", "connect_timeout"], ((Real,), "a positive number of seconds")),
    **dict.fromkeys(["hedge", "decode_responses", "tls", "tls_verify"], ((int, str), "True or False")),
    **dict.fromkeys(["username", "password", "client_name", "admin_token"], _LOGIN),
    **dict.fromkeys(["tls_ca", "tls_cert", "tls_key", "unix_socket_path"], _FILE),
    "level": ((str, Level), "the name of a consistency level"),
    "topology": ((Topology,), "a Topology, as from of_tokens"),
    "credential_provider": ((CredentialProvider,), "an object with the method get_credentials"),
}
"""The types with which a setting works, and their description. All other settings are text."""


def make_options(host: str, port: int, settings: Mapping[str, Any]) -> Options:
    """Options from the arguments of a client, which may have redis-py's names. Raises DataError for
    others."""
    settings = dict(settings)
    path = settings.pop("unix_socket_path", None)
    if path:
        return Options(seeds=((os.fspath(_checked("unix_socket_path", path)), 0),), **_known(settings))
    seeds = tuple(_address(part, port) for part in _checked("host", host).split(","))
    return Options(seeds=seeds, **_known(settings))


def parse_url(url: str, settings: Mapping[str, Any], *, url_wins: bool = False) -> Options:
    """Options from a URL: `dyno://user:password@host1,host2:8102/0?rack=a&timeout=0.5`.

    `dynos` and `rediss` use TLS, `redis` has Redis's default port, and `unix:///path?db=0` is a socket.
    `dyno+http://host:8080/path` is the URL of a token map; without a path, that of Dynomite's manager.
    `settings` win over the URL, except over its database, or with `url_wins`."""
    # Recent versions of `urlsplit` refuse an address in brackets beside other hosts.
    head = _checked("url", url).partition("?")[0]
    parts = urlsplit(head.replace("[", "%5B").replace("]", "%5D") + url[len(head) :])
    if parts.scheme not in _SCHEMES:
        raise DataError(f"the URL begins with none of {', '.join(f'{scheme}://' for scheme in _SCHEMES)}")
    given: dict[str, Any] = {name: from_text(name, value) for name, value in parse_qsl(parts.query)}
    user, _, where = parts.netloc.rpartition("@")
    username, _, password = user.partition(":")
    given |= {
        name: unquote(text) for name, text in {"username": username, "password": password}.items() if text
    }
    stronger = {name: value for name, value in given.items() if url_wins or name == "db"}
    known = _known(given) | _known(settings) | _known(stronger)
    if parts.scheme == "unix":
        return Options(seeds=((unquote(parts.path), 0),), **known)
    port = _SCHEMES[parts.scheme]
    where = where.replace("%5B", "[").replace("%5D", "]")
    try:
        addresses = tuple(_address(part, port) for part in (where or "localhost").split(","))
    except DataError:  # its text may be the beginning of a password
        raise DataError(_NO_ADDRESS) from None
    if parts.scheme.startswith("dyno+"):
        begin, path = parts.scheme.removeprefix("dyno+"), parts.path.rstrip("/") or _TOKEN_MAP
        hosts = [(f"[{host}]" if ":" in host else host, number) for host, number in addresses]
        maps = tuple(f"{begin}://{host}:{number}{path}" for host, number in hosts)
        return Options(token_maps=maps, **known)
    if parts.path.strip("/"):
        known["db"] = given.get("db", from_text("db", parts.path.strip("/")))
    if parts.scheme in ("dynos", "rediss"):
        known["tls"] = url_wins or _known(settings).get("tls", True)
    return Options(seeds=addresses, **known)


def _address(text: str, port: int) -> Address:
    """Parse `host`, `host:port` or `[::1]:port`."""
    host, colon, number = text.strip().rpartition(":")
    if not colon or text.endswith("]") or (":" in host and not host.endswith("]")):
        host, number = text.strip(), str(port)
    if number == str(port) and not number.isdecimal():
        raise DataError(f"the setting port must be a whole number, not {port!r}")
    if not host or not number.isdecimal():
        raise DataError(f"{text!r} is no address; write host, host:port or [address]:port")
    return host.strip("[]"), int(number)


def _known(settings: Mapping[str, Any]) -> dict[str, Any]:
    found = {}
    for name, value in settings.items():
        own = _REDIS_NAMES.get(name, name)
        if own == "protocol" and value not in (None, 2, 3, "2", "3"):
            raise DataError(f"protocol={value!r} does not exist; use 2 or 3")
        if own in IgnoredSettings.__optional_keys__:
            continue
        if own == "ssl_cert_reqs":
            found["tls_verify"] = value not in (None, "none", ssl.CERT_NONE)
            continue
        if own not in NAMES:
            raise unknown_setting(name, NAMES)
        if isinstance(value, str | bytes) and type(NAMES[own].default) in (int, float):
            value = from_text(own, os.fsdecode(value), where="") if value else None
        if value is not None:
            found[own] = _checked(name, value)
    return found


def unknown_setting(name: str, names: Collection[str]) -> DataError:
    """The error for a setting that is not among these."""
    similar = get_close_matches(name, [*names, *_REDIS_NAMES], n=1, cutoff=0.75)
    if similar and similar != [name]:
        return DataError(f"{name!r} is no setting of a client; did you mean {similar[0]!r}?")
    return DataError(f"{name!r} is no setting of a client; there are {', '.join(sorted(names))}")


def _checked(name: str, value: Any) -> Any:
    """The value of a setting. Raises DataError for a wrong type, without the value: it may be a secret."""
    types, wanted = _TYPES.get(_REDIS_NAMES.get(name, name), ((str,), "text"))
    if not isinstance(value, types):
        raise DataError(f"the setting {name} must be {wanted}, not {type(value).__name__}")
    return value


def from_text(name: str, text: str, where: str = " in the URL") -> Any:
    """Convert a setting from a URL or the environment to the type of its default."""
    attribute = NAMES.get(_REDIS_NAMES.get(name, name))
    default = attribute.default if attribute is not None else ""
    try:
        if isinstance(default, bool):
            return {**dict.fromkeys(_YES, True), **dict.fromkeys(_NO, False)}[text.lower()]
        return type(default)(text) if isinstance(default, int | float) else text
    except KeyError, ValueError:
        raise DataError(f"{name}={text}{where} is no {type(default).__name__}") from None
