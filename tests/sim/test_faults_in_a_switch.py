"""Two nodes fail while a rack switches to its new owners.

Only two previous replicas have a write, and both fail. One of them still has it on its disk, so
quorum reads must be refused until it returns.
"""

import pytest

from trio_dynomite.testing.stories.checker import Outcome, check


def written_in_the_previous_ring() -> Outcome:
    """Let b1 and c1 acknowledge writes before they hear that c2 has replaced c1."""
    outcome = check("backup old c1; add c2 replaces='c1'; start c2; end", seeds="a1 b1 c1")
    cluster = outcome.stage.cluster
    cluster.delay("a1 c2", "b1 c1", 0.3, is_one_way=True)  # only a1 hears that c2 has its copy
    cluster.wait_until(lambda: "c2" in cluster.replicas("a1", "k"), every_s=0.0005)
    outcome.then("isolate a1 c2; wait 1.7; write b1")
    cluster.delay("a1 c2", "b1 c1", 0, is_one_way=True)
    return outcome


def test_one_previous_replica_with_the_write_is_enough() -> None:
    written_in_the_previous_ring().then("kill b1 c1; heal; start b1; wait 15; read a1 b1 c2")


@pytest.mark.thorough
def test_a_new_owner_waits_for_a_previous_replica_that_has_moved_but_was_not_read() -> None:
    outcome = written_in_the_previous_ring().then("kill c1; heal")
    cluster = outcome.stage.cluster
    line = len(cluster.log)
    cluster.wait_until(lambda: "c2 peer.up {'peer': 'b1'" in "".join(cluster.log[line:]), every_s=0.0005)
    outcome.then("kill b1; wait 15; try-read a1 c2")


@pytest.mark.thorough
def test_a_wiped_node_waits_for_the_previous_replica_that_has_its_writes() -> None:
    written_in_the_previous_ring().then("kill b1 c1; wipe b1; heal; start b1; wait 15; try-read a1 b1 c2")


@pytest.mark.parametrize("fault", ["wipe c1", "restore old c1"])
def test_a_previous_owner_that_has_lost_writes_counts_only_when_it_has_them_back(fault: str) -> None:
    outcome = written_in_the_previous_ring().then(f"kill c1; {fault}; start c1")
    cluster = outcome.stage.cluster
    cluster.forbid_tunnels()
    cluster.heal()
    cluster.cut("b1", "a1 c2")
    outcome.then("wait 5; kill b1; wait 10; try-read a1 c2")
