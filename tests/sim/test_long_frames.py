"""A replica that merges a long frame is silent meanwhile, and not down."""

import pytest

from trio_dynomite.cluster.peers.peer import Liveness
from trio_dynomite.cluster.peers.rhythm import MERGED_A_SECOND
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
DOWN_AFTER_S = 1.0


@pytest.mark.parametrize(("seconds", "liveness"), [(0.0, Liveness.DOWN), (2.0, Liveness.UP)])
def test_a_replica_may_be_silent_for_longer_after_a_long_frame(seconds: float, liveness: Liveness) -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.start()
    simulation.run_for(1.0)
    engine = simulation.nodes[A].engine
    key = next(key for key in map(bytes, range(1, 100)) if engine.table.of_key(key).is_primary)
    value = bytes(int(seconds * MERGED_A_SECOND))
    assert simulation.ask(A, Level.DC_ONE, b"SET", key, value) == b"+OK\r\n"
    simulation.nodes[B].pause()

    simulation.run_for(DOWN_AFTER_S + 1.0)

    assert engine.roster.peers[B].liveness is liveness
