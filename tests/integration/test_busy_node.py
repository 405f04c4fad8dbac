"""A process in one long step tells its peers so, from a thread."""

import pytest

from tests.clusters import SUSPICIOUS, whole_log
from tests.integration.cluster import client, key_led_by
from tests.integration.conftest import MakeCluster

pytestmark = pytest.mark.integration

# Lua looks at the clock, and lets the node send heartbeats, only after 2,000 instructions.
ONE_LONG_STEP = """
local text = ('x'):rep(2e7)
for _ = 1, 50 do text:upper() end
return redis.call('INCR', KEYS[1])
"""


def test_a_step_that_outlasts_down_after_starts_no_failover(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(sections=SUSPICIOUS)
    primary, other, _ = cluster
    key, before = key_led_by(cluster, primary), whole_log(other).count("peer.down")

    with client(other, "DC_QUORUM") as connected:
        assert connected.eval(ONE_LONG_STEP, 1, key) == 1

    assert whole_log(other).count("peer.down") == before
