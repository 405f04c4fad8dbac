"""Long steps and large pipelines keep peers and clients waiting, and end in no timeout."""

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.clusters import whole_log
from tests.integration import setups
from tests.integration.cluster import client, primary_of

pytestmark = pytest.mark.integration

# Lua looks at the clock, and lets the node send heartbeats, only after 2,000 instructions. A
# concatenation is one instruction, while the functions of strings look at the clock, too.
ONE_LONG_STEP = """
local text = 'x'
for _ = 1, 25 do text = text .. text end
for _ = 1, 300 do local longer = text .. 'y' end
return redis.call('INCR', KEYS[1])
"""


@pytest.mark.sampled
@pytest.mark.parametrize("purpose", ["queue", "cache", "database"])
def test_a_step_that_outlasts_down_after_starts_no_failover(purpose, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with setups.started(purpose) as setup:
        primary = primary_of(setup.nodes, "key")
        other = next(node for node in setup.nodes if node is not primary)
        before = whole_log(other).count("peer.down")

        with client(other) as connected:
            assert connected.eval(ONE_LONG_STEP, 1, "key") == 1

        assert whole_log(other).count("peer.down") == before


@pytest.mark.sampled
@pytest.mark.parametrize("at_primary", [True, False])
def test_a_large_transaction_outlasts_the_timeout_of_its_client(at_primary, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with setups.started("queue") as setup:
        primary = primary_of(setup.nodes, "key")
        node = next(node for node in setup.nodes if (node is primary) == at_primary)
        with redis.Redis(node.host, node.port, socket_timeout=2, retry=Retry(NoBackoff(), 0)) as connected:
            pipeline = connected.pipeline()
            for number in range(10_000):
                pipeline.set(f"item:{number}", number)

            assert pipeline.eval(ONE_LONG_STEP, 1, "key").execute()[-1] == 1


def test_a_pipeline_with_more_replies_than_client_output_runs_once(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with setups.started("cache") as setup, client(setup.nodes[1]) as connected:
        values = [bytes([number]) * 500_000 for number in range(200)]
        pipeline = connected.pipeline(transaction=False).incr("runs")
        for value in values:
            pipeline.set("key", value).get("key")

        replies = pipeline.execute()

        assert (replies[0], replies[2::2] == values, connected.incr("runs")) == (1, True, 2)
