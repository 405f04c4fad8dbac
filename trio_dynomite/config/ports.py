"""Ports from `cluster.base_port`, for nodes that do not set their own.

Each node gets a block of ten ports: the first is for clients, then come the peer port and the admin port. On
each machine, the blocks start at the base port. A block is skipped if another node of the machine uses one of
its ports, or the `shard_port` that belongs to it.
"""

from collections import defaultdict
from typing import Any

from trio_dynomite.config import kinds
from trio_dynomite.config.addresses import is_loopback, is_wildcard
from trio_dynomite.config.kinds import Text
from trio_dynomite.config.nodes import PORTS, implied_shard_port
from trio_dynomite.config.sources import Problem, node_tables

BLOCK = 10
OFFSETS = {"client_port": 0, "peer_port": 1, "admin_port": 2}
OPTIONAL = {
    "memcached_port": 3,
    "client_tls_port": 4,
    "memcached_tls_port": 5,
    "admin_tls_port": 6,
    "sentinel_port": 7,
}
"""Ports that a node only gets if it has one in the file."""


def fill(tree: dict[str, Any], instead: int | None) -> list[Problem]:
    """Add the missing ports of the nodes in `tree`. Returns the mistakes.

    `instead` is a base port from the command line, which replaces all ports in the file."""
    cluster = tree.get("cluster", {})
    base = cluster.get("base_port") if isinstance(cluster, dict) else None
    tables = node_tables(tree)
    if instead is not None:
        base = instead
        for table in tables:
            _forget_ports(table)
    try:
        first = kinds.port(base)
    except ValueError:  # there is none, or the section's own check says what is wrong
        return []
    taken: dict[str, set[int]] = defaultdict(set)
    for table in tables:
        taken[machine(table)] |= _given(table)
    for table in tables:
        if not _take_block(table, first, taken[machine(table)]):
            most = f"ports end at 65535, and {len(tables)} nodes need {BLOCK} each"
            return [(("cluster", "base_port"), f"must be lower than {first}: {most}")]
    return []


def _forget_ports(table: dict[str, Any]) -> None:
    """Drop the ports of a node, except those set outside the file."""
    for name in PORTS:
        if isinstance(table.get(name), Text):
            continue
        given = table.pop(name, 0)
        if given and name in OPTIONAL:
            table[name] = None  # it gets another one


def _take_block(table: dict[str, Any], first: int, taken: set[int]) -> bool:
    offsets = {name: offset for name, offset in OFFSETS.items() if name not in table}
    offsets |= {name: offset for name, offset in OPTIONAL.items() if table.get(name, 0) is None}
    if not offsets:
        return True
    for start in range(first, 1 + 0xFFFF - max(offsets.values()), BLOCK):
        ports = {name: start + offset for name, offset in offsets.items()}
        all_ports = {*ports.values()}
        if "client_port" in ports and "shard_port" not in table:
            all_ports.add(implied_shard_port(start))
        if "client_tls_port" in ports:
            all_ports.add(implied_shard_port(ports["client_tls_port"]))
        if not all_ports & taken:
            table.update(ports)
            taken |= all_ports
            return True
    return False


def _given(table: dict[str, Any]) -> set[int]:
    """Return the ports that a node already has."""
    ports = {name: int(str(table[name])) for name in PORTS if str(table.get(name)).isdecimal()}
    if "client_port" in ports and "shard_port" not in ports:
        ports["shard_port"] = implied_shard_port(ports["client_port"])
    return {*ports.values()}


def machine(table: dict[str, Any]) -> str:
    """Return a key that is equal for nodes on the same machine."""
    host = str(table.get("host", "127.0.0.1"))
    if is_wildcard(host):
        host = str(table.get("announce_host", host))
    return "" if is_loopback(host) else host.lower()
