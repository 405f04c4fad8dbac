"""Convert a `dynomite.yml` to a `cluster.toml` with the same ring, hashes, levels and ports. No I/O.

Dynomite has one file for each node, which lists the others as seeds. A `cluster.toml` lists all nodes, so the
seeds become nodes. Settings that the file does not contain for them are taken from its own node.
"""

from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any

from attrs import define

from trio_dynomite.cli.migration.draft import PASSWORD_FILE, Draft, Setting, password_text
from trio_dynomite.cli.migration.plain_text import unknown, without_login
from trio_dynomite.cli.migration.yaml_pool import Pool
from trio_dynomite.config.addresses import is_loopback, is_wildcard
from trio_dynomite.config.kinds import MEMCACHED, REDIS, ROCKSDB
from trio_dynomite.config.secrets import ADMIN_TOKEN_FILE
from trio_dynomite.config.security import ALL, DATACENTERS, NONE, RACKS
from trio_dynomite.config.units import written_ms
from trio_dynomite.errors import MigrationError

_UNUSED = "Dynomite reads it but does not use it"
_REASONS: Mapping[str, str] = {
    "distribution": "the ring always uses tokens, as in Dynomite",
    "backlog": "the system's limit applies",
    "client_connections": f"{_UNUSED}; here limits.clients is a real limit",
    "preconnect": "a node always connects to its server before it serves",
    "auto_eject_hosts": f"{_UNUSED}; a node that is down is always skipped",
    "server_connections": _UNUSED,
    "server_retry_timeout": "a node reconnects to its server within seconds",
    "server_failure_limit": _UNUSED,
    "dyn_read_timeout": _UNUSED,
    "dyn_write_timeout": _UNUSED,
    "dyn_port": f"{_UNUSED}; dyn_listen contains the port",
    "dyn_connections": _UNUSED,
    "gos_interval": "gossip finds a dead node within seconds; see [gossip]",
    "enable_gossip": "gossip is always on",
    "pem_key_file": "nodes make their own certificates from peers.secret; see [tls] for yours",
    "recon_key_file": _UNUSED,
    "recon_iv_file": _UNUSED,
    "env": "announce_host of each node is the address for the others",
    "conn_msg_rate": "writes are sent to other datacenters without a limit",
    "stats_interval": "statistics are always current",
    "mbuf_size": "buffers grow as needed; limits.bulk is the longest value",
    "datastore_connections": "a node has one connection to its server, with many requests in flight",
    "local_peer_connections": "a node has one connection to each other node",
    "remote_peer_connections": "a node has one connection to each other node",
    "read_repairs_enabled": "replicas are always repaired",
}
_CONVERTED = (
    *("listen", "dyn_listen", "stats_listen", "rack", "datacenter", "tokens", "dyn_seeds", "servers"),
    *("dyn_seed_provider", "hash", "hash_tag", "read_consistency", "write_consistency", "timeout"),
    *("max_msgs", "data_store", "redis_requirepass", "secure_server_option"),
)
_LISTS = ("dyn_seeds", "servers", "tokens")
_ENGINES = {None: ROCKSDB, "0": REDIS, "1": MEMCACHED}
_SCOPES = {"none": NONE, "datacenter": DATACENTERS, "rack": RACKS, "all": ALL}
_LEVELS = ("DC_ONE", "DC_QUORUM", "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM")
_CLIENT, _PEER, _ADMIN = ("0.0.0.0", 8102), ("0.0.0.0", 8101), ("", 22222)


@define
class _Other:
    """A node from the seeds."""

    host: str
    port: int
    rack: str
    datacenter: str
    tokens: list[int]


def convert(pool: Pool, source: str, host: str) -> Draft:
    """Convert the settings; `host` is the address of the node that the file belongs to.

    Raises MigrationError."""
    if pool.values.keys().isdisjoint([*_CONVERTED, *_REASONS]):
        raise MigrationError(f"{source}: not a dynomite.yml: it has none of Dynomite's settings")
    for key, value in pool.values.items():
        is_known = key in _CONVERTED or key in _REASONS
        if is_known and isinstance(value, list) and key not in _LISTS:
            raise MigrationError(f"{pool.places[key]}: {key} takes one value, not a list")
    return _Conversion(Draft(source), dict(pool.values), pool.places, host).run(pool.name)


@define
class _Conversion:
    draft: Draft
    pool: dict[str, Any]
    """The settings that are not converted yet."""
    places: Mapping[str, str]
    own_host: str

    def run(self, name: str) -> Draft:
        """Convert all settings, in the order in which they are best read."""
        draft, pool = self.draft, self.pool
        draft.put("cluster.name", name, "the name above all settings")
        self._ring()
        self._each("read_consistency", lambda value, line: self._level("read", value, line))
        self._each("write_consistency", lambda value, line: self._level("write", value, line))
        self._each("timeout", lambda value, line: draft.put("timeouts.request", written_ms(value), line))
        self._each("max_msgs", lambda value, line: draft.put("limits.requests_in_flight", int(value), line))
        if (engine := _ENGINES.get(pool.get("data_store"))) is None:
            raise self._refused("data_store")
        draft.put("storage.engine", engine, self._line("data_store") or "no data_store")
        pool.pop("data_store", None)
        self._server(engine)
        nodes = self._nodes()
        if engine != MEMCACHED:  # which has neither quorums by default nor homes
            self._new_defaults(nodes)
        self._each("secure_server_option", self._security)
        if draft.files:  # of a password or token, which a node without the secret would get around
            draft.require_secret()
        for key in pool:
            if key in _REASONS:
                draft.drop(self._line(key), _REASONS[key])
            else:
                draft.drop_unknown(unknown(self.places[key], key, [*_CONVERTED, *_REASONS]), "Dynomite")
        return draft

    def _refused(self, key: str) -> MigrationError:
        return MigrationError(f"{self.places[key]}: {key} has a value that Dynomite refuses")

    def _list(self, key: str) -> list[str]:
        value = self.pool.pop(key, "")
        return value if isinstance(value, list) else [value] if value else []

    def _line(self, key: str) -> str:
        return without_login(f"{key}: {self.pool[key]}") if key in self.pool else ""

    def _each(self, key: str, put: Callable[[Any, str], None]) -> None:
        """Call `put` with the value of a setting and its line, if the file contains it."""
        if key in self.pool:
            line = self._line(key)
            value = self.pool.pop(key)
            try:
                put(value, line)
            except TypeError, ValueError:
                raise self._refused(key) from None

    def _ring(self) -> None:
        draft = self.draft
        line, given = self._line("hash"), str(self.pool.pop("hash", "murmur")).lower()
        if given == "murmur3":
            draft.drop(line, "Dynomite does not implement it, so copy the data again")
            line, given = "in place of murmur3", "murmur"
        if given == "hsieh":
            given, line = "hsieh_unsigned", f'{line}, as since Dynomite 0.6.1; before that "hsieh"'
        draft.put("cluster.partitioner", given, line or "hash: murmur, Dynomite's default")
        line, tag = self._line("hash_tag"), str(self.pool.pop("hash_tag", ""))
        draft.put("cluster.hash_tag", tag, line or "no hash_tag: whole keys are hashed")

    def _level(self, to: str, value: Any, line: str) -> None:
        level = str(value).upper()
        if level not in _LEVELS:
            raise ValueError
        self.draft.put(f"consistency.{to}", level, line)

    def _server(self, engine: str) -> None:
        """Note that each node has its own storage. Dynomite's server may be too old, and is needed until the
        copy is done."""
        for server in self._list("servers"):
            server = without_login(server.partition(" ")[0])
            why = "the node has its own storage"
            if engine != MEMCACHED:
                why += (
                    f"; `trio-dynomite import {server.rpartition(':')[0]}` copies the data of this server, or"
                    " keep using it (docs/from-dynomite.md)"
                )
            self.draft.drop(f"servers: {server}", why)
        if password := self.pool.pop("redis_requirepass", None):
            file = self.draft.in_file(PASSWORD_FILE, password_text(password.encode()))
            self.draft.put("access.requirepass", file, "redis_requirepass")

    def _new_defaults(self, nodes: list[_Other]) -> None:
        """Tell the user where the defaults need nodes that Dynomite's did not."""
        draft = self.draft
        racks = Counter([datacenter for datacenter, _ in {(node.datacenter, node.rack) for node in nodes}])
        if 2 in racks.values() and len(draft.sections.get("consistency", [])) < 2:
            draft.todo.append(
                "Add a third rack. The default level is DC_QUORUM, at which a datacenter with two racks stops"
                ' when either fails. Or set consistency.read and consistency.write to "DC_ONE".'
            )
        if len(racks) > 1:
            home = nodes[0].datacenter
            draft.put("homes.default", home, "the first datacenter")
            draft.todo.append(
                f"Check homes.default: all writes go to {home}, so that none overwrites a concurrent one."
                ' With "none", each datacenter writes by itself, as in Dynomite (docs/datacenters.md).'
            )

    def _nodes(self) -> list[_Other]:
        """Add this node and its seeds, in the same order for the files of all nodes, and return them."""
        has_listen = "listen" in self.pool
        client, peer = self._address("listen", _CLIENT), self._address("dyn_listen", _PEER)
        if is_wildcard(peer[0]) and not (is_wildcard(client[0]) or is_loopback(client[0])):
            peer = client[0], peer[1]  # a node has one address for both
        admin_port = self._admin()
        is_open = is_wildcard(peer[0]) or is_wildcard(client[0])
        try:
            tokens = _tokens(self.pool.pop("tokens", ""))
        except ValueError:
            raise self._refused("tokens") from None
        own = _Other(
            self.own_host if is_open else peer[0],
            peer[1],
            str(self.pool.pop("rack", "localrack")),
            str(self.pool.pop("datacenter", "localdc")),
            tokens,
        )
        self._provider()
        nodes = sorted([own, *self._seeds()], key=_place)
        for number, node in enumerate(nodes, 1):
            # Nodes on the same machine need different ports, with the same distance as between their peer
            # ports.
            above = node.port - own.port if node.host == own.host else 0
            settings = [
                Setting("name", f"node{number}", "the converted file belongs to this node" * (node is own)),
                Setting("datacenter", node.datacenter, ""),
                Setting("rack", node.rack, ""),
            ]
            if node.tokens:
                settings.append(Setting("tokens", node.tokens, ""))
            if is_open:
                settings.append(Setting("host", "0.0.0.0", ""))
                settings.append(Setting("announce_host", node.host, "the address for other nodes"))
            else:
                settings.append(Setting("host", node.host, ""))
            settings.append(
                Setting(
                    "client_port", client[1] + above, "listen" if node is own else "as on the converted node"
                )
            )
            settings.append(Setting("peer_port", node.port, ""))
            settings.append(Setting("admin_port", admin_port + above, ""))
            self.draft.nodes.append(settings)
        if is_open or not all(is_loopback(node.host) for node in nodes):
            self._protect(has_listen and (is_wildcard(client[0]) or client[0] == own.host))
        return nodes

    def _admin(self) -> int:
        """Convert the address of the admin port, and return its number."""
        draft = self.draft
        host, port = self._address("stats_listen", _ADMIN)
        if host:
            draft.put("admin.host", host, "the host in stats_listen")
        if host and not is_loopback(host):
            draft.put(
                "admin.token", draft.in_file(ADMIN_TOKEN_FILE), "other machines can reach the admin port"
            )
            draft.todo.append(
                "From other machines, the admin port needs TLS and a token. For Dyno and exporters that have"
                " neither, set tls.ports = [] and admin.open_reads = true."
            )
        return port

    def _protect(self, was_as_open: bool) -> None:
        """Protect nodes that other machines can reach. `was_as_open`: `listen` let in the same clients."""
        draft = self.draft
        draft.require_secret()
        draft.require_tls()
        if "access" in draft.sections:
            return
        if was_as_open:
            draft.put("access.allow_unprotected", True, "listen, and no password; requirepass is safer")
        else:
            draft.put("access.requirepass", draft.in_file(PASSWORD_FILE), "other machines can connect")
            draft.todo.append(
                f"Give clients the new password in {PASSWORD_FILE}. A node serves them at the same address as"
                " its peers, which other machines can reach."
            )

    def _address(self, key: str, default: tuple[str, int]) -> tuple[str, int]:
        text = str(self.pool.pop(key, f"{default[0]}:{default[1]}"))
        host, _, port = text.rpartition(":")
        if text.startswith("/") or not port.isdecimal():
            line = without_login(f"{key}: {text}")
            self.draft.drop(line, f"nodes listen on TCP ports: {default[1]} is used instead")
            return ("127.0.0.1", default[1]) if text.startswith("/") else default
        return host, int(port)

    def _provider(self) -> None:
        line, provider = self._line("dyn_seed_provider"), str(self.pool.pop("dyn_seed_provider", ""))
        instead = {
            "florida_provider": '{ http = "http://127.0.0.1:8080/REST/v1/admin/get_seeds" }',
            "dns_provider": '{ dns = "_dynomite.ec2-internal", type = "TXT" }',
        }
        if provider in instead:
            self.draft.drop(
                line,
                f"this file lists the nodes; or set cluster.seeds = {instead[provider]} to look them up, and"
                " with several datacenters the same homes.default in all files",
            )
        elif line:
            self.draft.drop(line, "this file lists the nodes")

    def _seeds(self) -> list[_Other]:
        found = []
        for number, seed in enumerate(self._list("dyn_seeds"), 1):
            try:
                host, port, rack, datacenter, tokens = str(seed).partition(" ")[0].rsplit(":", 4)
                found.append(_Other(host, int(port), rack, datacenter, _tokens(tokens)))
            except ValueError:
                self.draft.drop(
                    f"{self.places['dyn_seeds']}: seed {number} of dyn_seeds",
                    "not in the format host:port:rack:datacenter:token; add this node by hand",
                )
        return found

    def _security(self, value: Any, line: str) -> None:
        draft, scope = self.draft, _SCOPES.get(str(value).lower())
        if scope is None:
            raise ValueError
        draft.put("peers.tls", scope, line)
        if scope != NONE:
            draft.require_secret()


def _place(node: _Other) -> tuple[str, str, list[int], str, int]:
    return node.datacenter, node.rack, node.tokens, node.host, node.port


def _tokens(value: Any) -> list[int]:
    words = value if isinstance(value, list) else str(value).replace("|", ",").split(",")
    return [int(str(word).strip()) for word in words if str(word).strip()]
