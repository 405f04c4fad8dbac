"""No client-side cache stays stale, whichever nodes run the reads and writes."""

from collections.abc import Callable
from random import Random

import pytest
from attrs import define

from tests.caching import OnReply, Search, Words
from tests.sim.old.spanning import ONE, QUORUM
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation


@define
class SimulatedWire:
    connection: Connection

    def send(self, requests: list[Words], callbacks: list[OnReply]) -> None:
        if requests:
            self.connection.send([[word.encode() for word in words] for words in requests], callbacks)

    def close(self) -> None:
        self.connection.leave()


@define
class Simulated:
    simulation: Simulation
    level: Level

    @property
    def size(self) -> int:
        return len(self.simulation.nodes)

    def connect(self, node: int, on_push: OnReply) -> SimulatedWire:
        return SimulatedWire(Connection.open(list(self.simulation.nodes.values())[node], self.level, on_push))

    def run_for(self, seconds: float) -> None:
        self.simulation.run_for(seconds)

    def has_come_true(self, condition: Callable[[], bool]) -> bool:
        end_s = self.simulation.timeline.now_s + 5
        while not condition():
            if self.simulation.timeline.now_s > end_s:
                return False
            self.run_for(0.01)
        return True


def search(racks: list[int], level: Level, seed: int, rounds: int = 40) -> None:
    simulation = Simulation(layout(racks), seed)
    simulation.start()
    Search(Simulated(simulation, level), Random(seed)).run(rounds)


@pytest.mark.parametrize("level", [ONE, QUORUM], ids=["one", "quorum"])
@pytest.mark.parametrize("racks", [[1], [3], [1, 1, 1], [2, 2, 2]], ids=str)
def test_no_cache_stays_stale(racks: list[int], level: Level) -> None:
    search(racks, level, seed=1)
