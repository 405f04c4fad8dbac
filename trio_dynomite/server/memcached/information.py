"""The replies about the node and the cluster for memcached's clients: stats, version, config get cluster.

The numbers are this node's own: the items that it has a replica of, and the requests that it served.
"""

import os
from typing import TYPE_CHECKING

from trio_dynomite.protocol.memcached_words import ERROR
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.server.memcached.shared import Shared

VERSION = b"1.6.18"
"""The version of memcached whose protocol is supported."""
VERSION_LINE = b"VERSION %b\r\n" % VERSION
_END = b"END\r\n"
_DETAIL = b"CLIENT_ERROR usage: stats detail on|off|dump\r\n"
_TOUCHING = (b"touch", b"gat", b"gats")
_META = (b"mg", b"ms", b"md", b"ma", b"mn", b"me")
_STORING = (b"set", b"add", b"replace", b"append", b"prepend", b"cas")


def stats(service: Shared, words: list[bytes]) -> bytes:
    """stats, and its subcommands as far as they apply. There are no slabs and no LRU, which most are
    about."""
    match words:
        case []:
            return _stats_reply(_general(service))
        case [b"settings", *_]:
            return _stats_reply(_settings(service))
        case [b"reset", *_]:
            service.reset()
            return b"RESET\r\n"
        case [b"detail", *rest]:
            return _detail(rest)
        case [b"items" | b"slabs" | b"sizes" | b"conns" | b"cachedump", *_]:
            return _END
    return ERROR


def _stats_reply(facts: dict[str, object]) -> bytes:
    return b"".join([f"STAT {name} {value}\r\n".encode() for name, value in facts.items()]) + _END


def _detail(words: list[bytes]) -> bytes:
    match words[:1]:
        case [b"on" | b"off"]:
            return b"OK\r\n"
        case [b"dump"]:
            return _END
    return _DETAIL


def _general(service: Shared) -> dict[str, object]:
    service.server.catch_up()
    server, counts, keyspace = service.server, service.counts, service.server.coordinator.keyspace
    hits, misses = keyspace.item_hits - service.hits_before, keyspace.item_misses - service.misses_before
    now_ms = server.coordinator.turn.now_ms

    def count(*verbs: bytes) -> int:
        return sum([counts.get(verb, 0) for verb in verbs])

    return {
        "pid": os.getpid(),
        "uptime": (now_ms - server.started_ms) // 1000,
        "time": server.coordinator.turn.present_ms // 1000,
        "version": VERSION.decode(),
        "pointer_size": 64,
        "max_connections": server.settings.limits.clients,
        "curr_connections": len(service.sessions),
        "total_connections": service.connections,
        "rejected_connections": service.rejected,
        "cmd_get": hits + misses,
        "cmd_set": count(*_STORING),
        "cmd_flush": count(b"flush_all"),
        "cmd_touch": count(*_TOUCHING),
        "cmd_meta": count(*_META),
        "get_hits": hits,
        "get_misses": misses,
        "bytes": server.coordinator.eviction.keys_bytes,
        "limit_maxbytes": server.settings.limits.max_memory,
        "curr_items": keyspace.store.key_count(0, SLOTS - 1),
        "threads": 1,
    }


def _settings(service: Shared) -> dict[str, object]:
    server = service.server
    return {
        "maxbytes": server.settings.limits.max_memory,
        "maxconns": server.settings.limits.clients,
        "tcpport": server.coordinator.node.memcached_port,
        "udpport": 0,
        "evictions": "off" if server.settings.limits.max_memory_policy == "noeviction" else "on",
        "cas_enabled": "yes",
        "item_size_max": service.item_max,
        "auth_enabled_ascii": "no" if server.users.is_open else "yes",
        "flush_enabled": "yes",
        "dump_enabled": "no",
        "binding_protocol": "ascii",
    }


def cluster(service: Shared) -> bytes:
    """Return the live nodes with memcached ports in ElastiCache's format: host|address|port each, after a
    number that grows with every change."""
    roster = service.server.coordinator.roster
    living = [peer.node for peer in roster.peers.values() if not peer.is_down]
    nodes = sorted([service.server.coordinator.node, *living], key=lambda node: node.name)
    addresses = " ".join(
        f"{node.host}|{node.host}|{node.memcached_port}" for node in nodes if node.memcached_port
    )
    body = f"{service.version_of(addresses)}\n{addresses}\n".encode()
    return b"CONFIG cluster 0 %d\r\n%b\r\n%b" % (len(body), body, _END)
