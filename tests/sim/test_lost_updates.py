"""WATCH, read, MULTI, write, EXEC through all nodes at once: whatever EXEC has confirmed counts."""

import random
from collections.abc import Callable
from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


class Counter:
    """A client that counts by reading and setting for half a second, as often as EXEC lets it."""

    def __init__(self, cluster: SimCluster, node: str, level: str, read: str) -> None:
        self.cluster, self.client, self.read = cluster, cluster.connect(node, level), read
        self.end_s = cluster.now_s + 0.5
        self.confirmed = 0
        self.watch()

    def send_soon(self, *commands: str, then: Callable[[list[Any]], None]) -> None:
        pause_s = random.Random(self.confirmed).uniform(0, 0.002)
        self.cluster.after(pause_s, lambda: self.client.send(*commands, then=then))

    def watch(self) -> None:
        if self.cluster.now_s < self.end_s:
            self.send_soon("WATCH {n}", then=lambda _: self.send_soon(self.read, then=self.write))

    def write(self, replies: list[Any]) -> None:
        count = replies[0][-1] if isinstance(replies[0], list) else replies[0]
        self.send_soon("MULTI", f"SET {{n}} {int(count or 0) + 1}", "EXEC", then=self.ended)

    def ended(self, replies: list[Any]) -> None:
        self.confirmed += replies[-1] == ["OK"]
        self.watch()


@pytest.mark.sampled
@pytest.mark.parametrize("read", ["GET {n}", "MGET {n}other {n}"])
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize(("nodes", "uses_core"), [("a1 b1 c1", False), ("a1 a2 b1 b2 c1 c2", True)])
def test_no_update_that_exec_has_confirmed_is_lost(
    nodes: str, uses_core: bool, level: str, read: str
) -> None:
    cluster = SimCluster.started(nodes, uses_core=uses_core)
    counters = [Counter(cluster, node, level, read) for node in cluster.nodes]
    cluster.wait(0.8)
    confirmed = sum([counter.confirmed for counter in counters])
    assert confirmed > 25
    assert cluster.ask("a1", "GET {n}") == str(confirmed)
