"""Parse the source and the target of an import."""

import os
from contextlib import suppress
from pathlib import Path
from typing import Any

from attrs import evolve

from trio_dynomite.client.errors import DataError
from trio_dynomite.client.options import PORT, Options, make_options, parse_url
from trio_dynomite.config import load
from trio_dynomite.config.addresses import is_loopback
from trio_dynomite.config.reaching import client_ports, client_tls, has_tls_at
from trio_dynomite.config.secrets import password_in
from trio_dynomite.config.security import CA_FOR_CLIENTS
from trio_dynomite.errors import ConfigError, MigrationError
from trio_dynomite.network.issuing import trusted

_REDIS_PORT = 6379
_PORT_MAX = 65535
_HERE = "cluster.toml"
SOURCE_PASSWORD, TARGET_PASSWORD = "SOURCE_PASSWORD", "TARGET_PASSWORD"
"""Environment variables for passwords, which would be visible in the list of processes otherwise."""


def file_of(text: str) -> Path | None:
    """The path of the source, if it is a file or directory."""
    path = Path(text)
    return path if "://" not in text and path.exists() else None


def source_options(text: str) -> Options:
    """The connection settings of a running server. Raises MigrationError."""
    if "://" not in text and ("/" in text or text.endswith((".rdb", ".aof"))):
        raise MigrationError(f"{text}: no such file")
    return _with_password(_options(text, _REDIS_PORT), SOURCE_PASSWORD)


def is_configuration(text: str) -> bool:
    """Whether a target is given by its file."""
    return "://" not in text and (text.endswith(".toml") or os.path.isfile(text))


def target_options(text: str, variable: str = TARGET_PASSWORD, base_port: int | None = None) -> Options:
    """The connection settings of a cluster, from a node's address or a configuration file.

    Raises MigrationError and ConfigError."""
    if is_configuration(text):
        return _with_password(_of_configuration(Path(text), base_port), variable)
    options = _options(text, PORT)
    return _with_password(evolve(options, **_tls_from_here(options, base_port)), variable)


def _tls_from_here(options: Options, base_port: int | None) -> dict[str, Any]:
    """The TLS settings for a node's address, from the cluster's files in the working directory."""
    host, port = options.seeds[0]
    if options.tls_ca or not port:  # a Unix socket has none
        return {}
    with suppress(ConfigError):
        settings = load(_HERE, os.environ, base_port=base_port, needs_secrets=False)
        if has_tls_at(settings, host, port):
            return client_tls(settings, trusted(settings, _HERE), _can_read)
        return {}
    has_ca = os.path.exists(CA_FOR_CLIENTS) and (options.tls or not is_loopback(host))
    return {"tls": True, "tls_ca": CA_FOR_CLIENTS} if has_ca else {}


def ignored_in(options: Options) -> str:
    """What a URL asks for in vain, or ""."""
    return f"a URL names database {options.db}, but all databases are copied" if options.db else ""


def _can_read(path: str) -> bool:
    return os.access(path, os.R_OK)


def _options(text: str, port: int) -> Options:
    try:
        options = parse_url(text, {}) if "://" in text else make_options(text, port, {})
    except (DataError, ValueError) as error:
        raise MigrationError(str(error)) from None
    if not options.seeds:
        raise MigrationError("a token map cannot be used here: give the address of a node")
    if any(number > _PORT_MAX for _, number in options.seeds):
        raise MigrationError(f"a port cannot be greater than {_PORT_MAX}")
    return options


def _with_password(options: Options, variable: str) -> Options:
    return evolve(options, password=options.password or os.environ.get(variable, ""))


def _of_configuration(path: Path, base_port: int | None) -> Options:
    settings = load(path, os.environ, base_port=base_port)
    ports = client_ports(settings)
    tls = client_tls(settings, trusted(settings, path), _can_read) if ports.has_tls else {}
    options = Options(seeds=ports.addresses, **tls)
    return evolve(options, password=password_in(path, os.environ) or "")
