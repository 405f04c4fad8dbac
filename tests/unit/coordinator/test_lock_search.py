"""A script that searches for a key, near the limit of what one request may lock."""

import pytest

from tests.unit.simulated.spanning import QUORUM, Client, Cluster, started
from trio_dynomite.coordinator.locks import copies, job, txn_coordinator

pytestmark = pytest.mark.usefixtures("few_slots")


def far_client(cluster: Cluster) -> Client:
    return cluster.client(next(name for name in cluster.names if name != cluster.txn_coordinator), QUORUM)


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("first", [1200, 2300, 3100])
def test_script_that_searches_for_a_key_fails_only_beyond_the_limit_of_locked_keys(
    first: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (txn_coordinator, job, copies):
        monkeypatch.setattr(module, "KEYS_MAX", 3000)
    cluster = started()
    client = far_client(cluster)
    for node in cluster.simulation.nodes.values():
        node.front.scripts.clock = lambda: 0.0
    script = """local at = 1
    while redis.call('EXISTS', 'id:' .. at) == 0 do at = at + 1 end
    return redis.call('INCRBY', 'found', at)"""

    reply = client(f"SET id:{first} 1", ["EVAL", script, "0"])
    assert reply == first if first < 3000 else "can borrow" in reply
    assert client("GET found") == (b"%d" % first if first < 3000 else None)
    assert cluster.count("trials") < 20
