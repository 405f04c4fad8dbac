"""The limit of open files, and how it is divided.

Clients get the rest. Without files for its data, its peers or its storage server, a node cannot work, while a
refused client can use another node.
"""

import resource

from attrs import evolve

from trio_dynomite.config import Settings, kinds
from trio_dynomite.network.hub.handshakes import WAITING_MAX
from trio_dynomite.network.hub.sniffing import SILENT_MAX

_BESIDE = 64
"""For listeners, logs, libraries, and files of a database other than tables."""
_REFUSED = 64
"""For closing connections that still get an error (`hub/lingering.py`)."""
_STRANGERS = 64
"""For connections to the peer port before their HELLO (`links/strangers.py`)."""
_EACH_PEER = 4
"""For each peer: a connection each way, one that is being replaced, and a file of hints."""
_EACH_NODE_OF_PROXY = 2
"""A connection, and one that is being replaced."""
_TABLES_LEAST = 20
"""The fewest tables that RocksDB can keep open."""


def fitted(settings: Settings) -> Settings:
    """Raise the limit of open files as needed. Returns the settings, reduced to what the system allows."""
    clients = settings.limits.clients
    fits = allow_clients(settings, clients)
    if fits == clients:
        return settings
    tables = _tables(settings)
    half = max(_TABLES_LEAST, (fits + tables) // 2)
    if tables > half:
        fits += tables - half
        settings = evolve(settings, rocksdb=evolve(settings.rocksdb, open_files=half))
    return evolve(settings, limits=evolve(settings.limits, clients=max(1, fits)))


def fitted_for_proxy(settings: Settings, nodes: int) -> Settings:
    """As `fitted`, for a proxy of so many nodes."""
    fits = allow_clients_of_proxy(nodes, settings.limits.clients)
    return evolve(settings, limits=evolve(settings.limits, clients=max(1, fits)))


def allow_clients_of_proxy(nodes: int, clients: int) -> int:
    """As `allow_clients`. A proxy has the nodes' settings, but no data, no peer port and no TLS port."""
    beside = _BESIDE + _REFUSED + _EACH_NODE_OF_PROXY * nodes
    return min(clients, allow(clients + beside) - beside)


def allow_clients(settings: Settings, clients: int) -> int:
    """Raise the limit for `clients` connections and everything else. Returns how many clients fit."""
    beside = _BESIDE + _REFUSED + _STRANGERS + _EACH_PEER * len(settings.nodes) + _tables(settings)
    if any(settings.uses_tls(node.name) for node in settings.nodes):
        beside += 2 * WAITING_MAX + SILENT_MAX  # handshakes of clients and of peers
    return min(clients, allow(clients + beside) - beside)


def allow(wanted: int) -> int:
    """Raise this process's limit to `wanted`, or as far as possible. Returns the limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY or soft >= wanted:
        return wanted
    allowed = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
    resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, hard))
    return allowed


def _tables(settings: Settings) -> int:
    return settings.rocksdb.open_files if settings.storage.engine == kinds.ROCKSDB else 0
