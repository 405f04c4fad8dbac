"""Keys with a home are written in that datacenter only. `HOME_SEEDS` and `SIM_FIRST` choose a search."""

import os

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.storms.homes import check_homes
from trio_dynomite.testing.storms.single_faults import DOWN_AFTER_S, check_single_fault

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "0")), int(os.environ.get("HOME_SEEDS", "3"))
WEST, EAST, WAY_S = "a1 b1 c1", "x1 y1 z1", 0.04
BOTH = f"{WEST} {EAST}"
RULES = {"homes.default": "dc1", "homes.databases": ((1, "dc2"),), "homes.prefixes": ((b"free:", "none"),)}


def started(nodes=BOTH, settings=RULES, **options):
    cluster = SimCluster.started(nodes, settings=settings, **options)
    west = [name for name in cluster.nodes if name[0] in "abc"]
    cluster.delay(" ".join(west), " ".join([name for name in cluster.nodes if name not in west]), WAY_S)
    return cluster


def round_trips(cluster, client, *commands):
    """Return the last reply, and how often the request has gone to the other datacenter."""
    began_s = cluster.now_s
    reply = client.ask(*commands)
    return reply, round((cluster.now_s - began_s) / (2 * WAY_S))


def settle_homes(cluster):
    cluster.wait_until(lambda: not any([any(cluster.homes(name)[1:]) for name in cluster.running]))


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
def test_only_clients_away_from_a_keys_home_pay_a_round_trip(uses_core):
    cluster = started(uses_core=uses_core)
    west, east = cluster.connect("b1"), cluster.connect("y1")

    assert round_trips(cluster, west, "RPUSH jobs a") == (1, 0)
    assert round_trips(cluster, east, "RPUSH jobs b") == (2, 1)
    assert round_trips(cluster, east, "LLEN jobs") == (2, 1)
    assert round_trips(cluster, east, "MULTI", "LPOP jobs", "LLEN jobs", "EXEC") == (["a", 1], 1)
    assert round_trips(cluster, east, ["EVAL", "return redis.call('LPOP', KEYS[1])", 1, "jobs"]) == ("b", 1)
    assert round_trips(cluster, east, *[f"INCR n{at}" for at in range(50)]) == (1, 1)
    assert round_trips(cluster, east, "SET free:key v") == ("OK", 0)
    assert round_trips(cluster, east, "SELECT 1", "RPUSH jobs c") == (1, 0)
    assert round_trips(cluster, west, "SELECT 1", "RPUSH jobs d") == (2, 1)
    assert round_trips(cluster, west, "SET free:key w") == ("OK", 0)


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
def test_reads_at_dc_one_stay_local_but_see_their_connections_writes(uses_core):
    cluster = started(uses_core=uses_core)
    client = cluster.connect("x1", "DC_ONE")

    for number in range(1, 6):
        assert client.pipeline("INCR key", "GET key") == [number, str(number)]
        assert client.ask("GET key") == str(number)

    assert round_trips(cluster, client, "GET other") == (None, 0)
    cluster.wait(3)
    assert round_trips(cluster, client, "GET key") == ("5", 0)


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize(
    ("pair", "replies"),
    [
        (("SET key@ v", "GET key@"), ["OK", "v"]),
        (("SET job@ v", "RPUSH list@ v", "HGET job@ f"), ["OK", 1, "WRONGTYPE"]),
        (("RPUSH list@ v", "PUBLISH channel v"), [1, 0]),
        (("MSET a@ 1 b@ 2", "MGET a@ b@"), ["OK", ["1", "2"]]),
        (("EVAL return(redis.call('INCR',KEYS[1])) 1 count@",), [1]),
    ],
)
def test_a_pipeline_from_afar_does_not_wait_for_each_reply(uses_core, level, pair, replies):
    cluster = started(uses_core=uses_core)
    client, began_s = cluster.connect("x1", level), cluster.now_s

    got = client.pipeline(*[command.replace("@", str(at)) for at in range(20) for command in pair])

    assert [one.split()[0] if isinstance(one, str) else one for one in got] == replies * 20
    assert cluster.now_s - began_s < 5 * WAY_S


def test_watch_blocking_commands_and_wait_work_from_afar():
    cluster = started()
    client, popped = cluster.connect("x1"), cluster.connect("y1").send("BLPOP jobs other 0")

    assert client.pipeline("WATCH key", "GET key") == ["OK", None]
    cluster.ask("a1", "SET key theirs", "RPUSH jobs a")
    assert client.ask("MULTI", "SET key mine", "EXEC") is None
    assert client.ask("WATCH key", "MULTI", "SET key mine", "EXEC") == ["OK"]
    assert popped == [["jobs", "a"]]
    cluster.kill("c1")
    cluster.wait(1.5)
    assert client.ask("SET key again", "WAIT 2 500") == 1


def test_keys_of_two_homes_are_refused_together():
    cluster = started(settings={"homes.prefixes": ((b"w", "dc1"), (b"e", "dc2"))})
    sneaking = ["EVAL", "redis.call('SET', KEYS[1], 1); return redis.call('SET', 'e{1}', 1)", 1, "w{1}"]

    for node in ("a1", "x1"):
        for request in (["MSET w1 1 e1 1"], ["MULTI", "SET w1 1", "GET e1", "EXEC"], ["BLPOP w1 e1 0"]):
            assert "two home datacenters, dc1 and dc2" in cluster.ask(node, *request)
        assert "runs in dc1, and has used a key whose home is dc2" in cluster.ask(node, sneaking)
        assert cluster.connect(node, "DC_ONE").pipeline(f"MSET w2 1 merged {node}", "GET merged")[1] == node
    assert cluster.ask("a1", "EXISTS w1") == cluster.ask("a1", "EXISTS e1 e{1}") == 0


@pytest.mark.parametrize("primaries", ["spread", "one rack"])
def test_the_patterns_of_sort_count_for_its_home(primaries):
    rules = {"homes.prefixes": ((b"w", "dc1"),), "cluster.primaries": primaries}
    cluster = started("a1 b1 x1", settings=rules)
    assert "error" not in cluster.admin("a1", "/api/homes", home="dc2", prefix="e")
    settle_homes(cluster)
    cluster.ask("a1", "RPUSH west e1 e2", "RPUSH within w1", "RPUSH free 1 2", "SET w1 v", "MSET e1 2 e2 1")
    cluster.wait(0.5)
    script = ["EVAL", "return redis.call('SORT_RO', KEYS[1], 'BY', '*')", 1, "west"]

    for node, level in (("a1", "DC_ONE"), ("b1", "DC_QUORUM"), ("x1", "DC_QUORUM")):
        ask = cluster.connect(node, level).ask
        for request in (["SORT west BY e*"], ["MULTI", "SORT west GET e* STORE w2", "EXEC"]):
            assert "two home datacenters, dc1 and dc2" in ask(*request)
        for request in (["SORT west BY *"], ["MULTI", "SORT west BY * STORE w2", "EXEC"], [script]):
            assert "a key whose home is dc2" in str(ask(*request))
        assert ask("SORT within BY nosort GET *") == ["v"]
        assert ask("SORT free BY e*") == ["2", "1"]
    assert "a key whose home is dc2" in cluster.ask("b1", "SORT_RO west BY *")
    assert cluster.connect("x1", "DC_ONE").ask("SORT_RO west BY *") == ["e2", "e1"]
    assert cluster.ask("a1", "EXISTS w2") == 0


def test_writes_are_refused_while_their_home_is_unreachable():
    cluster = started()
    cluster.ask("a1", "SET key v")
    cluster.wait(0.5)

    cluster.cut(WEST, EAST)
    cluster.wait(1.5)

    assert cluster.ask("x1", "SET key w").startswith("NOREPLICAS DC_QUORUM needs 2 replicas in dc1")
    refusal, value = cluster.connect("x1", "DC_ONE").pipeline("SET key w", "GET key")
    assert (refusal[:10], value) == ("NOREPLICAS", "v")
    assert cluster.ask("x1", "SET free:key v") == cluster.ask("a1", "SET key x") == "OK"
    assert "add --force" in cluster.admin("x1", "/api/homes", home="dc2")["error"]


def test_status_advises_no_takeover_that_would_oppose_another():
    cluster = started("a1 x1")

    def after_a_cut():
        cluster.cut("a1", "x1")
        cluster.wait(3)
        return next(one for one in cluster.status("a1")["problems"] if one["kind"] == "home_unavailable")

    problem = after_a_cut()
    assert problem["advice"].startswith("Take over on one side only: dc2 may only be cut off")
    assert problem["arguments"] == ["home", "dc1", "--from", "dc2", "--force"]

    assert cluster.admin("x1", "/api/homes", home="dc2", force=True, **{"from": "dc1"})["taken_from"]
    cluster.heal()
    cluster.wait_until(lambda: cluster.homes("a1")[2])

    problem = after_a_cut()
    assert (problem["command"], "dc1 may still have to give way" in problem["advice"]) == ("", True)


def test_files_with_other_homes_are_a_problem_until_the_cluster_map_has_the_homes():
    cluster = started("a1 x1", settings={"homes.default": "dc1"})
    cluster.stop("x1")
    cluster.configure({"homes.default": "dc2"}, on="x1")
    cluster.start()
    cluster.wait_settled()
    assert cluster.problems("a1")["homes_differ"] == "a1 has other homes of keys than x1"

    assert "error" not in cluster.admin("a1", "/api/homes", home="dc1")
    cluster.wait(3)

    assert "homes_differ" not in cluster.problems("a1")


def test_keys_whose_home_has_no_nodes_are_reported_and_can_be_moved():
    cluster = started(settings={"homes.default": "dc9"}, seeds="a1 x1")
    assert "home_unknown" in cluster.problems("a1")

    assert "error" not in cluster.admin("a1", "/api/homes", home="dc1", **{"from": "dc9"})
    settle_homes(cluster)

    assert cluster.ask("x1", "SET key v") == "OK"


@pytest.mark.thorough
def test_one_cut_link_to_the_home_stops_nothing():
    cluster = started()
    popped = cluster.connect("x1").send("BLPOP jobs 0")
    cluster.wait(0.3)

    cluster.cut("x1", cluster.replicas("a1", "jobs")[0])
    assert cluster.ask("x1", "LLEN jobs") == 0
    cluster.wait(2)
    assert cluster.ask("x1", "RPUSH jobs a") == 1
    cluster.wait(0.5)

    assert popped == [["jobs", "a"]]


@pytest.mark.thorough
@pytest.mark.parametrize("seeds", [None, "a1 x1"])
def test_a_move_keeps_blocked_clients_and_outlives_restarts(seeds):
    cluster = started(storage="disk", seeds=seeds)
    popped = [cluster.connect(name).send("BLPOP jobs 0") for name in ("a1", "x1")]
    cluster.wait(0.3)

    assert cluster.admin("b1", "/api/homes", home="dc2")["is_moving"]
    settle_homes(cluster)

    assert round_trips(cluster, cluster.connect("y1"), "RPUSH jobs a a") == (2, 0)
    cluster.wait(0.5)
    assert popped == [[["jobs", "a"]]] * 2
    cluster.stop()
    cluster.start()
    cluster.wait_settled()
    assert cluster.homes("c1")[0] == {b"free:": "none", 1: "dc2", "default": "dc2"}
    assert round_trips(cluster, cluster.connect("a1"), "INCR key") == (1, 1)


def test_a_new_home_has_the_writes_that_were_still_on_their_way():
    cluster = started(settings={})
    cluster.cut(WEST, EAST)
    cluster.wait(1.5)
    cluster.ask("a1", "RPUSH jobs a b")
    cluster.kill(cluster.replicas("a1", "jobs")[0])  # with its hints
    cluster.heal()
    cluster.wait_until(lambda: "error" not in cluster.admin("x1", "/api/homes", home="dc2", prefix="jobs"))

    assert cluster.ask("x1", "RPUSH jobs c") == 3


@pytest.mark.thorough
@pytest.mark.parametrize("moves_back", [False, True])
@pytest.mark.parametrize("delay_s", [0, 0.06, 0.12])
def test_the_commit_log_of_a_former_home_brings_no_write_back(delay_s, moves_back):
    cluster, keys = started(storage="disk"), [f"key{number}" for number in range(8)]
    cluster.cut(WEST, EAST)
    cluster.wait(1.5)
    assert cluster.admin("x1", "/api/homes", home="dc2", force=True, **{"from": "dc1"})["taken_from"]
    assert cluster.ask("y1", *[f"SET {key} east" for key in keys], "INCR count") == 1
    cluster.wait(1)
    west = ["MULTI", *[f"SET {key} west" for key in keys], "INCRBY count 10", "SET free:key v", "EXEC"]
    assert cluster.ask("a1", *west)[-1] == "OK"
    cluster.wait(delay_s)
    cluster.kill(WEST)
    cluster.heal()
    cluster.start()
    cluster.wait(0.3)
    settle_homes(cluster)
    if moves_back:
        assert "error" not in cluster.admin("a1", "/api/homes", home="dc1")
    cluster.wait(10)

    for node in cluster.nodes:
        found = cluster.connect(node, "DC_ONE").pipeline(
            *[f"GET {key}" for key in [*keys, "count", "free:key"]]
        )
        assert found == [*["east"] * 8, "1", "v"]


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["memory", "disk", "redis"])
@pytest.mark.parametrize("restarts", [False, True])
def test_a_former_home_is_demoted_however_late_its_writes(storage, restarts):
    cluster = started(storage=storage)
    cluster.ask("a1", "RPUSH list a", "HSET hash f 1", "INCR count", "SET deleted v", "SET same v")
    cluster.wait(0.5)
    cluster.cut(WEST, EAST)
    cluster.wait(1.5)

    answer = cluster.admin("x1", "/api/homes", home="dc2", force=True, **{"from": "dc1"})
    assert answer["taken_from"] == ["dc1"]
    assert cluster.ask("y1", "RPUSH list east", "HSET hash east 1", "INCR count") == 2
    cluster.wait(1)
    late = (
        "RPUSH list west",
        "HSET hash west 1",
        "INCRBY count 10",
        "DEL deleted",
        "SET new v",
        "SET free:key v",
    )
    assert cluster.ask("a1", *late) == "OK"
    if restarts and storage != "memory":
        cluster.wait(1.5)
        cluster.kill(WEST)
        cluster.start()
    cluster.heal()
    cluster.wait(1)
    settle_homes(cluster)
    cluster.wait_settled()

    for node in cluster.nodes:
        replies = cluster.connect(node, "DC_ONE").pipeline(
            "LRANGE list 0 -1", "HKEYS hash", "MGET count deleted same new free:key"
        )
        assert (replies[0], sorted(replies[1])) == (["a", "east"], ["east", "f"])
        assert replies[2] == ["2", "v", "v", None, "v"]
    assert cluster.ask("a1", "INCR count") == 3
    assert "error" not in cluster.admin("a1", "/api/homes", home="dc1")


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["disk", "redis"])
def test_a_new_home_starts_while_the_former_one_waits_for_its_demotion(storage):
    cluster = started(storage=storage)
    cluster.ask("a1", "RPUSH list a", "SET same v")
    cluster.wait(0.5)
    cluster.cut(WEST, EAST)
    cluster.ask("a1", "RPUSH list unsent", "SET free:key v")
    cluster.wait(1.5)
    cluster.admin("x1", "/api/homes", home="dc2", force=True)
    cluster.ask("x1", "RPUSH list east")
    cluster.stop(EAST)
    cluster.heal()

    cluster.start()
    cluster.wait_settled()
    settle_homes(cluster)
    cluster.wait_until(lambda: not cluster.differences(), every_s=0.2)

    assert cluster.ask("a1", "LRANGE list 0 -1", level="DC_ONE") == ["a", "east"]
    assert cluster.ask("x1", "MGET same free:key", level="DC_ONE") == ["v", "v"]


def taken_over_with_unsent_writes():
    cluster = started(storage="disk", seeds="a1 x1")
    cluster.ask("a1", "RPUSH list a", "SET kept v")
    cluster.wait(0.5)
    cluster.cut(WEST, EAST)
    cluster.wait(1.5)
    cluster.admin("x1", "/api/homes", home="dc2", force=True)
    cluster.ask("x1", "RPUSH list east")
    cluster.ask("a1", "RPUSH list unsent", "DEL kept", "SET new v")
    cluster.wait(1.5)
    return cluster


@pytest.mark.thorough
def test_a_former_home_that_was_removed_is_demoted_when_it_returns():
    cluster = taken_over_with_unsent_writes()
    cluster.kill(WEST)
    for name in WEST.split():
        assert "error" not in cluster.admin("x1", "/api/forget", node=name, force=True)
    cluster.wait_until(lambda: "home_taken" not in cluster.problems("x1"), every_s=1)
    cluster.wait(3)

    cluster.heal()
    cluster.start()
    cluster.wait(10)

    assert cluster.connect("x1").pipeline("LRANGE list 0 -1", "MGET kept new") == [["a", "east"], ["v", None]]


@pytest.mark.thorough
def test_a_home_moves_back_only_when_all_its_nodes_are_demoted():
    cluster = taken_over_with_unsent_writes()
    cluster.kill("a1")
    cluster.heal()
    cluster.wait(4)

    assert "has yet to give way" in cluster.admin("x1", "/api/homes", home="dc1")["error"]


@pytest.mark.parametrize(
    ("fields", "refusal"),
    [
        ({"home": "dc9"}, "must be 'dc1', 'dc2' or 'none'"),
        ({}, "must be 'dc1', 'dc2' or 'none'"),
        ({"home": "dc1", "prefix": ""}, "a prefix must have"),
        ({"home": "dc1", "database": 16}, "from 0 to 15"),
        ({"home": "dc1", "database": 1, "prefix": "p"}, "only one of"),
        ({"home": "dc1", "from": "dc9"}, "'from' must be"),
    ],
)
def test_a_wrong_request_changes_no_home(fields, refusal):
    cluster = SimCluster.started("a1 x1")

    assert refusal in cluster.admin("a1", "/api/homes", **fields)["error"]
    assert cluster.homes("a1") == ({"default": "none"}, False, False)


@pytest.mark.thorough
def test_nodes_join_and_leave_a_home_while_it_is_written_from_afar():
    cluster = started(seeds="a1 x1")
    cluster.admin("a1", "/api/homes", home="dc1", prefix="k")
    client, keys = cluster.connect("x1"), [f"k{at}" for at in range(8)]

    cluster.add("a2")
    cluster.start("a2")
    for count in range(1, 60):
        assert client.pipeline(*[f"INCR {key}" for key in keys]) == [count] * len(keys)
        if count == 35:
            assert "error" not in cluster.admin("a1", "/api/plan", remove="a1")

    assert cluster.homes("a2")[0][b"k"] == "dc1"
    assert len(cluster.logged("ring.adopted", "x1")) >= 3


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_the_home_of_dc_each_safe_quorum_is_removed_without_an_error(seed):
    cluster = started(settings={"homes.default": "none"}, seeds="a1 x1", seed=seed)
    pushed, taken = [], []

    def repeat(client, command, replies):
        def replied(some):
            replies.extend(some)
            cluster.after(0.05, lambda: repeat(client, command, replies))

        client.send(command, then=replied)

    for node in ("x1", "y1"):
        repeat(cluster.connect(node, "DC_EACH_SAFE_QUORUM"), "RPUSH jobs job", pushed)
        repeat(cluster.connect(node, "DC_EACH_SAFE_QUORUM"), "BLMOVE jobs done LEFT RIGHT 0", taken)
    cluster.wait(1 + seed / 20)
    assert "error" not in cluster.admin("x1", "/api/plan", remove="a1,b1,c1", whole_racks=True)
    cluster.wait_until(lambda: len(cluster.logged("ring.adopted", "x1")) >= 3)
    cluster.wait(3)

    assert ({*map(type, pushed)}, {*taken}) == ({int}, {"job"})
    assert 0 <= sum(cluster.ask("x1", "MULTI", "LLEN jobs", "LLEN done", "EXEC")) - len(pushed) <= 2


@pytest.mark.thorough
@pytest.mark.parametrize("fault", ["move-home", "kill", "pause", "isolate", "drain"])
def test_an_event_at_home_is_a_short_pause_in_both_datacenters(fault):
    assert check_single_fault(4, fault, BOTH, "memory", home="dc1") < DOWN_AFTER_S + 0.6


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_keys_with_a_home_are_strictly_serializable(seed):
    assert check_homes(seed) > 50


@pytest.mark.thorough
def test_keys_that_are_written_at_dc_each_safe_quorum_are_strictly_serializable():
    assert check_homes(0, ("kill", "cut"), BOTH, "DC_EACH_SAFE_QUORUM") > 20
