"""Blocked commands on a simulated cluster: woken from anywhere, in order, once, whoever goes away."""

from collections.abc import Iterator

import pytest

from trio_dynomite.coordinator.blocking import blocking
from trio_dynomite.coordinator.blocking.blocking import Blocked, KeyWait
from trio_dynomite.coordinator.multi_key.atomic import submit_transaction
from trio_dynomite.model import Level
from trio_dynomite.testing.client import Client
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

NODES = ["d1r1n1", "d1r2n1", "d1r3n1"]
KEYS = [b"a", b"b", b"c", b"d"]
QUORUM = Level.DC_QUORUM


@pytest.fixture
def cluster() -> Iterator[Simulation]:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    yield simulation
    simulation.run_for(3)
    for node in simulation.nodes.values():
        if node.is_up:
            assert not node.coordinator.blocking.room.queues
            assert not node.coordinator.blocking.blocked
            assert not node.coordinator.blocking._of_peers
            assert not node.coordinator.blocking._reserved


def wait(cluster: Simulation, name: str, *args: bytes, resp: int = 2) -> list[bytes]:
    """Give a blocking command; the list that will hold its reply."""
    replies: list[bytes] = []
    cluster.call(name, QUORUM, list(args), replies.append)
    cluster.run_for(0.05)
    return replies


def primary_of(cluster: Simulation, key: bytes) -> str:
    return next(name for name in NODES if cluster.nodes[name].coordinator.table.of_key(key).is_primary)


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("waiter", NODES)
@pytest.mark.parametrize("writer", NODES)
def test_a_write_through_any_node_wakes_a_client_of_any_other(
    cluster: Simulation, waiter: str, writer: str
) -> None:
    replies = wait(cluster, waiter, b"BLPOP", b"k", b"0")
    assert replies == []
    assert cluster.ask(writer, QUORUM, b"RPUSH", b"k", b"x", b"y") == b":2\r\n"
    cluster.run_for(0.1)
    assert replies == [b"*2\r\n$1\r\nk\r\n$1\r\nx\r\n"]
    assert cluster.ask(writer, QUORUM, b"LRANGE", b"k", b"0", b"-1") == b"*1\r\n$1\r\ny\r\n"


def test_blocked_clients_of_all_nodes_are_served_in_order_of_arrival(cluster: Simulation) -> None:
    leader = primary_of(cluster, b"k")
    others = [name for name in NODES if name != leader]
    order = [others[0], leader, others[1], others[0], leader]
    waiting = [wait(cluster, name, b"BLPOP", b"k", b"0") for name in order]
    for number in range(5):
        cluster.ask(leader, QUORUM, b"RPUSH", b"k", b"%d" % number)
    cluster.run_for(0.3)
    assert [replies[0][-3:-2] for replies in waiting] == [b"0", b"1", b"2", b"3", b"4"]


def test_a_push_of_several_elements_serves_several_clients(cluster: Simulation) -> None:
    waiting = [wait(cluster, name, b"BLPOP", b"k", b"0") for name in NODES]
    cluster.ask(NODES[0], QUORUM, b"RPUSH", b"k", b"0", b"1", b"2", b"3")
    cluster.run_for(0.3)
    assert [replies[0][-3:-2] for replies in waiting] == [b"0", b"1", b"2"]
    assert cluster.ask(NODES[1], QUORUM, b"LLEN", b"k") == b":1\r\n"


@pytest.mark.slow
@pytest.mark.parametrize("name", NODES)
def test_blocking_command_returns_null_at_its_timeout(cluster: Simulation, name: str) -> None:
    replies = wait(cluster, name, b"BLPOP", b"k", b"0.5")
    moved = wait(cluster, name, b"BLMOVE", b"k", b"k", b"LEFT", b"LEFT", b"0.5")
    cluster.run_for(0.3)
    assert replies == moved == []
    cluster.run_for(0.4)
    assert (replies, moved) == ([b"*-1\r\n"], [b"*-1\r\n"])
    cluster.ask(name, QUORUM, b"RPUSH", b"k", b"x")
    assert cluster.ask(name, QUORUM, b"LLEN", b"k") == b":1\r\n"


@pytest.mark.parametrize("name", NODES)
def test_disconnected_blocked_client_takes_no_element(cluster: Simulation, name: str) -> None:
    node = cluster.nodes[name]
    wait(cluster, name, b"BLPOP", b"k", b"0")
    second = wait(cluster, NODES[0], b"BLPOP", b"k", b"0")
    owner = next(iter(node.coordinator.blocking.blocked))
    node.turn(lambda: node.coordinator.blocking.gone(owner))
    cluster.ask(NODES[1], QUORUM, b"RPUSH", b"k", b"x")
    cluster.run_for(0.3)
    assert second == [b"*2\r\n$1\r\nk\r\n$1\r\nx\r\n"]


@pytest.mark.parametrize("as_error", [False, True])
def test_a_client_can_be_unblocked(cluster: Simulation, as_error: bool) -> None:
    replies = wait(cluster, NODES[0], b"BRPOP", b"k", b"0")
    coordinator = cluster.nodes[NODES[0]].coordinator
    owner = next(iter(coordinator.blocking.blocked))
    assert coordinator.blocking.unblock(owner, as_error=as_error)
    assert not coordinator.blocking.unblock(owner, as_error=as_error)
    assert replies[0].startswith(b"-UNBLOCKED" if as_error else b"*-1")


def test_keys_of_several_primaries_are_waited_for_together(cluster: Simulation) -> None:
    assert len({primary_of(cluster, key) for key in KEYS}) > 1
    for number, key in enumerate(KEYS):
        replies = wait(cluster, NODES[number % 3], b"BLPOP", *KEYS, b"0")
        assert replies == []
        cluster.ask(NODES[0], QUORUM, b"RPUSH", key, b"x")
        cluster.run_for(0.2)
        assert replies == [b"*2\r\n$1\r\n" + key + b"\r\n$1\r\nx\r\n"]
    cluster.ask(NODES[0], QUORUM, b"RPUSH", b"c", b"there")
    assert b"there" in wait(cluster, NODES[1], b"BLPOP", *KEYS, b"0")[0]


def by_turns(cluster: Simulation, count: int) -> list[bytes]:
    """Keys whose primaries are the nodes, in turn."""
    keys = (b"k%d" % number for number in range(1000))
    return [next(key for key in keys if primary_of(cluster, key) == NODES[at % 3]) for at in range(count)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("push", "pop"),
    [
        (b"RPUSH KEY x", b"BRPOP KEYS 0.001"),
        (b"RPUSH KEY x", b"BLMPOP 0 7 KEYS LEFT COUNT 2"),
        (b"ZADD KEY 1 x", b"BZPOPMIN KEYS 0"),
        (b"ZADD KEY 1 x", b"BZMPOP 0 7 KEYS MAX"),
    ],
)
def test_pops_keep_the_order_of_their_keys(cluster: Simulation, push: bytes, pop: bytes) -> None:
    keys = by_turns(cluster, 7)
    for key in keys[1:]:
        cluster.ask(NODES[0], QUORUM, *push.replace(b"KEY", key).split())
    request = pop.replace(b"KEYS", b" ".join(keys)).split()
    assert [parsed(cluster.ask(NODES[at % 3], QUORUM, *request))[0] for at in range(6)] == keys[1:]


@pytest.mark.parametrize("name", NODES[1:])
def test_blpop_serves_its_first_key_although_the_wakeup_for_a_later_key_arrives_first(
    cluster: Simulation, name: str
) -> None:
    high, low = by_turns(cluster, 2)
    first, second = [wait(cluster, name, b"BLPOP", high, low, b"0") for _ in range(2)]
    cluster.network.distances[NODES[0], name] = 0.2
    cluster.ask(NODES[0], QUORUM, b"RPUSH", high, b"x")
    cluster.ask(NODES[1], QUORUM, b"RPUSH", low, b"x")
    cluster.run_for(0.9)
    assert [parsed(replies[0])[0] for replies in (first, second)] == [high, low]


def test_blpop_waits_for_the_failover_of_its_first_key_before_it_tries_later_keys(
    cluster: Simulation,
) -> None:
    keys = by_turns(cluster, 2)
    for key in keys:
        cluster.ask(NODES[1], QUORUM, b"RPUSH", key, b"x")
    cluster.run_for(0.05)
    cluster.crash(NODES[0])
    cluster.run_for(0.004)
    assert parsed(cluster.ask(NODES[1], QUORUM, b"BLPOP", *keys, b"0"))[0] == keys[0]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize("level", [Level.DC_ONE, QUORUM])
@pytest.mark.parametrize(
    ("command", "after"),
    [(b"XREAD BLOCK 0", b"0"), (b"XREADGROUP GROUP g c BLOCK 0", b">"), (b"XREADGROUP GROUP g c", b">")],
)
def test_streams_of_several_primaries_are_read_together(
    cluster: Simulation, command: bytes, after: bytes, level: Level, resp: int
) -> None:
    keys, replies = by_turns(cluster, 5), []
    for key in keys:
        cluster.ask(NODES[0], QUORUM, b"XGROUP", b"CREATE", key, b"g", b"$", b"MKSTREAM")
    for key in keys[1:]:
        cluster.ask(NODES[0], QUORUM, b"XADD", key, b"1-1", b"key", key)
    connection = Connection.open(cluster.nodes[NODES[1]], level)
    connection.at_node.resp = resp

    connection.send([[*command.split(), b"STREAMS", *keys, *[after] * 5]], [replies.append])
    cluster.run_for(0.2)

    read = list(replies[0].items()) if resp == 3 else [tuple(pair) for pair in replies[0]]
    assert read == [(key, [[b"1-1", [b"key", key]]]) for key in keys[1:]]


@pytest.mark.parametrize(("command", "after"), [(b"XREAD", b"$"), (b"XREADGROUP GROUP g c", b">")])
def test_any_of_several_streams_wakes_a_reader(cluster: Simulation, command: bytes, after: bytes) -> None:
    keys = by_turns(cluster, 3)
    for key in keys:
        cluster.ask(NODES[0], QUORUM, b"XGROUP", b"CREATE", key, b"g", b"$", b"MKSTREAM")
    for key in keys:
        replies = wait(cluster, NODES[1], *command.split(), b"BLOCK", b"0", b"STREAMS", *keys, *[after] * 3)
        assert replies == []
        cluster.ask(NODES[0], QUORUM, b"XADD", key, b"1-1", b"f", b"v")
        cluster.run_for(0.1)
        assert parsed(replies[0]) == [[key, [[b"1-1", [b"f", b"v"]]]]]


def test_xreadgroup_delivers_nothing_if_a_later_stream_is_refused(cluster: Simulation) -> None:
    full, other = by_turns(cluster, 2)
    cluster.ask(NODES[0], QUORUM, b"XGROUP", b"CREATE", full, b"g", b"$", b"MKSTREAM")
    cluster.ask(NODES[0], QUORUM, b"XADD", full, b"1-1", b"f", b"v")
    read = [b"XREADGROUP", b"GROUP", b"g", b"c", b"STREAMS", full, other, b">"]

    assert cluster.ask(NODES[2], QUORUM, *read, b">") == (
        b"-NOGROUP No such key '%b' or consumer group 'g' in XREADGROUP with GROUP option\r\n" % other
    )
    cluster.ask(NODES[0], QUORUM, b"XGROUP", b"CREATE", other, b"g", b"$", b"MKSTREAM")
    assert cluster.ask(NODES[2], QUORUM, *read, b"$").startswith(b"-ERR The $ ID is meaningless")
    assert b"1-1" in cluster.ask(NODES[2], QUORUM, *read, b">")
    assert cluster.ask(NODES[2], QUORUM, *read, b">") == b"*-1\r\n"


def test_bzpopmin_blmpop_and_xread_block_until_a_write(cluster: Simulation) -> None:
    lowest = wait(cluster, NODES[0], b"BZPOPMIN", b"z", b"0")
    several = wait(cluster, NODES[1], b"BLMPOP", b"0", b"1", b"l", b"LEFT", b"COUNT", b"2")
    read = wait(cluster, NODES[2], b"XREAD", b"BLOCK", b"0", b"STREAMS", b"s", b"$")
    chained = wait(cluster, NODES[0], b"BLMOVE", b"m", b"l", b"LEFT", b"RIGHT", b"0")
    assert not chained
    cluster.ask(NODES[1], QUORUM, b"ZADD", b"z", b"1", b"one")
    cluster.ask(NODES[1], QUORUM, b"RPUSH", b"l", b"1", b"2", b"3")
    cluster.ask(NODES[1], QUORUM, b"XADD", b"s", b"5-1", b"f", b"v")
    cluster.run_for(0.3)
    assert b"one" in lowest[0]
    assert b"$1\r\n1\r\n$1\r\n2\r\n" in several[0]
    assert b"5-1" in read[0]
    for name in NODES:
        coordinator = cluster.nodes[name].coordinator
        for owner in list(coordinator.blocking.blocked):
            coordinator.blocking.unblock(owner, as_error=False)


@pytest.mark.parametrize("end", [[b"DEL", b"s"], [b"FLUSHALL"], [b"XGROUP", b"DESTROY", b"s", b"g"]])
def test_every_reader_of_a_removed_group_gets_nogroup(cluster: Simulation, end: list[bytes]) -> None:
    cluster.ask(NODES[0], QUORUM, b"XGROUP", b"CREATE", b"s", b"g", b"$", b"MKSTREAM")
    read = [b"XREADGROUP", b"GROUP", b"g", b"c", b"BLOCK", b"0", b"STREAMS", b"s", b">"]
    waiting = [wait(cluster, name, *read) for name in (*NODES, *NODES)]
    plain = wait(cluster, NODES[0], b"XREAD", b"BLOCK", b"2000", b"STREAMS", b"s", b"$")
    cluster.ask(NODES[1], QUORUM, *end)
    cluster.run_for(0.5)
    assert [replies[0][:8] for replies in waiting] == [b"-NOGROUP"] * 6
    assert plain == []


def test_an_entry_wakes_one_idle_consumer_of_each_group(
    cluster: Simulation, monkeypatch: pytest.MonkeyPatch
) -> None:
    waiting = {}
    for group in (b"g", b"h"):
        cluster.ask(NODES[0], QUORUM, b"XGROUP", b"CREATE", b"s", group, b"$", b"MKSTREAM")
        for number, name in enumerate([*NODES] * 3):
            read = [b"XREADGROUP", b"GROUP", group, b"c%d" % number, b"BLOCK", b"0", b"STREAMS", b"s", b">"]
            waiting[group, number] = wait(cluster, name, *read)
    called, call = [], Blocked.call
    monkeypatch.setattr(Blocked, "call", lambda *args: (called.append(args), call(*args)))

    for entry_id in (b"1-0", b"2-0"):
        cluster.ask(NODES[1], QUORUM, b"XADD", b"s", entry_id, b"f", b"v")
        cluster.run_for(0.3)
        cluster.ask(NODES[1], QUORUM, b"XACK", b"s", b"g", entry_id)

    assert [one for one, replies in waiting.items() if replies] == [
        (b"g", 0),
        (b"g", 1),
        (b"h", 0),
        (b"h", 1),
    ]
    assert len(called) == 4
    cluster.ask(NODES[1], QUORUM, b"DEL", b"s")
    cluster.run_for(1.0)


def test_a_change_of_type_ends_only_the_waits_of_group_readers(cluster: Simulation) -> None:
    cluster.ask(NODES[0], QUORUM, b"XGROUP", b"CREATE", b"k", b"g", b"$", b"MKSTREAM")
    read = [b"XREADGROUP", b"GROUP", b"g", b"c", b"BLOCK", b"0", b"STREAMS", b"k", b">"]
    group = [wait(cluster, name, *read) for name in NODES]
    plain = wait(cluster, NODES[0], b"XREAD", b"BLOCK", b"900", b"STREAMS", b"k", b"$")
    pop = wait(cluster, NODES[1], b"BLPOP", b"l", b"0")
    cluster.ask(NODES[1], QUORUM, b"SET", b"k", b"v")
    cluster.ask(NODES[1], QUORUM, b"SET", b"l", b"v")
    cluster.run_for(0.3)
    assert [replies[0][:10] for replies in group] == [b"-WRONGTYPE"] * 3
    assert plain == pop == []
    cluster.ask(NODES[2], QUORUM, b"DEL", b"l")
    cluster.ask(NODES[2], QUORUM, b"RPUSH", b"l", b"x")
    cluster.run_for(0.3)
    assert len(pop) == 1


@pytest.mark.parametrize(
    ("command", "push"),
    [
        (b"BLPOP {k}a {k}b 0", b"RPUSH {k}b 1 2 3"),
        (b"XREAD BLOCK 0 STREAMS {k}a {k}b $ $", b"XADD {k}b * f v"),
    ],
)
def test_blocked_command_gets_wrongtype_only_when_another_of_its_keys_has_data(
    cluster: Simulation, command: bytes, push: bytes
) -> None:
    if push.startswith(b"XADD"):
        cluster.ask(NODES[0], QUORUM, *push.split())
    waiting = [wait(cluster, name, *command.split()) for name in NODES]
    cluster.ask(NODES[0], QUORUM, b"SET", b"{k}a", b"v")
    cluster.run_for(0.1)
    assert waiting == [[], [], []]
    cluster.ask(NODES[0], QUORUM, *push.split())
    cluster.run_for(0.1)
    assert [reply[:10] for replies in waiting for reply in replies] == [b"-WRONGTYPE"] * 3


def test_blocked_blmove_gets_wrongtype_for_its_destination_and_takes_nothing(cluster: Simulation) -> None:
    cluster.ask(NODES[0], QUORUM, b"SET", b"{k}to", b"v")
    moves = [wait(cluster, name, b"BLMOVE", b"{k}", b"{k}to", b"LEFT", b"LEFT", b"0") for name in NODES]
    assert moves == [[], [], []]
    cluster.ask(NODES[0], QUORUM, b"RPUSH", b"{k}", b"x")
    cluster.run_for(0.3)
    assert [replies[0][:10] for replies in moves] == [b"-WRONGTYPE"] * 3
    assert cluster.ask(NODES[0], QUORUM, b"LLEN", b"{k}") == b":1\r\n"


def test_blocked_clients_are_served_after_a_failover(cluster: Simulation) -> None:
    leader = primary_of(cluster, b"k")
    others = [name for name in NODES if name != leader]
    waiting = [wait(cluster, name, b"BLPOP", b"k", b"0") for name in others]
    cluster.crash(leader)
    cluster.run_for(3)
    assert waiting == [[], []]
    cluster.ask(others[1], QUORUM, b"RPUSH", b"k", b"0", b"1")
    cluster.run_for(0.3)
    assert sorted(replies[0][-3:-2] for replies in waiting) == [b"0", b"1"]
    cluster.restart(leader)
    cluster.run_for(3)


def test_blocked_client_whose_node_dies_is_skipped(cluster: Simulation) -> None:
    leader = primary_of(cluster, b"k")
    victim, other = [name for name in NODES if name != leader]
    wait(cluster, victim, b"BLPOP", b"k", b"0")
    second = wait(cluster, other, b"BLPOP", b"k", b"0")
    cluster.crash(victim)
    cluster.run_for(3)
    cluster.ask(leader, QUORUM, b"RPUSH", b"k", b"x")
    cluster.run_for(0.3)
    assert len(second) == 1
    cluster.restart(victim)
    cluster.run_for(3)


@pytest.mark.thorough
def test_a_push_in_another_datacenter_wakes_a_blocked_client() -> None:
    simulation = Simulation(layout([1, 1, 1], [1, 1, 1]), 1)
    simulation.start()
    replies = wait(simulation, "d1r2n1", b"BLPOP", b"k", b"0")
    simulation.ask("d2r1n1", QUORUM, b"RPUSH", b"k", b"x")
    simulation.run_for(0.5)
    assert len(replies) == 1


def test_blocked_xread_returns_only_entries_that_a_quorum_has(cluster: Simulation) -> None:
    leader = primary_of(cluster, b"k")
    replies = wait(cluster, leader, b"XREAD", b"BLOCK", b"0", b"STREAMS", b"k", b"$")
    for name in NODES:
        cluster.network.slow[name] = 0.0 if name == leader else 0.3
    cluster.call(leader, Level.DC_ONE, [b"XADD", b"k", b"1-1", b"f", b"v"], lambda reply: None)
    cluster.run_for(0.2)
    assert replies == []
    cluster.run_for(2)
    assert b"1-1" in replies[0]


def test_transaction_never_blocks_and_wakes_blocked_clients_only_at_its_end(cluster: Simulation) -> None:
    from trio_dynomite.commands.table import lookup

    replies = wait(cluster, NODES[2], b"BLPOP", b"k", b"0")
    answers: list[bytes] = []
    node = cluster.nodes[NODES[0]]
    requests = [[b"RPUSH", b"k", b"x"], [b"LPOP", b"k"], [b"BLPOP", b"k", b"0"], [b"RPUSH", b"k", b"y"]]
    client = Client(QUORUM, QUORUM, answers.append)

    def submit() -> None:
        reply = submit_transaction(
            node.coordinator.router, [(lookup(args), args) for args in requests], [], client
        )
        if reply is not None:
            client.done(reply)

    node.turn(submit)
    cluster.run_for(0.3)
    assert answers == [b"*4\r\n:1\r\n$1\r\nx\r\n*-1\r\n:1\r\n"]
    assert replies == [b"*2\r\n$1\r\nk\r\n$1\r\ny\r\n"]


def test_each_of_many_keys_with_changing_primaries_costs_the_same(
    cluster: Simulation, monkeypatch: pytest.MonkeyPatch
) -> None:
    looks = []
    slot = KeyWait.is_due
    counted = property(lambda key_wait: looks.append(key_wait) or slot.__get__(key_wait), slot.__set__)
    monkeypatch.setattr(KeyWait, "is_due", counted)
    keys = [b"queue%d" % number for number in range(200)]
    cluster.ask(NODES[0], QUORUM, b"RPUSH", keys[-1], b"job")

    replies = wait(cluster, NODES[0], b"BLPOP", *keys, b"0")
    cluster.run_for(1)

    assert [parsed(reply) for reply in replies] == [[keys[-1], b"job"]]
    assert len(looks) < 3 * len(keys)


def test_primary_that_does_not_only_look_delivers_its_part(monkeypatch: pytest.MonkeyPatch) -> None:
    """As one of 0.5.0 does."""
    monkeypatch.setattr(blocking, "has_reply", lambda keyspace, spec, args: False)
    cluster = SimCluster.started()
    client, keys = cluster.connect("a1"), [cluster.key_of(primary) for primary in ("a1", "b1", "c1")]
    assert client.ask(f"RPUSH {keys[1]} job", ["BLPOP", *keys, 0]) == [keys[1], "job"]
    client.ask(*[f"XGROUP CREATE {key} group $ MKSTREAM" for key in keys])
    client.ask(*[f"XADD {key} 1-1 field value" for key in keys])
    delivered = client.ask(["XREADGROUP", "GROUP", "group", "me", "BLOCK", 0, "STREAMS", *keys, *">>>"])
    assert [key for key, _ in delivered] == keys
