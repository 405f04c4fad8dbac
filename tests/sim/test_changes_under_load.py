"""A change without any fault leaves no outcome unknown and stalls no client, also with more than three racks.

`CHANGE_SEEDS` and `SIM_FIRST` choose the seeds of a long search."""

import os
import random
from functools import partial

import pytest
from attrs import define, evolve, field
from msgspec.structs import replace

from tests.sim.old.joining import a_node, nobody_yet, wait_serving
from tests.sim.old.moves import ask, until
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.topology import changes

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "1")), int(os.environ.get("CHANGE_SEEDS", "1"))
KEYS = [b"key:%d" % number for number in range(50)]


@define(eq=False, repr=False)
class Clients:
    """Count at a quorum level, in pipelines, through a, b and c."""

    simulation: Simulation
    rng: random.Random
    has_transactions: bool
    increments: int = 0
    longest_s: float = 0.0
    errors: list[str] = field(factory=list)
    running: int = 0
    is_ending: bool = False
    hurry_until_s: float = 0.0

    def begin(self) -> None:
        for name in "abcabc":
            self.running += 1
            self.send(Connection.open(self.simulation.nodes[name], Level.DC_QUORUM))

    def requests(self) -> list[list[bytes]]:
        rng = self.rng
        requests = [
            [rng.choice([b"INCR", b"INCR", b"GET"]), key] for key in rng.sample(KEYS, rng.randint(1, 4))
        ]
        return (
            [[b"MULTI"], *requests, [b"EXEC"]] if self.has_transactions and rng.random() < 0.3 else requests
        )

    def send(self, connection: Connection) -> None:
        if self.is_ending:
            self.running -= 1
            return
        timeline, requests = self.simulation.timeline, self.requests()
        sent_s, replies = timeline.now_s, list[object]()

        def replied(reply: object) -> None:
            replies.append(reply)
            if len(replies) == len(requests):
                self.note(requests, replies)
                self.longest_s = max(self.longest_s, timeline.now_s - sent_s)
                timeline.after(self.pause_s(), partial(self.send, connection))

        connection.send(requests, [replied] * len(requests))

    def note(self, requests: list[list[bytes]], replies: list[object]) -> None:
        if requests[0] == [b"MULTI"]:
            requests = requests[1:-1]
            replies = replies[-1] if isinstance(replies[-1], list) else replies[-1:] * len(requests)
        for request, reply in zip(requests, replies, strict=True):
            if isinstance(reply, Exception):
                self.errors.append(f"{self.simulation.timeline.now_s:.4f} {request}: {reply}")
            else:
                self.increments += request[0] == b"INCR"

    def pause_s(self) -> float:
        """There is none around a switch. The time before that would take too long to simulate."""
        engines = [node.engine for node in self.simulation.nodes.values()]
        is_switching = any([one.table.is_changing or one.moves.voting.is_busy for one in engines])
        return 0.0 if is_switching or self.simulation.timeline.now_s < self.hurry_until_s else 0.03

    def end(self) -> None:
        self.is_ending = True
        until(self.simulation, lambda: not self.running)
        # Requests that are under way at a switch may be refused, if later ones have overtaken them.
        assert [one for one in self.errors if "UNKNOWN" in one] == []
        assert len(self.errors) <= 8
        assert self.longest_s < 1.0
        counts = [self.simulation.ask("a", Level.DC_QUORUM, b"INCRBY", key, b"0") for key in KEYS]
        assert sum([int(count[1:]) for count in counts]) == self.increments


def start_new(simulation: Simulation, rack: str, **settings: object) -> None:
    node = simulation.add(evolve(a_node("new", rack), **settings), [*"abc"])
    node.start()
    until(simulation, lambda: node.is_serving and node.engine.table.view.nodes["new"].tokens)


def add_rack(simulation: Simulation) -> None:
    start_new(simulation, "new rack")


def join_rack(simulation: Simulation) -> None:
    start_new(simulation, "rack of b", joins=True)


def replace_node(simulation: Simulation) -> None:
    start_new(simulation, "rack of c", replaces="c")


def remove_rack(simulation: Simulation) -> None:
    ask(simulation, "a", partial(changes.remove, names=["c"], whole_racks=True))
    until(simulation, lambda: not simulation.nodes["a"].engine.table.view.nodes["c"].tokens)


def move_primaries(simulation: Simulation) -> None:
    ask(simulation, "a", lambda plan: replace(plan, spreads=False))
    until(simulation, lambda: not simulation.nodes["a"].engine.roster.settings.spreads)


def drain_and_serve(simulation: Simulation) -> None:
    node = simulation.nodes["c"]
    for state in (NodeState.STANDBY, NodeState.NORMAL):
        node.turn(partial(node.engine.set_state, state))
        simulation.run_for(0.3)


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
@pytest.mark.parametrize(("racks", "has_transactions"), [("abc", True), ("abcd", False), ("abcde", True)])
@pytest.mark.parametrize(
    "change", [add_rack, join_rack, replace_node, remove_rack, move_primaries, drain_and_serve]
)
def test_clients_are_served(change, racks: str, has_transactions: bool, seed: int) -> None:
    simulation = nobody_yet(seed)
    for name in racks:
        simulation.add(a_node(name, f"rack of {name}"), [*"abc"]).start()
    wait_serving(simulation)
    clients = Clients(simulation, random.Random(seed), has_transactions)
    clients.begin()
    clients.hurry_until_s = simulation.timeline.now_s + 0.07
    simulation.run_for(0.05)
    try:
        change(simulation)
        simulation.run_for(0.2)
        clients.end()
    finally:
        print(*simulation.notes, *clients.errors, sep="\n")


@pytest.mark.parametrize(("racks", "seed"), [("abc", 3), ("abcde", 5)])
def test_reads_of_lent_keys_follow_a_new_ring(racks: str, seed: int) -> None:
    test_clients_are_served(add_rack, racks, True, seed)
