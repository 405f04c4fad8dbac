"""Whichever node a client asks, the cluster answers like one server."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


def unsynced(cluster: SimCluster) -> list[str]:
    return [node for node in cluster.running if cluster.info(node)["rocksdb_commits_unsynced"] != "0"]


def test_waitaof_counts_only_disks_that_have_synced() -> None:
    cluster = SimCluster.started(storage="rocksdb")
    client, key = cluster.connect("a1", "DC_ONE"), cluster.key_of("b1")
    client.ask(f"SET {key} 1")
    cluster.wait(0.1)  # until the replicas have it, and before the sync of each second
    assert unsynced(cluster) == ["a1", "b1", "c1"]
    assert client.ask(f"SET {key} 2", "WAITAOF 1 2 0") == [1, 2]
    assert unsynced(cluster) == []

    cluster.pause("c1")
    assert client.ask(f"SET {key} 3", "WAITAOF 1 2 300") == [0, 0]  # it is a primary, too
    cluster.kill("c1")
    cluster.wait(3)
    client.ask(f"SET {key} 4", "WAITAOF 0 0 1")
    assert client.ask(f"SET {key} 5", "WAITAOF 1 2 500") == [1, 1]

    waiting = client.send("WAITAOF 1 2 0")
    cluster.start("c1")
    cluster.wait_until(lambda: waiting)
    assert (waiting, cluster.differences()) == ([[1, 2]], [])


def test_waitaof_counts_no_replica_in_memory() -> None:
    cluster = SimCluster("a1 b1", storage="rocksdb", settings={"cluster.primaries": "one rack"})
    cluster.add("c1", storage="memory")
    cluster.edit("a1 b1 c1")
    cluster.start()
    cluster.wait_settled()
    assert cluster.connect("b1").ask("SET key 1", "WAITAOF 1 2 500") == [1, 1]
    assert "appendonly is disabled" in cluster.ask("c1", "WAITAOF 1 0 0")


def test_client_of_another_node_is_found_by_its_id() -> None:
    cluster = SimCluster.started()
    other, asking = cluster.connect("b1"), cluster.connect("a1")
    number = other.ask("CLIENT ID")
    assert asking.ask(f"CLIENT UNBLOCK {number}") == 0
    for reason, reply in (("TIMEOUT", None), ("ERROR", "UNBLOCKED client unblocked via CLIENT UNBLOCK")):
        popped = other.send("BLPOP list 0")
        cluster.wait(0.1)
        assert asking.ask(f"CLIENT UNBLOCK {number} {reason}") == 1
        cluster.wait(0.1)
        assert popped == [reply]
    assert asking.ask(f"CLIENT LIST ID {number}").startswith(f"id={number} ")
    assert asking.ask(f"CLIENT KILL ID {number}") == 1
    assert "does not exist" in asking.ask(f"CLIENT TRACKING ON REDIRECT {number}")
    assert asking.ask("CLIENT KILL 10.9.9.9:1") == "ERR No such client"


def test_invalidations_are_redirected_to_another_node_and_none_is_lost_silently() -> None:
    cluster = SimCluster.started()
    cluster.forbid_tunnels()
    target, reader, key = cluster.connect("b1"), cluster.connect("a1", "DC_ONE"), cluster.key_of("a1")
    number = target.ask("HELLO 3", "CLIENT ID")
    assert reader.ask("HELLO 3", f"CLIENT TRACKING ON REDIRECT {number}") == "OK"

    def read_and_write() -> None:
        reader.ask(f"GET {key}", f"INCR {key}")
        cluster.wait(3)

    read_and_write()
    assert (target.pushed, reader.pushed) == ([["invalidate", [key]]], [])

    cluster.cut("a1", "b1")
    read_and_write()
    assert reader.pushed == [["tracking-redir-broken", number]]
    cluster.heal()
    cluster.wait_until(lambda: target.pushed[-1] == ["invalidate", None])
    cluster.wait(1)
    assert "broken_redirect" not in reader.ask("CLIENT TRACKINGINFO")["flags"]

    target.close()
    read_and_write()
    assert "broken_redirect" in reader.ask("CLIENT TRACKINGINFO")["flags"]


@pytest.mark.parametrize(("storage", "uses_core"), [("rocksdb", True), ("rocksdb", False), ("redis", True)])
def test_lfu_finds_hot_keys_and_integers_are_sorted(storage: str, uses_core: bool) -> None:
    cluster = SimCluster.started(storage=storage, uses_core=uses_core)
    client = cluster.connect("b1")
    read, written, numbers = [cluster.key_of("a1", prefix) for prefix in "rwn"]
    client.ask(f"SET {read} 1", "SET cold 1", f"SADD {numbers} 30 4 100 -1")
    assert client.ask("CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0") == "OK"
    for _ in range(10):
        client.ask(f"GET {read}")
        client.ask(f"SET {written} 1")
        assert client.ask(f"SSCAN {numbers} 0 COUNT 1") == ["0", ["-1", "4", "30", "100"]]

    assert client.ask("OBJECT FREQ cold") == 5
    assert min([client.ask(f"OBJECT FREQ {key}") for key in (read, written, numbers)]) >= 14
    assert int(cluster.info("b1")["used_memory_keys"]) > 0 or storage == "redis"
    client.ask("CONFIG SET maxmemory-policy noeviction")
    assert "LFU maxmemory policy is not selected" in client.ask("OBJECT FREQ cold")


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize(("storage", "uses_core"), [("memory", True), ("memory", False), ("rocksdb", True)])
def test_every_node_knows_the_reads_at_all_replicas(storage: str, uses_core: bool, level: str) -> None:
    cluster = SimCluster.started("a1 a2 b1 c1", storage=storage, uses_core=uses_core)
    cluster.ask("a1", "CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0")
    cluster.ask("a1", "SELECT 1", "SET hot 1", "SET cold 1")
    cluster.wait(1)
    cluster.ask("b1", "SELECT 1", *["GET hot"] * 30, level=level)
    for node in cluster.nodes:
        asked = [f"OBJECT FREQ {key}" for key in ("hot", "cold", "none")]
        _, hot, cold, none, pong = cluster.connect(node, level).pipeline("SELECT 1", *asked, "PING")
        assert (hot >= 35, cold < 10, none, pong) == (True, True, None, "PONG")

    cluster.ask("a1", "CONFIG SET maxmemory-policy allkeys-lru", "SET read 1", "SET idle 1")
    cluster.wait(5)
    cluster.ask("c1", "GET read", level=level)
    for node in cluster.nodes:
        read, idle = cluster.connect(node, level).pipeline("OBJECT IDLETIME read", "OBJECT IDLETIME idle")
        assert (read, idle >= 4) == (0, True)


@pytest.mark.parametrize("uses_core", [False, True])
def test_keys_weigh_about_the_same_with_and_without_a_limit(uses_core: bool) -> None:
    cluster = SimCluster.started("a1", uses_core=uses_core)

    def weights() -> tuple[int, int]:
        cluster.info("a1", "memory")  # it weighs only a part of the keys
        without = int(cluster.info("a1", "memory")["used_memory_keys"])
        cluster.ask("a1", "CONFIG SET maxmemory 1gb")
        cluster.wait(0.5)
        counted = int(cluster.info("a1", "memory")["used_memory_keys"])
        cluster.ask("a1", "CONFIG SET maxmemory 0")
        return without, counted

    for write in ("SET s{0} value{0}", "SET d{0} value EX 1000", "HSET h{0} a 1 b 2"):
        cluster.ask("a1", "FLUSHALL", *[write.format(number) for number in range(2500)])
        without, counted = weights()
        assert without == pytest.approx(counted, rel=0.1), write
