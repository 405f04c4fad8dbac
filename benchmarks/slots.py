"""Find the slot of a hash tag, and the primaries of the slots."""

import binascii

from benchmarks.wire import Client
from trio_dynomite.config.nodes import ABOVE
from trio_dynomite.testing.local import LocalCluster, LocalNode

SLOTS = 16384


def slot_of(tag: str) -> int:
    """The Redis Cluster slot of the hash tag `tag`: CRC16 (XMODEM) modulo 16384."""
    return binascii.crc_hqx(tag.encode(), 0) % SLOTS


def primary_ports(port: int) -> list[int]:
    """The port of each slot's primary for cluster clients, according to the server on `port`."""
    with Client(port) as client:
        ranges = sorted(client.call("CLUSTER", "SLOTS"))
    return [int(primary[1]) for first, last, primary, *_ in ranges for _ in range(first, last + 1)]


def primaries(cluster: LocalCluster) -> list[LocalNode]:
    """The primary of each slot."""
    by_port = {port: node for node in cluster for port in (node.port, node.port + ABOVE)}
    return [by_port[port] for port in primary_ports(cluster["node1"].port)]
