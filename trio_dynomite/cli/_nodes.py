"""Which admin ports to ask: those of the configuration, or the one that was typed.

Checking a configuration takes longer than all else that a command does. So a file that says plainly where its
nodes are is only read. `trio_dynomite.config` has any other, and all where the environment may change it.
"""

import os
from argparse import Namespace
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from trio_dynomite.cli._document import address
from trio_dynomite.cli._program import suggested
from trio_dynomite.cli._running import MISUSE, RefusedError

if TYPE_CHECKING:
    from trio_dynomite.cli._access import Access
    from trio_dynomite.config import Settings
    from trio_dynomite.network.trust import Trust

ADMIN_TOKEN = "TRIO_DYNOMITE_ADMIN_TOKEN"
_PEER_SECRET = "TRIO_DYNOMITE__PEERS__SECRET"
_PREFIX = "TRIO_DYNOMITE_"
_NO_SETTINGS = (ADMIN_TOKEN, "TRIO_DYNOMITE_NATIVE")
_DEFAULT_PORT = 22222
_HERE = "127.0.0.1"
_Nodes = tuple[list[tuple[str, str, int]], str]
"""(name, host, port) of each admin port, and the address that they listen on."""
_EVERY = ("0.0.0.0", "::", "*")


class AdminPort(NamedTuple):
    """An admin port."""

    host: str
    port: int
    name: str = ""
    """Of the node, where that is known."""
    access: Access | None = None
    """TLS and an admin token, where they may be needed."""

    def __str__(self) -> str:
        at = address(self.host, self.port)
        return f"{self.name} ({at})" if self.name else at


class Targets(NamedTuple):
    """The admin ports to ask, and the advice if none answers."""

    places: Sequence[AdminPort]
    advice: str
    options: Namespace
    """Suggested commands must name the same cluster."""
    command: str = ""


def targets(options: Namespace) -> Targets:
    """The admin ports to ask, in this order. Raises RefusedError."""
    from trio_dynomite.cli._access import Access

    find_admin_token, find_trust = partial(admin_token, options), partial(_trust, options)
    if options.at is not None:
        typed = parse(options.at.removeprefix("https://"))
        is_secure = options.at.startswith("https://") or options.ca is not None or _needs_tls(options, typed)
        access = Access(find_admin_token, find_trust, lambda host: is_secure)
        advice = "Is the node started, and is that its admin_port?"
        return Targets([typed._replace(access=access)], advice, options)
    has_tls: Callable[[str], bool] = lambda host: options.ca is not None  # noqa: E731 - the file may replace it
    plain = None if options.port is not None else _plainly(options.file, os.environ)
    if plain is None:
        from trio_dynomite.config.reaching import admin_ports

        found = settings(options.file, base_port=options.port)
        ports, use = admin_ports(found)
        places = zip(found.nodes, ports, strict=True)
        plain = [(node.name, node.announced, port) for node, port in places], found.admin.host
        has_tls = has_tls if options.ca else use.is_needed_at
    nodes, listens_on = plain
    advice = "Is the cluster started?"
    if listens_on not in _EVERY and any(host not in (listens_on, _HERE, "localhost") for _, host, _ in nodes):
        advice = (
            f"Admin ports listen on {listens_on} only (admin.host): ask on a node's machine. Is it started?"
        )
    access = Access(find_admin_token, find_trust, has_tls)
    asked = [place._replace(access=access) for place in reachable(nodes, listens_on)]
    return Targets(asked, advice, options, suggested(options))


def _needs_tls(options: Namespace, place: AdminPort) -> bool:
    """Whether the configuration, if there is one, leaves TLS on for an admin port on another machine."""
    from trio_dynomite.config.addresses import is_loopback, is_wildcard

    if is_loopback(place.host) or is_wildcard(place.host) or not os.path.exists(options.file):
        return False
    found = settings(options.file, base_port=options.port)
    return found.tls.ports is None and not is_loopback(found.admin.host)


def _trust(options: Namespace) -> Trust:
    """The certificates from the options, or else from the configuration, or the secret in the environment."""
    from trio_dynomite.config.reaching import shown_certificate
    from trio_dynomite.errors import ConfigError
    from trio_dynomite.network.issuing import of_secret, trusted
    from trio_dynomite.network.trust import Trust, can_read

    ca, own = options.ca or "", ("", "")
    if os.path.exists(options.file) and not (options.at and ca):
        found = settings(options.file, base_port=options.port)
        own = shown_certificate(found, can_read)
        is_missing = options.at and found.tls.has_files and not os.path.exists(found.tls.ca)
        try:
            ca = ca or ("" if is_missing else trusted(found, options.file))
        except ConfigError as error:
            raise RefusedError(str(error), MISUSE) from None
    elif not ca and _PEER_SECRET in os.environ:
        ca = of_secret(os.environb[_PEER_SECRET.encode()])
    return Trust(ca, options.cert) if options.cert else Trust(ca, *own)


def settings(path: str, overrides: Sequence[str] = (), base_port: int | None = None) -> Settings:
    """Load the configuration. Raises RefusedError with all its mistakes."""
    from trio_dynomite.config import load
    from trio_dynomite.errors import ConfigError

    try:
        return load(path, os.environ, overrides, base_port=base_port, needs_secrets=False)
    except ConfigError as error:
        raise RefusedError(str(error), MISUSE) from None


def admin_token(options: Namespace) -> str | None:
    """The admin token: of `--token-file`, the environment, or the file. Raises RefusedError."""
    from trio_dynomite.config.secrets import secret_in

    if options.token_file is not None:
        return read_secret("--token-file", options.token_file)
    return os.environ.get(ADMIN_TOKEN) or secret_in(options.file, os.environ, "admin", "token")


def read_secret(option: str, path: str) -> str:
    """Read the secret from the file given with `option`. Raises RefusedError."""
    from trio_dynomite.config.text import read_text

    try:
        return read_text(Path(path)).strip()
    except (OSError, UnicodeDecodeError) as error:
        why = getattr(error, "strerror", None) or "not UTF-8"
        raise RefusedError(f"{option} {path}: {why}", MISUSE) from None


def parse(text: str) -> AdminPort:
    """HOST:PORT, HOST, or :PORT."""
    host, colon, port = text.rpartition(":")
    if not colon or text.endswith("]") or (":" in host and not host.endswith("]")):
        host, port = text, str(_DEFAULT_PORT)
    if not (port.isascii() and port.isdigit() and 0 < int(port) < 1 << 16):
        raise RefusedError(
            f"--at {text}: must be HOST:ADMIN_PORT, {_HERE}:{_DEFAULT_PORT} for instance", MISUSE
        )
    return AdminPort(host.strip("[]") or _HERE, int(port))


def reachable(nodes: list[tuple[str, str, int]], listens_on: str) -> list[AdminPort]:
    """Where the admin ports of `nodes` (name, host, port) can be reached.

    By default they are open to their own machine only: then there is none but this one to ask."""
    if listens_on in _EVERY:
        return [AdminPort(host, port, name) for name, host, port in nodes]
    ports: dict[int, list[str]] = {}
    for name, _, port in nodes:
        ports.setdefault(port, []).append(name)
    return [AdminPort(listens_on, port, names[0] if len(names) == 1 else "") for port, names in ports.items()]


def _plainly(path: str, environment: Mapping[str, str]) -> _Nodes | None:
    """The nodes in a file and where their admin ports listen; None when that takes more than reading it."""
    import tomli

    if any(name.startswith(_PREFIX) and name not in _NO_SETTINGS for name in environment):
        return None
    try:
        tree = tomli.loads(Path(path).read_text(encoding="utf-8-sig"))
        if "tls" in tree or tree.get("cluster", {}).get("processes", 1) != 1:
            return None
        is_here = tree.get("admin", {}).get("host", _HERE) == _HERE
        return ([_node(table) for table in tree["nodes"]], _HERE) if is_here else None
    except OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError:
        return None


def _node(table: Mapping[str, Any]) -> tuple[str, str, int]:
    if "admin_tls_port" in table:
        raise KeyError
    host = table.get("announce_host") or table.get("host", _HERE)
    return _typed(table["name"], str), _typed(host, str), _typed(table["admin_port"], int)


def _typed(value: Any, kind: type) -> Any:
    if type(value) is not kind:
        raise TypeError
    return value
