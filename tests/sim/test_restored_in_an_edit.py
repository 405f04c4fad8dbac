"""A node returns to a backup while an edit of `[[nodes]]` takes keys from the only one with their values."""

import pytest
from attrs import evolve

from tests.sim.old.missing_data import KEYS, OK, SECOND, THIRD, VALUE, A, edit, fill, start, stop_all, values
from trio_dynomite.config.settings import Repair
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation


@pytest.mark.parametrize("has_seeds", [False, True])
def test_no_tombstone_is_collected_while_that_former_replica_is_stopped(has_seeds: bool) -> None:
    simulation = Simulation(layout([1, 2, 1], repair=Repair(interval=0.2, tombstone_grace=0.3)), seed=1)
    simulation.give_disks()
    nodes, added = simulation.settings.nodes, "d1r2n2"
    for node in simulation.nodes.values():
        cluster = evolve(node.settings.cluster, seeds=() if has_seeds else None)
        node.settings = evolve(node.settings, cluster=cluster)
    edit(simulation, tuple(node for node in nodes if node.name != added))
    start(simulation, A, SECOND, THIRD)
    simulation.run_for(4.0)
    assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"early", b"v") == OK
    disk = simulation.nodes[THIRD].disk
    backup = disk.back_up()
    simulation.crash(A)
    simulation.run_for(2.0)
    fill(simulation, SECOND)
    stop_all(simulation)
    disk.restore(backup)
    edit(simulation, nodes)

    start(simulation, A, added, THIRD)
    simulation.run_for(5.0)
    for key in KEYS:
        simulation.call(
            THIRD, Level.DC_ONE, [b"SET", b"{%b}:session" % key, b"v", b"PX", b"1"], lambda _: None
        )
    simulation.run_for(6.0)
    start(simulation, SECOND)
    simulation.run_for(6.0)

    assert values(simulation, A, Level.DC_QUORUM) == {VALUE}
