"""A process with little memory lets commands make less."""

import pytest

from trio_dynomite.node import memory_limits
from trio_dynomite.testing.sim_cluster import SimCluster

MB, GB = 1 << 20, 1 << 30


@pytest.mark.parametrize(
    ("nodes", "cap", "string_max", "growth"),
    [
        ("a1", 1 << 62, 512 * MB, 2 * GB),
        ("a1", 4 * GB, 512 * MB, 512 * MB),
        ("a1", 2 * GB, 256 * MB, 256 * MB),
        ("a1", 256 * MB, 100 * MB, 256 * MB),
        ("a1 b1 c1", 256 * MB, 100 * MB, 256 * MB),
    ],
)
def test_limits_follow_the_memory_of_the_process(
    monkeypatch: pytest.MonkeyPatch, nodes: str, cap: int, string_max: int, growth: int
) -> None:
    monkeypatch.setattr(memory_limits, "cap_bytes", lambda: cap)
    monkeypatch.setattr(memory_limits, "machine_bytes", lambda: 16 * GB)
    node = SimCluster.started(nodes)._node("a1").raw
    memory_limits.fit_to_memory(node, "a1")
    assert node.coordinator.keyspace.string_max == string_max
    assert node.server.scripts.growth.most == node.coordinator.keyspace.copied_max == growth
