"""The settings of Redis and Valkey that have no counterpart, and why."""

from collections.abc import Mapping

from trio_dynomite.cli.migration.plain_text import is_secret
from trio_dynomite.server.answers.config.inert_parameters import INERT

_EQUALS = "there are no fixed primaries: all nodes are equal, and each rack has a full copy of the data"
_SERVICE = "nodes run in the foreground and log to standard error; use your service manager for the rest"
_FILES = "file names are fixed; storage.path is their directory"
_CLUSTER = "every node is part of a cluster; [[nodes]] lists them"
REASONS: Mapping[str, str] = {
    "unixsocket": "nodes listen on TCP ports only",
    "unixsocketperm": "nodes listen on TCP ports only",
    "replicaof": f"{_EQUALS}. `trio-dynomite import` copies that server's data",
    "slaveof": f"{_EQUALS}. `trio-dynomite import` copies that server's data",
    "masteruser": _EQUALS,
    "primaryuser": _EQUALS,
    "protected-mode": "a node that others can reach does not start without a password",
    "loglevel": "use the command-line option --log-level",
    "io-threads": "a node uses one core: start several on a machine, in the same rack",
    "io-threads-do-reads": "a node uses one core: start several on a machine, in the same rack",
    "enable-module-command": "redis.modules lists the modules that are loaded at the start",
    "enable-protected-configs": "every user with access to CONFIG SET may change all parameters",
    "dir": "old files stay there and can be imported; storage.path is the directory of new ones",
    "dbfilename": _FILES,
    "appendfilename": _FILES,
    "appenddirname": _FILES,
    "pidfile": _SERVICE,
    "daemonize": _SERVICE,
    "supervised": _SERVICE,
    "logfile": _SERVICE,
    "tls-ca-cert-dir": "put the CAs into one file, tls.ca",
    "tls-key-file-pass": "nodes need a key without a password: openssl pkey -in OLD -out NEW",
    "tls-auth-clients-user": "a certificate does not log a client in; clients use AUTH",
    "port": "nodes need a TCP port: 8102 is used instead",
}
_KINDS: Mapping[str, str] = {
    "tls-client-": "a node uses tls.cert and tls.key for all its connections",
    "tls-": "nodes accept TLS 1.2 and 1.3 with default settings, and reload certificates by themselves",
    "syslog-": _SERVICE,
    "repl-": _EQUALS,
    "replica-": _EQUALS,
    "slave-": _EQUALS,
    "min-replicas-": _EQUALS,
    "min-slaves-": _EQUALS,
    "cluster-": _CLUSTER,
}
"""Reasons by the prefix of a name."""
_INERT = "it tunes Redis internals, and has no effect here"
_TUNING = frozenset(
    [
        "aof-disable-auto-gc",
        "aof-load-corrupt-tail-max-size",
        "array-slice-size",
        "array-sparse-kmax",
        "array-sparse-kmin",
        "availability-zone",
        "dynamic-hz",
        "hash-seed",
        "ignore-warnings",
        "extended-redis-compatibility",
        "import-mode",
        "key-memory-histograms",
        "rdma-bind",
        "rdma-completion-vector",
        "rdma-port",
        "rdma-rx-size",
        "sanitize-dump-payload",
        "slot-migration-max-failover-repl-bytes",
        "slowlog-entry-max-argc",
        "slowlog-entry-max-string-len",
        "stream-idmp-duration",
        "stream-idmp-maxsize",
        "unixsocketgroup",
    ]
)
"""Further parameters without an effect, besides those that CONFIG SET accepts."""


NAMES = frozenset([*REASONS, *INERT, *_TUNING])
"""Those that are known by their whole name."""


def reason_of(name: str) -> str | None:
    """Return why a setting has no counterpart; None if it is unknown."""
    if name in REASONS:
        return REASONS[name]
    kind = next((kind for kind in _KINDS if name.startswith(kind)), None)
    if kind is not None and (name in NAMES or not is_secret(name)):
        return _KINDS[kind]
    return _INERT if name in NAMES else None
