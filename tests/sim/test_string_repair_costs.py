"""A replica that has missed changes of a long string catches up while the writes go on.

The replicas of the key `k` are `a1`, which is its primary, `b1` and `c1`. A copy takes a second on the links.
"""

from collections.abc import Callable
from random import Random
from typing import Any

import pytest
from attrs import define, field

from trio_dynomite.testing.sim_client import ErrorReply, SimClient
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")
ONE, QUORUM = "DC_ONE", "DC_QUORUM"
SIZES = {"rocksdb": 300_000, "synced-rocksdb": 300_000, "disk": 1_200_000, "memory": 1_200_000}
"""In memory, a shorter string may be sent whole. A longer one would stall the simulator's tiny RocksDB."""
HUGE = 9_000_000
"""More than a page of a sync."""
LITTLE = 80_000
"""Bytes. Heartbeats and the writes themselves take half of that."""
FAILOVER_S = 1.2
"""A hanging primary stalls a quorum write of a short string for as long."""


@define
class Writer:
    """A client of `b1` that changes `k` twenty times a second."""

    cluster: SimCluster
    client: SimClient
    command: str
    expected: bytearray
    errors: list[str] = field(factory=list)
    longest_s: float = 0.0
    is_on: bool = True
    _rng: Random = field(factory=lambda: Random(1))

    def write(self) -> None:
        """Send the next change."""
        at, sent_s = self._rng.randrange(len(self.expected)), self.cluster.now_s

        def replied(replies: list[Any]) -> None:
            self.longest_s = max(self.longest_s, self.cluster.now_s - sent_s)
            if isinstance(replies[0], ErrorReply):
                self.errors += replies
            elif self.command == "APPEND":
                self.expected += b"%d" % at
            else:
                self.expected[at] |= 1
            self.cluster.after(0.05, self.write)

        if self.is_on:
            words = f"APPEND k {at}" if self.command == "APPEND" else f"SETBIT k {8 * at + 7} 1"
            self.client.send(words, then=replied)


def pause(cluster: SimCluster, node: str) -> None:
    cluster.pause(node)
    cluster.wait(2.5)
    cluster.resume(node)


def kill(cluster: SimCluster, node: str) -> None:
    cluster.kill(node)
    cluster.wait(2.5)
    cluster.start(node)


def cut(cluster: SimCluster, node: str) -> None:
    cluster.isolate(node)
    cluster.wait(2.5)
    cluster.heal()


def cut_and_kill(cluster: SimCluster, node: str) -> None:
    """The primary stores a change that reaches no replica."""
    cluster.cut(node, "a1 b1 c1", is_one_way=True)
    cluster.wait(0.4)
    cluster.kill(node, power=True)
    cluster.heal()
    cluster.wait(2.5)
    cluster.start(node)


Fault = Callable[[SimCluster, str], None]


def written(storage: str, level: str, command: str, *, uses_core: bool = True, size: int = 0) -> Writer:
    size = size or SIZES[storage]
    settings = {"hints.rate": size // 4}
    cluster = SimCluster.started(storage=storage, uses_core=uses_core, settings=settings, seed=7)
    cluster.ask("a1", ["SET", "k", "@" * size])
    writer = Writer(cluster, cluster.connect("b1", level), command, bytearray(b"@" * size))
    writer.write()
    cluster.wait(0.5)
    cluster.limit_links(size)
    return writer


def traffic_after(writer: Writer, fault: Fault, node: str, within_s: float = 2.0) -> int:
    """Return the traffic, after a check that the node has caught up under writes."""
    cluster, before = writer.cluster, writer.cluster.bytes_sent
    fault(cluster, node)
    cluster.wait(within_s)
    assert cluster.where("b1", "k")["leader"] == "a1"
    writer.is_on = False
    cluster.wait(0.2)
    assert cluster.why_unsettled() == ""
    assert cluster.differences() == []
    return cluster.bytes_sent - before


def values_in(cluster: SimCluster) -> set[bytes]:
    """Digests show only that the timestamps are equal."""
    return {cluster.ask(name, "GET k", level=ONE).encode() for name in cluster.nodes}


FAULTS = [(cut_and_kill, "a1"), *[(fault, node) for fault in (pause, kill, cut) for node in ("a1", "c1")]]


@pytest.mark.sampled("rocksdb-True-SETBIT")
@pytest.mark.parametrize(("fault", "node"), FAULTS)
@pytest.mark.parametrize("command", ["SETBIT", "APPEND"])
@pytest.mark.parametrize(("storage", "uses_core"), [("rocksdb", True), ("rocksdb", False), ("disk", True)])
def test_a_node_gets_only_the_quorum_writes_that_it_missed(
    storage: str, uses_core: bool, command: str, fault: Fault, node: str
) -> None:
    if fault is cut_and_kill and storage == "rocksdb":  # the power failure would take an unsynced string
        storage = "synced-rocksdb"
    writer = written(storage, QUORUM, command, uses_core=uses_core)
    assert traffic_after(writer, fault, node) < LITTLE
    assert writer.errors == []
    assert writer.longest_s < (FAILOVER_S if node == "a1" else 0.5)
    assert values_in(writer.cluster) == {bytes(writer.expected)}
    assert fault is not cut_and_kill or writer.cluster.logged("doubt.withdrawn")


@pytest.mark.sampled("APPEND")
@pytest.mark.parametrize(("fault", "node"), [(pause, "a1"), (pause, "c1"), (cut, "c1")])
@pytest.mark.parametrize("command", ["SETBIT", "APPEND"])
def test_a_node_of_a_cache_gets_only_the_writes_that_it_missed(command: str, fault: Fault, node: str) -> None:
    writer = written("memory", ONE, command)
    assert traffic_after(writer, fault, node) < LITTLE
    assert len(writer.errors) <= (node == "a1")  # the write that the primary had when it stopped
    assert len(values_in(writer.cluster)) == 1


def kill_and_wipe(cluster: SimCluster, node: str) -> None:
    cluster.kill(node)
    cluster.wipe(node)
    cluster.wait(2.5)
    cluster.start(node)


def cut_and_diverge(cluster: SimCluster, node: str) -> None:
    """The node acknowledges a write that the others then replace."""
    cluster.isolate(node)
    cluster.wait(2.0)
    assert cluster.ask(node, "SETBIT k 1 0", level=ONE) == 1
    cluster.wait(0.5)
    cluster.heal()


def cut_and_replace(cluster: SimCluster, node: str) -> None:
    """No patches lead to the present version."""
    cluster.isolate(node)
    cluster.wait(2.5)
    cluster.limit_links(0)
    before = cluster.bytes_sent
    assert cluster.ask("b1", "BITOP OR k k") > 0
    cluster.wait(0.2)
    assert cluster.bytes_sent - before < 1.1 * HUGE
    cluster.limit_links(HUGE)
    cluster.heal()


@pytest.mark.sampled("a1")
@pytest.mark.parametrize("node", ["a1", "c1"])
@pytest.mark.parametrize(
    ("storage", "level", "fault", "copies"),
    [
        ("memory", ONE, kill, 1),
        ("memory", ONE, cut_and_diverge, 1),
        ("disk", QUORUM, kill_and_wipe, 1),
        ("disk", QUORUM, cut_and_replace, 2),  # one is for the replica that stays
    ],
)
def test_a_node_that_needs_the_whole_string_gets_it_once(
    storage: str, level: str, fault: Fault, copies: int, node: str
) -> None:
    writer = written(storage, level, "SETBIT", size=HUGE)
    assert traffic_after(writer, fault, node, within_s=3.0) < copies * HUGE + 2 * LITTLE
    assert level == ONE or (writer.errors == [] and writer.longest_s < FAILOVER_S)
    assert len(values_in(writer.cluster)) == 1


UNDONE = ["SETBIT k 7 1", f"APPEND k {'x' * 9000}", "SETRANGE k 1320000 y", "SETRANGE k 4090 across"]


@pytest.mark.sampled("rocksdb")
@pytest.mark.parametrize("later", ["SET {k}other 1", "APPEND k z", "SETRANGE k 1330000 z"])
@pytest.mark.parametrize("is_killed", [False, True], ids=["cut off", "killed"])
@pytest.mark.parametrize("storage", ["rocksdb", "disk"])
def test_a_rollback_leaves_nothing_of_its_changes(storage: str, is_killed: bool, later: str) -> None:
    cluster = SimCluster.started(storage=storage, uses_core=storage == "rocksdb", seed=7)
    cluster.ask("a1", ["SET", "k", "@" * 1_300_000])  # in memory, up to 1 MB is changed in place
    cluster.wait(0.5)
    before = cluster.bytes_sent
    cluster.isolate("a1")
    cluster.connect("a1").send("MULTI", *UNDONE, "EXPIRE k 50", "EXEC")
    cluster.wait(0.1)
    if is_killed:
        cluster.kill("a1")
    cluster.wait(3.0)
    cluster.ask("c1", later)
    expected = cluster.ask("c1", "GET k", level=ONE).encode()

    cluster.heal()
    cluster.start()
    cluster.wait_settled()

    assert cluster.logged("doubt.withdrawn")
    assert cluster.bytes_sent - before < LITTLE
    assert values_in(cluster) == {expected}
    cluster.stop()
    cluster.start()
    cluster.wait_settled()
    assert cluster.ask("a1", "SETRANGE k 1340000 .", "TTL k") == -1
    cluster.wait(0.1)
    assert values_in(cluster) == {expected.ljust(1_340_000, b"\0") + b"."}
