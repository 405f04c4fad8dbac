"""Find hash tags whose primary is a given node, with `CLUSTER SLOTS`.

If all keys have such a tag, one primary and its replicas do all the work, as for a connection of a
token-aware client.
"""

import binascii
import itertools
from collections.abc import Iterator, Sequence
from typing import Any

from benchmarks.wire import Client
from trio_dynomite.config.nodes import ABOVE

SLOTS = 16384


def slot_of(tag: str) -> int:
    """The Redis Cluster slot of the hash tag `tag`: CRC16 (XMODEM) modulo 16384."""
    return binascii.crc_hqx(tag.encode(), 0) % SLOTS


def primary_ranges(reply: Sequence[Any], port: int) -> list[tuple[int, int]]:
    """The first and last slots of the ranges in a CLUSTER SLOTS reply whose primary listens on `port`.

    The reply may also contain the primary's `shard_port`."""
    return [
        (int(first), int(last))
        for first, last, primary, *_ in reply
        if int(primary[1]) in (port, port + ABOVE)
    ]


def tag_within(ranges: Sequence[tuple[int, int]]) -> str:
    """The first of `t0`, `t1`, … whose slot is in one of `ranges`. Raises ValueError without ranges."""
    if not ranges:
        raise ValueError("the node is not primary for any slot")
    tags: Iterator[str] = (f"t{number}" for number in itertools.count())
    return next(tag for tag in tags if any(first <= slot_of(tag) <= last for first, last in ranges))


def primary_tag(port: int) -> str:
    """A tag whose primary is the node on `port`, according to that node."""
    with Client(port) as client:
        return tag_within(primary_ranges(client.call("CLUSTER", "SLOTS"), port))


def primary_ports(port: int) -> list[int]:
    """The port of each slot's primary, according to the node on `port`."""
    with Client(port) as client:
        ranges = sorted(client.call("CLUSTER", "SLOTS"))
    return [int(primary[1]) for first, last, primary, *_ in ranges for _ in range(first, last + 1)]
