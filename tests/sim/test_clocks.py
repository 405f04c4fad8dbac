"""A clock that is wrong: its node steps back, and no timestamp of its time gets anywhere."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
HOUR_S = 3600
KEYS = [f"key:{number}" for number in range(30)]


def with_strict_clocks(nodes: str = "a1 b1 c1", **options: Any) -> SimCluster:
    cluster = SimCluster.started(nodes, settings={"timeouts.max_clock_drift": 1.0}, **options)
    cluster.wait(1)
    return cluster


def write(cluster: SimCluster, value: str) -> None:
    """Set every key at a quorum, through every node that accepts clients in turn."""
    clients = [cluster.connect(node) for node in cluster.nodes if cluster.accepts_clients(node)]
    sent = [clients[at % len(clients)].send(f"SET {key} {value} PX 600000") for at, key in enumerate(KEYS)]
    cluster.wait_until(lambda: all(sent))
    assert sent == [["OK"]] * len(KEYS)
    cluster.wait(0.5)


def values_on(cluster: SimCluster, node: str) -> set[str]:
    return set(cluster.ask(node, ["MGET", *KEYS], level=ONE))


def lead_ms(cluster: SimCluster, node: str) -> int:
    """How far the newest timestamp that a serving node has seen is ahead of its wall clock."""
    info = cluster.info(node)
    assert info["state"] == "NORMAL"
    return int(info["master_repl_offset"]) - int(info["server_time_usec"]) // 1000


@pytest.mark.parametrize("jump_s", [HOUR_S, -HOUR_S, 3])
def test_a_node_whose_clock_jumps_is_no_primary_until_the_clock_is_corrected(jump_s: int) -> None:
    cluster = with_strict_clocks()
    write(cluster, "before")

    cluster.set_clock("a1", jump_s)
    write(cluster, "during")
    cluster.wait(3)

    info = cluster.info("a1")
    assert (info["state"], info["clock_is_off"], info["ranges_led"]) == ("WRITES_ONLY", "1", "0")
    assert cluster.logged("clock.off")
    assert max([lead_ms(cluster, node) for node in ("b1", "c1")]) < 1000

    cluster.set_clock("a1", 0)
    cluster.wait(5)
    write(cluster, "after")
    for node in cluster.nodes:
        assert lead_ms(cluster, node) < 1000
        assert values_on(cluster, node) == {"after"}


def test_a_write_by_a_wrong_clock_can_be_overwritten() -> None:
    """Of two nodes nobody knows which is wrong: both follow the one that is ahead."""
    cluster = with_strict_clocks("a1 b1")
    cluster.set_clock("a1", HOUR_S)
    cluster.wait(1)
    write(cluster, "ahead")

    cluster.set_clock("a1", 0)
    cluster.wait(3)

    write(cluster, "now")
    assert values_on(cluster, "a1") == values_on(cluster, "b1") == {"now"}


def restarted_ahead(ahead_s: int) -> SimCluster:
    cluster = with_strict_clocks()
    cluster.kill("a1")
    cluster.wait(2)
    cluster.set_clock("a1", ahead_s)
    cluster.start("a1")
    cluster.wait(5)
    return cluster


def test_a_node_that_starts_with_a_wrong_clock_does_not_serve() -> None:
    cluster = restarted_ahead(HOUR_S)

    assert cluster.why_not_ready("a1")
    write(cluster, "v")
    assert max([lead_ms(cluster, node) for node in ("b1", "c1")]) < 1000


def test_a_node_that_started_with_a_wrong_clock_gives_present_timestamps_once_it_is_corrected() -> None:
    cluster = restarted_ahead(10 * 365 * 24 * HOUR_S)
    cluster.set_clock("a1", 0)
    cluster.wait(3)

    write(cluster, "v")
    assert max([lead_ms(cluster, node) for node in cluster.nodes]) < 1000


def test_timestamps_do_not_jump_further_than_a_clock_that_jumps_within_the_allowed_drift() -> None:
    cluster = SimCluster.started(settings={"timeouts.max_clock_drift": 10.0})
    cluster.wait(1)
    cluster.set_clock("a1", -3)
    cluster.wait(1)

    cluster.set_clock("a1", 3)
    cluster.wait(0.5)

    assert abs(lead_ms(cluster, "a1")) < 100


@pytest.mark.sampled
@pytest.mark.parametrize("restarts", [False, True])
def test_a_clock_that_is_fast_for_a_while_expires_no_keys(restarts: bool) -> None:
    """An expired record has the digest of a living one, so no repair would bring it back."""
    cluster = with_strict_clocks(storage="disk")
    write(cluster, "before")
    cluster.ask("a1", "HSET hash field v", "HPEXPIRE hash 600000 FIELDS 1 field")
    cluster.wait(0.1)

    if restarts:
        cluster.kill("b1")
    cluster.set_clock("b1", 10 * HOUR_S)
    cluster.start()
    cluster.wait(3)
    cluster.set_clock("b1", 0)
    cluster.wait(3)

    assert cluster.info("b1")["state"] == "NORMAL"
    assert values_on(cluster, "b1") == {"before"}
    assert cluster.ask("b1", "HGET hash field", level=ONE) == "v"


def test_a_successor_wins_over_a_cut_off_primary_after_all_clocks_were_ahead() -> None:
    cluster = with_strict_clocks()
    for node in cluster.nodes:
        cluster.set_clock(node, HOUR_S)
    write(cluster, "ahead")
    cluster.wait(3)
    for node in cluster.nodes:
        cluster.set_clock(node, 0)
    cluster.wait(3)
    primary, other, _ = cluster.replicas("a1", "k")
    cluster.isolate(primary)
    assert cluster.ask_each(primary, [f"SET k alone-{number}" for number in range(50)], ONE) == ["OK"] * 50
    cluster.wait(3)
    assert cluster.ask(other, "SET k successor") == "OK"
    cluster.heal()
    cluster.wait(4)
    assert [cluster.ask(node, "GET k") for node in cluster.nodes] == ["successor"] * 3


def test_a_deletion_of_a_key_that_has_expired_only_on_the_primary_holds_on_all_replicas() -> None:
    cluster = with_strict_clocks()
    primary, *others = cluster.replicas("a1", "k")
    cluster.set_clock(primary, 0.9)
    cluster.wait(1)
    cluster.ask(primary, "SET k v PX 500")
    cluster.wait(0.55)
    assert [cluster.ask(node, "GET k", level=ONE) for node in others] == ["v", "v"]

    assert cluster.ask(primary, "DEL k") == 0
    cluster.wait(0.05)
    assert [cluster.ask(node, "GET k", level=ONE) for node in others] == [None, None]
