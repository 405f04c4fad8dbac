"""A process in one long step tells its peers so, from a thread."""

import pytest

from tests.clusters import whole_log
from tests.integration import setups
from tests.integration.cluster import client, primary_of

pytestmark = pytest.mark.integration

# Lua looks at the clock, and lets the node send heartbeats, only after 2,000 instructions.
ONE_LONG_STEP = """
local text = ('x'):rep(2e7)
for _ = 1, 50 do text:upper() end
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
