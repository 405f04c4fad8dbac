"""With four racks or more, a write that only a minority has does not come back over later increments."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"


def with_counters(racks: int = 5, **options: Any) -> tuple[SimCluster, list[str]]:
    """Return a cluster with three counters at 100, and their replicas: the primary first."""
    cluster = SimCluster.started(" ".join([f"{rack}1" for rack in "abcdefg"[:racks]]), **options)
    cluster.wait(1)
    replicas = cluster.replicas("a1", "{t}")
    assert cluster.ask(replicas[0], *[f"SET {{t}}{key} 100" for key in "abc"]) == "OK"
    cluster.wait(0.1)
    return cluster, replicas


def with_minority_write(command: str) -> tuple[SimCluster, list[str]]:
    """The first two replicas are cut off, and have this write. The others have counted `a` up to 101."""
    cluster, replicas = with_counters()
    cluster.isolate(" ".join(replicas[:2]))
    assert cluster.ask(replicas[0], command).startswith("UNKNOWN")
    cluster.wait(2)
    assert cluster.ask(replicas[2], "INCR {t}a") == 101
    return cluster, replicas


def healed(cluster: SimCluster, read: str = "GET {t}a") -> Any:
    """End all cuts, and return the reply on which all running nodes then agree without a repair."""
    cluster.wait(0.1)
    cluster.heal()
    cluster.wait(2.5)
    assert cluster.differences() == []
    first, *others = [cluster.ask(node, read, level=ONE) for node in cluster.running]
    assert others == [first] * len(others)
    return first


@pytest.mark.thorough
@pytest.mark.parametrize("command", ["SET {t}a 0", "DEL {t}a", "PEXPIRE {t}a 100"])
def test_a_replica_rolls_a_minority_write_back_although_its_primary_is_lost(command: str) -> None:
    cluster, (first, *_) = with_minority_write(command)
    cluster.kill(first)
    assert healed(cluster) == "101"
    assert len(cluster.logged("doubt.withdrawn")) == 1


def test_a_replica_that_crashes_right_after_a_minority_write_still_rolls_it_back() -> None:
    cluster, (first, second, third, *_) = with_counters(storage="disk")
    cluster.isolate(f"{first} {second}")
    cluster.connect(first).send("SET {t}a 0")
    cluster.wait(0.02)
    assert cluster.differences(f"{first} {second}") == []
    cluster.kill(f"{second} {first}")
    cluster.wait(3)
    assert cluster.ask(third, "INCR {t}a") == 101
    cluster.heal()
    cluster.start(second)
    assert healed(cluster) == "101"


def test_an_acknowledged_write_stays_if_its_primary_dies_before_it_tells_the_replicas() -> None:
    cluster, (first, _, _, *others) = with_counters()
    cluster.isolate(" ".join(others))
    assert cluster.ask(first, "INCR {t}a") == 101
    cluster.kill(first)
    cluster.heal()
    assert healed(cluster) == "101"


@pytest.mark.sampled
@pytest.mark.parametrize("survivors", [(0, 1), (1, 2)], ids=["with the primary", "without it"])
def test_a_minority_with_an_unknown_write_still_writes_at_dc_one(survivors: tuple[int, int]) -> None:
    cluster, replicas = with_counters()
    first, left = replicas[0], [replicas[at] for at in survivors]
    cluster.isolate(f"{first} {left[1]}")
    cluster.connect(first).send("SET {t}a 0")
    cluster.wait(0.02)
    assert cluster.differences(f"{first} {left[1]}") == []
    cluster.kill(" ".join([node for node in replicas if node not in left]))
    cluster.wait(3)
    for node in left:  # or the write would arrive late
        cluster.reset_connections(f"{first} {node}" if node != first else "")
    cluster.heal()
    cluster.reset_connections(" ".join(left))
    cluster.wait(3)
    for node, count in zip(left, (101, 102), strict=True):
        assert cluster.ask(node, "INCR {t}b", level=ONE) == count
        cluster.wait(0.1)
    assert [cluster.ask(node, "GET {t}b", level=ONE) for node in left] == ["102", "102"]


@pytest.mark.thorough
def test_a_write_at_dc_one_that_only_the_minority_has_is_not_rolled_back() -> None:
    cluster, (first, second, third, *_) = with_counters()
    cluster.isolate(f"{first} {second}")
    assert cluster.ask(first, "SADD {t}s acknowledged", level=ONE) == 1
    cluster.wait(0.1)
    assert cluster.ask(first, "SADD {t}s unknown").startswith("UNKNOWN")
    cluster.wait(2)
    assert cluster.ask(third, "INCR {t}a") == 101
    assert healed(cluster, "SISMEMBER {t}s acknowledged") == 1


@pytest.mark.thorough
@pytest.mark.parametrize("delay_s", [0.0, 0.05, 1.5], ids=["in the frame", "behind it", "after the failure"])
def test_a_write_at_dc_one_stays_when_the_quorum_write_before_it_is_rolled_back(delay_s: float) -> None:
    cluster, (first, second, third, *_) = with_counters()
    cluster.isolate(f"{first} {second}")
    cluster.connect(first).send("SET {t}a 0")
    cluster.wait(delay_s)
    replies = cluster.connect(first, ONE).send("SET {t}c 7")
    cluster.wait(4)
    cluster.kill(first)
    assert cluster.ask(third, "INCR {t}a") == 101
    assert (replies, healed(cluster, "MGET {t}a {t}c")) == (["OK"], ["101", "7"])


@pytest.mark.sampled
@pytest.mark.parametrize("racks", [4, 5])
def test_a_replica_rolls_back_a_write_that_its_restarted_primary_has_forgotten(racks: int) -> None:
    cluster, (first, second, third, *_) = with_counters(racks)
    cluster.isolate(f"{first} {second}")
    assert cluster.ask(first, "SET {t}a 0").startswith("UNKNOWN")
    cluster.kill(first, power=True)
    cluster.wait(2)
    cluster.heal()
    cluster.isolate(second)
    cluster.start(first)
    cluster.wait(6)
    assert cluster.where(third, "{t}")["leader"] == first
    assert cluster.ask(third, "INCR {t}a") == 101
    assert healed(cluster) == "101"


@pytest.mark.thorough
def test_a_minority_does_not_spread_an_unknown_write_through_its_new_primary() -> None:
    cluster, (first, second, third, fourth, *_) = with_counters(7)
    cluster.isolate(f"{first} {third}")
    assert cluster.ask(first, "SET {t}a 0").startswith("UNKNOWN")
    cluster.kill(first)
    cluster.wait(2)
    cluster.heal()
    cluster.isolate(f"{second} {third}")
    cluster.wait(3)
    assert cluster.ask(second, "INCR {t}b", level=ONE) == 101
    cluster.wait(0.1)
    assert cluster.ask(fourth, "INCR {t}a") == 101
    assert healed(cluster, "MGET {t}a {t}b") == ["101", "101"]


@pytest.mark.thorough
@pytest.mark.parametrize(("key", "counts"), [("{t}a", ["102", "100"]), ("{t}b", ["101", "101"])])
def test_three_replicas_recover_from_the_loss_of_two_primaries(key: str, counts: list[str]) -> None:
    cluster, (first, second, third, *_) = with_minority_write("SET {t}a 0")
    cluster.kill(first)
    cluster.wait(1)
    assert cluster.ask(third, "INCR {t}c") == 101
    cluster.wait(2)
    assert cluster.ask(third, f"INCR {key}") > 100
    cluster.kill(third, power=True)  # or the confirmation of its write may still arrive
    cluster.wait(1)
    assert healed(cluster, "MGET {t}a {t}b") == counts
    assert cluster.ask(second, "INCR {t}a") == int(counts[0]) + 1


@pytest.mark.sampled
@pytest.mark.parametrize("restarts", [False, True], ids=["stays down", "restarts empty"])
def test_a_minority_write_is_rolled_back_after_a_successor_that_wrote_only_for_a_moment(
    restarts: bool,
) -> None:
    cluster, (first, second, third, fourth, last) = with_counters()
    cluster.isolate(f"{first} {last}")
    cluster.connect(first).send("SET {t}a 0")
    cluster.wait(0.02)
    cluster.kill(first, power=True)
    cluster.pause(last)
    cluster.heal()
    for node in (second, third, fourth):
        cluster.reset_connections(f"{first} {node}")
    cluster.wait(0.1)
    assert cluster.ask(third, "INCR {t}a") == 101
    cluster.wait(2.1)
    cluster.kill(second)
    if restarts:
        cluster.start(second)
    cluster.resume(last)
    cluster.wait(6)
    assert cluster.ask(third, "INCR {t}a") == 102


@pytest.mark.thorough
def test_a_majority_goes_on_with_the_unknown_writes_of_two_minorities() -> None:
    cluster, (first, second, third, fourth, fifth) = with_counters()
    cluster.isolate(f"{first} {second}")
    assert cluster.ask(first, "SET {t}a 0").startswith("UNKNOWN")
    cluster.wait(3)
    cluster.isolate(fifth)
    assert cluster.ask(third, "SET {t}a 5").startswith("UNKNOWN")
    cluster.kill(f"{first} {fifth}")
    cluster.heal()
    cluster.wait(6.5)
    assert cluster.ask(fourth, "INCR {t}a") in (1, 6)


def test_a_replica_that_loses_its_link_to_a_working_primary_fails_no_write() -> None:
    cluster, (first, second, *_) = with_counters()
    client, replies = cluster.connect(first), []
    for number in range(100):
        replies.append(client.send("INCR {t}a"))
        cluster.wait(0.003)
        if number % 25 == 10:
            cluster.reset_connections(f"{first} {second}")
    assert healed(cluster) == "200"
    assert replies == [[number] for number in range(101, 201)]
    assert not cluster.logged("doubt.withdrawn")
