"""With five racks, a write that only a minority has does not come back over later increments."""

import pytest

from tests.sim.test_doubts import ONE, Cluster, started


def with_minority(text: str) -> Cluster:
    """The first two replicas are cut off, and have this write. The others have counted `a` up to 101."""
    cluster = started([1] * 5)
    cluster.simulation.isolate(cluster.names[:2])
    assert cluster.ask(cluster.names[0], text).startswith(b"-UNKNOWN")
    cluster.simulation.run_for(2.0)
    assert cluster.ask(cluster.names[2], "INCR {t}a") == b":101\r\n"
    return cluster


@pytest.mark.parametrize("text", ["SET {t}a 0", "DEL {t}a", "PEXPIRE {t}a 100"])
def test_the_replica_withdraws_the_write_although_its_primary_is_lost(text: str) -> None:
    cluster = with_minority(text)
    cluster.simulation.crash(cluster.names[0])
    cluster.heal()
    assert cluster.held("a") == [b"101"]
    assert cluster.logged("doubt.withdrawn") == 1


def test_a_replica_that_crashes_before_any_doubt_still_withdraws_the_write() -> None:
    cluster = started([1] * 5, prepare=lambda simulation: simulation.give_disks())
    simulation, (first, second, third, *_) = cluster.simulation, cluster.names
    simulation.isolate([first, second])
    cluster.send(first, "SET {t}a 0")
    simulation.run_for(0.02)
    assert simulation.nodes[second].engine.unconfirmed.open
    for name in (second, first):
        simulation.crash(name)
    simulation.run_for(3.0)
    cluster.write(third, "INCR {t}a")
    simulation.network.heal()
    simulation.restart(second)
    simulation.run_for(3.0)
    assert cluster.held("a") == [b"101"]


def test_acknowledged_writes_stay_when_two_of_their_three_copies_are_in_doubt() -> None:
    cluster = started([1] * 5)
    simulation, (first, _, _, *others) = cluster.simulation, cluster.names
    simulation.isolate(others)
    replies = cluster.send(first, "INCR {t}a")
    while not replies:
        simulation.run_for(0.001)
    simulation.crash(first)
    cluster.heal()
    assert (replies, cluster.held("a")) == ([b":101\r\n"], [b"101"])


@pytest.mark.parametrize("survivors", [(0, 1), (1, 2)], ids=["with the primary", "without it"])
def test_a_minority_in_doubt_writes_at_dc_one(survivors: tuple[int, int]) -> None:
    cluster = started([1] * 5)
    simulation, names = cluster.simulation, [cluster.names[at] for at in survivors]
    simulation.isolate([cluster.names[0], names[1]])
    cluster.send(cluster.names[0], "SET {t}a 0")
    simulation.run_for(0.02)
    for name in set(cluster.names) - set(names):
        simulation.crash(name)
    simulation.run_for(3.0)
    for name in set(names) - {cluster.names[0]}:  # or the frame would arrive late
        simulation.reset_connections(cluster.names[0], name)
    simulation.network.heal()
    simulation.reset_connections(*names)
    simulation.run_for(3.0)
    assert simulation.nodes[names[1]].engine.doubts.open
    for name in names:
        cluster.write(name, "INCR {t}b", ONE)
    assert cluster.held("b") == [b"102"]


def test_a_write_at_dc_one_that_only_the_minority_has_is_not_withdrawn() -> None:
    cluster = started([1] * 5)
    first, _, third, *_ = cluster.names
    cluster.simulation.isolate(cluster.names[:2])
    cluster.write(first, "SADD {t}s acknowledged", ONE)
    assert cluster.ask(first, "SADD {t}s unknown").startswith(b"-UNKNOWN")
    cluster.simulation.run_for(2.0)
    cluster.write(third, "INCR {t}a")
    cluster.heal()
    assert b"acknowledged" in cluster.held("s")[0]


def test_a_replica_that_loses_its_link_to_a_working_primary_fails_no_write() -> None:
    cluster = started([1] * 5)
    simulation, (first, second, *_) = cluster.simulation, cluster.names
    replies = []
    for number in range(100):
        replies.append(cluster.send(first, "INCR {t}a"))
        simulation.run_for(0.003)
        if number % 25 == 10:
            simulation.reset_connections(first, second)
    cluster.heal()
    assert replies == [[b":%d\r\n" % number] for number in range(101, 201)]
    assert cluster.logged("doubt.withdrawn") == 0
