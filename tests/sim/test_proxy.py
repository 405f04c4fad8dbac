"""Proxies: what they follow, and what they must not disturb. `test_single_faults*.py` have the failures."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

QUORUMS = {"consistency.read": "DC_QUORUM", "consistency.write": "DC_QUORUM"}


def with_proxies(nodes="a1 b1 c1", proxies="p1 p2", settings=QUORUMS, **options):
    cluster = SimCluster.started(nodes, settings=settings, **options)
    cluster.start_proxies(proxies)
    return cluster


def test_a_proxy_serves_all_keys_like_one_redis():
    cluster = with_proxies("a1 a2 b1 b2 c1 c2")
    one, other = cluster.key_of("a1"), cluster.key_of("b2")
    assert cluster.ask("p1", "MULTI", f"SET {one} 1", f"INCR {other}", "EXEC") == ["OK", 1]
    assert cluster.ask("p2", f"MGET {one} {other}") == ["1", "1"]
    assert cluster.ask("p1", "SELECT 3", "SET third x EX 100", "DBSIZE") == 1
    assert sorted(cluster.ask("p2", "KEYS *")) == sorted([one, other])
    keyspace = cluster.info("p2", "keyspace")
    assert (keyspace["db0"], keyspace["db3"][:16]) == ("keys=2,expires=0,avg_ttl=0", "keys=1,expires=1")
    assert cluster.info("p1")["cluster_enabled"] == "0"
    assert cluster.ask("p1", "SENTINEL masters").startswith("ERR SENTINEL is not supported by a proxy")
    assert not cluster.stored_keys("p1")


def test_a_pop_that_waits_at_one_proxy_gets_the_push_of_another():
    cluster = with_proxies()
    replies = cluster.connect("p1").send("BRPOP jobs 0")
    cluster.wait(0.2)
    assert cluster.ask("p2", "LPUSH jobs one") == 1
    cluster.wait(0.1)
    assert replies == [["jobs", "one"]]


def subscriber(cluster, node):
    client = cluster.connect(node)
    client.ask("HELLO 3")
    client.send("SUBSCRIBE news")
    cluster.wait_until(lambda: client.pushed)
    return client


def test_messages_reach_the_subscribers_of_all_proxies_and_nodes_once():
    cluster = with_proxies()
    clients = [subscriber(cluster, name) for name in ("p1", "p2", "b1")]
    for name in ("p1", "a1", "b1"):
        assert cluster.ask(name, "PUBSUB NUMSUB news") == ["news", 3]
        assert cluster.ask(name, f"PUBLISH news {name}") == 3
    cluster.ask("p2", ["EVAL", "redis.call('PUBLISH', 'news', 'keyless')", 0])
    cluster.wait(0.1)
    for client in clients:
        assert [one[2] for one in client.pushed[1:]] == ["p1", "a1", "b1", "keyless"]


def test_a_node_keeps_its_messages_for_a_proxy_that_has_yet_to_reach_it():
    cluster = with_proxies()
    client = subscriber(cluster, "p1")
    cluster.kill("a1")
    cluster.cut("p1", "a1")
    cluster.start("a1")
    cluster.wait_until(lambda: cluster.accepts_clients("a1"))
    cluster.ask("a1", "PUBLISH news early")
    cluster.heal()
    cluster.wait(3)
    assert client.is_open
    assert client.pushed[1:] == [["message", "news", "early"]]


def test_a_node_that_hangs_just_after_a_link_broke_still_sends_its_message():
    cluster = with_proxies()
    client = subscriber(cluster, "p1")
    cluster.reset_connections("a1 p1")
    cluster.cut("a1", "p1")
    cluster.ask("a1", "PUBLISH news kept")
    cluster.pause("a1")
    cluster.heal()
    cluster.wait(5)
    cluster.resume()
    cluster.wait(2)
    assert client.is_open
    assert client.pushed[1:] == [["message", "news", "kept"]]


def test_a_node_keeps_only_so_many_messages_for_a_proxy():
    cluster = with_proxies(settings={**QUORUMS, "limits.peer_output": 1 << 20})
    client = subscriber(cluster, "p1")
    cluster.pause("p1")
    cluster.wait(1.2)
    cluster.ask_each("a1", [["PUBLISH", "news", "x" * 100_000]] * 6)
    cluster.resume("p1")
    cluster.wait(1)
    assert not client.is_open


def test_a_proxy_that_was_away_for_long_disconnects_its_subscribers():
    cluster = with_proxies()
    client = subscriber(cluster, "p1")
    cluster.pause("p1")
    cluster.wait(20)
    assert cluster.ask("a1", "PUBLISH news unseen") == 0
    cluster.resume("p1")
    cluster.wait(3)
    assert not client.is_open


def test_publish_fails_on_a_proxy_that_reaches_no_node():
    cluster = with_proxies(settings={})
    cluster.kill()
    assert cluster.ask("p1", "PUBLISH news lost", level=None).startswith("UNKNOWN")


def test_all_proxies_have_a_change_of_users_or_functions_when_it_is_answered():
    cluster = with_proxies()
    cluster.delay("p2", "a1 b1 c1", 0.05)
    library = "#!lua name=shop\nredis.register_function('one', function() return 1 end)"
    assert cluster.ask("p1", ["FUNCTION", "LOAD", library]) == "shop"
    assert cluster.ask("p2", "FCALL one 0", level="DC_ONE") == 1
    assert cluster.ask("p1", "ACL SETUSER bob reset on >secret +ping") == "OK"
    assert cluster.ask("p2", "AUTH bob secret") == "OK"
    assert cluster.ask("b1", "ACL DELUSER bob") == 1
    assert cluster.ask("p2", "AUTH bob secret").startswith("WRONGPASS")


def test_clients_of_all_proxies_are_listed_and_can_be_killed():
    cluster = with_proxies()
    worker = cluster.connect("p2")
    number = worker.ask("CLIENT SETNAME worker", "CLIENT ID")
    assert number < 2**53
    assert [cluster.ask(name, "CLIENT LIST").count("name=worker") for name in ("p1", "p2", "c1")] == [1, 1, 1]
    assert cluster.ask("p1", f"CLIENT KILL ID {number}") == 1
    assert not worker.is_open


def test_a_proxy_follows_edited_users_and_the_levels_of_most_nodes():
    settings = {"access.users": {"shop": "on >old +@all"}}
    cluster = with_proxies(proxies="p1", settings=settings)
    cluster.start_proxies("p2", settings={"consistency.write": "DC_ONE"})
    assert cluster.ask("p1", "AUTH shop old") == "OK"
    cluster.configure({"access.users": {"shop": "on >new +@all"}, **QUORUMS})
    for name, level in [("a1", "DC_ONE"), ("b1", "DC_QUORUM")]:
        cluster.stop(name)
        cluster.start(name)
        cluster.wait_settled()
        cluster.wait(0.5)
        assert cluster.ask("p1", "AUTH shop new") == "OK"
        assert cluster.info("p1")["write_consistency"] == level
    assert cluster.ask("p1", "AUTH shop old").startswith("WRONGPASS")
    assert [cluster.info("p2")[f"{kind}_consistency"] for kind in ("read", "write")] == [
        "DC_QUORUM",
        "DC_ONE",
    ]


@pytest.mark.parametrize("storage", ["memory", "redis"])
def test_a_proxy_shows_the_eviction_of_its_nodes(storage):
    cluster = with_proxies(
        storage=storage, settings={"limits.max_memory": 1 << 30} if storage == "memory" else {}
    )
    assert cluster.ask("p1", "CONFIG GET maxmemory") == cluster.ask("a1", "CONFIG GET maxmemory")
    assert "set it on each node" in cluster.ask("p1", "CONFIG SET maxmemory 5mb")
    for node, policy in (("a1", "allkeys-lfu"), ("p1", "volatile-ttl")):
        assert cluster.ask(node, f"CONFIG SET maxmemory-policy {policy}") == "OK"
        shown = {cluster.info(name, "memory")["maxmemory_policy"] for name in ("p1", "p2", "b1")}
        assert shown == {policy}


@pytest.mark.parametrize("node", ["p1", "c1"])
def test_wait_outlasts_the_failure_of_the_only_primary(node):
    cluster = with_proxies(settings={**QUORUMS, "cluster.primaries": "one rack"})
    client, primary = cluster.connect(node), cluster.replicas("a1", "key")[0]
    assert client.ask("INCR key") == 1
    cluster.pause(primary)
    assert client.ask("WAIT 1 0") == 1


def test_the_message_of_a_script_without_keys_outlasts_the_node_that_sends_it():
    cluster = with_proxies()
    client = subscriber(cluster, "p2")
    for number, node in enumerate(cluster.nodes):
        cluster.pause(node)
        cluster.ask("p1", ["EVAL", "redis.call('PUBLISH', 'news', ARGV[1])", 0, number])
        cluster.wait(2)
        cluster.resume()
        cluster.wait_settled()
    assert client.is_open
    assert [one[2] for one in client.pushed[1:]] == ["0", "1", "2"]


@pytest.mark.parametrize("settings", [QUORUMS, {}], ids=["quorums", "DC_ONE"])
@pytest.mark.parametrize("cut_s", [0.5, 12])
def test_subscribers_get_the_message_of_a_script_on_a_proxy_that_is_cut_off_or_are_told(settings, cut_s):
    cluster = with_proxies(settings=settings)
    own, *others = [subscriber(cluster, name) for name in ("p1", "p2", "a1", "b1", "c1")]
    cluster.isolate("p1")
    assert cluster.ask("p1", ["EVAL", "return redis.call('PUBLISH', 'news', 'cut')", 0], level=None) == 1
    cluster.wait(cut_s)
    cluster.heal()
    cluster.wait(3)
    assert own.pushed[1:] == [["message", "news", "cut"]]
    expected = (True, own.pushed[1:]) if cut_s < 1 else (False, [])
    assert [(client.is_open, client.pushed[1:]) for client in others] == [expected] * 4
    later = subscriber(cluster, "a1")
    cluster.wait(5)
    assert later.is_open


def test_a_proxy_follows_the_cluster_when_all_its_first_nodes_have_gone():
    cluster = with_proxies(proxies="p1", seeds="a1 b1 c1", storage="disk")
    client = cluster.connect("p1")
    for number, rack in enumerate("abc", 1):
        cluster.add(f"{rack}2", settings={"cluster.seeds": "a2 b2 c1 c2", f"nodes.{rack}2.joins": True})
        cluster.start(f"{rack}2")
        cluster.wait_settled()
        assert "error" not in cluster.admin(f"{rack}2", "/api/plan", remove=f"{rack}1")
        cluster.wait(1)
        cluster.wait_settled()
        cluster.stop(f"{rack}1")
        assert client.ask("INCR moves") == number
    cluster.wait(10)
    assert client.ask("GET moves") == "3"
    assert cluster.why_not_ready("p1") == ""


def test_a_proxy_follows_a_cluster_in_memory_that_begins_again():
    cluster = with_proxies(settings={})
    client = cluster.connect("p1", None)
    cluster.kill()
    cluster.wait(2)
    assert "reaches too few nodes" in cluster.why_not_ready("p1")
    assert client.ask("SET key value").startswith("NOREPLICAS")
    cluster.start()
    cluster.wait_settled()
    cluster.wait(0.5)
    assert client.ask("SET key value") == "OK"


def test_a_proxy_that_is_cut_off_is_not_ready_and_returns_by_itself():
    cluster = with_proxies()
    cluster.isolate("p1")
    cluster.wait(2)
    assert "a1: " in cluster.why_not_ready("p1")
    assert cluster.ask("p1", "SET key value").startswith("NOREPLICAS")
    cluster.heal()
    cluster.wait_until(lambda: not cluster.why_not_ready("p1"), 2)
    assert cluster.ask("p1", "SET key value") == "OK"


def test_without_a_majority_a_proxy_refuses_at_once():
    cluster = with_proxies()
    cluster.kill("b1 c1")
    cluster.wait(1)
    began_s = cluster.now_s
    assert cluster.ask("p1", "SET key value").startswith("NOREPLICAS")
    assert cluster.now_s - began_s < 0.1
    assert cluster.ask("p1", "SET key value", level="DC_ONE") == "OK"


def test_a_busy_primary_only_delays_a_proxy():
    cluster = with_proxies()
    key, client = cluster.key_of("a1"), cluster.connect("p1")
    cluster.work("a1", 8)
    assert client.ask(f"INCR {key}", within_s=15) == 1
    assert not cluster.logged("peer.down")


def test_proxies_are_counted_but_their_absence_is_no_problem():
    cluster = with_proxies(settings={**QUORUMS, "repair.interval": 0.5, "repair.tombstone_grace": 1.0})
    assert [node["proxies"] for node in cluster.status("a1")["nodes"]] == [2, 2, 2]
    for _ in range(30):
        cluster.ask("p1", "INCR visits")
        cluster.wait(0.1)
    assert 8 < sum([node["requests_per_second"] for node in cluster.status("a1")["nodes"]]) < 12
    cluster.ask("p1", "DEL visits")
    cluster.kill("p1")
    cluster.pause("p2")
    assert cluster.ask("a1", "SET key value", "DEL key") == 1
    cluster.wait_until(lambda: not cluster.stored_keys("b1"))
    assert cluster.problems("a1") == {}
    assert cluster.metric("a1", "proxies") == 0
    assert cluster.info("a1")["members"] == "3"
    assert cluster.total("hints") == 0


def test_the_clocks_of_proxies_count_for_nothing():
    cluster = with_proxies(proxies="p1 p2 p3 p4 p5")
    for number in range(1, 6):
        cluster.set_clock(f"p{number}", 3600)
    cluster.wait(2)
    status = cluster.status("a1")
    (problem,) = status["problems"]
    assert (status["status"], problem["kind"], problem["nodes"]) == ("ok", "clock_off", [])
    assert problem["text"].startswith("The clock of proxy@p")
    assert problem["detail"].endswith("4 other proxies have this problem, too.")
    assert cluster.ask("p1", "SET key value EX 100", "TTL key") == 100
    assert cluster.why_not_ready("p1") == ""


def times_told(cluster, name):
    """The time in seconds, by each way of asking."""
    client, script = cluster.connect(name), "return redis.call('TIME')"
    asked = [["TIME"], ["MULTI", "TIME", "EXEC"], [["EVAL", script, 0]], [["EVAL", script, 1, "key"]]]
    pairs = [client.ask(*commands) for commands in asked]
    pairs[1] = pairs[1][0]
    in_info = int(cluster.info(name, "server")["server_time_usec"]) / 1e6
    return [in_info, *[int(seconds) + int(micros) / 1e6 for seconds, micros in pairs]]


@pytest.mark.parametrize("nodes", ["a1", "a1 b1 c1"])
@pytest.mark.parametrize("ahead_s", [-3600, -0.7, 0, 0.7, 3600])
def test_a_proxy_tells_the_time_of_its_nodes(nodes, ahead_s):
    cluster = with_proxies(nodes, "p1")
    cluster.set_clock("p1", ahead_s)
    for _ in range(2):  # after a jump of its clock, and after a start with a wrong one
        before = times_told(cluster, "a1")[0]
        times = times_told(cluster, "p1")
        assert before - 0.01 < min(times) <= max(times) < times_told(cluster, "a1")[0] + 0.01
        assert before - 10 < cluster.ask("p1", "LASTSAVE") <= before + 1
        assert int(cluster.info("p1")["uptime_in_seconds"]) < 10
        cluster.kill("p1")
        cluster.start("p1")
        cluster.wait_until(lambda: cluster.accepts_clients("p1"))
    client = cluster.connect("p1")
    client.ask("CONFIG SET slowlog-log-slower-than 0", "AUTH nobody wrong", "PING")
    entry = client.ask("ACL LOG")[0]
    logged = [client.ask("SLOWLOG GET 1")[0][1], entry[entry.index("timestamp-created") + 1] / 1000]
    assert logged == pytest.approx([times_told(cluster, "a1")[0]] * 2, abs=2)


def test_a_proxy_follows_most_clocks_and_keeps_their_time_while_it_is_cut_off():
    cluster = with_proxies(proxies="p1")
    for name, ahead_s in (("a1", 100), ("b1", 100), ("c1", 900)):
        cluster.set_clock(name, ahead_s)
    cluster.wait(3)
    cluster.isolate("p1")
    cluster.wait(3)
    times = [int(cluster.ask(name, "TIME", level=None)[0]) for name in ("p1", "a1", "c1")]
    assert max(times) - min(times) <= 1


def test_status_and_metrics_name_a_node_that_only_a_proxy_cannot_reach():
    cluster = with_proxies()
    cluster.wait(12)
    assert cluster.problems("a1") == {}
    cluster.cut("p1", "a1")
    cluster.wait(5)
    assert cluster.problems("a1") == {}
    cluster.wait(8)
    assert cluster.problems("a1") == cluster.problems("b1") == {"link_down": "proxy@p1#0 cannot reach a1"}
    assert cluster.metric("b1", 'problem{kind="link_down",severity="warning"}') == 1
    cluster.heal()
    cluster.wait(2)
    assert cluster.problems("a1") == cluster.problems("b1") == {}
    cluster.kill("c1")
    cluster.wait(20)
    assert cluster.problems("a1") == {"node_down": "c1 is down"}


def test_the_incidents_of_a_proxy_are_problems_while_it_is_connected():
    cluster = with_proxies(proxies="")
    cluster.start_proxies("p1", settings={"limits.client_input": 1 << 20})
    cluster.connect("p1").send("MULTI", *[["SET", "key", "x" * 400_000]] * 4)
    cluster.wait(16)
    assert cluster.problems("b1") == {"clients_cut_off": "proxy@p1#0 has disconnected 1 client"}
    cluster.stop("b1")
    cluster.start("b1")
    cluster.wait_settled()
    assert cluster.metric("b1", 'problem{kind="clients_cut_off"') == 1
    cluster.kill("p1")
    cluster.wait(1)
    assert cluster.problems("b1") == {}


def test_a_killed_proxy_leaves_no_lock_and_takes_no_element():
    cluster = with_proxies("a1 a2 b1 b2 c1 c2", "p1")
    one, other = cluster.key_of("a1"), cluster.key_of("b2")
    cluster.connect("p1").send("BRPOP jobs 0")
    cluster.wait(0.1)
    cluster.connect("p1").send("MULTI", f"INCR {one}", f"INCR {other}", "EXEC")
    cluster.wait(0.002)
    cluster.kill("p1")
    assert cluster.ask("a1", "LPUSH jobs one") == 1
    cluster.wait(1)
    assert cluster.total("keys_on_loan") == 0
    cluster.start("p1")
    cluster.wait_until(lambda: cluster.accepts_clients("p1"))
    assert cluster.ask("p1", "LLEN jobs") == 1
    assert cluster.ask("p1", f"MGET {one} {other}") in (["1", "1"], [None, None])


def test_a_proxy_writes_at_the_home_of_a_key_also_after_a_move():
    cluster = with_proxies("a1 b1 c1 x1 y1 z1", "p1 px1", {**QUORUMS, "homes.default": "dc1"})
    assert [cluster.ask(name, "SETNX lock mine") for name in ("px1", "p1")] == [1, 0]
    assert "error" not in cluster.admin("a1", "/api/homes", home="dc2")
    cluster.wait_until(lambda: cluster.homes("p1") == ({"default": "dc2"}, False, False))
    assert [cluster.ask(name, "INCR count") for name in ("p1", "px1")] == [1, 2]


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_a_tracking_client_of_a_proxy_hears_of_writes(level):
    cluster = with_proxies()
    client = cluster.connect("p1", level)
    assert client.ask("HELLO 3", "CLIENT TRACKING ON", "GET key") is None
    assert cluster.ask("p2", "SET key value", level=level) == "OK"
    cluster.wait(0.1)
    assert client.pushed == [["invalidate", ["key"]]]


def test_a_proxy_serves_although_the_ring_changes_during_its_start():
    cluster = SimCluster.started(seeds="a1 b1 c1", settings=QUORUMS)
    cluster.add("a2", settings={"nodes.a2.joins": True})
    cluster.start("a2")
    cluster.wait(0.8)
    cluster.pause("c1")  # the proxy waits for it for a moment

    cluster.start_proxies("p1")

    assert cluster.logged("ring.adopted", "p1")
    assert cluster.ask("p1", "SET key value") == "OK"
