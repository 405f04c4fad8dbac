"""Convert a `redis.conf` to a `cluster.toml` with one node, to which others can be added. No I/O."""

import re
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import takewhile
from pathlib import PurePath
from shlex import join

from attrs import define, evolve, field

from trio_dynomite.cli.migration import redis_users
from trio_dynomite.cli.migration.draft import Draft, Setting, table
from trio_dynomite.cli.migration.plain_text import is_secret, unknown
from trio_dynomite.cli.migration.redis_lines import Configuration, Line
from trio_dynomite.cli.migration.redis_reasons import NAMES, REASONS, reason_of
from trio_dynomite.commands.data_types import DATA_TYPES
from trio_dynomite.commands.table import SPECS
from trio_dynomite.config import kinds
from trio_dynomite.config.addresses import is_loopback, is_wildcard
from trio_dynomite.config.observing import EVENT_CLASSES
from trio_dynomite.config.security import ALL, NONE, OPTIONAL, REQUIRED
from trio_dynomite.config.servers import NO_FILE
from trio_dynomite.config.settings import Timeouts
from trio_dynomite.config.units import written_ms, written_size
from trio_dynomite.errors import MigrationError
from trio_dynomite.protocol.replies import bytes_of
from trio_dynomite.server.answers.config.inert_parameters import check
from trio_dynomite.server.answers.config.kept import (
    EVENTS,
    ON_REDIS,
    PARAMETERS,
    VALKEY_NAMES,
    is_yes,
    number,
    size,
)
from trio_dynomite.server.answers.config.safety import PROMISES, QUORUMS, SECOND_NAMES, SYNCS

_SIMPLE: Mapping[str, tuple[str, Callable[[str], object]]] = {
    **{parameter.name: (setting, parameter.written) for setting, parameter in PARAMETERS.items()},
    "databases": ("cluster.databases", number),
    "shutdown-timeout": ("timeouts.stop", lambda text: written_ms(number(text) * 1000)),
    "proto-max-bulk-len": ("limits.bulk", lambda text: written_size(size(text))),
}
"""By Redis's name: the setting, and the function that converts its value."""
_FIRST_NAMES = {**SECOND_NAMES, **VALKEY_NAMES, "lua-time-limit": "busy-reply-threshold"}
_IN_SERVER = {PARAMETERS[setting].name: on_redis for setting, on_redis in ON_REDIS.items()}
"""The settings that replace those of `_SIMPLE` if a Redis has the data."""
_OUTPUT_LIMITS, _EVENTS = "client-output-buffer-limit", PARAMETERS[EVENTS].name
_DEFAULT_SAVE = "save 3600 1 300 100 60 10000, Redis's default", 60
_AT_STOP = ("shutdown-on-sigterm", "shutdown-on-sigint")
_RARELY_S = 3600
_ANY = {"*": "0.0.0.0", "::*": "::"}
_NOTICEABLE = ("replicaof", "slaveof", "tls-protocols", "tls-ciphers", "tls-ciphersuites", "unixsocket")
"""Settings without a counterpart on which safety or clients depend, so that the user must know."""
_TLS_FILES = {"tls-ca-cert-file": "tls.ca", "tls-cert-file": "tls.cert", "tls-key-file": "tls.key"}
_TLS_PEERS = ("tls-cluster", "tls-replication")
_CLIENT_CERTIFICATES = {"yes": REQUIRED, "optional": OPTIONAL, "no": NONE}
_ONCE = frozenset(
    [
        *(*_TLS_FILES, *_TLS_PEERS, "tls-port", "tls-auth-clients", *_SIMPLE, *PROMISES),
        *("bind", "port", "cluster-announce-ip", "protected-mode", "appendonly", "busy-reply-threshold"),
    ]
)
"""Settings of which only the last line counts."""
_SOME_SEARCH = "nodes have FT.CREATE and FT.SEARCH; for FT.AGGREGATE, GEO or aliases, use redis.modules"
_KNOWN = frozenset(
    [*_ONCE, *_FIRST_NAMES, *NAMES, *redis_users.NAMES, "save", "loadmodule", "include", "aclfile"]
)


def convert(configuration: Configuration, source: str, host: str) -> Draft:
    """Convert the settings; `host` is the machine's address, for nodes that others can reach.

    Raises MigrationError."""
    lines = configuration.lines
    if any(line.name == "sentinel" for line in lines):
        raise MigrationError(_about_sentinel(source, lines))
    if (
        lines
        and not configuration.unread
        and not any(one.name in _KNOWN or reason_of(one.name) for one in lines)
    ):
        raise MigrationError(f"{source}: not a redis.conf or dynomite.yml: it has none of their settings")
    return _Conversion(Draft(source), host).run(configuration)


def _about_sentinel(source: str, lines: Sequence[Line]) -> str:
    """Name the settings that replace a Sentinel. Its file says nothing about the server that has the data."""
    monitored = [line.words for line in lines if line.name == "sentinel" and len(line.words) > 1]
    names = [words[1] for words in monitored if words[0].lower() == "monitor"]
    port = next(
        (line.value for line in lines[::-1] if line.name == "port" and line.value.isdecimal()), "26379"
    )
    has_password = any(
        (line.name == "requirepass" and line.value) or (line.name == "user" and "nopass" not in line.words)
        for line in lines
    )
    text = table("[sentinel]", [Setting("names", names, "")])
    if has_password:
        text += '\npassword = "..." # the password that clients give to the Sentinels'
    return (
        f"{source} is the file of a Sentinel. Nodes fail over by themselves, so convert the redis.conf of the"
        f" primary. For clients of Sentinel, then add `sentinel_port = {port}` to each node, and:\n{text}"
    )


def _read[T](line: Line, read: Callable[[str], T]) -> T:
    """Return what `read` makes of the value of a line."""
    try:
        return read(line.value)
    except KeyError, ValueError:
        raise line.refused("has a value that Redis refuses") from None


def _port(text: str) -> int:
    return kinds.port_or_zero(number(text))


def _checked(name: str, text: str) -> str:
    return check(name, bytes_of(text)).decode(errors="replace")


def _shortest_interval(text: str) -> int:
    """Read pairs of seconds and changes."""
    numbers = [number(word) for word in text.split()]
    return min([max(1, seconds) for seconds, _ in zip(numbers[::2], numbers[1::2], strict=True)])


def _is_search(line: Line) -> bool:
    """Whether a module's file is that of RediSearch or valkey-search."""
    return bool(re.match(r"(lib)?(redis?|valkey)?[-_]?search\b", PurePath(*line.words[:1]).name.lower()))


def _is_built_in(line: Line) -> bool:
    """Whether a module's file is named after search or a data type, as rejson.so and libjson.so are."""
    file = PurePath(*line.words[:1]).name.lower()
    stem = re.sub(r"^(lib)?(redis|valkey)?[-_]?", "", file.partition(".")[0])
    prefixes = [name.decode().partition(".")[0] for name, spec in SPECS.items() if spec.data_type]
    return _is_search(line) or stem in [
        *prefixes,
        *[one.module[0].lower() for one in DATA_TYPES.values() if one.module],
    ]


@define
class _Conversion:
    draft: Draft
    own_host: str
    found: dict[str, Line] = field(factory=dict)
    """The last line of each setting that counts only once, until it is converted."""
    saves: list[Line] | None = None
    """None if the file has no such line."""
    modules: list[Line] = field(factory=list)

    def run(self, configuration: Configuration) -> Draft:
        """Convert all settings."""
        draft, of_users = self.draft, []
        draft.todo += [configuration.lacks] if configuration.lacks else []
        for line in configuration.lines:
            if line.name in _KNOWN:
                line.check_words()
            if line.name in redis_users.NAMES:
                of_users.append(line)
            else:
                self._collect(line)
        default = redis_users.convert(draft, of_users, configuration.unread)
        self._limit_events()
        self._storage()
        for name, (setting, read) in _SIMPLE.items():
            self._put(name, setting, read)
        self._scripts()
        self._node(default)
        self._tls()
        if draft.files or draft.users:  # a node without the secret would get around their passwords
            draft.require_secret()
        self._promises()
        for line in self.found.values():
            draft.drop(line.shown, "it sets up no TLS in Redis; nodes use TLS between machines by default")
        return draft

    def _collect(self, line: Line) -> None:
        """Keep a line for later, or note that it has no counterpart."""
        name = _FIRST_NAMES.get(line.name, line.name)
        if name == "save":
            self.saves = [*(self.saves or []), line] if line.value.strip() else []
        elif name == "loadmodule":
            self.modules.append(line)
        elif name == _OUTPUT_LIMITS and name in self.found:  # each class of clients may have its own line
            self.found[name] = evolve(line, words=[*self.found[name].words, *line.words])
        elif name in _ONCE and (line.value or name not in (*_TLS_FILES, "cluster-announce-ip")):
            self.found[name] = line
        elif name in _ONCE:
            self.found.pop(name, None)
        elif (reason := reason_of(name)) is None or not line.words:
            self.draft.drop_unknown(
                unknown(line.place, name, _KNOWN) if line.words else line.place, "Redis and Valkey"
            )
        else:
            # If only the beginning of the name is known, the rest may be a typo before a password.
            self.draft.drop(line.shown if name in _KNOWN else unknown(line.place, name, []), reason)
            if name in _NOTICEABLE and line.value:
                self.draft.todo.append(f"`{line.shown}` has no counterpart: {reason}.")

    def _put(self, name: str, setting: str, read: Callable[[str], object]) -> None:
        if (line := self.found.pop(name, None)) is not None:
            self.draft.put(setting, _read(line, read), line.shown)

    def _is_yes(self, name: str, *, default: bool = False) -> bool:
        return _read(self.found[name], is_yes) if name in self.found else default

    def _limit_events(self) -> None:
        """Leave out the classes of events that only newer versions of Redis have."""
        line = self.found.get(_EVENTS)
        if line is None or not (line.value.isascii() and line.value.replace("$", "A").isalpha()):
            return
        if others := sorted(set(line.value) - set(EVENT_CLASSES)):
            self.draft.todo.append(f"Nodes publish no key-space events of the classes {', '.join(others)}.")
            self.found[_EVENTS] = evolve(
                line, words=["".join([one for one in line.value if one not in others])]
            )

    def _scripts(self) -> None:
        """Give scripts the time for which Redis waited. Unlike Redis, a node then stops them."""
        if (line := self.found.pop("busy-reply-threshold", None)) is None:
            return
        if (milliseconds := _read(line, number)) > Timeouts().script * 1000:
            self.draft.put("timeouts.script", written_ms(milliseconds), line.shown)
        else:
            self.draft.drop(line.shown, "a script that runs for longer than timeouts.script is stopped")

    def _promises(self) -> None:
        """Treat the parameters that promise safety as CONFIG SET does."""
        draft = self.draft
        for name in sorted(PROMISES & self.found.keys()):
            line = self.found.pop(name)
            draft.promises[name] = value = _read(line, partial(_checked, name))
            if name in QUORUMS and QUORUMS[name][1](value):
                draft.put(f"consistency.{QUORUMS[name][0]}", "DC_QUORUM", line.shown)
            else:
                draft.drop(
                    line.shown, "nodes have safeguards of their own; a step above names any that is weaker"
                )

    def _storage(self) -> None:
        """Choose the storage: RocksDB, unless Redis had other modules, evicted keys, or saved nothing."""
        draft, appends, saves = self.draft, self._is_yes("appendonly"), self._saves()
        append, sync = self.found.pop("appendonly", None), self.found.pop("appendfsync", None)
        when = _read(sync, partial(kinds.one_of, allowed=SYNCS)) if sync else ""
        policy, modules = self.found.get("maxmemory-policy"), self._modules()
        evicts = policy.shown if policy and policy.value.lower() != "noeviction" else ""
        if sync and not appends:
            draft.drop(sync.shown, "there is no append-only file")
            draft.promises[sync.name], sync = when, None
        when = "everysec" if when == "no" else when  # which would turn a storage server's file off
        if modules or (evicts and appends):
            why = "loadmodule" if modules else f"appendonly yes, and {evicts}"
            draft.put("storage.engine", kinds.REDIS, f"{why}; the node starts a Redis or Valkey for its data")
            if modules:
                draft.put("redis.modules", modules, "loadmodule")
            if sync:
                draft.put("redis.append_only", when, sync.shown)
            elif not (appends or saves):
                draft.put("redis.append_only", NO_FILE, 'save ""')
            for name, setting in _IN_SERVER.items():
                self._put(name, setting, _SIMPLE[name][1])
        elif evicts or not (appends or saves):
            draft.put("storage.engine", kinds.MEMORY, evicts or 'save ""')
            if saves:
                every = min([seconds for _, seconds in saves])
                draft.put("storage.snapshot_every", f"{every}s", "; ".join([shown for shown, _ in saves]))
            return
        else:
            draft.put("storage.engine", kinds.ROCKSDB, append.shown if append and appends else "Redis saved")
            if sync:
                draft.put("rocksdb.durability", when, sync.shown)
        for shown, _ in [save for save in saves if save is not _DEFAULT_SAVE]:
            draft.drop(shown, "every write goes to disk")

    def _saves(self) -> list[tuple[str, int]]:
        """Return the lines that made Redis save, each with its interval."""
        saves = [(line.shown, _read(line, _shortest_interval)) for line in self.saves or []]
        saves += [_DEFAULT_SAVE] if self.saves is None else []
        # A node saves when it stops only if it has an interval for snapshots.
        for name in _AT_STOP:
            if name in self.found and "save" in self.found[name].value.lower().split():
                saves.append((self.found.pop(name).shown, _RARELY_S))
        return saves

    def _modules(self) -> list[str]:
        """Return the modules that a storage server must load, each with its arguments."""
        if all([_is_built_in(line) for line in self.modules]):  # others may need them
            for line in self.modules:
                why = _SOME_SEARCH if _is_search(line) else "nodes have the commands of this module"
                self.draft.drop(line.shown, why)
            return []
        found = []
        for line in self.modules:
            file, *arguments = line.words
            shown = [*takewhile(lambda word: not is_secret(word.lower()) and "@" not in word, arguments)]
            if shown != arguments:
                self.draft.todo.append(
                    f"Add the other arguments of {line.place} to redis.modules. They may have a password."
                )
            found.append(join([file, *shown]))
        return found

    def _port(self, name: str, default: int) -> int:
        return _read(self.found[name], _port) if name in self.found else default

    def _node(self, default: redis_users.Default) -> None:
        """Add the node. It listens at no address at which Redis served nobody."""
        draft, found, is_open = self.draft, self.found, default.is_on and default.needs_no_password
        is_protected, bind = self._is_yes("protected-mode", default=True), found.pop("bind", None)
        announced, protected = found.pop("cluster-announce-ip", None), found.pop("protected-mode", None)
        line, words = (bind.shown, bind.value.split()) if bind else ("no bind", ["*"])
        hosts = [_ANY.get(host, host) for host in [word.removeprefix("-") for word in words]]
        if not (self._port("port", 6379) or self._port("tls-port", 0)):
            hosts = []
        if not hosts:
            draft.todo.append(
                "Redis had no TCP port, but every user of the machine can reach that of a node."
            )
        outer = [host for host in hosts if not is_loopback(host)]
        if outer and default.needs_no_password and is_protected:
            line, hosts, outer = f"{line}, and no password", [], []
        node = [Setting("name", "node1", ""), Setting("rack", "rack1", "add a node for each further copy")]
        # Of several addresses, the widest and then the one that the user has named.
        order = sorted(
            outer, key=lambda host: (host != "0.0.0.0", not is_wildcard(host), host != self.own_host)
        )
        host = next(iter([*order, *hosts]), "127.0.0.1")
        node.append(Setting("host", host, line))
        if outer and (is_wildcard(host) or announced):
            where = announced.value if announced else self.own_host
            node.append(Setting("announce_host", where, "the address for other nodes"))
        if outer and len(hosts) > 1 and not is_wildcard(host):
            draft.todo.append(f"A node listens at one address, {host}. Move the clients of the others to it.")
        if outer:
            draft.require_secret()
        if outer and not self._port("tls-port", 0):
            draft.require_tls()
        if outer and is_open:
            draft.put("access.allow_unprotected", True, "protected-mode no, and no password")
        if protected:
            draft.drop(protected.shown, REASONS["protected-mode"])
        node += [*self._client_ports(), Setting("peer_port", 8101, ""), Setting("admin_port", 22222, "")]
        draft.nodes.append(node)

    def _client_ports(self) -> list[Setting]:
        """Return the ports for clients. If Redis served only TLS, so does the node."""
        port, tls_port = self._port("port", 6379), self._port("tls-port", 0)
        stated = self.found.pop("port", None)
        line = stated.shown if stated else "the default"
        if not tls_port:
            if not port:
                self.draft.drop(line, REASONS["port"])
            return [Setting("client_port", port or 8102, line)]
        tls_line = self.found.pop("tls-port").shown
        self.draft.put("tls.client_certificates", REQUIRED, "tls-auth-clients yes, Redis's default")
        self._put(
            "tls-auth-clients", "tls.client_certificates", lambda word: _CLIENT_CERTIFICATES[word.lower()]
        )
        if port:
            if stated:
                self.draft.put("tls.ports", [], f"{line}: plain text beside TLS")
            return [Setting("client_port", port, line), Setting("client_tls_port", tls_port, tls_line)]
        self.draft.put("tls.ports", ["client_port"], f"{line}: no plain text")
        return [Setting("client_port", tls_port, tls_line)]

    def _tls(self) -> None:
        """Convert TLS between nodes, and the certificates if any connection needs them."""
        draft, found = self.draft, self.found
        peers = [name for name in _TLS_PEERS if self._is_yes(name)]
        if peers:
            draft.require_secret()
            draft.put("peers.tls", ALL, "; ".join([found.pop(name).shown for name in peers]))
        if peers or "tls" in draft.sections:
            draft.todo.append(
                "Before you add nodes, give each a certificate for its name or host, valid for both server"
                " and client authentication. {node} in tls.cert and tls.key stands for the node's name."
            )
            for name, setting in _TLS_FILES.items():
                if name not in found:
                    draft.todo.append(f"Set {setting}: nodes need it for TLS, and there is no {name}.")
                elif not found[name].value.startswith("/"):
                    draft.todo.append(f"Check {setting}: a relative path starts at cluster.toml's directory.")
                self._put(name, setting, str)
