"""Real nodes that know of nothing but a seed find each other, in whatever order they start."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from redis.cluster import RedisCluster
from redis.exceptions import ResponseError

from tests.clusters import wait_logged, whole_log
from tests.integration.cluster import QUORUM, Writers, client
from tests.integration.seeded import SeededNodes, seed
from trio_dynomite.errors import DynomiteError
from trio_dynomite.testing.local import LocalNode, wait_until

pytestmark = pytest.mark.integration

NAMES = ("node1", "node2", "node3")


@pytest.fixture
def seeded(tmp_path: Path) -> Iterator[SeededNodes]:
    with SeededNodes(tmp_path) as nodes:
        yield nodes


def three_racks(seeded: SeededNodes, host: str = "127.0.0.1") -> None:
    """Three nodes in three racks, of which the first is everybody's seed."""
    for name in NAMES:
        seeded.lay_out(name, f"rack-{name}", host)
    for name in NAMES:
        seeded.configure(name, seed(seeded["node1"]))


@pytest.mark.sampled
@pytest.mark.parametrize("order", ["213", "321"])
def test_one_seed_is_enough_in_whatever_order_they_start(seeded: SeededNodes, order: str) -> None:
    three_racks(seeded)
    for number in order:
        seeded[f"node{number}"].start()
        seeded[f"node{number}"].wait_ready()
    seeded.wait_joined()

    with client(seeded["node3"], QUORUM) as three, client(seeded["node2"], QUORUM) as two:
        assert three.set("greeting", "hello")
        assert two.get("greeting") == b"hello"


def test_killed_nodes_remember_their_cluster_at_other_addresses(tmp_path: Path) -> None:
    with SeededNodes(tmp_path, f'[storage]\nsnapshot_every = "1h"\npath = "{tmp_path}"') as seeded:
        one, two = seeded.lay_out("node1", "rack1"), seeded.lay_out("node2", "rack2")
        seeded.configure("node1", seed(one, two)).start()
        seeded.configure("node2", seed(one, two)).start()
        seeded.wait_joined()
        for node in (one, two):
            assert node.command("SAVE") == b"OK"  # without any data, it would wait for the other
            node.kill()
        one.peer_port, two.peer_port = two.peer_port, one.peer_port

        seeded.configure("node1", seed(one, two)).start()
        one.wait_ready()
        with client(one, QUORUM) as alone, pytest.raises(ResponseError, match="NOREPLICAS"):
            alone.set("greeting", "hello")
        seeded.configure("node2", seed(one, two)).start()
        seeded.wait_joined()

        with client(one, QUORUM) as both:
            assert both.set("greeting", "hello")


@pytest.mark.thorough
def test_a_seeds_file_may_come_later(seeded: SeededNodes) -> None:
    for name in NAMES:
        seeded.lay_out(name, f"rack-{name}")
    seeds = seeded.directory / "seeds.txt"
    for name in NAMES:
        seeded.configure(name, f'{{ file = "{seeds}" }}').start()
    for name in NAMES:
        seeded[name].wait_ready()
    assert seeded["node1"].info("dynomite")["members"] == "1"

    first = seeded["node1"]
    seeds.write_text(f"{first.host}:{first.peer_port}:rack-node1:dc1:16383|\n", encoding="utf-8")
    seeded.wait_joined()

    assert seeded["node3"].info("dynomite")["members"] == "3"
    assert whole_log(seeded["node2"]).count("seeds.txt cannot be read") == 1


def test_clients_get_the_announced_address(seeded: SeededNodes) -> None:
    for name in NAMES:
        seeded.lay_out(name, f"rack-{name}")
    for name in NAMES:
        seeded.configure(name, seed(seeded["node1"]), 'announce_host = "localhost"').start()
    seeded.wait_joined()

    told = {bytes(node[0]) for part in seeded["node2"].command("CLUSTER", "SLOTS") for node in part[2:]}
    assert told == {b"localhost"}
    with RedisCluster(host="localhost", port=seeded["node3"].port) as cluster:
        assert cluster.set("greeting", "hello")
        assert cluster.get("greeting") == b"hello"


def test_three_nodes_on_ipv6_and_a_cluster_client(seeded: SeededNodes) -> None:
    three_racks(seeded, host="::1")
    for name in NAMES:
        seeded[name].start()
    seeded.wait_joined()

    with RedisCluster(host="::1", port=seeded["node2"].port) as cluster:
        for number in range(50):
            assert cluster.set(f"key:{number}", number)
        assert [cluster.get(f"key:{number}") for number in range(50)] == [b"%d" % n for n in range(50)]
        assert {node.host for node in cluster.get_nodes()} == {"::1"}
    lines = seeded["node1"].command("CLUSTER", "NODES").decode().splitlines()
    places = {f"::1:{seeded[name].port}@{seeded[name].peer_port}" for name in NAMES}
    assert {line.split()[1] for line in lines if "slave" in line.split()[2]} == places


@pytest.mark.thorough
def test_a_node_joins_and_is_forgotten_while_others_write(seeded: SeededNodes) -> None:
    three_racks(seeded)
    for name in NAMES:
        seeded[name].start()
    seeded.wait_joined()
    seeded.lay_out("node4", "rack-node2")
    late = seeded.configure("node4", seed(seeded["node3"]), "tokens = [8191]")

    with Writers([seeded[name] for name in NAMES]) as writers:
        writers.wait_more()
        late.start()
        seeded.wait_joined()
        writers.wait_more()
        node4_id = late.command("CLUSTER", "MYID")
        assert str(seeded["node1"].command("CLUSTER", "FORGET", node4_id)) == (
            "ERR node4 is not known to be down: stop it first"
        )
        late.kill()
        wait_until(lambda: _forget(seeded["node1"], node4_id), "node4 is forgotten")
        seeded.wait_joined(*NAMES)
        writers.wait_more()

    assert not writers.surprises
    assert seeded["node3"].info("dynomite")["members"] == "3"
    with client(seeded["node2"], QUORUM) as two:
        for key, value in writers.acknowledged.items():
            assert two.get(key) == value


def _forget(node: LocalNode, node_id: bytes) -> bool:
    return bool(node.command("CLUSTER", "FORGET", node_id) == b"OK")


def test_cluster_meet_joins_nodes_that_ran_alone(seeded: SeededNodes) -> None:
    for name in ("node1", "node2"):
        seeded.lay_out(name, f"rack-{name}")
        seeded.configure(name, "[]").start()
    for name in ("node1", "node2"):
        seeded[name].wait_ready()
    one, two = seeded["node1"], seeded["node2"]

    assert one.command("CLUSTER", "MEET", two.host, two.port, two.peer_port) == b"OK"
    seeded.wait_joined()

    assert str(one.command("CLUSTER", "MEET", two.host, "no port")).startswith("ERR Invalid node address")
    assert str(one.command("CLUSTER", "FORGET", "0" * 40)).startswith("ERR Unknown node")
    own_id = one.command("CLUSTER", "MYID")
    assert "can't forget myself" in str(one.command("CLUSTER", "FORGET", own_id))


def test_members_are_added_repaired_and_removed_with_a_hash_partitioner(seeded: SeededNodes) -> None:
    one, two = seeded.lay_out("node1", "rack1"), seeded.lay_out("node2", "rack2")
    for node in (one, two):
        node.variables["TRIO_DYNOMITE__CLUSTER__PARTITIONER"] = "murmur"
        seeded.configure(node.name, "[]").start()
    for node in (one, two):
        node.wait_ready()
    assert "cluster support disabled" in str(one.command("CLUSTER", "NODES"))

    assert one.command("CLUSTER", "MEET", two.host, two.peer_port) == b"OK"
    wait_until(lambda: one.sees("node2") and two.sees("node1"), "the nodes see each other")
    seeded.wait_joined()
    assert one.command("CLUSTER", "REPAIR", "NOW") > 0
    two.kill()
    wait_until(lambda: one.command("CLUSTER", "FORGET", "node2") == b"OK", "node2 is down and can be removed")
    wait_until(lambda: "peer_node2" not in one.info("everything"), "node2 is no member")


def test_a_node_with_another_secret_starts_no_second_cluster(seeded: SeededNodes) -> None:
    one, two = seeded.lay_out("node1", "rack1"), seeded.lay_out("node2", "rack2")
    for node in (one, two):
        node.variables["TRIO_DYNOMITE__PEERS__SECRET"] = f"the secret of {node.name}"
    two.variables["TRIO_DYNOMITE__TIMEOUTS__WARM_UP"] = "1s"
    two.variables["TRIO_DYNOMITE__STORAGE__ENGINE"] = "rocksdb"
    two.variables["TRIO_DYNOMITE__STORAGE__PATH"] = str(two.directory / "data")
    for node in (one, two):
        seeded.configure(node.name, "[]").start()
        node.wait_ready()
    two.command("SET", "key", "old")
    two.stop()

    seeded.configure("node2", seed(one)).start()
    wait_logged(two, "peers.secret")
    with pytest.raises(DynomiteError, match="was not ready"):
        two.wait_ready(2.5)


def test_new_owner_syncs_its_keys_before_the_former_one_deletes_them(tmp_path: Path) -> None:
    storage = f'[storage]\nengine = "rocksdb"\npath = "{tmp_path}"\n[rocksdb]\ndurability = "none"'
    with SeededNodes(tmp_path, storage) as seeded:
        one, two = seeded.lay_out("node1", "rack1"), seeded.lay_out("node2", "rack1")
        seeded.configure("node1", seed(one), "tokens = [0]").start()
        one.wait_ready()
        assert one.command("MSET", *range(100)) == b"OK"

        seeded.configure("node2", seed(one), "tokens = [8191]").start()

        wait_logged(one, "ring.shed")
        assert int(two.info()["rocksdb_syncs"]) > 0
