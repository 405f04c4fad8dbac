"""With five racks, a write that only a minority has does not come back over later increments."""

from typing import Any

import pytest

from tests.sim.old.doubts import ONE, Cluster, started
from trio_dynomite.cluster.peers.broadcast import Reply
from trio_dynomite.cluster.peers.peer import Peer
from trio_dynomite.coordinator.replication.doubts import Doubts
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.protocol.calls import KeepWrites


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


def test_first_write_of_a_run_is_not_taken_for_one_of_an_earlier_run() -> None:
    cluster = started([1] * 5, prepare=lambda simulation: simulation.give_disks())
    simulation, first = cluster.simulation, cluster.names[0]
    simulation.crash(first)
    simulation.restart(first)
    simulation.run_for(3.0)
    simulation.isolate(cluster.names[:2])

    assert cluster.ask(first, "INCR {t}a").startswith(b"-UNKNOWN")

    author, replica = (simulation.nodes[name].engine for name in cluster.names[:2])
    (doubt,) = author.doubts.open
    # Otherwise, all replicas that accept its offer would doubt it, and wait for each other.
    assert not replica.terms.has_restarted(doubt.spans, author.node.id, doubt.since)
    assert author.terms.has_own_writes(doubt.since)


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


@pytest.mark.parametrize("delay_s", [0.0, 0.05, 1.5], ids=["in the frame", "behind it", "after the failure"])
def test_writes_at_dc_one_stay_when_the_quorum_write_before_them_is_withdrawn(delay_s: float) -> None:
    cluster = started([1] * 5)
    simulation, (first, _, third, *_) = cluster.simulation, cluster.names
    simulation.isolate(cluster.names[:2])
    cluster.send(first, "SET {t}a 0")
    simulation.run_for(delay_s)
    simulation.call(first, ONE, [b"SET", b"{t}c", b"7"], (replies := list[bytes]()).append, Lanes())
    simulation.run_for(4.0)
    simulation.crash(first)
    cluster.write(third, "INCR {t}a")
    cluster.heal()
    assert (replies, cluster.held("ac")) == ([b"+OK\r\n"], [b"101", b"7"])


@pytest.mark.parametrize("racks", [4, 5])
def test_the_replica_withdraws_a_write_that_its_primary_has_forgotten(racks: int) -> None:
    cluster = started([1] * racks)
    simulation, (first, second, third, *_) = cluster.simulation, cluster.names
    simulation.isolate([first, second])
    assert cluster.ask(first, "SET {t}a 0").startswith(b"-UNKNOWN")
    simulation.crash(first, power=True)
    simulation.run_for(2.0)
    simulation.network.heal()
    simulation.isolate([second])
    simulation.restart(first)
    simulation.run_for(6.0)
    assert simulation.nodes[first].engine.table.of_key(b"{t}").is_ready
    cluster.write(third, "INCR {t}a")
    cluster.heal()
    assert cluster.held("a") == [b"101"]


def test_a_write_that_only_a_minority_has_accepted_late_is_withdrawn(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = started([1] * 5)
    simulation, (first, second, third, *_) = cluster.simulation, cluster.names
    cluster.lose(first, "SET {t}a 0")
    send = Doubts._send

    def offer_only_to_third(doubts: Doubts, call: Any, peer: Peer, answer: Reply) -> None:
        if not isinstance(call, KeepWrites) or peer.name == third:
            send(doubts, call, peer, answer)

    monkeypatch.setattr(Doubts, "_send", offer_only_to_third)
    simulation.network.heal()
    for _ in range(5000):
        if not simulation.nodes[third].engine.doubts.open:
            simulation.run_for(0.001)
    simulation.isolate([first, third])
    simulation.crash(first)
    monkeypatch.undo()
    simulation.run_for(3.0)
    assert cluster.ask(second, "INCR {t}a") == b":101\r\n"
    cluster.heal()
    assert (cluster.held("a"), cluster.logged("doubt.withdrawn")) == ([b"101"], 1)


def test_a_minority_does_not_spread_a_write_through_its_new_primary() -> None:
    cluster = started([1] * 7)
    simulation, (first, second, third, fourth, *_) = cluster.simulation, cluster.names
    simulation.isolate([first, third])
    assert cluster.ask(first, "SET {t}a 0").startswith(b"-UNKNOWN")
    simulation.crash(first)
    simulation.run_for(2.0)
    simulation.network.heal()
    simulation.isolate([second, third])
    simulation.run_for(3.0)
    cluster.write(second, "INCR {t}b", ONE)
    cluster.write(fourth, "INCR {t}a")
    cluster.heal()
    assert cluster.held("ab") == [b"101", b"101"]


@pytest.mark.parametrize("text", ["INCR {t}a", "INCR {t}b"], ids=["the same key", "another key"])
def test_three_replicas_decide_about_the_writes_of_two_lost_primaries(text: str) -> None:
    cluster = with_minority("SET {t}a 0")
    simulation, (first, second, third, *_) = cluster.simulation, cluster.names
    simulation.crash(first)
    simulation.run_for(1.0)
    cluster.write(third, "INCR {t}c")
    simulation.run_for(2.0)
    replies = cluster.send(third, text)
    while not replies:
        simulation.run_for(0.001)
    simulation.crash(third, power=True)  # or the confirmation of its write may still arrive
    simulation.run_for(1.0)
    assert all(
        simulation.nodes[name].engine.doubts.open for name in cluster.names if name not in (first, third)
    )
    cluster.heal()
    assert cluster.held("ab") == ([b"102", b"100"] if text.endswith("a") else [b"101", b"101"])
    cluster.write(second, "INCR {t}a")


@pytest.mark.parametrize("restarts", [False, True], ids=["stays down", "restarts empty"])
def test_a_write_is_withdrawn_after_a_successor_that_wrote_only_for_a_moment(restarts: bool) -> None:
    cluster = started([1] * 5)
    simulation, (first, second, third, fourth, last) = cluster.simulation, cluster.names
    simulation.isolate([first, last])
    cluster.send(first, "SET {t}a 0")
    simulation.run_for(0.02)
    simulation.crash(first, power=True)
    simulation.nodes[last].pause()
    simulation.network.heal()
    for name in (second, third, fourth):
        simulation.reset_connections(first, name)
    simulation.run_for(0.1)
    cluster.write(third, "INCR {t}a")
    simulation.run_for(2.0)
    simulation.crash(second)
    if restarts:
        simulation.restart(second)
    simulation.nodes[last].resume()
    simulation.run_for(6.0)
    assert cluster.ask(third, "INCR {t}a") == b":102\r\n"


def test_a_majority_goes_on_with_the_unknown_writes_of_two_minorities() -> None:
    cluster = started([1] * 5)
    simulation, (first, second, third, fourth, fifth) = cluster.simulation, cluster.names
    simulation.isolate([first, second])
    assert cluster.ask(first, "SET {t}a 0").startswith(b"-UNKNOWN")
    simulation.run_for(3.0)
    simulation.isolate([fifth])
    assert cluster.ask(third, "SET {t}a 5").startswith(b"-UNKNOWN")
    for name in (first, fifth):
        simulation.crash(name)
    cluster.heal()
    simulation.run_for(4.0)
    assert cluster.ask(fourth, "INCR {t}a") in (b":1\r\n", b":6\r\n")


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
