"""When a repair cannot send only what differs, and what a node keeps so that it can."""

import pytest
from attrs import evolve

from trio_dynomite.model import Level
from trio_dynomite.storage import patches
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")

ELEMENTS = [f"{at}{'-' * 200}" for at in range(1500)]
COPY = 1500 * 200


@pytest.mark.parametrize("racks", [2, 3])
def test_undo_steps_are_kept_from_the_start_if_writes_can_be_rolled_back(racks: int) -> None:
    settings = layout([1] * racks)
    simulation = Simulation(
        evolve(settings, consistency=evolve(settings.consistency, write=Level.DC_QUORUM)), 1
    )
    simulation.start()
    assert {node.coordinator.store.rollback_log.is_on for node in simulation.nodes.values()} == {racks == 3}


def test_undo_steps_are_dropped_after_a_rollback() -> None:
    cluster = SimCluster.started()
    cluster.ask("a1", ["RPUSH", "k", *ELEMENTS])
    rollback_log = cluster._node("a1").coordinator.store.rollback_log
    cluster.isolate("a1")
    cluster.connect("a1").send("LPOP k")
    cluster.wait(3.0)
    assert rollback_log.steps
    cluster.ask("c1", "RPUSH k next")

    cluster.heal()
    cluster.wait(3.0)

    assert cluster.logged("doubt.withdrawn")
    assert not rollback_log.steps


def test_a_list_is_sent_whole_if_its_patches_are_gone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(patches, "KEY_BYTES", 1300)
    cluster = SimCluster.started()
    cluster.ask("a1", ["RPUSH", "k", *ELEMENTS])
    cluster.wait(0.3)
    cluster.isolate("c1")
    cluster.wait(2.0)
    for _ in range(10):
        cluster.ask("a1", "RPUSH k new")
    before = cluster.bytes_sent

    cluster.heal()
    cluster.wait(3.0)

    assert not cluster.differences()
    assert cluster.bytes_sent - before > COPY


@pytest.mark.slow
@pytest.mark.parametrize("add", [["RPUSH", "k"], ["XADD", "k", "*", "f"]], ids=["list", "stream"])
def test_a_queue_on_disk_is_not_sent_whole_for_a_few_long_jobs(add: list[str]) -> None:
    cluster, job = SimCluster.started(storage="rocksdb"), "j" * (3 << 20)
    cluster.ask("a1", *[[*add, "short"]] * 50)
    cluster.ask_each("a1", [[*add, job]] * 12)
    cluster.wait(0.3)
    cluster.stop("c1")
    cluster.ask_each("a1", [[*add, job]] * 3)
    before = cluster.bytes_sent

    cluster.start("c1")
    cluster.wait_settled()

    assert cluster.bytes_sent - before < 12 * len(job)
    assert not cluster.differences()
