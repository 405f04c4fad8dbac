"""What storage has refused is neither acknowledged nor read by a quorum, and no write is stored in part."""

import pytest

from trio_dynomite.testing.sim_client import DISCONNECTED, ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster


def rack_of_two(storage: str) -> tuple[SimCluster, str, str]:
    """Also return a key of `a2`, whose storage is going to fill, and one of `a1`."""
    cluster = SimCluster.started("a1 a2", storage=storage)
    cluster.wait(0.5)
    return cluster, cluster.key_of("a2"), cluster.key_of("a1")


@pytest.mark.parametrize("case", ["behind a late reply", "MSET", "FLUSHALL", "FUNCTION LOAD"])
def test_a_write_that_storage_refuses_here_is_not_acknowledged_when_another_node_answers(case: str) -> None:
    cluster, own, foreign = rack_of_two("redis")
    cluster.fill_storage("a1 a2" if case == "FUNCTION LOAD" else "a2")  # one copy of a function is enough
    cluster.pause_storage("a1", 0.3)
    library = "#!lua name=l\nredis.register_function('f', function() return 1 end)"
    commands = {
        "behind a late reply": [f"GET {foreign}", f"SET {own} v"],
        "MSET": [f"MSET {own} v {foreign} v"],
        "FLUSHALL": ["FLUSHALL"],
        "FUNCTION LOAD": [["FUNCTION", "LOAD", library]],
    }[case]

    assert cluster.connect("a2", "DC_ONE").pipeline(*commands) == [DISCONNECTED] * len(commands)


def test_the_flush_of_one_database_is_unknown_if_another_node_cannot_store_it() -> None:
    cluster, own, _ = rack_of_two("rocksdb")
    client = cluster.connect("a1", "DC_ONE")
    assert client.ask("SELECT 1", f"SET {own} v") == "OK"
    cluster.wait(0.1)
    cluster.fill_storage("a2")

    assert client.ask("FLUSHDB").startswith("UNKNOWN")


@pytest.mark.parametrize("asked", ["a2", "a1"])
def test_a_refused_write_is_not_acknowledged_with_the_rest_of_its_pipeline(asked: str) -> None:
    cluster, own, foreign = rack_of_two("rocksdb")
    cluster.ask("a2", f"RPUSH {{{own}}}long {'e ' * 20_000}")  # its reply is sent in pieces
    cluster.wait_until(lambda: cluster.info("a2")["rocksdb_deferred_bytes"] == "0")
    cluster.fill_storage("a2")

    client = cluster.connect(asked, "DC_ONE")
    _, reply, _ = client.pipeline(f"SET {foreign} v", f"SET {own} v", f"LRANGE {{{own}}}long 0 -1")

    assert reply.split()[0] in ("DISCONNECTED", "UNKNOWN")


def test_a_refused_read_of_a_group_is_not_acknowledged_with_its_other_streams() -> None:
    cluster, own, foreign = rack_of_two("redis")
    for key in (own, foreign):
        assert cluster.ask("a2", f"XADD {key} * f v", f"XGROUP CREATE {key} g 0", level="DC_ONE") == "OK"
    cluster.wait(0.1)
    cluster.fill_storage("a2")

    reply = cluster.ask("a2", f"XREADGROUP GROUP g c STREAMS {own} {foreign} > >", level="DC_ONE")

    assert reply == DISCONNECTED


def test_a_safe_quorum_counts_no_replica_that_has_the_write_only_in_memory() -> None:
    cluster = SimCluster.started(storage="rocksdb")
    cluster.fill_storage("b1 c1")
    assert cluster.ask("a1", f"SET {cluster.key_of('a1')} v", level="DC_SAFE_QUORUM").startswith("UNKNOWN")


@pytest.mark.parametrize("full", ["b1", "x1"])
@pytest.mark.parametrize("write", ["SET {own} v", "MSETNX {own} v {foreign} v"])
def test_a_write_for_each_datacenter_fails_unless_each_has_stored_it(full: str, write: str) -> None:
    cluster = SimCluster("a1 b1 x1")
    cluster.wipe(full, storage="rocksdb")
    cluster.start()
    cluster.wait_settled()
    cluster.fill_storage(full)

    command = write.format(own=cluster.key_of("a1"), foreign=cluster.key_of("b1"))

    assert isinstance(cluster.ask("a1", command, level="DC_EACH_SAFE_QUORUM"), ErrorReply)


def with_unstored_write(nodes: str, full: str, storage: str) -> SimCluster:
    """The key `k` has the value 1, and the value 2 that the storage of some nodes has refused."""
    cluster = SimCluster.started(nodes, storage=storage)
    assert cluster.replicas("a1", "k")[0] == "a1"
    assert cluster.ask("a1", "SET k 1", "SET other 1") == "OK"
    cluster.wait(0.2)
    cluster.fill_storage(full)
    cluster.connect("a1", "DC_ONE").send("SET k 2")
    cluster.wait(2.5)
    return cluster


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["rocksdb", "redis"])
@pytest.mark.parametrize(
    ("nodes", "full"), [("a1", "a1"), *[("a1 b1 c1", full) for full in ("b1 c1", "a1 b1", "a1 b1 c1")]]
)
def test_a_quorum_read_shows_no_value_that_a_crash_can_take_back(nodes: str, full: str, storage: str) -> None:
    cluster = with_unstored_write(nodes, full, storage)

    for name in cluster.nodes:
        assert cluster.ask(name, "GET k").startswith("TIMEOUT")
        assert cluster.ask(name, "GET other") == "1"
    refusal = cluster.ask("a1", "MULTI", "GET k", "EXEC")
    assert refusal.split()[0] == ("MISCONF" if full == nodes else "NOREPLICAS")


@pytest.mark.sampled
@pytest.mark.parametrize("storage", ["rocksdb", "redis"])
@pytest.mark.parametrize("full", ["b1", "c1"])
def test_two_replicas_answer_for_the_one_that_has_a_value_only_in_memory(full: str, storage: str) -> None:
    cluster = with_unstored_write("a1 b1 c1", full, storage)
    assert {cluster.ask(name, "GET k") for name in cluster.nodes} == {"2"}


@pytest.mark.parametrize("waited_s", [0.0, 0.001, 0.002, 0.003])
def test_a_crash_leaves_no_part_of_a_command_on_the_server(waited_s: float) -> None:
    cluster = SimCluster.started("a1", storage="redis")
    for command in ("RPUSH todo first", "RPUSH done second"):
        cluster.ask("a1", command, level="DC_ONE")
    for command in ("RPUSH done third", "LMOVE todo done LEFT LEFT"):
        cluster.connect("a1", "DC_ONE").send(command)
    cluster.wait(waited_s)

    cluster.kill("a1")
    cluster.wait(0.1)
    cluster.start("a1")
    cluster.wait_settled()

    todo, done = cluster.connect("a1").pipeline("LRANGE todo 0 -1", "LRANGE done 0 -1")
    assert [*todo, *done].count("first") == 1


@pytest.mark.parametrize("uses_core", [False, True])
@pytest.mark.parametrize(
    ("nodes", "level"),
    [("a1", "DC_QUORUM"), ("a1 b1", "DC_QUORUM"), ("a1 b1 c1", "DC_QUORUM"), ("a1 b1 c1", "DC_ONE")],
)
def test_no_backup_of_a_server_has_a_part_of_a_large_command(nodes: str, level: str, uses_core: bool) -> None:
    cluster, counts = SimCluster.started(nodes, storage="redis", uses_core=uses_core), set()
    pairs = [f"{{t}}{at} some-value" for at in range(12)]

    cluster.connect(cluster.replicas("a1", "{t}")[0], level).send(f"MSET {' '.join(pairs)}")
    for _ in range(1000):
        cluster.wait(0.0001)
        counts |= {cluster.back_up(name).count(b"some-value") for name in cluster.nodes}

    assert counts == {0, 12}


@pytest.mark.parametrize("is_node_stopped", [False, True])
def test_a_server_that_restarts_from_an_old_dump_gets_back_what_it_has_lost(is_node_stopped: bool) -> None:
    cluster = SimCluster.started(storage="redis")
    dump = cluster.back_up("a1")
    assert set(cluster.ask_each("a1", [f"SET k{number} some-value" for number in range(20)])) == {"OK"}
    cluster.wait(0.5)

    if is_node_stopped:
        cluster.stop("a1")
    cluster.restore("a1", dump)
    cluster.start()
    cluster.wait_settled()

    assert cluster.back_up("a1").count(b"some-value") == 20


def test_a_restart_freezes_no_peer_whose_server_is_slow() -> None:
    """The peers note the new run while a key waits for the server's reply to its last change."""
    cluster, replies = SimCluster.started(storage="redis", uses_core=False), []  # the core's keys do not wait
    cluster.wait(5.0)
    cluster.kill("c1")
    cluster.wait(2.0)
    assert cluster.ask("a1", "SADD set cached") == 1

    for name in ("a1", "b1"):
        cluster.pause_storage(name, 0.3)
    for member in ("sent", "waits"):
        cluster.connect("a1").send(f"SADD set {member}", then=replies.extend)
        cluster.wait(0.01)
    cluster.start("c1")
    cluster.wait_settled(within_s=3.0)

    assert set(cluster.ask_each("a1", [f"SET k{number} v" for number in range(20)])) == {"OK"}
    assert replies == [1, 1]
