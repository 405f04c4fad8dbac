"""Quorum requests for a large collection that is being written: writes on their way cause no repair."""

from collections.abc import Callable
from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
SIZE, ROUNDS = 1000, 200
REPLICAS = PRIMARY, SECOND, THIRD = ["a1", "b1", "c1"]
OTHER_KEYS = [f"other{at}" for at in range(10)]


def with_large_set(**options: Any) -> SimCluster:
    cluster = SimCluster.started(**options)
    assert cluster.replicas("a1", "k") == REPLICAS
    cluster.ask(PRIMARY, ["SADD", "k", *range(SIZE)])
    cluster.wait(1)
    return cluster


def while_it_grows(cluster: SimCluster, act: Callable[[int], object]) -> None:
    """Add members, and call `act` after each with the size that has been acknowledged."""
    writer, added = cluster.connect(PRIMARY), []
    for at in range(ROUNDS):
        writer.send(f"SADD k new{at}", then=added.extend)
        act(SIZE + len(added))
        cluster.wait(0.0002)
    cluster.wait(1)
    assert added == [1] * ROUNDS


def add_member_but_on(cluster: SimCluster, nodes: str) -> None:
    with cluster.losing_writes(nodes, ["k"]):
        assert cluster.ask(PRIMARY, "SADD k missed") == 1
    assert cluster.differences()


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("reader", REPLICAS)
def test_quorum_reads_of_a_growing_set_are_current_and_repair_nothing(reader: str, uses_core: bool) -> None:
    cluster, seen = with_large_set(uses_core=uses_core), []

    def read(acknowledged: int) -> None:
        least = max([acknowledged, *[size for size, _ in seen]])
        cluster.connect(reader).send("SCARD k", then=lambda replies: seen.append((replies[0], least)))

    while_it_grows(cluster, read)
    assert [size >= least for size, least in seen] == [True] * ROUNDS
    assert cluster.total("read_repairs") == 0


def test_quorum_reads_do_not_exchange_the_tombstones_of_a_set_that_was_large() -> None:
    cluster, sizes = with_large_set(), []
    cluster.ask(PRIMARY, f"SPOP k {SIZE - 1}")
    reader = cluster.connect(SECOND)
    while_it_grows(cluster, lambda _: reader.send("SCARD k", then=sizes.extend))
    assert (len(sizes), cluster.total("read_repairs")) == (ROUNDS, 0)


@pytest.mark.sampled
@pytest.mark.parametrize("reader", REPLICAS)
def test_background_comparisons_of_a_growing_set_repair_nothing(reader: str) -> None:
    cluster = with_large_set(settings={"repair.read_chance": 1.0})
    client = cluster.connect(reader, ONE)
    while_it_grows(cluster, lambda _: client.send("SCARD k"))
    fields = ("background_read_repairs", "requests_in_flight", "read_repairs")
    assert list(map(cluster.total, fields)) == [ROUNDS, 0, 0]


@pytest.mark.parametrize("uses_core", [True, False])
def test_constant_writes_do_not_starve_a_quorum_read(uses_core: bool) -> None:
    cluster = with_large_set(uses_core=uses_core)
    writer, members = cluster.connect(PRIMARY), iter(range(SIZE, 1 << 30))

    def write() -> None:
        """A busy node handles all that has arrived in one turn, and this write comes last."""
        writer.send(f"SADD k {next(members)}")
        cluster.resume(PRIMARY)
        cluster.pause(PRIMARY)
        cluster.after(0.001, write)

    write()
    assert cluster.ask(PRIMARY, "SCARD k", within_s=0.1) > SIZE
    assert cluster.ask(PRIMARY, "SADD k 0", within_s=0.1) == 0
    assert cluster.total("read_repairs") == 0


@pytest.mark.sampled
@pytest.mark.parametrize("stale", REPLICAS)
@pytest.mark.parametrize("reader", REPLICAS)
@pytest.mark.parametrize("uses_core", [True, False])
def test_a_quorum_read_finds_a_member_that_one_replica_has_lost(
    stale: str, reader: str, uses_core: bool
) -> None:
    cluster = with_large_set(uses_core=uses_core)
    add_member_but_on(cluster, stale)
    level = "DC_SAFE_QUORUM" if stale == PRIMARY else "DC_QUORUM"  # under its lease, a primary trusts itself
    assert cluster.ask(reader, "SCARD k", level=level) == SIZE + 1


def test_a_quorum_read_of_several_shards_finds_a_member_that_its_node_has_lost() -> None:
    cluster = with_large_set()
    add_member_but_on(cluster, THIRD)
    assert "missed" in cluster.ask(THIRD, ["SUNION", "k", *OTHER_KEYS])


def test_a_stale_replica_repairs_itself_if_the_primary_dies_with_its_read() -> None:
    cluster = with_large_set()
    add_member_but_on(cluster, THIRD)
    replies = cluster.connect(THIRD).send("SCARD k")
    cluster.wait_until(lambda: cluster.info(THIRD, "stats")["requests_forwarded"] != "0", 1, every_s=0.0001)
    assert not replies
    cluster.kill(PRIMARY)
    cluster.wait(2)
    assert replies == [SIZE + 1]


@pytest.mark.sampled
@pytest.mark.parametrize("command", [["SCARD", "k"], ["SUNION", "k", *OTHER_KEYS]], ids=["SCARD", "SUNION"])
@pytest.mark.parametrize(("level", "state"), [(QUORUM, "NORMAL"), (QUORUM, "STANDBY"), (ONE, "STANDBY")])
def test_a_reply_that_is_older_than_the_nodes_own_copy_is_not_cached(
    level: str, state: str, command: list[str]
) -> None:
    """That copy has the write already, so it will not change when the other replicas get it."""
    cluster = with_large_set()
    add_member_but_on(cluster, f"{PRIMARY} {SECOND}")
    assert cluster.admin(THIRD, "/api/state", state=state) == {"state": state}
    client = cluster.connect(THIRD, level)
    client.ask("HELLO 3", "CLIENT TRACKING ON NOLOOP")
    cluster.wait(1)
    assert cluster.differences()

    reply = client.ask(command)
    cluster.wait(1)

    is_current = reply == SIZE + 1 if command[0] == "SCARD" else "missed" in reply
    assert is_current or ["invalidate", ["k"]] in client.pushed
