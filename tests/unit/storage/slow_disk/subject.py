"""Simulated nodes on a real RocksDB, whose reads take time."""

from typing import Any

from trio_dynomite.config.settings import Repair
from trio_dynomite.model import Level
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

HOME, READ_S = "d1r1n1", 0.05
DAMAGED = "cannot read some keys from its disk"


def a_cluster(racks: list[int], uses_core: bool) -> Simulation:
    simulation = Simulation(layout(racks, repair=Repair(interval=0)), seed=1)
    for node in simulation.nodes.values():
        node.uses_core = uses_core
    simulation.give_slow_disks()
    simulation.start()
    return simulation


def store_of(simulation: Simulation, name: str = HOME) -> RocksStore:
    store = simulation.nodes[name].coordinator.store
    assert isinstance(store, RocksStore)
    return store


def sent(simulation: Simulation, *requests: str, level: Level = Level.DC_ONE, at: str = HOME) -> list[Any]:
    """The list that gets the replies to one pipeline."""
    replies: list[Any] = []
    connection = Connection.open(simulation.nodes[at], level)
    connection.send([request.encode().split() for request in requests], [replies.append] * len(requests))
    return replies


def fill_large(simulation: Simulation, *first: str) -> None:
    numbers = [str(number) for number in range(200)]
    singles, pairs = " ".join(numbers), " ".join([f"{number} {number}" for number in numbers])
    sets = [f"SADD {{t}}s {singles}", f"SADD {{t}}s2 {singles}", f"ZADD {{t}}z {pairs}"]
    sent(simulation, *first, f"HSET {{t}}h {pairs}", f"RPUSH {{t}}l {singles}", *sets, level=Level.DC_QUORUM)
    simulation.run_for(1)
    for name in simulation.nodes:
        store_of(simulation, name)._book.forget()
