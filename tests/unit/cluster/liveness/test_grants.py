"""A replica helps no new primary while the former one may still answer reads alone."""

import pytest

from trio_dynomite.cluster.liveness import grants
from trio_dynomite.coordinator.replication import leased
from trio_dynomite.testing.sim_cluster import SimCluster

LEASE_S = 0.4
"""Longer than the real one, since a simulated failover takes 0.1 s anyway."""


@pytest.mark.usefixtures("few_slots")
def test_a_primary_that_is_refused_but_alive_returns_no_old_value(monkeypatch):
    for module in (grants, leased):
        monkeypatch.setattr(module, "READ_LEASE_S", LEASE_S)
    cluster = SimCluster.started()
    key, client = cluster.key_of("a1"), cluster.connect("a1")
    client.ask(f"SET {key} old")
    cluster.wait(0.5)
    start_s = cluster.now_s

    cluster.reject("a1")

    assert cluster.ask("b1", f"SET {key} new") == "OK"
    assert cluster.now_s - start_s < LEASE_S + 0.1
    assert client.ask(f"GET {key}") != "old"
