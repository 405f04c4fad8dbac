"""Simulated clusters and clients for the tests of commands on keys of several shards."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import cycle
from typing import Any

from trio_dynomite.testing.sim_client import Command, SimClient
from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [f"k{number}" for number in range(8)]
MGET, SIX = ["MGET", *KEYS], "a1 a2 b1 b2 c1 c2"
CLUSTERS: dict[str, dict[str, Any]] = {
    "three nodes": {},
    "six nodes": {"nodes": SIX},
    "one rack": {"nodes": "a1 a2 a3"},
    "five racks": {"nodes": "a1 b1 c1 d1 e1"},
    "Python": {"uses_core": False},
    "disks": {"storage": "disk"},
    "Redis": {"storage": "redis"},
}


def mset(value: object, keys: Sequence[str] = KEYS) -> list[Any]:
    return ["MSET", *[word for key in keys for word in (key, value)]]


def started(**options: Any) -> SimCluster:
    cluster = SimCluster.started(**options)
    cluster.start_proxies("p1")
    cluster.wait(1)
    return cluster


def repeat(
    cluster: SimCluster, client: SimClient, pipelines: list[list[Command]], pause_s: float
) -> list[Any]:
    """Let a client send these pipelines in turn, for ever. The list gets the last reply to each."""
    replies: list[Any] = []
    coming = cycle(pipelines)

    def send() -> None:
        client.send(*next(coming), then=replied)

    def replied(found: list[Any]) -> None:
        replies.append(found[-1])
        cluster.after(pause_s, send)

    send()
    return replies


def read_beside_writer(
    cluster: SimCluster,
    node: str,
    written: list[Any],
    request: Callable[[int], Command],
    pauses_ms: Iterator[int],
) -> list[int]:
    """Let a client read `KEYS` for ever, while another sets them all to 1, 2 and so on, with these replies.

    No read may be torn, or miss a write. `request` gets the number of the read. The list gets the values."""
    client, values = cluster.connect(node), list[int]()

    def send() -> None:
        client.send(request(len(values)), then=partial(replied, len(written)))

    def replied(acknowledged: int, replies: list[Any]) -> None:
        (value,) = set(replies[0][: len(KEYS)])
        values.append(int(value or 0))
        assert values[-1] >= acknowledged
        cluster.after(next(pauses_ms) / 1000, send)

    send()
    return values
