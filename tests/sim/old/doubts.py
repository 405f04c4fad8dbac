"""A quorum write of unknown outcome is whole or absent, and never comes back over later writes."""

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from attrs import define, evolve

from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.cluster.peers import deltas
from trio_dynomite.cluster.peers.replica import Replica
from trio_dynomite.commands.memcached.rows import INCR, MA, STORING
from trio_dynomite.commands.row import Row
from trio_dynomite.config.settings import Limits, Repair, Storage
from trio_dynomite.coordinator.engine import Engine
from trio_dynomite.coordinator.replication.doubt import Doubt
from trio_dynomite.coordinator.replication.doubts import Doubts
from trio_dynomite.coordinator.replication.terms import Terms
from trio_dynomite.data.stamp import COUNTER_BITS
from trio_dynomite.model import Level
from trio_dynomite.node.store_factory import make_snapshotter
from trio_dynomite.server.report.troubles import Troubles
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.folder import SNAPSHOT
from trio_dynomite.storage.remote.batched import BatchedStore
from trio_dynomite.storage.store import Store
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.contents import contents, parsed, record_on
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.space import Space

ONE, QUORUM = Level.DC_ONE, Level.DC_QUORUM
TRANSFER = "SET {t}a 90; SET {t}b 110"


@define
class Cluster:
    simulation: Simulation
    names: tuple[str, ...]
    """The replicas of the keys in the first datacenter, in the order in which they become primary."""

    def send(self, name: str, text: str, level: Level = QUORUM) -> list[bytes]:
        """Send a command, or a transaction. The list gets the reply."""
        commands, replies = [one.encode().split() for one in text.split(";")], list[bytes]()
        if len(commands) > 1:
            self.simulation.transact(name, level, commands, replies.append)
        else:
            self.simulation.call(name, level, commands[0], replies.append)
        return replies

    def ask(self, name: str, text: str, level: Level = QUORUM) -> bytes:
        replies = self.send(name, text, level)
        for _ in range(100):
            if not replies:
                self.simulation.run_for(0.05)
        return replies[0]

    def write(self, name: str, text: str, level: Level = QUORUM) -> None:
        assert not (reply := self.ask(name, text, level)).startswith(b"-"), reply
        self.simulation.run_for(0.1)

    def write_unnoticed(self, text: str) -> None:
        """Write through the primary. The second replica acknowledges the write, and loses it."""
        own, merge = self.simulation.nodes[self.names[1]].engine.replica, Replica.merge_effects
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Replica, "merge_effects", lambda it, *sent: [] if it is own else merge(it, *sent))
            self.write(self.names[0], text)

    def lose(self, name: str, text: str, level: Level = QUORUM) -> None:
        """Cut a primary off, let it write, and wait for the failover."""
        self.simulation.isolate([name])
        assert self.ask(name, text, level).startswith(b"-UNKNOWN")
        self.simulation.run_for(1.5)

    def heal(self) -> None:
        self.simulation.network.heal()
        self.simulation.run_for(2.5)

    def held(self, keys: str = "abc") -> list[Any]:
        """The values on which all running nodes agree."""
        (values,) = {
            tuple(contents(record_on(node.engine)(b"{t}%c" % key), node.wall_ms()) for key in keys.encode())
            for node in self.simulation.nodes.values()
            if node.is_up
        }
        return list(values)

    def logged(self, event: str) -> int:
        return sum(f" {event} " in note for note in self.simulation.notes)


def started(*racks: list[int], prepare: Callable[[Simulation], None] = lambda simulation: None) -> Cluster:
    simulation = Simulation(layout(*racks or ([1, 1, 1],)), 3)
    prepare(simulation)
    simulation.start()
    cluster = Cluster(simulation, simulation.nodes["d1r1n1"].engine.table.of_key(b"{t}").local_names)
    cluster.write(cluster.names[0], "MSET {t}a 100 {t}b 100 {t}c 100")
    return cluster


def overruled(cluster: Cluster, level: Level = QUORUM) -> None:
    """The first primary has a transfer from a to b, and its successor one from a to c."""
    cluster.lose(cluster.names[0], TRANSFER, level)
    cluster.write(cluster.names[1], "SET {t}a 95; SET {t}c 105")


WITHDRAWN = [b"95", b"100", b"105"]


@pytest.mark.parametrize("level", [QUORUM, Level.DC_SAFE_QUORUM], ids=lambda level: level.name)
@pytest.mark.parametrize("racks", [3, 5])
def test_an_overruled_transaction_is_withdrawn(racks: int, level: Level) -> None:
    cluster = started([1] * racks)
    if racks == 3:
        overruled(cluster, level)
    else:  # a transaction would go to the borrower
        cluster.lose(cluster.names[0], "MSET {t}a 90 {t}b 110", level)
        cluster.write(cluster.names[1], "MSET {t}a 95 {t}c 105")
    cluster.heal()
    assert cluster.held() == WITHDRAWN
    assert cluster.logged("doubt.withdrawn") == 1


@pytest.mark.parametrize("is_overruled", [False, True])
def test_a_doubt_ends_although_the_cache_soon_drops_its_records(
    is_overruled: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(slow_disk, "_AT_HAND", 0)
    cluster = started(prepare=Simulation.give_slow_disks)
    first = cluster.names[0]
    cluster.simulation.run_for(1.0)
    if is_overruled:
        overruled(cluster)
    else:
        cluster.lose(first, TRANSFER)

    cluster.simulation.network.heal()
    for _ in range(250):
        cluster.simulation.nodes[first].engine.store._book.cache.clear()
        cluster.simulation.run_for(0.01)

    assert cluster.logged("doubt.withdrawn" if is_overruled else "doubt.kept") == 1
    assert cluster.held() == (WITHDRAWN if is_overruled else [b"90", b"110", b"100"])


def test_a_batch_that_waits_is_stored_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """With Redis as storage, each commit is followed by another end of the turn."""
    cluster = started()
    first = cluster.names[0]
    node, stored = cluster.simulation.nodes[first], []
    cluster.simulation.isolate([first])
    cluster.send(first, TRANSFER)
    monkeypatch.setattr(type(node.engine.store), "keep_unsettled", lambda store: stored.append(1))

    cluster.send(first, "SET {t}a 1", ONE)
    for _ in range(3):
        node.turn(lambda: None)

    assert len(stored) == 1


def test_a_frame_that_arrives_after_the_failover_is_dropped() -> None:
    cluster = started()
    first, second, _ = cluster.names
    node = cluster.simulation.nodes[first]
    cluster.simulation.isolate([first])
    cluster.send(first, TRANSFER)
    cluster.simulation.run_for(0.05)
    node.pause()  # so that it does not end its connections
    cluster.simulation.run_for(2.0)
    cluster.write(second, "SET {t}a 95; SET {t}c 105")
    sent = cluster.simulation.nodes[second].engine.roster.acceptors
    (late,) = [one for one in sent if one.name == first]
    frames = late._frames
    cluster.heal()
    assert late._frames > frames
    node.resume()
    cluster.heal()
    assert cluster.held() == WITHDRAWN


def test_a_transaction_is_kept_if_no_other_primary_has_written() -> None:
    cluster = started()
    cluster.lose(cluster.names[0], TRANSFER)
    cluster.heal()
    assert cluster.held() == [b"90", b"110", b"100"]


@pytest.mark.parametrize("reset", ["SET {t}a 0", "DEL {t}a"])
def test_an_older_write_wipes_no_increments(reset: str) -> None:
    cluster = started()
    cluster.lose(cluster.names[0], reset)
    cluster.write(cluster.names[1], "INCR {t}a")
    cluster.heal()
    assert cluster.held("a") == [b"101"]


@pytest.mark.parametrize(
    "storage", [Simulation.give_disks, Simulation.give_servers], ids=["disks", "servers"]
)
@pytest.mark.parametrize("is_in_core", [False, True])
def test_a_doubt_and_its_verdict_survive_a_crash_of_all_nodes(
    storage: Callable[[Simulation], None], is_in_core: bool
) -> None:
    cluster = started(prepare=storage)
    client = Connection.open(cluster.simulation.nodes[cluster.names[0]], QUORUM)
    cluster.simulation.run_for(1.0)  # until nothing else is left to store
    cluster.simulation.isolate(cluster.names[:1])
    if is_in_core:
        client.send([one.encode().split() for one in f"MULTI; {TRANSFER}; EXEC".split(";")], [print] * 4)
    else:
        cluster.send(cluster.names[0], TRANSFER)
    cluster.simulation.run_for(0.1)
    cluster.simulation.crash(cluster.names[0])
    cluster.simulation.run_for(1.5)
    cluster.write(cluster.names[1], "SET {t}a 95; SET {t}c 105")
    for name in cluster.names[1:]:
        cluster.simulation.crash(name)
    for name in cluster.names:
        cluster.simulation.restart(name)
    cluster.heal()
    cluster.simulation.run_for(2.0)
    assert cluster.held() == WITHDRAWN


@pytest.mark.parametrize("is_urgent", [False, True], ids=["at the end of the turn", "within the turn"])
@pytest.mark.parametrize("storage", ["server", "disk"])
def test_a_write_that_its_primary_has_not_stored_reaches_no_replica(storage: str, is_urgent: bool) -> None:
    cluster = started(prepare=Simulation.give_servers if storage == "server" else Simulation.give_slow_disks)
    simulation, (first, second, third) = cluster.simulation, cluster.names
    node = simulation.nodes[first]
    space = (node.server or node.disk).space
    simulation.run_for(1.0)
    cluster.write(first, "MSET {t}a 100 {t}b 100")  # so that the keys are in the cache
    simulation.network.cut(first, third)
    space.fill()

    with pytest.MonkeyPatch.context() as patch:
        if is_urgent:
            end = Engine.end
            patch.setattr(Engine, "end", lambda engine: (engine.send_batches(), end(engine)))
        cluster.send(first, "MSET {t}a 90 {t}b 110")
    simulation.run_for(0.02)
    simulation.crash(first)
    simulation.crash(second)
    space.free()
    simulation.network.heal()
    simulation.restart(first)
    simulation.run_for(3.0)
    cluster.write(first, "SET {t}a 95; SET {t}c 105")
    simulation.restart(second)
    cluster.heal()

    assert cluster.held() == WITHDRAWN


def refused_while_a_replica_is_down(storage: str) -> tuple[Cluster, Space]:
    cluster = started(prepare=Simulation.give_servers if storage == "server" else Simulation.give_slow_disks)
    simulation, (first, _, third) = cluster.simulation, cluster.names
    node = simulation.nodes[first]
    space = (node.server or node.disk).space
    simulation.crash(third)
    simulation.run_for(2.5)
    cluster.write(first, "MSET {t}a 100 {t}b 100")
    space.fill()
    cluster.send(first, "MSET {t}a 90 {t}b 110")
    simulation.run_for(4.0)
    return cluster, space


@pytest.mark.parametrize("storage", ["server", "disk"])
def test_a_refused_write_is_not_kept_by_one_replica_alone(storage: str) -> None:
    cluster, space = refused_while_a_replica_is_down(storage)
    simulation, (first, second, third) = cluster.simulation, cluster.names

    simulation.crash(first)
    simulation.crash(second)
    space.free()
    simulation.restart(first)
    simulation.restart(third)
    simulation.run_for(3.0)
    cluster.write(first, "SET {t}a 95; SET {t}c 105")
    simulation.restart(second)
    cluster.heal()

    assert cluster.held() == WITHDRAWN


@pytest.mark.parametrize("storage", ["server", "disk"])
def test_a_refused_write_that_waits_for_a_replica_holds_up_no_other_key(storage: str) -> None:
    cluster, space = refused_while_a_replica_is_down(storage)
    first, second, _ = cluster.names

    for name in (first, second):
        assert cluster.ask(name, "GET {t}c") == b"$3\r\n100\r\n"
        cluster.write(name, "SET {t}d 1", ONE)
    space.free()
    cluster.simulation.run_for(6.0)

    cluster.write(second, "INCR {t}c")
    assert cluster.held("abcd") == [b"90", b"110", b"101", b"1"]


def test_the_verdict_of_a_replica_that_has_restarted_since_does_not_count(monkeypatch) -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    cluster.lose(first, TRANSFER)
    judged, doubts = [], simulation.nodes[first].engine.doubts
    monkeypatch.setattr(Doubts, "_settle_or_judge", lambda _, doubt, verdicts: judged.append([*verdicts]))
    cluster.heal()
    simulation.network.distances[third, first] = 0.2
    for is_asking in (False, True):
        while doubts.open[0].is_asking != is_asking:
            simulation.run_for(0.001)
    judged.clear()

    simulation.run_for(0.02)
    simulation.crash(second)
    simulation.restart(second)
    simulation.run_for(0.3)

    assert [peer.name for peer in judged[0]] == [third]


def test_a_stored_doubt_ends_only_with_the_withdrawal_of_its_writes(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = started(prepare=Simulation.give_servers)
    simulation, first = cluster.simulation, cluster.names[0]
    overruled(cluster)
    store = simulation.nodes[first].engine.store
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

    assert cluster.held() == WITHDRAWN


def test_a_primary_whose_storage_is_slow_does_not_take_its_peers_for_silent() -> None:
    cluster = started(prepare=Simulation.give_servers)
    node = cluster.simulation.nodes[cluster.names[0]]
    links = [peer.link for peer in node.engine.roster.peers.values()]
    node.server.pause(4.0)

    cluster.send(node.name, "MSET {t}a 90 {t}b 110")
    cluster.simulation.run_for(3.5)

    assert [(link.outbox.is_holding, link.is_open) for link in links] == [(True, True)] * 2


@pytest.mark.parametrize(("overruling", "full"), [(3, 0), (2, 2)])
def test_a_doubt_ends_if_too_few_replicas_can_keep_it_and_none_has_a_later_write(
    overruling: int, full: int
) -> None:
    cluster = started([1] * 5)
    simulation, (first, *others) = cluster.simulation, cluster.names
    engines = [simulation.nodes[name].engine for name in others]
    for engine in engines[4 - full :]:
        engine.store.failure, engine.store.has_unstored = "No space left on device", True
    simulation.run_for(1.0)
    rival, clock = engines[0].node.id, simulation.nodes[first].wall_ms() - 1 << COUNTER_BITS
    for engine in engines[:overruling]:  # they have accepted a frame of another primary
        engine.doubts.terms._raise(
            engine.doubts.terms._written, engine.table.of_key(b"{t}").spans, rival, clock
        )

    replies = cluster.send(first, "MSET {t}a 90 {t}b 110")
    for name, engine in zip(others, engines, strict=True):
        simulation.nodes[name].turn(partial(engine.doubts.fence, [engine.table.of_key(b"{t}")]))
    simulation.run_for(6.0)

    assert replies[0].startswith(b"-UNKNOWN")
    cluster.write(first, "MSET {t}a 95 {t}c 105")
    assert cluster.held() == WITHDRAWN


def test_the_doubts_of_two_primaries_end_although_only_full_replicas_would_keep_the_older() -> None:
    cluster = started([1] * 5)
    simulation, doubting = cluster.simulation, cluster.names[:2]
    engines = [simulation.nodes[name].engine for name in cluster.names]
    for engine in engines[3:]:
        engine.store.failure, engine.store.has_unstored = "No space left on device", True
    simulation.run_for(1.0)
    clock = simulation.nodes[doubting[0]].wall_ms() << COUNTER_BITS
    for engine in engines[1:3]:
        engine.terms._raise(
            engine.terms._written, engine.table.of_key(b"{t}").spans, engines[1].node.id, clock - 2
        )

    for name, engine, since in zip(doubting, engines, (clock - 5, clock - 3), strict=False):
        doubt = Doubt.on(engine.table.of_key(b"{t}"), [b"{t}a"], since, since + 1)
        simulation.nodes[name].turn(partial(engine.doubts.add, doubt))
    simulation.run_for(6.0)

    assert [len(engine.doubts.open) for engine in engines] == [0] * 5
    cluster.write(doubting[0], "SET {t}c 105")
    assert cluster.held() == [b"100", b"100", b"105"]


@pytest.mark.parametrize("racks", [3, 5])
def test_a_dropped_write_does_not_wait_for_full_replicas(racks: int) -> None:
    cluster = started([1] * racks, prepare=Simulation.give_servers)
    simulation, (first, second, *_) = cluster.simulation, cluster.names
    for name in cluster.names[racks // 2 + 1 :]:
        simulation.nodes[name].server.space.fill()
    cluster.write(first, "SET {t}a 90")
    simulation.run_for(1.0)

    replies, node = cluster.send(first, "SET {t}a 95"), simulation.nodes[second]
    node.turn(partial(node.engine.doubts.fence, [node.engine.table.of_key(b"{t}")]))
    simulation.run_for(0.5)

    assert [reply[:8] for reply in replies] == [b"-UNKNOWN"]
    cluster.write(first, "SET {t}c 105")
    assert cluster.held() == [b"95", b"100", b"105"]


def test_a_replica_that_agrees_late_counts_for_the_earlier_writes() -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    engine = simulation.nodes[first].engine
    peer, route = engine.roster.peers[third], engine.table.of_key(b"{t}")
    simulation.nodes[second].pause()
    peer.agreed -= {route.number}
    earlier = cluster.send(first, "SET {t}a 1")
    peer.agreed |= {route.number}

    later = cluster.send(first, "SET {t}b 1")
    simulation.run_for(0.3)

    assert earlier == later == [b"+OK\r\n"]


@pytest.mark.parametrize("racks", [1, 3])
async def test_a_snapshot_has_whole_transactions_when_all_nodes_are_killed(
    racks: int, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    cluster = started([1] * racks, prepare=Simulation.give_disks)
    simulation, pieces = cluster.simulation, snapshot.pieces
    node, replies = simulation.nodes[cluster.names[-1]], list[object]()
    client = Connection.open(simulation.nodes[cluster.names[0]], QUORUM)
    transfer = [line.split() for line in (b"MULTI", b"DECRBY {t}a 10", b"INCRBY {t}b 10", b"EXEC")]

    def interrupted(store: Store, facts: dict[str, Any]) -> Iterator[bytes]:
        for piece in pieces(store, facts):
            if store.watched.unsaved is not None:
                client.send(transfer, [replies.append] * 4)
                simulation.run_for(0.05)
            yield piece

    monkeypatch.setattr(snapshot, "pieces", interrupted)
    monkeypatch.setattr(snapshot, "_PAGE_BYTES", 0)
    settings = evolve(node.settings, storage=Storage(path=str(tmp_path), snapshot_every=60.0))
    saver = make_snapshotter(settings, node.engine, node.turn)
    assert saver is not None
    saver.partitioner = ""
    await saver.take()
    before = cluster.held()
    for one in simulation.nodes.values():
        simulation.crash(one.name)
        assert one.disk is not None
        one.disk.restore((saver.folder / SNAPSHOT).read_bytes() if one is node else None)
    for name in cluster.names:
        simulation.restart(name)
    cluster.heal()
    assert len(replies) > 12
    assert cluster.held() == before


@pytest.mark.parametrize("after_s", [0.05, 3.0], ids=["unsettled at its end", "in doubt before"])
async def test_a_transaction_that_began_during_a_snapshot_is_withdrawn_from_it(
    after_s: float, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    cluster = started(prepare=Simulation.give_disks)
    simulation, (first, second, _) = cluster.simulation, cluster.names
    node, pieces = simulation.nodes[first], snapshot.pieces

    def interrupted(store: Store, facts: dict[str, Any]) -> Iterator[bytes]:
        monkeypatch.undo()
        simulation.isolate([first])
        cluster.send(first, TRANSFER)
        simulation.run_for(after_s)
        return pieces(store, facts)

    monkeypatch.setattr(snapshot, "pieces", interrupted)
    settings = evolve(node.settings, storage=Storage(path=str(tmp_path), snapshot_every=60.0))
    saver = make_snapshotter(settings, node.engine, node.turn)
    assert saver is not None
    assert node.disk is not None
    saver.partitioner = ""
    await saver.take()
    simulation.crash(first)
    simulation.run_for(3.0)
    cluster.write(second, "SET {t}a 95; SET {t}c 105")
    node.disk.restore((saver.folder / SNAPSHOT).read_bytes())
    simulation.restart(first)
    cluster.heal()
    assert cluster.held() == WITHDRAWN


@pytest.mark.parametrize("gone", [1, 2], ids=["the successor", "the other replica"])
def test_one_replica_is_enough_for_a_verdict(gone: int) -> None:
    cluster = started()
    overruled(cluster)
    cluster.simulation.crash(cluster.names[gone])
    cluster.heal()
    assert cluster.held() == WITHDRAWN
    cluster.write(cluster.names[0], "INCR {t}a")


def test_two_primaries_in_doubt_need_no_third_node() -> None:
    cluster = started()
    first, second, third = cluster.names
    overruled(cluster)
    cluster.simulation.crash(third, power=True)
    assert cluster.ask(second, "SET {t}a 94; SET {t}c 106").startswith(b"-UNKNOWN")
    cluster.heal()
    assert cluster.held() == [b"94", b"100", b"106"]
    cluster.write(first, "INCR {t}a")


def test_a_write_that_the_primary_could_not_store_wipes_no_increments() -> None:
    cluster = started([1, 1, 1], prepare=Simulation.give_slow_disks)
    simulation, (first, second, third) = cluster.simulation, cluster.names
    for name in (first, third):
        simulation.nodes[name].disk.space.fill()
    cluster.send(first, "DEL {t}a")
    simulation.run_for(1.0)
    for name in cluster.names:
        simulation.crash(name)
        simulation.nodes[name].disk.space.free()
    for name in (first, third):
        simulation.restart(name)
    simulation.run_for(2.0)
    cluster.write(first, "INCR {t}a")

    simulation.restart(second)
    simulation.run_for(2.0)

    assert cluster.ask(second, "GET {t}a") == b"$3\r\n101\r\n"


@pytest.mark.parametrize(("attempts", "kept"), [(0, b"3"), (5, b"1")])
def test_two_primaries_in_doubt_do_not_wait_for_each_other(attempts: int, kept: bytes, monkeypatch) -> None:
    """The first crashes while its write is kept, which then overrules that of the second."""
    monkeypatch.setattr(f"{Doubts.__module__}._ATTEMPTS_TO_CONNECT", attempts)
    cluster = started([1, 1, 1], prepare=Simulation.give_disks)
    simulation, (first, second, _) = cluster.simulation, cluster.names
    simulation.isolate([first])
    cluster.send(first, "SET {t}a 1")
    simulation.run_for(3.0)
    with monkeypatch.context() as patch:
        patch.setattr(
            Doubts, "_offered", lambda *_: simulation.timeline.after(0, partial(simulation.crash, first))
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


def test_a_replica_that_has_not_copied_the_new_primary_is_not_enough(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = started(prepare=Simulation.give_disks)
    first, second, _ = cluster.names
    with monkeypatch.context() as patch:
        patch.setattr(Terms, "tick", lambda self: None)
        overruled(cluster)
        cluster.simulation.crash(second)
    cluster.heal()
    assert cluster.ask(first, "INCR {t}b").startswith(b"-NOREPLICAS")
    troubles = {one.kind: one.reason for one in Troubles(cluster.simulation.nodes[first].front).look()}
    assert second in troubles["writes_in_doubt"]

    cluster.simulation.restart(second)
    cluster.heal()
    assert cluster.held() == WITHDRAWN


def test_a_starting_replica_does_not_serve_without_doubtful_keys(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = started(prepare=Simulation.give_disks)
    simulation, (_, second, third) = cluster.simulation, cluster.names
    with monkeypatch.context() as patch:
        patch.setattr(Terms, "tick", lambda self: None)
        overruled(cluster)
        simulation.crash(second)
    cluster.heal()

    simulation.crash(third)
    simulation.restart(third)
    simulation.run_for(8.0)

    assert not simulation.nodes[third].is_serving
    simulation.restart(second)
    cluster.heal()
    assert cluster.held() == WITHDRAWN


def test_a_replica_that_restarted_empty_knows_who_was_overruled() -> None:
    cluster = started()
    _, second, third = cluster.names
    overruled(cluster)
    cluster.simulation.crash(third)
    cluster.simulation.restart(third)
    cluster.simulation.run_for(1.0)
    cluster.simulation.crash(second)
    cluster.heal()
    assert cluster.logged("doubt.kept") == 0


def test_a_withdrawal_from_a_replica_that_lags_loses_no_acknowledged_write() -> None:
    cluster = started([1] * 5)
    simulation, (first, second, lagging, *_) = cluster.simulation, cluster.names
    cluster.lose(first, "RPUSH {t}l unknown")
    cluster.write(second, "RPUSH {t}l copied")
    simulation.run_for(0.5)
    simulation.isolate([lagging])
    cluster.write(second, "RPUSH {t}l acknowledged")
    simulation.run_for(1.5)

    # It asks the lagging replica, and syncs with the others before it has that one's records.
    network, doubts = simulation.network, simulation.nodes[first].engine.doubts
    network.distances[lagging, first] = 0.25
    network.heal()
    simulation.isolate([first, lagging])
    for _ in range(300):
        if not any([doubt.is_asking for doubt in doubts.open]):
            simulation.run_for(0.01)
    simulation.run_for(0.1)
    network.cuts -= {pair for pair in network.cuts if first in pair}
    simulation.run_for(1.5)
    cluster.write(first, "RPUSH {t}l later")
    cluster.heal()
    assert cluster.held("l") == [(b"copied", b"acknowledged", b"later")]


def test_another_datacenter_gets_nothing_of_an_unsettled_write() -> None:
    cluster = started([1, 1, 1], [1])
    first, *others = cluster.names
    for other in others:
        cluster.simulation.network.cut(first, other)
        cluster.simulation.network.cut(other, first)
    cluster.send(first, TRANSFER)
    cluster.simulation.run_for(0.1)
    cluster.simulation.reset_connections(first, "d2r1n1")  # so that it syncs
    cluster.simulation.run_for(2.5)
    assert cluster.simulation.nodes["d2r1n1"].engine.roster.peers[first].synced
    assert parsed(cluster.ask("d2r1n1", "MGET {t}a {t}b", ONE)) == [b"100", b"100"]
    cluster.write(others[0], "SET {t}a 95; SET {t}c 105")
    cluster.heal()
    assert cluster.held() == WITHDRAWN


@pytest.mark.parametrize("has_other_source", [False, True])
def test_an_empty_node_serves_no_keys_that_a_primary_withholds(has_other_source: bool) -> None:
    cluster = started([1, 1, 1], [1])
    simulation, (first, *others), far = cluster.simulation, cluster.names, "d2r1n1"
    for other in others:
        simulation.network.cut(first, other)
        simulation.network.cut(other, first)
    cluster.send(first, TRANSFER)
    simulation.run_for(0.1)
    stopped = others[has_other_source:]
    for name in (*stopped, far):
        simulation.crash(name)
    simulation.restart(far)
    simulation.run_for(4.0)

    if has_other_source:
        assert parsed(cluster.ask(far, "MGET {t}a {t}b")) == [b"100", b"100"]
        return
    assert why_not_ready(simulation.nodes[far].engine).endswith(f"writes in doubt ({first})")
    simulation.network.heal()
    simulation.network.cut(far, others[0])  # so that it has to read the first one again
    simulation.restart(others[0])
    simulation.run_for(6.0)
    assert parsed(cluster.ask(far, "MGET {t}a {t}b")) == [b"90", b"110"]


@pytest.mark.parametrize("is_overruled", [False, True], ids=["kept", "withdrawn"])
def test_tombstones_of_a_doubt_are_collected_only_after_it(is_overruled: bool) -> None:
    simulation = Simulation(layout([1, 1, 1], [1], repair=Repair(interval=0.2, tombstone_grace=0.5)), 3)
    simulation.start()
    cluster = Cluster(simulation, simulation.nodes["d1r1n1"].engine.table.of_key(b"{t}").local_names)
    first, *others = cluster.names
    store = simulation.nodes[first].engine.store
    records = store.records[store.slot_of(b"{t}")]
    cluster.write(first, "MSET {t}a 100 {t}b 100 {t}c 100 {t}d 1; DEL {t}d")
    simulation.run_for(5.0)
    assert b"{t}d" not in records

    for other in others:
        simulation.network.cut(first, other)
        simulation.network.cut(other, first)
    cluster.send(first, "DEL {t}a; INCR {t}b; SET {t}d 5")
    simulation.run_for(6.0)
    if is_overruled:
        cluster.write(others[0], "INCR {t}c")
    assert b"{t}a" in records
    cluster.heal()
    simulation.run_for(6.0)

    kept, withdrawn = [None, b"101", b"100", b"5"], [b"100", b"100", b"101", None]
    assert cluster.held("abcd") == (withdrawn if is_overruled else kept)
    assert len(records) == 3


def test_transaction_is_withdrawn_after_a_missed_collection() -> None:
    limits = Limits(max_memory=24_000, max_memory_policy="volatile-lru")
    simulation = Simulation(evolve(layout([1, 1, 1]), limits=limits), 3)
    simulation.start()
    cluster = Cluster(simulation, simulation.nodes["d1r1n1"].engine.table.of_key(b"{t}").local_names)
    first, second, _ = cluster.names
    cluster.write(first, "RPUSH {t}a job")
    cluster.lose(first, "LMOVE {t}a {t}b LEFT LEFT")
    for at in range(200):
        cluster.send(second, f"SET {{t}}x{at} value PX 20", ONE)
    simulation.run_for(3.0)
    assert any(simulation.nodes[second].engine.store.cutoffs[:])
    cluster.heal()
    assert cluster.held("ab") == [(b"job",), None]


def test_acknowledged_writes_at_dc_one_are_not_withdrawn() -> None:
    cluster = started()
    first, second, _ = cluster.names
    cluster.simulation.isolate([first])
    cluster.simulation.nodes[first].pause()  # so that one batch has both levels
    cluster.send(first, TRANSFER)
    cluster.send(first, "SET {t}d same-batch", ONE)
    cluster.send(first, "SET {t}e unknown")
    cluster.simulation.nodes[first].resume()
    cluster.simulation.run_for(3.0)
    cluster.write(first, "APPEND {t}e -later", ONE)
    cluster.write(second, "SET {t}a 95; SET {t}c 105")
    cluster.heal()
    assert cluster.held("abcde") == [*WITHDRAWN, b"same-batch", b"unknown-later"]


def test_an_earlier_write_at_dc_one_is_not_withdrawn_with_its_key() -> None:
    cluster = started()
    first, second, _ = cluster.names
    cluster.simulation.isolate([first])
    cluster.write(first, "SADD {t}s acknowledged", ONE)
    cluster.lose(first, "SADD {t}s unknown; SET {t}b 110")
    cluster.write(second, "SADD {t}s other")
    cluster.heal()
    assert cluster.held("sb") == [{b"acknowledged", b"unknown", b"other"}, b"100"]


def test_a_stored_write_at_dc_one_is_not_withdrawn_after_a_crash() -> None:
    cluster = started(prepare=Simulation.give_disks)
    first, second, _ = cluster.names
    cluster.simulation.isolate([first])
    cluster.send(first, "SADD {t}s unknown; SET {t}b 110")
    cluster.simulation.run_for(0.05)
    cluster.write(first, "SADD {t}s acknowledged", ONE)
    cluster.simulation.run_for(0.3)
    cluster.simulation.crash(first)
    cluster.simulation.run_for(2.0)
    cluster.write(second, "SADD {t}s other")
    cluster.simulation.restart(first)
    cluster.heal()
    assert cluster.held("sb") == [{b"acknowledged", b"unknown", b"other"}, b"100"]


def test_replica_fetching_an_element_merges_whole_transactions(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    cluster.write(first, "HSET {t}h" + "".join([f" field-{at} 1" for at in range(1000)]))
    cluster.write_unnoticed("HSET {t}h x 100 y 100 z 100")

    monkeypatch.setattr(deltas, "CELLS_A_STEP", 40)  # so that it gets them in different steps
    simulation.network.cut(first, third)
    simulation.network.distances[second, first] = 0.02
    held = record_on(simulation.nodes[second].engine)
    for _ in range(30):
        cluster.send(first, "HINCRBY {t}h x 1; HINCRBY {t}h y 1; HINCRBY {t}h z 1; INCR {t}a")
        simulation.run_for(0.012)
        simulation.nodes[first].turn(simulation.nodes[first].engine.send_batches)
        fields = dict(contents(held(b"{t}h"), 0))
        assert {fields.get(name, b"100") for name in (b"x", b"y", b"z")} == {contents(held(b"{t}a"), 0)}
    assert fields[b"x"] != b"100"


@pytest.mark.parametrize("size", [1, 2000], ids=["whole", "patches"])
@pytest.mark.parametrize("is_filled", [True, False], ids=["filled", "the primary fails"])
def test_a_replica_with_a_gap_merges_all_of_a_transaction_or_nothing(size: int, is_filled: bool) -> None:
    cluster = started()
    first, second, third = cluster.names
    simulation = cluster.simulation
    cluster.write(first, "RPUSH {t}l" + " 0123456789" * size)
    for name in (first, third):
        simulation.nodes[name].engine.roster.delivery.is_on = False
    store = simulation.nodes[second].engine.store
    slot = store.slot_of(b"{t}l")
    stale = store.get(slot, b"{t}l")
    stale = (*stale[:4], stale[4].on(stale[4].shelf))
    cluster.write(first, "RPUSH {t}l missed")
    store.set(slot, b"{t}l", stale)
    simulation.network.cut(first, third)
    if not is_filled:
        simulation.network.cut(second, first)

    replies = cluster.send(first, "RPUSH {t}l new; SET {t}a new")
    simulation.run_for(0.1)
    simulation.crash(first, power=True)
    cluster.heal()

    pushed, a = cluster.held("la")
    assert (pushed[size:], a) == (((b"missed", b"new"), b"new") if is_filled else ((b"missed",), b"100"))
    assert len(replies) == is_filled


def test_a_transaction_does_not_wait_for_a_delta_that_is_held_with_it() -> None:
    cluster = started()
    simulation, (first, second, _) = cluster.simulation, cluster.names
    cluster.write(first, "ZADD {t}z" + "".join([f" 1 member-{at}" for at in range(1000)]))
    cluster.write_unnoticed("ZADD {t}z 1 missed; RPUSH {t}l missed")

    # The last one leaves between the answers to the gaps of the other two.
    simulation.network.distances[second, first] = 0.06
    increment = "ZINCRBY {t}z 1 missed"
    for text, pause_s in (
        (increment, 0.04),
        ("RPUSH {t}l new; INCR {t}a", 0.04),
        (f"{increment}; INCR {{t}}a", 1),
    ):
        cluster.send(first, text)
        simulation.run_for(pause_s)
    lag_s = simulation.nodes[first].engine.roster.peers[second].lag_s(simulation.timeline.now_s)
    assert lag_s == 0
    assert cluster.held("la") == [(b"missed", b"new"), b"102"]


@pytest.mark.parametrize("more", ["", "; SET {t}a new"], ids=["a command", "a transaction"])
def test_the_reset_of_an_expired_field_fills_no_gap(more: str) -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    cluster.write(first, "HSET {t}h stays 1 expired 1; HPEXPIRE {t}h 50 FIELDS 1 expired")
    cluster.write_unnoticed("HSET {t}h missed 1")

    # The primary hears the replica, but fails before its answer to the gap arrives.
    simulation.network.cut(first, third)
    simulation.network.distances[second, first] = 0.06
    replies = cluster.send(first, "HINCRBY {t}h missed 1" + more)
    simulation.run_for(0.03)
    cluster.send(first, "HINCRBY {t}h expired 1")
    simulation.run_for(0.005)
    simulation.nodes[first].turn(simulation.nodes[first].engine.send_batches)
    simulation.run_for(0.02)
    simulation.network.cut(first, second)
    simulation.run_for(0.1)
    simulation.crash(first, power=True)
    cluster.heal()

    missed = parsed(cluster.ask(second, "HGET {t}h missed"))
    assert (replies, missed, cluster.held("a")) == ([], b"1", [b"100"])


def test_a_hint_that_was_read_before_a_write_does_not_fill_its_gap() -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    node = simulation.nodes[first]
    cluster.write_unnoticed("RPUSH {t}l missed")

    # The hint waits for the first write, and the second one overtakes it.
    simulation.network.distances[third, first] = 0.03
    simulation.network.distances[second, first] = 0.06
    cluster.send(first, "SET {t}a new")
    simulation.run_for(0.01)
    simulation.network.cut(first, third)
    peer = node.engine.roster.peers[second]
    peer.hints.add(b"{t}l")
    node.turn(lambda: node.engine.roster.delivery.deliver(peer))
    replies = cluster.send(first, "RPUSH {t}l new")
    simulation.run_for(0.005)
    node.turn(node.engine.send_batches)
    simulation.run_for(0.04)
    simulation.network.cut(first, second)
    simulation.run_for(0.1)
    simulation.crash(first, power=True)
    cluster.heal()

    assert (replies, cluster.held("l")) == ([], [(b"missed",)])


def test_older_nodes_get_no_guarded_frames() -> None:
    cluster = started()
    cluster.simulation.nodes[cluster.names[2]].engine.own.abilities = 0
    cluster.simulation.reset_connections(cluster.names[0], cluster.names[2])
    cluster.simulation.run_for(1.0)
    cluster.lose(cluster.names[0], TRANSFER)
    cluster.heal()
    assert cluster.held() == [b"90", b"110", b"100"]
    assert cluster.logged("doubt.kept") == 0


@pytest.mark.parametrize(
    ("before", "increment", "read"),
    [
        ("INCR k; PEXPIRE k 300", "INCR k", "GET k"),
        ("SADD k a; SREM k a", "INCR k", "GET k"),
        ("SET k 0 PX 300 NX; INCR k", "SET k 0 EX 60 NX; INCR k", "GET k"),
        ("SET k 7 PX 300", "SETNX k 0; INCR k", "GET k"),
        ("HSET k f 7; PEXPIRE k 300", "HSETNX k f 0; HINCRBY k f 1", "HGET k f"),
        ("HINCRBY k f 1; PEXPIRE k 300", "HINCRBY k f 1", "HGET k f"),
        ("HSET k f 1 g 1; HPEXPIRE k 300 FIELDS 1 f", "HINCRBY k f 1", "HGET k f"),
        ("HSET k f 1; HPEXPIRE k 300 FIELDS 1 f", "HINCRBY k f 1", "HGET k f"),
        ("ZINCRBY k 1 m; PEXPIRE k 300", "ZINCRBY k 1 m", "ZSCORE k m"),
        ("SADD k a; SREM k a", "ZINCRBY k 1 m", "ZSCORE k m"),
    ],
)
def test_increments_of_two_datacenters_add_up_after_an_expiry(before: str, increment: str, read: str) -> None:
    cluster = started([1], [1])
    east, west = cluster.simulation.nodes
    cluster.simulation.nodes[west].engine.store.expires_actively = False  # it still has the value
    cluster.write(east, before)
    cluster.simulation.run_for(0.5)
    cluster.simulation.isolate([east])
    for name in (east, west, east, west, west):
        cluster.write(name, increment)
    cluster.heal()
    assert [parsed(cluster.ask(name, read)) for name in (east, west)] == [b"5", b"5"]


def send_item(simulation: Simulation, name: str, row: Row, *args: bytes) -> None:
    """Send a command of memcached for the key k."""
    request = [row.name.encode(), b"k", *args]
    simulation._submit(
        name, Level.DC_ONE, lambda _: None, lambda engine, client: engine.submit(row, request, client), None
    )


@pytest.mark.parametrize("creation", [(STORING[b"add"], b"0", b"0", b"60", b"1000"), (MA, b"N60")])
def test_memcached_counters_that_two_datacenters_create_add_up(creation: tuple) -> None:
    simulation = Simulation(layout([1], [1]), 1)
    simulation.start()
    simulation.isolate([*simulation.nodes][:1])
    for name in simulation.nodes:
        send_item(simulation, name, *creation)
        send_item(simulation, name, INCR, b"2")
    simulation.network.heal()
    simulation.run_for(2.0)
    assert {simulation.ask(name, Level.DC_ONE, b"GET", b"k") for name in simulation.nodes} == {b"$1\r\n4\r\n"}


@pytest.mark.parametrize(
    ("increment", "read"), [(b"HINCRBY k f 1", b"HGET k f"), (b"ZINCRBY k 1 f", b"ZSCORE k f")]
)
def test_increments_after_an_expiry_add_up_if_one_before_it_was_unseen(increment: bytes, read: bytes) -> None:
    simulation = Simulation(layout([1], [1]), 1)
    simulation.start()
    first, second = simulation.nodes
    for request in (increment, b"PEXPIRE k 1000"):
        simulation.ask(first, Level.DC_EACH_SAFE_QUORUM, *request.split())
    simulation.isolate([first])
    simulation.ask(first, Level.DC_ONE, *increment.split())
    simulation.run_for(1.5)
    for name in (first, second, second):
        simulation.ask(name, Level.DC_ONE, *increment.split())
    simulation.network.heal()
    simulation.run_for(2.0)
    assert {simulation.ask(name, Level.DC_ONE, *read.split()) for name in (first, second)} == {b"$1\r\n3\r\n"}


@pytest.mark.parametrize(
    ("steps", "end", "read"),
    [
        ("INCR k; EXPIRE k 600", "DEL k", "GET k"),
        ("INCR k; PEXPIREAT k {at}", "", "GET k"),
        ("SET k 0 PXAT {at} NX; INCR k", "", "GET k"),
        ("HINCRBY k f 1; HEXPIRE k 600 FIELDS 1 f", "HDEL k f", "HGET k f"),
        ("HINCRBY k f 1; HPEXPIREAT k {at} FIELDS 1 f", "", "HGET k f"),
        ("HSET k {node} 1; HINCRBY k f 1; PEXPIREAT k {at}", "", "HGET k f"),
    ],
)
def test_limiter_in_two_datacenters_counts_after_its_window_ends(steps: str, end: str, read: str) -> None:
    """A deletion replaces the increments of one round trip. An expiry replaces none."""
    cluster = started([1], [1])
    simulation = cluster.simulation
    east, west = simulation.nodes
    simulation.network.distances[east, west] = simulation.network.distances[west, east] = 0.05

    def hit(times: int, at_ms: int) -> None:
        for name in [east, west] * times:
            cluster.send(name, steps.format(node=name, at=at_ms), ONE)
            simulation.run_for(0.01)

    at_ms = simulation.nodes[east].wall_ms() + 505
    hit(25, at_ms)
    simulation.run_for(0.01)
    if end:
        cluster.send(east, end, ONE)
    hit(50, at_ms + 60_000)
    simulation.run_for(0.5)
    (count,) = {int(parsed(cluster.ask(name, read))) for name in (east, west)}
    assert 85 <= count <= 100 if end else count == 100


@pytest.mark.parametrize(
    ("delete", "expire", "write", "read"),
    [
        ("DEL k", "EXPIRE k 600", "INCR k", "GET k"),
        ("DEL k", "EXPIRE k 600", "HINCRBY k f 1", "HGET k f"),
        ("HDEL k f", "HEXPIRE k 600 FIELDS 1 f", "HINCRBY k f 1", "HGET k f"),
        ("DEL k", "EXPIRE k 600", "SADD k {node}", "SCARD k"),
    ],
)
def test_expire_that_crosses_a_deletion_deletes_nothing_later(
    delete: str, expire: str, write: str, read: str
) -> None:
    cluster = started([1], [1])
    simulation = cluster.simulation
    east, west = simulation.nodes
    cluster.write(east, write.format(node="old"))
    simulation.network.distances[east, west] = simulation.network.distances[west, east] = 0.1
    steps = [(east, delete, 0.05), (east, write, 0.01), (west, expire, 0.06), (west, write, 1.0)]
    for name, text, then_s in steps:
        cluster.send(name, text.format(node=name), ONE)
        simulation.run_for(then_s)
    assert [int(parsed(cluster.ask(name, read))) for name in (east, west)] == [2, 2]


def test_member_that_was_added_after_a_deletion_outlives_the_expiry_before_it() -> None:
    cluster = started([1], [1])
    simulation = cluster.simulation
    east, west = simulation.nodes
    cluster.write(east, "SADD k old")
    simulation.network.distances[east, west] = simulation.network.distances[west, east] = 0.3
    steps = [
        (west, "PEXPIRE k 30", 0.2),
        (west, "DEL k", 0.05),
        (east, "SADD k a", 0.5),
        (east, "SADD k b", 1),
    ]
    for name, text, then_s in steps:
        cluster.send(name, text, ONE)
        simulation.run_for(then_s)
    assert [parsed(cluster.ask(name, "SCARD k", Level.DC_EACH_SAFE_QUORUM)) for name in (east, west)] == [
        2,
        2,
    ]


def test_node_that_is_back_lets_the_other_primary_finish_its_writes() -> None:
    """The third replica drops them once the node has read it."""
    simulation, replies = Simulation(layout([1, 1, 1]), 1), []
    simulation.start()
    first, second, third = simulation.nodes
    simulation.crash(first)
    simulation.run_for(2.5)
    simulation.network.distances[second, third] = 0.08
    simulation.restart(first)
    for at in range(300):
        simulation.call(second, Level.DC_QUORUM, [b"SET", b"k%d" % at, b"v"], replies.append)
        simulation.run_for(0.005)
    simulation.run_for(2.5)
    assert replies == [b"+OK\r\n"] * 300
    assert first in simulation.nodes[second].engine.own.primaries
