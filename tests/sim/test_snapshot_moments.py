"""Transactions are whole when all nodes start from snapshots of different moments."""

import os
import random

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


def test_an_unknown_transaction_in_one_snapshot_is_rolled_back_by_the_later_snapshot_of_another() -> None:
    cluster = SimCluster.started(storage="snapshots")
    first, second, third = cluster.replicas("a1", "{t}")
    cluster.ask(first, "MSET {t}a 100 {t}b 100 {t}c 100")
    cluster.wait(1)
    cluster.back_up(third)
    cluster.isolate(first)
    assert cluster.ask(first, "MULTI", "SET {t}a 90", "SET {t}b 110", "EXEC").startswith("UNKNOWN")
    cluster.wait(1.5)
    cluster.back_up(first)
    assert cluster.ask(second, "MULTI", "SET {t}a 95", "SET {t}c 105", "EXEC") == ["OK", "OK"]
    cluster.wait(0.1)
    cluster.back_up(second)

    cluster.kill()
    cluster.heal()
    cluster.start()
    cluster.wait_settled()

    for node in cluster.nodes:
        assert cluster.ask(node, "MGET {t}a {t}b {t}c", level="DC_ONE") == ["95", "100", "105"]


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(1 + int(os.environ.get("SIM_LONG", "0"))))
def test_an_orderly_stop_of_one_node_after_the_other_tears_no_transaction(seed: int) -> None:
    cluster, rng = (
        SimCluster.started("a1 a2 b1 b2 c1 c2", storage="snapshots", seed=seed),
        random.Random(seed),
    )
    accounts, sent = [cluster.key_of(node) for node in ("b1", "c1", "a2")], []

    def transfer(times: int) -> None:
        for _ in range(times):
            source, target = rng.sample(accounts, 2)
            client = cluster.connect(rng.choice(cluster.running))
            sent.append(client.send("MULTI", f"DECR {source}", f"INCR {target}", "INCR transfers", "EXEC"))
            cluster.wait(rng.uniform(0, 0.01))

    for node in rng.sample(cluster.nodes, 6):
        transfer(rng.randrange(1, 30))
        cluster.admin(node, "/api/state", state="STANDBY")
        transfer(rng.randrange(3))
        cluster.stop(node)
    for node in rng.sample(cluster.nodes, 6):
        cluster.start(node)
        cluster.wait(rng.uniform(0, 0.5))
    cluster.wait(5)

    *balances, transfers = cluster.ask("a1", ["MGET", *accounts, "transfers"])
    assert sum([int(balance or 0) for balance in balances]) == 0
    assert int(transfers) >= sum([isinstance(replies[-1], list) for replies in sent]) > 0
