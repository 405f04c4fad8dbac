"""Storms in which storage refuses writes from a random one on, and nodes then crash with what it refused.

A minority of the racks may stay full for longer. The others must serve all requests meanwhile.
"""

from collections.abc import Callable
from functools import partial
from typing import ClassVar

from attrs import define

from trio_dynomite.config.settings import Settings
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.replies import Request, Result, result_of
from trio_dynomite.testing.space import Space
from trio_dynomite.testing.storms.pipelining import Pipeliner
from trio_dynomite.testing.storms.spanning import start_clients
from trio_dynomite.testing.storms.storm import Storm
from trio_dynomite.testing.storms.transacting import CHECKERS, Group

_WRITES_LEFT = (0, 1, 2, 3, 5, 8, 13, 21)
_FULL_S = (0.02, 0.1, 0.5, 1.5, 3.5)
_STEP_S = 0.02
_LAGS_S = (0.0, 0.0, 0.01, 0.03, 0.08)
_SERVES_WITHIN_S = 6.0
"""A server that has refused writes may not be tried again for 4 s."""
_BACKLOG_S = 20


@define(eq=False)
class RefusingStorm(Storm):
    """Disks or storage servers fill up, one or many at a time. Their nodes may crash before there is room."""

    kind: ClassVar[str] = "refusing"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1] * 5),
        lambda: layout([2]),
        lambda: layout([2, 1, 1], partitioner="murmur"),
        lambda: layout([1, 1, 1], [1]),
        lambda: layout([1]),
        lambda: layout([2, 1, 1, 1], partitioner="murmur"),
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

    def _fill(self, names: list[str]) -> None:
        """Let storage fill up, and wait a while. Nodes and their servers may be slow, each in its own way."""
        rng, simulation = self.rng, self.simulation
        for name in names:
            self._space(name).writes_left = left = rng.choice(_WRITES_LEFT)
            self._note(f"the storage of {name} is full after {left} writes")
        lags_s = rng.choice(((0.0,), _LAGS_S))
        for _ in range(round(rng.choice(_FULL_S) / _STEP_S)):
            node = simulation.nodes[rng.choice(sorted(simulation.nodes))]
            simulation.network.slow[node.name] = rng.choice(lags_s)
            if node.server is not None:
                node.server.pause(rng.choice(lags_s))
            simulation.run_for(_STEP_S)

    def _free(self, names: list[str]) -> None:
        self._note(f"{names} have room")
        for name in names:
            self._space(name).free()

    def _minority(self) -> list[str]:
        """The nodes of as many racks of the first datacenter as a quorum can do without."""
        home = [node for node in self.simulation.settings.nodes if node.datacenter == "dc1"]
        racks = sorted({node.rack for node in home})
        chosen = self.rng.sample(racks, (len(racks) - 1) // 2)
        return [node.name for node in home if node.rack in chosen]

    def _strike(self) -> None:
        rng, simulation = self.rng, self.simulation
        names = sorted(simulation.nodes)
        lasting = rng.choice(([], self._minority()))
        if lasting:
            self._fill(lasting)
        others = [name for name in names if name not in lasting]
        full = rng.sample(others, rng.choice((1, rng.randint(1, len(others)))))
        self._fill(full)
        if len(names) > 1 and rng.random() < 0.3:
            rng.choice(self._faults())(rng.choice(names))
            simulation.network.heal()
        crashed = rng.choice(([], [], full, full + lasting, rng.sample(full + lasting, 1), names))
        for name in crashed:
            self._note(f"crash {name}")
            simulation.crash(name)
        simulation.run_for(rng.choice((0.0, 0.3, 2.5)))
        self._free(full)
        for name in rng.sample(crashed, len(crashed)):
            self._note(f"restart {name}")
            simulation.restart(name)
            simulation.run_for(rng.choice((0.0, 0.3, 1.5)))
        simulation.network.heal()
        if lasting:
            self._check_service([name for name in self._datacenters()["dc1"] if name not in lasting])
            self._free(lasting)
        self._recover()

    def _check_service(self, names: list[str]) -> None:
        """Check that writes, reads and transactions across primaries soon succeed through these nodes."""
        simulation = self.simulation
        probes = [b"probe:%d" % number for number in range(8)]
        used = [key for one in self.workload.shared if isinstance(one, Group) for key in one.keys]
        requests: list[Request] = [[b"SET", key, b"v"] for key in probes]
        requests += [[b"EXISTS", key] for key in probes + used]
        requests.append([[b"EXISTS", *probes, *used], [b"DEL", *probes]])
        failing = dict.fromkeys(range(len(requests)), b"")
        end_s = simulation.timeline.now_s + _SERVES_WITHIN_S

        def replied(number: int, reply: bytes) -> None:
            if result_of(reply) is Result.DONE:
                failing.pop(number, None)
            elif number in failing:
                failing[number] = reply

        while failing and simulation.timeline.now_s < end_s:
            for number in list(failing):
                name = self.rng.choice(names)
                self.workload.ask(name, Level.DC_QUORUM, requests[number], partial(replied, number))
            simulation.run_for(0.5)
        for number, reply in failing.items():
            self.workload.fault(f"{names} have room, but {requests[number]} still gets {reply!r}")

    def _calm(self) -> None:
        """First let the nodes work off the pipelines that have queued up meanwhile."""
        self.workload.is_running = False
        for _ in range(_BACKLOG_S * 10):
            if all([one.is_idle for node in self.simulation.nodes.values() for one in node.connections]):
                break
            self.simulation.run_for(0.1)
        super()._calm()

    def _is_well(self) -> bool:
        stores = [node.coordinator.store for node in self.simulation.nodes.values()]
        return super()._is_well() and not any(
            [store.health.has_unstored or store.health.failure for store in stores]
        )
