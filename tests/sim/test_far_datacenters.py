"""Datacenters with a round trip of 300 ms work with the default settings."""

import re
from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE, EVERYWHERE = "DC_ONE", "DC_EACH_SAFE_QUORUM"
DEFAULT_TIMEOUTS = {
    "timeouts.down_after": 2.0,
    "timeouts.peer_idle": 30.0,
    "timeouts.warm_up": 10.0,
    "timeouts.max_clock_drift": 1.0,
}


def far_apart(here: str = "a1 b1", there: str = "x1 y1", **options: Any) -> SimCluster:
    cluster = SimCluster(f"{here} {there}", settings=DEFAULT_TIMEOUTS, **options)
    cluster.delay(here, there, 0.15)
    cluster.start()
    cluster.wait_settled()
    return cluster


@pytest.mark.thorough
def test_far_nodes_are_not_suspected_until_they_die() -> None:
    cluster = far_apart()
    cluster.wait(30)
    assert cluster.ask("a1", "SET k v", level=EVERYWHERE) == "OK"
    assert cluster.ask("x1", "GET k", level=EVERYWHERE) == "v"
    assert cluster.logged("gossip.suspected") + cluster.logged("peer.limbo") == []
    cluster.kill("x1", power=True)
    cluster.wait_until(lambda: cluster.logged("gossip.died", "a1"), within_s=10)


def test_a_far_clock_that_is_set_back_is_measured_again() -> None:
    cluster = far_apart()

    def drift_ms() -> int:
        return int(re.findall(r"drift_ms=(-?\d+)", cluster.info("a1")["peer_x1"])[0])

    before_ms = drift_ms()
    cluster.set_clock("x1", -0.5)
    cluster.wait(3)
    assert drift_ms() == pytest.approx(before_ms - 500, abs=50)


@pytest.mark.thorough
@pytest.mark.usefixtures("all_slots")
def test_a_sync_of_far_storage_servers_takes_few_round_trips() -> None:
    cluster = far_apart("a1", "x1", storage="redis")
    keys = [f"{{{number // 3}}}{number % 3}" for number in range(3000)]

    def write(value: str) -> None:
        assert (
            cluster.ask("a1", ["MSET", *[word for key in keys for word in (key, value)]], level=EVERYWHERE)
            == "OK"
        )

    write("old")
    backup = cluster.back_up("x1")
    write("new")
    cluster.kill("x1")
    cluster.restore("x1", backup)

    cluster.start("x1")
    cluster.wait_settled(within_s=15)

    assert cluster.ask("x1", ["MGET", *keys], level=ONE) == ["new"] * len(keys)


@pytest.mark.thorough
@pytest.mark.usefixtures("all_slots")
def test_a_repair_of_far_storage_servers_takes_few_round_trips() -> None:
    cluster, keys = far_apart("a1", "x1", storage="redis"), [str(number) for number in range(1000)]
    cluster.wait(5)
    with cluster.losing_writes("x1", keys):
        cluster.ask("a1", ["MSET", *[word for key in keys for word in (key, "v")]], level=ONE)
        cluster.wait(1)
    assert cluster.ask("x1", "DBSIZE", level=ONE) == 0

    assert "error" not in cluster.admin("a1", "/api/repair")
    cluster.wait(10)

    assert cluster.ask("x1", "DBSIZE", level=ONE) == len(keys)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("size", "uses_core", "round_trips"), [(2000, True, 6), (2000, False, 5), (20_000, False, 5)]
)
def test_a_large_hash_that_both_datacenters_write_is_compared_in_few_round_trips(
    size: int, uses_core: bool, round_trips: int
) -> None:
    cluster, counted, within_s = far_apart(uses_core=uses_core), [], 0.3 * round_trips + 0.15
    cluster.ask("a1", ["HSET", "k", *[word for number in range(size) for word in (number, 0)]])
    cluster.wait(2)
    writers = [cluster.connect(node) for node in ("a1", "x1")]

    def write() -> None:
        for writer in writers:
            writer.send("HINCRBY k sum 1", then=counted.append)
        cluster.after(0.05, write)

    write()
    cluster.wait(1)
    for node in ("a1", "b1"):
        client, least = cluster.connect(node, EVERYWHERE), len(counted)
        assert int(client.ask("HGET k sum", within_s=within_s)) >= least
        assert isinstance(client.ask("HINCRBY k other 1", within_s=within_s), int)
