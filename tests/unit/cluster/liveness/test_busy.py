"""The bounds of long work: how long peers wait for it, and what is refused because it could take longer."""

import pytest

from trio_dynomite.cluster.liveness import busy
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.slow


def test_work_without_end_is_waited_for_only_up_to_the_bound(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(busy, "BUSY_MAX_S", 6.0)
    cluster = SimCluster.started("a1 b1 c1")
    key = cluster.key_of("a1")
    cluster.work("a1", 60.0)
    began_s = cluster.now_s

    assert cluster.ask("b1", f"INCR {key}") == 1
    assert 6.0 < cluster.now_s - began_s < 7.5


def test_a_copy_above_the_limit_is_refused_before_it_changes_anything(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(MemoryStore, "copy_max", 2)
    cluster = SimCluster.started("a1 b1 c1")
    cluster.ask("a1", "HSET {k}h a 1 b 2 c 3", "RPUSH {k}l a b c", "SADD {k}s a b c", "ZADD {k}z 1 a 2 b 3 c")
    copies = ["RENAME {k}h TO", "COPY {k}l TO REPLACE", "SUNIONSTORE TO {k}s", "ZUNIONSTORE TO 1 {k}z"]

    for target in ("{k}to", "cocoa"):
        cluster.ask("a1", f"SET {target} old")
        for command in copies:
            assert cluster.ask("c1", command.replace(" TO", f" {target}")).startswith(
                "ERR a command can copy 2 "
            )
        assert (cluster.ask("c1", f"GET {target}"), cluster.ask("c1", "HLEN {k}h")) == ("old", 3)
        assert cluster.ask("c1", f"ZRANGESTORE {target} {{k}}z 0 1") == 2
