"""A node of 0.5.0 may lack the native core, and then takes only groups of writes."""

import pytest

from trio_dynomite.protocol.frames import Ability
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_python_forwards_a_mixed_pipeline_to_such_a_primary(level: str) -> None:
    cluster = SimCluster("a1 a2")
    cluster.start()
    cluster._node("a2").coordinator.own.abilities &= ~Ability.ANY_GROUPS
    cluster.wait(1.0)
    key, statistics = cluster.key_of("a2"), cluster._node("a1").front.statistics
    client = cluster.connect("a1", level)
    before = statistics.commands - statistics.native_commands

    replies = client.pipeline(*["MULTI", f"INCR {key}", "EXEC", f"GET {key}"] * 10)

    assert replies == [one for count in range(1, 11) for one in ("OK", "QUEUED", [count], str(count))]
    assert statistics.commands - statistics.native_commands > before
