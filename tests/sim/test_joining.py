"""Nodes that come while others serve: nothing acknowledged is lost, and all end with one ring."""

from itertools import permutations

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

ONE = "DC_ONE"
HALF = {"nodes.b2.tokens": (31,)}
"""b2 takes the first half of its rack's 64 slots."""


def three_racks():
    return SimCluster.started(seeds="a1")


def four_nodes():
    cluster = three_racks()
    cluster.add("b2", settings=HALF)
    cluster.start()
    cluster.wait_settled()
    return cluster


def knowing(cluster, member):
    """The running nodes that list a member."""
    return [node for node in cluster.running if f" {member}:" in cluster.ask(node, "CLUSTER NODES")]


def slots(cluster, node):
    """The slots of the clients' keys that a node stores."""
    keys = [key for key in cluster.stored_keys(node) if key.isascii()]
    return set(cluster.ask_each(node, [f"CLUSTER KEYSLOT {key}" for key in keys]))


def errors_of(outcome):
    """The errors that the load of a story has got."""
    return {error for impact in outcome.stage.impacts for error in impact.errors}


@pytest.mark.sampled
@pytest.mark.parametrize("order", list(permutations(["a1", "b1", "c1"])), ids=" ".join)
def test_one_seed_is_enough_in_whatever_order_nodes_start(order):
    starts = "; wait 1; ".join([f"start {node}" for node in order])

    check(f"{starts}; settle; write c1; read a1", seeds="a1", storage="memory", is_cold=True)


@pytest.mark.thorough
def test_a_node_joins_a_rack_in_the_middle_of_the_ring_while_clients_write():
    outcome = check(
        "load 0.004; wait 0.2; add b2 tokens=(31,); start b2; expect-ready b2; wait 0.5; load inf",
        seeds="a1 c1",
        storage="memory",
    )

    cluster = outcome.stage.cluster
    cluster.wait_until(lambda: min(slots(cluster, "b1")) > 31, within_s=10, every_s=0.5)
    assert max(slots(cluster, "b2")) <= 31
    assert not errors_of(outcome)


@pytest.mark.thorough
def test_nodes_join_both_datacenters_while_clients_write():
    outcome = check(
        """
        load 0.005; wait 0.2; add d1; add y2 tokens=(19,); start d1 y2; expect-ready d1 y2; wait 0.2
        """,
        nodes="a1 b1 c1 x1 y1 z1",
        seeds="a1 x1",
        storage="memory",
        seed=3,
    )

    assert not errors_of(outcome)


@pytest.mark.thorough
def test_a_forgotten_node_leaves_its_ranges_to_its_rack():
    check(
        "add b2 tokens=(31,); settle; load 0.01; wait 0.3; kill b2; wait 1.5; forget b2; wait 0.5",
        seeds="a1",
        storage="memory",
    )


def test_the_hints_for_a_forgotten_node_are_dropped():
    cluster = four_nodes()
    cluster.kill("b2")
    cluster.wait(1.5)
    cluster.ask_each("a1", [f"SET key:{number} v" for number in range(30)])
    assert int(cluster.info("a1")["hints"])

    assert cluster.ask("a1", "CLUSTER FORGET b2") == "OK"
    cluster.wait(0.1)
    cluster.wait_settled()

    assert [cluster.info(node)["hints"] for node in cluster.running] == ["0"] * 3
    assert len(cluster.stored_keys("b1")) == 30


@pytest.mark.thorough
def test_a_live_node_is_not_forgotten_and_a_cut_off_one_refutes():
    cluster = four_nodes()
    assert cluster.ask("a1", "CLUSTER FORGET b2") == "ERR b2 is not known to be down: stop it first"
    assert knowing(cluster, "b2") == cluster.nodes

    cluster.isolate("b2")
    cluster.wait(2)
    assert cluster.ask("a1", "CLUSTER FORGET b2") == "OK"
    cluster.wait(1)
    assert knowing(cluster, "b2") == ["b2"]
    cluster.heal()
    cluster.wait(3)
    cluster.wait_settled()

    assert knowing(cluster, "b2") == cluster.nodes
    assert cluster.ask("b2", "SET key v") == "OK"


@pytest.mark.thorough
def test_a_forgotten_member_returns_by_a_restart_and_not_by_an_outdated_peer():
    cluster = four_nodes()
    cluster.isolate("c1")
    cluster.kill("b2")
    cluster.wait(3)
    assert cluster.ask("a1", "CLUSTER FORGET b2 FORCE") == "OK"
    cluster.wait(0.5)
    assert knowing(cluster, "b2") == ["c1"]

    cluster.heal()
    cluster.wait(3)
    assert knowing(cluster, "b2") == []

    cluster.start("b2")
    cluster.wait_settled()
    assert knowing(cluster, "b2") == cluster.nodes


def test_a_newcomer_with_a_taken_token_is_refused():
    check(
        """
        add b2 tokens=(63,); start b2; wait 6
        expect-waiting b2 refused by the seed a1:1: token 63 in dc1/b belongs to b1
        expect-members a1 a1 b1 c1; end
        """,
        seeds="a1",
        storage="memory",
    )


def test_two_lone_nodes_merge_their_data_when_they_meet():
    cluster = SimCluster("a1 b1", seeds="")
    cluster.start()
    cluster.wait(4)
    for node in cluster.nodes:
        assert cluster.ask(node, f"SET {node} mine") == "OK"

    assert cluster.ask("b1", "CLUSTER MEET a1 1") == "OK"
    cluster.wait(1)
    cluster.wait_settled()
    cluster.wait(1)

    assert not cluster.differences()
    for node in cluster.nodes:
        assert cluster.ask(node, "MGET a1 b1") == ["mine"] * 2


def test_a_new_node_begins_no_cluster_while_its_seed_is_silent():
    cluster = SimCluster("a1 b1", seeds="b1")
    cluster.isolate("b1")

    cluster.start("a1")
    cluster.wait(8)
    assert cluster.why_not_ready("a1") == "joining: no answer has come from b1:1"

    cluster.heal()  # now the connection is refused
    cluster.wait(1)
    assert not cluster.why_not_ready("a1")


def test_a_node_that_was_given_another_address_is_found_there_in_the_same_ring():
    cluster = three_racks()
    before = cluster.info("a1")
    cluster.kill("c1")
    cluster.move("c1", "elsewhere")

    cluster.start("c1")
    cluster.wait_settled()

    assert [one["host"] for one in cluster.status("b1")["nodes"]] == ["a1", "b1", "elsewhere"]
    after = cluster.info("a1")
    assert (after["ring"], int(after["epoch"])) == (before["ring"], int(before["epoch"]) + 1)
    assert "WRITES_ONLY" not in str(cluster.logged("node.state", "a1")[2:])


@pytest.mark.thorough
@pytest.mark.parametrize("command", ["SCAN", "KEYS", "DBSIZE"])
def test_listing_of_all_keys_continues_while_the_ring_changes(command):
    cluster = three_racks()
    keys = {f"key:{number}" for number in range(500)}
    assert cluster.ask("a1", *[f"SET {key} v" for key in sorted(keys)]) == "OK"
    cluster.wait(0.1)
    cluster.add("b2", settings=HALF)
    cluster.start("b2")

    found, cursor, end_s = set(), "0", float("inf")
    while cluster.now_s < end_s:
        if command == "SCAN":
            cursor, page = cluster.ask("b1", f"SCAN {cursor} COUNT 20", level=ONE)
            found.update(page)
            if cursor == "0":
                assert found == keys
                found = set()
        elif command == "KEYS":
            assert set(cluster.ask("b1", "KEYS *", level=ONE)) == keys
        else:
            assert cluster.ask("b1", "DBSIZE", level=ONE) == len(keys)
        cluster.wait(0.005)
        assert cluster.now_s < 10, "the ring does not change"
        if cluster.accepts_clients("b2"):
            end_s = min(end_s, cluster.now_s + 0.4)


@pytest.mark.thorough
def test_blocked_clients_are_served_by_the_new_primaries():
    cluster = three_racks()
    queues = [f"queue:{number}" for number in range(12)]
    replies = [
        cluster.connect(cluster.nodes[at % 3]).send(f"BLPOP {queue} other:{at} 0")
        for at, queue in enumerate(queues)
    ]
    cluster.wait(0.5)

    cluster.add("b2", settings=HALF | {"cluster.seeds": "c1"})
    cluster.add("e1", settings={"cluster.seeds": "b1"})
    cluster.start()
    cluster.wait(1)
    cluster.wait_settled()
    for queue in queues:
        assert cluster.ask("a1", f"RPUSH {queue} job") == 1
    cluster.wait(2)

    assert replies == [[[queue, "job"]] for queue in queues]
