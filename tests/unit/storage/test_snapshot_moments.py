"""A snapshot is of one moment, whatever happens to transactions and uncommitted tails between its frames."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import trio
from attrs import evolve

from tests.unit.simulated.accounts import QUORUM, ROLLED_BACK, TRANSFER, Cluster, started
from trio_dynomite.config.settings import Storage
from trio_dynomite.node.store_factory import make_snapshotter
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.folder import SNAPSHOT
from trio_dynomite.storage.store import Store
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.contents import contents, parsed, record_on
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]


async def saved(
    cluster: Cluster, name: str, folder: Path, meanwhile: Callable[[], None] | None = None
) -> bytes:
    """Return a node's snapshot. `meanwhile` is called after its first frame."""
    node, pieces = cluster.simulation.nodes[name], snapshot.pieces
    settings = evolve(node.settings, storage=Storage(engine="memory", path=str(folder), snapshot_every=60.0))
    saver = make_snapshotter(settings, node.coordinator, node.turn)
    assert saver is not None
    saver.partitioner = ""

    def interrupted(store: Store, facts: dict[str, Any]) -> Iterator[bytes]:
        patch.undo()
        made = pieces(store, facts)
        yield next(made)
        if meanwhile is not None:
            meanwhile()
        yield from made

    async def pause(seconds: float) -> None:
        cluster.simulation.run_for(seconds)

    with pytest.MonkeyPatch.context() as patch, pytest.MonkeyPatch.context() as virtual:
        patch.setattr(snapshot, "pieces", interrupted)
        virtual.setattr(trio, "sleep", pause)
        await saver.take()
    return (saver.folder / SNAPSHOT).read_bytes()


def restart_all(cluster: Cluster, snapshots: list[bytes]) -> None:
    simulation = cluster.simulation
    for name, data in zip(cluster.names, snapshots, strict=True):
        simulation.crash(name)
        disk = simulation.nodes[name].disk
        assert disk is not None
        disk.restore(data)
    for name in cluster.names:
        simulation.restart(name)
    cluster.heal()
    simulation.run_for(2.0)


async def test_a_snapshot_records_a_failover_during_its_writing(tmp_path: Path) -> None:
    cluster = started(prepare=Simulation.give_disks)
    first, second, third = cluster.names
    oldest = await saved(cluster, third, tmp_path)
    cluster.lose(first, TRANSFER)
    unresolved = await saved(cluster, first, tmp_path)
    newest = await saved(
        cluster, second, tmp_path, lambda: cluster.write(second, "SET {t}a 95; SET {t}c 105")
    )
    restart_all(cluster, [unresolved, newest, oldest])
    assert cluster.held() == ROLLED_BACK


async def test_snapshot_omits_an_unknown_outcome_that_was_resolved_while_it_was_written(
    tmp_path: Path,
) -> None:
    cluster = started(prepare=Simulation.give_disks)
    first, *others = cluster.names
    cluster.lose(first, TRANSFER)
    cluster.write(others[0], "SET {t}a 95; SET {t}c 105")
    cluster.simulation.run_for(0.5)
    older = [await saved(cluster, name, tmp_path) for name in others]

    def go_on() -> None:
        cluster.heal()
        cluster.write(first, "SET {t}b 80; SET {t}c 125")

    restart_all(cluster, [await saved(cluster, first, tmp_path, go_on), *older])
    assert cluster.held() == [b"95", b"80", b"125"]


@pytest.mark.thorough
async def test_snapshot_never_holds_half_of_a_replica_sync(tmp_path: Path) -> None:
    cluster = started(prepare=Simulation.give_disks)
    simulation, (*others, third) = cluster.simulation, cluster.names
    cluster.write(others[0], "HSET {t}h" + "".join([f" field-{at} 1" for at in range(1000)]))
    older = [await saved(cluster, name, tmp_path) for name in others]
    simulation.isolate([third])
    simulation.run_for(3.0)
    cluster.write(others[0], "HSET {t}h moved 10; SET {t}a 90")  # a large hash comes in a later step
    for name in others:
        simulation.nodes[name].coordinator.roster.peers[third].hints.clear()
        simulation.network.distances[name, third] = 0.02

    def return_and_get_the_string() -> None:
        simulation.network.heal()
        held = record_on(simulation.nodes[third].coordinator)
        for _ in range(1000):
            if contents(held(b"{t}a"), 0) != b"90":
                simulation.run_for(0.005)

    restart_all(cluster, [*older, await saved(cluster, third, tmp_path, return_and_get_the_string)])
    assert parsed(cluster.ask(third, "GET {t}a; HGET {t}h moved")) == [b"90", b"10"]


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
    settings = evolve(
        node.settings, storage=Storage(engine="memory", path=str(tmp_path), snapshot_every=60.0)
    )
    saver = make_snapshotter(settings, node.coordinator, node.turn)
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


@pytest.mark.parametrize("after_s", [0.05, 3.0], ids=["uncommitted at its end", "unresolved before"])
async def test_unconfirmed_transaction_in_a_snapshot_is_rolled_back_after_a_restart(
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
    settings = evolve(
        node.settings, storage=Storage(engine="memory", path=str(tmp_path), snapshot_every=60.0)
    )
    saver = make_snapshotter(settings, node.coordinator, node.turn)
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
    assert cluster.held() == ROLLED_BACK
