"""Convert a `redis.conf` to a `cluster.toml` with one node, to which others can be added. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from attrs import define, field

from trio_dynomite.cli.migration import redis_users
from trio_dynomite.cli.migration.draft import Draft, Setting
from trio_dynomite.cli.migration.redis_lines import Configuration
from trio_dynomite.config.addresses import is_loopback, is_wildcard
from trio_dynomite.config.security import ALL, NONE, OPTIONAL, REQUIRED
from trio_dynomite.errors import MigrationError
from trio_dynomite.server.answers.config.inert_parameters import INERT
from trio_dynomite.server.output import parse_size

Words = list[str]

_EQUALS = "there are no fixed primaries: all nodes are equal, and each rack has a full copy of the data"
_SERVICE = "nodes run in the foreground and log to standard error; use your service manager for the rest"
_FILES = "file names are fixed; storage.path is their directory"
_CLUSTER = "every node is part of a cluster; [[nodes]] lists them"
_REASONS: Mapping[str, str] = {
    "unixsocket": "nodes listen on TCP ports only",
    "unixsocketperm": "nodes listen on TCP ports only",
    "replicaof": f"{_EQUALS}. `trio-dynomite import` copies that server's data",
    "slaveof": f"{_EQUALS}. `trio-dynomite import` copies that server's data",
    "protected-mode": "a node that others can reach does not start without a password",
    "loglevel": "use the command-line option --log-level",
    "lua-time-limit": "a script that runs for longer than timeouts.script is stopped",
    "busy-reply-threshold": "a script that runs for longer than timeouts.script is stopped",
    "min-replicas-to-write": 'consistency.write = "DC_QUORUM" waits for a majority of the racks',
    "min-slaves-to-write": 'consistency.write = "DC_QUORUM" waits for a majority of the racks',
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
    "master": _EQUALS,
    "primary": _EQUALS,
    "min-replicas-": _EQUALS,
    "min-slaves-": _EQUALS,
    "cluster-": _CLUSTER,
    "sentinel": "nodes detect failures and fail over by themselves",
}
"""Reasons by the prefix of a name."""
_AT_RUN_TIME = frozenset(
    [
        "notify-keyspace-events",
        "slowlog-log-slower-than",
        "slowlog-max-len",
        "latency-monitor-threshold",
        "latency-tracking",
        "latency-tracking-info-percentiles",
        "tracking-table-max-keys",
        "client-output-buffer-limit",
        "maxmemory-samples",
        "lfu-log-factor",
        "lfu-decay-time",
        "commandlog-execution-slower-than",
        "commandlog-slow-execution-max-len",
    ]
)
_INERT = "it tunes Redis internals, and has no effect here"
_TUNING = frozenset(
    [
        "acllog-max-len",
        "aof-disable-auto-gc",
        "availability-zone",
        "dynamic-hz",
        "hash-seed",
        "ignore-warnings",
        "extended-redis-compatibility",
        "import-mode",
        "rdma-bind",
        "rdma-completion-vector",
        "rdma-port",
        "rdma-rx-size",
        "sanitize-dump-payload",
        "slot-migration-max-failover-repl-bytes",
        "unixsocketgroup",
    ]
)
"""Further parameters without an effect, besides those that CONFIG SET accepts."""


def _size(text: str) -> int:
    """A size in bytes, with Redis's units."""
    size = parse_size(text)
    if size is None:
        raise ValueError
    return size


def _seconds(text: str) -> str | int:
    return f"{int(text)}s" if int(text) else 0


_SIMPLE: Mapping[str, tuple[str, Callable[[str], object]]] = {
    "databases": ("cluster.databases", int),
    "timeout": ("timeouts.idle", _seconds),
    "tcp-keepalive": ("timeouts.keepalive", _seconds),
    "shutdown-timeout": ("timeouts.stop", _seconds),
    "maxclients": ("limits.clients", int),
    "proto-max-bulk-len": ("limits.bulk", _size),
    "client-query-buffer-limit": ("limits.client_input", _size),
}
_DEFAULT_SAVE = "save 3600 1 300 100 60 10000, Redis's default", ["3600", "1", "300", "100", "60", "10000"]
_AT_STOP = ("shutdown-on-sigterm", "shutdown-on-sigint")
_RARELY_S = "3600"
_ANY = {"*": "0.0.0.0", "::*": "::"}
_SAFEGUARDS = (
    *("min-replicas-to-write", "min-slaves-to-write", "replicaof", "slaveof"),
    *("tls-protocols", "tls-ciphers", "tls-ciphersuites"),
)
"""Settings without a counterpart that made Redis refuse something, so that the user must know."""
_TLS_FILES = {"tls-ca-cert-file": "tls.ca", "tls-cert-file": "tls.cert", "tls-key-file": "tls.key"}
_TLS_PEERS = ("tls-cluster", "tls-replication")
_CLIENT_CERTIFICATES = {"yes": REQUIRED, "optional": OPTIONAL, "no": NONE}
_ONCE = frozenset(
    [
        *_TLS_FILES,
        *_TLS_PEERS,
        "tls-port",
        "tls-auth-clients",
        *_SIMPLE,
        "bind",
        "port",
        "cluster-announce-ip",
        "protected-mode",
        "appendonly",
        "appendfsync",
        "maxmemory",
        "maxmemory-policy",
    ]
)
"""Settings of which only the last line counts."""


def convert(configuration: Configuration, source: str, host: str) -> Draft:
    """Convert the settings; `host` is the machine's address, for nodes that others can reach.

    Raises MigrationError."""
    return _Conversion(Draft(source), host).run(configuration)


@define
class _Conversion:
    draft: Draft
    own_host: str
    found: dict[str, tuple[str, Words]] = field(factory=dict)
    """The last line of each setting that counts only once."""
    saves: list[tuple[str, Words]] | None = None
    """None if the file has no such line."""
    last_saves: list[tuple[str, Words]] = field(factory=list)
    """Lines that make Redis save when it stops. A node does so only if it has an interval for snapshots."""
    modules: list[tuple[str, Words]] = field(factory=list)

    def run(self, configuration: Configuration) -> Draft:
        """Convert all settings."""
        others, of_users = [], []
        for each in configuration.lines:
            line, name, words = each.text, each.name, each.words
            if name in redis_users.NAMES and words:
                of_users.append(each)
            elif name == "save":
                numbers = " ".join(words).split()  # Redis also takes them in one pair of quotes
                self.saves = [*(self.saves or []), (line, numbers)] if numbers else []
            elif name in _AT_STOP and "save" in " ".join(words).lower().split():
                self.last_saves.append((line, [_RARELY_S]))
            elif name == "loadmodule" and words:
                self.modules.append((line, words))
            elif name in _ONCE and (any(words) or name == "bind"):
                self.found[name] = line, words
            else:
                others.append((line, name))
                if name in _SAFEGUARDS and "".join(words) not in ("", "0"):
                    self.draft.todo.append(f"`{line}` has no counterpart: {_reason(name)}.")
        default = redis_users.convert(self.draft, of_users, configuration.unread)
        for name, put in _SIMPLE.items():
            if name in self.found:
                self._put(put, *self.found.pop(name))
        self._storage()
        self._node(default)
        self._tls()
        for line, name in others:
            is_secret = "auth" in name or "pass" in name
            self.draft.drop(name if is_secret else line, _reason(name))
        return self.draft

    def _put(self, setting: tuple[str, Callable[[str], object]], line: str, words: Words) -> None:
        where, read = setting
        try:
            self.draft.put(where, read(words[0]), line)
        except (KeyError, ValueError):
            raise MigrationError(f"{self.draft.source}: {line!r} has a value that Redis refuses") from None

    def _storage(self) -> None:
        """Choose the storage: a Redis server if Redis kept an append-only file, otherwise memory."""
        draft = self.draft
        append, sync = self.found.pop("appendonly", None), self.found.pop("appendfsync", None)
        memory, policy = self.found.pop("maxmemory", None), self.found.pop("maxmemory-policy", None)
        appends = append is not None and append[1][0].lower() == "yes"
        saves = [*([_DEFAULT_SAVE] if self.saves is None else self.saves), *self.last_saves]
        in_redis = appends or bool(self.modules)
        if in_redis:
            line = append[0] if append and appends else self.modules[0][0]
            draft.put("storage.engine", "redis", f"{line}; the node starts a Redis or Valkey for its data")
            # Here "no" turns the file off, and the server has no snapshots.
            is_always = appends and sync is not None and sync[1][0].lower() == "always"
            when = "always" if is_always else "everysec" if appends or saves else "no"
            draft.put("redis.append_only", when, sync[0] if sync else "")
            for line, words in self.modules:
                known = [line.value for line in draft.sections["redis"] if line.key == "modules"]
                draft.put("redis.modules", [*(known[0] if known else []), " ".join(words)], "loadmodule")
        else:
            draft.put("storage.engine", "memory", append[0] if append else "appendonly no, the default")
            if sync:
                draft.drop(sync[0], "there is no append-only file")
        if memory:
            self._put(("redis.memory" if in_redis else "limits.max_memory", _size), *memory)
        if policy:
            self._put(("redis.memory_policy" if in_redis else "limits.max_memory_policy", str), *policy)
        self._snapshots(saves, in_redis=in_redis)

    def _snapshots(self, saves: list[tuple[str, Words]], *, in_redis: bool) -> None:
        """Make snapshots as often as a busy Redis does."""
        seconds = [int(word) for _, words in saves for word in words[::2] if word.isdecimal() and int(word)]
        if in_redis or not seconds:
            for line, _ in [*(self.saves or []), *self.last_saves]:
                self.draft.drop(line, "the append-only file contains all data")
        else:
            self.draft.put(
                "storage.snapshot_every", f"{min(seconds)}s", "; ".join([line for line, _ in saves])
            )

    def _node(self, default: redis_users.Default) -> None:
        """Add the node. It listens at no address at which Redis served nobody."""
        draft, found, is_open = self.draft, self.found, default.is_on and default.needs_no_password
        line, words = found.pop("bind", ("no bind", ["*"]))
        announced, protected = found.pop("cluster-announce-ip", None), found.pop("protected-mode", None)
        hosts = [host.removeprefix("-") for host in " ".join(words).split()]
        hosts = [_ANY.get(host, host) for host in hosts]
        if all(
            found.get(name, ("", [port]))[1][0] == "0" for name, port in (("port", ""), ("tls-port", "0"))
        ):
            hosts = []
        if not hosts:
            draft.todo.append(
                "Redis had no TCP port, but every user of the machine can reach that of a node."
            )
        outer = [host for host in hosts if not is_loopback(host)]
        if outer and default.needs_no_password and (protected is None or protected[1][0].lower() != "no"):
            line, hosts, outer = f"{line}, and no password", [], []
        node = [Setting("name", "node1", ""), Setting("rack", "rack1", "add a node for each further copy")]
        # Of several addresses, the widest and then the one that the user has named.
        order = sorted(
            outer, key=lambda host: (host != "0.0.0.0", not is_wildcard(host), host != self.own_host)
        )
        host = next(iter([*order, *hosts]), "127.0.0.1")
        node.append(Setting("host", host, line))
        if outer and (is_wildcard(host) or announced):
            where = announced[1][0] if announced else self.own_host
            node.append(Setting("announce_host", where, "the address for other nodes"))
        if outer and len(hosts) > 1 and not is_wildcard(host):
            draft.todo.append(f"A node listens at one address, {host}. Move the clients of the others to it.")
        if outer:
            draft.require_secret("other machines can reach peer_port")
        if outer and is_open:
            draft.put("access.allow_unprotected", True, "protected-mode no, and no password")
        if protected:
            draft.drop(protected[0], _REASONS["protected-mode"])
        node += [*self._client_ports(), Setting("peer_port", 8101, ""), Setting("admin_port", 22222, "")]
        draft.nodes.append(node)

    def _client_ports(self) -> list[Setting]:
        """Return the ports for clients. If Redis served only TLS, so does the node."""
        line, (text, *_) = self.found.pop("port", ("the default", [""]))
        port = int(text) if text.isdecimal() else 6379
        tls_line, (text, *_) = self.found.get("tls-port", ("", ["0"]))
        if not (tls_port := int(text)):
            if not port:
                self.draft.drop(line, _REASONS["port"])
            return [Setting("client_port", port or 8102, line)]
        del self.found["tls-port"]
        auth = self.found.pop("tls-auth-clients", ("tls-auth-clients yes, Redis's default", ["yes"]))
        self._put(("tls.client_certificates", lambda word: _CLIENT_CERTIFICATES[word.lower()]), *auth)
        if port:
            return [Setting("client_port", port, line), Setting("client_tls_port", tls_port, tls_line)]
        self.draft.put("tls.ports", ["client_port"], f"{line}: no plain text")
        return [Setting("client_port", tls_port, tls_line)]

    def _tls(self) -> None:
        """Convert TLS between nodes, and the certificates if any connection needs them."""
        draft, found = self.draft, self.found
        peers = [name for name in _TLS_PEERS if name in found and found[name][1][0].lower() == "yes"]
        if peers:
            if "peers" not in draft.sections:
                draft.require_secret("peers.tls needs it")
            draft.put("peers.tls", ALL, "; ".join([found.pop(name)[0] for name in peers]))
            draft.todo.append(
                "Before you add nodes, give each a certificate for its name or host, valid for both server"
                " and client authentication. {node} in tls.cert and tls.key stands for the node's name."
            )
        if peers or "tls" in draft.sections:
            for name, setting in _TLS_FILES.items():
                if name not in found:
                    draft.todo.append(f"Set {setting}: nodes need it for TLS, and there is no {name}.")
                    continue
                line, (path, *_) = found.pop(name)
                draft.put(setting, path, line)
                if not path.startswith("/"):
                    draft.todo.append(f"Check {setting}: a relative path starts at cluster.toml's directory.")
        for line, _ in found.values():
            draft.drop(line, "TLS is off for these connections")


def _reason(name: str) -> str:
    if name in _REASONS:
        return _REASONS[name]
    if name in _ONCE or name in redis_users.NAMES or name in ("include", "aclfile"):
        return "it has no value"
    if name in _AT_RUN_TIME:
        return "set it on the running cluster, with CONFIG SET"
    kind = next((kind for kind in _KINDS if name.startswith(kind)), None)
    if kind is not None:
        return _KINDS[kind]
    if name in INERT or name in _TUNING:
        return _INERT
    return "unknown to Redis and Valkey, perhaps a typo"
