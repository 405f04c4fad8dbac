"""A cluster refuses and serves each consistency level just as `docs/consistency.md` says.

For every number of racks, level and number of dead replicas there is a write and a read, through a replica
and through a node that has to forward.
"""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

LEVELS = ("DC_ONE", "DC_QUORUM", "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM")
SETTLED_S = 3.0
"""Time enough for all nodes to notice a death."""


def why_refused(level: str, racks: int, *alive: int) -> str:
    """The rule of the manual, for the living replicas of each datacenter: the local one first."""
    needed = 1 if level == "DC_ONE" else racks // 2 + 1
    for number, count in enumerate(alive if level == "DC_EACH_SAFE_QUORUM" else alive[:1], 1):
        if count < needed:
            return f"{level} needs {needed} replica{'s' * (needed > 1)} in dc{number}, {count} alive"
    return ""


def write_and_read(cluster: SimCluster, node: str, level: str, reason: str, survivors: list[str]) -> None:
    """Both succeed without a `reason`. Otherwise both are refused at once, and nothing is written."""
    value, client = f"{node}:{level}", cluster.connect(node, level)
    write, read = client.ask(f"SET key {value}", within_s=0.25), client.ask("GET key", within_s=0.25)
    cluster.wait(0.1)
    kept = [cluster.ask(survivor, "GET key", level="DC_ONE") for survivor in survivors]
    if reason:
        assert (write, read) == (f"NOREPLICAS {reason}; nothing was written", f"NOREPLICAS {reason}")
        assert value not in kept
    else:
        assert (write, read, kept) == ("OK", value, [value] * len(survivors))


@pytest.mark.parametrize(("racks", "uses_core"), [(1, True), (2, False), (3, True), (3, False), (5, True)])
def test_each_level_needs_its_number_of_replicas_in_one_datacenter(racks: int, uses_core: bool) -> None:
    # The first rack has two nodes, so that one is left that can be asked when no replica is.
    cluster = SimCluster.started(
        " ".join(["a2", *[f"{rack}1" for rack in "abcde"[:racks]]]), uses_core=uses_core
    )
    replicas = cluster.replicas("a1", "key")
    (forwarder,) = set(cluster.nodes) - set(replicas)
    for dead in range(racks + 1):
        if dead:
            cluster.kill(replicas[dead - 1])
            cluster.wait(SETTLED_S)
        for node in [forwarder, *replicas[dead:]]:
            for level in LEVELS:
                write_and_read(cluster, node, level, why_refused(level, racks, racks - dead), replicas[dead:])


@pytest.mark.thorough
@pytest.mark.parametrize(("dead_here", "uses_core"), [(0, True), (1, False), (2, True)])
def test_only_dc_each_safe_quorum_needs_replicas_in_another_datacenter(
    dead_here: int, uses_core: bool
) -> None:
    cluster = SimCluster.started("a1 b1 c1 x1 y1 z1", uses_core=uses_core)
    replicas = cluster.replicas("a1", "key")
    for dead_there, victims in enumerate([replicas[:dead_here], ["x1"], ["y1"], ["z1"]]):
        for victim in victims:
            cluster.kill(victim)
        cluster.wait(SETTLED_S)
        for level in LEVELS:
            reason = why_refused(level, 3, 3 - dead_here, 3 - dead_there)
            write_and_read(cluster, replicas[-1], level, reason, replicas[dead_here:])
