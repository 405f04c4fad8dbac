"""Parse the source and the target of an import."""

import os
from pathlib import Path

from attrs import evolve

from trio_dynomite.client.errors import DataError
from trio_dynomite.client.options import PORT, Options, make_options, parse_url
from trio_dynomite.config import load
from trio_dynomite.config.reaching import client_ports
from trio_dynomite.config.secrets import password_in
from trio_dynomite.errors import MigrationError
from trio_dynomite.network.trust import Trust, trust_at, trust_of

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
    if options.seeds[0][1] and not options.tls_ca:  # a Unix socket has no port
        options = _trusting(options, trust_at(options.seeds[0], _HERE, base_port, is_tls=options.tls))
    return _with_password(options, variable)


def _trusting(options: Options, trust: Trust | None) -> Options:
    return options if trust is None else evolve(options, **trust.for_client)


def ignored_in(options: Options) -> str:
    """What a URL asks for in vain, or ""."""
    return f"a URL names database {options.db}, but all databases are copied" if options.db else ""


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
    options = _trusting(Options(seeds=ports.addresses), trust_of(settings, path) if ports.has_tls else None)
    return evolve(options, password=password_in(path, os.environ) or "")
