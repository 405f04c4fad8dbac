"""Every key counts once, whoever asks: cluster clients add up what primaries say, plain ones ask any node."""

import re
from typing import Any

import pytest

from tests.unit.server.answers_subject import decoded
from tests.unit.server.cluster_subject import Cluster, ClusterClient
from trio_dynomite.model import NodeState

pytestmark = pytest.mark.slow

KEYS = {f"key:{number}".encode() for number in range(100)}
LIBRARY = "#!lua name=lib\nserver.register_function('f', function() return 2 end)"


def ask(client: ClusterClient, *words: str | bytes) -> Any:
    """The reply, however many turns it takes to go over all keys."""
    client.wire.sent.clear()
    client.send(*words)
    while not client.wire.sent:
        client.cluster.pass_time(0.01)
    return decoded(b"".join(client.wire.sent))


@pytest.fixture(scope="module")
def listening() -> Cluster:
    """A cluster whose nodes listen at their shard ports."""
    cluster = Cluster()
    for server in cluster.servers.values():
        server.coordinator.own.has_shard_port = True
    cluster.pass_time(1)
    return cluster


@pytest.fixture
def cluster(listening: Cluster) -> Cluster:
    plain = listening.client(listening.names[0])
    assert ask(plain, "FLUSHALL") == b"OK"
    for key in KEYS:
        assert ask(plain, "SET", key, "v", "EX", "1000") == b"OK"
    return listening


def primaries(cluster: Cluster) -> list[ClusterClient]:
    """A client of each node at its shard port."""
    clients = [cluster.client(name) for name in cluster.names]
    for client in clients:
        client.connection.state.is_at_shard_port = True
    return clients


def all_scanned(client: ClusterClient) -> list[bytes]:
    cursor, found = b"0", list[bytes]()
    while True:
        cursor, page = ask(client, "SCAN", cursor, "COUNT", "7")
        found += page
        if cursor == b"0":
            return found


def key_facts(client: ClusterClient) -> list[int]:
    found = re.search(rb"keys=(\d+),expires=(\d+),", ask(client, "INFO", "keyspace"))
    return [] if found is None else [*map(int, found.groups())]


def test_dbsize_keys_and_scan_of_all_shard_ports_add_up_to_the_cluster(cluster: Cluster) -> None:
    asked = primaries(cluster)

    assert sum(ask(client, "DBSIZE") for client in asked) == len(KEYS)
    assert sorted(key for client in asked for key in ask(client, "KEYS", "*")) == sorted(KEYS)
    assert sorted(key for client in asked for key in all_scanned(client)) == sorted(KEYS)
    assert [sum(numbers) for numbers in zip(*map(key_facts, asked), strict=True)] == [len(KEYS)] * 2
    for client in asked:
        assert ask(client, "RANDOMKEY") in ask(client, "KEYS", "*")


def test_standalone_client_gets_all_keys_of_the_cluster_from_any_node(cluster: Cluster) -> None:
    for name in cluster.names:
        client = cluster.client(name)
        assert ask(client, "DBSIZE") == len(KEYS)
        assert sorted(ask(client, "KEYS", "*")) == sorted(all_scanned(client)) == sorted(KEYS)


def test_flushall_at_a_shard_port_deletes_only_that_primarys_keys(cluster: Cluster) -> None:
    first, *others = primaries(cluster)
    left = {key for client in others for key in ask(client, "KEYS", "*")}

    assert ask(first, "FLUSHALL") == b"OK"
    assert set(ask(cluster.client(first.name), "KEYS", "*")) == left
    assert [ask(client, "FLUSHALL") for client in others] == [b"OK"] * 2
    assert ask(cluster.client(first.name), "DBSIZE") == 0


def test_pubsub_numsub_counts_a_subscriber_at_only_one_shard_port(cluster: Cluster) -> None:
    listener = cluster.client(cluster.names[1])
    listener.raw("SUBSCRIBE", "news")

    assert [ask(client, "PUBSUB", "NUMSUB", "news")[1] for client in primaries(cluster)] == [0, 1, 0]
    assert ask(cluster.client(cluster.names[0]), "PUBSUB", "NUMSUB", "news") == [b"news", 1]
    listener.wire.close()


def test_a_library_is_loaded_and_deleted_through_every_primary(cluster: Cluster) -> None:
    asked = primaries(cluster)

    assert [ask(client, "FUNCTION", "LOAD", LIBRARY) for client in asked] == [b"lib"] * 3
    assert "already exists" in str(ask(cluster.client(cluster.names[0]), "FUNCTION", "LOAD", LIBRARY))
    assert [ask(client, "FUNCTION", "DELETE", "lib") for client in asked] == [b"OK"] * 3
    assert "not found" in str(ask(asked[0], "FUNCTION", "DELETE", "other"))


def rows(client: ClusterClient) -> dict[str, list[str]]:
    """Id → the other words of its line in CLUSTER NODES."""
    lines = [line.split() for line in ask(client, "CLUSTER", "NODES").decode().splitlines()]
    return {words[0]: words[1:] for words in lines}


def test_each_node_is_listed_as_a_primary_and_as_a_replica_of_another(cluster: Cluster) -> None:
    told = rows(cluster.client(cluster.names[0]))
    masters = {name for name, words in told.items() if "master" in words[1]}
    replicas = {name: words[2] for name, words in told.items() if "slave" in words[1]}

    assert len(masters) == len(replicas) == 3
    assert sorted(replicas.values()) == sorted(masters), "each has one"
    own = cluster.servers[cluster.names[0]].coordinator.node
    assert replicas[own.cluster_id] != own.primary_id


def test_cluster_nodes_marks_as_myself_the_role_of_the_asked_port(cluster: Cluster) -> None:
    at_shard_port, plain = primaries(cluster)[0], cluster.client(cluster.names[0])
    for client, role in ((at_shard_port, "master"), (plain, "slave")):
        me = ask(client, "CLUSTER", "MYID").decode()
        assert rows(client)[me][1] == f"myself,{role}"
        assert sum("myself" in words[1] for words in rows(client).values()) == 1


def test_slots_list_the_primary_port_and_all_nodes_as_replicas(cluster: Cluster) -> None:
    nodes = [server.coordinator.node for server in cluster.servers.values()]
    ranges: list[Any] = ask(cluster.client(cluster.names[2]), "CLUSTER", "SLOTS")

    assert {row[2][2].decode() for row in ranges} == {node.primary_id for node in nodes}
    for row in ranges:
        assert {node[2].decode() for node in row[3:]} == {node.cluster_id for node in nodes}


def test_replicas_report_a_replication_offset_above_zero(cluster: Cluster) -> None:
    """Lettuce reads from no replica whose offset is 0."""
    client = cluster.client(cluster.names[1])
    told = ask(client, "INFO", "replication")
    shards = ask(client, "CLUSTER", "SHARDS")

    assert int(re.search(rb"master_repl_offset:(\d+)", told)[1]) > 0
    assert all(
        dict(zip(n[::2], n[1::2], strict=True))[b"replication-offset"] > 0 for s in shards for n in s[3]
    )


def test_a_node_is_a_replica_of_one_shard(cluster: Cluster) -> None:
    shards = ask(cluster.client(cluster.names[0]), "CLUSTER", "SHARDS")
    ids = [node[1] for shard in shards for node in shard[3]]

    assert len(ids) == len(set(ids)) == 2 * len(cluster.names)


@pytest.mark.sampled
@pytest.mark.parametrize("without", range(3))
def test_a_primary_without_a_shard_port_is_not_listed_as_a_replica(without: int) -> None:
    cluster = Cluster()
    for name in {*cluster.names} - {cluster.names[without]}:
        cluster.servers[name].coordinator.own.has_shard_port = True
    cluster.pass_time(1)

    ranges = ask(cluster.client(cluster.names[0]), "CLUSTER", "SLOTS")

    ids = {row[2][2] for row in ranges}
    assert len(ids) == 3
    assert ids.isdisjoint([node[2] for row in ranges for node in row[3:]])


def set_first(cluster: Cluster, state: NodeState) -> None:
    cluster.turn(
        cluster.names[0], lambda: cluster.servers[cluster.names[0]].coordinator.failover.set_state(state)
    )
    cluster.pass_time(1)


def test_shard_port_scan_keeps_its_keys_if_the_primary_changes_meanwhile(cluster: Cluster) -> None:
    first = primaries(cluster)[0]
    own, (cursor, found) = ask(first, "KEYS", "*"), ask(first, "SCAN", "0")

    set_first(cluster, NodeState.STANDBY)
    found += ask(first, "SCAN", cursor, "COUNT", "1000")[1]
    set_first(cluster, NodeState.NORMAL)

    assert sorted(found) == sorted(own)


def test_a_client_that_has_missed_the_return_of_a_primary_misses_no_key(cluster: Cluster) -> None:
    set_first(cluster, NodeState.STANDBY)
    known = primaries(cluster)[1:]
    set_first(cluster, NodeState.NORMAL)

    for asked in (known, primaries(cluster)):
        assert sorted(key for client in asked for key in all_scanned(client)) == sorted(KEYS)
    assert {ask(client, "FLUSHALL") for client in known} == {b"OK"}
    assert ask(cluster.client(cluster.names[0]), "DBSIZE") == 0


def test_dbsize_in_a_transaction_after_scan_counts_the_current_keys_of_the_shard(cluster: Cluster) -> None:
    set_first(cluster, NodeState.STANDBY)
    known = primaries(cluster)[1:]
    set_first(cluster, NodeState.NORMAL)

    for client in known:
        own = ask(client, "DBSIZE")
        pairs = [word for key in KEYS for word in (key, "v")]
        for words in (["SCAN", "0"], ["MULTI"], ["MSET", *pairs], ["DBSIZE"]):
            ask(client, *words)
        assert ask(client, "EXEC") == [b"OK", own]
