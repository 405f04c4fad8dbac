"""Commands whose keys live apart, and transactions, on simulated clusters."""

from collections.abc import Callable
from functools import partial

import pytest

from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.multi_key.atomic import submit_transaction, versions
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import array, bulk
from trio_dynomite.testing.client import Client
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

ONE, QUORUM = Level.DC_ONE, Level.DC_QUORUM


@pytest.fixture(params=[[1, 1, 1], [2, 2, 2]], ids=["a node per rack", "two nodes per rack"])
def cluster(request: pytest.FixtureRequest) -> Simulation:
    simulation = Simulation(layout(request.param), 1)
    simulation.start()
    return simulation


def apart(cluster: Simulation, count: int) -> list[bytes]:
    """Keys of as many replica sets as there are, over and over."""
    table = next(iter(cluster.nodes.values())).coordinator.table
    keys: dict[int, bytes] = {}
    for number in range(1000):
        keys.setdefault(table.of_key(b"k%d" % number).number, b"k%d" % number)
    assert len(keys) > 1
    return list(keys.values())[:count]


@pytest.mark.sampled
@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_set_algebra_works_across_primaries(cluster: Simulation, level: Level) -> None:
    first, second = apart(cluster, 2)
    names = sorted(cluster.nodes)
    cluster.ask(names[0], QUORUM, b"SADD", first, b"a", b"b", b"c")
    cluster.ask(names[0], QUORUM, b"SADD", second, b"b", b"c", b"d")
    cluster.run_for(0.2)
    for name in names:
        assert cluster.ask(name, level, b"SINTERCARD", b"2", first, second) == b":2\r\n"
        assert cluster.ask(name, level, b"SDIFF", first, second) == b"*1\r\n$1\r\na\r\n"
        for target in (b"t1", b"t2", b"t3", b"t4"):
            assert cluster.ask(name, level, b"SUNIONSTORE", target, first, second) == b":4\r\n"
            assert cluster.ask(name, QUORUM, b"SCARD", target) == b":4\r\n"
    assert cluster.ask(names[0], level, b"SDIFF", second, first, first) == b"*1\r\n$1\r\nd\r\n"


@pytest.mark.sampled
def test_quorum_zunion_across_primaries_returns_the_latest_scores(cluster: Simulation) -> None:
    first, second = apart(cluster, 2)
    name = sorted(cluster.nodes)[0]
    for number in range(20):
        cluster.ask(name, QUORUM, b"ZADD", first, b"%d" % number, b"m")
        reply = cluster.ask(name, QUORUM, b"ZUNION", b"2", first, second, b"WITHSCORES")
        assert reply == b"*2\r\n$1\r\nm\r\n" + b"$%d\r\n%d\r\n" % (len(str(number)), number)


@pytest.mark.thorough
def test_client_reads_the_result_that_it_has_stored(cluster: Simulation) -> None:
    """A forwarded write is answered once this node's own copy has it, also when it was gathered first."""
    first, second = apart(cluster, 2)
    names = sorted(cluster.nodes)
    cluster.ask(names[0], QUORUM, b"SADD", first, b"a", b"b", b"c")
    cluster.run_for(0.2)
    found = []
    for name in names * 10:
        coordinator = cluster.nodes[name].coordinator
        targets = [b"t1", b"t2", b"t3", b"t4", b"t5"]
        for target in [key for key in targets if coordinator.table.of_key(key).is_replica]:
            for args in ([b"SUNIONSTORE", target, first, second], [b"SDIFFSTORE", target, second, first]):

                def look(reply: bytes, coordinator: Coordinator = coordinator, key: bytes = target) -> None:
                    found.append(
                        (reply, coordinator.executor.execute(lookup([b"SCARD", key]), [b"SCARD", key], 2))
                    )

                before = len(found)
                cluster.call(name, ONE, args, look)
                while len(found) == before:
                    cluster.run_for(0.002)
    assert len(found) >= 60
    assert [pair for pair in found if pair[0] != pair[1]] == []


@pytest.mark.sampled
def test_stored_result_includes_earlier_writes(cluster: Simulation) -> None:
    """At DC_ONE, too: the copy where it is stored may be behind the one of the client's node."""
    first, second = apart(cluster, 2)
    names = sorted(cluster.nodes)
    for number in range(120):
        name = names[number % len(names)]
        cluster.ask(name, ONE, b"SADD", first, b"%d" % number)
        target = b"t%d" % (number % 5)
        assert cluster.ask(name, ONE, b"SUNIONSTORE", target, first, second) == b":%d\r\n" % (number + 1)


@pytest.mark.sampled
def test_sort_finds_weights_of_other_primaries(cluster: Simulation) -> None:
    names = sorted(cluster.nodes)
    weights = {b"%d" % number: b"%d" % (number * 7 % 10) for number in range(10)}
    for element, weight in weights.items():
        cluster.ask(names[0], QUORUM, b"RPUSH", b"list", element)
        cluster.ask(names[0], QUORUM, b"SET", b"w_" + element, weight)
        cluster.ask(names[0], QUORUM, b"HSET", b"h_" + element, b"f", weight)
    cluster.run_for(0.2)
    ordered = sorted(weights, key=lambda element: int(weights[element]))
    answer = array([bulk(word) for element in ordered for word in (element, weights[element])])
    for name in names:
        for level in (ONE, QUORUM):
            request = [b"list", b"BY", b"w_*", b"GET", b"#", b"GET", b"h_*->f"]
            assert cluster.ask(name, level, b"SORT", *request) == answer
            assert cluster.ask(name, level, b"SORT_RO", *request) == answer
            assert cluster.ask(name, level, b"SORT", *request, b"STORE", b"t%d" % level) == b":20\r\n"
            cluster.ask(name, QUORUM, b"SET", b"w_0", b"-1")
            assert cluster.ask(name, QUORUM, b"SORT_RO", b"list", b"BY", b"w_*").startswith(
                b"*10\r\n$1\r\n0\r\n"
            )
            cluster.ask(name, QUORUM, b"SET", b"w_0", b"0")


@pytest.mark.sampled
def test_in_a_transaction_sort_reads_the_weights_of_any_primary(cluster: Simulation) -> None:
    def in_transaction(*args: bytes) -> bytes:
        commands = [(lookup(list(args)), list(args))]
        first = sorted(cluster.nodes)[0]
        return in_turn(
            cluster,
            first,
            lambda node, client: submit_transaction(node.coordinator.router, commands, [], client),
        )

    first = sorted(cluster.nodes)[0]
    cluster.ask(first, QUORUM, b"RPUSH", b"list", b"a", b"b", b"c")
    cluster.ask(first, QUORUM, b"MSET", b"w_a", b"2", b"w_b", b"3", b"w_c", b"1")
    assert in_transaction(b"SORT", b"list", b"BY", b"w_*") == array(
        [array([bulk(b"c"), bulk(b"a"), bulk(b"b")])]
    )
    assert in_transaction(b"SORT", b"{x}", b"BY", b"w_{x}_*", b"GET", b"#") == b"*1\r\n*0\r\n"


@pytest.mark.sampled
def test_copy_and_string_comparisons_work_across_primaries(cluster: Simulation) -> None:
    first, second = apart(cluster, 2)
    names = sorted(cluster.nodes)
    cluster.ask(names[0], QUORUM, b"SADD", first, b"a", b"b")
    cluster.ask(names[0], QUORUM, b"SET", b"{%b}text" % first, b"hello")
    cluster.ask(names[0], QUORUM, b"SET", b"{%b}text" % second, b"help")
    for name in names:
        texts = [b"{%b}text" % key for key in (first, second)]
        assert cluster.ask(name, QUORUM, b"LCS", *texts, b"LEN") == b":3\r\n"
        assert cluster.ask(name, QUORUM, b"COPY", first, second, b"REPLACE") == b":1\r\n"
        assert cluster.ask(name, QUORUM, b"COPY", first, second) == b":0\r\n"
        assert cluster.ask(name, QUORUM, b"SCARD", second) == b":2\r\n"
        assert cluster.ask(name, QUORUM, b"SADD", second, b"c") == b":1\r\n"
        assert cluster.ask(name, QUORUM, b"SCARD", first) == b":2\r\n"


def test_fetched_keys_of_peers_are_not_stored(cluster: Simulation) -> None:
    first, second = apart(cluster, 2)
    names = sorted(cluster.nodes)
    cluster.ask(names[0], QUORUM, b"SADD", first, b"a")
    cluster.run_for(0.2)
    sums = {name: list(node.coordinator.keyspace.store.sums) for name, node in cluster.nodes.items()}
    sizes = {name: sum(map(len, n.coordinator.keyspace.store.records)) for name, n in cluster.nodes.items()}
    for name in names:
        assert cluster.ask(name, ONE, b"SUNION", first, second) == b"*1\r\n$1\r\na\r\n"
    assert {name: list(node.coordinator.keyspace.store.sums) for name, node in cluster.nodes.items()} == sums
    assert {
        name: sum(map(len, n.coordinator.keyspace.store.records)) for name, n in cluster.nodes.items()
    } == sizes


def in_turn(cluster: Simulation, name: str, act: Callable[[SimNode, Client], bytes | None]) -> bytes:
    answers: list[bytes] = []
    node, client = cluster.nodes[name], Client(QUORUM, QUORUM, answers.append)

    def turn() -> None:
        reply = act(node, client)
        if reply is not None:
            client.done(reply)

    node.turn(turn)
    cluster.run_for(0.3)
    assert len(answers) == 1
    return answers[0]


@pytest.mark.sampled
def test_transaction_runs_only_while_its_watched_key_is_unchanged(cluster: Simulation) -> None:
    first = apart(cluster, 1)[0]
    for name in sorted(cluster.nodes):
        cluster.ask(name, QUORUM, b"DEL", first)
        before = version_of(cluster, name, first)
        requests = [[b"INCR", first], [b"LPUSH", first, b"x"], [b"INCR", first]]
        commands = [(lookup(args), args) for args in requests]

        def run(seen: int, name: str = name, commands: list = commands) -> bytes:  # type: ignore[type-arg]
            return in_turn(
                cluster,
                name,
                lambda node, client: submit_transaction(
                    node.coordinator.router, commands, [(first, seen)], client
                ),
            )

        assert run(before).startswith(b"*3\r\n:1\r\n-WRONGTYPE")
        assert run(before) == b"*-1\r\n"
        assert cluster.ask(name, QUORUM, b"GET", first) == b"$1\r\n2\r\n"


def version_of(cluster: Simulation, name: str, key: bytes) -> int:
    """The half of an absent key's version that does not depend on the time."""
    reply = in_turn(cluster, name, lambda node, client: versions(node.coordinator.router, [key], client))
    return int(reply.removeprefix(b"*1\r\n:")) % (1 << 32)


@pytest.mark.sampled
def test_watched_key_has_a_new_version_after_it_was_created_and_deleted(cluster: Simulation) -> None:
    """A record without a value, one without elements, and one that was never there."""
    key, other = apart(cluster, 1)[0], sorted(cluster.nodes)[0]
    for name in sorted(cluster.nodes):
        assert version_of(cluster, name, b"never") == 0
        before = version_of(cluster, name, key)
        assert before == version_of(cluster, other, key)
        for come, go in ((b"LPUSH", b"LPOP"), (b"SADD", b"SPOP"), (b"SET", b"GETDEL")):
            cluster.ask(name, QUORUM, come, key, b"x")
            cluster.ask(other, QUORUM, go, key)
            after = version_of(cluster, name, key)
            assert after != before
            before = after


@pytest.mark.thorough
def test_misrouted_request_of_a_peer_is_returned_without_running() -> None:
    """It is asked for keys of two primaries, and leads neither."""
    simulation = Simulation(layout([3, 3, 3]), 1)
    simulation.start()
    node = simulation.nodes["d1r1n1"]
    table = node.coordinator.table
    elsewhere: dict[ReplicaSet, bytes] = {}
    for number in range(200):
        replica_set = table.of_key(b"k%d" % number)
        if not replica_set.is_replica:
            elsewhere.setdefault(replica_set, b"k%d" % number)
    keys = list(elsewhere.values())[:2]
    for args in ([b"MGET", *keys], [b"MSET", keys[0], b"v", keys[1], b"v"], [b"DEL", *keys]):
        answers: list[bytes | None] = []
        request = Request(lookup(args), args, ONE, ONE, 2, None, ReplyTo(answers.append))
        node.turn(partial(node.coordinator.router.submit, request.spec, args, request))
        assert answers == [None], args
