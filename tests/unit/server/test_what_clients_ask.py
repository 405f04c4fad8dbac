"""The replies from which client libraries decide how to use the cluster."""

from typing import Any

import pytest

from tests.unit.server.answers_subject import decoded
from tests.unit.server.cluster_subject import Cluster, ClusterClient
from tests.unit.server.test_answers_clients import ids
from tests.unit.server.test_answers_information import facts
from tests.unit.server.test_shard_ports import all_scanned, ask, primaries
from trio_dynomite.server.client_ids import node_numbers
from trio_dynomite.testing.layouts import layout
from trio_dynomite.topology.partitioner import redis_slot

pytestmark = pytest.mark.slow

KEYS = sorted(f"key:{number}".encode() for number in range(60))


def listen(cluster: Cluster) -> None:
    for server in cluster.servers.values():
        server.coordinator.own.has_shard_port = True
    cluster.pass_time(1)


def make_cluster() -> Cluster:
    cluster = Cluster(settings=layout([2, 2, 2]))
    listen(cluster)
    return cluster


@pytest.fixture(scope="module")
def cluster() -> Cluster:
    cluster = make_cluster()
    ask(cluster.client(cluster.names[0]), "MSET", *[word for key in KEYS for word in (key, b"v")])
    return cluster


def info(client: ClusterClient, section: str) -> dict[str, str]:
    return facts(ask(client, "INFO", section).decode())


@pytest.mark.thorough
def test_only_a_shard_port_says_that_it_is_a_cluster(cluster: Cluster) -> None:
    for client, mode in (
        (cluster.client(cluster.names[0]), "standalone"),
        (primaries(cluster)[0], "cluster"),
    ):
        assert [info(client, "server")[field] for field in ("redis_mode", "server_mode")] == [mode] * 2
        assert client("HELLO", "3")[b"mode"] == mode.encode()
        assert info(client, "cluster") == {"cluster_enabled": "1"}
        assert len(client("CLUSTER", "NODES").splitlines()) == 12


@pytest.mark.parametrize(
    "words", [("SETINFO", "LIB-NAME", "SE.Redis"), ("SETNAME", "WEB1(SE.Redis-v2.6.122)")]
)
def test_stackexchange_redis_finds_one_mode_at_each_port(cluster: Cluster, words: tuple[str, ...]) -> None:
    plain, of_shard = cluster.client(cluster.names[0]), primaries(cluster)[0]
    for client in (plain, of_shard):
        client("CLIENT", *words)
        assert client.raw("SENTINEL", "MASTERS").startswith(b"-ERR")
    assert plain.raw("CLUSTER", "NODES").startswith(b"-ERR This instance has cluster support disabled")
    flags = [line.split()[2] for line in of_shard("CLUSTER", "NODES").splitlines()]
    assert flags == [b"myself,master"] + [b"master"] * 5


@pytest.mark.thorough
@pytest.mark.usefixtures("few_slots")
def test_info_shows_as_many_replicas_as_wait_can_count() -> None:
    """Redisson waits for that many after it has taken a lock."""
    cluster = make_cluster()
    for count in (2, 1):
        for client in (cluster.client(cluster.names[0]), primaries(cluster)[-1]):
            told = info(client, "replication")
            assert told["connected_slaves"] == str(count)
            assert [name for name in told if name.startswith("slave")] == ["slave0", "slave1"][:count]
            assert ask(client, "SET", "lock", "mine") == b"OK"
            assert ask(client, "WAIT", str(count), "0") == count
        cluster.crash(cluster.names[2])
        cluster.pass_time(5)


@pytest.mark.usefixtures("few_slots")
def test_info_of_a_minority_always_shows_a_replica() -> None:
    """With none, Redisson would take locks on a node that is cut off."""
    cluster = Cluster()
    name, *others = cluster.names
    for other in others:
        cluster.crash(other)
    cluster.pass_time(70)
    assert info(cluster.client(name), "replication")["connected_slaves"] == "1"
    assert ask(cluster.client(name), "WAIT", "1", "1000") == 0


@pytest.mark.usefixtures("few_slots")
def test_info_of_two_racks_shows_a_silent_replica_for_a_minute_but_no_stopped_one() -> None:
    cluster = Cluster(settings=layout([1, 1]))
    name, other = cluster.names
    client = cluster.client(name)
    cluster.simulation.isolate([name])
    cluster.pass_time(50)
    assert info(client, "replication")["connected_slaves"] == "1"
    assert ask(client, "SET", "lock", "mine") == b"OK"
    assert ask(client, "WAIT", "1", "1000") == 0
    cluster.pass_time(15)
    assert info(client, "replication")["connected_slaves"] == "0"

    cluster = Cluster(settings=layout([1, 1]))
    cluster.crash(other)
    cluster.pass_time(1)
    assert info(cluster.client(name), "replication")["connected_slaves"] == "0"


@pytest.mark.usefixtures("few_slots")
def test_client_list_has_all_nodes_and_a_kill_reaches_them_only_by_id() -> None:
    cluster = make_cluster()
    workers = [cluster.client(name) for name in cluster.names]
    for worker in workers:
        worker("CLIENT", "SETNAME", "worker")
    known = [worker("CLIENT", "ID") for worker in workers]
    dashboard, of_shard = cluster.client(cluster.names[0]), primaries(cluster)[0]

    assert len(set(known)) == 6
    assert sorted(ids(ask(dashboard, "CLIENT", "LIST", "NAME", "worker").decode())) == sorted(known)
    assert ids(ask(of_shard, "CLIENT", "LIST", "NAME", "worker").decode()) == known[:1]
    assert ask(dashboard, "CLIENT", "KILL", "ID", str(known[4]), "NAME", "other") == 0
    assert ask(dashboard, "CLIENT", "KILL", "ID", str(known[4]), str(known[5])) == 2
    assert ask(dashboard, "CLIENT", "KILL", "NAME", "worker") == 1
    assert [worker.wire.closed_for is None for worker in workers] == [False, True, True, True, False, False]


def test_nodes_whose_ids_end_alike_get_different_numbers() -> None:
    assert node_numbers([0x1FFFF, 0x2FFFF, 0x30000, 7]) == {7: 7, 0x1FFFF: 0xFFFF, 0x2FFFF: 0, 0x30000: 1}


def subscribed(clients: list[ClusterClient]) -> list[ClusterClient]:
    for client in clients:
        ask(client, "SUBSCRIBE", "__keyevent@0__:set")
        client.heard()
    return clients


def events(writer: ClusterClient, subscribers: list[ClusterClient]) -> list[bytes]:
    """Write all keys, and return those that the subscribers hear of."""
    for key in KEYS:
        assert ask(writer, "SET", key, "v") == b"OK"
    writer.cluster.pass_time(0.5)
    heard = [decoded(message)[2] for client in subscribers for message in client.wire.sent]
    for client in subscribers:
        client.heard()
    return sorted(heard)


@pytest.mark.thorough
@pytest.mark.usefixtures("few_slots")
def test_subscriber_of_every_primary_gets_each_event_once_also_around_a_restart() -> None:
    cluster = make_cluster()
    writer, victim = cluster.client(cluster.names[0]), cluster.names[-1]
    ask(writer, "CONFIG", "SET", "notify-keyspace-events", "E$")
    of_shards, plain = subscribed(primaries(cluster)), subscribed([cluster.client(cluster.names[1])])
    assert events(writer, of_shards + plain) == sorted(KEYS * 2)

    cluster.crash(victim)
    cluster.pass_time(5)
    assert all([client.wire.closed_for for client in of_shards[:-1]])  # at DC_ONE, events may be missing
    of_shards = subscribed(primaries(cluster))
    assert events(writer, of_shards) == KEYS

    cluster.restart(victim)
    listen(cluster)
    assert events(writer, of_shards) == KEYS  # the client has not learned that the node is back
    assert events(writer, of_shards + subscribed(primaries(cluster)[-1:])) == KEYS


def scanned(clients: list[ClusterClient], *options: str) -> list[bytes]:
    """Scan, with each step at another node."""
    cursor, found = b"0", list[bytes]()
    for step in range(1000):
        cursor, page = ask(clients[step % len(clients)], "CLUSTERSCAN", cursor, "COUNT", "7", *options)
        found += page
        if cursor == b"0":
            break
    return sorted(found)


def test_clusterscan_covers_the_cluster_at_every_port(cluster: Cluster) -> None:
    clients = [*primaries(cluster), cluster.client(cluster.names[0])]
    assert scanned(clients) == KEYS
    assert scanned(clients, "MATCH", "key:?", "TYPE", "string") == [key for key in KEYS if len(key) == 5]
    assert scanned(clients, "SLOT", str(redis_slot(b"key:7"))) == [b"key:7"]


def test_redisson_gets_each_key_once_from_one_replica_of_each_primary(cluster: Cluster) -> None:
    lines = [line.split() for line in primaries(cluster)[0]("CLUSTER", "NODES").decode().splitlines()]
    hosts = {words[3]: words[1].partition(":")[0] for words in lines if words[2] == "slave"}
    replicas = [cluster.client(host) for host in hosts.values()]
    for replica in replicas:
        replica("READONLY")
    assert sorted(key for replica in replicas for key in all_scanned(replica)) == KEYS
    assert info(replicas[0], "server")["redis_mode"] == "standalone"

    replicas[0]("HELLO", "3")  # as our own client, which asks any node for all keys
    replicas[1]("CLIENT", "SETINFO", "LIB-NAME", "redis-py")
    replicas[2]("READWRITE")
    assert [sorted(all_scanned(replica)) for replica in replicas[:3]] == [KEYS] * 3


def test_slot_stats_of_all_primaries_have_each_slot_once(cluster: Cluster) -> None:
    asked = primaries(cluster)
    stats = [
        one for client in asked for one in ask(client, "CLUSTER", "SLOT-STATS", "SLOTSRANGE", "0", "16383")
    ]
    assert sorted(slot for slot, _ in stats) == list(range(16384))
    assert sorted(slot for slot, (_, count) in stats for _ in range(count)) == sorted(map(redis_slot, KEYS))
    ordered: Any = ask(asked[0], "CLUSTER", "SLOT-STATS", "ORDERBY", "key-count", "LIMIT", "2")
    assert [one[1] for one in ordered] == [[b"key-count", 1]] * 2
    assert ask(asked[0], "CLUSTER", "SLOT-STATS", "ORDERBY", "key-count", "ASC")[0][1] == [b"key-count", 0]


def test_cluster_replicas_has_the_lines_of_cluster_nodes(cluster: Cluster) -> None:
    client = primaries(cluster)[0]
    me = client("CLUSTER", "MYID")
    wanted = [line.split()[:4] for line in client("CLUSTER", "NODES").splitlines() if line.split()[3] == me]
    assert [line.split()[:4] for line in client("CLUSTER", "REPLICAS", me)] == wanted != []
    assert str(client("CLUSTER", "SLAVES", wanted[0][0])) == "ERR The specified node is not a master"


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("CLUSTERSCAN 17", "Invalid cursor"),
        ("CLUSTERSCAN 0 SLOT 16384", "Invalid or out of range slot"),
        ("CLUSTERSCAN 0 SLOT 1 SLOT 2", "SLOT option can only be specified once"),
        ("CLUSTERSCAN 0 COUNT", "syntax error"),
        ("CLUSTER REPLICAS nobody", "Unknown node nobody"),
        ("CLUSTER SLOT-STATS SLOTSRANGE 5 1", "Start slot number 5 is greater than end slot number 1"),
        ("CLUSTER SLOT-STATS ORDERBY cpu-usec", "Unrecognized sort metric"),
        ("CLUSTER SLOT-STATS ORDERBY key-count LIMIT 0", "Limit has to lie in between 1 and 16384"),
        ("CLUSTER SLOT-STATS ORDERBY key-count ASC DESC", "Multiple filters of the same type"),
        ("CLUSTER SETSLOT 1 STABLE", "CLUSTER SETSLOT is not supported: nodes move slots by themselves"),
    ],
)
def test_wrong_requests_about_slots_are_refused(cluster: Cluster, line: str, error: str) -> None:
    assert str(ask(primaries(cluster)[0], *line.split())).startswith(f"ERR {error}")
