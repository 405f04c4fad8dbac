"""Moves on a planned ring: copy first, own later."""

from functools import partial
from itertools import cycle

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

KEYS = [f"key:{number}" for number in range(100)]
VALUE = "v" * 100
SLOWLY = {"repair.move_rate": 2000}
COLLECTING = {"repair.interval": 0.3, "repair.tombstone_grace": 1.0}
ONE_RACK = {"cluster.primaries": "one rack"}


def with_keys(nodes="a1 b1 c1", settings=None):
    seeds = "a1 b1" if "b1" in nodes else "a1"
    cluster = SimCluster.started(nodes, seeds=seeds, storage="disk", settings=settings or {})
    settle(cluster)
    assert set(cluster.ask_each("a1", [f"SET {key} {VALUE}" for key in KEYS])) == {"OK"}
    return cluster


def settle(cluster):
    """Wait until all moves have ended, and previous owners have handed their keys over."""

    def has_only_own_keys(node):
        return all([node in cluster.replicas(node, key) for key in cluster.stored_keys(node) & set(KEYS)])

    cluster.wait(1)
    cluster.wait_settled(within_s=40)
    cluster.wait_until(lambda: all(map(has_only_own_keys, cluster.running)), every_s=0.1)


def join(cluster, node, **table):
    cluster.add(node, settings={f"nodes.{node}.{key}": value for key, value in table.items()})
    cluster.start(node)


def change(cluster, at, **fields):
    reply = cluster.admin(at, "/api/plan", **fields)
    assert "error" not in reply, reply
    return reply


def begin_change(cluster, at, **fields):
    """Ask for a change, and return before any other node has heard of it."""
    assert "has not answered" in cluster.admin(at, "/api/plan", within_s=0, **fields)["error"]


def plan(cluster, at="b1"):
    return change(cluster, at, preview=True)


def shares(cluster, at="b1"):
    """The slots that each node of the cluster map is going to have."""
    return {node["name"]: node["target_slots"] for node in plan(cluster, at)["nodes"]}


def held(cluster, node):
    return len(cluster.stored_keys(node))


def ring(cluster, at="b1"):
    return cluster.status(at)["cluster"]["ring"]


def values(cluster, at="b1"):
    return set(cluster.ask_each(at, [f"GET {key}" for key in KEYS[::10]]))


def detail(cluster, at, kind):
    return " ".join([one["detail"] for one in cluster.status(at)["problems"] if one["kind"] == kind])


def ranges(cluster, at):
    """The number of different orders of replicas."""
    return len({tuple(cluster.replicas(at, key)) for key in KEYS[:20]})


# Joining


def test_automatic_primaries_are_in_one_rack_until_a_rack_has_two_nodes():
    cluster = with_keys("a1 b1 c1 x1 y1 z1", {"cluster.primaries": "auto"})

    def primaries(at):
        return {cluster.replicas(at, key)[0] for key in KEYS[:30]}

    assert primaries("b1") == {"a1"}

    join(cluster, "b2")
    settle(cluster)
    assert {name[0] for name in primaries("b1")} == {"a", "b", "c"}
    assert (plan(cluster)["primaries"], values(cluster)) == ("auto", {VALUE})

    change(cluster, "a1", remove="b2")
    cluster.wait_until(lambda: primaries("b1") == {"a1"}, every_s=0.5)
    assert values(cluster) == {VALUE}


@pytest.mark.thorough
def test_nodes_without_tokens_divide_their_racks_and_clients_get_no_error():
    cluster, seen = with_keys(), set()
    lines_seen, hurry_until_s = len(cluster.log), 0.0

    def send(client, commands, replies=()):
        """Send slowly, but without a pause while the next step of the cluster map may come."""
        nonlocal lines_seen, hurry_until_s
        seen.update(replies)
        if any([" plan." in line for line in cluster.log[lines_seen:]]):
            hurry_until_s = cluster.now_s + 0.25
        lines_seen = len(cluster.log)
        again = partial(client.send, next(commands), then=partial(send, client, commands))
        cluster.after(0 if cluster.now_s < hurry_until_s else 0.1, again)

    for node, command in (("a1", f"SET {{}} {VALUE}"), ("b1", "GET {}"), ("c1", "GET {}")):
        send(cluster.connect(node), cycle(map(command.format, KEYS)))
    for node in ("a2", "b2", "c2"):
        join(cluster, node)
    settle(cluster)

    assert seen == {VALUE, "OK"}
    assert held(cluster, "a1") + held(cluster, "a2") == len(KEYS)
    assert held(cluster, "a2") == held(cluster, "b2") == held(cluster, "c2") > 0


def test_late_racks_become_replicas_and_keep_keys_after_a_crash():
    cluster = SimCluster("a1 a2 b1 c1", seeds="a1 a2")
    for node in cluster.nodes:
        cluster.start(node)
        cluster.wait(1)
    cluster.wait_until(lambda: all(map(cluster.accepts_clients, cluster.nodes)))
    for key in KEYS[::10]:
        assert len(cluster.replicas("b1", key)) == 3
        assert cluster.ask("a1", f"SET {key} {VALUE}") == "OK"

    cluster.kill("a1")
    cluster.start("a1")
    cluster.wait(2)

    assert values(cluster) == {VALUE}


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("table", "listed", "waits"),
    [({}, "c1", False), ({}, "c1 c2", True), ({"joins": True}, "c1", True), ({"tokens": (50,)}, "c1", True)],
)
def test_a_new_rack_waits_only_for_nodes_that_may_come(table, listed, waits):
    cluster = with_keys("a1 a2 b1 b2")
    cluster.add(listed, settings={f"nodes.c1.{key}": value for key, value in table.items()})
    cluster.edit(listed, on="c1")

    cluster.start("c1")
    cluster.wait_until(lambda: "c1" in shares(cluster, "a1"), every_s=0.2)
    cluster.wait(0.2)

    assert cluster.accepts_clients("c1") == waits, "or nodes that start in turn would wait for good"
    cluster.wait(4)
    assert ("c1" not in cluster.replicas("a1", KEYS[0])) == waits


def test_the_first_node_of_a_rack_has_its_weight():
    cluster = SimCluster("a1 a2", seeds="a1", settings={"nodes.a1.weight": 3, "nodes.a2.weight": 1})
    for node in cluster.nodes:
        cluster.start(node)
        cluster.wait(3)

    assert shares(cluster, "a1") == {"a1": 48, "a2": 16}


def test_nodes_that_start_shortly_after_each_other_copy_each_key_once():
    cluster, size = with_keys("a1"), 50_000
    cluster.ask_each("a1", [f"SET {key} {'v' * size}" for key in KEYS])

    for node in ("a2", "a3", "a4"):
        join(cluster, node)
        cluster.wait(0.7)
    settle(cluster)

    assert cluster.bytes_sent / size == pytest.approx(len(KEYS) - held(cluster, "a1"), abs=3)


@pytest.mark.thorough
def test_joining_node_copies_at_the_configured_rate_and_its_death_costs_no_replica():
    cluster = with_keys(settings=SLOWLY)
    before = ring(cluster)
    join(cluster, "a2")
    cluster.wait_until(lambda: held(cluster, "a2"))
    cluster.wait(2)

    cluster.kill("a2 c1")
    cluster.wait(12)  # `status` reports a move 5 s after one of its periodic checks has found it stuck

    assert (ring(cluster), values(cluster)) == (before, {VALUE})
    assert "a2 does not answer: start it, or remove it" in detail(cluster, "a1", "move_stuck")
    cluster.start()
    settle(cluster)
    assert held(cluster, "a1") + held(cluster, "a2") == len(KEYS) > held(cluster, "a1")


def test_joining_node_gets_the_writes_to_its_slots_also_from_the_only_owner():
    cluster = with_keys("a1", {"repair.move_rate": 10})
    join(cluster, "a2")
    cluster.wait_until(lambda: held(cluster, "a2"))
    key = f"{{{min(cluster.stored_keys('a2'))}}}later"

    assert cluster.ask("a1", f"SET {key} v") == "OK"
    cluster.wait(0.1)

    assert key in cluster.stored_keys("a2")
    assert cluster.replicas("a2", key) == ["a1"]


@pytest.mark.thorough
def test_key_whose_tombstone_is_collected_while_a_joining_node_is_down_stays_deleted():
    cluster = with_keys(settings=SLOWLY | COLLECTING)
    join(cluster, "a2")
    cluster.wait_until(lambda: held(cluster, "a2"))
    cluster.kill("a2")
    cluster.ask("a1", ["DEL", *KEYS])
    cluster.wait_until(lambda: not held(cluster, "a1"))

    cluster.start("a2")
    settle(cluster)

    assert [held(cluster, node) for node in cluster.nodes] == [0] * 4


def test_a_ring_with_tokens_needs_adoption_which_moves_no_key():
    cluster = with_keys(settings={f"nodes.{node}.tokens": (20,) for node in ("a1", "b1", "c1")})
    before = ring(cluster)
    join(cluster, "a2", joins=True)
    cluster.wait_until(lambda: cluster.logged("plan.refused", "a2"))
    assert "rebalance --adopt" in detail(cluster, "a2", "share_refused")
    cluster.kill("a2")

    assert change(cluster, "b1", adopt=True)["version"] > 0
    settle(cluster)

    assert ring(cluster) == before
    cluster.start("a2")
    settle(cluster)
    assert 0 < held(cluster, "a2") < len(KEYS)


def test_a_cancelled_join_leaves_the_ring_as_it_was_also_after_a_restart():
    cluster = with_keys(settings=SLOWLY)
    before = ring(cluster)
    join(cluster, "a2")
    cluster.wait_until(lambda: held(cluster, "a2"))

    change(cluster, "c1", cancel=True)
    settle(cluster)
    cluster.kill("a2")
    cluster.start("a2")
    cluster.wait(5)

    assert (held(cluster, "a2"), held(cluster, "a1")) == (0, len(KEYS))
    assert "a2" not in shares(cluster)
    assert ring(cluster) == before


# Replacing and removing


def test_a_cancelled_replacement_does_not_begin_again_at_a_restart():
    cluster = with_keys(settings=SLOWLY)
    join(cluster, "a2", replaces="a1")
    cluster.wait_until(lambda: "a2" in shares(cluster), every_s=0.1)
    change(cluster, "b1", cancel=True)
    cluster.wait_until(lambda: not plan(cluster, "a2")["is_moving"])

    cluster.kill("a2")
    cluster.start("a2")
    cluster.wait(3)
    settle(cluster)

    assert shares(cluster).keys() == {"a1", "b1", "c1"}


def test_a_dead_node_is_replaced_also_as_the_first_change_and_stays_out():
    cluster = with_keys()
    cluster.kill("c1")

    join(cluster, "c2", replaces="c1")
    cluster.wait_until(lambda: "c1:" not in cluster.ask("b1", "CLUSTER NODES"))

    assert held(cluster, "c2") == len(KEYS)
    cluster.start("c1")
    cluster.wait_until(lambda: not held(cluster, "c1"))
    assert "c1" not in shares(cluster)


@pytest.mark.thorough
def test_a_forgotten_owner_leaves_the_cluster_map():
    outcome = check("add a2; settle; write; kill a2; wait 3; forget a2", seeds="a1 b1")

    assert shares(outcome.stage.cluster) == {"a1": 64, "b1": 64, "c1": 64}


@pytest.mark.thorough
def test_of_two_removals_that_would_empty_a_rack_only_one_wins():
    cluster = with_keys()
    join(cluster, "a2")
    settle(cluster)
    cluster.delay("b1 c1", "a1 a2 b1 c1", 0.02)  # neither knows of the other

    begin_change(cluster, "b1", remove="a1")
    begin_change(cluster, "c1", remove="a2")
    cluster.wait(2)
    settle(cluster)

    assert sorted([held(cluster, "a1"), held(cluster, "a2")]) == [0, len(KEYS)]


@pytest.mark.thorough
def test_dead_nodes_keep_their_slots_while_only_they_may_have_some_writes():
    cluster = with_keys("a1 a2 b1 b2 c1 c2")
    key = next(key for key in KEYS if set(cluster.replicas("a1", key)) == {"a2", "b2", "c2"})
    cluster.kill("c2")
    cluster.wait(2)
    assert cluster.ask("a1", f"SET {key} new") == "OK"
    cluster.kill("a2 b2")
    cluster.start("c2")
    cluster.wait_until(lambda: cluster.accepts_clients("c2"))

    change(cluster, "a1", remove="a2,b2")
    cluster.wait_until(lambda: detail(cluster, "a1", "move_stuck"), every_s=2)
    assert "start a2 or b2" in detail(cluster, "a1", "move_stuck")
    assert cluster.ask("a1", f"GET {key}").startswith("NOREPLICAS")
    cluster.start("b2")
    cluster.wait_until(lambda: "a2:" not in cluster.ask("a1", "CLUSTER NODES"))
    cluster.wait_settled("a1 b1 c1 c2")

    assert cluster.ask("a1", f"GET {key}") == "new"


# The cluster map itself


def test_a_minority_changes_no_cluster_map_and_clients_do_not_need_the_voters():
    cluster = with_keys()
    change(cluster, "a1", rebalance=True)
    settle(cluster)
    cluster.isolate("a1")

    assert "needs a majority" in cluster.admin("a1", "/api/plan", primaries="one rack")["error"]

    assert plan(cluster, "a1")["primaries"] == "spread"
    assert cluster.ask("a1", f"GET {KEYS[0]}", level="DC_ONE") == VALUE


def test_a_change_that_a_majority_has_accepted_survives_its_proposer():
    cluster = with_keys()
    change(cluster, "a1", rebalance=True)
    settle(cluster)
    cluster.delay("a1", "b1 c1", 0.1)

    begin_change(cluster, "a1", primaries="one rack")
    cluster.wait(0.35)  # one round trip for the promises, and half a one for the proposal
    assert plan(cluster, "a1")["primaries"] == "spread"
    cluster.kill("a1", power=True)

    cluster.wait_until(lambda: plan(cluster, "c1")["primaries"] == "one rack", every_s=0.5)


@pytest.mark.thorough
def test_all_nodes_restart_with_their_map_and_its_primaries():
    cluster = with_keys()
    join(cluster, "b2")
    change(cluster, "a1", primaries="one rack")
    settle(cluster)
    before = [cluster.replicas("b1", key) for key in KEYS]
    cluster.configure(ONE_RACK, on="c1")

    cluster.kill()
    for node in cluster.nodes:
        cluster.start(node)
        assert [cluster.replicas(node, key) for key in KEYS] == before
    cluster.wait_settled(within_s=3)

    assert values(cluster) == {VALUE}
    assert cluster.ask("c1", ["DEL", *KEYS]) == len(KEYS)


@pytest.mark.thorough
@pytest.mark.parametrize(("place", "former"), [("rack", "c"), ("datacenter", "dc1")])
def test_an_empty_node_that_returns_in_another_rack_is_refused_and_keeps_its_share(place, former):
    cluster = with_keys()
    change(cluster, "a1", weights="b1=2")
    settle(cluster)
    before = plan(cluster)

    for value, serves in (("other", False), (former, True)):
        cluster.kill("c1")
        cluster.wipe("c1")
        cluster.configure({f"nodes.c1.{place}": value})
        cluster.start("c1")
        cluster.wait(12)

        assert (plan(cluster), cluster.accepts_clients("c1")) == (before, serves)
        assert values(cluster) == {VALUE}
    assert held(cluster, "c1") == len(KEYS)


# Requests while the primaries change

INCREMENT_TWO = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"


@pytest.mark.thorough
def test_scripts_reach_undeclared_keys_while_the_only_range_is_divided_and_united():
    cluster = SimCluster.started(seeds="a1 b1", settings=ONE_RACK, seed=3)
    settle(cluster)
    replies, keys = [], cycle(KEYS[:7])

    def go_on(client, last=()):
        replies.extend(last)
        request = ["EVAL", INCREMENT_TWO, 1, next(keys), next(keys)]
        cluster.after(0.01, partial(client.send, request, then=partial(go_on, client)))

    for node in cluster.nodes:
        go_on(cluster.connect(node))
    join(cluster, "a2")
    cluster.wait_until(lambda: ranges(cluster, "a1") == 2)
    settle(cluster)
    change(cluster, "a1", remove="a2")
    cluster.wait_until(lambda: ranges(cluster, "a1") == 1)
    settle(cluster)

    assert len(replies) > 100
    assert {reply for reply in replies if not isinstance(reply, int)} == set()


def increments_beside_a_late_primary(late_s):
    """The only primary increments a key of each new one in one frame. That arrives `late_s` after the
    others have spread the primaries and got such a request themselves. Return the replies for each key."""
    cluster = SimCluster.started(seeds="a1 b1", seed=0)
    keys = {cluster.replicas("a1", key)[0]: key for key in KEYS}
    change(cluster, "a1", primaries="one rack")
    settle(cluster)
    assert {cluster.replicas("a1", key)[0] for key in KEYS} == {"a1"}

    cluster.isolate("a1")
    former = cluster.connect("a1").send(*[f"INCR {keys[node]}" for node in cluster.nodes])
    change(cluster, "b1", primaries="spread")
    cluster.wait_until(lambda: ranges(cluster, "c1") > 1, within_s=1)
    later = [cluster.connect(node).send(f"INCR {keys[node]}") for node in ("b1", "c1")]
    cluster.wait(late_s)
    cluster.heal()
    cluster.wait(1)
    return former, [reply for (reply,) in later]


def test_new_primaries_wait_a_moment_for_the_last_writes_of_the_former_one():
    assert increments_beside_a_late_primary(0.1) == ([1, 1, 1], [2, 2])


def test_a_former_primary_cannot_write_a_moved_key_behind_an_unmoved_one():
    former, later = increments_beside_a_late_primary(0.7)

    assert later == [1, 1]
    assert [reply.split()[0] for reply in former[1:]] == ["UNKNOWN"] * 2


def test_pipelines_keep_their_order_when_their_keys_get_different_primaries():
    cluster = SimCluster.started(seeds="a1 b1", settings=ONE_RACK, seed=0)
    settle(cluster)
    cluster.delay("a1 b1", "c1", 0.02, is_one_way=True)  # c1 hears of the new ring last

    begin_change(cluster, "a1", primaries="spread")
    cluster.wait_until(lambda: ranges(cluster, "a1") > 1, every_s=0.0005)
    assert ranges(cluster, "c1") == 1
    sent = []
    for at in range(18):
        run, incr = ["EVAL", INCREMENT_TWO, 1, f"a{at}", f"b{at}"], f"INCR b{at}"
        joint = [[run], ["MULTI", f"INCR a{at}", incr, "EXEC"], ["MULTI", run, "EXEC"]][at % 3]
        sent.append(cluster.connect("c1").send(*[incr] * (at % 2), *joint, incr))
    cluster.wait(2)

    assert [replies[-1] for replies in sent] == [2, 3] * 9
