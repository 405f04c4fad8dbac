"""JSON documents in a cluster. `test_data_types.py` has what all data types share."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE, EACH = "DC_ONE", "DC_EACH_SAFE_QUORUM"
SIX = "a1 a2 b1 b2 c1 c2"
LARGE = 200_000
with_and_without_core = pytest.mark.parametrize("uses_core", [True, False])
of_both_sizes = pytest.mark.parametrize("size", [0, LARGE], ids=["small", "large"])


def create(key: str, size: int = 0) -> list[str]:
    return ["JSON.SET", key, "$", f'{{"n":0,"padding":"{"-" * size}","a":[]}}']


def everywhere(cluster: SimCluster, command: str) -> set[object]:
    return {cluster.ask(node, command, level=ONE) for node in cluster.running}


def bytes_for(cluster: SimCluster, node: str, *commands: str) -> int:
    before = cluster.bytes_sent
    cluster.ask(node, *commands)
    cluster.wait(0.3)
    return cluster.bytes_sent - before


@with_and_without_core
@of_both_sizes
@pytest.mark.parametrize("unreached", ["b2 b1", "a2 b1 b2 c1 c2"], ids=["a replica has it", "none has it"])
def test_path_updates_run_once_through_a_failover(unreached, size, uses_core):
    settings = {"timeouts.request": 4.0, "timeouts.peer_idle": 60.0}
    cluster = SimCluster.started(SIX, settings=settings, uses_core=uses_core)
    key, client = cluster.key_of("a1"), cluster.connect("b2")
    client.ask(create(key, size))
    cluster.wait(0.1)
    cluster.cut("a1", unreached, is_one_way=True)

    replies = client.send(f"JSON.NUMINCRBY {key} .n 5", f"JSON.ARRAPPEND {key} .a 7")
    cluster.wait(0.05)
    cluster.kill("a1", power=True)
    cluster.wait_until(lambda: len(replies) == 2)

    assert replies == ["5", 1]
    assert client.ask(f"JSON.GET {key} .n .a") == '{".n":5,".a":[7]}'


@with_and_without_core
@of_both_sizes
def test_watch_tracking_and_events_see_a_path_update(size, uses_core):
    cluster = SimCluster.started(SIX, uses_core=uses_core)
    watcher, tracker, subscriber = cluster.connect("a2"), cluster.connect("b1"), cluster.connect("c2")
    cluster.ask("a1", create("k", size), "CONFIG SET notify-keyspace-events Kd")
    watcher.ask("WATCH k")
    assert tracker.ask("HELLO 3", "CLIENT TRACKING ON", "JSON.GET k .n") == "0"
    subscriber.ask("HELLO 3")
    subscriber.send("SUBSCRIBE __keyspace@0__:k")
    cluster.wait(0.5)

    assert cluster.ask("b2", "JSON.NUMINCRBY k .n 1") == "1"
    cluster.wait(0.5)

    assert watcher.ask("MULTI", "JSON.SET k .n 9", "EXEC") is None
    assert watcher.ask("WATCH k", "JSON.DEL k $.absent", "MULTI", "JSON.SET k .n 9", "EXEC") == ["OK"]
    assert tracker.pushed == [["invalidate", ["k"]]]
    assert ["message", "__keyspace@0__:k", "json.numincrby"] in subscriber.pushed


@with_and_without_core
@pytest.mark.parametrize("level", [ONE, "DC_QUORUM"])
def test_mget_reads_documents_of_several_shards(level, uses_core):
    cluster, keys = SimCluster.started(SIX, uses_core=uses_core), "k r x y"
    cluster.ask("a1", create("k"), create("y"))
    cluster.wait(0.1)
    for node in cluster.nodes:
        assert cluster.ask(node, "GET s", f"JSON.MGET {keys} .n", level=level) == ["0", None, None, "0"]
        assert cluster.ask(node, f"JSON.MGET {keys} .n", level=level) == ["0", None, None, "0"]


@of_both_sizes
def test_document_expires_on_all_replicas_although_it_was_changed(size):
    cluster = SimCluster.started()
    assert cluster.ask("b1", create("k", size), "PEXPIRE k 500", "JSON.ARRAPPEND k .a 1") == 1
    cluster.wait(1.0)
    assert everywhere(cluster, "JSON.GET k") == {None}
    assert "doesn't exist" in cluster.ask("b1", "JSON.NUMINCRBY k .n 1")


@with_and_without_core
def test_documents_count_for_maxmemory_and_are_evicted(uses_core):
    cluster = SimCluster.started(settings={"limits.max_memory": 300_000}, uses_core=uses_core)
    cluster.ask("a1", "CONFIG SET maxmemory-policy noeviction")
    replies = [cluster.ask("b1", create(f"k{number}", 20_000)) for number in range(20)]
    assert (replies[0], replies[-1][:3]) == ("OK", "OOM")

    cluster.ask("a1", "CONFIG SET maxmemory-policy allkeys-lru")
    for number in range(20, 50):
        assert cluster.ask("b1", create(f"k{number}", 20_000)) == "OK"
        cluster.wait(0.05)
    assert 5 < cluster.ask("b1", "DBSIZE") < 17
    cluster.wait_settled()
    assert cluster.differences() == []


@with_and_without_core
def test_rules_of_users_apply_to_commands_and_keys(uses_core):
    cluster = SimCluster.started(uses_core=uses_core)
    cluster.ask("a1", create("k"), "ACL SETUSER u on nopass ~k %R~r +@json +eval -json.del")
    cluster.wait(0.2)
    client = cluster.connect("b1")
    assert client.ask("AUTH u x", "JSON.NUMINCRBY k .n 1") == "1"
    assert client.ask("JSON.MGET k r .n") == ["1", None]
    for refused in ("JSON.DEL k", "GET k", "JSON.GET other", "JSON.MSET k . 1 r . 1"):
        assert client.ask(refused).startswith("NOPERM")
    assert "ACL failure" in client.ask(["EVAL", "return redis.call('JSON.DEL', 'k')", 1, "k"])


@of_both_sizes
@pytest.mark.parametrize("is_cut", [False, True])
def test_without_a_home_the_later_document_wins_and_the_loss_is_reported(is_cut, size):
    cluster = SimCluster.started("a1 x1", settings={"homes.default": "none"})
    cluster.delay("a1", "x1", 0.02)
    cluster.ask("a1", create("k", size), level=EACH)
    cluster.wait(0.5)
    if is_cut:
        cluster.isolate("x1")
        cluster.wait(2.0)

    for node, command in (("a1", "JSON.NUMINCRBY k .n 1"), ("x1", "JSON.ARRAPPEND k .a 1")):
        cluster.connect(node, ONE).send(command)
        cluster.wait(0.005)
    cluster.heal()
    cluster.wait(2.0)

    assert everywhere(cluster, "JSON.GET k .n .a") == {'{".n":0,".a":[1]}'}
    assert "writes_discarded" in cluster.problems("a1")


@of_both_sizes
def test_with_a_home_path_updates_of_both_datacenters_add_up(size):
    cluster = SimCluster.started("a1 b1 c1 x1 y1 z1", settings={"homes.default": "dc1"})
    cluster.delay("a1 b1 c1", "x1 y1 z1", 0.02)
    cluster.ask("y1", create("k", size))
    cluster.wait(0.5)
    before = cluster.bytes_sent

    for node in cluster.nodes:
        cluster.connect(node).send("JSON.NUMINCRBY k .n 1", "JSON.ARRAPPEND k .a 1")
    cluster.wait(0.5)

    assert cluster.bytes_sent - before < LARGE
    assert everywhere(cluster, "JSON.GET k .n .a") == {'{".n":6,".a":[1,1,1,1,1,1]}'}
    assert not cluster.logged("write.discarded")


def test_splices_wait_for_all_members_but_the_commands_do_not():
    cluster = SimCluster.started(SIX, storage="disk")
    key = cluster.key_of("a1")
    cluster.ask("a1", create(key, LARGE))
    cluster.stop()
    cluster.start("a1 a2 b1 b2 c1")
    cluster.wait(10.0)
    assert bytes_for(cluster, "a1", f"JSON.NUMINCRBY {key} .n 1") > LARGE

    cluster.start("c2")
    cluster.wait_settled()
    assert bytes_for(cluster, "a1", f"JSON.NUMINCRBY {key} .n 1") < LARGE
    assert everywhere(cluster, f"JSON.GET {key} .n") == {"2"}


@pytest.mark.parametrize("node", ["a1", "p1"])
def test_programs_detect_the_module(node):
    cluster = SimCluster.started()
    cluster.start_proxies("p1")
    entry = {"name": "ReJSON", "ver": 80000, "path": "", "args": []}
    assert cluster.ask(node, "MODULE LIST")[0] == [word for pair in entry.items() for word in pair]
    hello, listed = cluster.connect(node).pipeline("HELLO 3", "MODULE LIST")
    assert hello["modules"] == listed == [entry, entry | {"name": "search"}]
    assert "\r\nmodule:name=ReJSON,ver=80000,api=1," in cluster.ask(node, "INFO modules")
    assert {"json.get", "json.debug|memory"} < set(cluster.ask(node, "COMMAND LIST FILTERBY MODULE ReJSON"))
