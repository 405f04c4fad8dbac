"""Transactions are whole when all nodes are killed, and start from snapshots of different moments."""

import os
import random
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import trio
from attrs import evolve

from tests.sim.old import spanning
from tests.sim.old.doubts import TRANSFER, WITHDRAWN, Cluster, started
from trio_dynomite.config.settings import Storage
from trio_dynomite.model import Level, NodeState
from trio_dynomite.node.store_factory import make_snapshotter
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.folder import SNAPSHOT
from trio_dynomite.storage.store import Store
from trio_dynomite.testing.contents import contents, parsed, record_on
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")


async def saved(
    cluster: Cluster, name: str, folder: Path, meanwhile: Callable[[], None] | None = None
) -> bytes:
    """Return a node's snapshot. `meanwhile` is called after its first frame."""
    node, pieces = cluster.simulation.nodes[name], snapshot.pieces
    settings = evolve(node.settings, storage=Storage(path=str(folder), snapshot_every=60.0))
    saver = make_snapshotter(settings, node.engine, node.turn)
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


async def test_snapshot_records_a_failover_during_its_writing(tmp_path: Path) -> None:
    cluster = started(prepare=Simulation.give_disks)
    first, second, third = cluster.names
    oldest = await saved(cluster, third, tmp_path)
    cluster.lose(first, TRANSFER)
    doubtful = await saved(cluster, first, tmp_path)
    newest = await saved(
        cluster, second, tmp_path, lambda: cluster.write(second, "SET {t}a 95; SET {t}c 105")
    )
    restart_all(cluster, [doubtful, newest, oldest])
    assert cluster.held() == WITHDRAWN


async def test_a_snapshot_has_no_doubt_that_ended_while_it_was_written(tmp_path: Path) -> None:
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


async def test_a_snapshot_has_no_half_of_a_sync(tmp_path: Path) -> None:
    cluster = started(prepare=Simulation.give_disks)
    simulation, (*others, third) = cluster.simulation, cluster.names
    cluster.write(others[0], "HSET {t}h" + "".join([f" field-{at} 1" for at in range(1000)]))
    older = [await saved(cluster, name, tmp_path) for name in others]
    simulation.isolate([third])
    simulation.run_for(3.0)
    cluster.write(others[0], "HSET {t}h moved 10; SET {t}a 90")  # a large hash comes in a later step
    for name in others:
        simulation.nodes[name].engine.roster.peers[third].hints.clear()
        simulation.network.distances[name, third] = 0.02

    def return_and_get_the_string() -> None:
        simulation.network.heal()
        held = record_on(simulation.nodes[third].engine)
        for _ in range(1000):
            if contents(held(b"{t}a"), 0) != b"90":
                simulation.run_for(0.005)

    restart_all(cluster, [*older, await saved(cluster, third, tmp_path, return_and_get_the_string)])
    assert parsed(cluster.ask(third, "GET {t}a; HGET {t}h moved")) == [b"90", b"10"]


@pytest.mark.parametrize("seed", range(1 + int(os.environ.get("SIM_LONG", "0"))))
def test_rolling_clean_stop_tears_no_transaction(seed: int) -> None:
    cluster = spanning.started([2, 2, 2], prepare=Simulation.give_disks, seed=seed)
    simulation, rng, accounts = cluster.simulation, random.Random(seed), list(cluster.keys.values())
    nodes, acknowledged = rng.sample(list(simulation.nodes.values()), 6), [0]

    def note(reply: bytes) -> None:
        acknowledged[0] += reply.startswith(b"*")

    def transfer_for(steps: int) -> None:
        for _ in range(steps):
            source, target = rng.sample(accounts, 2)
            requests = [[b"DECR", source], [b"INCR", target], [b"INCR", b"transfers"]]
            name = rng.choice([node.name for node in nodes if node.is_up])
            simulation.transact(name, Level.DC_QUORUM, requests, note)
            simulation.run_for(rng.uniform(0, 0.01))

    for node in nodes:
        transfer_for(rng.randrange(1, 30))
        node.turn(partial(node.engine.set_state, NodeState.STANDBY))
        transfer_for(rng.randrange(3))
        assert node.disk is not None
        last = node.disk.back_up(is_last=True)
        simulation.crash(node.name)
        node.disk.restore(last)
    for node in rng.sample(nodes, 6):
        node.start()
        simulation.run_for(rng.uniform(0, 0.5))
    simulation.run_for(5.0)

    *balances, transfers = cluster.client(level=Level.DC_QUORUM)("MGET $a $b $c transfers")
    assert sum(int(balance or 0) for balance in balances) == 0
    assert int(transfers) >= acknowledged[0] > 0
