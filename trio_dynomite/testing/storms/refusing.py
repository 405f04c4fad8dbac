"""Storms in which storage refuses writes from a random one on, and nodes then crash with what it refused."""

from __future__ import annotations

from collections.abc import Callable
from typing import ClassVar

from attrs import define

from trio_dynomite.config.settings import Settings
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.space import Space
from trio_dynomite.testing.storms.pipelining import Pipeliner
from trio_dynomite.testing.storms.spanning import start_clients
from trio_dynomite.testing.storms.storm import Storm
from trio_dynomite.testing.storms.transacting import CHECKERS

_WRITES_LEFT = (0, 1, 2, 3, 5, 8, 13, 21)
_FULL_S = (0.02, 0.1, 0.5, 1.5, 3.5)


@define(eq=False)
class RefusingStorm(Storm):
    """Disks or storage servers fill up, one or many at a time. Their nodes may crash before there is room."""

    kind: ClassVar[str] = "refusing"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([2]),
        lambda: layout([2, 1, 1], partitioner="murmur"),
        lambda: layout([1, 1, 1], [1]),
        lambda: layout([1]),
    )
    few = layouts

    def _start(self) -> None:
        storage = self.rng.choice(("server", "disk", "synced disk"))
        self._note(f"each node has a {storage}")
        if storage == "server":
            self.simulation.give_servers()
        else:
            self.simulation.give_slow_disks(is_synced=storage == "synced disk")
        self.simulation.start()

    def _begin(self) -> None:
        workload = self.workload
        clients = self.rng.choice(
            (workload.start, workload.calls, self._transact, self._span, self._pipeline)
        )
        self._note(f"clients: {clients.__name__}")
        clients()

    def _transact(self) -> None:
        home, workload = self._datacenters()["dc1"], self.workload
        workload.share([kind(workload, b"{t}%b" % kind.__name__.encode(), home) for kind in CHECKERS])

    def _span(self) -> None:
        start_clients(self.workload, self._datacenters()["dc1"])

    def _pipeline(self) -> None:
        for _ in range(3):
            Pipeliner(self.workload, self._datacenters()["dc1"], Level.DC_QUORUM).begin()

    def _space(self, name: str) -> Space:
        node = self.simulation.nodes[name]
        storage = node.server or node.disk
        assert storage is not None
        return storage.space

    def _strike(self) -> None:
        rng, simulation = self.rng, self.simulation
        names = sorted(simulation.nodes)
        full = rng.sample(names, rng.choice((1, rng.randint(1, len(names)))))
        for name in full:
            self._space(name).writes_left = left = rng.choice(_WRITES_LEFT)
            self._note(f"the storage of {name} is full after {left} writes")
        simulation.run_for(rng.choice(_FULL_S))
        if len(names) > 1 and rng.random() < 0.3:
            rng.choice(self._faults())(rng.choice(names))
            simulation.network.heal()
        crashed = rng.choice(([], full, full, rng.sample(full, 1), names))
        for name in crashed:
            self._note(f"crash {name}")
            simulation.crash(name)
        simulation.run_for(rng.choice((0.0, 0.3, 2.5)))
        self._note("all have room")
        for name in full:
            self._space(name).free()
        for name in rng.sample(crashed, len(crashed)):
            self._note(f"restart {name}")
            simulation.restart(name)
            simulation.run_for(rng.choice((0.0, 0.3, 1.5)))
        self._recover()

    def _is_well(self) -> bool:
        stores = [node.engine.store for node in self.simulation.nodes.values()]
        return super()._is_well() and not any([store.has_unstored or store.failure for store in stores])
