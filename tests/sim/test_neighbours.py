"""Nodes keep links only to their neighbours, and everything still works with the peers that sleep."""

from functools import partial
from typing import Any

import pytest
from attrs import evolve

from trio_dynomite.cluster.peers import neighbours
from trio_dynomite.cluster.peers.peer import Liveness, Peer
from trio_dynomite.data.stamp import milliseconds
from trio_dynomite.membership.member import encode_member
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.messages import Claim
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.network import Network
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.forms import SHORT
from trio_dynomite.testing.storms.kinds import STORMS

HERE, BESIDE, FAR = "d1r1n1", "d1r2n1", "d1r1n2"
NEIGHBOURS = {BESIDE, "d1r3n1"}


def idle(*racks: list[int], drift_s: float = 10.0) -> Simulation:
    """A cluster in which no link is in use."""
    simulation = Simulation(layout(*racks or [[2, 2, 2]], drift_s=drift_s), 1)
    simulation.start()
    simulation.run_for(2.0)
    return simulation


def linked(simulation: Simulation, name: str = HERE) -> set[str]:
    """The nodes that this one has a connection to or from."""
    return {pipe.other for pipe in simulation.network.pipes if pipe.owner == name and not pipe.is_closed}


def peer(simulation: Simulation, name: str) -> Peer:
    return simulation.nodes[HERE].engine.roster.peers[name]


def far_key(simulation: Simulation, primary: str = FAR) -> str:
    table = simulation.nodes[HERE].engine.table
    return next(f"k{at}" for at in range(1000) if table.of_key(b"k%d" % at).primary_name == primary)


class Client:
    """A connection with RESP3."""

    def __init__(self, simulation: Simulation, name: str = HERE) -> None:
        self.simulation, self.heard = simulation, list[Any]()
        self.connection = Connection.open(simulation.nodes[name], Level.DC_QUORUM, self.heard.append)
        self.ask("HELLO", "3")

    def send(self, *words: str) -> None:
        self.connection.send([[word.encode() for word in words]], [self.heard.append])

    def next(self) -> Any:
        """The next reply or message, as soon as it has come."""
        for _ in range(5000):
            if self.heard:
                return self.heard.pop(0)
            self.simulation.run_for(0.001)
        raise AssertionError("nothing came")

    def ask(self, *words: str) -> Any:
        self.send(*words)
        return self.next()


def test_links_to_other_nodes_open_for_a_request_and_close_when_idle() -> None:
    simulation = idle()
    assert linked(simulation) == NEIGHBOURS
    client, key = Client(simulation), far_key(simulation)
    assert "fail" not in str(client.ask("CLUSTER", "NODES"))

    assert client.ask("MSET", key, "1", far_key(simulation, BESIDE), "2") == b"OK"
    assert FAR in linked(simulation)
    assert not peer(simulation, FAR).synced
    simulation.run_for(1.5)
    assert linked(simulation) == NEIGHBOURS
    assert client.ask("GET", key) == b"1"
    assert not [note for note in simulation.notes if "limbo" in note]


def test_death_of_unrelated_node_is_noticed_and_keeps_agreement() -> None:
    simulation = idle()
    engine, key = simulation.nodes[HERE].engine, far_key(simulation)
    view_number = engine.own.view_number
    simulation.crash(FAR)
    simulation.run_for(6.0)

    assert peer(simulation, FAR).liveness is Liveness.DOWN
    assert engine.table.of_key(key.encode()).primary_name not in (FAR, "")
    assert engine.own.view_number == view_number


def test_all_nodes_soon_name_the_successor_of_a_killed_primary() -> None:
    simulation = idle()
    simulation.crash(FAR)
    simulation.run_for(0.5)
    assert FAR not in str(Client(simulation).ask("CLUSTER", "SLOTS"))


def test_a_request_finds_a_dead_primary_before_gossip_does() -> None:
    simulation = idle()
    key = far_key(simulation)
    simulation.crash(FAR)
    assert Client(simulation).ask("INCR", key) == 1


def test_gossip_brings_the_state_of_a_sleeping_peer() -> None:
    simulation = idle()
    far = simulation.nodes[FAR]
    far.turn(lambda: far.engine.set_state(NodeState.STANDBY))
    simulation.run_for(1.0)
    assert peer(simulation, FAR).state is NodeState.STANDBY
    assert linked(simulation) == NEIGHBOURS


def test_without_datagrams_all_links_stay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Network, "send_datagram", lambda *args: None)
    assert len(linked(idle())) == 5


def test_a_released_node_keeps_its_links_to_all() -> None:
    simulation = Simulation(layout([2, 2, 2]), 1)
    for node in simulation.nodes.values():
        node.start()
    simulation.nodes[FAR].engine.own.abilities = 0
    simulation.run_for(3.0)
    assert linked(simulation, FAR) == simulation.nodes.keys() - {FAR}


def test_a_node_without_loans_waits_for_the_reports_of_sleeping_peers() -> None:
    simulation = idle()
    roster = simulation.nodes[HERE].engine.roster
    assert roster.loan_gate.why_wait(peer(simulation, FAR), Ability.GROUPS) is not None
    assert not roster.loan_gate.are_all_able


def test_a_second_process_cannot_take_the_name_of_a_sleeping_peer() -> None:
    roster = idle().nodes[HERE].engine.roster
    twin = evolve(roster.members.known[FAR], host="elsewhere")
    refusal = roster.identity.why_refuse([encode_member(twin)], Claim(run=7))
    assert refusal is not None
    assert "another node" in refusal.reason


def test_changes_of_users_reach_sleeping_peers_before_the_reply() -> None:
    simulation = idle()
    assert Client(simulation).ask("ACL", "SETUSER", "ann", "on") == b"OK"
    assert all(node.front.users.find(b"ann") for node in simulation.nodes.values())


def test_visits_recover_what_a_dead_node_did_not_spread(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(neighbours, "_VISIT_EVERY", 5)
    simulation = idle()
    simulation.isolate([HERE, *NEIGHBOURS])
    Client(simulation).send("ACL", "SETUSER", "ann", "reset", "on")
    simulation.run_for(0.05)
    simulation.crash(HERE)
    simulation.network.heal()
    simulation.run_for(0.5)
    assert not simulation.nodes[FAR].front.users.find(b"ann")
    simulation.run_for(7.5)
    assert simulation.nodes[FAR].front.users.find(b"ann")


def test_blocked_and_tracking_clients_keep_their_links() -> None:
    simulation = idle()
    key, blocked, tracking = far_key(simulation), Client(simulation), Client(simulation, BESIDE)
    blocked.send("BLPOP", key, "0")
    tracking.send("CLIENT", "TRACKING", "ON")
    tracking.send("LLEN", key)
    simulation.run_for(3.0)
    assert tracking.heard == [b"OK", 0]

    assert Client(simulation, FAR).ask("RPUSH", key, "job") == 1
    assert blocked.next() == [key.encode(), b"job"]
    simulation.run_for(0.05)
    assert tracking.heard[2] == [b"invalidate", [key.encode()]]


def caching(simulation: Simulation, *keys: str) -> Client:
    """A client that has read these keys."""
    client = Client(simulation)
    client.ask("CLIENT", "TRACKING", "ON")
    for key in keys:
        client.ask("GET", key)
    return client


def test_a_write_at_a_far_primary_invalidates_only_its_key() -> None:
    simulation = idle()
    key = far_key(simulation, "d1r2n2")
    client = caching(simulation, key, far_key(simulation))
    Client(simulation).ask("SET", key, "1")
    simulation.run_for(2.0)
    assert client.heard == [[b"invalidate", [key.encode()]]]


def test_tracking_that_ends_and_begins_again_invalidates_nothing() -> None:
    simulation = idle()
    client = caching(simulation)
    client.ask("CLIENT", "TRACKING", "OFF")
    client.ask("CLIENT", "TRACKING", "ON", "BCAST")
    simulation.run_for(0.5)
    assert client.heard == []


def test_a_value_that_is_lost_with_its_primary_does_not_stay_cached() -> None:
    simulation = idle()
    key = far_key(simulation, "d1r2n2")
    client = caching(simulation)
    client.ask("DYNO_CONFIG:CONN_CONSISTENCY", "DC_ONE")
    for replica in (FAR, "d1r3n2"):
        simulation.network.cut("d1r2n2", replica)
    assert (client.ask("SET", key, "lost"), client.ask("GET", key)) == (b"OK", b"lost")
    simulation.crash("d1r2n2")
    simulation.run_for(5.0)
    assert client.next() == [b"invalidate", None]
    assert client.ask("GET", key) is None


def test_blocking_command_tries_its_keys_after_a_slow_connect() -> None:
    simulation = idle()
    key = far_key(simulation)
    Client(simulation, FAR).ask("RPUSH", key, "job")
    simulation.network.slow[HERE] = 0.2
    assert Client(simulation).ask("BLPOP", key, "0.01") == [key.encode(), b"job"]


def test_tracking_begins_before_the_next_write_of_its_pipeline() -> None:
    simulation = idle()
    client, key = Client(simulation), far_key(simulation).encode()
    client.ask("DBSIZE")
    requests = [[b"CLIENT", b"TRACKING", b"ON", b"BCAST"], [b"SET", key, b"1"]]
    client.connection.send(requests, [client.heard.append] * 2)
    simulation.run_for(0.1)
    assert [b"invalidate", [key]] in client.heard


@pytest.mark.parametrize(
    ("racks", "lag_ms"), [([2, 2, 2], 0), ([2, 1, 2], 20)], ids=["stranger", "neighbour"]
)
def test_replicas_follow_timestamps_from_a_peers_fast_clock(racks: list[int], lag_ms: int) -> None:
    """Else the last write of a killed primary would replace a later one of its successor."""
    simulation = idle(racks)
    Client(simulation, BESIDE).send("BLPOP", far_key(simulation), "0")
    simulation.nodes[FAR].skew_ms = 500
    simulation.run_for(1.0)
    nodes = [simulation.nodes[name] for name in (BESIDE, HERE)]
    for node in nodes:
        node.turn(lambda: None)
    former, successor = (milliseconds(node.engine.keyspace.clock.last) for node in nodes)
    assert former - successor <= lag_ms


def test_the_replicas_of_a_released_node_follow_all_clocks_as_it_does() -> None:
    simulation = Simulation(layout([2, 2, 2]), 1)
    for node in simulation.nodes.values():
        node.start()
    simulation.nodes[BESIDE].engine.own.abilities = 0
    simulation.run_for(2.0)
    simulation.nodes[FAR].skew_ms = 500
    simulation.run_for(1.0)

    successor = simulation.nodes[HERE]
    successor.turn(lambda: None)
    assert successor.engine.keyspace.clock.lead_ms > 480


def test_clocks_of_removed_nodes_do_not_vote() -> None:
    simulation = idle([1] * 5, drift_s=1.0)
    staying = [simulation.nodes[name] for name in (HERE, BESIDE)]
    for name in simulation.nodes.keys() - {HERE, BESIDE}:
        simulation.crash(name)
    for node in staying:
        node.turn(partial(node.engine.adopt, [one.engine.node for one in staying]))
        node.skew_ms = 60_000
    simulation.run_for(1.0)
    assert not any(node.engine.roster.clocks.is_off for node in staying)


@pytest.mark.parametrize("racks", [[3], [2, 2], [2, 2, 2]])
def test_a_wrong_clock_is_found_with_few_neighbours(racks: list[int]) -> None:
    simulation = idle(racks, drift_s=1.0)
    simulation.nodes[HERE].skew_ms = 60_000
    simulation.run_for(2.0)
    assert [name for name, node in simulation.nodes.items() if node.engine.roster.clocks.is_off] == [HERE]


@pytest.mark.parametrize("command", ["DBSIZE", "FLUSHALL"])
def test_commands_on_all_keys_ask_all_nodes_at_once(command: str) -> None:
    simulation = idle([4])
    client = Client(simulation)
    simulation.network.slow[HERE] = 0.1
    client.ask(command)
    began_s = simulation.timeline.now_s
    assert client.ask(command) in (0, b"OK")
    assert simulation.timeline.now_s - began_s < 0.2


@pytest.mark.parametrize("kind", ["flushed", "spanning"])
def test_storms_keep_their_promises_while_requests_wake_peers(
    kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    were_asleep, use = list[bool](), Peer.use

    def noted(self: Peer) -> None:
        were_asleep.append(self.is_asleep)
        use(self)

    monkeypatch.setattr(Peer, "use", noted)
    monkeypatch.setattr(STORMS[kind], "few", (lambda: layout([2, 2, 2]),))
    assert STORMS[kind](0, SHORT).run() == []
    assert any(were_asleep)


# Messages


def test_publish_does_not_wait_for_nodes_without_subscribers() -> None:
    simulation = idle([1], [1])
    assert Client(simulation).ask("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
    publisher, sent = Client(simulation), simulation.network.sent
    publisher.send("PUBLISH", "news", "text")
    assert simulation.network.sent == sent
    simulation.run_for(0)
    assert publisher.heard == [1]


@pytest.mark.parametrize("where", [BESIDE, FAR])
def test_a_message_right_after_the_confirmation_arrives(where: str) -> None:
    simulation = idle()
    publisher, first, second = Client(simulation), Client(simulation, where), Client(simulation, where)
    simulation.network.distances[where, HERE] = 0.1
    first.send("SUBSCRIBE", "other")
    second.ask("PSUBSCRIBE", "n*")
    assert publisher.ask("PUBLISH", "news", "text") == 1
    assert second.next() == [b"pmessage", b"n*", b"news", b"text"]


def test_a_message_arrives_although_the_subscription_was_not_announced() -> None:
    simulation = idle()
    publisher, subscriber = Client(simulation), Client(simulation, BESIDE)
    beside = simulation.nodes[BESIDE]
    link = beside.engine.roster.peers[HERE].link
    assert link is not None
    beside.turn(lambda: link.close("reset"))
    subscriber.ask("SUBSCRIBE", "news")
    publisher.ask("PUBLISH", "news", "text")
    assert subscriber.next() == [b"message", b"news", b"text"]


def test_messages_and_events_wake_only_nodes_with_subscribers_and_keep_their_order() -> None:
    simulation = idle()
    publisher, subscriber = Client(simulation), Client(simulation, FAR)
    publisher.ask("CONFIG", "SET", "notify-keyspace-events", "E$")
    subscriber.ask("PSUBSCRIBE", "*")
    simulation.run_for(2.0)
    assert linked(simulation) == NEIGHBOURS

    for text in "123":
        publisher.send("PUBLISH", "news", text)
    key = far_key(simulation, BESIDE)
    publisher.send("SET", key, "value")
    heard = [subscriber.next()[3] for _ in range(4)]
    assert [text for text in heard if text != key.encode()] == [b"1", b"2", b"3"]
    assert linked(simulation) == {*NEIGHBOURS, FAR}
