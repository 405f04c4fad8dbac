"""The rules of `UncommittedTails` and `UncommittedWrites` in states that only a hook can bring about."""

from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from tests.unit.simulated.accounts import ONE, ROLLED_BACK, TRANSFER, Cluster, started, superseded
from trio_dynomite.cluster.links.broadcast import Reply
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.coordinator.replication.tail import UncommittedTail
from trio_dynomite.coordinator.replication.tails import UncommittedTails
from trio_dynomite.data.stamp import COUNTER_BITS
from trio_dynomite.protocol.calls import KeepWrites
from trio_dynomite.protocol.frames import decode_body, encode_body
from trio_dynomite.storage.remote.batched import BatchedStore
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.contents import contents, record_on
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]


@pytest.mark.parametrize("is_superseded", [False, True])
def test_unknown_write_is_resolved_although_the_cache_soon_drops_its_records(
    is_superseded: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(slow_disk, "_AT_HAND", 0)
    cluster = started(prepare=Simulation.give_slow_disks)
    first = cluster.names[0]
    cluster.simulation.run_for(1.0)
    if is_superseded:
        superseded(cluster)
    else:
        cluster.lose(first, TRANSFER)

    cluster.simulation.network.heal()
    for _ in range(250):
        cluster.simulation.nodes[first].coordinator.store._book.cache.clear()
        cluster.simulation.run_for(0.01)

    assert cluster.logged("doubt.withdrawn" if is_superseded else "doubt.kept") == 1
    assert cluster.held() == (ROLLED_BACK if is_superseded else [b"90", b"110", b"100"])
    for node in cluster.simulation.nodes.values():
        node.disk.close()


def test_unacknowledged_batch_is_stored_only_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """With Redis as storage, each commit is followed by another end of the turn."""
    cluster = started()
    first = cluster.names[0]
    node, stored = cluster.simulation.nodes[first], []
    cluster.simulation.isolate([first])
    cluster.send(first, TRANSFER)
    monkeypatch.setattr(
        type(node.coordinator.store.metadata), "keep_uncommitted", lambda metadata: stored.append(1)
    )

    cluster.send(first, "SET {t}a 1", ONE)
    for _ in range(3):
        node.turn(lambda: None)

    assert len(stored) == 1


def test_batch_under_way_is_stored_as_the_tail_that_its_failure_makes() -> None:
    cluster = started()
    first = cluster.names[0]
    node = cluster.simulation.nodes[first]
    uncommitted = node.coordinator.uncommitted
    cluster.simulation.isolate([first])
    cluster.send(first, TRANSFER)
    under_way = decode_body(node.coordinator.store.metadata.uncommitted())[0]

    (queue,) = uncommitted.in_flight.uncommitted.values()
    node.turn(queue.batches[0].expire)

    (tail,) = uncommitted.tails.open
    assert len(tail.keys) == 2
    assert under_way == decode_body(encode_body([tail.packed()]))


def test_vote_on_an_unknown_write_is_ignored_if_its_replica_has_restarted_since(monkeypatch) -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    cluster.lose(first, TRANSFER)
    judged, tails = [], simulation.nodes[first].coordinator.uncommitted.tails
    monkeypatch.setattr(
        UncommittedTails, "_settle_or_judge", lambda _, tail, verdicts: judged.append([*verdicts])
    )
    cluster.heal()
    simulation.network.distances[third, first] = 0.2
    for is_asking in (False, True):
        while tails.open[0].is_asking != is_asking:
            simulation.run_for(0.001)
    judged.clear()

    simulation.run_for(0.02)
    simulation.crash(second)
    simulation.restart(second)
    simulation.run_for(0.3)

    assert [peer.name for peer in judged[0]] == [third]


def test_unknown_write_is_still_rolled_back_after_a_crash_during_its_rollback(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = started(prepare=Simulation.give_servers)
    simulation, first = cluster.simulation, cluster.names[0]
    superseded(cluster)
    store = simulation.nodes[first].coordinator.store
    must_wait = property(lambda one: one is store and cluster.logged("doubt.withdrawn") == 1)

    with monkeypatch.context() as patch:
        patch.setattr(BatchedStore, "_must_wait", must_wait)  # as behind a busy key
        simulation.network.heal()
        while not cluster.logged("doubt.withdrawn"):
            simulation.run_for(0.005)
        simulation.crash(first)
    simulation.run_for(0.1)
    simulation.restart(first)
    cluster.heal()

    assert cluster.held() == ROLLED_BACK


@pytest.mark.thorough
@pytest.mark.parametrize(("superseding", "full"), [(3, 0), (2, 2)])
def test_unknown_write_is_rolled_back_if_too_few_replicas_can_store_it(superseding: int, full: int) -> None:
    cluster = started([1] * 5)
    simulation, (first, *others) = cluster.simulation, cluster.names
    coordinators = [simulation.nodes[name].coordinator for name in others]
    for coordinator in coordinators[4 - full :]:
        coordinator.store.health.failure, coordinator.store.health.has_unstored = (
            "No space left on device",
            True,
        )
    simulation.run_for(1.0)
    rival, clock = coordinators[0].node.id, simulation.nodes[first].wall_ms() - 1 << COUNTER_BITS
    for coordinator in coordinators[:superseding]:  # they have accepted a frame of another primary
        coordinator.uncommitted.tails.terms._raise(
            coordinator.uncommitted.tails.terms._written,
            coordinator.table.of_key(b"{t}").spans,
            rival,
            clock,
        )

    replies = cluster.send(first, "SET {t}a 90")
    for name, coordinator in zip(others, coordinators, strict=True):
        simulation.nodes[name].turn(
            partial(coordinator.uncommitted.tails.fence, [coordinator.table.of_key(b"{t}")])
        )
    simulation.run_for(6.0)

    assert replies[0].startswith(b"-UNKNOWN")
    cluster.write(first, "MSET {t}a 95 {t}c 105")
    assert cluster.held() == ROLLED_BACK


@pytest.mark.thorough
def test_unknown_writes_of_two_primaries_are_resolved_although_two_replicas_are_full() -> None:
    cluster = started([1] * 5)
    simulation, with_tails = cluster.simulation, cluster.names[:2]
    coordinators = [simulation.nodes[name].coordinator for name in cluster.names]
    for coordinator in coordinators[3:]:
        coordinator.store.health.failure, coordinator.store.health.has_unstored = (
            "No space left on device",
            True,
        )
    simulation.run_for(1.0)
    clock = simulation.nodes[with_tails[0]].wall_ms() << COUNTER_BITS
    for coordinator in coordinators[1:3]:
        coordinator.uncommitted.tails.terms._raise(
            coordinator.uncommitted.tails.terms._written,
            coordinator.table.of_key(b"{t}").spans,
            coordinators[1].node.id,
            clock - 2,
        )

    for name, coordinator, since in zip(with_tails, coordinators, (clock - 5, clock - 3), strict=False):
        tail = UncommittedTail.on(coordinator.table.of_key(b"{t}"), [b"{t}a"], since, since + 1)
        simulation.nodes[name].turn(partial(coordinator.uncommitted.tails.add, tail))
    simulation.run_for(6.0)

    assert [len(coordinator.uncommitted.tails.open) for coordinator in coordinators] == [0] * 5
    cluster.write(with_tails[0], "SET {t}c 105")
    assert cluster.held() == [b"100", b"100", b"105"]


@pytest.mark.sampled
@pytest.mark.parametrize("racks", [3, 5])
def test_a_dropped_write_does_not_wait_for_full_replicas(racks: int) -> None:
    cluster = started([1] * racks, prepare=Simulation.give_servers)
    simulation, (first, second, *_) = cluster.simulation, cluster.names
    for name in cluster.names[racks // 2 + 1 :]:
        simulation.nodes[name].server.space.fill()
    cluster.write(first, "SET {t}a 90")
    simulation.run_for(1.0)

    replies, node = cluster.send(first, "SET {t}a 95"), simulation.nodes[second]
    node.turn(partial(node.coordinator.uncommitted.tails.fence, [node.coordinator.table.of_key(b"{t}")]))
    simulation.run_for(0.5)

    assert [reply[:8] for reply in replies] == [b"-UNKNOWN"]
    cluster.write(first, "SET {t}c 105")
    assert cluster.held() == [b"95", b"100", b"105"]


def test_a_replica_that_agrees_late_counts_for_the_earlier_writes() -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    coordinator = simulation.nodes[first].coordinator
    peer, replica_set = coordinator.roster.peers[third], coordinator.table.of_key(b"{t}")
    simulation.nodes[second].pause()
    peer.sync.agreed -= {replica_set.number}
    earlier = cluster.send(first, "SET {t}a 1")
    peer.sync.agreed |= {replica_set.number}

    later = cluster.send(first, "SET {t}b 1")
    simulation.run_for(0.3)

    assert earlier == later == [b"+OK\r\n"]


@pytest.mark.thorough
@pytest.mark.parametrize(("attempts", "kept"), [(0, b"3"), (5, b"1")])
def test_two_primaries_with_unknown_writes_do_not_wait_for_each_other(
    attempts: int, kept: bytes, monkeypatch
) -> None:
    """The first crashes while its write is kept, which then supersedes that of the second."""
    monkeypatch.setattr(f"{UncommittedTails.__module__}._ATTEMPTS_TO_CONNECT", attempts)
    cluster = started([1, 1, 1], prepare=Simulation.give_disks)
    simulation, (first, second, _) = cluster.simulation, cluster.names
    simulation.isolate([first])
    cluster.send(first, "SET {t}a 1")
    simulation.run_for(3.0)
    with monkeypatch.context() as patch:
        patch.setattr(
            UncommittedTails,
            "_offered",
            lambda *_: simulation.timeline.after(0, partial(simulation.crash, first)),
        )
        simulation.network.heal()
        while simulation.nodes[first].is_up:
            simulation.run_for(0.01)
    simulation.run_for(0.2)  # until the others have noticed the crash
    cluster.write(second, "SET {t}b 2")
    simulation.isolate([second])
    cluster.send(second, "SET {t}a 3")
    simulation.run_for(3.0)

    simulation.network.heal()
    simulation.restart(first)
    simulation.run_for(5.0)

    assert [cluster.ask(name, "GET {t}a") for name in cluster.names] == [b"$1\r\n%b\r\n" % kept] * 3
    assert cluster.ask(first, "GET {t}b") == b"$1\r\n2\r\n"


def test_the_first_write_of_a_run_is_not_taken_for_one_of_an_earlier_run() -> None:
    cluster = started([1] * 5, prepare=lambda simulation: simulation.give_disks())
    simulation, first = cluster.simulation, cluster.names[0]
    simulation.crash(first)
    simulation.restart(first)
    simulation.run_for(3.0)
    simulation.isolate(cluster.names[:2])

    assert cluster.ask(first, "INCR {t}a").startswith(b"-UNKNOWN")

    author, replica = (simulation.nodes[name].coordinator for name in cluster.names[:2])
    (tail,) = author.uncommitted.tails.open
    # Otherwise, all replicas that accept its offer would mark it as unresolved, and wait for each other.
    assert not replica.uncommitted.tails.terms.has_restarted(tail.spans, author.node.id, tail.since)
    assert author.uncommitted.tails.terms.has_own_writes(tail.since)


@pytest.mark.thorough
def test_write_that_only_a_minority_has_accepted_late_is_rolled_back(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = started([1] * 5)
    simulation, (first, second, third, *_) = cluster.simulation, cluster.names
    cluster.lose(first, "SET {t}a 0")
    send = UncommittedTails._send

    def offer_only_to_third(tails: UncommittedTails, call: Any, peer: Peer, answer: Reply) -> None:
        if not isinstance(call, KeepWrites) or peer.name == third:
            send(tails, call, peer, answer)

    monkeypatch.setattr(UncommittedTails, "_send", offer_only_to_third)
    simulation.network.heal()
    for _ in range(5000):
        if not simulation.nodes[third].coordinator.uncommitted.tails.open:
            simulation.run_for(0.001)
    simulation.isolate([first, third])
    simulation.crash(first)
    monkeypatch.undo()
    simulation.run_for(3.0)
    assert cluster.ask(second, "INCR {t}a") == b":101\r\n"
    cluster.heal()
    assert (cluster.held("a"), cluster.logged("doubt.withdrawn")) == ([b"101"], 1)


def run_until(cluster: Cluster, is_reached: Callable[[], object]) -> None:
    assert cluster.simulation.timeline.run_while(lambda: not is_reached(), 3.0)


def mend(cluster: Cluster, *cuts: tuple[str, str]) -> None:
    cluster.simulation.network.cuts -= set(cuts)
    for pipe in list(cluster.simulation.network.pipes):
        pipe.resend()


def keep_a_write_without_the_third(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only the first two replicas know of a write of the second. The first is primary again."""
    simulation, (first, second, third) = cluster.simulation, cluster.names
    ignorant, send = simulation.nodes[third].coordinator, UncommittedTails._send

    def spare_third(tails: UncommittedTails, call: Any, peer: Peer, answer: Reply) -> None:
        if isinstance(call, KeepWrites) and peer.name == third:
            tails.roster.turn.soon(partial(answer, None))  # as if its disk were full
        else:
            send(tails, call, peer, answer)

    simulation.isolate([first])
    simulation.run_for(1.5)
    with monkeypatch.context() as patch:
        patch.setattr(UncommittedTails, "_send", spare_third)
        cluster.send(second, "SET {t}d 1")
        simulation.nodes[third].turn(
            partial(ignorant.uncommitted.tails.fence, [ignorant.table.of_key(b"{t}")])
        )
        mend(cluster, (first, third), (third, first))  # before they could tell it with a new connection
        simulation.run_for(1.0)
        simulation.network.heal()
        run_until(cluster, lambda: cluster.logged("doubt.kept"))
    simulation.run_for(0.5)


def test_write_that_a_rollback_gets_back_supersedes_a_primary_that_has_not_read_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A trace of `test_failover_model.py`. Both transfers were kept, and the accounts had 310."""
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    former, successor, replica = (simulation.nodes[name].coordinator for name in cluster.names)
    simulation.forbid_tunnels()
    keep_a_write_without_the_third(cluster, monkeypatch)

    # The frames of the first arrive just after it was replaced.
    for name in (second, third):
        simulation.bar_calls(name, first, "drop")
    simulation.run_for(0.75)
    simulation.network.cuts |= {(first, second), (first, third)}
    cluster.send(first, TRANSFER)
    run_until(cluster, lambda: successor.table.of_key(b"{t}").is_ready)
    mend(cluster, (first, second), (first, third))

    # The third accepts its offer, and neither of the others hears of that.
    run_until(cluster, lambda: contents(record_on(replica)(b"{t}b"), 0) == b"110")
    simulation.network.cut(third, second)
    for pipe in [pipe for pipe in simulation.network.pipes if pipe.call == (first, third)]:
        simulation._reset(pipe)
    run_until(cluster, lambda: cluster.logged("doubt.withdrawn"))
    assert contents(record_on(former)(b"{t}b"), 0) == b"110"

    cluster.send(second, "SET {t}a 95; SET {t}c 105")
    del simulation.network.barred[second, first]
    mend(cluster, (third, second))
    run_until(cluster, lambda: successor.uncommitted.tails.open)
    run_until(cluster, lambda: not successor.uncommitted.tails.open)
    cluster.heal()

    assert cluster.held() == [b"90", b"110", b"100"]
